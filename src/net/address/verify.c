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

/* The time until a missing verification is reported, which allows six rounds of requests. A neighbor on a LAN
 * replies in less than 1 ms. If it has not replied by then, it still sends to the old node, or a switch is
 * blocking this one (spanning tree takes up to 30 s). */
#define VERIFY_ALARM_S 3

#define NEIGHBOURS_FRESH_MS 10

/* After this time without a confirmation, the status shows only when the address was last verified. The
 * periodic network checks (reachability.c) normally confirm a verification every 10 s, but they cannot if there is
 * no gateway and no `verify` host. */
#define VERIFIED_MAX_AGE span_s(300)

void verify_begin(struct address *a, instant now)
{
        a->asked_count = a->required_count = a->replied_count = 0;
        address_due(a, DUE_ASK, now); /* Defer the requests, so that they do not delay adding the address. */
        address_due(a, DUE_ALARM, instant_add(now, span_s(VERIFY_ALARM_S)));
}

static void add_neighbour(struct address *a, const struct ip *ip)
{
        struct takeover *t = a->takeover;
        bool multicast = ip->family == AF_INET6 ? ip->bytes[0] == 0xff : ip->bytes[0] >= 224;

        if (ip->family != a->ip.family || multicast || ip_equal(ip, &a->ip) ||
            interfaces_carrying(&t->interfaces, ip) || a->asked_count == ASK_MAX)
                return;
        for (size_t i = 0; i < a->asked_count; i++)
                if (ip_equal(&a->asked[i], ip))
                        return;
        a->asked[a->asked_count++] = *ip;
}

/* Returns the gateway and the neighbors that the kernel knows on the address's interface. The result is
 * cached briefly, because hundreds of addresses ask at the same time. */
static const struct neighbours *neighbours_of(const struct address *a, instant now)
{
        struct takeover *t = a->takeover;
        struct neighbours *n = &t->neighbours[a->ip.family == AF_INET6];

        if (n->ifindex == a->ifindex &&
            instant_before(now, instant_add(n->read_at, span_ms(NEIGHBOURS_FRESH_MS))))
                return n;
        *n = (struct neighbours){.ifindex = a->ifindex, .read_at = now};
        if (netlink_gateway(&t->requests, a->ip.family, a->ifindex, &n->gateway) < 0)
                n->gateway.family = 0;
        n->count = netlink_neighbours(&t->requests, a->ip.family, a->ifindex, n->known, COUNT(n->known));
        return n;
}

/* Selects the neighbors to ask. This is repeated in each round, because the kernel might have learned a
 * gateway meanwhile. */
static void choose_neighbours(struct address *a, instant now)
{
        const struct neighbours *n = neighbours_of(a, now);
        const struct ip *own_gateway = routes_gateway(a);

        a->asked_count = 0;
        if (own_gateway)
                add_neighbour(a, own_gateway);
        /* Require a reply from the default gateway only if the address is in one of the node's own networks.
         * A gateway in another network might ignore requests from the address. */
        else if (own_covers(a))
                add_neighbour(a, &n->gateway);
        for (size_t i = 0; i < a->verify_count; i++)
                add_neighbour(a, &a->verify[i]);
        a->required_count = a->asked_count;
        add_neighbour(a, &n->gateway);
        for (size_t i = 0; i < n->count; i++)
                add_neighbour(a, &n->known[i]);
}

bool verify_has_replied(const struct address *a, const struct ip *neighbor)
{
        for (size_t i = 0; i < a->replied_count; i++)
                if (ip_equal(&a->replied[i], neighbor))
                        return true;
        return false;
}

/* Lists the neighbors whose reply is still missing. Returns false if there are none. */
static bool list_missing(const struct address *a, char text[static ADDRESS_TEXT])
{
        size_t count = a->required_count ? a->required_count : a->asked_count;
        char ip[IP_TEXT];

        text[0] = '\0';
        for (size_t i = 0; i < count; i++) {
                size_t at = strlen(text);
                if (!verify_has_replied(a, &a->asked[i]))
                        text_format(text + at, ADDRESS_TEXT - at, "%s%s", at ? ", " : "",
                                    ip_format(&a->asked[i], ip));
        }
        return text[0] != '\0';
}

