/* The part of `haven check` that predicts a change of the source address of outgoing connections. */
#include "tools/cli/check/obstacles.h"

#include "base/cleanup.h"

#include <unistd.h>

/* Returns whether the kernel now chooses the address as the source for its neighbors. No packet is sent. */
static bool is_present_source(const struct ip *address)
{
        auto_close int fd = socket(address->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_storage sa;
        struct ip ip = *address;

        for (int distance = 3; distance > 0 && cli_is_local_address(&ip); distance--)
                ip.bytes[ip_size(&ip) - 1] = (uint8_t)(address->bytes[ip_size(&ip) - 1] ^ distance);
        socklen_t size = ip_to_sockaddr(&ip, 9, &sa);
        if (fd == -1 || setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &(int){1}, sizeof(int)) == -1 ||
            connect(fd, (struct sockaddr *)&sa, size) == -1 ||
            getsockname(fd, (struct sockaddr *)&sa, &size) == -1)
                return false;
        ip_from_sockaddr((struct sockaddr *)&sa, &ip);
        return ip_equal(&ip, address);
}

/* Once havend runs, a virtual IP is the source
 * only in a network in which the node has no address, and stays so. */
void cli_check_source_address(const struct config_node *n, const struct config_group *g,
                              const struct config_resource *r)
{
        const struct config_address_resource *a = &r->address;
        bool changes = access("/run/haven/haven.sock", F_OK) == -1;

        for (size_t i = 0; i < n->address_count; i++)
                changes |= ip_same_network(&n->address[i], &a->ip, a->prefix);
        if (changes && !a->is_source && a->route_count == 0 && !a->bgp.daemon && is_present_source(&a->ip))
                fprintf(stderr,
                        "on this machine: group %s: address %s is now the source of outgoing connections, which will then use the node's own address; if other hosts admit only this address, add 'source = yes' to it\n",
                        g->name, r->name);
}
