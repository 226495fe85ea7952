/* The models `changing` and `changing-weak`. Each world has two arbiters, and each node's configuration file names
 * one of them. An operator changes the files one at a time, in both directions. */

#include "world/arbiter_model.h"

#include <assert.h>
#include <stdlib.h>

struct arbiter_pair {
        const struct arbiter_model *model[2];
        void *state[2];
        uint8_t in_file[WORLD_NODES_MAX], in_core[WORLD_NODES_MAX];
        uint64_t prepared; /* the nodes that have confirmed that the arbiter is recorded */
        uint8_t wanted;
};

/* Calls a function of one of the two models, if it has it. The events that the function schedules are marked as
 * belonging to that model. */
#define CALL(w, pair, which, function, ...)                                                                  \
        do {                                                                                                 \
                uint8_t outer = (w)->acting_arbiter, inner = (which);                                        \
                (w)->acting_arbiter = inner;                                                                 \
                if ((pair)->model[inner]->function)                                                          \
                        (pair)->model[inner]->function(w, (pair)->state[inner], __VA_ARGS__);                \
                (w)->acting_arbiter = outer;                                                                 \
        } while (0)

static void *create_pair(struct world *w)
{
        static const struct arbiter_model *const strong[] = {&arbiter_witness, &arbiter_etcd, &arbiter_disk};
        struct arbiter_pair *p = calloc(1, sizeof(*p));
        uint64_t kind = w->config.seed * 0x9e3779b97f4a7c15ULL >> 40;

        assert(p);
        p->model[0] = w->config.arbiter->type == CLUSTER_ARBITER_STRONG ? strong[kind % 3]
                      : kind % 2                                        ? &arbiter_ping
                                                                        : &arbiter_none;
        p->model[1] = strong[kind / 6 % 3];
        for (uint8_t i = 0; i < 2; i++) {
                w->acting_arbiter = i;
                p->state[i] = p->model[i]->create ? p->model[i]->create(w) : nullptr;
        }
        return p;
}

static void destroy_pair(struct world *w, void *self)
{
        struct arbiter_pair *p = self;

        for (uint8_t i = 0; i < 2; i++)
                if (p->model[i]->destroy)
                        p->model[i]->destroy(w, p->state[i]);
        free(p);
}

/* A reload cannot change the arbiter without a restart of haven-core, so only a starting core reads the file. */
static void adjust_settings(const struct world *w, struct cluster_settings *s)
{
        const struct arbiter_pair *p = w->arbiter_state;
        uint8_t which = p->in_core[s->self];

        if (p->model[which]->adjust_settings)
                p->model[which]->adjust_settings(w, s);
        s->arbiter = p->model[which]->type;
        s->arbiter_id = 1 + which;
        s->config += (uint64_t)which << 4;
}

static void on_request(struct world *w, void *self, uint8_t node)
{
        struct arbiter_pair *p = self;

        CALL(w, p, p->in_core[node], on_request, node);
}

static void on_event(struct world *w, void *self, struct sim_event *h)
{
        struct arbiter_pair *p = self;

        CALL(w, p, h->link, on_event, h);
}

static void on_step(struct world *w, void *self, uint8_t node)
{
        struct arbiter_pair *p = self;

        CALL(w, p, p->in_core[node], on_step, node);
}

static void on_core_start(struct world *w, void *self, uint8_t node)
{
        struct arbiter_pair *p = self;

        CALL(w, p, p->in_core[node], on_core_start, node);
}

static void on_core_exit(struct world *w, void *self, uint8_t node, bool power)
{
        struct arbiter_pair *p = self;

        CALL(w, p, p->in_core[node], on_core_exit, node, power);
        if (power)
                CALL(w, p, !p->in_core[node], on_core_exit, node, power);
        p->in_core[node] = p->in_file[node];
}

/* Returns whether files may change, which `haven apply` allows when every node has confirmed the record. */
static bool prepare(struct world *w, struct arbiter_pair *p)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                struct machine *m = &w->machine[i];
                if (m->core_up && !m->paused && cluster_record_arbiter(m->cluster, machine_clock(w, m)))
                        p->prepared |= 1ULL << i;
        }
        return p->prepared == world_all_nodes(w);
}

bool world_configure_arbiter(struct world *w, uint8_t node, uint8_t which)
{
        struct arbiter_pair *p = w->arbiter_state;
        struct machine *m = &w->machine[node];

        if (!prepare(w, p))
                return false;
        p->wanted = p->in_file[node] = which;
        if (!m->core_up)
                p->in_core[node] = which;
        else if (p->in_core[node] != which && !m->paused)
                machine_kill_core(w, m, span_ms(5 + world_random(w, 25)));
        return true;
}

void world_change_arbiter_randomly(struct world *w)
{
        const struct arbiter_pair *p = w->arbiter_state;
        uint8_t which = world_random(w, 3) ? !p->wanted : p->wanted;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                if (world_random(w, 5))
                        world_configure_arbiter(w, i, which);
                world_run(w, span_ms(world_random(w, 200)));
        }
}

static void inject_fault(struct world *w, void *self)
{
        struct arbiter_pair *p = self;

        w->acting_arbiter = (uint8_t)world_random(w, 2);
        if (p->model[w->acting_arbiter]->inject_fault)
                p->model[w->acting_arbiter]->inject_fault(w, p->state[w->acting_arbiter]);
}

static void repair(struct world *w, void *self)
{
        struct arbiter_pair *p = self;

        for (uint8_t i = 0; i < 2; i++) {
                w->acting_arbiter = i;
                if (p->model[i]->repair)
                        p->model[i]->repair(w, p->state[i]);
        }
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (p->in_core[i] != p->wanted)
                        world_configure_arbiter(w, i, p->wanted);
}

static struct version stored_version(const struct world *w, const void *self)
{
        const struct arbiter_pair *p = self;
        struct version newest = {0};

        for (uint8_t i = 0; i < 2; i++) {
                struct version v =
                        p->model[i]->stored_version ? p->model[i]->stored_version(w, p->state[i]) : newest;
                newest = version_compare(v, newest) > 0 ? v : newest;
        }
        return newest;
}

#define PAIR_MODEL                                                                                           \
        .failover_overhead = {500000}, .create = create_pair, .destroy = destroy_pair,                       \
        .adjust_settings = adjust_settings, .on_request = on_request, .on_event = on_event,                  \
        .on_step = on_step, .on_core_start = on_core_start, .on_core_exit = on_core_exit,                    \
        .inject_fault = inject_fault, .repair = repair, .stored_version = stored_version

const struct arbiter_model arbiter_changing = {
        .name = "changing",
        .description = "an operator changes between two strong arbiters",
        .type = CLUSTER_ARBITER_STRONG,
        PAIR_MODEL,
};

const struct arbiter_model arbiter_changing_weak = {
        .name = "changing-weak",
        .description = "an operator changes between a weak and a strong arbiter",
        .type = CLUSTER_ARBITER_WEAK,
        PAIR_MODEL,
};

bool arbiter_model_is_changing(const struct arbiter_model *model)
{
        return model == &arbiter_changing || model == &arbiter_changing_weak;
}
