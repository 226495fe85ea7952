/* The table of ldirectord.cf keywords, and the parsers for their values. parser.c calls
 * ldirectord_parse_value() for each setting. */
#include "director/ldirectord/parser_internal.h"

#include "base/array.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int ldirectord_set_error(struct ldirectord_parser *parser, const char *format, ...)
{
        va_list args;

        parser->error->line = parser->line;
        va_start(args, format);
        vsnprintf(parser->error->text, sizeof(parser->error->text), format, args);
        va_end(args);
        text_trim_partial_utf8(parser->error->text);
        return -EINVAL;
}

void ldirectord_warn(const struct ldirectord_parser *parser, const char *format, ...)
{
        char text[200];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_trim_partial_utf8(text);
        if (parser->lookup && parser->lookup->warn)
                parser->lookup->warn(parser->lookup->user, parser->line, text);
}

int ldirectord_set_string(char **field, const char *text, size_t n)
{
        free(*field);
        *field = strndup(text, n);
        return *field ? 0 : -ENOMEM;
}

/* If `value` starts with '"', finds the text between that quote and the last '"'. Returns false if the value
 * is not quoted. */
static bool unquote(const char *value, const char **ret_text, size_t *ret_n)
{
        const char *end = strrchr(value, '"');

        if (value[0] != '"' || end == value)
                return false;
        *ret_text = value + 1;
        *ret_n = (size_t)(end - value - 1);
        return true;
}

/* Stores the value of `logfile` or `monitorfile`, and checks that the file is writable. A `logfile` that does
 * not begin with '/' is a syslog facility. */
static int parse_log_path(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                          char **field, const char *text, size_t n)
{
        int error = ldirectord_set_string(field, text, n);
        bool file = !error && ((*field)[0] == '/' || keyword->name[0] == 'm');

        if (file && parser->lookup && parser->lookup->check_writable)
                error = parser->lookup->check_writable(parser->lookup->user, *field);
        return error && error != -ENOMEM ? ldirectord_set_error(parser, "unable to open %s: %s: %s",
                                                                keyword->name, *field, strerror(-error))
                                         : error;
}

/* Returns whether the keyword accepts an empty value, which clears the setting. */
static bool allows_empty_value(const struct ldirectord_parser *parser,
                               const struct ldirectord_keyword *keyword)
{
        return keyword->syntax == SYNTAX_QUOTED_OR_EMPTY || keyword->syntax == SYNTAX_TEXT_OR_EMPTY ||
               strcmp(keyword->name, "virtualhost") == 0 ||
               (!parser->service && strcmp(keyword->name, "fallbackcommand") == 0);
}

static int parse_string(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                        char **field, const char *value)
{
        const char *text = value;
        size_t n = strlen(value);
        bool plain = keyword->syntax == SYNTAX_TEXT || keyword->syntax == SYNTAX_TEXT_OR_EMPTY;
        bool quoted = !plain && unquote(value, &text, &n);

        if ((keyword->syntax == SYNTAX_QUOTED || keyword->syntax == SYNTAX_QUOTED_OR_EMPTY) && !quoted)
                return ldirectord_set_error(
                        parser,
                        "the value of '%s' must be in double quotes and cannot contain '#'; ldirectord rejects such a line as \"Unknown command\"",
                        keyword->name);
        if (strcmp(keyword->name, "logfile") == 0 || (n && strcmp(keyword->name, "monitorfile") == 0))
                return parse_log_path(parser, keyword, field, text, n);
        if (n == 0 && !allows_empty_value(parser, keyword))
                return ldirectord_set_error(parser, "%s: no value set; add a value after '='", keyword->name);
        if (n == 0) {
                free(*field);
                *field = nullptr;
                return 0;
        }
        if (strcmp(keyword->name, "schedflags") == 0)
                n = strcspn(text, " \t");
        if (parser->service && strcmp(keyword->name, "receive") == 0)
                parser->service->receive_line = parser->line;
        if (parser->service && strcmp(keyword->name, "request") == 0) {
                parser->service->request_line = parser->line;
                free(*field);
                *field = ldirectord_normalize_request(text, n);
                return *field ? 0 : -ENOMEM;
        }
        return ldirectord_set_string(field, text, n);
}

static struct ldirectord_common_settings *current_settings(const struct ldirectord_parser *parser)
{
        return parser->service ? &parser->service->common : &parser->file->common;
}

