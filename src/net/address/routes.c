/* Adds and removes the routes and the policy rules that belong to a virtual IP.
 *
 * Routes can disappear, for example when the network is restarted or an interface goes down. Noticing that
 * would require monitoring all routes of the machine, of which there can be a million. The routes are
 * therefore simply added again with each lifetime update of the address, which leaves existing ones
 * unchanged. orphans.c removes the routes and rules that outlive their address and this process. */

#include "net/address/address.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static struct netlink_route to_netlink_route(const struct address *a, size_t i, uint32_t valid_s)
{
        return (struct netlink_route){.route = a->route[i],
                                      .source = a->ip,
                                      .ifindex = a->vmac.wanted && !vip_is_in_host_subnet(a)
                                                         ? address_effective_ifindex(a)
                                                         : a->ifindex,
                                      .table = a->table,
                                      .valid_s = valid_s};
}

static const char *describe_route_error(int error)
{
        switch (error) {
        case 0: return "set";
        case -ENETUNREACH:
        case -EHOSTUNREACH:
        case -EINVAL: return "the gateway is not in a subnet of this interface";
        case -EOPNOTSUPP:
        case -EAFNOSUPPORT: return "the kernel does not support multiple routing tables";
        case -EBUSY: return "another virtual IP is the source on this interface";
        case -E2BIG: return "the main routing table is too large; use the setting 'route' instead";
        default: return strerror(-error);
        }
}

/* Records the result of adding the address's routes. If the result has changed, the event is reported in a
 * later event loop iteration, because its callback must not run in the middle of the caller's operation. */
static void record_route_result(struct address *a, int error, const char *what)
{
        if (error == a->route_error)
                return;
        a->route_error = error;
        snprintf(a->route_text, sizeof(a->route_text), "%s", what);
        address_schedule_task(a, VIP_TASK_REPORT_ROUTES, instant_now());
}

void vip_routes_report(struct address *a)
{
        if (a->route_error < 0)
                address_emit_event(a, ADDRESS_EV_ROUTE_STATUS, "cannot add %s: %s; retrying", a->route_text,
                                   describe_route_error(a->route_error));
        else
                address_emit_event(a, ADDRESS_EV_ROUTE_STATUS, "all of its routes have been added");
}

/* Returns 0, or the first error with a description of its rule in `what`. */
static int add_rules(struct address *a, char *what, size_t size)
{
        struct netlink *requests = &a->manager->requests;
        char text[RULE_TEXT_SIZE];
        int r = netlink_rule_add(requests, &a->ip, a->table);

        if (r < 0 && r != -EEXIST) {
                text_format(what, size, "the rule for table %u (policy routing)", a->table);
                return r;
        }
        for (size_t i = 0; i < a->rule_count; i++) {
                r = netlink_selector_add(requests, a->ip.family, &a->rule[i], a->table);
                if (r < 0 && r != -EEXIST) {
                        text_format(what, size, "the rule \"%s\"", route_rule_format(&a->rule[i], text));
                        return r;
                }
        }
        return 0;
}

void vip_routes_add(struct address *a, uint32_t valid_s)
{
        struct netlink *requests = &a->manager->requests;
        char text[ROUTE_TEXT_SIZE], what[sizeof(a->route_text)] = "";
        int error = 0;

        if (a->table == 0 && a->route_count == 0 && !a->outgoing.is_source)
                return;
        a->routed = true;
        for (size_t i = 0; i < a->route_count; i++) {
                const struct netlink_route route = to_netlink_route(a, i, valid_s);
                int r = netlink_route_add(requests, &route);
                if (r < 0 && r != -EEXIST && error == 0) {
                        error = r;
                        snprintf(what, sizeof(what), "the route \"%s\"", route_format(&a->route[i], text));
                }
        }
        /* Add the policy rules, which direct traffic to the routing table, only after it has its routes. */
        char rule[sizeof(what)];
        int r = a->table ? add_rules(a, rule, sizeof(rule)) : 0;
        if (r < 0 && error == 0) {
                error = r;
                text_copy(what, sizeof(what), rule);
        }
        r = a->outgoing.is_source ? vip_outgoing_update(a, true) : 0;
        if (r < 0 && error == 0) {
                error = r;
                text_copy(what, sizeof(what), "the routes for 'source = yes'");
        }
        record_route_result(a, error, what);
}

void vip_routes_remove(struct address *a)
{
        struct netlink *requests = &a->manager->requests;

        if (!a->routed)
                return;
        a->routed = false;
        a->route_error = 0;
        if (a->outgoing.is_source)
                vip_outgoing_update(a, false);
        if (a->rule_count > 0)
                netlink_selector_flush(requests, a->ip.family, a->table);
        if (a->table)
                netlink_rule_remove(requests, &a->ip, a->table);
        for (size_t i = 0; i < a->route_count; i++) {
                const struct netlink_route route = to_netlink_route(a, i, NETLINK_INFINITE_LIFETIME);
                if (a->ifindex || route.route.blackhole)
                        netlink_route_remove(requests, &route);
        }
}

void address_clear_routes(struct address *a)
{
        a->routed = true;
        vip_routes_remove(a);
}

static bool has_same_routes(const struct address *a, const struct address_routes *routes)
{
        if (a->table != routes->table || a->route_count != routes->count ||
            a->rule_count != routes->rule_count)
                return false;
        for (size_t i = 0; i < routes->rule_count; i++)
                if (!route_rule_covers(&a->rule[i], &routes->rule[i]) ||
                    !route_rule_covers(&routes->rule[i], &a->rule[i]))
                        return false;
        for (size_t i = 0; i < routes->count; i++) {
                const struct route *one = &a->route[i], *other = &routes->route[i];
                if (!ip_equal(&one->destination, &other->destination) ||
                    one->prefix_length != other->prefix_length || !ip_equal(&one->via, &other->via) ||
                    one->metric != other->metric || one->onlink != other->onlink ||
                    one->blackhole != other->blackhole)
                        return false;
        }
        return true;
}

void address_set_routes(struct address *a, const struct address_routes *routes)
{
        if (has_same_routes(a, routes))
                return;
        vip_routes_remove(a);
        a->route_count = routes->count < ADDRESS_ROUTES_MAX ? routes->count : ADDRESS_ROUTES_MAX;
        for (size_t i = 0; i < a->route_count; i++)
                a->route[i] = routes->route[i];
        a->table = routes->table;
        a->rule_count = routes->rule_count < ADDRESS_RULES_MAX ? routes->rule_count : ADDRESS_RULES_MAX;
        for (size_t i = 0; i < a->rule_count; i++)
                a->rule[i] = routes->rule[i];
        if (address_is_held(a) && !vip_is_lease_expired(a, instant_now()))
                vip_write_to_kernel(a, instant_now());
}

const struct ip *vip_routes_default_gateway(const struct address *a)
{
        const struct route *best = nullptr;

        for (size_t i = 0; i < a->route_count; i++) {
                const struct route *r = &a->route[i];
                if (r->prefix_length == 0 && r->via.family == a->ip.family &&
                    (!best || r->metric < best->metric))
                        best = r;
        }
        return best ? &best->via : nullptr;
}
