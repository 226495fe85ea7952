/* Prepares each new MariaDB server process before it replicates or accepts writes: creates the accounts, sets
 * the position of a new copy, and applies the relay log. Afterwards, keeps restoring the variables that
 * replication depends on. */
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <string.h>

/* Sets the GTID position of a new copy. A copy includes no binary log, but an old one may remain in another
 * directory, so the binary log is reset. */
static bool take_position(struct data *d)
{
        struct maria *m = maria_of(d);
        struct gtid_set position;
        char text[GTID_TEXT];

        if (!maria_clone_is_fresh(&d->settings))
                return true;
        if (!maria_clone_position(&d->settings, &position)) {
                text_copy(m->sql_error, sizeof(m->sql_error),
                          "cannot read the GTID position of the copied data from xtrabackup_binlog_info");
                return false;
        }
        if (position.n == 0) { /* The primary had not logged any transaction yet. */
                maria_clone_settled(&d->settings);
                return true;
        }
        if (!maria_do(m, "stop slave") || !maria_do(m, "reset slave all") || !maria_do(m, "reset master") ||
            !maria_do(m, "set global gtid_slave_pos = '%s'", gtid_set_write(&position, text, sizeof(text))) ||
            /* Allow a future replica of this server to start at the end of the copy. */
            !maria_do(m, "set global gtid_binlog_state = '%s'", text))
                return false;
        maria_clone_settled(&d->settings);
        return true;
}

bool maria_leave_nothing_out(struct maria *m)
{
        return maria_do(m, "set global replicate_do_db = '', global replicate_ignore_db = '',"
                           " global replicate_do_table = '', global replicate_ignore_table = '',"
                           " global replicate_wild_do_table = '', global replicate_wild_ignore_table = ''");
}

/* Opens each MEMORY table in haven's own session, which does not write to the binary log. The first session
 * that uses such a table after a start normally writes a TRUNCATE to the binary log. On a replica, that
 * TRUNCATE would take the sequence number of the primary's next transaction. */
static void open_memory_tables(struct maria *m)
{
        char schema[2 * NAME_LEN], table[2 * NAME_LEN];
        MYSQL_RES *result = maria_ask(
                m, "select table_schema, table_name from information_schema.tables where engine = 'MEMORY'"
                   " and table_schema <> 'information_schema'");

        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;)
                if (maria_quote(row[0], '`', schema, sizeof(schema)) &&
                    maria_quote(row[1], '`', table, sizeof(table)))
                        maria_do(m, "select 1 from %s.%s limit 1", schema, table);
        mysql_free_result(result);
}

/* Restores the variables that haven requires, because SET GLOBAL or an init_file can undo what the command
 * line has set. */
static enum data_step restore_variables(struct data *d)
{
        struct maria *m = maria_of(d);

        maria_relay_end_tolerance(m);
        if (m->now.changed[0] == '\0')
                return DATA_DONE;
        if (!maria_do(
                    m,
                    "set global binlog_format = 'ROW', global sync_binlog = 1, global innodb_flush_log_at_trx_commit = 1,"
                    " global gtid_strict_mode = 1, global slave_exec_mode = '%s'",
                    m->idempotent ? "IDEMPOTENT" : "STRICT")) {
                data_text(d, "cannot reset the server variable %s to the value that haven requires: %s",
                          m->now.changed, m->sql_error);
                return DATA_FAILED;
        }
        data_event(
                d,
                "haven reset the server variable %s, because its value had been changed to one that could lose data in a failover; see haven-databases(5)",
                m->now.changed);
        return DATA_DONE;
}

enum data_step maria_settle(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;

        m->since = 0;
        if (m->settled == m->now.pid) {
                maria_accounts_repair(d);
                return restore_variables(d);
        }
        m->failed = 0;
        m->damaged = false;
        m->keep_tail = false;
        /* If the server is already running as a primary, change nothing except haven's accounts. The other
         * steps apply only to a read-only server. */
        if (!maria_make_accounts(d) || (m->now.read_only && !take_position(d)) ||
            (m->now.read_only && !s->io_runs && !s->sql_runs && !maria_leave_nothing_out(m))) {
                data_text(d, "cannot prepare the server for replication: %s", m->sql_error);
                return DATA_FAILED;
        }
        maria_scan_tables(d, false);
        if (m->now.read_only && m->tables.in_memory > 0 && (s->set || d->want.goal != DATA_LEAD))
                open_memory_tables(m);
        if (m->now.read_only && !s->io_runs && (!maria_is_delayed(d) || d->want.goal == DATA_LEAD)) {
                enum data_step step = maria_execute_received(d);

                if (step != DATA_DONE)
                        return step;
        }
        m->settled = m->now.pid;
        return DATA_AGAIN;
}
