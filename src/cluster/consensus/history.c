/* Recognizes that this node has gone back in time, and makes it begin anew (docs/internals/rules.md, rule 55).
 *
 * The node has a separate count for each other voter, and raises it only when that voter has told the present value
 * back. However long a reverted node runs without contact, it thus cannot catch up with what the voter remembers.
 *
 * Every message carries the receiver's mark, and a message counts only if it echoes one (receive.c). A node therefore
 * knows that it has gone back before a peer that knows so can count its vote, or vote for it. */
#include "cluster/cluster_internal.h"

#include <string.h>

/* A node with replicated data saves its counts this often. A copy that is reverted by less can go unnoticed. */
#define SAVE_INTERVAL span_s(1)
/* A vote waits for the write that is in progress, so these writes may keep a slow disk busy only for a tenth of the
 * time. */
#define SAVE_PAUSE_FACTOR 10
#define SAVE_INTERVAL_MAX span_s(10)
/* The node may have reached a higher boot count than the voter that has recognized it knows. */
#define BOOT_COUNT_MARGIN 64

static struct history_peer find_stored_peer(const struct history *stored, uint32_t id)
{
        for (size_t i = 0; id && i < DOCUMENT_NODES_MAX; i++)
                if (stored->peer[i].id == id)
                        return stored->peer[i];
        /* A node that was removed and is added again may remember any earlier count. */
        return (struct history_peer){.id = id, .count = stored->count};
}

void history_init(struct cluster *c, const struct history *stored)
{
        struct history *h = &c->state.history;

        *h = *stored;
        memset(h->peer, 0, sizeof(h->peer));
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i))
                        h->peer[i] = find_stored_peer(stored, c->settings->node_id[i]);
        if (!c->valid && h->lineage == 0)
                h->lineage = c->self.boot;
        c->history.saved = c->history.writing = *h;
        c->history.save_due = instant_add(c->now, SAVE_INTERVAL);
}

/* --- Recognition --- */

bool history_awaits_new_boot(const struct cluster *c)
{
        return c->state.history.reverted && c->state.history.lineage > c->self.boot;
}

static uint64_t max_u64(uint64_t a, uint64_t b)
{
        return a > b ? a : b;
}

void history_begin_anew(struct cluster *c, uint64_t known_boot, const char *voter)
{
        struct history *h = &c->state.history;

        if (history_awaits_new_boot(c) && h->lineage > known_boot)
                return;
        if (!h->reverted)
                cluster_log(
                        c, EVENT_MEMBER, CODE_STATE_OUTDATED, cluster_node_name(c, c->settings->self),
                        "this machine was reverted to a snapshot, restored or cloned, because %s remembers a later state of it; the node rejoins automatically, and its copies of replicated data do not count until they have caught up",
                        voter);
        h->lineage = max_u64(known_boot, max_u64(h->lineage, c->self.boot)) + BOOT_COUNT_MARGIN;
        h->reverted = true;
        c->valid = c->has_newest_state = false;
        if (c->role != ROLE_FOLLOWER)
                election_step_down(c, "this machine has gone back in time");
        /* A snapshot with memory has also brought back a lease. */
        c->shared.lease_end = instant_min(c->shared.lease_end, c->now);
        ownership_check_lease_expiry(c);
        replication_forget_copies(c);
        c->changed = true;
        cluster_request_save(c);
}

/* Handles the mark of this node that a voter remembers. `count` is this node's count for that voter, of which
 * `announced` is on disk. */
static void check_own_mark(struct cluster *c, struct history_mark heard, uint64_t *count, uint64_t announced,
                           const char *voter)
{
        struct history *h = &c->state.history;
        int order = history_mark_compare(heard, (struct history_mark){h->lineage, announced});

        if (order > 0) {
                history_begin_anew(c, heard.lineage, voter);
        } else if (order == 0 && *count == announced) {
                h->count = max_u64(h->count, ++*count);
                c->history.is_unsaved = true;
        }
}

/* Such a peer rejects this node's messages as replays. Earlier releases provide this evidence too. */
static bool echoes_later_message(const struct cluster *c, const struct message *m)
{
        int order = incarnation_compare(m->echo.incarnation, c->self);

        /* Without a boot count, the node has no vote anyway, and nothing to compare. */
        return c->self.boot != 0 && (order > 0 || (order == 0 && m->echo.seq >= c->peer[m->from].next_seq));
}

void history_check_message(struct cluster *c, const struct message *m)
{
        const char *name = cluster_node_name(c, m->from);

        if (echoes_later_message(c, m))
                history_begin_anew(c, m->echo.incarnation.boot, name);
        if (m->history.present)
                check_own_mark(c, m->history.heard, &c->state.history.peer[m->from].count,
                               c->history.saved.peer[m->from].count, name);
}

