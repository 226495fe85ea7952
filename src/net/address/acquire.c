/* Adds a virtual IP to the kernel, after a duplicate address probe if requested, or adopts one that is
 * already there.
 *
 * If the interface, its carrier or another address of its network is missing, the operation waits and
 * continues automatically. That does not count as a failure. */
#include "net/address/address.h"

#include "base/system/privilege.h"
#include "net/address/remove.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* --- Adding the address --- */

/* Returns the message for an error, with a more specific explanation where strerror() would mislead. */
static const char *describe_add_address_error(const struct address *a, int error,
                                              char text[static PRIVILEGE_TEXT_SIZE])
{
        if (a->ip.family == AF_INET6 && error == -EACCES)
                return "IPv6 is disabled on this interface (sysctl net.ipv6.conf.*.disable_ipv6)";
        if (error == -EPERM)
                return privilege_explain_error(CAP_NET_ADMIN, error, text);
        if (error == -ENOTRECOVERABLE)
                return "the packet filter that blocks virtual IPs if haven hangs is mandatory ('gate = require'), but is not active on this node; see 'haven status'";
        return strerror(-error);
}

/* Adds the address to the kernel. The address is first registered with the eBPF filter that blocks it when
 * the node's lease expires. In this order, the address cannot stay usable beyond the lease, even if this
 * process hangs between the two steps. */
static int add_to_kernel(struct address *a, instant now)
{
        struct vip_manager *manager = a->manager;
        int r = manager->gate_required && !manager->gate_fully_attached ? -ENOTRECOVERABLE : 0;

        if (r == 0)
                r = vip_gate_add_address(manager, &a->ip, a->prefix, true);
        if (r == 0)
                r = vmac_allow_traffic(a);
        if (r == 0)
                r = vip_write_to_kernel(a, now);
        if (r < 0 && a->kept)
                (void)vip_gate_add_address(manager, &a->ip, a->prefix, false);
        if (r < 0)
                address_mark_removed_in_gate(a);
        else
                a->kept = 0;
        return r;
}

/* The delay before another attempt to add an address that had to wait. It is short, because the address is
 * usually waiting for a kernel notification or a lease renewal that is about to arrive. */
#define RETRY_DELAY span_ms(20)

/* Postpones adding the address briefly, without reporting a failure. */
static void retry_later(struct address *a, instant now, const char *why)
{
        address_reset(a, ADDRESS_ABSENT, why);
        address_schedule_task(a, VIP_TASK_ACQUIRE, instant_add(now, RETRY_DELAY));
}

/* Adds the address to the kernel and announces it, without any further duplicate address probe. */
static void acquire_now(struct address *a, instant now)
{
        char ip[IP_TEXT_SIZE];

        /* The lease might have been renewed during the probe or the wait for an interface. */
        a->lease_end = instant_max(a->lease_end, a->manager->lease_end);
        if (vip_is_lease_expired(a, now)) {
                retry_later(a, now, "not assigned: waiting for the cluster to renew this node's lease");
                return;
        }
        if (vip_gate_is_attach_pending(a->manager, a->ifindex)) {
                retry_later(
                        a, now,
                        "not assigned: waiting until the packet filter for virtual IPs is attached to the interface");
                return;
        }
        if (a->vmac.wanted && !vmac_is_ready(a)) {
                /* The macvlan interface normally comes up within milliseconds, so the retry need not repeat a
                 * successful duplicate address probe. */
                a->needs_probe &= !a->carrier;
                retry_later(a, now, "not assigned: waiting for the interface of the virtual MAC address");
                return;
        }
        int r = add_to_kernel(a, now);
        if (r == -ENODEV) {
                retry_later(a, now, "not assigned: the interface no longer exists");
                return;
        }
        if (r < 0) {
                char cause[PRIVILEGE_TEXT_SIZE];

                address_fail_acquire(a, ADDRESS_ABSENT, "cannot add %s to %s: %s", ip_format(&a->ip, ip),
                                     a->device, describe_add_address_error(a, r, cause));
                return;
        }
        a->acquiring = a->verify_reported = a->duplicate_found = false;
        a->removals = 0;
        vmac_select_endpoint(a, true);
        address_set_state(a, ADDRESS_HELD, "assigned to %s, not yet verified", a->device);
        vip_announce_start(a, now, false);
        address_emit_event(a, ADDRESS_EV_ACQUIRED, "was added to %s", a->device);
}

/* --- Duplicate address detection --- */

/* The duplicate address probe, which checks whether another host answers for a virtual IP before this node
 * adds it.
 *
 * RFC 5227 2.1.1 waits for seconds, because it must also work on slow radio links. A virtual IP is on a LAN,
 * where a host that has the address replies in less than 1 ms. This probe therefore sends its three requests
 * within 20 ms, and decides after 40 ms. That leaves time for a busy owner, and the result is wrong only if
 * three packets are lost. */

