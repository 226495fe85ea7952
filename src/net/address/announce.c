/* Announces a virtual IP to the neighbors at increasing intervals, and defends it against claims from other
 * hosts. */

#include "net/address/address.h"
#include "net/address/announce_schedule.h"

/* How often to check whether announcements can resume while the node's lease is expired. Nothing is announced
 * without a lease, because the address is about to be released or to expire in the kernel. */
#define LEASE_RECHECK_MS 100

void vip_announce_start(struct address *a, instant now, bool silent)
{
        a->announce_start = now;
        a->announce_step = 0;
        a->skip_announcements = silent;
        if (!a->endpoint || !a->carrier) {
                /* The interface has no neighbors or no carrier, so an announcement would reach nobody.
                 * Announcing restarts when the carrier returns. */
                vip_announce_stop(a);
                return;
        }
        if (!silent && !vip_is_lease_expired(a, now))
                neighbor_send_announcement(
                        a->endpoint); /* Errors are ignored, because the schedule repeats the packet. */
        a->announce_step = 1;
        neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_ALL);
        address_schedule_task(a, VIP_TASK_ANNOUNCE, instant_add(now, announce_schedule_offset(1)));
        vip_verify_start(a, now);
        vip_announce_schedule_periodic(a, now);
}

void vip_announce_restart(struct address *a, instant now)
{
        a->announce_start = now;
        a->announce_step = 0;
        a->skip_announcements = false;
        if (!a->endpoint || !a->carrier) {
                vip_announce_stop(a);
                return;
        }
        neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_ALL);
        vip_verify_start(a, now);
        address_schedule_task(a, VIP_TASK_ANNOUNCE, now);
        vip_announce_schedule_periodic(a, now);
}

void vip_announce_stop(struct address *a)
{
        address_schedule_task(a, VIP_TASK_ANNOUNCE, INSTANT_NEVER);
        address_schedule_task(a, VIP_TASK_PERIODIC_ANNOUNCE, INSTANT_NEVER);
        address_schedule_task(a, VIP_TASK_VERIFY, INSTANT_NEVER);
        address_schedule_task(a, VIP_TASK_VERIFY_TIMEOUT, INSTANT_NEVER);
}

void vip_announce_send_next(struct address *a, instant now)
{
        if (vip_is_lease_expired(a, now)) {
                address_schedule_task(a, VIP_TASK_ANNOUNCE, instant_add(now, span_ms(LEASE_RECHECK_MS)));
                return;
        }
        if (!a->skip_announcements) {
                neighbor_refresh_router_flag(a->endpoint);
                neighbor_send_announcement(a->endpoint);
        }
        if (a->state != ADDRESS_VERIFIED) {
                address_schedule_task(a, VIP_TASK_VERIFY, INSTANT_NEVER);
                vip_verify_send_requests(a);
        }
        a->announce_step++;
        bool proven = a->state == ADDRESS_VERIFIED;
        if (proven && (a->skip_announcements || a->announce_step >= ANNOUNCE_INITIAL_COUNT)) {
                address_schedule_task(a, VIP_TASK_ANNOUNCE, INSTANT_NEVER);
                neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_CLAIMS);
                return;
        }
        /* If this process was stalled, keep a minimum gap between announcements instead of sending the missed
         * ones in a burst. */
        instant next = instant_add(a->announce_start, announce_schedule_offset(a->announce_step));
        address_schedule_task(a, VIP_TASK_ANNOUNCE,
                              instant_max(next, instant_add(now, announce_schedule_offset(1))));
}

void vip_announce_schedule_periodic(struct address *a, instant now)
{
        address_schedule_task(a, VIP_TASK_PERIODIC_ANNOUNCE,
                              a->announce_interval.us > 0 ? instant_add(now, a->announce_interval)
                                                          : INSTANT_NEVER);
}

void vip_announce_periodic(struct address *a, instant now)
{
        vip_announce_schedule_periodic(a, now);
        if (vip_is_lease_expired(a, now))
                return;
        neighbor_refresh_router_flag(a->endpoint);
        for (int i = 0; i < a->announce_repeat; i++)
                neighbor_send_announcement(a->endpoint);
}

void vip_defend_address(struct address *a, const struct neighbor_event *heard, instant now)
{
        char mac[MAC_TEXT_SIZE];

        if (vip_is_lease_expired(a, now) ||
            instant_before(now, instant_add(a->defended_at, span_s(DEFEND_INTERVAL_S))))
                return;
        a->defended_at = now;
        neighbor_send_announcement(a->endpoint);
        address_emit_event(
                a, ADDRESS_EV_CONFLICT,
                "duplicate IP address: also claimed by %s on %s; haven announced the address again from this "
                "node; remove the address from the other host",
                heard->has_mac ? mac_format(heard->mac, mac) : "a host with an unknown MAC address",
                a->device);
}
