/* Decides whether this node may become the primary of a mirror (mirror_placement.h). */
#include "cluster/replication/mirror_placement.h"

#include "base/text.h"
#include "cluster/replication/mirror_timeline.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* How long a former primary waits for an online node to report its position. The wait is limited because
 * early releases never report one. */
#define POSITION_REPORT_TIMEOUT span_s(5)
/* How long a peer must need this node's files before the node offers them. In most cases the group starts
 * here in the meantime. */
#define SOURCE_DELAY span_s(2)

static bool is_set(instant t)
{
        return t.us != INSTANT_LONG_AGO.us;
}

/* Returns true once `condition` has held for `length`. `*since` keeps the time at which it began. */
static bool has_lasted(bool condition, instant *since, instant now, span length)
{
        *since = !condition ? INSTANT_LONG_AGO : is_set(*since) ? *since : now;
        return condition && instant_reached(now, instant_add(*since, length));
}

/* Two different timelines of the same rank compare as equal: neither is known to be newer. */
static int compare_positions(struct mirror_position a, struct mirror_position b)
{
        if (a.timeline != b.timeline)
                return timeline_compare(a.timeline, b.timeline, TIMELINE_RESTART_SHIFT);
        return (a.version > b.version) - (a.version < b.version);
}

static uint64_t newer_timeline(uint64_t a, uint64_t b)
{
        return a > b ? a : b;
}

static const struct mirror_peer *find_peer(const struct mirror_facts *f, int node)
{
        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++)
                if (p->node == node)
                        return p;
        return nullptr;
}

/* Returns true if the peer is online, and has said how recent its files are. */
static bool has_reported(const struct mirror_peer *p)
{
        return p && !p->offline && p->report.content != MIRROR_CONTENT_UNKNOWN &&
               (p->report.content != MIRROR_CONTENT_COPY || p->report.has_position);
}

static bool has_flag(const struct mirror_peer *p, enum mirror_report_flag flag)
{
        return !p->offline && p->report.flags & flag;
}

static bool has_remote_owner(const struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_peer *owner = find_peer(f, m->owner);

        return owner && !owner->offline;
}

/* Returns true if the peer has begun or replicated a timeline that ranks above all of this node's. */
static bool knows_later_timeline(const struct mirror_peer *p, const struct mirror_copy *c)
{
        return has_reported(p) &&
               timeline_compare(newer_timeline(p->report.opened, p->report.position.timeline),
                                newer_timeline(c->opened, c->position.timeline), TIMELINE_RESTART_SHIFT) > 0;
}

static bool is_ahead(const struct mirror_peer *p, const struct mirror_copy *c)
{
        return has_reported(p) && compare_positions(p->report.position, c->position) > 0;
}

static bool is_successor_accounted_for(const struct mirror_memory *m, const struct mirror_facts *f)
{
        return m->successor < 0 || has_reported(find_peer(f, m->successor));
}

static struct mirror_verdict verdict(enum mirror_obstacle obstacle, int node)
{
        return (struct mirror_verdict){.obstacle = obstacle, .node = node};
}

/* --- Observations --- */

void mirror_placement_init(struct mirror_memory *m, instant now)
{
        *m = (struct mirror_memory){.started = now, .owner = -1, .last_owner = -1, .successor = -1};
}

void mirror_placement_set_owner(struct mirror_memory *m, int self, int owner, struct epoch epoch, instant now)
{
        bool changed = owner != m->owner || !epoch_equal(epoch, m->epoch);

        if (owner >= 0 && owner != self) {
                m->successor = owner;
                m->successor_since = changed ? now : m->successor_since;
                m->successor_seen &= !changed;
        }
        /* Another node may have written since this copy was completed. */
        if (owner != self && (owner >= 0 || !epoch_equal(epoch, m->epoch)))
                m->complete = false;
        m->owner = owner;
        m->last_owner = owner >= 0 ? owner : m->last_owner;
        m->epoch = epoch;
}

