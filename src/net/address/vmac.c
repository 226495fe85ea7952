/* The part of a virtual IP that concerns its virtual MAC address, and the lease filter's entries for such MAC
 * addresses.
 *
 * Such a virtual IP is configured on a macvlan interface (vmac_worker.c). Its `ifindex` and `device` still name
 * the parent interface, which determines the carrier and the neighbors. Duplicate address probes are sent
 * from the parent, because a frame from the virtual MAC address would draw the traffic to this node. */
#include "net/address/address.h"
#include "net/address/vmac_link.h"

#include "base/text.h"

#include <errno.h>

unsigned address_home(const struct address *a)
{
        return a->vmac.wanted ? a->vmac.ifindex : a->ifindex;
}

void vmac_select_wire(struct address *a, bool macvlan)
{
        struct wire *other = a->vmac.other_wire;

        if (!other || a->vmac.selected == macvlan)
                return;
        if (a->wire)
                wire_listen(a->wire, WIRE_DEAF);
        a->vmac.other_wire = a->wire;
        a->wire = other;
        a->vmac.selected = macvlan;
}

void vmac_leave(struct address *a)
{
        vmac_select_wire(a, false);
        wire_free(a->vmac.other_wire);
        a->vmac.other_wire = NULL;
        a->vmac.ifindex = 0;
        a->vmac.configured = false;
}

void vmac_enter(struct address *a)
{
        struct takeover *t = a->takeover;

        if (!a->vmac.wanted)
                return;
        a->vmac.name[0] = '\0';
        if (a->ifindex)
                vmac_link_name(t->instance, a->ifindex, a->vmac.mac, a->vmac.name);
        const struct link *link = a->wire ? interfaces_by_name(&t->interfaces, a->vmac.name) : NULL;
        vmac_keep(t);
        if ((link ? link->index : 0) == a->vmac.ifindex)
                return;
        vmac_leave(a);
        if (!link)
                return;
        const struct wire_place place = {.ifindex = link->index, .device = link->name, .own = a->vmac.mac};
        int r = wire_new(t->loop, t->sender, &t->ears, &place, &a->ip, address_on_heard, a,
                         &a->vmac.other_wire);
        if (r == 0) {
                a->vmac.ifindex = link->index;
                return;
        }
        a->vmac.error = r;
        a->vmac.retry_at = instant_add(instant_now(), VMAC_RETRY);
}

/* Returns true if the kernel would refuse to bring the macvlan up, because its parent or another macvlan on
 * that parent uses the MAC address. */
static bool is_taken(const struct address *a)
{
        const struct interfaces *all = &a->takeover->interfaces;

        for (const struct link *l = all->links; l < all->links + all->link_count; l++)
                if (mac_equal(l->mac, a->vmac.mac) && strcmp(l->name, a->vmac.name) != 0 &&
                    (l->index == a->ifindex || (l->macvlan && l->up && l->parent == a->ifindex)))
                        return true;
        return false;
}

static const char *fault_of(const struct address *a)
{
        const struct link *parent = interfaces_by_index(&a->takeover->interfaces, a->ifindex);

        if (!a->takeover->gate)
                return "it requires the eBPF packet filter, which is unavailable (see 'gate')";
        if (!a->wire)
                return "the interface is not an Ethernet interface";
        if (parent && parent->in_vrf)
                return "the interface is in a VRF";
        if (is_taken(a))
                return "another interface of this node has that MAC address";
        if (a->vmac.error == -EOPNOTSUPP)
                return "the kernel has no macvlan driver";
        return a->vmac.error ? strerror(-a->vmac.error) : NULL;
}

bool vmac_fault(const struct address *a, char text[static ADDRESS_TEXT])
{
        char mac[MAC_TEXT];
        /* An address that is already in use stays in use. */
        const char *why = a->vmac.wanted && !address_is_held(a) ? fault_of(a) : NULL;

        if (!why)
                return false;
        text_format(text, ADDRESS_TEXT, "cannot set up the virtual MAC address %s on %s: %s",
                    mac_format(a->vmac.mac, mac), a->device, why);
        return true;
}

bool vmac_is_ready(struct address *a)
{
        const struct link *link = interfaces_by_index(&a->takeover->interfaces, a->vmac.ifindex);

        vmac_keep(a->takeover);
        return a->takeover->gate && link && link->up && !gate_is_pending(a->takeover, link->index);
}

int vmac_permit(struct address *a)
{
        const struct link *link = interfaces_by_index(&a->takeover->interfaces, a->vmac.ifindex);

        if (!a->vmac.wanted)
                return 0;
        if (!link || !a->takeover->gate)
                return -ENODEV;
        return link->hook_error ? link->hook_error
                                : gate_guard_mac(a->takeover->gate, link->index, link->mac, true);
}

int vmac_guard(struct takeover *t, const struct ip *ip, bool leased)
{
        const struct local_address *here = NULL;
        int r = 0;

        while (r == 0 && (here = locals_find(&t->interfaces.addresses, ip, here)) != NULL) {
                const struct link *link = interfaces_by_index(&t->interfaces, here->ifindex);
                if (link && vmac_link_is_ours(t->instance, link))
                        r = gate_guard_mac(t->gate, link->index, link->mac, leased);
        }
        return r;
}

int vmac_block_if_idle(struct takeover *t, unsigned ifindex)
{
        const struct link *link = interfaces_by_index(&t->interfaces, ifindex);

        if (!t->gate || !link)
                return 0;
        for (const struct address *a = t->first; a; a = a->next)
                if (a->vmac.ifindex == ifindex && address_is_held(a) && !a->lapsed)
                        return 0;
        return gate_guard_mac(t->gate, ifindex, link->mac, false);
}

void vmac_block_all(struct takeover *t)
{
        for (size_t i = 0; i < t->interfaces.link_count; i++) {
                const struct link *link = &t->interfaces.links[i];
                if (vmac_link_is_ours(t->instance, link))
                        gate_guard_mac(t->gate, link->index, link->mac, false);
        }
}
