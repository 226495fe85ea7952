/* Checks periodically whether the gateways and `verify` hosts of the virtual IPs reply to this node. */
#include "net/address/reachability.h"

#include "base/text.h"
#include "net/address/address.h"

#include <stdlib.h>

/* The minimum length of one round of requests. It is a little less than the one second at which the caller
 * runs, so that each such call ends a round. */
#define ROUND           span_ms(900)
#define PROBE_INTERVAL  span_s(10)
#define MISSES_TO_DOUBT 3 /* After this many missing replies, an address no longer counts as verified. */

static struct neighbor *find_neighbor(const struct takeover *t, unsigned ifindex, const struct ip *ip)
{
        struct neighbor *n = t->survey.neighbors;

        while (n && (n->segment->ifindex != ifindex || !ip_equal(&n->ip, ip)))
                n = n->next;
        return n;
}

const struct neighbor *survey_neighbor(const struct address *a, const struct ip *ip)
{
        return find_neighbor(a->takeover, a->ifindex, ip);
}

/* Records that the address depends on the host `ip`, and returns its entry. Returns NULL if the host is not
 * probed. */
static struct neighbor *depend_on(struct address *a, struct segment *s, const struct ip *ip)
{
        struct takeover *t = a->takeover;

        if (!ip->family || takeover_floats(t, ip) || interfaces_carrying(&t->interfaces, ip))
                return NULL;
        struct neighbor *n = find_neighbor(t, s->ifindex, ip);
        if (!n) {
                n = malloc(sizeof(*n));
                if (!n)
                        return NULL;
                *n = (struct neighbor){
                        .next = t->survey.neighbors, .segment = s, .ip = *ip, .answered = INSTANT_LONG_AGO};
                t->survey.neighbors = n;
        }
        if (!n->groups)
                text_copy(n->device, sizeof(n->device), a->device);
        n->groups |= a->role.group;
        n->serves |= address_is_held(a);
        n->awaited |= a->state == ADDRESS_HELD;
        return n;
}

static void refresh_gateway(struct takeover *t, struct segment *s, instant now)
{
        if (!instant_reached(now, s->gateway_due))
                return;
        const struct neighbor *before = find_neighbor(t, s->ifindex, &s->gateway);
        s->gateway_due = instant_add(now, PROBE_INTERVAL);
        /* If the default route is gone, forget the gateway, unless this node is cut off from it. A node that
         * is cut off eventually loses a default route that came from DHCP or a router advertisement.
         * Forgetting the gateway would then make it seem that the node had recovered. */
        if (netlink_gateway(&t->requests, s->family, s->ifindex, &s->gateway) < 0 &&
            !(before && before->cut_off))
                s->gateway.family = 0;
}

static void find_dependencies(struct address *a, instant now)
{
        struct takeover *t = a->takeover;
        struct neighbor *named[ASK_MAX];
        size_t count = 0, silent = 0;

        a->segment =
                a->role.group && a->wire ? segment_get(&t->survey.segments, a->ifindex, a->ip.family) : NULL;
        a->gateway = NULL;
        if (!a->segment)
                return;
        a->segment->used = true;
        if (!a->carrier) {
                a->segment->gateway_due = INSTANT_LONG_AGO;
                return;
        }
        refresh_gateway(t, a->segment, now);
        const struct ip *own = routes_gateway(a);
        a->gateway = depend_on(a, a->segment, own ? own : &a->segment->gateway);
        if (a->gateway)
                a->gateway->is_gateway = a->gateway->is_essential = true;
        for (size_t i = 0; i < a->verify_count; i++) {
                named[count] = depend_on(a, a->segment, &a->verify[i]);
                if (named[count])
                        silent += named[count++]->replies == 0;
        }
        for (size_t i = 0; !a->gateway && silent == count && i < count; i++)
                named[i]->is_essential = true;
}

static void sweep(struct survey *survey)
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
        segment_sweep(&survey->segments);
}

static void count_reply(struct neighbor *n, bool round_over, instant asked_at)
{
        const struct query *q = n->asked ? segment_query(n->segment, &n->ip) : NULL;

        n->missed = q && !q->answered && round_over;
        if (!q || (!q->answered && !round_over))
                return;
        n->asked = false;
        n->error = n->segment->error;
        n->misses = q->answered ? 0 : n->misses + 1;
        n->replies = q->answered ? n->replies + 1 : 0;
        if (q->answered)
                n->answered = asked_at;
}

struct neighbor *survey_collect(struct takeover *t, instant now)
{
        struct survey *survey = &t->survey;

        survey->round_over = instant_reached(now, instant_add(survey->asked_at, ROUND));
        for (struct segment *s = survey->segments; s; s = s->next)
                segment_receive(s, t);
        for (struct neighbor *n = survey->neighbors; n; n = n->next)
                count_reply(n, survey->round_over, survey->asked_at);
        if (!survey->round_over)
                return survey->neighbors;
        for (struct neighbor *n = survey->neighbors; n; n = n->next) {
                n->groups = 0;
                n->is_gateway = n->is_essential = n->serves = n->awaited = false;
        }
        for (struct address *a = t->first; a; a = a->next) {
                find_dependencies(a, now);
                conflict_evaluate(a, now);
        }
        sweep(survey);
        return survey->neighbors;
}

