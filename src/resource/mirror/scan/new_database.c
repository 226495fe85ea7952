/* Checks by their creation times whether all files in the manifest below a directory are new. */
#include "resource/mirror/scan/new_database.h"

#include "base/clock.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define NS_PER_SECOND 1000000000LL

static bool was_created_before(int fd, const char *name, int64_t than)
{
        struct statx st;

        if (statx(fd, name, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) == -1)
                return false; /* The file is gone. */
        return !(st.stx_mask & STATX_BTIME) ||
               st.stx_btime.tv_sec * NS_PER_SECOND + st.stx_btime.tv_nsec < than;
}

/* Counts the files below `dir` recursively. Returns false if one of them was created before `since`; the age
 * of directories is ignored. */
static bool count_new_files(struct scan *l, const char *dir, int64_t since, size_t *files)
{
        int fd = tree_open_directory(l->tree, dir);
        char below[ITEM_PATH_SIZE];
        struct manifest_rows rows;
        bool all_new = true;

        manifest_get_children(l->manifest, dir, &rows);
        for (size_t i = 0; i < rows.count && all_new; i++) {
                const struct manifest_row *r = &rows.row[i];
                if (r->item.type == ITEM_DIRECTORY) {
                        all_new = item_path_join(dir, r->name, below) &&
                                  count_new_files(l, below, since, files);
                        continue;
                }
                ++*files;
                all_new = fd < 0 || !was_created_before(fd, r->name, since);
        }
        manifest_rows_free(&rows);
        if (fd >= 0)
                close(fd);
        return all_new;
}

bool scan_has_only_new_files(struct scan *l, const char *dir)
{
        size_t files = 0;

        return count_new_files(l, dir, clock_now_ns(CLOCK_REALTIME) - l->new_database_age_ns, &files) &&
               files > 0;
}
