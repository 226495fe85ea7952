/* Runs SQL statements on the local MariaDB server, over its Unix socket. */
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <errmsg.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define QUERY_SIZE_MAX               4096
#define SPARE_CONN_CHECK_INTERVAL_MS 10000

void maria_close(MYSQL **sql)
{
        if (*sql != nullptr)
                mysql_close(*sql);
        *sql = nullptr;
}

static void record_error(struct maria_engine *m, MYSQL *sql)
{
        m->sql_code = mysql_errno(sql);
        text_copy(m->sql_error, sizeof(m->sql_error), mysql_error(sql));
        text_sanitize(m->sql_error);
}

/* No password is needed, because the server authenticates haven-data by its system user (unix_socket). The
 * session must not inherit global values that were chosen for applications, and must not be logged, because
 * CHANGE MASTER contains a password. */
MYSQL *maria_open_connection(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        unsigned seconds = DATA_TIMEOUT_MS / 1000, off = 0;
        MYSQL *sql = mysql_init(nullptr);

        if (sql == nullptr)
                return nullptr;
        mysql_options(sql, MYSQL_OPT_CONNECT_TIMEOUT, &seconds);
        mysql_options(sql, MYSQL_OPT_READ_TIMEOUT, &seconds);
        mysql_options(sql, MYSQL_OPT_WRITE_TIMEOUT, &seconds);
        mysql_options(sql, MYSQL_OPT_LOCAL_INFILE, &off);
        mysql_options(sql, MYSQL_SET_CHARSET_NAME, "utf8mb4");
        if (mysql_real_connect(sql, nullptr, d->settings.user, nullptr, nullptr, 0, m->config.socket, 0) !=
                    nullptr &&
            mysql_query(sql, maria_flavor.local_session_sql) == 0 &&
            mysql_query(sql, "set session min_examined_row_limit = 4294967295") ==
                    0 && /* For the slow log. */
            mysql_query(sql, "set session transaction read write") == 0)
                return sql;
        record_error(m, sql);
        mysql_close(sql);
        return nullptr;
}

bool maria_connect(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->sql != nullptr && mysql_ping(m->sql) == 0)
                return true;
        maria_close(&m->sql);
        m->sql = maria_open_connection(d);
        if (m->sql == nullptr && (m->sql_code < CR_MIN_ERROR || m->sql_code > CR_MAX_ERROR)) {
                m->sql = m->spare_conn;
                m->spare_conn = nullptr;
        }
        return m->sql != nullptr;
}

/* A primary keeps a spare connection, because haven-data closes its main connection after one slow response
 * and may then be unable to open a new one. For example, privileged clients can use up the extra connection
 * that MariaDB reserves for administrators, and restoring a dump can remove haven's account. */
void maria_maintain_spare_connection(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t now = data_now_ms();

        if (d->observed.role != DATA_ROLE_PRIMARY) {
                maria_close(&m->spare_conn);
                /* Do not open the spare connection directly after a promotion, so that the first clients can
                 * connect sooner. */
                m->next_spare_check = now + DATA_TIMEOUT_MS;
                return;
        }
        if (!m->state.responsive || d->desired.goal != DATA_GOAL_PRIMARY || now < m->next_spare_check)
                return;
        m->next_spare_check = now + SPARE_CONN_CHECK_INTERVAL_MS;
        if (m->spare_conn == nullptr)
                m->spare_conn = maria_open_connection(d);
        if (m->spare_conn != nullptr && mysql_query(m->spare_conn, "set session wait_timeout = 86400") != 0)
                maria_close(&m->spare_conn);
}

bool maria_lock_writes(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->lock_conn != nullptr)
                return true;
        m->lock_conn = maria_open_connection(d);
        if (m->lock_conn == nullptr)
                return false;
        if (mysql_query(m->lock_conn, "flush tables with read lock") == 0)
                return true;
        record_error(m, m->lock_conn);
        maria_close_lock_connection(m);
        return false;
}

