/* Implements `haven check` for the local PostgreSQL server: prints haven's overrides and all
 * incompatibilities. */
#include "database/postgresql/config/settings.h"

#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static void print_override(const char *name, const char *was, const struct pg_conf_entry *user,
                           const char *value, const char *why)
{
        char line[8192];
        size_t n = text_format(line, sizeof(line), "haven overrides %s = '%s' ", name, was);

        if (user == nullptr)
                n += text_format(line + n, sizeof(line) - n, "(the default)");
        else
                n += text_format(line + n, sizeof(line) - n, "(%s line %u)", user->file, user->line);
        if (value != nullptr)
                n += text_format(line + n, sizeof(line) - n, " with '%s'", value);
        text_format(line + n, sizeof(line) - n, ", because %s", why);
        puts(text_sanitize(line));
}

static void print_overridden_settings(const struct data_context *d)
{
        static const char durable[] = "a failover must not lose acknowledged commits";
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;
        const struct pg_overrides *all = pg_overrides_compute(d, nullptr);
        const struct pg_conf_entry *fsync = pg_conf_find(conf, "fsync"),
                                   *commit = pg_conf_find(conf, "synchronous_commit");

        for (const struct pg_override *o = all->item; o < all->item + all->count; o++)
                if (o->differs && o->reason != nullptr)
                        print_override(o->name, o->original, o->user_entry, o->value, o->reason);
        if (fsync != nullptr && !pg_conf_is_on(fsync->value))
                print_override(fsync->name, fsync->value, fsync, "on", durable);
        if (commit != nullptr && !pg_conf_is_on(commit->value) &&
            strcasecmp(commit->value, "remote_apply") != 0)
                print_override(commit->name, commit->value, commit, "on", durable);
        for (const struct pg_conf_entry *e = conf->entry; e < conf->entry + conf->count; e++)
                if (pg_conf_is_role_parameter(e->name) && e->value[0] != '\0' &&
                    !(e->in_auto_conf && conf->legacy))
                        print_override(
                                e->name, strcmp(e->name, "primary_conninfo") == 0 ? "..." : e->value, e,
                                nullptr,
                                strcmp(e->name, PG_SYNC_SLOTS_PARAMETER) == 0 && !e->in_auto_conf
                                        ? "haven lists the slots of the synchronous replicas; names that do not begin with " PG_SLOT_PREFIX
                                          " are kept"
                                        : "haven chooses the primary and the synchronous replicas");
}

static void check_hba_rules(const struct data_context *d)
{
        struct pg_hba_findings notes;
        char path[PG_PATH_SIZE], *text = pg_hba_generate(d, &notes);
        int error = errno;
        const char *user = d->settings.user;

        pg_hba_path(d, path);
        if (text == nullptr) {
                printf("incompatible: cannot read %s: %s\n", path, strerror(error));
                return;
        }
        free(text);
        printf("haven uses the rules in %s, and also allows connections by its replication role " PG_REPLICATION_USER
               " from the addresses of the group's nodes\n",
               path);
        if (notes.shadowed_line != 0)
                printf("haven overrides %s line %u with the rule 'local all %s peer', because haven connects as %s without a password. Other operating system users must then use TCP to log in as %s\n",
                       path, notes.shadowed_line, user, user, user);
        else if (notes.added_local_rule)
                printf("haven adds the rule 'local all %s peer', because haven connects as %s\n", user, user);
        if (notes.first_hostssl_line != 0 && d->settings.tls == DATA_TLS_PREFER)
                printf("%s line %u requires TLS, but the role " PG_REPLICATION_USER
                       " can also connect without TLS; to prevent that, set replication-tls = require or verify in haven.conf\n",
                       path, notes.first_hostssl_line);
}

/* Reports a port that haven would not know unless haven.conf sets it. There are two such cases. The running
 * server may have got its port from the command line or from PGPORT. Or the port is set only in a file inside
 * the data directory, which a new replica does not have yet. */
static void check_port(const struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        unsigned int port = pg_port(d);
        const char *path = PG_DATA_PATH(d, "postgresql.conf");

        if (d->settings.port != 0)
                return;
        if (pg->postmaster.pid != 0 && pg->postmaster.port != 0 && pg->postmaster.port != port)
                printf("incompatible: the server listens on port %u, but its configuration files select port %u; set "
                       "port = %u in haven.conf\n",
                       pg->postmaster.port, port, pg->postmaster.port);
        else if (port != 5432 && strcmp(pg->install.config, path) == 0)
                printf("incompatible: the nondefault port %u is set only in %s, a file that a new replica does not have yet; also set port = %u in haven.conf\n",
                       port, path, port);
}

/* Reports an option of the server's command line, given as NAME=VALUE, that would be lost when haven starts
 * the server. The options with which Debian's pg_ctlcluster passes the usual file locations are not
 * reported. */
static void check_command_line_option(const struct data_context *d, char *option)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char *value = text_sanitize(option);
        char *name = strsep(&value, "=");

        for (char *c = name; (c = strchr(c, '-')) != nullptr;)
                *c = '_';
        if (value == nullptr || strcmp(pg_conf_value(&pg->files.conf, name, ""), value) == 0 ||
            pg_conf_is_role_parameter(name) || strcmp(name, "external_pid_file") == 0)
                return;
        if (strcmp(name, "config_file") == 0) {
                if (!pg_is_same_file(value, pg->install.config))
                        printf("incompatible: the server was started with config_file=%s, but haven would use %s; set 'config' in haven.conf to the server's file\n",
                               value, pg->install.config);
        } else if (strcmp(name, "port") != 0 || (pg->postmaster.pid == 0 && d->settings.port == 0)) {
                printf("incompatible: the server was started with %s=%s on its command line, which haven does not pass when it starts the server; set the parameter in %s\n",
                       name, value, pg->install.config);
        }
}

