/* Parses the addresses, ports and options of the `virtual`, `real` and `fallback` directives in
 * ldirectord.cf. */
#include "director/ldirectord/parser_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOST_SIZE    256
#define MESSAGE_SIZE 160

static int __attribute__((format(printf, 2, 3))) set_error(const struct ldirectord_address_context *at,
                                                           const char *format, ...)
{
        va_list args;

        at->parser->error->line = at->parser->line;
        va_start(args, format);
        vsnprintf(at->parser->error->text, MESSAGE_SIZE, format, args);
        va_end(args);
        text_trim_partial_utf8(at->parser->error->text);
        return -EINVAL;
}

static size_t whitespace_length(const char *text)
{
        return strspn(text, " \t");
}

/* Returns the length of the host at the start of `text`: a dotted quad, a name, or an IPv6 address in
 * brackets. Returns 0 if there is none. */
static size_t host_length(const char *text, sa_family_t family)
{
        if (text[0] == '[' && family == AF_INET6) {
                const char *end = strchr(text, ']');
                return end ? (size_t)(end - text) + 1 : 0;
        }
        size_t n = 0;
        while (isalnum((unsigned char)text[n]) || (text[n] && strchr("._+", text[n])) ||
               (text[n] == '-' && text[n + 1] != '>'))
                n++;
        return n;
}

static int resolve_host(const struct ldirectord_address_context *at, const char *text, size_t n,
                        struct ip *ret_ip)
{
        char host[HOST_SIZE];

        if (n == 0 || n >= sizeof(host))
                return set_error(at, "'%s' is not a valid address; use an IP address or a host name", text);
        bool brackets = text[0] == '[';
        memcpy(host, text + brackets, n - 2 * brackets);
        host[n - 2 * brackets] = '\0';
        if (ip_parse(host, ret_ip) == 0)
                return ret_ip->family == at->family
                               ? 0
                               : set_error(
                                         at,
                                         "%s has the wrong IP version; use virtual6=, real6= and fallback6= for IPv6, and virtual=, real= and fallback= for IPv4",
                                         host);
        /* Reject a malformed numeric address instead of resolving it, because libc would read 011 as octal 9,
         * and 10.1 as 10.0.0.1. */
        if (host[strspn(host, "0123456789.")] == '\0')
                return set_error(
                        at,
                        "%s is not a valid IPv4 address; use four numbers from 0 to 255 without leading "
                        "zeros",
                        host);
        if (brackets || !at->parser->lookup ||
            at->parser->lookup->resolve_host(at->parser->lookup->user, host, at->family, ret_ip) < 0)
                return set_error(at, "unknown host %s", host);
        return 0;
}

int ldirectord_parse_port(const struct ldirectord_address_context *at, const char *text, uint16_t *ret_port)
{
        if (isdigit((unsigned char)text[0])) {
                if (!number_parse_u16(text, ret_port))
                        return set_error(
                                at, "'%s' is not a valid port; use a number up to 65535 or a service name",
                                text);
                return 0;
        }
        if (!at->parser->lookup ||
            at->parser->lookup->resolve_port(at->parser->lookup->user, text, at->protocol, ret_port) < 0)
                return set_error(at, "unknown port %s", text);
        return 0;
}

/* Returns the length of the port that follows a leading colon, or 0 if there is none. A port consists of
 * letters, digits, '-' and '_'. */
static size_t port_length(const char *text)
{
        size_t n = 1;

        if (text[0] != ':')
                return 0;
        while (isalnum((unsigned char)text[n]) || text[n] == '-' || text[n] == '_')
                n++;
        return n > 1 ? n - 1 : 0;
}