static void observe(struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_peer *owner = find_peer(f, m->owner);
        const struct mirror_copy *c = &f->copy;
        bool leads = c->is_primary && f->duty >= MIRROR_DUTY_PROMOTED;

        if (owner && !owner->offline) {
                m->successor_seen = true;
                /* The lag ends with the owner's last heartbeat, or when its services stop. Neither the
                 * failure timeout nor the owner's wait for its replicas loses a write (M20). */
                if (!epoch_equal(owner->report.stopped, m->epoch))
                        m->owner_seen_at = instant_max(m->owner_seen_at, owner->heard);
        }
        if (leads) {
                m->was_primary = true;
                m->successor = -1;
                m->complete = false;
                m->written = c->position.version > 1 && c->position.timeline == c->opened ? c->position
                                                                                          : m->written;
        }
        m->exchanged &= !leads && !(c->connected && owner);
        if (!m->exchanged)
                m->up_to_date_at = instant_max(m->up_to_date_at, c->up_to_date_at);
}

static span lag_of(const struct mirror_memory *m)
{
        return is_set(m->up_to_date_at)
                       ? span_max(span_between(m->up_to_date_at, m->owner_seen_at), SPAN_ZERO)
                       : SPAN_FOREVER;
}

/* --- The first primary (M44) --- */

/* Returns true if the group last ran without this mirror. A copy from an earlier use of the directory then says
 * nothing about the files. The record is obsolete once this node has replicated them. */
static bool is_added_to_group(const struct mirror_memory *m, const struct mirror_facts *f)
{
        return !epoch_is_none(f->last_use.epoch) && !f->last_use.mirrored && !f->in_doubt &&
               !(f->copy.content == MIRROR_CONTENT_COPY && is_set(m->up_to_date_at));
}

/* A running group waits for no other node. A stopped one does, because that node might have run it since. */
static struct mirror_verdict judge_added_mirror(const struct mirror_facts *f)
{
        if (f->last_use.node != f->self)
                return verdict(MIRROR_FILES_IN_USE_ELSEWHERE, f->last_use.node);
        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++)
                if ((p->offline || f->notes_pending) && !f->last_use.continues &&
                    f->duty < MIRROR_DUTY_PROMOTED)
                        return verdict(MIRROR_FIRST_REPORT_MISSING, p->node);
        return verdict(MIRROR_READY, -1);
}

/* The first primary's files become the initial content. All other nodes must have reported that they have no
 * copy. A node with files takes precedence over an empty one, and the last one to have had the group over other
 * nodes with files. */
static struct mirror_verdict judge_first_primary(const struct mirror_memory *m, const struct mirror_facts *f)
{
        int last = epoch_is_none(f->last_use.epoch) ? m->last_owner : f->last_use.node;

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                enum mirror_content has = p->report.content;
                if (has == MIRROR_CONTENT_UNKNOWN)
                        return verdict(MIRROR_FIRST_REPORT_MISSING, p->node);
                if (has == MIRROR_CONTENT_COPY ||
                    (has == MIRROR_CONTENT_FOUND && (has != f->copy.content || p->node == last)))
                        return verdict(MIRROR_FIRST_COPY_MISSING, p->node);
        }
        return verdict(MIRROR_READY, -1);
}

/* --- Whether the files are recent enough (M19, M22) --- */

bool mirror_placement_lacks_final_changes(const struct mirror_facts *f)
{
        return f->stopped_node >= 0 && compare_positions(f->stopped_position, f->copy.position) > 0;
}

/* This node was the last primary as far as it knows. A crash can have lost changes that a replica has, and
 * another node can have been the primary since. A replica without the database could not take over, so the node
 * does not wait for those changes (M45). */
