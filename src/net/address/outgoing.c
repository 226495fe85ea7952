/* Makes a virtual IP the source of the connections that leave through its interface (setting `source`).
 *
 * Each route of the interface is covered by its two halves, with the virtual IP as their source. The administrator's
 * routes stay as they are, and the highest metric lets any other route to such a half win. Host routes exempt the
 * cluster's own peers. All this is in the main table, because only there does the kernel drop a source with its address,
 * even if havend has died. Each lifetime update of the address compares the table with what it should contain. */
#include "net/address/address.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>

#define TABLE_ROUTES_MAX 512 /* The table is read on the event loop. */
#define LAST_METRIC      UINT32_MAX

struct route_table {
        size_t count;
        struct table_entry {
                struct netlink_route is;
                bool is_wanted;
        } entry[TABLE_ROUTES_MAX];
        alignas(struct nlmsghdr) char reply[32768];
};

static void read_ip(const struct nlattr *a, sa_family_t family, struct ip *ret_ip)
{
        ret_ip->family = family;
        if (mnl_attr_get_payload_len(a) == ip_size(ret_ip))
                memcpy(ret_ip->bytes, mnl_attr_get_payload(a), ip_size(ret_ip));
}

static uint32_t read_mtu(const struct nlattr *metrics)
{
        const struct nlattr *a;

        mnl_attr_for_each_nested (a, metrics) {
                if (mnl_attr_get_type(a) == RTAX_MTU)
                        return mnl_attr_get_u32(a);
        }
        return 0;
}

/* A route that cannot be copied, such as one with several next hops, gets no interface. */
static int on_route(const struct nlmsghdr *message, void *user)
{
        const struct rtmsg *head = mnl_nlmsg_get_payload(message);
        struct netlink_route r = {.route = {.destination.family = head->rtm_family,
                                            .prefix_length = head->rtm_dst_len,
                                            .onlink = head->rtm_flags & RTNH_F_ONLINK},
                                  .protocol = head->rtm_protocol};
        bool is_plain = head->rtm_type == RTN_UNICAST && head->rtm_src_len == 0 && head->rtm_tos == 0;
        struct route_table *t = user;
        const struct nlattr *a;

        if (head->rtm_table != RT_TABLE_MAIN || head->rtm_flags & RTM_F_CLONED)
                return MNL_CB_OK;
        if (t->count == TABLE_ROUTES_MAX) {
                errno = E2BIG;
                return MNL_CB_ERROR;
        }
        mnl_attr_for_each (a, message, sizeof(*head)) {
                switch (mnl_attr_get_type(a)) {
                case RTA_DST: read_ip(a, head->rtm_family, &r.route.destination); break;
                case RTA_GATEWAY: read_ip(a, head->rtm_family, &r.route.via); break;
                case RTA_PREFSRC: read_ip(a, head->rtm_family, &r.source); break;
                case RTA_PRIORITY: r.route.metric = mnl_attr_get_u32(a); break;
                case RTA_OIF: r.ifindex = mnl_attr_get_u32(a); break;
                case RTA_METRICS: r.mtu = read_mtu(a); break;
                case RTA_VIA:
                case RTA_ENCAP: is_plain = false; break;
                default: break;
                }
        }
        r.ifindex = is_plain ? r.ifindex : 0;
        t->entry[t->count++].is = r;
        return MNL_CB_OK;
}

/* A socket of its own allows the dump to be abandoned. */
static int read_main_table(sa_family_t family, struct route_table *t)
{
        struct netlink n;
        int result = netlink_open(&n);

        if (result)
                return result;
        struct nlmsghdr *request = netlink_begin_request(&n, t->reply, RTM_GETROUTE, NLM_F_DUMP);
        struct rtmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));
        head->rtm_family = (uint8_t)family;
        head->rtm_table = RT_TABLE_MAIN;
        result = mnl_socket_sendto(n.socket, request, request->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
        while (result == MNL_CB_OK) {
                ssize_t size = mnl_socket_recvfrom(n.socket, t->reply, sizeof(t->reply));
                result = size < 0 ? MNL_CB_ERROR : mnl_cb_run(t->reply, (size_t)size, 0, 0, on_route, t);
        }
        result = result == MNL_CB_STOP ? 0 : -errno;
        netlink_close(&n);
        return result;
}

/* Returns the administrator's route that the kernel would choose for the whole of a network, or NULL. */
static const struct netlink_route *find_best_route(const struct route_table *t, const struct ip *network,
                                                   uint8_t length)
{
        const struct netlink_route *best = nullptr;

        for (size_t i = 0; i < t->count; i++) {
                const struct route *r = &t->entry[i].is.route;
                if (t->entry[i].is.protocol == PROTOCOL_HAVEN_OUTGOING || r->prefix_length > length ||
                    !ip_same_network(&r->destination, network, r->prefix_length))
                        continue;
                if (!best || r->prefix_length > best->route.prefix_length ||
                    (r->prefix_length == best->route.prefix_length && r->metric < best->route.metric))
                        best = &t->entry[i].is;
        }
        return best;
}

