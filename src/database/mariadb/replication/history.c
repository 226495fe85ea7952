/* Compares a replica's GTID history with the primary's.
 *
 * A primary can lack a GTID although it has the data (gtid_history_find_missing()). The file
 * MARIA_HISTORY_FILE therefore records the last successful comparison as "SERVER_ID GTIDS": the server_id of
 * the primary, which changes with each promotion, and the GTIDs that this primary has forgotten. */
#include "database/mariadb/replication/history.h"

#include "base/file.h"
#include "base/text.h"
#include "database/replace_data.h"

#include <stdlib.h>
#include <string.h>

#define RECORD_SIZE (256 * 1024)

void maria_history_observe(struct data_context *d, const char *history)
{
        struct maria_engine *m = maria_get_engine(d);

        free(m->history.local);
        m->history.local = strdup(history);
        if (d->desired.goal == DATA_GOAL_PRIMARY && m->history.as_replica_pid == m->state.pid)
                return;
        m->history.as_replica = m->state.binlog_pos;
        m->history.as_replica_pid = m->state.pid;
}

void maria_history_begin_comparison(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool comparable = m->state.responsive && m->state.managed && !m->state.is_primary &&
                          m->clone_reason[0] == '\0' && maria_data_belongs_to_group(&d->settings) &&
                          !maria_clone_needs_position(&d->settings);

        free(m->history.compared);
        m->history.compared = comparable && m->history.local != NULL ? strdup(m->history.local) : NULL;
}

static void reject_transaction(struct data_context *d, struct gtid g, bool is_local_write)
{
        struct maria_engine *m = maria_get_engine(d);
        char text[64];

        gtid_set_format(&(struct gtid_set){.count = 1, .entry = {g}}, text, sizeof(text));
        if (is_local_write)
                data_log_event(
                        d,
                        "a client wrote directly to this replica (transaction %s), and the primary does not have that "
                        "change; send writes to the group's virtual IP",
                        text);
        text_format(m->clone_reason, sizeof(m->clone_reason),
                    "this replica has transaction %s, which is not in the history of the primary", text);
        (void)data_replacement_invalidate(d);
}

void maria_history_compare(struct data_context *d)
{
        static char saved[RECORD_SIZE], record[RECORD_SIZE];
        struct maria_engine *m = maria_get_engine(d);
        const char *path = MARIA_PRIVATE_PATH(&d->settings, MARIA_HISTORY_FILE);
        char *forgotten;
        struct gtid missing;

        if (m->history.compared == NULL || !m->state.responsive)
                return;
        ssize_t n = file_read_text(path, saved, sizeof(saved));
        if (data_file_note_error(path, n))
                return;
        bool same_primary = strtoul(saved, &forgotten, 10) == m->primary.server_id && n > 0;
        const struct gtid_comparison comparison = {.replica = m->history.compared,
                                                   .primary = m->primary.history,
                                                   .replica_applied = &m->state.slave_pos,
                                                   .primary_applied = &m->primary.slave_pos,
                                                   .forgotten = forgotten,
                                                   .same_primary = same_primary};

        text_format(record, sizeof(record), "%u ", m->primary.server_id);
        size_t used = strlen(record);
        if (gtid_history_find_missing(&comparison, &missing, record + used, sizeof(record) - used)) {
                /* The end of the binary log does not show a difference that replication has continued past. */
                m->tables_differ |= !gtid_set_ends_with(&m->state.binlog_pos, missing);
                reject_transaction(d, missing,
                                   same_primary || !gtid_set_covers(&m->state.slave_pos, missing));
        } else if (strcmp(record, saved) != 0) {
                /* If this fails, the next comparison counts as the first one again. */
                (void)file_replace(path, record, strlen(record), 0600);
        }
}

/* Returns true if the transaction `g` of the local binary log came by replication. After a crash, `applied`
 * (gtid_slave_pos) can lack the last statement, which is then still in the relay log. */
static bool was_replicated(const struct maria_engine *m, const struct gtid_set *applied, struct gtid g)
{
        return gtid_set_covers(applied, g) || gtid_set_ends_with(&m->history.relayed, g);
}

/* Reads the positions again, because the SQL thread or a client may have advanced them since
 * maria_inspect(). */
static bool query_positions(struct maria_engine *m, struct gtid_set *ret_written,
                            struct gtid_set *ret_applied)
{
        auto_free_result MYSQL_RES *result =
                maria_query(m, "select @@global.gtid_binlog_pos, @@global.gtid_slave_pos");
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);
        bool good = row != NULL && row[0] != NULL && row[1] != NULL && gtid_set_parse(row[0], ret_written) &&
                    gtid_set_parse(row[1], ret_applied);

        if (row != NULL && !good)
                text_format(m->sql_error, sizeof(m->sql_error), "the server has more than %d GTID domains",
                            GTID_DOMAINS_MAX);
        return good;
}

/* A transaction that gtid_slave_pos covers passes for a replicated one, so the position must not be advanced
 * over a local write. A server without a replication source has not replicated since it was the primary. Its
 * transactions are accepted, and the next comparison requires the new primary to have all of them. */
enum data_step_result maria_history_advance_slave_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char text[GTID_TEXT_SIZE];
        struct gtid_set written, applied;

        if (!query_positions(m, &written, &applied))
                return DATA_STEP_FAILED;
        if (gtid_set_includes(&applied, &written))
                return DATA_STEP_DONE;
        for (uint8_t i = 0; m->state.slave.configured && i < written.count; i++)
                if (!was_replicated(m, &applied, written.entry[i]) &&
                    !(m->peer[d->desired.owner].is_primary &&
                      gtid_history_contains(m->primary.history, written.entry[i])))
                        return DATA_STEP_PENDING;
        int r = m->state.slave.configured ? 0 : maria_remove_private_file(&d->settings, MARIA_HISTORY_FILE);
        if (data_file_note_error(MARIA_PRIVATE_PATH(&d->settings, MARIA_HISTORY_FILE), r))
                return DATA_STEP_PENDING;
        gtid_set_merge(&applied, &written);
        return maria_execute(m, "set global gtid_slave_pos = '%s'",
                             gtid_set_format(&applied, text, sizeof(text)))
                       ? DATA_STEP_DONE
                       : DATA_STEP_FAILED;
}

enum data_step_result maria_history_verify_for_promotion(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct gtid_set written, applied;

        if (d->desired.begin != DATA_START_VERIFIED || !m->state.slave.configured)
                return DATA_STEP_DONE;
        if (!query_positions(m, &written, &applied))
                return data_fail_step(d, "cannot verify the GTID history before the promotion: %s",
                                      m->sql_error);
        for (uint8_t i = 0; i < m->history.as_replica.count; i++) {
                if (was_replicated(m, &applied, m->history.as_replica.entry[i]))
                        continue;
                reject_transaction(d, m->history.as_replica.entry[i], true);
                data_set_status(d, "cannot become the primary: %s", m->clone_reason);
                return DATA_STEP_PENDING;
        }
        return DATA_STEP_DONE;
}