static struct mirror_verdict judge_former_primary(struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_copy *c = &f->copy;
        int offline = -1, unheard = -1, unreported = -1;

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                bool has_more = c->unpublished || f->skips_database ||
                                (f->stopped_node == f->self &&
                                 compare_positions(f->stopped_position, p->report.position) > 0);
                if (knows_later_timeline(p, c) ||
                    (p->report.position.timeline == c->opened && is_ahead(p, c) && !has_more))
                        return verdict(MIRROR_PEER_IS_NEWER, p->node);
                offline = p->offline ? p->node : offline;
                unheard = p->offline && !is_set(p->heard) ? p->node : unheard;
                unreported = !p->offline && !has_reported(p) ? p->node : unreported;
        }
        if (c->damaged && !f->skips_database && (offline >= 0 || unreported >= 0))
                return verdict(MIRROR_FILES_LOST, offline >= 0 ? offline : unreported);
        bool awaits = !m->was_primary && unreported >= 0;
        if (!has_lasted(awaits, &m->awaiting_reports_since, f->now, POSITION_REPORT_TIMEOUT) && awaits)
                return verdict(MIRROR_AWAITS_REPORT, unreported);
        /* With a majority or a strong arbiter, this node would have learned of a later owner (M33). */
        if (f->weak_arbiter && !m->was_primary && unheard >= 0 &&
            instant_before(f->now, instant_add(m->started, f->start_wait)))
                return verdict(MIRROR_AWAITS_PEER, unheard);
        return (struct mirror_verdict){.node = -1, .alone = f->weak_arbiter && offline >= 0};
}

/* Returns true if the last primary is online again but has lost changes that this replica has, and no other
 * online node has more. */
static bool is_ahead_of_last_primary(const struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_report *last = nullptr;

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                if (is_ahead(p, &f->copy))
                        return false;
                if (has_reported(p) && (!last || p->report.opened > last->opened))
                        last = &p->report;
        }
        return last && last->opened == f->copy.position.timeline && !last->unpublished &&
               compare_positions(last->position, f->copy.position) < 0 && is_successor_accounted_for(m, f);
}

static struct mirror_verdict judge_replica(const struct mirror_memory *m, const struct mirror_facts *f)
{
        /* The lag is unknown if this node has never been in contact with the latest primary. */
        bool known = is_set(m->up_to_date_at) && (m->successor < 0 || m->successor_seen);
        span unconfirmed =
                m->owner == f->self || has_remote_owner(m, f) ? MIRROR_CONFIRM_INTERVAL : SPAN_ZERO;

        if ((known && span_sub(lag_of(m), unconfirmed).us <= f->loss.us) || is_ahead_of_last_primary(m, f))
                return verdict(MIRROR_READY, -1);
        return verdict(known ? MIRROR_LAGS : MIRROR_MAY_BE_OUTDATED, -1);
}

/* A node that refuses to follow the primary may take over only if that primary yields (M32). Of several such
 * nodes, the one that an operator has chosen takes over, or else the one with the newest files. */
static struct mirror_verdict judge_forked_node(const struct mirror_facts *f)
{
        bool invited = false;

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                if (has_flag(p, MIRROR_REPORT_FORKED) &&
                    (has_flag(p, MIRROR_REPORT_CHOSEN) || knows_later_timeline(p, &f->copy) ||
                     (is_ahead(p, &f->copy) && f->copy.opened <= f->copy.position.timeline)))
                        return verdict(MIRROR_PEER_IS_NEWER, p->node);
                invited |=
                        p->report.flags & MIRROR_REPORT_YIELDS && p->report.opened == f->copy.fork_timeline;
        }
        return verdict(invited ? MIRROR_READY : MIRROR_DIVERGED, -1);
}

/* After a forced quorum, only the other copies can tell what this node has missed (M36). */
static struct mirror_verdict judge_after_forced_quorum(const struct mirror_facts *f)
{
        struct mirror_verdict v = verdict(f->peer_count ? MIRROR_READY : MIRROR_MAY_BE_OUTDATED, -1);

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                if (!has_reported(p) && !p->offline)
                        return verdict(MIRROR_AWAITS_REPORT, p->node);
                if (!has_reported(p) || p->report.content != MIRROR_CONTENT_COPY)
                        v = verdict(MIRROR_MAY_BE_OUTDATED, -1);
                else if (knows_later_timeline(p, &f->copy))
                        return verdict(MIRROR_PEER_IS_NEWER, p->node);
        }
        return v;
}

/* The records of a reverted copy went back with it, so only the other copies can tell what it lacks (rule 55). */
static struct mirror_verdict judge_reverted_copy(const struct mirror_facts *f)
{
        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                if (!has_reported(p))
                        return verdict(MIRROR_MAY_BE_OUTDATED, -1);
                if (knows_later_timeline(p, &f->copy) || is_ahead(p, &f->copy))
                        return verdict(MIRROR_PEER_IS_NEWER, p->node);
        }
        return verdict(MIRROR_READY, -1);
}

