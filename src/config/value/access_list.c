/* The value types that grant access: lists of networks, and lists of local users and groups, such as "alice",
 * "@ops", "1000", "@1000" and "everybody". */
#include "config/schema/schema.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "config/config.h"
#include "config/value/list.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID_MAX 4294967294LL /* The kernel reserves the next value, (uid_t)-1, to mean "none". */

/* Returns the user's ID, or -1. Reads only /etc/passwd, so that a hung directory service cannot keep havend
 * from loading its configuration. */
static int64_t lookup_uid(const char *name)
{
        auto_fclose FILE *file = file_open_stream("/etc/passwd");
        const struct passwd *p = NULL;

        while (file && (p = fgetpwent(file)) && strcmp(p->pw_name, name) != 0)
                continue;
        return p ? (int64_t)p->pw_uid : -1;
}

static int64_t lookup_gid(const char *name)
{
        auto_fclose FILE *file = file_open_stream("/etc/group");
        const struct group *g = NULL;

        while (file && (g = fgetgrent(file)) && strcmp(g->gr_name, name) != 0)
                continue;
        return g ? (int64_t)g->gr_gid : -1;
}

static int parse_access_entry(const struct config_setting *setting, const struct setting_target *to,
                              const char *text, char *why, size_t size)
{
        size_t *count = SETTING_COUNT(setting, to);
        struct config_access_entry *list = SETTING_FIELD(struct config_access_entry, setting, to),
                                   *p = &list[*count];
        const char *name = text + (text[0] == '@');

        if (name[0] == '\0' || name[0] == '-' || strpbrk(name, "@/: \t") || !text_is_sanitized(name) ||
            strlen(text) >= sizeof(p->name))
                return value_reject(why, size,
                                    "is not a valid user or group; write USER, @GROUP, UID or @GID");
        if (strcmp(text, ACCESS_EVERYBODY) == 0 && strcmp(setting->name, "operators") == 0)
                return value_reject(
                        why, size,
                        "is not allowed, because it would let every user control the cluster; list specific users or groups");
        for (size_t i = 0; i < *count; i++)
                if (strcmp(list[i].name, text) == 0)
                        return value_reject(why, size, "is listed twice");
        if (*count == ACCESS_LIST_MAX)
                return value_reject_excess(why, size, ACCESS_LIST_MAX);
        text_copy(p->name, sizeof(p->name), text);
        if (name[strspn(name, "0123456789")] == '\0')
                p->id = atoll(name) <= ID_MAX ? atoll(name) : -1;
        else
                p->id = text[0] == '@' ? lookup_gid(name) : lookup_uid(name);
        ++*count;
        return 0;
}

static void format_access_list(const struct config_setting *setting, const struct setting_target *from,
                               struct value_strings *to)
{
        for (size_t i = 0; i < *SETTING_COUNT(setting, from); i++)
                value_strings_add(to, "%s", SETTING_FIELD(struct config_access_entry, setting, from)[i].name);
}

const struct value_type value_type_access_list = {"users and groups", parse_access_entry, format_access_list};

/* The value type for lists of IP networks. A single address is a network of one host. */

static bool is_same_network(const void *a, const void *b)
{
        const struct config_network *x = a, *y = b;

        return ip_equal(&x->ip, &y->ip) && x->bits == y->bits;
}

static int parse_networks(const struct config_setting *setting, const struct setting_target *to,
                          const char *text, char *why, size_t size)
{
        struct config_network n;
        char first[IP_TEXT_SIZE];

        if (ip_parse_prefix(text, &n.ip, &n.bits) != 0)
                return value_reject(
                        why, size,
                        "is not a valid IP address or network; write, for example, 10.0.0.1, 10.0.0.0/24 or 2001:db8::/64");
        struct ip network = ip_network(&n.ip, n.bits);
        if (!ip_equal(&network, &n.ip))
                return value_reject(
                        why, size,
                        "is not the first address of its network; write %s/%u for the whole network, or remove the /%u for one host",
                        ip_format(&network, first), n.bits, n.bits);
        return config_array_add_unique(setting, to, &n, sizeof(n), is_same_network, why, size);
}

static void format_networks(const struct config_setting *setting, const struct setting_target *from,
                            struct value_strings *to)
{
        const struct config_network *list = SETTING_FIELD(struct config_network, setting, from);
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < *SETTING_COUNT(setting, from); i++)
                if (list[i].bits == 8 * ip_size(&list[i].ip))
                        value_strings_add(to, "%s", ip_format(&list[i].ip, text));
                else
                        value_strings_add(to, "%s/%u", ip_format(&list[i].ip, text), list[i].bits);
}

const struct value_type value_type_networks = {"addresses", parse_networks, format_networks};
