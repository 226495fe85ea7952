/* Decides which entries a scan skips, and reports them to operators. */
#include "mirror/scan/skip.h"

#include "base/clock.h"
#include "base/parse.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/request/format.h"
#include "mirror/scan/detect.h"
#include "mirror/scan/pattern.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define MOUNT_TABLE "/proc/self/mountinfo"
/* A disk for a database has few entries at its top, whereas one for uploads can have millions. */
#define MOUNT_ENTRIES_MAX 32

#define PATH_DISPLAY_MAX 200 /* maximum bytes of a path in the status */
#define PROBLEM_PATH_MAX 100 /* the same in the cause of a problem */

static const char long_path_reason[] = "has a path of more than 4095 bytes and is not replicated";
static const char special_file_reason[] = "is a socket, FIFO or device and is not replicated";
static const char managed_database_reason[] =
        "is a database directory that is left to another resource, or is excluded";

static const char *managed_directories = "";

void scan_set_managed_directories(const char *list)
{
        managed_directories = list;
}

bool scan_is_managed(const char *path)
{
        char managed[ITEM_PATH_SIZE];

        for (const char *at = managed_directories, *end; (end = strchr(at, '\n')); at = end + 1) {
                text_format(managed, sizeof(managed), "%.*s", (int)(end - at), at);
                if (request_path_is_below(path, managed))
                        return true;
        }
        return false;
}

/* Returns true if the failover of a database in this directory is not the mirror's concern (mirror rule M45). */
static bool is_provided_otherwise(const struct scan *l, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];

        return item_path_join(dir, name, path) &&
               (scan_is_managed(path) || exclude_matches(l->exclude, path, PATTERN_ANY_NAME, false));
}

/* A network file system is available to the other nodes too, and reading it could hang. */
static bool is_local_mount(const char *point)
{
        struct mount_table t;

        if (mount_table_read(MOUNT_TABLE, &t) < 0)
                return false;
        const struct mount_entry *e = mount_find_by_path(&t, point);
        bool local = e && (text_starts_with(e->source, "/dev/") || strcmp(e->type, "zfs") == 0);
        mount_table_free(&t);
        return local;
}

/* Returns true if the mount point, or one of the first directories in it, is a database directory. The open tree
 * does not show its mounts, so the absolute path is needed. */
static bool has_mounted_database(const struct scan *l, const struct scan_target *t)
{
        char root[PATH_MAX], path[ITEM_PATH_SIZE], point[PATH_MAX + ITEM_PATH_SIZE];
        const struct dirent *e;

        if (is_provided_otherwise(l, t->dir, t->name) || !item_path_join(t->dir, t->name, path) ||
            !realpath(l->tree->path, root))
                return false;
        text_format(point, sizeof(point), "%s/%s", root, path);
        DIR *d = is_local_mount(point) ? opendir(point) : nullptr;
        if (!d)
                return false;
        bool found = detect_database_directory(dirfd(d), ".");
        for (int i = 0; i < MOUNT_ENTRIES_MAX && !found && (e = readdir(d)); i++)
                found = e->d_name[0] != '.' && detect_database_directory(dirfd(d), e->d_name) &&
                        !is_provided_otherwise(l, path, e->d_name);
        closedir(d);
        return found;
}

const char *scan_skip_reason(const struct scan *l, const struct scan_target *t)
{
        if (strlen(t->dir) + strlen(t->name) + 2 > ITEM_PATH_SIZE)
                return long_path_reason;
        if (inner_mounts_contain(l, t->dir, t->name, S_ISDIR(t->st.st_mode)))
                return has_mounted_database(l, t) ? MOUNTED_DATABASE_MESSAGE : MOUNT_POINT_MESSAGE;
        if (S_ISREG(t->st.st_mode) || S_ISLNK(t->st.st_mode))
                return nullptr;
        if (!S_ISDIR(t->st.st_mode))
                return special_file_reason;
        if (!detect_database_directory(t->dir_fd, t->name))
                return nullptr;
        return is_provided_otherwise(l, t->dir, t->name) ? managed_database_reason
                                                         : DATABASE_DIRECTORY_MESSAGE;
}

void scan_report_skipped(struct scan *l, const char *dir, const char *name, const char *why)
{
        /* The status can name only one skipped path. A socket, FIFO or device holds no data, so its message
         * does not replace a message about another path. */
        if (why != special_file_reason || !l->skipped_text[0])
                text_format(l->skipped_text, sizeof(l->skipped_text), "%.*s%s%s%s %s", PATH_DISPLAY_MAX, dir,
                            strlen(dir) > PATH_DISPLAY_MAX ? "..." : "", dir[0] ? "/" : "", name, why);
        bool omits_data = why != special_file_reason && why != managed_database_reason &&
                          strcmp(why, IMAGE_IN_USE_MESSAGE) != 0;
        backlog_set(BACKLOG_SCAN, dir, name, omits_data ? BACKLOG_OMITTED : BACKLOG_SKIPPED, "%s", why);
}

struct omission_search {
        const char *top;
        enum omission_filter filter;
        char *text;
        size_t size, count;
};

static bool passes_filter(enum omission_filter filter, const char *reason)
{
        bool database = TEXT_IS_ONE_OF(reason, DATABASE_DIRECTORY_MESSAGE, MOUNTED_DATABASE_MESSAGE);

        switch (filter) {
        case OMISSIONS_FOR_COMMANDS: return strcmp(reason, long_path_reason) != 0;
        case OMISSIONS_FOR_SWITCHOVER: return database || strcmp(reason, MOUNT_POINT_MESSAGE) == 0;
        case OMISSIONS_DATABASES: return database;
        case OMISSIONS_ALL: break;
        }
        return true;
}

