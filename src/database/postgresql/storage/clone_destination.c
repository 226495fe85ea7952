/* Chooses and checks the directories that receive a new copy of the PostgreSQL primary (layout.h). */
#include "database/postgresql/storage/layout.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SIZE_QUERY_TIMEOUT_MS 60000

enum { COLUMN_OID, COLUMN_NAME, COLUMN_LOCATION, COLUMN_BYTES };

static PGresult *query_tablespaces(struct data_context *d)
{
        static const char sql[] =
                "select oid, spcname, pg_tablespace_location(oid), pg_tablespace_size(oid) from pg_tablespace";
        char why[DATA_TEXT_SIZE];
        auto_pqfinish PGconn *conn = pg_connect_to_primary(d, false, why, sizeof(why));

        pg_set_interrupt_fd(d->ipc_fd);
        PGresult *r = pg_query(conn, SIZE_QUERY_TIMEOUT_MS, sql, 0, nullptr, nullptr);
        pg_set_interrupt_fd(-1);
        if (r == nullptr)
                data_set_status(d, "cannot copy the data from the primary %s yet: %s", data_primary_name(d),
                                conn == nullptr ? why
                                                : "the primary did not report the size of its databases");
        return r;
}

/* Creates the directory and its parents, as far as permissions allow. Returns 0 if it is writable, or else a
 * positive errno. */
static int create_writable_directory(char *path, mode_t mode)
{
        directory_create_parents(path);
        (void)mkdir(path, mode);
        return access(path, W_OK | X_OK) == 0 ? 0 : errno;
}

/* Returns false if a file system is mounted inside the data directory, because the mount would be renamed
 * with the old data. */
static bool has_no_mounts(struct data_context *d)
{
        char path[PG_PATH_SIZE];
        auto_closedir DIR *dir = opendir(d->settings.data);
        struct stat st;
        bool found = false;

        for (const struct dirent *entry; !found && (entry = directory_next(dir));)
                found = entry->d_name[0] != '.' && lstat(pg_data_path(d, entry->d_name, path), &st) == 0 &&
                        S_ISDIR(st.st_mode) && pg_is_mount_point(path);
        if (found)
                data_set_status(
                        d,
                        "cannot replace %s with a new copy, because a file system is mounted on %s; mount that file "
                        "system elsewhere, and replace the mount point with a symbolic link to it",
                        d->settings.data, path);
        return !found;
}

static bool prepare_data_destination(struct data_context *d, struct pg_clone_destination *to)
{
        char path[PG_PATH_SIZE];

        text_format(to->option, sizeof(to->option), "--pgdata=%s",
                    pg_resolve_data_path(d, PG_NEW_DIR_SUFFIX, path));
        text_copy(to->disk, sizeof(to->disk), dirname(path));
        if (pg_is_mount_point(pg_resolve_data_path(d, nullptr, path)))
                return data_fail(
                        d,
                        "cannot replace %s with a new copy, because that directory is a mount point and cannot be renamed; set 'data' in haven.conf to a subdirectory of the mount point",
                        path);
        int error = create_writable_directory(to->disk, 0755);
        if (error != 0)
                data_set_status(d, "cannot create a copy of the data in %s as user %s: %s", to->disk,
                                d->settings.user, data_error_text(error));
        return error == 0 && has_no_mounts(d);
}

static bool choose_staging_directory(struct data_context *d, const char *name, const char *home,
                                     char to[static PG_PATH_SIZE])
{
        int r = pg_layout_choose_staging_dir(d, name, home, to);

        if (r != 0)
                data_set_status(d, "cannot create a file in the directory of the state file %s: %s",
                                d->settings.memory, data_error_text(-r));
        return r == 0;
}

/* Chooses the directory into which pg_basebackup copies the WAL. Leaves `to` empty if the WAL is in the data
 * directory. */
static bool prepare_wal_destination(struct data_context *d, struct pg_clone_destination *to)
{
        char path[PG_PATH_SIZE];
        int r = pg_layout_find_regular_location(d, PG_WAL_LINK, nullptr, to->disk);

        if (r != 0)
                return data_fail(
                        d, "cannot determine the WAL directory from the link %s/pg_wal or the file %s: %s",
                        d->settings.data, pg_layout_wal_record_path(d, path), data_error_text(-r));
        if (to->disk[0] == '\0')
                return true;
        int error = create_writable_directory(to->disk, 0700);
        if (error != 0)
                return data_fail(
                        d,
                        "cannot copy the WAL to %s: %s; mount the WAL disk and make user %s the owner of that directory. To stop using a WAL disk, delete the pg_wal link and the file %s",
                        to->disk, strerror(error), d->settings.user, pg_layout_wal_record_path(d, path));
        if (!choose_staging_directory(d, PG_WAL_LINK, to->disk, path))
                return false;
        text_format(to->option, sizeof(to->option), "--waldir=%s", path);
        return true;
}

/* Appends "=" and `path` to an option. pg_basebackup requires a backslash before an equals sign in a path. */
static void append_path(char *option, size_t size, const char *path)
{
        size_t n = strlen(option);

        option[n++] = '=';
        for (const char *c = path; *c != '\0' && n + 3 < size; c++) {
                if (*c == '=')
                        option[n++] = '\\';
                option[n++] = *c;
        }
        option[n] = '\0';
}