void history_check_arbiter_reply(struct cluster *c, const struct arbiter_reply *a)
{
        if (a->has_mark)
                check_own_mark(c, a->mark, &c->state.history.arbiter_count, c->history.saved.arbiter_count,
                               "the witness");
}

/* --- The exchange of marks --- */

void history_record_peer(struct cluster *c, const struct message *m)
{
        struct history_mark *heard = &c->state.history.peer[m->from].heard;
        int order = history_mark_compare(m->history.own, *heard);

        c->history.confirmed_by |= 1ULL << m->from;
        /* A downgrade drops the node's history, so the next upgrade would look like a revert. Once the feature level
         * forbids a downgrade, a peer without history has really gone back in time. */
        bool may_be_downgraded = c->state.document.feature_level < FEATURE_COMPARISON;
        if (m->history.present ? order > 0 : order != 0 && may_be_downgraded) {
                *heard = m->history.own;
                c->history.is_unsaved = true;
        }
}

struct history_report history_build_report(const struct cluster *c, uint8_t to)
{
        return (struct history_report){.present = true,
                                       .reverted = c->state.history.reverted,
                                       .own = {c->history.saved.lineage, c->history.saved.peer[to].count},
                                       .heard = c->state.history.peer[to].heard};
}

/* A clone can reach the witness although no node admits it. Its new lineage must not replace the original's. */
struct history_mark history_mark_for_arbiter(const struct cluster *c)
{
        const struct history *saved = &c->history.saved;

        return c->valid ? (struct history_mark){saved->lineage, saved->arbiter_count}
                        : (struct history_mark){0};
}

bool history_is_confirmed_by(const struct cluster *c, uint64_t nodes)
{
        nodes &= ~(1ULL << c->settings->self);
        return !history_awaits_new_boot(c) && (nodes == 0 || nodes & c->history.confirmed_by);
}

uint32_t cluster_lineage(const struct cluster *c)
{
        return (uint32_t)c->state.history.lineage;
}

/* --- Saving --- */

void history_on_save_begun(struct cluster *c)
{
        c->history.writing = c->state.history;
        c->history.is_unsaved = false;
        c->history.save_began = c->now;
        c->history.save_due = INSTANT_NEVER;
}

void history_on_saved(struct cluster *c)
{
        span pause = span_multiply(span_between(c->history.save_began, c->now), SAVE_PAUSE_FACTOR);

        c->history.saved = c->history.writing;
        c->history.save_due =
                instant_add(c->now, span_min(span_max(pause, SAVE_INTERVAL), SAVE_INTERVAL_MAX));
}

static bool has_copies(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                if ((group->replicated || group->mirrors) && is_in_node_list(group, c->settings->self))
                        return true;
        }
        return false;
}

/* --- Rejoining --- */

/* A new boot count tells the other nodes that all earlier assignments have ended (rule 13). */
static bool may_announce_new_boot(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (!c->settings->group[g].everywhere && c->ownership[g].state != OWNERSHIP_NONE)
                        return false;
        return c->history.saved.lineage == c->state.history.lineage && !c->leaving &&
               !unconfigured_is_any_group_running(c);
}

/* Returns whether this node has the newest term and replicated state that any voter still has. */
static bool has_caught_up_with_all_voters(const struct cluster *c, instant since)
{
        struct version own = c->state.document.version;

        for (uint64_t left = voters_all(c) & ~(1ULL << c->settings->self); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                const struct peer *p = &c->peer[node];
                if (!peer_is_online(c, node) || instant_before(p->heard, since) ||
                    p->status.members != cluster_membership_digest(c) || p->status.term > c->state.term ||
                    version_compare(p->status.newest, own) > 0)
                        return false;
        }
        return !arbiter_is_consulted(c) || c->settings->arbiter_stateless ||
               (!instant_before(c->arbiter.answered, since) && version_compare(c->arbiter.stored, own) <= 0);
}

/* If a majority was reverted, no leader can arise to readmit it. */
static void regain_vote_without_leader(struct cluster *c)
{
        instant waited = instant_add(c->started, c->timing.dead_with_drift);

        if (!instant_reached(c->now, waited) ||
            !instant_reached(c->now, instant_add(c->leader_heard, c->timing.dead)) ||
            !has_caught_up_with_all_voters(c, waited))
                return;
        election_regain_vote(c, c->settings->self);
        cluster_log(c, EVENT_MEMBER, CODE_NODE_READMITTED, cluster_node_name(c, c->settings->self),
                    "this node can vote again, because all voters are online and none has a newer state");
}

void history_update(struct cluster *c)
{
        if (history_awaits_new_boot(c))
                c->output->new_boot = may_announce_new_boot(c) ? c->state.history.lineage : 0;
        else if (c->state.history.reverted)
                regain_vote_without_leader(c);
        /* Without a leader, the disk must be free for the votes. */
        c->output->save_history = c->history.is_unsaved && c->leader != NODE_NONE &&
                                  instant_reached(c->now, c->history.save_due) && has_copies(c);
}
