/* Raises the problems of the nodes and of the quorum, based on the state of the cluster state machine. */
#include "daemon/core/problems/problems.h"

#include "base/problem/types.h"
#include "cluster/consensus/old_peers.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/problems/inspection.h"

static void raise_node_offline(const struct core *core, int node, struct state_reason *reason,
                               const struct problem_sink *to)
{
        core_key_mismatch_explain(core, node, to->now, reason);
        /* For an unreachable node, use a fixed text. The reason's own text contains a duration, so the
         * problem would change, and be sent to the other nodes again, every second. */
        if (reason->code == CODE_NODE_UNREACHABLE)
                state_reason_set(reason, reason->code, "no heartbeats arrive from it");
        struct problem *p = problem_raise(to, &problem_node_offline, "%s is offline: %.*s", to->node,
                                          state_reason_cause_length(reason), reason->text);
        if (reason->code == CODE_KEY_MISMATCH || reason->code == CODE_CLUSTER_MISMATCH ||
            reason->code == CODE_NODE_ONE_WAY)
                problem_set_remedy(p, "%s", state_reason_advice(reason));
        else if (reason->code != CODE_NODE_LEFT && reason->code != CODE_FENCE_STARTED &&
                 reason->code != CODE_FENCE_FAILED && core_inspection_node_answers_ping(core, node))
                problem_set_remedy(
                        p,
                        "%s answers a ping: start havend there, or open UDP port %u in the firewall of both nodes",
                        to->node, core->config->port);
        else if (reason->code == CODE_NODE_LEFT)
                problem_set_remedy(p, "start havend on %s", to->node);
        else if (reason->code == CODE_FENCE_STARTED)
                problem_set_remedy(
                        p,
                        "wait until fencing has finished; then find out why %s failed, and bring it back online",
                        to->node);
        else if (reason->code == CODE_NODE_OFF)
                problem_set_remedy(
                        p,
                        "find out why %s failed; after the repair, make sure that it is powered on and that havend is running there",
                        to->node);
        else if (reason->code == CODE_FENCE_FAILED)
                problem_set_remedy(
                        p,
                        "repair the fence device ('haven events' shows why fencing failed), or power %s off yourself and then run 'haven confirm-off %s'",
                        to->node, to->node);
}

static void raise_node_detached(bool online, const struct problem_sink *to)
{
        struct problem *p = problem_raise(
                to, &problem_node_detached,
                online ? "%s is still detached although havend is running there: its groups are not recovered and do not fail over"
                       : "%s is detached: the state of its groups is unknown, and they are not monitored and do not fail over",
                to->node);

        if (online)
                problem_set_remedy(
                        p,
                        "restore the quorum, and the connection between %s and the cluster leader; use the same configuration file on all nodes",
                        to->node);
        else
                problem_set_remedy(
                        p,
                        "start havend on %s; if that node has failed, run 'haven fence %s', or power it off and run 'haven confirm-off %s'",
                        to->node, to->node, to->node);
}

/* Raises the problem that an online node has no vote. The reason's advice is left out, because the
 * problem has its own remedy. */
static void raise_cannot_vote(const struct state_reason *reason, bool config_equal,
                              const struct problem_sink *to)
{
        struct problem *p = problem_raise(to, &problem_node_cannot_vote, "%s: %.*s", to->node,
                                          state_reason_cause_length(reason), reason->text);

        if (reason->code == CODE_STATE_INVALID)
                problem_set_remedy(
                        p,
                        "haven repairs the state file as soon as the other nodes have a quorum. In a new cluster, run 'haven init' and restart havend");
        else if (reason->code == CODE_STATE_OUTDATED)
                problem_set_remedy(
                        p, "bring the other nodes and the arbiter online, and switch off any clone of %s",
                        to->node);
        else if (reason->code == CODE_MEMBERS_DIFFER && config_equal)
                problem_set_remedy(
                        p,
                        "on each node on which 'haven init' was run by mistake, stop havend, delete the state directory, and start havend");
        else if (reason->code == CODE_VOTER_REMOVED)
                problem_set_remedy(
                        p,
                        "stop havend on %s, or add that node to the configuration of all nodes and run 'haven reload'",
                        to->node);
        else if (reason->code == CODE_VOTE_PENDING)
                problem_set_remedy(
                        p,
                        "add %s to the configuration of every voting node, and run 'haven reload' on each of them",
                        to->node);
}

/* Replaces the remedy of a quorum problem if a vote is missing because some node cannot write its state file.
 * That node is online, so the default advice to start offline nodes would be misleading. */
static void set_quorum_remedy(struct problem *p, const struct quorum_status *s)
{
        if (s->unwritable_node)
                problem_set_remedy(
                        p,
                        "make the state directory of %s writable again, and bring any offline node or arbiter back online",
                        s->unwritable_node);
}