static struct mirror_verdict judge(struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_copy *c = &f->copy;

        if (c->chosen || (c->content == MIRROR_CONTENT_COPY && f->duty >= MIRROR_DUTY_PROMOTED))
                return verdict(MIRROR_READY, -1);
        if (is_added_to_group(m, f))
                return judge_added_mirror(f);
        if (f->skips_database && f->database_node != f->self && f->duty < MIRROR_DUTY_PROMOTED)
                return verdict(MIRROR_LACKS_DATABASE, f->database_node);
        if (c->content != MIRROR_CONTENT_COPY)
                return judge_first_primary(m, f);
        if (c->fork_timeline)
                return judge_forked_node(f);
        if (f->reverted && judge_reverted_copy(f).obstacle != MIRROR_READY)
                return judge_reverted_copy(f);
        if (f->in_doubt && judge_after_forced_quorum(f).obstacle != MIRROR_READY)
                return judge_after_forced_quorum(f);
        if (mirror_placement_lacks_final_changes(f) && f->stopped_node != f->self &&
            !(f->stopped_node == m->owner && has_remote_owner(m, f)))
                return verdict(MIRROR_STOPPED_NODE_IS_AHEAD, f->stopped_node);
        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++)
                m->complete &= !knows_later_timeline(p, c);
        if (m->complete)
                return verdict(MIRROR_READY, -1);
        if (c->opened >= c->position.timeline && (m->owner < 0 || m->owner == f->self) &&
            is_successor_accounted_for(m, f))
                return judge_former_primary(m, f);
        return judge_replica(m, f);
}

/* A former primary that merely restarts keeps its rank. A takeover raises the rank, and raises it twice if
 * this node has not replicated the last owner, whose own takeover it has then missed. Adding the mirror
 * counts as an operator's decision, which outranks the copies from an earlier use of the directory. */
static uint64_t timeline_floor(const struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_copy *c = &f->copy;
        uint64_t newest = newer_timeline(newer_timeline(c->opened, c->position.timeline), c->fork_timeline);
        bool missed = m->successor >= 0 && instant_before(m->up_to_date_at, m->successor_since);

        if (is_added_to_group(m, f)) {
                for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++)
                        newest = newer_timeline(
                                newest, newer_timeline(p->report.opened, p->report.position.timeline));
                return timeline_advance(newest, TIMELINE_DECISION_SHIFT, 1);
        }
        if (c->opened >= c->position.timeline && m->successor < 0 && !c->fork_timeline)
                return 0;
        return timeline_advance(newest, TIMELINE_TAKEOVER_SHIFT, missed ? 2 : 1);
}

/* --- Preference --- */

/* Returns true if this node has changed no file since the history of a forked node left its own at `base`.
 * Changes at the end of that timeline were given up in the failover, unless this node has kept serving. */
static bool is_unchanged_since(const struct mirror_memory *m, const struct mirror_copy *c,
                               struct mirror_position base)
{
        return base.timeline && c->changed_timeline <= base.timeline &&
               (m->written.timeline < base.timeline ||
                (m->written.timeline == base.timeline && m->written.version <= base.version));
}

/* Returns the forked node to which this primary hands the group, or -1 (M32). */
static int find_node_to_yield_to(const struct mirror_memory *m, const struct mirror_facts *f)
{
        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++)
                if (has_flag(p, MIRROR_REPORT_FORKED) && f->copy.is_primary &&
                    (has_flag(p, MIRROR_REPORT_CHOSEN) || is_unchanged_since(m, &f->copy, p->report.base)))
                        return p->node;
        return -1;
}

static void decide_preference(struct mirror_memory *m, const struct mirror_facts *f,
                              struct mirror_decision *d)
{
        const struct mirror_peer *owner = find_peer(f, m->owner);
        const struct mirror_copy *c = &f->copy;
        bool holds = f->duty >= MIRROR_DUTY_ASSIGNED;

