/* The resource type `anycast`: an address that all nodes of an `everywhere` group have on lo. Each node
 * announces the address by BGP (resource/types/address/bgp_announcement.h) while the group's health checks
 * pass there.
 *
 * The address needs no lease. It has a lifetime in the kernel instead, so that a node on which haven no
 * longer checks the service stops attracting traffic. */
#include "base/system/privilege.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"
#include "net/address/remove.h"
#include "resource/types/address/bgp_announcement.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#define ADDRESS_LIFETIME_S 10
#define REFRESH_INTERVAL   span_s(1)
/* The BGP MED of an anycast route. It is the same on all nodes, so that a router can spread the traffic over
 * them. */
#define ANYCAST_BGP_MED 100

struct anycast_resource {
        struct resource r;
        struct bgp_announcement *bgp;
        bool advertised; /* The routing daemon is to announce the address. */
};

static struct anycast_resource *as_anycast_resource(const struct resource *r)
{
        return (struct anycast_resource *)r;
}

static int anycast_init(struct resource *r)
{
        return bgp_announcement_new(r, &as_anycast_resource(r)->bgp);
}

static void anycast_destroy(struct resource *r)
{
        bgp_announcement_free(as_anycast_resource(r)->bgp);
}

static void set_advertised(struct resource *r, bool marked)
{
        if (marked != as_anycast_resource(r)->advertised)
                /* Save the flag, so that a restarted haven-core knows whether the address was announced. */
                resource_set_seen_running(r, marked);
        as_anycast_resource(r)->advertised = marked;
        if (marked)
                bgp_announcement_expect_med(as_anycast_resource(r)->bgp, ANYCAST_BGP_MED);
        else
                bgp_announcement_expect_withdrawn(as_anycast_resource(r)->bgp);
}

static int remove_address(const struct resource *r, struct netlink *n)
{
        int error = netlink_address_remove(n, &r->config.anycast.ip, r->config.anycast.prefix,
                                           if_nametoindex("lo"));

        return error == -EADDRNOTAVAIL ? 0 : error;
}

/* Adds the address to the loopback interface, or renews its lifetime. If `marked` is set, also adds the route
 * (BIRD) or the address metric (FRR) that makes the routing daemon announce the address. */
static int add_or_renew_address(const struct resource *r, struct netlink *n, bool marked)
{
        bool bird = r->config.anycast.bgp.daemon == BGP_BIRD;
        const struct netlink_address address = {.ip = r->config.anycast.ip,
                                                .prefix = r->config.anycast.prefix,
                                                .ifindex = if_nametoindex("lo"),
                                                .valid_s = ADDRESS_LIFETIME_S,
                                                .metric = bird     ? 0
                                                          : marked ? ANYCAST_BGP_MED
                                                                   : BGP_METRIC_DO_NOT_ANNOUNCE};
        const struct netlink_route route = {.route = {.destination = address.ip,
                                                      .prefix_length = address.prefix,
                                                      .metric = ANYCAST_BGP_MED},
                                            .source = address.ip,
                                            .ifindex = address.ifindex,
                                            .valid_s = NETLINK_INFINITE_LIFETIME};
        int error = 0;

        /* FRR does not notice when the metric of an existing address changes, so remove the address and add
         * it again. Open sockets survive the brief removal. */
        if (marked != as_anycast_resource(r)->advertised)
                error = bird ? netlink_route_flush(n, &address.ip) : remove_address(r, n);
        if (!error)
                error = netlink_address_set(n, &address);
        if (!error && marked && bird)
                error = netlink_route_add(n, &route);
        return error == -EEXIST ? 0 : error;
}

/* Renews the address, and has it announced or withdrawn according to the group's health checks. The
 * announcement is left unchanged while the checks have no result. Returns 0 or a negative errno. */
static int update_address_from_checks(struct resource *r)
{
        const struct engine_setup *setup = &r->context->setup;
        enum engine_check_result checks =
                setup->get_check_result ? setup->get_check_result(setup->user, r->group) : ENGINE_CHECKS_PASS;
        bool marked = checks == ENGINE_CHECKS_UNKNOWN ? as_anycast_resource(r)->advertised
                                                      : checks == ENGINE_CHECKS_PASS;
        struct netlink n = {0};
        int error = netlink_open(&n);

        if (!error)
                error = add_or_renew_address(r, &n, marked);
        netlink_close(&n);
        if (!error)
                set_advertised(r, marked);
        return error;
}

