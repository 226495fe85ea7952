/* Translates ldirectord's `checktype`, `service`, `request` and related directives into haven's health
 * checks. See convert_checks.h. */
#include "resource/director/ldirectord/convert_checks.h"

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

struct making;
typedef int maker(const struct making *m, struct config_check *c);
static maker make_http, make_proxy, make_login, make_ftp, make_ldap, make_nntp, make_simple, make_dns,
        make_sip, make_radius, make_sql;

/* Maps each value of ldirectord's `service` directive to a check type and a function that fills in the check.
 * A service without such a function gets only a connect check. */
static const struct {
        const char *service;
        enum check_kind kind;
        maker *make;
        bool tls;
        const char *lack;
} services[] = {
        {"http", CHECK_HTTP, make_http},
        {"https", CHECK_HTTP, make_http},
        {"http_proxy", CHECK_TCP, make_proxy},
        {"smtp", CHECK_SMTP, make_login},
        {"submission", CHECK_SMTP, make_login},
        {"pop", CHECK_POP3, make_login},
        {"pops", CHECK_POP3, make_login, .tls = true},
        {"imap", CHECK_IMAP, make_login},
        {"imaps", CHECK_IMAP, make_login, .tls = true},
        {"ftp", CHECK_FTP, make_ftp},
        {"ldap", CHECK_LDAP, make_ldap},
        {"ldaps", CHECK_LDAP, make_ldap, .tls = true},
        {"nntp", CHECK_TCP, make_nntp},
        {"simpletcp", CHECK_TCP, make_simple},
        {"dns", CHECK_DNS, make_dns},
        {"sip", CHECK_SIP, make_sip},
        {"radius", CHECK_RADIUS, make_radius},
        {"mysql", CHECK_MYSQL, make_sql},
        {"pgsql", CHECK_POSTGRESQL, make_sql},
        {"oracle", CHECK_TCP, NULL,
         .lack = "the health check only connects to the database server and runs no SQL query"},
};

struct making {
        const struct ldirectord_service *f;
        const struct ldirectord_server *s;
        size_t row; /* index into `services` */
        struct ldirectord_tried *tried;
        struct ldirectord_mistake *mistake;
};

/* Records an error at `line`, or at the server's line if `line` is 0. Returns -EINVAL. */
static int wrong(const struct making *m, int line, const char *text)
{
        m->mistake->line = line ? line : m->s->line;
        text_copy(m->mistake->text, sizeof(m->mistake->text), text);
        return -EINVAL;
}

/* Returns the port that the check probes. */
static uint16_t check_port(const struct making *m)
{
        if (m->f->checkport)
                return m->f->checkport;
        if (m->s->port)
                return m->s->port;
        return ldirectord_usual_port(m->f->service) ? ldirectord_usual_port(m->f->service) : m->f->port;
}

static const char *request_of(const struct making *m)
{
        return m->s->request ? m->s->request : m->f->request ? m->f->request : "/";
}

static const char *receive_of(const struct making *m)
{
        const char *receive = m->s->receive ? m->s->receive : m->f->receive;

        return receive ? receive : "";
}

static int set_text(char **field, const char *text)
{
        free(*field); /* The field might hold a default value. */
        *field = text && text[0] ? strdup(text) : NULL;
        return text && text[0] && !*field ? -ENOMEM : 0;
}

/* Sets `field` to a regular expression, which is built by inserting the Perl expression `perl` at the %s in
 * `frame`. If the result has no special characters, it means the same in Perl and in regex(7), and is stored
 * as is. Otherwise it is validated, and stored with the prefix that marks a Perl expression. Returns 0,
 * -EINVAL or -ENOMEM. */