/* Raises the node's problems, and returns whether the node is online. */
static bool raise_problems_of_node(const struct core *core, int node, const struct problem_sink *to)
{
        struct problem_sink about = SINK_FOR(to, "node", core->config->node[node].name);
        struct state_reason reason;

        bool online = cluster_node_status(core->cluster, (uint8_t)node, to->now, &reason) != NODE_OFFLINE;
        if (cluster_document(core->cluster)->member[node].detached)
                raise_node_detached(online, &about);
        if (!online) {
                if (reason.code != CODE_NODE_DETACHED)
                        raise_node_offline(core, node, &reason, &about);
                return false;
        }
        if (old_peers_is_too_old(core->cluster, (uint8_t)node))
                problem_raise(&about, &problem_release_too_old,
                              "%s runs a release of haven that is too old for this cluster", about.node);
        if (reason.code == CODE_STATE_UNWRITABLE)
                problem_raise(&about, &problem_state_unwritable, "%s %s", about.node, reason.text);
        if (reason.code == CODE_STATE_INVALID || reason.code == CODE_STATE_OUTDATED ||
            reason.code == CODE_MEMBERS_DIFFER || reason.code == CODE_VOTER_REMOVED ||
            reason.code == CODE_VOTE_PENDING)
                raise_cannot_vote(&reason, !cluster_config_differs(core->cluster, (uint8_t)node), &about);
        return true;
}

static void raise_node_check_problems(const struct core *core, const struct problem_sink *to)
{
        const struct config_node *n = &core->config->node[core->self];
        char text[REASON_TEXT_SIZE];
        struct check_result result;

        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                if (!checker_get_result(core->checker, n->check[i].id, &result, text))
                        continue;
                struct problem_sink about = SINK_FOR(to, "check", n->check[i].name);
                if (result.state == CHECK_STATE_UP && result.condition == CONDITION_SLOW)
                        problem_raise(&about, &problem_check_slow, "check %s of %s is slow: %s",
                                      n->check[i].name, n->name, text);
                if (result.state != CHECK_STATE_DOWN)
                        continue;
                struct problem *p =
                        problem_raise(&about, &problem_node_check_down, "check %s of %s is down: %s",
                                      n->check[i].name, n->name, text);
                if (n->check[i].penalty > 0 || result.condition == CONDITION_MAINTENANCE) {
                        p->severity = SEVERITY_WARNING;
                        p->disqualifies = false;
                }
        }
}

/* Raises a problem if the quorum is lost, if one more lost vote would end it, or if this node has no lease.
 * `to` must name the cluster and no node. `online` is the number of online nodes, including this one. */
static void raise_quorum_problems(const struct core *core, int online, const struct problem_sink *to)
{
        const char *self = core->config->node[core->self].name;
        struct quorum_status s = cluster_quorum_status(core->cluster, to->now);
        enum reason_code code = quorum_status_code(&s);
        struct problem_sink own = *to;
        char text[PROBLEM_TEXT_SIZE];

        own.node = self;
        if (core->lease_lost_at[2].us && span_between(core->lease_lost_at[2], to->now).us < span_s(30).us &&
            span_between(core->lease_lost_at[0], to->now).us < span_s(10).us)
                problem_raise(&own, &problem_lease_unstable,
                              "%s keeps losing its lease, and interrupts its groups each time", self);
        quorum_status_text(&s, text, sizeof(text));
        if (cluster_has_lease(core->cluster, to->now)) {
                /* Warn that the quorum cannot survive another failure only if several nodes are online. With
                 * a single node left, that is obvious. */
                if (code != CODE_QUORUM_REDUNDANT && online > 1)
                        set_quorum_remedy(problem_raise(to, &problem_quorum_at_risk, "%s", text), &s);
        } else if (code == CODE_NO_QUORUM || code == CODE_QUORUM_READ_ONLY) {
                struct problem *p = problem_raise(to, &problem_no_quorum, "%s", text);
                if (cluster_lost_quorum_remedy(core->cluster, text, sizeof(text)))
                        problem_set_remedy(p, "%s", text);
                set_quorum_remedy(p, &s);
        } else if (cluster_leader(core->cluster) == NODE_NONE) {
                problem_raise(to, &problem_no_quorum, "no quorum: no cluster leader has been elected%s%s",
                              core->arbiter_text[0] ? "; arbiter: " : "", core->arbiter_text);
        } else {
                struct problem *p = problem_raise(
                        &own, &problem_no_quorum,
                        "%s cannot run groups, because the cluster leader has not renewed that node's lease",
                        self);
                p->severity = SEVERITY_REDUNDANCY_LOST;
                problem_set_remedy(
                        p,
                        "check the network between %s and the cluster leader ('haven status --links'), and the load of both nodes",
                        self);
        }
}

void core_raise_node_problems(const struct core *core, const struct problem_sink *to)
{
        struct problem_sink cluster = SINK_FOR(to, "cluster", core->config->cluster);
        int online = 0;

        cluster.node = "";
        for (int i = 0; i < (int)core->config->node_count; i++) {
                if (!core->config->node[i].name[0] || !raise_problems_of_node(core, i, to))
                        continue;
                online++;
                if (cluster_config_differs(core->cluster, (uint8_t)i))
                        problem_raise(&cluster, &problem_config_differs,
                                      "%s and %s use different configurations", to->node,
                                      core->config->node[i].name);
        }
        raise_node_check_problems(core, to);
        raise_quorum_problems(core, online, &cluster);
        core_maintenance_raise_problems(core, to);
        if (cluster_document(core->cluster)->maintenance)
                problem_raise(&cluster, &problem_maintenance,
                              "maintenance mode is on: no group fails over or switches over");
}
