/* Sends the announcements, probes and verification requests of a virtual IP, and classifies the packets that
 * arrive for it. */
#include "net/address/neighbor/endpoint.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "net/address/neighbor/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <linux/pkt_sched.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct neighbor_endpoint {
        struct neighbor_subscription subscription;
        int send_socket;
        unsigned ifindex;
        char device[IFNAMSIZ];
        struct mac own_mac;
        struct ip ip;
        bool is_router; /* This host forwards packets on the interface. */
        neighbor_event_fn *on_event;
        void *user;
};

int neighbor_open_send_socket(void)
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

static void on_packet(void *user, const struct neighbor_packet *packet)
{
        struct neighbor_endpoint *endpoint = user;
        struct neighbor_event heard =
                endpoint->ip.family == AF_INET
                        ? neighbor_classify_arp(&packet->arp, packet->to_us, &endpoint->ip, endpoint->own_mac)
                        : neighbor_classify_ndp(&packet->ndp, &packet->source, &packet->to, &endpoint->ip,
                                                endpoint->own_mac);

        if (heard.type != NEIGHBOR_EVENT_NONE)
                endpoint->on_event(endpoint->user, &heard); /* The callback might free the endpoint. */
}

void neighbor_receive_pending(struct neighbor_endpoint *endpoint)
{
        neighbor_listener_drain(endpoint->subscription.listener);
}

int neighbor_endpoint_new(uv_loop_t *loop, int sender, struct neighbor_listener **all,
                          const struct neighbor_interface *place, const struct ip *ip,
                          neighbor_event_fn *on_heard, void *user, struct neighbor_endpoint **ret_endpoint)
{
        struct neighbor_endpoint *endpoint = calloc(1, sizeof(*endpoint));

        if (!endpoint)
                return -ENOMEM;
        *endpoint = (struct neighbor_endpoint){.send_socket = sender,
                                               .ifindex = place->ifindex,
                                               .own_mac = place->own_mac,
                                               .ip = *ip,
                                               .on_event = on_heard,
                                               .user = user};
        text_copy(endpoint->device, sizeof(endpoint->device), place->device);
        neighbor_refresh_router_flag(endpoint);
        endpoint->subscription =
                (struct neighbor_subscription){.ip = *ip, .on_packet = on_packet, .user = endpoint};
        int r = neighbor_listener_subscribe(loop, all, endpoint->ifindex, &endpoint->subscription);
        if (r < 0) {
                free(endpoint);
                return r;
        }
        *ret_endpoint = endpoint;
        return 0;
}

void neighbor_endpoint_free(struct neighbor_endpoint *endpoint)
{
        if (!endpoint)
                return;
        neighbor_listener_unsubscribe(&endpoint->subscription);
        free(endpoint);
}

void neighbor_endpoint_set_mac(struct neighbor_endpoint *endpoint, struct mac own)
{
        endpoint->own_mac = own;
}

void neighbor_set_listen_mode(struct neighbor_endpoint *endpoint, enum neighbor_listen_mode attention)
{
        neighbor_listener_set_mode(&endpoint->subscription, attention);
}

void neighbor_refresh_router_flag(struct neighbor_endpoint *endpoint)
{
        if (endpoint->ip.family == AF_INET6)
                endpoint->is_router = file_read_number(PATH_FORMAT("/proc/sys/net/ipv6/conf/%s/forwarding",
                                                                   endpoint->device),
                                                       endpoint->is_router) != 0;
}

static int send_frame(struct neighbor_endpoint *endpoint, struct mac to, const uint8_t *packet, size_t size)
{
        struct sockaddr_ll address = {.sll_family = AF_PACKET,
                                      .sll_protocol =
                                              htons(endpoint->ip.family == AF_INET ? ETH_P_ARP : ETH_P_IPV6),
                                      .sll_ifindex = (int)endpoint->ifindex,
                                      .sll_halen = sizeof(to.bytes)};

        memcpy(address.sll_addr, to.bytes, sizeof(to.bytes));
        if (sendto(endpoint->send_socket, packet, size, 0, (struct sockaddr *)&address, sizeof(address)) ==
            -1)
                return -errno;
        return 0;
}

static int send_arp(struct neighbor_endpoint *endpoint, const struct arp_packet *arp)
{
        uint8_t packet[ARP_PACKET_SIZE];

        arp_encode(arp, packet);
        return send_frame(endpoint, MAC_BROADCAST, packet, sizeof(packet));
}

static int send_ndp(struct neighbor_endpoint *endpoint, struct ip destination,
                    const uint8_t packet[static NDP_PACKET_SIZE])
{
        return send_frame(endpoint, ndp_multicast_mac(&destination), packet, NDP_PACKET_SIZE);
}

int neighbor_send_announcement(struct neighbor_endpoint *endpoint)
{
        uint8_t packet[NDP_PACKET_SIZE];

        if (endpoint->ip.family == AF_INET6) {
                struct ip all =
                        ndp_build_announcement(&endpoint->ip, endpoint->own_mac, endpoint->is_router, packet);
                return send_ndp(endpoint, all, packet);
        }
        struct arp_packet request = arp_build_announcement(ARP_REQUEST, &endpoint->ip, endpoint->own_mac);
        struct arp_packet reply = arp_build_announcement(ARP_REPLY, &endpoint->ip, endpoint->own_mac);
        int r = send_arp(endpoint, &request);
        int second = send_arp(endpoint, &reply);
        return r < 0 ? r : second;
}

int neighbor_send_mac_request(int sender, unsigned ifindex, struct mac own, const struct ip *source,
                              const struct ip *target)
{
        struct neighbor_endpoint endpoint = {.send_socket = sender, .ifindex = ifindex, .ip = *target};
        uint8_t packet[NDP_PACKET_SIZE];

        if (target->family == AF_INET6) {
                struct ip group = source ? ndp_build_solicitation(target, source, own, packet)
                                         : ndp_build_probe(target, own, packet);
                return send_ndp(&endpoint, group, packet);
        }
        struct arp_packet arp =
                source ? arp_build_request(target, source, own) : arp_build_probe(target, own);
        return send_arp(&endpoint, &arp);
}

int neighbor_send_duplicate_probe(struct neighbor_endpoint *endpoint, bool early)
{
        if (endpoint->ip.family == AF_INET6)
                neighbor_listener_join_multicast(&endpoint->subscription, early);
        return neighbor_send_mac_request(endpoint->send_socket, endpoint->ifindex, endpoint->own_mac, nullptr,
                                         &endpoint->ip);
}

int neighbor_send_verify_request(struct neighbor_endpoint *endpoint, const struct ip *neighbour)
{
        if (neighbour->family != endpoint->ip.family)
                return -EAFNOSUPPORT;
        return neighbor_send_mac_request(endpoint->send_socket, endpoint->ifindex, endpoint->own_mac,
                                         &endpoint->ip, neighbour);
}
