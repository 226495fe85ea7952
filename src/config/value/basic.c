/* The basic value types of settings (durations, numbers, keywords, strings and addresses), and the formatting
 * of values. See struct value_type in schema/schema.h. */
#include "config/schema/schema.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/parser/argv.h"
#include "config/parser/syntax_tree.h"
#include "config/parser/unicode.h"
#include "config/strict.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- Rejections and lists --- */

int value_reject(char *why, size_t size, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(why, size, format, args);
        va_end(args);
        text_trim_partial_utf8(why);
        return -EINVAL;
}

int value_reject_excess(char *why, size_t size, size_t maximum)
{
        return value_reject(why, size, "does not fit in the list; the maximum number of values is %zu",
                            maximum);
}

int config_list_add(char ***list, const char *text, size_t maximum, char *why, size_t size)
{
        size_t n = 0;

        while (*list && (*list)[n])
                n++;
        if (n >= maximum)
                return value_reject_excess(why, size, maximum);
        *list = config_xreallocarray(*list, n + 2, sizeof(char *));
        (*list)[n] = config_xstrdup(text);
        (*list)[n + 1] = nullptr;
        return 0;
}

int config_list_add_unique(char ***list, const char *text, size_t maximum, char *why, size_t size)
{
        if (text_is_listed(text, *list))
                return value_reject(why, size, "is listed twice");
        return config_list_add(list, text, maximum, why, size);
}

int config_array_add_unique(const struct config_setting *setting, const struct setting_target *to,
                            const void *item, size_t item_size, list_equal_fn *equal, char *why, size_t size)
{
        size_t *count = SETTING_COUNT(setting, to);
        char *list = SETTING_FIELD(char, setting, to);

        for (size_t i = 0; i < *count; i++)
                if (equal(list + i * item_size, item))
                        return value_reject(why, size, "is listed twice");
        if (*count == (size_t)setting->max)
                return value_reject_excess(why, size, *count);
        memcpy(list + (*count)++ * item_size, item, item_size);
        return 0;
}

void config_list_format(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        for (char **text = *SETTING_FIELD(char **, setting, from); text && *text; text++)
                value_strings_add(to, "%s", *text);
}

void config_list_free(const struct config_setting *setting, const struct setting_target *of)
{
        argv_free(*SETTING_FIELD(char **, setting, of));
        *SETTING_FIELD(char **, setting, of) = nullptr;
}

/* --- The basic types --- */

bool schema_setting_applies_to(const struct config_setting *setting, const char *section, const char *kind)
{
        size_t n = strlen(section);

        if (strncmp(setting->section, section, n) != 0)
                return false;
        return setting->section[n] == '\0' ||
               (kind && setting->section[n] == ' ' && strcmp(setting->section + n + 1, kind) == 0);
}

void value_strings_add(struct value_strings *strings, const char *format, ...)
{
        va_list args;
        char *text;

        va_start(args, format);
        int n = vasprintf(&text, format, args);
        va_end(args);
        if (n == -1)
                abort();
        strings->text = config_xreallocarray(strings->text, strings->count + 1, sizeof(char *));
        strings->text[strings->count++] = text;
}

void value_strings_free(struct value_strings *strings)
{
        for (size_t i = 0; i < strings->count; i++)
                free(strings->text[i]);
        free(strings->text);
        *strings = (struct value_strings){0};
}

static bool needs_no_quotes(const char *text)
{
        bool plain = text[0] != '\0' && !text_starts_with(text, "//");

        for (const char *c = text; *c && plain; c++)
                plain = isalnum((unsigned char)*c) || strchr("._-/:@%", *c);
        return plain;
}

void config_print_quoted(const char *text, FILE *to)
{
        if (needs_no_quotes(text)) {
                fputs(text, to);
                return;
        }
        fputc('"', to);
        for (; *text; text++) {
                if (strchr("\"\\$\n", *text))
                        fputc('\\', to);
                fputc(*text == '\n' ? 'n' : *text, to);
        }
        fputc('"', to);
}

