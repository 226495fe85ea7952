/* The resource type `anycast`: an address that all nodes of an `everywhere` group have on lo. Each node
 * announces the address by BGP (resource/types/address/bgp_announcement.h) while the group's health checks pass there.
 *
 * The address needs no lease. It has a lifetime in the kernel instead, so that a node on which haven no longer
 * checks the service stops attracting traffic. */
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/types/address/bgp_announcement.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#define LIFETIME_S 10
#define REFRESH    span_s(1)
#define MED        100 /* The same on all nodes, so that a router can spread the traffic over them. */

struct anycast {
        struct resource r;
        struct bgp_announcement *bgp;
        bool marked; /* The routing daemon is to announce the address. */
};

static struct anycast *of(const struct resource *r)
{
        return (struct anycast *)r;
}

static int init(struct resource *r)
{
        return bgp_announcement_new(r, &of(r)->bgp);
}

static void done(struct resource *r)
{
        bgp_announcement_free(of(r)->bgp);
}

static void set_marked(struct resource *r, bool marked)
{
        if (marked != of(r)->marked)
                resource_set_seen(r, marked); /* A restarted haven-core continues from this state. */
        of(r)->marked = marked;
        if (marked)
                bgp_announcement_expect(of(r)->bgp, MED);
        else
                bgp_announcement_withhold(of(r)->bgp);
}

static int remove_address(const struct resource *r, struct netlink *n)
{
        int error = netlink_address_remove(n, &r->config.anycast.ip, r->config.anycast.prefix,
                                           if_nametoindex("lo"));

        return error == -EADDRNOTAVAIL ? 0 : error;
}

/* Adds the address and its mark, or renews their lifetime. */
static int write_address(const struct resource *r, struct netlink *n, bool marked)
{
        bool bird = r->config.anycast.bgp.daemon == BGP_BIRD;
        const struct netlink_address address = {.ip = r->config.anycast.ip,
                                                .prefix = r->config.anycast.prefix,
                                                .ifindex = if_nametoindex("lo"),
                                                .valid_s = LIFETIME_S,
                                                .metric = bird     ? 0
                                                          : marked ? MED
                                                                   : BGP_METRIC_WITHHELD};
        const struct netlink_route route = {.way = {.to = address.ip, .bits = address.prefix, .metric = MED},
                                            .source = address.ip,
                                            .ifindex = address.ifindex,
                                            .valid_s = NETLINK_FOREVER};
        int error = 0;

        /* FRR does not notice a new metric of an existing address. Sockets survive the brief removal. */
        if (marked != of(r)->marked)
                error = bird ? netlink_route_flush(n, &address.ip) : remove_address(r, n);
        if (!error)
                error = netlink_address_set(n, &address);
        if (!error && marked && bird)
                error = netlink_route_add(n, &route);
        return error == -EEXIST ? 0 : error;
}

/* Brings the kernel up to date with the health checks. The mark stays as it is while they have no result.
 * Returns 0 or a negative errno. */
static int refresh(struct resource *r)
{
        const struct engine_setup *setup = &r->world->setup;
        enum engine_checks checks = setup->checks ? setup->checks(setup->user, r->group) : ENGINE_CHECKS_PASS;
        bool marked = checks == ENGINE_CHECKS_UNKNOWN ? of(r)->marked : checks == ENGINE_CHECKS_PASS;
        struct netlink n = {0};
        int error = netlink_open(&n);

        if (!error)
                error = write_address(r, &n, marked);
        netlink_close(&n);
        if (!error)
                set_marked(r, marked);
        return error;
}

static int clear(struct resource *r)
{
        struct netlink n = {0};
        int error = netlink_open(&n);

        if (!error)
                error = netlink_route_flush(&n, &r->config.anycast.ip);
        if (!error)
                error = remove_address(r, &n);
        netlink_close(&n);
        if (error)
                return error;
        of(r)->marked = false;
        resource_set_seen(r, false);
        bgp_announcement_expect(of(r)->bgp, 0);
        return 0;
}

static void say_error(struct resource *r, enum resource_event event, const char *what, int error)
{
        char cause[PRIVILEGE_TEXT];

        resource_say(r, event, "cannot be %s the loopback interface: %s", what,
                     privilege_explain(CAP_NET_ADMIN, error, cause));
}

/* Reports that the resource is running. The timer is set last, because every change of state cancels it. */
static void say_running(struct resource *r, enum resource_event event)
{
        resource_say(r, event, "%s", "");
        if (r->state == RESOURCE_STARTED)
                resource_timer(r, REFRESH);
}

static void start(struct resource *r)
{
        /* After a crash, the kernel can still have the mark of an earlier run. */
        int error = clear(r);

        if (!error)
                error = refresh(r);
        if (error)
                say_error(r, RESOURCE_EV_START_FAILED, "added to", error);
        else
                say_running(r, RESOURCE_EV_STARTED);
}

static void stop(struct resource *r)
{
        int error = clear(r);

        if (error)
                say_error(r, RESOURCE_EV_STOP_FAILED, "removed from", error);
        else
                resource_say(r, RESOURCE_EV_STOPPED, "%s", "");
}

/* Returns 1 if the address is on lo, 0 if it is not, or a negative errno. */
static int is_present(const struct resource *r)
{
        struct interfaces all = {0};
        struct netlink n = {0};
        int result = netlink_open(&n);

        if (!result)
                result = netlink_dump(&n, RTM_GETADDR, interfaces_collect, &all);
        if (!result)
                result = interfaces_has(&all, if_nametoindex("lo"), &r->config.anycast.ip);
        interfaces_free(&all);
        netlink_close(&n);
        return result;
}

static void look(struct resource *r)
{
        int present = is_present(r);

        if (present == 0) {
                bgp_remove_routes(r); /* An IPv6 route can outlive the address. */
                resource_say(r, RESOURCE_EV_ABSENT, "is not assigned to the loopback interface");
        } else if (present < 0 || r->on_standby) {
                resource_say(r, RESOURCE_EV_UNCLEAR, "%s", "");
        } else {
                set_marked(r, resource_was_seen(r));
                say_running(r, RESOURCE_EV_PRESENT);
        }
}

static void keep(struct resource *r)
{
        int error = refresh(r);

        if (error)
                say_error(r, RESOURCE_EV_FAILED, "kept on", error);
        else
                resource_timer(r, REFRESH);
}

static bool expired(struct resource *r)
{
        if (r->state != RESOURCE_STARTED)
                return false;
        keep(r);
        return true;
}

static int renew(struct resource *r, const struct config_resource *config)
{
        return bgp_announcement_renew(of(r)->bgp, &config->anycast.bgp);
}

static const char *detail(const struct resource *r)
{
        return r->state == RESOURCE_STARTED ? bgp_announcement_text(of(r)->bgp) : NULL;
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        bgp_announcement_readiness(of(r)->bgp, to);
}

const struct kind kind_anycast = {
        .name = "anycast",
        .size = sizeof(struct anycast),
        .init = init,
        .done = done,
        .start = start,
        .stop = stop,
        .look = look,
        .expired = expired,
        .renew = renew,
        .announce = keep,
        .detail = detail,
        .readiness = readiness,
};
