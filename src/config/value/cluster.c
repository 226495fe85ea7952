/* The value types for the settings of the cluster and its nodes. */
#include "config/schema/schema.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"
#include "config/fence_agents.h"
#include "config/parser/unicode.h"
#include "config/strict.h"
#include "config/value/url.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- Heartbeat links --- */

static const int baud_rates[] = {1200,  2400,   4800,   9600,   19200,  38400,
                                 57600, 115200, 230400, 460800, 921600, 1000000};

static bool is_valid_baud_rate(int baud)
{
        for (size_t i = 0; i < ARRAY_SIZE(baud_rates); i++)
                if (baud_rates[i] == baud)
                        return true;
        return false;
}

/* Parses "DEVICE [BAUD] [NODE]". */
static int parse_serial_spec(const char *text, struct config_serial *s, char *why, size_t size)
{
        char copy[192], trap[CONFUSABLE_TEXT_SIZE];
        char *rest = copy;

        *s = (struct config_serial){.baud = SERIAL_BAUD, .peer = -1};
        if (unicode_has_confusable(text, trap))
                return value_reject(why, size, "contains a misleading character: %s", trap);
        if (!text_copy(copy, sizeof(copy), text))
                return value_reject(why, size, "is too long; the format is \"DEVICE [BAUD] [NODE]\"");
        const char *device = strsep(&rest, " \t");
        if (device[0] != '/' || !text_copy(s->device, sizeof(s->device), device))
                return value_reject(
                        why, size,
                        "does not start with a device path; write, for example, \"/dev/ttyS0 115200\"");
        for (const char *w; (w = strsep(&rest, " \t"));) {
                if (w[0] == '\0')
                        continue;
                if (s->peer_name[0] == '\0' && s->baud == SERIAL_BAUD && w[strspn(w, "0123456789")] == '\0') {
                        s->baud = atoi(w);
                } else if (s->peer_name[0] != '\0' || !text_is_valid_name(w) ||
                           !text_copy(s->peer_name, sizeof(s->peer_name), w)) {
                        return value_reject(
                                why, size, "has an unexpected field; the format is \"DEVICE [BAUD] [NODE]\"");
                }
        }
        if (!is_valid_baud_rate(s->baud))
                return value_reject(
                        why, size,
                        "has an unsupported baud rate; use a standard rate such as 9600, 19200, 38400, "
                        "57600 or 115200");
        return 0;
}

static int parse_serial_lines(const struct config_setting *setting, const struct setting_target *to,
                              const char *text, char *why, size_t size)
{
        struct config_node *n = to->object;
        struct config_serial s;

        if (parse_serial_spec(text, &s, why, size) < 0)
                return -EINVAL;
        for (size_t i = 0; i < n->serial_count; i++)
                if (strcmp(n->serial[i].device, s.device) == 0)
                        return value_reject(
                                why, size,
                                "uses a device that is already listed; each serial line requires its own "
                                "device");
        if (n->serial_count == (size_t)setting->max)
                return value_reject_excess(why, size, (size_t)setting->max);
        n->serial[n->serial_count++] = s;
        return 0;
}

static void format_serial_lines(const struct config_setting *setting, const struct setting_target *from,
                                struct value_strings *to)
{
        const struct config_node *n = from->object;

        for (size_t i = 0; i < n->serial_count; i++)
                value_strings_add(to, "%s %d%s%s", n->serial[i].device, n->serial[i].baud,
                                  n->serial[i].peer_name[0] ? " " : "", n->serial[i].peer_name);
}

const struct value_type value_type_serial_lines = {"serial lines", parse_serial_lines, format_serial_lines};

/* Parses "ADDRESS/BITS", the node's own address, from which the broadcast address is derived. */
static int parse_broadcasts(const struct config_setting *setting, const struct setting_target *to,
                            const char *text, char *why, size_t size)
{
        struct config_node *n = to->object;
        struct ip ip;
        uint8_t bits;

        if (!strchr(text, '/') || ip_parse_prefix(text, &ip, &bits) < 0 || ip.family != AF_INET ||
            bits == 0 || bits > 30)
                return value_reject(
                        why, size,
                        "is not an IPv4 address with a prefix length of 1 to 30; write the node's own "
                        "address (not the broadcast address), as in 192.168.7.1/24");
        if (n->broadcast_count == (size_t)setting->max)
                return value_reject_excess(why, size, (size_t)setting->max);
        n->broadcast_bits[n->broadcast_count] = bits;
        n->broadcast[n->broadcast_count++] = ip;
        return 0;
}

static void format_broadcasts(const struct config_setting *setting, const struct setting_target *from,
                              struct value_strings *to)
{
        const struct config_node *n = from->object;
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < n->broadcast_count; i++)
                value_strings_add(to, "%s/%u", ip_format(&n->broadcast[i], text), n->broadcast_bits[i]);
}

const struct value_type value_type_broadcasts = {"addresses with a prefix length", parse_broadcasts,
                                                 format_broadcasts};

/* Prints the TTL only if a node uses multicast, because it has no effect otherwise. */
static void format_multicast_ttl(const struct config_setting *setting, const struct setting_target *from,
                                 struct value_strings *to)
{
        for (size_t i = 0; i < from->config->node_count; i++)
                if (from->config->node[i].multicast_count) {
                        value_type_int.format(setting, from, to);
                        return;
                }
}

const struct value_type value_type_multicast_ttl = {"a number", value_parse_int, format_multicast_ttl};

/* --- The arbiter and fence devices --- */

static int parse_endpoints(const struct config_setting *setting, const struct setting_target *to,
                           const char *text, char *why, size_t size)
{
        const char *host = strstr(text, "://");

        if ((!text_starts_with(text, "http://") && !text_starts_with(text, "https://")) || !host[3])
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

/* --- Access --- */

/* The value types that grant access: lists of networks, and lists of local users and groups, such as "alice",
 * "@ops", "1000", "@1000" and "everybody". */

#define ID_MAX 4294967294LL /* The kernel reserves the next value, (uid_t)-1, to mean "none". */

/* Returns the user's ID, or -1. Reads only /etc/passwd, so that a hung directory service cannot keep havend
 * from loading its configuration. */
static int64_t lookup_uid(const char *name)
{
        auto_fclose FILE *file = file_open_stream("/etc/passwd");
        const struct passwd *p = nullptr;

        while (file && (p = fgetpwent(file)) && strcmp(p->pw_name, name) != 0)
                continue;
        return p ? (int64_t)p->pw_uid : -1;
}

static int64_t lookup_gid(const char *name)
{
        auto_fclose FILE *file = file_open_stream("/etc/group");
        const struct group *g = nullptr;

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
