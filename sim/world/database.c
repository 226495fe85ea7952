/* Simulates replicating database engines, and checks that no acknowledged write is lost (I6). */
#include "world/database.h"

#include "world/timeline.h"
#include "world/replica_invariants.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define REPORTS_MAX 32
#define LATELY_US   150000 /* a replica counts as responding for this long after a confirmation */
#define REPORT_US   200000 /* interval at which an unchanged report is repeated */
#define SETS_MAX    16
#define NEAR        4 /* a joining replica is waited for once it lags by at most this many writes */

struct mark {
        bool there;
        struct epoch epoch;
        uint32_t serial;
};

struct report {
        struct copies_seen seen;
        enum copy_state state;
        struct place place;
        bool leads;
        struct epoch epoch;
        uint64_t life; /* `life` of the core that receives the report */
};

/* The database files on a node's disk. */
struct data {
        bool there;
        struct place place;
        struct mark mark;
};

struct engine {
        struct engines *all; /* all engines of the group */
        uint8_t node;
        struct data data, kept;
        bool has_kept;
        struct mark memory; /* the marker that the node records separately from the data (K7) */
        /* The replication position that the node has recorded. It detects a restored backup whose marker is
         * still current. */
        struct place reached;
        struct version followed; /* newest version by which the replica chose a primary (K8) */
        /* The state of the database process. */
        bool leads;
        struct epoch epoch, left; /* `left`: the last epoch that ended, which is never resumed (K5) */
        uint64_t waits;
        uint32_t began[WORLD_NODES];
        struct place confirmed[WORLD_NODES];
        uint32_t session_of[WORLD_NODES];
        int64_t heard[WORLD_NODES];
        uint32_t acknowledged;
        uint32_t session; /* connection counter; confirmations of earlier connections are ignored */
        int64_t looks;    /* time at which haven-data has first inspected the data */
        uint64_t looks_life;
        int64_t busy; /* end of the current startup or rollback */
        /* The core's instructions: as requested (`wants`), in transit (`told`), and in effect (`obeys`). */
        bool wants_lead, told_lead, obeys_lead;
        struct epoch lead_epoch, told_epoch, obeys_epoch;
        struct cluster_copies told, obeys;
        int64_t told_at;
        uint64_t told_life, obeys_life;
        bool started_said;
        /* Reports to the core. */
        struct report report[REPORTS_MAX];
        uint32_t report_next;
        int64_t report_at, report_arrives;
};

/* The synchronous set in one version of the replicated state. */
struct set {
        struct version version;
        uint64_t nodes;
};

struct engines {
        uint8_t group;
        struct engine engine[WORLD_NODES];
        struct history history;
        bool any;                 /* some write has been acknowledged */
        struct place truth;       /* the last acknowledged write */
        struct epoch newest;      /* newest epoch in which an engine was the primary */
        bool loss_accepted;       /* an operator has accepted a loss of writes */
        struct set set[SETS_MAX]; /* ring buffer of the sets in recent versions, from any node */
        uint32_t set_count;
        struct set current;                    /* the set in the newest committed version */
        bool parted[WORLD_NODES][WORLD_NODES]; /* replication between two nodes is cut */
};

static struct engine *engine_of(const struct world *w, uint8_t group, uint8_t node)
{
        return &w->engines[group].engine[node];
}

/* Iterates over the node's engines: `for (e = NULL; (e = next_engine(w, node, e)) != NULL;)`. */
static struct engine *next_engine(const struct world *w, uint8_t node, const struct engine *before)
{
        uint8_t group = before ? (uint8_t)(before->all->group + 1) : 0;

        return group < w->config.copies ? engine_of(w, group, node) : NULL;
}

/* Returns the maximum delay between a core and haven-data, in microseconds. */
static uint32_t edge(const struct world *w)
{
        return w->config.engines_slow ? 120000 : 10000;
}

static uint64_t bit(uint8_t node)
{
        return 1ULL << node;
}

static enum copy_state look(const struct engine *e)
{
        const struct mark *mark = &e->data.mark, *memory = &e->memory;

