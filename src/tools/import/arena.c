/* Implements the importer's arena allocator, string builder and hash table. See arena.h. */
#include "tools/import/arena.h"

#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHUNK 65536
#define ALIGN 16

struct arena_chunk {
        struct arena_chunk *before;
        _Alignas(ALIGN) char bytes[];
};

void *arena_new(struct arena *a, size_t size)
{
        size = (size + ALIGN - 1) / ALIGN * ALIGN;
        if (size > a->left || !a->chunk) {
                size_t room = size > CHUNK ? size : CHUNK;
                struct arena_chunk *c = memory_new(1, sizeof(*c) + room);
                c->before = a->chunk;
                a->chunk = c;
                a->at = c->bytes;
                a->left = room;
        }
        void *result = a->at;
        a->at += size;
        a->left -= size;
        return result;
}

char *arena_text(struct arena *a, const char *text, size_t n)
{
        char *copy = arena_new(a, n + 1);

        memcpy(copy, text, n);
        return copy;
}

char *arena_format_va(struct arena *a, const char *format, va_list args)
{
        va_list again;

        assert(format);
        va_copy(again, args);
        int n = vsnprintf(NULL, 0, format, again);
        va_end(again);
        assert(n >= 0);
        char *text = arena_new(a, (size_t)n + 1);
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

void grow_text(struct growing *g, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        int n = vsnprintf(NULL, 0, format, args);
        va_end(args);
        assert(n >= 0);
        if (g->length + (size_t)n + 1 > g->size) {
                g->size = 2 * (g->length + (size_t)n) + 64;
                char *larger = arena_new(g->arena, g->size);
                memcpy(larger, g->text ? g->text : "", g->length);
                g->text = larger;
        }
        va_start(args, format);
        vsnprintf(g->text + g->length, g->size - g->length, format, args);
        va_end(args);
        g->length += (size_t)n;
}

void arena_free(struct arena *a)
{
        while (a->chunk) {
                struct arena_chunk *before = a->chunk->before;
                free(a->chunk);
                a->chunk = before;
        }
        *a = (struct arena){0};
}

/* Returns the slot that holds the name, or the free slot where the name belongs. */
static struct name_slot *find_slot(const struct names *n, const char *name)
{
        size_t i = text_id(name) & (n->size - 1);

        while (n->slot[i].name && strcmp(n->slot[i].name, name) != 0)
                i = (i + 1) & (n->size - 1);
        return &n->slot[i];
}

void *names_find(const struct names *n, const char *name)
{
        return n->size ? find_slot(n, name)->thing : NULL;
}

static void grow(struct names *n)
{
        struct names larger = {.arena = n->arena, .size = n->size ? 4 * n->size : 64};

        larger.slot = arena_new(n->arena, larger.size * sizeof(*larger.slot));
        for (size_t i = 0; i < n->size; i++)
                if (n->slot[i].name)
                        *find_slot(&larger, n->slot[i].name) = n->slot[i];
        larger.count = n->count;
        *n = larger;
}

void names_put(struct names *n, const char *name, void *thing)
{
        if (2 * (n->count + 1) > n->size)
                grow(n);
        struct name_slot *s = find_slot(n, name);
        n->count += !s->name;
        *s = (struct name_slot){name, thing};
}
