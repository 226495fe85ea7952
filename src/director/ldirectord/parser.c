/* Splits an ldirectord.cf file into lines and sections, detects duplicate services, and applies the global
 * defaults. The values are parsed in keywords.c. */
#include "director/ldirectord/parser_internal.h"

#include "base/array.h"
#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#define HASH_NONFATAL_OOM 1 /* A failed insertion leaves `hh.tbl` NULL instead of exiting. */
#include <uthash.h>

static const struct {
        uint16_t port;
        const char *service;
} well_known_ports[] = {
        {21, "ftp"},          {25, "smtp"},    {53, "dns"},   {80, "http"},     {110, "pop"},
        {119, "nntp"},        {143, "imap"},   {389, "ldap"}, {443, "https"},   {587, "submission"},
        {636, "ldaps"},       {993, "imaps"},  {995, "pops"}, {1521, "oracle"}, {1812, "radius"},
        {3128, "http_proxy"}, {3306, "mysql"}, {5060, "sip"}, {5432, "pgsql"},
};

/* Parses "NAME = VALUE" at the start of the line. Returns the keyword, or NULL if it is unknown or not
 * allowed in `where`. */
static const struct ldirectord_keyword *find_keyword(const char *line, unsigned where, const char **ret_value)
{
        size_t n = strspn(line, "abcdefghijklmnopqrstuvwxyz0123456789"), blank = strspn(line + n, " \t");

        if (line[n + blank] != '=')
                return nullptr;
        *ret_value = line + n + blank + 1;
        *ret_value += strspn(*ret_value, " \t");
        for (size_t i = 0; i < ldirectord_keyword_count; i++)
                if ((ldirectord_keywords[i].scope & where) && strlen(ldirectord_keywords[i].name) == n &&
                    !strncmp(line, ldirectord_keywords[i].name, n))
                        return &ldirectord_keywords[i];
        return nullptr;
}

/* --- services --- */

struct seen_service {
        char key[IP_TEXT_SIZE + 32];
        int line;
        UT_hash_handle hh;
};

/* Records the service's key. Returns 0, -ENOMEM, or -EINVAL if an earlier service has the same key. */
static int remember_service(struct ldirectord_parser *parser, const struct ldirectord_service *s)
{
        struct seen_service seen = {.line = s->line}, *entry;
        char ip[IP_TEXT_SIZE];

        if (s->mark)
                text_format(seen.key, sizeof(seen.key), "mark %u %u", s->mark, s->family);
        else
                text_format(seen.key, sizeof(seen.key), "%s %u %u", ip_format(&s->ip, ip), s->port,
                            s->protocol);
        HASH_FIND_STR(parser->seen, seen.key, entry);
        if (entry)
                return ldirectord_set_error(parser, "duplicate virtual server, see line %d", entry->line);
        if (!(entry = malloc(sizeof(*entry))))
                return -ENOMEM;
        *entry = seen;
        HASH_ADD_STR(parser->seen, key, entry);
        if (entry->hh.tbl)
                return 0;
        free(entry);
        return -ENOMEM;
}

static void forget_services(struct ldirectord_parser *parser)
{
        struct seen_service *entry = parser->seen;

        HASH_CLEAR(hh, parser->seen);
        for (struct seen_service *next; entry; entry = next) {
                next = entry->hh.next;
                free(entry);
        }
}

static int open_service_section(struct ldirectord_parser *parser, const char *value, sa_family_t family)
{
        struct ldirectord_file *f = parser->file;
        struct ldirectord_service *s;
        const struct ldirectord_address_context at = {parser, family};

        if (!ARRAY_RESERVE(f->service, parser->capacity, f->service_count + 1))
                return -ENOMEM;
        s = &f->service[f->service_count++];
        *s = (struct ldirectord_service){
                .line = parser->line, .family = family, .protocol = IPPROTO_TCP, .scheduler = "wrr"};
        parser->service = s;
        if (ldirectord_parse_virtual(&at, value, &s->ip, parser->port, &s->mark) < 0)
                return -EINVAL;
        bool dns = strcmp(parser->port, "53") == 0 || strcmp(parser->port, "domain") == 0;
        s->protocol = s->mark ? 0 : dns ? IPPROTO_UDP : IPPROTO_TCP;
        return 0;
}

