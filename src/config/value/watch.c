/* Parses and formats the values of settings in `watch` sections (service monitoring) and `alert` sections. */
#include "config/schema/schema.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/parser/unicode.h"
#include "config/strict.h"
#include "config/value/url.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SETTING_SECOND_FIELD(type, setting, to)                                                              \
        ((type *)(void *)((char *)(to)->object + (setting)->count_offset))

/* Adds one host to a list setting. A host is accepted only if it can be used without quoting in a URL, in a
 * program's argument, and after the '@' in a service reference (WATCH:SERVICE@HOST). */
static int parse_hosts(const struct config_setting *setting, const struct setting_target *to,
                       const char *text, char *why, size_t size)
{
        size_t n = 0;

        while (isalnum((unsigned char)text[n]) || (n > 0 && text[n] != '\0' && strchr(".-_", text[n])) ||
               text[n] == ':')
                n++;
        if (text[n] != '\0' || n == 0 || n > 63)
                return value_reject(
                        why, size,
                        "is not a valid host; use an IP address or a host name of at most 63 characters");
        struct ip ip;
        bool in_numbers = strchr(text, ':') || text[strspn(text, "0123456789.")] == '\0';
        if (in_numbers && ip_parse(text, &ip) < 0)
                return value_reject(
                        why, size,
                        strchr(text, ':') && strchr(text, ':') == strrchr(text, ':')
                                ? "includes a port; remove the port from the host, and set the port in the "
                                  "check section, as in port = 80"
                                : "is not a valid IP address; write, for example, 10.0.0.1 or 2001:db8::1");
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why,
                                      size);
}

const struct value_type value_type_hosts = {"hosts", parse_hosts, config_list_format};

#define STRING_LIST_MAX 64

static int parse_string_list_item(const struct config_setting *setting, const struct setting_target *to,
                                  const char *text, char *why, size_t size)
{
        if (text[0] == '\0' || strlen(text) >= (size_t)setting->max)
                return value_reject(why, size, "is empty or longer than %lld characters",
                                    (long long)setting->max - 1);
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, STRING_LIST_MAX, why, size);
}

const struct value_type value_type_string_list = {"texts", parse_string_list_item, config_list_format};

static int parse_names(const struct config_setting *setting, const struct setting_target *to,
                       const char *text, char *why, size_t size)
{
        if (!text_is_valid_name(text) || strlen(text) >= NAME_SIZE)
                return value_reject(why, size,
                                    "is not a valid name; use up to %d letters, digits, '.', '_' and '-'",
                                    NAME_SIZE - 1);
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why,
                                      size);
}

const struct value_type value_type_names = {"names", parse_names, config_list_format};

/* Stores a reference to a monitored service. validate/watch.c verifies that the service exists, once all
 * watches have been read. */
static int parse_service_reference(const struct config_setting *setting, const struct setting_target *to,
                                   const char *text, char *why, size_t size)
{
        const char *colon = strchr(text, ':');

        if (!colon || colon == text || colon[1] == '\0' || colon[1] == '@' || strlen(text) >= 160)
                return value_reject(
                        why, size,
                        "is not a valid service reference; write WATCH:SERVICE or WATCH:SERVICE@HOST");
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, STRING_LIST_MAX, why, size);
}

const struct value_type value_type_service_refs = {"watched services", parse_service_reference,
                                                   config_list_format};

static int parse_periods(const struct config_setting *setting, const struct setting_target *to,
                         const char *text, char *why, size_t size)
{
        size_t *count = SETTING_COUNT(setting, to);

        if (*count == PERIODS_MAX)
                return value_reject_excess(why, size, PERIODS_MAX);
        int error = period_parse(text, &SETTING_FIELD(struct config_period, setting, to)[*count], why, size);
        *count += error == 0;
        return error;
}

static void format_periods(const struct config_setting *setting, const struct setting_target *from,
                           struct value_strings *to)
{
        char text[PERIOD_TEXT_SIZE];

        for (size_t i = 0; i < *SETTING_COUNT(setting, from); i++)
                value_strings_add(
                        to, "%s",
                        period_format(&SETTING_FIELD(struct config_period, setting, from)[i], text));
}

const struct value_type value_type_periods = {"time periods", parse_periods, format_periods};

