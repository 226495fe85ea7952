/* Parses the ldirectord.cf keywords that have their own syntax and occur only in a service's section. Called
 * from keywords.c. */
#include "resource/director/ldirectord/parser_internal.h"

#include "base/array.h"
#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
                parser->service->connects = (unsigned)strtoul(digits, NULL, 10);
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
        char why[LDIRECTORD_ERROR_SIZE] = "";
        struct ldirectord_address_context at = ldirectord_get_address_context(parser, why);
        int error = ldirectord_validate_family(parser, keyword);
        struct ldirectord_server *s =
                error ? NULL : ARRAY_APPEND(parser->service->server, parser->service->server_count);

        if (!s)
                return error ? error : -ENOMEM;
        s->line = parser->line;
        at.protocol = 0;
        error = ldirectord_parse_real_server(&at, value, s);
        if (error)
                return error == -ENOMEM ? error : ldirectord_set_error(parser, "%s", why);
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
                s->request = next.request ? strdup(next.request) : NULL;
                s->receive = next.receive ? strdup(next.receive) : NULL;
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
        unsigned long port = digits ? strtoul(digits, NULL, 10) : 0;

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

int ldirectord_parse_service_value(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                                   const char *value)
{
        const char *text;
        size_t n;

        assert(parser->service);
        if (text_starts_with(keyword->name, "real"))
                return parse_real_server(parser, keyword, value);
        if (strcmp(keyword->name, "checktype") == 0)
                return parse_checktype(parser, value);
        if (strcmp(keyword->name, "service") == 0)
                return parse_service_type(parser, value);
        if (strcmp(keyword->name, "checkport") == 0)
                return parse_checkport(parser, value);
        if (strcmp(keyword->name, "httpmethod") == 0)
                return parse_http_method(parser, value);
        if (strcmp(keyword->name, "scheduler") == 0)
                return parse_scheduler(parser, value);
        if (strcmp(keyword->name, "netmask") == 0)
                return parse_netmask(parser, value);
        if (strcmp(keyword->name, "protocol") == 0)
                return parse_protocol(parser, value);
        assert(strcmp(keyword->name, "load") == 0);
        /* `load` is obsolete, but is still accepted. */
        return ldirectord_unquote(value, &text, &n) && n
                       ? 0
                       : ldirectord_set_error(
                                 parser, "the value of 'load' must be in double quotes and cannot be empty");
}
