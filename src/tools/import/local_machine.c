/* Reads this machine's host name, interfaces and /etc/hosts, from which the importers fill in addresses and
 * prefix lengths that the imported files omit. */
#include "tools/import/import.h"

#include "config/config.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static uint8_t netmask_prefix_length(const struct sockaddr *mask)
{
        struct ip ip;
        struct sockaddr_storage copy = {0};

        memcpy(&copy, mask,
               mask->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6));
        ip_from_sockaddr((struct sockaddr *)&copy, &ip);
        return ip_mask_bits(&ip);
}

static void read_interfaces(struct import *im)
{
        struct machine_address **end = &im->machine.address;
        struct ifaddrs *all;

        if (getifaddrs(&all) == -1)
                return;
        for (struct ifaddrs *i = all; i; i = i->ifa_next) {
                if (!i->ifa_addr || !i->ifa_netmask || i->ifa_flags & IFF_LOOPBACK ||
                    (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6))
                        continue;
                struct machine_address *a = arena_alloc(&im->arena, sizeof(*a));
                a->device = arena_strndup(&im->arena, i->ifa_name, strlen(i->ifa_name));
                ip_from_sockaddr(i->ifa_addr, &a->ip);
                a->prefix_length = netmask_prefix_length(i->ifa_netmask);
                if (ip_is_link_local(&a->ip))
                        continue;
                *end = a;
                end = &a->next;
        }
        freeifaddrs(all);
}

/* Parses a line "ADDRESS NAME..." of /etc/hosts. Loopback addresses are skipped: Debian assigns one to the
 * machine's own name, and other nodes cannot use it. */
static void parse_hosts_line(struct import *im, char *line)
{
        char *save = NULL, *word = strtok_r(line, " \t\r\n", &save);
        struct ip ip;

        if (!word || ip_parse(word, &ip) != 0 || ip_is_loopback(&ip) || ip_is_link_local(&ip))
                return;
        struct ip *copy = arena_alloc(&im->arena, sizeof(*copy));
        *copy = ip;
        while ((word = strtok_r(NULL, " \t\r\n", &save)))
                if (!arena_map_get(&im->machine.hosts, word))
                        arena_map_put(&im->machine.hosts, arena_strndup(&im->arena, word, strlen(word)),
                                      copy);
}

void import_read_machine_info(struct import *im, const char *hosts)
{
        FILE *f = fopen(hosts, "re");
        char *line = NULL;
        size_t size = 0;

        gethostname(im->machine.host, sizeof(im->machine.host) - 1);
        read_interfaces(im);
        while (f && getline(&line, &size, f) != -1) {
                line[strcspn(line, "#")] = '\0';
                parse_hosts_line(im, line);
        }
        free(line);
        if (f)
                fclose(f);
}

const struct ip *import_resolve_host(const struct import *im, const char *name)
{
        const struct ip *ip = arena_map_get(&im->machine.hosts, name);

        if (!ip && im->machine.host[0] && config_hostname_matches(name, im->machine.host) &&
            im->machine.address)
                return &im->machine.address->ip;
        return ip;
}

const struct machine_address *import_find_local_network(const struct import *im, const struct ip *ip)
{
        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (a->ip.family == ip->family && a->prefix_length < 8 * ip_size(ip) &&
                    ip_same_network(&a->ip, ip, a->prefix_length))
                        return a;
        return NULL;
}

const char *import_netmask_to_prefix(struct import *im, const char *text)
{
        struct ip mask;

        return strchr(text, '.') && ip_parse(text, &mask) == 0
                       ? arena_format(&im->arena, "%d", ip_mask_bits(&mask))
                       : text;
}
