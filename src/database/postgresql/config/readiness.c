/* Detects during normal operation what would fail at the next restart or promotion of the PostgreSQL
 * server. */
#include "database/postgresql/config/settings.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "database/error_text.h"

#include <string.h>

#define FILE_CHECK_INTERVAL_MS 1000
#define TLS_CHECK_INTERVAL_MS  30000

static bool find_hba_error(struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        static const char sql[] =
                "select line_number, coalesce(error, 'invalid rule') from pg_hba_file_rules "
                "where type is null and line_number is not null limit 1";
        const struct pg_engine *pg = pg_get_engine(d);
        char user[PG_PATH_SIZE], path[PG_PATH_SIZE];

        pg_hba_path(d, user);
        if (pg->files.hba_error < 0) {
                text_format(to, DATA_TEXT_SIZE, "cannot generate the access rules from %s: %s", user,
                            data_error_text(-pg->files.hba_error));
                return true;
        }
        auto_pqclear PGresult *r = pg_select(pg->conn, sql);
        if (PQntuples(r) == 0)
                return false;
        auto_free char *text = pg_conf_load_text(pg_data_path(d, PG_HBA_FILE, path));
        unsigned int line = (unsigned int)pg_get_number(r, 0, 0), origin = pg_hba_source_line(text, line);

        text_format(to, DATA_TEXT_SIZE, "%s in file \"%s\" line %u", pg_get_string(r, 0, 1),
                    origin != 0 ? user : path, origin != 0 ? origin : line);
        return true;
}

static bool find_config_error(struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        text_copy(to, DATA_TEXT_SIZE, pg_get_engine(d)->files.error);
        return to[0] != '\0' || find_hba_error(d, to) || pg_config_prevents_start(d, to) ||
               pg_find_missing_file(d, to);
}

bool pg_config_allows_start(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (pg_settings_read(d) && pg->state.responsive && pg->state.managed)
                pg_hba_refresh(d);
        return !find_config_error(d, why);
}

static void check_config_files(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        if (find_config_error(d, why))
                pg_set_warning(d, PG_WARN_CONFIG_INVALID,
                               "the server is running, but its next start would fail: %s", why);
        else
                pg_clear_warning(d, PG_WARN_CONFIG_INVALID);
}

/* Returns true if a socket listens on the address. The test is whether bind() fails: with SO_REUSEADDR, only
 * a listening socket makes it fail. */
static bool is_listening(const struct data_context *d, const struct ip *ip)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, pg_get_engine(d)->postmaster.port, &address);
        auto_close int fd = socket(ip->family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        int one = 1;

        if (fd == -1)
                return true;
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
        return bind(fd, (struct sockaddr *)&address, size) == -1;
}

static bool find_unbound_address(const struct data_context *d, char to[static IP_TEXT_SIZE])
{
        const struct data_settings *s = &d->settings;
        struct ip ip;

        for (size_t i = 0; i < s->virtual_ips.count; i++)
                if (!is_listening(d, &s->virtual_ips.ip[i]))
                        return ip_format(&s->virtual_ips.ip[i], to) != nullptr;
        return ip_parse(data_node_address(&s->node[s->self]), &ip) == 0 && !is_listening(d, &ip) &&
               ip_format(&ip, to) != nullptr;
}

/* Tests the server's TLS setup by connecting to it as a replica would after this server's promotion. Only TLS
 * errors are recorded here; other errors are reported elsewhere. */
static void probe_tls(struct data_context *d)
{
        struct pg_readiness *state = &pg_get_engine(d)->readiness;
        char why[DATA_TEXT_SIZE] = "";

        if (d->settings.tls == DATA_TLS_PREFER ||
            (data_now_ms() < state->tls_due && state->tls_error[0] == '\0'))
                return;
        state->tls_due = data_now_ms() + TLS_CHECK_INTERVAL_MS;
        pg_set_interrupt_fd(d->ipc_fd);
        auto_pqfinish PGconn *conn = pg_connect_to_node(d, d->settings.self, true, why, sizeof(why));
        pg_set_interrupt_fd(-1);
        if (conn != nullptr)
                state->tls_error[0] = '\0';
        else if (strstr(why, "SSL") != nullptr || strstr(why, "certificate") != nullptr)
                text_copy(state->tls_error, sizeof(state->tls_error), why);
}

