/* The replica role of the PostgreSQL engine: keeps a standby running and replicating from the primary, and
 * decides when resync.c must rewind or copy the data. primary.c implements the other role. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"
#include "database/keep_data.h"
#include "database/postgresql/replication/apply_delay.h"
#include "database/postgresql/replication/history_check.h"

#include <signal.h>
#include <string.h>

#define DIVERGENCE_CHECK_MS     500
#define RECONNECT_CHECK_MS      100
#define PRIMARY_CHANGE_GRACE_MS 5000

bool pg_may_replicate(const struct data_context *d)
{
        return data_should_replicate_from_peer(d) && !pg_has_marker(d, PG_MARKER_PROMOTED) &&
               !pg_has_run_unmanaged(d) && !pg_history_blocks_connection(d);
}

/* Chooses between a rewind and a new copy, and decides whether the old data is kept. */
static void choose_resync_method(struct data_context *d, bool can_rewind)
{
        struct pg_engine *pg = pg_get_engine(d);

        bool redundant = !pg_may_have_unreplicated_data(d) && pg_can_save_diverged_wal(d, pg->divergence_lsn);
        if (data_file_error() != nullptr)
                return;
        pg->compared_primary = d->desired.owner;
        pg->redundant = redundant;
        pg->diverged = can_rewind && pg->redundant;
        pg->needs_clone = !pg->diverged;
}

/* Periodically compares a replica with the primary, and acts on the result. Called while the replica is not
 * streaming, or while the comparison of its WAL is due (replication/history_check.h). */
static enum data_step_result check_and_handle_divergence(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        const char *owner = data_primary_name(d);

        if (data_now_ms() < pg->divergence_check_due)
                return DATA_STEP_PENDING;
        pg->divergence_check_due = data_now_ms() + DIVERGENCE_CHECK_MS;
        bool replayed = pg_is_local_wal_replayed(d);
        enum pg_compare_result comparison = pg_check_divergence(d);
        switch (comparison) {
        case PG_COMPARE_CAN_STREAM:
                if (pg_has_run_unmanaged(d)) {
                        choose_resync_method(d, false);
                        return DATA_STEP_PENDING;
                }
                if (replayed && data_file_error() == nullptr) {
                        pg_remove_marker(d, PG_MARKER_PROMOTED);
                        pg_history_mark_verified(d);
                }
                data_set_status(d, "connecting to the primary %s", owner);
                /* A reload makes the server retry its connection to the primary at once. */
                pg_execute(pg->conn, "select pg_reload_conf()");
                return DATA_STEP_PENDING;
        case PG_COMPARE_DIVERGED:
        case PG_COMPARE_TIMELINE_CONFLICT:
        case PG_COMPARE_WAL_REMOVED:
                choose_resync_method(d, comparison == PG_COMPARE_DIVERGED);
                return DATA_STEP_PENDING;
        case PG_COMPARE_SYSTEM_ID_DIFFERS:
                /* An unused database, such as one that a package created, may be replaced. */
                if (pg_has_no_user_objects(d)) {
                        pg->needs_clone = true;
                        return DATA_STEP_PENDING;
                }
                return data_fail_step(
                        d,
                        "%s contains another database, not a copy of the database on %s. haven does not overwrite an unrelated database. To make this node a replica, stop havend on this node, move the directory away, and start havend again",
                        d->settings.data, owner);
        default:
                /* The commits of a primary that restarts wait until its synchronous replicas have reconnected. */
                if (d->desired.mark && pg->state.conninfo[0] != '\0')
                        pg->divergence_check_due = data_now_ms() + RECONNECT_CHECK_MS;
                return DATA_STEP_PENDING;
        }
}

/* Configures the primary as the replication source, or none. Returns true if that is already in effect. */
static bool set_replication_source(struct data_context *d, bool no_primary)
{
        struct pg_engine *pg = pg_get_engine(d);
        char conninfo[2048] = "", slot[64] = "";

        if (strcmp(pg->state.sync_names, PG_SYNC_NAMES_BLOCK_ALL) != 0) {
                pg_set_parameter(d, "synchronous_standby_names", PG_SYNC_NAMES_BLOCK_ALL);
                return false;
        }
        if (!no_primary) {
                pg_build_primary_conninfo(d, conninfo, sizeof(conninfo));
                pg_slot_name(d, d->settings.self, slot, sizeof(slot));
        }
        if (strcmp(pg->state.conninfo, conninfo) == 0)
                return true;
        if (pg_set_parameter(d, "primary_slot_name", slot))
                pg_set_parameter(d, "primary_conninfo", conninfo);
        pg->divergence_check_due = data_now_ms() + DIVERGENCE_CHECK_MS;
        return false;
}

