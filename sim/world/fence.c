/* Simulates fence devices and watchdogs, which power off or reset a machine from outside. Also simulates the
 * fence arbiter. */
#include "world/world_internal.h"

#include "cluster/arbiter/fence_arbiter.h"
#include "world/arbiter_model.h"

#include <stdlib.h>

#define FENCE_DURATION_MIN_MS 20
#define FENCE_DURATION_MAX_MS 900
#define BOOT_MIN_MS           500
#define BOOT_MAX_MS           4000

/* The values of `serial` in a SIM_EV_FENCE event. */
enum { POWER_CUT, FENCE_REPORTS_OFF, FENCE_REPORTS_FAILURE };

static void schedule_fence_event(struct world *w, span in, struct machine *by, uint8_t target, uint32_t what)
{
        world_schedule_event(w, in,
                             (struct sim_event){.type = SIM_EV_FENCE,
                                                .node = machine_index(w, by),
                                                .from = target,
                                                .incarnation = by->incarnation,
                                                .serial = what});
}

void machine_fence_node(struct world *w, struct machine *m, uint8_t target)
{
        span off = world_random_span(w, span_ms(FENCE_DURATION_MIN_MS), span_ms(FENCE_DURATION_MAX_MS));
        span report_delay = span_add(off, world_random_span(w, span_ms(1), span_ms(FENCE_DURATION_MAX_MS)));
        bool fails = world_random_bool(w, w->config.fence_fails);

        w->fencings++;
        /* A device that reports a failure may have cut the power anyway. */
        if (!fails || world_random(w, 2))
                schedule_fence_event(w, off, m, target, POWER_CUT);
        schedule_fence_event(w, report_delay, m, target, fails ? FENCE_REPORTS_FAILURE : FENCE_REPORTS_OFF);
}

static void schedule_boot(struct world *w, uint8_t node)
{
        world_schedule_event(w, world_random_span(w, span_ms(BOOT_MIN_MS), span_ms(BOOT_MAX_MS)),
                             (struct sim_event){.type = SIM_EV_BOOT, .node = node});
}

/* The model of the fence arbiter for two nodes. As in haven-core, each node has its own instance of the
 * arbiter in memory. */

struct fence_arbiter_model {
        struct arbiter_fence node[2];
};

static void *create_model(struct world *w)
{
        return w->config.nodes == 2 ? calloc(1, sizeof(struct fence_arbiter_model)) : nullptr;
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

/* Passes the result of a fencing operation to the fence arbiter, if the world uses that arbiter. */
static void world_report_fence_result(struct world *w, uint8_t node, bool off)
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

void world_on_fence(struct world *w, const struct sim_event *h)
{
        struct machine *m = &w->machine[h->node];

        if (h->serial == POWER_CUT) { /* happens even if the requesting node has failed */
                world_power_off(w, h->from);
                return;
        }
        if (h->serial == FENCE_REPORTS_OFF && w->config.fence_reboots)
                schedule_boot(w, h->from);
        if (h->incarnation == m->incarnation)
                world_report_fence_result(w, h->node, h->serial == FENCE_REPORTS_OFF);
        if (h->incarnation == m->incarnation)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_FENCED,
                                                              .requested_at = machine_clock(w, m),
                                                              .node = h->from,
                                                              .yes = h->serial == FENCE_REPORTS_OFF,
                                                              .text = "by the simulator"});
}

/* Starts the watchdog's countdown when the supervisor is paused. A running supervisor sends keepalives as
 * long as the node has a lease or holds no group, but a paused one sends none. The watchdog expires after
 * `watchdog`, measured by the machine's own clock. */
void machine_watchdog_arm(struct world *w, struct machine *m)
{
        instant resets_at = instant_add(machine_clock(w, m), w->config.watchdog);

        world_schedule_event(w, span_us(machine_to_world_time(m, resets_at) - w->now),
                             (struct sim_event){.type = SIM_EV_WATCHDOG,
                                                .node = machine_index(w, m),
                                                .incarnation = m->boot,
                                                .serial = m->supervisor_pauses});
}

void world_on_watchdog(struct world *w, const struct sim_event *h)
{
        struct machine *m = &w->machine[h->node];

        if (!m->powered || h->incarnation != m->boot || !m->supervisor_paused ||
            h->serial != m->supervisor_pauses)
                return;
        if (w->config.trace)
                fprintf(w->config.trace, "[%10.3f] %s is reset by its watchdog\n", (double)w->now / 1000,
                        world_node_name(w, h->node));
        world_power_off(w, h->node);
        schedule_boot(w, h->node);
}
