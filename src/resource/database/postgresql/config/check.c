/* Implements `haven check` for the local PostgreSQL server: prints haven's overrides and all
 * incompatibilities. */
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static void print_override(const char *name, const char *was, const struct pg_entry *user, const char *value,
                           const char *why)
{
        char line[8192];
        size_t n = text_format(line, sizeof(line), "haven overrides %s = '%s' ", name, was);

        if (user == NULL)
                n += text_format(line + n, sizeof(line) - n, "(the default)");
        else
                n += text_format(line + n, sizeof(line) - n, "(%s line %u)", user->file, user->line);
        if (value != NULL)
                n += text_format(line + n, sizeof(line) - n, " with '%s'", value);
        text_format(line + n, sizeof(line) - n, ", because %s", why);
        puts(text_clean(line));
}

static void check_overrides(const struct data *d)
{
        static const char durable[] = "a failover must not lose acknowledged commits";
        const struct pg_conf *conf = &pg_of(d)->files.conf;
        const struct pg_overrides *all = pg_overrides_make(d, NULL);
        const struct pg_entry *fsync = pg_conf_find(conf, "fsync"),
                              *commit = pg_conf_find(conf, "synchronous_commit");

        for (const struct pg_override *o = all->item; o < all->item + all->count; o++)
                if (o->changes && o->why != NULL)
                        print_override(o->name, o->was, o->user, o->value, o->why);
        if (fsync != NULL && !pg_conf_is_on(fsync->value))
                print_override(fsync->name, fsync->value, fsync, "on", durable);
        if (commit != NULL && !pg_conf_is_on(commit->value) && strcasecmp(commit->value, "remote_apply") != 0)
                print_override(commit->name, commit->value, commit, "on", durable);
        for (const struct pg_entry *e = conf->entry; e < conf->entry + conf->count; e++)
                if (pg_conf_is_replication(e->name) && e->value[0] != '\0' && !(e->altered && conf->legacy))
                        print_override(e->name, strcmp(e->name, "primary_conninfo") == 0 ? "..." : e->value,
                                       e, NULL, "haven chooses the primary and the synchronous replicas");
}

static void check_rules(const struct data *d)
{
        struct pg_hba_notes notes;
        char path[PG_PATH], *text = pg_hba_make(d, &notes);
        int error = errno;
        const char *user = d->settings.user;

        pg_hba_path(d, path);
        if (text == NULL) {
                printf("incompatible: cannot read %s: %s\n", path, strerror(error));
                return;
        }
        free(text);
        printf("haven uses the rules in %s, and also allows connections by its replication role " PG_ROLE
               " from the addresses of the group's nodes\n",
               path);
        if (notes.hidden != 0)
                printf("haven overrides %s line %u with the rule 'local all %s peer', because haven connects as %s without a password. Other operating system users must then use TCP to log in as %s\n",
                       path, notes.hidden, user, user, user);
        else if (notes.added)
                printf("haven adds the rule 'local all %s peer', because haven connects as %s\n", user, user);
        if (notes.demands_tls != 0 && d->settings.tls == DATA_TLS_PREFER)
                printf("%s line %u requires TLS, but the role " PG_ROLE
                       " can also connect without TLS; to prevent that, set replication-tls = require or verify in haven.conf\n",
                       path, notes.demands_tls);
}

/* Reports a port that haven would not know unless haven.conf sets it. There are two such cases. The running
 * server may have got its port from the command line or from PGPORT. Or the port is set only in a file inside
 * the data directory, which a new replica does not have yet. */
static void check_port(const struct data *d)
{
        const struct pg *pg = pg_of(d);
        unsigned int port = pg_port(d);
        char path[PG_PATH];

        if (d->settings.port != 0)
                return;
        if (pg->running.pid != 0 && pg->running.port != 0 && pg->running.port != port)
                printf("incompatible: the server listens on port %u, but its configuration files select port %u; set "
                       "port = %u in haven.conf\n",
                       pg->running.port, port, pg->running.port);
        else if (port != 5432 && strcmp(pg->place.config, pg_path(d, "postgresql.conf", path)) == 0)
                printf("incompatible: the nondefault port %u is set only in %s, a file that a new replica does not have yet; also set port = %u in haven.conf\n",
                       port, path, port);
}

/* Reports an option of the server's command line, given as NAME=VALUE, that would be lost when haven starts
 * the server. The options with which Debian's pg_ctlcluster passes the usual file locations are not
 * reported. */
static void check_option(const struct data *d, char *option)
{
        const struct pg *pg = pg_of(d);
        char *value = text_clean(option);
        char *name = strsep(&value, "=");

        for (char *c = name; (c = strchr(c, '-')) != NULL;)
                *c = '_';
        if (value == NULL || strcmp(pg_conf_value(&pg->files.conf, name, ""), value) == 0 ||
            pg_conf_is_replication(name) || strcmp(name, "external_pid_file") == 0)
                return;
        if (strcmp(name, "config_file") == 0) {
                if (!pg_is_same_file(value, pg->place.config))
                        printf("incompatible: the server was started with config_file=%s, but haven would use %s; set 'config' in haven.conf to the server's file\n",
                               value, pg->place.config);
        } else if (strcmp(name, "port") != 0 || (pg->running.pid == 0 && d->settings.port == 0)) {
                printf("incompatible: the server was started with %s=%s on its command line, which haven does not pass when it starts the server; set the parameter in %s\n",
                       name, value, pg->place.config);
        }
}

