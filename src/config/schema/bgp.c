/* The value types of the settings for announcing an address by BGP. */
#include "config/schema/bgp.h"

#include "base/text.h"

#include <stddef.h>

#define BGP_FIELD_SIZE(field) sizeof(((struct config_bgp *)0)->field)

const char *const config_bgp_daemons[] = {"no", "bird", "frr", nullptr};

static int parse_sessions(const struct config_setting *setting, const struct setting_target *to,
                          const char *text, char *why, size_t size)
{
        char *list = SETTING_FIELD(char, setting, to);
        size_t used = strlen(list);

        if (!config_bgp_is_session_name(text))
                return value_reject(
                        why, size,
                        "is not a valid session name; use the name of a BIRD protocol, or the address or "
                        "interface of an FRR neighbor");
        if (text_list_contains(list, text))
                return value_reject(why, size, "is listed twice");
        if (used + strlen(text) + 2 > BGP_FIELD_SIZE(sessions))
                return value_reject(why, size, "does not fit in the list, which is limited to %zu characters",
                                    BGP_FIELD_SIZE(sessions) - 1);
        text_format(list + used, BGP_FIELD_SIZE(sessions) - used, "%s%s", used ? "," : "", text);
        return 0;
}

static void format_sessions(const struct config_setting *setting, const struct setting_target *from,
                            struct value_strings *to)
{
        for (const char *name = SETTING_FIELD(char, setting, from); *name; name += *name == ',') {
                int length = (int)strcspn(name, ",");
                value_strings_add(to, "%.*s", length, name);
                name += length;
        }
}

const struct value_type type_bgp_sessions = {"session names", parse_sessions, format_sessions};

/* Parses a setting that must name a BGP daemon. Its list of choices omits "no", so BGP_BIRD is added to the
 * index to get the enum value. */
static int parse_daemon(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        int error = value_type_choice.parse(setting, to, text, why, size);

        if (!error)
                *SETTING_FIELD(int, setting, to) += BGP_BIRD;
        return error;
}

static void format_daemon(const struct config_setting *setting, const struct setting_target *from,
                          struct value_strings *to)
{
        value_strings_add(to, "%s", config_bgp_daemons[*SETTING_FIELD(int, setting, from)]);
}

const struct value_type type_bgp_daemon = {"a keyword", parse_daemon, format_daemon};
