/* Restarts a delayed replica with a recovery target (recovery_target.h).
 *
 * Recovery stops before a commit record, and keeps the locks of that transaction. A table whose DROP or TRUNCATE is to be
 * undone is therefore unreadable until recovery ends. The server then has a timeline of its own and needs a full copy. It
 * acknowledges no write, because it has no synchronous replica. */
#include "database/postgresql/replication/recovery_target.h"

#include "base/text.h"
#include "database/postgresql/config/settings.h"
#include "database/postgresql/replication/apply_delay.h"
#include "database/replace_data.h"
#include "database/replay_target.h"

#include <string.h>

#define TARGET_OPTION "--recovery_target_time"

size_t pg_target_add_options(const struct data_context *d, char *argv[static PG_TARGET_OPTIONS_MAX])
{
        static char target[sizeof(TARGET_OPTION) + DATA_TIME_TEXT_SIZE];
        char *options[PG_TARGET_OPTIONS_MAX] = {
                target, "--recovery_target_inclusive=off", "--recovery_target_action=pause",
                ("--" PG_DELAY_PARAMETER "=0"),
                /* After the end of recovery, the server must affect neither the archive nor a publisher. */
                "--archive_mode=off", "--max_logical_replication_workers=0",
                "--recovery_end_command=", "--default_transaction_read_only=on"};

        text_format(target, sizeof(target), TARGET_OPTION "=%s",
                    data_target_format(d->replay_target, (char[DATA_TIME_TEXT_SIZE]){0}));
        memcpy(argv, options, sizeof(options));
        return ARRAY_SIZE(options);
}

const char *pg_check_target(struct data_context *d, uint32_t time)
{
        const struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *r =
                pg->state.responsive
                        ? pg_select(pg->conn,
                                    "select floor(extract(epoch from pg_last_xact_replay_timestamp()))")
                        : nullptr;

        if (pg_has_run_unmanaged(d) && time != d->replay_target)
                return "recovery has ended on this replica; restore a backup for another time";
        return pg_get_number(r, 0, 0) >= time ? DATA_TARGET_PASSED : nullptr;
}

static bool runs_with_target(const struct data_context *d)
{
        char wanted[DATA_TIME_TEXT_SIZE], found[DATA_TIME_TEXT_SIZE];

        return pg_read_cmdline_option(d, TARGET_OPTION, found, sizeof(found)) &&
               strcmp(found, data_target_format(d->replay_target, wanted)) == 0;
}

static enum data_step_result end_recovery_if_tables_are_locked(struct data_context *d)
{
        PGconn *conn = pg_get_engine(d)->conn;
        auto_pqclear PGresult *locks = pg_select(
                conn,
                "select from pg_locks join pg_stat_activity using (pid) where backend_type = 'startup' and locktype = 'relation'");

        if (PQntuples(locks) == 0)
                return locks == nullptr ? DATA_STEP_PENDING : DATA_STEP_DONE;
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        if (pg_execute(conn, "select pg_wal_replay_resume()"))
                data_log_event(
                        d,
                        "ending recovery, because an unfinished transaction locks tables; this replica takes a full copy when it is resumed");
        return DATA_STEP_PENDING;
}

enum data_step_result pg_replay_to_target(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        pg->needs_restart |= pg->state.responsive && !runs_with_target(d);
        if (pg->needs_restart) {
                pg->needs_restart = pg_stop_server(d) != DATA_STEP_DONE;
                return DATA_STEP_PENDING;
        }
        enum data_step_result step = pg_start_standby(d);
        if (step != DATA_STEP_DONE)
                return step;
        if (pg_has_run_unmanaged(d))
                return !pg->state.in_recovery || pg->state.waiting_for_wal ? DATA_STEP_DONE
                                                                           : DATA_STEP_PENDING;
        if (pg->state.paused)
                return end_recovery_if_tables_are_locked(d);
        if (pg->state.waiting_for_wal && pg_follow(d) == DATA_STEP_FAILED)
                return DATA_STEP_FAILED;
        data_set_status(d, pg->state.waiting_for_wal
                                   ? "waiting for a transaction that is later than the target"
                                   : "replaying the WAL");
        return DATA_STEP_PENDING;
}
