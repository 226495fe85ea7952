/* The model of the fence arbiter for two nodes. As in haven-core, each node has its own instance of the
 * arbiter in memory. */
#include "world/arbiter_model.h"

#include "cluster/arbiter/fence_arbiter.h"

#include <stdlib.h>

struct fence_arbiter_model {
        struct arbiter_fence node[2];
};

static void *create_model(struct world *w)
{
        return w->config.nodes == 2 ? calloc(1, sizeof(struct fence_arbiter_model)) : NULL;
}

static void destroy_model(struct world *w, void *self)
{
        (void)w;
        free(self);
}

static void on_core_start(struct world *w, void *self, uint8_t node)
{
        struct fence_arbiter_model *f = self;

        f->node[node] =
                (struct arbiter_fence){.dead = w->config.dead, .head_start = span_ms(2000 * (1 + node))};
}

static void on_request(struct world *w, void *self, uint8_t node)
{
        struct fence_arbiter_model *f = self;
        struct machine *m = &w->machine[node];
        struct arbiter_reply a;
        const char *text;
        instant now = machine_clock(w, m);
        struct peer_liveness liveness = cluster_get_peer_liveness(m->cluster, !node);
        f->node[node].dead = cluster_timing(m->cluster).dead; /* the failure timeout can change at run time */
        bool begin = arbiter_fence_handle_request(&f->node[node], &w->output.arbiter_request, &liveness, now,
                                                  &a, &text);

        if (begin)
                machine_fence_node(w, m, !node);
        machine_process_event(
                w, m,
                &(struct cluster_event){
                        .type = CLUSTER_EV_ARBITER, .requested_at = now, .arbiter = &a, .text = text});
}

void world_report_fence_result(struct world *w, uint8_t node, bool off)
{
        struct fence_arbiter_model *f = w->arbiter_state;
        instant now = machine_clock(w, &w->machine[node]);

        if (w->config.arbiter == &arbiter_fence)
                arbiter_fence_record_result(&f->node[node], off, now, now);
}

void world_report_confirmed_off(struct world *w, uint8_t by, uint8_t node)
{
        struct fence_arbiter_model *f = w->arbiter_state;
        struct machine *m = &w->machine[by];

        if (w->config.arbiter != &arbiter_fence || !m->core_up || node == by)
                return;
        struct peer_liveness liveness = cluster_get_peer_liveness(m->cluster, node);
        arbiter_fence_confirm_off(&f->node[by], &liveness, machine_clock(w, m));
}

const struct arbiter_model arbiter_fence = {
        .name = "fence",
        .description = "strong, for two nodes: a node gets the quorum by powering off its peer",
        .type = CLUSTER_ARBITER_STRONG,
        .create = create_model,
        .destroy = destroy_model,
        .on_core_start = on_core_start,
        .on_request = on_request,
};
