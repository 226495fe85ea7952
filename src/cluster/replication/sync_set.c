/* The leader's part in groups with replicated data: it records the synchronous set, which determines the
 * nodes that may take over the group (docs/rules.md, K1 to K11). */
#include "cluster/cluster_internal.h"

#define ENDED_FOR   span_s(30) /* how long other nodes are preferred after the primary has exited */
#define PAUSE_FIRST span_ms(250)
#define PAUSE_MOST  span_s(5)

static uint64_t bit(uint8_t node)
{
        return 1ULL << node;
}

static struct assignment *edit(struct cluster *c, uint8_t g)
{
        return document_group(document_edit(c), c->settings->group[g].id);
}

bool copies_in_force(const struct cluster *c)
{
        return c->state.document.feature_level >= FEATURE_COPIES;
}

/* --- Eligibility --- */

static bool leads_it(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return a && a->owner == node && peer_holds(c, node, g, a->epoch) &&
               hold_on(c, node, g).state == HOLD_STARTED;
}

/* Returns whether the node is the running owner, and may keep the group regardless of what it reports about
 * its data. This is needed because a restarted haven-core adopts a running primary before it has examined the
 * data. */
static bool keeps_it(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return a && a->owner == node && (a->current == 0 || a->current & bit(node)) &&
               peer_holds(c, node, g, a->epoch) && hold_on(c, node, g).state <= HOLD_STARTED;
}

/* Returns whether the node must not be promoted, because its replica is configured that way (K10). There are
 * two exceptions. A node that is already the primary may remain the primary. The only node with the latest
 * data may also be promoted, because it was the primary before or an operator has chosen it. */
static bool is_reserved(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return c->settings->group[g].never_promoted & bit(node) &&
               !(a && a->current & bit(node) &&
                 (a->current == bit(node) || a->owner == node || a->from == node));
}

/* Returns PLACE_FIT if the node's copy of the data allows it to become the primary, and otherwise the
 * obstacle (K3, K7 and K10). */
enum place copies_place(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        const struct care *care = &c->care[g];

        if (!copies_in_force(c))
                return PLACE_EARLIER;
        if (keeps_it(c, g, a, node))
                return PLACE_FIT;
        if (is_reserved(c, g, a, node))
                return PLACE_RESERVED;
        if (!a || !(a->current & bit(node)))
                return PLACE_COPY;
        enum copy_state state = copy_on(c, node, g).state;
        if (state == COPY_UNKNOWN)
                return PLACE_LOOKING;
        if (state != COPY_MARKED &&
            (a->begin == COPIES_KEPT || (a->begin == COPIES_EMPTY && state == COPY_STALE)))
                return PLACE_COPY;
        if (care->ended_times && care->ended_node == node &&
            !instant_reached(c->now, instant_add(care->ended_at, ENDED_FOR)))
                return PLACE_ENDED;
        return PLACE_FIT;
}

/* --- A primary that exits --- */

void copies_ended(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct care *care = &c->care[g];

        if (epoch_equal(care->ended, a->epoch))
                return;
        if (care->ended_node != a->owner || instant_reached(c->now, instant_add(care->ended_at, ENDED_FOR)))
                care->ended_times = 0;
        care->ended = a->epoch;
        care->ended_node = a->owner;
        care->ended_at = c->now;
        care->ended_times = care->ended_times < 16 ? care->ended_times + 1 : 16;
}

bool copies_pause(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct care *care = &c->care[g];

        if (!has_copies(c, g) || care->ended_times < 2 || !epoch_equal(care->ended, a->epoch))
                return false;
        span pause = span_min(span_times(PAUSE_FIRST, 1 << (care->ended_times - 2)), PAUSE_MOST);
        return !instant_reached(c->now, instant_add(care->ended_at, pause));
}

/* --- The synchronous set --- */

static void choose(struct cluster *c, uint8_t g, uint8_t node, enum copies_begin begin)
{
        struct assignment *a = edit(c, g);

        a->current = bit(node);
        a->begin = begin;
        a->serial++; /* Invalidate all earlier requests. */
        note(c, NOTE_COPIES, CODE_DATA_SOURCE_CHOSEN, c->settings->group[g].name, "the group now uses %s %s",
             begin == COPIES_EMPTY ? "new, empty data created on" : "the existing data on",
             node_name(c, node));
}

/* Returns the first node in the group's list that would be eligible if it had up-to-date data, or
 * NODE_NONE. */
static uint8_t first_fit(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        for (uint8_t i = 0; i < group->node_count; i++)
                if (fitness(c, g, group->node[i]) == PLACE_COPY)
                        return group->node[i];
        return NODE_NONE;
}

/* Chooses the group's initial data, once all of its nodes have reported what they have. If more than one node
 * has data, an operator must choose. */
