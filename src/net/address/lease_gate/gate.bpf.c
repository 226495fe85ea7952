/* The kernel part of the eBPF lease filter, which runs at the ingress and egress of every interface.
 *
 * The traffic of an address that this node holds passes until the lease expires. After that, the address can
 * be neither reached nor advertised, whatever the state of haven's processes. At ingress, the filter drops
 * packets that are sent to the address or ask for it. At egress, it drops packets that come from the address
 * or advertise it. The opposite direction stays open, so that a node that has lost the address can connect to
 * it like any other client.
 *
 * After an address has been removed normally, packets from it can still be queued, for example while the
 * kernel resolves a neighbor's MAC address. The filter drops such packets for a few more seconds.
 *
 * The same code serves every type of interface. All offsets are relative to the network header that the
 * kernel has found, so a packet looks the same on Ethernet, on a tunnel without a link header, and under VLAN
 * tags. A VLAN, bridge or bond is a separate interface with its own filters. Tags inside the packet are still
 * skipped, for packets that are sent on the underlying interface. Fragments need no special handling, because
 * each one carries the addresses.
 *
 * See RFC 826 for ARP, and RFC 4861 for neighbor discovery. */
#include "maps.h"

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/pkt_cls.h>
#include <stdbool.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#define VLAN_TAGS_MAX 2
/* The maximum number of IPv6 extension headers that the filter skips. RFC 8200 4.1 names six types of
 * extension header, and all but one may occur only once. Linux itself accepts at least eight headers. */
#define IPV6_EXTENSION_HEADERS_MAX 6
/* Enough for the link header, tags, IPv6 with extensions, and neighbor discovery. */
#define HEADER_BYTES_MAX 256

#define ND_SOLICITATION  135
#define ND_ADVERTISEMENT 136

/* The fixed part of an ARP packet. It is followed by the sender's hardware and protocol addresses, and then
 * the target's. */
struct arp_header {
        __be16 hardware, protocol;
        __u8 hardware_size, protocol_size;
        __be16 operation;
};

volatile struct gate_shared gate_shared = {0};

struct {
        __uint(type, BPF_MAP_TYPE_HASH);
        __uint(max_entries, GATE_ADDRESSES_MAX);
        __type(key, struct gate_key);
        __type(value, struct gate_entry);
} gate_guarded SEC(".maps");

struct {
        __uint(type, BPF_MAP_TYPE_HASH);
        __uint(max_entries, GATE_ADDRESSES_MAX);
        __uint(map_flags, BPF_F_NO_PREALLOC);
        __type(key, struct gate_mac_key);
        __type(value, __u8);
} gate_macs SEC(".maps");

enum direction { INGRESS, EGRESS };

/* How a packet concerns the address: as its source or destination (CLASS_TRAFFIC), or as the subject of ARP
 * or neighbor discovery (CLASS_DISCOVERY). */
enum packet_class { CLASS_TRAFFIC, CLASS_DISCOVERY };

/* Reads `size` bytes at `offset` from the start of the network header. Returns false if the packet is too
 * short; the kernel would reject such a packet anyway. bpf_skb_load_bytes_relative() can read only the
 * packet's linear part, and some drivers put only the link header there. If the read fails, the headers are
 * therefore pulled into the linear part and the read is repeated. */
static __noinline bool read_packet_bytes(struct __sk_buff *skb, __u32 offset, void *to, __u32 size)
{
        __u32 most = skb->len < HEADER_BYTES_MAX ? skb->len : HEADER_BYTES_MAX;

        if (bpf_skb_load_bytes_relative(skb, offset, to, size, BPF_HDR_START_NET) == 0)
                return true;
        return bpf_skb_pull_data(skb, most) == 0 &&
               bpf_skb_load_bytes_relative(skb, offset, to, size, BPF_HDR_START_NET) == 0;
}

#include "keep.bpf.h"

