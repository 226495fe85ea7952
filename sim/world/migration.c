/* The model of a live migration. The resource agent on the source node connects to the target after a delay.
 * From then on, the hypervisors transfer the guest regardless of the agent, of haven and of the links between
 * the nodes. Only a stop of the guest or a loss of power, on either side, aborts the transfer. */
#include "world/migration.h"

/* The subtypes of a SIM_EV_GUEST event, which are stored in the event's `link` field. */
enum { GUEST_EV_CONNECT, GUEST_EV_TRANSFER, GUEST_EV_CHECK };

static void schedule_guest_event(struct world *w, const struct machine *m, span in, uint8_t what,
                                 uint64_t attempt)
{
        world_schedule_event(w, in,
                             (struct sim_event){.type = SIM_EV_GUEST,
                                                .node = machine_index(w, m),
                                                .link = what,
                                                .incarnation = attempt});
}

static void report_migration_result(struct world *w, const struct machine *m, enum cluster_event_type result,
                                    bool yes)
{
        world_schedule_event(w, world_random_span(w, span_us(100), w->config.start_max),
                             (struct sim_event){.type = SIM_EV_GROUP_RESULT,
                                                .node = machine_index(w, m),
                                                .incarnation = m->held[0].job,
                                                .serial = (uint32_t)m->incarnation,
                                                .epoch = m->held[0].epoch,
                                                .yes = yes,
                                                .result = result});
}

static bool should_migration_step_fail(struct world *w, const struct machine *m,
                                       enum cluster_action_type step)
{
        return m->faults.migration_fails == step || world_random_bool(w, w->config.start_fails * 2);
}

static void report_migration_failure(struct world *w, struct machine *m)
{
        sim_guest_kill_agent(m);
        report_migration_result(w, m, m->guest.runs ? CLUSTER_EV_MIGRATED : CLUSTER_EV_MIGRATION_LOST, false);
        schedule_guest_event(w, m, span_ms(300), GUEST_EV_CHECK, m->held[0].job);
}

void sim_guest_kill_agent(struct machine *m)
{
        m->guest.agent = 0;
}

void sim_guest_stop(struct world *w, struct machine *m)
{
        world_update_time_stats(w, w->now);
        m->guest = (struct guest){0};
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].guest.target == machine_index(w, m))
                        w->machine[i].guest.connected = false;
}

void sim_guest_start(struct world *w, struct machine *m)
{
        uint8_t first, last;

        if (m->guest.runs && m->guest.complete)
                return;
        sim_guest_stop(w, m);
        m->guest.runs = m->guest.complete = true;
        w->starts[0]++;
        if (world_count_holders(w, 0, &first, &last) > 1)
                world_record_node_violation(w, VIOLATION_TWO_OWNERS, "the guest runs twice", first, last);
}

bool sim_guest_check_and_restart(struct world *w, struct machine *m)
{
        if (!m->guest.runs && cluster_may_have_migrated_away(m->cluster, 0)) {
                report_migration_result(w, m, CLUSTER_EV_MIGRATION_LOST, false);
                return false;
        }
        m->guest.complete = true;
        sim_guest_start(w, m);
        return true;
}

void sim_guest_run_action(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct guest *guest = &m->guest;

        if (a->type == ACTION_MIGRATE_PREPARE) {
                m->held[0].starting = true;
                guest->complete = false;
                machine_set_group_held(w, m, 0, true);
                report_migration_result(w, m, CLUSTER_EV_MIGRATED,
                                        !should_migration_step_fail(w, m, a->type));
        } else if (a->type == ACTION_MIGRATE_FROM) {
                guest->complete = guest->runs && !should_migration_step_fail(w, m, a->type);
                report_migration_result(w, m, CLUSTER_EV_MIGRATED, guest->complete);
        } else if (a->type == ACTION_MIGRATE_TO && guest->runs) {
                guest->agent = guest->attempt = m->held[0].job;
                guest->target = a->node;
                guest->connected = false;
                /* the delay before the connection may exceed the duration of a lease */
                span slowest = span_ms(world_random(w, 2) ? 200 : 1500);
                schedule_guest_event(
                        w, m, span_add(world_random_span(w, span_ms(1), slowest), m->faults.connect_delay),
                        GUEST_EV_CONNECT, guest->attempt);
        } else {
                report_migration_failure(w, m);
        }
}

static void transfer_guest(struct world *w, struct machine *m)
{
        struct guest *guest = &m->guest, *target = &w->machine[guest->target].guest;
        bool sent = guest->connected && guest->runs && !should_migration_step_fail(w, m, ACTION_MIGRATE_TO);

        world_update_time_stats(w, w->now);
        guest->connected = false;
        if (sent) {
                guest->runs = false;
                target->runs = true;
                target->complete = false;
        }
        if (guest->agent != m->held[0].job)
                return; /* the agent is gone, so no result is reported */
        if (sent && !world_random_bool(w, w->config.start_fails))
                report_migration_result(w, m, CLUSTER_EV_MIGRATED, true);
        else
                report_migration_failure(w, m);
}

void sim_guest_on_event(struct world *w, const struct sim_event *event)
{
        struct machine *m = &w->machine[event->node];
        struct guest *guest = &m->guest;

        if (event->link == GUEST_EV_CHECK) {
                if (!m->core_up || event->incarnation != m->held[0].job)
                        return;
                if (m->paused || sim_guest_check_and_restart(w, m))
                        schedule_guest_event(w, m, span_ms(300), GUEST_EV_CHECK, event->incarnation);
        } else if (event->incarnation == guest->attempt && event->link == GUEST_EV_TRANSFER) {
                transfer_guest(w, m);
        } else if (event->incarnation == guest->attempt && guest->agent) {
                guest->connected = w->machine[guest->target].powered;
                schedule_guest_event(
                        w, m, world_random_span(w, span_ms(5), span_ms(world_random(w, 2) ? 50 : 1500)),
                        GUEST_EV_TRANSFER, guest->attempt);
                if (guest->agent == m->held[0].job && world_random_bool(w, w->config.start_fails))
                        /* The resource agent times out, but the hypervisors continue the transfer. */
                        report_migration_failure(w, m);
        }
}
