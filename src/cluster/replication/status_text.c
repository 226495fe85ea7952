/* Status messages about replicated data: which nodes a group waits for, what a failover would lose, and the
 * command that accepts the loss. */
#include "cluster/cluster_internal.h"

#include "cluster/append.h"

static const char *const copy_texts[COPY_STATES] = {
        [COPY_UNKNOWN] = "has not reported the state of its data yet",
        [COPY_NONE] = "has no data",
        [COPY_FOUND] =
                "has data from before haven managed the group; the data to start from has not been chosen yet",
        [COPY_MARKED] = "has a copy of the data",
        [COPY_STALE] = "has data that was restored or replaced outside haven, and might be outdated",
};

static void append_nodes(const struct cluster *c, uint64_t nodes, char *text, size_t size)
{
        const char *before = "";

        for (; nodes; nodes &= nodes - 1) {
                append(text, size, "%s%s", before, node_name(c, (uint8_t)__builtin_ctzll(nodes)));
                before = nodes & (nodes - 1) & ((nodes & (nodes - 1)) - 1) ? ", " : " and ";
        }
}

/* Returns the node with the highest replication position among those that could take over the group if the
 * loss were accepted, or NODE_NONE. */
static uint8_t best(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint8_t found = NODE_NONE;
        uint64_t furthest = 0;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                struct copy copy = copy_on(c, node, g);
                enum place p = fitness(c, g, node);
                if ((p != PLACE_COPY && p != PLACE_RESERVED) || copy.state <= COPY_NONE)
                        continue;
                if (found == NODE_NONE || copy.position > furthest ||
                    (copy.position == furthest && p == PLACE_COPY && group->never_promoted >> found & 1)) {
                        found = node;
                        furthest = copy.position;
                }
        }
        return found;
}

/* Describes the loss if the group continues on `node`. The estimate uses the last positions that the
 * synchronous nodes reported, and they may have advanced further before they fell silent. */
static void append_loss(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node,
                        char *text, size_t size)
{
        uint64_t has = copy_on(c, node, g).position, most = 0;
        const char *unit = c->settings->group[g].copies_unit;

        for (uint64_t left = a->current; left; left &= left - 1) {
                uint64_t position = copy_on(c, (uint8_t)__builtin_ctzll(left), g).position;
                most = position > most ? position : most;
        }
        if (has == 0 || most == 0)
                append(text, size, "an unknown amount of recent writes would be lost");
        else if (most > has)
                append(text, size, "at least %llu%s%s would be lost", (unsigned long long)(most - has),
                       unit[0] ? " " : "", unit);
        else
                append(text, size,
                       "no writes are known to be missing, but the most recent ones might be lost");
}

static void append_order(const struct cluster *c, uint8_t g, uint8_t node, char *text, size_t size)
{
        append(text, size, "'haven move %s %s --accept-loss'", c->settings->group[g].name,
               node_name(c, node));
}

static uint64_t listed(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < group->node_count; i++)
                nodes |= 1ULL << group->node[i];
        return nodes & ~c->settings->vacant;
}

/* Explains why a group waits when it is unknown which node has its latest data. copies_doubt() has then
 * cleared the synchronous set. */
static void tell_doubt(const struct cluster *c, uint8_t g, char *text, size_t size)
{
        uint8_t node = best(c, g);
        uint64_t away = 0;

        for (uint64_t left = listed(c, g); left; left &= left - 1)
                if (!peer_present(c, (uint8_t)__builtin_ctzll(left)))
                        away |= left & -left;
        if (away) {
                append(text, size, "waiting for ");
                append_nodes(c, away, text, size);
                append(text, size, ", which might hold newer data than the nodes that are online");
        } else {
                append(text, size,
                       "it is unknown which node has the latest data of this group; an operator must choose which data to keep");
        }
        if (node == NODE_NONE)
                return;
        append(text, size, "; to continue with the data on %s, run ", node_name(c, node));
        append_order(c, g, node, text, size);
}

/* Explains a group whose initial data has not been chosen yet. */
static enum code tell_undecided(const struct cluster *c, uint8_t g, char *text, size_t size)
{
        uint64_t unheard = 0, with = 0;

