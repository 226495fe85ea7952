/* Preserves the contents of UNLOGGED tables across a clean restart of the PostgreSQL primary.
 *
 * haven starts every server as a standby. PostgreSQL then deletes the files of all relations that have an
 * init fork, and recreates them empty at the promotion. haven-data prevents this in three steps:
 *
 * 1. Before a cleanly stopped primary is started, those files are hard-linked into a stash in their
 *    directory. STASH_MARKER_FILE records the shutdown checkpoint to which they belong.
 * 2. If the server is promoted without having replayed anything after that checkpoint, the files are
 *    linked back. The init forks are moved into the stash, so that PostgreSQL leaves the relations alone.
 * 3. When recovery has ended, the init forks are moved back and the stash is removed.
 *
 * The init forks are also moved back before every start, so a crash empties the tables as it does without
 * haven. */
#include "database/postgresql/postgresql_internal.h"

#include "base/array.h"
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
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STASH_MARKER_FILE "haven.unlogged"
/* Subdirectory of a database's directory in which the files of UNLOGGED tables are saved. Base backups and
 * pg_rewind skip names that begin with "pgsql_tmp". */
#define STASH_DIR           "pgsql_tmp.haven-unlogged"
#define CHECKPOINT_SIZE_MAX 256    /* Maximum size of a checkpoint record plus a page header. */
#define GIST_PAGE_ID        0xFF81 /* The last two bytes of each page of a GiST index. */

static bool is_init_fork(const char *name)
{
        size_t digits = strspn(name, "0123456789");

        return digits > 0 && strcmp(name + digits, "_init") == 0;
}

static bool is_relation_file(const char *name)
{
        return name[0] >= '0' && name[0] <= '9' && !is_init_fork(name);
}

/* Returns the path of the init fork that belongs to a file such as 16384, 16384.1 or 16384_fsm. */
static char *build_init_fork_path(const char *directory, const char *name, char to[static PG_PATH_SIZE])
{
        text_format(to, PG_PATH_SIZE, "%s/%.*s_init", directory, (int)strspn(name, "0123456789"), name);
        return to;
}

static int for_each_subdirectory(const char *path, const char *prefix, int depth, pg_database_visitor *visit,
                                 void *user)
{
        auto_closedir DIR *dir = opendir(path);
        int r = 0;

        if (dir == nullptr)
                return errno == ENOENT ? 0 : -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));) {
                const char *name = entry->d_name;

                if (depth == 2 ? !text_starts_with(name, prefix) : name[strspn(name, "0123456789")] != '\0')
                        continue;
                const char *below = PATH_FORMAT("%s/%s", path, name);
                r = depth == 1 ? visit(below, user)
                               : for_each_subdirectory(below, prefix, depth - 1, visit, user);
        }
        return r;
}

int pg_for_each_database(const struct data_context *d, pg_database_visitor *visit, void *user)
{
        char prefix[16];
        int r = for_each_subdirectory(PG_DATA_PATH(d, "base"), "", 1, visit, user);

        text_format(prefix, sizeof(prefix), "PG_%d_", pg_get_engine(d)->install.version);
        return r != 0 ? r : for_each_subdirectory(PG_DATA_PATH(d, "pg_tblspc"), prefix, 3, visit, user);
}

static int compare_numbers(const void *a, const void *b)
{
        unsigned long x = *(const unsigned long *)a, y = *(const unsigned long *)b;

        return (x > y) - (x < y);
}

int pg_unlogged_list(const char *directory, unsigned long **ret_numbers, size_t *ret_count)
{
        auto_closedir DIR *dir = opendir(directory);
        int r = 0;

        *ret_numbers = nullptr;
        *ret_count = 0;
        if (dir == nullptr)
                return errno == ENOENT ? 0 : -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));) {
                if (!is_init_fork(entry->d_name))
                        continue;
                unsigned long *number = ARRAY_APPEND(*ret_numbers, *ret_count);
                if (number == nullptr)
                        r = -ENOMEM;
                else
                        *number = strtoul(entry->d_name, nullptr, 10);
        }
        if (*ret_count > 1)
                qsort(*ret_numbers, *ret_count, sizeof(**ret_numbers), compare_numbers);
        return r;
}

