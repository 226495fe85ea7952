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

#define CONFIG_PATIENCE span_s(10)

static int incarnation_compare(struct incarnation a, struct incarnation b)
{
        if (a.boot != b.boot)
                return a.boot < b.boot ? -1 : 1;
        return a.core < b.core ? -1 : a.core > b.core;
}

const struct sent *sent_find(const struct peer *p, uint32_t seq)
{
        const struct sent *s = &p->sent[seq % SENT_MAX];

        return seq != 0 && s->seq == seq ? s : NULL;
}

static bool proves(const struct cluster *c, const struct peer *p, const struct message *m)
{
        if (incarnation_compare(m->echo.of, c->self) != 0)
                return false;
        const struct sent *s = sent_find(p, m->echo.seq);
        return s && span_between(s->at, c->now).us < c->timing.dead.us;
}

/* Handles a restart of the peer's haven-core or supervisor. The sequence numbers, votes and pending replies
 * of the previous incarnation no longer apply. After a restart of the supervisor, neither do its reports. */
static void meet_incarnation(struct cluster *c, uint8_t from, struct incarnation incarnation)
{
        struct peer *p = &c->peer[from];
        bool rebooted = p->incarnation.boot != incarnation.boot;

        if (p->incarnation.boot != 0 || p->incarnation.core != 0)
                note(c, NOTE_TRACE, CODE_NONE, node_name(c, from),
                     "restart detected: %s was restarted on that node",
                     rebooted ? "havend" : "the haven-core process");
        p->incarnation = incarnation;
        p->met = c->now;
        p->heard_seq = p->proven_seq = p->lead_seq = 0;
        p->prevoted = p->voted = p->prevote_given = false;
        p->result = (struct order_result){0};
        p->speak = true;
        pacing_forget(p);
        restart_cost_forget(p);
        if (rebooted) {
                p->heard = INSTANT_LONG_AGO;
                p->is = (struct peer_facts){0};
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        c->facts[g][from] = (struct group_facts){0};
                /* Do not report the links as late for the time in which the node was down. */
                memset(p->link, 0, sizeof(p->link));
        }
}

/* Announces the group's addresses again if this node runs the group. After two nodes have held an address,
 * other hosts may have cached the MAC address of either one. */
static void announce(struct cluster *c, uint8_t group)
{
        if (c->tenure[group].hold == HOLD_STARTED && !c->settings->group[group].everywhere)
                act(c, ACTION_ANNOUNCE, group, c->tenure[group].epoch, false);
}

static void read_facts(struct cluster *c, struct peer *p, const struct message *m)
{
        struct peer_facts *is = &p->is;

        is->members = m->members;
        is->config = m->config;
        is->feature_level = m->feature_level;
        is->invalid_voter = m->invalid_voter;
        is->leaving = m->leaving;
        is->resigned = m->resigned;
        is->leads = m->leads;
        is->left = m->left;
        is->detached = m->detached;
        is->term = m->term;
        is->newest = m->newest;
        is->committed = m->committed;
        is->watchdog = m->watchdog;
        is->disk_error = m->disk_error;
        if (m->penalty < is->penalty)
                p->eased = c->now;
        is->penalty = m->penalty;
}

static void read_group_facts(struct cluster *c, const struct message *m)
{
        lock_heard(c, m->lock); /* Add the lock first, so that the sender's report about it is not skipped. */
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                c->facts[g][m->from].knows = c->facts[g][m->from].unable = false;
        for (uint8_t i = 0; i < m->hold_count; i++) {
                int g = group_index(c, m->hold[i].group);
                if (g < 0)
                        continue;
                struct group_facts *is = &c->facts[g][m->from];
                if (is->hold.state >= HOLD_STARTING && m->hold[i].state == HOLD_NONE)
                        announce(c, (uint8_t)g);
                if (!epoch_equal(is->hold.sealed, m->hold[i].sealed))
                        is->sealed_at = c->now;
                is->knows = true;
                is->unable = m->unable >> i & 1;
                is->hold = m->hold[i];
                flapping_track(c, (uint8_t)g, m->from, is->unable, is->hold.state >= HOLD_STARTING);
        }
        for (uint8_t i = 0; i < m->copy_count; i++) {
                int g = group_index(c, m->copy[i].group);
                if (g >= 0)
                        c->facts[g][m->from].copy = m->copy[i];
        }
}

