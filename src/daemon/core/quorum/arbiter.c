/* Passes the cluster state machine's requests to the configured arbiter (quorum tiebreaker). This file also
 * implements the arbiters `ping` and `none`, which decide locally whether this node may continue without the
 * nodes that it cannot reach (safety rules 20 and 25 in docs/internals/rules.md). They are called weak
 * because both sides of a partition can get their vote. Each of the other arbiters has its own file. */
#include "base/duration.h"
#include "config/node_overrides.h"
#include "daemon/core/quorum/quorum.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void core_arbiter_set_status(struct core *core, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(core->arbiter_text, sizeof(core->arbiter_text), format, args);
        va_end(args);
}

/* The returned text is meant to be appended to "HOST responds in TIME". */
const char *core_arbiter_vote_text(enum arbiter_request_type ask, bool yes, bool lost, bool older)
{
        if (older)
                return ", but cannot vote, because its saved state is out of date (haven repairs this once a majority of nodes is online)";
        if (lost)
                return ", but cannot vote, because it has lost its state (haven repairs this once a majority of nodes is online)";
        if (ask == ARBITER_PROBE)
                return "";
        return yes ? " and votes for this node"
                   : ", but has not voted for this node; its vote is needed only if half of the nodes are unavailable";
}

static void deliver_weak_arbiter_vote(struct core *core, bool yes, instant asked, const char *text)
{
        core_arbiter_set_status(core, "%s this node; %.120s", yes ? "votes for" : "does not vote for", text);
        core->arbiter_answered = instant_now();
        core_dispatch_event(
                core, &(struct cluster_event){
                              .type = CLUSTER_EV_ARBITER, .yes = yes, .requested_at = asked, .text = text});
}

/* Returns whether the carrier is down on all interfaces that have this node's addresses or virtual IPs. Such
 * a node misses heartbeats because it is isolated itself, so it must not conclude that the other nodes have
 * failed. The same holds if it has lost all its own addresses, and would ping from a virtual IP. */
static bool has_no_carrier_on_any_interface(const struct core *core)
{
        const struct config_node *n = &core->config->node[core->self];
        char name[16];
        bool carrier, known = n->address_count > 0, has_address = !known;

        for (size_t i = 0; i < n->address_count; i++) {
                bool found = vip_find_interface(core->vip_manager, config_local_ip(n, &n->address[i]), name,
                                                &carrier);
                if (found && carrier)
                        return false;
                has_address |= found || ip_is_loopback(&n->address[i]);
        }
        for (size_t g = 0; has_address && g < core->config->group_count; g++)
                for (size_t i = 0;; i++) {
                        const struct address *a = engine_get_address(core->engine, (int)g, i);
                        if (!a)
                                break;
                        known = true;
                        if (address_has_carrier(a))
                                return false;
                }
        /* No interface has a carrier. But if the configuration has neither node addresses nor virtual IPs, no
         * interface was tested, and the node does not count as isolated. */
        return known;
}

static void on_ping_result(void *user, const struct ping_result *result)
{
        struct core *core = user;
        char target[IP_TEXT_SIZE], text[120], rtt[SPAN_TEXT_SIZE];

        core->pinging = false;
        if (!result->replied) {
                deliver_weak_arbiter_vote(
                        core, false, instant_now(),
                        "this node considers itself isolated, because none of the hosts listed in 'arbiter ping' answers its pings");
                return;
        }
        snprintf(text, sizeof(text), "%s answered a ping in %s",
                 ip_format(&core->config->arbiter.target[result->target_index], target),
                 duration_format(result->rtt, rtt));
        deliver_weak_arbiter_vote(core, true, result->sent_at, text);
}

span core_arbiter_ping_timeout(const struct core *core)
{
        return span_max(core->config->heartbeat, span_ms(50));
}

static void send_arbiter_pings(struct core *core)
{
        const struct config_arbiter *arbiter = &core->config->arbiter;
        span timeout = core_arbiter_ping_timeout(core);
        int error;

        if (core->pinging)
                return;
        core->pinging = true;
        error = pinger_start_query(core->pinger, arbiter->target, arbiter->target_count, timeout,
                                   on_ping_result, core);
        if (error) {
                core->pinging = false;
                deliver_weak_arbiter_vote(core, false, instant_now(), strerror(-error));
        }
}

void core_arbiter_send_request(struct core *core)
{
        if (core->config->arbiter.type == ARBITER_DISK)
                core_arbiter_disk_request(core, &core->output.arbiter_request);
        else if (core->config->arbiter.type == ARBITER_FENCE)
                core_arbiter_fence_request(core, &core->output.arbiter_request);
        else if (core->config->arbiter.type == ARBITER_WITNESS)
                core_arbiter_witness_request(core, &core->output.arbiter_request);
        else if (core->config->arbiter.type == ARBITER_ETCD)
                core_arbiter_etcd_request(core, &core->output.arbiter_request);
        else if (has_no_carrier_on_any_interface(core))
                deliver_weak_arbiter_vote(
                        core, false, instant_now(),
                        "no interface of this node has its address and a carrier, so this node considers itself isolated");
        else if (core->config->arbiter.type == ARBITER_PING)
                send_arbiter_pings(core);
        else
                deliver_weak_arbiter_vote(
                        core, true, instant_now(),
                        "no other node is reachable on any heartbeat link, so this node assumes that the others have failed");
}
