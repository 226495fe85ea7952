/* Finds the mount points inside a mirrored directory in the mount table. */
#include "resource/mirror/scan/mounts.h"

#include "base/path.h"
#include "base/system/mount_table.h"
#include "resource/mirror/scan/pattern.h"
#include "resource/mirror/scan/scan.h"

#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define MOUNT_TABLE "/proc/self/mountinfo"

static bool is_unexcluded_mount(const struct scan *l, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];

        return tree_is_mount(l->tree, dir, name) && item_path_join(dir, name, path) &&
               !exclude_matches(l->exclude, path, PATTERN_ANY_NAME, false);
}

static bool is_listed(const struct path_set *points, const char *dir, const char *name)
{
        for (size_t i = 0; i < points->count; i++)
                if (strcmp(path_set_entry_name(points->dir[i]), name) == 0 &&
                    strcmp(points->dir[i], dir) == 0)
                        return true;
        return false;
}

/* A directory is always examined, because renaming its parent moves a mount without a notification. Files are
 * too numerous for that. */
bool inner_mounts_contain(const struct scan *l, const char *dir, const char *name, bool is_directory)
{
        return (is_directory || is_listed(&l->mounts.points, dir, name)) && is_unexcluded_mount(l, dir, name);
}

static bool read_mount_points(const struct scan *l, struct path_set *ret_points)
{
        char root[PATH_MAX], dir[ITEM_PATH_SIZE];
        struct mount_table t;

        if (!realpath(l->tree->path, root) || mount_table_read(MOUNT_TABLE, &t) < 0)
                return false;
        size_t n = strlen(root);
        for (const struct mount_entry *e = t.entry; e < t.entry + t.count; e++) {
                if (!path_is_within(e->point, root) || !e->point[n] || strlen(e->point) >= PATH_MAX)
                        continue;
                const char *name = item_path_split(e->point + n + 1, dir);
                if (!tree_is_reserved_path(dir, name) && is_unexcluded_mount(l, dir, name))
                        path_set_add_name(ret_points, dir, name);
        }
        mount_table_free(&t);
        path_set_sort(ret_points);
        return true;
}

static bool mark_unlisted(const struct path_set *points, const struct path_set *known, struct path_set *marks)
{
        bool any = false;

        for (char **p = points->dir; p && p < points->dir + points->count; p++)
                if (!is_listed(known, *p, path_set_entry_name(*p))) {
                        path_set_add_name(marks, *p, path_set_entry_name(*p));
                        any = true;
                }
        return any;
}

bool inner_mounts_refresh(struct scan *l, struct path_set *marks)
{
        struct inner_mounts *m = &l->mounts;
        struct path_set points = {0};

        if (!m->table)
                m->table = fopen(MOUNT_TABLE, "re");
        else if (poll(&(struct pollfd){.fd = fileno(m->table), .events = POLLPRI}, 1, 0) == 0)
                return false;
        if (!read_mount_points(l, &points)) {
                inner_mounts_destroy(m); /* The next call tries again. */
                return false;
        }
        bool changed = mark_unlisted(&points, &m->points, marks);
        changed |= mark_unlisted(&m->points, &points, marks);
        path_set_clear(&m->points);
        m->points = points;
        return changed;
}

void inner_mounts_destroy(struct inner_mounts *m)
{
        if (m->table)
                fclose(m->table);
        path_set_clear(&m->points);
        m->table = NULL;
}