static bool prepare_tablespace(struct data_context *d, const PGresult *rows, int row,
                               struct pg_clone_destination *to)
{
        const char *oid = pg_get_string(rows, row, COLUMN_OID), *name = pg_get_string(rows, row, COLUMN_NAME),
                   *location = pg_get_string(rows, row, COLUMN_LOCATION);
        char path[PG_PATH_SIZE];
        int error = -pg_layout_find_regular_location(d, oid, location, to->disk);

        if (error == 0 && pg_is_inside_data_dir(d, to->disk))
                return data_fail(
                        d,
                        "cannot copy tablespace %s, because its location %s is inside the data directory; move the tablespace to a directory outside it",
                        name, to->disk);
        if (error == 0)
                error = create_writable_directory(to->disk, 0700);
        if (error != 0)
                return data_fail(
                        d,
                        "cannot copy tablespace %s to %s: %s; mount the tablespace's disk, and create that directory with owner %s",
                        name, to->disk[0] != '\0' ? to->disk : location, strerror(error), d->settings.user);
        if (!choose_staging_directory(d, oid, to->disk, path))
                return false;
        to->bytes = pg_get_number(rows, row, COLUMN_BYTES);
        text_copy(to->option, sizeof(to->option), "--tablespace-mapping");
        append_path(to->option, sizeof(to->option), location);
        append_path(to->option, sizeof(to->option), path);
        return true;
}

static bool is_same_disk(const char *a, const char *b)
{
        struct stat x, y;

        return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev;
}

static void record_space_shortage(struct pg_engine *pg, const char *disk, uint64_t bytes)
{
        struct stat st = {0};
        size_t i = pg->space_shortage_count++;

        (void)stat(disk, &st);
        if (i < ARRAY_SIZE(pg->space_shortage))
                pg->space_shortage[i] = (typeof(pg->space_shortage[i])){.device = st.st_dev, .bytes = bytes};
}

/* Returns true if `disk` has space for all destinations that are on it, plus 10%. */
static bool has_enough_space(struct data_context *d, const char *disk, const struct pg_clone_destination *all,
                             size_t count)
{
        char old[PG_PATH_SIZE];
        struct statvfs fs;
        uint64_t needed = 0;

        for (size_t i = 0; i < count; i++)
                needed += is_same_disk(disk, all[i].disk) ? all[i].bytes : 0;
        uint64_t left = statvfs(disk, &fs) == 0 ? (uint64_t)fs.f_bavail * fs.f_frsize : UINT64_MAX;
        if (left / 11 * 10 >= needed)
                return true;
        record_space_shortage(pg_get_engine(d), disk, needed / 10 * 11 + 11 - left);
        bool has_old = is_same_disk(disk, pg_resolve_data_path(d, PG_OLD_DIR_SUFFIX, old));
        return data_fail(
                d,
                "not enough disk space to copy the data from %s: %llu MB are needed in %s, and %llu MB are free; free space on that file system%s%s%s",
                data_primary_name(d), (unsigned long long)needed / 10 * 11 / 1000000, disk,
                (unsigned long long)left / 1000000, has_old ? ", or remove " : "", has_old ? old : "",
                has_old ? " if you no longer need it" : "");
}

struct pg_clone_destination *pg_prepare_clone_destinations(struct data_context *d, size_t *ret_count)
{
        auto_pqclear PGresult *rows = query_tablespaces(d);

        pg_get_engine(d)->space_shortage_count = 0;
        if (rows == nullptr)
                return nullptr;
        struct pg_clone_destination *all = calloc((size_t)PQntuples(rows) + 2, sizeof(*all));
        if (all == nullptr)
                abort();
        bool is_possible = prepare_data_destination(d, &all[0]) && prepare_wal_destination(d, &all[1]);
        size_t count = all[1].option[0] == '\0' ? 1 : 2;

        for (int i = 0; is_possible && i < PQntuples(rows); i++)
                if (pg_get_string(rows, i, COLUMN_LOCATION)[0] == '/')
                        is_possible = prepare_tablespace(d, rows, i, &all[count++]);
                else
                        all[0].bytes += pg_get_number(rows, i, COLUMN_BYTES);
        bool fits = true;
        for (size_t i = 0; is_possible && i < count; i++)
                fits &= has_enough_space(d, all[i].disk, all, count);
        *ret_count = count;
        if (is_possible && fits)
                return all;
        free(all);
        return nullptr;
}

/* Returns true for an entry that holds database files, which the new copy must not share with the old one. */
static bool is_database_entry(const char *name)
{
        return strcmp(name, "base") == 0 || strcmp(name, "global") == 0 || strncmp(name, "haven", 5) == 0 ||
               (strncmp(name, "pg_", 3) == 0 && strchr(name, '.') == nullptr && strcmp(name, "pg_log") != 0);
}

int pg_copy_symlinks_to_clone(const struct data_context *d)
{
        char made[PG_PATH_SIZE], target[PG_PATH_SIZE];
        auto_closedir DIR *dir = opendir(d->settings.data);

        if (dir == nullptr)
                return errno == ENOENT ? 0 : -errno;
        pg_resolve_data_path(d, PG_NEW_DIR_SUFFIX, made);
        for (const struct dirent *entry; (entry = directory_next(dir));) {
                ssize_t n = readlinkat(dirfd(dir), entry->d_name, target, sizeof(target));

                if (n <= 0 || n == sizeof(target) || is_database_entry(entry->d_name))
                        continue;
                target[n] = '\0';
                /* If the copy already has this file, it takes precedence. */
                if (symlink(target, PATH_FORMAT("%s/%s", made, entry->d_name)) == -1 && errno != EEXIST)
                        return -errno;
        }
        return file_sync(made);
}
