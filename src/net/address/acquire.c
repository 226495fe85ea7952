/* Adds a virtual IP to the kernel, after a duplicate address probe if requested, or adopts one that is
 * already there.
 *
 * If the interface, its carrier or another address of its network is missing, the operation waits and
 * continues automatically. That does not count as a failure. */

#include "net/address/address.h"

#include "base/system/privilege.h"

#include <errno.h>
#include <string.h>

/* Returns the message for an error, with a more specific explanation where strerror() would mislead. */
static const char *error_text(const struct address *a, int error, char text[static PRIVILEGE_TEXT])
{
        if (a->ip.family == AF_INET6 && error == -EACCES)
                return "IPv6 is disabled on this interface (sysctl net.ipv6.conf.*.disable_ipv6)";
        if (error == -EPERM)
                return privilege_explain(CAP_NET_ADMIN, error, text);
        if (error == -ENOTRECOVERABLE)
                return "the packet filter that blocks virtual IPs if haven hangs is mandatory ('gate = require'), but is not active on this node; see 'haven status'";
        return strerror(-error);
}

/* Registers the address with the lease filter before adding it, so that it is never unprotected, even if this
 * process hangs in between. */
static int put_in_kernel(struct address *a, instant now)
{
        struct takeover *t = a->takeover;
        int r = t->gate_required && !t->gated ? -ENOTRECOVERABLE : 0;

        if (r == 0)
                r = takeover_gate_guard(t, &a->ip, a->prefix, true);
        if (r == 0)
                r = vmac_permit(a);
        if (r == 0)
                r = lease_write(a, now);
        if (r < 0)
                address_leave_gate(a);
        return r;
}

/* The delay before another attempt to add an address that had to wait. It is short, because the address is
 * usually waiting for a kernel notification or a lease renewal that is about to arrive. */
#define LOOK_AGAIN span_ms(20)

void take_wait(struct address *a, instant now, const char *why)
{
        address_gone(a, ADDRESS_ABSENT, why);
        address_due(a, DUE_TAKE, instant_add(now, LOOK_AGAIN));
}

void take_now(struct address *a, instant now)
{
        char ip[IP_TEXT];

        /* The lease might have been renewed during the probe or the wait for an interface. */
        a->lease_end = instant_max(a->lease_end, a->takeover->lease_end);
        if (lease_over(a, now)) {
                take_wait(a, now,
                          "not assigned: waiting for the cluster to renew this node's permission to run "
                          "groups (lease)");
                return;
        }
        if (gate_is_pending(a->takeover, a->ifindex)) {
                take_wait(
                        a, now,
                        "not assigned: waiting until the packet filter for virtual IPs is attached to the interface");
                return;
        }
        if (a->vmac.wanted && !vmac_is_ready(a)) {
                /* The interface normally comes up within milliseconds, so do not repeat a successful
                 * probe. */
                a->take_asks &= !a->carrier;
                take_wait(a, now, "not assigned: waiting for the interface of the virtual MAC address");
                return;
        }
        int r = put_in_kernel(a, now);
        if (r == -ENODEV) {
                take_wait(a, now, "not assigned: the interface no longer exists");
                return;
        }
        if (r < 0) {
                char cause[PRIVILEGE_TEXT];

                address_refuse(a, ADDRESS_ABSENT, "cannot add %s to %s: %s", ip_format(&a->ip, ip), a->device,
                               error_text(a, r, cause));
                return;
        }
        a->taking = a->told = a->foreign = false;
        a->removals = 0;
        vmac_select_wire(a, true);
        address_set_state(a, ADDRESS_HELD, "assigned to %s, not yet verified", a->device);
        announce_begin(a, now, false);
        address_emit(a, ADDRESS_EV_TAKEN, "was added to %s", a->device);
}