static int remove_address_and_routes(struct resource *r)
{
        const struct ip *ip = &r->config.anycast.ip;
        struct vip_remover removal = {0};
        int error = netlink_open(&removal.requests);

        if (!error)
                error = netlink_route_flush(&removal.requests, ip);
        if (!error)
                error = vip_remover_remove(&removal, ip, r->config.anycast.prefix, if_nametoindex("lo"));
        vip_remover_close(&removal);
        if (error)
                return error;
        as_anycast_resource(r)->advertised = false;
        resource_set_seen_running(r, false);
        bgp_announcement_expect_med(as_anycast_resource(r)->bgp, 0);
        return 0;
}

static void report_error(struct resource *r, enum resource_event event, const char *what, int error)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        resource_report_phrase(r, event, "cannot be %s the loopback interface: %s", what,
                               privilege_explain_error(CAP_NET_ADMIN, error, cause));
}

/* Reports that the resource is running. The refresh timer is set afterward, because every change of the
 * resource's state cancels the timer. */
static void report_running(struct resource *r, enum resource_event event)
{
        resource_report(r, event, "%s", "");
        if (r->state == RESOURCE_STARTED)
                resource_set_timeout(r, REFRESH_INTERVAL);
}

static void anycast_start(struct resource *r)
{
        /* Remove leftovers first. After a crash, the kernel can still have the route or metric that causes
         * the address to be announced. */
        int error = remove_address_and_routes(r);

        if (!error)
                error = update_address_from_checks(r);
        if (error)
                report_error(r, RESOURCE_EV_START_FAILED, "added to", error);
        else
                report_running(r, RESOURCE_EV_STARTED);
}

static void anycast_stop(struct resource *r)
{
        int error = remove_address_and_routes(r);

        if (error)
                report_error(r, RESOURCE_EV_STOP_FAILED, "removed from", error);
        else
                resource_report(r, RESOURCE_EV_STOPPED, "%s", "");
}

/* Returns 1 if the address is on lo, 0 if it is not, or a negative errno. */
static int is_on_loopback(const struct resource *r)
{
        struct interfaces all = {0};
        struct netlink n = {0};
        int result = netlink_open(&n);

        if (!result)
                result = netlink_dump(&n, RTM_GETADDR, interfaces_on_message, &all);
        if (!result)
                result = interfaces_has_address(&all, if_nametoindex("lo"), &r->config.anycast.ip);
        interfaces_free(&all);
        netlink_close(&n);
        return result;
}

static void anycast_probe(struct resource *r)
{
        int present = is_on_loopback(r);

        if (present == 0) {
                bgp_remove_routes(r); /* An IPv6 route can outlive the address. */
                resource_report(r, RESOURCE_EV_FOUND_STOPPED, "is not assigned to the loopback interface");
        } else if (present < 0 || r->on_standby) {
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "%s", "");
        } else {
                set_advertised(r, resource_was_seen_running(r));
                report_running(r, RESOURCE_EV_FOUND_RUNNING);
        }
}

static void refresh_and_reschedule(struct resource *r)
{
        int error = update_address_from_checks(r);

        if (error)
                report_error(r, RESOURCE_EV_FAILED, "kept on", error);
        else
                resource_set_timeout(r, REFRESH_INTERVAL);
}

static bool anycast_on_timeout(struct resource *r)
{
        if (r->state != RESOURCE_STARTED)
                return false;
        refresh_and_reschedule(r);
        return true;
}

static int anycast_reconfigure(struct resource *r, const struct config_resource *config)
{
        return bgp_announcement_reconfigure(as_anycast_resource(r)->bgp, &config->anycast.bgp);
}

static const char *anycast_status_detail(const struct resource *r)
{
        return r->state == RESOURCE_STARTED ? bgp_announcement_status_text(as_anycast_resource(r)->bgp)
                                            : nullptr;
}

static void anycast_report_problems(struct resource *r, const struct problem_sink *to)
{
        bgp_announcement_report_problems(as_anycast_resource(r)->bgp, to);
}

const struct resource_ops resource_ops_anycast = {
        .name = "anycast",
        .size = sizeof(struct anycast_resource),
        .init = anycast_init,
        .destroy = anycast_destroy,
        .start = anycast_start,
        .stop = anycast_stop,
        .probe = anycast_probe,
        .on_timeout = anycast_on_timeout,
        .reconfigure = anycast_reconfigure,
        .announce = refresh_and_reschedule,
        .status_detail = anycast_status_detail,
        .report_problems = anycast_report_problems,
};
