/* The PostgreSQL engine of haven-data (postgresql_internal.h): inspects the local server.
 * The roles are in replication/primary.c and replication/replica.c. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"
#include "database/postgresql/config/settings.h"
#include "database/postgresql/operations.h"
#include "database/postgresql/replication/apply_delay.h"
#include "database/postgresql/replication/failover_slots.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FOREIGN_SHUTDOWN_TIMEOUT_MS 30000
#define POSITION_SAVE_INTERVAL_MS   2000
#define HOUSEKEEPING_INTERVAL_MS    5000
#define DURABILITY_CHECK_MS         1000
#define LSN_TOLERANCE               64 /* Equal WAL positions can differ by the size of a page header. */

void pg_save_engine_state(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        text_format(d->persistent.note, sizeof(d->persistent.note),
                    "position=%" PRIu64 " replacing=%d defined=%s", pg->position, pg->replacing,
                    pg->sync_enforced_for);
        (void)data_save_persistent_state(d);
}

static void load_engine_state(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        int replacing = 0;

        if (sscanf(d->persistent.note, "position=%" SCNu64 " replacing=%d defined=%39s", &pg->position,
                   &replacing, pg->sync_enforced_for) < 3)
                pg->sync_enforced_for[0] = '\0';
        pg->replacing = pg->needs_clone = replacing != 0;
}

/* Returns true if the paths suggest one of Debian's clusters, whose unit runs another data directory. */
static bool is_other_debian_cluster(const struct data_settings *s)
{
        char version[32], cluster[32], theirs[PATH_MAX], ours[PATH_MAX];
        struct pg_conf conf = {0};

        if (sscanf(s->config, "/etc/postgresql/%31[0-9]/%31[^/]", version, cluster) != 2 &&
            sscanf(s->data, "/var/lib/postgresql/%31[0-9]/%31[^/]", version, cluster) != 2)
                return false;
        const char *file = PATH_FORMAT("/etc/postgresql/%s/%s/postgresql.conf", version, cluster);
        pg_conf_read(&conf, file, s->data);
        bool differs = realpath(pg_conf_value(&conf, "data_directory", ""), theirs) != nullptr &&
                       (realpath(s->data, ours) == nullptr || strcmp(theirs, ours) != 0);
        pg_conf_free(&conf);
        return differs;
}

static int engine_init(struct data_context *d)
{
        struct pg_engine *pg = calloc(1, sizeof(*pg));

        if (pg == nullptr)
                return -1;
        d->engine_state = pg;
        load_engine_state(d);
        pg_find_installation(d);
        d->server.log = pg->install.log;
        d->server.lacks_unit = is_other_debian_cluster(&d->settings);
        /* Rewrite the password file now: the cluster key may have changed, and a running server rereads the
         * file. */
        (void)pg_passfile_write(d);
        return 0;
}

