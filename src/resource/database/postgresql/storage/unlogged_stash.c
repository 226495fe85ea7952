/* Preserves the contents of UNLOGGED tables across a clean restart of the PostgreSQL primary.
 *
 * haven starts every server as a standby. PostgreSQL then deletes the files of all relations that have an
 * init fork, and recreates them empty at the promotion. haven-data prevents this in three steps:
 *
 * 1. Before a cleanly stopped primary is started, those files are hard-linked into a stash in their
 *    directory. MARKER records the shutdown checkpoint to which they belong.
 * 2. If the server is promoted without having replayed anything after that checkpoint, the files are
 *    linked back. The init forks are moved into the stash, so that PostgreSQL leaves the relations alone.
 * 3. When recovery has ended, the init forks are moved back and the stash is removed.
 *
 * The init forks are also moved back before every start, so a crash empties the tables as it does without
 * haven. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARKER "haven.unlogged"
/* Base backups and pg_rewind skip names with this prefix. */
#define STASH           "pgsql_tmp.haven-unlogged"
#define CHECKPOINT_MOST 256    /* Maximum size of a checkpoint record plus a page header. */
#define GIST_PAGE_ID    0xFF81 /* The last two bytes of each page of a GiST index. */

static bool is_init_fork(const char *name)
{
        size_t digits = strspn(name, "0123456789");

        return digits > 0 && strcmp(name + digits, "_init") == 0;
}

static bool is_relation_file(const char *name)
{
        return name[0] >= '0' && name[0] <= '9' && !is_init_fork(name);
}

static char *join(const char *directory, const char *name, char to[static PG_PATH])
{
        text_format(to, PG_PATH, "%s/%s", directory, name);
        return to;
}

/* Returns the path of the init fork that belongs to a file such as 16384, 16384.1 or 16384_fsm. */
static char *init_fork_of(const char *directory, const char *name, char to[static PG_PATH])
{
        text_format(to, PG_PATH, "%s/%.*s_init", directory, (int)strspn(name, "0123456789"), name);
        return to;
}

static int each_subdirectory(const char *path, const char *prefix, int depth, pg_visit *visit, void *user)
{
        char below[PG_PATH];
        DIR *dir = opendir(path);
        const struct dirent *entry;
        int r = 0;

        if (dir == NULL)
                return errno == ENOENT ? 0 : -errno;
        while (r == 0 && (entry = readdir(dir)) != NULL) {
                const char *name = entry->d_name;

                if (depth == 2 ? strncmp(name, prefix, strlen(prefix)) != 0
                               : name[strspn(name, "0123456789")] != '\0')
                        continue;
                join(path, name, below);
                r = depth == 1 ? visit(below, user)
                               : each_subdirectory(below, prefix, depth - 1, visit, user);
        }
        closedir(dir);
        return r;
}

int pg_each_database(const struct data *d, pg_visit *visit, void *user)
{
        char path[PG_PATH], prefix[16];
        int r = each_subdirectory(pg_path(d, "base", path), "", 1, visit, user);

        text_format(prefix, sizeof(prefix), "PG_%d_", pg_of(d)->place.version);
        return r != 0 ? r : each_subdirectory(pg_path(d, "pg_tblspc", path), prefix, 3, visit, user);
}

static int compare_numbers(const void *a, const void *b)
{
        unsigned long x = *(const unsigned long *)a, y = *(const unsigned long *)b;

        return (x > y) - (x < y);
}

int pg_unlogged_list(const char *directory, unsigned long **ret_numbers, size_t *ret_count)
{
        DIR *dir = opendir(directory);
        const struct dirent *entry;
        int r = 0;

        *ret_numbers = NULL;
        *ret_count = 0;
        if (dir == NULL)
                return errno == ENOENT ? 0 : -errno;
        while (r == 0 && (entry = readdir(dir)) != NULL) {
                if (!is_init_fork(entry->d_name))
                        continue;
                unsigned long *more = reallocarray(*ret_numbers, *ret_count + 1, sizeof(*more));
                if (more == NULL) {
                        r = -ENOMEM;
                        continue;
                }
                *ret_numbers = more;
                more[(*ret_count)++] = strtoul(entry->d_name, NULL, 10);
        }
        closedir(dir);
        if (*ret_count > 1)
                qsort(*ret_numbers, *ret_count, sizeof(**ret_numbers), compare_numbers);
        return r;
}

