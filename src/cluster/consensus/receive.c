/* Processes incoming messages, and tracks which peers and links are up.
 *
 * The content of a message counts only if the message is proven, that is, if it shows that the peer currently
 * receives this node's messages. The proof is the message's echo, which must name a message that this
 * haven-core sent less than `dead` ago. Replayed messages, messages over a one-way link and packets from
 * before this haven-core started all fail that test. A message without proof shows only that the peer is not
 * silent. It triggers a reply, which the peer can echo in its next message. */
#include "base/duration.h"
#include "cluster/cluster_internal.h"

#include <string.h>

const struct sent_message *peer_find_sent_message(const struct peer *p, uint32_t seq)
{
        const struct sent_message *s = &p->sent[seq % SENT_HISTORY_SIZE];

        return seq != 0 && s->seq == seq ? s : nullptr;
}

static bool echoes_recent_own_message(const struct cluster *c, const struct peer *p, const struct message *m)
{
        if (incarnation_compare(m->echo.incarnation, c->self) != 0)
                return false;
        const struct sent_message *s = peer_find_sent_message(p, m->echo.seq);
        return s && span_between(s->at, c->now).us < c->timing.dead.us;
}

/* Handles a restart of the peer's haven-core or supervisor. The sequence numbers, votes and pending replies
 * of the previous incarnation no longer apply. After a restart of the supervisor (havend), the peer's status
 * and group reports are discarded too. */
static void handle_peer_restart(struct cluster *c, uint8_t from, struct incarnation incarnation)
{
        struct peer *p = &c->peer[from];
        bool rebooted = p->incarnation.boot != incarnation.boot;

        if (p->incarnation.boot != 0 || p->incarnation.core != 0)
                cluster_log(c, EVENT_TRACE, CODE_NONE, cluster_node_name(c, from),
                            "restart detected: %s was restarted on that node",
                            rebooted ? "havend" : "the haven-core process");
        p->incarnation = incarnation;
        p->first_heard = c->now;
        p->release = PEER_RELEASE_UNKNOWN;
        p->heard_seq = p->proven_seq = p->leader_seq = 0;
        p->prevoted = p->voted = p->prevote_given = false;
        p->result = (struct cluster_command_result){0};
        p->send_pending = true;
        tuning_reset_peer(p);
        restart_cost_reset_peer(p);
        if (rebooted) {
                p->heard = INSTANT_LONG_AGO;
                p->status = (struct peer_status){0};
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        c->facts[g][from] = (struct peer_group_status){0};
                /* Do not report the links as late for the time in which the node was down. */
                memset(p->link, 0, sizeof(p->link));
        }
}

/* Announces the group's addresses again if this node runs the group. After two nodes have held an address,
 * other hosts may have cached the MAC address of either one. */
static void announce_addresses(struct cluster *c, uint8_t group)
{
        if (c->ownership[group].state == OWNERSHIP_STARTED && !c->settings->group[group].everywhere)
                cluster_add_action(c, ACTION_ANNOUNCE_ADDRESSES, group, c->ownership[group].epoch, false);
}

static void store_peer_status(struct cluster *c, struct peer *p, const struct message *m)
{
        struct peer_status *is = &p->status;

        is->members = m->members;
        is->config = m->config;
        is->feature_level = m->feature_level;
        is->invalid_voter = m->invalid_voter;
        is->reverted = m->history.reverted;
        is->leaving = m->leaving;
        is->left = m->left;
        is->detached = m->detached;
        is->term = m->term;
        is->newest = m->newest;
        is->committed = m->committed;
        is->watchdog = m->watchdog;
        is->disk_error = m->disk_error;
        if (m->penalty < is->penalty)
                p->penalty_lowered_at = c->now;
        is->penalty = m->penalty;
}

static void store_group_reports(struct cluster *c, const struct message *m)
{
        /* If the message requests a lock, create the lock's group first. Otherwise the loop below would skip
         * the sender's report about that group as unknown. */
        lock_on_peer_request(c, m->lock);
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                c->facts[g][m->from].configured = c->facts[g][m->from].not_ready = false;
        for (uint8_t i = 0; i < m->group_count; i++) {
                int g = cluster_group_index(c, m->group[i].group);
                if (g < 0)
                        continue;
                struct peer_group_status *is = &c->facts[g][m->from];
                if (is->report.state >= OWNERSHIP_STARTING && m->group[i].state == OWNERSHIP_NONE)
                        announce_addresses(c, (uint8_t)g);
                if (!epoch_equal(is->report.sealed, m->group[i].sealed))
                        is->sealed_at = c->now;
                is->configured = true;
                is->not_ready = m->not_ready >> i & 1;
                is->report = m->group[i];
                flapping_record_node_state(c, (uint8_t)g, m->from, is->not_ready,
                                           is->report.state >= OWNERSHIP_STARTING);
        }
        for (uint8_t i = 0; i < m->replica_count; i++) {
                int g = cluster_group_index(c, m->replica[i].group);
                if (g >= 0)
                        c->facts[g][m->from].replica = m->replica[i];
        }
}

