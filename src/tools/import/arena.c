/* Implements the importer's arena allocator, string builder and hash table. See arena.h. */
#include "tools/import/arena.h"

#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* uthash allocates from the arena of the variable `map`, so that arena_free() also releases the tables. */
#define uthash_malloc(size) arena_alloc(map->arena, size)
#define uthash_free(pointer, size)
#include <uthash.h>

#define ARENA_CHUNK_SIZE 65536
#define ARENA_ALIGNMENT  16

struct arena_chunk {
        struct arena_chunk *previous;
        alignas(ARENA_ALIGNMENT) char bytes[];
};

void *arena_alloc(struct arena *a, size_t size)
{
        size = (size + ARENA_ALIGNMENT - 1) / ARENA_ALIGNMENT * ARENA_ALIGNMENT;
        if (size > a->bytes_left || !a->chunk) {
                size_t capacity = size > ARENA_CHUNK_SIZE ? size : ARENA_CHUNK_SIZE;
                struct arena_chunk *c = config_xcalloc(1, sizeof(*c) + capacity);
                c->previous = a->chunk;
                a->chunk = c;
                a->next_free = c->bytes;
                a->bytes_left = capacity;
        }
        void *result = a->next_free;
        a->next_free += size;
        a->bytes_left -= size;
        return result;
}

char *arena_strndup(struct arena *a, const char *text, size_t n)
{
        char *copy = arena_alloc(a, n + 1);

        memcpy(copy, text, n);
        return copy;
}

char *arena_strdup(struct arena *a, const char *text)
{
        return arena_strndup(a, text, strlen(text));
}

char *arena_format_va(struct arena *a, const char *format, va_list args)
{
        va_list again;

        assert(format);
        va_copy(again, args);
        int n = vsnprintf(nullptr, 0, format, again);
        va_end(again);
        assert(n >= 0);
        char *text = arena_alloc(a, (size_t)n + 1);
        vsnprintf(text, (size_t)n + 1, format, args);
        return text;
}

char *arena_format(struct arena *a, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(a, format, args);
        va_end(args);
        return text;
}

void arena_string_append(struct arena_string *string, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        int n = vsnprintf(nullptr, 0, format, args);
        va_end(args);
        assert(n >= 0);
        if (string->length + (size_t)n + 1 > string->size) {
                string->size = 2 * (string->length + (size_t)n) + 64;
                char *larger = arena_alloc(string->arena, string->size);
                memcpy(larger, string->text ? string->text : "", string->length);
                string->text = larger;
        }
        va_start(args, format);
        vsnprintf(string->text + string->length, string->size - string->length, format, args);
        va_end(args);
        string->length += (size_t)n;
}

void arena_free(struct arena *a)
{
        while (a->chunk) {
                struct arena_chunk *before = a->chunk->previous;
                free(a->chunk);
                a->chunk = before;
        }
        *a = (struct arena){0};
}

struct arena_map_entry {
        void *value;
        UT_hash_handle hh;
};

static struct arena_map_entry *find_entry(const struct arena_map *map, const char *name)
{
        struct arena_map_entry *entry = nullptr;

        if (map->entries)
                HASH_FIND_STR(map->entries, name, entry);
        return entry;
}

void *arena_map_get(const struct arena_map *map, const char *name)
{
        const struct arena_map_entry *entry = find_entry(map, name);

        return entry ? entry->value : nullptr;
}

void arena_map_put(struct arena_map *map, const char *name, void *value)
{
        struct arena_map_entry *entry = find_entry(map, name);

        if (!entry) {
                entry = arena_alloc(map->arena, sizeof(*entry));
                HASH_ADD_KEYPTR(hh, map->entries, name, strlen(name), entry);
                map->count++;
        }
        entry->value = value;
}

void arena_map_for_each(const struct arena_map *map, void (*visit)(void *value, void *user), void *user)
{
        for (const struct arena_map_entry *entry = map->entries; entry; entry = entry->hh.next)
                visit(entry->value, user);
}
