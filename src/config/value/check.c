/* The value types for the settings of health checks, a few of which other sections use too. Strings are
 * allocated, and belong to the check. */
#include "config/schema/schema.h"

#include "base/parse.h"
#include "base/perl_regex.h"
#include "config/parser/unicode.h"
#include "config/strict.h"
#include "config/value/url.h"

#include <ctype.h>
#include <errno.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BYTES_MAX (1LL << 50)

/* Stores an allocated copy of the string. An empty string is stored as NULL. */
static int parse_string(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        char **field = SETTING_FIELD(char *, setting, to);

        if (strlen(text) >= (size_t)setting->max)
                return value_reject(why, size, "is longer than %lld characters", (long long)setting->max - 1);
        free(*field);
        *field = text[0] == '\0' ? nullptr : config_xstrdup(text);
        return 0;
}

void value_format_string(const struct config_setting *setting, const struct setting_target *from,
                         struct value_strings *to)
{
        const char *text = *SETTING_FIELD(char *, setting, from);

        if (text)
                value_strings_add(to, "%s", text);
}

static void free_string(const struct config_setting *setting, const struct setting_target *of)
{
        char **field = SETTING_FIELD(char *, setting, of);

        free(*field);
        *field = nullptr;
}

const struct value_type value_type_string = {"a string", parse_string, value_format_string, free_string};

/* Returns true if the URL has a valid scheme and host, and no spaces. The rest of the URL is validated by
 * libcurl in the helper process that uses it. Loading libcurl into this process only for validation is not
 * worthwhile. */
static bool is_valid_url(const char *text, char *why, size_t size)
{
        size_t scheme = text_starts_with(text, "http://") ? 7 : text_starts_with(text, "https://") ? 8 : 0;
        size_t authority = strcspn(text + scheme, "/?#");
        const char *at = memrchr(text + scheme, '@', authority), *host = at ? at + 1 : text + scheme;
        size_t n = (size_t)(text + scheme + authority - host);
        char trap[CONFUSABLE_TEXT_SIZE];

        if (scheme == 0)
                snprintf(why, size, "is not a valid URL; start it with http:// or https://");
        else if (n == 0 || host[0] == ':' || at == text + scheme)
                snprintf(why, size, "has no host; write, for example, http://10.0.0.111/");
        else if (!url_host_is_valid(text + scheme, why, size))
                return false;
        else if (strpbrk(text, " \t"))
                snprintf(why, size, "contains a space; write %%20 instead");
        else if (config_is_strict() && unicode_has_confusable(text, trap))
                snprintf(why, size, "contains a misleading character: %s", trap);
        else
                return true;
        return false;
}

static int parse_url(const struct config_setting *setting, const struct setting_target *to, const char *text,
                     char *why, size_t size)
{
        return is_valid_url(text, why, size) ? value_type_text.parse(setting, to, text, why, size) : -EINVAL;
}

const struct value_type value_type_url = {"a URL", parse_url, value_format_text, nullptr};

static int parse_allocated_url(const struct config_setting *setting, const struct setting_target *to,
                               const char *text, char *why, size_t size)
{
        return is_valid_url(text, why, size) ? parse_string(setting, to, text, why, size) : -EINVAL;
}

const struct value_type value_type_allocated_url = {"a URL", parse_allocated_url, value_format_string,
                                                    free_string};

/* Returns false if the repetition counts in the regular expression are too large. glibc expands x{n}, so
 * nested or large counts can exhaust memory. */
static bool has_safe_repeat_counts(const char *text)
{
        long product = 1;

        for (const char *c = text; (c = strchr(c, '{')); c++) {
                for (const char *n = c + 1; *n && *n != '}'; n++) {
                        if (!isdigit((unsigned char)*n))
                                continue;
                        char *end;
                        long bound = strtol(n, &end, 10);
                        if (bound > 1000)
                                return false;
                        product *= bound > 1 ? bound : 1;
                        if (product > 1000)
                                return false;
                        n = end - 1;
                }
        }
        return true;
}

/* Validates and stores a Perl-compatible expression, which perl_regex_has_prefix() has recognized by its
 * prefix. */
