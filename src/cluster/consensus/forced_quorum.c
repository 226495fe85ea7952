/* Restores the quorum after a majority of the voters has been lost (docs/internals/rules.md, rule 48).
 *
 * Once an operator has confirmed that every missing node is off, this node replaces the voters with the nodes
 * that are left. It does so in a term that the lost nodes cannot have reached, so the ordinary rules make
 * them adopt this state when they return, and an ordinary membership change gives them their votes back. */
#include "cluster/cluster_internal.h"

#include "base/text.h"
#include "cluster/append.h"
#include "cluster/groups/owner_history.h"
#include "cluster/placement/retry.h"

static uint8_t first_node(uint64_t nodes)
{
        return (uint8_t)__builtin_ctzll(nodes);
}

/* Returns the members from which no message has arrived for the failure timeout, or that have left. */
static uint64_t silent_nodes(const struct cluster *c)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) &&
                    (c->peer[i].status.left ||
                     instant_reached(c->now, instant_add(c->peer[i].silent_from, c->timing.dead))))
                        nodes |= node_bit(i);
        return nodes & (voters_all(c) | voters_configured(c));
}

/* Returns the members that are offline, including those that this node hears but does not reach. */
static uint64_t undeclared_missing_nodes(const struct cluster *c)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                nodes |= peer_is_online(c, i) ? 0 : node_bit(i);
        return nodes & (voters_all(c) | voters_configured(c)) & ~c->declared_off;
}

static bool has_cluster_state(const struct cluster *c, uint8_t node)
{
        if (is_self(c, node))
                return c->valid && c->state.document.voters != 0;
        return peer_is_online(c, node) && !c->peer[node].status.invalid_voter &&
               c->peer[node].status.newest.n != 0;
}

/* Returns this node and the online voters whose votes count. */
static uint64_t surviving_voters(const struct cluster *c)
{
        uint64_t nodes = node_bit(c->settings->self);

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && is_voter(c, i) && peer_is_online(c, i) && peer_is_valid_voter(c, i))
                        nodes |= node_bit(i);
        return nodes;
}

/* Returns whether an ordinary election can still succeed, if only after `start-wait`. */
static bool is_election_possible(const struct cluster *c)
{
        bool arbiter =
                arbiter_is_strong(c) ? cluster_quorum_status(c, c->now).arbiter_present : !c->arbiter_refused;

        return is_voter(c, c->settings->self) && voters_could_have_quorum(c, surviving_voters(c), arbiter);
}

static bool may_force_quorum(const struct cluster *c)
{
        return has_cluster_state(c, c->settings->self) && cluster_node_indices_match(c) && !c->leaving &&
               !c->persistence.error && !cluster_has_lease(c, c->now) && !is_election_possible(c);
}

/* The lost nodes may have served clients after the last version that this node has. */
static void doubt_all_copies(struct cluster *c)
{
        replication_clear_sync_sets(c);
        owner_history_forget(c);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = document_find_group(&c->state.document, c->settings->group[g].id);
                if (a && c->settings->group[g].mirrors)
                        a->files_in_doubt = true;
        }
}

static void force_quorum(struct cluster *c, uint32_t wall_clock_s)
{
        uint32_t term = c->state.term + FORCED_TERM_INCREMENT;
        uint64_t survivors = surviving_voters(c);

        doubt_all_copies(c);
        election_raise_term(c, wall_clock_s > term ? wall_clock_s : term);
        membership_record_members(c);
        for (uint64_t left = c->declared_off; left; left &= left - 1)
                fencing_record_node_off(c, first_node(left));
        struct document *d = document_edit(c);
        d->version = (struct version){.term = c->state.term, .author = c->settings->self, .n = 1};
        d->voters = survivors;
        d->old_voters = 0;
        d->member[c->settings->self].fenced = 0;
        cluster_log(
                c, EVENT_QUORUM, CODE_QUORUM_FORCED, cluster_node_name(c, c->settings->self),
                "an operator confirmed that all missing nodes are off, so the remaining nodes continue without them; a missing node gets its vote back when it returns");
        c->campaign_due = c->now;
}