char *config_format_setting(const struct config_setting *setting, const struct setting_target *from)
{
        struct value_strings texts = {0};
        char *result = nullptr;
        size_t size;

        if (!setting->type->format)
                return nullptr;
        setting->type->format(setting, from, &texts);
        if (!setting->is_list && texts.count == 1 &&
            needs_no_quotes(texts.text[0])) { /* Fast path for nearly all values. */
                result = texts.text[0];
                texts.count = 0;
                value_strings_free(&texts);
                return result;
        }
        if (texts.count == 0 || (!setting->is_list && texts.count == 1 && !texts.text[0][0])) {
                result = config_xstrdup(setting->is_list ? "{}" : texts.count ? "\"\"" : "");
                value_strings_free(&texts);
                return result;
        }
        FILE *to = memory_stream_open(&result, &size);
        if (setting->is_list)
                fputc('{', to);
        for (size_t i = 0; i < texts.count; i++) {
                if (i > 0)
                        fputs(", ", to);
                config_print_quoted(texts.text[i], to);
        }
        if (setting->is_list)
                fputc('}', to);
        fclose(to);
        value_strings_free(&texts);
        return result;
}

const char *value_span_text(span s, char text[static SPAN_TEXT_SIZE])
{
        static const struct {
                const char *name;
                int64_t us;
        } units[] = {{"h", 3600000000}, {"m", 60000000}, {"s", 1000000}, {"ms", 1000}, {"us", 1}};
        size_t i = 0;

        while (s.us % units[i].us != 0)
                i++;
        snprintf(text, SPAN_TEXT_SIZE, "%lld%s", (long long)(s.us / units[i].us), s.us ? units[i].name : "s");
        return text;
}

int value_parse_span(const struct config_setting *setting, const struct setting_target *to, const char *text,
                     char *why, size_t size)
{
        char minimum[SPAN_TEXT_SIZE], maximum[SPAN_TEXT_SIZE];
        span s;

        if (span_parse(text, &s) < 0)
                return value_reject(
                        why, size,
                        "is not a valid duration; write a number and a unit, such as 100ms, 10s or 5m");
        value_span_text(span_us(setting->min), minimum);
        value_span_text(span_us(setting->max), maximum);
        if (s.us < setting->min)
                return value_reject(why, size, "is too short; the valid range is %s to %s", minimum, maximum);
        if (s.us > setting->max)
                return value_reject(why, size, "is too long; the valid range is %s to %s", minimum, maximum);
        *SETTING_FIELD(span, setting, to) = s;
        return 0;
}

static void format_span(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        char text[SPAN_TEXT_SIZE];

        value_strings_add(to, "%s", value_span_text(*SETTING_FIELD(span, setting, from), text));
}

const struct value_type value_type_span = {"a duration", value_parse_span, format_span};

int value_parse_int(const struct config_setting *setting, const struct setting_target *to, const char *text,
                    char *why, size_t size)
{
        uint64_t v;

        if (!number_parse(text, (uint64_t)setting->min, (uint64_t)setting->max, &v))
                return value_reject(why, size, "is not a whole number from %lld to %lld",
                                    (long long)setting->min, (long long)setting->max);
        *SETTING_FIELD(int, setting, to) = (int)v;
        return 0;
}

static void format_integer(const struct config_setting *setting, const struct setting_target *from,
                           struct value_strings *to)
{
        value_strings_add(to, "%d", *SETTING_FIELD(int, setting, from));
}

const struct value_type value_type_int = {"a number", value_parse_int, format_integer};

static int parse_port(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        uint64_t v;

        if (!number_parse(text, 1, UINT16_MAX, &v))
                return value_reject(why, size, "is not a valid port; use a number from 1 to 65535");
        *SETTING_FIELD(uint16_t, setting, to) = (uint16_t)v;
        return 0;
}

static void format_port(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        if (*SETTING_FIELD(uint16_t, setting, from) != 0)
                value_strings_add(to, "%u", *SETTING_FIELD(uint16_t, setting, from));
}

const struct value_type value_type_port = {"a port", parse_port, format_port};

static int parse_bool(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        if (!TEXT_IS_ONE_OF(text, "yes", "no"))
                return value_reject(why, size, "is not valid; use yes or no");
        *SETTING_FIELD(bool, setting, to) = text[0] == 'y';
        return 0;
}

