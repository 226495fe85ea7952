/* Translates ldirectord's `checktype`, `service`, `request` and related directives into haven's health
 * checks. See convert_checks.h. */
#include "director/ldirectord/convert_checks.h"

#include "base/perl_regex.h"
#include "base/text.h"
#include "monitor/check/check_health.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct check_builder;
typedef int build_check_fn(const struct check_builder *builder, struct config_check *c);
static build_check_fn build_http_check, build_proxy_check, build_login_check, build_ftp_check,
        build_ldap_check, build_nntp_check, build_simpletcp_check, build_dns_check, build_sip_check,
        build_radius_check, build_sql_check;

/* Maps each value of ldirectord's `service` directive to a check type and a function that fills in the check.
 * A service without such a function gets only a connect check. */
static const struct {
        const char *service;
        enum check_type kind;
        build_check_fn *make;
        bool tls;
        const char *lack;
} service_types[] = {
        {"http", CHECK_HTTP, build_http_check},
        {"https", CHECK_HTTP, build_http_check},
        {"http_proxy", CHECK_TCP, build_proxy_check},
        {"smtp", CHECK_SMTP, build_login_check},
        {"submission", CHECK_SMTP, build_login_check},
        {"pop", CHECK_POP3, build_login_check},
        {"pops", CHECK_POP3, build_login_check, .tls = true},
        {"imap", CHECK_IMAP, build_login_check},
        {"imaps", CHECK_IMAP, build_login_check, .tls = true},
        {"ftp", CHECK_FTP, build_ftp_check},
        {"ldap", CHECK_LDAP, build_ldap_check},
        {"ldaps", CHECK_LDAP, build_ldap_check, .tls = true},
        {"nntp", CHECK_TCP, build_nntp_check},
        {"simpletcp", CHECK_TCP, build_simpletcp_check},
        {"dns", CHECK_DNS, build_dns_check},
        {"sip", CHECK_SIP, build_sip_check},
        {"radius", CHECK_RADIUS, build_radius_check},
        {"mysql", CHECK_MYSQL, build_sql_check},
        {"pgsql", CHECK_POSTGRESQL, build_sql_check},
        {"oracle", CHECK_TCP, nullptr,
         .lack = "the health check only connects to the database server and runs no SQL query"},
};

struct check_builder {
        const struct ldirectord_service *service;
        const struct ldirectord_server *server;
        size_t type_index; /* index into `service_types` */
        struct ldirectord_validation_cache *validated;
        struct ldirectord_error *error;
};

/* Records an error at `line`, or at the server's line if `line` is 0. Returns -EINVAL. */
static int set_error(const struct check_builder *builder, int line, const char *text)
{
        builder->error->line = line ? line : builder->server->line;
        text_copy(builder->error->text, sizeof(builder->error->text), text);
        return -EINVAL;
}

/* Returns the port that the check probes. */
static uint16_t get_check_port(const struct check_builder *builder)
{
        if (builder->service->checkport)
                return builder->service->checkport;
        if (builder->server->port)
                return builder->server->port;
        return ldirectord_default_port(builder->service->service)
                       ? ldirectord_default_port(builder->service->service)
                       : builder->service->port;
}

static const char *get_request(const struct check_builder *builder)
{
        return builder->server->request    ? builder->server->request
               : builder->service->request ? builder->service->request
                                           : "/";
}

static const char *get_expected_response(const struct check_builder *builder)
{
        const char *receive = builder->server->receive ? builder->server->receive : builder->service->receive;

        return receive ? receive : "";
}

static int replace_string(char **field, const char *text)
{
        free(*field); /* The field might hold a default value. */
        *field = text && text[0] ? strdup(text) : nullptr;
        return text && text[0] && !*field ? -ENOMEM : 0;
}

/* Sets `field` to a regular expression, which is built by inserting the Perl expression `perl` at the %s in
 * `frame`. If the result has no special characters, it means the same in Perl and in regex(7), and is stored
 * as is. Otherwise it is validated, and stored with the prefix that marks a Perl expression. Returns 0,
 * -EINVAL or -ENOMEM. */
