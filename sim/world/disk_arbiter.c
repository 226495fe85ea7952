/* The model of the disk arbiter. Each node runs the real voter (src/quorum/disk/voter.c) on simulated sectors.
 * Operations can be slow or fail, and an interrupted write can leave a torn sector.
 *
 * The model assumes two properties that the real I/O code ensures and docs/protocol-arbiters.md states.
 * First, a node has at most one write in progress, even across restarts. Second, no write from an earlier
 * boot reaches the disk after the first write of the next boot. */
#include "world/disk_arbiter.h"
#include "world/arbiter_model.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum sector_state { SECTOR_BLANK, SECTOR_GOOD, SECTOR_TORN };

struct sector {
        enum sector_state state;
        struct disk_record record;
        uint8_t document[DOCUMENT_BYTES_MAX];
};

enum progress { PROGRESS_TICK, PROGRESS_LAND, PROGRESS_READ, PROGRESS_DONE };

/* The haven-disk process of one node. It performs one operation at a time, even if the core restarts. */
struct station {
        struct disk_voter voter;
        uint64_t life; /* `life` of the core that owns the voter */
        bool busy;     /* an operation is in progress, perhaps from an earlier core */
        uint32_t number;
        bool writing; /* the write has not reached the disk yet */
        bool lands;   /* the write will reach the disk completely */
        bool tears;   /* the write will leave a torn sector */
        bool wrote;   /* the write will be reported as successful */
        bool fails;   /* the read will fail */
        struct sector on_its_way;
        unsigned which;
        struct voter_result result;
        /* the replicated state read from each node's sector */
        uint8_t documents[WORLD_NODES][DOCUMENT_BYTES_MAX];
        span slow; /* additional delay of each phase of an operation */
        bool held; /* a scenario is holding back the write */
        bool lost; /* the disk is unreachable, and operations hang until it is back */
};

struct disk_world {
        struct sector sector[WORLD_NODES][2];
        struct station station[WORLD_NODES];
        double error; /* probability that a read or a write fails */
};

static void *disk_begin(struct world *w)
{
        (void)w;
        return calloc(1, sizeof(struct disk_world));
}

static void disk_end(struct world *w, void *self)
{
        (void)w;
        free(self);
}

static void later(struct world *w, span in, uint8_t node, enum progress what, uint32_t number)
{
        uint32_t *data = malloc(sizeof(*data));

        assert(data);
        *data = number;
        arbiter_later(w, in, node, what, data);
}

static span io_time(struct world *w, const struct station *s)
{
        return span_add(s->slow, world_random_span(w, span_us(100), span_ms(4)));
}

/* --- Operations --- */

static void write_prepare(struct world *w, struct disk_world *d, struct station *s,
                          const struct voter_operation *op)
{
        bool fails = world_chance(w, d->error);

        s->writing = true;
        s->which = op->which;
        s->on_its_way.state = SECTOR_GOOD;
        s->on_its_way.record = op->record;
        memcpy(s->on_its_way.document, op->record.document, op->record.document_n);
        s->wrote = !fails;
        s->lands = !fails || world_random(w, 2);
        s->tears = !s->lands && world_random(w, 2);
}

static void operation_begin(struct world *w, struct disk_world *d, uint8_t node)
{
        struct machine *m = &w->machine[node];
        struct station *s = &d->station[node];
        struct voter_operation op;

        if (s->busy || s->life != m->life || !m->core_up || m->paused ||
            !disk_voter_begin(&s->voter, machine_clock(w, m), &op))
                return;
        s->busy = true;
        s->number++;
        s->result.wrote = false;
        s->fails = world_chance(w, d->error);
        if (op.write) {
                write_prepare(w, d, s, &op);
                later(w, io_time(w, s), node, PROGRESS_LAND, s->number);
        } else {
                s->result.read_began = machine_clock(w, m);
                later(w, io_time(w, s), node, PROGRESS_READ, s->number);
        }
}

