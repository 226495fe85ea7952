/* Implements pausing and resuming replay, and the check before a restart, for PostgreSQL. Called by
 * operation.c and replay_pause.c in haven-data. */
#include "database/postgresql/operations.h"
#include "database/postgresql/config/settings.h"
#include "database/postgresql/replication/apply_delay.h"
#include "database/postgresql/replication/history_check.h"
#include "database/postgresql/replication/recovery_target.h"

#include "base/cleanup.h"
#include "base/text.h"

#include <string.h>

/* The processes of a server do not notice a new primary_conninfo at the same moment, so a position counts as
 * final only after it has been unchanged for this long. */
#define FINAL_POSITION_MS 500

static enum data_replay_state get_replay_state(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (d->observed.role != DATA_ROLE_REPLICA)
                return pg->postmaster.pid != 0 && d->previous.role == DATA_ROLE_STARTING &&
                                       pg->started_at == 0
                               /* This haven-data process has not reached the server yet. */
                               ? DATA_REPLAY_UNKNOWN
                               : DATA_REPLAY_OTHER;
        if (!pg->state.responsive)
                return DATA_REPLAY_UNKNOWN;
        /* A paused replica that has lost its connection is reported as DATA_REPLAY_PAUSED_DISCONNECTED, which
         * makes haven end the pause. A delayed replica stays paused: no commit waits for it, and its pause
         * might be all that preserves data that was deleted on the primary. */
        if (pg->state.paused)
                return pg->state.streaming || d->desired.delay != 0 ? DATA_REPLAY_PAUSED
                                                                    : DATA_REPLAY_PAUSED_DISCONNECTED;
        if (!pg->state.streaming && pg_is_replay_delayed(d))
                return DATA_REPLAY_LOCAL;
        return pg->state.streaming && data_should_replicate_from_peer(d) &&
                               strcmp(pg->state.sender_host, d->settings.node[d->desired.owner].address) == 0
                       ? DATA_REPLAY_RUNNING
                       : DATA_REPLAY_OTHER;
}

static bool has_stopped_receiving(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (d->desired.owner != DATA_NO_NODE || pg->state.conninfo[0] != '\0' || pg->state.streaming)
                return false;
        auto_pqclear PGresult *r =
                pg_select(pg->conn, "select from pg_stat_activity where backend_type = 'walreceiver'");
        bool stopped = r != nullptr && PQntuples(r) == 0;

        return stopped && pg_is_local_wal_replayed(d);
}

static bool is_settled(struct data_context *d)
{
        static uint64_t position, since;
        const struct pg_engine *pg = pg_get_engine(d);
        bool settled = pg->state.responsive && pg->state.in_recovery && pg->state.managed;

        if (d->desired.source != 0) {
                since = 0;
                settled = settled && get_replay_state(d) == DATA_REPLAY_RUNNING && pg_may_replicate(d) &&
                          !pg_history_needs_check(d) && !pg->needs_clone && !pg->diverged &&
                          !d->persistent.restored;
        } else {
                settled = settled && has_stopped_receiving(d);
                since = !settled ? 0 : since == 0 || position != pg->state.replayed ? data_now_ms() : since;
                position = pg->state.replayed;
                settled = settled && data_now_ms() >= since + FINAL_POSITION_MS;
        }
        /* The received WAL can end inside a record, which no commit has waited for. */
        if (settled)
                d->observed.position = pg->state.replayed;
        return settled;
}

static enum data_step_result pause_replay(struct data_context *d)
{
        static const char sql[] =
                "select exists (select from pg_file_settings where name = 'synchronous_commit' and "
                "lower(setting) = 'remote_apply') or exists (select from pg_db_role_setting, unnest(setconfig) one "
                "where lower(one) = 'synchronous_commit=remote_apply')";
        PGconn *conn = pg_get_engine(d)->conn;
        auto_pqclear PGresult *r = pg_select(conn, sql);
        char waits = pg_get_string(r, 0, 0)[0];

        if (waits == 't')
                return data_fail_step(
                        d,
                        "cannot pause replay: commits on the primary would wait until the end of the pause, because synchronous_commit is set to remote_apply; set synchronous_commit = on first");
        if (waits == 'f')
                (void)pg_execute(conn, "select pg_wal_replay_pause()");
        return DATA_STEP_PENDING;
}

static void resume_replay(struct data_context *d)
{
        (void)pg_execute(pg_get_engine(d)->conn, "select pg_wal_replay_resume()");
}

static bool config_lowers_max_settings(struct data_context *d)
{
        const struct pg_control_data *control = &pg_get_engine(d)->control;

        pg_control_read(d);
        for (int i = 0; i < PG_LIMIT_COUNT && control->valid; i++)
                if (pg_limit_configured_value(d, i) < pg_limit_in_control_file(control, i))
                        return true;
        return false;
}

static bool check_restart(struct data_context *d, bool *ret_lowers_limits)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char why[DATA_TEXT_SIZE];

        *ret_lowers_limits = false;
        if (!pg_has_data(d))
                return data_fail(
                        d, "this node has no data yet; wait until it has copied the data from the primary");
        /* A restart would discard the unfinished copy or rewind that resynchronizes this replica. */
        if (pg->needs_clone || pg->diverged || pg->installing_copy)
                return data_fail(d, DATA_RESYNC_MESSAGE);
        pg_find_installation(d);
        if (!pg_check_program_version(d))
                return false;
        if (!pg_config_allows_start(d, why))
                return data_fail(
                        d,
                        "not restarting the server, because it would fail to start: %s; correct that error first",
                        why);
        *ret_lowers_limits = d->observed.role == DATA_ROLE_PRIMARY && config_lowers_max_settings(d);
        return true;
}

static uint32_t digest_config(struct data_context *d)
{
        struct pg_conf conf = {0};
        char path[PG_PATH_SIZE];
        auto_free char *rules = pg_conf_load_text(pg_hba_path(d, path));

        pg_conf_read(&conf, pg_get_engine(d)->install.config, d->settings.data);
        uint32_t digest = conf.digest * 31 + text_hash(rules != nullptr ? rules : "");
        pg_conf_free(&conf);
        return digest;
}

const struct data_operations pg_operations = {.get_replay_state = get_replay_state,
                                              .is_settled = is_settled,
                                              .pause = pause_replay,
                                              .resume = resume_replay,
                                              .check_target = pg_check_target,
                                              .replay_to_target = pg_replay_to_target,
                                              .check_restart = check_restart,
                                              .digest_config = digest_config,
                                              .rebuild_begin = pg_rebuild_begin,
                                              .rebuild_prepare = pg_rebuild_prepare,
                                              .rebuild_is_done = pg_rebuild_is_done,
                                              .rebuild_cancel = pg_rebuild_cancel,
                                              .adopt = pg_adopt_restored_data,
                                              .adopt_try_start = pg_adopt_try_start};
