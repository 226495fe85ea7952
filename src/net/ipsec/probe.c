/* Implements probe.h. */
#include "net/ipsec/probe.h"

#include "base/cleanup.h"

#include <errno.h>
#include <unistd.h>

constexpr int PACKETS_PER_READ_MAX = 256;
constexpr uint16_t DISCARD_PORT = 9;

/* Returns a socket that is connected unless `remote` is NULL, or a negative errno. */
static int open_socket(const struct ip *local, uint16_t local_port, const struct ip *remote,
                       uint16_t remote_port)
{
        struct sockaddr_storage address;
        auto_close int fd = socket(local->family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (fd == -1 ||
            bind(fd, (struct sockaddr *)&address, ip_to_sockaddr(local, local_port, &address)) == -1 ||
            (remote &&
             connect(fd, (struct sockaddr *)&address, ip_to_sockaddr(remote, remote_port, &address)) == -1))
                return -errno;
        return take_fd(&fd);
}

static int find_or_open_socket(struct ipsec_prober *p, const struct ip *local)
{
        for (size_t i = 0; i < p->count; i++)
                if (ip_equal(&p->socket[i].local, local))
                        return p->socket[i].fd;
        if (p->count == IPSEC_PROBE_SOCKETS_MAX) /* Most belong to former source addresses. */
                ipsec_probe_close(p);
        int fd = open_socket(local, p->port, nullptr, 0);
        if (fd >= 0)
                p->socket[p->count++] = (typeof(p->socket[0])){.local = *local, .fd = fd};
        return fd;
}

/* The kernel has subtracted ESP's overhead from the MTU. Returns 0 if the path has no association yet. */
static size_t find_largest_payload(const struct ipsec_prober *p, const struct ipsec_path *path)
{
        bool is_ipv4 = path->local.family == AF_INET;
        int fd = open_socket(&path->local, 0, &path->remote, p->port), mtu = 0, headers = is_ipv4 ? 28 : 48;

        if (fd < 0)
                return 0;
        getsockopt(fd, is_ipv4 ? IPPROTO_IP : IPPROTO_IPV6, is_ipv4 ? IP_MTU : IPV6_MTU, &mtu,
                   &(socklen_t){sizeof(mtu)});
        close(fd);
        return mtu > headers ? (size_t)(mtu - headers) : 0;
}

int ipsec_probe_send(struct ipsec_prober *p, const struct ipsec_path *path)
{
        static const uint8_t zeros[9000]; /* a jumbo frame */
        struct sockaddr_storage address;
        int fd = find_or_open_socket(p, &path->local);

        if (fd < 0)
                return fd;
        size_t size = find_largest_payload(p, path);
        if (size > 0)
                (void)sendto(fd, zeros, size < sizeof(zeros) ? size : sizeof(zeros), 0,
                             (struct sockaddr *)&address, ip_to_sockaddr(&path->remote, p->port, &address));
        return 0;
}

void ipsec_probe_receive(struct ipsec_prober *p, void (*on_packet)(const struct ipsec_path *path, void *user),
                         void *user)
{
        struct sockaddr_storage from;

        for (size_t i = 0; i < p->count; i++)
                for (int n = 0; n < PACKETS_PER_READ_MAX &&
                                recvfrom(p->socket[i].fd, nullptr, 0, 0, (struct sockaddr *)&from,
                                         &(socklen_t){sizeof(from)}) != -1;
                     n++) {
                        struct ipsec_path path = {.local = p->socket[i].local};

                        if (ip_from_sockaddr((struct sockaddr *)&from, &path.remote) == p->port)
                                on_packet(&path, user);
                }
}

void ipsec_probe_close(struct ipsec_prober *p)
{
        while (p->count > 0)
                cleanup_close(&p->socket[--p->count].fd);
}

struct ip ipsec_probe_source(const struct ip *remote)
{
        struct sockaddr_storage address;
        struct ip source = {};
        int fd = open_socket(&(struct ip){.family = remote->family}, 0, remote, DISCARD_PORT);

        if (fd < 0)
                return source;
        if (getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof(address)}) == 0)
                ip_from_sockaddr((struct sockaddr *)&address, &source);
        close(fd);
        return source;
}