static int set_pattern(const struct making *m, char **field, const char *frame, const char *perl)
{
        bool plain = strcmp(frame, "%s") == 0 && perl[strcspn(perl, "\\^$.[]|()?*+{}")] == '\0';
        char why[160], text[200], *framed = malloc(strlen(frame) + strlen(perl) + 1);

        if (!framed)
                return -ENOMEM;
        const char *hole = strstr(frame, "%s");
        assert(hole);
        sprintf(framed, "%.*s%s%s", (int)(hole - frame), frame, perl, hole + 2);
        free(*field);
        int n = asprintf(field, "%s%s", plain ? "" : PERL_MARK_BYTES, framed);
        free(framed);
        if (n == -1) {
                *field = NULL;
                return -ENOMEM;
        }
        if (plain || (!m->s->receive && m->tried->url[0] + m->tried->url[1] > 0))
                return 0;
        struct perl *p = perl_new(*field, why, sizeof(why));
        perl_free(p);
        if (p)
                return 0;
        text_format(text, sizeof(text), "the value of 'receive' is not a valid Perl regular expression: %s",
                    why);
        return wrong(m, m->s->receive ? 0 : m->f->receive_line, text);
}

/* Percent-encodes the characters that are not allowed in a URL, as Perl does. Returns an allocated string, or
 * NULL if out of memory. */
static char *escape(const char *url)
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
static int set_url(const struct making *m, char **field)
{
        char scheme[24], endpoint[SERVER_TEXT], *request = escape(request_of(m));
        int n = -1;

        snprintf(scheme, sizeof(scheme), "%s://", m->f->service);
        char *whole = request && m->s->request && m->s->receive ? strstr(request, scheme) : NULL;
        if (whole)
                n = asprintf(field, "%s", whole);
        else if (request)
                n = asprintf(field, "%s%s%s", scheme, endpoint_format(&m->s->ip, check_port(m), endpoint),
                             request);
        free(request);
        return n == -1 ? -ENOMEM : 0;
}

static int make_http(const struct making *m, struct config_check *c)
{
        int error = set_url(m, &c->http.url);

        c->http.method = m->f->head ? METHOD_HEAD : METHOD_GET;
        c->http.redirect = HTTP_REDIRECT_FOLLOW;
        c->http.status = (struct status_ranges){.count = 1, .range = {{200, 299}}};
        if (!error)
                error = set_text(&c->http.host, m->f->virtualhost);
        if (!error && receive_of(m)[0])
                error = set_pattern(m, &c->http.expect, "%s", receive_of(m));
        return error;
}

/* Builds an http_proxy check. The check requests the full URL with HTTP/1.0, so the response ends when the
 * connection closes. */
static int make_proxy(const struct making *m, struct config_check *c)
{
        char *url = escape(request_of(m) + (request_of(m)[0] == '/'));
        const char *host = url ? strstr(url, "://") : NULL;

        if (!url)
                return -ENOMEM;
        host = m->f->virtualhost ? m->f->virtualhost : host ? host + 3 : url;
        int n = asprintf(&c->tcp.send, "%s %s HTTP/1.0\\r\\nHost: %.*s\\r\\n\\r\\n",
                         m->f->head ? "HEAD" : "GET", url, (int)strcspn(host, "/"), host);
        free(url);
        if (n == -1)
                return -ENOMEM;
        return set_pattern(m, &c->tcp.expect, "\\AHTTP/1\\.[01] 2(?s:.*)(?m:%s)", receive_of(m));
}

static int set_login(const struct making *m, struct config_check *c)
{
        int error = set_text(&c->login.user, m->f->login);

        c->login.tls = services[m->row].tls ? LOGIN_TLS_TLS : LOGIN_TLS_NONE;
        return error ? error : set_text(&c->login.password, m->f->passwd);
}

static int make_login(const struct making *m, struct config_check *c)
{
        if (c->kind == CHECK_SMTP)
                return 0; /* An SMTP check does not log in. */
        return set_login(m, c);
}

