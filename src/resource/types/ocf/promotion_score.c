/* Reads promotion scores from the node attributes "master-RESOURCE", and compares them across nodes for
 * resource/types/ocf/promotable.c. */
#include "resource/types/ocf/promotion_score.h"

#include "base/text.h"
#include "resource/types/ocf/crm_tools.h"

#include <stdlib.h>
#include <string.h>

#define SCORE_NONE     (-1000001)
#define SCORE_INFINITY 1000000

static long get_node_score(const struct resource *r, const char *node)
{
        char name[NAME_SIZE + 16];

        text_format(name, sizeof(name), "master-%s", r->config.name);
        const char *text = crm_tools_get_attribute(r->context, node, name);
        if (!text || !text[0])
                return SCORE_NONE;
        if (strcmp(text, "INFINITY") == 0 || strcmp(text, "+INFINITY") == 0)
                return SCORE_INFINITY;
        return strcmp(text, "-INFINITY") == 0 ? -SCORE_INFINITY : strtol(text, NULL, 10);
}

static const char *local_node_name(const struct resource *r)
{
        return r->context->setup.config->node[r->context->setup.self].name;
}

const char *promotion_blocked_reason(const struct resource *r)
{
        const struct engine_setup *s = &r->context->setup;
        int group = config_find_group(s->config, r->group);
        long own = get_node_score(r, local_node_name(r)), best = own;

        if (own < 0)
                return own == SCORE_NONE ? "the agent has set no promotion score on this node"
                                         : "the agent has set a negative promotion score on this node";
        for (size_t i = 0; group >= 0 && i < s->config->group[group].node_count; i++) {
                uint8_t node = s->config->group[group].node[i];
                const char *name = s->config->node[node].name;
                if (node == s->self || s->is_offline(s->user, node))
                        continue;
                char role = crm_tools_get_role(r->context, r->config.name, name);
                long score = role == 'u' ? get_node_score(r, name) : SCORE_NONE;
                if (role == 'p')
                        return NULL;
                best = score > best ? score : best;
        }
        return best > own ? "another node has a higher promotion score" : NULL;
}

/* The scores of the other nodes count too, because some agents give a promotion score to only one of several
 * replicas. A replica without a score is not a problem as long as another replica has one. */
bool promotion_has_candidate(const struct resource *r)
{
        const struct engine_setup *s = &r->context->setup;
        bool found = get_node_score(r, local_node_name(r)) >= 0;

        for (int node = 0; !found && node < (int)s->config->node_count; node++) {
                const char *name = s->config->node[node].name;
                found = node != s->self && name[0] && !s->is_offline(s->user, node) &&
                        crm_tools_get_role(r->context, r->config.name, name) == 'u' &&
                        get_node_score(r, name) >= 0;
        }
        return found;
}