static void land(struct disk_world *d, struct station *s, uint8_t node)
{
        struct sector *to = &d->sector[node][s->which];

        s->writing = false;
        if (s->tears)
                to->state = SECTOR_TORN;
        if (!s->lands)
                return;
        to->state = s->on_its_way.state;
        to->record = s->on_its_way.record;
        memcpy(to->document, s->on_its_way.document, to->record.document_n);
        to->record.document = to->document;
}

static enum disk_refusal newest_of(const struct sector two[static 2], unsigned *ret_which)
{
        bool good[2] = {two[0].state == SECTOR_GOOD, two[1].state == SECTOR_GOOD};

        *ret_which = !good[0] || (good[1] && two[1].record.seq > two[0].record.seq);
        if (good[0] || good[1])
                return DISK_OK;
        return two[0].state == SECTOR_TORN && two[1].state == SECTOR_TORN ? DISK_TORN : DISK_BLANK;
}

static void read_sectors(struct world *w, struct disk_world *d, struct station *s)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                unsigned which;
                s->result.found[i].is = newest_of(d->sector[i], &which);
                s->result.found[i].which = which;
                s->result.found[i].record = d->sector[i][which].record;
                memcpy(s->documents[i], d->sector[i][which].document, s->result.found[i].record.document_n);
                s->result.found[i].record.document = s->documents[i];
        }
}

static void done(struct world *w, struct disk_world *d, uint8_t node)
{
        struct machine *m = &w->machine[node];
        struct station *s = &d->station[node];
        struct arbiter_answer answer;
        instant asked;

        s->busy = false;
        s->result.read = !s->fails;
        bool of_this_core = s->voter.busy && s->life == m->life && m->core_up;
        if (of_this_core && disk_voter_done(&s->voter, &s->result, &answer, &asked))
                machine_step(w, m,
                             &(struct cluster_event){
                                     .kind = CLUSTER_EV_ARBITER, .asked = asked, .arbiter = &answer});
        operation_begin(w, d, node);
}

static void disk_happens(struct world *w, void *self, struct happening *h)
{
        struct disk_world *d = self;
        struct machine *m = &w->machine[h->node];
        struct station *s = &d->station[h->node];
        uint32_t number = *(const uint32_t *)h->data;

        if (h->serial == PROGRESS_TICK) {
                if (h->life != m->life)
                        return;
                operation_begin(w, d, h->node);
                later(w, span_us(w->config.heartbeat.us / 4), h->node, PROGRESS_TICK, 0);
                return;
        }
        if (number != s->number || !s->busy)
                return;
        if (s->held && h->serial == PROGRESS_LAND) {
                later(w, span_us(50), h->node, PROGRESS_LAND, number);
                return;
        }
        /* Retry until the disk is reachable and the core has resumed. */
        if (s->lost || (m->paused && h->serial == PROGRESS_DONE)) {
                later(w, span_ms(5), h->node, (enum progress)h->serial, number);
                return;
        }
        switch ((enum progress)h->serial) {
        case PROGRESS_TICK: break;
        case PROGRESS_LAND:
                land(d, s, h->node);
                s->result.wrote = s->wrote;
                s->result.read_began = machine_clock(w, m);
                later(w, io_time(w, s), h->node, PROGRESS_READ, number);
                break;
        case PROGRESS_READ:
                read_sectors(w, d, s);
                later(w, io_time(w, s), h->node, PROGRESS_DONE, number);
                break;
        case PROGRESS_DONE:
                s->result.read_ended = machine_clock(w, m);
                done(w, d, h->node);
                break;
        }
}

/* --- Start and failure of a node --- */

static void disk_starts(struct world *w, void *self, uint8_t node)
{
        struct disk_world *d = self;
        struct machine *m = &w->machine[node];
        struct station *s = &d->station[node];

        s->life = m->life;
        disk_voter_init(&s->voter, node, w->config.nodes,
                        (struct incarnation){.boot = m->boot, .core = m->core},
                        w->settings[node]->timing.heartbeat, machine_clock(w, m));
        arbiter_later(w, SPAN_ZERO, node, PROGRESS_TICK, calloc(1, sizeof(uint32_t)));
}

