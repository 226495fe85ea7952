/* Read-only queries of the state machine (cluster.h), including the states and explanations that `haven
 * status` shows. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"
#include "cluster/groups/remedy.h"

#include "base/duration.h"
#include "base/text.h"
#include "cluster/append.h"
#include "cluster/freeze/freeze.h"
#include "cluster/placement/retry.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const char *const node_state_names[] = {"online", "standby", "offline", "leaving"};
static const char *const link_state_names[] = {"up", "late", "one-way-in", "one-way-out", "down"};
static const char *const group_state_names[] = {"started", "starting", "stopping", "stopped",
                                                "failed",  "blocked",  "unknown"};
static const char *const command_error_texts[] = {
        [COMMAND_OK] = "done",
        [COMMAND_ERR_NO_LEADER] =
                "no leader responded within 5 s; check the quorum with 'haven status', then try again",
        [COMMAND_ERR_UNKNOWN_TARGET] =
                "the cluster leader does not know the specified group or node; use the same configuration file on all nodes and run 'haven reload'",
        [COMMAND_ERR_NOT_POSSIBLE] = "the node cannot run the group now; see 'haven explain GROUP'",
        [COMMAND_ERR_BUSY] = "too many commands are in progress; try again",
        [COMMAND_ERR_NODE_ALIVE] =
                "the node is still sending heartbeats, so it is not off; power it off first, then run 'haven confirm-off' again",
        [COMMAND_ERR_NO_FENCE_DEVICE] =
                "no fence device is configured for that node; add the node to a 'fence' section of haven.conf",
        [COMMAND_ERR_SELF_FENCE] =
                "the node is the cluster leader and cannot fence itself; run the command on another node",
        [COMMAND_ERR_NO_LOSS_TO_ACCEPT] =
                "--accept-loss is not needed, because the group runs on an up-to-date copy of its data; move the group without --accept-loss",
        [COMMAND_ERR_OLD_RELEASE] =
                "the cluster leader runs the previous release, which accepts this command only while all nodes are online; start the other nodes, or upgrade the leader",
        [COMMAND_ERR_NO_DATA] =
                "the node has no data for the group, or has not examined its data yet; see 'haven explain GROUP'",
        [COMMAND_ERR_LOCK_NOT_HELD] = "no program holds that lock",
        [COMMAND_ERR_OUTAGE] =
                "the command would stop a group that no other node can run now; see 'haven status', or add --force",
};

const char *cluster_node_state_name(enum node_state s)
{
        return node_state_names[s];
}

const char *cluster_link_state_name(enum link_state s)
{
        return link_state_names[s];
}

const char *cluster_group_state_name(enum group_state s)
{
        return group_state_names[s];
}

const char *cluster_command_error_text(enum command_error e)
{
        if ((size_t)e >= ARRAY_SIZE(command_error_texts))
                return "the cluster leader refused the command for a reason that this release does not know; "
                       "run the command on the leader";
        return command_error_texts[e];
}

#define ADVICE_SEPARATOR "; "

void state_reason_set(struct state_reason *reason, enum reason_code code, const char *format, ...)
{
        va_list args;

        reason->code = code;
        reason->advice_offset = 0;
        va_start(args, format);
        vsnprintf(reason->text, sizeof(reason->text), format, args);
        va_end(args);
}

void state_reason_add_advice(struct state_reason *reason, const char *format, ...)
{
        va_list args;

        append_formatted(reason->text, sizeof(reason->text), ADVICE_SEPARATOR);
        reason->advice_offset = strlen(reason->text);
        va_start(args, format);
        vsnprintf(reason->text + reason->advice_offset, sizeof(reason->text) - reason->advice_offset, format,
                  args);
        va_end(args);
}

int state_reason_cause_length(const struct state_reason *reason)
{
        return (int)(reason->advice_offset ? reason->advice_offset - strlen(ADVICE_SEPARATOR)
                                           : strlen(reason->text));
}

const char *state_reason_advice(const struct state_reason *reason)
{
        return reason->advice_offset ? reason->text + reason->advice_offset : "";
}

static bool is_online(const struct cluster *c, uint8_t node, instant now)
{
        const struct peer *p = &c->peer[node];

        return is_self(c, node) ||
               (p->heard.us && !p->status.left && span_between(p->heard, now).us < c->timing.dead.us);
}

/* Returns whether this node has waited for `start-wait` without receiving a message from any peer. A node
 * that was removed from the other nodes' configuration gets no messages, and so cannot be told of its
 * removal. */
static bool is_isolated_since_start(const struct cluster *c, instant now)
{
        return c->shared.heard == 0 && voters_configured(c) != 1ULL << c->settings->self &&
               instant_reached(now, instant_add(c->started, c->settings->start_wait));
}

