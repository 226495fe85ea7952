/* The value types for the settings of a mirror, and the types that omit their default value when printed. */
#include "config/resource/mirror.h"

#include "base/net/ip.h"
#include "base/text.h"
#include "config/schema/schema.h"

#include <string.h>

#define EXCLUDES_MAX 512

static size_t string_list_size(char *const *list)
{
        size_t n = 0;

        for (; list && *list; list++)
                n += strlen(*list) + 1;
        return n;
}

static int parse_exclude_pattern(const struct config_setting *setting, const struct setting_target *to,
                                 const char *text, char *why, size_t size)
{
        char ***list = SETTING_FIELD(char **, setting, to);
        const char *body = text + (text[0] == '!');

        if (!text_is_sanitized(text))
                return value_reject(
                        why, size,
                        "contains a control character or is not UTF-8; use the wildcard '?' in place of "
                        "each such byte");
        if (!body[strspn(body, "/ ")])
                return value_reject(why, size,
                                    "matches nothing; write a pattern such as \"*.log\" or /cache/");
        if (string_list_size(*list) + strlen(text) + 1 >= MIRROR_EXCLUDE_BYTES_MAX)
                return value_reject(
                        why, size,
                        "does not fit in the list; all patterns together must be shorter than %d bytes",
                        MIRROR_EXCLUDE_BYTES_MAX);
        return config_list_add(list, text, EXCLUDES_MAX, why, size);
}

const struct value_type value_type_excludes = {"a pattern", parse_exclude_pattern, config_list_format,
                                               config_list_free};

static int parse_check_source(const struct config_setting *setting, const struct setting_target *to,
                              const char *text, char *why, size_t size)
{
        struct ip ip;
        uint8_t bits;

        if (strlen(text) >= IP_TEXT_SIZE + 4 || ip_parse_prefix(text, &ip, &bits) != 0)
                return value_reject(why, size,
                                    "is not an IP address or network, such as 10.0.0.1 or 10.0.0.0/24");
        return config_list_add(SETTING_FIELD(char **, setting, to), text, MIRROR_CHECK_FROM_MAX, why, size);
}

const struct value_type value_type_check_from = {"an address or network", parse_check_source,
                                                 config_list_format, config_list_free};

static int parse_command(const struct config_setting *setting, const struct setting_target *to,
                         const char *text, char *why, size_t size)
{
        if (!text_is_sanitized(text) || strlen(text) + 1 >= MIRROR_COMMAND_BYTES_MAX)
                return value_reject(
                        why, size,
                        "must be one line of UTF-8 text, shorter than %d bytes; move the command into a script",
                        MIRROR_COMMAND_BYTES_MAX - 1);
        return value_type_command.parse(setting, to, text, why, size);
}

const struct value_type value_type_mirror_command = {"a command", parse_command, value_format_command,
                                                     config_list_free};

/* Returns true if the setting has its default value. Works only for settings that are stored in an eight-byte
 * field. */
static bool has_default_value(const struct config_setting *setting, const struct setting_target *from)
{
        struct config_setting at_start = *setting;
        int64_t normal = 0;
        char why[256];

        at_start.offset = 0;
        return setting->type->parse(&at_start, &(struct setting_target){.object = &normal},
                                    setting->default_value, why, sizeof(why)) == 0 &&
               memcmp(&normal, SETTING_FIELD(char, setting, from), sizeof(normal)) == 0;
}

static void format_span(const struct config_setting *setting, const struct setting_target *from,
                        struct value_strings *to)
{
        if (!has_default_value(setting, from))
                value_type_span.format(setting, from, to);
}

const struct value_type value_type_optional_span = {"a duration", value_parse_span, format_span};

static int parse_interval(const struct config_setting *setting, const struct setting_target *to,
                          const char *text, char *why, size_t size)
{
        if (strcmp(text, "off") == 0) {
                *SETTING_FIELD(span, setting, to) = span_us(0);
                return 0;
        }
        int error = value_type_span.parse(setting, to, text, why, size);
        if (error)
                text_format(why + strlen(why), size - strlen(why), ", or off");
        return error;
}

static void format_interval(const struct config_setting *setting, const struct setting_target *from,
                            struct value_strings *to)
{
        if (SETTING_FIELD(span, setting, from)->us == 0)
                value_strings_add(to, "off");
        else
                format_span(setting, from, to);
}

const struct value_type value_type_optional_interval = {"a duration or off", parse_interval, format_interval};

static void format_bytes(const struct config_setting *setting, const struct setting_target *from,
                         struct value_strings *to)
{
        if (!has_default_value(setting, from))
                value_type_bytes.format(setting, from, to);
}

const struct value_type value_type_optional_bytes = {"a number of bytes", value_parse_bytes, format_bytes};

const char *config_receiver_setting_name(const struct config_setting *setting)
{
        size_t first = offsetof(struct config_resource, mirror.options);

        if (setting->offset < first || setting->offset >= first + sizeof(struct config_mirror))
                return nullptr;
        /* `owners` needs another name in a receiver's file, where that keyword already lists the addresses of
         * the nodes. */
        return strcmp(setting->name, "owners") == 0 ? "file-owners" : setting->name;
}