static int set_expected_response_regex(const struct check_builder *builder, char **field, const char *frame,
                                       const char *perl)
{
        bool plain = strcmp(frame, "%s") == 0 && perl[strcspn(perl, "\\^$.[]|()?*+{}")] == '\0';
        const char *hole = strstr(frame, "%s");
        char why[160], text[200];

        assert(hole);
        free(*field);
        int n = asprintf(field, "%s%.*s%s%s", plain ? "" : PERL_REGEX_BYTES_PREFIX, (int)(hole - frame),
                         frame, perl, hole + 2);
        if (n == -1) {
                *field = nullptr;
                return -ENOMEM;
        }
        if (plain || (!builder->server->receive &&
                      builder->validated->url_length[0] + builder->validated->url_length[1] > 0))
                return 0;
        struct perl_regex *p = perl_regex_compile(*field, why, sizeof(why));
        perl_regex_free(p);
        if (p)
                return 0;
        text_format(text, sizeof(text), "the value of 'receive' is not a valid Perl regular expression: %s",
                    why);
        return set_error(builder, builder->server->receive ? 0 : builder->service->receive_line, text);
}

/* Percent-encodes the characters that are not allowed in a URL, as Perl does. Returns an allocated string, or
 * NULL if out of memory. */
static char *percent_encode_url(const char *url)
{
        char *text = malloc(3 * strlen(url) + 1), *to = text;

        for (; text && *url; url++)
                if (isalnum((unsigned char)*url) || strchr(";/?:@&=+$,[]-_.!~*'()%#", *url))
                        *to++ = *url;
                else
                        to += sprintf(to, "%%%02X", (unsigned char)*url);
        if (text)
                *to = '\0';
        return text;
}

/* Builds the URL of an HTTP check, such as "http://10.0.0.11:8080/index.html". If the server's own request is
 * already a URL, that URL is used. */
static int set_url(const struct check_builder *builder, char **field)
{
        char scheme[24], endpoint[SERVER_TEXT_SIZE], *request = percent_encode_url(get_request(builder));
        int n = -1;

        snprintf(scheme, sizeof(scheme), "%s://", builder->service->service);
        char *whole = request && builder->server->request && builder->server->receive
                              ? strstr(request, scheme)
                              : nullptr;
        if (whole)
                n = asprintf(field, "%s", whole);
        else if (request)
                n = asprintf(field, "%s%s%s", scheme,
                             lb_endpoint_format(&builder->server->ip, get_check_port(builder), endpoint),
                             request);
        free(request);
        return n == -1 ? -ENOMEM : 0;
}

static int build_http_check(const struct check_builder *builder, struct config_check *c)
{
        int error = set_url(builder, &c->http.url);

        c->http.method = builder->service->head ? METHOD_HEAD : METHOD_GET;
        c->http.redirect = HTTP_REDIRECT_FOLLOW;
        c->http.status = (struct status_ranges){.count = 1, .range = {{200, 299}}};
        if (!error)
                error = replace_string(&c->http.host, builder->service->virtualhost);
        if (!error && get_expected_response(builder)[0])
                error = set_expected_response_regex(builder, &c->http.expect, "%s",
                                                    get_expected_response(builder));
        return error;
}

/* Builds an http_proxy check. The check requests the full URL with HTTP/1.0, so the response ends when the
 * connection closes. */
static int build_proxy_check(const struct check_builder *builder, struct config_check *c)
{
        char *url = percent_encode_url(get_request(builder) + (get_request(builder)[0] == '/'));
        const char *host = url ? strstr(url, "://") : nullptr;

        if (!url)
                return -ENOMEM;
        host = builder->service->virtualhost ? builder->service->virtualhost : host ? host + 3 : url;
        int n = asprintf(&c->tcp.send, "%s %s HTTP/1.0\\r\\nHost: %.*s\\r\\n\\r\\n",
                         builder->service->head ? "HEAD" : "GET", url, (int)strcspn(host, "/"), host);
        free(url);
        if (n == -1)
                return -ENOMEM;
        return set_expected_response_regex(builder, &c->tcp.expect, "\\AHTTP/1\\.[01] 2(?s:.*)(?m:%s)",
                                           get_expected_response(builder));
}

static int build_login_check(const struct check_builder *builder, struct config_check *c)
{
        if (c->type == CHECK_SMTP)
                return 0; /* An SMTP check does not log in. */
        int error = replace_string(&c->login.user, builder->service->login);

        c->login.tls = service_types[builder->type_index].tls ? LOGIN_TLS_TLS : LOGIN_TLS_NONE;
        return error ? error : replace_string(&c->login.password, builder->service->passwd);
}