static void format_bool(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        value_strings_add(to, "%s", *SETTING_FIELD(bool, setting, from) ? "yes" : "no");
}

const struct value_type value_type_bool = {"yes or no", parse_bool, format_bool};

/* Returns the index of `text` among the choices, or -EINVAL with the list of choices in `why`. */
static int find_choice(const struct config_setting *setting, const char *text, char *why, size_t size)
{
        size_t used;

        for (int i = 0; setting->choices[i]; i++)
                if (strcmp(setting->choices[i], text) == 0)
                        return i;
        used = (size_t)snprintf(why, size, "is not valid; use ");
        for (int i = 0; setting->choices[i] && used < size; i++)
                used += (size_t)snprintf(why + used, size - used, "%s%s",
                                         i == 0                    ? ""
                                         : setting->choices[i + 1] ? ", "
                                                                   : " or ",
                                         setting->choices[i]);
        return -EINVAL;
}

static int parse_choice(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        int i = find_choice(setting, text, why, size);

        if (i < 0)
                return i;
        *SETTING_FIELD(int, setting, to) = i; /* The enums of config.h have the size of an int. */
        return 0;
}

static void format_choice(const struct config_setting *setting, const struct setting_target *from,
                          struct value_strings *to)
{
        value_strings_add(to, "%s", setting->choices[*SETTING_FIELD(int, setting, from)]);
}

const struct value_type value_type_choice = {"a keyword", parse_choice, format_choice};

/* Prints the keyword, unless it is the first choice, which is the default. This type is for settings that
 * were added after the first release. Omitting the default keeps the canonical text of a file without the
 * setting the same in all releases. */
static void format_optional_choice(const struct config_setting *setting, const struct setting_target *from,
                                   struct value_strings *to)
{
        if (*SETTING_FIELD(int, setting, from) != 0)
                format_choice(setting, from, to);
}

const struct value_type value_type_optional_choice = {"a keyword", parse_choice, format_optional_choice};

/* Prints the number, unless it is the default 0. A file without the setting then prints the same, and has the
 * same digest, as in releases that lack the setting. */
void value_format_optional_int(const struct config_setting *setting, const struct setting_target *from,
                               struct value_strings *to)
{
        if (*SETTING_FIELD(int, setting, from) != 0)
                format_integer(setting, from, to);
}

const struct value_type value_type_optional_int = {"a number", value_parse_int, value_format_optional_int};

/* Prints only "yes", for the same reason. */
static void format_optional_bool(const struct config_setting *setting, const struct setting_target *from,
                                 struct value_strings *to)
{
        if (*SETTING_FIELD(bool, setting, from))
                format_bool(setting, from, to);
}

const struct value_type value_type_optional_bool = {"yes or no", parse_bool, format_optional_bool};

#define PROFILE_AUTO 3

/* Validates the profile and records whether it is "auto". apply_timing_profile() in build/build.c derives the
 * timing values. */
static int parse_profile(const struct config_setting *setting, const struct setting_target *to,
                         const char *text, char *why, size_t size)
{
        int i = find_choice(setting, text, why, size);

        if (i < 0)
                return i;
        ((struct config *)to->object)->auto_tuning = i == PROFILE_AUTO;
        return 0;
}

/* Prints only the profile "auto". The other profiles are fully expressed by `heartbeat` and `dead`. */
static void format_profile(const struct config_setting *setting, const struct setting_target *from,
                           struct value_strings *to)
{
        if (((const struct config *)from->object)->auto_tuning)
                value_strings_add(to, "%s", setting->choices[PROFILE_AUTO]);
}

const struct value_type value_type_profile = {"a profile", parse_profile, format_profile};

static int parse_events(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        int i = find_choice(setting, text, why, size);

        if (i < 0)
                return i;
        if (*SETTING_FIELD(unsigned, setting, to) & 1U << i)
                return value_reject(why, size, "is listed twice");
        *SETTING_FIELD(unsigned, setting, to) |= 1U << i;
        return 0;
}

