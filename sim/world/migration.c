/* The model of a live migration. The agent connects to the target after a delay. From then on, the
 * hypervisors transfer the guest regardless of the agent, of haven and of the links between the nodes. Only a
 * stop of the guest or a loss of power, on either side, aborts the transfer. */
#include "world/migration.h"

enum { CONNECT, TRANSFER, CHECK }; /* values of `link` in a HAPPEN_GUEST event */

static void later(struct world *w, const struct machine *m, span in, uint8_t what, uint64_t attempt)
{
        world_happen(
                w, in,
                (struct happening){
                        .kind = HAPPEN_GUEST, .node = machine_index(w, m), .link = what, .life = attempt});
}

static void report(struct world *w, const struct machine *m, enum cluster_event_kind result, bool yes)
{
        world_happen(w, world_random_span(w, span_us(100), w->config.start_max),
                     (struct happening){.kind = HAPPEN_GROUP,
                                        .node = machine_index(w, m),
                                        .life = m->held[0].job,
                                        .serial = (uint32_t)m->life,
                                        .epoch = m->held[0].epoch,
                                        .yes = yes,
                                        .result = result});
}

static bool fails(struct world *w, const struct machine *m, enum cluster_action_kind step)
{
        return m->trouble.migration_fails == step || world_chance(w, w->config.start_fails * 2);
}

static void report_failure(struct world *w, struct machine *m)
{
        guest_kill_agent(m);
        report(w, m, m->guest.runs ? CLUSTER_EV_MIGRATED : CLUSTER_EV_MIGRATION_LOST, false);
        later(w, m, span_ms(300), CHECK, m->held[0].job);
}

void guest_kill_agent(struct machine *m)
{
        m->guest.agent = 0;
}

void guest_stop(struct world *w, struct machine *m)
{
        world_account(w, w->now);
        m->guest = (struct guest){0};
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].guest.target == machine_index(w, m))
                        w->machine[i].guest.connected = false;
}

void guest_start(struct world *w, struct machine *m)
{
        uint8_t first, last;

        if (m->guest.runs && m->guest.complete)
                return;
        guest_stop(w, m);
        m->guest.runs = m->guest.complete = true;
        w->starts[0]++;
        if (world_holders(w, 0, &first, &last) > 1)
                world_violate(w, VIOLATION_TWO_OWNERS, "the guest runs twice", first, last);
}

bool guest_recover(struct world *w, struct machine *m)
{
        if (!m->guest.runs && cluster_may_run_elsewhere(m->brain, 0)) {
                report(w, m, CLUSTER_EV_MIGRATION_LOST, false);
                return false;
        }
        m->guest.complete = true;
        guest_start(w, m);
        return true;
}

void guest_act(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct guest *guest = &m->guest;

        if (a->kind == ACTION_MIGRATE_PREPARE) {
                m->held[0].starting = true;
                guest->complete = false;
                machine_set_exclusive(w, m, 0, true);
                report(w, m, CLUSTER_EV_MIGRATED, !fails(w, m, a->kind));
        } else if (a->kind == ACTION_MIGRATE_FROM) {
                guest->complete = guest->runs && !fails(w, m, a->kind);
                report(w, m, CLUSTER_EV_MIGRATED, guest->complete);
        } else if (a->kind == ACTION_MIGRATE_TO && guest->runs) {
                guest->agent = guest->attempt = m->held[0].job;
                guest->target = a->node;
                guest->connected = false;
                span slowest = span_ms(world_random(w, 2) ? 200 : 1500); /* can be longer than a lease */
                later(w, m, span_add(world_random_span(w, span_ms(1), slowest), m->trouble.connect_more),
                      CONNECT, guest->attempt);
        } else {
                report_failure(w, m);
        }
}

static void transfer(struct world *w, struct machine *m)
{
        struct guest *guest = &m->guest, *target = &w->machine[guest->target].guest;
        bool sent = guest->connected && guest->runs && !fails(w, m, ACTION_MIGRATE_TO);

        world_account(w, w->now);
        guest->connected = false;
        if (sent) {
                guest->runs = false;
                target->runs = true;
                target->complete = false;
        }
        if (guest->agent != m->held[0].job)
                return; /* the agent is gone, so no result is reported */
        if (sent && !world_chance(w, w->config.start_fails))
                report(w, m, CLUSTER_EV_MIGRATED, true);
        else
                report_failure(w, m);
}

void guest_happens(struct world *w, const struct happening *h)
{
        struct machine *m = &w->machine[h->node];
        struct guest *guest = &m->guest;

        if (h->link == CHECK) {
                if (!m->core_up || h->life != m->held[0].job)
                        return;
                if (m->paused || guest_recover(w, m))
                        later(w, m, span_ms(300), CHECK, h->life);
        } else if (h->life == guest->attempt && h->link == TRANSFER) {
                transfer(w, m);
        } else if (h->life == guest->attempt && guest->agent) {
                guest->connected = w->machine[guest->target].powered;
                later(w, m, world_random_span(w, span_ms(5), span_ms(world_random(w, 2) ? 50 : 1500)),
                      TRANSFER, guest->attempt);
                if (guest->agent == m->held[0].job && world_chance(w, w->config.start_fails))
                        report_failure(w, m); /* the agent times out */
        }
}
