/* Moves the WAL and the tablespaces of a PostgreSQL data directory between the directories that the
 * administrator chose ("homes") and haven's alternative directories with a suffix .haven-* ("variants")
 * (layout.h). Functions that return int return 0 or a negative errno. */
#include "database/postgresql/storage/layout.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ALT_DIR_INFIX          ".haven-"
#define NESTED_ALT_DIR_NAME    "contents"
#define ALT_DIR_KIND_NEW       "new"
#define ALT_DIR_KIND_DISCARDED "discarded"
/* Prefix of the files "temporary-KIND.LINK" next to the state file. Each holds the path of a temporary WAL or
 * tablespace directory, so that haven can find and delete it later. */
#define TEMP_DIR_RECORD_PREFIX "temporary-"
#define DIGITS                 "0123456789"
#define LINK_TARGET_MAX        (PG_PATH_SIZE - 64) /* Leaves space for a suffix such as ".haven-old.2". */

struct linked_dir {
        const char *name;
        char link[PG_PATH_SIZE], target[PG_PATH_SIZE];
        /* Path of a temporary symbolic link that points to the destination while the files are being moved,
         * so that the move can be resumed after a crash. At the end of the move, it is renamed to `link`. */
        char journal[PG_PATH_SIZE];
        char prefix[16]; /* Prefix of a tablespace's directory for this major version; "" for the WAL. */
};

static bool is_number(const char *text)
{
        return text[0] != '\0' && text[strspn(text, DIGITS)] == '\0';
}

static void trim_slashes(char *path)
{
        for (size_t n = strlen(path); n > 1 && path[n - 1] == '/'; n--)
                path[n - 1] = '\0';
}

/* Reads the target of a symbolic link as an absolute path. Returns -EINVAL if the file is not a symbolic
 * link. */
static int read_link(const char *link, char to[static PG_PATH_SIZE])
{
        char target[LINK_TARGET_MAX], joined[2 * PG_PATH_SIZE], resolved[PATH_MAX];
        ssize_t n = readlink(link, target, sizeof(target));

        if (n == -1 || n == sizeof(target))
                return n == -1 ? -errno : -ENAMETOOLONG;
        target[n] = '\0';
        text_format(joined, sizeof(joined), "%.*s/%s", (int)(strrchr(link, '/') - link), link, target);
        const char *path = target[0] == '/'                        ? target
                           : realpath(joined, resolved) != nullptr ? resolved
                                                                   : joined;
        if (!text_copy(to, LINK_TARGET_MAX, path))
                return -ENAMETOOLONG;
        trim_slashes(to);
        return 0;
}

char *pg_resolve_data_path(const struct data_context *d, const char *suffix, char to[static PG_PATH_SIZE])
{
        char target[PG_PATH_SIZE];

        text_copy(to, PG_PATH_SIZE, d->settings.data);
        trim_slashes(to);
        for (int depth = 0; depth < 8 && read_link(to, target) == 0; depth++)
                text_copy(to, PG_PATH_SIZE, target);
        size_t n = strlen(to);
        if (suffix != nullptr)
                text_format(to + n, PG_PATH_SIZE - n, ".%s", suffix);
        return to;
}

bool pg_is_inside_data_dir(const struct data_context *d, const char *path)
{
        char data[PATH_MAX], resolved[PATH_MAX];

        if (realpath(d->settings.data, data) != nullptr && realpath(path, resolved) != nullptr)
                return path_is_within(resolved, data);
        text_copy(data, sizeof(data), d->settings.data);
        trim_slashes(data);
        return path_is_within(path, data) || path_is_within(path, pg_resolve_data_path(d, nullptr, data));
}

static bool device_differs_from_parent(const char *path)
{
        struct stat here, above;

        return stat(path, &here) == 0 && stat(PATH_FORMAT("%s/..", path), &above) == 0 &&
               here.st_dev != above.st_dev;
}

/* statx() is preferred, because comparing device numbers misses a bind mount, and wrongly reports a btrfs
 * subvolume, which can be renamed. */
bool pg_is_mount_point(const char *path)
{
        struct statx st;

        if (statx(AT_FDCWD, path, 0, 0, &st) == 0 && st.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT)
                return st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
        return device_differs_from_parent(path);
}

/* Names of haven's alternative WAL and tablespace directories ("variants"), such as DIR.haven-old. */

/* If `path` is one of haven's alternative directories for the WAL or a tablespace, returns its suffix, such
 * as ".haven-old.2". Otherwise returns NULL. */