/* Builds an FTP check. The check fetches a file only if `request` names one. */
static int build_ftp_check(const struct check_builder *builder, struct config_check *c)
{
        int error = build_login_check(builder, c);

        if (!error)
                error = replace_string(&c->login.path, get_request(builder) + 1);
        if (!error && c->login.path && get_expected_response(builder)[0])
                error = set_expected_response_regex(builder, &c->login.expect, "%s",
                                                    get_expected_response(builder));
        return error;
}

static int build_ldap_check(const struct check_builder *builder, struct config_check *c)
{
        int error = builder->service->login && builder->service->passwd ? build_login_check(builder, c) : 0;

        c->login.tls = service_types[builder->type_index].tls ? LOGIN_TLS_TLS : LOGIN_TLS_NONE;
        return error ? error : replace_string(&c->login.base, get_request(builder) + 1);
}

static int build_nntp_check(const struct check_builder *builder, struct config_check *c)
{
        return replace_string(&c->tcp.expect, "^2");
}

static int build_simpletcp_check(const struct check_builder *builder, struct config_check *c)
{
        int error = replace_string(&c->tcp.send, get_request(builder) + 1);

        if (error || !get_expected_response(builder)[0])
                return error ? error : replace_string(&c->tcp.expect, "^");
        /* Use multi-line mode (?m), because ldirectord matches the expression against each line of the
         * response separately. */
        return set_expected_response_regex(builder, &c->tcp.expect, "(?m:%s)",
                                           get_expected_response(builder));
}

static int build_dns_check(const struct check_builder *builder, struct config_check *c)
{
        struct ip address;
        int error = replace_string(&c->dns.name, get_request(builder) + 1);

        /* The DNS check can compare the answer with an address, but not with a regular expression. */
        if (error || ip_parse(get_expected_response(builder), &address) < 0)
                return error;
        c->dns.type = address.family == AF_INET6 ? DNS_AAAA : DNS_A;
        c->dns.expect = calloc(2, sizeof(*c->dns.expect));
        return c->dns.expect ? replace_string(&c->dns.expect[0], get_expected_response(builder)) : -ENOMEM;
}

static int build_sql_check(const struct check_builder *builder, struct config_check *c)
{
        int error = replace_string(&c->sql.user, builder->service->login);

        if (!error)
                error = replace_string(&c->sql.password, builder->service->passwd);
        if (!error)
                error = replace_string(&c->sql.database, builder->service->database);
        return error ? error : replace_string(&c->sql.query, get_request(builder) + 1);
}

/* Builds a SIP check. Without `login`, the user is "ldirectord", as with `service = sip` in ldirectord. */
static int build_sip_check(const struct check_builder *builder, struct config_check *c)
{
        char host[HOST_NAME_MAX + 1] = "";
        int n;

        c->sip.transport = builder->service->protocol == IPPROTO_UDP ? SIP_UDP : SIP_TCP;
        c->sip.status = (struct status_ranges){.count = 1, .range = {{200, 200}}};
        if (builder->service->login)
                n = asprintf(&c->sip.uri, "sip:%s", builder->service->login);
        else
                n = gethostname(host, sizeof(host)) == -1 ? -1
                                                          : asprintf(&c->sip.uri, "sip:ldirectord@%s", host);
        return n == -1 ? -ENOMEM : 0;
}

/* Builds a RADIUS check. In ldirectord, the RADIUS client gives up after `checktimeout` and an alarm ends the
 * check after `negotiatetimeout`, so the shorter timeout applies. */
static int build_radius_check(const struct check_builder *builder, struct config_check *c)
{
        int error = replace_string(&c->radius.user, builder->service->login);

        c->timeout = span_min(c->timeout, span_s((int64_t)builder->service->common.checktimeout));
        if (!error)
                error = replace_string(&c->radius.password, builder->service->passwd);
        return error ? error : replace_string(&c->radius.secret, builder->service->secret);
}

/* Returns the allocated path of an external check's program. A name without a slash is searched for in the
 * standard directories. */
static char *find_program(const char *name)
{
        static const char *const places[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                             "/usr/bin",        "/sbin",          "/bin"};
        char *path = nullptr;

        if (strchr(name, '/'))
                return strdup(name);
        for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
                free(path);
                if (asprintf(&path, "%s/%s", places[i], name) == -1)
                        return nullptr;
                if (access(path, X_OK) == 0)
                        break;
        }
        return path;
}

