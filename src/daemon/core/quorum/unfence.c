/* Decides when this node may be unfenced, runs the unfencer (quorum/fence/unfencer.h), and reports the node's
 * storage access to the state machine. */
#include "daemon/core/quorum/unfence.h"

#include "config/unfence.h"
#include "daemon/core/group/health.h"
#include "quorum/fence/unfencer.h"

#include <errno.h>
#include <stdlib.h>

/* A node that has a quorum but no storage access for this long becomes ineligible for its groups with
 * exclusive data. */
#define STORAGE_ACCESS_TIMEOUT span_s(15)

struct core_unfence {
        struct unfencer *unfencer;
        bool has_access, excluded; /* as last reported to the cluster state machine */
        /* Since when this node has had a quorum but no access to the storage. INSTANT_NEVER if that is not
         * the case. */
        instant waiting_since;
};

static bool has_exclusive_data(const struct config_group *g)
{
        return g->exclusive == EXCLUSIVE_DATA && !g->everywhere;
}

static bool needs_storage_access(const struct core *core, const struct config_group *g)
{
        return has_exclusive_data(g) && core_group_has_node(g, core->self);
}

static bool uses_unfencing(const struct core *core)
{
        return core->settings->unfencing & 1ULL << core->self;
}

static void on_unfencer_event(void *user, bool has_access, const char *text)
{
        struct core *core = user;

        core_log_event(core, "fence", CODE_FENCE_OUTCOME, core->config->node[core->self].name,
                       has_access ? 0 : ALERT_FENCED, text);
}

int core_unfence_open(struct core *core)
{
        struct core_unfence *u = core->unfence = calloc(1, sizeof(*u));

        if (!u)
                return -ENOMEM;
        u->waiting_since = INSTANT_NEVER;
        u->unfencer = unfencer_new(core->loop, fencer_get_cache(core->fencer), core->options.run_dir,
                                   on_unfencer_event, core);
        return u->unfencer ? 0 : -ENOMEM;
}

void core_unfence_close(struct core *core)
{
        if (core->unfence)
                unfencer_free(core->unfence->unfencer);
        free(core->unfence);
        core->unfence = nullptr;
}

/* --- Conditions for unfencing --- */

/* Returns whether the group `ownership` might use the shared storage that fencing protects, which is true for groups
 * with `exclusive = data`. A group that is no longer configured is assumed to use it, because its settings
 * are unknown. A cluster lock never does. */
static bool may_use_storage(const struct config *c, const struct cluster_ownership *ownership)
{
        int group = core_group_index(c, ownership->group);

        return group < 0 ? !ownership->lock[0] : has_exclusive_data(&c->group[group]);
}

/* Returns whether groups on this node are using the shared storage that fencing protects, are still stopping,
 * or are not using it. When havend starts, every group counts as stopping until the resources of the previous
 * run are known to be gone. */
static enum unfencer_storage_use get_shared_storage_use(const struct core *core)
{
        const struct cluster_shared_state *p = cluster_get_shared_state(core->cluster);
        enum unfencer_storage_use use = UNFENCER_STORAGE_UNUSED;

        for (const struct cluster_ownership *ownership = p->ownership;
             ownership < p->ownership + p->ownership_count; ownership++) {
                if (ownership->state < OWNERSHIP_STARTING || !may_use_storage(core->config, ownership))
                        continue;
                if (ownership->state == OWNERSHIP_STARTING || ownership->state == OWNERSHIP_STARTED)
                        return UNFENCER_STORAGE_IN_USE;
                use = UNFENCER_STORAGE_USERS_STOPPING;
        }
        return use;
}

static bool is_online_peer(const struct core *core, uint8_t node)
{
        return node != NODE_NONE && node != core->self && !core_is_offline(core, node, instant_now());
}

static bool has_different_config(const struct core *core, uint8_t node)
{
        return is_online_peer(core, node) && cluster_config_differs(core->cluster, node);
}

/* Returns whether unfencing this node could lock out a node that runs a group with `exclusive = data`. The
 * first node that registers with a disk also reserves it, which blocks the writes of all unregistered nodes.
 * An active node with a different configuration might not use unfencing, and would then lose its access. */
static bool unfencing_might_lock_out_owner(const struct core *core)
{
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct assignment *a = core_assignment(core, (int)i);
                if (a && has_exclusive_data(g) &&
                    (has_different_config(core, a->from) ||
                     (a->from == NODE_NONE && has_different_config(core, a->owner))))
                        return true;
        }
        return false;
}

static const char *find_unfence_obstacle(const struct core *core, enum unfencer_storage_use use)
{
        if (use != UNFENCER_STORAGE_UNUSED)
                return "a group with exclusive = data might be running on it";
        if (!cluster_has_lease(core->cluster, instant_now()))
                return "it has no quorum";
        if (unfencing_might_lock_out_owner(core))
                return "its configuration differs from that of a node that runs a group with exclusive = data";
        return nullptr;
}

/* --- Reports to the cluster state machine --- */

