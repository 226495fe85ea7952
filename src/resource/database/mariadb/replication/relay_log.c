/* Handles the transactions that a MariaDB replica has received and acknowledged, but not yet applied.
 *
 * A server that replicates by GTID deletes its relay log when replication starts, and fetches the
 * transactions again. If the primary is gone, the relay log is their only copy. They are therefore applied
 * first, by their position in the relay log. If that is impossible, the replica stops being synchronous. */
#include "resource/database/mariadb/replication/binlog.h"
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <dirent.h>
#include <errmsg.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define FIRST_EVENT   4
#define HEADERS_MOST  1024 /* Maximum size of a relay log file without transactions. */
#define KEY_NOT_FOUND 1032
#define DUPLICATE_KEY 1062

/* State of the search for the first transaction that is complete and not yet applied. */
struct search {
        char file[256]; /* Relay log file of the transaction that is being examined. */
        uint64_t at;    /* Offset of that transaction; 0 if all transactions so far are applied. */
        bool one_event; /* The transaction is a single statement without a COMMIT. */
        bool found;
        bool interrupted;           /* The connection to the server failed, so the search must be repeated. */
        char unreadable[DATA_TEXT]; /* Why the relay log cannot be read; "" if it can. */
};

/* Returns true if the replica has applied the transaction `g`.
 *
 * Besides gtid_slave_pos, the replica's own binary log is checked, because after a crash it can be one
 * statement ahead. There, only an exact match of the GTID counts. Comparing sequence numbers would not do,
 * because a local write on the replica takes the sequence number of the primary's next transaction. */
static bool is_applied(const struct maria *m, struct gtid g)
{
        return gtid_set_reaches(&m->now.applied, &(struct gtid_set){.n = 1, .at = {g}}) ||
               gtid_set_ends_with(&m->now.written, g);
}

static bool are_applied(const struct maria *m, const struct gtid_set *set)
{
        for (uint8_t i = 0; i < set->n; i++)
                if (!is_applied(m, set->at[i]))
                        return false;
        return true;
}

bool maria_relay_is_applied(const struct maria *m)
{
        return !m->now.slave.received_unknown && are_applied(m, &m->now.slave.received);
}

/* Examines a GTID event, and records its position in `s` if the transaction that it begins is not applied
 * yet. The event's text is "BEGIN GTID 0-7-12", or lacks BEGIN for a standalone statement. */
static void examine_gtid_event(const struct maria *m, const char *file, MYSQL_ROW row, struct search *s)
{
        const char *at = strstr(row[5], "GTID ");
        char text[64];
        struct gtid_set one;

        text_copy(text, sizeof(text), at == NULL ? "" : at + strlen("GTID "));
        text[strspn(text, "0123456789-")] = '\0';
        if (gtid_set_read(text, &one) && one.n == 1 && is_applied(m, one.at[0]))
                return;
        text_copy(s->file, sizeof(s->file), file);
        s->at = strtoull(row[1], NULL, 10);
        s->one_event = strncmp(row[5], "BEGIN", 5) != 0;
}

static bool ends_transaction(MYSQL_ROW row, const struct search *s)
{
        if (strncmp(row[2], "Query", 5) == 0) /* Includes Query_compressed. */
                return s->one_event || strcmp(row[5], "COMMIT") == 0 || strcmp(row[5], "ROLLBACK") == 0;
        return strcmp(row[2], "Gtid") == 0 || strcmp(row[2], "Xid") == 0 || strcmp(row[2], "XA_prepare") == 0;
}

/* Searches one relay log file for a transaction that is complete but not applied. An incomplete transaction
 * at the end is ignored, because the replica has not acknowledged it.
 *
 * If the server was killed while it wrote an event, SHOW RELAYLOG EVENTS fails at that last event, which is
 * harmless. Any other error may hide transactions, so the log is then reported as unreadable. */
static void search_file(struct data *d, const char *file, uint64_t from, struct search *s)
{
        struct maria *m = maria_of(d);
        char path[2 * DATA_PATH], quoted[2 * DATA_PATH];
        uint64_t last = 0;

        maria_quote(file, '\'', quoted, sizeof(quoted));
        MYSQL_RES *result =
                maria_read(m, "show relaylog events in %s from %llu", quoted, (unsigned long long)from);
        for (MYSQL_ROW row; !s->found && result != NULL && (row = mysql_fetch_row(result)) != NULL;) {
                last = strtoull(row[1], NULL, 10);
                if (s->at == 0 && strcmp(row[2], "Gtid") == 0)
                        examine_gtid_event(m, file, row, s);
                else if (s->at != 0)
                        s->found = ends_transaction(row, s);
        }
        bool listed = maria_read_end(m, result);
        if (s->found)
                return;
        text_format(path, sizeof(path), "%s/%s", d->settings.data, file);
        if (!listed && m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR)
                s->interrupted = true;
        else if (!binlog_ends_at(path, (off_t)(last != 0 ? last : from), last != 0))
                text_format(s->unreadable, sizeof(s->unreadable), "%s: %s", path,
                            listed ? "this relay log file is missing or damaged" : m->sql_error);
}

