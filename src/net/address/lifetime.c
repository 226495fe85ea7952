/* Sets and renews the kernel's lifetime (valid_lft) of a held address. The lifetime is a dead man's switch.
 * It backs up the eBPF lease filter (lease_gate/gate.h), and is the only such protection if there is no filter. */

#include "net/address/address.h"

#include <stdio.h>

/* How much earlier than its nominal lifetime the kernel might remove an address. The kernel counts whole
 * seconds and checks them on a coarse timer. According to its source (check_lifetime,
 * ADDRCONF_TIMER_FUZZ_MINUS), a lifetime never ends more than HZ/50 early. In measurements, a lifetime of 1 s
 * ends after 1.01 to 1.24 s. */
#define KERNEL_EARLY_MS 20

bool lease_over(const struct address *a, instant now)
{
        return instant_reached(now, a->lease_end);
}

/* If the lease filter is in effect, the lifetime of an address is extended by one second for every MANY
 * addresses, so that it needs fewer updates. The more addresses an interface has, the longer Linux takes for
 * each update: half a millisecond with a thousand IPv6 addresses. Addresses with routes get no extension,
 * because their lifetime updates also serve to restore missing routes. */
#define MANY 32

static bool may_live_longer(const struct address *a)
{
        return a->takeover->gated && !a->table && !a->route_count;
}

static span longer(const struct address *a)
{
        return span_s(may_live_longer(a) ? (int64_t)(a->takeover->floating.count / MANY) : 0);
}

/* Returns a different fraction of `whole` on each call, so that addresses that were written together do not
 * become due together. */
static span part_of(struct takeover *t, span whole)
{
        return span_us(whole.us / 256 * t->part++);
}

/* Returns the lifetime in whole seconds, rounded up so that it never ends before the lease. With the lease
 * filter, which enforces the exact expiry, the lifetime serves only for cleanup. It is then more than twice
 * the lease, so that the address survives even if haven-core is delayed by a whole lease. */
static uint32_t seconds_left(const struct address *a, instant now)
{
        int64_t us = span_between(now, a->lease_end).us;

        if (a->takeover->gated && us > 0)
                us = us > INT64_MAX / 4 ? us : 2 * us + 1000000 + longer(a).us;
        int64_t s = us <= 0 ? 1 : (us - 1) / 1000000 + 1;

        return s >= NETLINK_FOREVER ? NETLINK_FOREVER : (uint32_t)s;
}

/* Returns the label in the form that `ip address` uses, such as "eth0:web". Returns NULL if there is no label
 * or it is too long for the kernel. */
static const char *label_of(const struct address *a, char label[static IFNAMSIZ])
{
        int n = a->label[0] && a->ip.family == AF_INET
                        ? snprintf(label, IFNAMSIZ, "%s:%s", a->device, a->label)
                        : 0;

        return n > 0 && n < IFNAMSIZ ? label : NULL;
}

int lease_write(struct address *a, instant now)
{
        struct takeover *t = a->takeover;
        char label[IFNAMSIZ];
        struct netlink_address wanted = {.ip = a->ip,
                                         .prefix = a->prefix,
                                         .ifindex = address_home(a),
                                         .valid_s = seconds_left(a, now),
                                         .broadcast = a->broadcast,
                                         .metric = a->metric,
                                         .label = label_of(a, label)};

        wanted.no_route = own_brings_route(a);
        int r = netlink_address_set(&t->requests, &wanted);
        struct local_address there = {.ifindex = address_home(a),
                                      .ip = a->ip,
                                      .prefix = a->prefix,
                                      .no_route = wanted.no_route,
                                      .floats = true};
        if (r == 0)
                r = interfaces_note(&t->interfaces, &there, true);
        if (r < 0)
                return r;
        routes_write(a, wanted.valid_s);
        address_due(a, DUE_REFRESH, INSTANT_NEVER);
        if (wanted.valid_s == NETLINK_FOREVER) {
                a->half_at = a->kernel_end = INSTANT_NEVER;
                return 0;
        }
        span life = span_s(wanted.valid_s);
        a->half_at = instant_add(now, span_us(life.us / 2 - part_of(t, longer(a)).us / 4));
        a->kernel_end = instant_add(now, span_sub(life, span_ms(KERNEL_EARLY_MS)));
        return 0;
}

/* The maximum number of lifetime updates per millisecond, so that thousands of them cannot run in one
 * burst. */
#define WRITES_A_MS 5

/* Reserves the next time slot for a lifetime update. */
static instant next_turn(struct takeover *t, instant now)
{
        t->write_at = instant_max(now, instant_add(t->write_at, span_us(1000 / WRITES_A_MS)));
        return t->write_at;
}

/* Renews the address's lifetime in the kernel once half of it has passed, which leaves the other half as a
 * margin in case this process is delayed. The function is normally called at each lease renewal. If the lease
 * already extends beyond the current lifetime, the function also sets a timer, so that the update happens
 * even if no further renewal arrives. */
void lease_refresh(struct address *a, instant now)
{
        if (lease_over(a, now)) {
                address_due(a, DUE_REFRESH, INSTANT_NEVER);
                return;
        }
        if (!instant_reached(now, a->half_at)) {
                if (instant_before(a->kernel_end, a->lease_end))
                        address_due(a, DUE_REFRESH, a->half_at);
                return;
        }
        if (!a->has_turn) {
                instant turn = next_turn(a->takeover, now);
                a->has_turn = true;
                if (instant_before(instant_add(now, span_ms(1)), turn) || takeover_rests(a->takeover)) {
                        address_due(a, DUE_REFRESH, turn);
                        return;
                }
        } else if (a->due[DUE_REFRESH].us != INSTANT_NEVER.us) {
                return; /* The timer will call this function again. */
        }
        a->has_turn = false;
        /* After a failure, `half_at` stays in the past, so the next renewal tries again. netlink/monitor.c reports if
         * the address or its interface is gone. */
        address_due(a, DUE_REFRESH, INSTANT_NEVER);
        lease_write(a, now);
}

/* haven-core sends no heartbeat until all addresses are adopted. Once the time slice is used up, the update
 * of a lifetime is therefore deferred, but only for an address that the lease filter protects and that has no
 * routes. Such a lifetime has a margin of half a second in any case. The kernel reported the remaining
 * lifetime after `began`, so counting from `began` gives a safe lower bound. */
int lease_adopt(struct address *a, instant now)
{
        struct takeover *t = a->takeover;
        const struct local_address *here = interfaces_find(&t->interfaces, address_home(a), &a->ip);

        if (!may_live_longer(a) || !here || here->valid_s == NETLINK_FOREVER || !takeover_rests(t))
                return lease_write(a, now);
        a->kernel_end = instant_max(now, instant_add(t->began, span_s((int64_t)here->valid_s - 1)));
        a->half_at = instant_add(now, span_us(part_of(t, span_between(now, a->kernel_end)).us / 2));
        lease_refresh(a, now);
        return 0;
}

void lease_shorten(struct takeover *t)
{
        instant now = instant_now();

        for (struct address *a = t->first; a; a = a->next)
                a->half_at = instant_min(a->half_at, now);
}

/* With the lease filter, the update can wait for its time slot. */
void lease_limit(struct address *a, instant now)
{
        a->half_at = now;
        if (a->takeover->gated)
                lease_refresh(a, now);
        else
                lease_write(a, now);
}

int takeover_write_lifetimes(struct takeover *t)
{
        int error = 0;

        for (struct address *a = t->first; a && !error; a = a->next)
                error = address_is_held(a) ? lease_write(a, instant_now()) : 0;
        return error;
}