/* Builds an FTP check. The check fetches a file only if `request` names one. */
static int make_ftp(const struct making *m, struct config_check *c)
{
        int error = set_login(m, c);

        if (!error)
                error = set_text(&c->login.path, request_of(m) + 1);
        if (!error && c->login.path && receive_of(m)[0])
                error = set_pattern(m, &c->login.expect, "%s", receive_of(m));
        return error;
}

static int make_ldap(const struct making *m, struct config_check *c)
{
        int error = m->f->login && m->f->passwd ? set_login(m, c) : 0;

        c->login.tls = services[m->row].tls ? LOGIN_TLS_TLS : LOGIN_TLS_NONE;
        return error ? error : set_text(&c->login.base, request_of(m) + 1);
}

static int make_nntp(const struct making *m, struct config_check *c)
{
        return set_text(&c->tcp.expect, "^2");
}

static int make_simple(const struct making *m, struct config_check *c)
{
        int error = set_text(&c->tcp.send, request_of(m) + 1);

        if (error || !receive_of(m)[0])
                return error ? error : set_text(&c->tcp.expect, "^");
        /* Ldirectord matches each line separately. */
        return set_pattern(m, &c->tcp.expect, "(?m:%s)", receive_of(m));
}

static int make_dns(const struct making *m, struct config_check *c)
{
        struct ip address;
        int error = set_text(&c->dns.name, request_of(m) + 1);

        /* The DNS check can compare the answer with an address, but not with a regular expression. */
        if (error || ip_parse(receive_of(m), &address) < 0)
                return error;
        c->dns.type = address.family == AF_INET6 ? DNS_AAAA : DNS_A;
        c->dns.expect = calloc(2, sizeof(*c->dns.expect));
        return c->dns.expect ? set_text(&c->dns.expect[0], receive_of(m)) : -ENOMEM;
}

static int make_sql(const struct making *m, struct config_check *c)
{
        int error = set_text(&c->sql.user, m->f->login);

        if (!error)
                error = set_text(&c->sql.password, m->f->passwd);
        if (!error)
                error = set_text(&c->sql.database, m->f->database);
        return error ? error : set_text(&c->sql.query, request_of(m) + 1);
}

/* Builds a SIP check. Without `login`, the user is "ldirectord", as with `service = sip` in ldirectord. */
static int make_sip(const struct making *m, struct config_check *c)
{
        char host[HOST_NAME_MAX + 1] = "";
        int n;

        c->sip.transport = m->f->protocol == IPPROTO_UDP ? SIP_UDP : SIP_TCP;
        c->sip.status = (struct status_ranges){.count = 1, .range = {{200, 200}}};
        if (m->f->login)
                n = asprintf(&c->sip.uri, "sip:%s", m->f->login);
        else
                n = gethostname(host, sizeof(host)) == -1 ? -1
                                                          : asprintf(&c->sip.uri, "sip:ldirectord@%s", host);
        return n == -1 ? -ENOMEM : 0;
}

/* Builds a RADIUS check. In ldirectord, the RADIUS client gives up after `checktimeout` and an alarm ends the
 * check after `negotiatetimeout`, so the shorter timeout applies. */
static int make_radius(const struct making *m, struct config_check *c)
{
        int error = set_text(&c->radius.user, m->f->login);

        c->timeout = span_min(c->timeout, span_s((int64_t)m->f->common.checktimeout));
        if (!error)
                error = set_text(&c->radius.password, m->f->passwd);
        return error ? error : set_text(&c->radius.secret, m->f->secret);
}

/* Returns the allocated path of an external check's program. A name without a slash is searched for in the
 * standard directories. */
static char *find_program(const char *name)
{
        static const char *const places[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                             "/usr/bin",        "/sbin",          "/bin"};
        char *path = NULL;

        if (strchr(name, '/'))
                return strdup(name);
        for (size_t i = 0; i < COUNT(places); i++) {
                free(path);
                if (asprintf(&path, "%s/%s", places[i], name) == -1)
                        return NULL;
                if (access(path, X_OK) == 0)
                        break;
        }
        return path;
}

