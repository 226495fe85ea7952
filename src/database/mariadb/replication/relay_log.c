/* Handles the transactions that a MariaDB replica has received and acknowledged, but not yet applied.
 *
 * A server that replicates by GTID deletes its relay log when replication starts, and fetches the
 * transactions again. If the primary is gone, the relay log is their only copy. They are therefore applied
 * first, by their position in the relay log. If that is impossible, the replica stops being synchronous. */
#include "database/mariadb/replication/history.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/replication/binlog.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/keep_data.h"
#include "database/replace_data.h"

#include <dirent.h>
#include <errmsg.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define FIRST_EVENT_OFFSET 4
#define EMPTY_LOG_SIZE_MAX 1024 /* Maximum size of a relay log file without transactions. */

/* State of the search through the relay log for the first transaction that is complete and not yet
 * applied. */
struct relay_search {
        const char *ignored; /* A history whose transactions count as applied, or NULL. */
        char file[256];      /* Relay log file of the transaction that is being examined. */
        /* Offset in `file` of the transaction that is being examined; 0 if all transactions so far are
         * applied. */
        uint64_t offset;
        struct gtid gtid;
        bool single_statement; /* The transaction is a single statement without a COMMIT. */
        bool found;
        bool interrupted; /* The connection to the server failed, so the search must be repeated. */
        char read_error[DATA_TEXT_SIZE]; /* Why the relay log cannot be read; "" if it can. */
};

/* Returns true if the replica has applied the transaction `g`.
 *
 * Besides gtid_slave_pos, the replica's own binary log is checked, because after a crash it can be one
 * statement ahead. There, only an exact match of the GTID counts. Comparing sequence numbers would not do,
 * because a local write on the replica takes the sequence number of the primary's next transaction. The
 * primary's log can have such a pair too (local_gtids.h), so numbers count only within one server ID. */
static bool is_gtid_applied(const struct maria_engine *m, struct gtid g)
{
        struct gtid last = gtid_set_get(&m->state.slave_pos, g.domain);

        return (last.sequence >= g.sequence &&
                (last.server == g.server || gtid_history_contains(m->history.local, g))) ||
               gtid_set_ends_with(&m->state.binlog_pos, g);
}

static bool is_gtid_set_applied(const struct maria_engine *m, const struct gtid_set *set)
{
        for (uint8_t i = 0; i < set->count; i++)
                if (!is_gtid_applied(m, set->entry[i]))
                        return false;
        return true;
}

bool maria_relay_is_applied(const struct maria_engine *m)
{
        return !m->state.slave.received_unknown && is_gtid_set_applied(m, &m->state.slave.received);
}

/* Examines a GTID event, and records its position in `s` if the transaction that it begins is not applied
 * yet. The event's text is "BEGIN GTID 0-7-12", or lacks BEGIN for a standalone statement. */
static void examine_gtid_event(struct maria_engine *m, const char *file, MYSQL_ROW row,
                               struct relay_search *s)
{
        const char *at = strstr(row[5], "GTID ");
        char text[64];
        struct gtid_set one;

        text_copy(text, sizeof(text), at == nullptr ? "" : at + strlen("GTID "));
        text[strspn(text, "0123456789-")] = '\0';
        if (gtid_set_parse(text, &one) && one.count == 1 &&
            (is_gtid_applied(m, one.entry[0]) ||
             (s->ignored != nullptr && gtid_history_contains(s->ignored, one.entry[0])))) {
                if (gtid_set_ends_with(&m->state.binlog_pos, one.entry[0]))
                        gtid_set_add(&m->history.relayed, one.entry[0]);
                return;
        }
        text_copy(s->file, sizeof(s->file), file);
        s->offset = strtoull(row[1], nullptr, 10);
        s->gtid = one.entry[0];
        s->single_statement = strncmp(row[5], "BEGIN", 5) != 0;
}