        d->newer_node = f->duty >= MIRROR_DUTY_PROMOTED ? find_node_to_yield_to(m, f) : -1;
        if (f->duty == MIRROR_DUTY_SERVING || c->connected)
                m->yields = d->newer_node >= 0;
        /* The group has already moved to a node that took over while this one was away. */
        m->yields |= c->fork_timeline && m->was_primary && is_unchanged_since(m, c, c->fork_base) &&
                     timeline_compare(c->fork_timeline, c->opened, TIMELINE_TAKEOVER_SHIFT) > 0;
        d->yields = m->yields;

        /* The replicas compare their positions before the failover begins (M19). */
        d->comparing =
                f->peer_count > 1 && c->content == MIRROR_CONTENT_COPY && !holds && owner && owner->overdue;
        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++)
                if (d->comparing && d->newer_node < 0 && p != owner && !p->overdue && is_ahead(p, c) &&
                    !has_flag(p, MIRROR_REPORT_FORKED))
                        d->newer_node = p->node;
        /* Stay less preferred until this copy has caught up with a primary. Otherwise the group could fail
         * back right after the other node has taken over. */
        if (d->newer_node >= 0 || (m->yields && holds))
                m->less_preferred_since = f->now;
        else if (holds || instant_before(m->less_preferred_since, m->up_to_date_at))
                m->less_preferred_since = INSTANT_LONG_AGO;
        d->less_preferred = is_set(m->less_preferred_since);
}

/* --- Completing the copies while the mirror has no primary (M34) --- */

/* Returns true if the peer is a better source than this node. Among equal copies, the last primary can have
 * changes that it never published. */
static bool is_better_source(const struct mirror_peer *p, const struct mirror_facts *f)
{
        bool peer_led = p->report.opened != 0, led = f->copy.opened != 0;

        if (is_ahead(p, &f->copy) && !has_flag(p, MIRROR_REPORT_FORKED) && !f->copy.unpublished)
                return true;
        return has_flag(p, MIRROR_REPORT_READY) &&
               compare_positions(p->report.position, f->copy.position) == 0 &&
               (peer_led != led ? peer_led : p->node < f->self);
}

/* Returns the peer whose files this node fetches, or -1. */
static int follow_source(struct mirror_memory *m, const struct mirror_facts *f)
{
        const struct mirror_position *own = &f->copy.position;

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                if (m->owner >= 0 || f->duty != MIRROR_DUTY_NONE || !has_flag(p, MIRROR_REPORT_SOURCE) ||
                    (m->is_source && p->node > f->self))
                        continue;
                m->complete = own->timeline == p->report.position.timeline &&
                              (m->complete || own->version >= p->report.position.version);
                return p->node;
        }
        return -1;
}

static void decide_source(struct mirror_memory *m, const struct mirror_facts *f, struct mirror_decision *d)
{
        bool needed = false, best = true;

        for (const struct mirror_peer *p = f->peer; p < f->peer + f->peer_count; p++) {
                needed |= has_reported(p) && p->report.has_flags &&
                          !has_flag(p, MIRROR_REPORT_READY | MIRROR_REPORT_FORKED);
                best &= m->is_source || !is_better_source(p, f);
        }
        bool offers = has_lasted(
                needed && best && d->source < 0 && m->owner < 0 && f->duty == MIRROR_DUTY_NONE &&
                        f->copy.content == MIRROR_CONTENT_COPY && !f->copy.fork_timeline && !f->copy.chosen &&
                        !f->skips_database && d->verdict.obstacle == MIRROR_READY && !d->verdict.alone,
                &m->needed_since, f->now, SOURCE_DELAY);
        if (offers && !m->is_source)
                m->opened_before_source = f->copy.opened;
        m->is_source = offers;
        m->complete |= offers;
        d->source = offers ? f->self : d->source;
        m->exchanged |= d->source >= 0;
}

/* --- The decision --- */

