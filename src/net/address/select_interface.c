/* Selects the interface of a virtual IP, and reacts to changes of that interface, its carrier and its
 * addresses. Restores a held virtual IP that other software has removed, unless that happens too often. */
#include "net/address/address.h"

#include "base/log.h"
#include "base/text.h"
#include "net/address/remove.h"

#include <stdio.h>
#include <string.h>

/* How often an address that is waiting for a default route looks for one. haven does not subscribe to route
 * notifications, because a router can have a million routes. */
#define ROUTE_POLL_INTERVAL         span_s(1)
#define DEFAULT_ROUTE_CACHE_MAX_AGE span_ms(100)

/* More than REMOVALS_MAX removals within REMOVAL_WINDOW_S seconds indicate a network manager that will keep
 * removing the address. The group is then better off on another node. */
#define REMOVALS_MAX     RESTORES_PER_MINUTE_MAX
#define REMOVAL_WINDOW_S 60

/* `ip addr flush`, and thus every network restart, repeats its removals until no address is left. All
 * removals within REMOVAL_BURST_WINDOW therefore count as one. From the second of them on, the address is
 * restored only after RESTORE_DELAY, so that the flush can finish. */
#define REMOVAL_BURST_WINDOW span_s(1)
#define RESTORE_DELAY        span_ms(50)

static void report_address_lost(struct address *a, const char *why)
{
        address_reset(a, ADDRESS_ABSENT, why);
        address_emit_event(a, ADDRESS_EV_LOST, "%s", why);
}

/* Adds the address again. On failure, reports ADDRESS_EV_LOST and returns false. */
static bool restore_address(struct address *a, instant now)
{
        char why[VIP_STATUS_TEXT_SIZE];
        int r = vip_write_to_kernel(a, now);

        if (r < 0) {
                snprintf(why, sizeof(why), "the address was removed from %s and cannot be restored: %s",
                         a->device, strerror(-r));
                report_address_lost(a, why);
                return false;
        }
        if (a->endpoint && a->carrier)
                /* Announce the address, because a neighbor may have asked for it in vain while it was
                 * missing. */
                neighbor_send_announcement(a->endpoint);
        return true;
}

static bool exceeds_removal_limit(struct address *a, instant now)
{
        instant *oldest = &a->removed_at[a->removals % REMOVALS_MAX];

        if (a->removals >= REMOVALS_MAX &&
            instant_before(now, instant_add(*oldest, span_s(REMOVAL_WINDOW_S))))
                return true;
        *oldest = now;
        a->removals++;
        return false;
}

static void handle_external_removal(struct address *a, instant now)
{
        char why[VIP_STATUS_TEXT_SIZE];

        if (instant_before(now, instant_add(a->last_counted_removal_at, REMOVAL_BURST_WINDOW))) {
                address_schedule_task(a, VIP_TASK_RESTORE, instant_add(now, RESTORE_DELAY));
                return;
        }
        if (exceeds_removal_limit(a, now)) {
                snprintf(
                        why, sizeof(why),
                        "another program removed the address from %s more than %d times in %d s; haven no longer "
                        "restores it; check the network manager or DHCP client",
                        a->device, REMOVALS_MAX, REMOVAL_WINDOW_S);
                report_address_lost(a, why);
                return;
        }
        a->last_counted_removal_at = now;
        if (restore_address(a, now))
                address_emit_event(
                        a, ADDRESS_EV_REMOVED_AND_RESTORED,
                        "another program removed the address from %s; haven restored it (%u time%s so far)",
                        a->device, a->removals, a->removals == 1 ? "" : "s");
}

/* Handles a held address that has disappeared from the kernel. */
static void vip_handle_missing_address(struct address *a)
{
        instant now = instant_now();

        if (a->due[VIP_TASK_RESTORE].us != INSTANT_NEVER.us)
                return;
        if (vip_is_lease_expired(a, now)) {
                address_reset(a, ADDRESS_ABSENT, "not assigned: this node's lease expired");
                address_emit_event(a, ADDRESS_EV_RELEASED,
                                   "this node's lease expired, and the kernel removed the address");
        } else if (instant_before(now, a->kernel_lifetime_end)) {
                handle_external_removal(a, now);
        } else if (restore_address(a, now)) {
                address_emit_event(
                        a, ADDRESS_EV_REMOVED_AND_RESTORED,
                        "the kernel removed the address from %s because haven renewed its lifetime (valid_lft) too "
                        "late. haven restored the address; check whether this node is overloaded",
                        a->device);
        }
}

