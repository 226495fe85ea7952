/* The part of the cluster state machine that detaches a node and lets it rejoin (rule 39). */
#include "cluster/groups/detach.h"

#include "base/text.h"
#include "cluster/append.h"
#include "cluster/cluster_internal.h"
#include "cluster/groups/detach_guard.h"

#define REQUEST_TIMEOUT span_s(5)

const struct detach *cluster_detach(const struct cluster *c)
{
        return &c->detach;
}

static bool is_marked(const struct cluster *c, uint8_t node)
{
        return c->state.document.member[node].detached;
}

static void set_state(struct cluster *c, enum detach_state state)
{
        c->detach.state = state;
        c->promise.detached = state == DETACH_EXITING || state == DETACH_RETURNING;
        c->changed = true;
}

/* --- The leader --- */

/* Returns whether the node has withdrawn its request to be detached. A peer must have done so under the
 * current version, because it might otherwise have made another request since. */
static bool has_withdrawn(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];

        if (is_self(c, node))
                return c->detach.state == DETACH_NONE;
        return !p->is.detached && !instant_before(p->heard, p->met) && p->is.members == members(c) &&
               version_equal(p->is.committed, c->committed.version);
}

static bool asks(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->detach.state != DETACH_NONE
                                : peer_present(c, node) && c->peer[node].is.detached;
}

/* The entry of a removed group keeps its last owner, so an assignment to an earlier boot does not count. */
static bool owns_unconfigured_group(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        for (uint8_t i = 0; i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                if (a->owner == node && a->owner_boot >= d->member[node].boot && a->lock[0] == '\0' &&
                    group_index(c, a->group) < 0)
                        return true;
        }
        return false;
}

/* After a reload has restored a group, the leader would move it away from an owner that has not reported on it yet. */
static bool has_reported_its_groups(const struct cluster *c, uint8_t node)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assigned(c, g);
                if (a && a->owner == node && !is_lock(c, g) && !c->facts[g][node].knows)
                        return false;
        }
        return true;
}

/* The mark stays while a node that has returned may run an unconfigured group, because detach_blocking_node() needs it. */
static bool may_attach(const struct cluster *c, uint8_t node)
{
        if (!has_withdrawn(c, node))
                return false;
        if (is_self(c, node) || c->peer[node].is.left)
                return true;
        return cluster_config_differs(c, node) ? !owns_unconfigured_group(c, node)
                                               : has_reported_its_groups(c, node);
}

void detach_govern(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (is_marked(c, i) && (fenced(c, i) || may_attach(c, i))) {
                        document_edit(c)->member[i].detached = false;
                        note(c, NOTE_MEMBER, CODE_NODE_ATTACHED, node_name(c, i),
                             "no longer detached; haven manages the node's groups again");
                } else if (!is_marked(c, i) && asks(c, i) && !fenced(c, i) &&
                           govern_require_level(c, FEATURE_DETACH)) {
                        document_edit(c)->member[i].detached = true;
                }
        }
}

/* A group that already has an entry is suspect too. Fencing adds entries, and a former name keeps its entry. */
uint8_t detach_blocking_node(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);

        if (is_lock(c, g) ||
            (a && (a->owner != NODE_NONE || a->from != NODE_NONE || c->settings->group[g].everywhere)))
                return NODE_NONE;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_marked(c, i) && owns_unconfigured_group(c, i))
                        return i;
        return NODE_NONE;
}

/* --- this node --- */

/* Records why the node cannot detach now, and returns true. */
static bool object(struct cluster *c, enum order_error error, const char *before, const char *name,
                   const char *after)
{
        c->detach.error = error;
        text_format(c->detach.refusal, sizeof(c->detach.refusal), "%s%s%s", before, name, after);
        return true;
}

/* Returns true, and records the reason, if the state of any node prevents the detach. All voters must be
 * online and store the mark, because a weak arbiter lets a node act on its own copy of the replicated
 * state. */
