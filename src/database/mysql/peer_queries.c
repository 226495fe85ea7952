/* What the MySQL engine asks the servers of other nodes, through the connections of mysql_family/replication/peer.c. The
 * primary asks its replicas what they have received. A replica asks the primary for its transactions, and whether it
 * may acknowledge commits. */
#include "database/mysql/mysqld.h"

#include "base/text.h"

#include <string.h>

/* A replica can apply a transaction while its commit is still waiting on the primary. The transaction then moves from
 * gtid_owned to gtid_executed, so the two are read in that order. */
static void build_primary_status_query(struct data_context *d, char question[static MARIA_PEER_QUERY_SIZE])
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        char request[160];

        text_format(
                question, MARIA_PEER_QUERY_SIZE,
                "select not @@global.read_only as leads, @@global.gtid_owned as owned, @@global.gtid_executed as executed,"
                " @@global.gtid_purged as purged, concat('set global collation_server = ', quote(@@global.collation_server),"
                " ', character_set_filesystem = ', quote(@@global.character_set_filesystem)) as charsets,"
                " is_used_lock('" MARIA_SYNC_USER_PREFIX "%s') is not null as lets_confirm, %s",
                d->settings.node[d->settings.self].name, mysqld_build_adoption_request(y, request));
        y->base.compared_log_end = y->base.log_end;
        mysqld_gtids_copy(&y->primary.compared, &y->executed);
        y->primary.compared_pid = y->base.state.responsive ? y->base.state.pid : 0;
}

void mysqld_build_peer_query(struct data_context *d, struct maria_peer *p, bool owner,
                             char question[static MARIA_PEER_QUERY_SIZE])
{
        const struct maria_engine *m = maria_get_engine(d);
        bool replicates = owner && p->is_primary && m->state.slave.io_connected;

        p->querying_events = replicates && data_now_ms() >= p->events_next;
        p->querying_settings = replicates && !p->querying_events && data_now_ms() >= p->settings_next;
        if (p->querying_events)
                text_copy(question, MARIA_PEER_QUERY_SIZE, MYSQLD_DISABLED_EVENTS_SQL);
        else if (p->querying_settings)
                text_copy(question, MARIA_PEER_QUERY_SIZE, maria_flavor.settings_sql);
        else if (owner)
                build_primary_status_query(d, question);
        else
                text_copy(question, MARIA_PEER_QUERY_SIZE, "show replica status");
}

static bool read_gtids(struct mysqld_gtids *s, MYSQL_RES *result, MYSQL_ROW row, const char *first,
                       const char *second)
{
        mysqld_gtids_clear(s);
        return mysqld_gtids_add_text(s, maria_column_value(result, row, first)) &&
               mysqld_gtids_add_text(s, maria_column_value(result, row, second));
}

/* The local set is older than the primary's, so any transaction that the primary lacks is a true difference. */
static void store_primary_status(struct data_context *d, uint8_t node, MYSQL_RES *result)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_peer *p = &y->base.peer[node];
        MYSQL_ROW row = mysql_fetch_row(result);

        p->is_primary = node == d->desired.owner && row != nullptr &&
                        maria_column_int(result, row, "leads") != 0 &&
                        read_gtids(&y->primary.executed, result, row, "owned", "executed") &&
                        read_gtids(&y->primary.purged, result, row, "purged", "purged");
        p->accepts_acks = p->is_primary && maria_column_int(result, row, "lets_confirm") != 0;
        if (!p->is_primary)
                return;
        if (y->primary.node != node)
                y->base.search = (struct maria_log_search){0};
        y->primary.node = node;
        text_copy(y->primary.charsets_sql, sizeof(y->primary.charsets_sql),
                  maria_column_value(result, row, "charsets"));
        y->primary.diverged_pid = mysqld_has_diverged(d) ? y->primary.compared_pid : 0;
}

static void store_replica_status(struct data_context *d, uint8_t node, MYSQL_RES *result)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_peer *p = &y->base.peer[node];
        MYSQL_ROW row = mysqld_find_default_channel(result);

        mysqld_gtids_clear(&y->replica[node]);
        p->is_receiving =
                row != nullptr &&
                read_gtids(&y->replica[node], result, row, "Retrieved_Gtid_Set", "Executed_Gtid_Set") &&
                strcmp(maria_column_value(result, row, "Replica_IO_Running"), "Yes") == 0 &&
                strcmp(maria_column_value(result, row, "Source_Host"),
                       d->settings.node[d->settings.self].address) == 0;
        p->received = mysqld_position_of(&y->replica[node]);
        p->behind_seconds =
                row == nullptr ? 0 : (uint32_t)maria_column_int(result, row, "Seconds_Behind_Source");
}

void mysqld_handle_peer_result(struct data_context *d, struct maria_peer *p, MYSQL_RES *result, bool owner)
{
        const struct maria_engine *m = maria_get_engine(d);
        uint8_t node = (uint8_t)(p - m->peer);

        if (p->querying_events) {
                MYSQL_ROW row = mysql_fetch_row(result);

                if (row != nullptr && row[0] != nullptr)
                        mysqld_events_save_disabled(d, row[0]);
                p->events_next = data_now_ms() + MARIA_EVENTS_POLL_MS;
        } else if (p->querying_settings) {
                if (m->state.slave.io_connected)
                        maria_compare_settings(d, node, result);
                p->settings_next = data_now_ms() + MARIA_SETTINGS_POLL_MS;
        } else if (owner) {
                store_primary_status(d, node, result);
        } else {
                store_replica_status(d, node, result);
        }
}
