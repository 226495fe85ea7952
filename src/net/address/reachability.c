/* Checks periodically whether the gateways and `verify` hosts of the virtual IPs reply to this node. */
#include "net/address/reachability.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "net/address/address.h"

#include <stdlib.h>

/* The minimum time between two batches (rounds) of requests to the neighbors. The caller runs once a second,
 * and this value is slightly less, so that timer jitter does not make a call skip its round. */
#define PROBE_ROUND_DURATION_MIN span_ms(900)
#define PROBE_INTERVAL           span_s(10)
/* When a neighbor has left this many consecutive requests unanswered, an address no longer counts as
 * verified. */
#define MISSES_UNTIL_UNVERIFIED 3

static struct neighbor *find_neighbor(const struct vip_manager *manager, unsigned ifindex,
                                      const struct ip *ip)
{
        struct neighbor *n = manager->reachability.neighbors;

        while (n && (n->segment->ifindex != ifindex || !ip_equal(&n->ip, ip)))
                n = n->next;
        return n;
}

/* Records that the address needs the gateway or `verify` host `ip` to be reachable, and returns the host's
 * entry. Returns NULL if `ip` is unset, is a virtual IP or belongs to this node, or if out of memory. */
static struct neighbor *add_neighbor_dependency(struct address *a, struct network_segment *s,
                                                const struct ip *ip)
{
        struct vip_manager *manager = a->manager;

        if (!ip->family || vip_is_managed(manager, ip) || interfaces_by_address(&manager->interfaces, ip))
                return nullptr;
        struct neighbor *n = find_neighbor(manager, s->ifindex, ip);
        if (!n) {
                n = malloc(sizeof(*n));
                if (!n)
                        return nullptr;
                *n = (struct neighbor){.next = manager->reachability.neighbors,
                                       .segment = s,
                                       .ip = *ip,
                                       .answered = INSTANT_LONG_AGO};
                manager->reachability.neighbors = n;
        }
        if (!n->groups)
                text_copy(n->device, sizeof(n->device), a->device);
        n->groups |= a->role.group;
        n->has_active_vip |= address_is_held(a);
        n->has_unverified_vip |= a->state == ADDRESS_HELD;
        return n;
}

static void refresh_gateway(struct vip_manager *manager, struct network_segment *s, instant now)
{
        if (!instant_reached(now, s->gateway_refresh_at))
                return;
        const struct neighbor *before = find_neighbor(manager, s->ifindex, &s->gateway);
        s->gateway_refresh_at = instant_add(now, PROBE_INTERVAL);
        /* If the default route is gone, forget the gateway, unless this node is cut off from it. A node that
         * is cut off eventually loses a default route that came from DHCP or a router advertisement.
         * Forgetting the gateway would then make it seem that the node had recovered. */
        if (netlink_get_gateway(&manager->requests, s->family, s->ifindex, &s->gateway) < 0 &&
            !(before && before->isolated))
                s->gateway.family = 0;
}

static void register_neighbors_to_probe(struct address *a, instant now)
{
        struct vip_manager *manager = a->manager;
        struct neighbor *named[VERIFY_NEIGHBORS_MAX];
        size_t count = 0, silent = 0;

        a->segment = a->role.group && a->endpoint
                             ? segment_find_or_add(&manager->reachability.segments, a->ifindex, a->ip.family)
                             : nullptr;
        a->gateway = nullptr;
        if (!a->segment)
                return;
        a->segment->used = true;
        if (!a->carrier) {
                a->segment->gateway_refresh_at = INSTANT_LONG_AGO;
                return;
        }
        refresh_gateway(manager, a->segment, now);
        const struct ip *own = vip_routes_default_gateway(a);
        a->gateway = add_neighbor_dependency(a, a->segment, own ? own : &a->segment->gateway);
        if (a->gateway)
                a->gateway->is_gateway = a->gateway->is_essential = true;
        for (size_t i = 0; i < a->verify_count; i++) {
                named[count] = add_neighbor_dependency(a, a->segment, &a->verify[i]);
                if (named[count])
                        silent += named[count++]->replies == 0;
        }
        for (size_t i = 0; !a->gateway && silent == count && i < count; i++)
                named[i]->is_essential = true;
}

static void free_unused_neighbors(struct reachability_state *survey)
{
        for (struct neighbor **at = &survey->neighbors; *at;) {
                struct neighbor *n = *at;
                if (n->groups) {
                        at = &n->next;
                        continue;
                }
                *at = n->next;
                free(n);
        }
        segment_free_unused(&survey->segments);
}