enum data_step_result pg_follow(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char text[DATA_TEXT_SIZE];

        pg_update_apply_delay(d);
        bool may_replicate = pg_may_replicate(d);
        if (data_file_error() != nullptr || !set_replication_source(d, !may_replicate))
                return DATA_STEP_PENDING;
        if (!data_should_replicate_from_peer(d)) {
                pg_set_status_with_warnings(d, "running read-only; waiting for a primary");
                return DATA_STEP_DONE;
        }
        if (!pg->state.streaming && pg_is_replay_delayed(d)) {
                pg_set_status_with_warnings(
                        d,
                        "replaying the local WAL with a delay; nothing is received from the primary until the local WAL has been replayed");
                return DATA_STEP_DONE;
        }
        if (!pg->state.streaming || pg_history_needs_check(d))
                return check_and_handle_divergence(d);
        if (d->desired.mark &&
            d->observed.data ==
                    DATA_REPLICA_VERIFIED) /* A synchronous replica has the same data as the primary. */
                pg_remove_marker(d, PG_MARKER_UNREPLICATED_DATA);
        text_format(text, sizeof(text), "replicating from %s", data_primary_name(d));
        pg_set_status_with_warnings(d, text);
        return DATA_STEP_DONE;
}

/* Marks the data as a valid copy again after pg_rewind, if it was valid before. The server accepts
 * connections only when its data is consistent and includes all that the primary had at the rewind. Later
 * commits are no risk either: the primary has waited for this node to confirm them, or else haven-core knows
 * that this node is no longer synchronous. */
static void revalidate_after_rewind(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        pg->data_verified = d->observed.data == DATA_REPLICA_VERIFIED;
        if (pg->verified_before_rewind && data_revalidate_replica(d) == 0)
                pg->verified_before_rewind = false;
}

/* Stops replication on a server whose data will be replaced; returns true once it has stopped. The server
 * would otherwise move its replication slot on the primary back to WAL that no longer exists, and
 * pg_basebackup needs that slot. */
static bool stop_replication(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        return !pg->state.responsive || !pg->state.managed || pg->state.conninfo[0] == '\0' ||
               data_job_is_running(d) || !pg_set_parameter(d, "primary_conninfo", "");
}

/* Rewinds or copies the data if necessary. Returns DATA_STEP_DONE when the server may be started. */
static enum data_step_result resync_if_needed(struct data_context *d, bool no_primary)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool none = d->empty;

        /* The cluster has not chosen the restored data, which may lack files that replication would not
         * bring back. */
        pg->needs_clone |= d->persistent.restored && !no_primary;
        if (!none && !pg->needs_clone && !pg->diverged && !pg->installing_copy)
                return DATA_STEP_DONE;
        if (no_primary || (d->desired.alone && !data_job_is_running(d)))
                return pg_clone_cancel(d) ? DATA_STEP_DONE : DATA_STEP_PENDING;
        if (!stop_replication(d))
                return DATA_STEP_PENDING;
        if (!data_job_is_running(d) && !data_job_has_exited(d, "rewind")) {
                if (!none && data_keep_is_undecided(d))
                        return DATA_STEP_PENDING;
                pg->needs_clone |= data_must_be_kept(d); /* A rewind would change the data in place. */
        }
        if (none || pg->needs_clone || pg->installing_copy)
                return pg_clone_from_primary(d) == DATA_STEP_FAILED ? DATA_STEP_FAILED : DATA_STEP_PENDING;
        enum data_step_result step = data_job_is_running(d) || data_job_has_exited(d, "rewind")
                                             ? DATA_STEP_DONE
                                             : pg_stop_server(d);
        if (step != DATA_STEP_DONE)
                return step;
        return pg_run_rewind(d) == DATA_STEP_FAILED ? DATA_STEP_FAILED : DATA_STEP_PENDING;
}

