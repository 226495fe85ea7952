/* Builds the parameters with which haven-core calls haven-gluster. */
#include "resource/types/gluster/gluster.h"

#include "base/text.h"

/* The minimum for GlusterFS's ping timeout, in seconds. GlusterFS accepts only whole seconds, and one second
 * is too short because a busy machine can be delayed by that much. */
#define PING_TIMEOUT_MIN_S 2

static void format_nodes_parameter(const struct program_resource *p, char *text, size_t size)
{
        const struct config *c = p->r.context->setup.config;
        int g = config_find_group(c, p->r.group);
        size_t n = text_format(text, size, "nodes=");
        char address[IP_TEXT_SIZE];

        for (size_t i = 0; g >= 0 && i < c->group[g].node_count; i++) {
                const struct config_node *node = &c->node[c->group[g].node[i]];
                const struct ip *ip = config_node_ip(node);
                if (ip)
                        n += text_format(text + n, size - n, "%s %s ", node->name, ip_format(ip, address));
        }
}

/* Formats the parameter "WORD=PATH". PATH is the configured path `own`, or "PLACE/VOLUME" if `own` is
 * empty. */
static void format_path_parameter(const char *word, const char *own, const char *place, const char *volume,
                                  char *text, size_t size)
{
        if (own[0])
                text_format(text, size, "%s=%s", word, own);
        else
                text_format(text, size, "%s=%s/%s", word, place, volume);
}

char **gluster_build_environment(const struct program_resource *p, const struct agent_call *call)
{
        const struct config_resource *c = &p->r.config;
        int64_t dead = (p->r.context->setup.config->dead.us + 999999) / 1000000;
        char nodes[NODES_MAX * (NAME_SIZE + IP_TEXT_SIZE + 2) + 8], volume[NAME_SIZE + 8], mount[320],
                brick[320], ping[32], arbiter[16], options[sizeof(c->gluster.mount_options) + 8];
        char *parameters[] = {volume, mount, brick, nodes, ping, arbiter, options, NULL};
        struct config_resource as_agent = *c;
        struct agent_call own_call = *call;

        format_nodes_parameter(p, nodes, sizeof(nodes));
        text_format(volume, sizeof(volume), "volume=%s", c->name);
        format_path_parameter("mount", c->gluster.mount_point, "/srv", c->name, mount, sizeof(mount));
        format_path_parameter("brick", c->gluster.brick, "/var/lib/gluster", c->name, brick, sizeof(brick));
        text_format(ping, sizeof(ping), "ping=%lld",
                    (long long)(dead > PING_TIMEOUT_MIN_S ? dead : PING_TIMEOUT_MIN_S));
        text_format(arbiter, sizeof(arbiter), "arbiter=%d", c->gluster.names_only);
        text_format(options, sizeof(options), "options=%s", c->gluster.mount_options);
        as_agent.kind = RESOURCE_OCF;
        as_agent.ocf = (struct config_ocf_resource){.agent = "haven:gluster", .parameters = parameters};
        own_call.resource = &as_agent;
        return agent_build_environment(&own_call);
}
