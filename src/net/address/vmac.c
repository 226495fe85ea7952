/* Supports virtual IPs that have a virtual MAC address, and registers those MAC addresses in the eBPF lease
 * filter.
 *
 * Such a virtual IP is configured on a macvlan interface (vmac_worker.c). Its `ifindex` and `device` still
 * name the parent interface, which determines the carrier and the neighbors. Duplicate address probes are
 * sent from the parent, because a frame from the virtual MAC address would draw the traffic to this node. */
#include "net/address/address.h"
#include "net/address/vmac_link.h"

#include "base/text.h"

#include <errno.h>

unsigned address_effective_ifindex(const struct address *a)
{
        return a->vmac.wanted ? a->vmac.ifindex : a->ifindex;
}

void vmac_select_endpoint(struct address *a, bool macvlan)
{
        struct neighbor_endpoint *other = a->vmac.other_endpoint;

        if (!other || a->vmac.selected == macvlan)
                return;
        if (a->endpoint)
                neighbor_set_listen_mode(a->endpoint, NEIGHBOR_LISTEN_NONE);
        a->vmac.other_endpoint = a->endpoint;
        a->endpoint = other;
        a->vmac.selected = macvlan;
}

void vmac_unbind_interface(struct address *a)
{
        vmac_select_endpoint(a, false);
        neighbor_endpoint_free(a->vmac.other_endpoint);
        a->vmac.other_endpoint = NULL;
        a->vmac.ifindex = 0;
        a->vmac.configured = false;
}

void vmac_bind_interface(struct address *a)
{
        struct vip_manager *manager = a->manager;

        if (!a->vmac.wanted)
                return;
        a->vmac.name[0] = '\0';
        if (a->ifindex)
                vmac_link_name(manager->instance, a->ifindex, a->vmac.mac, a->vmac.name);
        const struct net_interface *link =
                a->endpoint ? interfaces_by_name(&manager->interfaces, a->vmac.name) : NULL;
        vmac_schedule_update(manager);
        if ((link ? link->index : 0) == a->vmac.ifindex)
                return;
        vmac_unbind_interface(a);
        if (!link)
                return;
        const struct neighbor_interface place = {
                .ifindex = link->index, .device = link->name, .own_mac = a->vmac.mac};
        int r = neighbor_endpoint_new(manager->loop, manager->sender, &manager->listeners, &place, &a->ip,
                                      address_on_neighbor_event, a, &a->vmac.other_endpoint);
        if (r == 0) {
                a->vmac.ifindex = link->index;
                return;
        }
        a->vmac.error = r;
        a->vmac.retry_at = instant_add(instant_now(), VMAC_RETRY_DELAY);
}

/* Returns true if the kernel would refuse to bring the macvlan up, because its parent or another macvlan on
 * that parent uses the MAC address. */
static bool is_mac_in_use(const struct address *a)
{
        const struct interfaces *all = &a->manager->interfaces;

        for (const struct net_interface *l = all->links; l < all->links + all->link_count; l++)
                if (mac_equal(l->mac, a->vmac.mac) && strcmp(l->name, a->vmac.name) != 0 &&
                    (l->index == a->ifindex || (l->macvlan && l->up && l->parent == a->ifindex)))
                        return true;
        return false;
}

static const char *explain_unusable_vmac(const struct address *a)
{
        const struct net_interface *parent = interfaces_by_index(&a->manager->interfaces, a->ifindex);

        if (!a->manager->gate)
                return "it requires the eBPF packet filter, which is unavailable (see 'gate')";
        if (!a->endpoint)
                return "the interface is not an Ethernet interface";
        if (parent && parent->in_vrf)
                return "the interface is in a VRF";
        if (is_mac_in_use(a))
                return "another interface of this node has that MAC address";
        if (a->vmac.error == -EOPNOTSUPP)
                return "the kernel has no macvlan driver";
        return a->vmac.error ? strerror(-a->vmac.error) : NULL;
}

bool vmac_has_fault(const struct address *a, char text[static VIP_STATUS_TEXT_SIZE])
{
        char mac[MAC_TEXT_SIZE];
        /* Report no fault for an address that this node already holds, so that it stays in service. */
        const char *why = a->vmac.wanted && !address_is_held(a) ? explain_unusable_vmac(a) : NULL;

        if (!why)
                return false;
        text_format(text, VIP_STATUS_TEXT_SIZE, "cannot set up the virtual MAC address %s on %s: %s",
                    mac_format(a->vmac.mac, mac), a->device, why);
        return true;
}

bool vmac_is_ready(struct address *a)
{
        const struct net_interface *link = interfaces_by_index(&a->manager->interfaces, a->vmac.ifindex);

        vmac_schedule_update(a->manager);
        return a->manager->gate && link && link->up && !vip_gate_is_attach_pending(a->manager, link->index);
}

int vmac_allow_traffic(struct address *a)
{
        const struct net_interface *link = interfaces_by_index(&a->manager->interfaces, a->vmac.ifindex);

        if (!a->vmac.wanted)
                return 0;
        if (!link || !a->manager->gate)
                return -ENODEV;
        return link->hook_error ? link->hook_error
                                : lease_gate_add_mac(a->manager->gate, link->index, link->mac, true);
}

int vmac_register_in_gate(struct vip_manager *manager, const struct ip *ip, bool leased)
{
        const struct local_address *here = NULL;
        int r = 0;

        while (r == 0 && (here = address_table_find(&manager->interfaces.addresses, ip, here)) != NULL) {
                const struct net_interface *link = interfaces_by_index(&manager->interfaces, here->ifindex);
                if (link && vmac_link_is_ours(manager->instance, link))
                        r = lease_gate_add_mac(manager->gate, link->index, link->mac, leased);
        }
        return r;
}

int vmac_block_if_unused(struct vip_manager *manager, unsigned ifindex)
{
        const struct net_interface *link = interfaces_by_index(&manager->interfaces, ifindex);

        if (!manager->gate || !link)
                return 0;
        for (const struct address *a = manager->first; a; a = a->next)
                if (a->vmac.ifindex == ifindex && address_is_held(a) && !a->lease_lapsed)
                        return 0;
        return lease_gate_add_mac(manager->gate, ifindex, link->mac, false);
}

void vmac_block_all(struct vip_manager *manager)
{
        for (size_t i = 0; i < manager->interfaces.link_count; i++) {
                const struct net_interface *link = &manager->interfaces.links[i];
                if (vmac_link_is_ours(manager->instance, link))
                        lease_gate_add_mac(manager->gate, link->index, link->mac, false);
        }
}
