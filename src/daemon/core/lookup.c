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

int core_group_index(const struct config *config, uint32_t id)
{
        for (size_t i = 0; i < config->group_count; i++)
                if (config->group[i].id == id)
                        return (int)i;
        return -1;
}

bool core_group_has_node(const struct config_group *g, int node)
{
        return memchr(g->node, node, g->node_count) != NULL;
}

const struct assignment *core_assignment(const struct core *core, int group)
{
        return document_find_group_hinted(cluster_document(core->cluster), core->config->group[group].id,
                                          (size_t)group);
}
