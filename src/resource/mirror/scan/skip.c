/* Decides which entries a scan skips, and reports them to operators. */
#include "resource/mirror/scan/skip.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/request/format.h"
#include "resource/mirror/scan/detect.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_DISPLAY_MAX 200 /* maximum bytes of a path in the status */
#define PROBLEM_PATH_MAX 100 /* the same in the cause of a problem */

static const char long_path_reason[] = "has a path of more than 4095 bytes and is not replicated";
static const char special_file_reason[] = "is a socket, FIFO or device and is not replicated";

const char *scan_skip_reason(const struct scan *l, int fd, const char *dir, const char *name,
                             const struct stat *st)
{
        if (strlen(dir) + strlen(name) + 2 > ITEM_PATH_SIZE)
                return long_path_reason;
        if (inner_mounts_contain(l, dir, name, S_ISDIR(st->st_mode)))
                return MOUNT_POINT_MESSAGE;
        if (S_ISREG(st->st_mode) || S_ISLNK(st->st_mode))
                return NULL;
        if (!S_ISDIR(st->st_mode))
                return special_file_reason;
        return detect_database_directory(fd, name) ? DATABASE_DIRECTORY_MESSAGE : NULL;
}

void scan_report_skipped(struct scan *l, const char *dir, const char *name, const char *why)
{
        /* The status can name only one skipped path. A socket, FIFO or device holds no data, so its message
         * does not replace a message about another path. */
        if (why != special_file_reason || !l->skipped_text[0])
                text_format(l->skipped_text, sizeof(l->skipped_text), "%.*s%s%s%s %s", PATH_DISPLAY_MAX, dir,
                            strlen(dir) > PATH_DISPLAY_MAX ? "..." : "", dir[0] ? "/" : "", name, why);
        bool omits_data = why != special_file_reason && strcmp(why, IMAGE_IN_USE_MESSAGE) != 0;
        backlog_set(BACKLOG_SCAN, dir, name, omits_data ? BACKLOG_OMITTED : BACKLOG_SKIPPED, "%s", why);
}

struct omission_search {
        const char *top;
        enum omission_filter filter;
        char *text;
        size_t size, count;
};

static bool count_omission(void *user, const struct backlog_entry *e)
{
        struct omission_search *s = user;
        size_t n = strlen(e->path);
        char path[TREE_ERROR_SIZE];

        if (e->state != BACKLOG_OMITTED ||
            (s->filter == OMISSIONS_MOUNTS && strcmp(e->reason, MOUNT_POINT_MESSAGE) != 0) ||
            (s->filter == OMISSIONS_FOR_COMMANDS && strcmp(e->reason, long_path_reason) == 0) ||
            !(request_path_is_below(e->path, s->top) || request_path_is_below(s->top, e->path)))
                return true;
        /* Keep the first description in alphabetical order, so that the text is stable. */
        text_format(path, sizeof(path), "%.*s%s %s", PROBLEM_PATH_MAX, e->path,
                    n > PROBLEM_PATH_MAX ? "..." : "", e->reason);
        if (s->count++ == 0 || strcmp(path, s->text) < 0)
                text_copy(s->text, s->size, path);
        return true;
}

size_t scan_describe_omissions(const char *top, enum omission_filter filter, char *text, size_t size)
{
        struct omission_search s = {.top = top, .filter = filter, .text = text, .size = size};

        text[0] = '\0';
        if (backlog_count(BACKLOG_SCAN, BACKLOG_OMITTED) > 0)
                (void)backlog_for_each(count_omission, &s);
        size_t n = strlen(text);
        if (s.count > 1)
                text_format(text + n, size - n, " (1 of %zu paths)", s.count);
        return s.count;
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
        auto_close int fd = -1;

        for (text_copy(path, sizeof(path), dir); path[0] && !skipped && !path_is_within(verified, path);
             text_copy(path, sizeof(path), above)) {
                skipped = scan_is_skipped(l, path);
                if (!skipped)
                        fd = open_parent(l, fd, path);
                if (!skipped && fd >= 0 && detect_database_directory(fd, ".")) {
                        /* Record the database before any of its files can be sent. */
                        scan_mark_directory_dirty(l, path);
                        skipped = true;
                }
                item_path_split(path, above);
        }
        if (!skipped)
                text_copy(verified, ITEM_PATH_SIZE, dir);
        return skipped;
}

/* --- New databases --- */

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
        auto_close int fd = tree_open_directory(l->tree, dir);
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
        return all_new;
}

bool scan_has_only_new_files(struct scan *l, const char *dir)
{
        size_t files = 0;

        return count_new_files(l, dir, clock_now_ns(CLOCK_REALTIME) - l->new_database_age_ns, &files) &&
               files > 0;
}