        if (!e->data.there)
                return memory->there ? COPY_STALE : COPY_NONE;
        if (!mark->there || !memory->there)
                return memory->there ? COPY_STALE : COPY_FOUND;
        return epoch_equal(mark->epoch, memory->epoch) && mark->serial == memory->serial &&
                               history_has(&e->all->history, e->data.place, e->reached)
                       ? COPY_MARKED
                       : COPY_STALE;
}

/* --- Checks of I6 --- */

static void story(const struct world *w, const struct engine *e, const char *what)
{
        if (w->config.trace)
                fprintf(w->config.trace,
                        "[%10.3f] %s' engine of group%u %s (at %u.%u, epoch %u.%u, waits %llx)\n",
                        (double)w->now / 1000, world_name(w, e->node), e->all->group, what,
                        e->data.place.line, e->data.place.at, e->epoch.term, e->epoch.n,
                        (unsigned long long)e->waits);
}

static void check_promoted(struct world *w, const struct engine *e)
{
        struct engines *all = e->all;

        replicas_check_promotion(w, e->node, all->loss_accepted && e->obeys.begin == COPIES_CHOSEN);
        /* An engine that hung until a newer primary took over is harmless, as no replica confirms its
         * writes. */
        if (epoch_compare(e->epoch, all->newest) < 0)
                return;
        all->newest = e->epoch;
        if (all->loss_accepted && e->obeys.begin == COPIES_CHOSEN) {
                all->truth = e->data.place;
                all->loss_accepted = false;
                /* forget the committed set, whose version may rank above later ones */
                all->current = (struct set){0};
        } else if (all->any && !history_has(&all->history, e->data.place, all->truth)) {
                world_violate(w, VIOLATION_LOST, "an acknowledged write is not where the group is", e->node,
                              NODE_NONE);
        }
}

/* Checks that every member of the committed synchronous set has all acknowledged writes, so that a failover
 * would be safe at any moment. Data that was restored or replaced is exempt (K7). */
static void check_set(struct world *w, const struct engines *all)
{
        for (uint64_t left = all->any && !all->loss_accepted ? all->current.nodes : 0; left;
             left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                const struct engine *e = &all->engine[node];
                if (look(e) == COPY_MARKED && !history_has(&all->history, e->data.place, all->truth))
                        world_violate(w, VIOLATION_LOST, "a copy counts that lacks an acknowledged write",
                                      node, NODE_NONE);
        }
}

static void documented(struct world *w, struct engines *all, const struct document *d,
                       struct version committed)
{
        const struct assignment *a = document_group_const(d, world_group_id(all->group));
        struct set newest = {d->version, a && a->begin == COPIES_KEPT ? a->current : 0};

        if (!version_equal(all->set[(all->set_count + SETS_MAX - 1) % SETS_MAX].version, d->version))
                all->set[all->set_count++ % SETS_MAX] = newest;
        for (uint32_t i = 0; i < SETS_MAX && version_compare(committed, all->current.version) > 0; i++)
                if (version_equal(all->set[i].version, committed)) {
                        all->current = all->set[i];
                        check_set(w, all);
                }
}

void engines_documented(struct world *w, const struct document *d, struct version committed)
{
        for (uint8_t g = 0; g < w->config.copies; g++)
                documented(w, &w->engines[g], d, committed);
}

static void acknowledge(struct world *w, struct engine *e, uint32_t at)
{
        struct engines *all = e->all;
        struct place write = {e->data.place.line, at};

        e->acknowledged = at;
        world_note_write(w, all->group);
        replicas_check_write(w, e->node, e->waits);
        if (all->any && history_has(&all->history, all->truth, write))
                return;
        if (all->any && !history_has(&all->history, write, all->truth) && !all->loss_accepted)
                world_violate(w, VIOLATION_LOST, "a write is acknowledged beside another", e->node,
                              NODE_NONE);
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct engine *other = &all->engine[i];
                if (other != e && other->leads && epoch_compare(other->epoch, e->epoch) > 0 &&
                    !history_has(&all->history, other->data.place, write))
                        world_violate(w, VIOLATION_LOST,
                                      "a former owner acknowledges what its successor lacks", e->node, i);
        }
        all->any = true;
        all->truth = write;
        check_set(w, all);
}