static bool nodes_object(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const char *name = node_name(c, i);
                bool self = is_self(c, i);
                if (!self && !is_voter(c, i))
                        continue;
                if (!self && is_marked(c, i))
                        return object(c, ORDER_BUSY, "", name,
                                      " is detached, and only one node can be; start havend there first");
                if (self ? c->leaving : !peer_present(c, i) || c->peer[i].is.leaving)
                        return object(c, ORDER_NOT_POSSIBLE, "", name,
                                      " is offline or stopping; all nodes must be online");
                if (!self && c->peer[i].is.feature_level < FEATURE_DETACH)
                        return object(
                                c, ORDER_EARLIER, "", name,
                                " runs an earlier release, which would start this node's groups a second time; upgrade that node first");
                if (!is_voter(c, i) || (self ? !c->valid : !peer_counts(c, i)) || cannot_write(c, i) ||
                    fenced(c, i))
                        return object(c, ORDER_NOT_POSSIBLE, "", name,
                                      " cannot vote; 'haven status' shows the cause");
        }
        return false;
}

static bool quorum_objects(struct cluster *c)
{
        struct survival s = cluster_survival(c, c->now);

        /* A new haven-core does not know that its peer has left, and fences the peer to regain its quorum. */
        if (c->settings->arbiter_forgets)
                return object(
                        c, ORDER_NOT_POSSIBLE, "", "",
                        "with 'arbiter fence', the other node would power this node off if haven-core restarted there; to upgrade or restart havend, use 'haven restart'");
        if (!cluster_has_lease(c, c->now) || c->state.document.before)
                return object(
                        c, ORDER_NO_LEADER, "", "",
                        "the cluster has no quorum, or its list of nodes is changing; see 'haven status'");
        if (s.votes <= s.needed && voters_all(c) != 1ULL << c->settings->self)
                return object(
                        c, ORDER_NOT_POSSIBLE, "", "",
                        "the other nodes would lose the quorum without this node; bring the arbiter back online first");
        return false;
}

/* Returns whether the group is started here under its current assignment, or does not involve this node. */
static bool is_steady(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);
        const struct tenure *t = &c->tenure[g];

        if (!a)
                return t->hold == HOLD_NONE;
        if (c->settings->group[g].everywhere)
                return t->hold == HOLD_NONE || (t->hold == HOLD_STARTED && a->spread == GROUP_EVERYWHERE);
        for (uint8_t i = 0; i < a->debt_count; i++)
                if (is_self(c, a->debt[i].node))
                        return false;
        if (!is_self(c, a->owner))
                return t->hold == HOLD_NONE && !is_self(c, a->from);
        if (a->from != NODE_NONE || a->debt_count || !epoch_none(a->migration.epoch))
                return false;
        return t->hold == HOLD_STARTED && epoch_equal(t->epoch, a->epoch) && !t->restarting;
}

static bool groups_object(struct cluster *c)
{
        if (unnamed_runs(c))
                return object(
                        c, ORDER_BUSY, "", "",
                        "a group that is no longer in the configuration is still running here; see 'haven events'");
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const char *name = c->settings->group[g].name;
                if (is_lock(c, g) && c->tenure[g].hold != HOLD_NONE)
                        return object(c, ORDER_BUSY, "a program on this node holds the lock ", name + 1,
                                      ", which it would lose; wait until the program has finished");
                if (!is_lock(c, g) && !is_steady(c, g))
                        return object(
                                c, ORDER_BUSY, "group ", name,
                                " is assigned to this node but is not in the state 'started', or is moving; see 'haven status'");
        }
        return false;
}

static bool has_objection(struct cluster *c)
{
        return nodes_object(c) || quorum_objects(c) || groups_object(c);
}

/* The request is refused while the node is still marked from an earlier detach, because the leader may be
 * about to remove that mark. */
void detach_request(struct cluster *c)
{
        if (c->detach.state == DETACH_REQUESTED || c->detach.state == DETACH_EXITING)
                return;
        if (c->detach.state == DETACH_RETURNING || is_marked(c, c->settings->self)) {
                object(c, ORDER_BUSY, "", "",
                       "this node has not finished rejoining the cluster after it was last detached; see 'haven status'");
                return;
        }
        if (has_objection(c))
                return;
        c->detach.give_up = instant_add(c->now, REQUEST_TIMEOUT);
        set_state(c, DETACH_REQUESTED);
}