static void record_link_activity(struct cluster *c, uint8_t from, uint8_t link)
{
        if (link < CLUSTER_LINKS_MAX)
                c->peer[from].link[link].heard = c->now;
}

void cluster_receive_duplicate(struct cluster *c, uint8_t from, uint8_t link)
{
        if (from >= c->settings->node_count || is_self(c, from))
                return;
        tuning_on_duplicate(c, from, link);
        record_link_activity(c, from, link);
}

static void process_two_way_peer_message(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];

        p->heard = c->now;
        p->proven_seq = m->seq;
        c->ever_heard = true;
        store_peer_status(c, p, m);
        store_group_reports(c, m);
        history_record_peer(c, m);
        for (uint8_t i = 0; i < c->settings->link_count; i++)
                p->link[i].peer_receives = m->working_links & 1U << i;
        /* Ignore votes, commands and leases from a sender whose digest of the cluster's members differs from
         * this node's (rule 26). */
        if (m->members != cluster_membership_digest(c)) {
                if (c->state.document.version.n == 0 && m->has_document)
                        membership_join(c, &m->document, from);
                return;
        }
        cluster_receive_command(c, from, m);
        /* A reverted node has kept its term, and would follow no leader of a lower one. */
        if (m->term > c->state.term && (!m->invalid_voter || m->history.reverted))
                election_raise_term(c, m->term);
        election_on_message(c, from, m);
        if (m->is_leader && m->term == c->state.term)
                follower_on_leader_message(c, from, m);
        else if (m->has_document && !m->invalid_voter && !m->is_leader &&
                 version_compare(m->document.version, c->state.document.version) > 0 &&
                 c->role != ROLE_LEADER)
                /* A voter passes its newer replicated state on to a candidate (rule 7). */
                document_adopt(c, &m->document, from);
        if (c->role == ROLE_LEADER)
                leader_on_message(c, from, m);
}

/* Returns whether a message to the peer was sent just now. A message that does not echo a recent message of
 * this node normally gets an immediate reply, but not in this case. If the round trip takes longer than the
 * failure timeout, no echo is ever recent enough, and without this limit the nodes would answer each other's
 * replies forever. */
static bool has_just_sent(const struct cluster *c, const struct peer *p)
{
        const struct sent_message *s = peer_find_sent_message(p, p->next_seq - 1);

        return timing_uses_retransmission(&c->timing) && s &&
               span_between(s->at, c->now).us < c->timing.peer_interval.us / 2;
}

void cluster_receive_message(struct cluster *c, const struct message *m, uint8_t link)
{
        uint8_t from = m->from;

        if (from >= c->settings->node_count || is_self(c, from) || !is_self(c, m->to))
                return;
        struct peer *p = &c->peer[from];
        history_check_message(c, m);
        int order = incarnation_compare(m->incarnation, p->incarnation);
        if (order < 0 || (order == 0 && m->seq <= p->heard_seq))
                return; /* The message is from an earlier incarnation (rule 13), or is outdated. */
        if (order > 0)
                handle_peer_restart(c, from, m->incarnation);
        p->heard_seq = m->seq;
        tuning_on_message(c, m, link);
        restart_cost_on_message(c, m);
        /* The peer is running, even if it receives nothing from this node. */
        p->last_received = p->silent_from = c->now;
        c->shared.heard |= 1ULL << from;
        record_link_activity(c, from, link);
        if (echoes_recent_own_message(c, p, m))
                process_two_way_peer_message(c, from, m);
        else if (instant_reached(instant_add(c->now, span_us(c->timing.heartbeat.us / 2)),
                                 p->heartbeat_due) &&
                 !has_just_sent(c, p))
                p->send_pending = true;
}

static void mark_peer_up(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];

        if (p->up)
                return;
        p->up = true;
        p->up_since = c->now;
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                announce_addresses(c, g);
        p->send_pending = true; /* Notify only this peer, because nothing has changed for the others. */
        bool was_up =
                c->heard_before & 1ULL << node && span_between(c->started, c->now).us < c->timing.dead.us;
        cluster_log(c, was_up ? EVENT_TRACE : EVENT_NODE_UP, CODE_NODE_ONLINE, cluster_node_name(c, node),
                    "online: heartbeats pass in both directions%s",
                    p->status.reverted ? "; the machine was reverted to a snapshot, restored or cloned"
                    : p->status.invalid_voter
                            ? "; the node cannot vote, because its state file is missing or invalid"
                            : "");
}

