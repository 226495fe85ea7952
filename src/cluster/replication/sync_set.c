/* The leader's part in groups with replicated data: it records the synchronous set, which determines the
 * nodes that may take over the group (docs/internals/rules.md, K1 to K11). */
#include "cluster/cluster_internal.h"
#include "cluster/groups/remedy.h"
#include "cluster/replication/fetch.h"

/* how long other nodes are preferred after the primary has exited */
#define AVOID_NODE_AFTER_PRIMARY_EXIT span_s(30)
#define RELAPSES_MAX                  7 /* The failback then waits for about an hour. */
#define RELAPSES_RESET_AFTER          span_s(600)
#define RESTART_DELAY_INITIAL         span_ms(250)
#define RESTART_DELAY_MAX             span_s(5)

static struct assignment *edit_assignment(struct cluster *c, uint8_t g)
{
        return document_find_group(document_edit(c), c->settings->group[g].id);
}

/* --- Eligibility --- */

bool replication_is_running_primary(const struct cluster *c, uint8_t g, const struct assignment *a,
                                    uint8_t node)
{
        return a && a->owner == node && peer_holds_epoch(c, node, g, a->epoch) &&
               (cluster_group_report(c, node, g).state == OWNERSHIP_STARTED ||
                remedy_holding_node(c, g) == node);
}

/* Returns whether the node can only be serving ordinary files, because it has no copy yet (replication rule K16). */
static bool awaits_first_copy(const struct cluster *c, uint8_t g, uint8_t node)
{
        enum replica_data_state state = replication_node_report(c, node, g).state;

        return c->settings->group[g].adopts_files && state != REPLICA_DATA_MARKED &&
               state != REPLICA_DATA_STALE;
}

/* Returns whether the node is the running owner, and may keep the group regardless of what it reports about
 * its data. This is needed because a restarted haven-core adopts a running primary before it has examined the
 * data. */
static bool may_keep_group(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return a && a->owner == node &&
               (a->sync_set == 0 || a->sync_set & node_bit(node) || awaits_first_copy(c, g, node)) &&
               peer_holds_epoch(c, node, g, a->epoch) &&
               (cluster_group_report(c, node, g).state <= OWNERSHIP_STARTED ||
                remedy_holding_node(c, g) == node);
}

/* Returns whether the node must not be promoted, because its replica is configured that way (replication rule
 * K10). A node that is already the primary may remain the primary. The only node with the latest data may
 * also be promoted, because it was the primary before or an operator has chosen it. */
static bool is_promotion_forbidden(const struct cluster *c, uint8_t g, const struct assignment *a,
                                   uint8_t node)
{
        return c->settings->group[g].never_promoted & ~handover_asynchronous_target(c, g) & node_bit(node) &&
               !(a && a->sync_set & node_bit(node) &&
                 (a->sync_set == node_bit(node) || a->owner == node || a->from == node));
}

/* Returns ELIGIBILITY_OK if the node's copy of the data allows it to become the primary, and otherwise the
 * obstacle. The copy must have every acknowledged write, must not have been replaced, and must not be
 * excluded from promotion (replication rules K3, K7 and K10). */
enum eligibility replication_eligibility(const struct cluster *c, uint8_t g, const struct assignment *a,
                                         uint8_t node)
{
        if (may_keep_group(c, g, a, node))
                return ELIGIBILITY_OK;
        if (is_promotion_forbidden(c, g, a, node))
                return ELIGIBILITY_NEVER_PROMOTED;
        if (!a || !(a->sync_set & node_bit(node)))
                return ELIGIBILITY_OUT_OF_SYNC;
        enum replica_data_state state = replication_node_report(c, node, g).state;
        if (state == REPLICA_DATA_UNKNOWN)
                return ELIGIBILITY_PROBING_DATA;
        if (state != REPLICA_DATA_MARKED &&
            (a->initial_data == INITIAL_DATA_MARKED ||
             (a->initial_data == INITIAL_DATA_EMPTY && state == REPLICA_DATA_STALE)))
                return ELIGIBILITY_OUT_OF_SYNC;
        return replication_has_primary_just_exited(c, g, node) ? ELIGIBILITY_PRIMARY_EXITED : ELIGIBILITY_OK;
}

