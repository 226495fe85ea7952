/* The duplicate address probe, which checks whether another host answers for a virtual IP before this node
 * adds it.
 *
 * RFC 5227 2.1.1 waits for seconds, because it must also work on slow radio links. A virtual IP is on a LAN,
 * where a host that has the address replies in less than 1 ms. This probe therefore sends its three requests
 * within 20 ms, and decides after 40 ms. That leaves time for a busy owner, and the result is wrong only if
 * three packets are lost. */

#include "net/address/address.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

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

void vip_probe_start(struct address *a, instant now)
{
        init_probe(a, now);
        vip_probe_step(a, now);
}

void vip_probe_start_early(struct address *a, instant now)
{
        init_probe(a, now);
        a->probe_early = true;
        address_schedule_task(a, VIP_TASK_PROBE, now);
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
                vip_acquire_retry_later(a, now, "not assigned: the interface is down");
        else if (a->probe_error < 0) /* An unsent probe does not show that the address is free. */
                address_fail_acquire(a, ADDRESS_ABSENT, "cannot check on %s for a duplicate IP address: %s",
                                     a->device, strerror(-a->probe_error));
        else
                vip_acquire_now(a, now);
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

bool vip_probe_has_fresh_result(const struct address *a, instant now)
{
        return (a->state == ADDRESS_ABSENT || a->state == ADDRESS_DUPLICATE) &&
               !instant_reached(now, instant_add(a->probed_at, PROBE_RESULT_MAX_AGE));
}
