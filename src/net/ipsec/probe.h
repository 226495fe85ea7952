/* Tests a path with UDP packets of the largest size that it should carry. IPsec policies cover their port, so the arrival
 * of a packet proves that ESP works. The content is never read.
 *
 * Both nodes send from the port on which they receive. A stateful firewall therefore passes the packets, and the ESP
 * around them, without a rule. */
#pragma once

#include "net/ipsec/peering.h"

#define IPSEC_PROBE_SOCKETS_MAX 32

struct ipsec_prober {
        uint16_t port;
        size_t count;
        struct {
                struct ip local;
                int fd;
        } socket[IPSEC_PROBE_SOCKETS_MAX];
};

/* Returns 0, or a negative errno if no socket can be bound. A packet that cannot be sent counts as lost. */
[[nodiscard]] int ipsec_probe_send(struct ipsec_prober *p, const struct ipsec_path *path);
/* Calls `on_packet` for the packets that have arrived. */
void ipsec_probe_receive(struct ipsec_prober *p, void (*on_packet)(const struct ipsec_path *path, void *user),
                         void *user);
void ipsec_probe_close(struct ipsec_prober *p);

/* Returns the source address that the kernel chooses for `remote`. Its family is 0 if there is no route. */
struct ip ipsec_probe_source(const struct ip *remote);
