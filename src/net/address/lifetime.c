/* Sets and renews the kernel's lifetime (valid_lft) of a held address. If haven stops renewing the lifetime,
 * the kernel removes the address. This backs up the eBPF lease filter (lease_gate/gate.h), and is the only
 * such protection if there is no filter. */

#include "net/address/address.h"

#include <stdio.h>

/* How much earlier than its nominal lifetime the kernel might remove an address. The kernel counts whole
 * seconds and checks them on a coarse timer. According to its source (check_lifetime,
 * ADDRCONF_TIMER_FUZZ_MINUS), a lifetime never ends more than HZ/50 early. In measurements, a lifetime of 1 s
 * ends after 1.01 to 1.24 s. */
#define KERNEL_EXPIRY_MARGIN_MS 20

bool vip_is_lease_expired(const struct address *a, instant now)
{
        return instant_reached(now, a->lease_end);
}

/* If the lease filter is in effect, the lifetime of an address is extended by one second for every
 * ADDRESSES_PER_EXTRA_LIFETIME_S addresses, so that it needs fewer updates. The more addresses an interface
 * has, the longer Linux takes for each update: half a millisecond with a thousand IPv6 addresses. Addresses
 * with routes get no extension, because their lifetime updates also serve to restore missing routes. */
#define ADDRESSES_PER_EXTRA_LIFETIME_S 32

static bool can_extend_lifetime(const struct address *a)
{
        return a->manager->gate_fully_attached && !a->table && !a->route_count && !a->outgoing.is_source;
}

static span lifetime_extension(const struct address *a)
{
        return span_s(can_extend_lifetime(a)
                              ? (int64_t)(a->manager->vips.count / ADDRESSES_PER_EXTRA_LIFETIME_S)
                              : 0);
}

/* Returns a different fraction of `whole` on each call, so that addresses whose lifetimes were set at the
 * same time are not all due for renewal at the same time. */
static span next_stagger_offset(struct vip_manager *manager, span whole)
{
        return span_us(whole.us / 256 * manager->stagger++);
}

/* Returns the lifetime in whole seconds, rounded up so that it never ends before the lease. With the lease
 * filter, which enforces the exact expiry, the lifetime serves only for cleanup. It is then more than twice
 * the lease, so that the address survives even if haven-core is delayed by a whole lease. */
static uint32_t lifetime_seconds(const struct address *a, instant now)
{
        int64_t us = span_between(now, a->lease_end).us;

        if (a->manager->gate_fully_attached && us > 0)
                us = us > INT64_MAX / 4 ? us : 2 * us + 1000000 + lifetime_extension(a).us;
        int64_t s = us <= 0 ? 1 : (us - 1) / 1000000 + 1;

        return s >= NETLINK_INFINITE_LIFETIME ? NETLINK_INFINITE_LIFETIME : (uint32_t)s;
}

/* Returns the label in the form that `ip address` uses, such as "eth0:web". Returns NULL if there is no label
 * or it is too long for the kernel. */
static const char *format_label(const struct address *a, char label[static IFNAMSIZ])
{
        int n = a->label[0] && a->ip.family == AF_INET
                        ? snprintf(label, IFNAMSIZ, "%s:%s", a->device, a->label)
                        : 0;

        return n > 0 && n < IFNAMSIZ ? label : nullptr;
}

int vip_write_to_kernel(struct address *a, instant now)
{
        struct vip_manager *manager = a->manager;
        char label[IFNAMSIZ];
        struct netlink_address wanted = {.ip = a->ip,
                                         .prefix = a->prefix,
                                         .ifindex = address_effective_ifindex(a),
                                         .valid_s = lifetime_seconds(a, now),
                                         .broadcast = a->broadcast,
                                         .metric = a->metric,
                                         .label = format_label(a, label)};

        wanted.no_route = vip_subnet_route_exists(a);
        int r = netlink_address_set(&manager->requests, &wanted);
        struct local_address there = {.ifindex = address_effective_ifindex(a),
                                      .ip = a->ip,
                                      .prefix = a->prefix,
                                      .no_route = wanted.no_route,
                                      .is_vip = true};
        if (r == 0)
                r = interfaces_record_address(&manager->interfaces, &there, true);
        if (r < 0)
                return r;
        vip_routes_add(a, wanted.valid_s);
        address_schedule_task(a, VIP_TASK_REFRESH_LIFETIME, INSTANT_NEVER);
        if (wanted.valid_s == NETLINK_INFINITE_LIFETIME) {
                a->refresh_at = a->kernel_lifetime_end = INSTANT_NEVER;
                return 0;
        }
        span lifetime = span_s(wanted.valid_s);
        a->refresh_at = instant_add(
                now, span_us(lifetime.us / 2 - next_stagger_offset(manager, lifetime_extension(a)).us / 4));
        a->kernel_lifetime_end = instant_add(now, span_sub(lifetime, span_ms(KERNEL_EXPIRY_MARGIN_MS)));
        return 0;
}