static FILE *open_index(struct data *d, char path[static BINLOG_PATH], struct search *s)
{
        struct maria *m = maria_of(d);
        char name[DATA_PATH];

        if (!maria_ask_text(m, "select @@global.relay_log_index", name, sizeof(name))) {
                s->interrupted = true;
                return NULL;
        }
        text_format(path, BINLOG_PATH, "%s%s%s", name[0] == '/' ? "" : d->settings.data,
                    name[0] == '/' ? "" : "/", name);
        FILE *index = fopen(path, "re");
        if (index == NULL)
                text_format(s->unreadable, sizeof(s->unreadable), "%s: %s", path, strerror(errno));
        return index;
}

/* Searches the files in the relay log index, from the position at which the server stopped applying. */
static void search_index(struct data *d, struct search *s)
{
        const struct maria_slave *slave = &maria_of(d)->now.slave;
        char path[BINLOG_PATH], line[DATA_PATH - 2];
        FILE *index = open_index(d, path, s);
        bool reached = false;

        if (index == NULL)
                return;
        while (!s->found && !s->interrupted && s->unreadable[0] == '\0' &&
               fgets(line, sizeof(line), index) != NULL) {
                line[strcspn(line, "\r\n")] = '\0';
                const char *slash = strrchr(line, '/');
                const char *file = slash == NULL ? line : slash + 1;
                bool here = strcmp(file, slave->relay_file) == 0;
                reached = reached || here;
                if (reached)
                        search_file(d, file,
                                    here && slave->relay_at > FIRST_EVENT ? slave->relay_at : FIRST_EVENT, s);
        }
        if (!reached || ferror(index) != 0)
                text_format(s->unreadable, sizeof(s->unreadable),
                            "the relay log index %s does not list the current relay log file '%s'", path,
                            slave->relay_file);
        fclose(index);
}

/* Checks for unapplied relay log files on a server without a replication source. A server that has lost its
 * master.info file ignores its relay log. */
static void search_orphaned_files(struct data *d, struct search *s)
{
        char path[BINLOG_PATH];
        struct binlog_end end;
        struct stat st;
        DIR *dir = opendir(d->settings.data);

        if (dir == NULL) {
                text_format(s->unreadable, sizeof(s->unreadable), "%s: %s", d->settings.data,
                            strerror(errno));
                return;
        }
        for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
                if (!maria_is_relay_file(e->d_name))
                        continue;
                text_format(path, sizeof(path), "%s/%s", d->settings.data, e->d_name);
                if (binlog_read_end(path, &end) == 0 ? !are_applied(maria_of(d), &end.end)
                                                     : stat(path, &st) == -1 || st.st_size > HEADERS_MOST)
                        text_format(
                                s->unreadable, sizeof(s->unreadable),
                                "MariaDB has lost its replication settings (master.info), so it does not apply the relay log file %s",
                                path);
        }
        closedir(dir);
}

static struct search find_received(struct data *d)
{
        struct maria *m = maria_of(d);
        char applied[GTID_TEXT];
        struct search s = {0};

        /* Read the applied position again, because the SQL thread may still have been running during the
         * look. */
        if (!maria_ask_text(m, "select @@global.gtid_slave_pos", applied, sizeof(applied)))
                return (struct search){.interrupted = true};
        gtid_set_read(applied, &m->now.applied);
        if (m->now.slave.set)
                search_index(d, &s);
        else
                search_orphaned_files(d, &s);
        if (!s.found && !s.interrupted && s.unreadable[0] == '\0' && !maria_relay_is_applied(m))
                text_copy(s.unreadable, sizeof(s.unreadable),
                          "the relay log ends before the last transaction that was received");
        return s;
}

/* Finds the storage engine of the table in an error such as "Could not execute Update_rows_v1 event on table
 * shop.cart; Can't find record in 'cart', ...". */
static bool find_engine_of_failed_table(struct maria *m, char *engine, size_t size)
{
        const char *at = strstr(m->now.slave.sql_text, " event on table ");
        char name[DATA_TEXT], schema[2 * DATA_TEXT], table[2 * DATA_TEXT], question[5 * DATA_TEXT];

        if (at == NULL)
                return false;
        text_copy(name, sizeof(name), at + strlen(" event on table "));
        name[strcspn(name, ";")] = '\0';
        char *dot = strchr(name, '.');
        if (dot == NULL)
                return false;
        *dot = '\0';
        if (!maria_quote(name, '\'', schema, sizeof(schema)) ||
            !maria_quote(dot + 1, '\'', table, sizeof(table)))
                return false;
        text_format(
                question, sizeof(question),
                "select engine from information_schema.tables where table_schema = %s and table_name = %s",
                schema, table);
        return maria_ask_text(m, question, engine, size);
}