/* Parses `smtp`. The value must begin with a host name or address, and the rest is ignored. */
static int parse_smtp(struct ldirectord_parser *parser, const char *value)
{
        size_t n = 0;

        while (isalnum((unsigned char)value[n]) || (value[n] && strchr("._+-", value[n])))
                n++;
        if (n == 0)
                return ldirectord_set_error(
                        parser, "smtp must be a mail server's name or address without quotes, not %s", value);
        if (value[n])
                ldirectord_warn(parser, "smtp: '%s' is read as '%.*s'; the rest of the value is ignored",
                                value, (int)n, value);
        return ldirectord_set_string(&current_settings(parser)->smtp, value, n);
}

/* Warns if a numeric value has characters besides its `digits`, because these characters are ignored. The
 * number always means seconds or a count, so a unit that starts with 's' is harmless and gets no warning. */
static void warn_ignored_characters(const struct ldirectord_parser *parser,
                                    const struct ldirectord_keyword *keyword, const char *value,
                                    const char *digits)
{
        size_t n = strspn(digits, "0123456789");
        char next = digits[n + strspn(digits + n, " \t\"")];

        if (digits != value + (value[0] == '"') || (next && next != 's' && next != '#'))
                ldirectord_warn(parser,
                                "%s: '%s' is read as %.*s; the other characters of the value are ignored",
                                keyword->name, value, (int)n, digits);
}

static int parse_number(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                        unsigned *field, const char *value)
{
        const char *digits = strpbrk(value, "0123456789");
        unsigned long number = digits ? strtoul(digits, nullptr, 10) : 0;

        if (strcmp(keyword->name, "emailalertfreq") == 0 && digits != value)
                digits = nullptr; /* Unlike other numeric values, `emailalertfreq` must begin with a digit. */
        if (!digits || number > INT32_MAX || (keyword->syntax == SYNTAX_POSITIVE_NUMBER && number == 0))
                return ldirectord_set_error(parser, "%s must be a number%s", keyword->name,
                                            keyword->syntax == SYNTAX_POSITIVE_NUMBER ? " greater than 0"
                                                                                      : "");
        *field = (unsigned)number;
        warn_ignored_characters(parser, keyword, value, digits);
        return 0;
}

static int parse_yes_no(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                        bool *field, const char *value)
{
        if (strcmp(value, "yes") != 0 && strcmp(value, "no") != 0)
                return ldirectord_set_error(parser, "%s must be 'yes' or 'no', not '%s'", keyword->name,
                                            value);
        if (parser->trailing_space)
                ldirectord_warn(
                        parser,
                        "the trailing space on this line is ignored; ldirectord would reject the line");
        *field = value[0] == 'y';
        return 0;
}

static int parse_alert_status(struct ldirectord_parser *parser, const char *value)
{
        static const char *const known[] = {"all", "none", "starting", "running", "stopping", "reloading"};
        size_t count = 0;
        bool none = false;

        for (const char *at = value; *at;) {
                size_t n = strcspn(at, ", \t");
                bool found = n == 0;
                for (size_t i = 0; i < ARRAY_SIZE(known) && !found; i++)
                        found = strlen(known[i]) == n && !strncmp(at, known[i], n);
                if (!found)
                        return ldirectord_set_error(
                                parser,
                                "emailalertstatus: unknown status in %s; use all, none, starting, running, stopping or reloading",
                                value);
                count += n > 0;
                none |= n == 4 && !strncmp(at, "none", n);
                at += n + strspn(at + n, ", \t");
        }
        if (none && count > 1)
                return ldirectord_set_error(
                        parser, "emailalertstatus: the value 'none' cannot be combined with other values");
        return ldirectord_set_string(&current_settings(parser)->emailalertstatus, count ? value : "none",
                                     count ? strlen(value) : 4);
}

/* Checks that the keyword matches the section's IP version: `real6` and `fallback6` belong in a `virtual6`
 * section, `real` and `fallback` in a `virtual` section. */
static int validate_family(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword)
{
        bool six = keyword->name[strlen(keyword->name) - 1] == '6',
             section6 = parser->service && parser->service->family == AF_INET6;

        if (!parser->service || six == section6)
                return 0;
        return ldirectord_set_error(
                parser, "%s= cannot be used in a virtual%s section; write %.*s%s= instead", keyword->name,
                section6 ? "6" : "", (int)(strlen(keyword->name) - six), keyword->name, section6 ? "6" : "");
}