void vip_restore_if_missing(struct address *a, instant now)
{
        if (address_is_held(a) && !vip_is_lease_expired(a, now) &&
            !interfaces_has_address(&a->manager->interfaces, address_effective_ifindex(a), &a->ip))
                restore_address(a, now);
}

/* Returns true if the address may fall back to the interface of the default route when no interface is in its
 * subnet. This is allowed only for a /32 or /128 address, such as hosting providers assign. Any other address
 * must wait for an interface in its subnet, because that interface might just be starting late or have lost
 * its own address. */
static bool may_use_default_route_interface(const struct address *a)
{
        return !a->wanted_device[0] && !a->had_subnet && a->prefix == 8 * ip_size(&a->ip);
}

static unsigned get_default_route_ifindex(struct vip_manager *manager, sa_family_t family)
{
        struct default_route_cache *d = &manager->default_route[family == AF_INET6];
        instant now = instant_now();

        if (instant_reached(now, d->until))
                *d = (struct default_route_cache){
                        .ifindex = netlink_default_interface(&manager->requests, family),
                        .until = instant_add(now, DEFAULT_ROUTE_CACHE_MAX_AGE)};
        return d->ifindex;
}

static const struct net_interface *select_interface(struct address *a)
{
        const struct interfaces *all = &a->manager->interfaces;

        if (a->wanted_device[0])
                return interfaces_by_name(all, a->wanted_device);
        const struct net_interface *link = interfaces_by_subnet(all, &a->ip, vip_is_managed, a->manager);
        a->had_subnet |= link != nullptr;
        if (!may_use_default_route_interface(a))
                return link;
        /* The default route disappears while its interface is down. Keep using the previously selected
         * interface in that case. */
        unsigned ifindex = get_default_route_ifindex(a->manager, a->ip.family);
        link = interfaces_by_index(all, ifindex ? ifindex : a->ifindex);
        if (!link)
                address_schedule_task(a, VIP_TASK_SYNC_WITH_INTERFACE,
                                      instant_add(instant_now(), ROUTE_POLL_INTERVAL));
        return link;
}

/* How long the value of the promote_secondaries sysctl is cached. The cache avoids reading /proc for each of
 * a thousand addresses that are added to one interface at once. */
#define SYSCTL_CACHE_MAX_AGE span_ms(100)

static bool ensure_promote_secondaries(struct vip_manager *manager, const struct net_interface *link)
{
        struct promote_secondaries_cache *p = &manager->promotion;
        instant now = instant_now();

        if (p->ifindex != link->index || instant_reached(now, instant_add(p->read_at, SYSCTL_CACHE_MAX_AGE)))
                *p = (struct promote_secondaries_cache){
                        .ifindex = link->index,
                        .read_at = now,
                        .promotes = vip_enable_promote_secondaries(&manager->requests, link) == 0};
        return p->promotes;
}

static void unbind_interface(struct address *a)
{
        unsigned ifindex = a->ifindex;

        vmac_unbind_interface(a);
        neighbor_endpoint_free(a->endpoint);
        a->endpoint = nullptr;
        a->ifindex = 0;
        a->device[0] = '\0';
        vip_gate_recheck_interface(a->manager, ifindex);
}

static void update_interface_name_and_mac(struct address *a, const struct net_interface *link)
{
        bool moved = !mac_equal(a->mac, link->mac);

        text_copy(a->device, sizeof(a->device), link->name);
        a->mac = link->mac;
        if (a->endpoint && moved)
                neighbor_endpoint_set_mac(a->vmac.selected ? a->vmac.other_endpoint : a->endpoint, link->mac);
        if (moved && address_is_held(a))
                address_announce(a); /* The neighbors have cached the old MAC address. */
}

static void bind_interface(struct address *a, const struct net_interface *link)
{
        struct neighbor_interface place = {
                .ifindex = link->index, .device = link->name, .own_mac = link->mac};
        int r = 0;

        if (a->ip.family == AF_INET)
                a->promote_secondaries = ensure_promote_secondaries(a->manager, link);
        if (link->uses_arp && !a->without_arp)
                r = neighbor_endpoint_new(a->manager->loop, a->manager->sender, &a->manager->listeners,
                                          &place, &a->ip, address_on_neighbor_event, a, &a->endpoint);
        if (r < 0) {
                a->endpoint = nullptr;
                log_warning(
                        "%s: cannot listen for ARP or neighbor discovery: %s; haven tries again at the next "
                        "change of a network interface",
                        link->name, strerror(-r));
                return;
        }
        a->ifindex = link->index;
        vip_gate_recheck_interface(a->manager, a->ifindex);
        update_interface_name_and_mac(a, link);
}

