/* The part of the eBPF lease filter that lets TCP connections outlive a switchover (setting `keep-connections`).
 * Included only by gate.bpf.c. See docs/internals/lease-gate.md.
 *
 * The owner of the address sends a copy of each segment for which it has no socket to all keepers, the former
 * owners that still have connections. A keeper accepts a segment of its own connections and drops any other.
 * Keepers never forward, so no packet can loop. */
#pragma once

#include <linux/tcp.h>

#define ARP_REQUEST               1
#define IP_FRAGMENT_BITS          0x3fff
#define VLAN_ID_BITS              0xfff
#define ICMP_UNREACHABLE          3
#define ICMP_FRAGMENTATION_NEEDED 4
#define ICMPV6_PACKET_TOO_BIG     2
#define ICMPV6_CHECKSUM_AT        2

struct {
        __uint(type, BPF_MAP_TYPE_HASH);
        __uint(max_entries, GATE_ADDRESSES_MAX);
        __uint(map_flags, BPF_F_NO_PREALLOC);
        __type(key, struct gate_key);
        __type(value, struct gate_handover);
} gate_handovers SEC(".maps");

struct segment {
        union {
                struct iphdr v4;
                struct ipv6hdr v6;
        } ip;
        union {
                struct tcphdr tcp;
                struct {
                        __u8 type, code;
                } icmp;
        };
};

enum segment_kind {
        SEGMENT_NONE,
        SEGMENT_OF_CONNECTION,
        SEGMENT_OF_CLOSED_CONNECTION,
        SEGMENT_WITHOUT_SOCKET,
        SEGMENT_TOO_BIG /* Not a segment, but the ICMP error with which a router reports the path MTU. */
};

/* Returns the protocol of the packet, or 0 if it is a fragment or too short. */
static __noinline __u8 read_segment(struct __sk_buff *skb, struct segment *s)
{
        if (skb->protocol == bpf_htons(ETH_P_IP) && read_packet_bytes(skb, 0, &s->ip.v4, sizeof(s->ip.v4)) &&
            !(s->ip.v4.frag_off & bpf_htons(IP_FRAGMENT_BITS)) &&
            read_packet_bytes(skb, s->ip.v4.ihl * 4U, &s->tcp, sizeof(s->tcp)))
                return s->ip.v4.protocol;
        if (skb->protocol == bpf_htons(ETH_P_IPV6) &&
            read_packet_bytes(skb, 0, &s->ip.v6, sizeof(s->ip.v6)) &&
            read_packet_bytes(skb, sizeof(s->ip.v6), &s->tcp, sizeof(s->tcp)))
                return s->ip.v6.nexthdr;
        return 0;
}

/* Returns true if the packet is on the address's own interface, and does not merely pass it for a VLAN. */
static __always_inline bool is_on_own_network(const struct __sk_buff *skb, const struct gate_handover *h)
{
        return h->ifindex == skb->ifindex && !(skb->vlan_present && (skb->vlan_tci & VLAN_ID_BITS));
}

static __always_inline struct bpf_sock *find_socket(struct __sk_buff *skb, const struct segment *s)
{
        struct bpf_sock_tuple t = {0};

        if (skb->protocol == bpf_htons(ETH_P_IP)) {
                t.ipv4.saddr = s->ip.v4.saddr;
                t.ipv4.daddr = s->ip.v4.daddr;
                t.ipv4.sport = s->tcp.source;
                t.ipv4.dport = s->tcp.dest;
                return bpf_skc_lookup_tcp(skb, &t, sizeof(t.ipv4), BPF_F_CURRENT_NETNS, 0);
        }
        __builtin_memcpy(t.ipv6.saddr, &s->ip.v6.saddr, sizeof(t.ipv6.saddr));
        __builtin_memcpy(t.ipv6.daddr, &s->ip.v6.daddr, sizeof(t.ipv6.daddr));
        t.ipv6.sport = s->tcp.source;
        t.ipv6.dport = s->tcp.dest;
        return bpf_skc_lookup_tcp(skb, &t, sizeof(t.ipv6), BPF_F_CURRENT_NETNS, 0);
}

/* Classifies an incoming packet. One that opens a connection is SEGMENT_NONE. A handshake that ends with a
 * SYN cookie has no socket yet, but counts as a connection. */
static __noinline enum segment_kind classify_segment(struct __sk_buff *skb)
{
        struct segment s = {0};
        __u8 protocol = read_segment(skb, &s);

        if ((protocol == IPPROTO_ICMP && s.icmp.type == ICMP_UNREACHABLE &&
             s.icmp.code == ICMP_FRAGMENTATION_NEEDED) ||
            (protocol == IPPROTO_ICMPV6 && s.icmp.type == ICMPV6_PACKET_TOO_BIG))
                return SEGMENT_TOO_BIG;
        if (protocol != IPPROTO_TCP || s.tcp.syn)
                return SEGMENT_NONE;
        struct bpf_sock *socket = find_socket(skb, &s);
        if (!socket)
                return SEGMENT_WITHOUT_SOCKET;
        enum segment_kind kind = SEGMENT_OF_CONNECTION;
        if (socket->state == BPF_TCP_TIME_WAIT)
                kind = SEGMENT_OF_CLOSED_CONNECTION;
        else if (socket->state == BPF_TCP_LISTEN &&
                 bpf_tcp_check_syncookie(socket, &s.ip, sizeof(s.ip), &s.tcp, sizeof(s.tcp)) != 0)
                kind = SEGMENT_WITHOUT_SOCKET;
        bpf_sk_release(socket);
        return kind;
}