bool forced_quorum_confirm_off(struct cluster *c, const struct cluster_command *command,
                               enum command_error *ret_error)
{
        *ret_error = COMMAND_ERR_NO_LEADER;
        if (command->type != COMMAND_CONFIRM_OFF || command->wall_clock_s == 0 ||
            command->node >= c->settings->node_count || !may_force_quorum(c))
                return false;
        if (!(silent_nodes(c) & node_bit(command->node))) {
                if (is_self(c, command->node) || c->peer[command->node].last_received.us != 0)
                        *ret_error = COMMAND_ERR_NODE_ALIVE;
                return false;
        }
        *ret_error = COMMAND_OK;
        c->declared_off |= node_bit(command->node);
        if (undeclared_missing_nodes(c))
                return false;
        force_quorum(c, command->wall_clock_s);
        return true;
}

void forced_quorum_update(struct cluster *c)
{
        if (c->declared_off)
                c->declared_off &= cluster_has_lease(c, c->now) ? 0 : silent_nodes(c);
}

void forced_quorum_end_assignments(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (c->ownership[g].freezing.phase != FREEZE_NONE)
                        ownership_stop_group(c, g,
                                             "a node that is now off might have run the group meanwhile");
                else if (c->ownership[g].state == OWNERSHIP_NONE && !c->settings->group[g].everywhere)
                        ownership_abandon_assignment(c, g);
}

uint64_t forced_quorum_absent_nodes(const struct cluster *c)
{
        uint64_t nodes = 0;

        if (c->state.document.version.term < FORCED_TERM_INCREMENT)
                return 0;
        for (uint64_t left = voters_configured(c) & ~voters_all(c); left; left &= left - 1)
                if (c->state.document.member[first_node(left)].fenced)
                        nodes |= left & -left;
        return nodes;
}

bool forced_quorum_must_send_state(const struct cluster *c, uint8_t to, instant now)
{
        const struct peer *p = &c->peer[to];

        return p->status.newest.term + FORCED_TERM_INCREMENT <= c->state.document.version.term &&
               (p->heard.us != 0 || !is_voter(c, to)) && p->last_received.us != 0 &&
               instant_before(now, instant_add(p->last_received, c->timing.dead_with_drift));
}

/* --- Advice for the operator --- */

static void append_commands(const struct cluster *c, uint64_t nodes, uint8_t survivor, char *text,
                            size_t size)
{
        const char *before = "run";

        /* The name of a node that was removed from the configuration is unknown. */
        if (nodes & c->settings->vacant || __builtin_popcountll(nodes) > 2)
                append_formatted(text, size, "run 'haven confirm-off NODE' for each %s node",
                                 nodes & c->settings->vacant ? "offline or removed" : "offline");
        else
                for (; nodes; nodes &= nodes - 1, before = " and")
                        append_formatted(text, size, "%s 'haven confirm-off %s'", before,
                                         cluster_node_name(c, first_node(nodes)));
        append_formatted(text, size, " on %s", cluster_node_name(c, survivor));
}

bool cluster_lost_quorum_remedy(const struct cluster *c, char *text, size_t size)
{
        uint64_t silent = silent_nodes(c), online = 0, with_state = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                online |= peer_is_online(c, i) ? node_bit(i) : 0;
                with_state |= has_cluster_state(c, i) ? node_bit(i) : 0;
        }
        uint64_t stateless = online & ~with_state;
        if (!with_state && !silent && !c->valid) {
                text_copy(
                        text, size,
                        "no node has a cluster state; run 'haven init' on every node, and then restart havend there");
                return true;
        }
        if (!with_state || (has_cluster_state(c, c->settings->self) && is_election_possible(c)))
                return false;
        uint64_t undeclared = undeclared_missing_nodes(c);
        uint8_t survivor = c->declared_off ? c->settings->self : first_node(with_state);
        if (silent) {
                text_copy(text, size,
                          c->declared_off ? "if the other missing nodes are off too, "
                                          : "start havend on the offline nodes, or repair the network or the "
                                            "arbiter; if those nodes are off and will not return soon, ");
                append_commands(c, undeclared ? undeclared : silent, survivor, text, size);
        } else if (stateless && !undeclared) {
                text_format(text, size, "too many nodes have lost their state; stop havend on %s, ",
                            cluster_node_name(c, first_node(stateless)));
                append_commands(c, stateless & -stateless, survivor, text, size);
                append_formatted(text, size, ", and start havend again");
        }
        return silent || (stateless && !undeclared);
}
