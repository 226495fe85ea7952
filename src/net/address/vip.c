/* Creates and frees the per-process state for virtual IPs, and passes changes of interfaces on to the
 * addresses. */
#include "net/address/address.h"

#include "base/cleanup.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "net/address/neighbor/unresolved.h"
#include "net/address/tcp_reset.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool vip_is_managed(void *takeover, const struct ip *ip)
{
        const struct vip_manager *manager = takeover;

        return address_table_find(&manager->vips, ip, nullptr) != nullptr;
}

/* Updates all addresses after a change of the interface tables. An event callback can free any address. The
 * loop is still safe, because a freed address keeps its memory and its `next` pointer until the next
 * iteration of the event loop. */
static void on_interfaces_changed(void *user)
{
        struct vip_manager *manager = user;

        /* Attach the eBPF lease filter to new interfaces first, because the loop below might add an address
         * to one of them. */
        vip_gate_attach_missing(manager);
        for (struct address *a = manager->first; a; a = a->next)
                if (!a->freed)
                        address_sync_with_interface(a);
        neighbor_retry_unresolved(&manager->requests, &manager->interfaces);
        vmac_schedule_update(manager);
}

int vip_manager_new(uv_loop_t *loop, struct vip_manager **ret_manager)
{
        struct vip_manager *manager = calloc(1, sizeof(*manager));
        char cause[PRIVILEGE_TEXT_SIZE];
        int r;

        if (!manager)
                return -ENOMEM;
        manager->loop = loop;
        manager->created_at = instant_now();
        manager->lease_end = manager->resets_started = manager->reachability.round_started = INSTANT_LONG_AGO;
        manager->sender = neighbor_open_send_socket();
        if (manager->sender < 0)
                log_error("cannot open the packet socket for ARP and IPv6 neighbor discovery: %s",
                          privilege_explain_error(CAP_NET_RAW, manager->sender, cause));
        r = manager->sender < 0 ? manager->sender : netlink_open(&manager->requests);
        if (r == 0)
                r = netlink_monitor_new(loop, &manager->requests, &manager->interfaces, on_interfaces_changed,
                                        manager, &manager->monitor);
        if (r == 0)
                r = vip_scheduler_new(loop, &manager->scheduler);
        if (r < 0) {
                vip_manager_free(manager);
                return r;
        }
        r = tcp_reset_check_support();
        /* The supervisor has already reported a missing CAP_NET_ADMIN, so do not blame the kernel for it. */
        if (r < 0 && (r != -EPERM || privilege_has_capability(CAP_NET_ADMIN)))
                log_info(
                        "the kernel cannot reset TCP connections (%s); when a group moves, clients that are waiting for a response will have to time out before they reconnect",
                        strerror(-r));
        *ret_manager = manager;
        return 0;
}

void vip_manager_free(struct vip_manager *manager)
{
        if (!manager)
                return;
        assert(!manager->first);
        vmac_worker_free(manager->vmac_worker);
        reachability_free(&manager->reachability);
        vip_scheduler_free(manager->scheduler);
        netlink_monitor_free(manager->monitor);
        gate_worker_free(manager->gate_worker);
        lease_gate_free(manager->gate);
        netlink_close(&manager->requests);
        cleanup_close(&manager->sender);
        interfaces_free(&manager->interfaces);
        address_table_free(&manager->vips);
        free(manager->gate_exclude);
        free(manager->own);
        free(manager);
}

bool vip_find_interface(struct vip_manager *manager, const struct ip *local,
                        char name[static VIP_IFNAME_SIZE], bool *ret_carrier)
{
        const struct net_interface *link = interfaces_by_address(&manager->interfaces, local);

        if (!link)
                return false;
        text_copy(name, VIP_IFNAME_SIZE, link->name);
        *ret_carrier = link->carrier;
        return true;
}