static bool ends_transaction(MYSQL_ROW row, const struct relay_search *s)
{
        if (strncmp(row[2], "Query", 5) == 0) /* Includes Query_compressed. */
                return s->single_statement || strcmp(row[5], "COMMIT") == 0 ||
                       strcmp(row[5], "ROLLBACK") == 0;
        return strcmp(row[2], "Gtid") == 0 || strcmp(row[2], "Xid") == 0 || strcmp(row[2], "XA_prepare") == 0;
}

/* An I/O error in errno does not show that the log is lost, so the search is repeated, unless an operator has accepted a loss. */
static bool is_search_interrupted(const struct data_context *d, const char *path, struct relay_search *s)
{
        s->interrupted |= d->desired.begin == DATA_START_VERIFIED && data_file_note_error(path, -errno);
        return s->interrupted;
}

/* Searches one relay log file for a transaction that is complete but not applied. An incomplete transaction
 * at the end is ignored, because the replica has not acknowledged it.
 *
 * If the server was killed while it wrote an event, SHOW RELAYLOG EVENTS fails at that last event, which is
 * harmless. Any other error may hide transactions, so the log is then reported as unreadable. */
static void search_relay_file(struct data_context *d, const char *file, uint64_t from, struct relay_search *s)
{
        struct maria_engine *m = maria_get_engine(d);
        char path[2 * DATA_PATH_SIZE], quoted[2 * DATA_PATH_SIZE];
        uint64_t last = 0;

        maria_quote(file, '\'', quoted, sizeof(quoted));
        MYSQL_RES *result = maria_query_unbuffered(m, "show relaylog events in %s from %llu", quoted,
                                                   (unsigned long long)from);
        for (MYSQL_ROW row; !s->found && result != nullptr && (row = mysql_fetch_row(result)) != nullptr;) {
                last = strtoull(row[1], nullptr, 10);
                if (s->offset == 0 && strcmp(row[2], "Gtid") == 0)
                        examine_gtid_event(m, file, row, s);
                else if (s->offset != 0)
                        s->found = ends_transaction(row, s);
        }
        bool listed = maria_finish_unbuffered(m, result);
        if (s->found)
                return;
        text_format(path, sizeof(path), "%s/%s", d->settings.data, file);
        errno = 0;
        if (!listed && m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR)
                s->interrupted = true;
        else if (!binlog_ends_at(path, (off_t)(last != 0 ? last : from), last != 0) &&
                 !is_search_interrupted(d, path, s))
                text_format(s->read_error, sizeof(s->read_error), "%s: %s", path,
                            listed ? "this relay log file is missing or damaged" : m->sql_error);
}

static FILE *open_relay_index(struct data_context *d, char path[static BINLOG_PATH_SIZE],
                              struct relay_search *s)
{
        struct maria_engine *m = maria_get_engine(d);
        char name[DATA_PATH_SIZE];

        if (!maria_query_string(m, name, sizeof(name), "select @@global.relay_log_index")) {
                s->interrupted = true;
                return nullptr;
        }
        text_format(path, BINLOG_PATH_SIZE, "%s%s%s", name[0] == '/' ? "" : d->settings.data,
                    name[0] == '/' ? "" : "/", name);
        FILE *index = fopen(path, "re");
        if (index == nullptr && !is_search_interrupted(d, path, s))
                text_format(s->read_error, sizeof(s->read_error), "%s: %s", path, strerror(errno));
        return index;
}