static void explain_offline(const struct cluster *c, uint8_t node, instant now, struct state_reason *r)
{
        const struct peer *p = &c->peer[node];
        char silent[DURATION_TEXT_SIZE];

        if (c->state.document.member[node].fencing) {
                state_reason_set(r, CODE_FENCE_STARTED, "being fenced");
        } else if (fencing_is_node_off(c, node)) {
                state_reason_set(r, CODE_NODE_OFF, "fenced, or confirmed to be off");
        } else if (detach_is_node_silent(c, node, now)) {
                state_reason_set(r, CODE_NODE_DETACHED,
                                 "detached, so its groups are not monitored and do not fail over");
                state_reason_add_advice(r, "start havend there");
        } else if (p->status.left) {
                state_reason_set(r, CODE_NODE_LEFT, "havend was stopped there");
        } else if (p->last_received.us && span_between(p->last_received, now).us < c->timing.dead.us) {
                state_reason_set(r, CODE_NODE_ONE_WAY,
                                 "its heartbeats arrive, but it does not receive this node's heartbeats");
                state_reason_add_advice(r, "check the firewalls");
        } else if (p->fencing.failures) {
                state_reason_set(r, CODE_FENCE_FAILED, "unreachable, and fencing it failed");
                state_reason_add_advice(r, "'haven events' shows the cause");
        } else if (p->heard.us) {
                state_reason_set(r, CODE_NODE_UNREACHABLE, "no heartbeat for %s",
                                 duration_format(span_between(p->heard, now), silent));
                state_reason_add_advice(r, "check its power, its network and havend");
        } else {
                state_reason_set(r, CODE_NODE_NEVER_SEEN, "no heartbeat received yet");
                state_reason_add_advice(r, "check that havend runs there and is reachable");
        }
}

static void explain_online(const struct cluster *c, uint8_t node, instant now, struct state_reason *r)
{
        const struct peer *p = &c->peer[node];
        bool self = is_self(c, node);

        if (self ? c->state.history.reverted : p->status.reverted) {
                state_reason_set(
                        r, CODE_STATE_OUTDATED,
                        "the node cannot vote, because it was reverted to a snapshot, restored or cloned");
                state_reason_add_advice(
                        r, "it rejoins automatically when the other nodes and the arbiter are online");
        } else if (self ? !c->valid : p->status.invalid_voter) {
                state_reason_set(r, CODE_STATE_INVALID,
                                 "the node cannot vote, because its state file is missing or invalid");
                state_reason_add_advice(
                        r,
                        "in an existing cluster, haven repairs this automatically; in a new cluster, run 'haven init' and restart havend");
        } else if (!self && p->status.members != cluster_membership_digest(c) &&
                   p->status.config == c->settings->config) {
                state_reason_set(
                        r, CODE_MEMBERS_DIFFER,
                        "ignored, because 'haven init' has created a new cluster state on that node or on this one");
                state_reason_add_advice(r, "see 'haven health'");
        } else if (!self && p->status.members != cluster_membership_digest(c)) {
                state_reason_set(
                        r, CODE_MEMBERS_DIFFER,
                        "ignored, because its configuration has a different node list or a different arbiter");
                state_reason_add_advice(r, "use the same configuration file on all nodes");
        } else if (self && !is_voter(c, node) && is_isolated_since_start(c, now)) {
                state_reason_set(r, CODE_VOTER_REMOVED, "removed from the cluster");
                state_reason_add_advice(
                        r,
                        "stop havend here, or add this node to the configuration of all nodes and run 'haven reload'");
        } else if (self && is_isolated_since_start(c, now)) {
                state_reason_set(r, CODE_NODE_ISOLATED,
                                 "no contact with any other node since havend started");
                state_reason_add_advice(
                        r,
                        "check the network and the cluster key, and that the other nodes are running and list this node in their configuration");
        } else if (!is_voter(c, node)) {
                state_reason_set(r, CODE_VOTE_PENDING, "has no vote yet");
                state_reason_add_advice(
                        r,
                        "the node becomes a voting member after it has been added to the configuration of every voting node");
        } else if (persistence_has_write_error(c, node)) {
                uint8_t error = self ? c->persistence.error : p->status.disk_error;
                state_reason_set(r, CODE_STATE_UNWRITABLE, "cannot write its state: %s",
                                 cluster_disk_error_text(error));
                state_reason_add_advice(r, "it cannot vote until %s", cluster_disk_error_remedy(error));
        }
}

enum node_state cluster_node_status(const struct cluster *c, uint8_t node, instant now,
                                    struct state_reason *ret_reason)
{
        const struct member *m = &c->state.document.member[node];
        char left[DURATION_TEXT_SIZE];

