/* Makes the replicas take a full copy after a session on the primary has written with sql_log_bin = 0.
 *
 * MySQL does not count such writes. The Performance Schema, however, records when a statement last set that variable,
 * and how many statements each account has run. If an account that may set the variable has written at about that
 * time, the primary begins a new history once the session has ended. Otherwise it commits an empty transaction.
 * Either way, the GTID derives from the time of the statement, so a restart of haven-data repeats nothing. */
#include "database/mysql/mysqld.h"

#include "base/text.h"

#include <string.h>

#define CHECK_INTERVAL_MS    500
#define BASELINE_INTERVAL_MS 5000

/* Returns false if the server does not answer. `ret` is "" if the query has no row. */
static bool query_value(struct maria_engine *m, const char *sql, char ret[static MYSQLD_UNLOGGED_VALUE_SIZE])
{
        auto_free_result MYSQL_RES *result = maria_query(m, "%s", sql);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        text_copy(ret, MYSQLD_UNLOGGED_VALUE_SIZE, row != nullptr && row[0] != nullptr ? row[0] : "");
        return result != nullptr;
}

/* Finds the GTID for the last statement that has set sql_log_bin, unless that has been dealt with. The digest does not
 * show the value. haven's own sessions also set sql_log_off. */
static const char new_statement_sql[] =
        "select id from (select concat('" MYSQLD_HISTORY_UUID_PREFIX "',"
        " right(bin_to_uuid(unhex(md5(unix_timestamp(max(last_seen))))), 22), ':1') as id"
        " from performance_schema.events_statements_summary_by_digest"
        " where digest_text like 'SET %' and regexp_like(digest_text, 'sql_log_bin[` ]*:?=', 'i')"
        " and digest_text not like '%sql_log_off%' and count_star > sum_errors) latest"
        " where not gtid_subset(id, @@global.gtid_executed) and locate(left(id, 36), @@global.gtid_owned) = 0";

/* Counts the writes of privileged accounts, apart from those of this session. Any role might convey the privilege, and
 * the protocol's Execute can run any prepared statement. */
static const char privileged_writes_sql[] =
        "select ifnull(sum(n), 0) from (select event_name, cast(count_star as signed) as n"
        " from performance_schema.events_statements_summary_by_user_by_event_name"
        " where user in (select user from mysql.user where super_priv = 'Y'"
        " union select user from mysql.global_grants where priv like '%VARIABLES_ADMIN'"
        " union select to_user from mysql.role_edges)"
        " union all select event_name, -cast(count_star as signed)"
        " from performance_schema.events_statements_summary_by_thread_by_event_name where thread_id ="
        " (select thread_id from performance_schema.threads where processlist_id = connection_id())) counts"
        " where regexp_like(event_name, '^statement/(sql|com)/(insert|update|delete|replace|load|import|truncate|create|"
        "alter|drop|rename|grant|revoke|set_password|call|execute)', 'i')";

static const char open_session_sql[] =
        "select processlist_id from performance_schema.variables_by_thread join performance_schema.threads"
        " using (thread_id) where variable_name in ('sql_log_bin', 'sql_log_off') and variable_value = 'OFF'"
        " and name like '%/one_connection' and processlist_command not like 'Binlog Dump%'"
        " group by processlist_id having count(*) = 2 limit 1";

/* The count is read first, so that it contains no write of a session that the second query has missed. */
static void look_for_statement(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct mysqld_unlogged *u = &y->unlogged;
        char writes[MYSQLD_UNLOGGED_VALUE_SIZE], gtid[MYSQLD_UNLOGGED_VALUE_SIZE];
        bool renews = u->gtid[0] == '\0' && data_now_ms() >= u->baseline_due &&
                      query_value(&y->base, privileged_writes_sql, writes);

        if (!query_value(&y->base, new_statement_sql, gtid))
                return;
        if (gtid[0] != '\0') {
                text_copy(u->gtid, sizeof(u->gtid), gtid);
        } else if (renews) {
                text_copy(u->baseline, sizeof(u->baseline), writes);
                u->baseline_pid = y->base.state.pid;
                u->baseline_due = data_now_ms() + BASELINE_INTERVAL_MS;
        }
}

/* The sessions are read first, because the count includes only completed statements. */
static void follow_session(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct mysqld_unlogged *u = &y->unlogged;
        struct maria_engine *m = &y->base;
        char session[MYSQLD_UNLOGGED_VALUE_SIZE], writes[MYSQLD_UNLOGGED_VALUE_SIZE];

        if (!query_value(m, open_session_sql, session) || !query_value(m, privileged_writes_sql, writes))
                return;
        u->has_written |= strcmp(writes, u->baseline_pid == m->state.pid ? u->baseline : "0") != 0;
        text_copy(m->unlogged_session, sizeof(m->unlogged_session), u->has_written ? session : "");
        if (session[0] != '\0')
                return;
        if (!u->has_written)
                mysqld_commit_empty_transaction(d, u->gtid);
        else if (maria_execute(m, "set global gtid_purged = '+%s'", u->gtid))
                data_log_event(
                        d,
                        "a session has written with sql_log_bin = 0, so the replicas need a full copy; if it loaded a dump, run mysqldump with --set-gtid-purged=OFF next time");
        else if (!maria_query_has_row(m, "select 1 from dual where gtid_subset('%s', @@global.gtid_executed)",
                                      u->gtid))
                return;
        u->gtid[0] = '\0';
        u->has_written = false;
        u->baseline_due = 0;
}

void mysqld_detect_unlogged_writes(struct data_context *d)
{
        struct mysqld_unlogged *u = &mysqld_get_engine(d)->unlogged;
        uint64_t begin = data_now_ms();

        /* A global read lock would block the new GTID. */
        if (begin < u->check_due || maria_get_engine(d)->lock_conn != nullptr)
                return;
        look_for_statement(d);
        if (u->gtid[0] != '\0')
                follow_session(d);
        /* The queries read up to 10,000 rows, so their share of the time is limited. */
        u->check_due = begin + CHECK_INTERVAL_MS + 20 * (data_now_ms() - begin);
}
