/* Kept connections in haven-core (keep.h). Each node publishes its MAC address in each network of such a group
 * in advance, as the note "mac NETWORK NODE", so that a new owner can forward from its first packet on. */
#include "daemon/core/group/keep.h"

#include "base/problem/types.h"
#include "base/text.h"

#include <netinet/ether.h>
#include <string.h>

#define NOTE_NAME_SIZE (IP_TEXT_SIZE + NAME_SIZE + 16)

static const char *format_note_name(const struct core *core, const struct config_resource *r, int node,
                                    char name[static NOTE_NAME_SIZE])
{
        struct ip network = ip_network(&r->address.ip, r->address.prefix);
        char ip[IP_TEXT_SIZE];

        text_format(name, NOTE_NAME_SIZE, "mac %s/%u %s", ip_format(&network, ip), r->address.prefix,
                    core->config->node[node].name);
        return name;
}

static void publish_mac(struct core *core, const struct config_resource *r, const struct address *a)
{
        char name[NOTE_NAME_SIZE], text[MAC_TEXT_SIZE];
        const char *old = core_attribute_ops.get(core, format_note_name(core, r, core->self, name));

        mac_format(address_interface_mac(a), text);
        if (!old || strcmp(old, text) != 0)
                (void)core_attribute_ops.put(core, name, text);
}

static bool get_mac(struct core *core, const struct config_resource *r, int node, struct mac *ret_mac)
{
        char name[NOTE_NAME_SIZE];
        const char *text = core_attribute_ops.get(core, format_note_name(core, r, node, name));
        struct ether_addr mac;

        if (!text || !ether_aton_r(text, &mac))
                return false;
        memcpy(ret_mac->bytes, &mac, sizeof(ret_mac->bytes));
        return true;
}

static bool is_keeper(const struct core *core, int group, int node)
{
        return cluster_kept_connections(core->cluster, (uint8_t)group, (uint8_t)node) > 0;
}

static void set_keepers(struct core *core, int group, const struct config_resource *r, struct address *a)
{
        struct mac keeper[NODES_MAX];
        size_t count = 0;

        for (int i = 0; i < (int)core->config->node_count; i++)
                if (i != core->self && is_keeper(core, group, i) && get_mac(core, r, i, &keeper[count]))
                        count++;
        address_set_keepers(a, keeper, count);
}

/* Every event leads to core_keep_update() again. The cluster logic ignores this one unless the group is
 * stopping, so an unguarded report could recurse without end. */
static void report_kept_connections(struct core *core, uint8_t group, uint32_t kept)
{
        static bool reporting;

        if (reporting || kept == cluster_kept_connections(core->cluster, group, (uint8_t)core->self))
                return;
        reporting = true;
        core_dispatch_event(core,
                            &(struct cluster_event){.type = CLUSTER_EV_KEPT, .group = group, .kept = kept});
        reporting = false;
}

void core_keep_update(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        uint32_t kept = engine_kept_connections(core->engine, group);
        bool is_used = g->policy.keep_connections.us || core->started[group].had_keep_setting;
        size_t n = 0;

        core->started[group].had_keep_setting = g->policy.keep_connections.us > 0;
        for (const struct config_resource *r = g->resource; is_used && r < g->resource + g->resource_count;
             r++) {
                struct address *a =
                        r->kind == RESOURCE_ADDRESS ? engine_get_address(core->engine, group, n++) : NULL;
                if (a && g->policy.keep_connections.us)
                        publish_mac(core, r, a);
                if (a)
                        set_keepers(core, group, r, a);
        }
        report_kept_connections(core, (uint8_t)group, kept);
}

static bool find_obstacle(struct core *core, int group, const struct config_resource *r,
                          const struct address *a, char text[static PROBLEM_TEXT_SIZE])
{
        struct mac mac;

        if (address_find_keep_obstacle(a, text, PROBLEM_TEXT_SIZE))
                return true;
        for (int i = 0; i < (int)core->config->node_count; i++)
                if ((i == core->self || is_keeper(core, group, i)) && !get_mac(core, r, i, &mac)) {
                        text_format(text, PROBLEM_TEXT_SIZE, "the MAC address of %s has not been published",
                                    core->config->node[i].name);
                        return true;
                }
        return false;
}

static void raise_group_problem(struct core *core, int group, struct problem_sink to)
{
        const struct config_group *g = &core->config->group[group];
        char object[PROBLEM_OBJECT_SIZE], text[PROBLEM_TEXT_SIZE];
        size_t n = 0;

        text_format(object, sizeof(object), "group %s", g->name);
        to.group = g->name;
        to.object = object;
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                struct address *a =
                        r->kind == RESOURCE_ADDRESS ? engine_get_address(core->engine, group, n++) : NULL;
                if (a && find_obstacle(core, group, r, a, text)) {
                        problem_raise(&to, &problem_connections_not_kept,
                                      "a switchover to or from %s resets the connections of %s: %s", to.node,
                                      r->name, text);
                        return;
                }
        }
}

void core_keep_raise_problems(struct core *core, const struct problem_sink *to)
{
        for (int i = 0; i < (int)core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                if (g->policy.keep_connections.us && core_group_has_node(g, core->self))
                        raise_group_problem(core, i, *to);
        }
}