/* Returns the neighbor whose loss cuts the node off from the clients of the address, or NULL. */
static const struct neighbor *lost_neighbor(const struct address *a)
{
        if (a->gateway)
                return a->gateway->cut_off ? a->gateway : NULL;
        for (size_t i = 0; i < a->verify_count; i++) {
                const struct neighbor *n = survey_neighbor(a, &a->verify[i]);
                if (n && n->cut_off)
                        return n;
        }
        return NULL;
}

void survey_report_cut_off(struct address *a)
{
        char text[ADDRESS_TEXT], ip[IP_TEXT];
        const struct neighbor *lost = lost_neighbor(a);

        if (a->cut_off == (lost != NULL) || !a->on_cut_off)
                return;
        a->cut_off = lost != NULL;
        if (lost)
                text_format(text, sizeof(text),
                            "is cut off from its clients: the gateway or 'verify' host %s on %s replies only "
                            "to other nodes",
                            ip_format(&lost->ip, ip), lost->device);
        else
                text_copy(text, sizeof(text), "is no longer cut off from its clients");
        a->on_cut_off(a->user, a->cut_off, text);
}

/* Updates the verification of a held address from the latest round. The address stays verified only while the
 * neighbors that verified it keep replying to this node. When a neighbor replies again after an interruption,
 * the address is announced again. */
static void review_verification(struct address *a)
{
        const struct neighbor *silent = NULL;
        instant oldest = INSTANT_NEVER;
        char ip[IP_TEXT];

        for (size_t i = 0; i < a->required_count; i++) {
                const struct neighbor *n = survey_neighbor(a, &a->asked[i]);
                if (n && n->misses >= (a->state == ADDRESS_VERIFIED ? MISSES_TO_DOUBT : 1))
                        silent = n;
                if (n)
                        oldest = instant_min(oldest, n->answered);
        }
        if (silent && a->state == ADDRESS_VERIFIED) {
                address_set_state(a, ADDRESS_HELD, "assigned to %s, not verified: no reply from %s",
                                  a->device, ip_format(&silent->ip, ip));
                a->told = false;
                a->replied_count = 0;
        }
        if (a->awaits_neighbor && !silent && a->state == ADDRESS_HELD)
                address_announce(a); /* The neighbor might have missed the announcements. */
        a->awaits_neighbor = silent != NULL;
        if (a->state == ADDRESS_VERIFIED && oldest.us != INSTANT_NEVER.us)
                a->verified_at = instant_max(a->verified_at, oldest);
}

static bool is_due(const struct neighbor *n, instant now)
{
        return n->urgent || n->awaited || n->cut_off || n->replies == 0 ||
               instant_reached(now, instant_add(n->answered, PROBE_INTERVAL));
}

void survey_ask(struct takeover *t, instant now)
{
        struct survey *survey = &t->survey;

        if (!survey->round_over)
                return;
        survey->asked_at = now;
        for (struct segment *s = survey->segments; s; s = s->next)
                s->count = 0;
        for (struct neighbor *n = survey->neighbors; n; n = n->next)
                /* Allow a request without a source address only for IPv4. With IPv6, a router that is just
                 * booting would take such a request for a conflict in its own duplicate address detection. */
                n->asked = is_due(n, now) && segment_add(n->segment, &n->ip, n->ip.family == AF_INET);
        for (struct address *a = t->first; a; a = a->next) {
                if (a->cut_off != (lost_neighbor(a) != NULL))
                        address_due(a, DUE_CUT_OFF, now);
                if (address_is_held(a) && a->carrier)
                        review_verification(a);
                else
                        a->awaits_neighbor = false;
                conflict_ask(a, now);
        }
        for (struct segment *s = survey->segments; s; s = s->next)
                segment_send(s, t);
}

void survey_free(struct survey *survey)
{
        for (struct neighbor *n = survey->neighbors; n; n = n->next)
                n->groups = 0;
        sweep(survey);
}

void address_on_cut_off(struct address *a, address_cut_off_fn *on_cut_off)
{
        a->on_cut_off = on_cut_off;
}

void address_findings(const struct address *a, struct address_findings *ret_findings)
{
        const struct link *link = interfaces_by_index(&a->takeover->interfaces, a->ifindex);
        char ip[IP_TEXT], neighbor[IP_TEXT];

        ret_findings->conflict[0] = ret_findings->unverified[0] = ret_findings->off_subnet[0] = '\0';
        ret_findings->unannounced[0] = '\0';
        if (link && link->infiniband)
                text_format(
                        ret_findings->unannounced, SURVEY_TEXT,
                        "%s is an InfiniBand interface, on which haven cannot announce virtual IPs; after a failover, clients keep sending to the previous node until their neighbor caches expire",
                        a->device);
        if (!a->wire || !a->carrier)
                return;
        conflict_describe(a, ret_findings->conflict);
        for (size_t i = 0; a->state == ADDRESS_HELD && i < a->required_count; i++) {
                const struct neighbor *n = survey_neighbor(a, &a->asked[i]);
                if (n && n->replies > 0 && !verify_has_replied(a, &n->ip))
                        text_format(
                                ret_findings->unverified, SURVEY_TEXT,
                                "host %s on %s replies to this node, but not to requests from %s (the virtual IP)",
                                ip_format(&n->ip, neighbor), a->device, ip_format(&a->ip, ip));
        }
        if (a->wanted_device[0] && a->verify_count == 0 && !routes_gateway(a) && !own_covers(a))
                text_format(
                        ret_findings->off_subnet, SURVEY_TEXT,
                        "%s is outside all subnets that this node has on %s, so clients might not reach it on this node",
                        ip_format(&a->ip, ip), a->device);
}
