/* Decides which entries a scan skips, and reports them to operators. */
#include "resource/mirror/scan/skip.h"

#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/scan/detect.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define PATH_DISPLAY_MAX 200 /* maximum bytes of a path in the status */

static const char special_file_reason[] = "is a socket, FIFO or device and is not replicated";

const char *scan_skip_reason(const struct scan *l, int fd, const char *dir, const char *name,
                             const struct stat *st)
{
        if (strlen(dir) + strlen(name) + 2 > ITEM_PATH_SIZE)
                return "has a path of more than 4095 bytes and is not replicated";
        if (S_ISREG(st->st_mode) || S_ISLNK(st->st_mode))
                return NULL;
        if (!S_ISDIR(st->st_mode))
                return special_file_reason;
        if (tree_is_mount(l->tree, dir, name))
                return "is a mount point and is not replicated";
        return detect_database_directory(fd, name) ? DATABASE_DIRECTORY_MESSAGE : NULL;
}

void scan_report_skipped(struct scan *l, const char *dir, const char *name, const char *why)
{
        /* The status can name only one skipped path. A socket, FIFO or device holds no data, so its message
         * does not replace a message about another path. */
        if (why != special_file_reason || !l->skipped_text[0])
                text_format(l->skipped_text, sizeof(l->skipped_text), "%.*s%s%s%s %s", PATH_DISPLAY_MAX, dir,
                            strlen(dir) > PATH_DISPLAY_MAX ? "..." : "", dir[0] ? "/" : "", name, why);
        backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_SKIPPED, "%s", why);
}

void scan_mark_directory_dirty(struct scan *l, const char *dir)
{
        char above[ITEM_PATH_SIZE];
        const char *name = item_path_split(dir, above);

        if (dir[0])
                path_set_add_name(&l->rescan_paths, above, name);
}

bool scan_is_skipped(const struct scan *l, const char *dir)
{
        char above[ITEM_PATH_SIZE];
        const char *name = item_path_split(dir, above);
        struct manifest_row r;

        if (!dir[0] || !manifest_get(l->manifest, above, name, &r))
                return false;
        bool left = r.item.type == ITEM_SKIPPED;
        manifest_row_destroy(&r);
        return left;
}

/* Opens the directory `dir`. If `fd` is not negative, it is an open subdirectory of `dir`, and this function
 * closes it. Opening ".." from there avoids resolving the whole path at each level. */
static int open_parent(const struct scan *l, int fd, const char *dir)
{
        if (fd < 0)
                return tree_open_directory(l->tree, dir);
        int above = openat(fd, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
        close(fd);
        return above;
}

bool scan_is_in_skipped_dir(struct scan *l, const char *dir, char verified[static ITEM_PATH_SIZE])
{
        char path[ITEM_PATH_SIZE], above[ITEM_PATH_SIZE];
        bool skipped = exclude_matches(l->exclude, dir, "", true);
        int fd = -1;

        for (text_copy(path, sizeof(path), dir); path[0] && !skipped && !item_path_is_within(verified, path);
             text_copy(path, sizeof(path), above)) {
                skipped = scan_is_skipped(l, path);
                if (!skipped)
                        fd = open_parent(l, fd, path);
                if (!skipped && fd >= 0 && detect_database_directory(fd, ".")) {
                        scan_mark_directory_dirty(
                                l,
                                /* Record the directory as an unreplicated database before any of its files
                                 * can be sent. */
                                path);
                        skipped = true;
                }
                item_path_split(path, above);
        }
        if (fd >= 0)
                close(fd);
        if (!skipped)
                text_copy(verified, ITEM_PATH_SIZE, dir);
        return skipped;
}