static const char *find_alt_dir_suffix(const char *path)
{
        const char *suffix = nullptr;

        for (const char *at = strstr(path, ALT_DIR_INFIX); at != nullptr; at = strstr(at + 1, ALT_DIR_INFIX))
                suffix = at;
        if (suffix == nullptr)
                return nullptr;
        const char *kind = suffix + strlen(ALT_DIR_INFIX), *dot = strchr(kind, '.');
        if (dot == nullptr)
                return is_number(kind) || strcmp(kind, "old") == 0 ? suffix : nullptr;
        bool is_known = text_starts_with(kind, "old.") || text_starts_with(kind, ALT_DIR_KIND_NEW ".") ||
                        text_starts_with(kind, ALT_DIR_KIND_DISCARDED ".");
        return is_known && is_number(dot + 1) ? suffix : nullptr;
}

static bool is_temporary_alt_dir(const char *path)
{
        const char *suffix = find_alt_dir_suffix(path);

        return suffix != nullptr && (text_starts_with(suffix, ALT_DIR_INFIX ALT_DIR_KIND_NEW) ||
                                     text_starts_with(suffix, ALT_DIR_INFIX ALT_DIR_KIND_DISCARDED));
}

static void strip_alt_dir_suffix(const char *path, char to[static PG_PATH_SIZE])
{
        const char *suffix;

        text_copy(to, PG_PATH_SIZE, path);
        while ((suffix = find_alt_dir_suffix(to)) != nullptr) {
                to[suffix - to] = '\0';
                char *last = strrchr(to, '/');
                if (last != nullptr && last != to && strcmp(last + 1, NESTED_ALT_DIR_NAME) == 0)
                        *last = '\0';
        }
}

static bool can_create_sibling_dir(const char *home)
{
        struct stat st;

        return lstat(home, &st) == 0 && S_ISDIR(st.st_mode) && !pg_is_mount_point(home) &&
               !device_differs_from_parent(home) && access(PATH_FORMAT("%s/..", home), W_OK | X_OK) == 0 &&
               strcmp(strrchr(home, '/') + 1, NESTED_ALT_DIR_NAME) != 0;
}

/* Builds the beginning of the path of an alternative directory on the same file system as `path`:
 * "PATH.haven-", or "PATH/contents.haven-" if nothing can be created next to `path`. Returns the length. */
static size_t build_alt_dir_prefix(const char *path, char to[static PG_PATH_SIZE])
{
        const char *suffix = find_alt_dir_suffix(path);

        if (suffix != nullptr)
                return text_format(to, PG_PATH_SIZE, "%.*s" ALT_DIR_INFIX, (int)(suffix - path), path);
        return text_format(to, PG_PATH_SIZE, "%s%s" ALT_DIR_INFIX, path,
                           can_create_sibling_dir(path) ? "" : "/" NESTED_ALT_DIR_NAME);
}

static void find_unused_alt_dir_path(const char *path, bool is_old, char to[static PG_PATH_SIZE])
{
        size_t n = build_alt_dir_prefix(path, to);

        text_copy(to + n, PG_PATH_SIZE - n, is_old ? "old" : "1");
        for (unsigned int i = 2; access(to, F_OK) == 0; i++)
                text_format(to + n, PG_PATH_SIZE - n, "%s%u", is_old ? "old." : "", i);
}

static char *build_state_path(const struct data_context *d, const char *name, char to[static PG_PATH_SIZE])
{
        return data_state_path(&d->settings, name, to, PG_PATH_SIZE);
}

static int read_recorded_path(const char *record, char to[static PG_PATH_SIZE])
{
        ssize_t n = file_read_text(record, to, PG_PATH_SIZE);

        return n < 0 ? (int)n : to[0] == '/' ? 0 : -EBADMSG;
}

/* Chooses the path of a temporary directory for the WAL or tablespace `name`. The path is recorded next to
 * the state file before the directory exists, so that the directory is found after a crash. The path ends in
 * a hash of the data directory's path and `name`, so that servers or tablespaces with the same location get
 * different paths. */
static int register_temporary_path(const struct data_context *d, const char *name, const char *path,
                                   const char *kind, char to[static PG_PATH_SIZE])
{
        char text[PG_PATH_SIZE], record[PG_PATH_SIZE];
        size_t n = build_alt_dir_prefix(path, to);

        text_format(text, sizeof(text), "%s/%s", d->settings.data, name);
        text_format(to + n, PG_PATH_SIZE - n, "%s.%u", kind, (unsigned int)text_hash(text));
        text_format(text, sizeof(text), TEMP_DIR_RECORD_PREFIX "%s.%s", kind, name);
        return file_replace(build_state_path(d, text, record), to, strlen(to), 0600);
}

