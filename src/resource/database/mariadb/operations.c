/* Implements pause, resume, check, rebuild and adopt for MariaDB. Called by operation.c and replay_pause.c in
 * haven-data. */
#include "resource/database/mariadb/operations.h"
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/saved_state.h"
#include "resource/database/mariadb/config/validate.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define REQUESTED "an operator requested a rebuild of this replica"

static bool rebuild_has_begun;

static pid_t server(struct data *d)
{
        return maria_of(d)->now.pid > 0 ? maria_of(d)->now.pid : 0;
}

static enum data_replay replay(struct data *d)
{
        const struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;

        if (m->now.pid > 0 && !m->now.answers)
                return DATA_REPLAY_UNKNOWN;
        if (d->is.role != DATA_ROLE_FOLLOWER || !s->set || !s->by_gtid || s->sql_error != 0 ||
            m->differs[0] != '\0' || m->want_clone)
                return DATA_REPLAY_OTHER;
        if (!s->io_runs)
                return s->io_error == 0 ? DATA_REPLAY_STOPPED : DATA_REPLAY_OTHER;
        if (!s->sql_runs)
                return DATA_REPLAY_PAUSED;
        return s->io_connected && data_has_primary(d) &&
                               strcmp(s->host, d->settings.node[d->want.owner].address) == 0
                       ? DATA_REPLAY_RUNS
                       : DATA_REPLAY_OTHER;
}

/* Stops the SQL thread. If the statement times out, the server still completes it. */
static enum data_step pause_replay(struct data *d)
{
        (void)maria_do(maria_of(d), "stop slave sql_thread");
        return DATA_AGAIN;
}

/* Restarts the SQL thread. This does not discard the relay log, which the server deletes only if replication
 * is started while both threads are stopped (replication/relay_log.c). */
static void resume_replay(struct data *d)
{
        maria_of(d)->now.slave.sql_runs = maria_do(maria_of(d), "start slave sql_thread");
}

/* Checks whether the server can be restarted. No MariaDB option requires the nodes to restart in a particular
 * order. */
static bool check(struct data *d, bool *ret_lowers_limits)
{
        char why[DATA_TEXT];

        *ret_lowers_limits = false;
        if (maria_of(d)->want_clone) { /* A restart would discard the unfinished copy. */
                data_text(d, DATA_RESYNCHRONIZING);
                return false;
        }
        if (maria_validate(d, why))
                return true;
        data_text(d, "%s", why);
        return false;
}

static bool rebuild_begin(struct data *d, bool accept_loss)
{
        struct maria *m = maria_of(d);
        char why[DATA_TEXT];
        enum maria_data is = m->want_clone ? MARIA_DATA : maria_data_is(&d->settings, why);

        if (is == MARIA_FOREIGN || is == MARIA_UNREADABLE) {
                data_text(d, "%s", why);
                return false;
        }
        if (m->config.outside[0] != '\0') {
                data_text(
                        d,
                        "the MariaDB option %s stores part of the data outside the data directory %s; move those files into the data directory, and remove that option",
                        m->config.outside, d->settings.data);
                return false;
        }
        m->clones = 0;
        m->may_discard = accept_loss;
        rebuild_has_begun = m->want_clone;
        return true;
}

/* Stops replication and waits until the cluster removes this node from the synchronous set. Only a working
 * primary can request that removal. Until then, a failover might need the local data, so maria_clone() must
 * not invalidate it yet. */
static enum data_step leave_set(struct data *d)
{
        struct maria *m = maria_of(d);

        if (m->now.slave.io_runs && !maria_stop_receiving(m)) {
                data_text(d, "cannot stop replication: %s", m->sql_error);
                return DATA_FAILED;
        }
        data_text(d, "waiting until %s no longer counts this replica as synchronous",
                  d->settings.node[d->want.owner].name);
        return DATA_AGAIN;
}

/* Starts the rebuild, which clone/clone.c completes. The old data is deleted only if the disk has no space for both
 * copies. */