static bool query_server_state(struct data_context *d)
{
        static const char sql[] =
                "select pg_is_in_recovery(), pg_postmaster_start_time(), "
                "current_setting('synchronous_standby_names'), "
                "current_setting('primary_conninfo'), current_setting('hba_file') like '%/" PG_HBA_FILE "', "
                "case when pg_is_in_recovery() then pg_wal_lsn_diff(coalesce(pg_last_wal_replay_lsn(), "
                "'0/0'), '0/0') "
                "else pg_wal_lsn_diff(pg_current_wal_flush_lsn(), '0/0') end, "
                "case when pg_is_in_recovery() then pg_wal_lsn_diff(coalesce(pg_last_wal_receive_lsn(), "
                "'0/0'), '0/0') end, "
                "case when pg_is_in_recovery() then true else pg_current_wal_flush_lsn() >= "
                "pg_current_wal_insert_lsn() end, "
                "(select wait_event in ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval') from "
                "pg_stat_activity "
                "where backend_type = 'startup' limit 1), "
                "w.sender_host, floor(extract(epoch from clock_timestamp() - w.last_msg_receipt_time) * 1000), pg_conf_load_time(), "
                "case when pg_is_in_recovery() then pg_is_wal_replay_paused() end, "
                "exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryApplyDelay'), "
                "floor(extract(epoch from current_setting('" PG_DELAY_PARAMETER "')::interval)), "
                "case when pg_is_in_recovery() then pg_wal_lsn_diff(pg_last_wal_replay_lsn(), '0/0') end, "
                "current_setting('ssl') = 'off', "
                /* This session polls, so its reads stay out of the logs. A reload can turn them on at any time. */
                "case when current_setting('log_statement') = 'all' then set_config('log_statement', 'mod', false) end, "
                "case when current_setting('pgaudit.log', true) !~* '^$|^none$|-read,-function$' "
                "then set_config('pgaudit.log', current_setting('pgaudit.log') || ',-read,-function', false) end, "
                "set_config('log_min_duration_statement', '-1', false), set_config('log_duration', 'off', false) "
                "from (select) one left join pg_stat_wal_receiver w on w.status = 'streaming'";
        struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *r = pg_poll_server(d, sql);
        struct pg_server_state *s = &pg->state;

        if (r == nullptr)
                return false;
        if (strcmp(s->reload_time, pg_get_string(r, 0, 11)) != 0)
                pg->durability_checked = false;
        *s = (struct pg_server_state){.responsive = true,
                                      .in_recovery = pg_get_bool(r, 0, 0),
                                      .managed = pg_get_bool(r, 0, 4),
                                      .replayed = pg_get_number(r, 0, 5),
                                      .at_record_boundary = pg_get_bool(r, 0, 7),
                                      .waiting_for_wal = pg_get_bool(r, 0, 8),
                                      .paused = pg_get_bool(r, 0, 12),
                                      .delaying = pg_get_bool(r, 0, 13),
                                      .delay = (uint32_t)pg_get_number(r, 0, 14),
                                      .streaming = !PQgetisnull(r, 0, 9)};
        d->observed.lacks_tls = pg_get_bool(r, 0, 16);
        /* The replay can finish during the query, so its position is read again after the wait event. With
         * the earlier position, a server that waits for WAL would seem to have lost some. */
        if (pg_get_number(r, 0, 15) > s->replayed)
                s->replayed = pg_get_number(r, 0, 15);
        /* Use the later of the received and the replayed WAL position. After a server start, the received
         * position falls back to the beginning of a WAL segment. */
        s->position = pg_get_number(r, 0, 6) > s->replayed ? pg_get_number(r, 0, 6) : s->replayed;
        text_copy(s->start_time, sizeof(s->start_time), pg_get_string(r, 0, 1));
        for (char *c = s->start_time; *c != '\0'; c++)
                if (*c == ' ')
                        *c = '_';
        text_copy(s->reload_time, sizeof(s->reload_time), pg_get_string(r, 0, 11));
        text_copy(s->sync_names, sizeof(s->sync_names), pg_get_string(r, 0, 2));
        text_copy(s->conninfo, sizeof(s->conninfo), pg_get_string(r, 0, 3));
        text_copy(s->sender_host, sizeof(s->sender_host), pg_get_string(r, 0, 9));
        /* A negative age means that the clock was set back. */
        s->last_message_age_ms = pg_get_string(r, 0, 10)[0] == '-' ? 0 : pg_get_number(r, 0, 10);
        return true;
}

/* Periodically records the WAL position in the state file, for classify_data_while_running(). Only a position
 * that is certain to survive a crash is recorded, so a partly flushed WAL record must not be included. */
static void save_wal_position(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        uint64_t now = data_now_ms(),
                 known = pg->state.at_record_boundary ? pg->state.replayed : pg->position_next;

        if (now < pg->position_saved_at + POSITION_SAVE_INTERVAL_MS)
                return;
        pg->position_saved_at = now;
        pg->position_next = pg->state.replayed;
        if (known > pg->position) {
                pg->position = known;
                pg_save_engine_state(d);
        }
}