/* The routes of the setting `route` have their source already. */
static bool needs_cover(const struct address *a, const struct netlink_route *r)
{
        return r && r->ifindex == a->ifindex && r->protocol != PROTOCOL_HAVEN &&
               r->route.prefix_length < 8 * ip_size(&a->ip) && !ip_is_link_local(&r->route.destination);
}

static bool is_own_route(const struct address *a, const struct netlink_route *r)
{
        return r->protocol == PROTOCOL_HAVEN_OUTGOING && r->ifindex == a->ifindex;
}

/* With `adds`, adds the route if it is missing. Otherwise only marks it as wanted if it exists. */
static int want_route(struct address *a, struct route_table *t, struct netlink_route r, bool adds)
{
        r.protocol = PROTOCOL_HAVEN_OUTGOING;
        r.route.metric = LAST_METRIC;
        r.valid_s = NETLINK_INFINITE_LIFETIME;
        for (struct table_entry *e = t->entry; e < t->entry + t->count; e++)
                if (is_own_route(a, &e->is) && e->is.route.prefix_length == r.route.prefix_length &&
                    ip_equal(&e->is.route.destination, &r.route.destination) &&
                    ip_equal(&e->is.route.via, &r.route.via) && ip_equal(&e->is.source, &r.source) &&
                    e->is.mtu == r.mtu) {
                        e->is_wanted = true;
                        return 0;
                }
        int error = adds ? netlink_route_add(&a->manager->requests, &r) : 0;
        return error == -EEXIST ? 0 : error;
}

/* The exemptions come first, so that no packet to a peer gets the virtual IP. */
static int want_routes(struct address *a, struct route_table *t, bool adds)
{
        uint8_t bits = (uint8_t)(8 * ip_size(&a->ip));
        int error = 0;

        for (size_t i = 0; !error && i < a->outgoing.exempt_count; i++) {
                const struct ip *host = &a->outgoing.exempt[i];
                const struct netlink_route *best =
                        host->family == a->ip.family ? find_best_route(t, host, bits) : nullptr;
                if (!needs_cover(a, best))
                        continue;
                struct netlink_route r = *best;
                r.route.destination = *host;
                r.route.prefix_length = bits;
                error = want_route(a, t, r, adds);
        }
        for (size_t i = 0; !error && i < t->count; i++) {
                struct netlink_route r = t->entry[i].is;
                uint8_t length = r.route.prefix_length;
                if (!needs_cover(a, &r) ||
                    find_best_route(t, &r.route.destination, length) != &t->entry[i].is)
                        continue;
                r.source = a->ip;
                r.route.prefix_length++;
                error = want_route(a, t, r, adds);
                r.route.destination.bytes[length / 8] |= (uint8_t)(0x80 >> length % 8);
                error = error ? error : want_route(a, t, r, adds);
        }
        return error;
}

static void remove_unwanted_routes(struct address *a, const struct route_table *t, bool exemptions)
{
        for (const struct table_entry *e = t->entry; e < t->entry + t->count; e++)
                if (is_own_route(a, &e->is) && !e->is_wanted && exemptions != ip_equal(&e->is.source, &a->ip))
                        netlink_route_remove(&a->manager->requests, &e->is);
}

static int update_routes(struct address *a, struct route_table *t, bool is_source)
{
        int error = read_main_table(a->ip.family, t);

        if (error)
                return error;
        for (const struct table_entry *e = t->entry; e < t->entry + t->count; e++)
                if (is_own_route(a, &e->is) && e->is.source.family && !ip_equal(&e->is.source, &a->ip) &&
                    vip_is_managed(a->manager, &e->is.source))
                        return -EBUSY;
        if (is_source)
                want_routes(a, t, false);
        remove_unwanted_routes(a, t, false);
        remove_unwanted_routes(a, t, true);
        return is_source ? want_routes(a, t, true) : 0;
}

int vip_outgoing_update(struct address *a, bool is_source)
{
        struct route_table *t = calloc(1, sizeof(*t));
        int error = t ? update_routes(a, t, is_source) : -ENOMEM;

        free(t);
        return error;
}

void address_set_outgoing(struct address *a, struct address_outgoing outgoing)
{
        bool has_changed = a->outgoing.is_source != outgoing.is_source;

        free(a->outgoing.exempt);
        a->outgoing = outgoing;
        if (!has_changed || !address_is_held(a))
                return;
        if (!outgoing.is_source)
                vip_outgoing_update(a, false);
        else if (!vip_is_lease_expired(a, instant_now()))
                vip_write_to_kernel(a, instant_now());
}
