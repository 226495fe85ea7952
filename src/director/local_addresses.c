/* Reads this machine's IP addresses with getifaddrs(). See local_addresses.h. */
#include "director/local_addresses.h"

#include <errno.h>
#include <ifaddrs.h>
#include <stdlib.h>
#include <string.h>

static int compare_addresses(const void *one, const void *two)
{
        const struct ip *a = one, *b = two;

        if (a->family != b->family)
                return a->family < b->family ? -1 : 1;
        return memcmp(a->bytes, b->bytes, ip_size(a));
}

int local_addresses_read(struct local_addresses *set)
{
        struct ifaddrs *all;
        size_t capacity = 0;

        if (getifaddrs(&all) == -1)
                return -errno;
        for (const struct ifaddrs *i = all; i; i = i->ifa_next)
                capacity++;
        struct local_addresses read = {.ip = calloc(capacity + 1, sizeof(*read.ip))};
        for (const struct ifaddrs *i = all; i && read.ip; i = i->ifa_next) {
                struct ip *ip = &read.ip[read.count];
                if (!i->ifa_addr || (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6))
                        continue;
                ip_from_sockaddr(i->ifa_addr, ip);
                read.count += !ip_is_loopback(ip);
        }
        freeifaddrs(all);
        if (!read.ip)
                return -ENOMEM;
        if (read.count > 1)
                qsort(read.ip, read.count, sizeof(*read.ip), compare_addresses);
        local_addresses_free(set);
        *set = read;
        return 0;
}

void local_addresses_free(struct local_addresses *set)
{
        free(set->ip);
        *set = (struct local_addresses){0};
}

bool local_addresses_contain(const struct local_addresses *set, const struct ip *ip)
{
        return set->count && bsearch(ip, set->ip, set->count, sizeof(*set->ip), compare_addresses);
}
