/* The haven-look-postgresql helper program. It logs in to a PostgreSQL server with libpq and runs one query.
 * See sql_probe.h. */
#include "monitor/check/helpers/sql_probe.h"

#include "base/text.h"

#include <errno.h>
#include <libpq-fe.h>
#include <stdlib.h>
#include <string.h>

static const struct sql_look *look;
static bool connected;

/* Recovers the errno from an error message, because libpq provides only its text (in the C locale). Returns 0
 * if there is none. */
static int errno_in(const char *text)
{
        static const int known[] = {ECONNREFUSED, ETIMEDOUT, ECONNRESET, EPIPE,         EHOSTUNREACH,
                                    ENETUNREACH,  ENETDOWN,  EPROTO,     EADDRNOTAVAIL, EPERM,
                                    EACCES,       EMFILE,    ENFILE,     ENOBUFS};

        for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
                if (strstr(text, strerror(known[i])) != NULL)
                        return known[i];
        return 0;
}

/* Returns the reason code for a server error. SQLSTATE class 28 (invalid authorization) and 42501
 * (insufficient privilege) mean that access is denied. Any other error counts as an unexpected response. */
static enum reason reason_of(const char *sqlstate)
{
        return strncmp(sqlstate, "28", 2) == 0 || strncmp(sqlstate, "42501", 5) == 0 ? REASON_DENIED
                                                                                     : REASON_MISMATCH;
}

/* Returns a pointer to the SQLSTATE in a server message, or NULL if there is none. With PQERRORS_VERBOSE, the
 * message has the form "FATAL:  28P01: ..." in every language. */
static const char *sqlstate_in(const char *text)
{
        static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";

        for (const char *at = text; (at = strstr(at, ":  ")) != NULL; at += 3)
                if (strspn(at + 3, digits) == 5 && at[8] == ':')
                        return at + 3;
        return NULL;
}

/* Reports a connection or login error, and exits. */
static _Noreturn void fail(PGconn *conn)
{
        const char *text = PQerrorMessage(conn), *cause = strstr(text, " failed: ");
        const char *sqlstate = sqlstate_in(text);
        int error = errno_in(text);

        text = cause == NULL ? text : cause + strlen(" failed: ");
        if (sqlstate != NULL)
                sql_look_end(reason_of(sqlstate), "%s", sqlstate + strlen("28P01: "));
        if (PQconnectionNeedsPassword(conn) == 1)
                sql_look_end(REASON_DENIED, "the server requires a password");
        if (strstr(text, "closed the connection") != NULL || strstr(text, "unexpected EOF") != NULL)
                sql_look_end(REASON_CLOSED, "%s", "");
        if (error != 0)
                sql_look_end(reason_from_errno(error, connected), "%s",
                             error == ECONNREFUSED ? "" : strerror(error));
        if (look->verify != NULL && strstr(text, "certificate") != NULL)
                sql_look_end(REASON_CERTIFICATE, "%s", text);
        sql_look_end(look->tls && strstr(text, "SSL") != NULL ? REASON_TLS : REASON_BAD_ANSWER, "%s", text);
}

/* Starts connecting to the numeric address. Uses nothing from this user's own setup: no service file,
 * .pgpass, certificates or Kerberos ticket. */
static PGconn *begin(void)
{
        const struct {
                const char *name, *value;
        } options[] = {
                {"hostaddr", look->address},
                {"host", look->verify}, /* Used only to verify the certificate. */
                {"port", look->port},
                {"user", look->user},
                {"password", look->password},
                {"dbname", look->database},
                {"sslmode", !look->tls             ? "disable"
                            : look->verify == NULL ? "require"
                                                   : "verify-full"},
                {"sslrootcert", look->ca},
                {"passfile", "/dev/null/none"},
                {"gssencmode", "disable"},
                {"application_name", "haven"},
        };
        const char *names[COUNT(options) + 1] = {0}, *values[COUNT(options) + 1] = {0};

        for (size_t i = 0; i < COUNT(options); i++) {
                names[i] = options[i].name;
                values[i] = options[i].value;
        }

        /* Set HOME to a path that cannot exist, so that libpq finds no user files. If HOME were unset, libpq
         * would look up the user's home directory, which can hang on a name service. */
        setenv("HOME", "/dev/null/none", 1);
        return PQconnectStartParams(names, values, 0);
}

static void forget_notice(void *user, const char *text)
{
}

static void log_in(PGconn *conn)
{
        PostgresPollingStatusType next = PGRES_POLLING_WRITING;

        if (PQstatus(conn) == CONNECTION_BAD)
                fail(conn);
        PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
        PQsetNoticeProcessor(conn, forget_notice, NULL);
        while (next != PGRES_POLLING_OK) {
                sql_look_wait(PQsocket(conn), next == PGRES_POLLING_READING ? POLLIN : POLLOUT, -1);
                next = PQconnectPoll(conn);
                if (!connected && PQstatus(conn) != CONNECTION_BAD && PQstatus(conn) != CONNECTION_STARTED) {
                        connected = true;
                        sql_look_connected();
                }
                if (next == PGRES_POLLING_FAILED)
                        fail(conn);
        }
}

/* Evaluates the first result of the query, and exits. */
static void judge(PGconn *conn, const PGresult *result)
{
        const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);

        switch (PQresultStatus(result)) {
        case PGRES_SINGLE_TUPLE: sql_look_answer(look, PQnfields(result) > 0 ? PQgetvalue(result, 0, 0) : "");
        case PGRES_TUPLES_OK: sql_look_answer(look, NULL);
        case PGRES_EMPTY_QUERY:
        case PGRES_COMMAND_OK: sql_look_answer(look, "");
        default: break;
        }
        if (sqlstate != NULL)
                sql_look_end(reason_of(sqlstate), "%s", PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY));
        fail(conn);
}

static PGconn *conn;

/* Closes the connection cleanly on every exit. */
static void hang_up(void)
{
        PQfinish(conn);
}

int main(void)
{
        const struct sql_look l = sql_look_begin();
        PGresult *result;

        look = &l;
        conn = begin();
        if (conn == NULL)
                sql_look_end(REASON_LOCAL, "out of memory");
        atexit(hang_up);
        log_in(conn);
        if (PQsendQuery(conn, l.query) != 1 || PQsetSingleRowMode(conn) != 1)
                fail(conn);
        for (;;) {
                while (PQisBusy(conn) == 0) {
                        result = PQgetResult(conn);
                        if (result == NULL)
                                sql_look_end(REASON_BAD_ANSWER, "no response to the query");
                        judge(conn, result);
                }
                sql_look_wait(PQsocket(conn), POLLIN, -1);
                if (PQconsumeInput(conn) != 1)
                        fail(conn);
        }
}
