/* The phases of the roles (role.h) that bring the server into a state in which it can replicate or be promoted. */
#include "database/mysql_family/family.h"

#include "database/mysql_family/config/validate.h"
#include "database/operation.h"

#include <string.h>

enum data_step_result maria_start_as_primary(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char why[DATA_TEXT_SIZE];

        m->needs_clone = false;
        if (data_job_is_running(d) && strcmp(d->job.name, "clone") == 0)
                data_job_terminate(d);
        if (m->state.pid <= 0) {
                enum maria_datadir_state is = maria_classify_datadir(&d->settings, why);

                if (is == MARIA_DATADIR_NOT_DATABASE || is == MARIA_DATADIR_UNREADABLE)
                        return data_fail_step(d, "%s", why);
                if (!maria_may_start_program(d))
                        return DATA_STEP_FAILED;
                /* Let crash recovery keep the transactions that no replica has acknowledged, because clients
                 * may have seen them commit while there was no synchronous replica. */
                return is == MARIA_DATADIR_EMPTY ? maria_create_database(d) : maria_start_server(d, true);
        }
        if (!m->state.responsive)
                return maria_wait_for_server(d);
        if (!m->state.managed)
                return maria_stop_server(d);
        if (maria_kill_after_disk_full(d) ||
            (!(m->writes_paused && m->state.is_primary) && !maria_unlock_writes(d)))
                return DATA_STEP_PENDING;
        enum data_step_result step = maria_flavor.prepare_server(d);
        return step == DATA_STEP_DONE ? DATA_STEP_NEXT : step;
}

enum data_step_result maria_wait_for_promotion(struct data_context *d)
{
        const char *refusal = maria_get_engine(d)->refusal[d->desired.owner].text;

        if (refusal[0] != '\0')
                data_set_status(d, "%s", refusal);
        else
                data_set_status(d, "waiting for %s to become the primary", data_primary_name(d));
        return DATA_STEP_PENDING;
}

enum data_step_result maria_run_without_primary(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        m->owner = DATA_NO_NODE;
        if (m->state.slave.io_running && !maria_stop_io_thread(m))
                return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
        data_set_status(d, "read-only; waiting for a primary");
        return DATA_STEP_DONE;
}

enum data_step_result maria_demote_if_primary(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (m->state.in_other_namespace)
                return DATA_STEP_FAILED;
        if (m->state.pid > 0 && d->observed.role == DATA_ROLE_PRIMARY)
                return m->state.responsive || m->state.managed ? maria_demote(d) : maria_stop_server(d);
        return DATA_STEP_NEXT;
}

/* Takes a full copy if the data directory is empty or does not belong to this group. Such data has an
 * unrelated history, even if its GTIDs seem to match. The same holds after a run outside haven. */
static enum data_step_result clone_if_needed(struct data_context *d, bool has_primary)
{
        char why[DATA_TEXT_SIZE];
        enum maria_datadir_state is = maria_classify_datadir(&d->settings, why);

        if (maria_get_engine(d)->needs_clone)
                return maria_clone_from_primary(d, nullptr);
        /* The job was started while this node was the primary, for example to send a copy of the data. */
        if (data_job_is_running(d)) {
                data_job_terminate(d);
                return DATA_STEP_PENDING;
        }
        data_job_clear(d);
        if (is == MARIA_DATADIR_NOT_DATABASE || is == MARIA_DATADIR_UNREADABLE)
                return data_fail_step(d, "%s", why);
        if (maria_data_belongs_to_group(&d->settings) && is != MARIA_DATADIR_EMPTY) {
                if (!has_primary || !maria_has_run_outside(&d->settings))
                        return DATA_STEP_DONE;
                return maria_get_engine(d)->peer[d->desired.owner].is_primary
                               ? maria_clone_from_primary(d, "the server on this node has run outside haven")
                               : maria_wait_for_promotion(d);
        }
        if (has_primary)
                return maria_clone_from_primary(
                        d, is == MARIA_DATADIR_HAS_DATA
                                   ? "the data on this node is not a copy of this group's database"
                                   : nullptr);
        if (is == MARIA_DATADIR_EMPTY) {
                data_set_status(
                        d,
                        "this node has no data yet; waiting for a primary from which the data can be copied");
                return DATA_STEP_PENDING;
        }
        return DATA_STEP_DONE;
}

enum data_step_result maria_resynchronize(struct data_context *d)
{
        bool has_primary = data_should_replicate_from_peer(d);
        enum data_step_result step = clone_if_needed(d, has_primary);

        if (step == DATA_STEP_PENDING && !has_primary && maria_get_engine(d)->state.pid <= 0)
                return DATA_STEP_DONE;
        return step == DATA_STEP_DONE ? DATA_STEP_NEXT : step;
}

enum data_step_result maria_start_as_replica(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->state.pid <= 0)
                return maria_may_start_program(d) ? maria_flavor.start_replica_server(d) : DATA_STEP_FAILED;
        if (!m->state.responsive)
                return maria_wait_for_server(d);
        if (!m->state.managed)
                return maria_stop_server(d);
        if (maria_kill_after_disk_full(d))
                return DATA_STEP_PENDING;
        /* The server has just been demoted, and haven-data still holds the global read lock. Keep that lock
         * until another node is the primary, because clients may still reach this server. The lock must be
         * released then, because it prevents setting up replication. */
        if (m->lock_conn != nullptr && !data_should_replicate_from_peer(d)) {
                m->unlock_started_at = 0;
                return maria_run_without_primary(d);
        }
        if (!maria_unlock_writes(d))
                return DATA_STEP_PENDING;
        if (data_pause_blocks_replication())
                return DATA_STEP_DONE;
        enum data_step_result step = maria_flavor.prepare_server(d);
        return step == DATA_STEP_DONE ? DATA_STEP_NEXT : step;
}

enum data_step_result maria_step_to_shutdown(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (data_job_is_running(d)) {
                data_job_terminate(d);
                return DATA_STEP_PENDING;
        }
        data_job_clear(d);
        m->needs_clone = false;
        if (m->state.pid <= 0) {
                m->transition_start = 0;
                data_set_status(d, "the server is stopped");
                return DATA_STEP_DONE;
        }
        /* Demote first, because a clean shutdown would complete the waiting commits as if they had been
         * acknowledged. */
        if (m->state.managed && (m->state.responsive || maria_flavor.shutdown_completes_commit) &&
            d->observed.role == DATA_ROLE_PRIMARY && m->signaled_pid != m->state.pid &&
            !maria_is_suspension_guarded(d))
                return maria_demote(d) == DATA_STEP_FAILED ? DATA_STEP_FAILED : DATA_STEP_PENDING;
        /* If a replica takes over after all, an interrupted commit would cost this node a full copy. */
        if (maria_is_suspension_guarded(d) && m->signaled_pid != m->state.pid && m->state.responsive &&
            maria_lock_writes(d))
                maria_disconnect_clients(m);
        data_set_status(d, "the server is shutting down");
        return maria_stop_server(d);
}

bool maria_can_resume(struct data_context *d)
{
        return !maria_get_engine(d)->unclean_shutdown && d->observed.data == DATA_REPLICA_VERIFIED &&
               !maria_has_run_outside(&d->settings);
}