/* Measures the replication lag as the time since this replica last had everything that the primary had. Only
 * the local clock is used. */
static void measure_lag(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        const struct pg_server_state *s = &pg->state;
        uint64_t now = data_now_ms(), heard = now - s->last_message_age_ms;

        if (pg_is_replay_delayed(d))
                d->observed.lag = s->delay * 1000;
        if (!s->in_recovery || !s->streaming || pg_is_replay_delayed(d)) {
                pg->lag_sample_at = 0;
                return;
        }
        if (s->replayed >= s->position) {
                d->observed.lag = (uint32_t)s->last_message_age_ms;
                pg->lag_sample_at = 0;
                return;
        }
        if (pg->lag_sample_at != 0 && s->replayed < pg->lag_sample_lsn)
                return;
        if (pg->lag_sample_at != 0)
                d->observed.lag = (uint32_t)(now - pg->lag_sample_at);
        pg->lag_sample_lsn = s->position;
        pg->lag_sample_at = heard;
}

bool pg_has_no_user_objects(struct data_context *d)
{
        auto_pqclear PGresult *r = pg_select(pg_get_engine(d)->conn,
                                             "select not exists (select from pg_database where oid >= 16384) "
                                             "and not exists (select from pg_authid where oid >= 16384) "
                                             "and not exists (select from pg_class where oid >= 16384) "
                                             "and not exists (select from pg_proc where oid >= 16384) "
                                             "and not exists (select from pg_largeobject_metadata) "
                                             "and (not pg_is_in_recovery() or "
                                             "(select next_oid from pg_control_checkpoint()) < 16384)");

        return pg_get_bool(r, 0, 0);
}

/* Detects a restored backup: its WAL position is behind the one recorded in the state file (replication rule
 * K7). haven's marker file in the data directory is not enough for this, because the marker looks current if
 * the set of synchronous replicas has not changed since the backup. */
static enum data_replica_state classify_data_while_running(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (!pg->state.managed && !data_state_node_ever_had_data(&d->persistent) && pg_has_no_user_objects(d))
                return DATA_REPLICA_EMPTY;
        if (!pg->state.in_recovery || pg->position == 0 || pg->position_verified ||
            pg->state.replayed + LSN_TOLERANCE >= pg->position) {
                pg->position_verified = true;
                return DATA_REPLICA_UNVERIFIED;
        }
        return pg->state.waiting_for_wal && !pg->state.streaming ? DATA_REPLICA_STALE : DATA_REPLICA_UNKNOWN;
}

static enum data_replica_state classify_data_while_stopped(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (pg_check_data_dir(d) != 0)
                return DATA_REPLICA_UNKNOWN;
        if (!pg_has_data(d))
                return DATA_REPLICA_EMPTY;
        if (pg->replacing)
                return DATA_REPLICA_STALE;
        if (!data_state_node_ever_had_data(&d->persistent)) {
                if (!pg->control.valid)
                        pg_find_installation(d);
                if (pg->install.bin_dir[0] == '\0' || pg->install.version == 0)
                        return DATA_REPLICA_UNKNOWN; /* Only PostgreSQL's programs can tell whether it is unused. */
                if (!pg->control.valid)
                        pg_control_read(d);
                if (pg_is_unused_database(d))
                        return DATA_REPLICA_EMPTY;
        }
        return pg->position == 0 ? DATA_REPLICA_UNVERIFIED : DATA_REPLICA_UNKNOWN;
}

bool pg_report_unusable_data_dir(struct data_context *d)
{
        int error = pg_get_engine(d)->postmaster.pid != 0 ? 0 : pg_check_data_dir(d);

        if (error == ENOTEMPTY)
                data_set_status(
                        d,
                        "%s is not empty and is not a PostgreSQL data directory; move its contents elsewhere, or correct the setting 'data' in haven.conf",
                        d->settings.data);
        else if (error != 0)
                data_set_status(d, "cannot read %s: %s; the directory must belong to user %s",
                                d->settings.data, strerror(error), d->settings.user);
        return error != 0;
}