static void format_events(const struct config_setting *setting, const struct setting_target *from,
                          struct value_strings *to)
{
        for (int i = 0; setting->choices[i]; i++)
                if (*SETTING_FIELD(unsigned, setting, from) & 1U << i)
                        value_strings_add(to, "%s", setting->choices[i]);
}

const struct value_type value_type_events = {"events", parse_events, format_events};

static int parse_text(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        if (!text_copy(SETTING_FIELD(char, setting, to), (size_t)setting->max, text))
                return value_reject(why, size, "is longer than %lld characters", (long long)setting->max - 1);
        return 0;
}

void value_format_text(const struct config_setting *setting, const struct setting_target *from,
                       struct value_strings *to)
{
        value_strings_add(to, "%s", SETTING_FIELD(char, setting, from));
}

const struct value_type value_type_text = {"a string", parse_text, value_format_text};

/* Recognizes an fstab-style disk name such as UUID=..., and returns the suffix of the equivalent directory
 * /dev/disk/by-*, or NULL. */
static const char *fstab_tag_to_directory(const char *text, size_t *ret_skip)
{
        static const char *const tag[][2] = {{"UUID=", "uuid"},
                                             {"LABEL=", "label"},
                                             {"PARTUUID=", "partuuid"},
                                             {"PARTLABEL=", "partlabel"}};

        for (size_t i = 0; i < ARRAY_SIZE(tag); i++)
                if (text_starts_with(text, tag[i][0])) {
                        *ret_skip = strlen(tag[i][0]);
                        return tag[i][1];
                }
        return nullptr;
}

static int parse_path(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        size_t skip;
        const char *folder = fstab_tag_to_directory(text, &skip);

        if (folder)
                return value_reject(why, size, "is not a path; use /dev/disk/by-%s/%.100s", folder,
                                    text + skip);
        if (text[0] != '/')
                return value_reject(why, size, "is not an absolute path; start it with '/'");
        return parse_text(setting, to, text, why, size);
}

const struct value_type value_type_path = {"a path", parse_path, value_format_text};

static int parse_name(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        if (!text_is_valid_name(text))
                return value_reject(
                        why, size,
                        "is not a valid name; use only letters, digits, '.', '_' and '-', and start with a "
                        "letter or digit");
        return parse_text(setting, to, text, why, size);
}

const struct value_type value_type_name = {"a name", parse_name, value_format_text};

/* Stores a user or interface name. Invisible and look-alike Unicode characters are rejected even in quotes,
 * because no such name contains them. */
static int parse_user_or_interface_name(const struct config_setting *setting, const struct setting_target *to,
                                        const char *text, char *why, size_t size)
{
        char trap[CONFUSABLE_TEXT_SIZE];

        if (config_is_strict() && unicode_has_confusable(text, trap))
                return value_reject(why, size, "contains a misleading character: %s", trap);
        return parse_text(setting, to, text, why, size);
}

static int parse_user(const struct config_setting *setting, const struct setting_target *to, const char *text,
                      char *why, size_t size)
{
        if (text[0] == '-' || strpbrk(text, "/: \t"))
                return value_reject(
                        why, size,
                        "is not a valid user name; it cannot start with '-' or contain '/', ':' or spaces");
        return parse_user_or_interface_name(setting, to, text, why, size);
}

const struct value_type value_type_user = {"a user name", parse_user, value_format_text};

/* Validates and stores a network interface name, following the kernel's rules in dev_valid_name()
 * (net/core/dev.c). */
static int parse_device(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        if (strpbrk(text, "/: \t") || TEXT_IS_ONE_OF(text, ".", ".."))
                return value_reject(why, size,
                                    "is not a valid interface name; it cannot contain '/', ':' or spaces");
        return parse_user_or_interface_name(setting, to, text, why, size);
}

const struct value_type value_type_device = {"an interface name", parse_device, value_format_text};

