/* Injects faults of machines, disks, services and the arbiter into a simulated world, and delivers operator
 * commands. Network faults are in network.c. */
#include "world/arbiter_model.h"
#include "world/database.h"
#include "world/migration.h"

#include <string.h>

/* --- Machines --- */

void world_power_off(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        world_account(w, w->now);
        world_note_apart(w);
        m->powered = m->core_up = m->writes = false;
        machine_wakes(w, m, w->now + 1);
        m->life++;
        m->asks = false;
        for (uint8_t g = 0; g < HELD_MAX; g++)
                w->gone[g] = m->held[g].exclusive ? w->now : w->gone[g];
        memset(m->held, 0, sizeof(m->held));
        guest_stop(w, m);
        engine_power_off(w, m);
        supervisor_watch(w, m);
        if (w->config.arbiter && w->config.arbiter->dies)
                w->config.arbiter->dies(w, w->arbiter_memory, node, true);
}

void world_power_on(struct world *w, uint8_t node)
{
        if (!w->machine[node].powered)
                machine_boot(w, &w->machine[node]);
}

void world_kill_core(struct world *w, uint8_t node, span back_after)
{
        if (w->machine[node].core_up)
                machine_kill_core(w, &w->machine[node], back_after);
}

void world_restart_haven(struct world *w, uint8_t node, span back_after)
{
        struct machine *m = &w->machine[node];

        if (!m->powered)
                return;
        world_account(w, w->now);
        world_note_apart(w);
        m->core_up = m->supervisor_paused = m->writes = m->detached = false;
        machine_wakes(w, m, w->now + 1);
        m->life++;
        for (uint8_t g = 0; g < HELD_MAX; g++) {
                m->held[g].job = ++w->order;
                m->held[g].orphan = m->held[g].exclusive;
        }
        supervisor_watch(w, m);
        if (w->config.arbiter && w->config.arbiter->dies)
                w->config.arbiter->dies(w, w->arbiter_memory, node, false);
        world_happen(w, back_after,
                     (struct happening){.kind = HAPPEN_HAVEN_BACK, .node = node, .life = m->life});
}

void world_pause_core(struct world *w, uint8_t node, span length)
{
        struct machine *m = &w->machine[node];

        if (!m->core_up || m->paused)
                return;
        world_account(w, w->now);
        m->paused = true;
        world_happen(w, length, (struct happening){.kind = HAPPEN_RESUME, .node = node, .life = m->life});
}

void world_pause_supervisor(struct world *w, uint8_t node, span length)
{
        struct machine *m = &w->machine[node];

        if (!m->powered || m->supervisor_paused)
                return;
        m->supervisor_paused = true;
        m->supervisor_pauses++;
        if (w->config.watchdog.us)
                machine_watchdog_arm(w, m);
        world_happen(w, length,
                     (struct happening){.kind = HAPPEN_SUPERVISOR_BACK, .node = node, .life = m->boot});
}

void world_pause_machine(struct world *w, uint8_t node, span length)
{
        world_pause_core(w, node, length);
        world_pause_supervisor(w, node, length);
}

/* --- Disks --- */

void world_lose_state(struct world *w, uint8_t node)
{
        w->machine[node].state_valid = false;
        w->machine[node].disk = (struct cluster_state){.voted_for = NODE_NONE};
        engine_forget(w, node);
}

void world_keep_state(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        m->kept = m->disk;
        m->kept_boot = m->boot;
}

bool world_restore_state(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        if (m->kept_boot == 0)
                return false;
        m->disk = m->kept;
        m->boot = m->kept_boot;
        return true;
}

void world_disk(struct world *w, uint8_t node, span more, bool fails)
{
        struct machine *m = &w->machine[node];

        m->disk_more = more;
        m->disk_fails = fails;
        if (fails && m->core_up && !m->paused)
                machine_save(w, m); /* the real core also saves an unchanged state periodically */
}

void world_older_release(struct world *w, uint8_t node)
{
        w->machine[node].older = true;
}

void world_later_release(struct world *w, uint8_t node)
{
        if (!w->machine[node].older)
                return;
        w->machine[node].older = false;
        world_kill_core(w, node, span_ms(5 + world_random(w, 25)));
}

/* --- Services --- */

void world_trouble(struct world *w, uint8_t node, struct trouble trouble)
{
        w->machine[node].trouble = trouble;
}