static __always_inline bool does_mode_block(struct __sk_buff *skb, const struct gate_entry *e,
                                            enum direction direction, enum packet_class packet_class)
{
        switch (e->mode) {
        case GATE_LEASED: return bpf_ktime_get_boot_ns() >= gate_shared.lease_end_ns;
        case GATE_KEEPING:
                return bpf_ktime_get_boot_ns() >= gate_shared.lease_end_ns ||
                       bpf_ktime_get_boot_ns() >= e->until_ns;
        case GATE_REAL_SERVER:
                if (packet_class == CLASS_TRAFFIC)
                        return false;
                /* fall through */
        case GATE_REMOVED:
                /* Drop only packets that this host itself sends. An outgoing packet with a nonzero
                 * ingress_ifindex came from another host and is merely being forwarded, to or from the new
                 * owner of the address. */
                return direction == EGRESS && skb->ingress_ifindex == 0 &&
                       bpf_ktime_get_boot_ns() < e->until_ns;
        default: return true;
        }
}

static __always_inline bool is_address_blocked(struct __sk_buff *skb, const struct gate_key *key,
                                               enum direction direction, enum packet_class packet_class)
{
        const struct gate_entry *e = bpf_map_lookup_elem(&gate_guarded, key);

        if (!e)
                return false;
        if (does_mode_block(skb, e, direction, packet_class))
                return true;
        struct gate_handover *h = e->has_handover ? bpf_map_lookup_elem(&gate_handovers, key) : nullptr;
        if (!h)
                return e->mode == GATE_KEEPING;
        if (e->mode == GATE_KEEPING)
                return !(direction == EGRESS && replace_source_of_solicitation(skb, h)) &&
                       !may_pass_keeper(skb, h, direction, packet_class);
        return e->mode == GATE_LEASED && packet_class == CLASS_TRAFFIC &&
               (direction == INGRESS ? !copy_to_keepers(skb, h) : is_reset_of_unknown_connection(skb, h));
}

/* Returns true if the packet must be dropped because of the IPv4 address at `offset`. */
static __always_inline bool is_ipv4_address_blocked(struct __sk_buff *skb, __u32 offset,
                                                    enum direction direction, enum packet_class packet_class)
{
        struct gate_key key = {.bytes = {[10] = 0xff, [11] = 0xff}};

        return read_packet_bytes(skb, offset, key.bytes + 12, 4) &&
               is_address_blocked(skb, &key, direction, packet_class);
}

static __always_inline bool is_ipv6_address_blocked(struct __sk_buff *skb, __u32 offset,
                                                    enum direction direction, enum packet_class packet_class)
{
        struct gate_key key;

        return read_packet_bytes(skb, offset, &key, sizeof(key)) &&
               is_address_blocked(skb, &key, direction, packet_class);
}

static __always_inline bool should_drop_ipv4(struct __sk_buff *skb, __u32 at, enum direction direction)
{
        return is_ipv4_address_blocked(
                skb,
                at + (direction == INGRESS ? offsetof(struct iphdr, daddr) : offsetof(struct iphdr, saddr)),
                direction, CLASS_TRAFFIC);
}

/* Returns true if the ARP packet at offset `at` must be dropped. The positions of its IP addresses are
 * computed from the hardware address length in the packet. That field can be trusted, because the kernel
 * ignores an ARP packet in which it differs from the interface's address length. */
static __always_inline bool should_drop_arp(struct __sk_buff *skb, __u32 at, enum direction direction)
{
        struct arp_header arp;

        if (!read_packet_bytes(skb, at, &arp, sizeof(arp)) || arp.protocol != bpf_htons(ETH_P_IP) ||
            arp.protocol_size != 4)
                return false;
        __u32 sender = at + sizeof(arp) + arp.hardware_size, target = sender + 4 + arp.hardware_size;

        return is_ipv4_address_blocked(skb, direction == INGRESS ? target : sender, direction,
                                       CLASS_DISCOVERY);
}

/* Finds the ICMPv6 header behind the IPv6 header at `at`. Returns false if there is none. Fragments and
 * encrypted packets can be ignored: the kernel drops fragmented neighbor discovery (RFC 6980), and a
 * decrypted packet passes through the filter again. */