static int parse_fallback(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                          const char *value)
{
        bool six = keyword->name[strlen(keyword->name) - 1] == '6';
        struct ldirectord_address_context at = {parser, six ? AF_INET6 : AF_INET};
        struct config_real_server *to = six ? &parser->file->fallback6 : &parser->file->common.fallback;
        int error = validate_family(parser, keyword);

        if (error)
                return error;
        if (parser->service) {
                parser->fallback_line = parser->line;
                return ldirectord_set_string(&parser->fallback, value, strlen(value));
        }
        if (ldirectord_parse_fallback(&at, value, to) < 0)
                return -EINVAL;
        *(six ? &parser->file->has_fallback6 : &parser->file->common.has_fallback) = true;
        return 0;
}

/* Parses `execute`, which names the configuration of another ldirectord instance that runs together with this
 * one. */
static int parse_execute(struct ldirectord_parser *parser, const char *value)
{
        struct ldirectord_file *f = parser->file;

        if (!value[0])
                return ldirectord_set_error(parser, "execute: no value set; add a command after '='");
        for (size_t i = 0; i < f->execute_count; i++)
                if (strcmp(f->execute[i], value) == 0)
                        return 0;
        if (f->execute_count == LDIRECTORD_EXECUTE_MAX)
                return ldirectord_set_error(parser, "too many 'execute' lines; the maximum is %d",
                                            LDIRECTORD_EXECUTE_MAX);
        char *name = strdup(value), **slot = name ? ARRAY_APPEND(f->execute, f->execute_count) : nullptr;
        if (!slot) {
                free(name);
                return -ENOMEM;
        }
        *slot = name;
        return 0;
}

/* --- Keywords that occur only in a service's section --- */

static const char *const service_names[] = {
        "dns",  "ftp",   "http",   "https",     "http_proxy", "imap",   "imaps",
        "ldap", "ldaps", "mysql",  "nntp",      "none",       "oracle", "pgsql",
        "pop",  "pops",  "radius", "simpletcp", "sip",        "smtp",   "submission",
};

/* Finds the first word in the value, quoted or not, and returns its length. A word consists of letters,
 * digits, '_' and the characters in `more`. */
static size_t find_first_token(const char *value, const char *more, const char **ret_word)
{
        size_t n = 0;

        while (*value && !isalnum((unsigned char)*value) && *value != '_' && !strchr(more, *value))
                value++;
        while (isalnum((unsigned char)value[n]) || value[n] == '_' || (value[n] && strchr(more, value[n])))
                n++;
        *ret_word = value;
        return n;
}

static bool token_equals(const char *word, size_t n, const char *name)
{
        return strlen(name) == n && strncmp(word, name, n) == 0;
}

static int parse_checktype(struct ldirectord_parser *parser, const char *value)
{
        static const char *const types[] = {
                [LD_CHECK_NEGOTIATE] = "negotiate",
                [LD_CHECK_CONNECT] = "connect",
                [LD_CHECK_PING] = "ping",
                [LD_CHECK_EXTERNAL] = "external",
                [LD_CHECK_EXTERNAL_PERL] = "external-perl",
                [LD_CHECK_ON] = "on",
                [LD_CHECK_OFF] = "off",
        };
        const char *digits = strpbrk(value, "0123456789");

        if (digits) {
                parser->service->connects = (unsigned)strtoul(digits, nullptr, 10);
                parser->service->checktype =
                        parser->service->connects ? LD_CHECK_CONNECT_AND_NEGOTIATE : LD_CHECK_NEGOTIATE;
                return 0;
        }
        const char *word;
        size_t n = find_first_token(value, "-", &word);
        for (size_t i = 0; i < ARRAY_SIZE(types); i++)
                if (token_equals(word, n, types[i])) {
                        parser->service->checktype = (enum ldirectord_checktype)i;
                        return 0;
                }
        return ldirectord_set_error(
                parser,
                "checktype must be connect, negotiate, ping, external, external-perl, on, off or a number");
}