        *ret_reason = (struct state_reason){CODE_NONE};
        if (!is_online(c, node, now)) {
                explain_offline(c, node, now, ret_reason);
                return NODE_OFFLINE;
        }
        explain_online(c, node, now, ret_reason);
        if (is_self(c, node) ? c->leaving : c->peer[node].status.leaving)
                return NODE_LEAVING;
        if (!m->standby)
                return NODE_ONLINE;
        if (m->standby_left.us)
                state_reason_set(ret_reason, CODE_STANDBY_TIMED, "for %s",
                                 duration_format(m->standby_left, left));
        return NODE_STANDBY;
}

enum node_state cluster_node_state(const struct cluster *c, uint8_t node, instant now, char *text,
                                   size_t size)
{
        struct state_reason reason;
        enum node_state state = cluster_node_status(c, node, now, &reason);

        text_copy(text, size, reason.text);
        return state;
}

enum link_state cluster_link_state(const struct cluster *c, uint8_t node, uint8_t link, instant now,
                                   span *ret_silent)
{
        const struct peer_link *l = &c->peer[node].link[link];
        bool we_hear = l->heard.us && span_between(l->heard, now).us < c->timing.dead.us;
        bool they_hear = l->peer_receives && is_online(c, node, now);

        *ret_silent = l->heard.us ? span_between(l->heard, now) : span_us(-1);
        if (we_hear && they_hear)
                return l->late ? LINK_LATE : LINK_UP;
        if (we_hear)
                return LINK_ONE_WAY_IN;
        return they_hear ? LINK_ONE_WAY_OUT : LINK_DOWN;
}

/* Returns the name of a dependency of the group that is stopped because of an operator's command, or "". */
static const char *stopped_dependency_name(const struct cluster *c, uint8_t g)
{
        uint64_t stopped = placement_stopped_groups(c->settings, &c->state.document) &
                           (c->settings->group[g].after | c->settings->group[g].stop_with);

        return stopped ? c->settings->group[__builtin_ctzll(stopped)].name : "";
}

/* Explains that an operator has stopped the group, and how to start it. Returns false if that is not the
 * case. */
static bool explain_stopped(const struct cluster *c, uint8_t g, const struct assignment *a,
                            struct state_reason *r)
{
        if (a->admin == GROUP_DISABLED && epoch_is_none(a->epoch) &&
            c->settings->group[g].policy.initial_state == INITIAL_STOPPED)
                state_reason_set(r, CODE_STOPPED_BY_OPERATOR,
                                 "starts out stopped (setting 'initial-state'); 'haven start %s' starts it",
                                 c->settings->group[g].name);
        else if (a->admin == GROUP_DISABLED)
                state_reason_set(r, CODE_STOPPED_BY_OPERATOR,
                                 "stopped by an operator; 'haven start %s' starts it",
                                 c->settings->group[g].name);
        else if (stopped_dependency_name(c, g)[0])
                state_reason_set(
                        r, CODE_DEPENDENCY_STOPPED,
                        "stopped because it depends on %s, which an operator has stopped; 'haven start %s' starts both",
                        stopped_dependency_name(c, g), stopped_dependency_name(c, g));
        else
                return false;
        return true;
}

/* Explains which nodes are not ready for the group and what they lack, with details for this node. Returns
 * false if no node is in that state. */
static bool explain_not_ready(const struct cluster *c, uint8_t g, struct state_reason *r)
{
        const struct cluster_group *group = &c->settings->group[g];
        bool storage =
                !c->ownership[g].files_missing && c->ownership[g].not_ready && fencing_awaits_unfencing(c, g);
        const char *before =
                c->ownership[g].files_missing
                        ? (group->promotable ? "waiting for current data on " : "waiting for files on ")
                : storage ? "waiting for access to the storage on "
                : c->settings->unfencing && group->exclusive_data
                        ? "waiting for the network, or for access to the storage, on "
                        : "waiting for a network carrier, an interface or the node's own address on ";
        uint64_t unable = 0;

        for (uint8_t i = 0; i < group->node_count; i++)
                if (eligibility_lacks_prerequisite(eligibility_of_node(c, g, group->node[i])))
                        unable |= 1ULL << group->node[i];
        if (!unable)
                return false;
        r->code = c->ownership[g].files_missing ? CODE_WAITING_FOR_FILES
                  : storage                     ? CODE_WAITING_FOR_STORAGE
                                                : CODE_WAITING_FOR_NETWORK;
        for (uint64_t left = unable; left; left &= left - 1) {
                append_formatted(r->text, sizeof(r->text), "%s%s", before,
                                 cluster_node_name(c, (uint8_t)__builtin_ctzll(left)));
                before = ", ";
        }
        size_t n = strlen(r->text);
        if (unable & 1ULL << c->settings->self && c->ownership[g].degraded_reason[0])
                append_formatted(r->text, sizeof(r->text), "; on this node: %s",
                                 c->ownership[g].degraded_reason);
        if (strlen(r->text) == sizeof(r->text) - 1) /* A command in the reason might be cut off. */
                text_format(r->text + n, sizeof(r->text) - n, "; 'haven explain %s' shows the remedy",
                            group->name);
        return true;
}

