/* Status messages about replicated data: which nodes a group waits for, what a failover would lose, and the
 * command that accepts the loss. */
#include "cluster/cluster_internal.h"
#include "cluster/replication/fetch.h"

#include "cluster/append.h"

#define NODE_UNDECIDED DOCUMENT_NODES_MAX

static const char *const replica_state_texts[REPLICA_DATA_STATE_COUNT] = {
        [REPLICA_DATA_UNKNOWN] = "has not reported the state of its data yet",
        [REPLICA_DATA_NONE] = "has no data",
        [REPLICA_DATA_UNMARKED] =
                "has data from before haven managed the group; the data to start from has not been chosen yet",
        [REPLICA_DATA_MARKED] = "has a copy of the data",
        [REPLICA_DATA_STALE] = "has data that was restored or replaced outside haven, and might be outdated",
};

static void append_nodes(const struct cluster *c, uint64_t nodes, char *text, size_t size)
{
        const char *before = "";

        for (; nodes; nodes &= nodes - 1) {
                append_formatted(text, size, "%s%s", before,
                                 cluster_node_name(c, (uint8_t)__builtin_ctzll(nodes)));
                before = nodes & (nodes - 1) & ((nodes & (nodes - 1)) - 1) ? ", " : " and ";
        }
}

/* Returns the node with the highest replication position among those that could take over the group if an
 * operator accepted the loss of data, or NODE_NONE. Returns NODE_UNDECIDED if the online copies cannot be
 * compared. */
static uint8_t most_advanced_replica(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint8_t found = NODE_NONE;
        uint64_t furthest = 0;
        bool comparable = true;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                struct replica_report copy = replication_node_report(c, node, g);
                enum eligibility p = eligibility_of_node(c, g, node);
                if ((p != ELIGIBILITY_OUT_OF_SYNC && p != ELIGIBILITY_NEVER_PROMOTED) ||
                    copy.state == REPLICA_DATA_NONE)
                        continue;
                comparable &= copy.state != REPLICA_DATA_UNKNOWN &&
                              (found == NODE_NONE || (copy.position && furthest));
                if (found == NODE_NONE || copy.position > furthest ||
                    (copy.position == furthest && p == ELIGIBILITY_OUT_OF_SYNC &&
                     group->never_promoted >> found & 1)) {
                        found = node;
                        furthest = copy.position;
                }
        }
        return comparable ? found : NODE_UNDECIDED;
}

/* Describes how much data is lost if the group continues on `node`. The estimate uses the last positions that
 * the synchronous nodes reported, and they may have advanced further before they fell silent. */
static void append_data_loss(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node,
                             char *text, size_t size)
{
        uint64_t has = node == NODE_UNDECIDED ? 0 : replication_node_report(c, node, g).position, maximum = 0;
        const char *unit = c->settings->group[g].position_unit;

        for (uint64_t left = a->sync_set; left; left &= left - 1) {
                uint64_t position = replication_node_report(c, (uint8_t)__builtin_ctzll(left), g).position;
                maximum = position > maximum ? position : maximum;
        }
        if (has == 0 || maximum == 0)
                append_formatted(text, size, "an unknown amount of recent writes would be lost");
        else if (maximum > has)
                append_formatted(text, size, "at least %llu%s%s would be lost",
                                 (unsigned long long)(maximum - has), unit[0] ? " " : "", unit);
        else
                append_formatted(text, size,
                                 "no writes are known to be missing, but the most recent ones might be lost");
}

static void append_accept_loss_command(const struct cluster *c, uint8_t g, uint8_t node, char *text,
                                       size_t size)
{
        append_formatted(text, size, "'haven move %s %s --accept-loss'", c->settings->group[g].name,
                         node == NODE_UNDECIDED ? "NODE" : cluster_node_name(c, node));
}

/* Explains why a group waits when it is unknown which node has its latest data. replication_clear_sync_sets()
 * has then cleared the synchronous set. */