uint16_t ldirectord_default_port(const char *service)
{
        for (size_t i = 0; i < ARRAY_SIZE(well_known_ports); i++)
                if (strcmp(well_known_ports[i].service, service) == 0)
                        return well_known_ports[i].port;
        return 0;
}

static void set_default_service_type(struct ldirectord_service *s)
{
        const char *service = "none";

        for (size_t i = 0; i < ARRAY_SIZE(well_known_ports) && !s->mark; i++)
                if (well_known_ports[i].port == s->port)
                        service = well_known_ports[i].service;
        if (!s->service[0])
                text_copy(s->service, sizeof(s->service), service);
}

/* Ends the `virtual` section that is being parsed. Resolves the settings that depend on the protocol, and
 * rejects a duplicate service. */
static int close_service_section(struct ldirectord_parser *parser)
{
        struct ldirectord_service *s = parser->service;

        if (!s)
                return 0;
        parser->line = s->line; /* Report errors at the section's first line. */
        const struct ldirectord_address_context at = {parser, s->family, s->protocol};
        if (!s->mark && ldirectord_parse_port(&at, parser->port, &s->port) < 0)
                return -EINVAL;
        if (parser->fallback) {
                parser->line = parser->fallback_line;
                if (ldirectord_parse_fallback(&at, parser->fallback, &s->common.fallback) < 0)
                        return -EINVAL;
                free(parser->fallback);
                parser->fallback = nullptr;
                s->common.has_fallback = true;
        }
        parser->line = s->line;
        set_default_service_type(s);
        parser->service = nullptr;
        return remember_service(parser, s);
}

static int parse_global_line(struct ldirectord_parser *parser, const char *line)
{
        const char *value;

        if (line[strspn(line, " \t\r")] == '\0' || line[strspn(line, " \t")] == '#')
                return 0;
        if (text_starts_with(line, "virtual")) {
                bool six = line[7] == '6';
                const char *rest = line + 7 + six + strspn(line + 7 + six, " \t");
                if (*rest == '=')
                        return open_service_section(parser, rest + 1 + strspn(rest + 1, " \t"),
                                                    six ? AF_INET6 : AF_INET);
        }
        if (strcmp(line, "supervised") == 0) {
                parser->file->supervised = true;
                ldirectord_warn(
                        parser,
                        "please update your config not to use a bare supervised directive; write supervised=yes");
                return 0;
        }
        const struct ldirectord_keyword *keyword = find_keyword(line, SCOPE_GLOBAL, &value);
        if (keyword)
                return ldirectord_parse_value(parser, keyword, value);
        bool indented = line[0] == ' ' || line[0] == '\t';
        const char *why = !indented ? ""
                          : strspn(line, " ") < 4 && line[0] != '\t'
                                  ? " (indent the lines of a section with a tab or four spaces)"
                                  : " (this line is outside any section; an empty line ends a section)";
        return ldirectord_set_error(parser, "Unknown command %.100s%s", line, why);
}

/* Removes trailing spaces and tabs, and returns whether there were any. A line that contains only whitespace
 * is left unchanged. */
static bool trim_trailing_space(char *line)
{
        size_t n = strlen(line), end = n;

        while (end > 0 && (line[end - 1] == ' ' || line[end - 1] == '\t'))
                end--;
        if (end == 0)
                return false;
        line[end] = '\0';
        return end < n;
}

/* Strips the comment and the indentation from the line. Returns false if the line does not belong to the
 * `virtual` section that is being parsed. */
static bool extract_section_line(struct ldirectord_parser *parser, char *line, const char **ret_text)
{
        size_t indent = 0, i = 0;

        line[strcspn(line, "#")] = '\0';
        parser->trailing_space |= trim_trailing_space(line);
        for (; line[i] == ' ' || line[i] == '\t'; i++)
                indent += line[i] == '\t' ? 4 : 1;
        *ret_text = line + i;
        /* A line that is empty except for more than four spaces counts as part of the section, as in
         * ldirectord. The caller then rejects it. */
        return indent >= 4 && (line[i] != '\0' || indent > 4);
}