#define PROBE_COUNT   3
#define PROBE_GAP_MS  10
#define PROBE_WAIT_MS 20 /* The wait after the last request. */

/* How long to keep probing while another host replies. If all of haven's processes on the old owner have died
 * or hang, its kernel keeps replying until the address lifetime expires, about a second later. The probe must
 * neither give up before then nor add much delay. */
#define PROBE_TIMEOUT     span_ms(2500)
#define PROBE_RETRY_DELAY span_ms(100)

static void init_probe(struct address *a, instant now)
{
        a->probes_sent = 0;
        a->probe_error = 0;
        a->probe_until = instant_add(now, PROBE_TIMEOUT);
        address_set_state(a, ADDRESS_PROBING, "checking on %s for a duplicate IP address", a->device);
        neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_ALL);
}

void vip_probe_step(struct address *a, instant now)
{
        if (a->probes_sent < PROBE_COUNT) {
                int r = neighbor_send_duplicate_probe(a->endpoint, a->probe_early);
                if (r < 0)
                        a->probe_error = r;
                a->probes_sent++;
                bool last = a->probes_sent == PROBE_COUNT;
                address_schedule_task(a, VIP_TASK_PROBE,
                                      instant_add(now, span_ms(last ? PROBE_WAIT_MS : PROBE_GAP_MS)));
                return;
        }
        address_schedule_task(a, VIP_TASK_PROBE, INSTANT_NEVER);
        /* If this process was stalled, a reply might be waiting in the socket, so read it before deciding. */
        neighbor_receive_pending(a->endpoint);
        if (a->freed || a->state != ADDRESS_PROBING || a->probes_sent == 0)
                return;
        if (a->probe_early) {
                a->probe_early = false;
                a->probed_at = a->probe_error < 0 ? INSTANT_LONG_AGO : now;
                address_reset(a, ADDRESS_ABSENT,
                              "not assigned to this node; a check found no other host using the address");
        } else if (a->probe_error == -ENETDOWN || a->probe_error == -ENXIO || a->probe_error == -ENODEV)
                retry_later(a, now, "not assigned: the interface is down");
        else if (a->probe_error < 0) /* An unsent probe does not show that the address is free. */
                address_fail_acquire(a, ADDRESS_ABSENT, "cannot check on %s for a duplicate IP address: %s",
                                     a->device, strerror(-a->probe_error));
        else
                acquire_now(a, now);
}

void vip_probe_on_conflict(struct address *a, const struct neighbor_event *heard)
{
        char mac[MAC_TEXT_SIZE], ip[IP_TEXT_SIZE], text[VIP_STATUS_TEXT_SIZE - 16];
        instant now = instant_now();
        const char *who = heard->has_mac ? mac_format(heard->mac, mac) : "a host with an unknown MAC address";

        /* If two hosts probe at once, the lower MAC address wins. Otherwise both would back off. */
        if (heard->type == NEIGHBOR_EVENT_PROBE && heard->has_mac && mac_less_than(a->mac, heard->mac))
                return;
        snprintf(text, sizeof(text), "duplicate IP address: %s on %s is %s by %s", ip_format(&a->ip, ip),
                 a->device, heard->type == NEIGHBOR_EVENT_PROBE ? "being claimed" : "in use", who);
        if (!instant_reached(now, a->probe_until)) {
                address_set_state(a, ADDRESS_PROBING, "%s; checking again", text);
                a->probes_sent = 0;
                address_schedule_task(a, VIP_TASK_PROBE, instant_add(now, PROBE_RETRY_DELAY));
                return;
        }
        if (a->probe_early) {
                a->probe_early = false;
                a->probed_at = now;
                address_reset(a, ADDRESS_DUPLICATE, text);
                return;
        }
        if (heard->type == NEIGHBOR_EVENT_CLAIM && heard->has_mac)
                conflict_record_confirmed(a, heard->mac, now);
        address_fail_acquire(a, ADDRESS_DUPLICATE, "%s; not assigned", text);
}

/* How long the result of a duplicate address probe that ran ahead of address_acquire() stays valid. The time
 * is short because the network can change, but long enough for the expected address_acquire() to arrive. */
#define PROBE_RESULT_MAX_AGE span_s(2)

/* Returns true if a duplicate address probe that ran ahead of address_acquire() is recent enough to be used.
 * Its result is in `a->state`: ADDRESS_ABSENT or ADDRESS_DUPLICATE. */
static bool has_fresh_probe_result(const struct address *a, instant now)
{
        return (a->state == ADDRESS_ABSENT || a->state == ADDRESS_DUPLICATE) &&
               !instant_reached(now, instant_add(a->probed_at, PROBE_RESULT_MAX_AGE));
}