/* Returns true if the last attempt to start the group found one of its addresses in use. */
static bool explain_address_conflict(const struct cluster *c, uint8_t g, struct state_reason *r)
{
        if (!c->ownership[g].address_conflict)
                return false;
        state_reason_set(
                r, CODE_ADDRESS_CONFLICT,
                "duplicate IP address: another host uses the group's address; unless that host is an offline node, remove the address there ('haven events --all %s' identifies the host); haven keeps retrying",
                c->settings->group[g].name);
        return true;
}

/* Explains that the group's online nodes are all in standby. Returns false if that is not the case. */
static bool explain_standby(const struct cluster *c, uint8_t g, struct state_reason *r)
{
        const struct cluster_group *group = &c->settings->group[g];
        const char *node = nullptr;

        for (uint8_t i = 0; i < group->node_count; i++) {
                enum eligibility e = eligibility_of_node(c, g, group->node[i]);
                if (e != ELIGIBILITY_STANDBY && e != ELIGIBILITY_OFFLINE)
                        return false;
                if (e == ELIGIBILITY_STANDBY && !node)
                        node = cluster_node_name(c, group->node[i]);
        }
        if (!node)
                return false;
        state_reason_set(r, CODE_NO_ELIGIBLE_NODE,
                         "no node can run it now; 'haven online %s' ends the standby of %s", node, node);
        state_reason_add_advice(r, "see 'haven explain %s'", group->name);
        return true;
}

static enum group_state unowned_group_state(const struct cluster *c, uint8_t g, const struct assignment *a,
                                            struct state_reason *r)
{
        const char *name = c->settings->group[g].name;
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];

        if (explain_stopped(c, g, a, r))
                return a->from == NODE_NONE ? GROUP_STOPPED : GROUP_STOPPING;
        uint8_t runner = a->run_mode == GROUP_SINGLE_OWNER ? NODE_NONE : everywhere_find_running_node(c, g);
        if (runner != NODE_NONE) {
                if (c->settings->vacant & 1ULL << runner)
                        state_reason_set(
                                r, CODE_LEAVING_EVERYWHERE,
                                "the group used to run on all nodes and might still be running on a node that was removed from the cluster; if that node is permanently off, run 'haven confirm-off NODE'");
                else
                        state_reason_set(
                                r, CODE_LEAVING_EVERYWHERE,
                                "the group used to run on all nodes, and %s has not confirmed that it stopped the group; start havend on that node, or, if it is lost, run 'haven apply --remove-node %s' and 'haven confirm-off %s'",
                                cluster_node_name(c, runner), cluster_node_name(c, runner),
                                cluster_node_name(c, runner));
                return GROUP_BLOCKED;
        }
        placement_build_query(c, &q);
        placement_compute(&q, p);
        if (p[g].to == NODE_NONE && replication_explain_if_blocked(c, g, a, r))
                return GROUP_BLOCKED;
        if (p[g].to != NODE_NONE && p[g].reason != PLACEMENT_RETRY) {
                if (!explain_address_conflict(c, g, r))
                        state_reason_set(r, CODE_WAITING_FOR_CAPACITY,
                                         "will start on %s as soon as that node has capacity",
                                         cluster_node_name(c, p[g].to));
                return GROUP_STOPPED;
        }
        if (p[g].reason == PLACEMENT_NO_NODE_READY && explain_not_ready(c, g, r))
                return GROUP_STOPPED;
        if (p[g].reason == PLACEMENT_NO_CAPACITY) {
                state_reason_set(r, CODE_NO_CAPACITY, "no eligible node has capacity for it");
                state_reason_add_advice(r, "see 'haven explain %s'", name);
                return GROUP_STOPPED;
        }
        if (a->failed && c->settings->group[g].policy.on_failure == ON_FAILURE_STOP) {
                state_reason_set(r, CODE_MARKED_FAILED,
                                 "failed on %s and stays stopped (setting 'on-failure = stop')",
                                 cluster_node_name(c, (uint8_t)__builtin_ctzll(a->failed)));
                state_reason_add_advice(r, "fix the cause, then run 'haven clear %s'", name);
                return GROUP_FAILED;
        }
        if (explain_standby(c, g, r))
                return GROUP_STOPPED;
        if (cluster_is_retrying_group(c, g)) {
                state_reason_set(r, CODE_MARKED_FAILED, "failed on every node that could run it");
                state_reason_add_advice(r, "haven keeps trying, and 'haven clear %s' tries at once", name);
                return GROUP_FAILED;
        }
        if (a->failed) {
                state_reason_set(r, CODE_MARKED_FAILED, "failed on every node that could run it");
                state_reason_add_advice(r, "fix the cause, then run 'haven clear %s'", name);
                return GROUP_FAILED;
        }
        if (!explain_address_conflict(c, g, r)) {
                state_reason_set(r, CODE_NO_ELIGIBLE_NODE, "no node can run it now");
                state_reason_add_advice(r, "see 'haven explain %s'", name);
        }
        return GROUP_STOPPED;
}

