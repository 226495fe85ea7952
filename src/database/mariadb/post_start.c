/* Prepares each new MariaDB server process before it replicates or accepts writes: creates the accounts, sets
 * the position of a new copy, and applies the relay log. Afterwards, keeps restoring the variables that
 * replication depends on. */
#include "database/mariadb/accounts.h"
#include "database/mariadb/upgrade.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/log_names.h"

#include "base/file.h"
#include "base/text.h"
#include "database/error_text.h"

static bool check_write(struct data_context *d, int r)
{
        struct maria_engine *m = maria_get_engine(d);

        if (r != 0)
                text_format(m->sql_error, sizeof(m->sql_error), "cannot write to %s: %s", d->settings.data,
                            data_error_text(-r));
        return r == 0;
}

/* If the data was just copied from the primary, sets the server's GTID position to the end of that copy. Also
 * resets the binary log: the copy includes none, but an old one may remain in another directory. */
static bool apply_clone_position(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct gtid_set position;
        char text[GTID_TEXT_SIZE];

        /* An earlier attempt may have deleted the position file without making that durable. */
        if (!maria_clone_needs_position(&d->settings))
                return check_write(d, file_sync(d->settings.data));
        if (!maria_clone_read_position(&d->settings, &position)) {
                text_copy(m->sql_error, sizeof(m->sql_error),
                          "cannot read the GTID position of the copied data from xtrabackup_binlog_info");
                return false;
        }
        maria_upgrade_record_backup_release(&d->settings);
        if (position.count == 0) /* The primary had not logged any transaction yet. */
                return check_write(d, maria_clone_remove_metadata(&d->settings));
        if (!maria_execute(m, "stop slave") || !maria_execute(m, "reset slave all") ||
            !check_write(d, maria_log_names_reserve(d, true)) || !maria_execute(m, "reset master") ||
            !maria_execute(m, "set global gtid_slave_pos = '%s'",
                           gtid_set_format(&position, text, sizeof(text))) ||
            /* Allow a future replica of this server to start at the end of the copy. This resets the log too. */
            !check_write(d, maria_log_names_reserve(d, true)) ||
            !maria_execute(m, "set global gtid_binlog_state = '%s'", text))
                return false;
        return check_write(d, maria_clone_remove_metadata(&d->settings));
}

bool maria_clear_replication_filters(struct maria_engine *m)
{
        return maria_execute(m,
                             "set global replicate_do_db = '', global replicate_ignore_db = '',"
                             " global replicate_do_table = '', global replicate_ignore_table = '',"
                             " global replicate_wild_do_table = '', global replicate_wild_ignore_table = ''");
}

/* Opens each MEMORY table in haven's own session, which does not write to the binary log. The first session
 * that uses such a table after a start normally writes a TRUNCATE to the binary log. On a replica, that
 * TRUNCATE would take the sequence number of the primary's next transaction. */
static void open_memory_tables(struct maria_engine *m)
{
        char schema[2 * NAME_LEN], table[2 * NAME_LEN];
        auto_free_result MYSQL_RES *result = maria_query(
                m, "select table_schema, table_name from information_schema.tables where engine = 'MEMORY'"
                   " and table_schema <> 'information_schema'");

        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;)
                if (maria_quote(row[0], '`', schema, sizeof(schema)) &&
                    maria_quote(row[1], '`', table, sizeof(table)))
                        maria_execute(m, "select 1 from %s.%s limit 1", schema, table);
}

/* Restores the variables that haven requires, because SET GLOBAL or an init_file can undo what the command
 * line has set. */
static enum data_step_result restore_required_variables(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        maria_end_idempotent_mode(m);
        if (m->state.changed_variable[0] == '\0')
                return DATA_STEP_DONE;
        if (!maria_execute(
                    m,
                    "set global binlog_format = 'ROW', global sync_binlog = 1, global innodb_flush_log_at_trx_commit = 1,"
                    " global gtid_strict_mode = %d, global slave_exec_mode = '%s'",
                    m->state.gtid_strict_mode || !m->state.read_only,
                    m->idempotent ? "IDEMPOTENT" : "STRICT"))
                return data_fail_step(
                        d, "cannot reset the server variable %s to the value that haven requires: %s",
                        m->state.changed_variable, m->sql_error);
        data_log_event(
                d,
                "haven reset the server variable %s, because its value had been changed to one that could lose data in a failover; see haven-databases(5)",
                m->state.changed_variable);
        return DATA_STEP_DONE;
}

enum data_step_result maria_prepare_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        m->transition_start = 0;
        if (m->prepared_pid == m->state.pid) {
                maria_accounts_repair(d);
                return restore_required_variables(d);
        }
        m->failed_starts = 0;
        m->damaged = false;
        m->keep_unacked = false;
        /* If the server is already running as a primary, change nothing except haven's accounts. The other
         * steps apply only to a read-only server. */
        if (!maria_accounts_create(d) || (m->state.read_only && !apply_clone_position(d)) ||
            (m->state.read_only && !s->io_running && !s->sql_running && !maria_clear_replication_filters(m)))
                return data_fail_step(d, "cannot prepare the server for replication: %s", m->sql_error);
        maria_scan_nontransactional_tables(d, false);
        if (m->state.read_only && m->tables.in_memory > 0 &&
            (s->configured || d->desired.goal != DATA_GOAL_PRIMARY))
                open_memory_tables(m);
        if (m->state.read_only && !s->io_running &&
            (!maria_is_delayed_replica(d) || d->desired.goal == DATA_GOAL_PRIMARY)) {
                enum data_step_result step = maria_apply_relay_log(d);

                if (step != DATA_STEP_DONE)
                        return step;
        }
        m->prepared_pid = m->state.pid;
        return DATA_STEP_PENDING;
}
