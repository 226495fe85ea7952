/* The life cycle of one virtual IP in haven-core: its creation, timer, received packets, lease renewal and
 * release. acquire.c adds the address to the kernel. */

#include "net/address/address.h"

#include "base/handle.h"
#include "base/text.h"
#include "net/address/tcp_reset.h"

#include <assert.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool address_is_held(const struct address *a)
{
        return a->state == ADDRESS_HELD || a->state == ADDRESS_VERIFIED;
}

void address_set_state(struct address *a, enum address_state state, const char *format, ...)
{
        va_list args;

        a->state = state;
        va_start(args, format);
        vsnprintf(a->text, sizeof(a->text), format, args);
        va_end(args);
}

void address_emit(struct address *a, enum address_event event, const char *format, ...)
{
        char text[ADDRESS_TEXT]; /* A separate buffer, because the callback can change a->text. */
        va_list args;

        if (a->freed)
                return;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        a->on_event(a->user, a, event, text);
}

/* Cancels all deadlines of the address, and stops listening for it. */
static void become_quiet(struct address *a)
{
        for (enum due due = 0; due < DUE_COUNT; due++)
                if (due != DUE_SYNC || a->ifindex) /* Without an interface, keep looking for one. */
                        address_due(a, due, INSTANT_NEVER);
        if (a->wire)
                wire_listen(a->wire, WIRE_DEAF);
        vmac_select_wire(a, false);
}

/* Blocks the virtual MAC address once its last virtual IP is gone, and has its interface set down. */
static void release_mac(const struct address *a)
{
        if (!a->vmac.wanted)
                return;
        vmac_block_if_idle(a->takeover, a->vmac.ifindex); /* Changing an existing entry cannot fail. */
        vmac_keep(a->takeover);
}

void address_refuse(struct address *a, enum address_state state, const char *format, ...)
{
        va_list args;

        become_quiet(a);
        a->taking = false;
        a->foreign |= state == ADDRESS_FOREIGN;
        a->state = state;
        va_start(args, format);
        vsnprintf(a->text, sizeof(a->text), format, args);
        va_end(args);
        release_mac(a);
        address_emit(a, ADDRESS_EV_REFUSED, "%s", a->text);
}

void address_leave_gate(const struct address *a)
{
        const struct takeover *t = a->takeover;

        if (t->gate)
                gate_leave(t->gate, &a->ip, interfaces_serve(&t->interfaces, &a->ip));
}

void address_gone(struct address *a, enum address_state state, const char *why)
{
        become_quiet(a);
        routes_remove(a);
        address_leave_gate(a);
        address_set_state(a, state, "%s", why);
        release_mac(a);
}

static void on_timer(uv_timer_t *timer);

static instant next_due(const struct address *a)
{
        instant next = INSTANT_NEVER;

        for (size_t i = 0; i < DUE_COUNT; i++)
                next = instant_min(next, a->due[i]);
        return next;
}

static void arm(struct address *a)
{
        instant next = next_due(a);

        if (a->freed)
                return;
        if (next.us == INSTANT_NEVER.us)
                uv_timer_stop(&a->timer);
        else
                uv_timer_start(&a->timer, on_timer, (uint64_t)span_to_ms(span_between(instant_now(), next)),
                               0);
}

void address_due(struct address *a, enum due due, instant at)
{
        if (a->due[due].us == at.us)
                return;
        a->due[due] = at;
        arm(a);
}

static void on_due(struct address *a, enum due due, instant now)
{
        switch (due) {
        case DUE_SYNC: address_sync(a); break;
        case DUE_TAKE: take_go_on(a); break;
        case DUE_PROBE: probe_step(a, now); break;
        case DUE_ANNOUNCE: announce_step(a, now); break;
        case DUE_PERIODIC: announce_periodic(a, now); break;
        case DUE_ASK: verify_ask(a); break;
        case DUE_ALARM: verify_alarm(a); break;
        case DUE_RESTORE: restore_due(a, now); break;
        case DUE_OWN: own_first(a); break;
        case DUE_ROUTES: routes_tell(a); break;
        case DUE_REFRESH: lease_refresh(a, now); break;
        case DUE_CUT_OFF: survey_report_cut_off(a); break;
        case DUE_COUNT: assert(false);
        }
}

/* Returns true for the tasks that add the address or keep it in the kernel. */
static bool is_urgent(enum due due)
{
        return due == DUE_SYNC || due == DUE_TAKE || due == DUE_PROBE || due == DUE_REFRESH;
}

static bool has_urgent(const struct address *a, instant now)
{
        for (enum due due = 0; due < DUE_COUNT; due++)
                if (is_urgent(due) && instant_reached(now, a->due[due]))
                        return true;
        return false;
}

static void on_timer(uv_timer_t *timer)
{
        struct address *a = timer->data;
        instant now = instant_now();

        if (instant_reached(now, next_due(a)))
                share_work(a, has_urgent(a, now));
        else /* The timer fired early, because the loop's cached time was stale. */
                arm(a);
}