/* --- Groups that run everywhere --- */

static enum group_state state_from_report(const struct group_report *h)
{
        switch (h->state) {
        case OWNERSHIP_NONE:
        case OWNERSHIP_WARM: return h->start_failed ? GROUP_FAILED : GROUP_STOPPED;
        case OWNERSHIP_STARTING: return GROUP_STARTING;
        case OWNERSHIP_STARTED: return GROUP_STARTED;
        case OWNERSHIP_STOPPING: return GROUP_STOPPING;
        case OWNERSHIP_STOP_FAILED: return GROUP_BLOCKED;
        case OWNERSHIP_FAILED: return GROUP_FAILED;
        }
        return GROUP_STOPPED;
}

enum group_state cluster_group_state_on_node(const struct cluster *c, uint8_t group, uint8_t node,
                                             instant now)
{
        struct group_report h = cluster_group_report(c, node, group);

        if (!is_online(c, node, now))
                return detach_is_group_state_unknown(c, group, node, now) ? GROUP_UNKNOWN : GROUP_STOPPED;
        return retry_has_not_recovered(c, group, node) ? GROUP_FAILED : state_from_report(&h);
}

/* Appends "STATE on NODE, NODE". The state is left out if the group has started on all of its nodes. */
static void append_nodes_in_state(const struct cluster *c, uint8_t g, enum group_state state, instant now,
                                  char *text, size_t size)
{
        const struct cluster_group *group = &c->settings->group[g];
        bool first = true;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                if (!is_online(c, node, now) || c->state.document.member[node].standby ||
                    cluster_group_state_on_node(c, g, node, now) != state ||
                    cluster_is_spare_node_for_group(c, g, node))
                        continue;
                if (first && (text[0] || state != GROUP_STARTED))
                        append_formatted(text, size, "%s%s ", text[0] ? "; " : "",
                                         cluster_group_state_name(state));
                append_formatted(text, size, "%s%s", first ? "on " : ", ", cluster_node_name(c, node));
                first = false;
        }
}

static void explain_unconfirmed_stop(const struct cluster *c, uint8_t g,
                                     const struct unconfirmed_stop *unconfirmed, struct state_reason *r)
{
        char advice[CLUSTER_TEXT_SIZE];

        fencing_unconfirmed_stop_advice(c, g, unconfirmed, advice, sizeof(advice));
        state_reason_set(r, CODE_RELEASE_UNCONFIRMED, "%s has not confirmed that it stopped this group; %s",
                         cluster_node_name(c, unconfirmed->node), advice);
}

/* Explains that a group that is changing to `everywhere` waits for its former owner to stop it. Returns false
 * if the group is not waiting for that. */
static bool explain_former_owner_wait(const struct cluster *c, uint8_t g, const struct assignment *a,
                                      struct state_reason *r)
{
        if (everywhere_may_run_on_all_nodes(a))
                return false;
        if (a->unconfirmed_count == 0)
                state_reason_set(r, CODE_ENTERING_EVERYWHERE,
                                 "will start on all of its nodes after %s has stopped it",
                                 cluster_node_name(c, a->from != NODE_NONE ? a->from : a->owner));
        else
                explain_unconfirmed_stop(c, g, &a->unconfirmed[0], r);
        return true;
}

static void explain_dependency_wait(const struct cluster *c, uint8_t g, struct state_reason *r)
{
        if (!start_order_pending_dependency(c, g))
                return;
        r->code = CODE_WAITING_FOR_DEPENDENCY;
        append_formatted(r->text, sizeof(r->text), "%swaiting for %s to start first", r->text[0] ? "; " : "",
                         start_order_pending_dependency(c, g)->name);
}