static int parse_host_ip(const char *text, struct ip *ret_ip, char *why, size_t size)
{
        struct ip ip;
        uint8_t bits;

        if (ip_parse(text, ret_ip) == 0)
                return 0;
        if (ip_parse_prefix(text, &ip, &bits) == 0)
                return value_reject(why, size, "must be a single address; remove the /%u", bits);
        return value_reject(why, size,
                            "is not a valid IP address; write, for example, 10.0.0.1 or 2001:db8::1");
}

static int parse_ip(const struct config_setting *setting, const struct setting_target *to, const char *text,
                    char *why, size_t size)
{
        return parse_host_ip(text, SETTING_FIELD(struct ip, setting, to), why, size);
}

static void format_ip(const struct config_setting *setting, const struct setting_target *from,
                      struct value_strings *to)
{
        const struct ip *ip = SETTING_FIELD(struct ip, setting, from);
        char text[IP_TEXT_SIZE];

        if (ip->family != 0)
                value_strings_add(to, "%s", ip_format(ip, text));
}

const struct value_type value_type_ip = {"an IP address", parse_ip, format_ip};

static bool is_same_ip(const void *a, const void *b)
{
        return ip_equal(a, b);
}

static int parse_ip_list_item(const struct config_setting *setting, const struct setting_target *to,
                              const char *text, char *why, size_t size)
{
        struct ip ip;

        if (parse_host_ip(text, &ip, why, size) < 0)
                return -EINVAL;
        return config_array_add_unique(setting, to, &ip, sizeof(ip), is_same_ip, why, size);
}

static void format_ip_list(const struct config_setting *setting, const struct setting_target *from,
                           struct value_strings *to)
{
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < *SETTING_COUNT(setting, from); i++)
                value_strings_add(to, "%s", ip_format(&SETTING_FIELD(struct ip, setting, from)[i], text));
}

const struct value_type value_type_ips = {"addresses", parse_ip_list_item, format_ip_list};

/* --- Commands --- */

/* The value types for running a program: commands, lists of NAME=VALUE pairs, and signals. */

static int parse_command(const struct config_setting *setting, const struct setting_target *to,
                         const char *text, char *why, size_t size)
{
        char **argv = argv_split(text, why, size);

        if (!argv)
                return -EINVAL;
        *SETTING_FIELD(char **, setting, to) = argv;
        return 0;
}

void value_format_command(const struct config_setting *setting, const struct setting_target *from,
                          struct value_strings *to)
{
        char **argv = *SETTING_FIELD(char **, setting, from);
        auto_free char *text = argv ? argv_join(argv) : nullptr;

        if (text)
                value_strings_add(to, "%s", text);
}

const struct value_type value_type_command = {"a command", parse_command, value_format_command,
                                              config_list_free};

#define ENVIRONMENT_ENTRIES_MAX 1024

static int parse_environment(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        char ***list = SETTING_FIELD(char **, setting, to);
        size_t name = strcspn(text, "=");

        /* The name in a 'plug' entry is that of a node, which may begin with a digit. */
        if (text[name] != '=' || name == 0 ||
            (isdigit((unsigned char)text[0]) && strcmp(setting->name, "plug") != 0))
                return value_reject(why, size, "is not in the form NAME=VALUE");
        for (size_t n = 0; *list && (*list)[n]; n++) {
                if (strncmp((*list)[n], text, name + 1) == 0)
                        return value_reject(why, size,
                                            "sets %.*s a second time; remove one of the two entries",
                                            (int)(name < 64 ? name : 64), text);
        }
        return config_list_add(list, text, ENVIRONMENT_ENTRIES_MAX, why, size);
}

const struct value_type value_type_environment = {"settings", parse_environment, config_list_format,
                                                  config_list_free};

static int parse_signal(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        const char *name = text_starts_with(text, "SIG") ? text + 3 : text;

        for (int i = 1; i < 32; i++) {
                const char *known = sigabbrev_np(i);
                if (known && strcmp(known, name) == 0) {
                        text_copy(SETTING_FIELD(char, setting, to),
                                  sizeof(((struct config_process_resource *)0)->stop_signal), name);
                        return 0;
                }
        }
        return value_reject(why, size, "is not a valid signal; use a name such as TERM, INT or QUIT");
}

const struct value_type value_type_signal = {"a signal", parse_signal, value_format_text};
