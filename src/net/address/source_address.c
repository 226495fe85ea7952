/* Ensures that outgoing connections use the node's own address as their source, not a virtual IP.
 *
 * For IPv6, it is enough to mark the virtual IP as deprecated. IPv4 has no such flag. There, Linux takes the
 * source from the route to the network, which names the first address that was added in that network. haven
 * therefore keeps a virtual IP after the node's own address in the interface's list. If the node's own
 * address is added later, the virtual IP is removed and added again. If the node's own network has a shorter
 * prefix than the virtual IP, the virtual IP is added without a route, because that more specific route would
 * take precedence. */

#include "net/address/address.h"

#include "base/log.h"

#include <stdlib.h>
#include <string.h>

/* The minimum time between two attempts to move a virtual IP behind the node's own address in the interface's
 * address list. Without this limit, haven and another program that also wants its address last would keep
 * reordering in a tight loop. */
#define REORDER_INTERVAL_MIN span_s(2)

/* Returns the node's own addresses, that is, all except virtual IPs. They come from a cache, which is rebuilt
 * when the host's addresses change. There are usually only a few of them, among possibly thousands of virtual
 * IPs. */
static const struct local_address *get_host_addresses(struct vip_manager *manager, size_t *ret_count)
{
        struct interfaces *all = &manager->interfaces;

        if (manager->own_cache_version != all->own_changes + 1) {
                struct local_address *own = calloc(all->addresses.count + 1, sizeof(*own));
                size_t count = 0;
                for (size_t i = 0; own && i < all->addresses.count; i++) {
                        struct local_address *a = &all->addresses.list[i];
                        a->is_vip = a->is_vip || vip_is_managed(manager, &a->ip);
                        if (!a->is_vip)
                                own[count++] = *a;
                }
                free(manager->own);
                manager->own = own;
                manager->own_count = count;
                manager->own_cache_version = all->own_changes + 1;
        }
        *ret_count = manager->own_count;
        return manager->own;
}

void vip_invalidate_host_addresses(struct vip_manager *manager)
{
        for (size_t i = 0; i < manager->interfaces.addresses.count; i++)
                manager->interfaces.addresses.list[i].is_vip = false;
        manager->own_cache_version = 0;
}

static bool is_in_same_subnet(const struct address *a, const struct local_address *own)
{
        uint8_t shorter = own->prefix < a->prefix ? own->prefix : a->prefix;

        return own->ifindex == a->ifindex && ip_same_network(&own->ip, &a->ip, shorter);
}

bool vip_is_in_host_subnet(const struct address *a)
{
        size_t count;
        const struct local_address *own = get_host_addresses(a->manager, &count);

        for (size_t i = 0; i < count; i++)
                if (is_in_same_subnet(a, &own[i]))
                        return true;
        return false;
}

struct ip vip_host_address_on_interface(const struct address *a)
{
        size_t count;
        const struct local_address *own = get_host_addresses(a->manager, &count);
        struct ip found = {.family = a->ip.family};

        for (size_t i = 0; i < count; i++) {
                if (is_in_same_subnet(a, &own[i]))
                        return own[i].ip;
                if (own[i].ifindex == a->ifindex && own[i].ip.family == a->ip.family)
                        found = own[i].ip;
        }
        return found;
}

bool vip_subnet_route_exists(const struct address *a)
{
        size_t count;

        /* An address on a macvlan interface must not add a route to the node's own subnet, because the node's
         * own traffic must keep using the parent interface. Link-local addresses are exempt, because each
         * interface has its own link-local route. */
        if (a->vmac.wanted && !ip_is_link_local(&a->ip) && vip_is_in_host_subnet(a))
                return true;
        if (a->ip.family == AF_INET6)
                return interfaces_has_other_ip_in_subnet(&a->manager->interfaces,
                                                         address_effective_ifindex(a), &a->ip, a->prefix);
        const struct local_address *own = get_host_addresses(a->manager, &count);
        for (size_t i = 0; i < count; i++)
                if (own[i].prefix < a->prefix && is_in_same_subnet(a, &own[i]))
                        return true;
        return false;
}

/* Returns true if one of the node's own addresses in the network was added after the virtual IP, and none
 * before it. */
static bool precedes_host_address(const struct address *a, const struct local_address *here)
{
        size_t count;
        const struct local_address *own = get_host_addresses(a->manager, &count);
        bool after = false;

        for (size_t i = 0; i < count; i++) {
                if (!is_in_same_subnet(a, &own[i]))
                        continue;
                if (own[i].sequence < here->sequence)
                        return false;
                after = true;
        }
        return after;
}

void vip_order_after_host_address(struct address *a)
{
        const struct local_address *here =
                interfaces_find_address(&a->manager->interfaces, a->ifindex, &a->ip, a->prefix);
        instant now = instant_now(), next = instant_add(a->reordered_at, REORDER_INTERVAL_MIN);

        /* Reordering removes the virtual IP and adds it again. This requires the promote_secondaries sysctl;
         * without it, the kernel would remove the node's own address together with the virtual IP. */
        if (!here || a->ip.family != AF_INET || !a->promote_secondaries || vip_is_lease_expired(a, now) ||
            (!precedes_host_address(a, here) && here->no_route == vip_subnet_route_exists(a)))
                return;
        if (!instant_reached(now, next)) {
                address_schedule_task(a, VIP_TASK_ORDER_AFTER_HOST_IP, next);
                return;
        }
        a->reordered_at = now;
        const struct local_address gone = *here;
        int r = netlink_address_remove(&a->manager->requests, &a->ip, a->prefix, a->ifindex);
        if (r == 0)
                interfaces_record_address(&a->manager->interfaces, &gone, false);
        if (r == 0)
                r = vip_write_to_kernel(a, now);
        if (r < 0) /* If the address is now missing, netlink/monitor.c notices and it is restored. */
                log_warning(
                        "%s: cannot reorder the addresses of this interface so that the node's own address comes before the virtual IP: %s; outgoing connections might use the virtual IP as their source address",
                        a->device, strerror(-r));
}