static void found(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint64_t with = 0;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                if (c->settings->vacant & bit(node))
                        continue;
                enum copy_state state = copy_on(c, node, g).state;
                if (!peer_present(c, node) || state == COPY_UNKNOWN || state == COPY_STALE)
                        return;
                with |= state == COPY_NONE ? 0 : bit(node);
        }
        /* True if a reload has added replicated data to a running group. */
        bool runs = a->owner != NODE_NONE && leads_it(c, g, a, a->owner);
        uint8_t node = with ? (uint8_t)__builtin_ctzll(with) : runs ? a->owner : first_fit(c, g);
        if ((with & (with - 1)) == 0 && node != NODE_NONE && (runs || !(group->never_promoted & bit(node))))
                choose(c, g, node, with ? COPIES_CHOSEN : COPIES_EMPTY);
}

/* Applies the owner's request to change the synchronous set. Only the owner may make a request, only for its
 * current epoch, and each request is applied once (K2, K6). */
static void take_request(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct copy said = copy_on(c, a->owner, g);

        if (!epoch_equal(said.epoch, a->epoch) || said.serial <= a->serial || !(said.asked & bit(a->owner)))
                return;
        uint64_t gone = a->current & ~said.asked, new = said.asked & ~a->current;
        struct assignment *now = edit(c, g);
        now->current = said.asked;
        now->serial = said.serial;
        for (; gone; gone &= gone - 1)
                note(c, NOTE_COPIES, CODE_REPLICA_OUT_OF_SYNC, c->settings->group[g].name,
                     "the copy on %s is no longer in sync and cannot be promoted to primary until it has caught up",
                     node_name(c, (uint8_t)__builtin_ctzll(gone)));
        for (; new; new &= new - 1)
                note(c, NOTE_COPIES, CODE_REPLICA_IN_SYNC, c->settings->group[g].name,
                     "the copy on %s is in sync", node_name(c, (uint8_t)__builtin_ctzll(new)));
}

/* Clears the synchronous sets, because this new leader's replicated state may be outdated (K3). The leader
 * was elected with an arbiter that stores no state, so other nodes may have accepted writes without it. An
 * operator must then choose the data. Groups that this node has been running all along are exempt, because no
 * other node can have taken them over. */
void copies_doubt(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = document_group(&c->state.document, c->settings->group[g].id);
                enum hold_state hold = c->tenure[g].freezing.phase ? HOLD_STOPPING : c->tenure[g].hold;
                if (!has_copies(c, g) || !a || a->current == 0 || hold == HOLD_STARTING ||
                    hold == HOLD_STARTED)
                        continue;
                a->current = 0;
                a->serial++; /* Invalidate all earlier requests. */
                note(c, NOTE_COPIES, CODE_DATA_IN_DOUBT, c->settings->group[g].name,
                     "it is unknown which node has the latest data, because other nodes might have accepted writes while this node was offline; 'haven status' shows what the group is waiting for");
        }
}

/* Returns whether the initialization of the data is complete. This is the case when the primary's data has
 * the marker, or when a replica has joined. The caller then resets `begin`, which lets the first owner start
 * with unmarked data. Otherwise any data that this owner had later could replace the data of the replicas. */
static bool has_begun(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        bool alone = (a->current & (a->current - 1)) == 0;

        return !alone || (a->owner != NODE_NONE && leads_it(c, g, a, a->owner) &&
                          copy_on(c, a->owner, g).state == COPY_MARKED);
}

void copies_govern(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assigned(c, g);
                if (!has_copies(c, g) || !a || !copies_in_force(c))
                        continue;
                if (a->current == 0 && a->serial == 0 && !is_suspended(c, g))
                        found(c, g, a);
                if (a->owner != NODE_NONE && peer_present(c, a->owner))
                        take_request(c, g, a);
                if (a->begin != COPIES_KEPT && has_begun(c, g, a))
                        edit(c, g)->begin = COPIES_KEPT;
        }
}

/* --- Data loss that an operator accepts --- */

/* Makes the data on `node` the group's data, for `haven move --accept-loss`. */
enum order_error copies_accept(struct cluster *c, uint8_t g, uint8_t node)
{
        const struct assignment *a = assigned(c, g);
        const struct cluster_group *group = &c->settings->group[g];

        if (!group->copies || node == NODE_NONE || !lists(group, node))
                return ORDER_NOT_POSSIBLE;
        if (!copies_in_force(c))
                return ORDER_EARLIER;
        if (a->owner != NODE_NONE && peer_present(c, a->owner) &&
            !peer_released(c, a->owner, g, a->owner_boot, a->epoch))
                return ORDER_SERVED;
        enum copy_state state = copy_on(c, node, g).state;
        if (!peer_present(c, node) || state == COPY_UNKNOWN || state == COPY_NONE)
                return ORDER_NO_DATA;
        choose(c, g, node, COPIES_CHOSEN);
        return ORDER_DONE;
}
