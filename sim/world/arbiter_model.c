/* The table of arbiter models, helper functions for all models, and the simple models `majority`, `none` and
 * `ping`. */
#include "world/arbiter_model.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static const struct arbiter_model *const models[] = {&arbiter_none, &arbiter_ping, &arbiter_witness,
                                                     &arbiter_etcd, &arbiter_disk};
/* The models that `--arbiter all` omits. */
static const struct arbiter_model *const special_models[] = {&arbiter_fence, &arbiter_changing,
                                                             &arbiter_changing_weak};

const struct arbiter_model *arbiter_model_find(const char *name)
{
        for (size_t i = 0; i < sizeof(models) / sizeof(models[0]); i++)
                if (strcmp(models[i]->name, name) == 0)
                        return models[i];
        for (size_t i = 0; i < sizeof(special_models) / sizeof(special_models[0]); i++)
                if (strcmp(special_models[i]->name, name) == 0)
                        return special_models[i];
        return nullptr;
}

size_t arbiter_model_count(void)
{
        return sizeof(models) / sizeof(models[0]);
}

const struct arbiter_model *arbiter_model_at(size_t i)
{
        return models[i];
}

void arbiter_model_print_all(FILE *out)
{
        for (size_t i = 0; i < sizeof(models) / sizeof(models[0]); i++)
                fprintf(out, "%-10s %s\n", models[i]->name, models[i]->description);
        for (size_t i = 0; i < sizeof(special_models) / sizeof(special_models[0]); i++)
                fprintf(out, "%-10s %s\n", special_models[i]->name, special_models[i]->description);
}

void arbiter_model_schedule_event(struct world *w, span in, uint8_t node, uint32_t serial, void *data)
{
        world_schedule_event(w, in,
                             (struct sim_event){.type = SIM_EV_ARBITER,
                                                .node = node,
                                                .incarnation = w->machine[node].incarnation,
                                                .link = w->acting_arbiter,
                                                .serial = serial,
                                                .data = data});
}

bool arbiter_model_transmit(struct world *w, const struct arbiter_network_path *path, uint8_t node,
                            bool there, void *data)
{
        span took = world_random_span(w, w->config.delay_min, w->config.delay_max);
        bool lost = world_random_bool(w, w->config.loss);

        if (path->cut[node] || (lost && !path->is_tcp))
                return false;
        if (lost)
                /* a TCP retransmission takes at least 200 ms */
                took = span_add(took, span_multiply(w->config.heartbeat, 2));
        arbiter_model_schedule_event(
                w, span_add(took, there ? path->request_delay[node] : path->reply_delay[node]), node, 0,
                data);
        return true;
}

void arbiter_model_deliver_reply(struct world *w, uint8_t node, const struct witness_reply *a, instant asked)
{
        static struct document document;
        struct arbiter_reply reply = witness_to_arbiter_reply(a, &document);

        machine_process_event(w, &w->machine[node],
                              &(struct cluster_event){
                                      .type = CLUSTER_EV_ARBITER, .requested_at = asked, .arbiter = &reply});
}

void arbiter_model_create(struct world *w)
{
        const struct arbiter_model *model = w->config.arbiter;

        w->arbiter_state = model && model->create ? model->create(w) : nullptr;
}

void arbiter_model_destroy(struct world *w)
{
        if (w->config.arbiter && w->config.arbiter->destroy)
                w->config.arbiter->destroy(w, w->arbiter_state);
}

static void deliver_weak_vote(struct world *w, uint8_t node, bool yes)
{
        struct machine *m = &w->machine[node];

        machine_process_event(w, m,
                              &(struct cluster_event){.type = CLUSTER_EV_ARBITER,
                                                      .requested_at = machine_clock(w, m),
                                                      .yes = yes});
}

/* --- none: a node continues alone when all of its links are silent --- */

static void arbiter_none_on_request(struct world *w, void *self, uint8_t node)
{
        (void)self;
        deliver_weak_vote(w, node, true);
}

const struct arbiter_model arbiter_majority = {
        .name = "majority",
        .description = "no tiebreaker: more than half of the nodes are required",
        .type = CLUSTER_ARBITER_ABSENT,
};

const struct arbiter_model arbiter_none = {
        .name = "none",
        .description = "weak: a node that reaches no other node keeps the quorum",
        .type = CLUSTER_ARBITER_WEAK,
        .on_request = arbiter_none_on_request,
};

/* --- ping: like `none`, but only for a node that reaches the ping targets --- */

struct ping_model {
        bool unreachable[WORLD_NODES_MAX]; /* the node reaches no ping target */
};

static void *ping_create(struct world *w)
{
        (void)w;
        return calloc(1, sizeof(struct ping_model));
}

static void ping_destroy(struct world *w, void *self)
{
        (void)w;
        free(self);
}

static void ping_on_request(struct world *w, void *self, uint8_t node)
{
        const struct ping_model *p = self;
        bool *yes = malloc(sizeof(*yes));

        assert(yes);
        *yes = !p->unreachable[node];
        arbiter_model_schedule_event(w, world_random_span(w, span_us(100), span_ms(2)), node, 0, yes);
} /* the agenda owns `yes`: NOLINT(clang-analyzer-unix.Malloc) */

static void ping_on_event(struct world *w, void *self, struct sim_event *h)
{
        (void)self;
        if (h->incarnation == w->machine[h->node].incarnation)
                deliver_weak_vote(w, h->node, *(const bool *)h->data);
}

static void ping_cut_link(void *self, uint8_t node, bool cut)
{
        struct ping_model *p = self;

        p->unreachable[node] = cut;
}

static void ping_inject_fault(struct world *w, void *self)
{
        struct ping_model *p = self;

        p->unreachable[world_random(w, w->config.nodes)] = world_random(w, 2);
}

static void ping_repair(struct world *w, void *self)
{
        struct ping_model *p = self;

        memset(p->unreachable, 0, sizeof(p->unreachable));
        (void)w;
}

const struct arbiter_model arbiter_ping = {
        .name = "ping",
        .description = "weak: an isolated node keeps the quorum if it reaches the ping targets",
        .type = CLUSTER_ARBITER_WEAK,
        .create = ping_create,
        .destroy = ping_destroy,
        .on_request = ping_on_request,
        .on_event = ping_on_event,
        .inject_fault = ping_inject_fault,
        .repair = ping_repair,
        .cut_link = ping_cut_link,
};
