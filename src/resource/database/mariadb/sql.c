/* Runs SQL statements on the local MariaDB server, over its Unix socket. */
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <errmsg.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define QUESTION_MAX 4096
#define SPARE_MS     10000

void maria_disconnect(struct maria *m)
{
        if (m->sql != NULL)
                mysql_close(m->sql);
        m->sql = NULL;
}

static void note_error(struct maria *m, MYSQL *sql)
{
        m->sql_code = mysql_errno(sql);
        text_copy(m->sql_error, sizeof(m->sql_error), mysql_error(sql));
        text_clean(m->sql_error);
}

/* The server authenticates haven-data by the system user that both run as. The session must not inherit
 * global values that were chosen for applications, and must not be logged, because CHANGE MASTER contains a
 * password. */
MYSQL *maria_open(struct data *d)
{
        static const char settings[] = MARIA_SESSION_SQL
                ", sql_log_bin = 0, sql_log_off = 1, lock_wait_timeout = 1, sql_safe_updates = 0,"
                " wait_timeout = 31536000, idle_transaction_timeout = 0, enforce_storage_engine = NULL";
        struct maria *m = maria_of(d);
        unsigned seconds = DATA_PATIENCE_MS / 1000, off = 0;
        MYSQL *sql = mysql_init(NULL);

        if (sql == NULL)
                return NULL;
        mysql_options(sql, MYSQL_OPT_CONNECT_TIMEOUT, &seconds);
        mysql_options(sql, MYSQL_OPT_READ_TIMEOUT, &seconds);
        mysql_options(sql, MYSQL_OPT_WRITE_TIMEOUT, &seconds);
        mysql_options(sql, MYSQL_OPT_LOCAL_INFILE, &off);
        mysql_options(sql, MYSQL_SET_CHARSET_NAME, "utf8mb4");
        if (mysql_real_connect(sql, NULL, d->settings.user, NULL, NULL, 0, m->config.socket, 0) != NULL &&
            mysql_query(sql, settings) == 0 && mysql_query(sql, "set session transaction read write") == 0)
                return sql;
        note_error(m, sql);
        mysql_close(sql);
        return NULL;
}

bool maria_connect(struct data *d)
{
        struct maria *m = maria_of(d);

        if (m->sql != NULL && mysql_ping(m->sql) == 0)
                return true;
        maria_disconnect(m);
        m->sql = maria_open(d);
        if (m->sql == NULL && (m->sql_code < CR_MIN_ERROR || m->sql_code > CR_MAX_ERROR)) {
                m->sql = m->spare;
                m->spare = NULL;
        }
        return m->sql != NULL;
}

/* A primary keeps a spare connection, because haven-data closes its main connection after one slow response
 * and may then be unable to open a new one. For example, privileged clients can use up the extra connection
 * that MariaDB reserves for administrators, and restoring a dump can remove haven's account. */
void maria_keep_spare(struct data *d)
{
        struct maria *m = maria_of(d);
        uint64_t now = data_now_ms();

        if (d->is.role != DATA_ROLE_LEADER) {
                if (m->spare != NULL)
                        mysql_close(m->spare);
                m->spare = NULL;
                /* Do not open the spare connection directly after a promotion, so that the first clients can
                 * connect sooner. */
                m->spare_due = now + DATA_PATIENCE_MS;
                return;
        }
        if (!m->now.answers || d->want.goal != DATA_LEAD || now < m->spare_due)
                return;
        m->spare_due = now + SPARE_MS;
        if (m->spare == NULL)
                m->spare = maria_open(d);
        if (m->spare != NULL && mysql_query(m->spare, "set session wait_timeout = 86400") != 0) {
                mysql_close(m->spare);
                m->spare = NULL;
        }
}

bool maria_lock(struct data *d)
{
        struct maria *m = maria_of(d);

        if (m->lock != NULL)
                return true;
        m->lock = maria_open(d);
        if (m->lock == NULL)
                return false;
        if (mysql_query(m->lock, "flush tables with read lock") == 0)
                return true;
        note_error(m, m->lock);
        maria_lock_end(m);
        return false;
}

void maria_lock_end(struct maria *m)
{
        if (m->lock != NULL)
                mysql_close(m->lock);
        m->lock = NULL;
        m->unlocking = 0;
        m->pauses_writes = false;
}

static bool __attribute__((format(printf, 2, 0))) say(struct maria *m, const char *format, va_list args)
{
        char text[QUESTION_MAX];
        int n = vsnprintf(text, sizeof(text), format, args);

        if (m->sql == NULL || n < 0 || (size_t)n >= sizeof(text)) {
                m->sql_code = CR_SERVER_GONE_ERROR;
                text_copy(m->sql_error, sizeof(m->sql_error), "not connected to the server");
                return false;
        }
        if (mysql_real_query(m->sql, text, (unsigned long)n) == 0)
                return true;
        note_error(m, m->sql);
        /* Disconnect after a client error, because a late response would be mistaken for that of the next
         * query. */
        if (m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR)
                maria_disconnect(m);
        return false;
}

bool maria_do(struct maria *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        bool done = say(m, format, args);
        va_end(args);
        if (done)
                mysql_free_result(mysql_store_result(m->sql));
        return done;
}

MYSQL_RES *maria_ask(struct maria *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        bool done = say(m, format, args);
        va_end(args);
        MYSQL_RES *result = done ? mysql_store_result(m->sql) : NULL;
        if (done && result == NULL) {
                note_error(m, m->sql);
                maria_disconnect(m);
        }
        return result;
}

MYSQL_RES *maria_read(struct maria *m, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        bool done = say(m, format, args);
        va_end(args);
        return done ? mysql_use_result(m->sql) : NULL;
}

bool maria_read_end(struct maria *m, MYSQL_RES *result)
{
        if (result == NULL)
                return false;
        bool complete = mysql_errno(m->sql) == 0;
        if (!complete)
                note_error(m, m->sql);
        mysql_free_result(result);
        if (!complete && m->sql_code >= CR_MIN_ERROR && m->sql_code <= CR_MAX_ERROR)
                maria_disconnect(m);
        return complete;
}

bool maria_ask_text(struct maria *m, const char *question, char *ret_text, size_t size)
{
        MYSQL_RES *result = maria_ask(m, "%s", question);
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);

        if (row != NULL)
                text_copy(ret_text, size, row[0] == NULL ? "" : row[0]);
        mysql_free_result(result);
        return row != NULL;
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

const char *maria_column(MYSQL_RES *result, MYSQL_ROW row, const char *name)
{
        const MYSQL_FIELD *field = mysql_fetch_fields(result);

        for (unsigned i = 0; i < mysql_num_fields(result); i++)
                if (strcasecmp(field[i].name, name) == 0)
                        return row[i] == NULL ? "" : row[i];
        return "";
}
