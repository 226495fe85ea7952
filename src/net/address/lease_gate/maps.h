/* The data structures that the eBPF lease filter (gate.bpf.c) shares with haven-core. This header is compiled
 * for both. */
#pragma once

#include <linux/types.h>

#define GATE_ADDRESSES_MAX 1024

/* The global variable of the lease filter's eBPF programs. haven-core maps it, and renews the lease with a
 * single store. */
struct gate_shared {
        /* The lease expiry on CLOCK_BOOTTIME. On 32-bit x86, only an aligned store is atomic. */
        __aligned_u64 lease_end_ns;
        __u32 instance; /* Identifies the havend that loaded the filter. */
        __u32 has_macs; /* Nonzero once the map gate_macs has had an entry. */
};

/* An IP address as a map key. IPv4 is stored as ::ffff:a.b.c.d. This cannot collide with the address of an
 * IPv6 packet, because such addresses never appear on the network (RFC 4291 2.5.5.2). */
struct gate_key {
        __u8 bytes[16];
};

/* A virtual MAC address on its macvlan interface, as a map key. The value is GATE_LEASED or GATE_BLOCKED. The
 * key includes the interface so that the MAC address is blocked only there. A bridge on this node must still
 * forward the active node's frames, which have the same MAC address. */
struct gate_mac_key {
        __u32 ifindex;
        __u8 mac[6];
        __u8 unused[2];
};

enum gate_mode {
        GATE_LEASED,  /* Traffic passes until the lease expires. */
        GATE_BLOCKED, /* All traffic is blocked. */
        GATE_REMOVED, /* The address was removed; drop what this host still sends from it until `until_ns`. */
        /* Like GATE_REMOVED, but this node still uses the address as a real server behind the load balancer,
         * so drop only its ARP and neighbor discovery. */
        GATE_REAL_SERVER,
        /* The address has moved, and this node only keeps its established TCP connections. They pass until the
         * lease expires, and at most until `until_ns`. */
        GATE_KEEPING,
};

#define GATE_KEEPERS_MAX 4

/* What the filter needs for an address whose connections this node or other nodes keep (keep.bpf.h). */
struct gate_handover {
        __u32 ifindex; /* The interface of the address, or 0 until a restarted haven-core knows the keepers. */
        struct gate_key
                own; /* For GATE_KEEPING: this node's own address there, or the unspecified address. */
        /* For GATE_LEASED: the MAC addresses of the nodes that keep connections. */
        __u32 keeper_count;
        __u8 keeper[GATE_KEEPERS_MAX][6];
        /* For GATE_KEEPING: the owner's MAC address, and whether the filter has seen a packet from there. */
        __u8 owner[6];
        __u8 has_copy_arrived;
};

struct gate_entry {
        /* The CLOCK_BOOTTIME time at which GATE_REMOVED, GATE_REAL_SERVER or GATE_KEEPING ends. */
        __u64 until_ns;
        __u8 mode;         /* A value of enum gate_mode. */
        __u8 prefix;       /* The prefix length, which a later havend needs to remove the address. */
        __u8 has_handover; /* The address has a struct gate_handover. */
        __u8 unused[5];
};