/* Builds the command line CMD VADDR VPORT RADDR RPORT. For a firewall mark, VADDR is the mark and VPORT is
 * 0. */
static int make_external(const struct making *m, struct config_check *c)
{
        const struct ldirectord_service *f = m->f;
        const char *command = f->checkcommand ? f->checkcommand : "/bin/true";
        bool perl = f->checktype == LD_EXTERNAL_PERL;
        char **argv = calloc(7, sizeof(*argv)), ip[IP_TEXT];
        size_t n = 0;
        bool all = argv;

        if (!argv)
                return -ENOMEM;
        c->command.argv = argv;
        if (perl)
                all = (argv[n++] = strdup("/usr/bin/perl")) && all;
        all = (argv[n++] = perl ? strdup(command) : find_program(command)) && all;
        if (f->mark)
                all = asprintf(&argv[n++], "%u", f->mark) != -1 && all;
        else
                all = asprintf(&argv[n++], f->family == AF_INET6 ? "[%s]" : "%s", ip_format(&f->ip, ip)) !=
                              -1 &&
                      all;
        all = all && asprintf(&argv[n++], "%u", f->port) != -1;
        all = all &&
              asprintf(&argv[n++], f->family == AF_INET6 ? "[%s]" : "%s", ip_format(&m->s->ip, ip)) != -1;
        all = all && asprintf(&argv[n++], "%u", m->s->port) != -1;
        return all ? 0 : -ENOMEM;
}

/* Sets the interval and the timeout, which are given in seconds. One success marks a server up, and
 * `failurecount` failures mark it down. */
static void set_rhythm(const struct making *m, unsigned interval_s, unsigned limit_s, struct config_check *c)
{
        unsigned fall = m->f->common.failurecount;

        c->interval = c->quick = span_s((int64_t)interval_s);
        c->timeout = span_s((int64_t)limit_s);
        c->fall = (int)(fall > VERDICT_RUN_MAX ? VERDICT_RUN_MAX : fall);
        c->rise = 1;
}

static void set_ping(const struct making *m, struct config_check *c)
{
        int count = (int)(m->f->common.checkcount > 20 ? 20 : m->f->common.checkcount);

        c->icmp.packets = count;
        c->icmp.loss_max = count > 1 ? 99 : 0; /* One reply is enough. */
        c->timeout = span_times(c->timeout, count);
}

/* Initializes a TCP connect check, or a ping check for `checktype = ping` and for UDP services. */
static void begin_connect(const struct making *m, unsigned interval_s, struct config_check *c)
{
        bool ping = m->f->checktype == LD_PING || m->f->protocol == IPPROTO_UDP;

        check_init(c, ping ? CHECK_ICMP : CHECK_TCP);
        set_rhythm(m, interval_s, m->f->common.checktimeout, c);
        if (ping)
                set_ping(m, c);
}

/* Returns the reason why haven cannot perform this service's negotiate check, which sends a request and
 * verifies the response. A connect or ping check is then used instead. Returns NULL if the check can be
 * performed. */
static const char *not_asked(const struct ldirectord_service *f, const char *request, size_t row)
{
        if (services[row].make == make_dns && (!request || !request[0] || !request[1]))
                return "the setting 'request' is not set, so the check only pings or connects to the server and "
                       "sends no DNS query";
        if (services[row].make == make_sql &&
            (!f->login || !f->request || !check_kind_is_built(services[row].kind)))
                return "the health check only connects to the database server and runs no SQL query";
        if (services[row].make == make_radius && (!f->login || !f->secret))
                return "the setting 'login' or 'secret' is not set, so the check only pings the server and does not log in";
        return services[row].make ? NULL : services[row].lack;
}