static int link_relation_files_into_stash(const char *directory, const char *stash,
                                          const unsigned long *numbers, size_t count)
{
        auto_closedir DIR *dir = opendir(directory);
        int r = 0;

        if (dir == nullptr)
                return -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));) {
                unsigned long number = strtoul(entry->d_name, nullptr, 10);

                if (is_relation_file(entry->d_name) &&
                    bsearch(&number, numbers, count, sizeof(*numbers), compare_numbers) != nullptr &&
                    link(PATH_FORMAT("%s/%s", directory, entry->d_name),
                         PATH_FORMAT("%s/%s", stash, entry->d_name)) == -1 &&
                    errno != EEXIST)
                        r = -errno;
        }
        return r != 0 ? r : file_sync(stash);
}

static int stash_database(const char *directory, void *any)
{
        const char *stash = PATH_FORMAT("%s/" STASH_DIR, directory);
        auto_free unsigned long *numbers = nullptr;
        size_t count;
        int r = pg_unlogged_list(directory, &numbers, &count);

        if (r != 0 || count == 0)
                return r;
        *(bool *)any = true;
        r = pg_make_directory(stash);
        return r != 0 ? r : link_relation_files_into_stash(directory, stash, numbers, count);
}

static bool is_gist_index(const char *init_fork)
{
        uint16_t id = 0;
        auto_close int fd = open(init_fork, O_RDONLY | O_CLOEXEC);

        if (fd == -1)
                return false;
        return lseek(fd, -(off_t)sizeof(id), SEEK_END) != -1 && read(fd, &id, sizeof(id)) == sizeof(id) &&
               id == GIST_PAGE_ID;
}

typedef int stashed_file_fn(const char *directory, const char *stash, const char *name);

static int for_each_stashed_file(const char *directory, stashed_file_fn *action)
{
        const char *stash = PATH_FORMAT("%s/" STASH_DIR, directory);
        auto_closedir DIR *dir = opendir(stash);
        int r = 0;

        if (dir == nullptr)
                return errno == ENOENT ? 0 : -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));)
                if (entry->d_name[0] != '.')
                        r = action(directory, stash, entry->d_name);
        return r != 0 ? r : file_sync(directory);
}

static int restore_file(const char *directory, const char *stash, const char *name)
{
        char from[PG_PATH_SIZE], to[PG_PATH_SIZE];

        if (!is_relation_file(name))
                return 0;
        if (link(PATH_FORMAT("%s/%s", stash, name), PATH_FORMAT("%s/%s", directory, name)) == -1 &&
            errno != EEXIST)
                return -errno;
        if (is_gist_index(build_init_fork_path(directory, name, from))) {
                int r = pg_touch_file(PATH_FORMAT("%s/%s", directory, PG_REINDEX_FILE));

                if (r != 0)
                        return r;
        }
        return rename(from, build_init_fork_path(stash, name, to)) == -1 && errno != ENOENT ? -errno : 0;
}

static int unstash_init_fork(const char *directory, const char *stash, const char *name)
{
        return is_init_fork(name) && rename(PATH_FORMAT("%s/%s", stash, name),
                                            PATH_FORMAT("%s/%s", directory, name)) == -1
                       ? -errno
                       : 0;
}

static int remove_stashed_file(const char *directory, const char *stash, const char *name)
{
        return unlink(PATH_FORMAT("%s/%s", stash, name)) == -1 ? -errno : 0;
}

/* Removes a file that was restored for a promotion that did not happen. The next promotion would fail if a
 * relation's file already existed. */
static int undo_restore_file(const char *directory, const char *stash, const char *name)
{
        return is_relation_file(name) && unlink(PATH_FORMAT("%s/%s", directory, name)) == -1 &&
                               errno != ENOENT
                       ? -errno
                       : 0;
}

static int undo_restore_database(const char *directory, void *user)
{
        return for_each_stashed_file(directory, undo_restore_file);
}

static int restore_database(const char *directory, void *user)
{
        return for_each_stashed_file(directory, restore_file);
}

static int unstash_init_forks(const char *directory, void *user)
{
        return for_each_stashed_file(directory, unstash_init_fork);
}

static int remove_stash(const char *directory, void *user)
{
        int r = unstash_init_forks(directory, nullptr);

        if (r == 0)
                r = for_each_stashed_file(directory, remove_stashed_file);
        (void)rmdir(PATH_FORMAT("%s/%s", directory, STASH_DIR));
        return r;
}

