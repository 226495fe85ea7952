/* Wrappers for libpq that put a time limit on every wait. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define OPTIONS_MAX 24

static int interrupt_fd = -1;

void pg_set_interrupt_fd(int fd)
{
        interrupt_fd = fd;
}

bool pg_is_interrupted(void)
{
        return poll(&(struct pollfd){.fd = interrupt_fd, .events = POLLIN}, 1, 0) == 1;
}

/* Waits for the socket. Returns false after the deadline, or if the descriptor of pg_set_interrupt_fd() is
 * readable. */
static bool wait_for_socket(const PGconn *conn, short events, uint64_t until)
{
        struct pollfd p[] = {{.fd = PQsocket(conn), .events = events},
                             {.fd = interrupt_fd, .events = POLLIN}};
        int r;

        do {
                uint64_t now = data_now_ms();
                r = now >= until ? 0 : poll(p, 2, (int)(until - now));
        } while (r == -1 && errno == EINTR);
        return r > 0 && p[1].revents == 0;
}

void pg_copy_error_message(const PGconn *conn, char *to, size_t size)
{
        const char *text = conn == nullptr ? "out of memory" : PQerrorMessage(conn);
        const char *cause = strstr(text, " failed: ");
        const char *start = cause == nullptr ? text : cause + strlen(" failed: ");
        const char *colon = strstr(start, ":  "); /* The severity, such as "FATAL:", in any language. */

        if (colon != nullptr && colon - start < 16)
                start = colon + 3;
        text_format(to, size, "%.*s", (int)strcspn(start, "\n"), start);
        text_sanitize(to);
}

static void ignore_notice(void *user, const PGresult *result)
{
}

PGconn *pg_begin_connect(const struct pg_connect_option *options)
{
        const char *names[OPTIONS_MAX + 1] = {0}, *values[OPTIONS_MAX + 1] = {0};

        for (size_t i = 0; i < OPTIONS_MAX && options[i].name != nullptr; i++) {
                names[i] = options[i].name;
                values[i] = options[i].value;
        }
        PGconn *conn = PQconnectStartParams(names, values, 0);
        PQsetNoticeReceiver(conn, ignore_notice, nullptr);
        return conn;
}

bool pg_is_connecting(const PGconn *conn)
{
        return PQstatus(conn) != CONNECTION_OK && PQstatus(conn) != CONNECTION_BAD;
}

bool pg_wait_for_connect(PGconn *conn, uint32_t ms)
{
        uint64_t until = data_now_ms() + ms;
        bool writes = PQstatus(conn) == CONNECTION_STARTED || PQstatus(conn) == CONNECTION_MADE;

        while (pg_is_connecting(conn)) {
                if (!wait_for_socket(conn, writes ? POLLOUT : POLLIN, until))
                        return false;
                writes = PQconnectPoll(conn) == PGRES_POLLING_WRITING;
        }
        return true;
}

PGconn *pg_finish_connect(PGconn *conn, uint32_t ms, char *why, size_t why_size)
{
        if (!pg_wait_for_connect(conn, ms)) {
                text_format(why, why_size, "the connection timed out");
                PQfinish(conn);
                return nullptr;
        }
        if (PQstatus(conn) != CONNECTION_OK) {
                pg_copy_error_message(conn, why, why_size);
                PQfinish(conn);
                return nullptr;
        }
        return conn;
}

PGconn *pg_connect(const struct pg_connect_option *options, uint32_t ms, char *why, size_t why_size)
{
        return pg_finish_connect(pg_begin_connect(options), ms, why, why_size);
}

/* libpq shows the SQLSTATE of a connection error only in the verbose message: "53300: sorry, ...". */
PGconn *pg_connect_with_state(const struct pg_connect_option *options, uint32_t ms, char *why,
                              size_t why_size, char state[static 6])
{
        PGconn *conn = pg_begin_connect(options);

        PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
        conn = pg_finish_connect(conn, ms, why, why_size);
        PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
        state[0] = '\0';
        if (conn == nullptr && strspn(why, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 &&
            strncmp(why + 5, ": ", 2) == 0) {
                text_format(state, 6, "%.5s", why);
                memmove(why, why + 7, strlen(why + 7) + 1);
        }
        return conn;
}

PGresult *pg_wait_for_result(PGconn *conn, uint32_t ms)
{
        uint64_t until = data_now_ms() + ms;
        PGresult *last = nullptr;

        for (;;) {
                while (PQisBusy(conn)) {
                        if (!wait_for_socket(conn, POLLIN, until) || PQconsumeInput(conn) != 1) {
                                PQclear(last);
                                return nullptr;
                        }
                }
                PGresult *next = PQgetResult(conn);
                if (next == nullptr)
                        return last;
                PQclear(last);
                last = next;
        }
}

/* After a timeout, the statement is still in progress and the connection is unusable. The caller notices this
 * through PQtransactionStatus() or the failure of the next call. */
PGresult *pg_query(PGconn *conn, uint32_t ms, const char *sql, int n, const char *const *values,
                   char state[6])
{
        if (state != nullptr)
                state[0] = '\0';
        if (conn == nullptr || pg_is_connecting(conn) ||
            (n == PG_SIMPLE_QUERY
                     ? PQsendQuery(conn, sql)
                     : PQsendQueryParams(conn, sql, n, nullptr, values, nullptr, nullptr, 0)) != 1)
                return nullptr;
        PGresult *last = pg_wait_for_result(conn, ms);
        ExecStatusType status = PQresultStatus(last);
        if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK)
                return last;
        if (state != nullptr && PQresultErrorField(last, PG_DIAG_SQLSTATE) != nullptr)
                text_copy(state, 6, PQresultErrorField(last, PG_DIAG_SQLSTATE));
        PQclear(last);
        return nullptr;
}

bool pg_execute(PGconn *conn, const char *sql)
{
        auto_pqclear PGresult *result = pg_select(conn, sql);

        return result != nullptr;
}

const char *pg_get_string(const PGresult *result, int row, int column)
{
        return row < PQntuples(result) && column < PQnfields(result) ? PQgetvalue(result, row, column) : "";
}

uint64_t pg_get_number(const PGresult *result, int row, int column)
{
        return strtoull(pg_get_string(result, row, column), nullptr, 10);
}

void pg_conninfo_add(char *to, size_t size, const char *name, const char *value)
{
        size_t n = strlen(to);

        n += text_format(to + n, size - n, "%s%s='", n == 0 ? "" : " ", name);
        for (; *value != '\0' && n + 3 < size; value++) {
                if (*value == '\'' || *value == '\\')
                        to[n++] = '\\';
                to[n++] = *value;
        }
        text_format(to + n, size - n, "'");
}
