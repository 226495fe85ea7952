/* The part of `haven check` that lists the UNLOGGED tables of a PostgreSQL server on this machine, because a
 * failover empties them. */
#include "tools/cli/offline.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/file.h"
#include "base/text.h"

#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define QUERY_TIMEOUT span_s(10)
#define OUTPUT_SIZE   65536

struct psql_context {
        const struct config_resource *resource;
        char uid[32], gid[32];                         /* options for setpriv */
        char host[PATH_MAX], port[32], path[PATH_MAX]; /* environment for psql */
        char output[OUTPUT_SIZE];
};

/* Reads the port and the socket directory from the fourth and fifth lines of postmaster.pid. Returns false if
 * no server is running. */
static bool find_running_server(struct psql_context *s)
{
        const struct config_resource *r = s->resource;
        const struct passwd *user = getpwnam(r->database.user);
        char path[PATH_MAX], text[2048] = "", *line[5], *at = text;

        text_format(path, sizeof(path), "%s/postmaster.pid", r->database.data);
        if (user == NULL || file_read(path, text, sizeof(text) - 1) <= 0)
                return false;
        for (size_t i = 0; i < ARRAY_SIZE(line); i++)
                line[i] = strsep(&at, "\n");
        if (line[4] == NULL || line[4][0] != '/')
                return false;
        text_format(s->port, sizeof(s->port), "PGPORT=%s", line[3]);
        text_format(s->host, sizeof(s->host), "PGHOST=%s", line[4]);
        text_format(s->path, sizeof(s->path), "PATH=%s%s" CHILD_SEARCH_PATH, r->database.programs,
                    r->database.programs[0] ? ":" : "");
        text_format(s->uid, sizeof(s->uid), "--reuid=%u", (unsigned int)user->pw_uid);
        text_format(s->gid, sizeof(s->gid), "--regid=%u", (unsigned int)user->pw_gid);
        return true;
}

/* Runs a query with psql as the server's user, and leaves the result in `s->output`. The database name is
 * passed in PGDATABASE, because psql could misinterpret it on the command line, for example as a connection
 * string. */
static bool run_query(struct psql_context *s, const char *database, const char *sql)
{
        char name[128];
        char *argv[] = {"/usr/bin/setpriv", s->uid, s->gid, "--clear-groups", "psql", "-XAtw", "-c",
                        (char *)sql,        NULL};
        struct child_run run = {.argv = argv,
                                .env = (char *[]){s->path, s->host, s->port, name,
                                                  "PGOPTIONS=-c search_path=pg_catalog", "LC_ALL=C.UTF-8",
                                                  NULL},
                                .limit = QUERY_TIMEOUT,
                                .errors = true,
                                .output = s->output,
                                .size = sizeof(s->output)};

        text_format(name, sizeof(name), "PGDATABASE=%s", database);
        int r = child_run(&run);
        if (r == 0 && run.used > 0 && s->output[run.used - 1] == '\n')
                s->output[run.used - 1] = '\0';
        if (r == 0 && run.status == 0)
                return true;
        fprintf(stderr,
                "on this machine: postgresql %s: cannot look for UNLOGGED tables: ", s->resource->name);
        text_print_sanitized(stderr, r != 0             ? strerror(-r)
                                     : run.status == -1 ? "the server is not responding"
                                                        : s->output);
        fputc('\n', stderr);
        return false;
}

/* Reports the UNLOGGED tables of one database. `hex` is the name of the database in hexadecimal. The name is
 * encoded so that it can be extracted reliably from psql's output: a name may contain any character, and the
 * output may also contain warnings. */
static void report_unlogged_tables(struct psql_context *s, const char *hex)
{
        char database[64] = "";
        unsigned int byte;

        for (size_t i = 0; i < sizeof(database) - 1 && sscanf(hex + 2 * i, "%2x", &byte) == 1; i++)
                database[i] = (char)byte;
        if (!run_query(
                    s, database,
                    "select 'tables=' || string_agg(format('%I.%s', current_database(), oid::regclass), ', ' order by relname) "
                    "from pg_class where relpersistence = 'u' and relkind = 'r'"))
                return;
        const char *tables = strstr(s->output, "tables=");
        if (tables == NULL)
                return;
        fprintf(stderr,
                "on this machine: postgresql %s: a failover or switchover empties the UNLOGGED tables ",
                s->resource->name);
        text_print_sanitized(stderr, tables + strlen("tables="));
        fputs("; to replicate such a table and keep its rows, run ALTER TABLE ... SET LOGGED\n", stderr);
}

void cli_check_unlogged_tables(const struct config_resource *r)
{
        static struct psql_context s;
        static char databases[OUTPUT_SIZE];

        s.resource = r;
        if (geteuid() != 0 || !find_running_server(&s) ||
            !run_query(
                    &s, "template1",
                    "select 'database=' || encode(textsend(datname), 'hex') || ';' from pg_database where datallowconn"))
                return;
        memcpy(databases, s.output, sizeof(databases));
        for (const char *at = databases; (at = strstr(at, "database=")) != NULL; at++)
                report_unlogged_tables(&s, at + strlen("database="));
}