int ldirectord_parse_virtual(const struct ldirectord_address_context *at, const char *text, struct ip *ret_ip,
                             char ret_port[static 32], uint32_t *ret_mark)
{
        size_t host = host_length(text, at->family), port = port_length(text + host);

        *ret_mark = 0;
        ret_port[0] = '\0';
        if (host && port) {
                if (port >= 32)
                        return set_error(
                                at,
                                "the port in '%s' is too long; use a number up to 65535 or a service name",
                                text);
                memcpy(ret_port, text + host + 1, port);
                ret_port[port] = '\0';
                return resolve_host(at, text, host, ret_ip);
        }
        if (text[0] == '[')
                return set_error(at, "'%s' %s", text,
                                 at->family == AF_INET6
                                         ? "has no port"
                                         : "is an IPv6 address and requires virtual6= instead of virtual=");
        /* Like ldirectord, treat an address without a port as a firewall mark with the value of its first
         * number. */
        unsigned long mark = strtoul(text, nullptr, 10);
        if (!isdigit((unsigned char)text[0]) || mark == 0 || mark > UINT32_MAX)
                return set_error(
                        at, "invalid address for virtual server: %s; write ADDRESS:PORT or a firewall mark",
                        text);
        *ret_mark = (uint32_t)mark;
        return 0;
}

static bool parse_forward_method(const char *text, size_t n, enum forward_method *ret_forward)
{
        static const char *const names[] = {
                [FORWARD_MASQ] = "masq", [FORWARD_DIRECT] = "gate", [FORWARD_TUNNEL] = "ipip"};

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (strlen(names[i]) == n && !strncmp(text, names[i], n)) {
                        *ret_forward = (enum forward_method)i;
                        return true;
                }
        return false;
}

char *ldirectord_normalize_request(const char *text, size_t n)
{
        char *request = nullptr;

        if (asprintf(&request, "%s%.*s", n && text[0] == '/' ? "" : "/", (int)n, text) == -1)
                return nullptr;
        return request;
}

/* Finds where the first string ends and the second begins in text of the form "ONE", "TWO". The separator is
 * a comma or a space, optionally followed by more whitespace. Both strings can themselves contain quotes, so
 * the last such separator is used. Returns the closing quote of the first string, and sets `*ret_two` to the
 * start of the second. Returns NULL if there is no separator. */
static const char *find_string_separator(const char *text, const char *end, const char **ret_two)
{
        const char *separator = nullptr;

        for (const char *at = text; at < end; at++) {
                if (*at != '"' || (at[1] != ',' && at[1] != ' ' && at[1] != '\t'))
                        continue;
                const char *next = at + 2 + whitespace_length(at + 2);
                if (*next == '"' && next < end) {
                        separator = at;
                        *ret_two = next + 1;
                }
        }
        return separator;
}

/* Parses "REQUEST", "RECEIVE", and advances `text` past the pair. */
static int parse_request_and_receive(const struct ldirectord_address_context *at, const char **text,
                                     struct ldirectord_server *s)
{
        const char *one = *text + 1, *end = strrchr(*text, '"'), *two = nullptr;
        const char *separator = find_string_separator(one, end, &two);

        if (!separator)
                return set_error(
                        at,
                        "request and receive must be given together as \"request\", \"receive\", but the line has %s",
                        *text);
        s->request = ldirectord_normalize_request(one, (size_t)(separator - one));
        s->receive = strndup(two, (size_t)(end - two));
        *text = end + 1;
        return s->request && s->receive ? 0 : -ENOMEM;
}

/* Returns the first occurrence of `sign` that follows a space or tab, or NULL. */
static const char *find_after_whitespace(const char *text, const char *sign)
{
        for (const char *at = text; (at = strstr(at, sign)); at++)
                if (at > text && whitespace_length(at - 1))
                        return at;
        return nullptr;
}

/* Returns the weight, which is the first number that follows whitespace, or 1 if there is none. Other text
 * before the number is skipped, as in "gate -w 3". The search ends at the first quoted string. */
