/* Detects a crash of the MariaDB server or the machine, and handles its effect on non-transactional
 * tables.
 *
 * After a crash, a MyISAM or Aria table may contain part of a statement or lack recent statements, regardless
 * of the GTID position. A replica then takes a new copy of the data. If the server becomes the primary
 * instead, it records a new recovery ID, and each replica that has a different ID takes a new copy.
 *
 * The state is kept in marker files in DATA/.haven, which are empty so that they can be created on a full
 * disk:
 *
 *   running-BOOT  A server was started during that boot, and its files have not been synced since.
 *   stopped       The server shut down cleanly, and its files were synced.
 *   crashed       The server crashed while the data contained non-transactional tables.
 *   restored      `haven database adopt` has chosen this data; its promotion also records a new ID.
 *   outside       A server outside haven has used the data (outside_run.c). This is handled like a crash.
 *
 * The recovery ID is a random string, stored as the comment of the empty table mysql.haven_recovery. Only a
 * full copy transfers it. */
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/saved_state.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUNNING_MARKER_PREFIX  "running-"
#define CRASHED_MARKER         "crashed"
#define OUTSIDE_MARKER         "outside"
#define TABLE_SCAN_INTERVAL_MS 2000

static int create_marker_file(const struct data_settings *s, const char *name)
{
        const char *directory = MARIA_PRIVATE_PATH(s, ""), *path = MARIA_PRIVATE_PATH(s, name);

        if (access(path, F_OK) == 0)
                return 0;
        if (mkdir(directory, 0700) == -1 && errno != EEXIST)
                return -errno;
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd == -1)
                return -errno;
        close(fd);
        int r = file_sync(directory);
        return r != 0 ? r : file_sync(s->data);
}

int maria_remove_private_file(const struct data_settings *s, const char *name)
{
        const char *path = MARIA_PRIVATE_PATH(s, name);
        /* The file may be missing because an earlier call has failed after deleting it. */
        int r = unlink(path) == 0 || errno == ENOENT ? directory_sync_parent(path) : -errno;

        return r == -ENOENT ? 0 : r;
}

static const char *format_running_marker(char name[static 32])
{
        char boot[MARIA_BOOT_ID_SIZE];

        maria_read_boot_id(boot);
        text_format(name, 32, RUNNING_MARKER_PREFIX "%s", boot);
        return name;
}

/* Returns true if a "running" marker from an earlier boot exists. With `remove`, deletes those markers. */
static bool find_previous_boot_markers(const struct data_settings *s, bool remove)
{
        const char *path = MARIA_PRIVATE_PATH(s, "");
        char current[32];
        auto_closedir DIR *dir = opendir(path);
        bool found = false;

        if (dir == nullptr)
                return data_file_note_error(path, -errno);
        format_running_marker(current);
        for (const struct dirent *e; (e = directory_next(dir));) {
                if (!text_starts_with(e->d_name, RUNNING_MARKER_PREFIX) || strcmp(e->d_name, current) == 0)
                        continue;
                found = true;
                if (remove)
                        unlinkat(dirfd(dir), e->d_name, 0);
        }
        return found;
}

void maria_read_on_disk_state(struct data_context *d)
{
        maria_flavor.read_on_disk_state(d);
        maria_get_engine(d)->unclean_shutdown |= find_previous_boot_markers(&d->settings, false);
}

/* Flushes the file system to disk and records a clean shutdown. The flush is needed because the server does
 * not fsync MyISAM tables or its replication state, even at a clean shutdown. */
void maria_record_clean_stop(struct data_context *d)
{
        char name[32];
        const char *path = MARIA_PRIVATE_PATH(&d->settings, format_running_marker(name));
        const char *stopped = MARIA_PRIVATE_PATH(&d->settings, MARIA_STOPPED_MARKER);

        if (maria_get_engine(d)->unclean_shutdown)
                return;
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        /* Without the marker "stopped", the next boot treats the shutdown as a crash. */
        if (syncfs(fd) == -1)
                log_warning("cannot sync %s: %s", d->settings.data, strerror(errno));
        else if (rename(path, stopped) == 0)
                data_file_sync_parent_or_log(stopped);
}

void maria_scan_nontransactional_tables(struct data_context *d, bool now)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t begin = data_now_ms();

        if (!now && begin < m->scan_next)
                return;
        int r = maria_flavor.find_nontransactional_tables(d->settings.data, &m->tables, m->table_names,
                                                          sizeof(m->table_names));
        /* A permission error does not make the result incomplete. The server runs as the same user, so it
         * cannot use those files either. */
        m->tables_unknown = r != 0 && r != -EACCES;
        m->scan_next = begin + TABLE_SCAN_INTERVAL_MS + 100 * (data_now_ms() - begin);
}

int maria_record_server_start(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char name[32];
        int r = 0;

        maria_scan_nontransactional_tables(d, true);
        if (m->unclean_shutdown && (m->tables.on_disk > 0 || m->tables_unknown)) {
                r = create_marker_file(&d->settings, CRASHED_MARKER);
                /* Reset the count that limits repeated full copies. The next copy is needed because of the
                 * crash, not because the earlier copies were faulty. */
                m->recent_clones = 0;
        }
        if (r == 0)
                r = maria_remove_private_file(&d->settings, MARIA_STOPPED_MARKER);
        if (r == 0)
                r = maria_remove_private_file(&d->settings, MARIA_LAST_RUN_FILE);
        if (r == 0)
                r = create_marker_file(&d->settings, format_running_marker(name));
        if (r == 0)
                find_previous_boot_markers(&d->settings, true);
        return r;
}

bool maria_has_crashed_tables(const struct data_settings *s)
{
        return data_file_may_exist(MARIA_PRIVATE_PATH(s, CRASHED_MARKER));
}

void maria_remove_recovery_markers(const struct data_settings *s)
{
        const char *path = MARIA_PRIVATE_PATH(s, OUTSIDE_MARKER);

        find_previous_boot_markers(s, true);
        unlink(MARIA_PRIVATE_PATH(s, CRASHED_MARKER));
        unlink(MARIA_PRIVATE_PATH(s, MARIA_RESTORED_MARKER));
        unlink(path);
        data_file_sync_parent_or_log(path); /* A marker that reappears causes at most a full copy. */
}

void maria_clear_crash_markers(const struct data_settings *s)
{
        unlink(MARIA_PRIVATE_PATH(s, MARIA_LAST_RUN_FILE));
        unlink(MARIA_PRIVATE_PATH(s, MARIA_HISTORY_FILE));
        unlink(MARIA_PRIVATE_PATH(s, MARIA_LOCAL_GTIDS_FILE));
        unlink(MARIA_PRIVATE_PATH(s, MARIA_SERIES_FILE));
        maria_remove_recovery_markers(s);
}

int maria_mark_outside_run(const struct data_settings *s)
{
        return create_marker_file(s, OUTSIDE_MARKER);
}

bool maria_has_run_outside(const struct data_settings *s)
{
        return data_file_may_exist(MARIA_PRIVATE_PATH(s, OUTSIDE_MARKER));
}

int maria_mark_restored(const struct data_settings *s)
{
        return create_marker_file(s, MARIA_RESTORED_MARKER);
}
