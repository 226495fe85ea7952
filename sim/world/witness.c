/* The model of the witness arbiter. It runs src/cluster/arbiter/witness_vote.c on a separate simulated
 * machine, which has a lossy network path, a drifting clock and a disk with write latency. */

#include "world/arbiter_model.h"

#include "base/text.h"
#include "cluster/arbiter/witness_vote.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct witness_model {
        bool up, saving;
        int64_t clock_offset;
        double clock_rate;
        uint64_t run_id;
        struct witness witness;
        struct witness_state disk, backup;
        struct arbiter_network_path path;
        span disk_delay;                        /* additional delay of disk writes */
        uint32_t seq[WORLD_NODES_MAX];          /* sequence number of each node's last request */
        uint64_t known_run_id[WORLD_NODES_MAX]; /* the witness's `run_id` in its last reply to each node */
};

enum exchange_stage { REQUEST_IN_TRANSIT, SAVING_STATE, REPLY_IN_TRANSIT };

/* A request to the witness, and later the reply to it. */
struct witness_exchange {
        enum exchange_stage stage;
        struct witness_request request;
        struct witness_reply reply;
        instant requested_at; /* time of the request, on the requesting node's clock */
        /* The request has already been resent once, because it carried an outdated `run_id` of the
         * witness. */
        bool repeated;
        uint64_t core_incarnation; /* identifies the haven-core process that sent the request */
        /* In the stage SAVING_STATE: the witness's `run_id` when the save began, to detect a restart in the
         * meantime. */
        uint64_t run_id;
        uint8_t bytes[DOCUMENT_BYTES_MAX];
};

static instant witness_clock(const struct world *w, const struct witness_model *model)
{
        return (instant){model->clock_offset + (int64_t)((double)w->now * model->clock_rate)};
}

static void boot_witness(struct world *w, struct witness_model *model)
{
        model->up = true;
        model->saving = false;
        /* Add 2 to keep run IDs unique. A witness that has lost its state increments the ID itself when its
         * waiting period ends. */
        model->run_id += 2;
        /* The model saves the marks at once. */
        struct witness_requester saved[WITNESS_REQUESTERS_MAX];
        memcpy(saved, model->witness.requester, sizeof(saved));
        witness_init(&model->witness, &model->disk, model->run_id, witness_clock(w, model));
        for (size_t i = 0; i < WITNESS_REQUESTERS_MAX; i++)
                if (!history_mark_is_none(saved[i].mark))
                        witness_restore_mark(&model->witness, saved[i].node, saved[i].mark);
}

static void *create_model(struct world *w)
{
        struct witness_model *model = calloc(1, sizeof(*model));

        assert(model);
        model->clock_offset = 1000000 + world_random(w, 100000000);
        model->clock_rate = 1 + w->config.drift * ((double)world_random(w, 2001) / 1000 - 1);
        model->disk.voter = true;
        boot_witness(w, model);
        return model;
}

static void destroy_model(struct world *w, void *self)
{
        (void)w;
        free(self);
}

/* --- Sending a request --- */

static void send_request(struct world *w, struct witness_model *model, uint8_t node,
                         struct witness_exchange *exchange)
{
        exchange->requested_at = machine_clock(w, &w->machine[node]);
        exchange->stage = REQUEST_IN_TRANSIT;
        exchange->request.seq = ++model->seq[node];
        exchange->request.run_id = model->known_run_id[node];
        if (!arbiter_model_transmit(w, &model->path, node, true, exchange))
                free(exchange);
}

static void on_request(struct world *w, void *self, uint8_t node)
{
        const struct machine *m = &w->machine[node];
        struct witness_exchange *exchange = malloc(sizeof(*exchange));

        assert(exchange);
        memset(exchange, 0, offsetof(struct witness_exchange, bytes));
        exchange->core_incarnation = m->incarnation;
        exchange->request = witness_from_arbiter_request(
                &w->output.arbiter_request, world_node_name(w, node),
                (struct incarnation){.boot = m->boot, .core = m->core}, exchange->bytes);
        send_request(w, self, node, exchange);
}

/* --- At the witness --- */

static void send_reply(struct world *w, struct witness_model *model, uint8_t node,
                       struct witness_exchange *exchange)
{
        /* Copy the replicated state into the reply, because the witness's own copy may change while the reply
         * is in transit. */
        if (exchange->reply.document)
                memcpy(exchange->bytes, exchange->reply.document, exchange->reply.document_size);
        exchange->stage = REPLY_IN_TRANSIT;
        if (!arbiter_model_transmit(w, &model->path, node, false, exchange))
                free(exchange);
}

static void on_request_arrived(struct world *w, struct witness_model *model, uint8_t node,
                               struct witness_exchange *exchange)
{
        if (!model->up || model->path.cut[node]) {
                free(exchange);
                return;
        }
        if (model->saving) { /* the witness handles one request at a time */
                arbiter_model_schedule_event(w, span_us(200), node, 0, exchange);
                return;
        }
        if (witness_grant_or_deny(&model->witness, witness_clock(w, model), &exchange->request,
                                  &exchange->reply) == WITNESS_IGNORE_STALE) {
                free(exchange);
                return;
        }
        if (!model->witness.dirty) {
                send_reply(w, model, node, exchange);
                return;
        }
        model->saving = true;
        exchange->stage = SAVING_STATE;
        exchange->run_id = model->run_id;
        arbiter_model_schedule_event(
                w, span_add(world_random_span(w, w->config.save_min, w->config.save_max), model->disk_delay),
                node, 0, exchange);
}

