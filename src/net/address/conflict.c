/* Periodically checks whether another host replies for a virtual IP, so that the conflict is known before it
 * blocks a failover.
 *
 * The active node must get no reply for its address. A standby node must get replies only from the active
 * node, whose MAC addresses it learns by querying that node's own IP address. While the group is stopped, no
 * node may get a reply. */
#include "net/address/address.h"

#include "base/text.h"

#define CHECK_INTERVAL_S 20
/* The maximum rate of duplicate address checks. With many addresses, each is checked less often. */
#define CHECKS_PER_SECOND 24
/* A duplicate address is reported only if it is seen in this many consecutive checks. While a group moves,
 * this node can briefly be wrong about which node is active, and so mistake that node's reply for a
 * conflict. */
#define CHECKS_TO_CONFIRM_CONFLICT 3
#define CONFLICT_REPORT_MAX_AGE    span_s(50)

void address_set_skip_probe(struct address *a, bool skip)
{
        a->skip_probe = skip;
        if (skip)
                a->conflict = (struct conflict_check){0};
}

void address_set_role(struct address *a, const struct address_role *role)
{
        if (role->holder != a->role.holder || !ip_equal(&role->peer, &a->role.peer)) {
                a->conflict.probe_sent = false;
                if (a->conflict.consecutive_conflicts < CHECKS_TO_CONFIRM_CONFLICT)
                        a->conflict.consecutive_conflicts = 0;
        }
        a->role = *role;
}

struct mac address_conflicting_mac(const struct address *a)
{
        return a->conflict.mac;
}

void conflict_queue_probe(struct address *a, instant now)
{
        struct conflict_check *c = &a->conflict;
        enum address_holder holder = a->role.holder;

        if (a->skip_probe || !a->segment || !a->carrier || holder == HOLDER_UNKNOWN ||
            address_is_held(a) != (holder == HOLDER_SELF) || !instant_reached(now, c->due))
                return;
        /* Only the active node may send the request without a source address. To other hosts, such a request
         * looks like a duplicate address probe. If a standby node sent one, it could delay a node that is
         * about to add the address. */
        c->probe_sent = (holder != HOLDER_PEER || segment_add_query(a->segment, &a->role.peer, false)) &&
                        segment_add_query(a->segment, &a->ip, holder == HOLDER_SELF);
}

static bool query_has_reply_from(const struct neighbor_query *q, struct mac mac)
{
        for (size_t i = 0; q && i < q->mac_count; i++)
                if (mac_equal(q->mac[i], mac))
                        return true;
        return false;
}

void conflict_evaluate_replies(struct address *a, instant now)
{
        struct conflict_check *c = &a->conflict;
        const struct neighbor_query *q =
                c->probe_sent && a->segment ? segment_find_query(a->segment, &a->ip) : nullptr;
        int64_t interval_s = (int64_t)a->manager->vips.count / CHECKS_PER_SECOND;
        const struct mac *other = nullptr;

        c->probe_sent = false;
        if (!q)
                return;
        const struct neighbor_query *peer =
                a->role.holder == HOLDER_PEER ? segment_find_query(a->segment, &a->role.peer) : nullptr;
        bool comparable = a->role.holder != HOLDER_PEER || (peer && peer->mac_count > 0);
        for (size_t i = 0; comparable && i < q->mac_count; i++)
                if (!query_has_reply_from(peer, q->mac[i]) &&
                    !(peer && a->vmac.wanted && mac_equal(q->mac[i], a->vmac.mac)))
                        other = &q->mac[i];
        c->consecutive_conflicts = other ? c->consecutive_conflicts + 1 : 0;
        if (other) {
                c->mac = *other;
                c->seen_at = now;
        }
        if (!other || c->consecutive_conflicts >= CHECKS_TO_CONFIRM_CONFLICT)
                c->due = instant_add(now,
                                     span_s(interval_s > CHECK_INTERVAL_S ? interval_s : CHECK_INTERVAL_S));
}

void conflict_record_confirmed(struct address *a, struct mac mac, instant now)
{
        a->conflict = (struct conflict_check){
                .consecutive_conflicts = CHECKS_TO_CONFIRM_CONFLICT, .mac = mac, .seen_at = now};
}

bool conflict_is_known_reply(const struct address *a, const struct neighbor_event *heard)
{
        return a->conflict.probe_sent && a->conflict.consecutive_conflicts > 0 &&
               mac_equal(a->conflict.mac, heard->mac);
}

void conflict_describe(const struct address *a, char text[static REACHABILITY_TEXT_SIZE])
{
        const struct conflict_check *c = &a->conflict;
        char ip[IP_TEXT_SIZE], mac[MAC_TEXT_SIZE];

        if (c->consecutive_conflicts >= CHECKS_TO_CONFIRM_CONFLICT &&
            instant_before(instant_now(), instant_add(c->seen_at, CONFLICT_REPORT_MAX_AGE)))
                text_format(
                        text, REACHABILITY_TEXT_SIZE,
                        "the host with MAC address %s, which is not the active node, replies for %s on %s; while it replies, no node can take the address over",
                        mac_format(c->mac, mac), ip_format(&a->ip, ip), a->device);
}