static enum data_step rebuild_prepare(struct data *d)
{
        const struct maria *m = maria_of(d);

        if (rebuild_has_begun)
                return DATA_DONE;
        if ((d->want.set >> d->settings.self & 1) != 0)
                return leave_set(d);
        enum data_step step = maria_clone(d, m->differs[0] != '\0' ? m->differs : REQUESTED);
        rebuild_has_begun = m->want_clone;
        return step;
}

static bool rebuild_is_done(struct data *d)
{
        return rebuild_has_begun && !maria_of(d)->want_clone;
}

/* Cancels the rebuild and returns true if the old data is still intact. haven-data-copy deletes the file that
 * names the group before it deletes any data, so maria_data_belongs() is false for partly deleted data. */
static bool rebuild_cancel(struct data *d)
{
        struct maria *m = maria_of(d);

        m->may_discard = false;
        if (!rebuild_has_begun && m->differs[0] == '\0')
                return true;
        if (d->job.name != NULL || !maria_data_belongs(&d->settings) || strcmp(m->differs, REQUESTED) != 0)
                return false;
        m->want_clone = false;
        m->differs[0] = '\0';
        return true;
}

static bool is_unprepared_backup(const struct data_settings *s)
{
        static const char *const files[] = {"xtrabackup_checkpoints", "mariadb_backup_checkpoints"};

        for (size_t i = 0; i < COUNT(files); i++) {
                char path[MARIA_PATH], text[1024] = "";

                text_format(path, sizeof(path), "%s/%s", s->data, files[i]);
                if (file_read(path, text, sizeof(text) - 1) > 0 && strstr(text, "full-backuped") != NULL)
                        return true;
        }
        return false;
}

static bool is_usable(struct data *d)
{
        const struct data_settings *s = &d->settings;
        char why[DATA_TEXT], path[MARIA_PATH];
        enum maria_data is = maria_data_is(s, why);

        text_format(path, sizeof(path), "%s/mysql", s->data);
        if (is == MARIA_FOREIGN || is == MARIA_UNREADABLE)
                data_text(d, "%s", why);
        else if (is != MARIA_DATA)
                data_text(d, "%s contains no database; restore the backup into it first", s->data);
        else if (access(path, R_OK | W_OK | X_OK) == -1)
                data_text(d, "cannot use %s: %s; the restored files must belong to user %s", path,
                          strerror(errno), s->user);
        else if (is_unprepared_backup(s))
                data_text(d, "the backup in %s is not prepared; run 'mariadb-backup --prepare' on it",
                          s->data);
        else
                return true;
        return false;
}

/* Prepares restored data to become the primary. A restored server may accept a replica's GTID position
 * although their data differs, so every replica must take a new copy. */
static enum data_step adopt(struct data *d)
{
        struct maria *m = maria_of(d);

        if (data_job_runs(d))
                return d->engine->down(d);
        if (!is_usable(d) || !maria_invalidate(d))
                return DATA_FAILED;
        int r = maria_note_forget(d);
        if (r == 0)
                r = maria_crash_mark_restored(&d->settings);
        if (r != 0) {
                data_text(d, "cannot write to %s or %s: %s", d->settings.data, d->settings.memory,
                          data_error_text(-r));
                return DATA_FAILED;
        }
        maria_clone_settled(&d->settings);
        m->on_disk_read = m->damaged = false;
        m->failed = 0;
        return DATA_DONE;
}

const struct data_operations maria_operations = {.server = server,
                                                 .replay = replay,
                                                 .pause = pause_replay,
                                                 .resume = resume_replay,
                                                 .check = check,
                                                 .rebuild_begin = rebuild_begin,
                                                 .rebuild_prepare = rebuild_prepare,
                                                 .rebuild_is_done = rebuild_is_done,
                                                 .rebuild_cancel = rebuild_cancel,
                                                 .adopt = adopt};
