/* Parses rtnetlink messages into the tables of interfaces and addresses, and searches those tables. */
#include "net/address/netlink/interfaces.h"

#include "base/array.h"
#include "base/text.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_addr.h>
#include <linux/if_arp.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

/* These constants are from linux/if.h, which cannot be included together with net/if.h. */
#define FLAG_LOWER_UP     (1u << 16)
#define OPERSTATE_UNKNOWN 0
#define OPERSTATE_UP      6

void interfaces_free(struct interfaces *all)
{
        free(all->links);
        address_table_free(&all->addresses);
        *all = (struct interfaces){0};
}

struct net_interface *interfaces_by_index(const struct interfaces *all, unsigned index)
{
        for (size_t i = 0; i < all->link_count; i++)
                if (all->links[i].index == index)
                        return &all->links[i];
        return nullptr;
}

/* Finds or creates the entry of an interface. Returns NULL if memory runs out. */
static struct net_interface *link_find_or_add(struct interfaces *all, unsigned index)
{
        struct net_interface *known = interfaces_by_index(all, index);

        if (known)
                return known;
        if (!ARRAY_RESERVE(all->links, all->link_capacity, all->link_count + 1))
                return nullptr;
        known = &all->links[all->link_count++];
        *known = (struct net_interface){.index = index, .operstate = OPERSTATE_UNKNOWN};
        return known;
}

static void remove_address_entry(struct interfaces *all, struct local_address *a)
{
        all->changes++;
        all->own_changes += !a->is_vip;
        address_table_remove(&all->addresses, a);
}

/* Removes an interface and its addresses, even if the kernel has not reported each address. */
static void remove_link_entry(struct interfaces *all, unsigned index)
{
        struct net_interface *known = interfaces_by_index(all, index);

        if (known)
                *known = all->links[--all->link_count];
        for (size_t i = all->addresses.count; i > 0; i--)
                if (all->addresses.list[i - 1].ifindex == index)
                        remove_address_entry(all, &all->addresses.list[i - 1]);
        all->changes++;
}

static bool links_differ(const struct net_interface *a, const struct net_interface *b)
{
        return strcmp(a->name, b->name) != 0 || !mac_equal(a->mac, b->mac) || a->uses_arp != b->uses_arp ||
               a->carrier != b->carrier || a->up != b->up || a->in_vrf != b->in_vrf ||
               memcmp(a->alt_name, b->alt_name, sizeof(a->alt_name)) != 0;
}

static void read_alt_names(struct net_interface *link, const struct nlattr *list)
{
        const struct nlattr *attribute;
        size_t count = 0;

        mnl_attr_for_each_nested (attribute, list) {
                const char *name = mnl_attr_get_payload(attribute);
                if (mnl_attr_get_type(attribute) != IFLA_ALT_IFNAME || count == LINK_ALT_NAMES_MAX ||
                    !memchr(name, '\0', mnl_attr_get_payload_len(attribute)) || strlen(name) >= IFNAMSIZ)
                        continue;
                text_copy(link->alt_name[count++], IFNAMSIZ, name);
        }
}

static void read_link_info(struct net_interface *link, const struct nlattr *info)
{
        const struct nlattr *attribute;

        mnl_attr_for_each_nested (attribute, info) {
                if (mnl_attr_validate(attribute, MNL_TYPE_NUL_STRING) != 0)
                        continue;
                if (mnl_attr_get_type(attribute) == IFLA_INFO_KIND)
                        link->macvlan = strcmp(mnl_attr_get_str(attribute), "macvlan") == 0;
                if (mnl_attr_get_type(attribute) == IFLA_INFO_SLAVE_KIND)
                        link->in_vrf = strcmp(mnl_attr_get_str(attribute), "vrf") == 0;
        }
}

/* Applies a link message. Attributes that it lacks keep their values; for example, the message for a wireless
 * event has a name but no MAC address. */
