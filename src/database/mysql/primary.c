/* Promotes a MySQL replica. mysql_family/replication/semisync.c maintains the running primary. */
#include "database/mysql/mysqld.h"
#include "database/mysql_family/saved_state.h"

#include "base/cleanup.h"
#include "database/replace_data.h"

#define ADOPTION_INTERVAL_MS 500

static bool add_variable_to_set(struct maria_engine *m, const char *variable, struct mysqld_gtids *s)
{
        auto_free_result MYSQL_RES *result = maria_query(m, "select @@global.%s", variable);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        return row != nullptr && row[0] != nullptr && mysqld_gtids_add_text(s, row[0]);
}

/* A commit that began before the primary began to wait does not wait, and may not be in gtid_executed yet. */
bool mysqld_record_sync_start(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct mysqld_gtids start = {0};
        bool good = add_variable_to_set(&y->base, "gtid_owned", &start) &&
                    add_variable_to_set(&y->base, "gtid_executed", &start);

        if (good)
                mysqld_gtids_copy(&y->sync_start, &start);
        mysqld_gtids_clear(&start);
        return good;
}

bool mysqld_has_reached_sync_start(const struct data_context *d, uint8_t node)
{
        const struct mysqld_engine *y = mysqld_get_engine(d);

        return mysqld_gtids_include(&y->replica[node], &y->sync_start);
}

/* The whole relay log must be applied first, because it holds commits that have been acknowledged. */
static enum data_step_result end_replication(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!m->state.slave.configured)
                return DATA_STEP_DONE;
        enum data_step_result step = mysqld_drain_relay_log(d);
        if (step != DATA_STEP_DONE)
                return step;
        if (m->relay_lost && (d->desired.begin == DATA_START_VERIFIED || !maria_preserve_relay_log(d)))
                return DATA_STEP_FAILED;
        return mysqld_reset_replication(d, m->relay_lost);
}

/* The primary can fail while the replica is still examining a transaction of its own (replication rule K7). */
static bool verify_local_transactions(struct data_context *d)
{
        enum data_step_result step =
                d->desired.begin == DATA_START_VERIFIED ? mysqld_examine_unexplained(d) : DATA_STEP_DONE;

        if (step == DATA_STEP_DONE) {
                mysqld_gtids_clear(&mysqld_get_engine(d)->unexplained);
                return true;
        }
        if (step == DATA_STEP_FAILED)
                (void)data_replacement_invalidate(d);
        return data_fail(
                d,
                "cannot become the primary: a transaction that the former primary lacked might have changed the data");
}

/* Makes every replica take a full copy if equal GTIDs no longer prove equal data. Data that an operator has chosen may
 * be an old backup, whose server would assign GTIDs a second time. */
static bool begin_new_history_if_needed(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        bool chosen =
                d->desired.begin != DATA_START_VERIFIED && !epoch_equal(y->history_epoch, d->desired.epoch);

        /* After a file error, data_role_enter_epoch() refuses the promotion. */
        if ((!chosen && !maria_has_run_outside(&d->settings) && !maria_has_crashed_tables(&d->settings)) ||
            data_file_error() != nullptr)
                return true;
        if (!maria_execute(&y->base,
                           "set global gtid_purged = '+" MYSQLD_HISTORY_UUID_PREFIX "%04x-%04x-%04x%08x:1'",
                           maria_random_id() & 0xffff, maria_random_id() & 0xffff, maria_random_id() & 0xffff,
                           maria_random_id()))
                return false;
        y->history_epoch = d->desired.epoch;
        maria_remove_recovery_markers(&d->settings);
        return true;
}

/* haven must turn off super_read_only to change its accounts, and privileged clients can write from then on. Commits
 * therefore begin to wait first (replication rule K4). The SELECT fails while a client holds the global read lock. */
static bool prepare_for_writes(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool waits = d->desired.strict || (d->desired.wait & ~(UINT64_C(1) << d->settings.self)) != 0;

        return maria_execute(m, "set global rpl_semi_sync_replica_enabled = 0") &&
               (!waits || maria_enable_semisync(m)) && maria_execute(m, "set global super_read_only = 0") &&
               maria_execute(m, "select 1 from mysql.engine_cost limit 0 for update") &&
               maria_prepare_semisync(d);
}

enum data_step_result mysqld_promote(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        enum data_step_result step = end_replication(d);

        if (step != DATA_STEP_DONE)
                return step;
        if (!verify_local_transactions(d))
                return DATA_STEP_PENDING;
        if (!begin_new_history_if_needed(d))
                return mysqld_report_failure(d, "promote the server");
        auto_free char *disabled_events = mysqld_events_read_disabled(&d->settings);
        if (!maria_record_promotion(d))
                return DATA_STEP_FAILED;
        if (!prepare_for_writes(d) || !maria_execute(m, "set global read_only = 0")) {
                step = mysqld_report_failure(d, "promote the server");
                if (step == DATA_STEP_FAILED)
                        data_end_primary_epoch(d);
                return step;
        }
        mysqld_events_enable(d, disabled_events);
        m->clone_reason[0] = '\0';
        m->divergence_saved = m->tables_differ = false;
        maria_set_primary_status(d);
        return DATA_STEP_PENDING;
}

enum data_step_result mysqld_serve(struct data_context *d)
{
        static uint64_t next_check;
        enum data_step_result step = maria_serve(d);

        mysqld_detect_unlogged_writes(d);
        if (data_now_ms() >= next_check) {
                mysqld_adopt_gtid(d);
                next_check = data_now_ms() + ADOPTION_INTERVAL_MS;
        }
        return step;
}
