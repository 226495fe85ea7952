/* Compares a replica's GTID history with the primary's.
 *
 * A primary can lack a GTID although it has the data (gtid_history_find_missing()). The file
 * MARIA_HISTORY_FILE therefore records the last successful comparison as "SERVER_ID GTIDS": the server_id of
 * the primary, which changes with each promotion, and the GTIDs that this primary has forgotten. */
#include "database/mariadb/replication/history.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "database/disk_space.h"
#include "database/mariadb/replication/local_gtids.h"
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
        free(m->history.as_replica_history);
        m->history.as_replica_history = strdup(history);
        m->history.as_replica_pid = m->state.pid;
}

/* A replayed log keeps the server_id of the primary, whose next transaction then hides it in the GTID history. However,
 * every output of mariadb-binlog has a BINLOG statement, and replication executes none. */
void maria_history_detect_replay(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!m->state.slave.configured || d->desired.goal == DATA_GOAL_PRIMARY) {
                m->history.counted_pid = 0;
                return;
        }
        auto_free_result MYSQL_RES *result = maria_query(m, "show global status like 'Com_binlog'");
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);
        if (row == nullptr)
                return;
        uint64_t count = strtoull(row[1], nullptr, 10);
        if (m->history.counted_pid == m->state.pid && count > m->history.binlog_statements) {
                if (m->clone_reason[0] == '\0')
                        data_log_event(
                                d,
                                "a client has replayed a binary log on this replica, and the primary does not have "
                                "those changes; replay logs on the primary or on a temporary server");
                text_copy(m->clone_reason, sizeof(m->clone_reason),
                          "a binary log was replayed on this replica");
                m->tables_differ = true;
                if (!data_replacement_invalidate(d))
                        return;
        }
        m->history.counted_pid = m->state.pid;
        m->history.binlog_statements = count;
}

void maria_history_begin_comparison(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool comparable = m->state.responsive && m->state.managed && !m->state.is_primary &&
                          m->clone_reason[0] == '\0' && maria_data_belongs_to_group(&d->settings) &&
                          !maria_clone_needs_position(&d->settings);

        free(m->history.compared);
        m->history.compared = comparable && m->history.local != nullptr ? strdup(m->history.local) : nullptr;
        m->compared_log_end = m->log_end;
        m->history.compared_at = data_now_ms();
}

bool maria_history_refresh(struct maria_engine *m)
{
        auto_free_result MYSQL_RES *result = maria_query(
                m, "select @@global.gtid_slave_pos, @@global.gtid_binlog_pos, @@global.gtid_binlog_state");
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);
        char *history = row != nullptr && row[0] != nullptr && row[1] != nullptr && row[2] != nullptr
                                ? strdup(row[2])
                                : nullptr;

        if (history == nullptr)
                return false;
        free(m->history.local);
        m->history.local = history;
        if (gtid_set_parse(row[0], &m->state.slave_pos) && gtid_set_parse(row[1], &m->state.binlog_pos))
                return true;
        text_format(m->sql_error, sizeof(m->sql_error), "the server has more than %d GTID domains",
                    GTID_DOMAINS_MAX);
        return false;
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

/* Returns true and sets `ret_missing` if the primary lacks a transaction that is not known as a maintenance statement.
 * Otherwise appends the forgotten GTIDs to `record`. */
static bool find_missing(const struct maria_engine *m, const char *forgotten, bool same_primary,
                         char record[static RECORD_SIZE], struct gtid *ret_missing)
{
        auto_free char *history = maria_local_gtids_strip_history(m->history.compared);
        const struct gtid_comparison comparison = {.replica = history,
                                                   .primary = m->primary.history,
                                                   .replica_applied = &m->state.slave_pos,
                                                   .primary_applied = &m->primary.slave_pos,
                                                   .forgotten = forgotten,
                                                   .same_primary = same_primary};
        size_t used = text_format(record, RECORD_SIZE, "%u ", m->primary.server_id);

        return maria_local_gtids_find_own(history, m->primary.history, ret_missing) ||
               gtid_history_find_missing(&comparison, ret_missing, record + used, RECORD_SIZE - used);
}

void maria_history_compare(struct data_context *d)
{
        static char saved[RECORD_SIZE], record[RECORD_SIZE];
        struct maria_engine *m = maria_get_engine(d);
        const char *path = MARIA_PRIVATE_PATH(&d->settings, MARIA_HISTORY_FILE);
        char *forgotten;
        struct gtid missing;

        if (m->history.compared == nullptr || !m->state.responsive)
                return;
        ssize_t n = file_read_text(path, saved, sizeof(saved));
        if (data_file_note_error(path, n))
                return;
        bool same_primary = strtoul(saved, &forgotten, 10) == m->primary.server_id && n > 0;

        while (find_missing(m, forgotten, same_primary, record, &missing)) {
                enum data_step_result step = maria_local_gtids_examine(d, missing);

                if (step == DATA_STEP_DONE)
                        continue;
                if (step == DATA_STEP_PENDING)
                        return;
                bool is_local_write = same_primary || !gtid_set_covers(&m->state.slave_pos, missing);
                /* The end of the binary log does not show a difference that replication continues past. */
                m->tables_differ |= !gtid_set_ends_with(&m->state.binlog_pos, missing) ||
                                    (is_local_write && m->state.slave.configured);
                reject_transaction(d, missing, is_local_write);
                return;
        }
        maria_local_gtids_set_checkpoint(m);
        m->history.matched_at = m->history.compared_at;
        /* If this fails, the next comparison counts as the first one again. */
        if (strcmp(record, saved) != 0)
                (void)file_replace(path, record, strlen(record), 0600);
}

