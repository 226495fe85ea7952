/* Validates health checks: finds settings that contradict each other, or that a probe cannot honour. */
#include "config/validate/validate.h"

#include "base/text.h"
#include "config/strict.h"

#include <ctype.h>
#include <string.h>

static const char *client_library_name(enum check_type kind)
{
        return kind == CHECK_POSTGRESQL ? "libpq" : "libmariadb";
}

/* Validates the `verify` and `ca` settings against each other and against the TLS mode. */
static void validate_verify_and_ca(struct config_tree *t, const struct config_check *check, int tls,
                                   bool verify, const char *ca)
{
        if (verify && tls == LOGIN_TLS_NONE)
                config_error(t, check->place,
                             "check %s: the 'verify' setting requires TLS, because it validates the server's "
                             "certificate; add tls = %s",
                             check->name, check->type == CHECK_REDIS ? "tls" : "starttls");
        if (ca && !verify)
                config_error(
                        t, check->place,
                        "check %s: the 'ca' setting has no effect unless the certificate is verified; add verify = yes",
                        check->name);
        if (check->type == CHECK_POSTGRESQL && verify && !ca)
                config_error(
                        t, check->place,
                        "check %s: 'verify' requires the 'ca' setting, because libpq does not use the system's "
                        "CA certificates; add ca = /etc/ssl/certs/ca-certificates.crt or your own CA file",
                        check->name);
}

/* Rejects TLS settings in a check that does not use TLS. */
static void reject_unused_tls_settings(struct config_tree *t, const struct config_check *check)
{
        const struct check_login *l = &check->login;
        const char *word = l->days > 0      ? "days"
                           : l->name        ? "server-name"
                           : l->certificate ? "certificate"
                           : l->key         ? "key"
                                            : nullptr;

        if (l->tls == LOGIN_TLS_NONE && word)
                config_error(t, check->place, "check %s: the '%s' setting requires TLS; add tls = %s",
                             check->name, word, check->type == CHECK_REDIS ? "tls" : "starttls");
}

/* Returns true if the host in the URL is an IP address. Sets `*ret_tls` if the scheme is https. */
static bool url_has_numeric_host(const char *url, bool *ret_tls)
{
        const char *host = strstr(url, "://");
        char authority[256];
        struct ip ip;
        uint16_t port;

        *ret_tls = strncasecmp(url, "https:", 6) == 0;
        host = host ? host + 3 : url;
        size_t n = strcspn(host, "/?#");
        const char *at = memrchr(host, '@', n);
        if (at) {
                n -= (size_t)(at + 1 - host);
                host = at + 1;
        }
        text_format(authority, sizeof(authority), "%.*s", (int)n, host);
        return ip_parse_endpoint(authority, &ip, &port) == 0;
}

static void validate_http(struct config_tree *t, const struct config_check *check)
{
        const struct check_http *h = &check->http;
        struct ip ip;
        bool tls = false;
        bool numeric = h->url && url_has_numeric_host(h->url, &tls);

        if (!h->url)
                return;
        if (!tls && h->redirect == HTTP_REDIRECT_NO_FOLLOW && (h->verify || h->certificate) &&
            config_is_strict())
                config_error(
                        t, check->place,
                        "check %s: the '%s' setting requires TLS, but the URL starts with http://; use https://",
                        check->name, h->verify ? "verify" : "certificate");
        if (h->digest && h->method == METHOD_HEAD && !h->body)
                config_error(t, check->place,
                             "check %s: the response to a HEAD request has no body to compare with 'digest'; "
                             "use method = GET",
                             check->name);
        if (tls && numeric && h->host && ip_parse(h->host, &ip) < 0)
                config_warning(
                        t, check->place,
                        "check %s: the URL contains an IP address, so the host name %s is sent only in "
                        "the Host header and not in the TLS handshake (SNI); if the server requires SNI, "
                        "put the host name in 'url' and the IP address in the 'address' setting",
                        check->name, h->host);
}

/* Warns if the certificate is verified against an IP address, because few certificates are issued for one. */
static void warn_if_verifying_ip_address(struct config_tree *t, const struct config_check *check, bool verify,
                                         const char *name)
{
        if (verify && !name && check->ip.family)
                config_warning(
                        t, check->place,
                        "check %s: with verify = yes, the server's certificate must be issued for the IP "
                        "address that is checked; if the certificate is issued for a host name, set "
                        "'server-name' to that name",
                        check->name);
}

