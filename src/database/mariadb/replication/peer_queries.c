/* What the MariaDB engine asks the servers of other nodes, through the connections of peer.c.
 *
 * The primary asks its replicas how much they have received. A replica asks the primary whether it may
 * acknowledge commits, and holds a user lock on the primary for as long as it requests a copy of the data. */
#include "database/mariadb/accounts.h"
#include "database/mariadb/replication/fetch.h"
#include "database/mariadb/replication/history.h"
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

/* A replica that is becoming synchronous is asked in turn for its status and its recovery ID, until the ID matches. */
static void plan_recovery_id_query(const struct data_context *d, struct maria_peer *p, bool owner)
{
        const struct maria_engine *m = d->engine_state;
        bool joins = !owner && (d->desired.may_join >> (p - m->peer) & 1) != 0;

        p->has_same_recovery_id = p->has_same_recovery_id && joins;
        p->querying_recovery_id = joins && p->last_response > m->joining_since && p->is_receiving &&
                                  !p->has_same_recovery_id && !p->querying_recovery_id;
}

void maria_build_peer_query(struct data_context *d, struct maria_peer *p, bool owner,
                            char question[static MARIA_PEER_QUERY_SIZE])
{
        struct maria_engine *m = maria_get_engine(d);
        const char *self = d->settings.node[d->settings.self].name;
        /* While haven-data-copy is waiting for data, the query below holds the user lock that asks the
         * primary for a copy (clone/clone.c). */
        bool listens = m->needs_clone && data_job_is_running(d);

        plan_recovery_id_query(d, p, owner);
        p->querying_survivor = owner && d->desired.goal == DATA_GOAL_PRIMARY;
        owner = owner && !p->querying_survivor;
        p->querying_events = owner && m->config.event_scheduler && data_now_ms() >= p->events_next &&
                             d->observed.role == DATA_ROLE_REPLICA && m->lock_conn == nullptr;
        p->querying_clone_end = owner && !p->querying_events && m->clone_end.file[0] != '\0' &&
                                !m->clone_end.answered && p == &m->peer[m->clone_end.owner];
        p->querying_settings = owner && !p->querying_events && !p->querying_clone_end && p->is_primary &&
                               m->state.slave.io_connected && data_now_ms() >= p->settings_next;
        if (p->querying_survivor)
                text_copy(question, MARIA_PEER_QUERY_SIZE,
                          "select @@global.gtid_binlog_pos as written, @@global.gtid_slave_pos as applied");
        else if (p->querying_recovery_id)
                text_copy(question, MARIA_PEER_QUERY_SIZE, "select " MARIA_RECOVERY_ID_SQL " as recovery");
        else if (p->querying_settings)
                text_copy(question, MARIA_PEER_QUERY_SIZE, MARIA_SETTINGS_SQL);
        else if (p->querying_events)
                text_copy(question, MARIA_PEER_QUERY_SIZE, "select db, name, status from mysql.event");
        else if (p->querying_clone_end)
                text_format(question, MARIA_PEER_QUERY_SIZE,
                            "select ifnull(binlog_gtid_pos('%s', %llu), 'unknown') as position",
                            m->clone_end.file, (unsigned long long)m->clone_end.at);
        else if (owner)
                /* User locks are recursive, so a lock that this session holds must not be taken again. */
                text_format(
                        question, MARIA_PEER_QUERY_SIZE,
                        "select not @@global.read_only as leads, @@global.gtid_binlog_state as history,"
                        " @@global.gtid_slave_pos as applied, @@global.server_id as number, " MARIA_RECOVERY_ID_SQL
                        " as recovery,"
                        " is_used_lock('" MARIA_SYNC_USER_PREFIX "%s') is not null as lets_confirm,"
                        " if(is_used_lock('" MARIA_RESTRICT_HOSTS_LOCK
                        "%s') is null, get_lock('" MARIA_RESTRICT_HOSTS_LOCK "%s', 0), 1),"
                        " if(%d = (is_used_lock('" MARIA_CLONE_REQUEST_LOCK_PREFIX
                        "%s') <=> connection_id()), 1, %s_lock('" MARIA_CLONE_REQUEST_LOCK_PREFIX "%s'%s))",
                        self, self, self, listens, self, listens ? "get" : "release", self,
                        listens ? ", 0" : "");
        else
                text_copy(question, MARIA_PEER_QUERY_SIZE, "show slave status");
        if (owner)
                maria_history_begin_comparison(d);
}

