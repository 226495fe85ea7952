/* Parses, prints and validates virtual MAC addresses. */
#include "config/resource/mac.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define MAC_SIZE 6

static const uint8_t zero_mac[MAC_SIZE];

bool config_has_virtual_mac(const struct config_resource *r)
{
        return memcmp(config_as_address(r)->mac, zero_mac, MAC_SIZE) != 0;
}

static int parse_mac(const struct config_setting *setting, const struct setting_target *to, const char *text,
                     char *why, size_t size)
{
        uint8_t mac[MAC_SIZE];

        for (size_t i = 0; i < MAC_SIZE; i++) {
                const char *at = text + 3 * i;
                if (!isxdigit((unsigned char)at[0]) || !isxdigit((unsigned char)at[1]) ||
                    at[2] != (i + 1 < MAC_SIZE ? ':' : '\0'))
                        return value_reject(
                                why, size,
                                "is not a valid MAC address; write, for example, 02:00:00:00:01:01");
                mac[i] = (uint8_t)strtoul(at, nullptr, 16);
        }
        if (mac[0] & 1 || memcmp(mac, zero_mac, MAC_SIZE) == 0)
                return value_reject(why, size,
                                    "is not a unicast MAC address; use an address that starts with 02");
        memcpy(SETTING_FIELD(uint8_t, setting, to), mac, MAC_SIZE);
        return 0;
}

static void format_mac(const struct config_setting *setting, const struct setting_target *from,
                       struct value_strings *to)
{
        const uint8_t *m = SETTING_FIELD(uint8_t, setting, from);

        if (memcmp(m, zero_mac, MAC_SIZE) != 0)
                value_strings_add(to, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
}

const struct value_type value_type_mac = {"a MAC address", parse_mac, format_mac};

/* Returns a group before `g` that might use the MAC address of `r` on the same network, or NULL. */
static const struct config_group *find_group_with_same_mac(const struct config *c,
                                                           const struct config_group *g,
                                                           const struct config_resource *r)
{
        for (const struct config_group *o = c->group; o < g; o++)
                for (size_t i = 0; i < o->resource_count; i++) {
                        const struct config_address_resource *x = config_as_address(&o->resource[i]);
                        if (memcmp(x->mac, r->address.mac, MAC_SIZE) == 0 &&
                            (!x->device[0] || !r->address.device[0] ||
                             strcmp(x->device, r->address.device) == 0))
                                return o;
                }
        return nullptr;
}

static void validate_mac(struct config_tree *t, const struct config *c, const struct config_group *g,
                         const struct config_resource *r)
{
        const struct config_group *other = find_group_with_same_mac(c, g, r);

        if (c->gate == LEASE_GATE_POLICY_OFF)
                config_error(
                        t, r->place,
                        "address %s: a virtual MAC address requires the packet filter that silences a hung "
                        "node; remove 'gate = off' or the 'mac' setting",
                        r->name);
        if (r->address.label[0])
                config_error(t, r->place,
                             "address %s: 'label' cannot be combined with 'mac'; remove the label", r->name);
        if (g->everywhere)
                config_error(
                        t, r->place,
                        "address %s: only one node at a time can use a MAC address, but group %s runs on all "
                        "nodes; remove the 'mac' setting",
                        r->name, g->name);
        if (other)
                config_error(
                        t, r->place,
                        "address %s: group %s uses the same MAC address; give each group its own, or name "
                        "different interfaces in 'device'",
                        r->name, other->name);
}

void config_validate_macs(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        if (config_has_virtual_mac(&g->resource[i]))
                                validate_mac(t, c, g, &g->resource[i]);
}