/* Checks the options of the last start. postmaster.opts has each argument in double quotes. */
static void check_command_line(const struct data_context *d)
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
        char option[2048], *text = pg_conf_load_text(PG_DATA_PATH(d, "postmaster.opts"));
        char *at = text == nullptr || pg_get_engine(d)->files.conf.legacy ||
                                   strstr(text, PG_MAIN_CONF_FILE) != nullptr
                           ? nullptr
                           : text;
        const char *word;

        while (strsep(&at, "\"") != nullptr && (word = strsep(&at, "\"")) != nullptr)
                for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
                        if (word[0] != '-' || word[1] != options[i].letter)
                                continue;
                        const char *value = word + 2;
                        if (value[0] == '\0' && strsep(&at, "\"") != nullptr)
                                value = strsep(&at, "\"");
                        text_format(option, sizeof(option), "%s%s", options[i].prefix,
                                    value == nullptr ? "" : value);
                        check_command_line_option(d, option);
                }
        free(text);
}

static void check_apply_delay(const struct data_context *d)
{
        const struct pg_conf_entry *e =
                pg_conf_find(&pg_get_engine(d)->files.conf, "recovery_min_apply_delay");

        if (e != nullptr && strtod(e->value, nullptr) > 0)
                printf("incompatible: recovery_min_apply_delay is set in %s line %u; remove the "
                       "parameter, because a switchover requires a replica that is up to date. For a "
                       "delayed replica, set 'delay' in haven.conf instead\n",
                       e->file, e->line);
}

static void check_maintenance_database(PGconn *conn)
{
        auto_pqclear PGresult *r = pg_select(
                conn,
                "select from pg_database where datname = 'postgres' and datallowconn and datconnlimit <> 0");

        if (r != nullptr && PQntuples(r) == 0)
                puts("incompatible: replicas connect to the database postgres, which is missing or allows no connections; create it, or run ALTER DATABASE postgres ALLOW_CONNECTIONS true CONNECTION LIMIT -1");
}

/* Reports invalid rules in pg_hba.conf. A running server keeps its previous rules, but does not start with an
 * invalid one. */
static void check_hba_errors(PGconn *conn)
{
        static const char sql[] =
                "select current_setting('hba_file'), line_number, coalesce(error, 'invalid rule') from pg_hba_file_rules "
                "where type is null and line_number is not null";
        auto_pqclear PGresult *r = pg_select(conn, sql);
        char line[PG_PATH_SIZE + DATA_TEXT_SIZE];

        for (int i = 0; i < PQntuples(r); i++) {
                text_format(line, sizeof(line), "%s line %s: %s", pg_get_string(r, i, 0),
                            pg_get_string(r, i, 1), pg_get_string(r, i, 2));
                printf("incompatible: PostgreSQL rejects %s\n", text_sanitize(line));
        }
}

static void check_running_server(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        if (pg_get_engine(d)->postmaster.pid == 0)
                return;
        auto_pqfinish PGconn *conn = pg_connect_local(d, "template1", why, sizeof(why));
        auto_pqclear PGresult *r =
                pg_select(conn, "select subname from pg_subscription where subsynccommit = 'off'");

        for (int i = 0; i < PQntuples(r); i++) {
                text_copy(why, sizeof(why), pg_get_string(r, i, 0));
                printf("haven overrides synchronous_commit = 'off' of subscription %s with 'on', because a failover must "
                       "not lose rows that the subscription has received\n",
                       text_sanitize(why));
        }
        if (conn == nullptr && strstr(why, "role \"") != nullptr)
                printf("incompatible: haven needs a superuser named %s that can log in: %s\n",
                       d->settings.user, why);
        else if (conn == nullptr)
                printf("cannot connect to the running server, so its roles, subscriptions and access rules are not checked: %s\n",
                       why);
        else if (strcmp(PQparameterStatus(conn, "is_superuser") ?: "on", "on") != 0)
                printf("incompatible: the role %s is not a superuser, but haven needs superuser rights to manage the server\n",
                       d->settings.user);
        check_hba_errors(conn);
        check_maintenance_database(conn);
}

void pg_check_config(struct data_context *d)
{
        static struct pg_engine pg = {
                .install.log = "-"}; /* Keeps pg_find_installation() from creating a log file. */
        char why[DATA_TEXT_SIZE];

        d->engine_state = &pg;
        pg_find_installation(d);
        if (pg_report_unusable_data_dir(d) || (pg_has_data(d) && !pg_check_program_version(d))) {
                printf("incompatible: %s\n", d->observed.text);
                return;
        }
        if (!pg_has_data(d))
                return;
        if (!pg_settings_read(d))
                printf("incompatible: PostgreSQL rejects the configuration: %s\n", pg.files.error);
        if (pg_config_prevents_start(d, why))
                printf("incompatible: %s\n", why);
        if (pg_config_prevents_tls(d, why))
                printf("incompatible: %s\n", why);
        if (pg_find_missing_file(d, why))
                printf("incompatible: %s\n", why);
        pg_read_pid_file(d);
        check_port(d);
        check_command_line(d);
        if (pg_find_pg_ctl_options(d, why))
                puts(why);
        check_apply_delay(d);
        print_overridden_settings(d);
        check_hba_rules(d);
        check_running_server(d);
}