static void mark_peer_down(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];
        char silent[SPAN_TEXT_SIZE];

        if (!p->up)
                return;
        p->up = false;
        if (span_between(p->flapped, c->now).us > span_s(600).us)
                p->flaps = 0;
        p->flapped = c->now;
        if (!p->status.left && p->flaps < PEER_FLAP_COUNT_MAX)
                p->flaps++;
        if (p->status.left && p->status.detached)
                cluster_log(
                        c, EVENT_NODE_DOWN, CODE_NODE_DETACHED, cluster_node_name(c, node),
                        "detached: havend was stopped on that node, and its groups were left running without monitoring");
        else if (p->status.left)
                cluster_log(c, EVENT_NODE_DOWN, CODE_NODE_LEFT, cluster_node_name(c, node),
                            "offline: havend was stopped on that node");
        else if (instant_before(p->heard, p->first_heard) &&
                 span_between(p->first_heard, c->now).us < c->timing.dead.us)
                cluster_log(
                        c, EVENT_NODE_DOWN, CODE_NODE_RESTARTED, cluster_node_name(c, node),
                        "offline: havend was restarted on that node and has not yet received a heartbeat from this node");
        else if (span_between(p->last_received, c->now).us < c->timing.dead.us)
                cluster_log(
                        c, EVENT_NODE_DOWN, CODE_NODE_ONE_WAY, cluster_node_name(c, node),
                        "offline: that node's heartbeats arrive here, but it does not receive this node's heartbeats on any link; check the firewalls");
        else
                cluster_log(c, EVENT_NODE_DOWN, CODE_NODE_UNREACHABLE, cluster_node_name(c, node),
                            "offline: no heartbeat on any link for %s; check its power, its network and "
                            "havend",
                            duration_format(span_between(p->heard, c->now), silent));
}

/* Logs that the peer's configuration differs or matches again, once this has lasted for
 * CONFIG_MISMATCH_GRACE. Reloading all nodes takes a while, and differences are normal during that time. */
static void check_config_mismatch(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];
        bool differs = p->status.config != c->settings->config;

        if (!p->up || p->status.config == 0 || differs == p->mismatch_logged) {
                p->config_since = INSTANT_LONG_AGO;
                return;
        }
        if (p->config_since.us == 0)
                p->config_since = c->now;
        if (!instant_reached(c->now, instant_add(p->config_since, CONFIG_MISMATCH_GRACE)))
                return;
        p->mismatch_logged = differs;
        if (differs)
                cluster_log(c, EVENT_CONFIG, CODE_CONFIG_DIFFERS, cluster_node_name(c, node),
                            "its configuration file differs from this node's; copy the same file to all "
                            "nodes and run 'haven reload'");
        else
                cluster_log(c, EVENT_CONFIG, CODE_CONFIG_MATCHES, cluster_node_name(c, node),
                            "its configuration file matches this node's file again");
}

static void check_link_delay(struct cluster *c, uint8_t node, uint8_t link)
{
        struct peer_link *l = &c->peer[node].link[link];
        span silent = span_between(l->heard, c->now);
        char text[SPAN_TEXT_SIZE];

        if (l->heard.us == 0 || c->peer[node].status.left)
                return;
        if (!l->late && silent.us >= c->settings->warn.us) {
                l->late = true;
                cluster_log(
                        c, EVENT_LINK, CODE_LINK_LATE, cluster_node_name(c, node),
                        "heartbeat link %d of %d is late: no heartbeat for %s; 'haven status --links' shows the state of each link",
                        link + 1, c->settings->link_count, duration_format(silent, text));
        } else if (l->late && silent.us < c->settings->warn.us) {
                l->late = false;
                cluster_log(c, EVENT_LINK, CODE_LINK_UP, cluster_node_name(c, node),
                            "heartbeat link %d of %d is up: heartbeats arrive again", link + 1,
                            c->settings->link_count);
        }
}

void peers_update_status(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (is_self(c, i))
                        continue;
                if (peer_heard_within(c, i, c->timing.dead))
                        mark_peer_up(c, i);
                else
                        mark_peer_down(c, i);
                check_config_mismatch(c, i);
                for (uint8_t l = 0; l < c->settings->link_count; l++)
                        check_link_delay(c, i, l);
        }
}