/* On the owner: sends a copy of the packet to the keepers if it can be theirs. If its connection is closed here,
 * the client may have reused the port on a keeper. The packet itself always continues here, because a connection
 * that this node translates has no socket either. Returns false if the packet has been damaged. */
static __noinline bool copy_to_keepers(struct __sk_buff *skb, const struct gate_handover *h)
{
        __u8 macs[2 * ETH_ALEN]; /* The destination, which is this node, and the source. */

        if (!is_on_own_network(skb, h))
                return true;
        enum segment_kind kind = classify_segment(skb);
        if (kind == SEGMENT_NONE || kind == SEGMENT_OF_CONNECTION ||
            bpf_skb_load_bytes(skb, 0, macs, sizeof(macs)) != 0 ||
            bpf_skb_store_bytes(skb, ETH_ALEN, macs, ETH_ALEN, 0) != 0)
                return true;
        for (__u32 i = 0; i < GATE_KEEPERS_MAX; i++)
                if (i < h->keeper_count && bpf_skb_store_bytes(skb, 0, h->keeper[i], ETH_ALEN, 0) == 0)
                        bpf_clone_redirect(skb, skb->ifindex, 0);
        return bpf_skb_store_bytes(skb, 0, macs, sizeof(macs), 0) == 0;
}

/* On the owner: returns true for the kernel's answer to a segment without a socket, which would end a kept
 * connection. Every other reset of this node has the ACK flag. Connections that arrive on other interfaces cannot
 * be kept, so their resets pass. */
static __noinline bool is_reset_of_unknown_connection(struct __sk_buff *skb, const struct gate_handover *h)
{
        struct segment s = {0};

        return skb->ingress_ifindex == 0 && (h->ifindex == 0 || is_on_own_network(skb, h)) &&
               read_segment(skb, &s) == IPPROTO_TCP && s.tcp.rst && !s.tcp.ack;
}

static __always_inline bool is_from_owner(struct __sk_buff *skb, const struct gate_handover *h)
{
        __u8 source[ETH_ALEN], difference = 0;

        if (bpf_skb_load_bytes(skb, ETH_ALEN, source, sizeof(source)) != 0)
                return false;
        for (int i = 0; i < ETH_ALEN; i++)
                difference |= source[i] ^ h->owner[i];
        return difference == 0;
}

/* On a keeper: returns true if the packet may pass.
 *
 * The keeper never advertises the address, and on the address's network it only continues its connections. What
 * arrives on another interface is on its way to that network through a bridge or bond, or comes from the keeper's
 * own programs, containers and routed clients. These cannot reach the new owner while the address is local, so
 * they are served here. */
static __noinline bool may_pass_keeper(struct __sk_buff *skb, struct gate_handover *h,
                                       enum direction direction, enum packet_class packet_class)
{
        struct segment s = {0};

        if (direction == EGRESS && skb->ingress_ifindex != 0)
                return true; /* This host only routes or bridges the packet. */
        if (packet_class == CLASS_DISCOVERY)
                return direction == INGRESS && !is_on_own_network(skb, h);
        if (!is_on_own_network(skb, h))
                return true;
        if (direction == EGRESS)
                return read_segment(skb, &s) == IPPROTO_TCP && (s.tcp.ack || !s.tcp.syn);
        if (!h->has_copy_arrived && is_from_owner(skb, h))
                h->has_copy_arrived = true;
        enum segment_kind kind = classify_segment(skb);
        return kind != SEGMENT_NONE && kind != SEGMENT_WITHOUT_SOCKET;
}

static __always_inline bool replace_arp_sender(struct __sk_buff *skb, const struct gate_key *own)
{
        struct arp_header arp;

        return read_packet_bytes(skb, 0, &arp, sizeof(arp)) && arp.operation == bpf_htons(ARP_REQUEST) &&
               arp.hardware_size == ETH_ALEN &&
               bpf_skb_store_bytes(skb, ETH_HLEN + sizeof(arp) + ETH_ALEN, own->bytes + 12, 4, 0) == 0;
}

static __always_inline bool replace_solicitation_source(struct __sk_buff *skb, const struct gate_key *own)
{
        struct ipv6hdr ip;
        struct gate_key source = *own;
        __u8 type;

        if (!read_packet_bytes(skb, 0, &ip, sizeof(ip)) || ip.nexthdr != IPPROTO_ICMPV6 ||
            !read_packet_bytes(skb, sizeof(ip), &type, sizeof(type)) || type != ND_SOLICITATION)
                return false;
        __s64 difference =
                bpf_csum_diff((__be32 *)&ip.saddr, sizeof(ip.saddr), (__be32 *)&source, sizeof(source), 0);
        return bpf_skb_store_bytes(skb, ETH_HLEN + offsetof(struct ipv6hdr, saddr), &source, sizeof(source),
                                   0) == 0 &&
               bpf_l4_csum_replace(skb, ETH_HLEN + sizeof(ip) + ICMPV6_CHECKSUM_AT, 0, difference,
                                   BPF_F_PSEUDO_HDR) == 0;
}

/* On a keeper: the kernel asks for a client's MAC address in the name of the address that is sending. The client
 * would then send its new connections here, so the request is made in the name of the node. Returns true if the
 * packet was such a request. */
static __noinline bool replace_source_of_solicitation(struct __sk_buff *skb, const struct gate_handover *h)
{
        if (skb->ingress_ifindex != 0)
                return false;
        if (skb->protocol == bpf_htons(ETH_P_ARP))
                return replace_arp_sender(skb, &h->own);
        return skb->protocol == bpf_htons(ETH_P_IPV6) && replace_solicitation_source(skb, &h->own);
}