/* --- The primary --- */

static void wait_for(struct engine *e, uint64_t nodes)
{
        for (uint64_t new = nodes & ~e->waits; new; new &= new - 1)
                e->began[__builtin_ctzll(new)] = e->data.place.at;
        e->waits = nodes;
}

static bool answers(const struct world *w, const struct engine *e, uint8_t node)
{
        return w->now - e->heard[node] < LATELY_US;
}

static uint32_t confirmed(const struct engine *e, uint8_t node)
{
        struct place p = e->confirmed[node];

        return e->heard[node] && history_has(&e->all->history, e->data.place, p) ? p.at : 0;
}

/* Updates the replicas for which the primary waits. A replica in `may_join` is added once it has nearly
 * caught up, and stays until the core removes it. */
static void apply_wait(struct world *w, struct engine *e)
{
        uint64_t nodes = e->obeys.wait & ~e->obeys.may_join;

        for (uint64_t left = e->obeys.wait & e->obeys.may_join; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (e->waits & bit(node) ||
                    (answers(w, e, node) && confirmed(e, node) + NEAR >= e->data.place.at))
                        nodes |= bit(node);
        }
        replicas_check_wait(w, e->node, nodes);
        wait_for(e, nodes);
}

static void write_some(struct world *w, struct engine *e)
{
        uint32_t kept = e->data.place.at + world_random(w, 4);

        e->data.place.at = kept;
        for (uint64_t left = e->waits; left; left &= left - 1) {
                uint32_t theirs = confirmed(e, (uint8_t)__builtin_ctzll(left));
                kept = theirs < kept ? theirs : kept;
        }
        if (kept > e->acknowledged && (e->waits || !e->obeys.strict))
                acknowledge(w, e, kept);
}

static void halt(struct world *w, struct engine *e, const char *why)
{
        if (!e->leads)
                return;
        story(w, e, why);
        e->leads = false;
        e->left = e->epoch;
        e->waits = 0;
        e->session++;
}

static void write_mark(struct engine *e)
{
        e->data.mark = e->memory = (struct mark){true, e->obeys.epoch, e->obeys.serial};
        e->reached = e->data.place;
}

/* Makes the engine the primary. Returns false if the engine cannot be the primary in this epoch. */
static bool promote(struct world *w, struct engine *e)
{
        if (epoch_compare(e->obeys_epoch, e->left) <= 0 ||
            (e->obeys.begin == COPIES_KEPT && look(e) != COPY_MARKED))
                return false;
        if (!e->data.there && e->obeys.begin == COPIES_EMPTY && e->memory.there)
                return false;
        e->data.there = true;
        /* Write the marker before the first write, or a new, empty database could replace this one. */
        if (e->obeys.mark)
                write_mark(e);
        memset(e->heard, 0, sizeof(e->heard));
        e->waits = 0;
        apply_wait(w, e); /* before the first write (K4) */
        e->epoch = e->obeys_epoch;
        e->acknowledged = e->data.place.at;
        check_promoted(w, e);
        history_branch(&e->all->history, &e->data.place);
        e->leads = true;
        story(w, e, "leads");
        return true;
}

static struct held *held_of(const struct world *w, const struct engine *e)
{
        return &w->machine[e->node].held[e->all->group];
}

static void tell_group(struct world *w, const struct engine *e, enum cluster_event_kind kind, span more)
{
        world_happen(w, span_add(more, span_us(world_random(w, 2000))),
                     (struct happening){.kind = HAPPEN_GROUP,
                                        .node = e->node,
                                        .life = held_of(w, e)->job,
                                        .serial = (uint32_t)w->machine[e->node].life,
                                        .group = e->all->group,
                                        .epoch = held_of(w, e)->epoch,
                                        .result = kind});
}

/* Promotes the engine, and reports the result as that of the group's start. The group counts as started only
 * when all its resources have started, so the database may accept writes long before that. */