/* Stores the primary's GTID history and recovery ID. Returns false for a late response from a former
 * primary. */
static bool store_primary_status(struct data_context *d, const struct maria_peer *p, MYSQL_RES *result,
                                 MYSQL_ROW row)
{
        struct maria_engine *m = maria_get_engine(d);
        char *history = p - m->peer == d->desired.owner ? strdup(maria_column_value(result, row, "history"))
                                                        : nullptr;

        if (history == nullptr)
                return false;
        free(m->primary.history);
        m->primary.history = history;
        m->primary.server_id = (uint32_t)strtoul(maria_column_value(result, row, "number"), nullptr, 10);
        gtid_set_parse(maria_column_value(result, row, "applied"), &m->primary.slave_pos);
        text_copy(m->primary.recovery_id, sizeof(m->primary.recovery_id),
                  maria_column_value(result, row, "recovery"));
        return true;
}

void maria_handle_peer_result(struct data_context *d, struct maria_peer *p, MYSQL_RES *result, bool owner)
{
        struct maria_engine *m = maria_get_engine(d);
        struct gtid_set position;
        MYSQL_ROW row = p->querying_events || p->querying_settings ? nullptr : mysql_fetch_row(result);

        if (p->querying_survivor) {
                if (row != nullptr)
                        maria_fetch_store_position(d, (uint8_t)(p - m->peer),
                                                   maria_column_value(result, row, "written"),
                                                   maria_column_value(result, row, "applied"));
        } else if (p->querying_recovery_id) {
                p->has_same_recovery_id =
                        row != nullptr &&
                        strcmp(maria_column_value(result, row, "recovery"), m->recovery_id) == 0;
        } else if (p->querying_settings) {
                if (m->state.slave.io_connected)
                        maria_compare_settings(d, (uint8_t)(p - m->peer), result);
                p->settings_next = data_now_ms() + MARIA_SETTINGS_POLL_MS;
        } else if (p->querying_events) {
                maria_events_copy_status(d, result);
                p->events_next = data_now_ms() + MARIA_EVENTS_POLL_MS;
        } else if (p->querying_clone_end && m->clone_end.file[0] == '\0') {
                /* Ignore the response: it gives the end position of a full copy that has since been replaced
                 * by another. */
        } else if (p->querying_clone_end) {
                m->clone_end.answered = true;
                m->clone_end.known = row != nullptr &&
                                     gtid_set_parse(maria_column_value(result, row, "position"), &position);
                if (m->clone_end.known)
                        gtid_set_merge(&m->clone_end.position, &position);
        } else if (owner) {
                p->is_primary = row != nullptr && maria_column_int(result, row, "leads") != 0 &&
                                store_primary_status(d, p, result, row);
                p->accepts_acks = row != nullptr && maria_column_int(result, row, "lets_confirm") != 0;
                /* A different recovery ID causes a full copy in any case, and explains the difference. */
                if (p->is_primary && strcmp(m->primary.recovery_id, m->recovery_id) == 0)
                        maria_history_compare(d);
        } else if (row != nullptr) {
                bool known = gtid_set_parse(maria_column_value(result, row, "Gtid_IO_Pos"), &p->received);
                p->behind_seconds = (uint32_t)maria_column_int(result, row, "Seconds_Behind_Master");
                p->is_receiving =
                        known && strcasecmp(maria_column_value(result, row, "Slave_IO_Running"), "Yes") == 0;
                bool follows = strcmp(maria_column_value(result, row, "Master_Host"),
                                      d->settings.node[d->settings.self].address) == 0;
                text_copy(p->read_file, sizeof(p->read_file),
                          follows ? maria_column_value(result, row, "Master_Log_File") : "");
                p->read_offset =
                        strtoull(maria_column_value(result, row, "Read_Master_Log_Pos"), nullptr, 10);
                if (m->state.responsive && m->state.is_primary && m->lock_conn == nullptr && follows)
                        maria_accounts_handle_refusal(
                                d, (uint8_t)(p - m->peer),
                                (unsigned)maria_column_int(result, row, "Last_IO_Errno"),
                                maria_column_value(result, row, "Last_IO_Error"));
        } else {
                p->is_receiving = false;
        }
}