/* Builds the command line of an external check. The arguments are the virtual service's address and port, and
 * then the real server's address and port. For a firewall mark service, the first two are the mark and 0. */
static int build_external_check(const struct check_builder *builder, struct config_check *c)
{
        const struct ldirectord_service *service = builder->service;
        const char *command = service->checkcommand ? service->checkcommand : "/bin/true";
        bool perl = service->checktype == LD_CHECK_EXTERNAL_PERL;
        char **argv = calloc(7, sizeof(*argv)), ip[IP_TEXT_SIZE];
        size_t n = 0;
        bool all = argv;

        if (!argv)
                return -ENOMEM;
        c->command.argv = argv;
        if (perl)
                all = (argv[n++] = strdup("/usr/bin/perl")) && all;
        all = (argv[n++] = perl ? strdup(command) : find_program(command)) && all;
        if (service->mark)
                all = asprintf(&argv[n++], "%u", service->mark) != -1 && all;
        else
                all = asprintf(&argv[n++], service->family == AF_INET6 ? "[%s]" : "%s",
                               ip_format(&service->ip, ip)) != -1 &&
                      all;
        all = all && asprintf(&argv[n++], "%u", service->port) != -1;
        all = all && asprintf(&argv[n++], service->family == AF_INET6 ? "[%s]" : "%s",
                              ip_format(&builder->server->ip, ip)) != -1;
        all = all && asprintf(&argv[n++], "%u", builder->server->port) != -1;
        return all ? 0 : -ENOMEM;
}

/* Sets the interval and the timeout, which are given in seconds. One success marks a server up, and
 * `failurecount` failures mark it down. */
static void set_check_timing(const struct check_builder *builder, unsigned interval_s, unsigned limit_s,
                             struct config_check *c)
{
        unsigned fall = builder->service->common.failurecount;

        c->interval = c->quick = span_s((int64_t)interval_s);
        c->timeout = span_s((int64_t)limit_s);
        c->fall = (int)(fall > CHECK_HISTORY_MAX ? CHECK_HISTORY_MAX : fall);
        c->rise = 1;
}

static void set_ping_options(const struct check_builder *builder, struct config_check *c)
{
        int count =
                (int)(builder->service->common.checkcount > 20 ? 20 : builder->service->common.checkcount);

        c->icmp.packets = count;
        c->icmp.loss_max = count > 1 ? 99 : 0; /* One reply is enough. */
        c->timeout = span_multiply(c->timeout, count);
}

/* Initializes a TCP connect check, or a ping check for `checktype = ping` and for UDP services. */
static void build_connect_check(const struct check_builder *builder, unsigned interval_s,
                                struct config_check *c)
{
        bool ping = builder->service->checktype == LD_CHECK_PING || builder->service->protocol == IPPROTO_UDP;

        config_check_init(c, ping ? CHECK_ICMP : CHECK_TCP);
        set_check_timing(builder, interval_s, builder->service->common.checktimeout, c);
        if (ping)
                set_ping_options(builder, c);
}

/* Returns the reason why haven cannot perform this service's negotiate check, which sends a request and
 * verifies the response. A connect or ping check is then used instead. Returns NULL if the check can be
 * performed. */
static const char *find_negotiate_limitation(const struct ldirectord_service *service, const char *request,
                                             size_t row)
{
        if (service_types[row].make == build_dns_check && (!request || !request[0] || !request[1]))
                return "the setting 'request' is not set, so the check only pings or connects to the server and "
                       "sends no DNS query";
        if (service_types[row].make == build_sql_check &&
            (!service->login || !service->request ||
             !config_check_type_is_supported(service_types[row].kind)))
                return "the health check only connects to the database server and runs no SQL query";
        if (service_types[row].make == build_radius_check && (!service->login || !service->secret))
                return "the setting 'login' or 'secret' is not set, so the check only pings the server and does not log in";
        return service_types[row].make ? nullptr : service_types[row].lack;
}

static int build_negotiate_check(const struct check_builder *builder, unsigned interval_s,
                                 struct config_check *c)
{
        if (find_negotiate_limitation(builder->service, get_request(builder), builder->type_index)) {
                build_connect_check(builder, interval_s, c);
                return 0;
        }
        config_check_init(c, service_types[builder->type_index].kind);
        set_check_timing(builder, interval_s, builder->service->common.negotiatetimeout, c);
        return service_types[builder->type_index].make(builder, c);
}