/* Returns the shutdown checkpoint at which the files of the UNLOGGED tables were saved, or 0 if there are no
 * valid saved files. */
static uint64_t stashed_checkpoint(const struct data_context *d)
{
        char text[32] = "";

        return data_file_read(PG_DATA_PATH(d, STASH_MARKER_FILE), text, sizeof(text) - 1) > 0
                       ? strtoull(text, nullptr, 10)
                       : 0;
}

static int write_stash_marker(const struct data_context *d, uint64_t checkpoint)
{
        char text[32];

        return file_replace(PG_DATA_PATH(d, STASH_MARKER_FILE), text,
                            text_format(text, sizeof(text), "%" PRIu64 "\n", checkpoint), 0600);
}

/* Removes the saved files of the UNLOGGED tables in all databases. STASH_MARKER_FILE is emptied first, so
 * that a partly removed set of files is never restored. Emptying the file works even on a full disk. */
static int discard_all_stashes(const struct data_context *d)
{
        const char *path = PG_DATA_PATH(d, STASH_MARKER_FILE);

        if (truncate(path, 0) == -1)
                return errno == ENOENT ? 0 : -errno;
        int r = file_sync(path);
        if (r == 0)
                r = pg_for_each_database(d, remove_stash, nullptr);
        return r == 0 && unlink(path) == -1 ? -errno : r;
}

/* The saved files only seem outdated while STASH_MARKER_FILE is unreadable. */
static int discard_outdated_stashes(const struct data_context *d)
{
        return data_file_error() != nullptr ? -EIO : discard_all_stashes(d);
}

static bool check_stash_result(struct data_context *d, int r)
{
        if (r != 0)
                data_set_status(d, "cannot preserve the UNLOGGED tables in %s: %s", d->settings.data,
                                data_error_text(-r));
        return r == 0;
}

static int stash_all_databases(const struct data_context *d, uint64_t checkpoint)
{
        bool any = false;
        /* If the UNLOGGED tables were already saved for this checkpoint, that was done for a start that
         * failed, and the saved files can be reused. */
        bool same = stashed_checkpoint(d) == checkpoint;
        int r = same ? 0 : discard_outdated_stashes(d);

        if (r == 0 && !same)
                /* Also remove any saved files of an attempt that was interrupted before it wrote
                 * STASH_MARKER_FILE. */
                r = pg_for_each_database(d, remove_stash, nullptr);
        if (r == 0)
                r = pg_for_each_database(d, stash_database, &any);
        return r == 0 && any ? write_stash_marker(d, checkpoint) : r;
}

bool pg_unlogged_stash(struct data_context *d, uint32_t state, uint64_t checkpoint)
{
        if (state == PG_STATE_SHUT_DOWN)
                return check_stash_result(d, stash_all_databases(d, checkpoint));
        if (state == PG_STATE_IN_PRODUCTION || stashed_checkpoint(d) != checkpoint ||
            pg_is_file_absent(PG_DATA_PATH(d, "standby.signal")))
                return check_stash_result(d, discard_outdated_stashes(d));
        return check_stash_result(d, pg_for_each_database(d, unstash_init_forks, nullptr));
}

static bool is_stash_outdated(const struct data_context *d, uint64_t checkpoint)
{
        const struct pg_server_state *s = &pg_get_engine(d)->state;

        return checkpoint == 0 || s->streaming || s->position > checkpoint + CHECKPOINT_SIZE_MAX;
}

bool pg_unlogged_restore(struct data_context *d)
{
        return is_stash_outdated(d, stashed_checkpoint(d)) ||
               check_stash_result(d, pg_for_each_database(d, restore_database, nullptr));
}

bool pg_unlogged_remove_stash(struct data_context *d)
{
        return check_stash_result(d, discard_all_stashes(d));
}

void pg_unlogged_expire_stash(struct data_context *d)
{
        if (!data_file_may_exist(PG_DATA_PATH(d, STASH_MARKER_FILE)) ||
            !is_stash_outdated(d, stashed_checkpoint(d)) || data_file_error() != nullptr)
                return;
        if (pg_for_each_database(d, undo_restore_database, nullptr) == 0 && discard_all_stashes(d) == 0)
                data_log_event(
                        d,
                        "the contents of the UNLOGGED tables were discarded, because this node is now a replica and UNLOGGED tables are not replicated");
}
