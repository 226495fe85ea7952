/* The resource type `address`, a virtual IP. This file connects the resource interface
 * (resource/engine/resource_ops.h) to src/net/address, which does the actual work in haven-core. */
#include "resource/engine/resource_ops.h"

#include "base/array.h"
#include "base/path.h"
#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/resource/mac.h"
#include "net/address/reachability.h"
#include "resource/engine/group/group.h"
#include "resource/types/address/address_provider.h"
#include "resource/types/address/bgp_announcement.h"

#include <string.h>

struct address_resource {
        struct resource r;
        struct address *address;
        struct bgp_announcement *bgp; /* NULL unless the address is announced by BGP. */
        /* The cloud provider that routes the address. NULL unless the setting `provider` is present. */
        struct address_provider *provider;
        /* The removals of the address while its group was not running here. A series of removals ends
         * STRAY_SERIES_GAP after its last one. */
        struct {
                unsigned count;
                instant series_end;
                int error; /* The result of the last removal. */
        } stray;
};

#define STRAY_SERIES_GAP span_s(30)

static struct address_resource *as_address_resource(struct resource *r)
{
        return (struct address_resource *)r;
}

/* Passes the state of the address on to its BGP announcement. */
static void update_bgp_announcement(struct resource *r, enum address_event event)
{
        if (event == ADDRESS_EV_ACQUIRED)
                bgp_announcement_expect_med(as_address_resource(r)->bgp,
                                            bgp_med_for_epoch(r->config.address.bgp.daemon, r->epoch));
        if (event == ADDRESS_EV_RELEASED || event == ADDRESS_EV_REFUSED || event == ADDRESS_EV_LOST) {
                bgp_announcement_expect_med(as_address_resource(r)->bgp, 0);
                bgp_remove_routes(r);
        }
}

/* Starts assigning the address at the cloud provider when the address has been added to its interface, and
 * stops when it is removed. Returns true if the caller must not process the event further. */
static bool handle_provider_start_event(struct resource *r, enum address_event event, const char *text)
{
        struct address_provider *p = as_address_resource(r)->provider;
        bool removed = event == ADDRESS_EV_RELEASED || event == ADDRESS_EV_LOST;

        if (p && event == ADDRESS_EV_ACQUIRED && r->state == RESOURCE_STARTING) {
                address_provider_start(p);
                return true;
        }
        if (!p || !removed)
                return false;
        bool starting = address_provider_is_starting(p);
        address_provider_stop(p);
        if (starting)
                resource_report(r, RESOURCE_EV_START_FAILED, "%s", text);
        return starting;
}

static void on_address_event(void *user, struct address *a, enum address_event event, const char *text)
{
        struct resource *r = user;

        if (!text)
                text = "";
        if (r->config.address.bgp.daemon) {
                /* A BGP address is on the loopback interface, so ignore carrier events. The BGP sessions
                 * determine whether this node can run the group. */
                if (event == ADDRESS_EV_CARRIER_LOST || event == ADDRESS_EV_CARRIER_RESTORED)
                        return;
                update_bgp_announcement(r, event);
        }
        if (handle_provider_start_event(r, event, text))
                return;
        switch (event) {
        case ADDRESS_EV_ACQUIRED:
                /* This event normally completes a start. It also occurs for a resource that is already
                 * started, when the address was added again after its interface had disappeared and come
                 * back. That case is only logged. */
                resource_report_phrase(
                        r, r->state == RESOURCE_STARTED ? RESOURCE_EV_INFO : RESOURCE_EV_STARTED, "%s", text);
                break;
        case ADDRESS_EV_REFUSED:
                resource_report(r,
                                address_state(a) == ADDRESS_DUPLICATE ? RESOURCE_EV_ADDRESS_CONFLICT
                                                                      : RESOURCE_EV_START_FAILED,
                                "%s", text);
                break;
        case ADDRESS_EV_RELEASED:
                /* If the resource is still in the started state, the address was removed because the node's
                 * lease expired, so report that it is gone. During a regular stop there is nothing to report
                 * here, because vip_resource_stop() reports the result itself. */
                if (r->state == RESOURCE_STARTED)
                        resource_report(r, RESOURCE_EV_REMOVED, "%s", text);
                break;
        case ADDRESS_EV_LOST: resource_report(r, RESOURCE_EV_FAILED, "%s", text); break;
        case ADDRESS_EV_CARRIER_LOST: resource_report(r, RESOURCE_EV_INELIGIBLE, "%s", text); break;
        case ADDRESS_EV_CARRIER_RESTORED: resource_report(r, RESOURCE_EV_ELIGIBLE, "%s", text); break;
        case ADDRESS_EV_VERIFIED: resource_report_phrase(r, RESOURCE_EV_INFO, "%s", text); break;
        case ADDRESS_EV_UNVERIFIED:
        case ADDRESS_EV_REMOVED_AND_RESTORED:
        case ADDRESS_EV_ROUTE_STATUS:
        case ADDRESS_EV_CONFLICT: resource_report(r, RESOURCE_EV_INFO, "%s", text); break;
        }
}

