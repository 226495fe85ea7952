/* The aliases of translated virtual IPs. See alias.h. */
#include "net/tcp/alias.h"

#include <ifaddrs.h>

/* Returns the first IPv4 entry that is on the same interface as `like`, or else that has the address `ip`. The
 * name of an entry may end in a colon and a label. */
static const struct ifaddrs *find_entry(const struct ifaddrs *all, const struct ifaddrs *like,
                                        const struct ip *ip, struct ip *ret_ip)
{
        for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
                size_t length = strcspn(a->ifa_name, ":");
                if (!a->ifa_addr || a->ifa_addr->sa_family != AF_INET)
                        continue;
                ip_from_sockaddr(a->ifa_addr, ret_ip);
                if (like ? length == strcspn(like->ifa_name, ":") &&
                                    strncmp(a->ifa_name, like->ifa_name, length) == 0
                         : ip_equal(ret_ip, ip))
                        return a;
        }
        return nullptr;
}

void aliases_find(struct aliases *a, const struct tcp_setup *setup)
{
        struct ifaddrs *all = nullptr;
        struct ip own;

        a->count = 0;
        for (size_t i = 0; i < setup->address_count && a->count < ALIASES_MAX; i++) {
                const struct ip *ip = &setup->address[i].ip;
                if (!setup->address[i].is_translated || (!all && getifaddrs(&all) == -1))
                        continue;
                const struct ifaddrs *held = find_entry(all, nullptr, ip, &own);
                if (!held || !find_entry(all, held, nullptr, &own))
                        continue;
                a->entry[a->count].virtual = connection_pack_address(AF_INET, ip->bytes);
                a->entry[a->count++].own = connection_pack_address(AF_INET, own.bytes);
        }
        if (all)
                freeifaddrs(all);
}

struct connection aliases_to_virtual(const struct aliases *a, struct connection id)
{
        for (size_t i = 0; i < a->count; i++)
                if (IN6_ARE_ADDR_EQUAL(&id.local, &a->entry[i].own) &&
                    !IN6_ARE_ADDR_EQUAL(&id.local, &id.peer))
                        id.local = a->entry[i].virtual;
        return id;
}

struct connection aliases_to_own(const struct aliases *a, struct connection id)
{
        for (size_t i = 0; i < a->count; i++)
                if (IN6_ARE_ADDR_EQUAL(&id.local, &a->entry[i].virtual))
                        id.local = a->entry[i].own;
        return id;
}
