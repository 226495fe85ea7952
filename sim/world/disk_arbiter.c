/* The model of the disk arbiter. Each node runs the real voting code (src/quorum/disk/voter.c) on simulated
 * sectors. Operations can be slow or fail, and an interrupted write can leave a torn sector.
 *
 * The model assumes two properties that the real I/O code ensures and docs/internals/protocol-arbiters.md
 * states. First, a node has at most one write in progress, even across restarts. Second, no write from an
 * earlier boot reaches the disk after the first write of the next boot. */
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

enum io_phase { IO_PHASE_TICK, IO_PHASE_WRITE, IO_PHASE_READ, IO_PHASE_DONE };

/* The haven-disk process of one node. It performs one operation at a time, even if the core restarts. */
struct disk_process {
        struct disk_voter voter;
        uint64_t incarnation; /* identifies the haven-core process that `voter` belongs to */
        bool busy; /* A disk operation is in progress. It may have begun before haven-core was restarted. */
        uint32_t operation_id;
        bool writing;      /* the write has not reached the disk yet */
        bool will_persist; /* the write will reach the disk completely */
        bool will_tear;    /* the write will leave a torn sector */
        bool wrote;        /* the write will be reported as successful */
        bool read_fails;   /* the read will fail */
        struct sector pending;
        unsigned slot;
        struct voter_result result;
        /* the replicated state read from each node's sector */
        uint8_t documents[WORLD_NODES_MAX][DOCUMENT_BYTES_MAX];
        span delay;       /* additional delay of each phase of an operation */
        bool held;        /* a scenario is holding back the write */
        bool unreachable; /* the disk is unreachable, and operations hang until it is back */
};

struct disk_model {
        struct sector sector[WORLD_NODES_MAX][2];
        struct disk_process process[WORLD_NODES_MAX];
        double error_rate; /* probability that a read or a write fails */
};

static void *create_model(struct world *w)
{
        (void)w;
        return calloc(1, sizeof(struct disk_model));
}

static void destroy_model(struct world *w, void *self)
{
        (void)w;
        free(self);
}

static void schedule_io_phase(struct world *w, span in, uint8_t node, enum io_phase what, uint32_t number)
{
        uint32_t *data = malloc(sizeof(*data));

        assert(data);
        *data = number;
        arbiter_model_schedule_event(w, in, node, what, data);
}

static span random_io_time(struct world *w, const struct disk_process *process)
{
        return span_add(process->delay, world_random_span(w, span_us(100), span_ms(4)));
}

/* --- Operations --- */

static void prepare_write(struct world *w, struct disk_model *d, struct disk_process *process,
                          const struct voter_operation *op)
{
        bool fails = world_random_bool(w, d->error_rate);

        process->writing = true;
        process->slot = op->index;
        process->pending.state = SECTOR_GOOD;
        process->pending.record = op->record;
        memcpy(process->pending.document, op->record.document, op->record.document_n);
        process->wrote = !fails;
        process->will_persist = !fails || world_random(w, 2);
        process->will_tear = !process->will_persist && world_random(w, 2);
}

static void begin_operation(struct world *w, struct disk_model *d, uint8_t node)
{
        struct machine *m = &w->machine[node];
        struct disk_process *process = &d->process[node];
        struct voter_operation op;

        if (process->busy || process->incarnation != m->incarnation || !m->core_up || m->paused ||
            !disk_voter_begin_operation(&process->voter, machine_clock(w, m), &op))
                return;
        process->busy = true;
        process->operation_id++;
        process->result.wrote = false;
        process->read_fails = world_random_bool(w, d->error_rate);
        if (op.write) {
                prepare_write(w, d, process, &op);
                schedule_io_phase(w, random_io_time(w, process), node, IO_PHASE_WRITE, process->operation_id);
        } else {
                process->result.read_began = machine_clock(w, m);
                schedule_io_phase(w, random_io_time(w, process), node, IO_PHASE_READ, process->operation_id);
        }
}

