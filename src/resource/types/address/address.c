/* The resource type `address`, a virtual IP. This file connects the resource interface (resource/engine/resource_ops.h) to
 * src/net/address, which does the actual work in haven-core. */
#include "resource/engine/resource_ops.h"

#include "base/text.h"
#include "config/resource/mac.h"
#include "base/problem/problem.h"
#include "resource/types/address/address_provider.h"
#include "resource/types/address/bgp_announcement.h"
#include "net/address/reachability.h"

#include <errno.h>
#include <string.h>

struct address_resource {
        struct resource r;
        struct address *address;
        struct bgp_announcement *bgp;      /* NULL unless the address is announced by BGP. */
        struct address_provider *provider; /* NULL without the setting `provider`. */
};

static const struct problem_type address_conflict = {
        .code = "address-conflict",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .remedy =
                "remove the address from that host; if the reply comes from proxy ARP on a router or switch, set 'probe = no' for the address to skip the duplicate address check",
};

static const struct problem_type address_unverified = {
        .code = "address-unverified",
        .severity = SEVERITY_WARNING,
        .delay_s = 15,
        .remedy = "check the subnet and the static ARP entries of the host that does not reply, and "
                  "the address filters of the switch",
};

static const struct problem_type address_off_subnet = {
        .code = "address-off-subnet",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "correct the address or its 'device' setting. If the address is meant to be outside the interface's subnets, add the router's address to the 'verify' setting, so that haven can confirm that the address is reachable",
};

static const struct problem_type address_unannounced = {
        .code = "address-unannounced",
        .severity = SEVERITY_WARNING,
        .remedy =
                "replace the address with the OCF agent heartbeat:IPaddr2, which announces addresses on InfiniBand",
};

static struct address_resource *of(struct resource *r)
{
        return (struct address_resource *)r;
}

/* Passes the state of the address on to its BGP announcement. */
static void follow_with_bgp(struct resource *r, enum address_event event)
{
        if (event == ADDRESS_EV_TAKEN)
                bgp_announcement_expect(of(r)->bgp, bgp_med(r->config.address.bgp.daemon, r->epoch));
        if (event == ADDRESS_EV_RELEASED || event == ADDRESS_EV_REFUSED || event == ADDRESS_EV_LOST) {
                bgp_announcement_expect(of(r)->bgp, 0);
                bgp_remove_routes(r);
        }
}

/* Handles the events that concern a start with a provider. Returns false for all others. */
static bool on_provider_start(struct resource *r, enum address_event event, const char *text)
{
        struct address_provider *p = of(r)->provider;
        bool removed = event == ADDRESS_EV_RELEASED || event == ADDRESS_EV_LOST;

        if (p && event == ADDRESS_EV_TAKEN && r->state == RESOURCE_STARTING) {
                address_provider_start(p);
                return true;
        }
        if (!p || !removed)
                return false;
        bool starting = address_provider_is_starting(p);
        address_provider_stop(p);
        if (starting)
                resource_say(r, RESOURCE_EV_START_FAILED, "%s", text);
        return starting;
}