static void on_state_saved(struct world *w, struct witness_model *model, uint8_t node,
                           struct witness_exchange *exchange)
{
        if (!model->up || exchange->run_id != model->run_id) {
                free(exchange);
                return;
        }
        model->saving = false;
        witness_state_copy(&model->disk, &model->witness.state);
        model->witness.dirty = false;
        send_reply(w, model, node, exchange);
}

/* --- Back at the node --- */

static void on_reply_arrived(struct world *w, struct witness_model *model, uint8_t node,
                             struct witness_exchange *exchange)
{
        struct machine *m = &w->machine[node];
        struct witness_reply *reply = &exchange->reply;

        if (!m->core_up || m->paused || exchange->core_incarnation != m->incarnation ||
            model->path.cut[node]) {
                free(exchange);
                return;
        }
        model->known_run_id[node] = reply->run_id;
        if (reply->retry && !exchange->repeated) {
                exchange->repeated = true;
                /* Only a leader whose lease does not depend on the witness may readmit the witness as a
                 * voter. That lease may have ended since the first attempt. */
                exchange->request.may_readmit = false;
                send_request(w, model, node, exchange);
                return;
        }
        if (reply->document)
                reply->document = exchange->bytes;
        arbiter_model_deliver_reply(w, node, reply, exchange->requested_at);
        free(exchange);
}

static void on_event(struct world *w, void *self, struct sim_event *h)
{
        struct witness_exchange *exchange = h->data;

        h->data = nullptr;
        switch (exchange->stage) {
        case REQUEST_IN_TRANSIT: on_request_arrived(w, self, h->node, exchange); break;
        case SAVING_STATE: on_state_saved(w, self, h->node, exchange); break;
        case REPLY_IN_TRANSIT: on_reply_arrived(w, self, h->node, exchange); break;
        }
}

/* --- Faults --- */

static void inject_fault(struct world *w, void *self)
{
        struct witness_model *model = self;

        switch (world_random(w, 7)) {
        case 0:
        case 1: model->path.cut[world_random(w, w->config.nodes)] = world_random(w, 2); break;
        case 2: model->up = false; break;
        case 3:
                if (!model->up)
                        boot_witness(w, model);
                break;
        case 5:
        case 6:
                model->path.request_delay[world_random(w, w->config.nodes)] =
                        span_ms(world_random(w, 3) ? world_random(w, 900) : 0);
                break;
        case 4: model->disk_delay = span_ms(world_random(w, 2) ? world_random(w, 300) : 0); break;
        }
}

static void repair_faults(struct world *w, void *self)
{
        struct witness_model *model = self;

        model->path = (struct arbiter_network_path){0};
        model->disk_delay = SPAN_ZERO;
        if (!model->up)
                boot_witness(w, model);
}

static void cut_link(void *self, uint8_t node, bool cut)
{
        ((struct witness_model *)self)->path.cut[node] = cut;
}

void world_witness_power_off(struct world *w)
{
        ((struct witness_model *)w->arbiter_state)->up = false;
}

void world_witness_power_on(struct world *w)
{
        struct witness_model *model = w->arbiter_state;

        if (!model->up)
                boot_witness(w, model);
}

/* Backs up, restores or deletes the witness's state on disk. The witness reads its disk only at startup, so
 * it is restarted after a change. */
static void change_saved_witness_state(struct world *w, void *self, enum arbiter_state_op operation)
{
        struct witness_model *model = self;

        switch (operation) {
        case ARBITER_STATE_BACK_UP: model->backup = model->disk; return;
        case ARBITER_STATE_RESTORE: model->disk = model->backup; break;
        case ARBITER_STATE_DELETE: model->disk = (struct witness_state){0}; break;
        case ARBITER_STATE_RELOAD: break;
        }
        boot_witness(w, model);
}

void world_witness_set_disk_delay(struct world *w, span more)
{
        ((struct witness_model *)w->arbiter_state)->disk_delay = more;
}

void world_witness_delay_requests(struct world *w, uint8_t node, span more)
{
        ((struct witness_model *)w->arbiter_state)->path.request_delay[node] = more;
}

struct history_mark world_witness_mark(const struct world *w, uint8_t node)
{
        const struct witness *witness = &((const struct witness_model *)w->arbiter_state)->witness;

        for (size_t i = 0; i < WITNESS_REQUESTERS_MAX; i++)
                if (witness->requester[i].node == text_hash(world_node_name(w, node)))
                        return witness->requester[i].mark;
        return (struct history_mark){0};
}

static struct version stored_version(const struct world *w, const void *self)
{
        (void)w;
        return ((const struct witness_model *)self)->disk.version;
}

const struct arbiter_model arbiter_witness = {
        .name = "witness",
        .description = "strong: a third machine that votes and stores the cluster state",
        .type = CLUSTER_ARBITER_STRONG,
        .create = create_model,
        .destroy = destroy_model,
        .on_request = on_request,
        .on_event = on_event,
        .inject_fault = inject_fault,
        .repair = repair_faults,
        .cut_link = cut_link,
        .stored_version = stored_version,
        .change_state = change_saved_witness_state,
};
