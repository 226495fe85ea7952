/* The tables of interfaces and addresses, fed with messages as the kernel sends them. */

#include "net/address/netlink/interfaces.h"

#include "base/text.h"

#include <libmnl/libmnl.h>
#include <linux/if_addr.h>
#include <linux/if_arp.h>
#include <linux/rtnetlink.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define UP ((1u << 16) | IFF_UP) /* IFF_LOWER_UP */

static void link_message(struct interfaces *all, uint16_t type, int family, int index, const char *name,
                         unsigned flags, int operstate)
{
        char buffer[512];
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
        struct ifinfomsg *head = mnl_nlmsg_put_extra_header(m, sizeof(*head));

        m->nlmsg_type = type;
        head->ifi_family = (unsigned char)family;
        head->ifi_type = ARPHRD_ETHER;
        head->ifi_index = index;
        head->ifi_flags = flags;
        mnl_attr_put_strz(m, IFLA_IFNAME, name);
        mnl_attr_put(m, IFLA_ADDRESS, 6, (uint8_t[]){2, 0, 0, 0, 0, (uint8_t)index});
        mnl_attr_put_u8(m, IFLA_OPERSTATE, (uint8_t)operstate);
        assert_int_equal(interfaces_apply_message(all, m), 0);
}

/* What Linux' net/wireless/wext-core.c sends when a scan ends: a name, and neither MAC nor state. */
static void wireless_event(struct interfaces *all, int index, const char *name)
{
        char buffer[512];
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
        struct ifinfomsg *head = mnl_nlmsg_put_extra_header(m, sizeof(*head));

        m->nlmsg_type = RTM_NEWLINK;
        head->ifi_type = ARPHRD_ETHER;
        head->ifi_index = index;
        head->ifi_flags = UP;
        mnl_attr_put_strz(m, IFLA_IFNAME, name);
        mnl_attr_put(m, IFLA_WIRELESS, 8, (uint8_t[8]){8, 0, 0x15, 0x8b});
        assert_int_equal(interfaces_apply_message(all, m), 0);
}

static void address_message(struct interfaces *all, uint16_t type, unsigned index, const char *text)
{
        char buffer[512];
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
        struct ifaddrmsg *head = mnl_nlmsg_put_extra_header(m, sizeof(*head));
        struct ip ip;
        uint8_t prefix;

        assert_int_equal(ip_parse_prefix(text, &ip, &prefix), 0);
        m->nlmsg_type = type;
        head->ifa_family = (uint8_t)ip.family;
        head->ifa_prefixlen = prefix;
        head->ifa_index = index;
        mnl_attr_put(m, IFA_ADDRESS, ip_size(&ip), ip.bytes);
        if (ip.family == AF_INET)
                mnl_attr_put(m, IFA_LOCAL, ip_size(&ip), ip.bytes);
        assert_int_equal(interfaces_apply_message(all, m), 0);
}

static bool is_111(void *user, const struct ip *ip)
{
        return ip->bytes[3] == 111;
}

static unsigned covering(const struct interfaces *all, const char *text)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        const struct net_interface *link = interfaces_by_subnet(all, &ip, is_111, nullptr);
        return link ? link->index : 0;
}

static void carrier_requires_a_usable_link(void **state)
{
        static const struct {
                unsigned flags;
                int operstate;
                bool carrier;
        } rows[] = {
                {UP, 6, true},      {UP, 0, true},
                {UP, 2, false},     {UP, 3, false},
                {UP, 5, false}, /* dormant: not yet let in (802.1X) */
                {IFF_UP, 6, false}, {UP & ~(unsigned)IFF_UP, 6, false},
        };
        struct interfaces all = {0};

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "eth0", rows[i].flags, rows[i].operstate);
                assert_int_equal(interfaces_by_index(&all, 2)->carrier, rows[i].carrier);
        }
        assert_int_equal(all.link_count, 1);
        interfaces_free(&all);
}

static void interface_remains_after_leaving_a_bridge(void **state)
{
        struct interfaces all = {0};

        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "eth0", UP, 6);
        link_message(&all, RTM_DELLINK, AF_BRIDGE, 2, "eth0", UP, 6);
        assert_non_null(interfaces_by_name(&all, "eth0"));
        link_message(&all, RTM_DELLINK, AF_UNSPEC, 2, "eth0", UP, 6);
        assert_null(interfaces_by_name(&all, "eth0"));
        interfaces_free(&all);
}