static void inspect_stopped_server(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        /* Forget which process was told to stop, because the next server may get the same process ID. */
        if (d->server.pid == 0)
                pg->stopping_pid = 0;
        if (pg->state.position != 0)
                pg->last_position = pg->state.position;
        pg_disconnect(d);
        pg->state = (struct pg_server_state){0};
        pg->position_verified = false;
        pg->sync_nodes = 0;
        pg->verified_sync_names[0] = '\0';
        d->observed.role = d->server.pid != 0 ? DATA_ROLE_STARTING : DATA_ROLE_DOWN;
        d->observed.data = classify_data_while_stopped(d);
        d->observed.position = pg->last_position;
}

/* Warns if the C library sorts differently from the one that built the indexes, as after upgrading one node.
 * Index lookups can then miss rows. PostgreSQL records the collation version from 15 on. */
static void check_collation_version(struct data_context *d)
{
        static const char sql[] =
                "select datname, datcollversion, pg_database_collation_actual_version(oid) "
                "from pg_database where datcollversion <> pg_database_collation_actual_version(oid) and datallowconn limit 1";
        struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *r = pg->install.version < 15 ? nullptr : pg_select(pg->conn, sql);

        if (PQntuples(r) > 0)
                pg_set_warning(
                        d, PG_WARN_COLLATION,
                        "the indexes of database %s were built with collation version %s, but this node has version %s; "
                        "run REINDEX, or install the same operating system release on all nodes",
                        pg_get_string(r, 0, 0), pg_get_string(r, 0, 1), pg_get_string(r, 0, 2));
        else if (r != nullptr)
                pg_clear_warning(d, PG_WARN_COLLATION);
}

static void run_housekeeping(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool thorough = data_now_ms() > pg->housekeeping_due;

        if (thorough) {
                pg->housekeeping_due = data_now_ms() + HOUSEKEEPING_INTERVAL_MS;
                pg_slots_maintain(d);
                pg_clone_cleanup(d);
                check_collation_version(d);
        }
        if (thorough || !pg->durability_checked || data_now_ms() > pg->durability_check_due) {
                pg->durability_check_due = data_now_ms() + DURABILITY_CHECK_MS;
                pg_check_durability(d, thorough);
        }
        pg_archive_maintain(d, thorough);
        if (pg->state.in_recovery) {
                pg_clear_warning(d, PG_WARN_UNLOGGED);
                pg_clear_warning(d, PG_WARN_SLOTS_BOUND);
                pg_clear_warning(d, PG_WARN_REINDEX);
                pg->unlogged.names_due = 0;
        } else {
                pg_unlogged_reindex(d, thorough);
                if (thorough)
                        pg_unlogged_update_warning(d);
        }
        if (data_now_ms() > pg->wal_init_zero_due && (pg->state.streaming || !pg->state.in_recovery) &&
            pg_set_parameter(d, "wal_init_zero", nullptr))
                pg->wal_init_zero_due = UINT64_MAX;
        pg_readiness_check(d, thorough);
}

static void inspect_stopping_server(struct data_context *d)
{
        const struct data_observed_state was = d->previous;

        if (d->desired.goal == DATA_GOAL_REPLICA && pg_is_shutdown_complete(d)) {
                d->observed.role = DATA_ROLE_DOWN;
                d->observed.data = was.data;
                d->observed.position = was.position;
        } else {
                d->observed = was;
                d->observed.answers = 0;
        }
        pg_get_engine(d)->state.responsive = false;
}

/* Returns true if the previous haven-data process left this server running as the primary. */
static bool was_left_running_as_primary(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_PRIMARY && epoch_equal(d->desired.epoch, d->persistent.led) &&
               !d->persistent.left && !d->promoting && d->suspension == DATA_NOT_SUSPENDED;
}