static void on_reachability_changed(void *user, bool cut_off, const char *text)
{
        struct resource *r = user;

        r->cut_off = cut_off;
        resource_report_phrase(r, cut_off ? RESOURCE_EV_PREFERENCE_LOWERED : RESOURCE_EV_PREFERENCE_RESTORED,
                               "%s", text);
}

static struct address_routes routes_from_config(const struct config_resource *c)
{
        static_assert(ROUTES_MAX <= ADDRESS_ROUTES_MAX && RULES_MAX <= ADDRESS_RULES_MAX,
                      "all have room there");
        return (struct address_routes){.route = c->address.route,
                                       .count = c->address.route_count,
                                       .table = (uint32_t)c->address.table,
                                       .rule = c->address.rule,
                                       .rule_count = c->address.rule_count};
}

/* Default interval for announcing an address that has a virtual MAC address. Outgoing traffic uses the node's
 * own MAC address, so switches learn the virtual one only from ARP and neighbor discovery. They typically
 * forget it after five minutes. */
#define MAC_ANNOUNCE_INTERVAL span_s(30)

static struct address_options options_from_config(const struct config_resource *c)
{
        bool refresh_mac = config_has_virtual_mac(c) && c->address.announce_interval.us == 0;

        return (struct address_options){.label = c->address.label,
                                        .broadcast = c->address.broadcast,
                                        .announce_interval = refresh_mac ? MAC_ANNOUNCE_INTERVAL
                                                                         : c->address.announce_interval,
                                        .announce_repeat = c->address.announce_repeat};
}

/* Passes the BGP MED for the group's current epoch to the routing daemon: as the address's metric for FRR, or
 * as the metric of a kernel route for BIRD. The daemon announces the address with that MED
 * (resource/types/address/bgp_announcement.h). */
static void set_bgp_med_metric(struct resource *r)
{
        uint32_t med = bgp_med_for_epoch(r->config.address.bgp.daemon, r->epoch);
        const struct route route = {.destination = r->config.address.ip,
                                    .prefix_length = r->config.address.prefix,
                                    .metric = med};
        struct address_options options = options_from_config(&r->config);

        options.metric = r->config.address.bgp.daemon == BGP_FRR ? med : 0;
        address_set_options(as_address_resource(r)->address, &options);
        if (r->config.address.bgp.daemon == BGP_BIRD)
                address_set_routes(as_address_resource(r)->address,
                                   &(struct address_routes){.route = &route, .count = 1});
}

static int init_bgp(struct resource *r)
{
        /* When haven-core starts, the node may not run the group until the routing daemon has been queried. A
         * node that already has the address is exempt, because it would otherwise lose the address. */
        r->ineligible = !r->context->loop_running && !address_is_in_kernel(as_address_resource(r)->address);
        return bgp_announcement_new(r, &as_address_resource(r)->bgp);
}

static bool exempt_host(struct address_outgoing *outgoing, const struct ip *host)
{
        struct ip *added = ARRAY_APPEND(outgoing->exempt, outgoing->exempt_count);

        if (added)
                *added = *host;
        return added;
}

/* Replication and the quorum must not depend on a virtual IP, so the nodes and the arbiter are exempt.
 * So is the metadata service of a cloud, which identifies a machine by its address. */