/* Requests a new copy if the server cannot start after pg_rewind; the old directory is kept. This can happen
 * if the primary from which the data was rewound fails before another replica has its latest WAL. The rewound
 * data then refers to a checkpoint that the next primary does not have. */
static bool clone_if_rewind_unusable(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (!pg->rewound || pg->starts_failed < 2 || strstr(d->observed.text, "checkpoint record") == nullptr)
                return false;
        data_log_event(
                d, "the server cannot start after pg_rewind; taking a new copy of the data from the primary");
        pg->rewound = pg->redundant = pg->verified_before_rewind = false;
        pg->needs_clone = true;
        return true;
}

enum data_step_result pg_demote(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool no_primary = !data_should_replicate_from_peer(d);

        if (data_job_is_running(d) && strcmp(d->job.name, "copy") == 0 &&
            d->desired.owner != d->replacement.source) {
                pg_clone_cancel(d);
                return DATA_STEP_PENDING;
        }
        bool copies = d->empty && !no_primary;

        /* The primary has changed, so discard the results of comparing the data with the previous primary. */
        if (!no_primary && pg->redundant && pg->compared_primary != d->desired.owner && !pg->replacing &&
            !pg->installing_copy)
                pg->redundant = pg->diverged = pg->needs_clone = false;

        /* A server may need the new primary's WAL to start. A restart would make it repeat its recovery. */
        if (!pg->state.responsive && pg->started_at != 0 && pg->postmaster.pid != 0 && !no_primary &&
            pg->primary_at_start != d->desired.owner &&
            data_now_ms() > pg->started_at + PRIMARY_CHANGE_GRACE_MS) {
                pg_history_reset_check_state(d);
                if (pg_write_replication_conf(d) && kill(pg->postmaster.pid, SIGHUP) == 0)
                        pg->primary_at_start = d->desired.owner;
        }

        if (pg->state.responsive && pg->state.in_recovery && !pg->state.managed && d->desired.alone) {
                data_set_status(
                        d,
                        "the server was started outside haven and is read-only; haven restarts it when maintenance mode ends");
                return DATA_STEP_DONE;
        }
        /* Restart a server that accepts writes or that haven did not start. If its database is empty and
         * about to be replaced by a copy, leave it running until the copy is complete. */
        if (pg->state.responsive && (!pg->state.in_recovery || !pg->state.managed) && !copies)
                pg->needs_restart = true;
        if (!pg->needs_restart)
                return DATA_STEP_NEXT;
        pg->needs_restart = pg_stop_server(d) != DATA_STEP_DONE;
        return DATA_STEP_PENDING;
}

enum data_step_result pg_resynchronize(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        bool no_primary = !data_should_replicate_from_peer(d);

        if (pg_report_unusable_data_dir(d))
                return DATA_STEP_FAILED;
        if (no_primary && (d->empty || pg->replacing) && pg_clone_cancel(d)) {
                data_set_status(
                        d,
                        pg->replacing
                                ? "pg_rewind was interrupted, so the data is incomplete; waiting for a primary to copy the data from"
                                : "this node has no data yet; waiting for a primary to copy the data from");
                return DATA_STEP_DONE;
        }
        /* A server that cannot finish its start would leave the state of the data unknown to the cluster. */
        if (no_primary && d->persistent.restored && pg->postmaster.pid == 0 && pg_clone_cancel(d)) {
                data_set_status(d, "the restored data has not been adopted; waiting for a primary");
                return DATA_STEP_DONE;
        }
        enum data_step_result step = resync_if_needed(d, no_primary);
        return step == DATA_STEP_DONE ? DATA_STEP_NEXT : step;
}

enum data_step_result pg_prepare_replica(struct data_context *d)
{
        enum data_step_result step = pg_start_standby(d);

        pg_history_update_check_state(d);
        if (step == DATA_STEP_FAILED && pg_get_engine(d)->starts_failed > 0 &&
            data_should_replicate_from_peer(d) &&
            (clone_if_rewind_unusable(d) || pg_repair_timeline_history(d)))
                return DATA_STEP_PENDING;
        if (step != DATA_STEP_DONE)
                return step;
        revalidate_after_rewind(d);
        return DATA_STEP_NEXT;
}