/* Moving the WAL and the tablespaces. */

/* Initializes `linked` from the symbolic link `name`, which is "pg_wal" or a tablespace's OID. Returns -EINVAL or
 * -ENOENT if there is no such link. */
static int read_linked_dir(const struct data_context *d, const char *name, struct linked_dir *linked)
{
        bool is_wal = strcmp(name, PG_WAL_LINK) == 0;

        *linked = (struct linked_dir){.name = name};
        text_format(linked->link, sizeof(linked->link), "%s/%s%s", d->settings.data,
                    is_wal ? "" : "pg_tblspc/", name);
        text_format(linked->journal, sizeof(linked->journal), "%s/haven.moving.%s", d->settings.data, name);
        if (!is_wal)
                text_format(linked->prefix, sizeof(linked->prefix), "PG_%d_", pg_data_version(d));
        return read_link(linked->link, linked->target);
}

/* Returns true if a directory entry belongs to the WAL or tablespace `linked`. The directory may also contain
 * lost+found, the administrator's files, and the tablespace of another major version. */
static bool entry_belongs_to_dir(const struct linked_dir *linked, const char *entry)
{
        size_t digits = strspn(entry, DIGITS "ABCDEF");

        if (linked->prefix[0] != '\0')
                return text_starts_with(entry, linked->prefix) && is_number(entry + strlen(linked->prefix));
        if (TEXT_IS_ONE_OF(entry, "archive_status", "summaries", "RECOVERYXLOG", "RECOVERYHISTORY"))
                return true;
        return (digits == 24 && (entry[digits] == '\0' || entry[digits] == '.')) ||
               (digits == 8 && strcmp(entry + digits, ".history") == 0) ||
               text_starts_with(entry, "xlogtemp.") || text_starts_with(entry, "pgsql_tmp.haven-");
}

/* Returns true if the WAL or tablespace `linked` can be moved into `directory`, which must not have such files
 * already. It must not contain a subdirectory with preserved data (such as contents.haven-old) either,
 * because pg_rewind deletes everything that the primary does not have. */
static bool is_destination_free(const struct linked_dir *linked, const char *directory)
{
        auto_closedir DIR *dir = opendir(directory);
        bool occupied = false;

        if (dir == nullptr)
                return errno == ENOENT;
        for (const struct dirent *entry; !occupied && (entry = directory_next(dir));) {
                const char *path = PATH_FORMAT("%s/%s", directory, entry->d_name);
                occupied = entry_belongs_to_dir(linked, entry->d_name) ||
                           (find_alt_dir_suffix(path) != nullptr && !is_temporary_alt_dir(path) &&
                            strcmp(path, linked->target) != 0);
        }
        return !occupied;
}

static int move_files(const struct linked_dir *linked, const char *from, const char *to)
{
        auto_closedir DIR *dir = opendir(from);
        int r = dir == nullptr ? -errno : 0;

        while (dir != nullptr && r == 0) {
                errno = 0;
                const struct dirent *entry = readdir(dir);
                if (entry == nullptr) {
                        r = -errno;
                        break;
                }
                if (!entry_belongs_to_dir(linked, entry->d_name))
                        continue;
                const char *target = PATH_FORMAT("%s/%s", to, entry->d_name);
                if (access(target, F_OK) == 0)
                        r = -EEXIST;
                else if (renameat(dirfd(dir), entry->d_name, AT_FDCWD, target) == -1)
                        r = -errno;
        }
        if (r == 0)
                r = file_sync(to);
        return r != 0 ? r : file_sync(from);
}

static bool has_unfinished_move(const struct linked_dir *linked)
{
        struct stat st;

        return lstat(linked->journal, &st) == 0 || errno != ENOENT;
}

/* Moves the files of `linked` to `to`, and then renames the link linked->journal, which points to `to`, to linked->link. A
 * failed move is undone. If that fails too, linked->journal remains, so that the move is resumed later. */
static int finish_move(struct linked_dir *linked, const char *to)
{
        int r = move_files(linked, linked->target, to);

        if (r == 0 && rename(linked->journal, linked->link) == -1)
                r = -errno;
        if (r != 0) {
                if (move_files(linked, to, linked->target) == 0 && unlink(linked->journal) == 0)
                        data_file_sync_parent_or_log(linked->journal); /* At worst, the move is resumed. */
                return r;
        }
        r = directory_sync_parent(linked->link);
        if (r == 0)
                r = directory_sync_parent(linked->journal);
        if (r == 0 && find_alt_dir_suffix(linked->target) != nullptr)
                (void)rmdir(linked->target);
        text_copy(linked->target, sizeof(linked->target), to);
        return r;
}