/* --- A primary that exits --- */

bool replication_has_primary_just_exited(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct group_bookkeeping *tracking = &c->tracking[g];

        return tracking->exit_count && tracking->exit_node == node &&
               !instant_reached(c->now, instant_add(tracking->exited_at, AVOID_NODE_AFTER_PRIMARY_EXIT));
}

static instant earliest_failback(const struct group_bookkeeping *tracking)
{
        return instant_add(tracking->exited_at,
                           span_multiply(AVOID_NODE_AFTER_PRIMARY_EXIT, 1 << tracking->relapses));
}

bool replication_delays_failback(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct group_bookkeeping *tracking = &c->tracking[g];

        return tracking->relapses && tracking->exit_node == node &&
               instant_before(c->now, earliest_failback(tracking));
}

bool replication_record_primary_exit(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_bookkeeping *tracking = &c->tracking[g];

        if (epoch_equal(tracking->exit_epoch, a->epoch))
                return false;
        if (!replication_has_primary_just_exited(c, g, a->owner)) {
                bool is_relapse = tracking->exit_count && tracking->exit_node == a->owner &&
                                  instant_before(c->now, instant_add(earliest_failback(tracking),
                                                                     RELAPSES_RESET_AFTER));
                tracking->relapses =
                        is_relapse ? tracking->relapses + (tracking->relapses < RELAPSES_MAX) : 0;
                tracking->exit_count = 0;
        }
        tracking->exit_epoch = a->epoch;
        tracking->exit_node = a->owner;
        tracking->exited_at = c->now;
        tracking->exit_count = tracking->exit_count < 16 ? tracking->exit_count + 1 : 16;
        return true;
}

bool replication_is_restart_delayed(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_bookkeeping *tracking = &c->tracking[g];

        if (!is_replicated(c, g) || tracking->exit_count < 2 || !epoch_equal(tracking->exit_epoch, a->epoch))
                return false;
        span pause = span_min(span_multiply(RESTART_DELAY_INITIAL, 1 << (tracking->exit_count - 2)),
                              RESTART_DELAY_MAX);
        return !instant_reached(c->now, instant_add(tracking->exited_at, pause));
}

/* --- The synchronous set --- */

static void choose_authoritative_copy(struct cluster *c, uint8_t g, uint8_t node, enum initial_data begin)
{
        struct assignment *a = edit_assignment(c, g);

        a->sync_set = node_bit(node);
        a->last_known.set = 0;
        a->initial_data = begin;
        a->serial++; /* Invalidate all earlier requests to change the synchronous set. */
        cluster_log(c, EVENT_REPLICATION, CODE_DATA_SOURCE_CHOSEN, c->settings->group[g].name,
                    "the group now uses %s %s",
                    begin == INITIAL_DATA_EMPTY ? "new, empty data created on" : "the existing data on",
                    cluster_node_name(c, node));
}

/* Returns the first node in the group's list that would be eligible if it had up-to-date data, or
 * NODE_NONE. */
static uint8_t first_eligible_node(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        for (uint8_t i = 0; i < group->node_count; i++)
                if (eligibility_of_node(c, g, group->node[i]) == ELIGIBILITY_OUT_OF_SYNC)
                        return group->node[i];
        return NODE_NONE;
}

/* Chooses the group's initial data, once all of its nodes have reported what they have. If more than one node
 * has data, an operator must choose. */