static void report_storage_access(struct core *core)
{
        struct core_unfence *u = core->unfence;
        bool access = uses_unfencing(core) && unfencer_has_access(u->unfencer) &&
                      !unfencer_is_verifying(u->unfencer);

        if (access == u->has_access)
                return;
        u->has_access = access;
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_STORAGE_ACCESS, .yes = access});
}

static void report_eligibility(struct core *core)
{
        for (int g = 0; g < (int)core->config->group_count; g++) {
                bool excluded =
                        core->unfence->excluded && needs_storage_access(core, &core->config->group[g]);
                core_set_obstacle(core, g, OBSTACLE_NO_STORAGE_ACCESS, excluded,
                                  excluded ? "the node has no access to the storage; see 'haven health'"
                                           : "the node has access to the storage");
        }
}

void core_unfence_update(struct core *core)
{
        struct core_unfence *u = core->unfence;
        struct unfencer_input view = {
                .config = core->config, .self = core->self, .boot = core->inherited.shared->boot};
        instant now = instant_now();

        if (uses_unfencing(core)) {
                view.use = get_shared_storage_use(core);
                view.obstacle = find_unfence_obstacle(core, view.use);
        }
        unfencer_run(u->unfencer, &view);
        bool waits = !unfencer_has_access(u->unfencer) && cluster_has_lease(core->cluster, now);
        u->waiting_since = waits ? instant_min(u->waiting_since, now) : INSTANT_NEVER;
        bool excluded = unfencer_has_failed(u->unfencer) ||
                        (waits && span_between(u->waiting_since, now).us >= STORAGE_ACCESS_TIMEOUT.us);
        if (excluded != u->excluded) {
                u->excluded = excluded;
                report_eligibility(core);
        }
        report_storage_access(core);
}

/* A reload can change which groups need the storage. */
void core_unfence_reload(struct core *core)
{
        core_unfence_update(core);
        report_eligibility(core);
}

/* This node might have lost its storage access since it last asked the fence devices. Until a new query has
 * confirmed the access, the cluster state machine is told that there is none. A switchover thus does not stop
 * the group on its owner before this node is known to be able to start it. In a failover the owner is
 * offline, and no query is made. */
void core_unfence_recheck_access(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);

        if (!a || !needs_storage_access(core, g) || !is_online_peer(core, a->from))
                return;
        unfencer_verify_access(core->unfence->unfencer);
        report_storage_access(core);
}

/* Fencing is restricted only while the arbiter is weak, that is, able to vote for both sides of a partition.
 * A node whose storage access is cut keeps running, and with such an arbiter it would also keep its quorum
 * and its groups. Validation rejects this configuration, but the situation still arises temporarily while two
 * voting nodes wait for a third one to join. */
const char *core_unfence_forbids_fencing(const struct core *core, int node)
{
        if (cluster_get_arbiter_type(core->cluster) != CLUSTER_ARBITER_WEAK)
                return nullptr;
        if (config_fences_storage_only(core->config, node))
                return "storage fencing is not safe while an even number of nodes vote without arbiter witness, disk or etcd";
        if (!unfencer_has_access(core->unfence->unfencer))
                return "this node has no access to the storage itself, so it fences no other node";
        return nullptr;
}

void core_unfence_raise_problems(struct core *core, const struct problem_sink *to)
{
        unfencer_report_problems(core->unfence->unfencer, to);
}

/* --- Reloads --- */

/* Returns whether the device `f` of the new configuration requires an existing node to be unfenced again.
 * That is the case if the old configuration has no device with the same unfencing settings for that node. */
static bool requires_new_unfencing(const struct config *old, const struct config *fresh,
                                   const struct config_fence *f)
{
        for (size_t i = 0; f->unfence && i < f->node_count; i++) {
                int node = config_find_node(old, fresh->node[f->node[i]].name);
                bool same = node < 0;
                for (const struct config_fence *o = old->fence; !same && o < old->fence + old->fence_count;
                     o++)
                        same = config_unfence_is_required(o, node) &&
                               config_unfence_digest(old, o, node) ==
                                       config_unfence_digest(fresh, f, f->node[i]);
                if (!same)
                        return true;
        }
        return false;
}

bool core_unfence_allows_reload(const struct core *core, const struct config *fresh, FILE *to)
{
        const struct config *old = core->config;
        char text[CLUSTER_TEXT_SIZE];

        for (const struct config_fence *f = fresh->fence; f < fresh->fence + fresh->fence_count; f++)
                for (uint8_t g = 0; g < (uint8_t)old->group_count && requires_new_unfencing(old, fresh, f);
                     g++) {
                        if (!has_exclusive_data(&old->group[g]) ||
                            cluster_group_state(core->cluster, g, instant_now(), text, sizeof(text)) ==
                                    GROUP_STOPPED)
                                continue;
                        fprintf(to,
                                "fence %s: the change requires unfencing, which is not safe while group %s is running; run 'haven stop --wait %s', reload on all nodes, and start the group again\n",
                                f->name, old->group[g].name, old->group[g].name);
                        return false;
                }
        return true;
}
