/* Removes addresses from the kernel. This is a separate file so that the supervisor can link it from the
 * static library without pulling in the event loop. */
#include "net/address/remove.h"

#include "base/file.h"
#include "base/log.h"
#include "base/path.h"

#include <errno.h>
#include <linux/ip.h>
#include <linux/rtnetlink.h>
#include <unistd.h>

/* The limit for the entries of one IPv4 address on one interface. It ends a race with a program that keeps
 * adding the address. */
#define ENTRIES_PER_INTERFACE_MAX 64

static bool is_not_found_error(int error)
{
        return error == -EADDRNOTAVAIL || error == -ENODEV;
}

static bool has_promote_secondaries(const struct net_interface *link)
{
        return file_read_number(PATH_FORMAT("/proc/sys/net/ipv4/conf/%s/promote_secondaries", link->name),
                                0) != 0;
}

/* The sysctl is set through rtnetlink, because /proc/sys is read-only in a container. */
int vip_enable_promote_secondaries(struct netlink *n, const struct net_interface *link)
{
        char buffer[NETLINK_REQUEST_SIZE];

        if (has_promote_secondaries(link))
                return 0;
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_SETLINK, NLM_F_ACK);
        struct ifinfomsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));
        head->ifi_index = (int)link->index;
        struct nlattr *families = mnl_attr_nest_start(request, IFLA_AF_SPEC);
        struct nlattr *ipv4 = mnl_attr_nest_start(request, AF_INET);
        struct nlattr *settings = mnl_attr_nest_start(request, IFLA_INET_CONF);
        mnl_attr_put_u32(request, IPV4_DEVCONF_PROMOTE_SECONDARIES, 1);
        mnl_attr_nest_end(request, settings);
        mnl_attr_nest_end(request, ipv4);
        mnl_attr_nest_end(request, families);
        int error = netlink_transact(n, request, nullptr, nullptr);
        if (!error)
                log_info("%s: enabled promote_secondaries (a sysctl), so that removing a virtual IP does not "
                         "remove other addresses",
                         link->name);
        return error;
}

/* Removes an entry of the IPv4 address. A request without IFA_ADDRESS matches any prefix length and peer. */
static int remove_any_ipv4_entry(struct netlink *n, const struct local_address *entry)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_DELADDR, NLM_F_ACK);
        struct ifaddrmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        *head = (struct ifaddrmsg){.ifa_family = AF_INET, .ifa_index = entry->ifindex};
        mnl_attr_put(request, IFA_LOCAL, ip_size(&entry->ip), entry->ip.bytes);
        return netlink_transact(n, request, nullptr, nullptr);
}

static int remove_from_interface(struct netlink *n, const struct net_interface *link,
                                 const struct local_address *entry)
{
        /* An interface has at most one entry of an IPv6 address. */
        if (entry->ip.family == AF_INET6)
                return netlink_address_remove(n, &entry->ip, entry->prefix, entry->ifindex);
        int error = link ? vip_enable_promote_secondaries(n, link) : 0;
        for (int i = 0; !error && i < ENTRIES_PER_INTERFACE_MAX; i++)
                error = remove_any_ipv4_entry(n, entry);
        return error ? error : -EBUSY;
}

bool vip_owns_entry(const struct interfaces *all, const struct local_address *entry, uint8_t prefix,
                    unsigned ifindex)
{
        const struct net_interface *link = interfaces_by_index(all, entry->ifindex),
                                   *own = interfaces_by_index(all, ifindex);
        bool link_local = ip_is_link_local(&entry->ip);

        if (!link || link == own || (link->macvlan && link->parent == ifindex))
                return true;
        if ((link->uses_arp || link->infiniband) && !link_local && !link->in_vrf && !(own && own->in_vrf))
                return true;
        /* If the virtual IP's interface is unknown, it could be this one. Unlike a virtual IP with a lease,
         * a real server's copy and a router's link-local address are permanent. */
        bool foreign = entry->valid_s == NETLINK_INFINITE_LIFETIME &&
                       (link_local || entry->prefix == 8 * ip_size(&entry->ip));
        return !own && entry->prefix == prefix && !foreign;
}

int vip_remove_entries(struct netlink *n, struct interfaces *all, const struct ip *ip, uint8_t prefix,
                       unsigned ifindex)
{
        const struct local_address *next = nullptr;
        int result = 0;

        while ((next = address_table_find(&all->addresses, ip, next)) != nullptr) {
                const struct local_address entry = *next;
                if (!vip_owns_entry(all, &entry, prefix, ifindex))
                        continue;
                int error = remove_from_interface(n, interfaces_by_index(all, entry.ifindex), &entry);
                if (error && !is_not_found_error(error)) {
                        result = error; /* Continue with the other interfaces. */
                        continue;
                }
                interfaces_record_address(all, &entry, false);
                next = nullptr; /* The table has changed. */
        }
        return result;
}

static void load_tables(struct vip_remover *r)
{
        if (r->addresses_loaded)
                return;
        r->addresses_loaded = true;
        int links = netlink_dump(&r->requests, RTM_GETLINK, interfaces_on_message, &r->all);
        if (links == 0 || links == -EAGAIN)
                r->read_error = netlink_dump(&r->requests, RTM_GETADDR, interfaces_on_message, &r->all);
        else
                r->read_error = links;
}

int vip_remover_remove(struct vip_remover *r, const struct ip *ip, uint8_t prefix, unsigned ifindex)
{
        int error = r->requests.socket ? 0 : netlink_open(&r->requests);

        if (error < 0)
                return error;
        load_tables(r);
        const struct net_interface *link = interfaces_by_index(&r->all, ifindex);
        if (link && ip->family == AF_INET && interfaces_has_address(&r->all, ifindex, ip))
                (void)vip_enable_promote_secondaries(&r->requests, link);
        /* Do not rely on the tables for haven's own entry. They can be incomplete, and a haven-core that has
         * just been killed can still add the entry. */
        if (ifindex)
                (void)netlink_address_remove(&r->requests, ip, prefix, ifindex);
        error = vip_remove_entries(&r->requests, &r->all, ip, prefix, ifindex);
        return error ? error : r->read_error;
}

void vip_remover_close(struct vip_remover *r)
{
        netlink_close(&r->requests);
        interfaces_free(&r->all);
        *r = (struct vip_remover){0};
}