static bool is_stored_by_all(const struct cluster *c)
{
        struct version v = c->state.document.version;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_voter(c, i) &&
                    !version_equal(is_self(c, i) ? c->saved_version : c->peer[i].is.newest, v))
                        return false;
        return version_equal(c->committed.version, v);
}

static void settle_request(struct cluster *c)
{
        if (has_objection(c)) {
                set_state(c, DETACH_NONE);
        } else if (is_marked(c, c->settings->self) && is_stored_by_all(c)) {
                set_state(c, DETACH_EXITING);
                c->leaving = true;
        } else if (instant_reached(c->now, c->detach.give_up)) {
                object(c, ORDER_NO_LEADER, "", "",
                       "not every node has saved the request within 5 s; check the nodes with 'haven status', then try again");
                set_state(c, DETACH_NONE);
        }
}

static bool has_stopped_everything(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (c->tenure[g].hold != HOLD_NONE)
                        return false;
        return c->leaving && !unnamed_runs(c);
}

/* The groups would stop if the first lease ended before the next heartbeat, so such a lease is not accepted. A node
 * that has stopped its groups to shut down needs no lease. It waits for the removal of the mark until `give_up` (consensus/shutdown.c). */
static void settle_return(struct cluster *c)
{
        if (is_marked(c, c->settings->self) && !has_stopped_everything(c) &&
            !instant_before(instant_add(c->now, c->timing.heartbeat), c->promise.lease_end)) {
                c->promise.lease_end = INSTANT_LONG_AGO;
                return;
        }
        c->detach.give_up = instant_add(c->now, REQUEST_TIMEOUT);
        set_state(c, DETACH_NONE);
        lease_expire(c);
}

void detach_settle(struct cluster *c)
{
        if (c->detach.state == DETACH_REQUESTED)
                settle_request(c);
        else if (c->detach.state == DETACH_RETURNING)
                settle_return(c);
}

/* Like any node that starts, a returning node neither fences nor outvotes a node that it has not heard yet
 * (rule 23). */
void detach_resume(struct cluster *c)
{
        if (!c->promise.detached)
                return;
        set_state(c, DETACH_RETURNING);
        c->promise.lease_end = INSTANT_LONG_AGO;
        c->promise.heard = c->known = 0;
        c->first_core = true;
        note(c, NOTE_MEMBER, CODE_NODE_RETURNING, node_name(c, c->settings->self),
             "havend has started on this detached node, and adopts the running groups");
}

/* --- Status --- */

bool detach_hides(const struct cluster *c, uint8_t node, instant now)
{
        const struct peer *p = &c->peer[node];

        return !is_self(c, node) && is_marked(c, node) &&
               (p->heard.us == 0 || p->is.left || span_between(p->heard, now).us >= c->timing.dead.us);
}

bool detach_hides_group(const struct cluster *c, uint8_t g, uint8_t node, instant now)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct assignment *a = assigned(c, g);

        return a && detach_hides(c, node, now) && (group->everywhere ? lists(group, node) : a->owner == node);
}

enum group_state detach_status(const struct cluster *c, uint8_t g, instant now, enum group_state state,
                               struct state_reason *r)
{
        uint8_t blocking = detach_blocking_node(c, g);

        if (blocking != NODE_NONE && (r->code == CODE_NOT_PLACED || r->code == CODE_WAITING_FOR_CAPACITY)) {
                r->code = CODE_NODE_DETACHED;
                text_format(
                        r->text, sizeof(r->text),
                        "the detached node %s runs a group that is missing from the configuration and might use the same resources; restore that group and run 'haven reload'",
                        node_name(c, blocking));
                return GROUP_BLOCKED;
        }
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (!detach_hides_group(c, g, i, now))
                        continue;
                if (c->settings->group[g].everywhere) {
                        append(r->text, sizeof(r->text), "%sunknown on %s, which is detached",
                               r->text[0] ? "; " : "", node_name(c, i));
                        return state == GROUP_STOPPED ? GROUP_UNKNOWN : state;
                }
                r->code = CODE_NODE_DETACHED;
                text_format(r->text, sizeof(r->text),
                            "%s is detached, so the group is not monitored and does not fail over",
                            node_name(c, i));
                return GROUP_UNKNOWN;
        }
        return state;
}