void maria_close_lock_connection(struct maria_engine *m)
{
        maria_close(&m->lock_conn);
        m->unlock_started_at = 0;
        m->writes_paused = false;
}

static bool __attribute__((format(printf, 2, 0))) send_statement(struct maria_engine *m, const char *format,
                                                                 va_list args)
{
        char text[QUERY_SIZE_MAX];
        int n = vsnprintf(text, sizeof(text), format, args);

        if (m->sql == nullptr || n < 0 || (size_t)n >= sizeof(text)) {
                m->sql_code = CR_SERVER_GONE_ERROR;
                text_copy(m->sql_error, sizeof(m->sql_error), "not connected to the server");
                return false;
        }
        if (mysql_real_query(m->sql, text, (unsigned long)n) == 0)
                return true;
        record_error(m, m->sql);
        /* Disconnect after a client error, because a late response would be mistaken for that of the next
         * query. */
        if (m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR)
                maria_close(&m->sql);
        return false;
}

bool maria_execute(struct maria_engine *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        bool done = send_statement(m, format, args);
        va_end(args);
        if (done)
                mysql_free_result(mysql_store_result(m->sql));
        return done;
}

static MYSQL_RES *__attribute__((format(printf, 2, 0))) run_query(struct maria_engine *m, const char *format,
                                                                  va_list args)
{
        if (!send_statement(m, format, args))
                return nullptr;
        MYSQL_RES *result = mysql_store_result(m->sql);
        if (result == nullptr) {
                record_error(m, m->sql);
                maria_close(&m->sql);
        }
        return result;
}

MYSQL_RES *maria_query(struct maria_engine *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        MYSQL_RES *result = run_query(m, format, args);
        va_end(args);
        return result;
}

MYSQL_RES *maria_query_unbuffered(struct maria_engine *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        bool done = send_statement(m, format, args);
        va_end(args);
        return done ? mysql_use_result(m->sql) : nullptr;
}

bool maria_finish_unbuffered(struct maria_engine *m, MYSQL_RES *result)
{
        if (result == nullptr)
                return false;
        bool complete = mysql_errno(m->sql) == 0;
        if (!complete)
                record_error(m, m->sql);
        mysql_free_result(result);
        if (!complete && m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR)
                maria_close(&m->sql);
        return complete;
}

bool maria_query_string(struct maria_engine *m, char *ret_text, size_t size, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        auto_free_result MYSQL_RES *result = run_query(m, format, args);
        va_end(args);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);
        if (row != nullptr)
                text_copy(ret_text, size, row[0] == nullptr ? "" : row[0]);
        return row != nullptr;
}

bool maria_query_has_row(struct maria_engine *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        auto_free_result MYSQL_RES *result = run_query(m, format, args);
        va_end(args);
        return result != nullptr && mysql_fetch_row(result) != nullptr;
}

bool maria_is_user_lock_held(struct maria_engine *m, const char *prefix, const char *node)
{
        return maria_query_has_row(m, "select 1 from dual where is_used_lock('%s%s') is not null", prefix,
                                   node);
}

bool maria_quote(const char *name, char quote, char *to, size_t size)
{
        size_t n = 0;

        to[n++] = quote;
        for (; *name != '\0'; name++) {
                if (n + 4 > size)
                        return false;
                if (*name == quote || (quote == '\'' && *name == '\\'))
                        to[n++] = *name;
                to[n++] = *name;
        }
        to[n++] = quote;
        to[n] = '\0';
        return true;
}

const char *maria_column_value(MYSQL_RES *result, MYSQL_ROW row, const char *name)
{
        const MYSQL_FIELD *field = mysql_fetch_fields(result);

        for (unsigned i = 0; i < mysql_num_fields(result); i++)
                if (strcasecmp(field[i].name, name) == 0)
                        return row[i] == nullptr ? "" : row[i];
        return "";
}

int maria_column_int(MYSQL_RES *result, MYSQL_ROW row, const char *name)
{
        return atoi(maria_column_value(result, row, name));
}
