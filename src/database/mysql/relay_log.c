/* Applies and deletes the relay log of a MySQL replica, which can have the only copy of acknowledged transactions.
 * MySQL calls the thread that writes the log the receiver, and the threads that execute it the applier. */
#include "database/mysql/mysqld.h"

#include "base/text.h"
#include "database/replace_data.h"

#define APPLIER_RESTARTS_MAX 3
#define APPLIER_RETRY_MS     1000
#define APPLIER_IDLE_MS                                                                                      \
        3000 /* After this time, an idle applier is assumed to have reached the end of the log. */

#define ERROR_CANNOT_OPEN_RELAY_LOG 1872

/* Returns the time since the applier last committed a transaction. */
static uint64_t time_without_progress(struct mysqld_engine *y)
{
        uint64_t progress = mysqld_gtids_size(&y->executed);

        if (progress != y->relay.progress || y->relay.progress_at == 0) {
                y->relay.progress = progress;
                y->relay.progress_at = data_now_ms();
                y->base.sql_restarts = 0;
        }
        return data_now_ms() - y->relay.progress_at;
}

bool mysqld_start_applier(struct mysqld_engine *y)
{
        struct maria_engine *m = &y->base;

        y->relay.progress_at = data_now_ms();
        if (!maria_execute(
                    m,
                    "change replication filter replicate_do_db = (), replicate_ignore_db = (), replicate_do_table = (),"
                    " replicate_ignore_table = (), replicate_wild_do_table = (), replicate_wild_ignore_table = (),"
                    " replicate_rewrite_db = () for channel ''") ||
            !maria_execute(m, "start replica sql_thread for channel ''"))
                return false;
        y->relay.readable_pid = m->state.pid;
        return true;
}

/* Some errors are temporary, such as a lack of memory. A lack of space never counts as a failure. */
enum data_step_result mysqld_restart_applier(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        const struct maria_slave_status *s = &m->state.slave;
        bool lacks_space =
                d->observed.full || s->sql_error == ER_DISK_FULL || s->sql_error == ER_RECORD_FILE_FULL;

        (void)time_without_progress(y);
        if (s->sql_error != 0) {
                data_set_status(d, "cannot apply a transaction of the primary: %s", s->sql_error_text);
                if (m->sql_restarts > 0 && data_now_ms() < m->sql_restarted_at + APPLIER_RETRY_MS)
                        return DATA_STEP_PENDING;
                if (m->sql_restarts >= APPLIER_RESTARTS_MAX && !lacks_space)
                        return DATA_STEP_DONE;
                m->sql_restarts++;
                m->sql_restarted_at = data_now_ms();
        }
        if (mysqld_start_applier(y))
                return DATA_STEP_PENDING;
        enum data_step_result step = mysqld_report_failure(d, "apply the relay log");
        return m->sql_code == ERROR_CANNOT_OPEN_RELAY_LOG && !lacks_space ? DATA_STEP_DONE : step;
}

/* The server changes the delay only while the applier is stopped, and keeps the relay log only while the receiver
 * runs. A receiver that is started for this purpose must not acknowledge anything. */
static bool change_delay(struct maria_engine *m, uint32_t delay)
{
        return (m->state.slave.io_running ||
                (maria_execute(m, "set global rpl_semi_sync_replica_enabled = 0") &&
                 maria_execute(m, "start replica io_thread for channel ''"))) &&
               maria_execute(m, "stop replica sql_thread for channel ''") &&
               maria_execute(m, "change replication source to source_delay = %u for channel ''", delay);
}

bool mysqld_apply_until(struct data_context *d, const char *file, uint64_t offset)
{
        struct maria_engine *m = maria_get_engine(d);

        return change_delay(m, 0) &&
               maria_execute(
                       m,
                       "start replica sql_thread until relay_log_file = '%s', relay_log_pos = %llu for channel ''",
                       file, (unsigned long long)offset);
}

enum data_step_result mysqld_set_delay(struct data_context *d, uint32_t delay)
{
        struct mysqld_engine *y = mysqld_get_engine(d);

        if (change_delay(&y->base, delay) && mysqld_start_applier(y))
                return DATA_STEP_PENDING;
        return mysqld_report_failure(d, "change the replication delay");
}

/* Returns true if the applier has nothing left to do, although a received transaction is missing. */
static bool has_applier_run_dry(struct mysqld_engine *y)
{
        static const char busy[] =
                "select count(*) from information_schema.processlist where user = 'system user' and"
                " ifnull(state, '') not like 'Waiting for an event from%' and ifnull(state, '') not like '%has read all relay log%'";
        char count[24];

        return time_without_progress(y) > APPLIER_IDLE_MS && y->base.state.slave.drained &&
               maria_query_string(&y->base, count, sizeof(count), "%s", busy) && count[0] == '0';
}

static enum data_step_result give_up_relay_log(struct data_context *d, const char *why)
{
        char copy[DATA_TEXT_SIZE];

        text_copy(copy, sizeof(copy), why);
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        maria_get_engine(d)->relay_lost = true;
        data_set_status(d, "%s", copy);
        data_log_event(d, "this replica cannot be promoted until it has caught up with a primary: %s", copy);
        return DATA_STEP_DONE;
}

/* The set of received transactions means nothing until the server has opened the relay log. */
static bool is_relay_log_applied(const struct mysqld_engine *y)
{
        return y->relay.readable_pid == y->base.state.pid && mysqld_gtids_include(&y->executed, &y->received);
}

enum data_step_result mysqld_drain_relay_log(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        const struct maria_slave_status *s = &m->state.slave;

        if (s->io_running)
                return maria_stop_io_thread(m) ? DATA_STEP_PENDING
                                               : mysqld_report_failure(d, "stop replication");
        if (m->relay_lost || is_relay_log_applied(y))
                return DATA_STEP_DONE;
        if (!s->sql_running) {
                enum data_step_result step = mysqld_restart_applier(d);

                return step == DATA_STEP_DONE ? give_up_relay_log(d, d->observed.text) : step;
        }
        if (s->delay != 0)
                return mysqld_set_delay(d, 0);
        if (has_applier_run_dry(y))
                return give_up_relay_log(d, "the relay log lacks transactions that were received");
        data_set_status(d, "applying the relay log");
        return DATA_STEP_PENDING;
}

/* SHOW REPLICA STATUS is not a snapshot, so only a reading after both threads have stopped is final. */
enum data_step_result mysqld_reset_replication(struct data_context *d, bool force)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;

        if (!maria_execute(m, "stop replica") || !mysqld_query_variables(d) || !mysqld_query_replication(d))
                return mysqld_report_failure(d, "stop replication");
        if (!force && !is_relay_log_applied(y))
                return DATA_STEP_PENDING;
        mysqld_gtids_copy(&y->promised, &y->executed);
        mysqld_gtids_clear(&y->relay.retrieved);
        if (!maria_execute(m, "reset replica all"))
                return mysqld_report_failure(d, "delete the relay log");
        m->state.slave = (struct maria_slave_status){0};
        m->relay_lost = false;
        m->sql_restarts = 0;
        return DATA_STEP_DONE;
}