static int parse_line(struct ldirectord_parser *parser, char *line)
{
        const char *text, *value;
        int error;

        parser->trailing_space = trim_trailing_space(line);
        if (!parser->service)
                return parse_global_line(parser, line);
        if (line[strspn(line, " \t")] == '#')
                return 0;
        char *whole = strdup(line);
        if (!whole)
                return -ENOMEM;
        if (extract_section_line(parser, line, &text)) {
                const struct ldirectord_keyword *keyword = find_keyword(text, SCOPE_SERVICE, &value);
                error = keyword ? ldirectord_parse_value(parser, keyword, value)
                        : text[0]
                                ? ldirectord_set_error(parser, "Unknown command %.100s", text)
                                : ldirectord_set_error(
                                          parser,
                                          "the line contains only spaces, which ldirectord rejects as \"Unknown command\"; remove the spaces");
        } else {
                int at = parser->line;
                error = close_service_section(parser);
                if (!error) {
                        parser->line = at;
                        error = parse_global_line(parser, whole);
                }
        }
        free(whole);
        return error;
}

/* Copies the global value of each setting that the service does not set itself. */
static int inherit_global_settings(struct ldirectord_file *f, struct ldirectord_service *s)
{
        for (size_t i = 0; i < ldirectord_keyword_count; i++) {
                const struct ldirectord_keyword *keyword = &ldirectord_keywords[i];
                if (!(keyword->scope & SCOPE_GLOBAL) || !(keyword->scope & SCOPE_SERVICE) ||
                    (s->common.given & 1U << i))
                        continue;
                void *from = (char *)f + keyword->global_offset, *to = (char *)s + keyword->service_offset;
                if (keyword->syntax == SYNTAX_YES_NO)
                        *(bool *)to = *(bool *)from;
                else if (keyword->syntax == SYNTAX_NUMBER || keyword->syntax == SYNTAX_POSITIVE_NUMBER)
                        *(unsigned *)to = *(unsigned *)from;
                else if (keyword->syntax != SYNTAX_OBSOLETE && keyword->syntax != SYNTAX_FALLBACK &&
                         *(char **)from &&
                         ldirectord_set_string(to, *(char **)from, strlen(*(char **)from)) < 0)
                        return -ENOMEM;
        }
        bool six = s->family == AF_INET6;
        if (!s->common.has_fallback && !s->mark && (six ? f->has_fallback6 : f->common.has_fallback)) {
                s->common.fallback = six ? f->fallback6 : f->common.fallback;
                /* The condition above excludes firewall mark services, because in ldirectord they do not
                 * inherit the global fallback server. */
                s->common.has_fallback = true;
        }
        return 0;
}

/* Fills in the timeouts that a service does not set. `checktimeout` is taken from the first of these that is
 * set: the service's `negotiatetimeout`, the global `checktimeout`, and the global `negotiatetimeout`.
 * `negotiatetimeout` is filled in the same way, with the two names exchanged. The defaults are 5 s and 30
 * s. */
static void apply_default_timeouts(const struct ldirectord_common_settings *settings,
                                   struct ldirectord_common_settings *s)
{
        unsigned check = s->checktimeout, negotiate = s->negotiatetimeout;
        unsigned or_check = settings->checktimeout ? settings->checktimeout : settings->negotiatetimeout;
        unsigned or_negotiate =
                settings->negotiatetimeout ? settings->negotiatetimeout : settings->checktimeout;

        s->checktimeout = check ? check : negotiate ? negotiate : or_check ? or_check : 5;
        s->negotiatetimeout = negotiate ? negotiate : check ? check : or_negotiate ? or_negotiate : 30;
}

/* Index of "checkinterval" in ldirectord_keywords. */
#define CHECKINTERVAL_INDEX 2

static int apply_defaults_to_services(struct ldirectord_parser *parser)
{
        struct ldirectord_file *f = parser->file;
        int error = 0;

        for (size_t i = 0; i < f->service_count && !error; i++) {
                if (!f->fork && (f->service[i].common.given & 1U << CHECKINTERVAL_INDEX)) {
                        parser->line = f->service[i].line;
                        ldirectord_warn(
                                parser,
                                "'checkinterval' in a virtual service is ignored when fork=no; set 'checkinterval' globally, or set fork=yes");
                        f->service[i].common.given &= ~(1U << CHECKINTERVAL_INDEX);
                }
                apply_default_timeouts(&f->common, &f->service[i].common);
                /* Mark both timeouts (entries 0 and 1 of ldirectord_keywords) as set, so that
                 * inherit_global_settings() does not overwrite them. */
                f->service[i].common.given |= 3;
                error = inherit_global_settings(f, &f->service[i]);
        }
        return error;
}