/* A shutdown that another program has begun can wait forever, and the replica cannot be restarted before its end. */
static void end_foreign_shutdown_of_replica(struct data_context *d)
{
        struct pg_postmaster *p = &pg_get_engine(d)->postmaster;

        if (d->desired.goal != DATA_GOAL_REPLICA || d->desired.alone || p->stopping_since == 0 ||
            data_now_ms() < p->stopping_since + FOREIGN_SHUTDOWN_TIMEOUT_MS)
                return;
        data_log_event(
                d,
                "ending a shutdown of the replica that another program has begun, and that does not finish");
        kill(p->pid, SIGQUIT);
        p->stopping_since = 0;
}

static void inspect_server(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        pg_read_pid_file(d);
        d->inspection.pid = pg->postmaster.pid;
        if (pg->postmaster.pid == 0) {
                inspect_stopped_server(d);
                return;
        }
        pg->control.valid = false;
        if (pg->stopping_pid ==
            pg->postmaster.pid) { /* The server is shutting down and would reject a query. */
                inspect_stopping_server(d);
                return;
        }
        end_foreign_shutdown_of_replica(d);
        if (!query_server_state(d)) {
                /* The server is starting or slow, so keep reporting its previous state. */
                bool was = d->previous.role == DATA_ROLE_PRIMARY ||
                           (d->previous.role == DATA_ROLE_REPLICA && pg->state.responsive);

                d->observed = was ? d->previous : d->observed;
                d->observed.answers = 0;
                if (!was)
                        d->observed.role =
                                was_left_running_as_primary(d) ? DATA_ROLE_PRIMARY : DATA_ROLE_STARTING;
                /* After the crash of a backend, the server recovers as a standby. It must not be killed as a failing primary. */
                if (d->observed.role == DATA_ROLE_PRIMARY && d->previous.probe_error[0] != '\0' &&
                    pg_has_startup_process(d))
                        d->observed = (struct data_observed_state){
                                .role = DATA_ROLE_STARTING, .text = "the server is recovering from a crash"};
                /* Data that the status has offered for the group's first start must remain a valid choice. */
                if (d->previous.data == DATA_REPLICA_UNVERIFIED && pg->position == 0 &&
                    !data_state_node_ever_had_data(&d->persistent))
                        d->observed.data = DATA_REPLICA_UNVERIFIED;
                d->inspection.unresponsive = true;
                pg->state.responsive = false;
                return;
        }
        d->observed.role = pg->state.in_recovery ? DATA_ROLE_REPLICA : DATA_ROLE_PRIMARY;
        d->observed.position = d->inspection.received = pg->state.position;
        d->inspection.applied = pg->state.waiting_for_wal ? pg->state.position : pg->state.replayed;
        d->observed.data = classify_data_while_running(d);
        if (d->replay_target != 0) { /* The server is no primary even if its recovery has ended. */
                d->observed.role = DATA_ROLE_REPLICA;
                return;
        }
        pg_inspect_replicas(d);
        if (pg->state.in_recovery) {
                d->observed.waits = d->observed.complete = d->observed.answers =
                        d->observed.reported_replicas = 0;
        }
        measure_lag(d);
        if (pg->state.in_recovery)
                pg_unlogged_expire_stash(d);
        else if (pg_unlogged_remove_stash(d) && d->previous.role != DATA_ROLE_PRIMARY && pg->state.managed)
                pg_unlogged_reindex(d, true);
        if (d->observed.data == DATA_REPLICA_UNVERIFIED)
                save_wal_position(d);
        if (pg->state.managed && data_now_ms() >= pg->housekeeping_not_before)
                run_housekeeping(d);
        /* haven will restart this server. Clients then need not wait for the validation of its files. */
        if (!pg->state.managed && d->desired.alone && !pg->files.validated)
                (void)pg_settings_read(d);
        pg_failover_slots_inspect(d);
}

