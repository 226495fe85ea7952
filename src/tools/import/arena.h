/* An arena allocator for `haven import`, and a string builder and a hash table that use it. Everything that
 * an import reads stays allocated until arena_free(). If memory is exhausted, the process exits, as in the
 * configuration parser (config/parser/syntax_tree.h). */
#pragma once

#include <stdarg.h>
#include <stddef.h>

struct arena {
        struct arena_chunk *chunk; /* the newest chunk; {0} is an empty arena */
        char *at;
        size_t left;
};

/* Returns `size` zeroed bytes that are aligned for any type. */
void *arena_new(struct arena *a, size_t size);
/* Returns a NUL-terminated copy of the first `n` bytes of `text`. */
char *arena_text(struct arena *a, const char *text, size_t n);
char *arena_format(struct arena *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
char *arena_format_va(struct arena *a, const char *format, va_list args)
        __attribute__((format(printf, 2, 0)));
void arena_free(struct arena *a);

/* A string that grow_text() appends to. */
struct growing {
        struct arena *arena;
        char *text; /* NULL until something is appended */
        size_t length, size;
};

void grow_text(struct growing *g, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* A hash table that maps names to pointers. */
struct names {
        struct arena *arena;
        size_t count, size;
        struct name_slot {
                const char *name; /* NULL if the slot is free */
                void *thing;
        } * slot;
};

/* Returns the pointer that is stored under `name`, or NULL. */
void *names_find(const struct names *n, const char *name);
/* Stores `thing` under `name`, replacing any previous entry. `name` is not copied, and must outlive the
 * table. */
void names_put(struct names *n, const char *name, void *thing);
