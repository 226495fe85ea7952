/* Builds the parameters with which haven-core calls haven-gluster. */
#include "resource/types/gluster/gluster.h"

/* The minimum for GlusterFS's ping timeout, in seconds. GlusterFS accepts only whole seconds, and one second
 * is too short because a busy machine can be delayed by that much. */
#define PING_TIMEOUT_MIN_S 2

char **gluster_build_environment(const struct program_resource *p, const struct agent_call *call)
{
        const struct config *config = p->r.context->setup.config;
        const struct config_group *g = resource_find_group(&p->r);
        const struct config_resource *c = &p->r.config;
        long long dead = (config->dead.us + 999999) / 1000000;
        char path[RESOURCE_PATH_SIZE], address[IP_TEXT_SIZE];
        struct variable_list list = {0};

        variable_list_add(&list, "volume=%s", c->name);
        resource_type_of(c)->mount_point(c, path);
        variable_list_add(&list, "mount=%s", path);
        resource_type_of(c)->data_directory(c, path);
        variable_list_add(&list, "brick=%s", path);
        variable_list_add(&list, "nodes=");
        for (size_t i = 0; g && i < g->node_count; i++) {
                const struct config_node *node = &config->node[g->node[i]];
                const struct ip *ip = config_node_ip(node);
                if (!ip)
                        continue;
                variable_list_extend(&list, node->name, " ");
                variable_list_extend(&list, ip_format(ip, address), " ");
        }
        variable_list_add(&list, "ping=%lld", dead > PING_TIMEOUT_MIN_S ? dead : PING_TIMEOUT_MIN_S);
        variable_list_add(&list, "arbiter=%d", c->gluster.names_only);
        variable_list_add(&list, "options=%s", c->gluster.mount_options);
        return agent_build_helper_environment(call, "haven:gluster", &list);
}