/* Searches the files in the relay log index, from the position at which the server stopped applying. */
static void search_indexed_relay_files(struct data_context *d, struct relay_search *s)
{
        const struct maria_slave_status *slave = &maria_get_engine(d)->state.slave;
        char path[BINLOG_PATH_SIZE], line[DATA_PATH_SIZE - 2];
        FILE *index = open_relay_index(d, path, s);
        bool reached = false;

        if (index == nullptr)
                return;
        while (!s->found && !s->interrupted && s->read_error[0] == '\0' &&
               fgets(line, sizeof(line), index) != nullptr) {
                line[strcspn(line, "\r\n")] = '\0';
                const char *slash = strrchr(line, '/');
                const char *file = slash == nullptr ? line : slash + 1;
                bool here = strcmp(file, slave->relay_file) == 0;
                reached = reached || here;
                if (reached)
                        search_relay_file(d, file,
                                          here && slave->relay_offset > FIRST_EVENT_OFFSET
                                                  ? slave->relay_offset
                                                  : FIRST_EVENT_OFFSET,
                                          s);
        }
        if (ferror(index) != 0 ? !is_search_interrupted(d, path, s) : !reached)
                text_format(s->read_error, sizeof(s->read_error),
                            "the relay log index %s does not list the current relay log file '%s'", path,
                            slave->relay_file);
        fclose(index);
}

/* Checks for unapplied relay log files on a server without a replication source. A server that has lost its
 * master.info file ignores its relay log. */
static void search_orphaned_relay_files(struct data_context *d, struct relay_search *s)
{
        char path[BINLOG_PATH_SIZE];
        struct binlog_end_state end;
        struct stat st;
        auto_closedir DIR *dir = opendir(d->settings.data);

        if (dir == nullptr) {
                if (!is_search_interrupted(d, d->settings.data, s))
                        text_format(s->read_error, sizeof(s->read_error), "%s: %s", d->settings.data,
                                    strerror(errno));
                return;
        }
        for (const struct dirent *e; (e = directory_next(dir));) {
                if (!maria_is_relay_file(e->d_name))
                        continue;
                text_format(path, sizeof(path), "%s/%s", d->settings.data, e->d_name);
                if (binlog_read_end_state(path, &end) == 0
                            ? !is_gtid_set_applied(maria_get_engine(d), &end.position)
                            : stat(path, &st) == -1 || st.st_size > EMPTY_LOG_SIZE_MAX)
                        text_format(
                                s->read_error, sizeof(s->read_error),
                                "MariaDB has lost its replication settings (master.info), so it does not apply the relay log file %s",
                                path);
        }
}

static struct relay_search find_unapplied_transaction(struct data_context *d, const char *ignored)
{
        struct maria_engine *m = maria_get_engine(d);
        struct relay_search s = {.ignored = ignored};

        if (!maria_history_refresh(m))
                return (struct relay_search){.interrupted = true};
        if (m->state.slave.configured)
                search_indexed_relay_files(d, &s);
        else
                search_orphaned_relay_files(d, &s);
        if (!s.found && !s.interrupted && s.read_error[0] == '\0' && !maria_relay_is_applied(m))
                text_copy(s.read_error, sizeof(s.read_error),
                          "the relay log ends before the last transaction that was received");
        return s;
}

/* Finds the storage engine of the table in an error such as "Could not execute Update_rows_v1 event on table
 * shop.cart; Can't find record in 'cart', ...". */
static bool find_engine_of_failed_table(struct maria_engine *m, char *engine, size_t size)
{
        const char *at = strstr(m->state.slave.sql_error_text, " event on table ");
        char name[DATA_TEXT_SIZE], schema[2 * DATA_TEXT_SIZE], table[2 * DATA_TEXT_SIZE];

        if (at == nullptr)
                return false;
        text_copy(name, sizeof(name), at + strlen(" event on table "));
        name[strcspn(name, ";")] = '\0';
        char *dot = strchr(name, '.');
        if (dot == nullptr)
                return false;
        *dot = '\0';
        if (!maria_quote(name, '\'', schema, sizeof(schema)) ||
            !maria_quote(dot + 1, '\'', table, sizeof(table)))
                return false;
        return maria_query_string(
                m, engine, size,
                "select engine from information_schema.tables where table_schema = %s and table_name = %s",
                schema, table);
}