static void try_to_lead(struct world *w, struct engine *e)
{
        /* the engine is still the primary under an earlier epoch */
        if (e->leads && !epoch_equal(e->epoch, e->obeys_epoch)) {
                halt(w, e, "ends its epoch for another");
                e->busy = w->now + world_random(w, 20000);
        }
        bool leads = e->leads || (w->now >= e->busy && promote(w, e));
        if (e->started_said || (!leads && w->now < e->busy))
                return;
        e->started_said = true;
        if (leads)
                tell_group(w, e, CLUSTER_EV_STARTED, w->machine[e->node].trouble.start_more);
        else
                tell_group(w, e, CLUSTER_EV_ENDED, SPAN_ZERO);
}

/* --- A replica --- */

static bool reaches(const struct world *w, const struct engines *all, uint8_t from, uint8_t to)
{
        return !world_cut_off(w, from, to) && !world_cut_off(w, to, from) && !all->parted[from][to];
}

static bool stands_still(const struct machine *m)
{
        return !m->powered || (m->paused && m->supervisor_paused);
}

static void follow(struct world *w, struct engine *e, uint8_t owner)
{
        const struct engine *o = &e->all->engine[owner];

        if (!o->leads || stands_still(&w->machine[owner]) || !reaches(w, e->all, e->node, owner) ||
            w->now < e->busy)
                return;
        /* Ignore instructions that are older than those last followed. Returning to an earlier primary would
         * roll back writes that this replica has confirmed since (K8). */
        if (version_compare(e->obeys.version, e->followed) < 0)
                return;
        e->followed = e->obeys.version;
        struct place both = history_meet(&e->all->history, e->data.place, o->data.place);
        /* no data yet, or writes that the primary lacks (K8) */
        if (!e->data.there || both.at < e->data.place.at) {
                if (e->data.there)
                        story(w, e, "takes back what only it has");
                /* A valid marker stays valid after the rollback, because no acknowledged write is
                 * discarded. */
                struct mark mark = look(e) == COPY_MARKED ? e->data.mark : (struct mark){0};
                e->data = (struct data){.there = true, .place = both, .mark = mark};
                if (mark.there)
                        e->reached = both;
                e->session++;
                e->busy = w->now + world_random(w, 60000);
                return;
        }
        e->data.place = history_up_to(&e->all->history, o->data.place, e->data.place.at + world_random(w, 8));
        world_happen(w, world_random_span(w, w->config.delay_min, w->config.delay_max),
                     (struct happening){.kind = HAPPEN_CONFIRM,
                                        .node = owner,
                                        .from = e->node,
                                        .group = e->all->group,
                                        .serial = e->session,
                                        .epoch = {e->data.place.line, e->data.place.at}});
}

void engine_on_confirm(struct world *w, const struct happening *h)
{
        struct engine *e = engine_of(w, h->group, h->node);

        if (!e->leads || !reaches(w, e->all, h->node, h->from) || h->serial < e->session_of[h->from])
                return;
        e->session_of[h->from] = h->serial;
        e->confirmed[h->from] = (struct place){h->epoch.term, h->epoch.n};
        e->heard[h->from] = w->now;
}

/* --- haven-data, between the core and the engine --- */

static void told(struct world *w, const struct machine *m, struct engine *e)
{
        if (machine_group(w, m, e->all->group) < 0)
                return;
        struct cluster_copies now = cluster_copies(m->brain, e->all->group);
        if (e->told_life == m->life && e->told.revision == now.revision && e->told_lead == e->wants_lead &&
            epoch_equal(e->told_epoch, e->lead_epoch))
                return;
        if (e->told_at <= w->now)
                e->told_at = w->now + world_random(w, edge(w));
        e->told = now;
        e->told_life = m->life;
        e->told_lead = e->wants_lead;
        e->told_epoch = e->lead_epoch;
}

void engine_told(struct world *w, struct machine *m)
{
        for (struct engine *e = NULL; (e = next_engine(w, machine_index(w, m), e)) != NULL;)
                told(w, m, e);
}