static int set_outgoing(struct resource *r, bool is_source)
{
        const struct config *c = r->context->setup.config;
        static const char *const metadata[] = {"169.254.169.254", "fd00:ec2::254"};
        struct address_outgoing outgoing = {.is_source = is_source};
        bool is_complete = true;
        uint16_t port;
        struct ip ip;

        for (size_t n = 0; is_source && n < c->node_count; n++)
                for (size_t i = 0; i < c->node[n].address_count; i++)
                        is_complete &= exempt_host(&outgoing, &c->node[n].address[i]);
        for (size_t i = 0; is_source && i < c->arbiter.target_count; i++)
                is_complete &= exempt_host(&outgoing, &c->arbiter.target[i]);
        for (char **url = c->arbiter.endpoint; is_source && url && *url; url++) {
                const char *host = strstr(*url, "://");
                if (host && ip_parse_endpoint(PATH_FORMAT("%.*s", (int)strcspn(host + 3, "/"), host + 3), &ip,
                                              &port) == 0)
                        is_complete &= exempt_host(&outgoing, &ip);
        }
        for (size_t i = 0; is_source && i < ARRAY_SIZE(metadata); i++)
                is_complete &= ip_parse(metadata[i], &ip) == 0 && exempt_host(&outgoing, &ip);
        outgoing.is_source &= is_complete;
        address_set_outgoing(as_address_resource(r)->address, outgoing);
        return is_complete ? 0 : -ENOMEM;
}

static int vip_resource_init(struct resource *r)
{
        struct address_spec want = {.ip = r->config.address.ip,
                                    .prefix = r->config.address.prefix,
                                    .device = r->config.address.device,
                                    .verify = r->config.address.verify,
                                    .verify_count = r->config.address.verify_count,
                                    .without_arp = r->config.address.provider.type != PROVIDER_NONE,
                                    .options = options_from_config(&r->config),
                                    .routes = routes_from_config(&r->config)};

        memcpy(want.mac.bytes, r->config.address.mac, sizeof(want.mac.bytes));
        int error = address_new(r->context->setup.vip_manager, &want, on_address_event, r,
                                &as_address_resource(r)->address);

        if (!error)
                error = set_outgoing(r, r->config.address.is_source);
        if (error)
                return error;
        address_set_isolation_callback(as_address_resource(r)->address, on_reachability_changed);
        address_set_skip_probe(as_address_resource(r)->address, r->config.address.skip_probe);
        if (r->config.address.provider.type != PROVIDER_NONE)
                return address_provider_new(r, &as_address_resource(r)->provider);
        return r->config.address.bgp.daemon ? init_bgp(r) : 0;
}

static void vip_resource_destroy(struct resource *r)
{
        bgp_announcement_free(as_address_resource(r)->bgp);
        if (as_address_resource(r)->provider)
                address_provider_free(as_address_resource(r)->provider);
        address_free(as_address_resource(r)->address);
}

static void vip_resource_start(struct resource *r)
{
        if (as_address_resource(r)->bgp)
                set_bgp_med_metric(r);
        address_acquire(as_address_resource(r)->address, r->probe, r->context->lease_end);
}

static void vip_resource_prepare(struct resource *r)
{
        address_start_early_probe(as_address_resource(r)->address);
}

static void vip_resource_stop(struct resource *r)
{
        if (as_address_resource(r)->provider)
                address_provider_stop(as_address_resource(r)->provider);
        struct address *a = as_address_resource(r)->address;
        int error = address_kept_connections(a) ? 0 : address_release(a);
        if (error)
                resource_report(r, RESOURCE_EV_STOP_FAILED,
                                "cannot remove the address from its interface: %s", strerror(-error));
        else
                resource_report(r, RESOURCE_EV_STOPPED, "%s", "");
}

static void vip_resource_probe(struct resource *r)
{
        if (!address_is_in_kernel(as_address_resource(r)->address)) {
                address_clear_routes(as_address_resource(r)->address);
                if (as_address_resource(r)->bgp)
                        update_bgp_announcement(r, ADDRESS_EV_RELEASED);
                resource_report(r, RESOURCE_EV_FOUND_STOPPED, "is not assigned to any interface");
                return;
        }
        /* The group does not run on this node, so the address must be removed instead of being adopted as a
         * running resource. */
        if (r->on_standby) {
                resource_report_phrase(
                        r, RESOURCE_EV_INFO,
                        "was found on an interface of this node, although its group is not running here; "
                        "removing it from the interface");
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "%s", "");
                return;
        }
        if (as_address_resource(r)->bgp)
                set_bgp_med_metric(r);
        if (as_address_resource(r)->provider && !address_provider_adopt(as_address_resource(r)->provider)) {
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "has not been confirmed by the provider yet");
                return;
        }
        address_adopt(as_address_resource(r)->address, r->context->lease_end);
        resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
}