static int make_negotiate(const struct making *m, unsigned interval_s, struct config_check *c)
{
        if (not_asked(m->f, request_of(m), m->row)) {
                begin_connect(m, interval_s, c);
                return 0;
        }
        check_init(c, services[m->row].kind);
        set_rhythm(m, interval_s, m->f->common.negotiatetimeout, c);
        return services[m->row].make(m, c);
}

static size_t row_of(const struct ldirectord_service *f)
{
        size_t row = 0;

        while (row < COUNT(services) && strcmp(services[row].service, f->service) != 0)
                row++;
        return row;
}

/* Sets the check's target address, port and name, and verifies that haven-checker would accept the check. */
static int finish(const struct making *m, size_t i, struct config_check *c)
{
        bool alike = !m->s->request && !m->s->receive && c->kind != CHECK_COMMAND;
        size_t rhythm, url = c->kind == CHECK_HTTP ? strlen(c->http.url) : 1;
        uint8_t bytes[CHECK_BYTES_MAX];
        struct config_check taken;

        if (c->kind != CHECK_HTTP && c->kind != CHECK_COMMAND)
                c->ip = m->s->ip;
        if (c->kind != CHECK_HTTP && c->kind != CHECK_COMMAND && c->kind != CHECK_ICMP) {
                c->port = check_port(m);
                if (c->port == 0)
                        return wrong(m, 0,
                                     "the real server has no port to check; add a port or set checkport");
        }
        text_copy(c->name, sizeof(c->name), check_kind_name(c->kind));
        if (alike && url <= m->tried->url[i])
                return 0;
        int n = check_encode(c, bytes, &rhythm);
        if (n < 0 || check_decode(bytes, (size_t)n, &taken) < 0)
                return wrong(
                        m, m->s->request ? 0 : m->f->request_line,
                        "cannot create the health check: a value is too large or too long, or contains an invalid character; check the values of 'request', 'receive', 'login' and 'passwd'");
        check_done(&taken);
        if (alike)
                m->tried->url[i] = url;
        return 0;
}

int ldirectord_checks(const struct ldirectord_service *f, const struct ldirectord_server *s,
                      struct ldirectord_tried *tried, struct config_check to[static LDIRECTORD_CHECKS],
                      size_t *ret_count, struct ldirectord_mistake *ret_mistake)
{
        struct making m = {.f = f, .s = s, .row = row_of(f), .tried = tried, .mistake = ret_mistake};
        unsigned interval = f->common.checkinterval, rounds = f->connects + 1;
        bool known = m.row < COUNT(services);
        int error = 0;

        *ret_count = 0;
        switch (f->checktype) {
        case LD_ON:
        case LD_OFF: return 0;
        case LD_PING:
        case LD_CONNECT: begin_connect(&m, interval, &to[(*ret_count)++]); break;
        case LD_EXTERNAL:
        case LD_EXTERNAL_PERL:
                check_init(&to[0], CHECK_COMMAND);
                set_rhythm(&m, interval, f->common.checktimeout, &to[0]);
                error = make_external(&m, &to[(*ret_count)++]);
                break;
        case LD_NEGOTIATE:
                if (known)
                        error = make_negotiate(&m, interval, &to[(*ret_count)++]);
                break;
        /* A numeric `checktype` N: a connect check at every interval, and a negotiate check at every
         * (N+1)th. */
        case LD_COMBINED:
                begin_connect(&m, interval, &to[(*ret_count)++]);
                if (known)
                        error = make_negotiate(&m, interval * rounds, &to[(*ret_count)++]);
                break;
        }
        for (size_t i = 0; i < *ret_count && !error; i++)
                error = finish(&m, i, &to[i]);
        return error;
}

const char *ldirectord_check_lack(const struct ldirectord_service *f)
{
        size_t row = row_of(f);
        bool asks = f->checktype == LD_NEGOTIATE || f->checktype == LD_COMBINED;

        if (!asks || row == COUNT(services))
                return "";
        const char *lack = not_asked(f, f->request, row);

        return lack ? lack : "";
}
