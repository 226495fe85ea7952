/* The value type for the address and port of a director's fallback server. */
#include "config/schema/schema.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int parse_endpoint(const struct config_setting *setting, const struct setting_target *to,
                          const char *text, char *why, size_t size)
{
        struct config_real_server *r = SETTING_FIELD(struct config_real_server, setting, to);

        if (ip_parse_endpoint(text, &r->ip, &r->port) < 0)
                return value_reject(why, size,
                                    "is not a valid IP address and port; write, for example, 10.0.0.11:80 or "
                                    "\"[fd00::2]:80\"");
        return 0;
}

static void format_endpoint(const struct config_setting *setting, const struct setting_target *from,
                            struct value_strings *to)
{
        const struct config_real_server *r = SETTING_FIELD(const struct config_real_server, setting, from);
        char text[IP_TEXT_SIZE];

        if (r->ip.family == 0)
                value_strings_add(to, "%s", "");
        else if (r->port == 0)
                value_strings_add(to, "%s", ip_format(&r->ip, text));
        else
                value_strings_add(to, r->ip.family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip_format(&r->ip, text),
                                  r->port);
}

const struct value_type value_type_endpoint = {"an address and port", parse_endpoint, format_endpoint};
