/* Decides which entries a scan skips, and reports them to operators. */
#include "resource/mirror/scan/skip.h"

#include "base/clock.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/request/format.h"
#include "resource/mirror/scan/detect.h"
#include "resource/mirror/scan/pattern.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define PATH_DISPLAY_MAX 200 /* maximum bytes of a path in the status */
#define PROBLEM_PATH_MAX 100 /* the same in the cause of a problem */

static const char long_path_reason[] = "has a path of more than 4095 bytes and is not replicated";
static const char special_file_reason[] = "is a socket, FIFO or device and is not replicated";

const char *scan_skip_reason(const struct scan *l, const struct scan_target *t)
{
        if (strlen(t->dir) + strlen(t->name) + 2 > ITEM_PATH_SIZE)
                return long_path_reason;
        if (inner_mounts_contain(l, t->dir, t->name, S_ISDIR(t->st.st_mode)))
                return MOUNT_POINT_MESSAGE;
        if (S_ISREG(t->st.st_mode) || S_ISLNK(t->st.st_mode))
                return NULL;
        if (!S_ISDIR(t->st.st_mode))
                return special_file_reason;
        return detect_database_directory(t->dir_fd, t->name) ? DATABASE_DIRECTORY_MESSAGE : NULL;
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

bool scan_is_skipped(const struct scan *l, const char *dir)
{
        auto_row struct manifest_row r = {0};

        return dir[0] && manifest_get_path(l->manifest, dir, &r) && r.item.type == ITEM_SKIPPED;
}

bool scan_is_in_skipped_dir(struct scan *l, const char *dir, char verified[static ITEM_PATH_SIZE])
{
        char path[ITEM_PATH_SIZE], above[ITEM_PATH_SIZE];
        auto_close int fd = -1;

        if (exclude_matches(l->exclude, dir, "", true))
                return true;
        for (text_copy(path, sizeof(path), dir); path[0] && !path_is_within(verified, path);
             text_copy(path, sizeof(path), above)) {
                if (scan_is_skipped(l, path))
                        return true;
                /* Opening ".." avoids resolving the whole path at each level. */
                auto_close int below = fd;
                fd = below < 0 ? tree_open_directory(l->tree, path)
                               : openat(below, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
                if (fd >= 0 && detect_database_directory(fd, ".")) {
                        /* Record the database before any of its files can be sent. */
                        path_set_add_path(&l->rescan_paths, path);
                        return true;
                }
                item_path_split(path, above);
        }
        text_copy(verified, ITEM_PATH_SIZE, dir);
        return false;
}

/* --- New databases --- */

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
        auto_rows struct manifest_rows rows = {0};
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
        return all_new;
}

bool scan_has_only_new_files(struct scan *l, const char *dir)
{
        size_t files = 0;

        return count_new_files(l, dir, clock_now_ns(CLOCK_REALTIME) - l->new_database_age_ns, &files) &&
               files > 0;
}

/* --- Mount points --- */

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
