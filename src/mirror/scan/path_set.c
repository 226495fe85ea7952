/* Implements the set of paths to scan as a growing array, which falls back to a full scan when it is full. */
#include "mirror/scan/path_set.h"

#include "base/array.h"
#include "base/text.h"
#include "mirror/manifest/item.h"

#include <stdlib.h>
#include <string.h>

#define PATHS_MAX (1 << 20)

const char *path_set_entry_name(const char *dir)
{
        return dir + strlen(dir) + 1;
}

static int compare_by_path(const void *a, const void *b)
{
        const char *x = *(char *const *)a, *y = *(char *const *)b;
        int order = strcmp(x, y);

        return order ? order : strcmp(path_set_entry_name(x), path_set_entry_name(y));
}

/* Returns true if the last entry of the set is this path, or stands for its whole directory. */
static bool is_covered_by_last_entry(const struct path_set *m, const char *dir, const char *name)
{
        const char *last = m->count > 0 ? m->dir[m->count - 1] : nullptr;

        return last && strcmp(last, dir) == 0 &&
               (!*path_set_entry_name(last) || strcmp(path_set_entry_name(last), name) == 0);
}

void path_set_sort(struct path_set *m)
{
        size_t count = m->count;

        if (count > 1)
                qsort(m->dir, count, sizeof(*m->dir), compare_by_path);
        m->count = 0;
        for (size_t i = 0; i < count; i++)
                if (is_covered_by_last_entry(m, m->dir[i], path_set_entry_name(m->dir[i])))
                        free(m->dir[i]);
                else
                        m->dir[m->count++] = m->dir[i];
}

static bool ensure_capacity(struct path_set *m)
{
        if (m->count < m->capacity)
                return true;
        path_set_sort(m);
        if (m->count >= m->capacity / 2 && m->capacity < PATHS_MAX)
                (void)ARRAY_RESERVE(m->dir, m->capacity, m->capacity + 64);
        return m->count < m->capacity;
}

void path_set_add_name(struct path_set *m, const char *dir, const char *name)
{
        size_t n = strlen(dir) + 1, more = strlen(name) + 1;

        if (is_covered_by_last_entry(m, dir, name))
                return;
        char *own = ensure_capacity(m) ? malloc(n + more) : nullptr;
        if (!own) {
                m->needs_full_scan = true;
                return;
        }
        memcpy(own, dir, n);
        memcpy(own + n, name, more);
        m->dir[m->count++] = own;
}

void path_set_add_dir(struct path_set *m, const char *dir)
{
        path_set_add_name(m, dir, "");
}

void path_set_add_path(struct path_set *m, const char *path)
{
        char dir[ITEM_PATH_SIZE] = "";

        if (path[0])
                path_set_add_name(m, dir, item_path_split(path, dir));
}

void path_set_add_inode(struct path_set *m, uint64_t inode)
{
        char name[24];

        text_format(name, sizeof(name), "%llu", (unsigned long long)inode);
        path_set_add_name(m, PATH_SET_INODE_DIR, name);
}

void path_set_move(struct path_set *from, struct path_set *to)
{
        for (size_t i = 0; i < from->count; i++)
                path_set_add_name(to, from->dir[i], path_set_entry_name(from->dir[i]));
        to->needs_full_scan |= from->needs_full_scan;
        path_set_clear(from);
}

char *path_set_pop(struct path_set *m)
{
        return m->count > 0 ? m->dir[--m->count] : nullptr;
}

void path_set_clear(struct path_set *m)
{
        for (size_t i = 0; i < m->count; i++)
                free(m->dir[i]);
        free(m->dir);
        *m = (struct path_set){0};
}

bool path_set_has_entries(const struct path_set *m)
{
        return m->count > 0 || m->needs_full_scan;
}