/* Parses "leader" or "group NAME". validate/watch.c verifies that the group exists. */
static int parse_watch_placement(const struct config_setting *setting, const struct setting_target *to,
                                 const char *text, char *why, size_t size)
{
        struct config_watch *watch = to->object;
        char group[NAME_SIZE], end;

        watch->group[0] = '\0';
        if (strcmp(text, "leader") == 0)
                return 0;
        if (sscanf(text, "group%*[ \t]%31s%c", group, &end) != 1)
                return value_reject(why, size, "is not valid; use leader or \"group NAME\"");
        strcpy(watch->group, group);
        return 0;
}

static void format_watch_placement(const struct config_setting *setting, const struct setting_target *from,
                                   struct value_strings *to)
{
        const struct config_watch *watch = from->object;

        if (watch->group[0])
                value_strings_add(to, "group %s", watch->group);
        else
                value_strings_add(to, "leader");
}

const struct value_type value_type_watch_placement = {"leader or \"group NAME\"", parse_watch_placement,
                                                      format_watch_placement};

/* Parses a rate such as "6 in 10m". Returns 0 or -EINVAL. The caller checks the range of the number. */
static int parse_count_and_window(const char *text, long *ret_n, span *ret_window)
{
        char *end;
        const char *at;

        *ret_window = SPAN_ZERO;
        *ret_n = strtol(text, &end, 10);
        at = end + strspn(end, " \t");
        if (isdigit((unsigned char)text[0]) && end != at && text_starts_with(at, "in") &&
            (at[2] == ' ' || at[2] == '\t'))
                (void)span_parse(at + 2 + strspn(at + 2, " \t"), ret_window);
        return ret_window->us <= 0 || ret_window->us > 365 * 86400000000LL ? -EINVAL : 0;
}

static int parse_alert_threshold(const struct config_setting *setting, const struct setting_target *to,
                                 const char *text, char *why, size_t size)
{
        struct config_alert *a = to->object;
        uint64_t count;
        long n;
        span after, window;

        if (parse_count_and_window(text, &n, &window) == 0) {
                if (n < 1 || n > ALERT_AFTER_COUNT_MAX)
                        return value_reject(
                                why, size,
                                "is out of range; in a rate of the form \"NUMBER in TIME\", the number must "
                                "be 1 to %d",
                                ALERT_AFTER_COUNT_MAX);
                a->after_count = (int)n;
                a->after_window = window;
                a->after = SPAN_ZERO;
                return 0;
        }
        a->after_window = SPAN_ZERO;
        if (number_parse(text, 1, 1000, &count)) {
                a->after_count = (int)count;
                a->after = SPAN_ZERO;
                return 0;
        }
        if (span_parse(text, &after) < 0 || after.us <= 0 || after.us > 365 * 86400000000LL)
                return value_reject(
                        why, size,
                        "is not valid; use a number of failures (1 to 1000), a duration such as 5m, or a "
                        "rate such as \"3 in 30m\"");
        a->after_count = 0;
        a->after = after;
        return 0;
}

static void format_alert_threshold(const struct config_setting *setting, const struct setting_target *from,
                                   struct value_strings *to)
{
        const struct config_alert *a = from->object;

        char text[SPAN_TEXT_SIZE];

        if (a->after_window.us)
                value_strings_add(to, "%d in %s", a->after_count, value_span_text(a->after_window, text));
        else if (a->after_count)
                value_strings_add(to, "%d", a->after_count);
        else
                value_strings_add(to, "%s", value_span_text(a->after, text));
}

const struct value_type value_type_alert_threshold = {"a number or a duration", parse_alert_threshold,
                                                      format_alert_threshold};

/* Parses a rate such as "6 in 10m". Stores the number in the field at `setting->offset`, and the duration in the
 * field at `setting->count_offset`. */
static int parse_rate(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        long n;
        span window;

        if (parse_count_and_window(text, &n, &window) < 0)
                return value_reject(why, size, "is not valid; write NUMBER in TIME, such as \"%s\"",
                                    setting->default_value);
        if (n < 1 || n > setting->max)
                return value_reject(why, size, "is out of range; the number must be 1 to %lld",
                                    (long long)setting->max);
        *SETTING_FIELD(int, setting, to) = (int)n;
        *SETTING_SECOND_FIELD(span, setting, to) = window;
        return 0;
}

