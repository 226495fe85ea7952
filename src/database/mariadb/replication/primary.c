/* Promotes a MariaDB replica. */
#include "database/mariadb/replication/fetch.h"
#include "database/mariadb/replication/history.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/saved_state.h"

/* Ends replication before a promotion. The whole relay log must be applied first, because it holds commits
 * that have been acknowledged. */
static enum data_step_result end_replication_for_promotion(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        if (!s->configured && !m->relay_lost)
                return DATA_STEP_DONE;
        if (maria_fetch_is_receiving(d))
                return DATA_STEP_PENDING;
        if (s->io_running) {
                if (!maria_stop_io_thread(m))
                        return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
                return DATA_STEP_PENDING;
        }
        if (!s->sql_running || !s->uses_gtid || s->delay != 0) {
                enum data_step_result step = maria_apply_relay_log(d);

                if (step != DATA_STEP_DONE)
                        return step;
        } else if (!maria_relay_is_applied(m)) {
                data_set_status(d, "applying the relay log");
                return DATA_STEP_PENDING;
        }
        if (maria_fetch_begin(d))
                return DATA_STEP_PENDING;
        if (m->relay_lost && !maria_preserve_relay_log(d))
                return DATA_STEP_FAILED;
        if (maria_execute(m, "stop slave")) {
                enum data_step_result step = maria_history_verify_for_promotion(d);

                if (step != DATA_STEP_DONE)
                        return step;
                if (maria_execute(m, "reset slave all")) {
                        m->relay_lost = m->relay_pending = false;
                        return DATA_STEP_DONE;
                }
        }
        return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
}

enum data_step_result maria_promote(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        enum data_step_result step = end_replication_for_promotion(d);

        if (step != DATA_STEP_DONE)
                return step;
        if (!maria_update_recovery_id(d) ||
            !maria_execute(m, "set global rpl_semi_sync_slave_enabled = 0, global gtid_strict_mode = 1") ||
            !maria_execute(m, "set global server_id = %u", maria_random_id()) || !maria_prepare_semisync(d))
                return data_fail_step(d, "cannot promote the server: %s", m->sql_error);
        if (!maria_record_promotion(d))
                return DATA_STEP_FAILED;
        if (!maria_execute(m, "set global read_only = 0")) {
                data_end_primary_epoch(d);
                return data_fail_step(d, "cannot promote the server: %s", m->sql_error);
        }
        maria_events_enable(d);
        m->clone_reason[0] = '\0';
        m->recovery_id_differs = m->divergence_saved = m->tables_differ = false;
        maria_set_primary_status(d);
        return DATA_STEP_PENDING;
}