static int mkdir_with_same_mode(const char *model, const char *path)
{
        struct stat st;

        if (stat(model, &st) == -1)
                return -errno;
        if (access(path, F_OK) == 0)
                return 0;
        int r = pg_make_directory(path);
        return r != 0 || chmod(path, st.st_mode & 07777) == 0 ? r : -errno;
}

/* Moves the files of the WAL or a tablespace to `to`, and points the symbolic link in the data directory
 * there. */
static int move_linked_dir(struct linked_dir *linked, const char *to)
{
        int r = is_destination_free(linked, to) ? mkdir_with_same_mode(linked->target, to) : -EEXIST;

        if (r != 0)
                return r;
        r = symlink(to, linked->journal) == 0 ? directory_sync_parent(linked->journal) : -errno;
        if (r == 0)
                r = finish_move(linked, to);
        if (r != 0 && find_alt_dir_suffix(to) != nullptr && !has_unfinished_move(linked))
                (void)rmdir(to);
        return r;
}

static const char *linked_dir_type_name(const struct linked_dir *linked)
{
        return linked->prefix[0] == '\0' ? "WAL" : "tablespace";
}

static bool check_move_result(struct data_context *d, const struct linked_dir *linked, const char *to, int r)
{
        if (r != 0)
                data_set_status(d, "cannot move the %s files in %s to %s: %s", linked_dir_type_name(linked),
                                linked->target, to, data_error_text(-r));
        return r == 0;
}

static bool move_to_regular_location(struct data_context *d, struct linked_dir *linked)
{
        char home[PG_PATH_SIZE], to[PG_PATH_SIZE];
        int r = read_link(linked->journal, to) == 0 ? finish_move(linked, to) : 0;

        if (r != 0 && has_unfinished_move(linked))
                return check_move_result(d, linked, to, r);
        if (find_alt_dir_suffix(linked->target) == nullptr)
                return true;
        strip_alt_dir_suffix(linked->target, home);
        r = move_linked_dir(linked, home);
        if (r == 0 || has_unfinished_move(linked))
                return check_move_result(d, linked, home, r);
        if (!is_temporary_alt_dir(linked->target))
                return true;
        find_unused_alt_dir_path(linked->target, false, to);
        if (!check_move_result(d, linked, to, move_linked_dir(linked, to)))
                return false;
        data_log_event(
                d,
                "the %s files remain in %s, because they cannot be moved to %s: %s; haven tries again at a later start of the server",
                linked_dir_type_name(linked), to, home,
                r == -EEXIST ? "that directory contains files of a previous data directory" : strerror(-r));
        return true;
}

static bool preserve_linked_dir(struct data_context *d, struct linked_dir *linked)
{
        char to[PG_PATH_SIZE];

        if (pg_is_file_absent(linked->target))
                return true;
        find_unused_alt_dir_path(linked->target, true, to);
        if (!check_move_result(d, linked, to, move_linked_dir(linked, to)))
                return false;
        data_log_event(d, "the %s files of the previous data directory are kept in %s",
                       linked_dir_type_name(linked), to);
        return true;
}

static bool discard_linked_dir(struct data_context *d, struct linked_dir *linked)
{
        char to[PG_PATH_SIZE];

        if (pg_is_file_absent(linked->target))
                return true;
        int r = register_temporary_path(d, linked->name, linked->target, ALT_DIR_KIND_DISCARDED, to);
        return check_move_result(d, linked, to, r != 0 ? r : move_linked_dir(linked, to));
}

typedef bool linked_dir_fn(struct data_context *d, struct linked_dir *linked);

static bool visit_linked_dir(struct data_context *d, const char *name, linked_dir_fn *action)
{
        struct linked_dir linked;
        int r = read_linked_dir(d, name, &linked);

        if (r == 0)
                return pg_is_inside_data_dir(d, linked.target) || action(d, &linked);
        if (r == -EINVAL || r == -ENOENT)
                return true;
        return data_fail(d, "cannot read the symbolic link %s: %s", linked.link, data_error_text(-r));
}

static int is_oid(const struct dirent *entry)
{
        return is_number(entry->d_name);
}

/* Applies `action` to the WAL and to each tablespace that is outside the data directory. pg_tblspc is listed
 * in advance, because an action replaces the symbolic links in it. */