static void format_rate(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        char text[SPAN_TEXT_SIZE];

        value_strings_add(to, "%d in %s", *SETTING_FIELD(int, setting, from),
                          value_span_text(*SETTING_SECOND_FIELD(span, setting, from), text));
}

const struct value_type value_type_rate = {"a rate", parse_rate, format_rate};

/* The value types for email addresses and mail servers. */

/* Returns true for a plain address, which is passed to the mail server unchanged. The quoted forms of RFC
 * 5321 are not supported, because they are not used in practice. */
static bool is_plain_email_address(const char *text, size_t n)
{
        const char *at = memchr(text, '@', n);

        for (size_t i = 0; i < n; i++)
                if (isspace((unsigned char)text[i]) || iscntrl((unsigned char)text[i]) ||
                    strchr("\"'(),;<>\\", text[i]))
                        return false;
        return n > 0 && at != text &&
               (!at || (at + 1 < text + n && !memchr(at + 1, '@', (size_t)(text + n - at - 1))));
}

/* Returns true if the email address contains an invisible or look-alike Unicode character, which `trap` then
 * describes. `open` points to the '<' in "Name <address>", or is NULL. The display name before the '<' is
 * free text, so only invisible characters count there. */
static bool email_has_lookalike_character(const char *text, const char *open,
                                          char trap[static CONFUSABLE_TEXT_SIZE])
{
        for (const char *c = text; open && c < open; c++)
                if (unicode_is_confusable(c, trap) && trap[0] == 'U')
                        return true;
        return unicode_has_confusable(open ? open : text, trap);
}

/* Validates an address such as "ops@example.org", "root" or "Night Shift <night@example.org>". */
static int validate_mail_address(const char *text, const char *several_is, char *why, size_t size)
{
        const char *open = strrchr(text, '<'), *end = text + strlen(text), *from = open ? open + 1 : text;
        const char *at = strchr(text, '@');
        bool several = at && strchr(at + 1, '@') && strpbrk(at, ",; ");
        char trap[CONFUSABLE_TEXT_SIZE];

        if (!config_is_strict())
                return 0;
        if (several)
                snprintf(why, size, "contains more than one address; %s", several_is);
        else if (email_has_lookalike_character(text, open, trap))
                snprintf(why, size, "contains a misleading character: %s", trap);
        else if ((open && end[-1] != '>') ||
                 !is_plain_email_address(from, (size_t)(end - from) - (open ? 1 : 0)))
                snprintf(why, size,
                         "is not a valid email address; write, for example, ops@example.org or \"Night Shift "
                         "<night@example.org>\"");
        else
                return 0;
        return -EINVAL;
}

static int parse_recipients(const struct config_setting *setting, const struct setting_target *to,
                            const char *text, char *why, size_t size)
{
        return validate_mail_address(text, "use a list, as in {\"a@example.org\", \"b@example.org\"}", why,
                                     size)
                       ? -EINVAL
                       : value_type_string_list.parse(setting, to, text, why, size);
}

const struct value_type value_type_mail_recipients = {"email addresses", parse_recipients,
                                                      config_list_format};

static int parse_sender(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        return text[0] && validate_mail_address(text, "specify only one sender", why, size)
                       ? -EINVAL
                       : value_type_text.parse(setting, to, text, why, size);
}

const struct value_type value_type_mail_sender = {"an email address", parse_sender, value_format_text};

static int parse_mail_server(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        size_t scheme = text_starts_with(text, "smtp://") ? 7 : text_starts_with(text, "smtps://") ? 8 : 0;

        if (scheme == 0 || text[scheme] == '\0' || strpbrk(text + scheme, "/@ \t"))
                return value_reject(
                        why, size,
                        "is not a valid mail server; write smtp://HOST[:PORT] or smtps://HOST[:PORT]");
        if (config_is_strict() && !url_host_is_valid(text + scheme, why, size))
                return -EINVAL;
        return value_type_text.parse(setting, to, text, why, size);
}

const struct value_type value_type_mail_server = {"a mail server", parse_mail_server, value_format_text};