/* Returns the worst state that the group has on any node that should run it. */
static enum group_state everywhere_group_state(const struct cluster *c, uint8_t g, const struct assignment *a,
                                               instant now, struct state_reason *r)
{
        static const enum group_state worst[] = {GROUP_BLOCKED,  GROUP_FAILED,  GROUP_STOPPING,
                                                 GROUP_STARTING, GROUP_STOPPED, GROUP_STARTED};
        enum group_state state = GROUP_STOPPED;
        bool found = false;

        if (explain_former_owner_wait(c, g, a, r))
                return GROUP_BLOCKED;
        for (size_t i = 0; i < sizeof(worst) / sizeof(worst[0]); i++) {
                append_nodes_in_state(c, g, worst[i], now, r->text, sizeof(r->text));
                if (!found && r->text[0]) {
                        found = true;
                        state = worst[i];
                }
        }
        if (state == GROUP_STOPPED && !explain_stopped(c, g, a, r))
                explain_dependency_wait(c, g, r);
        if (state == GROUP_BLOCKED)
                r->code = CODE_STOP_FAILED;
        if (state == GROUP_FAILED) {
                r->code = CODE_MARKED_FAILED;
                if (cluster_is_retrying_group(c, g))
                        append_formatted(r->text, sizeof(r->text), "; haven keeps trying");
                else
                        append_formatted(r->text, sizeof(r->text),
                                         "; fix the cause, then run 'haven clear %s'",
                                         c->settings->group[g].name);
        }
        return state;
}

static enum group_state owned_group_state(const struct cluster *c, uint8_t g, const struct assignment *a,
                                          instant now, struct state_reason *r)
{
        struct group_report h = cluster_group_report(c, a->owner, g);

        if (!is_online(c, a->owner, now) && instant_before(now, failover_delay_end(c, g, a->owner))) {
                state_reason_set(
                        r, CODE_FAILOVER_DELAYED,
                        "%s is unreachable; waiting for that node to return (setting 'failover-delay'); run 'haven move %s' to fail over now",
                        cluster_node_name(c, a->owner), c->settings->group[g].name);
                return GROUP_STARTING;
        }
        if (!is_online(c, a->owner, now)) {
                state_reason_set(
                        r, CODE_OWNER_UNREACHABLE,
                        "%s is unreachable; the group fails over as soon as that node's permission to run groups expires (about one failure timeout)",
                        cluster_node_name(c, a->owner));
                return GROUP_STARTING;
        }
        if (h.state == OWNERSHIP_STOP_FAILED ||
            (a->from != NODE_NONE && cluster_group_report(c, a->from, g).state == OWNERSHIP_STOP_FAILED)) {
                state_reason_set(
                        r, CODE_STOP_FAILED,
                        "could not be stopped on %s; stop it there manually ('haven events --all %s' "
                        "shows the cause); haven retries every 10 s",
                        cluster_node_name(c, h.state == OWNERSHIP_STOP_FAILED ? a->owner : a->from),
                        c->settings->group[g].name);
                return GROUP_BLOCKED;
        }
        if (eligibility_lacks_prerequisite(eligibility_of_node(c, g, a->owner)))
                explain_not_ready(c, g, r);
        bool current = epoch_equal(h.epoch, a->epoch);
        if (current && freeze_is_reported(&h) && !r->text[0])
                state_reason_set(r, CODE_GROUP_FROZEN, "frozen on %s, and waiting to resume there",
                                 cluster_node_name(c, a->owner));
        if (current && h.state == OWNERSHIP_STARTED)
                return GROUP_STARTED;
        if (a->from != NODE_NONE && !is_self(c, a->from) && is_online(c, a->from, now) &&
            !c->facts[g][a->from].configured) {
                state_reason_set(r, CODE_GROUP_NOT_CONFIGURED,
                                 "%s has not confirmed that it stopped this group; %s",
                                 cluster_node_name(c, a->from), UNCONFIGURED_GROUP_ADVICE);
                return GROUP_BLOCKED;
        }
        if (failure_policy_blocks_group(c, g, a)) {
                state_reason_set(r, CODE_MARKED_FAILED,
                                 "failed on %s and is left as it is (setting 'on-failure = block')",
                                 cluster_node_name(c, a->owner));
                state_reason_add_advice(r, "fix the cause, then run 'haven clear %s' to restart it",
                                        c->settings->group[g].name);
        }
        if (remedy_holding_node(c, g) != NODE_NONE) {
                state_reason_set(r, CODE_MARKED_FAILED,
                                 "failed on every node that could run it; its storage stays on %s",
                                 cluster_node_name(c, a->owner));
                state_reason_add_advice(
                        r,
                        "fix the cause there; haven also tries the other nodes every 10 minutes, unless you run 'haven maintenance group %s on'",
                        c->settings->group[g].name);
        }
        if (current && h.state == OWNERSHIP_FAILED)
                return GROUP_FAILED;
        if (current && h.state == OWNERSHIP_STOPPING)
                return GROUP_STOPPING;
        if (c->settings->group[g].exclusive_data && a->unconfirmed_count &&
            !c->settings->group[g].policy.accept_split) {
                explain_unconfirmed_stop(c, g, &a->unconfirmed[0], r);
                return GROUP_BLOCKED;
        }
        if (!explain_address_conflict(c, g, r) && h.state < OWNERSHIP_STARTING)
                explain_dependency_wait(c, g, r);
        migration_status(c, g, a, r);
        if (is_self(c, a->owner) && h.state < OWNERSHIP_STARTING && fencing_awaits_unfencing(c, g) &&
            !r->text[0])
                state_reason_set(r, CODE_WAITING_FOR_STORAGE,
                                 "waiting for access to the storage (unfencing)");
        return GROUP_STARTING;
}