static int parse_perl_regex(const struct config_setting *setting, const struct setting_target *to,
                            const char *text, char *why, size_t size)
{
        char message[160];
        struct perl_regex *perl = perl_regex_compile(text, message, sizeof(message));

        if (!perl)
                return value_reject(why, size, "is not a valid Perl regular expression: %s", message);
        perl_regex_free(perl);
        return parse_string(setting, to, text, why, size);
}

static int parse_regex(const struct config_setting *setting, const struct setting_target *to,
                       const char *text, char *why, size_t size)
{
        char message[128];
        regex_t regex;

        if (strlen(text) >= (size_t)setting->max)
                return parse_string(setting, to, text, why, size);
        if (perl_regex_has_prefix(text))
                return parse_perl_regex(setting, to, text, why, size);
        if (!has_safe_repeat_counts(text))
                return value_reject(
                        why, size,
                        "has {...} counts that expand to more than 1000 repetitions; use smaller counts, "
                        "or use * or + instead");
        int r = regcomp(&regex, text, REG_EXTENDED | REG_NOSUB);
        if (r != 0) {
                regerror(r, &regex, message, sizeof(message));
                return value_reject(why, size, "is not a valid regular expression: %s", message);
        }
        regfree(&regex);
        return parse_string(setting, to, text, why, size);
}

const struct value_type value_type_regex = {"a regular expression", parse_regex, value_format_string,
                                            free_string};

static int parse_status_range(const struct config_setting *setting, const struct setting_target *to,
                              const char *text, char *why, size_t size)
{
        struct status_ranges *s = SETTING_FIELD(struct status_ranges, setting, to);
        int from = 0, last = 0, used = 0;

        if (sscanf(text, "%3d-%3d%n", &from, &last, &used) != 2 || text[used] != '\0') {
                used = 0;
                if (sscanf(text, "%3d%n", &from, &used) != 1 || text[used] != '\0')
                        from = 0;
                last = from;
        }
        if (from < 100 || last > 599 || from > last)
                return value_reject(
                        why, size,
                        "is not a valid status code or range; use codes from 100 to 599, such as 200 or "
                        "200-399");
        if (s->count == STATUS_RANGES_MAX)
                return value_reject_excess(why, size, STATUS_RANGES_MAX);
        s->range[s->count].from = (uint16_t)from;
        s->range[s->count++].to = (uint16_t)last;
        return 0;
}

static void format_status_ranges(const struct config_setting *setting, const struct setting_target *from,
                                 struct value_strings *to)
{
        const struct status_ranges *s = SETTING_FIELD(struct status_ranges, setting, from);

        for (size_t i = 0; i < s->count; i++)
                if (s->range[i].from == s->range[i].to)
                        value_strings_add(to, "%u", s->range[i].from);
                else
                        value_strings_add(to, "%u-%u", s->range[i].from, s->range[i].to);
}

const struct value_type value_type_status_ranges = {"status codes", parse_status_range, format_status_ranges,
                                                    nullptr};

/* Lists of strings, which are NULL-terminated, or NULL if empty. */

/* Validates an HTTP header and adds it to the list. The field name must be a token (RFC 9110, section 5.1).
 * The value must not contain control characters, which could start another header line. */
static int parse_http_header(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        size_t name = strcspn(text, ":");
        bool bad = name == 0 || text[name] != ':' || strlen(text) > 512;

        for (size_t i = 0; text[i]; i++) {
                unsigned char c = (unsigned char)text[i];
                bad |= i < name ? !isalnum(c) && !strchr("!#$%&'*+-.^_`|~", c) : c < ' ' && c != '\t';
        }
        if (bad)
                return value_reject(why, size, "is not a valid HTTP header; write \"Name: value\"");
        if (config_is_strict() && strcmp(setting->section, "alert webhook") == 0 &&
            (strncasecmp(text, "Content-Length:", 15) == 0 ||
             strncasecmp(text, "Transfer-Encoding:", 18) == 0))
                return value_reject(why, size,
                                    "is a header that haven sets automatically; remove the header from the "
                                    "list");
        return config_list_add(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why, size);
}

