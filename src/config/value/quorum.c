/* The value types for the settings of the arbiter and of fence devices. See struct value_type in
 * schema/schema.h. */
#include "config/schema/schema.h"

#include "config/fence_agents.h"
#include "config/strict.h"
#include "config/value/url.h"

#include <errno.h>
#include <string.h>

static int parse_endpoints(const struct config_setting *setting, const struct setting_target *to,
                           const char *text, char *why, size_t size)
{
        const char *host = strstr(text, "://");

        if ((strncmp(text, "http://", 7) != 0 && strncmp(text, "https://", 8) != 0) || !host[3])
                return value_reject(why, size,
                                    "is not a valid endpoint; write, for example, https://10.0.0.9:2379");
        if (config_is_strict() && !url_host_is_valid(host + 3, why, size))
                return -EINVAL;
        return config_list_add(SETTING_FIELD(char **, setting, to), text, SIZE_MAX, why, size);
}

const struct value_type value_type_endpoints = {"endpoints", parse_endpoints, config_list_format};

/* Accepts the name of an agent in /usr/sbin, an absolute path, or a STONITH plugin. */
static int parse_fence_agent(const struct config_setting *setting, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        const char *plugin = fence_agent_plugin(text);

        if (plugin && !fence_plugin_name_is_valid(plugin))
                return value_reject(
                        why, size,
                        "is not a valid STONITH plugin; write stonith: and a name that 'stonith -L' lists, such as stonith:external/ipmi");
        if (!plugin && (text[0] == '\0' || strpbrk(text, " \t") || (text[0] != '/' && strchr(text, '/'))))
                return value_reject(
                        why, size,
                        "is not a valid fence agent; use a program name, such as fence_ipmilan, or an "
                        "absolute path");
        return value_type_text.parse(setting, to, text, why, size);
}

const struct value_type value_type_fence_agent = {"a fence agent", parse_fence_agent, value_format_text};
