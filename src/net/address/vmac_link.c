/* The rtnetlink requests and sysctls for macvlan interfaces. Both haven-core and the supervisor use this
 * file. */
#include "net/address/vmac_link.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <unistd.h>

/* The name of a macvlan interface is "hv", four hex digits of the havend instance ID, and eight hex digits of
 * a hash. This is the length of the part before the hash. */
#define NAME_PREFIX_LENGTH 6

void vmac_link_name(uint32_t instance, unsigned parent, struct mac mac, char name[static IFNAMSIZ])
{
        char key[MAC_TEXT_SIZE + 12], text[MAC_TEXT_SIZE];

        text_format(key, sizeof(key), "%u %s", parent, mac_format(mac, text));
        text_format(name, IFNAMSIZ, "hv%04x%08x", instance & 0xffff, text_hash(key));
}

bool vmac_link_is_ours(uint32_t instance, const struct net_interface *link)
{
        char sample[IFNAMSIZ];

        if (!link->macvlan)
                return false;
        vmac_link_name(instance, 0, link->mac, sample);
        return strncmp(link->name, sample, NAME_PREFIX_LENGTH) == 0 && strlen(link->name) == strlen(sample);
}

bool vmac_link_has_ip_address(const struct interfaces *all, const struct net_interface *link)
{
        for (size_t i = 0; i < all->addresses.count; i++)
                if (all->addresses.list[i].ifindex == link->index)
                        return true;
        return false;
}

/* Creates the macvlan in bridge mode. In private mode, the parent interface would not receive the broadcasts
 * that another node sends from the same MAC address. */
int vmac_link_create(struct netlink *n, const char *name, unsigned parent, struct mac mac)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request =
                netlink_begin_request(n, buffer, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL | NLM_F_ACK);

        mnl_nlmsg_put_extra_header(request, sizeof(struct ifinfomsg));
        mnl_attr_put_strz(request, IFLA_IFNAME, name);
        mnl_attr_put_u32(request, IFLA_LINK, parent);
        mnl_attr_put(request, IFLA_ADDRESS, sizeof(mac.bytes), mac.bytes);
        struct nlattr *info = mnl_attr_nest_start(request, IFLA_LINKINFO);
        mnl_attr_put_strz(request, IFLA_INFO_KIND, "macvlan");
        struct nlattr *data = mnl_attr_nest_start(request, IFLA_INFO_DATA);
        mnl_attr_put_u32(request, IFLA_MACVLAN_MODE, MACVLAN_MODE_BRIDGE);
        mnl_attr_nest_end(request, data);
        mnl_attr_nest_end(request, info);
        int r = netlink_transact(n, request, nullptr, nullptr);
        return r == -EEXIST ? 0 : r;
}

/* Sets a sysctl of an interface to `value`, unless its current value is already one of the acceptable digits
 * listed in `fine`. */
static int set_sysctl(const char *family, const char *device, const char *name, const char *value,
                      const char *fine)
{
        char now = '?';

        auto_close int fd =
                open(PATH_FORMAT("/proc/sys/net/%s/conf/%s/%s", family, device, name), O_RDWR | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        bool keep = read(fd, &now, 1) == 1 && strchr(fine, now);
        return keep || pwrite(fd, value, 1, 0) == 1 ? 0 : -errno;
}

int vmac_link_configure(const char *name, const char *parent, bool ipv4)
{
        const struct {
                const char *family, *device, *name, *value, *fine;
        } settings[] = {
                /* Answer ARP only for the addresses of this interface. */
                {"ipv4", name, "arp_ignore", "1", "1"},
                /* Replies leave through the parent, so a strict reverse path filter would drop the
                 * requests. */
                {"ipv4", name, "rp_filter", "2", "2"},
                /* Disable IPv6 link-local and autoconfigured addresses. They derive from the MAC address, so
                 * they would be the same on all nodes. */
                {"ipv6", name, "addr_gen_mode", "1", "1"},
                {"ipv6", name, "accept_ra", "0", "0"},
                {"ipv4", ipv4 ? parent : nullptr, "arp_ignore", "1", "128"},
                /* Never use a virtual IP as the sender of the parent's own ARP requests. */
                {"ipv4", ipv4 ? parent : nullptr, "arp_announce", "2", "2"},
        };

        for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
                int r = settings[i].device ? set_sysctl(settings[i].family, settings[i].device,
                                                        settings[i].name, settings[i].value, settings[i].fine)
                                           : 0;
                if (r < 0 && r != -ENOENT) /* The kernel might lack IPv6. */
                        return r;
        }
        return 0;
}

static int change_link(struct netlink *n, uint16_t type, const struct ifinfomsg *change)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, type, NLM_F_ACK);
        struct ifinfomsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        *head = *change;
        int r = netlink_transact(n, request, nullptr, nullptr);
        /* ENODEV is not an error: the interface was just deleted, and the kernel's notification will
         * follow. */
        return r == -ENODEV ? 0 : r;
}

int vmac_link_set_admin_state(struct netlink *n, unsigned ifindex, bool up)
{
        return change_link(n, RTM_SETLINK,
                           &(struct ifinfomsg){.ifi_index = (int)ifindex,
                                               .ifi_flags = up ? IFF_UP : 0,
                                               .ifi_change = IFF_UP});
}

int vmac_link_delete(struct netlink *n, unsigned ifindex)
{
        return change_link(n, RTM_DELLINK, &(struct ifinfomsg){.ifi_index = (int)ifindex});
}
