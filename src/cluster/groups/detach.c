/* The part of the cluster state machine that detaches a node and lets it rejoin (rule 39). */
#include "cluster/groups/detach.h"

#include "base/text.h"
#include "cluster/append.h"
#include "cluster/cluster_internal.h"

#define REQUEST_TIMEOUT span_s(5)

const struct detach_progress *cluster_detach_progress(const struct cluster *c)
{
        return &c->detach;
}

static bool is_marked_detached(const struct cluster *c, uint8_t node)
{
        return c->state.document.member[node].detached;
}

static void set_state(struct cluster *c, enum detach_state state)
{
        c->detach.state = state;
        c->shared.detached = state == DETACH_EXITING || state == DETACH_RETURNING;
        c->changed = true;
}

/* --- The leader --- */

/* Returns whether the node has withdrawn its request to be detached. A peer's report counts only if it names
 * the current committed version of the replicated state. After an older report, the peer might have made
 * another request. */
static bool has_withdrawn_request(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];

        if (is_self(c, node))
                return c->detach.state == DETACH_NONE;
        return !p->status.detached && !instant_before(p->heard, p->first_heard) &&
               p->status.members == cluster_membership_digest(c) &&
               version_equal(p->status.committed, c->committed.version);
}

static bool has_requested_detach(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->detach.state != DETACH_NONE
                                : peer_is_online(c, node) && c->peer[node].status.detached;
}

/* Returns whether the node owns a group that is not in this node's configuration. The replicated state keeps
 * the last owner of a removed group, so an assignment to an earlier boot of the node does not count. */
static bool owns_unconfigured_group(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        for (uint8_t i = 0; i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                if (a->owner == node && a->owner_boot >= d->member[node].boot && a->lock[0] == '\0' &&
                    cluster_group_index(c, a->group) < 0)
                        return true;
        }
        return false;
}

/* Returns whether the node has reported on every group that it owns. The node stays detached until then.
 * Otherwise, after a reload has added a group back, the leader would move that group away from the node. */
static bool has_reported_its_groups(const struct cluster *c, uint8_t node)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (a && a->owner == node && !is_lock(c, g) && !c->facts[g][node].configured)
                        return false;
        }
        return true;
}

/* Returns whether the leader may clear the node's `detached` flag. The flag stays set while the node may run
 * a group that is missing from the configuration, so that detach_blocking_node() keeps other groups from
 * starting with the same resources. */
static bool may_clear_detached_flag(const struct cluster *c, uint8_t node)
{
        if (!has_withdrawn_request(c, node))
                return false;
        if (is_self(c, node) || c->peer[node].status.left)
                return true;
        return cluster_config_differs(c, node) ? !owns_unconfigured_group(c, node)
                                               : has_reported_its_groups(c, node);
}

void detach_update_as_leader(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (is_marked_detached(c, i) &&
                    (fencing_is_node_off(c, i) || may_clear_detached_flag(c, i))) {
                        document_edit(c)->member[i].detached = false;
                        cluster_log(c, EVENT_MEMBER, CODE_NODE_ATTACHED, cluster_node_name(c, i),
                                    "no longer detached; haven manages the node's groups again");
                } else if (!is_marked_detached(c, i) && has_requested_detach(c, i) &&
                           !fencing_is_node_off(c, i)) {
                        document_edit(c)->member[i].detached = true;
                }
        }
}

/* A group is blocked even if it already has an entry in the replicated state, because it may still be a
 * renamed group that runs on the detached node. Fencing adds entries, and a name that was used in the past
 * keeps its entry. */
uint8_t detach_blocking_node(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (is_lock(c, g) ||
            (a && (a->owner != NODE_NONE || a->from != NODE_NONE || c->settings->group[g].everywhere)))
                return NODE_NONE;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_marked_detached(c, i) && owns_unconfigured_group(c, i))
                        return i;
        return NODE_NONE;
}

/* --- this node --- */

/* Records why the node cannot detach now, and returns true. */
static bool refuse_detach(struct cluster *c, enum command_error error, const char *before, const char *name,
                          const char *after)
{
        c->detach.error = error;
        text_format(c->detach.refusal, sizeof(c->detach.refusal), "%s%s%s", before, name, after);
        return true;
}

/* Returns true, and records the reason, if the state of any node prevents the detach. All voters must be
 * online and save this node's `detached` flag, because a weak arbiter lets a node act on its own copy of the
 * replicated state. */
