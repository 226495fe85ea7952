/* Selects the interface of a virtual IP, and reacts to changes of that interface, its carrier and its
 * addresses. */

#include "net/address/address.h"

#include "base/log.h"
#include "base/text.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* haven receives no notifications of routes, because a router can have a million of them. An address that
 * waits for a default route therefore polls. */
#define ROUTE_POLL    span_s(1)
#define ROUTE_MAX_AGE span_ms(100)

/* Returns true if the address is placed on the interface of the default route while no interface is in its
 * network. That applies only to a single host address, as providers assign them. An address with a subnet
 * must wait for that subnet, whose interface might merely be late or have lost its own address. */
static bool follows_default_route(const struct address *a)
{
        return !a->wanted_device[0] && !a->had_subnet && a->prefix == 8 * ip_size(&a->ip);
}

static unsigned default_interface(struct takeover *t, sa_family_t family)
{
        struct default_route *d = &t->default_route[family == AF_INET6];
        instant now = instant_now();

        if (instant_reached(now, d->until))
                *d = (struct default_route){.ifindex = netlink_default_interface(&t->requests, family),
                                            .until = instant_add(now, ROUTE_MAX_AGE)};
        return d->ifindex;
}

static const struct link *choose(struct address *a)
{
        const struct interfaces *all = &a->takeover->interfaces;

        if (a->wanted_device[0])
                return interfaces_by_name(all, a->wanted_device);
        const struct link *link = interfaces_covering(all, &a->ip, takeover_floats, a->takeover);
        a->had_subnet |= link != NULL;
        if (!follows_default_route(a))
                return link;
        /* The default route disappears while its interface is down. Keep the interface in that case. */
        unsigned ifindex = default_interface(a->takeover, a->ip.family);
        link = interfaces_by_index(all, ifindex ? ifindex : a->ifindex);
        if (!link)
                address_due(a, DUE_SYNC, instant_add(instant_now(), ROUTE_POLL));
        return link;
}

/* Enables promote_secondaries on the interface, and returns true if it is in effect. Without it, Linux
 * removes all IPv4 addresses of a network together with the first one. Removing a virtual IP that was added
 * before the node's own address would then remove that address too. */
static bool promote_secondaries(const struct link *link)
{
        char path[64 + IFNAMSIZ], value = '0';

        snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/promote_secondaries", link->name);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        /* /proc can be read-only, as in a container. The setting might be enabled already, because systemd
         * enables it for all interfaces, so at least read it. */
        if (fd == -1)
                fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return false;
        if (read(fd, &value, 1) == 1 && value == '0' && pwrite(fd, "1", 1, 0) == 1) {
                value = '1';
                log_info("%s: enabled promote_secondaries (a sysctl), so that removing a virtual IP does not "
                         "remove other addresses",
                         link->name);
        }
        close(fd);
        return value != '0';
}

/* How long the value of promote_secondaries is cached. The cache avoids reading /proc for each of a thousand
 * addresses that are added to one interface at once. */
#define PROMOTION_FRESH span_ms(100)

static bool promotes(struct takeover *t, const struct link *link)
{
        struct promotion *p = &t->promotion;
        instant now = instant_now();

        if (p->ifindex != link->index || instant_reached(now, instant_add(p->read_at, PROMOTION_FRESH)))
                *p = (struct promotion){
                        .ifindex = link->index, .read_at = now, .promotes = promote_secondaries(link)};
        return p->promotes;
}

static void leave(struct address *a)
{
        unsigned ifindex = a->ifindex;

        vmac_leave(a);
        wire_free(a->wire);
        a->wire = NULL;
        a->ifindex = 0;
        a->device[0] = '\0';
        gate_review(a->takeover, ifindex);
}

static void note_link(struct address *a, const struct link *link)
{
        bool moved = !mac_equal(a->mac, link->mac);

        text_copy(a->device, sizeof(a->device), link->name);
        a->mac = link->mac;
        if (a->wire && moved)
                wire_set_own_mac(a->vmac.selected ? a->vmac.other_wire : a->wire, link->mac);
        if (moved && address_is_held(a))
                address_announce(a); /* The neighbors have cached the old MAC address. */
}