static void update_carrier_state(struct address *a, const struct net_interface *link)
{
        bool carrier = link && link->carrier;
        char ip[IP_TEXT_SIZE];

        if (link && a->ifindex)
                snprintf(a->carrier_text, sizeof(a->carrier_text), "%s has no carrier", a->device);
        else if (a->wanted_device[0])
                snprintf(a->carrier_text, sizeof(a->carrier_text), "waiting for interface %s",
                         a->wanted_device);
        else
                snprintf(a->carrier_text, sizeof(a->carrier_text),
                         "waiting for an interface in the subnet of %s/%u%s", ip_format(&a->ip, ip),
                         a->prefix, may_use_default_route_interface(a) ? ", or for a default route" : "");
        if (carrier && vmac_has_fault(a, a->carrier_text))
                carrier = false;
        if (carrier == a->carrier)
                return;
        a->carrier = carrier;
        a->verify_reported = false;
        if (address_is_held(a)) {
                address_set_state(a, ADDRESS_HELD, "assigned to %s, not yet verified", a->device);
                if (carrier)
                        vip_announce_start(a, instant_now(), false);
                else
                        vip_announce_stop(a);
        }
        /* Cancel the duplicate address probe, because no reply can arrive without a carrier. */
        if (a->state == ADDRESS_PROBING && !carrier) {
                a->probe_early = false;
                address_reset(a, a->acquiring ? ADDRESS_WAITING : ADDRESS_ABSENT, "not assigned");
        }
        if (carrier)
                address_emit_event(a, ADDRESS_EV_CARRIER_RESTORED, "%s has a carrier", a->device);
        else
                address_emit_event(a, ADDRESS_EV_CARRIER_LOST, "%s", a->carrier_text);
}

/* Selects the interface again for an address that is not in use, so that it follows the configured name or
 * network. Then continues a pending address_acquire(). */
static void reselect_interface(struct address *a)
{
        const struct net_interface *link = select_interface(a);

        if (!link || link->index != a->ifindex) {
                unbind_interface(a);
                if (link)
                        bind_interface(a, link);
        } else {
                update_interface_name_and_mac(a, link);
        }
        vmac_bind_interface(a);
        if (!a->ifindex)
                link = nullptr;
        if (!link)
                a->state = ADDRESS_WAITING;
        else if (a->state == ADDRESS_WAITING && (link->carrier || !a->acquiring))
                address_set_state(a, ADDRESS_ABSENT, "not assigned");
        update_carrier_state(a, link);
        if (a->freed)
                return;
        if (a->acquiring && vip_should_yield(a->manager))
                address_schedule_task(a, VIP_TASK_ACQUIRE, instant_now());
        else
                vip_acquire_continue(a);
}

/* Handles the disappearance of the address's interface. A held address is added again when the interface
 * returns. No duplicate address probe is needed then, because the address is added only if this node's lease
 * has never expired, so no other node can have taken it. */
static void handle_interface_removed(struct address *a)
{
        if (address_is_held(a) && !a->lease_lapsed) {
                a->acquiring = true;
                a->needs_probe = false;
        }
        a->probe_early = false;
        unbind_interface(a);
        address_reset(a, ADDRESS_WAITING, "the interface has disappeared");
        reselect_interface(a);
}

void address_sync_with_interface(struct address *a)
{
        const struct interfaces *all = &a->manager->interfaces;
        const struct net_interface *link = interfaces_by_index(all, a->ifindex);

        if (!address_is_held(a) && a->state != ADDRESS_PROBING) {
                if (a->manager->gate && interfaces_has_noarp_address(all, &a->ip))
                        lease_gate_mark_real_server(a->manager->gate, &a->ip);
                reselect_interface(a);
                return;
        }
        if (!link || (address_is_held(a) && !interfaces_by_index(all, address_effective_ifindex(a)))) {
                handle_interface_removed(a);
                return;
        }
        update_interface_name_and_mac(a, link);
        if (!address_is_held(a))
                vmac_bind_interface(a);
        update_carrier_state(a, link);
        if (a->freed || !address_is_held(a))
                return;
        if (interfaces_has_address(all, address_effective_ifindex(a), &a->ip))
                vip_order_after_host_address(a);
        else if (vip_should_yield(a->manager))
                address_schedule_task(a, VIP_TASK_SYNC_WITH_INTERFACE, instant_now());
        else
                vip_handle_missing_address(a);
}