static void addresses_are_removed_with_their_interface(void **state)
{
        struct interfaces all = {0};
        struct ip ip;

        assert_int_equal(ip_parse("fd00::5", &ip), 0);
        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "eth0", UP, 6);
        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 3, "eth1", UP, 6);
        for (int i = 0; i < 3; i++) /* told again at each change of lifetime */
                address_message(&all, RTM_NEWADDR, 2, "10.0.0.5/24");
        address_message(&all, RTM_NEWADDR, 3, "fd00::5/64");
        assert_int_equal(all.addresses.count, 2);
        assert_string_equal(interfaces_by_address(&all, &ip)->name, "eth1");
        link_message(&all, RTM_DELLINK, AF_UNSPEC, 2, "eth0", UP, 6);
        assert_int_equal(all.addresses.count, 1);
        address_message(&all, RTM_DELADDR, 3, "fd00::5/64");
        assert_null(interfaces_by_address(&all, &ip));
        interfaces_free(&all);
}

static void the_interface_is_found_by_its_network(void **state)
{
        struct interfaces all = {0};

        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "eth0", UP, 6);
        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 3, "eth1", UP, 6);
        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 4, "eth2", UP, 2);
        address_message(&all, RTM_NEWADDR, 2, "10.0.0.5/8");
        address_message(&all, RTM_NEWADDR, 3, "10.1.0.5/16");
        assert_int_equal(covering(&all, "10.1.0.100"), 3); /* the narrowest */
        assert_int_equal(covering(&all, "10.2.0.100"), 2);
        assert_int_equal(covering(&all, "192.0.2.1"), 0);
        address_message(&all, RTM_NEWADDR, 4, "10.1.0.6/16");
        assert_int_equal(covering(&all, "10.1.0.100"), 3); /* the one with carrier */
        address_message(&all, RTM_NEWADDR, 2, "192.0.2.111/24");
        assert_int_equal(covering(&all, "192.0.2.1"), 0); /* a floating address proves nothing */
        interfaces_free(&all);
}

static void omitted_attributes_keep_their_values(void **state)
{
        struct interfaces all = {0};

        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "wlan0", UP, 6);
        wireless_event(&all, 2, "wlan0");
        const struct net_interface *link = interfaces_by_name(&all, "wlan0");
        assert_true(link->carrier);
        assert_int_equal(link->mac.bytes[0], 2);
        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "wlan0", UP, 5); /* dormant: not let in yet */
        wireless_event(&all, 2, "wlan0");
        assert_false(interfaces_by_name(&all, "wlan0")->carrier);
        interfaces_free(&all);
}

static bool names_first; /* as Linux 7.3 sends them; 6.1 has the state first */

static void alternative_names(struct interfaces *all, int index, const char *name, const char *const *others)
{
        char buffer[512];
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
        struct ifinfomsg *head = mnl_nlmsg_put_extra_header(m, sizeof(*head));

        m->nlmsg_type = RTM_NEWLINK;
        head->ifi_index = index;
        mnl_attr_put_strz(m, IFLA_IFNAME, name);
        if (!names_first)
                mnl_attr_put_u8(m, IFLA_OPERSTATE, 6);
        struct nlattr *list = mnl_attr_nest_start(m, IFLA_PROP_LIST);
        for (; *others; others++)
                mnl_attr_put_strz(m, IFLA_ALT_IFNAME, *others);
        mnl_attr_nest_end(m, list);
        if (names_first)
                mnl_attr_put_u8(m, IFLA_OPERSTATE, 6);
        assert_int_equal(interfaces_apply_message(all, m), 0);
}

static void has_other_names(void)
{
        struct interfaces all = {0};

        alternative_names(&all, 2, "eth0",
                          (const char *[]){"enp0s3", "one-that-is-too-long-for-us", "lan", nullptr});
        alternative_names(&all, 3, "lan", (const char *[]){nullptr});
        uint64_t before = all.changes;
        assert_int_equal(interfaces_by_name(&all, "enp0s3")->index, 2);
        assert_int_equal(interfaces_by_name(&all, "lan")->index, 3); /* its own name comes first */
        assert_null(interfaces_by_name(&all, ""));
        alternative_names(&all, 2, "eth0", (const char *[]){"wan", nullptr});
        assert_true(all.changes > before);
        assert_null(interfaces_by_name(&all, "enp0s3"));
        link_message(&all, RTM_NEWLINK, AF_UNSPEC, 2, "eth0", UP, 6);
        assert_null(interfaces_by_name(&all, "wan"));
        interfaces_free(&all);
}

static void interface_is_found_by_alternative_name(void **state)
{
        has_other_names();
        names_first = true;
        has_other_names();
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(carrier_requires_a_usable_link),
                cmocka_unit_test(omitted_attributes_keep_their_values),
                cmocka_unit_test(interface_remains_after_leaving_a_bridge),
                cmocka_unit_test(addresses_are_removed_with_their_interface),
                cmocka_unit_test(the_interface_is_found_by_its_network),
                cmocka_unit_test(interface_is_found_by_alternative_name),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