static void link_heard(struct cluster *c, uint8_t from, uint8_t link)
{
        if (link < CLUSTER_LINKS_MAX)
                c->peer[from].link[link].heard = c->now;
}

void hear_copy(struct cluster *c, uint8_t from, uint8_t link)
{
        if (from >= c->settings->node_count || is_self(c, from))
                return;
        pacing_copy(c, from, link);
        link_heard(c, from, link);
}

static void hear_proven(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];

        p->heard = c->now;
        p->proven_seq = m->seq;
        c->ever_heard = true;
        read_facts(c, p, m);
        read_group_facts(c, m);
        for (uint8_t i = 0; i < c->settings->link_count; i++)
                p->link[i].they_hear = m->hears & 1U << i;
        /* Votes, commands and leases from another membership do not count (rule 26). */
        if (m->members != members(c)) {
                if (c->state.document.version.n == 0 && m->has_document)
                        membership_join(c, &m->document, from);
                return;
        }
        order_heard(c, from, m);
        if (m->term > c->state.term && !m->invalid_voter)
                term_raise(c, m->term);
        election_heard(c, from, m);
        if (m->leads && m->term == c->state.term)
                follower_heard_leader(c, from, m);
        else if (m->has_document && !m->invalid_voter && !m->leads &&
                 version_compare(m->document.version, c->state.document.version) > 0 &&
                 c->role != ROLE_LEADER)
                /* A voter passes its newer replicated state on to a candidate (rule 7). */
                document_adopt(c, &m->document, from);
        if (c->role == ROLE_LEADER)
                leader_heard(c, from, m);
}

/* Returns whether a message to the peer was sent just now, in which case an unproven message gets no
 * immediate reply. If the round trip takes longer than `dead`, no message is ever proven, and without this
 * limit the nodes would answer each other's replies forever. */
static bool has_just_spoken(const struct cluster *c, const struct peer *p)
{
        const struct sent *s = sent_find(p, p->next_seq - 1);

        return timing_asks(&c->timing) && s && span_between(s->at, c->now).us < c->timing.apart.us / 2;
}

void hear_message(struct cluster *c, const struct message *m, uint8_t link)
{
        uint8_t from = m->from;

        if (from >= c->settings->node_count || is_self(c, from) || !is_self(c, m->to))
                return;
        struct peer *p = &c->peer[from];
        int order = incarnation_compare(m->incarnation, p->incarnation);
        if (order < 0 || (order == 0 && m->seq <= p->heard_seq))
                return; /* The message is from an earlier incarnation (rule 13), or is outdated. */
        if (order > 0)
                meet_incarnation(c, from, m->incarnation);
        p->heard_seq = m->seq;
        pacing_heard(c, m, link);
        restart_cost_heard(c, m);
        /* The peer is running, even if it receives nothing from this node. */
        p->heard_at_all = p->silent_from = c->now;
        c->promise.heard |= 1ULL << from;
        link_heard(c, from, link);
        if (proves(c, p, m))
                hear_proven(c, from, m);
        else if (instant_reached(instant_add(c->now, span_us(c->timing.heartbeat.us / 2)), p->beat_due) &&
                 !has_just_spoken(c, p))
                p->speak = true;
}

static void notice_up(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];

        if (p->up)
                return;
        p->up = true;
        p->up_since = c->now;
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                announce(c, g);
        p->speak = true; /* Notify only this peer, because nothing has changed for the others. */
        bool was_up = c->known & 1ULL << node && span_between(c->started, c->now).us < c->timing.dead.us;
        note(c, was_up ? NOTE_TRACE : NOTE_NODE_UP, CODE_NODE_ONLINE, node_name(c, node),
             "online: heartbeats pass in both directions%s",
             p->is.invalid_voter ? "; the node cannot vote, because its state file is missing or invalid"
                                 : "");
}

