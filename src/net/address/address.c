/* The life cycle of one virtual IP in haven-core: its creation, timer, received packets, lease renewal and
 * release. acquire.c adds the address to the kernel. */

#include "net/address/address.h"

#include "base/handle.h"
#include "base/text.h"
#include "net/address/remove.h"
#include "net/address/tcp_reset.h"

#include <assert.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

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

void address_emit_event(struct address *a, enum address_event event, const char *format, ...)
{
        char text[VIP_STATUS_TEXT_SIZE]; /* A separate buffer, because the callback can change a->text. */
        va_list args;

        if (a->freed)
                return;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        a->on_event(a->user, a, event, text);
}

/* Cancels the scheduled tasks of the address, and stops listening for ARP and NDP packets about it. */
static void cancel_tasks_and_listening(struct address *a)
{
        for (enum vip_task due = 0; due < VIP_TASK_COUNT; due++)
                /* Without an interface, keep looking for one. */
                if ((due != VIP_TASK_SYNC_WITH_INTERFACE || a->ifindex) && due != VIP_TASK_COUNT_CONNECTIONS)
                        address_schedule_task(a, due, INSTANT_NEVER);
        if (a->endpoint)
                neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_NONE);
        vmac_select_endpoint(a, false);
}

/* If no held virtual IP uses this virtual MAC address any more, blocks the MAC address in the eBPF lease
 * filter and schedules its macvlan interface to be set down. */
static void release_virtual_mac(const struct address *a)
{
        if (!a->vmac.wanted)
                return;
        /* The result is ignored, because updating an existing filter entry cannot fail. */
        vmac_block_if_unused(a->manager, a->vmac.ifindex);
        vmac_schedule_update(a->manager);
}

void address_fail_acquire(struct address *a, enum address_state state, const char *format, ...)
{
        va_list args;

        cancel_tasks_and_listening(a);
        a->acquiring = false;
        a->duplicate_found |= state == ADDRESS_DUPLICATE;
        a->state = state;
        va_start(args, format);
        vsnprintf(a->text, sizeof(a->text), format, args);
        va_end(args);
        release_virtual_mac(a);
        address_emit_event(a, ADDRESS_EV_REFUSED, "%s", a->text);
}

void address_mark_removed_in_gate(const struct address *a)
{
        const struct vip_manager *manager = a->manager;

        if (manager->gate && !a->kept)
                lease_gate_mark_removed(manager->gate, &a->ip,
                                        interfaces_has_noarp_address(&manager->interfaces, &a->ip));
}

void address_reset(struct address *a, enum address_state state, const char *why)
{
        cancel_tasks_and_listening(a);
        vip_routes_remove(a);
        address_mark_removed_in_gate(a);
        address_set_state(a, state, "%s", why);
        release_virtual_mac(a);
}

static void on_timer(uv_timer_t *timer);

static instant next_task_deadline(const struct address *a)
{
        instant next = INSTANT_NEVER;

        for (size_t i = 0; i < VIP_TASK_COUNT; i++)
                next = instant_min(next, a->due[i]);
        return next;
}

static void arm_timer(struct address *a)
{
        instant next = next_task_deadline(a);

        if (a->freed)
                return;
        if (next.us == INSTANT_NEVER.us)
                uv_timer_stop(&a->timer);
        else
                uv_timer_start(&a->timer, on_timer, (uint64_t)span_to_ms(span_between(instant_now(), next)),
                               0);
}

void address_schedule_task(struct address *a, enum vip_task due, instant at)
{
        if (a->due[due].us == at.us)
                return;
        a->due[due] = at;
        arm_timer(a);
}