/* The maximum number of lifetime updates per millisecond, so that thousands of them cannot run in one
 * burst. */
#define LIFETIME_UPDATES_PER_MS 5

/* Reserves and returns the next free time for renewing an address's lifetime. The times are spaced to allow
 * LIFETIME_UPDATES_PER_MS renewals per millisecond. */
static instant reserve_lifetime_update_slot(struct vip_manager *manager, instant now)
{
        manager->last_lifetime_slot = instant_max(
                now, instant_add(manager->last_lifetime_slot, span_us(1000 / LIFETIME_UPDATES_PER_MS)));
        return manager->last_lifetime_slot;
}

/* Renews the address's lifetime in the kernel once half of it has passed, which leaves the other half as a
 * margin in case this process is delayed. The function is normally called at each lease renewal. If the lease
 * already extends beyond the current lifetime, the function also sets a timer, so that the update happens
 * even if no further renewal arrives. */
void vip_lifetime_refresh(struct address *a, instant now)
{
        if (vip_is_lease_expired(a, now)) {
                address_schedule_task(a, VIP_TASK_REFRESH_LIFETIME, INSTANT_NEVER);
                return;
        }
        if (!instant_reached(now, a->refresh_at)) {
                if (instant_before(a->kernel_lifetime_end, a->lease_end))
                        address_schedule_task(a, VIP_TASK_REFRESH_LIFETIME, a->refresh_at);
                return;
        }
        if (!a->has_refresh_slot) {
                instant turn = reserve_lifetime_update_slot(a->manager, now);
                a->has_refresh_slot = true;
                if (instant_before(instant_add(now, span_ms(1)), turn) || vip_should_yield(a->manager)) {
                        address_schedule_task(a, VIP_TASK_REFRESH_LIFETIME, turn);
                        return;
                }
        } else if (a->due[VIP_TASK_REFRESH_LIFETIME].us != INSTANT_NEVER.us) {
                return; /* The timer will call this function again. */
        }
        a->has_refresh_slot = false;
        /* After a failure, `refresh_at` stays in the past, so the next renewal tries again. netlink/monitor.c
         * reports if the address or its interface is gone. */
        address_schedule_task(a, VIP_TASK_REFRESH_LIFETIME, INSTANT_NEVER);
        vip_write_to_kernel(a, now);
}

/* Takes over the lifetime of an address that a previous haven-core left in the kernel. This must be quick,
 * because haven-core sends no heartbeat until all addresses are adopted. Once the time slice for address work
 * is used up, rewriting the lifetime is therefore deferred. That is done only if the eBPF lease filter
 * protects the address and it has no routes; such a lifetime always has half a second to spare. The remaining
 * lifetime was read from the kernel after `created_at`, so counting from `created_at` never overestimates
 * it. */
int vip_lifetime_adopt(struct address *a, instant now)
{
        struct vip_manager *manager = a->manager;
        const struct local_address *here = interfaces_find_address(
                &a->manager->interfaces, address_effective_ifindex(a), &a->ip, a->prefix);

        if (!can_extend_lifetime(a) || !here || here->valid_s == NETLINK_INFINITE_LIFETIME ||
            !vip_should_yield(manager))
                return vip_write_to_kernel(a, now);
        a->kernel_lifetime_end =
                instant_max(now, instant_add(manager->created_at, span_s((int64_t)here->valid_s - 1)));
        a->refresh_at = instant_add(
                now, span_us(next_stagger_offset(manager, span_between(now, a->kernel_lifetime_end)).us / 2));
        vip_lifetime_refresh(a, now);
        return 0;
}

void vip_lifetime_invalidate_all(struct vip_manager *manager)
{
        instant now = instant_now();

        for (struct address *a = manager->first; a; a = a->next)
                a->refresh_at = instant_min(a->refresh_at, now);
}

/* Replaces an infinite lifetime with a finite one. If the eBPF lease filter already enforces the lease, the
 * update is not urgent and is rate-limited like any other. */
void vip_lifetime_make_finite(struct address *a, instant now)
{
        a->refresh_at = now;
        if (a->manager->gate_fully_attached)
                vip_lifetime_refresh(a, now);
        else
                vip_write_to_kernel(a, now);
}

int vip_write_all_lifetimes(struct vip_manager *manager)
{
        int error = 0;

        for (struct address *a = manager->first; a && !error; a = a->next)
                error = address_is_held(a) ? vip_write_to_kernel(a, instant_now()) : 0;
        return error;
}