static int parse_service_type(struct ldirectord_parser *parser, const char *value)
{
        const char *word;
        size_t n = find_first_token(value, "", &word);
        struct ldirectord_service *s = parser->service;

        for (size_t i = 0; i < ARRAY_SIZE(service_names); i++) {
                if (!token_equals(word, n, service_names[i]))
                        continue;
                text_copy(s->service, sizeof(s->service), service_names[i]);
                if (strcmp(service_names[i], "ftp") != 0)
                        return 0;
                int error = s->login ? 0 : ldirectord_set_string(&s->login, "anonymous", 9);
                return error || s->passwd ? error : ldirectord_set_string(&s->passwd, "ldirectord@", 11);
        }
        return ldirectord_set_error(
                parser,
                "unknown service type %s; use one that ldirectord supports, such as http, smtp or none",
                value);
}

static int parse_protocol(struct ldirectord_parser *parser, const char *value)
{
        const char *word;
        size_t n = find_first_token(value, "", &word);
        bool mark = token_equals(word, n, "fwm"), tcp = token_equals(word, n, "tcp");

        if (mark != (parser->service->mark != 0))
                return ldirectord_set_error(
                        parser,
                        mark ? "protocol cannot be fwm if the virtual service is not a fwmark (a number); use tcp or udp"
                             : "protocol must be fwm if the virtual service is a fwmark (a number)");
        if (!mark && !tcp && !token_equals(word, n, "udp"))
                return ldirectord_set_error(parser, "protocol must be tcp, udp or fwm");
        if (!mark)
                parser->service->protocol = tcp ? IPPROTO_TCP : IPPROTO_UDP;
        return 0;
}

static int parse_netmask(struct ldirectord_parser *parser, const char *value)
{
        struct ip mask;
        char *rest;

        if (parser->service->family == AF_INET6) {
                unsigned long given = strtoul(value, &rest, 10);
                if (rest == value || *rest || given < 1 || given > 128)
                        return ldirectord_set_error(
                                parser,
                                "netmask must be a prefix length from 1 to 128 in a virtual6 section");
                parser->service->mask_bits = (uint8_t)given;
                return 0;
        }
        if (ip_parse(value, &mask) < 0 || mask.family != AF_INET)
                return ldirectord_set_error(parser, "netmask must be a dotted quad, such as 255.255.255.0");
        parser->service->mask_bits = ip_mask_bits(&mask);
        return 0;
}

/* Maximum number of servers per service. A larger address range is probably a typing error. */
#define RANGE_EXPANDED_SERVERS_MAX 4096

static int parse_real_server(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                             const char *value)
{
        assert(parser->service);
        struct ldirectord_address_context at = {parser, parser->service->family};
        int error = validate_family(parser, keyword);
        struct ldirectord_server *s =
                error ? nullptr : ARRAY_APPEND(parser->service->server, parser->service->server_count);

        if (!s)
                return error ? error : -ENOMEM;
        s->line = parser->line;
        error = ldirectord_parse_real_server(&at, value, s);
        if (error)
                return error;
        /* Expand the rest of the address range into separate servers. */
        while (memcmp(s->ip.bytes, s->last.bytes, 4) < 0 && s->ip.family == AF_INET) {
                if (parser->service->server_count >= RANGE_EXPANDED_SERVERS_MAX)
                        return ldirectord_set_error(
                                parser, "too many real servers; the maximum is %d per virtual service",
                                RANGE_EXPANDED_SERVERS_MAX);
                struct ldirectord_server next = *s;
                for (size_t i = 4; i-- > 0 && ++next.ip.bytes[i] == 0;)
                        ;
                s = ARRAY_APPEND(parser->service->server, parser->service->server_count);
                if (!s)
                        return -ENOMEM;
                *s = next;
                s->request = next.request ? strdup(next.request) : nullptr;
                s->receive = next.receive ? strdup(next.receive) : nullptr;
        }
        return 0;
}

static int parse_scheduler(struct ldirectord_parser *parser, const char *value)
{
        size_t from = strcspn(value, "abcdefghijklmnopqrstuvwxyz");
        size_t n = strspn(value + from, "abcdefghijklmnopqrstuvwxyz");

        if (n == 0 || n >= SCHEDULER_SIZE)
                return ldirectord_set_error(parser, "invalid scheduler: %s", value);
        snprintf(parser->service->scheduler, SCHEDULER_SIZE, "%.*s", (int)n, value + from);
        if (isalnum((unsigned char)value[0]) && (from || isalnum((unsigned char)value[n])))
                ldirectord_warn(
                        parser,
                        "scheduler: '%s' is read as %s; the other characters of the value are ignored", value,
                        parser->service->scheduler);
        return 0;
}

