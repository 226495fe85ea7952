/* The part of `haven check` that inspects the databases on this machine. It warns about missing
 * prerequisites, and about settings and tables that do not suit replication. */
#include "tools/cli/offline.h"

#include "api/print.h"
#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/file.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "database/mariadb/table_scan.h"
#include "database/settings.h"
#include "state/paths.h"

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* --- Server settings --- */

/* The part of `haven check` that reports which settings of an existing database server on this machine haven
 * would change. The database helper program haven-data does the analysis. */

#define HAVEN_DATA_TIMEOUT span_s(180)

/* Builds the settings that are passed to haven-data. The state file and the secret are set to dummy values.
 * haven-data does not use them for a check, but rejects settings that lack them. */
static void build_haven_data_settings(struct data_settings *s, const struct config *c,
                                      const struct config_group *g, int self)
{
        memset(s, 0, sizeof(*s));
        data_settings_from_config(s, c, g, config_replicated_resource(g));
        text_copy(s->group, sizeof(s->group), g->name);
        text_copy(s->memory, sizeof(s->memory), "/nonexistent/memory");
        text_copy(s->secret, sizeof(s->secret), "-");
        s->self = (uint8_t)self;
        for (size_t i = 0; i < g->node_count; i++) {
                const struct config_node *n = &c->node[g->node[i]];

                text_copy(s->node[g->node[i]].name, DATA_NAME_SIZE, n->name);
                if (config_node_ip(n) != nullptr)
                        ip_format(config_node_ip(n), s->node[g->node[i]].address);
        }
}

static int run_haven_data_check(const struct data_settings *s, const char *engine, struct child_run *run)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        char path[PATH_SIZE];
        char *argv[] = {path, (char *)engine, "check", nullptr};
        size_t n = data_settings_encode(s, text, sizeof(text));
        int r = path_find_program("haven-data", path);

        if (r != 0)
                return r;
        run->input = memory_file_create("settings", text, n);
        if (run->input < 0)
                return run->input;
        run->argv = argv;
        r = child_run(run);
        run->argv = nullptr;
        close(run->input);
        return r;
}

/* Prints on stderr which settings of the group's existing database server haven would override, and which are
 * incompatible with haven. */
static void cli_check_database_settings(const struct config *c, const struct config_group *g, int self)
{
        static struct data_settings settings;
        static char output[65536];
        const struct config_resource *r = config_replicated_resource(g);
        const char *engine = config_resource_type_name(r->kind);
        struct child_run run = {.env = (char *[]){CHILD_PATH_VARIABLE, "LANG=C.UTF-8", nullptr},
                                .limit = HAVEN_DATA_TIMEOUT,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};

        if (access(config_replicated_path(r), F_OK) == -1 && errno == ENOENT)
                return;
        if (geteuid() != 0) {
                fprintf(stderr,
                        "on this machine: %s %s: run haven check as root to check the server's configuration\n",
                        engine, r->name);
                return;
        }
        build_haven_data_settings(&settings, c, g, self);
        int error = run_haven_data_check(&settings, engine, &run);
        char *rest = error == 0 ? output : nullptr, *line;
        while ((line = strsep(&rest, "\n")) != nullptr)
                if (line[0] != '\0')
                        fprintf(stderr, "on this machine: %s %s: %s\n", engine, r->name, text_sanitize(line));
        if (error != 0 || run.status != 0)
                fprintf(stderr, "on this machine: %s %s: cannot check the server's configuration: %s\n",
                        engine, r->name,
                        error != 0
                                ? strerror(-error)
                                : "the helper program haven-data failed or timed out; run 'haven check' again");
}

/* --- UNLOGGED tables --- */

/* The part of `haven check` that lists the UNLOGGED tables of a PostgreSQL server on this machine, because a
 * failover empties them. */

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
static bool find_running_server(struct psql_context *psql)
{
        const struct config_resource *r = psql->resource;
        const struct passwd *user = getpwnam(r->database.user);
        char path[PATH_MAX], text[2048] = "", *line[5], *at = text;

        text_format(path, sizeof(path), "%s/postmaster.pid", r->database.data);
        if (user == nullptr || file_read(path, text, sizeof(text) - 1) <= 0)
                return false;
        for (size_t i = 0; i < ARRAY_SIZE(line); i++)
                line[i] = strsep(&at, "\n");
        if (line[4] == nullptr || line[4][0] != '/')
                return false;
        text_format(psql->port, sizeof(psql->port), "PGPORT=%s", line[3]);
        text_format(psql->host, sizeof(psql->host), "PGHOST=%s", line[4]);
        text_format(psql->path, sizeof(psql->path), "PATH=%s%s" CHILD_SEARCH_PATH, r->database.programs,
                    r->database.programs[0] ? ":" : "");
        text_format(psql->uid, sizeof(psql->uid), "--reuid=%u", (unsigned int)user->pw_uid);
        text_format(psql->gid, sizeof(psql->gid), "--regid=%u", (unsigned int)user->pw_gid);
        return true;
}

/* Runs a query with psql as the server's user, and leaves the result in `psql->output`. The database name is
 * passed in PGDATABASE, because psql could misinterpret it on the command line, for example as a connection
 * string. */
