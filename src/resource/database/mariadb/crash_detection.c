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
 *
 * The recovery ID is the comment of the empty table mysql.haven_recovery. Only a full copy transfers it. */
#include "resource/database/mariadb/replication/binlog.h"
#include "resource/database/mariadb/directory.h"
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/saved_state.h"

#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUNNING  "running-"
#define STOPPED  "stopped"
#define CRASHED  "crashed"
#define RESTORED "restored"
#define SCAN_MS  2000

static int create_marker(const struct data_settings *s, const char *name)
{
        char directory[MARIA_PATH], path[MARIA_PATH];

        if (access(maria_own(s, name, path), F_OK) == 0)
                return 0;
        if (mkdir(maria_own(s, "", directory), 0700) == -1 && errno != EEXIST)
                return -errno;
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd == -1)
                return -errno;
        close(fd);
        int r = files_sync_directory(directory);
        return r != 0 ? r : files_sync_directory(s->data);
}

static const char *running_marker(char name[static 32])
{
        char boot[MARIA_BOOT];

        maria_boot_id(boot);
        text_format(name, 32, RUNNING "%s", boot);
        return name;
}

/* Returns true if a "running" marker from an earlier boot exists. With `remove`, deletes those markers. */
static bool find_earlier_markers(const struct data_settings *s, bool remove)
{
        char path[MARIA_PATH], current[32];
        DIR *dir = opendir(maria_own(s, "", path));
        bool found = false;

        if (dir == NULL)
                return errno != ENOENT;
        running_marker(current);
        for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
                if (strncmp(e->d_name, RUNNING, strlen(RUNNING)) != 0 || strcmp(e->d_name, current) == 0)
                        continue;
                found = true;
                if (remove)
                        unlinkat(dirfd(dir), e->d_name, 0);
        }
        closedir(dir);
        return found;
}

/* Returns true if the server may have crashed, for the case that it has no binary log. New data and data from
 * outside the group need not have a binary log, but a server that has run for this group normally has one. If
 * that log is missing, only the "stopped" marker proves a clean shutdown. */
static bool may_have_crashed(const struct data_settings *s)
{
        char path[MARIA_PATH];

        return maria_data_belongs(s) && !maria_clone_is_fresh(s) &&
               access(maria_own(s, STOPPED, path), F_OK) == -1;
}

void maria_read_files(struct data *d)
{
        struct maria *m = maria_of(d);
        struct binlog_end end = {0};
        char path[BINLOG_PATH];
        int r = binlog_newest(m->config.log_index, m->config.log_bin, path);

        if (r == 0)
                r = binlog_read_end(path, &end);
        else
                end.unclean = r != -ENOENT || may_have_crashed(&d->settings);
        m->on_disk_known = r == 0;
        m->on_disk = end.end;
        m->unclean = end.unclean || find_earlier_markers(&d->settings, false);
}

/* Syncs the file system and records a clean shutdown. Even at a clean shutdown, the server syncs neither
 * MyISAM tables nor its replication state. */
void maria_crash_after_stop(struct data *d)
{
        char path[MARIA_PATH], stopped[MARIA_PATH], name[32];

        if (maria_of(d)->unclean)
                return;
        int fd = open(maria_own(&d->settings, running_marker(name), path), O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        if (syncfs(fd) == 0 && rename(path, maria_own(&d->settings, STOPPED, stopped)) == 0)
                (void)files_sync_directory(maria_own(&d->settings, "", path));
        close(fd);
}

void maria_scan_tables(struct data *d, bool now)
{
        struct maria *m = maria_of(d);
        uint64_t begin = data_now_ms();

        if (!now && begin < m->scan_next)
                return;
        int r = maria_tables_find(d->settings.data, &m->tables, m->table_names, sizeof(m->table_names));
        /* A permission error does not make the result incomplete. The server runs as the same user, so it
         * cannot use those files either. */
        m->tables_unknown = r != 0 && r != -EACCES;
        m->scan_next = begin + SCAN_MS + 100 * (data_now_ms() - begin);
}

int maria_crash_before_start(struct data *d)
{
        struct maria *m = maria_of(d);
        char path[MARIA_PATH], name[32];
        int r = 0;

        maria_scan_tables(d, true);
        if (m->unclean && (m->tables.on_disk > 0 || m->tables_unknown)) {
                r = create_marker(&d->settings, CRASHED);
                /* Reset the count that limits repeated full copies. The next copy is needed because of the
                 * crash, not because the earlier copies were faulty. */
                m->clones = 0;
        }
        unlink(maria_own(&d->settings, STOPPED, path));
        if (r == 0)
                r = create_marker(&d->settings, running_marker(name));
        if (r == 0)
                find_earlier_markers(&d->settings, true);
        return r;
}

bool maria_tables_crashed(const struct data_settings *s)
{
        char path[MARIA_PATH];

        return access(maria_own(s, CRASHED, path), F_OK) == 0 || errno != ENOENT;
}

void maria_crash_forget(const struct data_settings *s)
{
        char path[MARIA_PATH];

        find_earlier_markers(s, true);
        unlink(maria_own(s, CRASHED, path));
        unlink(maria_own(s, RESTORED, path));
        (void)files_sync_directory(maria_own(s, "", path));
}

int maria_crash_mark_restored(const struct data_settings *s)
{
        return create_marker(s, RESTORED);
}

bool maria_crash_announce(struct data *d)
{
        struct maria *m = maria_of(d);
        char id[MARIA_RECOVERY], path[MARIA_PATH];
        bool crashed = maria_tables_crashed(&d->settings);
        bool restored = access(maria_own(&d->settings, RESTORED, path), F_OK) == 0;

        if (!crashed && !restored)
                return true;
        text_format(id, sizeof(id), "%s%08x%08x", restored ? MARIA_RESTORED : "", maria_number(),
                    maria_number());
        if (!maria_do(
                    m,
                    "create or replace table mysql.haven_recovery (unused int primary key) engine = innodb comment = '%s'",
                    id) ||
            !maria_make_accounts(d))
                return false;
        maria_crash_forget(&d->settings);
        if (!crashed)
                return true;
        data_event(
                d,
                "the server is becoming the primary after a crash. Its non-transactional tables might lack recent changes or contain incomplete ones; verify these tables: %s",
                m->table_names);
        return true;
}