static void on_address(void *user, struct address *a, enum address_event event, const char *text)
{
        struct resource *r = user;

        if (!text)
                text = "";
        if (r->config.address.bgp.daemon) {
                /* Eligibility depends on the BGP sessions, not on the carrier of lo. */
                if (event == ADDRESS_EV_CARRIER_LOST || event == ADDRESS_EV_CARRIER_BACK)
                        return;
                follow_with_bgp(r, event);
        }
        if (on_provider_start(r, event, text))
                return;
        switch (event) {
        case ADDRESS_EV_TAKEN:
                /* This event normally completes a start. It also occurs for a resource that is already
                 * started, when the address was added again after its interface had disappeared and come
                 * back. That case is only logged. */
                resource_say(r, r->state == RESOURCE_STARTED ? RESOURCE_EV_NOTE : RESOURCE_EV_STARTED, "%s",
                             text);
                break;
        case ADDRESS_EV_REFUSED:
                resource_say(r,
                             address_state(a) == ADDRESS_FOREIGN ? RESOURCE_EV_START_FOREIGN
                                                                 : RESOURCE_EV_START_FAILED,
                             "%s", text);
                break;
        case ADDRESS_EV_RELEASED:
                /* If the resource is still in the started state, the address was removed because the node's
                 * lease expired, so report that it is gone. During a regular stop there is nothing to report
                 * here, because stop() reports the result itself. */
                if (r->state == RESOURCE_STARTED)
                        resource_say(r, RESOURCE_EV_GONE, "%s", text);
                break;
        case ADDRESS_EV_LOST: resource_say(r, RESOURCE_EV_FAILED, "%s", text); break;
        case ADDRESS_EV_CARRIER_LOST: resource_say(r, RESOURCE_EV_UNFIT, "%s", text); break;
        case ADDRESS_EV_CARRIER_BACK: resource_say(r, RESOURCE_EV_FIT, "%s", text); break;
        case ADDRESS_EV_VERIFIED:
        case ADDRESS_EV_UNVERIFIED:
        case ADDRESS_EV_REMOVED:
        case ADDRESS_EV_ROUTES:
        case ADDRESS_EV_CONFLICT: resource_say(r, RESOURCE_EV_NOTE, "%s", text); break;
        }
}

static void on_cut_off(void *user, bool cut_off, const char *text)
{
        resource_say(user, cut_off ? RESOURCE_EV_LESSER : RESOURCE_EV_EQUAL, "%s", text);
}

static struct address_routes routes_of(const struct config_resource *c)
{
        _Static_assert(ROUTES_MAX <= ADDRESS_ROUTES_MAX, "all have room there");
        return (struct address_routes){.route = c->address.route,
                                       .count = c->address.route_count,
                                       .table = (uint32_t)c->address.table};
}

/* Outgoing traffic has the node's own MAC address, so switches learn a virtual MAC address only from ARP and
 * neighbor discovery. They typically forget it after five minutes. */
#define MAC_ANNOUNCE_INTERVAL span_s(30)

static struct address_options options_of(const struct config_resource *c)
{
        bool refresh_mac = config_has_mac(c) && c->address.announce_interval.us == 0;

        return (struct address_options){.label = c->address.label,
                                        .broadcast = c->address.broadcast,
                                        .announce_interval = refresh_mac ? MAC_ANNOUNCE_INTERVAL
                                                                         : c->address.announce_interval,
                                        .announce_repeat = c->address.announce_repeat};
}

/* Sets the mark from which the routing daemon announces the address in the current epoch (resource/types/address/bgp_announcement.h). */
static void mark_for_bgp(struct resource *r)
{
        uint32_t med = bgp_med(r->config.address.bgp.daemon, r->epoch);
        const struct route route = {
                .to = r->config.address.ip, .bits = r->config.address.prefix, .metric = med};
        struct address_options options = options_of(&r->config);

        options.metric = r->config.address.bgp.daemon == BGP_FRR ? med : 0;
        address_set_options(of(r)->address, &options);
        if (r->config.address.bgp.daemon == BGP_BIRD)
                address_set_routes(of(r)->address, &(struct address_routes){.route = &route, .count = 1});
}

static int init_bgp(struct resource *r)
{
        /* At startup, the node is ineligible until the routing daemon has been queried. A node that has the
         * address already must not lose it for that reason. */
        r->unfit = !r->world->begun && !address_in_kernel(of(r)->address);
        return bgp_announcement_new(r, &of(r)->bgp);
}

