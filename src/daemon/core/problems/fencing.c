/* Raises the problems of the mechanisms that stop a failed node: fence devices, the watchdog and the eBPF
 * lease filter. */
#include "daemon/core/problems/problems.h"

#include "base/problem/types.h"
#include "cluster/arbiter/fence_limit.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/quorum/unfence.h"
#include "quorum/fence/prober.h"
#include "state/watchdog.h"

#include <errno.h>
#include <string.h>

static void check_fence_limit(const struct core *core, uint8_t node, const struct problem_sink *to)
{
        if (!cluster_fence_limit_reached(core->cluster, node, to->now) &&
            !arbiter_fence_limit_reached(&core->fence_arbiter, to->now))
                return;
        struct problem_sink about = SINK_FOR(to, "node", core->config->node[node].name);
        problem_raise(
                &about, &problem_fence_limit_reached,
                "%s has made three attempts to fence %s within ten minutes, so automatic fencing of that node is suspended",
                to->node, about.node);
}

static void check_fence_devices(struct core *core, const struct problem_sink *to)
{
        struct fence_prober_input view = {.config = core->config};

        /* Do not test the fence devices until the cluster has confirmed this node's index. The test of a
         * poison pill device writes to the disk slot with that index, which until then might belong to
         * another node. */
        if (!core_is_node_index_final(core))
                return;
        for (uint8_t i = 0; core->config->fence_count && i < (uint8_t)core->config->node_count; i++) {
                view.fencing |= cluster_fence_state(core->cluster, i) == FENCE_RUNNING;
                if (i == core->self || core_is_offline(core, i, to->now))
                        continue;
                view.targets |= 1ULL << i;
                check_fence_limit(core, i, to);
        }
        fencer_report_problems(core->fencer, view, to);
}

static void check_watchdog(const struct core *core, struct problem_sink to)
{
        const struct config_watchdog *w = &core->config->watchdog;
        struct shared_state *shared = core->inherited.shared;
        int32_t state = atomic_load(&shared->watchdog_state);

        if (!w->present || state == WATCHDOG_STATE_ARMED)
                return;
        if (state == WATCHDOG_STATE_UNRELIABLE) {
                problem_raise(
                        &to, &problem_watchdog_unreliable,
                        "the driver (%s) disarms the watchdog if havend is killed, so the other nodes cannot rely on a reset",
                        shared->watchdog_identity);
                return;
        }
        struct problem *p = problem_raise(
                &to, &problem_watchdog_not_armed, "cannot arm the watchdog: %s",
                state < 0 ? strerror(-state)
                          : "resources that were already running when havend started have not stopped yet");
        if (state == -EBUSY)
                problem_set_remedy(
                        p,
                        "stop the other program that uses the device; for systemd, set RuntimeWatchdogSec=0");
        else if (state == -ENOENT)
                problem_set_remedy(
                        p, "load the kernel module of the hardware watchdog, or run 'modprobe softdog'");
        else if (state >= 0)
                problem_set_remedy(
                        p,
                        "run 'haven status' to find the group that is still stopping or is blocked, then wait until it has stopped, or stop its resources manually");
}

static bool needs_lease_filter(const struct config_group *g, int node)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_ADDRESS)
                        return core_group_has_node(g, node);
        return false;
}

/* Raises a problem if the eBPF lease filter is not fully in effect although this node has groups with virtual
 * IPs. With `gate = try`, a filter that the system does not permit at all is not a problem. */
static void check_lease_filter(const struct core *core, const struct problem_sink *to)
{
        const struct config *c = core->config;
        char text[VIP_GATE_TEXT_SIZE] = "";

        if (c->gate == LEASE_GATE_POLICY_OFF || vip_gate_get_status(core->vip_manager, text))
                return;
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                if (!needs_lease_filter(g, core->self))
                        continue;
                struct problem_sink about = SINK_FOR(to, "group", g->name);
                if (c->gate == LEASE_GATE_POLICY_REQUIRE)
                        problem_raise(
                                &about, &problem_lease_filter_required,
                                "the mandatory packet filter for virtual IPs ('gate = require') is not active: %s",
                                core->lease_gate_error[0] ? core->lease_gate_error : text);
                else if (text[0])
                        problem_raise(
                                to, &problem_lease_filter_incomplete,
                                "the packet filter that blocks virtual IPs if haven hangs is not fully effective: %s",
                                text);
        }
}

void core_raise_fencing_problems(struct core *core, const struct problem_sink *to)
{
        check_fence_devices(core, to);
        core_unfence_raise_problems(core, to);
        check_watchdog(core, SINK_FOR(to, "watchdog", core->config->watchdog.device));
        check_lease_filter(core, to);
}