static void validate_tls_settings(struct config_tree *t, const struct config_check *check)
{
        switch (check->type) {
        case CHECK_HTTP:
                validate_verify_and_ca(t, check, LOGIN_TLS_TLS, check->http.verify, check->http.ca);
                validate_http(t, check);
                break;
        case CHECK_TLS:
                validate_verify_and_ca(t, check, LOGIN_TLS_TLS, check->tls.verify, check->tls.ca);
                warn_if_verifying_ip_address(t, check, check->tls.verify, check->tls.name);
                break;
        case CHECK_REDIS:
        case CHECK_FTP:
        case CHECK_SMTP:
        case CHECK_IMAP:
        case CHECK_POP3:
        case CHECK_LDAP:
                validate_verify_and_ca(t, check, check->login.tls, check->login.verify, check->login.ca);
                reject_unused_tls_settings(t, check);
                warn_if_verifying_ip_address(t, check, check->login.verify, check->login.name);
                break;
        case CHECK_POSTGRESQL:
        case CHECK_MYSQL:
                validate_verify_and_ca(t, check, check->sql.tls, check->sql.verify, check->sql.ca);
                break;
        default: break;
        }
}

/* Warns if the host is appended to a Nagios plugin's arguments. Plugins take their host after an option, if
 * at all. Most would reject the extra argument or take it for a threshold. */
static void warn_about_nagios_host(struct config_tree *t, const struct config_check *check)
{
        const struct check_command *c = &check->command;
        const char *last = "";

        if (c->style != COMMAND_NAGIOS || !c->hosts || !c->hosts[0])
                return;
        for (char **a = c->argv; a && *a; a++)
                last = *a;
        if (last[0] != '-')
                config_warning(
                        t, check->place,
                        "check %s: the host %s is passed as the last argument, which most Nagios plugins "
                        "do not expect; add -H %%h to the command, or set hosts = {} if the plugin checks "
                        "the local machine",
                        check->name, c->hosts[0]);
}

static bool is_account_name(const char *name, size_t length)
{
        if (length == 0 || name[0] == '-' || strspn(name, "0123456789") == length)
                return false;
        for (size_t i = 0; i < length; i++)
                if (!isascii(name[i]) || !(isalnum((unsigned char)name[i]) || strchr("_-.@$\\", name[i])))
                        return false;
        return true;
}

static void validate_user(struct config_tree *t, const struct config_check *check)
{
        const char *user = check->command.user, *group = strchr(user, ':');

        if (!is_account_name(user, strcspn(user, ":")) ||
            (group && !is_account_name(group + 1, strlen(group + 1))))
                config_error(
                        t, check->place,
                        "check %s: '%s' is not a valid value for 'user'; write USER or USER:GROUP with names "
                        "rather than numbers, such as root or mysql:adm",
                        check->name, user);
}

static void validate_socket(struct config_tree *t, const struct config_check *check)
{
        const char *word = check->ip.family || check->host ? "address"
                           : check->port                   ? "port"
                           : check->source.family          ? "source"
                                                           : nullptr;

        if (word)
                config_error(t, check->place,
                             "check %s: the '%s' setting does not apply to a Unix socket; remove either '%s' "
                             "or 'socket'",
                             check->name, word, word);
}

/* An SMTP check with a timeout below this value gets a warning. Some mail servers delay their greeting to
 * deter spammers: Postfix's postscreen by 6 s, and sendmail by 5 s. */
#define SMTP_GREETING_DELAY span_s(6)

static void validate_check_timing(struct config_tree *t, const struct config_check *check,
                                  bool allows_long_timeout)
{
        char timeout[SPAN_TEXT_SIZE], interval[SPAN_TEXT_SIZE], delay[SPAN_TEXT_SIZE];

        if (check->timeout.us > check->interval.us && allows_long_timeout)
                config_warning(
                        t, check->place,
                        "check %s: timeout %s is longer than interval %s, so a probe that hangs is detected only "
                        "after %s; decrease 'timeout' to detect the failure sooner",
                        check->name, span_format(check->timeout, timeout),
                        span_format(check->interval, interval),
                        span_format(span_multiply(check->timeout, check->fall), delay));
        else if (check->timeout.us > check->interval.us)
                config_error(
                        t, check->place,
                        "check %s: timeout %s is longer than interval %s, so checks would overlap; decrease "
                        "'timeout' or increase 'interval'",
                        check->name, span_format(check->timeout, timeout),
                        span_format(check->interval, interval));
        if (check->quick.us > check->interval.us)
                config_error(
                        t, check->place,
                        "check %s: the recheck interval (quick = %s) is longer than the normal interval (%s); "
                        "decrease 'quick' or increase 'interval'",
                        check->name, span_format(check->quick, timeout),
                        span_format(check->interval, interval));
}

/* Warns if the `timeout` or `quick` of a pool's check is longer than its `interval`. For a group's check
 * these are errors, but released versions accept them in a pool. Such a check still works, because a probe
 * starts only after the previous one has ended. */