static size_t find_service_type(const struct ldirectord_service *service)
{
        size_t row = 0;

        while (row < ARRAY_SIZE(service_types) && strcmp(service_types[row].service, service->service) != 0)
                row++;
        return row;
}

/* Sets the check's target address, port and name, and verifies that haven-checker would accept the check. */
static int complete_and_validate_check(const struct check_builder *builder, size_t i, struct config_check *c)
{
        bool uses_defaults =
                !builder->server->request && !builder->server->receive && c->type != CHECK_COMMAND;
        size_t common_size, url = c->type == CHECK_HTTP ? strlen(c->http.url) : 1;
        uint8_t bytes[CHECK_ENCODED_MAX];
        struct config_check taken;

        if (c->type != CHECK_HTTP && c->type != CHECK_COMMAND)
                c->ip = builder->server->ip;
        if (c->type != CHECK_HTTP && c->type != CHECK_COMMAND && c->type != CHECK_ICMP) {
                c->port = get_check_port(builder);
                if (c->port == 0)
                        return set_error(builder, 0,
                                         "the real server has no port to check; add a port or set checkport");
        }
        text_copy(c->name, sizeof(c->name), config_check_type_name(c->type));
        if (uses_defaults && url <= builder->validated->url_length[i])
                return 0;
        int n = config_check_encode(c, bytes, &common_size);
        if (n < 0 || config_check_decode(bytes, (size_t)n, &taken) < 0)
                return set_error(
                        builder, builder->server->request ? 0 : builder->service->request_line,
                        "cannot create the health check: a value is too large or too long, or contains an invalid character; check the values of 'request', 'receive', 'login' and 'passwd'");
        config_check_destroy(&taken);
        if (uses_defaults)
                builder->validated->url_length[i] = url;
        return 0;
}

int ldirectord_build_checks(const struct ldirectord_service *service, const struct ldirectord_server *s,
                            struct ldirectord_validation_cache *tried,
                            struct config_check to[static LDIRECTORD_CHECKS_MAX], size_t *ret_count,
                            struct ldirectord_error *ret_error)
{
        struct check_builder builder = {.service = service,
                                        .server = s,
                                        .type_index = find_service_type(service),
                                        .validated = tried,
                                        .error = ret_error};
        unsigned interval = service->common.checkinterval, rounds = service->connects + 1;
        bool known = builder.type_index < ARRAY_SIZE(service_types);
        int error = 0;

        *ret_count = 0;
        switch (service->checktype) {
        case LD_CHECK_ON:
        case LD_CHECK_OFF: return 0;
        case LD_CHECK_PING:
        case LD_CHECK_CONNECT: build_connect_check(&builder, interval, &to[(*ret_count)++]); break;
        case LD_CHECK_EXTERNAL:
        case LD_CHECK_EXTERNAL_PERL:
                config_check_init(&to[0], CHECK_COMMAND);
                set_check_timing(&builder, interval, service->common.checktimeout, &to[0]);
                error = build_external_check(&builder, &to[(*ret_count)++]);
                break;
        case LD_CHECK_NEGOTIATE:
                if (known)
                        error = build_negotiate_check(&builder, interval, &to[(*ret_count)++]);
                break;
        /* A numeric `checktype` N: a connect check at every interval, and a full request and response check
         * ("negotiate") at every (N+1)th. */
        case LD_CHECK_CONNECT_AND_NEGOTIATE:
                build_connect_check(&builder, interval, &to[(*ret_count)++]);
                if (known)
                        error = build_negotiate_check(&builder, interval * rounds, &to[(*ret_count)++]);
                break;
        }
        for (size_t i = 0; i < *ret_count && !error; i++)
                error = complete_and_validate_check(&builder, i, &to[i]);
        return error;
}

const char *ldirectord_describe_check_limitation(const struct ldirectord_service *service)
{
        size_t row = find_service_type(service);
        bool asks = service->checktype == LD_CHECK_NEGOTIATE ||
                    service->checktype == LD_CHECK_CONNECT_AND_NEGOTIATE;

        if (!asks || row == ARRAY_SIZE(service_types))
                return "";
        const char *lack = find_negotiate_limitation(service, service->request, row);

        return lack ? lack : "";
}