static void apply_pending_write(struct disk_model *d, struct disk_process *process, uint8_t node)
{
        struct sector *to = &d->sector[node][process->slot];

        process->writing = false;
        if (process->will_tear)
                to->state = SECTOR_TORN;
        if (!process->will_persist)
                return;
        to->state = process->pending.state;
        to->record = process->pending.record;
        memcpy(to->document, process->pending.document, to->record.document_n);
        to->record.document = to->document;
}

static enum disk_decode_result find_newest_sector(const struct sector two[static 2], unsigned *ret_which)
{
        bool good[2] = {two[0].state == SECTOR_GOOD, two[1].state == SECTOR_GOOD};

        *ret_which = !good[0] || (good[1] && two[1].record.seq > two[0].record.seq);
        if (good[0] || good[1])
                return DISK_OK;
        return two[0].state == SECTOR_TORN && two[1].state == SECTOR_TORN ? DISK_TORN_WRITE : DISK_BLANK;
}

static void read_sectors(struct world *w, struct disk_model *d, struct disk_process *process)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                unsigned which;
                process->result.found[i].status = find_newest_sector(d->sector[i], &which);
                process->result.found[i].index = which;
                process->result.found[i].record = d->sector[i][which].record;
                memcpy(process->documents[i], d->sector[i][which].document,
                       process->result.found[i].record.document_n);
                process->result.found[i].record.document = process->documents[i];
        }
}

static void complete_operation(struct world *w, struct disk_model *d, uint8_t node)
{
        struct machine *m = &w->machine[node];
        struct disk_process *process = &d->process[node];
        struct arbiter_reply answer;
        instant asked;

        process->busy = false;
        process->result.read = !process->read_fails;
        bool of_this_core = process->voter.busy && process->incarnation == m->incarnation && m->core_up;
        if (of_this_core && disk_voter_complete_operation(&process->voter, &process->result, &answer, &asked))
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_ARBITER,
                                                              .requested_at = asked,
                                                              .arbiter = &answer});
        begin_operation(w, d, node);
}

static void on_event(struct world *w, void *self, struct sim_event *h)
{
        struct disk_model *d = self;
        struct machine *m = &w->machine[h->node];
        struct disk_process *process = &d->process[h->node];
        uint32_t number = *(const uint32_t *)h->data;

        if (h->serial == IO_PHASE_TICK) {
                if (h->incarnation != m->incarnation)
                        return;
                begin_operation(w, d, h->node);
                schedule_io_phase(w, span_us(w->config.heartbeat.us / 4), h->node, IO_PHASE_TICK, 0);
                return;
        }
        if (number != process->operation_id || !process->busy)
                return;
        if (process->held && h->serial == IO_PHASE_WRITE) {
                schedule_io_phase(w, span_us(50), h->node, IO_PHASE_WRITE, number);
                return;
        }
        /* Retry until the disk is reachable and the core has resumed. */
        if (process->unreachable || (m->paused && h->serial == IO_PHASE_DONE)) {
                schedule_io_phase(w, span_ms(5), h->node, (enum io_phase)h->serial, number);
                return;
        }
        switch ((enum io_phase)h->serial) {
        case IO_PHASE_TICK: break;
        case IO_PHASE_WRITE:
                apply_pending_write(d, process, h->node);
                process->result.wrote = process->wrote;
                process->result.read_began = machine_clock(w, m);
                schedule_io_phase(w, random_io_time(w, process), h->node, IO_PHASE_READ, number);
                break;
        case IO_PHASE_READ:
                read_sectors(w, d, process);
                schedule_io_phase(w, random_io_time(w, process), h->node, IO_PHASE_DONE, number);
                break;
        case IO_PHASE_DONE:
                process->result.read_ended = machine_clock(w, m);
                complete_operation(w, d, h->node);
                break;
        }
}

/* --- Start and failure of a node --- */

static void on_core_start(struct world *w, void *self, uint8_t node)
{
        struct disk_model *d = self;
        struct machine *m = &w->machine[node];
        struct disk_process *process = &d->process[node];

        process->incarnation = m->incarnation;
        disk_voter_init(&process->voter, node, w->config.nodes,
                        (struct incarnation){.boot = m->boot, .core = m->core},
                        w->settings[node]->timing.heartbeat, machine_clock(w, m));
        arbiter_model_schedule_event(w, SPAN_ZERO, node, IO_PHASE_TICK, calloc(1, sizeof(uint32_t)));
}