static bool count_omission(void *user, const struct backlog_entry *e)
{
        struct omission_search *s = user;
        size_t n = strlen(e->path);
        char path[TREE_ERROR_SIZE];

        if (e->state != BACKLOG_OMITTED || !passes_filter(s->filter, e->reason) ||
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
        m->table = nullptr;
}

/* --- Excluded paths (mirror rule M29) --- */

#define KEY_LOCAL_PATTERNS   "exclude"
#define KEY_PRIMARY_PATTERNS "exclude-primary"

static bool is_empty(const struct exclude_patterns *e)
{
        return !e || (!e->local[0] && !e->primary[0]);
}

bool exclude_matches(const struct exclude_patterns *e, const char *dir, const char *name, bool is_directory)
{
        char path[ITEM_PATH_SIZE + ITEM_NAME_SIZE];

        if (is_empty(e) || (!dir[0] && !name[0]))
                return false;
        text_format(path, sizeof(path), "%s%s%s", dir, dir[0] && name[0] ? "/" : "", name);
        return pattern_excludes(e->local, path, is_directory) ||
               (strcmp(e->local, e->primary) != 0 && pattern_excludes(e->primary, path, is_directory));
}

/* The path buffer is on the heap, because the recursion can be 2000 levels deep. */
bool exclude_matches_descendant(const struct exclude_patterns *e, const struct mirror_tree *t,
                                const char *dir)
{
        auto_listing struct dir_listing names = {0};
        struct stat st;

        if (is_empty(e))
                return false;
        char *below = malloc(ITEM_PATH_SIZE);
        auto_close int fd = tree_open_directory(t, dir);
        bool found = !below || fd < 0 || dir_listing_read(fd, dir, &names) < 0;
        for (size_t i = 0; i < names.count && !found; i++) {
                if (fstatat(fd, names.name[i], &st, AT_SYMLINK_NOFOLLOW) == -1)
                        continue;
                found = exclude_matches(e, dir, names.name[i], S_ISDIR(st.st_mode)) ||
                        (S_ISDIR(st.st_mode) && item_path_join(dir, names.name[i], below) &&
                         exclude_matches_descendant(e, t, below));
        }
        free(below);
        return found;
}

/* Removes the excluded entries below `dir` from the manifest. The recursion appends to `dir` and restores it
 * before returning. */
static void delete_excluded_rows(const struct exclude_patterns *e, struct manifest *m,
                                 char dir[static ITEM_PATH_SIZE])
{
        size_t length = strlen(dir);
        auto_rows struct manifest_rows rows = {0};

        manifest_get_children(m, dir, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                const struct manifest_row *r = &rows.row[i];
                if (r->item.type == ITEM_DIRECTORY && length + strlen(r->name) + 2 <= ITEM_PATH_SIZE) {
                        text_format(dir + length, ITEM_PATH_SIZE - length, "%s%s", length ? "/" : "",
                                    r->name);
                        delete_excluded_rows(e, m, dir);
                        dir[length] = '\0';
                }
                /* The row of a mount point or database (ITEM_SKIPPED) does not say whether it is a directory,
                 * so match it both as a file and as a directory. */
                if (exclude_matches(e, dir, r->name, r->item.type == ITEM_DIRECTORY) ||
                    (r->item.type == ITEM_SKIPPED && !item_is_file(&r->item) &&
                     exclude_matches(e, dir, r->name, true)))
                        manifest_delete(m, dir, r->name);
        }
}

static void read_patterns(struct manifest *m, const char *name, char ret[static MIRROR_EXCLUDE_BYTES_MAX])
{
        ret[manifest_get_bytes(m, name, ret, MIRROR_EXCLUDE_BYTES_MAX - 1)] = '\0';
}

static bool still_excludes(const struct exclude_patterns *e, const char *before)
{
        return !before[0] || pattern_excludes_superset(e->local, before) ||
               pattern_excludes_superset(e->primary, before);
}

int exclude_apply_patterns(struct exclude_patterns *e, struct manifest *m, const char *own,
                           const char *primary)
{
        struct exclude_patterns before, now;

        manifest_begin(m);
        read_patterns(m, KEY_LOCAL_PATTERNS, before.local);
        read_patterns(m, KEY_PRIMARY_PATTERNS, before.primary);
        text_copy(now.local, sizeof(now.local), own);
        text_copy(now.primary, sizeof(now.primary), primary ? primary : before.primary);
        bool changed = strcmp(before.local, now.local) != 0 || strcmp(before.primary, now.primary) != 0;
        if (changed) {
                manifest_set_bytes(m, KEY_LOCAL_PATTERNS, now.local, strlen(now.local));
                manifest_set_bytes(m, KEY_PRIMARY_PATTERNS, now.primary, strlen(now.primary));
                delete_excluded_rows(&now, m, (char[ITEM_PATH_SIZE]){""});
        }
        /* Some paths may have stopped being excluded, and the replication position says nothing about them
         * (mirror rule M29). Set the same flag as after a rebuild of the manifest. A replica then compares
         * all its entries with the primary's, and a primary makes the replicas quarantine the files that it
         * does not have. */
        if (!still_excludes(&now, before.local) || !still_excludes(&now, before.primary))
                manifest_set_number(m, "rebuilt", 1);
        int error = manifest_commit(m);
        *e = now;
        return error ? error : changed;
}