static int init(struct resource *r)
{
        struct address_want want = {.ip = r->config.address.ip,
                                    .prefix = r->config.address.prefix,
                                    .device = r->config.address.device,
                                    .verify = r->config.address.verify,
                                    .verify_count = r->config.address.verify_count,
                                    .without_arp = r->config.address.provider.kind != PROVIDER_NONE,
                                    .options = options_of(&r->config),
                                    .routes = routes_of(&r->config)};

        memcpy(want.mac.bytes, r->config.address.mac, sizeof(want.mac.bytes));
        int error = address_new(r->world->setup.takeover, &want, on_address, r, &of(r)->address);

        if (error)
                return error;
        address_on_cut_off(of(r)->address, on_cut_off);
        address_skip_probe(of(r)->address, r->config.address.skip_probe);
        if (r->config.address.provider.kind != PROVIDER_NONE)
                return address_provider_new(r, &of(r)->provider);
        return r->config.address.bgp.daemon ? init_bgp(r) : 0;
}

static void done(struct resource *r)
{
        bgp_announcement_free(of(r)->bgp);
        if (of(r)->provider)
                address_provider_free(of(r)->provider);
        if (of(r)->address)
                address_free(of(r)->address);
}

static void start(struct resource *r)
{
        if (of(r)->bgp)
                mark_for_bgp(r);
        address_take(of(r)->address, r->probe, r->world->lease_end);
}

static void prepare(struct resource *r)
{
        address_ask(of(r)->address);
}

static void stop(struct resource *r)
{
        if (of(r)->provider)
                address_provider_stop(of(r)->provider);
        int error = address_release(of(r)->address);
        if (error)
                resource_say(r, RESOURCE_EV_STOP_FAILED, "cannot remove the address from its interface: %s",
                             strerror(-error));
        else
                resource_say(r, RESOURCE_EV_STOPPED, "%s", "");
}

static void look(struct resource *r)
{
        if (!address_in_kernel(of(r)->address)) {
                address_clear_routes(of(r)->address);
                if (of(r)->bgp)
                        follow_with_bgp(r, ADDRESS_EV_RELEASED);
                resource_say(r, RESOURCE_EV_ABSENT, "is not assigned to any interface");
                return;
        }
        /* The group does not run on this node, so the address must be removed instead of being adopted as a
         * running resource. */
        if (r->on_standby) {
                resource_say(
                        r, RESOURCE_EV_NOTE,
                        "was found on an interface of this node, although its group is not running here; "
                        "removing it from the interface");
                resource_say(r, RESOURCE_EV_UNCLEAR, "%s", "");
                return;
        }
        if (of(r)->bgp)
                mark_for_bgp(r);
        if (of(r)->provider && !address_provider_adopt(of(r)->provider)) {
                resource_say(r, RESOURCE_EV_UNCLEAR, "has not been confirmed by the provider yet");
                return;
        }
        address_adopt(of(r)->address, r->world->lease_end);
        resource_say(r, RESOURCE_EV_PRESENT, "%s", "");
}

/* Returns true if the expiry of the start timeout must be ignored, which is the case while the address waits
 * for its network interface to appear. An interface can take minutes to appear, and that is not a failure.
 * A start that waits for a provider has its own time limit. */
static bool expired(struct resource *r)
{
        if (of(r)->provider && address_provider_is_starting(of(r)->provider))
                return true;
        return r->state == RESOURCE_STARTING && address_state(of(r)->address) == ADDRESS_WAITING;
}

static int renew(struct resource *r, const struct config_resource *config)
{
        const struct address_routes routes = routes_of(config);
        const struct address_options options = options_of(config);

        if (of(r)->bgp) {
                text_copy(r->config.address.label, sizeof(r->config.address.label), config->address.label);
                return bgp_announcement_renew(of(r)->bgp, &config->address.bgp);
        }
        memcpy(r->config.address.route, config->address.route, sizeof(r->config.address.route));
        r->config.address.route_count = config->address.route_count;
        r->config.address.table = config->address.table;
        r->config.address.skip_probe = config->address.skip_probe;
        address_skip_probe(of(r)->address, config->address.skip_probe);
        address_set_options(of(r)->address, &options);
        address_set_routes(of(r)->address, &routes);
        return of(r)->provider ? address_provider_renew(of(r)->provider, config) : 0;
}

