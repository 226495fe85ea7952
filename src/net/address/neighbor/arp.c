/* Builds and parses the ARP packets with which haven-core probes, announces and verifies IPv4 addresses. */
#include "net/address/neighbor/arp.h"

#include "base/bytes.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define HARDWARE_ETHERNET 1
#define PROTOCOL_IPV4     0x0800

void arp_encode(const struct arp_packet *arp, uint8_t packet[static ARP_PACKET_SIZE])
{
        struct writer w;

        writer_init(&w, packet, ARP_PACKET_SIZE);
        writer_put_u16(&w, HARDWARE_ETHERNET);
        writer_put_u16(&w, PROTOCOL_IPV4);
        writer_put_u8(&w, sizeof(arp->sender_mac.bytes));
        writer_put_u8(&w, 4);
        writer_put_u16(&w, (uint16_t)arp->operation);
        writer_put_bytes(&w, arp->sender_mac.bytes, 6);
        writer_put_bytes(&w, arp->sender_ip.bytes, 4);
        writer_put_bytes(&w, arp->target_mac.bytes, 6);
        writer_put_bytes(&w, arp->target_ip.bytes, 4);
        assert(!w.failed && w.at == w.end);
}

static void read_address_pair(struct reader *r, struct mac *ret_mac, struct ip *ret_ip)
{
        const uint8_t *mac = reader_get_bytes(r, 6);
        const uint8_t *ip = reader_get_bytes(r, 4);

        if (!mac || !ip)
                return;
        memcpy(ret_mac->bytes, mac, 6);
        *ret_ip = (struct ip){.family = AF_INET};
        memcpy(ret_ip->bytes, ip, 4);
}

int arp_decode(const void *packet, size_t size, struct arp_packet *ret_arp)
{
        struct reader r;
        struct arp_packet arp = {0};

        reader_init(&r, packet, size);
        uint16_t hardware = reader_get_u16(&r), protocol = reader_get_u16(&r);
        uint8_t mac_size = reader_get_u8(&r), ip_size_given = reader_get_u8(&r);
        uint16_t operation = reader_get_u16(&r);
        read_address_pair(&r, &arp.sender_mac, &arp.sender_ip);
        read_address_pair(&r, &arp.target_mac, &arp.target_ip);
        if (r.failed || hardware != HARDWARE_ETHERNET || protocol != PROTOCOL_IPV4 || mac_size != 6 ||
            ip_size_given != 4 || (operation != ARP_REQUEST && operation != ARP_REPLY))
                return -EBADMSG;
        arp.operation = (enum arp_operation)operation;
        *ret_arp = arp;
        return 0;
}

struct arp_packet arp_build_announcement(enum arp_operation form, const struct ip *ip, struct mac own)
{
        struct arp_packet arp = {.operation = form, .sender_mac = own, .sender_ip = *ip, .target_ip = *ip};

        if (form == ARP_REPLY)
                arp.target_mac = own;
        return arp;
}

struct arp_packet arp_build_probe(const struct ip *ip, struct mac own)
{
        return (struct arp_packet){.operation = ARP_REQUEST,
                                   .sender_mac = own,
                                   .sender_ip = {.family = AF_INET},
                                   .target_ip = *ip};
}

struct arp_packet arp_build_request(const struct ip *neighbour, const struct ip *ip, struct mac own)
{
        return (struct arp_packet){
                .operation = ARP_REQUEST, .sender_mac = own, .sender_ip = *ip, .target_ip = *neighbour};
}
