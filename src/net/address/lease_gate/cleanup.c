/* Detaches the lease filter from all interfaces. This is a separate file so that the supervisor can link it
 * from the static library without pulling in libbpf or the event loop. */
#include "net/address/lease_gate/gate.h"
#include "net/address/lease_gate/hook.h"
#include "net/address/lease_gate/tcx.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/vmac_link.h"

#include <errno.h>
#include <linux/rtnetlink.h>

/* Deletes this instance's unused macvlan interfaces. This must be done before the eBPF lease filter is
 * detached, because only the filter keeps them from sending with the virtual MAC address. */
static int delete_macvlans(struct netlink *n, struct interfaces *all, uint32_t instance)
{
        bool have_addresses = false;
        int r = 0;

        for (size_t i = 0; i < all->link_count && r == 0; i++) {
                if (!vmac_link_is_ours(instance, &all->links[i]))
                        continue;
                if (!have_addresses)
                        r = netlink_dump(n, RTM_GETADDR, interfaces_on_message, all);
                have_addresses = true;
                if (r == 0 && !vmac_link_has_ip_address(all, &all->links[i]))
                        r = vmac_link_delete(n, all->links[i].index);
        }
        return r;
}

int lease_gate_detach_all(uint32_t instance)
{
        struct interfaces all = {0};
        struct netlink n;
        uint32_t id;
        int r = netlink_open(&n);

        if (r < 0)
                return r;
        r = netlink_dump(&n, RTM_GETLINK, interfaces_on_message, &all);
        if (r == 0)
                r = delete_macvlans(&n, &all, instance);
        /* Empty the filter's maps, so that it passes all packets wherever it stays attached. An interface
         * that has moved to another network namespace keeps its TCX programs, and they cannot be detached
         * from here. */
        if (gate_hook_find_program(&n, LOOPBACK_IFINDEX, instance, true, &id) == 0)
                tcx_clear_gate_maps(id);
        for (size_t i = 0; i < all.link_count; i++) {
                int failed = gate_hook_detach(&n, all.links[i].index, instance);
                if (failed < 0 && failed != -ENODEV)
                        r = failed; /* Continue with the other interfaces. */
        }
        interfaces_free(&all);
        netlink_close(&n);
        return r;
}