static void lease(struct resource *r)
{
        address_renew(of(r)->address, r->world->lease_end);
}

static void lapse(struct resource *r)
{
        if (of(r)->provider)
                address_provider_stop(of(r)->provider);
        address_lapse(of(r)->address);
}

static void announce(struct resource *r)
{
        if (of(r)->provider)
                address_provider_verify(of(r)->provider);
        address_announce(of(r)->address);
}

static bool catches_up(struct resource *r, struct engine_epoch epoch)
{
        return of(r)->provider && address_provider_delays_switchover(of(r)->provider, epoch);
}

static const char *shown(const struct resource *r)
{
        bool waits = address_state(of((struct resource *)r)->address) == ADDRESS_WAITING;

        return waits && r->state != RESOURCE_STOPPED ? "waiting" : NULL;
}

static const char *detail(const struct resource *r)
{
        struct bgp_announcement *bgp = of((struct resource *)r)->bgp;
        struct address_provider *provider = of((struct resource *)r)->provider;

        if (provider)
                return address_provider_text(provider);
        return bgp && r->state != RESOURCE_FAILED ? bgp_announcement_text(bgp) : NULL;
}

/* Reports a problem under the name of the address's network instead of the address itself. All addresses of
 * that network, in all groups, then share one entry in the list of problems. */
static void raise_for_network(const struct resource *r, const struct problem_sink *to,
                              const struct problem_type *type, const char *cause)
{
        char object[PROBLEM_OBJECT_SIZE], ip[IP_TEXT];
        struct ip network = ip_network(&r->config.address.ip, r->config.address.prefix);
        struct problem_sink about = *to;

        text_format(object, sizeof(object), "network %s/%u", ip_format(&network, ip),
                    r->config.address.prefix);
        about.group = "";
        about.object = object;
        problem_raise(&about, type, "%s", cause);
}

/* Raises the problems of this address. Problems of interfaces and gateways affect many addresses, so
 * daemon/core/problems/addresses.c reports those. */
static void readiness(struct resource *r, const struct problem_sink *to)
{
        struct problem_sink cluster = *to;
        struct address_findings found;

        if (of(r)->bgp)
                bgp_announcement_readiness(of(r)->bgp, to);
        if (of(r)->provider)
                address_provider_readiness(of(r)->provider, to);
        address_findings(of(r)->address, &found);
        /* All nodes see the same conflict, so report it for the whole cluster instead of for this node. */
        cluster.node = "";
        if (found.conflict[0])
                problem_raise(&cluster, &address_conflict, "%s", found.conflict);
        if (found.unverified[0])
                raise_for_network(r, to, &address_unverified, found.unverified);
        if (found.unannounced[0])
                raise_for_network(r, to, &address_unannounced, found.unannounced);
        if (found.off_subnet[0])
                raise_for_network(r, to, &address_off_subnet, found.off_subnet);
}

struct address *resource_address(const struct resource *r)
{
        return r->kind == &kind_address ? ((const struct address_resource *)r)->address : NULL;
}

bool resource_address_declines(const struct resource *r)
{
        const struct address_resource *a = (const struct address_resource *)r;

        return r->kind == &kind_address && a->provider && address_provider_declines(a->provider);
}

const struct kind kind_address = {
        .name = "address",
        .size = sizeof(struct address_resource),
        .init = init,
        .done = done,
        .start = start,
        .prepare = prepare,
        .stop = stop,
        .look = look,
        .expired = expired,
        .renew = renew,
        .lease = lease,
        .lapse = lapse,
        .announce = announce,
        .catches_up = catches_up,
        .shown = shown,
        .detail = detail,
        .readiness = readiness,
};