const struct value_type value_type_headers = {"headers", parse_http_header, config_list_format,
                                              config_list_free};

static int parse_dns_answer(const struct config_setting *setting, const struct setting_target *to,
                            const char *text, char *why, size_t size)
{
        if (text[0] == '\0' || strlen(text) > 255)
                return value_reject(
                        why, size,
                        "is empty or too long; an expected DNS answer must have 1 to 255 characters");
        return config_list_add(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why, size);
}

const struct value_type value_type_dns_answers = {"answers", parse_dns_answer, config_list_format,
                                                  config_list_free};

/* Returns true if `text` is a host name according to RFC 1123, section 2.1. '_' is allowed too, because some
 * real names contain it. The last label must not be a number. A trailing dot marks a fully qualified name. */
static bool is_host_name(const char *text)
{
        size_t part = 0, n = strlen(text), whole = n > 1 && text[n - 1] == '.';
        const char *last = memrchr(text, '.', n - whole);

        for (const char *c = text; c < text + n - whole; c++) {
                bool sign = *c == '-' || *c == '_';
                if (*c == '.' ? part == 0 : !isalnum((unsigned char)*c) && !(sign && part > 0))
                        return false;
                part = *c == '.' ? 0 : part + 1;
                if (part > 63)
                        return false;
        }
        last = last ? last + 1 : text;
        return part > 0 && strlen(text) <= 253 && last[strspn(last, "0123456789")] != '\0';
}

/* Stores an IP address in the check's `ip`, or a host name in its `host`. */
static int parse_host(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        struct config_check *c = to->object;

        if (is_host_name(text)) {
                free(c->host);
                c->host = config_xstrdup(text);
                c->ip = (struct ip){0};
                return 0;
        }
        if (value_type_ip.parse(setting, to, text, why, size) == 0) {
                free(c->host);
                c->host = nullptr;
                return 0;
        }
        if (!strchr(text, '/'))
                snprintf(why, size,
                         "is not a valid IP address or host name; write, for example, 10.0.0.1, 2001:db8::1 "
                         "or db.example.org");
        return -EINVAL;
}

static void format_host(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        const struct config_check *c = from->object;

        if (c->host)
                value_strings_add(to, "%s", c->host);
        else
                value_type_ip.format(setting, from, to);
}

static void free_host(const struct config_setting *setting, const struct setting_target *of)
{
        struct config_check *c = of->object;

        free(c->host);
        c->host = nullptr;
}

const struct value_type value_type_host = {"an IP address", parse_host, format_host, free_host};

/* The host is passed to a command as an argument, so it must not look like an option. */
static int parse_hostname(const struct config_setting *setting, const struct setting_target *to,
                          const char *text, char *why, size_t size)
{
        bool bad = text[0] == '\0' || text[0] == '-' || strlen(text) > 253;

        for (const char *c = text; *c; c++)
                bad |= isspace((unsigned char)*c) || iscntrl((unsigned char)*c);
        if (bad)
                return value_reject(
                        why, size,
                        "is not a valid host name or IP address; write, for example, www.example.org or 10.0.0.1");
        return config_list_add(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why, size);
}

const struct value_type value_type_hostnames = {"hosts", parse_hostname, config_list_format,
                                                config_list_free};

static int parse_file_path(const struct config_setting *setting, const struct setting_target *to,
                           const char *text, char *why, size_t size)
{
        if (text[0] != '/')
                return value_reject(why, size, "is not an absolute path; start it with '/'");
        return parse_string(setting, to, text, why, size);
}

const struct value_type value_type_file = {"a path", parse_file_path, value_format_string, free_string};

/* Like value_type_device in basic.c, but stores an allocated string. */
static int parse_interface(const struct config_setting *setting, const struct setting_target *to,
                           const char *text, char *why, size_t size)
{
        if (strpbrk(text, "/: \t") || TEXT_IS_ONE_OF(text, ".", ".."))
                return value_reject(why, size,
                                    "is not a valid interface name; it cannot contain '/', ':' or spaces");
        return parse_string(setting, to, text, why, size);
}

