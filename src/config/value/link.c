/* The value types for the settings of heartbeat links. */
#include "config/parser/unicode.h"
#include "config/schema/schema.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