static int parse_checkport(struct ldirectord_parser *parser, const char *value)
{
        const char *digits = strpbrk(value, "0123456789");
        unsigned long port = digits ? strtoul(digits, nullptr, 10) : 0;

        if (port < 1 || port > UINT16_MAX)
                return ldirectord_set_error(parser, "checkport must be a port from 1 to 65535");
        parser->service->checkport = (uint16_t)port;
        return 0;
}

static int parse_http_method(struct ldirectord_parser *parser, const char *value)
{
        const char *word;
        size_t n = find_first_token(value, "", &word);

        parser->service->head = n == 4 && strncasecmp(word, "HEAD", n) == 0;
        return parser->service->head || (n == 3 && strncasecmp(word, "GET", n) == 0)
                       ? 0
                       : ldirectord_set_error(parser, "httpmethod must be GET or HEAD");
}

/* `load` is obsolete, but is still accepted. */
static int parse_load(struct ldirectord_parser *parser, const char *value)
{
        const char *text;
        size_t n;

        if (unquote(value, &text, &n) && n)
                return 0;
        return ldirectord_set_error(parser,
                                    "the value of 'load' must be in double quotes and cannot be empty");
}

/* --- The table --- */

#define COMMON_FIELD(field)                                                                                  \
        .global_offset = offsetof(struct ldirectord_file, common.field),                                     \
        .service_offset = offsetof(struct ldirectord_service, common.field)
#define GLOBAL_FIELD(field)  .global_offset = offsetof(struct ldirectord_file, field)
#define SERVICE_FIELD(field) .service_offset = offsetof(struct ldirectord_service, field)