/* Creates the flag file PG_MARKER_UNREPLICATED_DATA for data that did not come from haven's replication, such
 * as a restored backup, so that haven never deletes that data. This must happen before the state file records
 * the data as invalid (`unproven`). After that, such data cannot be told apart from a new copy or a
 * rewind. */
static void protect_data_of_unknown_origin(struct data_context *d)
{
        enum data_replica_state copy = d->observed.data;

        if (d->persistent.unproven || pg_get_engine(d)->replacing ||
            (copy == DATA_REPLICA_UNVERIFIED && d->previous.data == DATA_REPLICA_VERIFIED))
                return;
        if (copy == DATA_REPLICA_UNVERIFIED)
                copy = data_marker_validate(&d->settings, &d->persistent);
        if (copy == DATA_REPLICA_STALE || copy == DATA_REPLICA_UNVERIFIED)
                pg_protect_data(d, PG_MARKER_UNREPLICATED_DATA);
}

/* Returns true if the data was last used by a primary that haven did not promote. pg_control shows that even
 * if standby.signal has been created again. */
static bool was_promoted_outside_haven(const struct data_context *d)
{
        uint64_t checkpoint;
        uint32_t state;

        if (pg_has_marker(d, PG_MARKER_PROMOTED) || pg_read_cluster_state(d, &state, &checkpoint) != 0)
                return false;
        return pg_has_run_unmanaged(d) || ((state == PG_STATE_SHUT_DOWN || state == PG_STATE_IN_PRODUCTION) &&
                                           pg_is_file_absent(PG_DATA_PATH(d, "backup_label")));
}

/* A replica that has accepted writes may have lost acknowledged rows (replication rule K7). Its comparison
 * with the primary comes too late if the primary has failed in the meantime. */
static void invalidate_if_promoted_outside_haven(struct data_context *d)
{
        const struct data_persistent_state *p = &d->persistent;

        if (p->unproven || epoch_compare(p->led, p->epoch) >= 0 || d->desired.begin != DATA_START_VERIFIED ||
            !was_promoted_outside_haven(d) || data_file_error() != nullptr)
                return;
        data_log_event(d,
                       "this replica has run as a primary outside haven, so it cannot be promoted until it "
                       "has copied the data again");
        pg_protect_data(d, PG_MARKER_RAN_UNMANAGED);
        (void)data_invalidate_replica(d); /* The main loop repeats a failed write of the state file. */
}

static void engine_inspect(struct data_context *d)
{
        pg_limits_before_inspect(d);
        if (!pg_limits_is_restarting(d))
                inspect_server(d);
        pg_limits_after_inspect(d);
        protect_data_of_unknown_origin(d);
        invalidate_if_promoted_outside_haven(d);
        pg_warnings_report(d);
        d->observed.port = pg_port(d);
}

static enum data_step_result step_to_shutdown(struct data_context *d)
{
        if (!pg_clone_cancel(d) || !pg_archive_is_idle(d))
                return DATA_STEP_PENDING;
        enum data_step_result step = pg_stop_server(d);
        if (step == DATA_STEP_DONE)
                data_set_status(d, "stopped");
        return step;
}

static const struct data_role_phases phases = {
        .start_as_primary = pg_prepare_primary,
        .promote = pg_promote,
        .update_sync_set = pg_update_sync_set,
        .serve = pg_serve,
        .demote = pg_demote,
        .resynchronize = pg_resynchronize,
        .start_as_replica = pg_prepare_replica,
        .follow = pg_follow,
};

const struct data_engine data_engine = {.log_directory = "pg_wal",
                                        .init = engine_init,
                                        .inspect = engine_inspect,
                                        .phases = &phases,
                                        .probe = pg_probe_server,
                                        .kill_blocking_sessions = pg_kill_blocking_sessions,
                                        .end_client_sessions = pg_end_client_sessions,
                                        .step_to_shutdown = step_to_shutdown,
                                        .can_resume = pg_can_resume,
                                        .shutdown_file = "global/pg_control",
                                        .operations = &pg_operations,
                                        .check_config = pg_check_config};
