/* The haven-look-mysql helper program. It logs in to a MariaDB or MySQL server with libmariadb and runs one
 * query. See sql_probe.h. */
#include "monitor/check/helpers/sql_probe.h"

#include "base/text.h"

#include <errmsg.h>
#include <errno.h>
#include <mysql.h>
#include <mysqld_error.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static MYSQL *mysql;
static bool connected;

/* Extracts the errno from a message such as "Can't connect to server on '10.0.0.1' (111)" or "... system
 * error: 104". Returns 0 if there is none. */
static int errno_from_message(const char *text)
{
        const char *at = strstr(text, "system error: ");

        if (at != nullptr)
                return atoi(at + strlen("system error: "));
        at = strrchr(text, '(');
        return at == nullptr ? 0 : atoi(at + 1);
}

[[noreturn]] static void exit_with_connection_error(unsigned code, const char *text)
{
        int error = errno_from_message(text);

        switch (code) {
        case CR_CONNECTION_ERROR:
        case CR_CONN_HOST_ERROR:
        case CR_SERVER_LOST:
        case CR_SERVER_LOST_EXTENDED:
        case CR_SERVER_GONE_ERROR:
                if (error == 0)
                        sql_probe_exit(REASON_CLOSED, "%s", "");
                /* EAGAIN and EINPROGRESS really mean that the server's response was invalid. When libmariadb
                 * rejects a packet header, it reports whatever errno an earlier non-blocking call has left
                 * behind. */
                if (error == EAGAIN || error == EINPROGRESS)
                        sql_probe_exit(REASON_BAD_RESPONSE, "%s", "");
                sql_probe_exit(reason_from_errno(error, connected), "%s",
                               error == ECONNREFUSED ? "" : strerror(error));
        case CR_UNKNOWN_HOST: sql_probe_exit(REASON_NAME_NOT_FOUND, "%s", "");
        case CR_SSL_CONNECTION_ERROR:
                sql_probe_exit(strstr(text, "certificate") != nullptr ||
                                               strstr(text, "Hostname verification") != nullptr
                                       ? REASON_CERTIFICATE
                                       : REASON_TLS,
                               "%s", text);
        case CR_AUTH_PLUGIN_CANNOT_LOAD: sql_probe_exit(REASON_DENIED, "%s", text);
        default: sql_probe_exit(REASON_BAD_RESPONSE, "%s", text);
        }
}

[[noreturn]] static void exit_with_mysql_error(void)
{
        unsigned code = mysql_errno(mysql);
        const char *text = mysql_error(mysql);

        switch (code) {
        case ER_ACCESS_DENIED_ERROR:
        case ER_ACCESS_DENIED_NO_PASSWORD_ERROR:
        case ER_DBACCESS_DENIED_ERROR:
        case ER_HOST_NOT_PRIVILEGED:
        case ER_TABLEACCESS_DENIED_ERROR:
        case ER_COLUMNACCESS_DENIED_ERROR: sql_probe_exit(REASON_DENIED, "%s", text);
        default: break;
        }
        /* The client library's own errors, which concern the connection, have codes in these two ranges. Any
         * other code is an error that the server has reported. */
        if ((code >= CR_MIN_ERROR && code <= CR_MAX_ERROR) || code >= CER_MIN_ERROR)
                exit_with_connection_error(code, text);
        sql_probe_exit(REASON_MISMATCH, "%s", text);
}

/* Waits for the socket events (MYSQL_WAIT_*) that libmariadb has asked for, and returns those that
 * occurred. */
static int wait_for_socket(int wanted)
{
        short events = (short)(((wanted & MYSQL_WAIT_READ) != 0 ? POLLIN : 0) |
                               ((wanted & MYSQL_WAIT_WRITE) != 0 ? POLLOUT : 0) |
                               ((wanted & MYSQL_WAIT_EXCEPT) != 0 ? POLLPRI : 0));
        int timeout_ms = (wanted & MYSQL_WAIT_TIMEOUT) != 0 ? (int)mysql_get_timeout_value_ms(mysql) : -1;
        short ready;

        if ((wanted & MYSQL_WAIT_READ) != 0 && !connected) {
                connected = true;
                sql_probe_report_connected();
        }
        ready = sql_probe_wait_socket((int)mysql_get_socket(mysql), events, timeout_ms);
        if (ready == 0)
                return MYSQL_WAIT_TIMEOUT;
        return ((ready & (POLLIN | POLLHUP | POLLERR)) != 0 ? wanted & MYSQL_WAIT_READ : 0) |
               ((ready & (POLLOUT | POLLHUP | POLLERR)) != 0 ? wanted & MYSQL_WAIT_WRITE : 0) |
               ((ready & POLLPRI) != 0 ? wanted & MYSQL_WAIT_EXCEPT : 0);
}