static void run_task(struct address *a, enum vip_task due, instant now)
{
        switch (due) {
        case VIP_TASK_SYNC_WITH_INTERFACE: address_sync_with_interface(a); break;
        case VIP_TASK_ACQUIRE: vip_acquire_continue(a); break;
        case VIP_TASK_PROBE: vip_probe_step(a, now); break;
        case VIP_TASK_ANNOUNCE: vip_announce_send_next(a, now); break;
        case VIP_TASK_PERIODIC_ANNOUNCE: vip_announce_periodic(a, now); break;
        case VIP_TASK_VERIFY: vip_verify_send_requests(a); break;
        case VIP_TASK_VERIFY_TIMEOUT: vip_verify_on_timeout(a); break;
        case VIP_TASK_RESTORE: vip_restore_if_missing(a, now); break;
        case VIP_TASK_ORDER_AFTER_HOST_IP: vip_order_after_host_address(a); break;
        case VIP_TASK_REPORT_ROUTES: vip_routes_report(a); break;
        case VIP_TASK_REFRESH_LIFETIME: vip_lifetime_refresh(a, now); break;
        case VIP_TASK_REPORT_ISOLATION: reachability_report_isolation(a); break;
        case VIP_TASK_COUNT_CONNECTIONS: vip_count_kept_connections(a, now); break;
        case VIP_TASK_COUNT: assert(false);
        }
}

/* Returns true for the tasks that add the address or keep it in the kernel. */
static bool is_urgent_task(enum vip_task due)
{
        return due == VIP_TASK_SYNC_WITH_INTERFACE || due == VIP_TASK_ACQUIRE || due == VIP_TASK_PROBE ||
               due == VIP_TASK_REFRESH_LIFETIME;
}

static bool has_urgent_task_due(const struct address *a, instant now)
{
        for (enum vip_task due = 0; due < VIP_TASK_COUNT; due++)
                if (is_urgent_task(due) && instant_reached(now, a->due[due]))
                        return true;
        return false;
}

static void on_timer(uv_timer_t *timer)
{
        struct address *a = timer->data;
        instant now = instant_now();

        if (instant_reached(now, next_task_deadline(a)))
                vip_scheduler_submit(a, has_urgent_task_due(a, now));
        else /* The timer fired early, because the loop's cached time was stale. */
                arm_timer(a);
}

void address_run_due_tasks(struct address *a)
{
        instant now = instant_now();
        bool urgent = has_urgent_task_due(a, now);

        for (enum vip_task due = 0; due < VIP_TASK_COUNT && !a->freed; due++) {
                if (!instant_reached(now, a->due[due]) || is_urgent_task(due) != urgent)
                        continue;
                a->due[due] = INSTANT_NEVER;
                run_task(a, due, now);
        }
        arm_timer(a);
}