void world_break_group(struct world *w, uint8_t node, uint8_t group)
{
        struct machine *m = &w->machine[node];
        int index = m->core_up ? machine_group(w, m, group) : -1;

        if (index < 0 || !m->held[group].exclusive || m->held[group].starting || m->held[group].stopping)
                return;
        machine_step(w, m,
                     &(struct cluster_event){.kind = CLUSTER_EV_FAILED,
                                             .group = (uint8_t)index,
                                             .epoch = m->held[group].epoch,
                                             .text = "broken"});
}

static void tell_restarting(struct world *w, struct machine *m, uint8_t group, bool restarting)
{
        int index = m->core_up && !m->paused ? machine_group(w, m, group) : -1;

        if (index >= 0)
                machine_step(w, m,
                             &(struct cluster_event){.kind = CLUSTER_EV_RESTARTING,
                                                     .group = (uint8_t)index,
                                                     .yes = restarting});
}

void world_restart_in_place(struct world *w, uint8_t node, uint8_t group, span length)
{
        tell_restarting(w, &w->machine[node], group, true);
        world_run(w, length);
        w->started[group] = w->now;
        tell_restarting(w, &w->machine[node], group, false);
}

void world_unfit(struct world *w, uint8_t node, uint8_t group, bool unfit)
{
        w->machine[node].unfit[group] = unfit;
        machine_tell_fit(w, &w->machine[node], group);
}

void world_unable(struct world *w, uint8_t node, uint8_t group, bool unable)
{
        world_account(w, w->now);
        w->machine[node].unable[group] = unable;
        machine_tell_fit(w, &w->machine[node], group);
}

void world_backlog(struct world *w, uint8_t node, uint8_t group, bool backlog)
{
        w->machine[node].backlog[group] = backlog;
}

void world_penalty(struct world *w, uint8_t node, uint16_t penalty)
{
        if (w->machine[node].core_up)
                machine_step(w, &w->machine[node],
                             &(struct cluster_event){
                                     .kind = CLUSTER_EV_PENALTY, .penalty = penalty, .text = "a check"});
}

void world_storage(struct world *w, uint8_t node, bool access)
{
        w->machine[node].lacks_storage = !access;
        if (w->machine[node].core_up)
                machine_step(w, &w->machine[node],
                             &(struct cluster_event){.kind = CLUSTER_EV_STORAGE, .yes = access});
}

void world_refuse_probe(struct world *w, bool refuse)
{
        w->probes_see = refuse;
}

/* --- Operators --- */

void world_leave(struct world *w, uint8_t node)
{
        machine_step(w, &w->machine[node], &(struct cluster_event){.kind = CLUSTER_EV_LEAVE});
}

void world_detach(struct world *w, uint8_t node)
{
        machine_step(w, &w->machine[node], &(struct cluster_event){.kind = CLUSTER_EV_DETACH});
}

bool world_is_detached(const struct world *w, uint8_t node)
{
        return w->machine[node].powered && w->machine[node].detached;
}

void world_attach(struct world *w, uint8_t node)
{
        if (world_is_detached(w, node))
                machine_boot_core(w, &w->machine[node], false);
}

void world_order(struct world *w, uint8_t node, struct order order)
{
        if (order.kind == ORDER_CONFIRM_OFF)
                world_fence_confirmed(w, node, order.node);
        machine_step(w, &w->machine[node], &(struct cluster_event){.kind = CLUSTER_EV_ORDER, .order = order});
}

void world_upgrade(struct world *w, uint8_t node, uint32_t release)
{
        w->machine[node].release = release;
}

/* --- The arbiter --- */

void world_arbiter_fault(struct world *w)
{
        if (w->config.arbiter && w->config.arbiter->fault)
                w->config.arbiter->fault(w, w->arbiter_memory);
}

void world_arbiter_mend(struct world *w)
{
        if (w->config.arbiter && w->config.arbiter->mend)
                w->config.arbiter->mend(w, w->arbiter_memory);
}

void world_arbiter_cut(struct world *w, uint8_t node, bool cut)
{
        w->config.arbiter->cut(w->arbiter_memory, node, cut);
}

void world_arbiter_memory(struct world *w, enum arbiter_fate fate)
{
        w->config.arbiter->memory(w, w->arbiter_memory, fate);
}

struct version world_arbiter_version(const struct world *w)
{
        return w->config.arbiter->kept(w, w->arbiter_memory);
}
