/* Decides which entries a scan skips, and reports them to operators. */
#include "resource/mirror/scan/skip.h"

#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/scan/detect.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define SHOWN 200 /* maximum bytes of a path in the status */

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
        /* The status has room for one notice. A special file holds no data, so it does not displace another
         * notice. */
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

/* Opens `dir`, and closes `fd`, which is a subdirectory of `dir` or negative. Going through ".." avoids
 * resolving the whole path at each level. */
static int open_above(const struct look *l, int fd, const char *dir)
{
        if (fd < 0)
                return tree_directory(l->tree, dir);
        int above = openat(fd, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
        close(fd);
        return above;
}

bool look_is_in_skipped(struct look *l, const char *dir, char verified[static ITEM_PATH])
{
        char path[ITEM_PATH], above[ITEM_PATH];
        bool skipped = exclude_has(l->exclude, dir, "", true);
        int fd = -1;

        for (text_copy(path, sizeof(path), dir); path[0] && !skipped && !item_is_within(verified, path);
             text_copy(path, sizeof(path), above)) {
                skipped = look_is_skipped(l, path);
                if (!skipped)
                        fd = open_above(l, fd, path);
                if (!skipped && fd >= 0 && foreign_is_database(fd, ".")) {
                        look_mark_directory(l,
                                            /* The directory must be published as a database before any of its
                                             * files are published. */
                                            path);
                        skipped = true;
                }
                item_split(path, above);
        }
        if (fd >= 0)
                close(fd);
        if (!skipped)
                text_copy(verified, ITEM_PATH, dir);
        return skipped;
}