void address_on_neighbor_event(void *user, const struct neighbor_event *heard)
{
        struct address *a = user;
        bool claim = heard->type == NEIGHBOR_EVENT_CLAIM || heard->type == NEIGHBOR_EVENT_PROBE;

        /* Ignore claims from this node. Another of its interfaces on the same network can answer for all of
         * its addresses (arp_ignore = 0). */
        /* All nodes use the same virtual MAC address. If this node does not hold the IP address, a claim from
         * that MAC address must therefore come from another node. */
        bool other_node = a->vmac.wanted && mac_equal(heard->mac, a->vmac.mac) && !address_is_held(a);
        if (claim && heard->has_mac && !other_node && interfaces_has_mac(&a->manager->interfaces, heard->mac))
                return;
        switch (a->state) {
        case ADDRESS_PROBING:
                if (claim)
                        vip_probe_on_conflict(a, heard);
                break;
        case ADDRESS_HELD:
        case ADDRESS_VERIFIED:
                /* The kernel answers other hosts' duplicate address probes. haven must react only if another
                 * host claims to have the address. */
                if (heard->type == NEIGHBOR_EVENT_CLAIM && !conflict_is_known_reply(a, heard))
                        vip_defend_address(a, heard, instant_now());
                else if (heard->type == NEIGHBOR_EVENT_CONFIRMATION && a->state == ADDRESS_HELD)
                        vip_verify_on_reply(a, &heard->neighbour, instant_now());
                break;
        case ADDRESS_WAITING:
        case ADDRESS_ABSENT:
        case ADDRESS_DUPLICATE: break; /* The packet arrived before listening stopped. */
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
        if (reschedule && address_is_held(a) && a->endpoint && a->carrier)
                vip_announce_schedule_periodic(a, instant_now());
}

int address_new(struct vip_manager *manager, const struct address_spec *want, address_event_fn *on_event,
                void *user, struct address **ret_address)
{
        struct address *a = calloc(1, sizeof(*a));

        if (!a)
                return -ENOMEM;
        *a = (struct address){.manager = manager,
                              .next = manager->first,
                              .ip = want->ip,
                              .prefix = want->prefix,
                              .without_arp = want->without_arp,
                              .on_event = on_event,
                              .user = user,
                              .state = ADDRESS_WAITING,
                              .carrier = true,
                              .has_keepers = true,
                              .vmac = {.wanted = !mac_equal(want->mac, (struct mac){{0}}), .mac = want->mac},
                              .defended_at = INSTANT_LONG_AGO};
        if (want->device && !text_copy(a->wanted_device, sizeof(a->wanted_device), want->device)) {
                free(a);
                return -ENAMETOOLONG;
        }
        address_set_options(a, &want->options);
        address_set_routes(a, &want->routes);
        for (size_t i = 0; i < want->verify_count && a->verify_count < VERIFY_NEIGHBORS_MAX; i++)
                a->verify[a->verify_count++] = want->verify[i];
        for (size_t i = 0; i < VIP_TASK_COUNT; i++)
                a->due[i] = INSTANT_NEVER;
        a->last_counted_removal_at = a->reordered_at = INSTANT_LONG_AGO;
        int r = a->vmac.wanted ? vmac_worker_start(manager) : 0;
        if (r == 0)
                r = address_table_add(&manager->vips, &(struct local_address){.ip = a->ip});
        if (r < 0) {
                free(a);
                return r;
        }
        uv_timer_init(manager->loop, &a->timer);
        a->timer.data = a;
        manager->first = a;
        vip_invalidate_host_addresses(manager);
        *ret_address = a;
        address_sync_with_interface(a);
        return 0;
}

void address_free(struct address *a)
{
        struct address **at;

        if (!a)
                return;
        assert(!a->freed);
        if (a->kept)
                (void)address_release(a);
        for (at = &a->manager->first; *at != a; at = &(*at)->next)
                assert(*at);
        /* Unlink the address, but leave a->next intact. A caller might be iterating over the list and
         * currently be at this element. */
        *at = a->next;
        a->freed = true;
        vip_scheduler_dequeue(a);
        address_table_remove(&a->manager->vips, address_table_find(&a->manager->vips, &a->ip, nullptr));
        vip_invalidate_host_addresses(a->manager);
        vip_gate_recheck_interface(a->manager, a->ifindex);
        vmac_unbind_interface(a);
        vmac_schedule_update(a->manager);
        neighbor_endpoint_free(a->endpoint);
        a->endpoint = nullptr;
        uv_timer_stop(&a->timer);
        uv_close((uv_handle_t *)&a->timer, loop_free_handle_data);
}

void address_renew_lease(struct address *a, instant lease_end)
{
        if (a->lease_lapsed)
                return;
        bool limits = a->lease_end.us == INSTANT_NEVER.us && lease_end.us != INSTANT_NEVER.us;
        a->lease_end = limits ? lease_end : instant_max(a->lease_end, lease_end);
        if (address_is_held(a) && limits)
                vip_lifetime_make_finite(a, instant_now());
        else if (address_is_held(a) || a->kept)
                vip_lifetime_refresh(a, instant_now());
}

void address_expire_lease(struct address *a)
{
        a->lease_lapsed = true;
        a->lease_end = INSTANT_LONG_AGO;
        a->acquiring = a->probe_early = false;
        release_virtual_mac(a);
        if (address_is_held(a) || a->kept)
                vip_gate_add_address(a->manager, &a->ip, a->prefix, false);
        else if (a->state == ADDRESS_PROBING)
                address_reset(a, ADDRESS_ABSENT, "not assigned: this node's lease expired");
}

void address_announce(struct address *a)
{
        instant now = instant_now();

        if (!address_is_held(a) || vip_is_lease_expired(a, now))
                return;
        address_set_state(
                a, ADDRESS_HELD,
                "assigned to %s and announced again; haven has not yet verified that another host can reach it",
                a->device);
        vip_announce_restart(a, now);
}

/* Removes haven's own entry of the address. Returns 0 if it is gone, or a negative errno. Without privileges, the
 * kernel returns EPERM even for an absent address, so in that case this function checks whether the address
 * exists. */
static int remove_from_kernel(struct address *a)
{
        struct netlink *requests = &a->manager->requests;
        int r = netlink_address_remove(requests, &a->ip, a->prefix, address_effective_ifindex(a));

        if (r != -EPERM)
                return r == -EADDRNOTAVAIL || r == -ENODEV ? 0 : r;
        struct interfaces now = {0};
        bool gone = netlink_dump(requests, RTM_GETADDR, interfaces_on_message, &now) == 0 &&
                    !interfaces_has_address(&now, address_effective_ifindex(a), &a->ip);
        interfaces_free(&now);
        return gone ? 0 : r;
}

/* The time limits for resetting TCP connections before an address is released. All addresses that are
 * released within one period of TCP_RESET_BUDGET_PERIOD share a total of TCP_RESET_TIME_BUDGET, which is
 * enough for a few thousand connections. In addition, one address may use at most a quarter of the time that
 * is left on its lease, because the event loop must be free to renew the lease in time. */
#define TCP_RESET_TIME_BUDGET   span_ms(20)
#define TCP_RESET_BUDGET_PERIOD span_ms(200)

/* Resets the TCP connections of the address, provided that this node still has the right to use it. */
static void reset_tcp_connections(struct address *a)
{
        struct vip_manager *manager = a->manager;
        instant now = instant_now();

        if ((!address_is_held(a) && !a->kept) || vip_is_lease_expired(a, now))
                return;
        if (instant_reached(now, instant_add(manager->resets_started, TCP_RESET_BUDGET_PERIOD)))
                manager->resets_started = now;
        span quarter = span_us(span_between(now, a->lease_end).us / 4);
        instant until = instant_min(instant_add(manager->resets_started, TCP_RESET_TIME_BUDGET),
                                    instant_add(now, quarter));
        if (instant_before(now, until))
                tcp_reset_connections(&a->ip, nullptr, until);
}

int address_release(struct address *a)
{
        struct local_address local = {
                .ifindex = address_effective_ifindex(a), .ip = a->ip, .prefix = a->prefix};
        char ip[IP_TEXT_SIZE];
        int r = 0;

        reset_tcp_connections(a);
        a->kept = 0;
        a->probe_early = a->acquiring = false;
        /* Mark the lease as expired, so that no late event announces or restores the address. */
        a->lease_end = INSTANT_LONG_AGO;
        vip_routes_remove(a);
        if (address_effective_ifindex(a))
                r = remove_from_kernel(a);
        if (r == 0) {
                interfaces_record_address(&a->manager->interfaces, &local, false);
                r = vip_remove_entries(&a->manager->requests, &a->manager->interfaces, &a->ip, a->prefix,
                                       a->ifindex);
        }
        cancel_tasks_and_listening(a);
        if (r < 0) {
                /* The address could not be removed, so block its traffic in the lease filter instead. */
                vip_gate_add_address(a->manager, &a->ip, a->prefix, false);
                return r;
        }
        address_mark_removed_in_gate(a);
        if (a->ifindex)
                address_set_state(a, ADDRESS_ABSENT, "not assigned: released");
        else
                address_set_state(a, ADDRESS_WAITING, "%s", a->carrier_text);
        release_virtual_mac(a);
        address_emit_event(a, ADDRESS_EV_RELEASED, "%s was removed from %s", ip_format(&a->ip, ip),
                           a->ifindex ? a->device : "this host");
        return 0;
}

enum address_state address_state(const struct address *a)
{
        return a->state;
}

bool address_has_carrier(const struct address *a)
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

const char *address_status_text(const struct address *a)
{
        if (!a->carrier)
                return a->carrier_text;
        return a->state == ADDRESS_VERIFIED ? vip_verify_status_text(a) : a->text;
}