static void warn_about_pool_check_timing(struct config_tree *t, const struct config_check *check)
{
        char timeout[SPAN_TEXT_SIZE], interval[SPAN_TEXT_SIZE], out[SPAN_TEXT_SIZE];

        if (check->timeout.us > check->interval.us)
                config_warning(
                        t, check->place,
                        "check %s: timeout %s is longer than interval %s, so an unresponsive server is "
                        "checked only every %s and stays in the pool for %s before it is marked down; "
                        "decrease 'timeout' to detect the failure sooner",
                        check->name, span_format(check->timeout, timeout),
                        span_format(check->interval, interval), timeout,
                        span_format(span_multiply(check->timeout, check->fall), out));
        if (check->quick.us > check->interval.us)
                config_warning(
                        t, check->place,
                        "check %s: the recheck interval (quick = %s) has no effect, because it is longer "
                        "than the normal interval (%s); decrease or remove 'quick'",
                        check->name, span_format(check->quick, timeout),
                        span_format(check->interval, interval));
}

static void validate_check_settings(struct config_tree *t, const struct config_check *check)
{
        char timeout[SPAN_TEXT_SIZE], address[IP_TEXT_SIZE];

        if (!config_check_type_is_supported(check->type))
                config_error(t, check->place,
                             "check %s: haven was built without %s; install the development package of that "
                             "library and rebuild haven",
                             config_check_type_name(check->type), client_library_name(check->type));
#ifndef CURL_BEGINS_TLS_IN_LDAP
        if (check->type == CHECK_LDAP && check->login.tls == LOGIN_TLS_STARTTLS)
                config_error(t, check->place,
                             "check %s: STARTTLS for LDAP is broken in the libcurl that haven was built with "
                             "(7.87 to 8.5); use LDAPS instead, with the settings tls = tls and port = 636",
                             check->name);
#endif
        if (check->type == CHECK_POSTGRESQL && check->source.family)
                config_error(
                        t, check->place,
                        "check %s: libpq does not support setting a source address; remove the 'source' setting",
                        check->name);
        if (check->socket)
                validate_socket(t, check);
        if (check->type == CHECK_COMMAND)
                warn_about_nagios_host(t, check);
        if (check->type == CHECK_COMMAND && check->command.user)
                validate_user(t, check);
        if (check->type == CHECK_SMTP && config_check_time_limit(check).us < SMTP_GREETING_DELAY.us)
                config_warning(
                        t, check->place,
                        "check %s fails if the mail server's greeting takes longer than %s, and some "
                        "servers delay it by 6s to deter spam; for such a server, set interval = 30s and "
                        "timeout = 10s",
                        check->name, span_format(check->timeout, timeout));
        if (check->type == CHECK_FTP && check->login.expect && !check->login.path)
                config_error(t, check->place,
                             "check %s: 'expect' is matched against a downloaded file, but no file is "
                             "specified; set 'path' to the file to download",
                             check->name);
        validate_tls_settings(t, check);
        if ((check->type == CHECK_POSTGRESQL || check->type == CHECK_MYSQL) && check->sql.password &&
            check->sql.password_file)
                config_error(t, check->place,
                             "check %s: both 'password' and 'password-file' are set; remove one of them",
                             check->name);
        if (check->ip.family && config_host_address_error(&check->ip) && !ip_is_loopback(&check->ip))
                config_error(t, check->place, "check %s: address %s %s", check->name,
                             ip_format(&check->ip, address), config_host_address_error(&check->ip));
        if (check->ip.family && check->source.family && check->ip.family != check->source.family)
                config_error(
                        t, check->place,
                        "check %s: the settings 'address' and 'source' must both be IPv4 or both be IPv6",
                        check->name);
}

static void reject_settings_of_other_sections(struct config_tree *t, const struct config_check *check,
                                              const char *section)
{
        const struct {
                bool is_set;
                const char *name, *section;
        } settings[] = {{check->penalty != 0, "penalty", "node"},
                        {check->report_only, "report-only", "group"},
                        {check->strict, "strict", "pool"}};

        for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
                if (settings[i].is_set && strcmp(settings[i].section, section) != 0)
                        config_error(
                                t, check->place,
                                "check %s: '%s' applies only to checks in a %s section; remove the setting",
                                check->name, settings[i].name, settings[i].section);
}

void config_reject_everywhere_check(struct config_tree *t, const struct config_check *check)
{
        if (check->everywhere)
                config_error(
                        t, check->place,
                        "check %s: 'everywhere' applies only to the checks of a group that runs on one node at a time; remove the setting",
                        check->name);
}

void config_validate_node_check(struct config_tree *t, const struct config_check *check)
{
        config_reject_everywhere_check(t, check);
        reject_settings_of_other_sections(t, check, "node");
        validate_check_timing(t, check, true);
        validate_check_settings(t, check);
}

void config_validate_check(struct config_tree *t, const struct config_check *check)
{
        reject_settings_of_other_sections(t, check, "group");
        validate_check_timing(t, check, false);
        validate_check_settings(t, check);
}

void config_validate_pool_check(struct config_tree *t, const struct config_check *check)
{
        config_reject_everywhere_check(t, check);
        warn_about_pool_check_timing(t, check);
        if (!config_is_strict())
                return;
        reject_settings_of_other_sections(t, check, "pool");
        validate_check_settings(t, check);
}