static void obey(struct world *w, const struct machine *m, struct engine *e)
{
        if (!m->core_up || e->told_life != m->life || w->now < e->told_at)
                return; /* the previous instructions stay in effect */
        if (e->obeys_lead && !e->told_lead)
                e->busy = w->now + world_random(w, 30000);
        /* Each attempt to join has its own position, even if the primary never stopped waiting (K1). */
        for (uint64_t new = e->told.may_join & ~e->obeys.may_join; new; new &= new - 1)
                e->began[__builtin_ctzll(new)] = e->data.place.at;
        e->obeys = e->told;
        e->obeys_lead = e->told_lead;
        e->obeys_epoch = e->told_epoch;
        e->obeys_life = e->told_life;
        if (!e->obeys_lead)
                halt(w, e, "is told to follow");
        if (e->obeys.mark && e->data.there && (e->leads || !e->obeys_lead)) {
                write_mark(e);
                check_set(w, e->all);
        }
}

static bool is_same(const struct copies_seen *a, const struct copies_seen *b)
{
        return a->revision == b->revision && a->waits == b->waits && a->complete == b->complete &&
               a->answers == b->answers;
}

static void report(struct world *w, const struct machine *m, struct engine *e)
{
        struct report *was = &e->report[(e->report_next + REPORTS_MAX - 1) % REPORTS_MAX];
        struct report r = {.state = look(e), .place = e->data.place, .leads = e->leads, .epoch = e->epoch};

        if (!m->core_up)
                return;
        if (e->looks_life != m->life) {
                e->looks_life = m->life;
                e->looks = w->now + world_random(w, 300000);
        }
        if (w->now < e->looks)
                return;
        r.life = m->life;
        r.seen.revision = e->obeys_life == m->life ? e->obeys.revision : 0;
        r.seen.waits = e->waits;
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (i == e->node || !answers(w, e, i))
                        continue;
                r.seen.answers |= bit(i);
                if (e->waits & bit(i) && confirmed(e, i) >= e->began[i])
                        r.seen.complete |= bit(i);
        }
        bool same = was->life == r.life && was->state == r.state && was->leads == r.leads &&
                    epoch_equal(was->epoch, r.epoch) && is_same(&was->seen, &r.seen);
        if (same && w->now - e->report_at < REPORT_US)
                return;
        e->report_at = w->now;
        int64_t arrives = w->now + world_random(w, edge(w) / 2);
        e->report_arrives = arrives > e->report_arrives ? arrives : e->report_arrives;
        e->report[e->report_next % REPORTS_MAX] = r;
        world_happen(w, span_us(e->report_arrives - w->now),
                     (struct happening){.kind = HAPPEN_REPORT,
                                        .node = e->node,
                                        .group = e->all->group,
                                        .life = m->life,
                                        .serial = e->report_next++});
}

void engine_on_report(struct world *w, const struct happening *h)
{
        struct machine *m = &w->machine[h->node];
        const struct engine *e = engine_of(w, h->group, h->node);
        struct report r = e->report[h->serial % REPORTS_MAX];

        if (!m->core_up || h->life != m->life || r.life != h->life || machine_group(w, m, h->group) < 0)
                return;
        if (m->paused) {
                world_happen(w, span_ms(1), *h);
                return;
        }
        machine_step(w, m,
                     &(struct cluster_event){.kind = CLUSTER_EV_COPY_STATE,
                                             .group = h->group,
                                             .copy = r.state,
                                             .position = r.place.at});
        if (r.leads)
                machine_step(w, m,
                             &(struct cluster_event){.kind = CLUSTER_EV_COPIES,
                                                     .group = h->group,
                                                     .epoch = r.epoch,
                                                     .seen = r.seen});
}

void engine_on_turn(struct world *w, const struct happening *h)
{
        struct machine *m = &w->machine[h->node];
        struct engine *e = engine_of(w, h->group, h->node);

        world_happen(w, span_us(4000 + world_random(w, 16000)), *h);
        if (stands_still(m))
                return;
        obey(w, m, e);
        if (e->obeys_lead && !e->started_said && !held_of(w, e)->waiting && m->core_up && w->now >= e->looks)
                try_to_lead(w, e);
        if (e->leads) {
                apply_wait(w, e);
                write_some(w, e);
        } else if (!e->obeys_lead && e->obeys.follow != NODE_NONE && e->obeys.revision) {
                follow(w, e, e->obeys.follow);
        }
        if (look(e) == COPY_MARKED)
                e->reached = e->data.place;
        report(w, m, e);
}