static void explain_latest_data_unknown(const struct cluster *c, uint8_t g, char *text, size_t size)
{
        uint8_t node = most_advanced_replica(c, g);
        uint64_t away = 0;

        for (uint64_t left = group_node_mask(c, g); left; left &= left - 1)
                if (!peer_is_online(c, (uint8_t)__builtin_ctzll(left)))
                        away |= left & -left;
        if (away) {
                append_formatted(text, size, "waiting for ");
                append_nodes(c, away, text, size);
                append_formatted(text, size, ", which might hold newer data than the nodes that are online");
        } else {
                append_formatted(text, size, "it is unknown which node has the latest data of this group");
                node = NODE_UNDECIDED; /* The positions can belong to different histories. */
        }
        if (node == NODE_NONE)
                return;
        append_formatted(text, size, "; %s, run ",
                         away ? "only if that data is irrecoverable" : "after you have compared the copies");
        append_accept_loss_command(c, g, node, text, size);
}

/* Explains why a group waits when it has not been decided yet which node's data the group starts with. */
static enum reason_code explain_no_initial_data(const struct cluster *c, uint8_t g, char *text, size_t size)
{
        uint64_t unreachable = 0, with = 0;

        for (uint64_t left = group_node_mask(c, g); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                enum replica_data_state state = replication_node_report(c, node, g).state;
                if (!peer_is_online(c, node) || state == REPLICA_DATA_UNKNOWN)
                        unreachable |= 1ULL << node;
                else if (state != REPLICA_DATA_NONE)
                        with |= 1ULL << node;
        }
        uint8_t only = __builtin_popcountll(with) == 1 ? (uint8_t)__builtin_ctzll(with) : NODE_UNDECIDED;
        if (unreachable) {
                append_formatted(text, size, "the group has never been started; waiting for ");
                append_nodes(c, unreachable, text, size);
                append_formatted(text, size, " to report any existing data");
                if (with) {
                        append_formatted(text, size, "; to start without that data, run ");
                        append_accept_loss_command(c, g, only, text, size);
                }
                return CODE_WAITING_FOR_DATA_REPORT;
        }
        append_formatted(text, size, "existing data was found on ");
        append_nodes(c, with, text, size);
        append_formatted(text, size, "; choose the data to keep: ");
        append_accept_loss_command(c, g, only, text, size);
        return CODE_DATA_CHOICE_REQUIRED;
}

/* Returns the node's eligibility, but a fault of its data in preference to a failure record. Neither a retry nor
 * `haven clear` helps a node that may not be promoted. */
static enum eligibility data_eligibility(const struct cluster *c, uint8_t g, const struct assignment *a,
                                         uint8_t node)
{
        enum eligibility p = eligibility_of_node(c, g, node);

        return p == ELIGIBILITY_FAILED ? replication_eligibility(c, g, a, node) : p;
}

/* Explains the case in which an online replica has all acknowledged writes, but only an operator may promote
 * it (replication rule K10). Returns false if there is no such replica. */
static bool explain_manual_promotion(const struct cluster *c, uint8_t g, const struct assignment *a,
                                     char *text, size_t size)
{
        for (uint64_t left = a->sync_set; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (data_eligibility(c, g, a, node) != ELIGIBILITY_NEVER_PROMOTED ||
                    replication_node_report(c, node, g).state != REPLICA_DATA_MARKED)
                        continue;
                append_formatted(
                        text, size,
                        "%s has all acknowledged writes, but is never promoted automatically; wait for another node with the latest writes, or promote it with ",
                        cluster_node_name(c, node));
                append_accept_loss_command(c, g, node, text, size);
                return true;
        }
        return false;
}

bool replication_explain_if_blocked(const struct cluster *c, uint8_t g, const struct assignment *a,
                                    struct state_reason *ret_reason)
{
        char *text = ret_reason->text;
        size_t size = sizeof(ret_reason->text);

