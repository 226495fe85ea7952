/* Reads the variables, positions and replication state of the local MariaDB server, for mysql_family/inspect.c. */
#include "database/mariadb/replication/history.h"
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

bool maria_query_variables(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_server_state *now = &m->state;
        auto_free_result MYSQL_RES *result = maria_query(
                m,
                "select @@global.read_only as read_only, @@global.server_id as number,"
                " @@global.gtid_binlog_pos as written, @@global.gtid_slave_pos as applied,"
                " @@global.gtid_binlog_state as history, @@global.gtid_strict_mode as strict,"
                " @@global.rpl_semi_sync_master_enabled as enabled,"
                " @@global.rpl_semi_sync_master_wait_no_slave = 1 and"
                " @@global.rpl_semi_sync_master_wait_point = 'AFTER_SYNC' and"
                " @@global.rpl_semi_sync_master_timeout > 1000000000000 as endless,"
                " case when @@global.binlog_format <> 'ROW' then 'binlog_format'"
                " when @@global.sync_binlog <> 1 then 'sync_binlog'"
                " when @@global.innodb_flush_log_at_trx_commit not in (1, 3) then 'innodb_flush_log_at_trx_commit'"
                " when not @@global.gtid_strict_mode and not @@global.read_only then 'gtid_strict_mode'"
                " when @@global.slave_exec_mode <> 'STRICT' and not %d then 'slave_exec_mode' end as changed",
                m->idempotent);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        if (row != nullptr) {
                now->read_only = maria_column_int(result, row, "read_only") != 0;
                now->server_id = (uint32_t)strtoul(maria_column_value(result, row, "number"), nullptr, 10);
                text_copy(now->changed_variable, sizeof(now->changed_variable),
                          maria_column_value(result, row, "changed"));
                now->is_primary = !now->read_only;
                now->gtid_strict_mode = maria_column_int(result, row, "strict") != 0;
                now->semisync_enabled = maria_column_int(result, row, "enabled") != 0;
                now->semisync_enforced = maria_column_int(result, row, "endless") != 0;
                gtid_set_parse(maria_column_value(result, row, "written"), &now->binlog_pos);
                gtid_set_parse(maria_column_value(result, row, "applied"), &now->slave_pos);
                maria_history_observe(d, maria_column_value(result, row, "history"));
                now->current_pos = now->binlog_pos;
                gtid_set_merge(&now->current_pos, &now->slave_pos);
                gtid_set_parse(maria_column_value(result, row, "history"), &now->highest_pos);
                gtid_set_merge(&now->highest_pos, &now->current_pos);
        }
        return row != nullptr;
}

static void parse_slave_status(MYSQL_RES *result, MYSQL_ROW row, struct maria_slave_status *s)
{
        maria_parse_replica_status(result, row, s);
        s->configured = s->host[0] != '\0';
        s->uses_gtid = strcasecmp(maria_column_value(result, row, "Using_Gtid"), "No") != 0;
        s->received_unknown = !gtid_set_parse(maria_column_value(result, row, "Gtid_IO_Pos"), &s->received);
}

bool maria_query_replication(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        auto_free_result MYSQL_RES *result = maria_query(m, "show slave status");
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        if (row != nullptr)
                parse_slave_status(result, row, &m->state.slave);
        if (result != nullptr)
                maria_history_detect_replay(d);
        return result != nullptr;
}

bool maria_record_sync_start(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        auto_free_result MYSQL_RES *result =
                maria_query(m, "select @@global.gtid_binlog_pos, @@global.gtid_binlog_state");
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        return row != nullptr && row[0] != nullptr && row[1] != nullptr &&
               gtid_set_parse(row[0], &m->sync_start_position) &&
               gtid_set_parse(row[1], &m->sync_start_highest);
}

/* A higher sequence number alone does not prove a later transaction (local_gtids.h), but each new transaction gets a
 * number above all others. */
bool maria_has_reached_sync_start(const struct data_context *d, uint8_t node)
{
        const struct maria_engine *m = d->engine_state;
        const struct gtid_set *received = &m->peer[node].received;

        /* With another recovery ID, the replica's position belongs to other data, such as that from before a restore.
         * The replica takes a full copy when it notices, but it may have connected earlier (replication rule K1). */
        if ((d->desired.may_join >> node & 1) != 0 && !m->peer[node].has_same_recovery_id)
                return false;
        for (uint8_t i = 0; i < m->sync_start_position.count; i++) {
                struct gtid g = m->sync_start_position.entry[i];

                if (!gtid_set_ends_with(received, g) &&
                    gtid_set_get(received, g.domain).sequence <=
                            gtid_set_get(&m->sync_start_highest, g.domain).sequence)
                        return false;
        }
        return true;
}
