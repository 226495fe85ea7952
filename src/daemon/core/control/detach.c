/* Handles `haven detach` in haven-core. The cluster state machine decides whether the cluster allows a node
 * to detach (cluster/groups/detach.h). This file decides whether the node's resources can run without
 * havend. */
#include "daemon/core/control/detach.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/groups/detach.h"
#include "config/resource_type.h"
#include "config/unfence.h"
#include "state/watchdog.h"

#include <string.h>
#include <unistd.h>

/* Returns why the resource cannot keep working without havend, or NULL if it can. The reason applies to every
 * node of the group, not only to the active node. */
static const char *why_resource_needs_havend(const struct config_resource *r)
{
        if (r->kind == RESOURCE_ADDRESS || core_resource_can_restart_alone(r))
                return nullptr;
        if (r->kind == RESOURCE_DIRECTOR)
                return "to check its real servers";
        if (resource_type_of(r)->is_address)
                return "to keep its addresses";
        return "to supervise its replication";
}

static bool group_prevents_detach(const struct core *core, int group, char *text, size_t size)
{
        const struct config_group *g = &core->config->group[group];

        for (size_t i = 0; core_group_has_node(g, core->self) && i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (!why_resource_needs_havend(r))
                        continue;
                text_format(
                        text, size,
                        "%s %s of group %s needs havend %s; to upgrade or restart havend, use 'haven restart'",
                        config_resource_type_name(r->kind), r->name, g->name, why_resource_needs_havend(r));
                return true;
        }
        if (core_has_run_commands(core, group))
                text_format(
                        text, size,
                        "a program that 'haven run' has started for group %s would be terminated; stop that program first",
                        g->name);
        else if (engine_is_restarting(core->engine, group) || core_drill_is_running(core, g->id))
                text_format(
                        text, size,
                        "group %s is restarting, or a drill is testing it; try again when that has finished",
                        g->name);
        else
                return false;
        return true;
}

static const char *find_detach_obstacle(const struct core *core)
{
        struct shared_state *shared = core->inherited.shared;
        int32_t watchdog = atomic_load(&shared->watchdog_state);

        if (core->detach_reply || core->restart_scheduled)
                return "havend is already detaching or restarting";
        if (getppid() == 1)
                return "havend is process 1 of a container, whose processes all end with it";
        if (shared->cgroup_root[0] == '\0')
                return "havend has no writable cgroup, so the next havend could not take over the resources' processes; see 'Running in a container' in havend(8)";
        if ((watchdog == WATCHDOG_STATE_ARMED || watchdog == WATCHDOG_STATE_UNRELIABLE) &&
            !shared->watchdog_disarms)
                return "the watchdog cannot be disarmed (nowayout), and would reset this machine; to upgrade or restart havend, use 'haven restart'";
        if (config_fence_only_isolates(core->config, core->self))
                return "fencing does not cut this node's power, so its groups would keep running after a failover; to upgrade or restart havend, use 'haven restart'";
        if (core->rollback_config)
                return "a reload is waiting for confirmation; run 'haven confirm' first";
        if (access(CORE_RUN_PATH(core, PATH_APPLY_DEADLINE), F_OK) == 0)
                return "a change by 'haven apply' is waiting for confirmation; run 'haven confirm' first";
        return nullptr;
}

static void refuse_detach(struct api_reply *reply, enum api_error code, const char *why)
{
        char text[2 * CLUSTER_TEXT_SIZE];

        text_format(text, sizeof(text), "cannot detach: %s", why);
        api_reply_error(reply, code, text);
}

void core_detach_command(struct core *core, struct api_reply *reply)
{
        char text[CLUSTER_TEXT_SIZE];
        const char *why = find_detach_obstacle(core);

        for (int g = 0; !why && g < (int)core->config->group_count; g++)
                why = group_prevents_detach(core, g, text, sizeof(text)) ? text : nullptr;
        if (why) {
                refuse_detach(reply, API_ERROR_NOT_SUPPORTED, why);
                return;
        }
        core->detach_reply = reply;
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_DETACH});
}

void core_detach_update(struct core *core)
{
        const struct detach_progress *d = cluster_detach_progress(core->cluster);
        struct api_reply *reply = core->detach_reply;

        if (!reply || d->state == DETACH_REQUESTED)
                return;
        core->detach_reply = nullptr;
        if (d->state == DETACH_EXITING)
                api_reply_send(reply, 0, "detaching");
        else
                refuse_detach(reply,
                              d->error == COMMAND_ERR_NO_LEADER ? API_ERROR_NO_LEADER
                              : d->error == COMMAND_ERR_BUSY    ? API_ERROR_BUSY
                                                                : API_ERROR_FAILED,
                              d->refusal);
}

void core_detach_exit(struct core *core)
{
        int error = vip_write_all_lifetimes(core->vip_manager);

        if (error) {
                log_error(
                        "cannot detach, because the virtual IPs could not be made permanent and would expire without havend: %s",
                        strerror(-error));
                core->has_successor = true;
        } else {
                supervisor_ipc_send(&core->inherited, CORE_MSG_DETACHED);
        }
        core->exiting = true;
        uv_stop(core->loop);
}

/* A node may not detach if fencing would only isolate it without cutting its power. That condition is checked
 * again here, because the fence devices may have been reconfigured after the node detached. */
const char *core_detach_forbids_fencing(const struct core *core, int node)
{
        if (!cluster_document(core->cluster)->member[node].detached ||
            !config_fence_only_isolates(core->config, node))
                return nullptr;
        return "the node is detached, and its groups would keep running, because the fence device does not cut the power";
}

bool core_detach_allows_reload(const struct core *core, const struct config *fresh, FILE *to)
{
        const struct document *d = cluster_document(core->cluster);

        for (size_t i = 0; i < core->config->node_count; i++) {
                const char *name = core->config->node[i].name;
                if (!d->member[i].detached || name[0] == '\0' || config_find_node(fresh, name) >= 0)
                        continue;
                fprintf(to,
                        "cannot remove node %s while it is detached; start havend there and stop it again, or power the node off and run 'haven confirm-off %s'\n",
                        name, name);
                return false;
        }
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct assignment *a = document_find_group_hinted(d, g->id, i);
                if (!a || a->owner == NODE_NONE || !d->member[a->owner].detached ||
                    (config_find_group(fresh, g->name) >= 0 && !engine_group_is_changed(g, fresh)))
                        continue;
                fprintf(to,
                        "cannot remove group %s or change its resources while it runs on the detached node %s; start havend there, and reload again\n",
                        g->name, core->config->node[a->owner].name);
                return false;
        }
        return true;
}