static enum group_state explain_repair(const struct cluster *c, uint8_t g, const struct assignment *a,
                                       struct state_reason *r)
{
        const char *node = cluster_node_name(c, a->repair_node), *group = c->settings->group[g].name;

        if (ownership_build_report(c, g).repair)
                state_reason_set(r, CODE_REPAIR_REQUIRED, "%s", c->ownership[g].failure);
        else if (failure_policy_blocks_group(c, g, a))
                state_reason_set(
                        r, CODE_REPAIR_REQUIRED,
                        "a file system needs a manual repair; run 'haven status' on %s for the commands",
                        node);
        else
                state_reason_set(
                        r, CODE_REPAIR_REQUIRED,
                        "waiting for %s, where a file system needs a manual repair; if no repair is running there, 'haven clear %s' lets any node check it again",
                        node, group);
        return GROUP_BLOCKED;
}

uint8_t cluster_serving_node(const struct cluster *c, uint8_t group, instant now)
{
        const struct assignment *a = group_assignment(c, group);

        if (!a || c->settings->group[group].everywhere)
                return NODE_NONE;
        const uint8_t nodes[] = {a->owner, a->from};
        for (size_t i = 0; i < sizeof(nodes); i++)
                if (nodes[i] != NODE_NONE && is_online(c, nodes[i], now) &&
                    (cluster_group_state_on_node(c, group, nodes[i], now) == GROUP_STARTED ||
                     cluster_group_report(c, nodes[i], group).still_serves))
                        return nodes[i];
        return NODE_NONE;
}

/* Returns the name of a group that is leaving the node, and must stop before `g` does, or NULL. */
static const char *find_leaving_dependent(const struct cluster *c, uint8_t g, uint8_t node)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++) {
                const struct assignment *a = group_assignment(c, o);

                if (c->settings->group[o].after & 1ULL << g && a && a->from == node &&
                    cluster_group_report(c, node, o).state >= OWNERSHIP_STARTING)
                        return c->settings->group[o].name;
        }
        return nullptr;
}

/* Explains why the group has not yet left its former node, and whether it serves clients there. */
static void explain_delayed_stop(const struct cluster *c, uint8_t g, const struct assignment *a, instant now,
                                 struct state_reason *r)
{
        uint8_t node = a->from != NODE_NONE ? a->from : a->owner;

        if (node == NODE_NONE || !is_online(c, node, now))
                return;
        const char *name = cluster_node_name(c, node), *dependent = find_leaving_dependent(c, g, node);
        bool serves = cluster_serving_node(c, g, now) == node;
        bool has_target = a->owner != NODE_NONE && a->owner != node;

        if (cluster_group_report(c, node, g).awaits_programs)
                state_reason_set(r, CODE_WAITING_FOR_PROGRAMS,
                                 "%s on %s%s until the programs started by 'haven run' have exited",
                                 serves ? "still running" : "cannot stop", name, serves ? "," : "");
        else if (!serves || !has_target || r->text[0])
                return;
        else if (dependent && cluster_group_report(c, a->owner, g).state != OWNERSHIP_NONE)
                state_reason_set(r, CODE_NONE, "still running on %s, until %s has stopped", name, dependent);
        else if (cluster_group_report(c, a->owner, g).state < OWNERSHIP_STARTING)
                state_reason_set(r, CODE_NONE, "still running on %s, until %s is ready to take over", name,
                                 cluster_node_name(c, a->owner));
}

static enum group_state compute_group_state(const struct cluster *c, uint8_t group, instant now,
                                            struct state_reason *r)
{
        const struct assignment *a = group_assignment(c, group);