/* Removes trailing carriage returns, and warns about them once per file. */
static void strip_carriage_returns(struct ldirectord_parser *parser, char *line)
{
        size_t n = strlen(line), end = n;

        while (end > 0 && line[end - 1] == '\r')
                end--;
        line[end] = '\0';
        if (end < n && !parser->seen_crlf)
                ldirectord_warn(parser,
                                "the file has CRLF line endings; haven ignores the carriage returns, but "
                                "ldirectord reads them as part of some values");
        parser->seen_crlf |= end < n;
}

int ldirectord_parse(const char *text, const struct ldirectord_callbacks *lookup,
                     struct ldirectord_file *ret_file, struct ldirectord_error *ret_error)
{
        struct ldirectord_parser parser = {.file = ret_file, .lookup = lookup, .error = ret_error};
        int error = 0;

        static_assert(offsetof(struct ldirectord_common_settings, given) == 0, "bits enough");
        *ret_file = (struct ldirectord_file){
                .common = {.checkinterval = 10, .checkcount = 1, .failurecount = 1, .cleanstop = true}};
        *ret_error = (struct ldirectord_error){0};
        text += encoding_bom_size(text);
        for (int line = 1; *text && !error; line++) {
                size_t n = strcspn(text, "\n");
                char *copy = strndup(text, n);
                parser.line = line;
                if (copy)
                        strip_carriage_returns(&parser, copy);
                error = copy ? parse_line(&parser, copy) : -ENOMEM;
                free(copy);
                text += n + (text[n] == '\n');
        }
        if (!error)
                error = close_service_section(&parser);
        if (!error)
                error = apply_defaults_to_services(&parser);
        forget_services(&parser);
        free(parser.fallback);
        return error;
}

int ldirectord_validate_text(const char *bytes, size_t n, struct ldirectord_error *ret_error)
{
        const char *zero = memchr(bytes, '\0', n);
        bool wide = encoding_is_utf16(bytes, n) || (n >= 2 && !bytes[0] != !bytes[1]);

        *ret_error = (struct ldirectord_error){0};
        if (!zero && !wide && bytes[strspn(bytes, " \t\r\n")] != '\0')
                return 0;
        for (const char *at = bytes; zero && at <= zero; at++)
                ret_error->line += at == bytes || at[-1] == '\n';
        text_copy(ret_error->text, sizeof(ret_error->text),
                  wide   ? "the file is encoded in UTF-16; convert it to UTF-8"
                  : zero ? "the file contains a NUL byte; it is damaged or not a text file"
                         : "the file is empty; define at least one virtual service");
        return -EINVAL;
}

/* --- Freeing a parsed file --- */

static void free_common(struct ldirectord_common_settings *c)
{
        free(c->fallbackcommand);
        free(c->emailalert);
        free(c->emailalertstatus);
        free(c->smtp);
}

static void free_service(struct ldirectord_service *s)
{
        char *texts[] = {s->schedflags,  s->checkcommand, s->request,     s->receive,
                         s->virtualhost, s->login,        s->passwd,      s->database,
                         s->secret,      s->monitorfile,  s->servicename, s->comment};

        for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
                free(texts[i]);
        for (size_t i = 0; i < s->server_count; i++) {
                free(s->server[i].request);
                free(s->server[i].receive);
        }
        free(s->server);
        free_common(&s->common);
}

void ldirectord_free(struct ldirectord_file *f)
{
        for (size_t i = 0; i < f->service_count; i++)
                free_service(&f->service[i]);
        free(f->service);
        free(f->callback);
        free(f->logfile);
        for (size_t i = 0; i < f->execute_count; i++)
                free(f->execute[i]);
        free(f->execute);
        free(f->maintenancedir);
        free(f->emailalertfrom);
        free_common(&f->common);
        *f = (struct ldirectord_file){0};
}