void take_go_on(struct address *a)
{
        instant now = instant_now();

        if (!a->taking || !a->ifindex)
                return;
        if (!a->take_asks || !a->wire || address_is_held(a)) {
                address_due(a, DUE_PROBE, INSTANT_NEVER);
                take_now(a, now);
        } else if (a->state == ADDRESS_PROBING) {
                a->probe_early = false; /* An early probe is running, so use its result. */
                /* The probe is pausing because another host replied. That was presumably the old owner, whose
                 * lease has expired by now, so probe again immediately. */
                if (a->probes_sent == 0)
                        address_due(a, DUE_PROBE, now);
        } else if (probe_is_answered(a, now)) {
                a->probed_at = INSTANT_LONG_AGO;
                if (a->state == ADDRESS_FOREIGN) {
                        a->taking = false;
                        a->foreign = true;
                        address_emit(a, ADDRESS_EV_REFUSED, "%s", a->text);
                } else {
                        take_now(a, now);
                }
        } else if (a->carrier) {
                probe_begin(a, now);
        } else { /* Without a carrier, a probe would miss the owner's reply. */
                a->state = ADDRESS_WAITING;
        }
}

void address_take(struct address *a, bool probe, instant lease_end)
{
        a->lease_end = lease_end;
        a->lapsed = false;
        a->taking = true;
        a->take_asks = (probe || a->foreign) && !a->skip_probe;
        if (a->vmac.wanted) /* Bring the interface up during the probe. */
                vmac_keep(a->takeover);
        take_go_on(a);
}

void address_ask(struct address *a)
{
        instant now = instant_now();

        if (a->skip_probe || !a->ifindex || !a->wire || !a->carrier || address_is_held(a) ||
            a->state == ADDRESS_PROBING || probe_is_answered(a, now))
                return;
        probe_begin_early(a, now);
}

void address_ask_no_more(struct address *a)
{
        bool refused_early = a->state == ADDRESS_FOREIGN && !a->foreign;

        a->probed_at = INSTANT_LONG_AGO;
        if ((a->state == ADDRESS_PROBING && a->probe_early) || refused_early) {
                a->probe_early = false;
                address_gone(a, ADDRESS_ABSENT, "not assigned");
        }
}

bool address_in_kernel(const struct address *a)
{
        const struct interfaces *all = &a->takeover->interfaces;
        const struct link *lo = strcmp(a->wanted_device, "lo") == 0 ? NULL : interfaces_by_name(all, "lo");
        const struct local_address *here = NULL;

        while ((here = locals_find(&all->addresses, &a->ip, here)) != NULL)
                if (!lo || here->ifindex != lo->index)
                        return true;
        return false;
}

void address_adopt(struct address *a, instant lease_end)
{
        char ip[IP_TEXT];
        instant now = instant_now();

        /* If the address was removed after the last haven-core exited, add it as usual. */
        if (!a->ifindex || !interfaces_has(&a->takeover->interfaces, address_home(a), &a->ip)) {
                address_take(a, false, lease_end);
                return;
        }
        a->lease_end = lease_end;
        a->lapsed = false;
        int r = lease_over(a, now) ? -ETIME : takeover_gate_guard(a->takeover, &a->ip, a->prefix, true);
        if (r == 0)
                r = lease_adopt(a, now);
        if (r < 0) {
                char cause[PRIVILEGE_TEXT];

                address_refuse(a, ADDRESS_ABSENT, "cannot keep %s on %s: %s", ip_format(&a->ip, ip),
                               a->device,
                               r == -ETIME ? "this node's permission to run groups (lease) has expired"
                                           : error_text(a, r, cause));
                return;
        }
        a->told = false;
        vmac_select_wire(a, true);
        address_set_state(a, ADDRESS_HELD, "assigned to %s, kept across a restart of haven, not yet verified",
                          a->device);
        announce_begin(a, now, true);
        address_emit(
                a, ADDRESS_EV_TAKEN,
                "was already on %s and has been adopted: haven keeps the address and manages it from now on",
                a->device);
}
