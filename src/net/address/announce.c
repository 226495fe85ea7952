/* Announces a virtual IP to the neighbors at increasing intervals, and defends it against claims from other
 * hosts. */

#include "net/address/address.h"
#include "net/address/announce_schedule.h"

/* How often to check whether announcements can resume while the node's lease is expired. Nothing is announced
 * without a lease, because the address is about to be released or to expire in the kernel. */
#define MUTE_MS 100

void announce_begin(struct address *a, instant now, bool silent)
{
        a->announce_start = now;
        a->announce_step = 0;
        a->silent = silent;
        if (!a->wire || !a->carrier) {
                /* The interface has no neighbors or no carrier, so an announcement would reach nobody.
                 * Announcing restarts when the carrier returns. */
                announce_stop(a);
                return;
        }
        if (!silent && !lease_over(a, now))
                wire_announce(a->wire); /* Errors are ignored, because the schedule repeats the packet. */
        a->announce_step = 1;
        wire_listen(a->wire, WIRE_ALL);
        address_due(a, DUE_ANNOUNCE, instant_add(now, schedule_offset(1)));
        verify_begin(a, now);
        announce_schedule_periodic(a, now);
}

void announce_again(struct address *a, instant now)
{
        a->announce_start = now;
        a->announce_step = 0;
        a->silent = false;
        if (!a->wire || !a->carrier) {
                announce_stop(a);
                return;
        }
        wire_listen(a->wire, WIRE_ALL);
        verify_begin(a, now);
        address_due(a, DUE_ANNOUNCE, now);
        announce_schedule_periodic(a, now);
}

void announce_stop(struct address *a)
{
        address_due(a, DUE_ANNOUNCE, INSTANT_NEVER);
        address_due(a, DUE_PERIODIC, INSTANT_NEVER);
        address_due(a, DUE_ASK, INSTANT_NEVER);
        address_due(a, DUE_ALARM, INSTANT_NEVER);
}

void announce_step(struct address *a, instant now)
{
        if (lease_over(a, now)) {
                address_due(a, DUE_ANNOUNCE, instant_add(now, span_ms(MUTE_MS)));
                return;
        }
        if (!a->silent) {
                wire_refresh(a->wire);
                wire_announce(a->wire);
        }
        if (a->state != ADDRESS_VERIFIED) {
                address_due(a, DUE_ASK, INSTANT_NEVER);
                verify_ask(a);
        }
        a->announce_step++;
        bool proven = a->state == ADDRESS_VERIFIED;
        if (proven && (a->silent || a->announce_step >= SCHEDULE_STEPS)) {
                address_due(a, DUE_ANNOUNCE, INSTANT_NEVER);
                wire_listen(a->wire, WIRE_CLAIMS);
                return;
        }
        /* After a stall, keep a minimum gap instead of sending the missed steps in a burst. */
        instant next = instant_add(a->announce_start, schedule_offset(a->announce_step));
        address_due(a, DUE_ANNOUNCE, instant_max(next, instant_add(now, schedule_offset(1))));
}

void announce_schedule_periodic(struct address *a, instant now)
{
        address_due(a, DUE_PERIODIC,
                    a->announce_interval.us > 0 ? instant_add(now, a->announce_interval) : INSTANT_NEVER);
}

void announce_periodic(struct address *a, instant now)
{
        announce_schedule_periodic(a, now);
        if (lease_over(a, now))
                return;
        wire_refresh(a->wire);
        for (int i = 0; i < a->announce_repeat; i++)
                wire_announce(a->wire);
}

void announce_defend(struct address *a, const struct heard *heard, instant now)
{
        char mac[MAC_TEXT];

        if (lease_over(a, now) || instant_before(now, instant_add(a->defended_at, span_s(DEFEND_INTERVAL_S))))
                return;
        a->defended_at = now;
        wire_announce(a->wire);
        address_emit(
                a, ADDRESS_EV_CONFLICT,
                "duplicate IP address: also claimed by %s on %s; haven announced the address again from this "
                "node; remove the address from the other host",
                heard->has_mac ? mac_format(heard->mac, mac) : "a host with an unknown MAC address",
                a->device);
}
