/* Reads the variables, the GTID sets and the replication state of the local MySQL server, for maria_inspect(). */
#include "database/mysql/mysqld.h"

#include "base/text.h"
#include "database/replace_data.h"

struct gtid_set mysqld_position_of(const struct mysqld_gtids *s)
{
        return (struct gtid_set){.count = 1, .entry[0].sequence = mysqld_gtids_size(s)};
}

/* The position is only reported. It is checked once the server runs, which precedes any promotion. */
void mysqld_read_on_disk_state(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);

        /* A clean shutdown deletes this file. */
        y->base.unclean_shutdown = data_file_may_exist(PATH_FORMAT("%s/ibtmp1", d->settings.data));
        y->base.on_disk_known = false;
        y->base.on_disk_position =
                y->executed_known ? mysqld_position_of(&y->executed) : (struct gtid_set){0};
}

static bool add_gtids(struct maria_engine *m, struct mysqld_gtids *s, const char *text)
{
        if (mysqld_gtids_add_text(s, text))
                return true;
        text_format(m->sql_error, sizeof(m->sql_error), "cannot parse the GTID set %.200s", text);
        text_sanitize(m->sql_error);
        return false;
}

/* Returns true if this server process was the primary at the last inspection, and haven has not begun to demote it. */
static bool should_remain_primary(const struct data_context *d)
{
        const struct maria_engine *m = d->engine_state;

        return d->desired.goal == DATA_GOAL_PRIMARY && epoch_equal(d->previous.epoch, d->desired.epoch) &&
               m->prepared_pid == m->state.pid && m->demoting_pid == 0;
}

static bool store_variables(struct data_context *d, MYSQL_RES *result, MYSQL_ROW row)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_server_state *now = &y->base.state;

        now->read_only = maria_column_int(result, row, "read_only") != 0;
        now->is_primary = !now->read_only || should_remain_primary(d);
        y->super_read_only = maria_column_int(result, row, "super") != 0;
        now->semisync_enabled = maria_column_int(result, row, "enabled") != 0;
        now->semisync_enforced = maria_column_int(result, row, "endless") != 0;
        text_copy(now->changed_variable, sizeof(now->changed_variable),
                  maria_column_value(result, row, "changed"));
        mysqld_gtids_clear(&y->executed);
        y->executed_known = add_gtids(&y->base, &y->executed, maria_column_value(result, row, "executed"));
        now->binlog_pos = now->current_pos = now->highest_pos = mysqld_position_of(&y->executed);
        /* SET GTID_PURGED adds transactions for which no commit has waited (replication rule K1). */
        return y->executed_known &&
               (!now->is_primary ||
                add_gtids(&y->base, &y->sync_start, maria_column_value(result, row, "purged")));
}

bool mysqld_query_variables(struct data_context *d)
{
        /* A server that haven has not started may lack the plugins. */
        static const char managed[] =
                ", @@global.rpl_semi_sync_source_enabled as enabled, @@global.rpl_semi_sync_source_wait_no_replica = 1 and"
                " @@global.rpl_semi_sync_source_wait_point = 'AFTER_SYNC' and"
                " @@global.rpl_semi_sync_source_timeout > 1000000000000 as endless,"
                " case when @@global.sync_binlog <> 1 then 'sync_binlog'"
                " when @@global.innodb_flush_log_at_trx_commit <> 1 then 'innodb_flush_log_at_trx_commit'"
                " when @@global.binlog_format <> 'ROW' then 'binlog_format'"
                " when @@global.replica_exec_mode <> 'STRICT' then 'replica_exec_mode' end as changed";
        struct mysqld_engine *y = mysqld_get_engine(d);
        auto_free_result MYSQL_RES *result =
                maria_query(&y->base,
                            "select @@global.read_only as read_only, @@global.super_read_only as super,"
                            " @@global.gtid_executed as executed, @@global.gtid_purged as purged%s",
                            y->base.state.managed ? managed : "");
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        return row != nullptr && store_variables(d, result, row);
}

MYSQL_ROW mysqld_find_default_channel(MYSQL_RES *result)
{
        MYSQL_ROW row;

        while ((row = mysql_fetch_row(result)) != nullptr &&
               maria_column_value(result, row, "Channel_Name")[0] != '\0')
                ;
        return row;
}

/* RESET REPLICA deletes the relay log, and so does CHANGE REPLICATION SOURCE while both threads are stopped. The
 * replica may then lack transactions that it has acknowledged (replication rule K7), even if no inspection saw them. */
static bool detect_lost_transactions(struct data_context *d, const struct mysqld_gtids *retrieved)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        bool deleted = y->relay.retrieved_pid == y->base.state.pid &&
                       !mysqld_gtids_include(retrieved, &y->relay.retrieved);

        if (!d->persistent.unproven && (deleted || !mysqld_gtids_include(&y->received, &y->promised))) {
                if (!data_replacement_invalidate(d))
                        return false;
                data_log_event(
                        d,
                        "this replica might have lost transactions that it had received, so it cannot be promoted until it has caught up");
        }
        mysqld_gtids_copy(&y->promised, &y->received);
        mysqld_gtids_copy(&y->relay.retrieved, retrieved);
        y->relay.retrieved_pid = y->base.state.pid;
        return true;
}

/* The status is read after `executed`, so `received` has everything that either of them had at any time before. */
bool mysqld_query_replication(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        auto_free_result MYSQL_RES *result = maria_query(m, "show replica status");

        if (result == nullptr)
                return false;
        MYSQL_ROW row = mysqld_find_default_channel(result);
        m->state.slave = (struct maria_slave_status){0};
        mysqld_gtids_copy(&y->received, &y->executed);
        if (row != nullptr) {
                maria_parse_replica_status(result, row, &m->state.slave);
                m->state.slave.configured = true;
                m->state.slave.uses_gtid = maria_column_int(result, row, "Auto_Position") != 0;
        }
        const char *text = row == nullptr ? "" : maria_column_value(result, row, "Retrieved_Gtid_Set");
        struct mysqld_gtids retrieved = {0};
        bool good = add_gtids(m, &retrieved, text) && add_gtids(m, &y->received, text) &&
                    detect_lost_transactions(d, &retrieved);
        mysqld_gtids_clear(&retrieved);
        m->state.slave.received = mysqld_position_of(&y->received);
        if (m->state.slave.sql_running)
                y->relay.readable_pid = m->state.pid;
        return good;
}
