/* Protects PostgreSQL data that may exist only on this node.
 *
 * Flag files in the data directory ("marks", enum pg_marker) record where its content came from. Each mark
 * contains the name of the node that created it, and other nodes ignore it. This is needed because a copy or
 * rewind brings the primary's marks along, and earlier haven releases do not remove them.
 *
 * A directory that may have data that no other node has is never rewound or deleted; it is replaced by a new
 * copy and kept (replication/resync.c). Before any other directory is rewound or replaced, its configuration
 * files and the WAL that the primary lacks are saved. */
#include "database/postgresql/postgresql_internal.h"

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
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define SAVED_DIR_SUFFIX "haven-saved"

static const char *const marker_files[PG_MARKER_COUNT] = {[PG_MARKER_RAN_UNMANAGED] =
                                                                  PG_UNMANAGED_MARKER_FILE,
                                                          [PG_MARKER_UNREPLICATED_DATA] = "haven.unique",
                                                          [PG_MARKER_PROMOTED] = "haven.promoted",
                                                          [PG_MARKER_PROMOTING] = "haven.promoting"};

/* A marker file contains the name of the node that created it, and is ignored only if it clearly names
 * another node. An empty, incomplete or unreadable file counts as this node's. */
bool pg_has_marker(const struct data_context *d, enum pg_marker mark)
{
        char name[DATA_NAME_SIZE + 2] = "";
        ssize_t n = data_file_read(PG_DATA_PATH(d, marker_files[mark]), name, sizeof(name) - 1);

        if (n <= 0 || name[n - 1] != '\n')
                return n != -ENOENT;
        name[n - 1] = '\0';
        return !text_is_valid_name(name) || strcmp(name, d->settings.node[d->settings.self].name) == 0;
}

/* PG_MARKER_PROMOTED and PG_MARKER_PROMOTING are not flushed to disk, because that would delay a failover.
 * PostgreSQL fsyncs the directory anyway when it removes standby.signal. */
int pg_create_marker(const struct data_context *d, enum pg_marker mark)
{
        const char *path = PG_DATA_PATH(d, marker_files[mark]);

        if (access(path, F_OK) == 0 && pg_has_marker(d, mark))
                return 0;
        /* Delete a marker file that was copied from another node instead of overwriting it. After a power
         * failure, an overwritten file could have its old contents again. */
        (void)unlink(path);
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (fd == -1)
                return -errno;
        /* On a full disk, this write fails. The empty file still counts as this node's marker in
         * pg_has_marker(). */
        (void)dprintf(fd, "%s\n", d->settings.node[d->settings.self].name);
        close(fd);
        return mark == PG_MARKER_PROMOTED || mark == PG_MARKER_PROMOTING ? 0 : pg_touch_file(path);
}

void pg_protect_data(const struct data_context *d, enum pg_marker mark)
{
        data_file_note_error(PG_DATA_PATH(d, marker_files[mark]), pg_create_marker(d, mark));
}

void pg_remove_marker(const struct data_context *d, enum pg_marker mark)
{
        const char *path = PG_DATA_PATH(d, marker_files[mark]);

        /* Test for the file first, because on a frozen file system, unlink() blocks even if there is no such
         * file. */
        if (!pg_is_file_absent(path) && unlink(path) == 0 && mark != PG_MARKER_PROMOTING)
                data_file_sync_parent_or_log(path); /* A marker that reappears causes at most a full copy. */
}

bool pg_has_run_unmanaged(const struct data_context *d)
{
        return pg_has_marker(d, PG_MARKER_RAN_UNMANAGED) ||
               (!data_file_may_exist(PG_DATA_PATH(d, "standby.signal")) &&
                !pg_has_marker(d, PG_MARKER_PROMOTING));
}

bool pg_may_have_unreplicated_data(const struct data_context *d)
{
        return pg_has_run_unmanaged(d) || pg_has_marker(d, PG_MARKER_UNREPLICATED_DATA);
}

/* PostgreSQL removes old segments in order, so if the segment that contains `fork`, the point of divergence
 * from the primary, exists, the later ones do too. */
bool pg_can_save_diverged_wal(const struct data_context *d, uint64_t fork)
{
        const char *wal = PG_DATA_PATH(d, "pg_wal");
        auto_closedir DIR *dir = opendir(wal);
        struct pg_wal_segment segment;
        bool found = fork == UINT64_MAX;

        for (const struct dirent *entry; !found && (entry = directory_next(dir));)
                found = pg_wal_read_segment_info(wal, entry->d_name, &segment) && segment.start <= fork &&
                        fork < segment.start + segment.size;
        return found;
}

static int save_wal(const struct data_context *d, uint64_t fork, const char *to)
{
        const char *wal = PG_DATA_PATH(d, "pg_wal");
        auto_closedir DIR *dir = opendir(wal);
        struct pg_wal_segment segment;
        int r = 0;

        if (dir == nullptr)
                return -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));) {
                if (!pg_wal_read_segment_info(wal, entry->d_name, &segment) ||
                    segment.start + segment.size <= fork)
                        continue;
                r = pg_wal_copy_segment_tail(PATH_FORMAT("%s/%s", wal, entry->d_name), &segment, fork,
                                             PATH_FORMAT("%s/%s", to, entry->d_name));
        }
        return r;
}

/* Saves the configuration files, because both a rewind and a new copy replace them with the primary's. */
static int save_configuration(const struct data_context *d, const char *to)
{
        auto_closedir DIR *dir = opendir(d->settings.data);
        int r = 0;

        if (dir == nullptr)
                return -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));) {
                if (!text_ends_with(entry->d_name, ".conf") || strcmp(entry->d_name, PG_HBA_FILE) == 0 ||
                    entry->d_type == DT_DIR || entry->d_type == DT_LNK)
                        continue;
                r = pg_copy_file(PG_DATA_PATH(d, entry->d_name), PATH_FORMAT("%s/%s", to, entry->d_name));
        }
        return r;
}

static int make_saved_directory(const struct data_context *d, char to[static PG_PATH_SIZE])
{
        time_t now = time(nullptr);
        struct tm utc;
        int r = pg_make_directory(pg_path_outside_data_dir(d, SAVED_DIR_SUFFIX, to));
        size_t n = strlen(to);

        n += strftime(to + n, PG_PATH_SIZE - n, "/%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
        for (unsigned int i = 2; r == 0 && access(to, F_OK) == 0; i++)
                text_format(to + n, PG_PATH_SIZE - n, ".%u", i);
        return r != 0 ? r : pg_make_directory(to);
}

bool pg_save_config_and_wal(struct data_context *d, uint64_t fork)
{
        struct pg_engine *pg = pg_get_engine(d);
        /* A failed attempt is continued in the same directory. */
        int r = pg->save_incomplete && access(pg->saved_dir, F_OK) == 0
                        ? 0
                        : make_saved_directory(d, pg->saved_dir);

        pg->save_incomplete = r == 0;
        if (r == 0)
                r = save_configuration(d, pg->saved_dir);
        if (r == 0 && fork != UINT64_MAX)
                r = save_wal(d, fork, pg->saved_dir);
        if (r == 0)
                r = file_sync(pg->saved_dir);
        if (r != 0)
                return data_fail(
                        d,
                        "cannot resynchronize %s with the primary, because the files that only this node has cannot be saved in %s: %s",
                        d->settings.data, pg->saved_dir, data_error_text(-r));
        pg->save_incomplete = false;
        return true;
}