const struct ldirectord_keyword ldirectord_keywords[] = {
        {"checktimeout", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_POSITIVE_NUMBER, COMMON_FIELD(checktimeout)},
        {"negotiatetimeout", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_POSITIVE_NUMBER,
         COMMON_FIELD(negotiatetimeout)},
        {"checkinterval", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_POSITIVE_NUMBER, COMMON_FIELD(checkinterval)},
        {"checkcount", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_POSITIVE_NUMBER, COMMON_FIELD(checkcount)},
        {"failurecount", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_POSITIVE_NUMBER, COMMON_FIELD(failurecount)},
        {"quiescent", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_YES_NO, COMMON_FIELD(quiescent)},
        {"cleanstop", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_YES_NO, COMMON_FIELD(cleanstop)},
        {"fallbackcommand", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_MAYBE_QUOTED, COMMON_FIELD(fallbackcommand)},
        {"emailalertfreq", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_NUMBER, COMMON_FIELD(emailalertfreq)},
        {"emailalertstatus", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_CUSTOM, COMMON_FIELD(emailalertstatus),
         .parse = parse_alert_status},
        {"emailalert", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_MAYBE_QUOTED, COMMON_FIELD(emailalert)},
        {"smtp", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_CUSTOM, COMMON_FIELD(smtp), .parse = parse_smtp},
        {"fallback", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_FALLBACK},
        {"fallback6", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_FALLBACK},
        {"autoreload", SCOPE_GLOBAL, SYNTAX_YES_NO, GLOBAL_FIELD(autoreload)},
        {"fork", SCOPE_GLOBAL, SYNTAX_YES_NO, GLOBAL_FIELD(fork)},
        {"supervised", SCOPE_GLOBAL, SYNTAX_YES_NO, GLOBAL_FIELD(supervised)},
        {"readdquiescent", SCOPE_GLOBAL, SYNTAX_YES_NO, GLOBAL_FIELD(readdquiescent)},
        {"callback", SCOPE_GLOBAL, SYNTAX_QUOTED_OR_EMPTY, GLOBAL_FIELD(callback)},
        {"logfile", SCOPE_GLOBAL, SYNTAX_QUOTED_OR_EMPTY, GLOBAL_FIELD(logfile)},
        {"execute", SCOPE_GLOBAL, SYNTAX_CUSTOM, .parse = parse_execute},
        {"maintenancedir", SCOPE_GLOBAL, SYNTAX_TEXT, GLOBAL_FIELD(maintenancedir)},
        {"emailalertfrom", SCOPE_GLOBAL, SYNTAX_TEXT, GLOBAL_FIELD(emailalertfrom)},
        {"timeout", SCOPE_GLOBAL, SYNTAX_OBSOLETE},
        {"connecttimeout", SCOPE_GLOBAL | SCOPE_SERVICE, SYNTAX_OBSOLETE},
        {"real", SCOPE_SERVICE, SYNTAX_REAL_SERVER},
        {"real6", SCOPE_SERVICE, SYNTAX_REAL_SERVER},
        {"checktype", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_checktype},
        {"service", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_service_type},
        {"checkcommand", SCOPE_SERVICE, SYNTAX_MAYBE_QUOTED, SERVICE_FIELD(checkcommand)},
        {"checkport", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_checkport},
        {"request", SCOPE_SERVICE, SYNTAX_QUOTED, SERVICE_FIELD(request)},
        {"receive", SCOPE_SERVICE, SYNTAX_QUOTED, SERVICE_FIELD(receive)},
        {"httpmethod", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_http_method},
        {"virtualhost", SCOPE_SERVICE, SYNTAX_MAYBE_QUOTED, SERVICE_FIELD(virtualhost)},
        {"login", SCOPE_SERVICE, SYNTAX_QUOTED, SERVICE_FIELD(login)},
        {"passwd", SCOPE_SERVICE, SYNTAX_QUOTED, SERVICE_FIELD(passwd)},
        {"database", SCOPE_SERVICE, SYNTAX_QUOTED, SERVICE_FIELD(database)},
        {"secret", SCOPE_SERVICE, SYNTAX_QUOTED, SERVICE_FIELD(secret)},
        {"load", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_load},
        {"scheduler", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_scheduler},
        {"schedflags", SCOPE_SERVICE, SYNTAX_TEXT, SERVICE_FIELD(schedflags)},
        {"persistent", SCOPE_SERVICE, SYNTAX_NUMBER, SERVICE_FIELD(persistent)},
        {"netmask", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_netmask},
        {"protocol", SCOPE_SERVICE, SYNTAX_CUSTOM, .parse = parse_protocol},
        {"ops", SCOPE_SERVICE, SYNTAX_YES_NO, SERVICE_FIELD(ops)},
        {"monitorfile", SCOPE_SERVICE, SYNTAX_MAYBE_QUOTED, SERVICE_FIELD(monitorfile)},
        {"servicename", SCOPE_SERVICE, SYNTAX_TEXT_OR_EMPTY, SERVICE_FIELD(servicename)},
        {"comment", SCOPE_SERVICE, SYNTAX_TEXT_OR_EMPTY, SERVICE_FIELD(comment)},
};
const size_t ldirectord_keyword_count = ARRAY_SIZE(ldirectord_keywords);

int ldirectord_parse_value(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                           const char *value)
{
        void *field = parser->service ? (char *)parser->service + keyword->service_offset
                                      : (char *)parser->file + keyword->global_offset;

        if ((size_t)(keyword - ldirectord_keywords) < 32)
                current_settings(parser)->given |= 1U << (keyword - ldirectord_keywords);
        if (strcmp(keyword->name, "checkcount") == 0)
                ldirectord_warn(parser, "checkcount option is deprecated: please see 'failurecount'");
        switch (keyword->syntax) {
        case SYNTAX_NUMBER:
        case SYNTAX_POSITIVE_NUMBER: return parse_number(parser, keyword, field, value);
        case SYNTAX_YES_NO: return parse_yes_no(parser, keyword, field, value);
        case SYNTAX_QUOTED:
        case SYNTAX_QUOTED_OR_EMPTY:
        case SYNTAX_MAYBE_QUOTED:
        case SYNTAX_TEXT:
        case SYNTAX_TEXT_OR_EMPTY: return parse_string(parser, keyword, field, value);
        case SYNTAX_REAL_SERVER: return parse_real_server(parser, keyword, value);
        case SYNTAX_FALLBACK: return parse_fallback(parser, keyword, value);
        case SYNTAX_CUSTOM: return keyword->parse(parser, value);
        case SYNTAX_OBSOLETE:
                return ldirectord_set_error(
                        parser,
                        "the setting '%s' is deprecated and no longer accepted; use 'checktimeout' and 'negotiatetimeout'",
                        keyword->name);
        }
        return 0;
}