/* Tells the library to trust the system's CA certificates. Without an explicit list of trusted certificates,
 * MariaDB Connector/C 3.4 would accept a self-signed certificate. */
static void trust_system_certificates(void)
{
        static const char *const bundles[] = {"/etc/ssl/certs/ca-certificates.crt",
                                              "/etc/pki/tls/certs/ca-bundle.crt"};

        for (size_t i = 0; i < ARRAY_SIZE(bundles); i++)
                if (access(bundles[i], R_OK) == 0) {
                        mysql_options(mysql, MYSQL_OPT_SSL_CA, bundles[i]);
                        return;
                }
        mysql_options(mysql, MYSQL_OPT_SSL_CAPATH, "/etc/ssl/certs");
}

static void log_in(const struct sql_probe_settings *settings)
{
        MYSQL *done = nullptr;
        my_bool yes = 1, verify = settings->verify != nullptr;
        /* If the certificate must be verified, connect by host name, because the library compares the
         * certificate with the `host` argument. */
        const char *host = verify ? settings->verify : settings->address;
        unsigned off = 0, tcp = MYSQL_PROTOCOL_TCP;

        mysql_options(mysql, MYSQL_OPT_NONBLOCK, 0);
        mysql_options(mysql, MYSQL_OPT_PROTOCOL, &tcp);
        /* Disable LOAD DATA LOCAL, with which a malicious server could read files on this machine. */
        mysql_options(mysql, MYSQL_OPT_LOCAL_INFILE, &off);
        if (settings->source != nullptr)
                mysql_options(mysql, MYSQL_OPT_BIND, settings->source);
        /* Set this option even if TLS is off. MariaDB Connector/C 3.4 verifies certificates by default, and
         * would then insist on TLS. */
        mysql_options(mysql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
        if (settings->tls) {
                mysql_options(mysql, MYSQL_OPT_SSL_ENFORCE, &yes);
                if (verify && settings->ca == nullptr)
                        trust_system_certificates();
                else
                        mysql_options(mysql, MYSQL_OPT_SSL_CA, settings->ca);
        }
        for (int wanted =
                     mysql_real_connect_start(&done, mysql, host, settings->user, settings->password,
                                              settings->database, (unsigned)atoi(settings->port), nullptr, 0);
             wanted != 0;)
                wanted = mysql_real_connect_cont(&done, mysql, wait_for_socket(wanted));
        if (done == nullptr)
                exit_with_mysql_error();
}

/* Closes the database connection cleanly, without reading any remaining rows. Registered with atexit(). */
static void close_connection(void)
{
        mysql_close(mysql);
}

int main(void)
{
        const struct sql_probe_settings l = sql_probe_init();
        MYSQL_RES *result;
        MYSQL_ROW row = nullptr;
        int failed = 0;

        mysql = mysql_init(nullptr);
        if (mysql == nullptr)
                sql_probe_exit(REASON_LOCAL_ERROR, "out of memory");
        atexit(close_connection);
        log_in(&l);
        for (int wanted = mysql_real_query_start(&failed, mysql, l.query, strlen(l.query)); wanted != 0;)
                wanted = mysql_real_query_cont(&failed, mysql, wait_for_socket(wanted));
        if (failed != 0)
                exit_with_mysql_error();
        if (mysql_field_count(mysql) == 0)
                sql_probe_evaluate_and_exit(&l, ""); /* The statement has no result set. */
        result = mysql_use_result(mysql);
        if (result == nullptr)
                exit_with_mysql_error();
        for (int wanted = mysql_fetch_row_start(&row, result); wanted != 0;)
                wanted = mysql_fetch_row_cont(&row, result, wait_for_socket(wanted));
        if (row == nullptr && mysql_errno(mysql) != 0)
                exit_with_mysql_error();
        sql_probe_evaluate_and_exit(&l, row == nullptr ? nullptr : row[0] == nullptr ? "" : row[0]);
}