void address_work(struct address *a)
{
        instant now = instant_now();
        bool urgent = has_urgent(a, now);

        for (enum due due = 0; due < DUE_COUNT && !a->freed; due++) {
                if (!instant_reached(now, a->due[due]) || is_urgent(due) != urgent)
                        continue;
                a->due[due] = INSTANT_NEVER;
                on_due(a, due, now);
        }
        arm(a);
}

void address_on_heard(void *user, const struct heard *heard)
{
        struct address *a = user;
        bool claim = heard->kind == HEARD_CLAIM || heard->kind == HEARD_PROBE;

        /* Ignore claims from this node. Another of its interfaces on the same network can answer for all of
         * its addresses (arp_ignore = 0). */
        /* A virtual MAC address exists on all nodes, so a claim from it is another node's unless this node
         * holds the address. */
        bool other_node = a->vmac.wanted && mac_equal(heard->mac, a->vmac.mac) && !address_is_held(a);
        if (claim && heard->has_mac && !other_node &&
            interfaces_own_mac(&a->takeover->interfaces, heard->mac))
                return;
        switch (a->state) {
        case ADDRESS_PROBING:
                if (claim)
                        probe_heard(a, heard);
                break;
        case ADDRESS_HELD:
        case ADDRESS_VERIFIED:
                /* The kernel answers probes for the address, so only a claim needs a response. */
                if (heard->kind == HEARD_CLAIM && !conflict_is_repeated(a, heard))
                        announce_defend(a, heard, instant_now());
                else if (heard->kind == HEARD_PROOF && a->state == ADDRESS_HELD)
                        verify_reply(a, &heard->neighbour, instant_now());
                break;
        case ADDRESS_WAITING:
        case ADDRESS_ABSENT:
        case ADDRESS_FOREIGN: break; /* The packet arrived before listening stopped. */
        }
}

void address_set_options(struct address *a, const struct address_options *options)
{
        bool reschedule = a->announce_interval.us != options->announce_interval.us;

        text_copy(a->label, sizeof(a->label), options->label ? options->label : "");
        a->broadcast = options->broadcast;
        a->metric = options->metric;
        a->announce_interval = options->announce_interval;
        a->announce_repeat = options->announce_repeat > 1 ? options->announce_repeat : 1;
        if (reschedule && address_is_held(a) && a->wire && a->carrier)
                announce_schedule_periodic(a, instant_now());
}

int address_new(struct takeover *t, const struct address_want *want, address_event_fn *on_event, void *user,
                struct address **ret_address)
{
        struct address *a = calloc(1, sizeof(*a));

        if (!a)
                return -ENOMEM;
        *a = (struct address){.takeover = t,
                              .next = t->first,
                              .ip = want->ip,
                              .prefix = want->prefix,
                              .without_arp = want->without_arp,
                              .on_event = on_event,
                              .user = user,
                              .state = ADDRESS_WAITING,
                              .carrier = true,
                              .vmac = {.wanted = !mac_equal(want->mac, (struct mac){{0}}), .mac = want->mac},
                              .defended_at = INSTANT_LONG_AGO};
        if (want->device && !text_copy(a->wanted_device, sizeof(a->wanted_device), want->device)) {
                free(a);
                return -ENAMETOOLONG;
        }
        address_set_options(a, &want->options);
        address_set_routes(a, &want->routes);
        for (size_t i = 0; i < want->verify_count && a->verify_count < ASK_MAX; i++)
                a->verify[a->verify_count++] = want->verify[i];
        for (size_t i = 0; i < DUE_COUNT; i++)
                a->due[i] = INSTANT_NEVER;
        a->burst_at = a->moved_at = INSTANT_LONG_AGO;
        int r = a->vmac.wanted ? vmac_keeper_start(t) : 0;
        if (r == 0)
                r = locals_put(&t->floating, &(struct local_address){.ip = a->ip});
        if (r < 0) {
                free(a);
                return r;
        }
        uv_timer_init(t->loop, &a->timer);
        a->timer.data = a;
        t->first = a;
        own_forget(t);
        *ret_address = a;
        address_sync(a);
        return 0;
}

void address_free(struct address *a)
{
        struct address **at;

        if (!a)
                return;
        assert(!a->freed);
        for (at = &a->takeover->first; *at != a; at = &(*at)->next)
                assert(*at);
        /* Unlink the address, but leave a->next intact. A caller might be iterating over the list and
         * currently be at this element. */
        *at = a->next;
        a->freed = true;
        share_leave(a);
        locals_remove(&a->takeover->floating, locals_find(&a->takeover->floating, &a->ip, NULL));
        own_forget(a->takeover);
        gate_review(a->takeover, a->ifindex);
        vmac_leave(a);
        vmac_keep(a->takeover);
        wire_free(a->wire);
        a->wire = NULL;
        uv_timer_stop(&a->timer);
        uv_close((uv_handle_t *)&a->timer, loop_free_data);
}

