/* Simulates the supervisor, which acts independently of the core. If the lease in shared memory has ended and
 * a group is still held, the supervisor releases the group and kills the core
 * (src/daemon/supervisor/forced_release.c). The supervisor can be paused alone or together with the core.
 * While it is paused, only the eBPF lease filter (`lease_gate_end` in struct sim_group_state) enforces the
 * lease. */
#include "world/migration.h"
#include "world/world_internal.h"

static bool is_lease_enforced_by_supervisor(const struct sim_group_state *h)
{
        return h->exclusive && !h->everywhere && !h->orphan;
}

/* Returns whether the supervisor lets a running core finish releasing this group, instead of killing the
 * core. At the end of the lease, the supervisor then removes only the addresses, and only if the group has no
 * exclusive data.
 *
 * The result is false if the node has a watchdog. The keepalives stop during such a release, so the watchdog
 * resets the machine. The simulator models that reset as a release by the supervisor. */
static bool may_core_finish_release(const struct world *w, const struct machine *m,
                                    const struct sim_group_state *h)
{
        return m->core_up && h->releasing && !w->config.watchdog.us;
}

static bool has_group_to_release(const struct world *w, const struct machine *m)
{
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                if (is_lease_enforced_by_supervisor(&m->held[g]) &&
                    !(w->config.exclusive_data && may_core_finish_release(w, m, &m->held[g])))
                        return true;
        return false;
}

static bool runs_everywhere(const struct world *w, const struct machine *m, uint32_t group)
{
        for (uint8_t g = 0; g < w->config.groups; g++)
                if (world_group_id(g) == group)
                        return m->held[g].exclusive && m->held[g].everywhere;
        return false;
}

static span max_release_delay(const struct machine *m)
{
        return span_us(cluster_timing(m->cluster).margin.us * 4 / 10);
}

void sim_supervisor_update_deadline(struct world *w, struct machine *m)
{
        m->release_at = INT64_MAX;
        if (!m->powered || !has_group_to_release(w, m))
                return;
        /* The supervisor acts half a safety margin after the lease ends, plus a random delay that stays
         * within the margin. Automatic tuning may have shortened the margin since the delay was drawn. With a
         * very short margin, the real supervisor is slower than this, and the lease filter blocks the
         * addresses instead (docs/internals/safety.md). */
        span late = span_min(m->release_late, max_release_delay(m));
        span after = span_us(cluster_timing(m->cluster).margin.us / 2 + late.us);
        m->release_at = machine_to_world_time(m, instant_add(m->shared_state.lease_end, after));
}

/* Removes the addresses of the groups that the core has begun to release. Returns false, and does nothing, if
 * the node holds any other group. */
static bool try_release_addresses_only(struct world *w, struct machine *m)
{
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                if (is_lease_enforced_by_supervisor(&m->held[g]) &&
                    !may_core_finish_release(w, m, &m->held[g]))
                        return false;
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                if (is_lease_enforced_by_supervisor(&m->held[g]) && !w->config.exclusive_data)
                        machine_set_group_held(w, m, g, false);
        sim_supervisor_update_deadline(w, m);
        return true;
}

void sim_supervisor_release_groups(struct world *w, struct machine *m)
{
        if (try_release_addresses_only(w, m))
                return;
        for (uint8_t i = 0; i < m->shared_state.ownership_count; i++) {
                struct cluster_ownership *ownership = &m->shared_state.ownership[i];
                if (ownership->state == OWNERSHIP_NONE || ownership->state == OWNERSHIP_WARM ||
                    runs_everywhere(w, m, ownership->group))
                        /* This node has no exclusive ownership of the group to end. The group's processes are
                         * killed with the cgroup. */
                        continue;
                ownership->state = OWNERSHIP_STOPPING;
                ownership->sealed = epoch_compare(ownership->epoch, ownership->sealed) > 0
                                            ? ownership->epoch
                                            : ownership->sealed;
        }
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                if (m->held[g].exclusive && !m->held[g].orphan)
                        machine_set_group_held(w, m, g, false);
        sim_guest_kill_agent(m);
        if (w->config.watchdog.us)
                /* The watchdog resets the machine, which stops the guest. Without a watchdog, the hypervisor
                 * keeps the guest running. */
                sim_guest_stop(w, m);
        m->release_late = world_random_span(w, SPAN_ZERO, max_release_delay(m));
        if (m->core_up)
                machine_kill_core(w, m, world_random_span(w, span_ms(5), span_ms(40)));
        sim_supervisor_update_deadline(w, m);
}
