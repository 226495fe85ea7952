/* Parses, validates and applies the node settings `local-address` and `interfaces`, and parses
 * `gate-exclude`. */
#include "config/node_overrides.h"

#include "base/text.h"
#include "config/resource_type.h"
#include "config/validate/validate.h"

#include <fnmatch.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#define INTERFACES_MAX 64

const struct ip *config_local_ip(const struct config_node *n, const struct ip *ip)
{
        for (size_t i = 0; ip && i < n->local_count && i < n->address_count; i++)
                if (ip_equal(&n->address[i], ip))
                        return &n->local[i];
        return ip;
}

const struct ip *config_link_local_ip(const struct config *c, int link, int node)
{
        return config_local_ip(&c->node[node], config_link_ip(c, link, node));
}

const struct ip *config_node_local_ip(const struct config_node *n)
{
        return config_local_ip(n, config_node_ip(n));
}

const char *config_local_interface(const struct config_node *n, const char *name)
{
        const char *own = config_pair_value(n->interfaces, name);

        return own ? own : name;
}

static int validate_interface_name(const char *text, char *why, size_t size)
{
        char name[IFNAMSIZ];

        return value_type_device.parse(&(struct config_setting){.max = sizeof(name)},
                                       &(struct setting_target){.object = name}, text, why, size);
}

static int parse_interface_mapping(const struct config_setting *setting, const struct setting_target *to,
                                   const char *text, char *why, size_t size)
{
        char ***list = SETTING_FIELD(char **, setting, to), name[2 * IFNAMSIZ];
        char *own = text_copy(name, sizeof(name), text) ? strchr(name, '=') : nullptr;

        if (own)
                *own++ = '\0';
        if (!own || !name[0] || !own[0] || strchr(own, '=') || validate_interface_name(name, why, size) < 0 ||
            validate_interface_name(own, why, size) < 0)
                return value_reject(
                        why, size,
                        "is not a pair of interface names; write the name that the configuration uses and "
                        "then the name on this node, as in \"eth0=ens18\"");
        if (config_pair_value(*list, name))
                return value_reject(why, size,
                                    "gives the interface %s a second name; remove one of the values", name);
        return config_list_add(list, text, INTERFACES_MAX, why, size);
}

const struct value_type value_type_interface_names = {"pairs of interface names", parse_interface_mapping,
                                                      config_list_format};

static int parse_interface_pattern(const struct config_setting *setting, const struct setting_target *to,
                                   const char *text, char *why, size_t size)
{
        if (strpbrk(text, "/: \t"))
                return value_reject(
                        why, size,
                        "is not a pattern for interface names; it cannot contain '/', ':' or spaces");
        if (fnmatch(text, "lo", 0) == 0)
                return value_reject(
                        why, size,
                        "matches lo, which always requires the filter; use a narrower pattern such as \"tap*\", or set 'gate = off'");
        return value_type_string_list.parse(setting, to, text, why, size);
}

const struct value_type value_type_gate_patterns = {"patterns of interface names", parse_interface_pattern,
                                                    config_list_format};

static void map_interface_name(const struct config_node *n, char name[static IFNAMSIZ])
{
        const char *own = config_pair_value(n->interfaces, name);

        if (own)
                text_copy(name, IFNAMSIZ, own);
}

static void map_check_interfaces(const struct config_node *n, struct config_check *check, size_t count)
{
        for (struct config_check *k = check; count > 0; k++, count--) {
                const char *own = k->type == CHECK_INTERFACE
                                          ? config_pair_value(n->interfaces, k->interface.device)
                                          : nullptr;
                if (!own)
                        continue;
                free(k->interface.device);
                k->interface.device = config_xstrdup(own);
        }
}

void config_apply_interface_names(struct config *c, const char *node)
{
        int self = config_find_node(c, node);

        if (self < 0)
                return;
        struct config_node *n = &c->node[self];
        map_check_interfaces(n, n->check, n->check_count);
        for (size_t i = 0; i < c->group_count; i++) {
                struct config_group *g = &c->group[i];
                map_check_interfaces(n, g->check, g->check_count);
                for (size_t k = 0; k < g->resource_count; k++) {
                        size_t offset = resource_type_of(&g->resource[k])->interface_offset;
                        if (offset)
                                map_interface_name(n, (char *)&g->resource[k] + offset);
                        if (config_director_of(&g->resource[k]))
                                map_interface_name(n, g->resource[k].director->sync_interface);
                }
        }
}

static void validate_local_addresses(struct config_tree *t, const struct config_node *n)
{
        char text[IP_TEXT_SIZE];

        if (n->local_count > 0 && n->local_count != n->address_count) {
                config_error(
                        t, n->place,
                        "node %s: 'local-address' and 'address' have different lengths; list one local "
                        "address for each entry of 'address', and repeat an address that is not translated",
                        n->name);
                return;
        }
        for (size_t i = 0; i < n->local_count; i++) {
                const char *why = config_host_address_error(&n->local[i]);
                if (ip_equal(&n->local[i], &n->address[i]))
                        continue;
                if (n->local[i].family != n->address[i].family)
                        why = "has another IP version than the corresponding entry of 'address'";
                for (size_t k = 0; k < n->local_count; k++)
                        if (k != i && ip_equal(&n->local[k], &n->local[i]))
                                why = "is listed twice; each heartbeat link requires its own address";
                if (why)
                        config_error(t, n->place, "node %s: local-address %s %s", n->name,
                                     ip_format(&n->local[i], text), why);
        }
}

static void validate_resource_on_node(struct config_tree *t, const struct config_node *n,
                                      const struct config_resource *r)
{
        const char *device = config_local_interface(n, config_resource_interface(r));
        char text[IP_TEXT_SIZE];

        if (r->kind == RESOURCE_GLUSTER && n->local_count > 0 && !ip_equal(&n->local[0], &n->address[0]))
                config_error(
                        t, r->place,
                        "gluster %s: node %s is behind NAT, which GlusterFS does not support; use a mirror, "
                        "or connect the nodes with a tunnel",
                        r->name, n->name);
        if (r->kind != RESOURCE_ADDRESS)
                return;
        ip_format(&r->address.ip, text);
        for (size_t i = 0; i < n->local_count; i++)
                if (ip_equal(&n->local[i], &r->address.ip) && !ip_equal(&n->address[i], &r->address.ip))
                        config_error(t, r->place,
                                     "address %s is the local address of node %s; a virtual IP must be a "
                                     "separate, unused address",
                                     text, n->name);
        if (device != r->address.device && r->address.label[0] &&
            strlen(device) + 1 + strlen(r->address.label) >= IFNAMSIZ)
                config_error(t, r->place,
                             "address %s: on node %s, the label %s:%s exceeds the Linux limit of 15 "
                             "characters; use a shorter label",
                             text, n->name, device, r->address.label);
}

void config_validate_node_overrides(struct config_tree *t, const struct config *c)
{
        for (size_t i = 0; i < c->node_count; i++)
                validate_local_addresses(t, &c->node[i]);
        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                for (size_t n = 0; n < g->node_count; n++)
                        for (size_t k = 0; k < g->resource_count; k++)
                                validate_resource_on_node(t, &c->node[g->node[n]], &g->resource[k]);
        }
}