static int link_relations(const char *directory, const char *stash, const unsigned long *numbers,
                          size_t count)
{
        char from[PG_PATH], to[PG_PATH];
        DIR *dir = opendir(directory);
        const struct dirent *entry;
        int r = 0;

        if (dir == NULL)
                return -errno;
        while (r == 0 && (entry = readdir(dir)) != NULL) {
                unsigned long number = strtoul(entry->d_name, NULL, 10);

                if (is_relation_file(entry->d_name) &&
                    bsearch(&number, numbers, count, sizeof(*numbers), compare_numbers) != NULL &&
                    link(join(directory, entry->d_name, from), join(stash, entry->d_name, to)) == -1 &&
                    errno != EEXIST)
                        r = -errno;
        }
        closedir(dir);
        return r != 0 ? r : pg_sync(stash);
}

static int stash_database(const char *directory, void *any)
{
        char stash[PG_PATH];
        unsigned long *numbers;
        size_t count;
        int r = pg_unlogged_list(directory, &numbers, &count);

        if (r == 0 && count > 0) {
                *(bool *)any = true;
                r = pg_make_directory(join(directory, STASH, stash));
                if (r == 0)
                        r = link_relations(directory, stash, numbers, count);
        }
        free(numbers);
        return r;
}

static bool is_gist(const char *init_fork)
{
        uint16_t id = 0;
        int fd = open(init_fork, O_RDONLY | O_CLOEXEC);

        if (fd == -1)
                return false;
        bool gist = lseek(fd, -(off_t)sizeof(id), SEEK_END) != -1 &&
                    read(fd, &id, sizeof(id)) == sizeof(id) && id == GIST_PAGE_ID;
        close(fd);
        return gist;
}

typedef int stash_action(const char *directory, const char *stash, const char *name);

static int each_stashed(const char *directory, stash_action *action)
{
        char stash[PG_PATH];
        DIR *dir = opendir(join(directory, STASH, stash));
        const struct dirent *entry;
        int r = 0;

        if (dir == NULL)
                return errno == ENOENT ? 0 : -errno;
        while (r == 0 && (entry = readdir(dir)) != NULL)
                if (entry->d_name[0] != '.')
                        r = action(directory, stash, entry->d_name);
        closedir(dir);
        return r != 0 ? r : pg_sync(directory);
}

static int restore_file(const char *directory, const char *stash, const char *name)
{
        char from[PG_PATH], to[PG_PATH];

        if (!is_relation_file(name))
                return 0;
        if (link(join(stash, name, from), join(directory, name, to)) == -1 && errno != EEXIST)
                return -errno;
        if (is_gist(init_fork_of(directory, name, from))) {
                int r = pg_touch(join(directory, PG_REINDEX_FILE, to));

                if (r != 0)
                        return r;
        }
        return rename(from, init_fork_of(stash, name, to)) == -1 && errno != ENOENT ? -errno : 0;
}

static int return_init_fork(const char *directory, const char *stash, const char *name)
{
        char from[PG_PATH], to[PG_PATH];

        return is_init_fork(name) && rename(join(stash, name, from), join(directory, name, to)) == -1 ? -errno
                                                                                                      : 0;
}

static int remove_file(const char *directory, const char *stash, const char *name)
{
        char path[PG_PATH];

        return unlink(join(stash, name, path)) == -1 ? -errno : 0;
}

/* Removes a file that was restored for a promotion that did not happen. The next promotion would fail if a
 * relation's file already existed. */
static int withdraw_file(const char *directory, const char *stash, const char *name)
{
        char path[PG_PATH];

        return is_relation_file(name) && unlink(join(directory, name, path)) == -1 && errno != ENOENT ? -errno
                                                                                                      : 0;
}