static void enter(struct address *a, const struct link *link)
{
        struct wire_place place = {.ifindex = link->index, .device = link->name, .own = link->mac};
        int r = 0;

        if (a->ip.family == AF_INET)
                a->promotes = promotes(a->takeover, link);
        if (link->speaks_arp && !a->without_arp)
                r = wire_new(a->takeover->loop, a->takeover->sender, &a->takeover->ears, &place, &a->ip,
                             address_on_heard, a, &a->wire);
        if (r < 0) {
                a->wire = NULL;
                log_warning(
                        "%s: cannot listen for ARP or neighbor discovery: %s; haven tries again at the next "
                        "change of a network interface",
                        link->name, strerror(-r));
                return;
        }
        a->ifindex = link->index;
        gate_review(a->takeover, a->ifindex);
        note_link(a, link);
}

static void set_carrier(struct address *a, const struct link *link)
{
        bool carrier = link && link->carrier;
        char ip[IP_TEXT];

        if (link && a->ifindex)
                snprintf(a->carrier_text, sizeof(a->carrier_text), "%s has no carrier", a->device);
        else if (a->wanted_device[0])
                snprintf(a->carrier_text, sizeof(a->carrier_text), "waiting for interface %s",
                         a->wanted_device);
        else
                snprintf(a->carrier_text, sizeof(a->carrier_text),
                         "waiting for an interface in the subnet of %s/%u%s", ip_format(&a->ip, ip),
                         a->prefix, follows_default_route(a) ? ", or for a default route" : "");
        if (carrier && vmac_fault(a, a->carrier_text))
                carrier = false;
        if (carrier == a->carrier)
                return;
        a->carrier = carrier;
        a->told = false;
        if (address_is_held(a)) {
                address_set_state(a, ADDRESS_HELD, "assigned to %s, not yet verified", a->device);
                if (carrier)
                        announce_begin(a, instant_now(), false);
                else
                        announce_stop(a);
        }
        if (a->state == ADDRESS_PROBING && !carrier) { /* A probe is meaningless without a carrier. */
                a->probe_early = false;
                address_gone(a, a->taking ? ADDRESS_WAITING : ADDRESS_ABSENT, "not assigned");
        }
        if (carrier)
                address_emit(a, ADDRESS_EV_CARRIER_BACK, "%s has a carrier", a->device);
        else
                address_emit(a, ADDRESS_EV_CARRIER_LOST, "%s", a->carrier_text);
}

/* Selects the interface again for an address that is not in use, so that it follows the configured name or
 * network. Then continues a pending address_take(). */
static void settle(struct address *a)
{
        const struct link *link = choose(a);

        if (!link || link->index != a->ifindex) {
                leave(a);
                if (link)
                        enter(a, link);
        } else {
                note_link(a, link);
        }
        vmac_enter(a);
        if (!a->ifindex)
                link = NULL;
        if (!link)
                a->state = ADDRESS_WAITING;
        else if (a->state == ADDRESS_WAITING && (link->carrier || !a->taking))
                address_set_state(a, ADDRESS_ABSENT, "not assigned");
        set_carrier(a, link);
        if (a->freed)
                return;
        if (a->taking && takeover_rests(a->takeover))
                address_due(a, DUE_TAKE, instant_now());
        else
                take_go_on(a);
}

/* Handles the disappearance of the address's interface. A held address is added again when the interface
 * returns. No duplicate address probe is needed then, because the address is added only if this node's lease
 * has never expired, so no other node can have taken it. */
static void vanished(struct address *a)
{
        if (address_is_held(a) && !a->lapsed) {
                a->taking = true;
                a->take_asks = false;
        }
        a->probe_early = false;
        leave(a);
        address_gone(a, ADDRESS_WAITING, "the interface has disappeared");
        settle(a);
}

void address_sync(struct address *a)
{
        const struct interfaces *all = &a->takeover->interfaces;
        const struct link *link = interfaces_by_index(all, a->ifindex);

        if (!address_is_held(a) && a->state != ADDRESS_PROBING) {
                if (a->takeover->gate && interfaces_serve(all, &a->ip))
                        gate_serve(a->takeover->gate, &a->ip);
                settle(a);
                return;
        }
        if (!link || (address_is_held(a) && !interfaces_by_index(all, address_home(a)))) {
                vanished(a);
                return;
        }
        note_link(a, link);
        if (!address_is_held(a))
                vmac_enter(a);
        set_carrier(a, link);
        if (a->freed || !address_is_held(a))
                return;
        if (interfaces_has(all, address_home(a), &a->ip))
                own_first(a);
        else if (takeover_rests(a->takeover))
                address_due(a, DUE_SYNC, instant_now());
        else
                restore_removed(a);
}