static unsigned parse_weight(const char **text)
{
        const char *end = find_after_whitespace(*text, "\"");

        for (const char *at = *text; *at && at != end; at++) {
                if (at == *text || !isdigit((unsigned char)*at) || !whitespace_length(at - 1))
                        continue;
                unsigned long weight = strtoul(at, (char **)text, 10);
                return weight > INT32_MAX ? INT32_MAX : (unsigned)weight;
        }
        return 1;
}

static void parse_threshold(const char **text, const char *sign, unsigned *ret_number)
{
        const char *at = find_after_whitespace(*text, sign);
        char *rest;

        if (!at || !isdigit((unsigned char)at[2]))
                return;
        *ret_number = (unsigned)strtoul(at + 2, &rest, 10);
        *text = rest;
}

static int parse_endpoint(const struct ldirectord_address_context *at, const char **text,
                          struct ldirectord_server *s)
{
        char port[32];
        size_t n = host_length(*text, at->family);
        int error = resolve_host(at, *text, n, &s->ip);

        *text += n;
        s->last = s->ip;
        if (!error && text_starts_with(*text, "->")) {
                *text += 2;
                n = host_length(*text, at->family);
                error = resolve_host(at, *text, n, &s->last);
                *text += n;
                if (!error && at->family == AF_INET6)
                        return set_error(at, "address ranges are supported only for IPv4");
                if (!error && memcmp(s->ip.bytes, s->last.bytes, 4) > 0)
                        return set_error(
                                at, "the address range ends before it begins; put the lower address first");
        }
        n = error ? 0 : port_length(*text);
        if (n == 0)
                return error;
        snprintf(port, sizeof(port), "%.*s", n < sizeof(port) ? (int)n : 0, *text + 1);
        *text += n + 1;
        return ldirectord_parse_port(at, port, &s->port);
}

int ldirectord_parse_real_server(const struct ldirectord_address_context *at, const char *text,
                                 struct ldirectord_server *ret_server)
{
        const char *whole = text;
        struct ldirectord_server *s = ret_server;
        int error = parse_endpoint(at, &text, s);
        size_t n;

        if (error)
                return error;
        n = whitespace_length(text);
        if (n == 0 || text[n] == '\0')
                return set_error(at, "real server %s has no forward method; add gate, masq or ipip", whole);
        text += n + strspn(text + n, "\"'");
        for (n = 0; isalnum((unsigned char)text[n]) || text[n] == '_';)
                n++;
        if (!parse_forward_method(text, n, &s->forward))
                return set_error(at, "forward method must be gate, masq or ipip, not '%s'", text);
        text += n;
        s->weight = parse_weight(&text);
        const char *quote = find_after_whitespace(text, "\"");
        if (quote) {
                text = quote;
                error = parse_request_and_receive(at, &text, s);
                if (error)
                        return error;
        }
        parse_threshold(&text, "l:", &s->lower);
        /* As in ldirectord, a "u:" that is written before the "l:" is skipped. */
        parse_threshold(&text, "u:", &s->upper);
        text += whitespace_length(text);
        return *text ? set_error(
                               at,
                               "invalid real server line, around %s; write real=ADDRESS:PORT gate|masq|ipip [WEIGHT]",
                               text)
                     : 0;
}

int ldirectord_parse_fallback(const struct ldirectord_address_context *at, const char *text,
                              struct config_real_server *ret_real)
{
        struct ldirectord_server s = {0};
        int error = parse_endpoint(at, &text, &s);

        if (error)
                return error;
        *ret_real = (struct config_real_server){
                .ip = s.ip, .port = s.port, .forward = FORWARD_DIRECT, .weight = 1};
        text += whitespace_length(text);
        size_t n = strcspn(text, " \t");
        if (n && !parse_forward_method(text, n, &ret_real->forward))
                return set_error(at, "forward method must be gate, masq or ipip, not '%s'", text);
        text += n + whitespace_length(text + n);
        return *text ? set_error(
                               at,
                               "invalid fallback server line, around %s; write fallback=ADDRESS[:PORT] [gate|masq|ipip]",
                               text)
                     : 0;
}
