/* Looks up nodes and groups for the other modules of haven-core. */
#include "daemon/core/core.h"

#include <string.h>

enum node_state core_node_state(const struct core *core, int node, instant now)
{
        char text[CLUSTER_TEXT_SIZE];

        return cluster_node_state(core->cluster, (uint8_t)node, now, text, sizeof(text));
}

bool core_is_offline(const struct core *core, int node, instant now)
{
        return core_node_state(core, node, now) == NODE_OFFLINE;
}

bool core_is_online_peer(const struct core *core, int node, instant now)
{
        return node != core->self && core->config->node[node].name[0] && !core_is_offline(core, node, now);
}

bool core_link_works(const struct core *core, int node, int link, instant now)
{
        span silent;
        enum link_state state = cluster_link_state(core->cluster, (uint8_t)node, (uint8_t)link, now, &silent);

        return state == LINK_UP || state == LINK_LATE;
}

uint8_t core_working_network_links(const struct core *core, int node, instant now)
{
        uint8_t links = 0;

        for (int link = 0; node != core->self && link < (int)core->config->link_count; link++)
                if (!(core->settings->slow_links & 1U << link) &&
                    config_link_is_shared(core->config, link, core->self, node) &&
                    core_link_works(core, node, link, now))
                        links |= (uint8_t)(1U << link);
        return links;
}

struct incarnation core_own_incarnation(const struct core *core)
{
        return (struct incarnation){.boot = core->inherited.shared->boot,
                                    .core = core->inherited.shared->core};
}

int core_group_index(const struct config *config, uint32_t id)
{
        for (size_t i = 0; i < config->group_count; i++)
                if (config->group[i].id == id)
                        return (int)i;
        return -1;
}

bool core_group_has_node(const struct config_group *g, int node)
{
        return memchr(g->node, node, g->node_count) != nullptr;
}

const struct assignment *core_assignment(const struct core *core, int group)
{
        return document_find_group_hinted(cluster_document(core->cluster), core->config->group[group].id,
                                          (size_t)group);
}

const struct cluster_ownership *core_ownership(const struct core *core, uint32_t id)
{
        const struct cluster_shared_state *p = cluster_get_shared_state(core->cluster);

        for (uint8_t i = 0; i < p->ownership_count; i++)
                if (p->ownership[i].group == id)
                        return &p->ownership[i];
        return nullptr;
}

enum group_state core_group_state_on(const struct core *core, int group, int node, instant now)
{
        return cluster_group_state_on_node(core->cluster, (uint8_t)group, (uint8_t)node, now);
}