static bool is_blocked_by_nodes(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const char *name = cluster_node_name(c, i);
                bool self = is_self(c, i);
                if (!self && !is_voter(c, i))
                        continue;
                if (!self && is_marked_detached(c, i))
                        return refuse_detach(
                                c, COMMAND_ERR_BUSY, "", name,
                                " is detached, and only one node can be; start havend there first");
                if (self ? c->leaving : !peer_is_online(c, i) || c->peer[i].status.leaving)
                        return refuse_detach(c, COMMAND_ERR_NOT_POSSIBLE, "", name,
                                             " is offline or stopping; all nodes must be online");
                if (!is_voter(c, i) || (self ? !c->valid : !peer_is_valid_voter(c, i)) ||
                    persistence_has_write_error(c, i) || fencing_is_node_off(c, i))
                        return refuse_detach(c, COMMAND_ERR_NOT_POSSIBLE, "", name,
                                             " cannot vote; 'haven status' shows the cause");
        }
        return false;
}

static bool is_blocked_by_quorum(struct cluster *c)
{
        struct quorum_status s = cluster_quorum_status(c, c->now);

        /* With the fence arbiter, detaching is unsafe. If haven-core restarted on the other node, it would
         * not know that this node has detached, and would power this node off to regain its quorum. */
        if (c->settings->arbiter_stateless)
                return refuse_detach(
                        c, COMMAND_ERR_NOT_POSSIBLE, "", "",
                        "with 'arbiter fence', the other node would power this node off if haven-core restarted there; to upgrade or restart havend, use 'haven restart'");
        if (!cluster_has_lease(c, c->now) || c->state.document.old_voters)
                return refuse_detach(
                        c, COMMAND_ERR_NO_LEADER, "", "",
                        "the cluster has no quorum, or its list of nodes is changing; see 'haven status'");
        if (s.votes <= s.needed && voters_all(c) != 1ULL << c->settings->self)
                return refuse_detach(
                        c, COMMAND_ERR_NOT_POSSIBLE, "", "",
                        "the other nodes would lose the quorum without this node; bring the arbiter back online first");
        return false;
}

/* Returns whether the group is started here under its current assignment, or does not involve this node. */
static bool is_group_stable(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        const struct group_ownership *ownership = &c->ownership[g];

        if (!a)
                return ownership->state == OWNERSHIP_NONE;
        if (c->settings->group[g].everywhere)
                return ownership->state == OWNERSHIP_NONE ||
                       (ownership->state == OWNERSHIP_STARTED && a->run_mode == GROUP_EVERYWHERE);
        if (has_unconfirmed_stop(a, c->settings->self))
                return false;
        if (!is_self(c, a->owner))
                return ownership->state == OWNERSHIP_NONE && !is_self(c, a->from);
        if (a->from != NODE_NONE || a->unconfirmed_count || !epoch_is_none(a->migration.epoch))
                return false;
        return ownership->state == OWNERSHIP_STARTED && epoch_equal(ownership->epoch, a->epoch) &&
               !ownership->restarting;
}

static bool is_blocked_by_groups(struct cluster *c)
{
        if (unconfigured_is_any_group_running(c))
                return refuse_detach(
                        c, COMMAND_ERR_BUSY, "", "",
                        "a group that is no longer in the configuration is still running here; see 'haven events'");
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const char *name = c->settings->group[g].name;
                if (is_lock(c, g) && c->ownership[g].state != OWNERSHIP_NONE)
                        return refuse_detach(c, COMMAND_ERR_BUSY, "a program on this node holds the lock ",
                                             name + 1,
                                             ", which it would lose; wait until the program has finished");
                if (!is_lock(c, g) && !is_group_stable(c, g))
                        return refuse_detach(
                                c, COMMAND_ERR_BUSY, "group ", name,
                                " is assigned to this node but is not in the state 'started', or is moving; see 'haven status'");
        }
        return false;
}

static bool is_detach_blocked(struct cluster *c)
{
        return is_blocked_by_nodes(c) || is_blocked_by_quorum(c) || is_blocked_by_groups(c);
}

/* The request is refused while the node's `detached` flag is still set from an earlier detach, because the
 * leader may be about to clear that flag. */
void detach_request(struct cluster *c)
{
        if (c->detach.state == DETACH_REQUESTED || c->detach.state == DETACH_EXITING)
                return;
        if (c->detach.state == DETACH_RETURNING || is_marked_detached(c, c->settings->self)) {
                refuse_detach(
                        c, COMMAND_ERR_BUSY, "", "",
                        "this node has not finished rejoining the cluster after it was last detached; see 'haven status'");
                return;
        }
        if (is_detach_blocked(c))
                return;
        c->detach.deadline = instant_add(c->now, REQUEST_TIMEOUT);
        set_state(c, DETACH_REQUESTED);
}