static void record_reply_or_miss(struct neighbor *n, bool round_over, instant asked_at)
{
        const struct neighbor_query *q = n->probe_sent ? segment_find_query(n->segment, &n->ip) : nullptr;

        n->missed = q && !q->answered && round_over;
        if (!q || (!q->answered && !round_over))
                return;
        n->probe_sent = false;
        n->error = n->segment->error;
        n->misses = q->answered ? 0 : n->misses + 1;
        n->replies = q->answered ? n->replies + 1 : 0;
        if (q->answered)
                n->answered = asked_at;
}

struct neighbor *reachability_collect_replies(struct vip_manager *manager, instant now)
{
        struct reachability_state *survey = &manager->reachability;

        survey->round_over =
                instant_reached(now, instant_add(survey->round_started, PROBE_ROUND_DURATION_MIN));
        for (struct network_segment *s = survey->segments; s; s = s->next)
                segment_receive_replies(s, manager);
        for (struct neighbor *n = survey->neighbors; n; n = n->next)
                record_reply_or_miss(n, survey->round_over, survey->round_started);
        if (!survey->round_over)
                return survey->neighbors;
        for (struct neighbor *n = survey->neighbors; n; n = n->next) {
                n->groups = 0;
                n->is_gateway = n->is_essential = n->has_active_vip = n->has_unverified_vip = false;
        }
        for (struct address *a = manager->first; a; a = a->next) {
                register_neighbors_to_probe(a, now);
                conflict_evaluate_replies(a, now);
        }
        free_unused_neighbors(survey);
        return survey->neighbors;
}

/* Returns the address's gateway if this node is cut off from it, and therefore from the clients. If there is no
 * gateway, returns such a `verify` host. Otherwise returns NULL. */
static const struct neighbor *find_unreachable_neighbor(const struct address *a)
{
        if (a->gateway)
                return a->gateway->isolated ? a->gateway : nullptr;
        for (size_t i = 0; i < a->verify_count; i++) {
                const struct neighbor *n = find_neighbor(a->manager, a->ifindex, &a->verify[i]);
                if (n && n->isolated)
                        return n;
        }
        return nullptr;
}

void reachability_report_isolation(struct address *a)
{
        char text[VIP_STATUS_TEXT_SIZE], ip[IP_TEXT_SIZE];
        const struct neighbor *lost = find_unreachable_neighbor(a);

        if (a->isolated == (lost != nullptr) || !a->on_isolation)
                return;
        a->isolated = lost != nullptr;
        if (lost)
                text_format(
                        text, sizeof(text),
                        "is cut off from its clients: the gateway or 'verify' host %s on %s does not reply to this node",
                        ip_format(&lost->ip, ip), lost->device);
        else
                text_copy(text, sizeof(text), "is no longer cut off from its clients");
        a->on_isolation(a->user, a->isolated, text);
}

/* Updates the verification of a held address from the latest replies to the periodic network checks. The
 * address stays verified only while the neighbors that verified it keep replying to this node. When a
 * neighbor replies again after an interruption, the address is announced again. */
static void update_verification(struct address *a)
{
        const struct neighbor *silent = nullptr;
        instant oldest = INSTANT_NEVER;
        char ip[IP_TEXT_SIZE];

        for (size_t i = 0; i < a->required_count; i++) {
                const struct neighbor *n = find_neighbor(a->manager, a->ifindex, &a->queried[i]);
                if (n && n->misses >= (a->state == ADDRESS_VERIFIED ? MISSES_UNTIL_UNVERIFIED : 1))
                        silent = n;
                if (n)
                        oldest = instant_min(oldest, n->answered);
        }
        if (silent && a->state == ADDRESS_VERIFIED) {
                address_set_state(a, ADDRESS_HELD, "assigned to %s, not verified: no reply from %s",
                                  a->device, ip_format(&silent->ip, ip));
                a->verify_reported = false;
                a->replied_count = 0;
        }
        if (a->awaits_neighbor && !silent && a->state == ADDRESS_HELD)
                address_announce(a); /* The neighbor might have missed the announcements. */
        a->awaits_neighbor = silent != nullptr;
        if (a->state == ADDRESS_VERIFIED && oldest.us != INSTANT_NEVER.us)
                a->verified_at = instant_max(a->verified_at, oldest);
}

static bool is_probe_due(const struct neighbor *n, instant now)
{
        return n->urgent || n->has_unverified_vip || n->isolated || n->replies == 0 ||
               instant_reached(now, instant_add(n->answered, PROBE_INTERVAL));
}

