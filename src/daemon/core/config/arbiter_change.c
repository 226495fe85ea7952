/* Decides whether a reload may change the arbiter, and lets `haven apply` prepare that change
 * (cluster/arbiter/arbiter.c). */
#include "daemon/core/config/arbiter_change.h"

#include <errno.h>

bool core_is_arbiter_change(const struct core *core, const struct config *fresh)
{
        return core->config->arbiter_digest != fresh->arbiter_digest;
}

/* No arbiter votes during the change, so the nodes that stay must be online and form a majority. */
static bool are_enough_nodes_online(const struct core *core, const struct config *fresh, FILE *to)
{
        unsigned voters = 0, staying = 0;

        for (uint8_t i = 0; i < core->settings->node_count; i++) {
                const char *name = core->config->node[i].name;
                bool stays = config_find_node(fresh, name) >= 0;
                if (stays && core_is_offline(core, i, instant_now())) {
                        fprintf(to, "cannot change the arbiter while node %s is offline\n", name);
                        return false;
                }
                voters += cluster_is_voter(core->cluster, i);
                staying += stays && cluster_is_voter(core->cluster, i);
        }
        if (2 * staying <= voters)
                fputs("cannot change the arbiter and remove half of the nodes at once; make one change at a time\n",
                      to);
        return 2 * staying > voters;
}

bool core_arbiter_allows_reload(const struct core *core, const struct config *fresh, bool dry_run, FILE *to)
{
        if (!core_is_arbiter_change(core, fresh))
                return true;
        if (dry_run && !cluster_can_record_arbiter(core->cluster)) {
                fputs("cannot change the arbiter while a node runs an earlier release; upgrade all nodes first\n",
                      to);
                return false;
        }
        if (dry_run)
                return are_enough_nodes_online(core, fresh, to);
        if (cluster_document(core->cluster)->arbiter.state != DOCUMENT_ARBITER_UNRECORDED)
                return true;
        fputs("the arbiter cannot be changed on one node at a time; run 'haven apply', which changes it on all nodes\n",
              to);
        return false;
}

void core_record_arbiter(struct core *core, struct api_reply *reply)
{
        bool recorded = cluster_record_arbiter(core->cluster, instant_now());

        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_TIME});
        api_reply_send(
                reply, recorded ? 0 : -EAGAIN,
                recorded
                        ? ""
                        : "the cluster leader has not prepared the change of the arbiter; see 'haven status'");
}