        for (uint64_t left = listed(c, g); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                enum copy_state state = copy_on(c, node, g).state;
                if (!peer_present(c, node) || state == COPY_UNKNOWN)
                        unheard |= 1ULL << node;
                else if (state != COPY_NONE)
                        with |= 1ULL << node;
        }
        if (unheard) {
                append(text, size, "the group has never been started; waiting for ");
                append_nodes(c, unheard, text, size);
                append(text, size, " to report any existing data");
                return CODE_WAITING_FOR_DATA_REPORT;
        }
        append(text, size, "existing data was found on ");
        append_nodes(c, with, text, size);
        append(text, size, "; choose the data to keep: ");
        append_order(c, g, with ? (uint8_t)__builtin_ctzll(with) : 0, text, size);
        return CODE_DATA_CHOICE_REQUIRED;
}

/* Explains the case in which an online replica has all acknowledged writes, but only an operator may promote
 * it (K10). Returns false if there is no such replica. */
static bool tell_reserved(const struct cluster *c, uint8_t g, const struct assignment *a, char *text,
                          size_t size)
{
        for (uint64_t left = a->current; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (fitness(c, g, node) != PLACE_RESERVED || copy_on(c, node, g).state != COPY_MARKED)
                        continue;
                append(text, size,
                       "%s has all acknowledged writes, but is never promoted automatically; wait for another node with the latest writes, or promote it with ",
                       node_name(c, node));
                append_order(c, g, node, text, size);
                return true;
        }
        return false;
}

bool copies_blocked(const struct cluster *c, uint8_t g, const struct assignment *a,
                    struct state_reason *ret_reason)
{
        char *text = ret_reason->text;
        size_t size = sizeof(ret_reason->text);

        if (!has_copies(c, g))
                return false;
        if (!copies_in_force(c)) {
                ret_reason->code = CODE_UPGRADE_REQUIRED;
                append(text, size,
                       "waiting until all nodes are upgraded to a release that supports replicated "
                       "data");
                return true;
        }
        if (a->current == 0 && a->serial) {
                ret_reason->code = CODE_DATA_IN_DOUBT;
                tell_doubt(c, g, text, size);
                return true;
        }
        if (a->current == 0) {
                ret_reason->code = tell_undecided(c, g, text, size);
                return true;
        }
        for (uint64_t left = a->current; left; left &= left - 1) {
                enum place p = fitness(c, g, (uint8_t)__builtin_ctzll(left));
                if (p != PLACE_OFFLINE && p != PLACE_COPY && p != PLACE_NO_VOTE && p != PLACE_RESERVED)
                        return false; /* A node with up-to-date data is ineligible for another reason. */
        }
        ret_reason->code = CODE_WAITING_FOR_LATEST_DATA;
        if (tell_reserved(c, g, a, text, size))
                return true;
        append(text, size, "waiting for ");
        append_nodes(c, a->current, text, size);
        append(text, size, ", because no other node has the latest writes");
        uint8_t node = best(c, g);
        if (node == NODE_NONE)
                return true;
        append(text, size, "; to continue without those writes, run ");
        append_order(c, g, node, text, size);
        append(text, size, " (");
        append_loss(c, g, a, node, text, size);
        append(text, size, ")");
        return true;
}

void copies_explain(const struct cluster *c, uint8_t g, const struct assignment *a, char *text, size_t size)
{
        if (!has_copies(c, g) || !a)
                return;
        append(text, size, "copies in sync: ");
        if (a->current)
                append_nodes(c, a->current, text, size);
        else
                append(text, size, "not decided yet");
        append(text, size, "\n");
        for (uint64_t left = listed(c, g); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                struct copy copy = copy_on(c, node, g);
                /* A copy that was just created also reports COPY_STALE until it joins the synchronous set. */
                bool new = copy.state == COPY_STALE && a->current && !(a->current & 1ULL << node);
                append(text, size, "  %s %s", node_name(c, node),
                       !peer_present(c, node)                                  ? "is offline"
                       : new && c->settings->group[g].asynchronous >> node & 1 ? "has an asynchronous copy"
                       : new ? "has a copy that is not in sync yet"
                             : copy_texts[copy.state]);
                if (copy.position)
                        append(text, size, ", at replication position %llu",
                               (unsigned long long)copy.position);
                append(text, size, "\n");
        }
        struct copy owner = {0};
        if (a->owner != NODE_NONE)
                owner = copy_on(c, a->owner, g);
        if (owner.asked && owner.asked != a->current && epoch_equal(owner.epoch, a->epoch)) {
                append(text, size,
                       "waiting for the cluster leader to record which nodes are in sync; the primary %s reports: ",
                       node_name(c, a->owner));
                append_nodes(c, owner.asked, text, size);
                append(text, size, "\n");
        }
}
