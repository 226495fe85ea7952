/* Verifies that the neighbors send the traffic for a virtual IP to this node.
 *
 * The node sends requests with the virtual IP as their source. A neighbor must record this node's MAC address
 * for that IP before it replies (RFC 826, RFC 4861 7.2.3), so a reply that arrives here proves that it has
 * done so. The gateway and every `verify` host must reply. Only if there is none of these does the reply of
 * any neighbor suffice. */

#include "base/duration.h"
#include "base/text.h"
#include "net/address/address.h"

#include <string.h>

/* How long to wait for the neighbors to confirm a virtual IP before reporting it as unverified. The requests
 * are sent six times in this period. A neighbor on a LAN replies in less than 1 ms. If it has not replied by
 * then, it still sends to the old node, or a switch is blocking this one (spanning tree takes up to 30 s). */
#define VERIFY_TIMEOUT_S 3

#define NEIGHBOR_CACHE_MAX_AGE_MS 10

/* After this time without a confirmation, the status shows only when the address was last verified. The
 * periodic network checks (reachability.c) normally confirm a verification every 10 s, but they cannot if
 * there is no gateway and no `verify` host. */
#define VERIFIED_MAX_AGE span_s(300)

void vip_verify_start(struct address *a, instant now)
{
        a->queried_count = a->required_count = a->replied_count = 0;
        /* Defer the requests, so that they do not delay adding the address. */
        address_schedule_task(a, VIP_TASK_VERIFY, now);
        address_schedule_task(a, VIP_TASK_VERIFY_TIMEOUT, instant_add(now, span_s(VERIFY_TIMEOUT_S)));
}

static void add_neighbor_to_query(struct address *a, const struct ip *ip)
{
        struct vip_manager *manager = a->manager;
        bool multicast = ip->family == AF_INET6 ? ip->bytes[0] == 0xff : ip->bytes[0] >= 224;

        if (ip->family != a->ip.family || multicast || ip_equal(ip, &a->ip) ||
            interfaces_by_address(&manager->interfaces, ip) || a->queried_count == VERIFY_NEIGHBORS_MAX)
                return;
        for (size_t i = 0; i < a->queried_count; i++)
                if (ip_equal(&a->queried[i], ip))
                        return;
        a->queried[a->queried_count++] = *ip;
}

/* Returns the gateway and the neighbors that the kernel knows on the address's interface. The result is
 * cached briefly, because hundreds of addresses ask at the same time. */
static const struct neighbor_cache *get_cached_neighbors(const struct address *a, instant now)
{
        struct vip_manager *manager = a->manager;
        struct neighbor_cache *n = &manager->neighbours[a->ip.family == AF_INET6];

        if (n->ifindex == a->ifindex &&
            instant_before(now, instant_add(n->read_at, span_ms(NEIGHBOR_CACHE_MAX_AGE_MS))))
                return n;
        *n = (struct neighbor_cache){.ifindex = a->ifindex, .read_at = now};
        if (netlink_get_gateway(&manager->requests, a->ip.family, a->ifindex, &n->gateway) < 0)
                n->gateway.family = 0;
        n->count = netlink_list_neighbors(&manager->requests, a->ip.family, a->ifindex, n->known,
                                          ARRAY_SIZE(n->known));
        return n;
}

/* Selects the neighbors that are asked to confirm the address. The selection is repeated each time requests
 * are sent, because the kernel might have learned a gateway meanwhile. */
static void choose_neighbors_to_query(struct address *a, instant now)
{
        const struct neighbor_cache *n = get_cached_neighbors(a, now);
        const struct ip *own_gateway = vip_routes_default_gateway(a);

        a->queried_count = 0;
        if (own_gateway)
                add_neighbor_to_query(a, own_gateway);
        /* Require a reply from the default gateway only if the address is in one of the node's own networks.
         * A gateway in another network might ignore requests from the address. */
        else if (vip_is_in_host_subnet(a))
                add_neighbor_to_query(a, &n->gateway);
        for (size_t i = 0; i < a->verify_count; i++)
                add_neighbor_to_query(a, &a->verify[i]);
        a->required_count = a->queried_count;
        add_neighbor_to_query(a, &n->gateway);
        for (size_t i = 0; i < n->count; i++)
                add_neighbor_to_query(a, &n->known[i]);
}

bool vip_verify_has_replied(const struct address *a, const struct ip *neighbor)
{
        for (size_t i = 0; i < a->replied_count; i++)
                if (ip_equal(&a->replied[i], neighbor))
                        return true;
        return false;
}