static bool has_realserver_resource(const struct resource *r)
{
        const struct config *c = r->context->setup.config;

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *o = g->resource; o < g->resource + g->resource_count; o++)
                        if (o->kind == RESOURCE_REALSERVER &&
                            ip_equal(config_resource_ip(o), &r->config.address.ip))
                                return true;
        return false;
}

/* Returns true if another program has added the address while its group does not run on this node. */
static bool is_stray(struct resource *r)
{
        struct address *a = as_address_resource(r)->address;

        return (r->state == RESOURCE_STOPPED || r->state == RESOURCE_UNKNOWN) && !r->maintenance &&
               address_is_in_kernel(a) && resource_group_is_idle(r->context, r->group) &&
               !(strcmp(address_device(a), "lo") == 0 && has_realserver_resource(r));
}

static void remove_stray_address(struct resource *r)
{
        struct address_resource *a = as_address_resource(r);
        instant now = instant_now();

        a->stray.count = instant_reached(now, a->stray.series_end) ? 1 : a->stray.count + 1;
        a->stray.series_end = instant_add(now, STRAY_SERIES_GAP);
        a->stray.error = address_release(a->address);
        if (a->stray.count == 1 && !a->stray.error)
                resource_report_phrase(
                        r, RESOURCE_EV_INFO,
                        "was added to this node by another program, although its group is not running "
                        "here; haven has removed it");
}

/* Schedules the removal of a stray address. Problems are collected once a second, which limits the rate of a
 * fight with a network manager. After each removal, the lease filter blocks the address for longer. */
static void check_for_stray_address(struct resource *r, const struct problem_sink *to)
{
        const struct address_resource *a = as_address_resource(r);
        bool stray = is_stray(r);

        if (stray)
                resource_set_timeout(r, span_ms(1));
        if (stray && a->stray.error)
                problem_raise(
                        to, &problem_address_on_standby,
                        "another program has added the address to this standby node, and haven cannot remove it: %s",
                        strerror(-a->stray.error));
        else if (a->stray.count > 1 && instant_before(instant_now(), a->stray.series_end))
                problem_raise(
                        to, &problem_address_on_standby,
                        "another program keeps adding the address to this standby node, and haven keeps removing it");
}

/* Returns true if the expiry of the start timeout must be ignored, which is the case while the address waits
 * for its network interface to appear. An interface can take minutes to appear, and that is not a failure. A
 * start that waits for a cloud provider has its own time limit. */
static bool vip_resource_on_timeout(struct resource *r)
{
        if (is_stray(r)) {
                remove_stray_address(r);
                return true;
        }
        if (as_address_resource(r)->provider &&
            address_provider_is_starting(as_address_resource(r)->provider))
                return true;
        return r->state == RESOURCE_STARTING &&
               address_state(as_address_resource(r)->address) == ADDRESS_WAITING;
}

static int vip_resource_reconfigure(struct resource *r, const struct config_resource *config)
{
        const struct address_routes routes = routes_from_config(config);
        const struct address_options options = options_from_config(config);

        if (as_address_resource(r)->bgp) {
                text_copy(r->config.address.label, sizeof(r->config.address.label), config->address.label);
                return bgp_announcement_reconfigure(as_address_resource(r)->bgp, &config->address.bgp);
        }
        memcpy(r->config.address.route, config->address.route, sizeof(r->config.address.route));
        r->config.address.route_count = config->address.route_count;
        r->config.address.table = config->address.table;
        memcpy(r->config.address.rule, config->address.rule, sizeof(r->config.address.rule));
        r->config.address.rule_count = config->address.rule_count;
        r->config.address.skip_probe = config->address.skip_probe;
        address_set_skip_probe(as_address_resource(r)->address, config->address.skip_probe);
        address_set_options(as_address_resource(r)->address, &options);
        address_set_routes(as_address_resource(r)->address, &routes);
        int error = set_outgoing(r, config->address.is_source);
        if (error)
                return error;
        return as_address_resource(r)->provider
                       ? address_provider_reconfigure(as_address_resource(r)->provider, config)
                       : 0;
}

static void vip_resource_renew_lease(struct resource *r)
{
        address_renew_lease(as_address_resource(r)->address, r->context->lease_end);
}