bool maria_relay_tolerate(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;
        char engine[32];

        if (m->idempotent || (s->sql_error != KEY_NOT_FOUND && s->sql_error != DUPLICATE_KEY) ||
            !find_engine_of_failed_table(m, engine, sizeof(engine)))
                return false;
        bool expected = strcasecmp(engine, "MEMORY") == 0 ||
                        (maria_tables_crashed(&d->settings) &&
                         (strcasecmp(engine, "MyISAM") == 0 || strcasecmp(engine, "Aria") == 0));
        m->idempotent = expected && maria_do(m, "set global slave_exec_mode = 'IDEMPOTENT'");
        m->idempotent_until = s->received;
        return m->idempotent;
}

void maria_relay_end_tolerance(struct maria *m)
{
        if (m->idempotent && are_applied(m, &m->idempotent_until) &&
            maria_do(m, "set global slave_exec_mode = 'STRICT'"))
                m->idempotent = false;
}

static bool loss_is_accepted(const struct data *d)
{
        return d->want.goal == DATA_LEAD && d->want.begin != DATA_KEPT;
}

/* Handles a relay log that cannot be applied, and that the next step will delete. Invalidates the data unless
 * the loss was accepted. */
static enum data_step give_up(struct data *d, const char *why)
{
        struct maria *m = maria_of(d);

        if (!m->relay_lost)
                data_event(
                        d,
                        "cannot apply the relay log, so this replica might lack acknowledged transactions: %s. %s",
                        why,
                        loss_is_accepted(d)
                                ? "haven continues, because an operator has accepted the loss"
                                : "haven will fetch the transactions from a primary again. Until then, promoting this replica requires --accept-loss");
        m->relay_lost = true;
        if (loss_is_accepted(d) || !data_memory_knows(&d->memory))
                return DATA_DONE;
        if (!maria_invalidate(d))
                return DATA_FAILED;
        return d->is.data == DATA_COPY_MARKED ? DATA_AGAIN : DATA_DONE;
}

/* The search for unapplied transactions is repeated until it finds none, because parallel workers may have
 * applied transactions out of order and left some out. A single thread applies the log, because starting
 * parallel workers at a relay log position crashes the server. Any replication delay is removed. */
enum data_step maria_execute_received(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *slave = &m->now.slave;

        if (slave->sql_runs && (slave->drained || slave->delay != 0))
                maria_do(m, "stop slave");
        if (slave->sql_runs)
                return DATA_AGAIN;
        struct search s = find_received(d);
        if (s.interrupted) {
                data_text(d, "cannot read the relay log: %s", m->sql_error);
                return DATA_FAILED;
        }
        if (s.unreadable[0] != '\0')
                return give_up(d, s.unreadable);
        m->relay_pending = s.found;
        if (!s.found)
                return DATA_DONE;
        bool failed = slave->sql_error != 0 && !maria_relay_tolerate(d);
        if (failed && loss_is_accepted(d))
                return give_up(d, slave->sql_text);
        /* A replica can leave the failing transaction unapplied, because the primary will send it again.
         * maria_relay_may_discard() prevents a promotion until then. */
        if (failed && d->want.goal != DATA_LEAD)
                return DATA_DONE;
        if (!maria_do(m, "set global slave_parallel_threads = 0") ||
            !maria_do(
                    m,
                    "change master to master_use_gtid = no, master_delay = 0, relay_log_file = '%s', relay_log_pos = %llu",
                    s.file, (unsigned long long)s.at) ||
            !maria_do(m, "start slave sql_thread")) {
                if (m->sql_code == MARIA_NO_MASTER_INFO || m->sql_code == MARIA_RELAY_LOG_INIT)
                        return give_up(d, m->sql_error);
                data_text(d, "cannot apply the relay log: %s", m->sql_error);
                return DATA_FAILED;
        }
        /* Some errors are temporary, so the thread was restarted even after an error. */
        if (failed)
                data_text(d, "cannot apply the relay log: %s", slave->sql_text);
        else
                data_text(d, "applying the relay log");
        return failed ? DATA_FAILED : DATA_AGAIN;
}

bool maria_relay_may_discard(struct data *d)
{
        const struct maria *m = maria_of(d);

        if (d->is.data != DATA_COPY_MARKED || (!m->relay_pending && maria_relay_is_applied(m)))
                return true;
        /* A replica that used its follow account has acknowledged nothing, so its relay log can be discarded
         * safely. */
        if (!m->relay_pending && strncmp(m->now.slave.user, MARIA_CONFIRM, strlen(MARIA_CONFIRM)) != 0)
                return true;
        data_event(
                d,
                "discarding a relay log that is not fully applied. haven will fetch its transactions from the primary again; until then, this replica cannot be promoted");
        return maria_invalidate(d);
}