bool maria_try_idempotent_mode(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;
        char engine[32];

        if (m->idempotent || (s->sql_error != ER_KEY_NOT_FOUND && s->sql_error != ER_DUP_ENTRY) ||
            !find_engine_of_failed_table(m, engine, sizeof(engine)))
                return false;
        bool expected = strcasecmp(engine, "MEMORY") == 0 ||
                        (maria_has_crashed_tables(&d->settings) && data_file_error() == nullptr &&
                         (strcasecmp(engine, "MyISAM") == 0 || strcasecmp(engine, "Aria") == 0));
        m->idempotent = expected && maria_execute(m, "set global slave_exec_mode = 'IDEMPOTENT'");
        m->idempotent_until = s->received;
        return m->idempotent;
}

void maria_end_idempotent_mode(struct maria_engine *m)
{
        if (m->idempotent && is_gtid_set_applied(m, &m->idempotent_until) &&
            maria_execute(m, "set global slave_exec_mode = 'STRICT'"))
                m->idempotent = false;
}

static bool is_data_loss_accepted(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_PRIMARY && d->desired.begin != DATA_START_VERIFIED;
}

/* Gives up on a relay log that cannot be applied; the next step deletes it. Acknowledged transactions may
 * then be missing, so the data is marked as invalid unless an operator has accepted the loss
 * (--accept-loss). */
static enum data_step_result abandon_relay_log(struct data_context *d, const char *why)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!m->relay_lost)
                data_log_event(
                        d,
                        "cannot apply the relay log, so this replica might lack acknowledged transactions: %s. %s",
                        why,
                        is_data_loss_accepted(d)
                                ? "haven continues, because an operator has accepted the loss"
                                : "haven will fetch the transactions from a primary again. Until then, promoting this replica requires --accept-loss");
        m->relay_lost = true;
        if (is_data_loss_accepted(d) || !data_state_node_ever_had_data(&d->persistent))
                return DATA_STEP_DONE;
        if (!data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        return d->observed.data == DATA_REPLICA_VERIFIED ? DATA_STEP_PENDING : DATA_STEP_DONE;
}

static bool position_applier(struct maria_engine *m, const struct relay_search *s, bool strict)
{
        return maria_execute(m, "set global slave_parallel_threads = 0, global gtid_strict_mode = %d",
                             strict) &&
               maria_execute(
                       m,
                       "change master to master_use_gtid = no, master_delay = 0, relay_log_file = '%s', relay_log_pos = %llu",
                       s->file, (unsigned long long)s->offset);
}

static bool start_applier_until(struct maria_engine *m, const char *file, unsigned long long offset)
{
        return maria_execute(m, "start slave sql_thread until relay_log_file = '%s', relay_log_pos = %llu",
                             file, offset);
}

/* Strict mode stops the SQL thread at a transaction that has been applied already. It is therefore off only for a
 * single transaction that `overtakes` another. */
static bool start_applying(struct maria_engine *m, const struct relay_search *s, bool overtakes)
{
        return position_applier(m, s, !overtakes) &&
               (overtakes ? start_applier_until(m, s->file, s->offset + 1)
                          : maria_execute(m, "start slave sql_thread"));
}

bool maria_apply_until(struct data_context *d, const char *file, uint64_t offset)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->state.slave.io_running && !maria_stop_io_thread(m))
                return false;
        struct relay_search s = find_unapplied_transaction(d, nullptr);
        if (!s.found && !s.interrupted)
                text_copy(m->sql_error, sizeof(m->sql_error),
                          s.read_error[0] ? s.read_error : "no transaction is left");
        return s.found && position_applier(m, &s, false) && start_applier_until(m, file, offset);
}

/* The search for unapplied transactions is repeated until it finds none, because parallel workers may have
 * applied transactions out of order and left some out. A single thread applies the log, because starting
 * parallel workers at a relay log position crashes the server. Any replication delay is removed. */