static void check_promotion_readiness(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char why[DATA_TEXT_SIZE], address[IP_TEXT_SIZE];

        probe_tls(d);
        if (pg_is_reload_blocked(d))
                pg_set_warning(d, PG_WARN_CANNOT_PROMOTE,
                               "haven cannot change the server's role or its synchronous replicas: %s",
                               pg->files.error);
        else if (find_unbound_address(d, address))
                pg_set_warning(
                        d, PG_WARN_CANNOT_PROMOTE,
                        "the server does not listen on %s; restart the server, and if that does not help, set "
                        "listen_addresses = '*'",
                        address);
        else if (pg->files.error[0] == '\0' && pg_config_prevents_tls(d, why))
                pg_set_warning(d, PG_WARN_CANNOT_PROMOTE, "%s", why);
        else if (pg->readiness.tls_error[0] != '\0')
                pg_set_warning(d, PG_WARN_CANNOT_PROMOTE,
                               "a replica cannot connect to this server with TLS: %s",
                               pg->readiness.tls_error);
        else
                pg_clear_warning(d, PG_WARN_CANNOT_PROMOTE);
}

/* Returns true if the error that pg_file_settings shows for the parameter really means that a restart is
 * needed. PostgreSQL also shows an error for as long as the command line overrides the parameter. If the
 * command line already has the value that haven requires, a restart would change nothing. */
static bool is_restart_pending(const struct data_context *d, const char *name)
{
        const struct pg_override *o = pg_override_find(pg_overrides_compute(d, nullptr), name);
        char running[sizeof(o->value)];

        return o == nullptr || !pg_read_cmdline_option(d, name, running, sizeof(running)) ||
               strcmp(running, o->value) != 0;
}

/* Warns about settings that need a restart. The files are valid, so an error in pg_file_settings means that a
 * parameter cannot change without a restart. Unlike pending_restart, this also covers changes that were saved
 * but not reloaded. */
static void warn_if_restart_pending(struct data_context *d)
{
        static const char sql[] =
                "select s.name from pg_settings s where context = 'postmaster' and exists (select from pg_file_settings f "
                "where lower(f.name) = lower(s.name) and f.error is not null or f.error like '%\"' || s.name || '\"%') "
                "order by 1";
        const struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *r = pg->files.error[0] != '\0' ? nullptr : pg_select(pg->conn, sql);
        unsigned int raised = pg_limits_above_configured_mask(d);
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        if (r == nullptr)
                return;
        for (int i = 0; i < PG_LIMIT_COUNT; i++)
                if (raised >> i & 1)
                        pg_name_list_add(&names, pg_limit_name(i));
        for (int i = 0; i < PQntuples(r); i++)
                if (strstr(names.text, pg_get_string(r, i, 0)) == nullptr &&
                    is_restart_pending(d, pg_get_string(r, i, 0)))
                        pg_name_list_add(&names, pg_get_string(r, i, 0));
        if (names.text[0] == '\0')
                pg_clear_warning(d, PG_WARN_RESTART_NEEDED);
        else
                pg_set_warning(
                        d, PG_WARN_RESTART_NEEDED,
                        "the server does not use the configured value of %s yet; %s",
                        pg_name_list_format(&names, text),
                        raised != 0
                                ? "a replica cannot use a lower value than the primary, so the value takes effect only after a switchover to this node"
                                : "a restart is required");
}

/* Restarts a replica whose limits (such as max_connections) or listen addresses are outdated. This is done
 * only while it has a primary, because otherwise it might have to be promoted at any moment. */
static void restart_replica_if_outdated(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool replicates = pg->state.streaming || (pg->state.paused && d->desired.delay != 0);
        bool may_restart = data_should_replicate_from_peer(d) && !d->desired.alone && replicates &&
                           !pg->needs_restart && pg->warning[PG_WARN_CONFIG_INVALID][0] == '\0';
        char address[IP_TEXT_SIZE];

        if (may_restart && pg_limits_need_restart(d, pg->state.paused)) {
                data_log_event(
                        d,
                        "restarting the replica to match the primary's value of max_connections or a similar limit");
                pg->needs_restart = true;
        } else if (may_restart && d->server.pid == 0 && find_unbound_address(d, address)) {
                data_log_event(d, "restarting the replica so that it listens on %s", address);
                pg->needs_restart = true;
        }
}

void pg_readiness_check(struct data_context *d, bool thorough)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (data_now_ms() >= pg->readiness.files_due) {
                pg->readiness.files_due = data_now_ms() + FILE_CHECK_INTERVAL_MS;
                pg_settings_refresh(d);
        }
        if (d->desired.goal != DATA_GOAL_PRIMARY || !pg->state.in_recovery)
                pg_hba_refresh(d);
        if (!pg->state.in_recovery)
                pg_clear_warning(d, PG_WARN_CONFIG_MISMATCH);
        if (!thorough ||
            (pg->state.in_recovery && d->desired.goal == DATA_GOAL_PRIMARY)) /* Do not delay a promotion. */
                return;
        check_config_files(d);
        check_promotion_readiness(d);
        warn_if_restart_pending(d);
        if (pg->state.in_recovery) {
                restart_replica_if_outdated(d);
                pg_compare_config_to_primary(d);
        }
}