static int apply_link_message(struct interfaces *all, const struct nlmsghdr *message)
{
        const struct ifinfomsg *head = mnl_nlmsg_get_payload(message);
        const struct nlattr *attribute;

        /* Ignore AF_BRIDGE messages, in which RTM_DELLINK means only that a port has left its bridge. */
        if (mnl_nlmsg_get_payload_len(message) < sizeof(*head) || head->ifi_family != AF_UNSPEC)
                return 0;
        if (message->nlmsg_type == RTM_DELLINK) {
                remove_link_entry(all, (unsigned)head->ifi_index);
                return 0;
        }
        struct net_interface *link = link_find_or_add(all, (unsigned)head->ifi_index);
        if (!link)
                return -ENOMEM;
        const struct net_interface before = *link;
        /* The list of alternative names is applied after the loop, because kernels differ in the order of the
         * attributes. */
        const struct nlattr *other_names = nullptr, *kinds = nullptr;
        bool complete = false;
        mnl_attr_for_each (attribute, message, sizeof(*head)) {
                size_t size = mnl_attr_get_payload_len(attribute);
                const void *value = mnl_attr_get_payload(attribute);

                switch (mnl_attr_get_type(attribute)) {
                case IFLA_IFNAME:
                        if (memchr(value, '\0', size))
                                text_copy(link->name, sizeof(link->name), value);
                        break;
                case IFLA_ADDRESS:
                        if (size == sizeof(link->mac))
                                memcpy(&link->mac, value, size);
                        break;
                case IFLA_OPERSTATE:
                        if (size == sizeof(link->operstate))
                                memcpy(&link->operstate, value, size);
                        complete = true;
                        break;
                case IFLA_LINK:
                        if (size == sizeof(link->parent))
                                memcpy(&link->parent, value, size);
                        break;
                case IFLA_LINKINFO: kinds = attribute; break;
                case IFLA_PROP_LIST: other_names = attribute; break;
                default: break;
                }
        }
        /* A message that has IFLA_OPERSTATE describes the interface completely. If such a message has no list
         * of alternative names, the interface has none. */
        if (complete || other_names)
                memset(link->alt_name, 0, sizeof(link->alt_name));
        if (other_names)
                read_alt_names(link, other_names);
        link->in_vrf &= !complete;
        if (kinds)
                read_link_info(link, kinds);
        link->uses_arp = head->ifi_type == ARPHRD_ETHER && !(head->ifi_flags & IFF_NOARP);
        link->infiniband = head->ifi_type == ARPHRD_INFINIBAND;
        link->up = head->ifi_flags & IFF_UP;
        link->carrier = (head->ifi_flags & IFF_UP) && (head->ifi_flags & FLAG_LOWER_UP) &&
                        (link->operstate == OPERSTATE_UP || link->operstate == OPERSTATE_UNKNOWN);
        if (strcmp(before.name, link->name) != 0)
                /* Reconsider the lease filter, because `gate-exclude` matches interfaces by name. */
                link->hook_tried = false;
        all->changes += links_differ(&before, link);
        return 0;
}

struct local_address *interfaces_find_address(const struct interfaces *all, unsigned ifindex,
                                              const struct ip *ip, uint8_t prefix)
{
        struct local_address *a = nullptr;

        while ((a = address_table_find(&all->addresses, ip, a)) != nullptr)
                if (a->ifindex == ifindex && a->prefix == prefix)
                        return a;
        return nullptr;
}

int interfaces_record_address(struct interfaces *all, const struct local_address *a, bool there)
{
        struct local_address *known = interfaces_find_address(all, a->ifindex, &a->ip, a->prefix);

        if (!there) {
                if (known)
                        remove_address_entry(all, known);
                return 0;
        }
        if (known) {
                all->changes += known->no_route != a->no_route;
                known->no_route = a->no_route;
                known->valid_s = a->valid_s;
                return 0;
        }
        all->changes++;
        all->own_changes += !a->is_vip;
        return address_table_add(&all->addresses, a);
}

static int apply_address_message(struct interfaces *all, const struct nlmsghdr *message)
{
        const struct ifaddrmsg *head = mnl_nlmsg_get_payload(message);
        const struct nlattr *attribute;
        bool has_local = false;

        if (mnl_nlmsg_get_payload_len(message) < sizeof(*head) ||
            (head->ifa_family != AF_INET && head->ifa_family != AF_INET6))
                return 0;
        struct local_address address = {
                .ifindex = head->ifa_index, .ip.family = head->ifa_family, .prefix = head->ifa_prefixlen};
        mnl_attr_for_each (attribute, message, sizeof(*head)) {
                /* On point-to-point links, IFA_ADDRESS is the peer. IFA_LOCAL is always the local address. */
                uint16_t type = mnl_attr_get_type(attribute);
                if (type == IFA_FLAGS && mnl_attr_validate(attribute, MNL_TYPE_U32) == 0)
                        address.no_route = mnl_attr_get_u32(attribute) & IFA_F_NOPREFIXROUTE;
                if (type == IFA_CACHEINFO &&
                    mnl_attr_get_payload_len(attribute) >= sizeof(struct ifa_cacheinfo))
                        address.valid_s =
                                ((const struct ifa_cacheinfo *)mnl_attr_get_payload(attribute))->ifa_valid;
                if ((type != IFA_LOCAL && (type != IFA_ADDRESS || has_local)) ||
                    mnl_attr_get_payload_len(attribute) != ip_size(&address.ip))
                        continue;
                memcpy(address.ip.bytes, mnl_attr_get_payload(attribute), ip_size(&address.ip));
                has_local = has_local || type == IFA_LOCAL;
        }
        return interfaces_record_address(all, &address, message->nlmsg_type == RTM_NEWADDR);
}