static bool is_state_saved_by_all_voters(const struct cluster *c)
{
        struct version v = c->state.document.version;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_voter(c, i) &&
                    !version_equal(is_self(c, i) ? c->saved_version : c->peer[i].status.newest, v))
                        return false;
        return version_equal(c->committed.version, v);
}

static void advance_detach_request(struct cluster *c)
{
        if (is_detach_blocked(c)) {
                set_state(c, DETACH_NONE);
        } else if (is_marked_detached(c, c->settings->self) && is_state_saved_by_all_voters(c)) {
                set_state(c, DETACH_EXITING);
                c->leaving = true;
        } else if (instant_reached(c->now, c->detach.deadline)) {
                refuse_detach(
                        c, COMMAND_ERR_NO_LEADER, "", "",
                        "not every node has saved the request within 5 s; check the nodes with 'haven status', then try again");
                set_state(c, DETACH_NONE);
        }
}

static bool has_stopped_everything(const struct cluster *c)
{
        return c->leaving && all_local_groups_stopped(c) && !unconfigured_is_any_group_running(c);
}

/* Ends the detached state when this node has a lease again. A lease that ends before the next heartbeat is
 * not accepted, because the groups would stop when it expired. A node that has stopped its groups to shut
 * down needs no lease. It waits until `deadline` for the leader to clear its `detached` flag
 * (consensus/shutdown.c). */
static void advance_rejoin(struct cluster *c)
{
        if (is_marked_detached(c, c->settings->self) && !has_stopped_everything(c) &&
            !instant_before(instant_add(c->now, c->timing.heartbeat), c->shared.lease_end)) {
                c->shared.lease_end = INSTANT_LONG_AGO;
                return;
        }
        c->detach.deadline = instant_add(c->now, REQUEST_TIMEOUT);
        set_state(c, DETACH_NONE);
        ownership_check_lease_expiry(c);
}

void detach_update(struct cluster *c)
{
        if (c->detach.state == DETACH_REQUESTED)
                advance_detach_request(c);
        else if (c->detach.state == DETACH_RETURNING)
                advance_rejoin(c);
}

/* Forgets which peers were heard before the node detached. Like any node that starts, this node then neither
 * fences nor outvotes a peer that it has not heard yet (rule 23). */
void detach_begin_rejoin(struct cluster *c)
{
        if (!c->shared.detached)
                return;
        set_state(c, DETACH_RETURNING);
        c->shared.lease_end = INSTANT_LONG_AGO;
        c->shared.heard = c->heard_before = 0;
        c->first_core = true;
        cluster_log(c, EVENT_MEMBER, CODE_NODE_RETURNING, cluster_node_name(c, c->settings->self),
                    "havend has started on this detached node, and adopts the running groups");
}

/* --- Status --- */

bool detach_is_node_silent(const struct cluster *c, uint8_t node, instant now)
{
        const struct peer *p = &c->peer[node];

        return !is_self(c, node) && is_marked_detached(c, node) &&
               (p->heard.us == 0 || p->status.left || span_between(p->heard, now).us >= c->timing.dead.us);
}

bool detach_is_group_state_unknown(const struct cluster *c, uint8_t g, uint8_t node, instant now)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct assignment *a = group_assignment(c, g);

        return a && detach_is_node_silent(c, node, now) &&
               (group->everywhere ? is_in_node_list(group, node) : a->owner == node);
}

enum group_state detach_adjust_status(const struct cluster *c, uint8_t g, instant now, enum group_state state,
                                      struct state_reason *r)
{
        uint8_t blocking = detach_blocking_node(c, g);

        if (blocking != NODE_NONE && (r->code == CODE_NOT_PLACED || r->code == CODE_WAITING_FOR_CAPACITY)) {
                r->code = CODE_NODE_DETACHED;
                text_format(
                        r->text, sizeof(r->text),
                        "the detached node %s runs a group that is missing from the configuration and might use the same resources; restore that group and run 'haven reload'",
                        cluster_node_name(c, blocking));
                return GROUP_BLOCKED;
        }
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (!detach_is_group_state_unknown(c, g, i, now))
                        continue;
                if (c->settings->group[g].everywhere) {
                        append_formatted(r->text, sizeof(r->text), "%sunknown on %s, which is detached",
                                         r->text[0] ? "; " : "", cluster_node_name(c, i));
                        return state == GROUP_STOPPED ? GROUP_UNKNOWN : state;
                }
                r->code = CODE_NODE_DETACHED;
                text_format(r->text, sizeof(r->text),
                            "%s is detached, so the group is not monitored and does not fail over",
                            cluster_node_name(c, i));
                return GROUP_UNKNOWN;
        }
        return state;
}