/* Lists the neighbors whose reply is still missing. Returns false if there are none. */
static bool list_missing_replies(const struct address *a, char text[static VIP_STATUS_TEXT_SIZE])
{
        size_t count = a->required_count ? a->required_count : a->queried_count;
        char ip[IP_TEXT_SIZE];

        text[0] = '\0';
        for (size_t i = 0; i < count; i++) {
                size_t at = strlen(text);
                if (!vip_verify_has_replied(a, &a->queried[i]))
                        text_format(text + at, VIP_STATUS_TEXT_SIZE - at, "%s%s", at ? ", " : "",
                                    ip_format(&a->queried[i], ip));
        }
        return text[0] != '\0';
}

void vip_verify_send_requests(struct address *a)
{
        instant now = instant_now();

        if (vip_is_lease_expired(a, now))
                /* Without a lease, no request may be sent, because a request changes the neighbors' caches
                 * just as an announcement does. */
                return;
        choose_neighbors_to_query(a, now);
        for (size_t i = 0; i < a->queried_count; i++)
                neighbor_send_verify_request(a->endpoint, &a->queried[i]);
        if (a->queried_count == 0)
                address_set_state(
                        a, a->state,
                        "assigned to %s, not verified: no other host is known on the subnet that could confirm that "
                        "the address is reachable; name such a host in the setting 'verify'",
                        a->device);
}

void vip_verify_on_timeout(struct address *a)
{
        char text[VIP_STATUS_TEXT_SIZE];

        address_schedule_task(a, VIP_TASK_VERIFY_TIMEOUT, INSTANT_NEVER);
        if (!list_missing_replies(a, text))
                return;
        /* An address that was kept across a restart of haven-core is normally not announced. Start announcing
         * it now, because some neighbors have not replied. */
        a->skip_announcements = a->verify_reported = false;
        address_set_state(a, ADDRESS_HELD, "assigned to %s, not verified: no reply from %s", a->device, text);
        address_emit_event(
                a, ADDRESS_EV_UNVERIFIED,
                "no reply within %d s from the neighbors %s, which might still send traffic to the "
                "previous node; haven keeps announcing the address",
                VERIFY_TIMEOUT_S, text);
}

static void set_verified(struct address *a, const struct ip *by, instant now)
{
        char ip[IP_TEXT_SIZE], time[SPAN_TEXT_SIZE];

        a->verified_at = now;
        span taken = span_between(a->announce_start, now);
        address_schedule_task(a, VIP_TASK_VERIFY, INSTANT_NEVER);
        address_schedule_task(a, VIP_TASK_VERIFY_TIMEOUT, INSTANT_NEVER);
        address_set_state(a, ADDRESS_VERIFIED, "verified by %s after %s", ip_format(by, ip),
                          duration_format(taken, time));
        if (a->skip_announcements || a->due[VIP_TASK_ANNOUNCE].us == INSTANT_NEVER.us) {
                address_schedule_task(a, VIP_TASK_ANNOUNCE, INSTANT_NEVER);
                neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_CLAIMS);
        }
        if (!a->verify_reported)
                address_emit_event(a, ADDRESS_EV_VERIFIED, "%s", a->text);
        a->verify_reported = true;
}

void vip_verify_on_reply(struct address *a, const struct ip *by, instant now)
{
        char missing[VIP_STATUS_TEXT_SIZE];
        bool is_news = false;

        /* A neighbor has sent traffic before this node's first request, so the neighbors to ask are not
         * selected yet. */
        if (a->queried_count == 0)
                choose_neighbors_to_query(a, now);
        for (size_t i = 0; i < a->required_count; i++)
                is_news |= ip_equal(&a->queried[i], by) && !vip_verify_has_replied(a, by);
        if (is_news && a->replied_count < VERIFY_NEIGHBORS_MAX)
                a->replied[a->replied_count++] = *by;
        if (a->required_count == 0)
                set_verified(a, by, now);
        else if (!list_missing_replies(a, missing))
                set_verified(a, &a->queried[0], now);
        else if (is_news && a->due[VIP_TASK_VERIFY_TIMEOUT].us == INSTANT_NEVER.us)
                address_set_state(a, ADDRESS_HELD, "assigned to %s, not verified: no reply from %s",
                                  a->device, missing);
}

const char *vip_verify_status_text(const struct address *a)
{
        struct vip_manager *manager = a->manager;
        span age = span_between(a->verified_at, instant_now());
        char time[SPAN_TEXT_SIZE];

        if (age.us > VERIFIED_MAX_AGE.us)
                text_format(manager->verify_status_buffer, sizeof(manager->verify_status_buffer),
                            "assigned to %s, last verified %s ago", a->device,
                            duration_format(span_s(age.us / 60000000 * 60), time));
        else
                text_format(manager->verify_status_buffer, sizeof(manager->verify_status_buffer),
                            "%s, confirmed %d s ago", a->text, (int)(age.us / 1000000));
        return manager->verify_status_buffer;
}