enum data_step_result maria_apply_relay_log(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *slave = &m->state.slave;

        if (slave->sql_running && (slave->drained || slave->delay != 0))
                maria_execute(m, "stop slave");
        if (slave->sql_running)
                return DATA_STEP_PENDING;
        struct relay_search s = find_unapplied_transaction(d, nullptr);
        if (s.interrupted)
                return data_fail_step(d, "cannot read the relay log: %s", m->sql_error);
        if (s.read_error[0] != '\0')
                return abandon_relay_log(d, s.read_error);
        m->relay_pending = s.found;
        if (!s.found)
                return DATA_STEP_DONE;
        bool failed = slave->sql_error != 0 && !maria_try_idempotent_mode(d);
        if (failed && is_data_loss_accepted(d))
                return abandon_relay_log(d, slave->sql_error_text);
        /* A replica can leave the failing transaction unapplied, because the primary will send it again.
         * maria_relay_prepare_discard() prevents a promotion until then. */
        if (failed && d->desired.goal != DATA_GOAL_PRIMARY)
                return DATA_STEP_DONE;
        enum data_step_result overtaking = maria_history_permit_overtaking(d, s.gtid);
        if (overtaking == DATA_STEP_PENDING)
                return overtaking;
        if (!start_applying(m, &s, overtaking == DATA_STEP_DONE)) {
                if (m->sql_code == ER_MASTER_INFO || m->sql_code == ER_RELAY_LOG_INIT)
                        return abandon_relay_log(d, m->sql_error);
                return data_fail_step(d, "cannot apply the relay log: %s", m->sql_error);
        }
        /* The SQL thread was restarted above even if it had failed, because some errors are temporary. Report
         * the error anyway. */
        if (failed)
                return data_fail_step(d, "cannot apply the relay log: %s", slave->sql_error_text);
        data_set_status(d, "applying the relay log");
        return DATA_STEP_PENDING;
}

/* Returns true if the last received transactions prove that `history` has the whole relay log. A server that
 * has just started does not know these transactions. */
static bool is_received_in_history(const struct maria_slave_status *slave, const char *history)
{
        for (uint8_t i = 0; i < slave->received.count; i++)
                if (!gtid_history_contains(history, slave->received.entry[i]))
                        return false;
        return slave->received.count > 0;
}

/* A relay log is useless without the tables to which it applies, so a full copy sets both aside. */
enum data_step_result maria_relay_keep_if_unique(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *slave = &m->state.slave;
        const char *history = m->peer[d->desired.owner].is_primary ? m->primary.history : nullptr;

        if (!data_must_be_kept(d) || (!slave->configured && !m->relay_lost))
                return DATA_STEP_DONE;
        if (slave->io_running || slave->sql_running) {
                if ((!slave->io_running || maria_stop_io_thread(m)) && maria_execute(m, "stop slave"))
                        return DATA_STEP_PENDING;
                return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
        }
        if (history != nullptr && is_received_in_history(slave, history))
                return DATA_STEP_DONE;
        struct relay_search s = find_unapplied_transaction(d, history);
        if (s.interrupted)
                return data_fail_step(d, "cannot read the relay log: %s", m->sql_error);
        if (!s.found && s.read_error[0] == '\0')
                return DATA_STEP_DONE;
        if (history == nullptr)
                return maria_wait_for_promotion(d);
        if (data_keep_is_undecided(d))
                return DATA_STEP_PENDING;
        return maria_clone_from_primary(
                d, DATA_KEEP_REASON
                ", and this node's relay log might have transactions that the primary lacks");
}

bool maria_relay_prepare_discard(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (d->observed.data != DATA_REPLICA_VERIFIED || (!m->relay_pending && maria_relay_is_applied(m)))
                return true;
        /* A replica that was connected with its asynchronous account (haven:follow:NODE) has acknowledged
         * nothing, so its relay log can be discarded safely. */
        if (!m->relay_pending && !text_starts_with(m->state.slave.user, MARIA_SYNC_USER_PREFIX))
                return true;
        data_log_event(
                d,
                "discarding a relay log that is not fully applied. haven will fetch its transactions from the primary again; until then, this replica cannot be promoted");
        return data_replacement_invalidate(d);
}