static bool for_each_linked_dir(struct data_context *d, linked_dir_fn *action)
{
        const char *path = PG_DATA_PATH(d, "pg_tblspc");
        struct dirent **entries = nullptr;

        if (!pg_has_data(d))
                return true;
        int n = scandir(path, &entries, is_oid, alphasort);
        if (n == -1 && errno != ENOENT)
                return data_fail(d, "cannot read %s: %s", path, data_error_text(errno));
        bool done = visit_linked_dir(d, PG_WAL_LINK, action);
        for (int i = 0; i < n; i++) {
                done = done && visit_linked_dir(d, entries[i]->d_name, action);
                free(entries[i]);
        }
        free(entries);
        return done;
}

char *pg_layout_wal_record_path(const struct data_context *d, char to[static PG_PATH_SIZE])
{
        return build_state_path(d, "wal-directory", to);
}

int pg_layout_find_regular_location(const struct data_context *d, const char *name, const char *on_primary,
                                    char to[static PG_PATH_SIZE])
{
        char record[PG_PATH_SIZE];
        struct linked_dir linked;
        int r = read_linked_dir(d, name, &linked);

        to[0] = '\0';
        if (on_primary != nullptr && (r == -ENOENT || r == -EINVAL))
                r = text_copy(linked.target, LINK_TARGET_MAX, on_primary) ? 0 : -ENAMETOOLONG;
        else if (r == -ENOENT)
                r = read_recorded_path(pg_layout_wal_record_path(d, record), linked.target);
        if (r != 0)
                return r == -ENOENT || r == -EINVAL ? 0 : r;
        trim_slashes(linked.target);
        if (on_primary != nullptr || !pg_is_inside_data_dir(d, linked.target))
                strip_alt_dir_suffix(linked.target, to);
        return 0;
}

static void record_wal_directory(const struct data_context *d)
{
        char home[PG_PATH_SIZE], record[PG_PATH_SIZE], recorded[PG_PATH_SIZE];

        if (pg_layout_find_regular_location(d, PG_WAL_LINK, nullptr, home) != 0)
                return;
        pg_layout_wal_record_path(d, record);
        if (home[0] == '\0')
                (void)unlink(record);
        else if (read_recorded_path(record, recorded) != 0 || strcmp(recorded, home) != 0)
                (void)file_replace(record, home, strlen(home), 0600);
}

int pg_layout_choose_staging_dir(const struct data_context *d, const char *name, const char *home,
                                 char to[static PG_PATH_SIZE])
{
        return register_temporary_path(d, name, home, ALT_DIR_KIND_NEW, to);
}

bool pg_layout_move_aside(struct data_context *d, bool keep)
{
        return pg_layout_move_into_place(d) &&
               for_each_linked_dir(d, keep ? preserve_linked_dir : discard_linked_dir);
}

bool pg_layout_move_into_place(struct data_context *d)
{
        record_wal_directory(d);
        return for_each_linked_dir(d, move_to_regular_location);
}

static bool may_directory_be_in_use(const struct data_context *d, const char *name, const char *path)
{
        struct linked_dir p;
        struct stat linked, found;
        int r = read_linked_dir(d, name, &p);

        if (r != 0)
                return r != -ENOENT && r != -EINVAL;
        if (has_unfinished_move(&p) || stat(path, &found) == -1)
                return true;
        if (stat(p.link, &linked) == -1)
                return errno != ENOENT;
        return linked.st_dev == found.st_dev && linked.st_ino == found.st_ino;
}

size_t pg_layout_find_leftover_dirs(const struct data_context *d, char (*ret_paths)[PG_PATH_SIZE],
                                    size_t maximum)
{
        char record[PG_PATH_SIZE];
        auto_closedir DIR *dir = opendir(build_state_path(d, "", record));
        size_t n = 0;

        for (const struct dirent *entry; n < maximum && (entry = directory_next(dir));) {
                const char *dot = strchr(entry->d_name, '.');
                char *path = ret_paths[n];

                if (!text_starts_with(entry->d_name, TEMP_DIR_RECORD_PREFIX) || dot == nullptr)
                        continue;
                bool is_valid = (is_number(dot + 1) || strcmp(dot + 1, PG_WAL_LINK) == 0) &&
                                read_recorded_path(build_state_path(d, entry->d_name, record), path) == 0 &&
                                is_temporary_alt_dir(path);
                if (is_valid && pg_is_file_absent(path))
                        (void)unlink(record);
                else if (is_valid && !may_directory_be_in_use(d, dot + 1, path))
                        n++;
        }
        return n;
}
