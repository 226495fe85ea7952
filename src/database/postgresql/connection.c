/* haven-data's sessions in the local PostgreSQL server.
 *
 * Each new session costs the server a process and the loading of its catalogs, even if the client has given up. Replacing
 * every slow session would therefore keep an overloaded server overloaded. A session can also be stuck for good, so it is
 * still replaced, but each successor gets twice the time. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <string.h>
#include <sys/param.h>

#define CONNECT_TIMEOUT_MS 500
#define PATIENCE_MIN_MS    2000
#define PATIENCE_MAX_MS    30000

void pg_disconnect(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        PQfinish(pg->conn);
        PQfinish(pg->checkpoint_conn);
        PQfinish(pg->unlogged.reindex_conn);
        pg->conn = pg->checkpoint_conn = pg->unlogged.reindex_conn = nullptr;
}

/* Connects as the server's own user, whom haven_hba.conf admits without a password. The options override
 * configured defaults that would break haven's queries: a standby rejects serializable transactions, for
 * example. */
static PGconn *begin_session(const struct data_context *d, const char *database)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char port[16], options[512];
        const struct pg_connect_option all[] = {{"host", pg->postmaster.socket_dir},
                                                {"port", port},
                                                {"user", d->settings.user},
                                                {"dbname", database},
                                                {"application_name", "haven"},
                                                {"options", options},
                                                {nullptr, nullptr}};

        text_format(port, sizeof(port), "%u", pg->postmaster.port);
        text_format(options, sizeof(options),
                    "-c synchronous_commit=local -c search_path=pg_catalog -c statement_timeout=%d "
                    "-c default_transaction_read_only=off -c client_min_messages=error "
                    "-c default_transaction_isolation=read\\ committed -c standard_conforming_strings=on%s%s",
                    DATA_TIMEOUT_MS, pg->install.version >= 14 ? " -c idle_session_timeout=0" : "",
                    pg->install.version >= 17 ? " -c transaction_timeout=0" : "");
        return pg_begin_connect(all);
}

PGconn *pg_connect_local(const struct data_context *d, const char *database, char *why, size_t why_size)
{
        return pg_finish_connect(begin_session(d, database), CONNECT_TIMEOUT_MS, why, why_size);
}

static bool is_idle(const PGconn *conn)
{
        return PQtransactionStatus(conn) == PQTRANS_IDLE;
}

static bool is_pending(const PGconn *conn)
{
        return pg_is_connecting(conn) || PQtransactionStatus(conn) == PQTRANS_ACTIVE;
}

/* Waits for the session's start, or for a statement that has timed out. */
static bool wait_until_idle(struct pg_engine *pg)
{
        if (pg_is_connecting(pg->conn))
                (void)pg_wait_for_connect(pg->conn, CONNECT_TIMEOUT_MS);
        else
                PQclear(pg_wait_for_result(pg->conn, CONNECT_TIMEOUT_MS));
        if (is_pending(pg->conn))
                text_format(pg->query_error, sizeof(pg->query_error), "the connection timed out");
        else if (!is_idle(pg->conn))
                pg_copy_error_message(pg->conn, pg->query_error, sizeof(pg->query_error));
        return is_idle(pg->conn);
}

static bool replace_session(struct data_context *d, const char *database)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (is_pending(pg->conn))
                pg->conn_patience_ms = MIN(2 * MAX(pg->conn_patience_ms, PATIENCE_MIN_MS), PATIENCE_MAX_MS);
        pg_disconnect(d);
        if (pg->postmaster.socket_dir[0] == '\0') {
                text_format(pg->query_error, sizeof(pg->query_error),
                            "the server has not opened its Unix socket yet");
                return false;
        }
        pg->conn = begin_session(d, database);
        pg->conn_kept_until = data_now_ms() + MAX(pg->conn_patience_ms, PATIENCE_MIN_MS);
        return wait_until_idle(pg);
}

static bool ensure_session(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (is_idle(pg->conn))
                return true;
        if (is_pending(pg->conn) && data_now_ms() < pg->conn_kept_until ? wait_until_idle(pg)
                                                                        : replace_session(d, "postgres"))
                return true;
        /* The database "postgres" may have been dropped. */
        if (strstr(pg->query_error, "\"postgres\"") != nullptr && replace_session(d, "template1"))
                return true;
        if (!is_pending(pg->conn))
                pg_disconnect(d);
        return false;
}

PGresult *pg_poll_server(struct data_context *d, const char *sql)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (!ensure_session(d))
                return nullptr;
        PGresult *result = pg_select(pg->conn, sql);
        if (result == nullptr)
                pg_copy_error_message(pg->conn, pg->query_error, sizeof(pg->query_error));
        else
                pg->conn_patience_ms = 0;
        return result;
}