        if (!is_replicated(c, g))
                return false;
        if (a->sync_set == 0 && a->serial) {
                ret_reason->code = CODE_DATA_IN_DOUBT;
                explain_latest_data_unknown(c, g, text, size);
                return true;
        }
        if (a->sync_set == 0) {
                ret_reason->code = explain_no_initial_data(c, g, text, size);
                return true;
        }
        uint8_t replica, source;
        if (replication_find_fetch(c, g, a, &replica, &source)) {
                ret_reason->code = CODE_WAITING_FOR_LATEST_DATA;
                append_formatted(text, size, "waiting for %s to fetch the latest writes from %s",
                                 cluster_node_name(c, replica), cluster_node_name(c, source));
                if (eligibility_of_node(c, g, source) == ELIGIBILITY_NEVER_PROMOTED) {
                        append_formatted(
                                text, size,
                                "; %s has all acknowledged writes, but is never promoted automatically. To promote it anyway, run ",
                                cluster_node_name(c, source));
                        append_accept_loss_command(c, g, source, text, size);
                }
                return true;
        }
        for (uint64_t left = a->sync_set; left; left &= left - 1) {
                enum eligibility p = data_eligibility(c, g, a, (uint8_t)__builtin_ctzll(left));
                if (p != ELIGIBILITY_OFFLINE && p != ELIGIBILITY_OUT_OF_SYNC && p != ELIGIBILITY_NO_VOTE &&
                    p != ELIGIBILITY_NEVER_PROMOTED)
                        return false; /* A node with up-to-date data is ineligible for another reason. */
        }
        ret_reason->code = CODE_WAITING_FOR_LATEST_DATA;
        if (explain_manual_promotion(c, g, a, text, size))
                return true;
        append_formatted(text, size, "waiting for ");
        append_nodes(c, a->sync_set, text, size);
        append_formatted(text, size, ", because no other node has the latest writes");
        uint8_t node = most_advanced_replica(c, g);
        if (node == NODE_NONE)
                return true;
        append_formatted(text, size, "; to continue without those writes, run ");
        append_accept_loss_command(c, g, node, text, size);
        append_formatted(text, size, " (");
        append_data_loss(c, g, a, node, text, size);
        append_formatted(text, size, ")");
        return true;
}

void replication_explain(const struct cluster *c, uint8_t g, const struct assignment *a, char *text,
                         size_t size)
{
        if (!is_replicated(c, g) || !a)
                return;
        append_formatted(text, size, "copies in sync: ");
        if (a->sync_set)
                append_nodes(c, a->sync_set, text, size);
        else
                append_formatted(text, size, "not decided yet");
        append_formatted(text, size, "\n");
        for (uint64_t left = group_node_mask(c, g); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                struct replica_report copy = replication_node_report(c, node, g);
                /* A copy that was just created also reports REPLICA_DATA_STALE until it joins the synchronous
                 * set. */
                bool new = copy.state == REPLICA_DATA_STALE && a->sync_set && !(a->sync_set & 1ULL << node);
                append_formatted(text, size, "  %s %s", cluster_node_name(c, node),
                                 !peer_is_online(c, node) ? "is offline"
                                 : new && c->settings->group[g].asynchronous >> node & 1
                                         ? "has an asynchronous copy"
                                 : new ? "has a copy that is not in sync yet"
                                       : replica_state_texts[copy.state]);
                if (copy.position)
                        append_formatted(text, size, ", at replication position %llu",
                                         (unsigned long long)copy.position);
                append_formatted(text, size, "\n");
        }
        struct replica_report owner = {0};
        if (a->owner != NODE_NONE)
                owner = replication_node_report(c, a->owner, g);
        if (owner.requested && owner.requested != a->sync_set && epoch_equal(owner.epoch, a->epoch)) {
                append_formatted(
                        text, size,
                        "waiting for the cluster leader to record which nodes are in sync; the primary %s reports: ",
                        cluster_node_name(c, a->owner));
                append_nodes(c, owner.requested, text, size);
                append_formatted(text, size, "\n");
        }
}
