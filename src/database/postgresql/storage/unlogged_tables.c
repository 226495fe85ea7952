/* Handles the UNLOGGED tables of a running PostgreSQL primary: lists them in the status, and rebuilds their
 * GiST indexes after a restart.
 *
 * The pages of an unlogged GiST index are ordered by a counter that PostgreSQL resets in recovery. An index
 * that was preserved (unlogged_stash.c) would be ahead of that counter, and could return wrong results. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The names of the UNLOGGED tables are read at least this often even if the files are unchanged, because
 * renaming a table changes no file. */
#define NAME_REFRESH_INTERVAL_MS 60000

struct unlogged_scan {
        struct data_context *d;
        uint32_t digest; /* Digest of the file numbers of all UNLOGGED relations; 0 if there are none. */
        bool with_names;
        struct pg_name_list names;
};

static const char *oid_from_directory(const char *directory)
{
        return strrchr(directory, '/') + 1;
}

/* Connects to the database with this OID. Returns NULL if it does not accept connections. */
static PGconn *connect_by_oid(struct data_context *d, const char *oid)
{
        char why[DATA_TEXT_SIZE];
        auto_pqclear PGresult *r =
                pg_query(pg_get_engine(d)->conn, DATA_TIMEOUT_MS,
                         "select datname from pg_database where oid = $1::oid", 1, &oid, nullptr);

        return PQntuples(r) == 1 ? pg_connect_local(d, pg_get_string(r, 0, 0), why, sizeof(why)) : nullptr;
}

/* Adds the names of the UNLOGGED tables with the given file numbers to s->names. The database's other
 * UNLOGGED tables are in other tablespaces, and are added when their own directory is scanned. */
static void add_table_names(struct unlogged_scan *s, const char *directory, const unsigned long *numbers,
                            size_t count)
{
        static const char sql[] =
                "select pg_relation_filenode(oid), format('%I.%s', current_database(), oid::regclass) "
                "from pg_class where relpersistence = 'u' and relkind in ('r', 'S') "
                "order by relkind = 'S', 2";
        auto_pqfinish PGconn *conn = connect_by_oid(s->d, oid_from_directory(directory));
        auto_pqclear PGresult *r = pg_select(conn, sql);
        char unknown[64];

        if (r == nullptr) {
                text_format(unknown, sizeof(unknown), "tables in the database with OID %s",
                            oid_from_directory(directory));
                pg_name_list_add(&s->names, unknown);
        }
        for (int i = 0; i < PQntuples(r); i++) {
                uint64_t number = pg_get_number(r, i, 0);

                for (size_t k = 0; k < count; k++)
                        if (numbers[k] == number)
                                pg_name_list_add(&s->names, pg_get_string(r, i, 1));
        }
}

static int scan_database(const char *directory, void *user)
{
        struct unlogged_scan *s = user;
        unsigned long *numbers;
        size_t count;
        int r = pg_unlogged_list(directory, &numbers, &count);

        for (size_t i = 0; i < count; i++)
                s->digest = (s->digest * 31 + (uint32_t)numbers[i]) << 1 | 1;
        if (r == 0 && count > 0 && s->with_names)
                add_table_names(s, directory, numbers, count);
        free(numbers);
        return r;
}

void pg_unlogged_update_warning(struct data_context *d)
{
        struct pg_unlogged_state *u = &pg_get_engine(d)->unlogged;
        struct unlogged_scan s = {.d = d};
        uint64_t began = data_now_ms();

        if (began < u->scan_due || pg_for_each_database(d, scan_database, &s) != 0)
                return;
        /* Wait 100 times as long as the scan took, so that scanning many files uses at most 1% of a CPU. */
        u->scan_due = began + 100 * (data_now_ms() - began);
        if (s.digest == u->digest && began < u->names_due)
                return;
        /* Query once more after a change, because the transaction that created a table may not have committed
         * yet. */
        u->names_due = s.digest == u->digest ? began + NAME_REFRESH_INTERVAL_MS : 0;
        u->digest = s.digest;
        s.with_names = true;
        if (s.digest != 0 && pg_for_each_database(d, scan_database, &s) != 0)
                return;
        pg_set_list_warning(d, PG_WARN_UNLOGGED, "a failover or switchover empties the UNLOGGED tables",
                            &s.names);
}

/* Starts REINDEX if the database has a PG_REINDEX_FILE. Returns 1 in that case, which ends the search. */
static int begin_reindex(const char *directory, void *user)
{
        static const char sql[] =
                "set statement_timeout = 0; do $$ declare i regclass; begin for i in select c.oid from pg_class c "
                "join pg_am a on a.oid = relam where relpersistence = 'u' and relkind = 'i' and amname = 'gist' "
                "loop execute format('reindex index %s', i); end loop; end $$";
        struct data_context *d = user;
        struct pg_unlogged_state *u = &pg_get_engine(d)->unlogged;

        text_format(u->reindex_file, sizeof(u->reindex_file), "%s/%s", directory, PG_REINDEX_FILE);
        if (pg_is_file_absent(u->reindex_file))
                return 0;
        u->reindex_conn = connect_by_oid(d, oid_from_directory(directory));
        if (u->reindex_conn != nullptr && PQsendQuery(u->reindex_conn, sql) == 1)
                return 1;
        PQfinish(u->reindex_conn);
        u->reindex_conn = nullptr;
        return 0;
}

void pg_unlogged_reindex(struct data_context *d, bool search)
{
        struct pg_unlogged_state *u = &pg_get_engine(d)->unlogged;
        char why[DATA_TEXT_SIZE];

        while (u->reindex_conn != nullptr &&
               (PQconsumeInput(u->reindex_conn) != 1 || !PQisBusy(u->reindex_conn))) {
                auto_pqclear PGresult *r = PQgetResult(u->reindex_conn);
                bool ended = r == nullptr, failed = !ended && PQresultStatus(r) != PGRES_COMMAND_OK;

                if (failed) {
                        pg_copy_error_message(u->reindex_conn, why, sizeof(why));
                        pg_set_warning(
                                d, PG_WARN_REINDEX,
                                "cannot rebuild the GiST indexes of UNLOGGED tables: %s; run REINDEX on these indexes",
                                why);
                } else if (ended && PQstatus(u->reindex_conn) == CONNECTION_OK) {
                        pg_clear_warning(d, PG_WARN_REINDEX);
                        search = unlink(u->reindex_file) == 0;
                }
                if (failed || ended) {
                        PQfinish(u->reindex_conn);
                        u->reindex_conn = nullptr;
                }
        }
        if (search && u->reindex_conn == nullptr)
                (void)pg_for_each_database(d, begin_reindex, d);
}
