/* Creates and frees the per-process state for virtual IPs, and passes changes of interfaces on to the
 * addresses. */
#include "net/address/address.h"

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
        const struct vip_manager *t = takeover;

        return address_table_find(&t->vips, ip, NULL) != NULL;
}

/* Updates all addresses after a change of the interface tables. An event callback can free any address. The
 * loop is still safe, because a freed address keeps its memory and its `next` pointer until the next
 * iteration of the event loop. */
static void on_interfaces_changed(void *user)
{
        struct vip_manager *t = user;

        /* Attach the eBPF lease filter to new interfaces first, because the loop below might add an address
         * to one of them. */
        vip_gate_attach_missing(t);
        for (struct address *a = t->first; a; a = a->next)
                if (!a->freed)
                        address_sync_with_interface(a);
        neighbor_retry_unresolved(&t->requests, &t->interfaces);
        vmac_schedule_update(t);
}

int vip_manager_new(uv_loop_t *loop, struct vip_manager **ret_takeover)
{
        struct vip_manager *t = calloc(1, sizeof(*t));
        char cause[PRIVILEGE_TEXT_SIZE];
        int r;

        if (!t)
                return -ENOMEM;
        t->loop = loop;
        t->created_at = instant_now();
        t->lease_end = t->resets_started = t->reachability.round_started = INSTANT_LONG_AGO;
        t->sender = neighbor_open_send_socket();
        if (t->sender < 0)
                log_error("cannot open the packet socket for ARP and IPv6 neighbor discovery: %s",
                          privilege_explain_error(CAP_NET_RAW, t->sender, cause));
        r = t->sender < 0 ? t->sender : netlink_open(&t->requests);
        if (r == 0)
                r = netlink_monitor_new(loop, &t->requests, &t->interfaces, on_interfaces_changed, t,
                                        &t->monitor);
        if (r == 0)
                r = vip_scheduler_new(loop, &t->scheduler);
        if (r < 0) {
                vip_manager_free(t);
                return r;
        }
        r = tcp_reset_check_support();
        /* The supervisor has already reported a missing CAP_NET_ADMIN, so do not blame the kernel for it. */
        if (r < 0 && (r != -EPERM || privilege_has_capability(CAP_NET_ADMIN)))
                log_info(
                        "the kernel cannot reset TCP connections (%s); when a group moves, clients that are waiting for a response will have to time out before they reconnect",
                        strerror(-r));
        *ret_takeover = t;
        return 0;
}

void vip_manager_free(struct vip_manager *t)
{
        if (!t)
                return;
        assert(!t->first);
        vmac_worker_free(t->vmac_worker);
        reachability_free(&t->reachability);
        vip_scheduler_free(t->scheduler);
        netlink_monitor_free(t->monitor);
        gate_worker_free(t->gate_worker);
        lease_gate_free(t->gate);
        netlink_close(&t->requests);
        if (t->sender >= 0)
                close(t->sender);
        interfaces_free(&t->interfaces);
        address_table_free(&t->vips);
        free(t->gate_exclude);
        free(t->own);
        free(t);
}

bool vip_find_interface(struct vip_manager *t, const struct ip *local, char name[static VIP_IFNAME_SIZE],
                        bool *ret_carrier)
{
        const struct net_interface *link = interfaces_by_address(&t->interfaces, local);

        if (!link)
                return false;
        text_copy(name, VIP_IFNAME_SIZE, link->name);
        *ret_carrier = link->carrier;
        return true;
}