void address_renew(struct address *a, instant lease_end)
{
        if (a->lapsed)
                return;
        bool limits = a->lease_end.us == INSTANT_NEVER.us && lease_end.us != INSTANT_NEVER.us;
        a->lease_end = limits ? lease_end : instant_max(a->lease_end, lease_end);
        if (address_is_held(a) && limits)
                lease_limit(a, instant_now());
        else if (address_is_held(a))
                lease_refresh(a, instant_now());
}

void address_lapse(struct address *a)
{
        a->lapsed = true;
        a->lease_end = INSTANT_LONG_AGO;
        a->taking = a->probe_early = false;
        release_mac(a);
        if (address_is_held(a))
                takeover_gate_guard(a->takeover, &a->ip, a->prefix, false);
        else if (a->state == ADDRESS_PROBING)
                address_gone(a, ADDRESS_ABSENT,
                             "not assigned: this node's permission to run groups (lease) expired");
}

void address_announce(struct address *a)
{
        instant now = instant_now();

        if (!address_is_held(a) || lease_over(a, now))
                return;
        address_set_state(
                a, ADDRESS_HELD,
                "assigned to %s and announced again; haven has not yet verified that another host can reach it",
                a->device);
        announce_again(a, now);
}

/* Removes the address from the kernel. Returns 0 if it is gone, or a negative errno. Without privileges, the
 * kernel returns EPERM even for an absent address, so in that case this function checks whether the address
 * exists. */
static int remove_it(struct address *a)
{
        struct netlink *requests = &a->takeover->requests;
        int r = netlink_address_remove(requests, &a->ip, a->prefix, address_home(a));

        if (r != -EPERM)
                return r == -EADDRNOTAVAIL || r == -ENODEV ? 0 : r;
        struct interfaces now = {0};
        bool gone = netlink_dump(requests, RTM_GETADDR, interfaces_collect, &now) == 0 &&
                    !interfaces_has(&now, address_home(a), &a->ip);
        interfaces_free(&now);
        return gone ? 0 : r;
}

/* The time limits for resetting TCP connections before an address is released. All addresses that are
 * released within one period of TELL_APART share a total of TELL_MOST, which is enough for a few thousand
 * connections. In addition, one address may use at most a quarter of the time that is left on its lease,
 * because the event loop must be free to renew the lease in time. */
#define TELL_MOST  span_ms(20)
#define TELL_APART span_ms(200)

/* Resets the TCP connections of the address, provided that this node still has the right to use it. */
static void tell_clients(struct address *a)
{
        struct takeover *t = a->takeover;
        instant now = instant_now();

        if (!address_is_held(a) || lease_over(a, now))
                return;
        if (instant_reached(now, instant_add(t->telling_since, TELL_APART)))
                t->telling_since = now;
        span quarter = span_us(span_between(now, a->lease_end).us / 4);
        instant until = instant_min(instant_add(t->telling_since, TELL_MOST), instant_add(now, quarter));
        if (instant_before(now, until))
                connections_close(&a->ip, until);
}

int address_release(struct address *a)
{
        struct local_address local = {.ifindex = address_home(a), .ip = a->ip, .prefix = a->prefix};
        char ip[IP_TEXT];
        int r = 0;

        tell_clients(a);
        a->probe_early = a->taking = false;
        /* Mark the lease as expired, so that no late event announces or restores the address. */
        a->lease_end = INSTANT_LONG_AGO;
        routes_remove(a);
        if (address_home(a))
                r = remove_it(a);
        become_quiet(a);
        if (r < 0) {
                /* The address could not be removed, so block its traffic in the lease filter instead. */
                takeover_gate_guard(a->takeover, &a->ip, a->prefix, false);
                return r;
        }
        interfaces_note(&a->takeover->interfaces, &local, false);
        address_leave_gate(a);
        if (a->ifindex)
                address_set_state(a, ADDRESS_ABSENT, "not assigned: released");
        else
                address_set_state(a, ADDRESS_WAITING, "%s", a->carrier_text);
        release_mac(a);
        address_emit(a, ADDRESS_EV_RELEASED, "%s was removed from %s", ip_format(&a->ip, ip),
                     a->ifindex ? a->device : "this host");
        return 0;
}

enum address_state address_state(const struct address *a)
{
        return a->state;
}

bool address_carrier(const struct address *a)
{
        return a->carrier;
}

const char *address_device(const struct address *a)
{
        return a->device;
}

unsigned address_ifindex(const struct address *a)
{
        return a->ifindex;
}

const char *address_text(const struct address *a)
{
        if (!a->carrier)
                return a->carrier_text;
        return a->state == ADDRESS_VERIFIED ? verify_text(a) : a->text;
}