/* --- Requests from the core --- */

void engine_lead(struct world *w, struct machine *m, uint8_t g, struct epoch epoch)
{
        struct engine *e = engine_of(w, g, machine_index(w, m));

        e->wants_lead = true;
        e->lead_epoch = epoch;
        e->started_said = false;
}

void engine_leave(struct world *w, struct machine *m, uint8_t g)
{
        engine_of(w, g, machine_index(w, m))->wants_lead = false;
}

void engine_stopped(struct world *w, struct machine *m, uint8_t g)
{
        struct engine *e = engine_of(w, g, machine_index(w, m));

        e->obeys_lead = false;
        halt(w, e, "has stopped");
}

/* --- Startup and shutdown --- */

void engine_power_off(struct world *w, struct machine *m)
{
        for (struct engine *e = NULL; (e = next_engine(w, machine_index(w, m), e)) != NULL;) {
                halt(w, e, "loses its power");
                e->session++;
                e->wants_lead = e->obeys_lead = false;
                e->obeys = (struct cluster_copies){.follow = NODE_NONE};
                e->busy = w->now + LATELY_US * 2; /* a boot takes longer than failure detection */
        }
}

static void begin(struct world *w, uint8_t g)
{
        struct engines *all = &w->engines[g];

        all->group = g;
        history_branch(&all->history, &(struct place){0, 0});
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                all->engine[i].all = all;
                all->engine[i].node = i;
                all->engine[i].obeys.follow = NODE_NONE;
                world_happen(w, span_us(world_random(w, 20000)),
                             (struct happening){.kind = HAPPEN_ENGINE, .node = i, .group = g});
        }
}

void engines_begin(struct world *w)
{
        if (!w->config.copies)
                return;
        w->engines = calloc(w->config.copies, sizeof(*w->engines));
        assert(w->engines);
        for (uint8_t g = 0; g < w->config.copies; g++)
                begin(w, g);
}

void engines_end(struct world *w)
{
        for (uint8_t g = 0; g < w->config.copies; g++)
                history_end(&w->engines[g].history);
        free(w->engines);
}

/* --- Faults --- */

void world_break_engine(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];
        struct engine *e;

        if (!w->config.copies || !m->powered)
                return;
        e = engine_of(w, 0, node);
        bool led = e->leads;
        halt(w, e, "crashes");
        e->session++;
        e->busy = w->now + world_random(w, 100000);
        if (led && m->core_up && (m->held[0].exclusive || m->held[0].frozen) && !m->held[0].stopping &&
            epoch_equal(e->epoch, m->held[0].epoch))
                tell_group(w, e, CLUSTER_EV_ENDED, SPAN_ZERO);
}

void world_part_engines(struct world *w, uint8_t a, uint8_t b, bool parted)
{
        for (uint8_t g = 0; g < w->config.copies; g++)
                w->engines[g].parted[a][b] = w->engines[g].parted[b][a] = parted;
}

void world_keep_copy(struct world *w, uint8_t node)
{
        if (!w->config.copies)
                return;
        engine_of(w, 0, node)->kept = engine_of(w, 0, node)->data;
        engine_of(w, 0, node)->has_kept = true;
}

bool world_restore_copy(struct world *w, uint8_t node, bool nothing)
{
        struct engine *e = w->config.copies ? engine_of(w, 0, node) : NULL;

        if (!e || w->machine[node].powered || (!nothing && !e->has_kept))
                return false;
        e->data = e->kept;
        if (nothing)
                e->data = (struct data){0};
        story(w, e, nothing ? "has lost its data" : "has its data from a backup");
        return true;
}

void engine_forget(struct world *w, uint8_t node)
{
        for (struct engine *e = NULL; (e = next_engine(w, node, e)) != NULL;) {
                e->memory = (struct mark){0};
                e->followed = (struct version){0};
                e->left = (struct epoch){0};
                story(w, e, "is remembered by nobody");
        }
}

void world_accept_loss(struct world *w)
{
        if (w->config.copies)
                w->engines->loss_accepted = true;
}

uint32_t world_acknowledged(const struct world *w, uint8_t group)
{
        return w->engines[group].truth.at;
}