static void vip_resource_on_lease_expired(struct resource *r)
{
        if (as_address_resource(r)->provider)
                address_provider_stop(as_address_resource(r)->provider);
        address_expire_lease(as_address_resource(r)->address);
}

static void vip_resource_announce(struct resource *r)
{
        if (as_address_resource(r)->provider)
                address_provider_verify(as_address_resource(r)->provider);
        address_announce(as_address_resource(r)->address);
}

static struct wait vip_resource_delays_switchover(struct resource *r, struct engine_epoch epoch)
{
        return as_address_resource(r)->provider
                       ? address_provider_delays_switchover(as_address_resource(r)->provider, epoch)
                       : NO_WAIT;
}

static const char *vip_resource_status_name(const struct resource *r)
{
        bool waits = address_state(as_address_resource((struct resource *)r)->address) == ADDRESS_WAITING;

        return waits && r->state != RESOURCE_STOPPED ? "waiting" : nullptr;
}

static const char *vip_resource_status_detail(const struct resource *r)
{
        struct bgp_announcement *bgp = as_address_resource((struct resource *)r)->bgp;
        struct address_provider *provider = as_address_resource((struct resource *)r)->provider;

        if (provider)
                return address_provider_status_text(provider);
        return bgp && r->state != RESOURCE_FAILED ? bgp_announcement_status_text(bgp) : nullptr;
}

/* Reports a problem under the name of the address's network instead of the address itself. All addresses of
 * that network, in all groups, then share one entry in the list of problems. */
static void raise_network_problem(const struct resource *r, const struct problem_sink *to,
                                  const struct problem_type *type, const char *cause)
{
        char object[PROBLEM_OBJECT_SIZE], ip[IP_TEXT_SIZE];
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
static void vip_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        struct problem_sink cluster = *to;
        struct address_problems found;

        if (as_address_resource(r)->bgp)
                bgp_announcement_report_problems(as_address_resource(r)->bgp, to);
        if (as_address_resource(r)->provider)
                address_provider_report_problems(as_address_resource(r)->provider, to);
        check_for_stray_address(r, to);
        address_get_problems(as_address_resource(r)->address, &found);
        if (found.exposed_copy[0])
                problem_raise(to, &problem_address_on_standby, "%s", found.exposed_copy);
        /* All nodes see the same conflict, so report it for the whole cluster instead of for this node. */
        cluster.node = "";
        struct problem *conflict =
                found.conflict[0] ? problem_raise(&cluster, &problem_address_conflict, "%s", found.conflict)
                                  : nullptr;
        if (conflict && found.conflicting_node[0])
                problem_set_remedy(
                        conflict,
                        "that host is the node %s, which may be serving clients; leave the address there, and restore the heartbeats",
                        found.conflicting_node);
        if (found.unverified[0])
                raise_network_problem(r, to, &problem_address_unverified, found.unverified);
        if (found.unannounced[0])
                raise_network_problem(r, to, &problem_address_unannounced, found.unannounced);
        if (found.off_subnet[0])
                raise_network_problem(r, to, &problem_address_off_subnet, found.off_subnet);
}

struct address *resource_get_address(const struct resource *r)
{
        return r->ops == &resource_ops_address ? ((const struct address_resource *)r)->address : nullptr;
}

bool resource_lacks_interface(const struct resource *r)
{
        return resource_get_address(r) && !r->config.address.bgp.daemon &&
               !address_has_carrier(resource_get_address(r));
}

bool resource_vip_declines_switchover(const struct resource *r)
{
        const struct address_resource *a = (const struct address_resource *)r;

        return r->ops == &resource_ops_address && a->provider &&
               address_provider_declines_switchover(a->provider);
}

const struct resource_ops resource_ops_address = {
        .name = "address",
        .size = sizeof(struct address_resource),
        .init = vip_resource_init,
        .destroy = vip_resource_destroy,
        .start = vip_resource_start,
        .prepare = vip_resource_prepare,
        .stop = vip_resource_stop,
        .probe = vip_resource_probe,
        .on_timeout = vip_resource_on_timeout,
        .reconfigure = vip_resource_reconfigure,
        .renew_lease = vip_resource_renew_lease,
        .on_lease_expired = vip_resource_on_lease_expired,
        .announce = vip_resource_announce,
        .delays_switchover = vip_resource_delays_switchover,
        .status_name = vip_resource_status_name,
        .status_detail = vip_resource_status_detail,
        .report_problems = vip_resource_report_problems,
};
