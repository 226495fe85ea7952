/* Implements the set of paths to scan as a growing array, which falls back to a full scan when it is full. */
#include "resource/mirror/scan/path_set.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define MOST (1 << 20)

const char *marks_name(const char *dir)
{
        return dir + strlen(dir) + 1;
}

static int by_text(const void *a, const void *b)
{
        const char *x = *(char *const *)a, *y = *(char *const *)b;
        int order = strcmp(x, y);

        return order ? order : strcmp(marks_name(x), marks_name(y));
}

/* Returns true if the last mark already covers this directory and name. */
static bool is_covered(const struct marks *m, const char *dir, const char *name)
{
        const char *last = m->count > 0 ? m->dir[m->count - 1] : NULL;

        return last && strcmp(last, dir) == 0 && (!*marks_name(last) || strcmp(marks_name(last), name) == 0);
}

void marks_sort(struct marks *m)
{
        size_t count = m->count;

        if (count > 1)
                qsort(m->dir, count, sizeof(*m->dir), by_text);
        m->count = 0;
        for (size_t i = 0; i < count; i++)
                if (is_covered(m, m->dir[i], marks_name(m->dir[i])))
                        free(m->dir[i]);
                else
                        m->dir[m->count++] = m->dir[i];
}

static bool make_room(struct marks *m)
{
        if (m->count < m->room)
                return true;
        marks_sort(m);
        if (m->count < m->room / 2)
                return true;
        size_t room = m->room ? 2 * m->room : 64;
        char **more = room <= MOST ? realloc(m->dir, room * sizeof(*more)) : NULL;
        if (!more)
                return m->count < m->room;
        m->dir = more;
        m->room = room;
        return true;
}

void marks_add_name(struct marks *m, const char *dir, const char *name)
{
        size_t n = strlen(dir) + 1, more = strlen(name) + 1;

        if (is_covered(m, dir, name))
                return;
        char *own = make_room(m) ? malloc(n + more) : NULL;
        if (!own) {
                m->whole = true;
                return;
        }
        memcpy(own, dir, n);
        memcpy(own + n, name, more);
        m->dir[m->count++] = own;
}

void marks_add(struct marks *m, const char *dir)
{
        marks_add_name(m, dir, "");
}

void marks_add_inode(struct marks *m, uint64_t inode)
{
        char name[24];

        text_format(name, sizeof(name), "%llu", (unsigned long long)inode);
        marks_add_name(m, MARKS_INODES, name);
}

void marks_move(struct marks *from, struct marks *to)
{
        for (size_t i = 0; i < from->count; i++)
                marks_add_name(to, from->dir[i], marks_name(from->dir[i]));
        to->whole |= from->whole;
        marks_clear(from);
}

void marks_clear(struct marks *m)
{
        for (size_t i = 0; i < m->count; i++)
                free(m->dir[i]);
        free(m->dir);
        *m = (struct marks){0};
}

bool marks_any(const struct marks *m)
{
        return m->count > 0 || m->whole;
}