static void choose_initial_data(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint64_t with = 0;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                if (c->settings->vacant & node_bit(node))
                        continue;
                enum replica_data_state state = replication_node_report(c, node, g).state;
                if (!peer_is_online(c, node) || state == REPLICA_DATA_UNKNOWN || state == REPLICA_DATA_STALE)
                        return;
                with |= state == REPLICA_DATA_NONE ? 0 : node_bit(node);
        }
        /* True if a reload has added replicated data to a running group. */
        bool runs = a->owner != NODE_NONE && replication_is_running_primary(c, g, a, a->owner);
        uint8_t node = with ? (uint8_t)__builtin_ctzll(with) : runs ? a->owner : first_eligible_node(c, g);
        if ((with & (with - 1)) == 0 && node != NODE_NONE &&
            (runs || !(group->never_promoted & node_bit(node))))
                choose_authoritative_copy(c, g, node, with ? INITIAL_DATA_CHOSEN : INITIAL_DATA_EMPTY);
}

/* Returns whether the entry `a` describes data that new copies have replaced (replication rule K16). */
static bool describes_former_data(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        uint64_t with = 0;

        for (uint64_t left = group_node_mask(c, g); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                struct replica_report report = replication_node_report(c, node, g);
                if (!report.is_new ||
                    (!is_self(c, node) && !version_equal(c->peer[node].status.newest, c->committed.version)))
                        return false;
                with |= report.state == REPLICA_DATA_NONE ? 0 : node_bit(node);
        }
        if (a->initial_data == INITIAL_DATA_MARKED)
                return true;
        /* A choice stands while the chosen node might be carrying it out, and while it would be repeated. */
        if (a->owner != NODE_NONE && a->sync_set & node_bit(a->owner))
                return false;
        return with ? a->sync_set != with : a->initial_data != INITIAL_DATA_EMPTY;
}

static void change_sync_set(struct cluster *c, uint8_t g, uint64_t set, uint32_t serial)
{
        struct assignment *a = edit_assignment(c, g);
        uint64_t gone = a->sync_set & ~set, new = set & ~a->sync_set;

        a->sync_set = set;
        a->last_known.set = 0;
        a->serial = serial;
        for (; gone; gone &= gone - 1)
                cluster_log(
                        c, EVENT_REPLICATION, CODE_REPLICA_OUT_OF_SYNC, c->settings->group[g].name,
                        "the copy on %s is no longer in sync and cannot be promoted to primary until it has caught up",
                        cluster_node_name(c, (uint8_t)__builtin_ctzll(gone)));
        for (; new; new &= new - 1)
                cluster_log(c, EVENT_REPLICATION, CODE_REPLICA_IN_SYNC, c->settings->group[g].name,
                            "the copy on %s is in sync", cluster_node_name(c, (uint8_t)__builtin_ctzll(new)));
}

/* Applies the owner's request to change the synchronous set. Only the owner may make a request, only for its
 * current epoch, and each request is applied once (replication rules K2 and K6). */
static void apply_sync_set_request(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct replica_report report = replication_node_report(c, a->owner, g);

        if (!epoch_equal(report.epoch, a->epoch) || report.serial <= a->serial ||
            !(report.requested & node_bit(a->owner)))
                return;
        change_sync_set(c, g, report.requested, report.serial);
}

struct last_sync_set replication_last_known_set(const struct cluster *c, const struct assignment *next)
{
        const struct document *d = &c->state.document;
        const struct assignment *a =
                next->sync_set || !next->serial ? nullptr : document_find_group_const(d, next->group);

        if (!a || !c->valid || !epoch_equal(a->data_choice, next->data_choice))
                return (struct last_sync_set){0};
        if (a->sync_set == 0)
                return a->last_known;
        return (struct last_sync_set){c->settings->self, d->version, voters_all(c), a->sync_set};
}

/* Restores a cleared set from the newest record, once all former voters have reported theirs (rule K15). */
static void restore_sync_set(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct last_sync_set newest = {0};
        uint64_t reported = 0, voters = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct last_sync_set last = replication_node_report(c, i, g).last_known;
                if (!last.set || last.node != i ||
                    (!is_self(c, i) && !version_equal(c->peer[i].status.newest, c->committed.version)))
                        continue;
                reported |= node_bit(i);
                voters |= last.voters;
                if (version_compare(last.version, newest.version) > 0)
                        newest = last;
        }
        if (!newest.set || voters & ~reported)
                return;
        change_sync_set(c, g, newest.set, a->serial + 1);
        edit_assignment(c, g)->initial_data = INITIAL_DATA_MARKED;
}