/* Decides the outcome of an operation that was in progress when the power failed. The operation either
 * completes, in which case the next boot waits for it, or tears its sector, or is lost. */
static void on_core_exit(struct world *w, void *self, uint8_t node, bool power)
{
        struct disk_model *d = self;
        struct disk_process *process = &d->process[node];

        if (!power || !process->busy || world_random(w, 2))
                return;
        if (process->writing && world_random(w, 2)) {
                process->will_persist = false;
                process->will_tear = true;
                apply_pending_write(d, process, node);
        }
        process->busy = process->writing = false;
        process->operation_id++;
}

static void on_request(struct world *w, void *self, uint8_t node)
{
        struct disk_model *d = self;
        struct arbiter_request q = w->output.arbiter_request;

        disk_voter_submit_request(&d->process[node].voter, &q);
        begin_operation(w, d, node);
}

/* --- Faults --- */

static void inject_fault(struct world *w, void *self)
{
        struct disk_model *d = self;

        /* This delay applies to each of the two or three phases of an operation. It is long enough to make a
         * lease renewal miss its deadline occasionally. */
        span slowest = span_max(span_ms(200), span_us(w->config.arbiter_dead.us / 4));

        switch (world_random(w, 4)) {
        case 0:
                d->process[world_random(w, w->config.nodes)].delay =
                        span_ms(world_random(w, 2) ? 0 : world_random(w, (uint32_t)span_to_ms(slowest)));
                break;
        case 1: d->error_rate = world_random(w, 2) ? 0 : 0.3; break;
        case 2:
        case 3: d->process[world_random(w, w->config.nodes)].unreachable = world_random(w, 2); break;
        }
}

static void repair_faults(struct world *w, void *self)
{
        struct disk_model *d = self;

        d->error_rate = 0;
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                d->process[i].unreachable = false;
                d->process[i].delay = SPAN_ZERO;
        }
}

void world_disk_set_delay(struct world *w, uint8_t node, span more)
{
        ((struct disk_model *)w->arbiter_state)->process[node].delay = more;
}

static struct version stored_version(const struct world *w, const void *self)
{
        const struct disk_model *d = self;
        struct version newest = {0};
        unsigned which;

        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (find_newest_sector(d->sector[i], &which) == DISK_OK &&
                    version_compare(d->sector[i][which].record.version, newest) > 0)
                        newest = d->sector[i][which].record.version;
        return newest;
}

static void cut_link(void *self, uint8_t node, bool cut)
{
        ((struct disk_model *)self)->process[node].unreachable = cut;
}

void world_disk_hold_writes(struct world *w, uint8_t node, bool hold)
{
        ((struct disk_model *)w->arbiter_state)->process[node].held = hold;
}

const struct disk_record *world_disk_pending_write(const struct world *w, uint8_t node)
{
        const struct disk_process *process = &((struct disk_model *)w->arbiter_state)->process[node];

        return process->busy && process->writing ? &process->pending.record : nullptr;
}

void world_disk_complete_write(struct world *w, uint8_t node)
{
        struct disk_model *d = w->arbiter_state;
        struct disk_process *process = &d->process[node];
        struct machine *m = &w->machine[node];

        assert(process->busy && process->writing);
        process->operation_id++; /* invalidates the scheduled events of this operation */
        apply_pending_write(d, process, node);
        process->result.wrote = process->wrote;
        process->result.read_began = machine_clock(w, m);
        read_sectors(w, d, process);
        process->result.read_ended = machine_clock(w, m);
        complete_operation(w, d, node);
}

const struct arbiter_model arbiter_disk = {
        .name = "disk",
        .description = "strong: a small area of a shared disk",
        .type = CLUSTER_ARBITER_STRONG,
        .failover_overhead = {150000},
        .create = create_model,
        .destroy = destroy_model,
        .on_request = on_request,
        .on_event = on_event,
        .on_core_start = on_core_start,
        .on_core_exit = on_core_exit,
        .inject_fault = inject_fault,
        .repair = repair_faults,
        .cut_link = cut_link,
        .stored_version = stored_version,
};