static void notice_down(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];
        char silent[SPAN_TEXT];

        if (!p->up)
                return;
        p->up = false;
        if (span_between(p->flapped, c->now).us > span_s(600).us)
                p->flaps = 0;
        p->flapped = c->now;
        if (!p->is.left && p->flaps < FLAPS_MAX)
                p->flaps++;
        if (p->is.left && p->is.detached)
                note(c, NOTE_NODE_DOWN, CODE_NODE_DETACHED, node_name(c, node),
                     "detached: havend was stopped on that node, and its groups were left running without monitoring");
        else if (p->is.left)
                note(c, NOTE_NODE_DOWN, CODE_NODE_LEFT, node_name(c, node),
                     "offline: havend was stopped on that node");
        else if (instant_before(p->heard, p->met) && span_between(p->met, c->now).us < c->timing.dead.us)
                note(c, NOTE_NODE_DOWN, CODE_NODE_RESTARTED, node_name(c, node),
                     "offline: havend was restarted on that node and has not yet received a heartbeat from this node");
        else if (span_between(p->heard_at_all, c->now).us < c->timing.dead.us)
                note(c, NOTE_NODE_DOWN, CODE_NODE_ONE_WAY, node_name(c, node),
                     "offline: that node's heartbeats arrive here, but it does not receive this node's heartbeats on any link; check the firewalls");
        else
                note(c, NOTE_NODE_DOWN, CODE_NODE_UNREACHABLE, node_name(c, node),
                     "offline: no heartbeat on any link for %s; check its power, its network and "
                     "havend",
                     duration_readable(span_between(p->heard, c->now), silent));
}

/* Logs that the peer's configuration differs or matches again, once this has lasted for CONFIG_PATIENCE.
 * Reloading all nodes takes a while, and differences are normal during that time. */
static void watch_config(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];
        bool differs = p->is.config != c->settings->config;

        if (!p->up || p->is.config == 0 || differs == p->config_told) {
                p->config_since = INSTANT_LONG_AGO;
                return;
        }
        if (p->config_since.us == 0)
                p->config_since = c->now;
        if (!instant_reached(c->now, instant_add(p->config_since, CONFIG_PATIENCE)))
                return;
        p->config_told = differs;
        if (differs)
                note(c, NOTE_CONFIG, CODE_CONFIG_DIFFERS, node_name(c, node),
                     "its configuration file differs from this node's; copy the same file to all "
                     "nodes and run 'haven reload'");
        else
                note(c, NOTE_CONFIG, CODE_CONFIG_MATCHES, node_name(c, node),
                     "its configuration file matches this node's file again");
}

static void watch_link(struct cluster *c, uint8_t node, uint8_t link)
{
        struct peer_link *l = &c->peer[node].link[link];
        span silent = span_between(l->heard, c->now);
        char text[SPAN_TEXT];

        if (l->heard.us == 0 || c->peer[node].is.left)
                return;
        if (!l->late && silent.us >= c->settings->warn.us) {
                l->late = true;
                note(c, NOTE_LINK, CODE_LINK_LATE, node_name(c, node),
                     "heartbeat link %d of %d is late: no heartbeat for %s; 'haven status --links' shows the state of each link",
                     link + 1, c->settings->link_count, duration_readable(silent, text));
        } else if (l->late && silent.us < c->settings->warn.us) {
                l->late = false;
                note(c, NOTE_LINK, CODE_LINK_UP, node_name(c, node),
                     "heartbeat link %d of %d is up: heartbeats arrive again", link + 1,
                     c->settings->link_count);
        }
}

void peers_watch(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (is_self(c, i))
                        continue;
                if (peer_heard_within(c, i, c->timing.dead))
                        notice_up(c, i);
                else
                        notice_down(c, i);
                watch_config(c, i);
                for (uint8_t l = 0; l < c->settings->link_count; l++)
                        watch_link(c, i, l);
        }
}