/* Clears the synchronous sets, because this new leader's replicated state may be outdated (replication rule
 * K3). The leader was elected with an arbiter that stores no state, so other nodes may have accepted writes
 * without it. Call this before changing the version or the voters. Groups that this node has been running all along are
 * exempt, because no other node can have taken them over. */
void replication_clear_sync_sets(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = document_find_group(&c->state.document, c->settings->group[g].id);
                enum ownership_state hold =
                        c->ownership[g].freezing.phase ? OWNERSHIP_STOPPING : c->ownership[g].state;
                if (!is_replicated(c, g) || !a || a->sync_set == 0 || hold == OWNERSHIP_STARTING ||
                    hold == OWNERSHIP_STARTED || remedy_holding_node(c, g) == c->settings->self)
                        continue;
                a->last_known = (struct last_sync_set){c->settings->self, c->state.document.version,
                                                       voters_all(c), a->sync_set};
                a->sync_set = 0;
                a->serial++; /* Invalidate all earlier requests to change the synchronous set. */
                cluster_log(
                        c, EVENT_REPLICATION, CODE_DATA_IN_DOUBT, c->settings->group[g].name,
                        "it is unknown which node has the latest data, because other nodes might have accepted writes while this node was offline; 'haven status' shows what the group is waiting for");
        }
}

/* Returns whether the initialization of the data is complete. This is the case when the primary's data has
 * the marker by which haven recognizes it, or when a replica has joined. The caller then resets
 * `initial_data`, which ends the first owner's permission to start with unmarked data. If that permission
 * remained, data that was later restored on this owner could overwrite the replicas. */
static bool is_data_initialized(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        bool alone = (a->sync_set & (a->sync_set - 1)) == 0;

        return !alone || (a->owner != NODE_NONE && replication_is_running_primary(c, g, a, a->owner) &&
                          replication_node_report(c, a->owner, g).state == REPLICA_DATA_MARKED);
}

void replication_update_as_leader(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (!is_replicated(c, g) || !a)
                        continue;
                bool needs_choice = (a->sync_set == 0 && a->serial == 0) || describes_former_data(c, g, a);
                if (needs_choice && !maintenance_is_suspended(c, g))
                        choose_initial_data(c, g, a);
                else if (a->sync_set == 0)
                        restore_sync_set(c, g, a);
                if (a->owner != NODE_NONE && peer_is_online(c, a->owner))
                        apply_sync_set_request(c, g, a);
                uint64_t completed = replication_complete_sync_set(c, g, a);
                if (completed)
                        change_sync_set(c, g, completed, a->serial + 1);
                if (a->initial_data != INITIAL_DATA_MARKED && is_data_initialized(c, g, a))
                        edit_assignment(c, g)->initial_data = INITIAL_DATA_MARKED;
        }
}

/* --- Data loss that an operator accepts --- */

/* Makes the data on `node` the group's data, for `haven move --accept-loss`. */
enum command_error replication_accept_data_loss(struct cluster *c, uint8_t g, uint8_t node)
{
        const struct assignment *a = group_assignment(c, g);
        const struct cluster_group *group = &c->settings->group[g];

        if (!group->replicated || node == NODE_NONE || !is_in_node_list(group, node))
                return COMMAND_ERR_NOT_POSSIBLE;
        if (a->owner != NODE_NONE && peer_is_online(c, a->owner) &&
            !peer_has_released(c, a->owner, g, a->owner_boot, a->epoch))
                return COMMAND_ERR_NO_LOSS_TO_ACCEPT;
        enum replica_data_state state = replication_node_report(c, node, g).state;
        if (!peer_is_online(c, node) || state == REPLICA_DATA_UNKNOWN || state == REPLICA_DATA_NONE)
                return COMMAND_ERR_NO_DATA;
        choose_authoritative_copy(c, g, node, INITIAL_DATA_CHOSEN);
        edit_assignment(c, g)->data_choice = leader_next_epoch(c);
        return COMMAND_OK;
}