const struct value_type value_type_interface = {"an interface name", parse_interface, value_format_string,
                                                free_string};

/* Accepts the characters that systemd.unit(5) allows. */
static int parse_unit(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        const char *at = strchr(text, '@');
        bool valid = text[0] != '\0' && at != text;

        for (const char *c = text; *c; c++)
                valid &= isascii(*c) && (isalnum((unsigned char)*c) || strchr(":-_.\\@", *c));
        if (!valid)
                snprintf(why, size, "is not a valid systemd unit name; write, for example, haproxy");
        else if (at && (at[1] == '\0' || at[1] == '.'))
                snprintf(why, size, "is a systemd template; specify an instance, such as %.*s@main",
                         (int)(at - text), text);
        else
                return parse_string(setting, to, text, why, size);
        return -EINVAL;
}

const struct value_type value_type_unit = {"a unit name", parse_unit, value_format_string, free_string};

/* The value is sent in a line-based protocol, so it must not contain control characters that could start
 * another line. */
static int parse_single_line(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        for (const char *c = text; *c; c++)
                if (iscntrl((unsigned char)*c))
                        return value_reject(why, size, "contains a control character; remove that character");
        return parse_string(setting, to, text, why, size);
}

const struct value_type value_type_line = {"a string", parse_single_line, value_format_string, free_string};

/* In a request, the URI is delimited by spaces or by <>, so it must not contain them (RFC 3261, section
 * 25.1). */
static int parse_sip_uri(const struct config_setting *setting, const struct setting_target *to,
                         const char *text, char *why, size_t size)
{
        bool bad = !text_starts_with(text, "sip:") && !text_starts_with(text, "sips:");

        for (const char *c = text; *c; c++)
                bad |= !isgraph((unsigned char)*c) || strchr("<>\"", *c);
        if (bad)
                return value_reject(why, size,
                                    "is not a valid SIP URI; write, for example, sip:user@example.org");
        return parse_string(setting, to, text, why, size);
}

const struct value_type value_type_sip_uri = {"a SIP URI", parse_sip_uri, value_format_string, free_string};

static const char byte_units[] = "KMGT"; /* Each unit is 1024 times the previous one. */

int value_parse_bytes(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        const char *end = text + strspn(text, "0123456789"),
                   *unit = *end ? strchr(byte_units, toupper(*end)) : nullptr;
        int shift = unit ? 10 * (int)(unit - byte_units + 1) : 0;
        size_t digits = (size_t)(end - text);
        int64_t n = digits > 0 && digits <= 15 ? strtoll(text, nullptr, 10) : -1;

        if (n < 0 || (*end && (!unit || end[1])) || n > BYTES_MAX >> shift)
                return value_reject(why, size,
                                    "is not a valid size; write, for example, 500M or 20G (at most 1024T)");
        *SETTING_FIELD(int64_t, setting, to) = n << shift;
        return 0;
}

static void format_bytes(const struct config_setting *setting, const struct setting_target *from,
                         struct value_strings *to)
{
        int64_t n = *SETTING_FIELD(int64_t, setting, from);
        const char *unit = byte_units;

        if (n == 0 || n % 1024) {
                value_strings_add(to, "%lld", (long long)n);
                return;
        }
        for (n /= 1024; n % 1024 == 0 && unit[1]; n /= 1024)
                unit++;
        value_strings_add(to, "%lld%c", (long long)n, *unit);
}

const struct value_type value_type_bytes = {"a number of bytes", value_parse_bytes, format_bytes};

static int parse_digest(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        size_t n = strspn(text, "0123456789abcdefABCDEF");

        if (text[n] != '\0' || (n != 0 && n != 32 && n != 64))
                return value_reject(
                        why, size,
                        "is not a valid digest; use the 64 hexadecimal digits that sha256sum prints, or the 32 "
                        "that md5sum prints");
        int error = parse_string(setting, to, text, why, size);
        for (char *c = *SETTING_FIELD(char *, setting, to); c && *c; c++)
                *c = (char)tolower((unsigned char)*c);
        return error;
}

const struct value_type value_type_digest = {"a digest", parse_digest, value_format_string, free_string};
