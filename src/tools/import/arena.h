/* An arena allocator for `haven import`, and a string builder and a hash table that use it. Everything that
 * an import reads stays allocated until arena_free(). If memory is exhausted, the process exits, as in the
 * configuration parser (config/parser/syntax_tree.h). */
#pragma once

#include <stdarg.h>
#include <stddef.h>

struct arena {
        /* the most recently allocated block of memory; NULL in an empty, zero-initialized arena */
        struct arena_chunk *chunk;
        char *next_free;
        size_t bytes_left;
};

/* Returns `size` zeroed bytes that are aligned for any type. */
void *arena_alloc(struct arena *a, size_t size);
/* Returns a NUL-terminated copy of the first `n` bytes of `text`. */
char *arena_strndup(struct arena *a, const char *text, size_t n);
char *arena_strdup(struct arena *a, const char *text);
char *arena_format(struct arena *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
char *arena_format_va(struct arena *a, const char *format, va_list args)
        __attribute__((format(printf, 2, 0)));
void arena_free(struct arena *a);

/* A string that arena_string_append() appends to. */
struct arena_string {
        struct arena *arena;
        char *text; /* NULL until something is appended */
        size_t length, size;
};

void arena_string_append(struct arena_string *string, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* A hash table that maps names to pointers. */
struct arena_map {
        struct arena *arena;
        struct arena_map_entry *entries;
        size_t count;
};

/* Returns the pointer that is stored under `name`, or NULL. */
void *arena_map_get(const struct arena_map *map, const char *name);
/* Stores `value` under `name`, replacing any previous entry. `name` is not copied, and must outlive the
 * table. */
void arena_map_put(struct arena_map *map, const char *name, void *value);
/* Calls `visit` for each value, in the order of insertion. */
void arena_map_for_each(const struct arena_map *map, void (*visit)(void *value, void *user), void *user);