/* --- Acquisition --- */

void vip_acquire_continue(struct address *a)
{
        instant now = instant_now();

        if (!a->acquiring || !a->ifindex)
                return;
        if (!a->needs_probe || !a->endpoint || address_is_held(a)) {
                address_schedule_task(a, VIP_TASK_PROBE, INSTANT_NEVER);
                acquire_now(a, now);
        } else if (a->state == ADDRESS_PROBING) {
                /* A duplicate address probe was started in advance and is still running. Use its result. */
                a->probe_early = false;
                /* The probe is pausing because another host replied. That was presumably the old owner, whose
                 * lease has expired by now, so probe again immediately. */
                if (a->probes_sent == 0)
                        address_schedule_task(a, VIP_TASK_PROBE, now);
        } else if (has_fresh_probe_result(a, now)) {
                a->probed_at = INSTANT_LONG_AGO;
                if (a->state == ADDRESS_DUPLICATE) {
                        a->acquiring = false;
                        a->duplicate_found = true;
                        address_emit_event(a, ADDRESS_EV_REFUSED, "%s", a->text);
                } else {
                        acquire_now(a, now);
                }
        } else if (a->carrier) {
                init_probe(a, now);
                vip_probe_step(a, now);
        } else {
                /* Without a carrier, the duplicate address probe would not hear a host that still has the
                 * address, so wait. */
                a->state = ADDRESS_WAITING;
        }
}

void address_acquire(struct address *a, bool probe, instant lease_end)
{
        a->lease_end = lease_end;
        a->lease_lapsed = false;
        a->acquiring = true;
        a->needs_probe = (probe || a->duplicate_found) && !a->skip_probe;
        if (a->vmac.wanted) /* Bring the macvlan interface up while the duplicate address probe runs. */
                vmac_schedule_update(a->manager);
        vip_acquire_continue(a);
}

void address_start_early_probe(struct address *a)
{
        instant now = instant_now();

        if (a->skip_probe || !a->ifindex || !a->endpoint || !a->carrier || address_is_held(a) ||
            a->state == ADDRESS_PROBING || has_fresh_probe_result(a, now))
                return;
        init_probe(a, now);
        a->probe_early = true;
        /* Send the first request from the timer, so that starting many probes at once does not block the event loop. */
        address_schedule_task(a, VIP_TASK_PROBE, now);
}

void address_cancel_early_probe(struct address *a)
{
        bool refused_early = a->state == ADDRESS_DUPLICATE && !a->duplicate_found;

        a->probed_at = INSTANT_LONG_AGO;
        if ((a->state == ADDRESS_PROBING && a->probe_early) || refused_early) {
                a->probe_early = false;
                address_reset(a, ADDRESS_ABSENT, "not assigned");
        }
}

bool address_is_in_kernel(const struct address *a)
{
        const struct interfaces *all = &a->manager->interfaces;
        const struct local_address *here = nullptr;

        while ((here = address_table_find(&all->addresses, &a->ip, here)) != nullptr)
                if (vip_owns_entry(all, here, a->prefix, a->ifindex))
                        return true;
        return false;
}

void address_adopt(struct address *a, instant lease_end)
{
        char ip[IP_TEXT_SIZE];
        instant now = instant_now();

        /* There is nothing to adopt if the address has left the kernel since the previous haven-core exited.
         * Add the address in the usual way. */
        if (!a->ifindex ||
            !interfaces_has_address(&a->manager->interfaces, address_effective_ifindex(a), &a->ip)) {
                address_acquire(a, false, lease_end);
                return;
        }
        a->lease_end = lease_end;
        a->lease_lapsed = false;
        int r = vip_is_lease_expired(a, now) ? -ETIME
                                             : vip_gate_add_address(a->manager, &a->ip, a->prefix, true);
        if (r == 0)
                r = vip_lifetime_adopt(a, now);
        if (r < 0) {
                char cause[PRIVILEGE_TEXT_SIZE];

                address_fail_acquire(a, ADDRESS_ABSENT, "cannot keep %s on %s: %s", ip_format(&a->ip, ip),
                                     a->device,
                                     r == -ETIME ? "this node's lease has expired"
                                                 : describe_add_address_error(a, r, cause));
                return;
        }
        a->verify_reported = false;
        vmac_select_endpoint(a, true);
        address_set_state(a, ADDRESS_HELD, "assigned to %s, kept across a restart of haven, not yet verified",
                          a->device);
        vip_announce_start(a, now, true);
        address_emit_event(
                a, ADDRESS_EV_ACQUIRED,
                "was already on %s and has been adopted: haven keeps the address and manages it from now on",
                a->device);
}
