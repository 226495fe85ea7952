/* Checks by their creation times whether all published files below a directory are new. */
#include "resource/mirror/scan/new_database.h"

#include "base/clock.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SECOND 1000000000LL

static bool is_older(int fd, const char *name, int64_t than)
{
        struct statx st;

        if (statx(fd, name, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) == -1)
                return false; /* The file is gone. */
        return !(st.stx_mask & STATX_BTIME) || st.stx_btime.tv_sec * SECOND + st.stx_btime.tv_nsec < than;
}

/* Counts the files below `dir` recursively. Returns false if one of them was created before `since`; the age
 * of directories is ignored. */
static bool count(struct look *l, const char *dir, int64_t since, size_t *files)
{
        int fd = tree_directory(l->tree, dir);
        char below[ITEM_PATH];
        struct rows rows;
        bool young = true;

        manifest_children(l->manifest, dir, &rows);
        for (size_t i = 0; i < rows.count && young; i++) {
                const struct row *r = &rows.row[i];
                if (r->is.kind == ITEM_DIRECTORY) {
                        young = item_path(dir, r->name, below) && count(l, below, since, files);
                        continue;
                }
                ++*files;
                young = fd < 0 || !is_older(fd, r->name, since);
        }
        rows_free(&rows);
        if (fd >= 0)
                close(fd);
        return young;
}

bool young_is(struct look *l, const char *dir)
{
        size_t files = 0;

        return count(l, dir, clock_now_ns(CLOCK_REALTIME) - l->young, &files) && files > 0;
}