/* Marks an interface for reattaching the lease filter after a qdisc or filter was deleted. Deleting a qdisc
 * removes all of its filters without separate notifications. */
static void apply_tc_deletion(struct interfaces *all, const struct nlmsghdr *message)
{
        const struct tcmsg *head = mnl_nlmsg_get_payload(message);

        if (mnl_nlmsg_get_payload_len(message) < sizeof(*head))
                return;
        struct net_interface *known = interfaces_by_index(all, (unsigned)head->tcm_ifindex);
        if (!known)
                return;
        known->hook_tried = false;
        all->changes++;
}

int interfaces_apply_message(struct interfaces *all, const struct nlmsghdr *message)
{
        switch (message->nlmsg_type) {
        case RTM_NEWLINK:
        case RTM_DELLINK: return apply_link_message(all, message);
        case RTM_NEWADDR:
        case RTM_DELADDR: return apply_address_message(all, message);
        case RTM_DELQDISC:
        case RTM_DELTFILTER: apply_tc_deletion(all, message); return 0;
        default: return 0;
        }
}

int interfaces_on_message(const struct nlmsghdr *message, void *all)
{
        int r = interfaces_apply_message(all, message);

        if (r < 0) {
                errno = -r;
                return MNL_CB_ERROR;
        }
        return MNL_CB_OK;
}

const struct net_interface *interfaces_by_name(const struct interfaces *all, const char *name)
{
        for (size_t i = 0; i < all->link_count; i++)
                if (strcmp(all->links[i].name, name) == 0)
                        return &all->links[i];
        for (size_t i = 0; i < all->link_count; i++)
                for (size_t n = 0; n < LINK_ALT_NAMES_MAX && all->links[i].alt_name[n][0] != '\0'; n++)
                        if (strcmp(all->links[i].alt_name[n], name) == 0)
                                return &all->links[i];
        return nullptr;
}

const struct net_interface *interfaces_by_address(const struct interfaces *all, const struct ip *ip)
{
        const struct local_address *a = address_table_find(&all->addresses, ip, nullptr);

        return a ? interfaces_by_index(all, a->ifindex) : nullptr;
}

bool interfaces_has_noarp_address(const struct interfaces *all, const struct ip *ip)
{
        const struct local_address *a = nullptr;

        while ((a = address_table_find(&all->addresses, ip, a)) != nullptr) {
                const struct net_interface *link = interfaces_by_index(all, a->ifindex);
                if (link && !link->uses_arp)
                        return true;
        }
        return false;
}

bool interfaces_has_address(const struct interfaces *all, unsigned ifindex, const struct ip *ip)
{
        const struct local_address *a = nullptr;

        while ((a = address_table_find(&all->addresses, ip, a)) != nullptr)
                if (a->ifindex == ifindex)
                        return true;
        return false;
}

bool interfaces_has_mac(const struct interfaces *all, struct mac mac)
{
        for (size_t i = 0; i < all->link_count; i++)
                if (mac_equal(all->links[i].mac, mac))
                        return true;
        return false;
}

bool interfaces_has_other_ip_in_subnet(const struct interfaces *all, unsigned ifindex, const struct ip *ip,
                                       uint8_t prefix)
{
        for (size_t i = 0; i < all->addresses.count; i++) {
                const struct local_address *a = &all->addresses.list[i];
                if (a->ifindex == ifindex && a->prefix == prefix && !ip_equal(&a->ip, ip) &&
                    ip_same_network(&a->ip, ip, prefix))
                        return true;
        }
        return false;
}

const struct net_interface *interfaces_by_subnet(const struct interfaces *all, const struct ip *ip,
                                                 interfaces_ignore_fn *ignore, void *user)
{
        const struct net_interface *best = nullptr;
        uint8_t best_prefix = 0;

        for (size_t i = 0; i < all->addresses.count; i++) {
                const struct local_address *a = &all->addresses.list[i];
                bool no_better = best && a->ifindex == best->index && a->prefix <= best_prefix;
                if (no_better || !ip_same_network(&a->ip, ip, a->prefix) || ignore(user, &a->ip))
                        continue;
                const struct net_interface *link = interfaces_by_index(all, a->ifindex);
                if (!link)
                        continue;
                bool better = !best || a->prefix > best_prefix;
                if (best && a->prefix == best_prefix)
                        better = link->carrier != best->carrier ? link->carrier : link->index < best->index;
                if (better) {
                        best = link;
                        best_prefix = a->prefix;
                }
        }
        return best;
}
