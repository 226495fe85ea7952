/* Kept connections in haven-core (keep.h). Each node publishes its MAC address in each network of such a group
 * in advance, as the note "mac NETWORK NODE", so that a new owner can forward from its first packet on. */
#include "daemon/core/group/keep.h"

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

static void set_keepers(struct core *core, int group, const struct config_resource *r, struct address *a)
{
        struct mac keeper[NODES_MAX];
        char name[NOTE_NAME_SIZE];
        size_t count = 0;

        for (int i = 0; i < (int)core->config->node_count; i++) {
                if (i == core->self ||
                    cluster_kept_connections(core->cluster, (uint8_t)group, (uint8_t)i) == 0)
                        continue;
                const char *text = core_attribute_ops.get(core, format_note_name(core, r, i, name));
                struct ether_addr mac;
                if (text && ether_aton_r(text, &mac))
                        memcpy(keeper[count++].bytes, &mac, sizeof(keeper->bytes));
        }
        address_set_keepers(a, keeper, count);
}

void core_keep_update(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        uint32_t kept = engine_kept_connections(core->engine, group);
        bool is_used = g->keep_connections.us || core->started[group].had_keep_setting;
        size_t n = 0;

        core->started[group].had_keep_setting = g->keep_connections.us > 0;
        for (const struct config_resource *r = g->resource; is_used && r < g->resource + g->resource_count;
             r++) {
                struct address *a =
                        r->kind == RESOURCE_ADDRESS ? engine_get_address(core->engine, group, n++) : NULL;
                if (a && g->keep_connections.us)
                        publish_mac(core, r, a);
                if (a)
                        set_keepers(core, group, r, a);
        }
        if (kept != cluster_kept_connections(core->cluster, (uint8_t)group, (uint8_t)core->self))
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_KEPT,
                                                                  .group = (uint8_t)group,
                                                                  .kept = kept});
}