static int withdraw_database(const char *directory, void *user)
{
        return each_stashed(directory, withdraw_file);
}

static int restore_database(const char *directory, void *user)
{
        return each_stashed(directory, restore_file);
}

static int return_init_forks(const char *directory, void *user)
{
        return each_stashed(directory, return_init_fork);
}

static int remove_stash(const char *directory, void *user)
{
        char stash[PG_PATH];
        int r = return_init_forks(directory, NULL);

        if (r == 0)
                r = each_stashed(directory, remove_file);
        (void)rmdir(join(directory, STASH, stash));
        return r;
}

/* Returns the checkpoint to which the stash belongs, or 0 if there is no valid stash. */
static uint64_t stashed_checkpoint(const struct data *d)
{
        char path[PG_PATH], text[32] = "";

        return file_read(pg_path(d, MARKER, path), text, sizeof(text) - 1) > 0 ? strtoull(text, NULL, 10) : 0;
}

static int write_marker(const struct data *d, uint64_t checkpoint)
{
        char path[PG_PATH], text[32];

        return file_replace(pg_path(d, MARKER, path), text,
                            text_format(text, sizeof(text), "%" PRIu64 "\n", checkpoint), 0600);
}

/* Removes the stash. The marker is emptied first, which needs no disk space, because a partial stash must
 * never be restored. */
static int discard(const struct data *d)
{
        char path[PG_PATH];

        if (truncate(pg_path(d, MARKER, path), 0) == -1)
                return errno == ENOENT ? 0 : -errno;
        int r = pg_sync(path);
        if (r == 0)
                r = pg_each_database(d, remove_stash, NULL);
        return r == 0 && unlink(path) == -1 ? -errno : r;
}

static bool succeeded(struct data *d, int r)
{
        if (r != 0)
                data_text(d, "cannot preserve the UNLOGGED tables in %s: %s", d->settings.data,
                          data_error_text(-r));
        return r == 0;
}

static int stash_all(const struct data *d, uint64_t checkpoint)
{
        bool any = false;
        /* If the stash already belongs to this checkpoint, it is from a start that failed, and can be
         * reused. */
        bool same = stashed_checkpoint(d) == checkpoint;
        int r = same ? 0 : discard(d);

        if (r == 0 && !same)
                /* Also remove any stash that an interrupted attempt has left without writing the marker. */
                r = pg_each_database(d, remove_stash, NULL);
        if (r == 0)
                r = pg_each_database(d, stash_database, &any);
        return r == 0 && any ? write_marker(d, checkpoint) : r;
}

bool pg_unlogged_stash(struct data *d, uint32_t state, uint64_t checkpoint)
{
        char path[PG_PATH];

        if (state == PG_SHUT_DOWN)
                return succeeded(d, stash_all(d, checkpoint));
        if (state == PG_IN_PRODUCTION || stashed_checkpoint(d) != checkpoint ||
            pg_is_absent(pg_path(d, "standby.signal", path)))
                return succeeded(d, discard(d));
        return succeeded(d, pg_each_database(d, return_init_forks, NULL));
}

static bool is_outdated(const struct data *d, uint64_t checkpoint)
{
        const struct pg_seen *s = &pg_of(d)->seen;

        return checkpoint == 0 || s->streams || s->position > checkpoint + CHECKPOINT_MOST;
}

bool pg_unlogged_restore(struct data *d)
{
        return is_outdated(d, stashed_checkpoint(d)) ||
               succeeded(d, pg_each_database(d, restore_database, NULL));
}

bool pg_unlogged_promoted(struct data *d)
{
        return succeeded(d, discard(d));
}

void pg_unlogged_expire(struct data *d)
{
        char path[PG_PATH];

        if (pg_is_absent(pg_path(d, MARKER, path)) || !is_outdated(d, stashed_checkpoint(d)))
                return;
        if (pg_each_database(d, withdraw_database, NULL) == 0 && discard(d) == 0)
                data_event(
                        d,
                        "the contents of the UNLOGGED tables were discarded, because this node is now a replica and UNLOGGED tables are not replicated");
}