/* Returns true if the transaction `g` of the local binary log came by replication. After a crash,
 * gtid_slave_pos can lack the last statement, which is then still in the relay log. */
static bool was_replicated(const struct maria_engine *m, struct gtid g)
{
        return gtid_set_covers(&m->state.slave_pos, g) || gtid_set_ends_with(&m->history.relayed, g);
}

/* Setting gtid_slave_pos truncates an InnoDB table. If that fails for lack of space, the redo log names a
 * tablespace that does not exist, and the server cannot recover from a crash until its next checkpoint. */
static bool has_room_for_slave_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!data_disk_is_full(d->settings.data))
                return true;
        text_copy(m->sql_error, sizeof(m->sql_error),
                  "the disk is full; free space on the file system of the data directory");
        return false;
}

static bool set_slave_position(struct maria_engine *m, const struct gtid_set *position)
{
        char text[GTID_TEXT_SIZE];

        return maria_execute(m, "set global gtid_slave_pos = '%s'",
                             gtid_set_format(position, text, sizeof(text)));
}

/* A transaction that gtid_slave_pos covers passes for a replicated one, so the position must not be advanced
 * over a local write. A server without a replication source has not replicated since it was the primary. Its
 * transactions are accepted, and the next comparison requires the new primary to have all of them. */
enum data_step_result maria_history_advance_slave_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!maria_history_refresh(m))
                return DATA_STEP_FAILED;
        struct gtid_set written = m->state.binlog_pos, applied = m->state.slave_pos;
        if (m->state.slave.configured)
                maria_local_gtids_strip_position(&written, m->history.local, nullptr);
        if (gtid_set_includes(&applied, &written))
                return DATA_STEP_DONE;
        for (uint8_t i = 0; m->state.slave.configured && i < written.count; i++)
                if (!was_replicated(m, written.entry[i]) &&
                    !(m->peer[d->desired.owner].is_primary &&
                      gtid_history_contains(m->primary.history, written.entry[i])))
                        return DATA_STEP_PENDING;
        if (!has_room_for_slave_position(d))
                return DATA_STEP_FAILED;
        int r = m->state.slave.configured ? 0 : maria_remove_private_file(&d->settings, MARIA_HISTORY_FILE);
        if (data_file_note_error(MARIA_PRIVATE_PATH(&d->settings, MARIA_HISTORY_FILE), r))
                return DATA_STEP_PENDING;
        gtid_set_merge(&applied, &written);
        return set_slave_position(m, &applied) ? DATA_STEP_DONE : DATA_STEP_FAILED;
}

bool maria_history_rewind_slave_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct gtid_set position = m->state.slave_pos;

        if (m->history.matched_at <= m->change_master_at || !has_room_for_slave_position(d))
                return true;
        /* The next step finds replication stopped, and configures it again. */
        return maria_local_gtids_strip_position(&position, m->history.local, m->primary.history) &&
               maria_execute(m, "stop slave") && set_slave_position(m, &position);
}

/* Returns true and sets `ret_local` if a client has written a transaction that is not known as a maintenance statement.
 * `position` and `history` describe the binary log. */
static bool find_local_write(const struct maria_engine *m, struct gtid_set position, const char *history,
                             struct gtid *ret_local)
{
        auto_free char *stripped = maria_local_gtids_strip_history(history);

        maria_local_gtids_strip_position(&position, history, nullptr);
        for (uint8_t i = 0; i < position.count; i++) {
                *ret_local = position.entry[i];
                if (!was_replicated(m, *ret_local))
                        return true;
        }
        return maria_local_gtids_find_own(stripped, m->primary.history, ret_local);
}

/* Returns DATA_STEP_FAILED and sets `ret_local` if a client may have changed the data. */
static enum data_step_result examine_local_writes(struct data_context *d, const struct gtid_set *position,
                                                  const char *history, struct gtid *ret_local)
{
        enum data_step_result step = DATA_STEP_DONE;

        while (step == DATA_STEP_DONE && find_local_write(maria_get_engine(d), *position, history, ret_local))
                step = maria_local_gtids_examine(d, *ret_local);
        return step;
}

enum data_step_result maria_history_permit_overtaking(struct data_context *d, struct gtid next)
{
        const struct maria_engine *m = maria_get_engine(d);
        struct gtid local;

        if (gtid_set_get(&m->state.binlog_pos, next.domain).sequence < next.sequence ||
            gtid_history_contains(m->history.local, next))
                return DATA_STEP_FAILED;
        return examine_local_writes(d, &m->state.binlog_pos, m->history.local, &local);
}

enum data_step_result maria_history_verify_for_promotion(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct gtid local;

        if (d->desired.begin != DATA_START_VERIFIED || !m->state.slave.configured)
                return DATA_STEP_DONE;
        if (m->history.as_replica_history == nullptr || !maria_history_refresh(m))
                return data_fail_step(d, "cannot verify the GTID history before the promotion: %s",
                                      m->sql_error);
        enum data_step_result step =
                examine_local_writes(d, &m->history.as_replica, m->history.as_replica_history, &local);
        if (step != DATA_STEP_FAILED)
                return step;
        m->tables_differ = true;
        reject_transaction(d, local, true);
        data_set_status(d, "cannot become the primary: %s", m->clone_reason);
        return DATA_STEP_PENDING;
}
