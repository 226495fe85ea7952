/* The haven-look-postgresql helper program. It logs in to a PostgreSQL server with libpq and runs one query.
 * See sql_probe.h. */
#include "monitor/check/helpers/sql_probe.h"

#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <libpq-fe.h>
#include <stdlib.h>
#include <string.h>

static const struct sql_probe_settings *probe_settings;
static bool connected;

/* Recovers the errno from an error message, because libpq provides only its text (in the C locale). Returns 0
 * if there is none. */
static int errno_from_message(const char *text)
{
        static const int known[] = {ECONNREFUSED, ETIMEDOUT, ECONNRESET, EPIPE,         EHOSTUNREACH,
                                    ENETUNREACH,  ENETDOWN,  EPROTO,     EADDRNOTAVAIL, EPERM,
                                    EACCES,       EMFILE,    ENFILE,     ENOBUFS};

        for (size_t i = 0; i < ARRAY_SIZE(known); i++)
                if (strstr(text, strerror(known[i])) != nullptr)
                        return known[i];
        return 0;
}

/* Returns the reason code for a server error. SQLSTATE class 28 (invalid authorization) and 42501
 * (insufficient privilege) mean that access is denied. Any other error counts as an unexpected response. */
static enum probe_reason reason_from_sqlstate(const char *sqlstate)
{
        return text_starts_with(sqlstate, "28") || text_starts_with(sqlstate, "42501") ? REASON_DENIED
                                                                                       : REASON_MISMATCH;
}

/* Returns a pointer to the SQLSTATE in a server message, or NULL if there is none. With PQERRORS_VERBOSE, the
 * message has the form "FATAL:  28P01: ..." in every language. */
static const char *find_sqlstate(const char *text)
{
        static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";

        for (const char *at = text; (at = strstr(at, ":  ")) != nullptr; at += 3)
                if (strspn(at + 3, digits) == 5 && at[8] == ':')
                        return at + 3;
        return nullptr;
}

/* Reports a connection or login error, and exits. */
[[noreturn]] static void exit_with_connection_error(PGconn *conn)
{
        const char *text = PQerrorMessage(conn), *cause = strstr(text, " failed: ");
        const char *sqlstate = find_sqlstate(text);
        int error = errno_from_message(text);

        text = cause == nullptr ? text : cause + strlen(" failed: ");
        if (sqlstate != nullptr)
                sql_probe_exit(reason_from_sqlstate(sqlstate), "%s", sqlstate + strlen("28P01: "));
        if (PQconnectionNeedsPassword(conn) == 1)
                sql_probe_exit(REASON_DENIED, "the server requires a password");
        if (strstr(text, "closed the connection") != nullptr || strstr(text, "unexpected EOF") != nullptr)
                sql_probe_exit(REASON_CLOSED, "%s", "");
        if (error != 0)
                sql_probe_exit(reason_from_errno(error, connected), "%s",
                               error == ECONNREFUSED ? "" : strerror(error));
        if (probe_settings->verify != nullptr && strstr(text, "certificate") != nullptr)
                sql_probe_exit(REASON_CERTIFICATE, "%s", text);
        sql_probe_exit(probe_settings->tls && strstr(text, "SSL") != nullptr ? REASON_TLS
                                                                             : REASON_BAD_RESPONSE,
                       "%s", text);
}

/* Starts connecting to the server's IP address. libpq is kept from using the operating system user's service
 * file, .pgpass, certificates or Kerberos ticket. */
static PGconn *start_connection(void)
{
        const struct {
                const char *name, *value;
        } options[] = {
                {"hostaddr", probe_settings->address},
                {"host", probe_settings->verify}, /* Used only to verify the certificate. */
                {"port", probe_settings->port},
                {"user", probe_settings->user},
                {"password", probe_settings->password},
                {"dbname", probe_settings->database},
                {"sslmode", !probe_settings->tls                ? "disable"
                            : probe_settings->verify == nullptr ? "require"
                                                                : "verify-full"},
                {"sslrootcert", probe_settings->ca},
                {"passfile", "/dev/null/none"},
                {"gssencmode", "disable"},
                {"application_name", "haven"},
        };
        const char *names[ARRAY_SIZE(options) + 1] = {0}, *values[ARRAY_SIZE(options) + 1] = {0};

        for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
                names[i] = options[i].name;
                values[i] = options[i].value;
        }

        /* Set HOME to a path that cannot exist, so that libpq finds no user files. If HOME were unset, libpq
         * would look up the user's home directory, which can hang on a name service. */
        setenv("HOME", "/dev/null/none", 1);
        return PQconnectStartParams(names, values, 0);
}

static void ignore_server_notice(void *user, const char *text)
{
}

static void log_in(PGconn *conn)
{
        PostgresPollingStatusType next = PGRES_POLLING_WRITING;

        if (PQstatus(conn) == CONNECTION_BAD)
                exit_with_connection_error(conn);
        PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
        PQsetNoticeProcessor(conn, ignore_server_notice, nullptr);
        while (next != PGRES_POLLING_OK) {
                sql_probe_wait_socket(PQsocket(conn), next == PGRES_POLLING_READING ? POLLIN : POLLOUT, -1);
                next = PQconnectPoll(conn);
                if (!connected && PQstatus(conn) != CONNECTION_BAD && PQstatus(conn) != CONNECTION_STARTED) {
                        connected = true;
                        sql_probe_report_connected();
                }
                if (next == PGRES_POLLING_FAILED)
                        exit_with_connection_error(conn);
        }
}

/* Evaluates the first result of the query, and exits. */
static void evaluate_query_result(PGconn *conn, const PGresult *result)
{
        const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);

        switch (PQresultStatus(result)) {
        case PGRES_SINGLE_TUPLE:
                sql_probe_evaluate_and_exit(probe_settings,
                                            PQnfields(result) > 0 ? PQgetvalue(result, 0, 0) : "");
        case PGRES_TUPLES_OK: sql_probe_evaluate_and_exit(probe_settings, nullptr);
        case PGRES_EMPTY_QUERY:
        case PGRES_COMMAND_OK: sql_probe_evaluate_and_exit(probe_settings, "");
        default: break;
        }
        if (sqlstate != nullptr)
                sql_probe_exit(reason_from_sqlstate(sqlstate), "%s",
                               PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY));
        exit_with_connection_error(conn);
}

static PGconn *conn;

/* Closes the database connection cleanly. Registered with atexit(). */
static void close_connection(void)
{
        PQfinish(conn);
}

int main(void)
{
        const struct sql_probe_settings l = sql_probe_init();
        PGresult *result;

        probe_settings = &l;
        conn = start_connection();
        if (conn == nullptr)
                sql_probe_exit(REASON_LOCAL_ERROR, "out of memory");
        atexit(close_connection);
        log_in(conn);
        if (PQsendQuery(conn, l.query) != 1 || PQsetSingleRowMode(conn) != 1)
                exit_with_connection_error(conn);
        for (;;) {
                while (PQisBusy(conn) == 0) {
                        result = PQgetResult(conn);
                        if (result == nullptr)
                                sql_probe_exit(REASON_BAD_RESPONSE, "no response to the query");
                        evaluate_query_result(conn, result);
                }
                sql_probe_wait_socket(PQsocket(conn), POLLIN, -1);
                if (PQconsumeInput(conn) != 1)
                        exit_with_connection_error(conn);
        }
}