static struct mirror_report build_report(const struct mirror_memory *m, const struct mirror_facts *f,
                                         const struct mirror_decision *d)
{
        const struct mirror_copy *c = &f->copy;
        /* A source is announced once it has begun its own timeline, which includes all files on its disk. */
        bool offers =
                m->is_source && c->opened != m->opened_before_source && c->opened == c->position.timeline;

        struct epoch stopped = {0};
        if (f->duty != MIRROR_DUTY_SERVING)
                stopped = f->served;
        unsigned flags = (offers ? MIRROR_REPORT_SOURCE : 0) | (m->yields ? MIRROR_REPORT_YIELDS : 0);
        if (m->owner < 0 && d->verdict.obstacle == MIRROR_READY)
                flags |= MIRROR_REPORT_READY;
        if (c->fork_timeline && !m->yields)
                flags |= MIRROR_REPORT_FORKED | (c->chosen ? MIRROR_REPORT_CHOSEN : 0);
        return (struct mirror_report){.content = c->content,
                                      .has_position = d->source >= 0 || m->yields ||
                                                      (!c->is_primary && (d->comparing || !c->connected)),
                                      .position = c->position,
                                      .opened = c->opened,
                                      .unpublished = c->unpublished && !f->reverted,
                                      .has_flags = true,
                                      .flags = flags,
                                      .stopped = stopped,
                                      .base = c->fork_base};
}

static bool ends_revert(const struct mirror_facts *f)
{
        const struct mirror_copy *c = &f->copy;

        if (c->content != MIRROR_CONTENT_COPY)
                return c->content != MIRROR_CONTENT_UNKNOWN;
        return f->duty >= MIRROR_DUTY_PROMOTED || (c->connected && is_set(c->up_to_date_at));
}

struct mirror_decision mirror_placement_decide(struct mirror_memory *m, const struct mirror_facts *f)
{
        struct mirror_decision d = {0};

        assert(f->peer_count <= DOCUMENT_NODES_MAX && !find_peer(f, f->self));
        observe(m, f);
        d.source = follow_source(m, f);
        d.verdict = judge(m, f);
        d.ends_revert = ends_revert(f);
        d.lag = lag_of(m);
        d.timeline_floor = timeline_floor(m, f);
        decide_preference(m, f, &d);
        decide_source(m, f, &d);
        d.report = build_report(m, f, &d);
        return d;
}

/* The text in which a node describes its copy of a mirror to the other nodes:
 *
 *     empty
 *     found
 *     copy[ TIMELINE VERSION OPENED UNPUBLISHED][; FLAGS TERM N BASE_TIMELINE BASE_VERSION]
 *
 * Readers ignore what follows the fields that they know. */

static const char *const content_names[] = {"", "empty", "found", "copy"};

void mirror_report_format(const struct mirror_report *r, char text[static MIRROR_REPORT_SIZE])
{
        size_t n = text_format(text, MIRROR_REPORT_SIZE, "%s", content_names[r->content]);

        if (r->content == MIRROR_CONTENT_COPY && r->has_position)
                n += text_format(text + n, MIRROR_REPORT_SIZE - n, " %" PRIu64 " %" PRIu64 " %" PRIu64 " %d",
                                 r->position.timeline, r->position.version, r->opened, r->unpublished);
        if (r->content == MIRROR_CONTENT_COPY && r->has_flags)
                text_format(text + n, MIRROR_REPORT_SIZE - n, "; %u %u %u %" PRIu64 " %" PRIu64, r->flags,
                            r->stopped.term, r->stopped.n, r->base.timeline, r->base.version);
}

struct mirror_report mirror_report_parse(const char *text)
{
        struct mirror_report r = {0};
        int unpublished = 0;

        if (!text || strncmp(text, "copy", 4) != 0) {
                r.content = !text                        ? MIRROR_CONTENT_UNKNOWN
                            : strcmp(text, "empty") == 0 ? MIRROR_CONTENT_EMPTY
                            : strcmp(text, "found") == 0 ? MIRROR_CONTENT_FOUND
                                                         : MIRROR_CONTENT_UNKNOWN;
                return r;
        }
        const char *more = strchr(text, ';');
        r.content = MIRROR_CONTENT_COPY;
        r.has_position = sscanf(text, "copy %" SCNu64 " %" SCNu64 " %" SCNu64 " %d", &r.position.timeline,
                                &r.position.version, &r.opened, &unpublished) == 4;
        r.unpublished = unpublished;
        r.has_flags = more && sscanf(more, "; %u %u %u %" SCNu64 " %" SCNu64, &r.flags, &r.stopped.term,
                                     &r.stopped.n, &r.base.timeline, &r.base.version) == 5;
        return r;
}
