/* Detects during normal operation what would fail at the next restart or promotion of the PostgreSQL
 * server. */
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILES_MS 1000
#define TLS_MS   30000

static bool find_hba_error(struct data *d, char to[static DATA_TEXT])
{
        static const char sql[] =
                "select line_number, coalesce(error, 'invalid rule') from pg_hba_file_rules "
                "where type is null and line_number is not null limit 1";
        const struct pg *pg = pg_of(d);
        char user[PG_PATH], path[PG_PATH];

        pg_hba_path(d, user);
        if (pg->files.hba_error < 0) {
                text_format(to, DATA_TEXT, "cannot generate the access rules from %s: %s", user,
                            data_error_text(-pg->files.hba_error));
                return true;
        }
        PGresult *r = pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        bool found = PQntuples(r) > 0;
        if (found) {
                char *text = pg_conf_load(pg_path(d, PG_HBA_FILE, path));
                unsigned int line = (unsigned int)pg_number(r, 0, 0), origin = pg_hba_origin(text, line);

                text_format(to, DATA_TEXT, "%s in file \"%s\" line %u", pg_value(r, 0, 1),
                            origin != 0 ? user : path, origin != 0 ? origin : line);
                free(text);
        }
        PQclear(r);
        return found;
}

static bool find_file_error(struct data *d, char to[static DATA_TEXT])
{
        text_copy(to, DATA_TEXT, pg_of(d)->files.error);
        return to[0] != '\0' || find_hba_error(d, to) || pg_prevents_start(d, to) || pg_lacks_file(d, to);
}

bool pg_would_start(struct data *d, char why[static DATA_TEXT])
{
        const struct pg *pg = pg_of(d);

        if (pg_settings_read(d) && pg->seen.up && pg->seen.ours)
                pg_hba_follow(d);
        return !find_file_error(d, why);
}

static void check_files(struct data *d)
{
        char why[DATA_TEXT];

        if (find_file_error(d, why))
                pg_warn(d, PG_WARN_CONFIG, "the server is running, but its next start would fail: %s", why);
        else
                pg_warn_clear(d, PG_WARN_CONFIG);
}

/* Returns true if a socket listens on the address. The test is whether bind() fails: with SO_REUSEADDR, only
 * a listening socket makes it fail. */
static bool is_listening(const struct data *d, const struct ip *ip)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, pg_of(d)->running.port, &address);
        int fd = socket(ip->family, SOCK_STREAM | SOCK_CLOEXEC, 0), one = 1;

        if (fd == -1)
                return true;
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
        bool listening = bind(fd, (struct sockaddr *)&address, size) == -1;
        close(fd);
        return listening;
}

static bool find_deaf_address(const struct data *d, char to[static IP_TEXT])
{
        const struct data_settings *s = &d->settings;
        struct ip ip;

        for (size_t i = 0; i < s->virtual_ips.count; i++)
                if (!is_listening(d, &s->virtual_ips.ip[i]))
                        return ip_format(&s->virtual_ips.ip[i], to) != NULL;
        return ip_parse(data_node_address(&s->node[s->self]), &ip) == 0 && !is_listening(d, &ip) &&
               ip_format(&ip, to) != NULL;
}

/* Tests the server's TLS setup by connecting to it as a replica would after this server's promotion. Only TLS
 * errors are recorded here; other errors are reported elsewhere. */
static void probe_tls(struct data *d)
{
        struct pg_readiness *state = &pg_of(d)->readiness;
        char why[DATA_TEXT] = "";

        if (d->settings.tls == DATA_TLS_PREFER ||
            (data_now_ms() < state->tls_due && state->tls_error[0] == '\0'))
                return;
        state->tls_due = data_now_ms() + TLS_MS;
        pg_interrupt_by(d->talk);
        PGconn *conn = pg_node_connect(d, d->settings.self, true, why, sizeof(why));
        pg_interrupt_by(-1);
        if (conn != NULL)
                state->tls_error[0] = '\0';
        else if (strstr(why, "SSL") != NULL || strstr(why, "certificate") != NULL)
                text_copy(state->tls_error, sizeof(state->tls_error), why);
        PQfinish(conn);
}

