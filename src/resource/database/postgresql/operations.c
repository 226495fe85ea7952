/* Implements pausing and resuming replay, and the check before a restart, for PostgreSQL. Called by
 * operation.c and replay_pause.c in haven-data. */
#include "resource/database/postgresql/operations.h"
#include "resource/database/postgresql/replication/apply_delay.h"
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"

#include <string.h>

static pid_t server(struct data *d)
{
        return pg_of(d)->running.pid;
}

static enum data_replay replay(struct data *d)
{
        const struct pg *pg = pg_of(d);

        if (d->is.role != DATA_ROLE_FOLLOWER)
                return pg->running.pid != 0 && d->was.role == DATA_ROLE_STARTING && pg->start_began == 0
                               /* This haven-data process has not reached the server yet. */
                               ? DATA_REPLAY_UNKNOWN
                               : DATA_REPLAY_OTHER;
        if (!pg->seen.up)
                return DATA_REPLAY_UNKNOWN;
        /* A paused replica that has lost its connection is reported as cut off, which ends the pause. A
         * delayed replica stays paused, because no commit waits for it, and its pause might be all that
         * preserves data that was deleted on the primary. */
        if (pg->seen.paused)
                return pg->seen.streams || d->want.delay != 0 ? DATA_REPLAY_PAUSED : DATA_REPLAY_CUT_OFF;
        if (!pg->seen.streams && pg_delay_holds(d))
                return DATA_REPLAY_LOCAL;
        return pg->seen.streams && data_has_primary(d) &&
                               strcmp(pg->seen.from, d->settings.node[d->want.owner].address) == 0
                       ? DATA_REPLAY_RUNS
                       : DATA_REPLAY_OTHER;
}

static enum data_step pause_replay(struct data *d)
{
        static const char sql[] =
                "select exists (select from pg_file_settings where name = 'synchronous_commit' and "
                "lower(setting) = 'remote_apply') or exists (select from pg_db_role_setting, unnest(setconfig) one "
                "where lower(one) = 'synchronous_commit=remote_apply')";
        PGconn *conn = pg_of(d)->conn;
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        char waits = pg_value(r, 0, 0)[0];

        PQclear(r);
        if (waits == 't') {
                data_text(
                        d,
                        "cannot pause replay: commits on the primary would wait until the end of the pause, because synchronous_commit is set to remote_apply; set synchronous_commit = on first");
                return DATA_FAILED;
        }
        if (waits == 'f')
                (void)pg_do(conn, DATA_PATIENCE_MS, "select pg_wal_replay_pause()");
        return DATA_AGAIN;
}

static void resume_replay(struct data *d)
{
        (void)pg_do(pg_of(d)->conn, DATA_PATIENCE_MS, "select pg_wal_replay_resume()");
}

static bool lowers_limits(struct data *d)
{
        const struct pg_control *control = &pg_of(d)->control;

        pg_control_read(d);
        for (int i = 0; i < PG_LIMITS && control->known; i++)
                if (pg_limit_wanted(d, i) < pg_limit_recorded(control, i))
                        return true;
        return false;
}

static bool check(struct data *d, bool *ret_lowers_limits)
{
        const struct pg *pg = pg_of(d);
        char why[DATA_TEXT];

        *ret_lowers_limits = false;
        if (!pg_has_data(d)) {
                data_text(d, "this node has no data yet; wait until it has copied the data from the primary");
                return false;
        }
        /* A restart would discard the unfinished copy. */
        if (pg->needs_clone || pg->diverged || pg->swapping) {
                data_text(d, DATA_RESYNCHRONIZING);
                return false;
        }
        pg_place_find(d);
        if (!pg_programs_fit(d))
                return false;
        if (!pg_would_start(d, why)) {
                data_text(
                        d,
                        "not restarting the server, because it would fail to start: %s; correct that error first",
                        why);
                return false;
        }
        *ret_lowers_limits = d->is.role == DATA_ROLE_LEADER && lowers_limits(d);
        return true;
}

const struct data_operations pg_operations = {.server = server,
                                              .replay = replay,
                                              .pause = pause_replay,
                                              .resume = resume_replay,
                                              .check = check,
                                              .rebuild_begin = pg_rebuild_begin,
                                              .rebuild_prepare = pg_rebuild_prepare,
                                              .rebuild_is_done = pg_rebuild_is_done,
                                              .rebuild_cancel = pg_rebuild_cancel,
                                              .adopt = pg_adopt};
