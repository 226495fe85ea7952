/* Sends the announcements, probes and verification requests of a virtual IP, and classifies the packets that
 * arrive for it. */
#include "net/address/neighbor/endpoint.h"

#include "base/text.h"
#include "net/address/neighbor/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <linux/pkt_sched.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct wire {
        struct ear ear;
        int sender;
        unsigned ifindex;
        char device[IFNAMSIZ];
        struct mac own;
        struct ip ip;
        bool routes; /* This host forwards packets on the interface. */
        wire_heard_fn *on_heard;
        void *user;
};

int wire_sender_open(void)
{
        const int priority = TC_PRIO_CONTROL;
        /* With protocol 0, the socket receives no packets. */
        int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (fd == -1)
                return -errno;
        /* Send ahead of queued traffic. Errors are ignored. */
        setsockopt(fd, SOL_SOCKET, SO_PRIORITY, &priority, sizeof(priority));
        return fd;
}

static void on_said(void *user, const struct said *said)
{
        struct wire *w = user;
        struct heard heard = w->ip.family == AF_INET
                                     ? heard_arp(&said->arp, said->to_us, &w->ip, w->own)
                                     : heard_ndp(&said->ndp, &said->source, &said->to, &w->ip, w->own);

        if (heard.kind != HEARD_NOTHING)
                w->on_heard(w->user, &heard); /* The callback might free the wire. */
}

void wire_hear(struct wire *w)
{
        ears_hear(w->ear.ears);
}

int wire_new(uv_loop_t *loop, int sender, struct ears **all, const struct wire_place *place,
             const struct ip *ip, wire_heard_fn *on_heard, void *user, struct wire **ret_wire)
{
        struct wire *w = calloc(1, sizeof(*w));

        if (!w)
                return -ENOMEM;
        *w = (struct wire){.sender = sender,
                           .ifindex = place->ifindex,
                           .own = place->own,
                           .ip = *ip,
                           .on_heard = on_heard,
                           .user = user};
        text_copy(w->device, sizeof(w->device), place->device);
        wire_refresh(w);
        w->ear = (struct ear){.ip = *ip, .on_said = on_said, .user = w};
        int r = ears_join(loop, all, w->ifindex, &w->ear);
        if (r < 0) {
                free(w);
                return r;
        }
        *ret_wire = w;
        return 0;
}

void wire_free(struct wire *w)
{
        if (!w)
                return;
        ears_leave(&w->ear);
        free(w);
}

void wire_set_own_mac(struct wire *w, struct mac own)
{
        w->own = own;
}

void wire_listen(struct wire *w, enum wire_attention attention)
{
        ears_listen(&w->ear, attention);
}

void wire_refresh(struct wire *w)
{
        char path[64 + IFNAMSIZ];
        char value = '0';

        if (w->ip.family != AF_INET6)
                return;
        snprintf(path, sizeof(path), "/proc/sys/net/ipv6/conf/%s/forwarding", w->device);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        if (read(fd, &value, 1) == 1)
                w->routes = value != '0';
        close(fd);
}

static int send_to(struct wire *w, struct mac to, const uint8_t *packet, size_t size)
{
        struct sockaddr_ll address = {.sll_family = AF_PACKET,
                                      .sll_protocol = htons(w->ip.family == AF_INET ? ETH_P_ARP : ETH_P_IPV6),
                                      .sll_ifindex = (int)w->ifindex,
                                      .sll_halen = sizeof(to.bytes)};

        memcpy(address.sll_addr, to.bytes, sizeof(to.bytes));
        if (sendto(w->sender, packet, size, 0, (struct sockaddr *)&address, sizeof(address)) == -1)
                return -errno;
        return 0;
}

static int send_arp(struct wire *w, const struct arp *arp)
{
        uint8_t packet[ARP_SIZE];

        arp_encode(arp, packet);
        return send_to(w, MAC_BROADCAST, packet, sizeof(packet));
}

static int send_ndp(struct wire *w, struct ip destination, const uint8_t packet[static NDP_PACKET_SIZE])
{
        return send_to(w, ndp_group_mac(&destination), packet, NDP_PACKET_SIZE);
}

int wire_announce(struct wire *w)
{
        uint8_t packet[NDP_PACKET_SIZE];

        if (w->ip.family == AF_INET6) {
                struct ip all = ndp_announcement(&w->ip, w->own, w->routes, packet);
                return send_ndp(w, all, packet);
        }
        struct arp request = arp_announcement(ARP_REQUEST, &w->ip, w->own);
        struct arp reply = arp_announcement(ARP_REPLY, &w->ip, w->own);
        int r = send_arp(w, &request);
        int second = send_arp(w, &reply);
        return r < 0 ? r : second;
}

int wire_request(int sender, unsigned ifindex, struct mac own, const struct ip *source,
                 const struct ip *target)
{
        struct wire w = {.sender = sender, .ifindex = ifindex, .ip = *target};
        uint8_t packet[NDP_PACKET_SIZE];

        if (target->family == AF_INET6) {
                struct ip group =
                        source ? ndp_question(target, source, own, packet) : ndp_probe(target, own, packet);
                return send_ndp(&w, group, packet);
        }
        struct arp arp = source ? arp_question(target, source, own) : arp_probe(target, own);
        return send_arp(&w, &arp);
}

int wire_probe(struct wire *w, bool early)
{
        if (w->ip.family == AF_INET6)
                ears_join_askers(&w->ear, early);
        return wire_request(w->sender, w->ifindex, w->own, NULL, &w->ip);
}

int wire_ask(struct wire *w, const struct ip *neighbour)
{
        if (neighbour->family != w->ip.family)
                return -EAFNOSUPPORT;
        return wire_request(w->sender, w->ifindex, w->own, &w->ip, neighbour);
}