static void check_promotion(struct data *d)
{
        const struct pg *pg = pg_of(d);
        char why[DATA_TEXT], address[IP_TEXT];

        probe_tls(d);
        if (pg_settings_are_stuck(d))
                pg_warn(d, PG_WARN_PROMOTION,
                        "haven cannot change the server's role or its synchronous replicas: %s",
                        pg->files.error);
        else if (find_deaf_address(d, address))
                pg_warn(d, PG_WARN_PROMOTION,
                        "the server does not listen on %s; restart the server, and if that does not help, set "
                        "listen_addresses = '*'",
                        address);
        else if (pg->files.error[0] == '\0' && pg_prevents_tls(d, why))
                pg_warn(d, PG_WARN_PROMOTION, "%s", why);
        else if (pg->readiness.tls_error[0] != '\0')
                pg_warn(d, PG_WARN_PROMOTION, "a replica cannot connect to this server with TLS: %s",
                        pg->readiness.tls_error);
        else
                pg_warn_clear(d, PG_WARN_PROMOTION);
}

/* Returns true if the error that pg_file_settings shows for the parameter really calls for a restart. It does
 * not if the command line already sets the parameter to haven's value. PostgreSQL then reports an error for
 * as long as the command line overrides the parameter. */
static bool is_pending(const struct data *d, const char *name)
{
        const struct pg_override *o = pg_override_find(pg_overrides_make(d, NULL), name);
        char running[sizeof(o->value)];

        return o == NULL || !pg_option_read(d, name, running, sizeof(running)) ||
               strcmp(running, o->value) != 0;
}

/* Warns about settings that need a restart. The files are valid, so an error in pg_file_settings means that a
 * parameter cannot change without a restart. Unlike pending_restart, this also covers changes that were saved
 * but not reloaded. */
static void check_restart(struct data *d)
{
        static const char sql[] =
                "select s.name from pg_settings s where context = 'postmaster' and exists (select from pg_file_settings f "
                "where lower(f.name) = lower(s.name) and f.error is not null or f.error like '%\"' || s.name || '\"%') "
                "order by 1";
        const struct pg *pg = pg_of(d);
        PGresult *r =
                pg->files.error[0] != '\0' ? NULL : pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        unsigned int raised = pg_limits_raised(d);
        struct pg_names names = {0};
        char text[PG_WARNING_TEXT];

        if (r == NULL)
                return;
        for (int i = 0; i < PG_LIMITS; i++)
                if (raised >> i & 1)
                        pg_names_add(&names, pg_limit_name(i));
        for (int i = 0; i < PQntuples(r); i++)
                if (strstr(names.text, pg_value(r, i, 0)) == NULL && is_pending(d, pg_value(r, i, 0)))
                        pg_names_add(&names, pg_value(r, i, 0));
        PQclear(r);
        if (names.text[0] == '\0')
                pg_warn_clear(d, PG_WARN_RESTART);
        else
                pg_warn(d, PG_WARN_RESTART, "the server does not use the configured value of %s yet; %s",
                        pg_names_text(&names, text),
                        raised != 0
                                ? "a replica cannot use a lower value than the primary, so the value takes effect only after a switchover to this node"
                                : "a restart is required");
}

/* Restarts a replica whose limits or listen addresses are outdated. This is done only while it has a primary,
 * because otherwise it might have to be promoted at any moment. */
static void check_replica(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool replicates = pg->seen.streams || (pg->seen.paused && d->want.delay != 0);
        bool may_restart = pg_has_owner(d) && !d->want.alone && replicates && !pg->restart &&
                           pg->warning[PG_WARN_CONFIG][0] == '\0';
        char address[IP_TEXT];

        if (may_restart && pg_limits_need_restart(d, pg->seen.paused)) {
                data_event(
                        d,
                        "restarting the replica to match the primary's value of max_connections or a similar limit");
                pg->restart = true;
        } else if (may_restart && d->server.pid == 0 && find_deaf_address(d, address)) {
                data_event(d, "restarting the replica so that it listens on %s", address);
                pg->restart = true;
        }
}

void pg_readiness_look(struct data *d, bool thorough)
{
        struct pg *pg = pg_of(d);

        if (data_now_ms() >= pg->readiness.files_due) {
                pg->readiness.files_due = data_now_ms() + FILES_MS;
                pg_settings_follow(d);
        }
        if (d->want.goal != DATA_LEAD || !pg->seen.recovery)
                pg_hba_follow(d);
        if (!pg->seen.recovery)
                pg_warn_clear(d, PG_WARN_DIFFERENT);
        if (!thorough || (pg->seen.recovery && d->want.goal == DATA_LEAD)) /* Do not delay a promotion. */
                return;
        check_files(d);
        check_promotion(d);
        check_restart(d);
        if (pg->seen.recovery) {
                check_replica(d);
                pg_compare(d);
        }
}
