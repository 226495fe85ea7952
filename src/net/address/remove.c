/* Removes addresses from the kernel. This is a separate file so that the supervisor can link it from the
 * static library without pulling in the event loop. */
#include "net/address/remove.h"

#include <errno.h>
#include <linux/rtnetlink.h>

static bool is_not_found_error(int error)
{
        return error == -EADDRNOTAVAIL || error == -ENODEV;
}

static int remove_from_all_interfaces(struct vip_remover *r, const struct ip *ip, uint8_t prefix)
{
        const struct local_address *a = NULL;

        if (!r->addresses_loaded)
                r->read_error = netlink_dump(&r->requests, RTM_GETADDR, interfaces_on_message, &r->all);
        r->addresses_loaded = true;
        int error = r->read_error;
        while ((a = address_table_find(&r->all.addresses, ip, a)) != NULL) {
                int failed = a->prefix == prefix
                                     ? netlink_address_remove(&r->requests, ip, prefix, a->ifindex)
                                     : 0;
                if (failed < 0 && !is_not_found_error(failed))
                        error = failed; /* Continue with the other interfaces. */
        }
        return error;
}

int vip_remover_remove(struct vip_remover *r, const struct ip *ip, uint8_t prefix, unsigned ifindex)
{
        int error = r->requests.socket ? 0 : netlink_open(&r->requests);

        if (error < 0)
                return error;
        error = ifindex ? netlink_address_remove(&r->requests, ip, prefix, ifindex) : -ENODEV;
        /* If the address was not found, search all interfaces. The interface index may have changed, for
         * example because a bridge was recreated or a driver was reloaded. */
        return is_not_found_error(error) ? remove_from_all_interfaces(r, ip, prefix) : error;
}

void vip_remover_close(struct vip_remover *r)
{
        netlink_close(&r->requests);
        interfaces_free(&r->all);
        *r = (struct vip_remover){0};
}