/* Decides the outcome of an operation that was in progress when the power failed. The operation either
 * completes, in which case the next boot waits for it, or tears its sector, or is lost. */
static void disk_dies(struct world *w, void *self, uint8_t node, bool power)
{
        struct disk_world *d = self;
        struct station *s = &d->station[node];

        if (!power || !s->busy || world_random(w, 2))
                return;
        if (s->writing && world_random(w, 2)) {
                s->lands = false;
                s->tears = true;
                land(d, s, node);
        }
        s->busy = s->writing = false;
        s->number++;
}

static void disk_asked(struct world *w, void *self, uint8_t node)
{
        struct disk_world *d = self;
        struct arbiter_question q = w->todo.question;

        disk_voter_ask(&d->station[node].voter, &q);
        operation_begin(w, d, node);
}

/* --- Faults --- */

static void disk_fault(struct world *w, void *self)
{
        struct disk_world *d = self;

        /* This delay applies to each of the two or three phases of an operation. It is long enough to make a
         * lease renewal miss its deadline occasionally. */
        span slowest = span_max(span_ms(200), span_us(w->config.arbiter_dead.us / 4));

        switch (world_random(w, 4)) {
        case 0:
                d->station[world_random(w, w->config.nodes)].slow =
                        span_ms(world_random(w, 2) ? 0 : world_random(w, (uint32_t)span_to_ms(slowest)));
                break;
        case 1: d->error = world_random(w, 2) ? 0 : 0.3; break;
        case 2:
        case 3: d->station[world_random(w, w->config.nodes)].lost = world_random(w, 2); break;
        }
}

static void disk_mend(struct world *w, void *self)
{
        struct disk_world *d = self;

        d->error = 0;
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                d->station[i].lost = false;
                d->station[i].slow = SPAN_ZERO;
        }
}

void world_disk_slow(struct world *w, uint8_t node, span more)
{
        ((struct disk_world *)w->arbiter_memory)->station[node].slow = more;
}

static struct version disk_kept(const struct world *w, const void *self)
{
        const struct disk_world *d = self;
        struct version newest = {0};
        unsigned which;

        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (newest_of(d->sector[i], &which) == DISK_OK &&
                    version_compare(d->sector[i][which].record.version, newest) > 0)
                        newest = d->sector[i][which].record.version;
        return newest;
}

static void disk_cut(void *self, uint8_t node, bool cut)
{
        ((struct disk_world *)self)->station[node].lost = cut;
}

void world_disk_hold(struct world *w, uint8_t node, bool hold)
{
        ((struct disk_world *)w->arbiter_memory)->station[node].held = hold;
}

const struct disk_record *world_disk_writing(const struct world *w, uint8_t node)
{
        const struct station *s = &((struct disk_world *)w->arbiter_memory)->station[node];

        return s->busy && s->writing ? &s->on_its_way.record : NULL;
}

void world_disk_arrive(struct world *w, uint8_t node)
{
        struct disk_world *d = w->arbiter_memory;
        struct station *s = &d->station[node];
        struct machine *m = &w->machine[node];

        assert(s->busy && s->writing);
        s->number++; /* invalidates the scheduled events of this operation */
        land(d, s, node);
        s->result.wrote = s->wrote;
        s->result.read_began = machine_clock(w, m);
        read_sectors(w, d, s);
        s->result.read_ended = machine_clock(w, m);
        done(w, d, node);
}

const struct arbiter_model arbiter_disk = {
        .name = "disk",
        .about = "strong: a small area of a shared disk",
        .kind = CLUSTER_ARBITER_STRONG,
        .slower = {150000},
        .begin = disk_begin,
        .end = disk_end,
        .asked = disk_asked,
        .happens = disk_happens,
        .starts = disk_starts,
        .dies = disk_dies,
        .fault = disk_fault,
        .mend = disk_mend,
        .cut = disk_cut,
        .kept = disk_kept,
};