static bool run_query(struct psql_context *psql, const char *database, const char *sql)
{
        char name[128];
        char *argv[] = {"/usr/bin/setpriv", psql->uid, psql->gid, "--clear-groups", "psql", "-XAtw", "-c",
                        (char *)sql,        nullptr};
        struct child_run run = {.argv = argv,
                                .env = (char *[]){psql->path, psql->host, psql->port, name,
                                                  "PGOPTIONS=-c search_path=pg_catalog", "LC_ALL=C.UTF-8",
                                                  nullptr},
                                .limit = QUERY_TIMEOUT,
                                .errors = true,
                                .output = psql->output,
                                .size = sizeof(psql->output)};

        text_format(name, sizeof(name), "PGDATABASE=%s", database);
        int r = child_run(&run);
        if (r == 0 && run.used > 0 && psql->output[run.used - 1] == '\n')
                psql->output[run.used - 1] = '\0';
        if (r == 0 && run.status == 0)
                return true;
        print_line(stderr, 0, "on this machine: postgresql %s: cannot look for UNLOGGED tables: %s",
                   psql->resource->name,
                   r != 0             ? strerror(-r)
                   : run.status == -1 ? "the server is not responding"
                                      : psql->output);
        return false;
}

/* Reports the UNLOGGED tables of one database. `hex` is the name of the database in hexadecimal. The name is
 * encoded so that it can be extracted reliably from psql's output: a name may contain any character, and the
 * output may also contain warnings. */
static void report_unlogged_tables(struct psql_context *psql, const char *hex)
{
        char database[64] = "";
        unsigned int byte;

        for (size_t i = 0; i < sizeof(database) - 1 && sscanf(hex + 2 * i, "%2x", &byte) == 1; i++)
                database[i] = (char)byte;
        if (!run_query(
                    psql, database,
                    "select 'tables=' || string_agg(format('%I.%s', current_database(), oid::regclass), ', ' order by relname) "
                    "from pg_class where relpersistence = 'u' and relkind = 'r'"))
                return;
        const char *tables = strstr(psql->output, "tables=");
        if (tables == nullptr)
                return;
        print_line(
                stderr, 0,
                "on this machine: postgresql %s: a failover or switchover empties the UNLOGGED tables %s; to replicate such a table and keep its rows, run ALTER TABLE ... SET LOGGED",
                psql->resource->name, tables + strlen("tables="));
}

/* Warns on stderr if the PostgreSQL server of `r` is running and has UNLOGGED tables, which are not
 * replicated. */
static void cli_check_unlogged_tables(const struct config_resource *r)
{
        static struct psql_context psql;
        static char databases[OUTPUT_SIZE];

        psql.resource = r;
        if (geteuid() != 0 || !find_running_server(&psql) ||
            !run_query(
                    &psql, "template1",
                    "select 'database=' || encode(textsend(datname), 'hex') || ';' from pg_database where datallowconn"))
                return;
        memcpy(databases, psql.output, sizeof(databases));
        for (const char *at = databases; (at = strstr(at, "database=")) != nullptr; at++)
                report_unlogged_tables(&psql, at + strlen("database="));
}

/* --- Prerequisites --- */

/* Warns if DRBD's tools or the backing device are missing. */
static void check_drbd_prerequisites(const struct config_resource *r)
{
        if (access("/usr/sbin/drbdadm", X_OK) == -1 && access("/sbin/drbdadm", X_OK) == -1)
                fprintf(stderr, "on this machine: drbd %s: drbdadm is not installed; install drbd-utils\n",
                        r->name);
        if (access(r->drbd.disk, F_OK) == -1)
                fprintf(stderr,
                        "on this machine: drbd %s: the backing device %s is missing; create or attach the device, or correct the 'disk' setting\n",
                        r->name, r->drbd.disk);
}

static void warn_nontransactional_tables(const struct config_resource *r)
{
        struct maria_table_counts tables;
        char names[8192];
        int error = maria_find_nontransactional_tables(config_as_database(r)->data, &tables, names,
                                                       sizeof(names));

        if (names[0] != '\0')
                fprintf(stderr,
                        "on this machine: mariadb %s: non-transactional tables can lose rows in a crash or failover: %s; "
                        "convert them with ALTER TABLE ... ENGINE=InnoDB\n",
                        r->name, names);
        if (error != 0 && error != -ENOENT)
                fprintf(stderr,
                        "on this machine: mariadb %s: cannot search %s for non-transactional tables: %s; such tables (MyISAM, Aria) can lose rows in a failover, so repeat 'haven check' as root or look for them manually\n",
                        r->name, config_as_database(r)->data, strerror(-error));
}

static void check_database_prerequisites(const struct config_resource *r)
{
        const char *kind = config_resource_type_name(r->kind);

        if (!getpwnam(config_as_database(r)->user))
                fprintf(stderr,
                        "on this machine: %s %s: user %s does not exist; install the database "
                        "server package\n",
                        kind, r->name, config_as_database(r)->user);
        if (config_as_database(r)->config_file[0] && access(config_as_database(r)->config_file, F_OK) == -1)
                fprintf(stderr,
                        "on this machine: %s %s: the configuration file %s is missing; create the file, or correct the 'config' setting\n",
                        kind, r->name, config_as_database(r)->config_file);
        if (r->kind == RESOURCE_MARIADB)
                warn_nontransactional_tables(r);
        if (r->kind == RESOURCE_POSTGRESQL)
                cli_check_unlogged_tables(r);
}

void cli_check_databases(const struct config *c, int self)
{
        for (size_t i = 0; self >= 0 && i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                const struct config_resource *r = config_replicated_resource(g);

                if (!r || r->kind == RESOURCE_VOLUME || !memchr(g->node, self, g->node_count))
                        continue;
                if (r->kind == RESOURCE_DRBD) {
                        check_drbd_prerequisites(r);
                        continue;
                }
                check_database_prerequisites(r);
                if (getpwnam(config_as_database(r)->user))
                        cli_check_database_settings(c, g, self);
        }
}