/* Checks the options of the last start. postmaster.opts has each argument in double quotes. */
static void check_command_line(const struct data *d)
{
        static const struct {
                char letter;
                const char *prefix;
        } options[] = {{'c', ""},
                       {'-', ""},
                       {'p', "port="},
                       {'h', "listen_addresses="},
                       {'k', "unix_socket_directories="},
                       {'N', "max_connections="},
                       {'B', "shared_buffers="},
                       {'S', "work_mem="}};
        char path[PG_PATH], option[2048], *text = pg_conf_load(pg_path(d, "postmaster.opts", path));
        char *at = text == NULL || pg_of(d)->files.conf.legacy || strstr(text, PG_MAIN_FILE) != NULL ? NULL
                                                                                                     : text;
        const char *word;

        while (strsep(&at, "\"") != NULL && (word = strsep(&at, "\"")) != NULL)
                for (size_t i = 0; i < COUNT(options); i++) {
                        if (word[0] != '-' || word[1] != options[i].letter)
                                continue;
                        const char *value = word + 2;
                        if (value[0] == '\0' && strsep(&at, "\"") != NULL)
                                value = strsep(&at, "\"");
                        text_format(option, sizeof(option), "%s%s", options[i].prefix,
                                    value == NULL ? "" : value);
                        check_option(d, option);
                }
        free(text);
}

static void check_delay(const struct data *d)
{
        const struct pg_entry *e = pg_conf_find(&pg_of(d)->files.conf, "recovery_min_apply_delay");

        if (e != NULL && strtod(e->value, NULL) > 0)
                printf("incompatible: recovery_min_apply_delay is set in %s line %u; remove the "
                       "parameter, because a switchover requires a replica that is up to date. For a "
                       "delayed replica, set 'delay' in haven.conf instead\n",
                       e->file, e->line);
}

static void check_maintenance_database(PGconn *conn)
{
        PGresult *r = pg_ask(
                conn, DATA_PATIENCE_MS,
                "select from pg_database where datname = 'postgres' and datallowconn and datconnlimit <> 0",
                0, NULL, NULL);

        if (r != NULL && PQntuples(r) == 0)
                puts("incompatible: replicas connect to the database postgres, which is missing or allows no connections; create it, or run ALTER DATABASE postgres ALLOW_CONNECTIONS true CONNECTION LIMIT -1");
        PQclear(r);
}

/* Reports invalid rules in pg_hba.conf. A running server keeps its previous rules, but does not start with an
 * invalid one. */
static void check_rule_errors(PGconn *conn)
{
        static const char sql[] =
                "select current_setting('hba_file'), line_number, coalesce(error, 'invalid rule') from pg_hba_file_rules "
                "where type is null and line_number is not null";
        PGresult *r = pg_ask(conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        char line[PG_PATH + DATA_TEXT];

        for (int i = 0; i < PQntuples(r); i++) {
                text_format(line, sizeof(line), "%s line %s: %s", pg_value(r, i, 0), pg_value(r, i, 1),
                            pg_value(r, i, 2));
                printf("incompatible: PostgreSQL rejects %s\n", text_clean(line));
        }
        PQclear(r);
}

static void check_running_server(struct data *d)
{
        char why[DATA_TEXT];

        if (pg_of(d)->running.pid == 0)
                return;
        PGconn *conn = pg_connect_local(d, "template1", why, sizeof(why));
        PGresult *r =
                pg_ask(conn, DATA_PATIENCE_MS,
                       "select subname from pg_subscription where subsynccommit = 'off'", 0, NULL, NULL);

        for (int i = 0; i < PQntuples(r); i++) {
                text_copy(why, sizeof(why), pg_value(r, i, 0));
                printf("haven overrides synchronous_commit = 'off' of subscription %s with 'on', because a failover must "
                       "not lose rows that the subscription has received\n",
                       text_clean(why));
        }
        if (conn == NULL && strstr(why, "role \"") != NULL)
                printf("incompatible: haven needs a superuser named %s that can log in: %s\n",
                       d->settings.user, why);
        else if (conn == NULL)
                printf("cannot connect to the running server, so its roles, subscriptions and access rules are not checked: %s\n",
                       why);
        else if (strcmp(PQparameterStatus(conn, "is_superuser") ?: "on", "on") != 0)
                printf("incompatible: the role %s is not a superuser, but haven needs superuser rights to manage the server\n",
                       d->settings.user);
        check_rule_errors(conn);
        PQclear(r);
        check_maintenance_database(conn);
        PQfinish(conn);
}

void pg_check(struct data *d)
{
        static struct pg pg = {.place.log = "-"}; /* Keeps pg_place_find() from creating a log file. */
        char why[DATA_TEXT];

        d->own = &pg;
        pg_place_find(d);
        if (pg_data_refuses(d) || (pg_has_data(d) && !pg_programs_fit(d))) {
                printf("incompatible: %s\n", d->is.text);
                return;
        }
        if (!pg_has_data(d))
                return;
        if (!pg_settings_read(d))
                printf("incompatible: PostgreSQL rejects the configuration: %s\n", pg.files.error);
        if (pg_prevents_start(d, why))
                printf("incompatible: %s\n", why);
        if (pg_prevents_tls(d, why))
                printf("incompatible: %s\n", why);
        if (pg_lacks_file(d, why))
                printf("incompatible: %s\n", why);
        pg_running_read(d);
        check_port(d);
        check_command_line(d);
        check_delay(d);
        check_overrides(d);
        check_rules(d);
        check_running_server(d);
}