void reachability_send_probes(struct vip_manager *manager, instant now)
{
        struct reachability_state *survey = &manager->reachability;

        if (!survey->round_over)
                return;
        survey->round_started = now;
        for (struct network_segment *s = survey->segments; s; s = s->next)
                s->count = 0;
        for (struct neighbor *n = survey->neighbors; n; n = n->next)
                /* Allow a request without a source address only for IPv4. With IPv6, a router that is just
                 * booting would take such a request for a conflict in its own duplicate address detection. */
                n->probe_sent = is_probe_due(n, now) &&
                                segment_add_query(n->segment, &n->ip, n->ip.family == AF_INET);
        for (struct address *a = manager->first; a; a = a->next) {
                if (a->isolated != (find_unreachable_neighbor(a) != nullptr))
                        address_schedule_task(a, VIP_TASK_REPORT_ISOLATION, now);
                if (address_is_held(a) && a->carrier)
                        update_verification(a);
                else
                        a->awaits_neighbor = false;
                conflict_queue_probe(a, now);
        }
        for (struct network_segment *s = survey->segments; s; s = s->next)
                segment_send_queries(s, manager);
}

void reachability_free(struct reachability_state *survey)
{
        for (struct neighbor *n = survey->neighbors; n; n = n->next)
                n->groups = 0;
        free_unused_neighbors(survey);
}

void address_set_isolation_callback(struct address *a, address_isolation_fn *on_cut_off)
{
        a->on_isolation = on_cut_off;
}

static bool is_arp_ignore_zero(const char *device)
{
        return file_read_number(PATH_FORMAT("/proc/sys/net/ipv4/conf/%s/arp_ignore", device), -1) == 0;
}

/* By default, Linux answers an ARP request for an address on any of its interfaces. */
static void describe_exposed_copy(const struct address *a, char text[static REACHABILITY_TEXT_SIZE])
{
        const struct interfaces *all = &a->manager->interfaces;
        const struct net_interface *link = interfaces_by_address(all, &a->ip);

        if (a->ip.family == AF_INET && !address_is_held(a) && link && !link->in_vrf &&
            !address_is_in_kernel(a) && is_arp_ignore_zero("all") && is_arp_ignore_zero(a->device))
                text_format(
                        text, REACHABILITY_TEXT_SIZE,
                        "the address is on %s of this standby node, and the node answers ARP requests for it on "
                        "%s, because the sysctl arp_ignore is 0",
                        link->name, a->device);
}

void address_get_problems(const struct address *a, struct address_problems *ret_problems)
{
        const struct net_interface *link = interfaces_by_index(&a->manager->interfaces, a->ifindex);
        char ip[IP_TEXT_SIZE], neighbor[IP_TEXT_SIZE];

        ret_problems->conflict[0] = ret_problems->unverified[0] = ret_problems->off_subnet[0] = '\0';
        ret_problems->unannounced[0] = ret_problems->exposed_copy[0] = '\0';
        ret_problems->conflicting_node = a->role.silent_node;
        if (link && link->infiniband)
                text_format(
                        ret_problems->unannounced, REACHABILITY_TEXT_SIZE,
                        "%s is an InfiniBand interface, on which haven cannot announce virtual IPs; after a failover, clients keep sending to the previous node until their neighbor caches expire",
                        a->device);
        if (!a->endpoint || !a->carrier)
                return;
        conflict_describe(a, ret_problems->conflict);
        describe_exposed_copy(a, ret_problems->exposed_copy);
        for (size_t i = 0; a->state == ADDRESS_HELD && i < a->required_count; i++) {
                const struct neighbor *n = find_neighbor(a->manager, a->ifindex, &a->queried[i]);
                if (n && n->replies > 0 && !vip_verify_has_replied(a, &n->ip))
                        text_format(
                                ret_problems->unverified, REACHABILITY_TEXT_SIZE,
                                "host %s on %s replies to this node, but not to requests from %s (the virtual IP)",
                                ip_format(&n->ip, neighbor), a->device, ip_format(&a->ip, ip));
        }
        if (a->wanted_device[0] && a->verify_count == 0 && !vip_routes_default_gateway(a) &&
            !vip_is_in_host_subnet(a))
                text_format(
                        ret_problems->off_subnet, REACHABILITY_TEXT_SIZE,
                        "%s is outside all subnets that this node has on %s, so clients might not reach it on this node",
                        ip_format(&a->ip, ip), a->device);
}