        *r = (struct state_reason){CODE_NONE};
        if (!a) {
                state_reason_set(r, CODE_NOT_PLACED,
                                 "no cluster leader has assigned the group to a node yet");
                return GROUP_STOPPED;
        }
        if (c->settings->group[group].everywhere)
                return everywhere_group_state(c, group, a, now, r);
        if (a->repair && a->admin == GROUP_ENABLED)
                return explain_repair(c, group, a, r);
        enum group_state state = a->owner == NODE_NONE ? unowned_group_state(c, group, a, r)
                                                       : owned_group_state(c, group, a, now, r);
        if (state == GROUP_STARTING || state == GROUP_STOPPING)
                explain_delayed_stop(c, group, a, now, r);
        return state;
}

enum group_state cluster_group_state(const struct cluster *c, uint8_t group, instant now, char *text,
                                     size_t size)
{
        struct state_reason reason;
        enum group_state state = compute_group_state(c, group, now, &reason);

        text_copy(text, size, reason.text);
        return state;
}

static bool lacks_quorum(const struct cluster *c, instant now)
{
        if (cluster_has_lease(c, now))
                return false;
        struct quorum_status s = cluster_quorum_status(c, now);
        return quorum_status_code(&s) == CODE_NO_QUORUM;
}

enum group_state cluster_group_status(const struct cluster *c, uint8_t group, instant now,
                                      struct state_reason *ret_reason)
{
        const struct assignment *a = group_assignment(c, group);
        enum group_state state = maintenance_adjust_status(
                c, group, compute_group_state(c, group, now, ret_reason), ret_reason);

        state = detach_adjust_status(c, group, now, state, ret_reason);
        bool pending = state == GROUP_STARTING || ret_reason->code == CODE_WAITING_FOR_CAPACITY;

        if (!pending || c->settings->group[group].everywhere || !lacks_quorum(c, now))
                return state;
        if (ret_reason->code == CODE_OWNER_UNREACHABLE || ret_reason->code == CODE_FAILOVER_DELAYED) {
                /* The owner may still run the group on the other side of a partition. */
                state_reason_set(
                        ret_reason, CODE_NO_QUORUM,
                        "its active node %s is unreachable, and no failover is possible without a quorum",
                        cluster_node_name(c, a->owner));
                return GROUP_BLOCKED;
        }
        if (a->owner != NODE_NONE && cluster_group_report(c, a->owner, group).freeze == FREEZE_DONE) {
                state_reason_set(
                        ret_reason, CODE_NO_QUORUM,
                        "no quorum; the group is frozen on %s, and resumes when the quorum is restored unless another node has taken over",
                        cluster_node_name(c, a->owner));
                return GROUP_STOPPED;
        }
        /* An owner that this node can reach may have a quorum with nodes that this node cannot reach. */
        if (a->owner != NODE_NONE && cluster_group_report(c, a->owner, group).state >= OWNERSHIP_STARTING)
                return state;
        state_reason_set(ret_reason, CODE_NO_QUORUM,
                         "no quorum; the group starts when the quorum is restored");
        return GROUP_STOPPED;
}

const char *cluster_last_group_failure(const struct cluster *c, uint8_t group)
{
        return c->ownership[group].failure;
}

struct timing cluster_timing(const struct cluster *c)
{
        return c->timing;
}

const struct document *cluster_document(const struct cluster *c)
{
        return &c->state.document;
}

struct version cluster_committed_version(const struct cluster *c)
{
        return c->committed.version;
}

uint8_t cluster_leader(const struct cluster *c)
{
        return c->leader;
}

uint32_t cluster_term(const struct cluster *c)
{
        return c->state.term;
}

bool cluster_has_lease(const struct cluster *c, instant now)
{
        return instant_before(now, c->shared.lease_end);
}

struct incarnation cluster_incarnation(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->self : c->peer[node].incarnation;
}

struct peer_liveness cluster_get_peer_liveness(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];

        return (struct peer_liveness){
                .ever_heard = c->shared.heard & 1ULL << node,
                .heard = p->last_received,
                .silent_from = p->silent_from,
                .cannot_vote = p->status.left || persistence_peer_forfeits_vote(c, node) ||
                               (p->status.invalid_voter && peer_heard_within(c, node, c->timing.dead)),
        };
}

enum fence_state cluster_fence_state(const struct cluster *c, uint8_t node)
{
        if (c->state.document.member[node].fencing)
                return FENCE_RUNNING;
        return fencing_is_node_off(c, node) ? FENCE_OFF : FENCE_NONE;
}

span cluster_watchdog_timeout(const struct cluster *c, uint8_t node)
{
        return c->state.document.member[node].watchdog;
}

bool cluster_config_differs(const struct cluster *c, uint8_t node)
{
        return !is_self(c, node) && c->peer[node].heard.us &&
               c->peer[node].status.config != c->settings->config;
}