static __always_inline bool find_icmpv6_header(struct __sk_buff *skb, __u32 at, __u32 *ret_at)
{
        __u8 next, head[2];

        if (!read_packet_bytes(skb, at + offsetof(struct ipv6hdr, nexthdr), &next, sizeof(next)))
                return false;
        at += sizeof(struct ipv6hdr);
        for (int i = 0; i <= IPV6_EXTENSION_HEADERS_MAX; i++) {
                if (next == IPPROTO_ICMPV6) {
                        *ret_at = at;
                        return true;
                }
                if (next != IPPROTO_HOPOPTS && next != IPPROTO_ROUTING && next != IPPROTO_DSTOPTS)
                        return false;
                if (!read_packet_bytes(skb, at, head, sizeof(head)))
                        return false;
                next = head[0];
                at += (head[1] + 1U) * 8;
        }
        return false;
}

static __always_inline bool should_drop_ipv6(struct __sk_buff *skb, __u32 at, enum direction direction)
{
        __u32 icmp;
        __u8 type;

        if (is_ipv6_address_blocked(skb,
                                    at + (direction == INGRESS ? offsetof(struct ipv6hdr, daddr)
                                                               : offsetof(struct ipv6hdr, saddr)),
                                    direction, CLASS_TRAFFIC))
                return true;
        if (!find_icmpv6_header(skb, at, &icmp) || !read_packet_bytes(skb, icmp, &type, sizeof(type)))
                return false;
        /* Check incoming solicitations and outgoing advertisements. */
        return type == (direction == INGRESS ? ND_SOLICITATION : ND_ADVERTISEMENT) &&
               is_ipv6_address_blocked(skb, icmp + 8, direction, CLASS_DISCOVERY);
}

/* Returns true if the frame is to or from a virtual MAC address that this node must not use, because the
 * address is blocked or the lease has expired. */
static __always_inline bool is_mac_blocked(struct __sk_buff *skb, enum direction direction)
{
        struct gate_mac_key key = {.ifindex = skb->ifindex};

        if (!gate_shared.has_macs ||
            bpf_skb_load_bytes(skb, direction == INGRESS ? 0 : ETH_ALEN, key.mac, ETH_ALEN) != 0)
                return false;
        const __u8 *mode = bpf_map_lookup_elem(&gate_macs, &key);
        return mode && (*mode != GATE_LEASED || bpf_ktime_get_boot_ns() >= gate_shared.lease_end_ns);
}

static __always_inline int filter_packet(struct __sk_buff *skb, enum direction direction)
{
        __be16 protocol = (__be16)skb->protocol, tag[2];
        bool shut = false;
        __u32 at = 0;

        if (is_mac_blocked(skb, direction))
                return TC_ACT_SHOT;
        for (int i = 0; i < VLAN_TAGS_MAX; i++) {
                if (protocol != bpf_htons(ETH_P_8021Q) && protocol != bpf_htons(ETH_P_8021AD))
                        break;
                if (!read_packet_bytes(skb, at, tag, sizeof(tag)))
                        return TC_ACT_UNSPEC;
                protocol = tag[1];
                at += sizeof(tag);
        }
        if (protocol == bpf_htons(ETH_P_IP))
                shut = should_drop_ipv4(skb, at, direction);
        else if (protocol == bpf_htons(ETH_P_IPV6))
                shut = should_drop_ipv6(skb, at, direction);
        else if (protocol == bpf_htons(ETH_P_ARP))
                shut = should_drop_arp(skb, at, direction);
        /* Unlike TC_ACT_OK, TC_ACT_UNSPEC lets the filters of other software run after this one. */
        return shut ? TC_ACT_SHOT : TC_ACT_UNSPEC;
}

SEC("tc")
int haven_gate_in(struct __sk_buff *skb)
{
        return filter_packet(skb, INGRESS);
}

SEC("tc")
int haven_gate_out(struct __sk_buff *skb)
{
        return filter_packet(skb, EGRESS);
}

char gate_license[] SEC("license") = "GPL";