void verify_ask(struct address *a)
{
        instant now = instant_now();

        if (lease_over(a, now))
                /* Without a lease, no request may be sent, because a request changes the neighbors' caches
                 * just as an announcement does. */
                return;
        choose_neighbours(a, now);
        for (size_t i = 0; i < a->asked_count; i++)
                wire_ask(a->wire, &a->asked[i]);
        if (a->asked_count == 0)
                address_set_state(
                        a, a->state,
                        "assigned to %s, not verified: no other host is known on the subnet that could confirm that "
                        "the address is reachable; name such a host in the setting 'verify'",
                        a->device);
}

void verify_alarm(struct address *a)
{
        char text[ADDRESS_TEXT];

        address_due(a, DUE_ALARM, INSTANT_NEVER);
        if (!list_missing(a, text))
                return;
        /* An adopted address is normally not announced. Announce it now, because some neighbors have not
         * replied. */
        a->silent = a->told = false;
        address_set_state(a, ADDRESS_HELD, "assigned to %s, not verified: no reply from %s", a->device, text);
        address_emit(a, ADDRESS_EV_UNVERIFIED,
                     "no reply within %d s from the neighbors %s, which might still send traffic to the "
                     "previous node; haven keeps announcing the address",
                     VERIFY_ALARM_S, text);
}

static void set_verified(struct address *a, const struct ip *by, instant now)
{
        char ip[IP_TEXT], time[SPAN_TEXT];

        a->verified_at = now;
        span taken = span_between(a->announce_start, now);
        address_due(a, DUE_ASK, INSTANT_NEVER);
        address_due(a, DUE_ALARM, INSTANT_NEVER);
        address_set_state(a, ADDRESS_VERIFIED, "verified by %s after %s", ip_format(by, ip),
                          duration_readable(taken, time));
        if (a->silent || a->due[DUE_ANNOUNCE].us == INSTANT_NEVER.us) {
                address_due(a, DUE_ANNOUNCE, INSTANT_NEVER);
                wire_listen(a->wire, WIRE_CLAIMS);
        }
        if (!a->told)
                address_emit(a, ADDRESS_EV_VERIFIED, "%s", a->text);
        a->told = true;
}

void verify_reply(struct address *a, const struct ip *by, instant now)
{
        char missing[ADDRESS_TEXT];
        bool is_news = false;

        if (a->asked_count == 0) /* Traffic has arrived before the first request. */
                choose_neighbours(a, now);
        for (size_t i = 0; i < a->required_count; i++)
                is_news |= ip_equal(&a->asked[i], by) && !verify_has_replied(a, by);
        if (is_news && a->replied_count < ASK_MAX)
                a->replied[a->replied_count++] = *by;
        if (a->required_count == 0)
                set_verified(a, by, now);
        else if (!list_missing(a, missing))
                set_verified(a, &a->asked[0], now);
        else if (is_news && a->due[DUE_ALARM].us == INSTANT_NEVER.us)
                address_set_state(a, ADDRESS_HELD, "assigned to %s, not verified: no reply from %s",
                                  a->device, missing);
}

const char *verify_text(const struct address *a)
{
        struct takeover *t = a->takeover;
        span age = span_between(a->verified_at, instant_now());
        char time[SPAN_TEXT];

        if (age.us > VERIFIED_MAX_AGE.us)
                text_format(t->aged_text, sizeof(t->aged_text), "assigned to %s, last verified %s ago",
                            a->device, duration_readable(span_s(age.us / 60000000 * 60), time));
        else
                text_format(t->aged_text, sizeof(t->aged_text), "%s, confirmed %d s ago", a->text,
                            (int)(age.us / 1000000));
        return t->aged_text;
}
