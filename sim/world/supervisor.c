/* Simulates the supervisor, which acts independently of the core. If the lease in shared memory has ended and
 * a group is still held, the supervisor releases the group and kills the core (src/daemon/supervisor/forced_release.c). The
 * supervisor can be paused alone or together with the core. While it is paused, only the eBPF lease filter
 * (`gate` in struct held) enforces the lease. */
#include "world/world_internal.h"
#include "world/migration.h"

static bool in_ledger(const struct held *h)
{
        return h->exclusive && !h->everywhere && !h->orphan;
}

/* Returns whether the supervisor lets a running core finish releasing this group, instead of killing the
 * core. At the end of the lease, the supervisor then removes only the addresses, and only if the group has no
 * exclusive data.
 *
 * The result is false if the node has a watchdog. Its keepalives stop during such a release, and it resets
 * the machine. The simulator models that reset as a release by the supervisor. */
static bool is_the_cores(const struct world *w, const struct machine *m, const struct held *h)
{
        return m->core_up && h->releasing && !w->config.watchdog.us;
}

static bool holds_any(const struct world *w, const struct machine *m)
{
        for (uint8_t g = 0; g < HELD_MAX; g++)
                if (in_ledger(&m->held[g]) && !(w->config.data && is_the_cores(w, m, &m->held[g])))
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

void supervisor_watch(struct world *w, struct machine *m)
{
        m->release_at = INT64_MAX;
        if (!m->powered || !holds_any(w, m))
                return;
        /* The supervisor acts half a safety margin after the lease ends, plus a random delay that stays
         * within the margin. */
        span after = span_us(cluster_timing(m->brain).margin.us / 2 + m->release_late.us);
        m->release_at = machine_truth(m, instant_add(m->ledger.lease_end, after));
}

/* Removes the addresses of the groups that the core has begun to release. Returns false, and does nothing, if
 * the node holds any other group. */
static bool remove_addresses(struct world *w, struct machine *m)
{
        for (uint8_t g = 0; g < HELD_MAX; g++)
                if (in_ledger(&m->held[g]) && !is_the_cores(w, m, &m->held[g]))
                        return false;
        for (uint8_t g = 0; g < HELD_MAX; g++)
                if (in_ledger(&m->held[g]) && !w->config.data)
                        machine_set_exclusive(w, m, g, false);
        supervisor_watch(w, m);
        return true;
}

void supervisor_release(struct world *w, struct machine *m)
{
        if (remove_addresses(w, m))
                return;
        for (uint8_t i = 0; i < m->ledger.tenure_count; i++) {
                struct cluster_tenure *t = &m->ledger.tenure[i];
                if (t->hold == HOLD_NONE || t->hold == HOLD_WARM || runs_everywhere(w, m, t->group))
                        continue; /* not held in shared memory; its processes die with the cgroup */
                t->hold = HOLD_STOPPING;
                t->sealed = epoch_compare(t->epoch, t->sealed) > 0 ? t->epoch : t->sealed;
        }
        for (uint8_t g = 0; g < HELD_MAX; g++)
                if (m->held[g].exclusive && !m->held[g].orphan)
                        machine_set_exclusive(w, m, g, false);
        guest_kill_agent(m);
        if (w->config.watchdog.us)
                guest_stop(w, m); /* without a reset, the hypervisor keeps the guest running */
        m->release_late =
                world_random_span(w, SPAN_ZERO, span_us(cluster_timing(m->brain).margin.us * 4 / 10));
        if (m->core_up)
                machine_kill_core(w, m, world_random_span(w, span_ms(5), span_ms(40)));
        supervisor_watch(w, m);
}
