#include "mirror/look_skip.h"

#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/foreign.h"

#include <string.h>
#include <unistd.h>

#define SHOWN 200 /* bytes of a path in the status */

static const char special[] = "is a socket, FIFO or device and is not replicated";

const char *look_skip_reason(const struct look *l, int fd, const char *dir, const char *name,
                             const struct stat *st)
{
        if (strlen(dir) + strlen(name) + 2 > ITEM_PATH)
                return "has a path of more than 4095 bytes and is not replicated";
        if (S_ISREG(st->st_mode) || S_ISLNK(st->st_mode))
                return NULL;
        if (!S_ISDIR(st->st_mode))
                return special;
        if (tree_is_mount(l->tree, dir, name))
                return "is a mount point and is not replicated";
        return foreign_is_database(fd, name) ? FOREIGN_DATABASE : NULL;
}

void look_report_skipped(struct look *l, const char *dir, const char *name, const char *why)
{
        /* The status has room for one notice, and a socket holds no data. */
        if (why != special || !l->left[0])
                text_format(l->left, sizeof(l->left), "%.*s%s%s%s %s", SHOWN, dir,
                            strlen(dir) > SHOWN ? "..." : "", dir[0] ? "/" : "", name, why);
        backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_SKIPPED, "%s", why);
}

void look_mark_directory(struct look *l, const char *dir)
{
        char above[ITEM_PATH];
        const char *name = item_split(dir, above);

        if (dir[0])
                marks_add_name(&l->again, above, name);
}

bool look_is_skipped(const struct look *l, const char *dir)
{
        char above[ITEM_PATH];
        const char *name = item_split(dir, above);
        struct row r;

        if (!dir[0] || !manifest_get(l->manifest, above, name, &r))
                return false;
        bool left = r.is.kind == ITEM_LEFT;
        row_done(&r);
        return left;
}

/* It is told as such before anything of what is in it. */
static bool has_become_database(struct look *l, const char *dir)
{
        int fd = tree_directory(l->tree, dir);
        bool database = fd >= 0 && foreign_is_database(fd, ".");

        if (fd >= 0)
                close(fd);
        if (database)
                look_mark_directory(l, dir);
        return database;
}

bool look_is_in_skipped(struct look *l, const char *dir)
{
        char path[ITEM_PATH], above[ITEM_PATH];
        bool left = exclude_has(l->exclude, dir, "", true);

        for (text_copy(path, sizeof(path), dir); path[0] && !left; text_copy(path, sizeof(path), above)) {
                left = look_is_skipped(l, path) || has_become_database(l, path);
                item_split(path, above);
        }
        return left;
}
