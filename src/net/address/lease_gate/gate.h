/* The eBPF lease filter ("gate"), with which the kernel itself drops the traffic of a virtual IP once the
 * node's lease has expired. See docs/internals/lease-gate.md.
 *
 * Two small programs (gate.bpf.c) are attached at the ingress and egress of every interface. They drop a
 * packet if it concerns a registered address and the lease has expired. The deadline is one word of shared
 * memory, so renewing the lease needs no system call. It is an absolute time on the kernel's CLOCK_BOOTTIME,
 * so it takes effect even if all of haven's processes are frozen.
 *
 * Attached programs stay in the kernel after their process has exited. lease_gate_new() loads new programs
 * and maps, and attaching them atomically replaces those of an earlier process. The caller must therefore
 * register the addresses before it attaches the filter. This module makes no decisions. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "net/address/lease_gate/hook.h"
#include "net/address/mac.h"
#include "net/address/netlink/netlink.h"

#include <errno.h>
#include <stddef.h>

struct lease_gate;

#define LEASE_GATE_ERROR_SIZE 200

/* Loads the eBPF lease filter, whose lease is initially expired, and verifies with test packets that it
 * blocks traffic after the deadline. `instance` distinguishes this havend from others. Returns 0, or a
 * negative errno with a message in `reason`. */
[[nodiscard]] int lease_gate_new(uint32_t instance, struct lease_gate **ret_gate,
                                 char reason[static LEASE_GATE_ERROR_SIZE]);
/* Frees `g`, which may be NULL. Attached programs stay in the kernel. */
void lease_gate_free(struct lease_gate *g);

/* Sets the time until which the traffic of leased addresses passes. */
void lease_gate_set_expiry(struct lease_gate *g, instant end);
/* Registers an address in the eBPF lease filter. With `leased`, its traffic passes until the lease expires;
 * otherwise it is blocked immediately. Returns 0 or a negative errno. */
[[nodiscard]] int lease_gate_add_address(struct lease_gate *g, const struct ip *ip, uint8_t prefix,
                                         bool leased);
/* Lets only the established TCP connections of the address pass, until the lease expires or `until` is reached
 * (keep.bpf.h). `own` is this node's address on the interface. Returns 0 or a negative errno. */
[[nodiscard]] int lease_gate_keep_connections(struct lease_gate *g, const struct ip *ip, uint8_t prefix,
                                              unsigned ifindex, const struct ip *own, instant until);
/* Sets the nodes to which the segments of unknown connections are sent while the address is leased. Only the
 * first GATE_KEEPERS_MAX are used. Returns 0 or a negative errno. */
[[nodiscard]] int lease_gate_set_keepers(struct lease_gate *g, const struct ip *ip, unsigned ifindex,
                                         const struct mac *keeper, size_t count);
/* Returns true if a packet for the kept address has arrived from `owner` since the first call with that owner. */
bool lease_gate_has_copy_arrived(struct lease_gate *g, const struct ip *ip, struct mac owner);
/* lease_gate_mark_removed() records that the address has been removed from the kernel. For
 * GATE_REMOVED_LINGER_S more seconds, the filter drops packets that this host still sends from the address;
 * all other traffic passes. `served` means that the address stays configured because this node is a real
 * server behind the load balancer (director/loopback_vip.h). In that case only the host's ARP and
 * neighbor discovery packets that advertise the address are dropped. */
#define GATE_REMOVED_LINGER_S 5
void lease_gate_mark_removed(struct lease_gate *g, const struct ip *ip, bool served);
/* Lets ordinary traffic pass again for a removed address, because this node now uses it as a real server
 * behind the load balancer. The effect is that of lease_gate_mark_removed() with `served`. Does nothing
 * unless the address is marked as removed. */
void lease_gate_mark_real_server(struct lease_gate *g, const struct ip *ip);

/* Registers a virtual MAC address on its macvlan interface, like lease_gate_add_address(). Returns 0 or a
 * negative errno. */
[[nodiscard]] int lease_gate_add_mac(struct lease_gate *g, unsigned ifindex, struct mac mac, bool leased);
void lease_gate_remove_mac(struct lease_gate *g, unsigned ifindex, struct mac mac);

/* Tests whether an Ethernet frame would be dropped now. Returns 0 or a negative errno. */
[[nodiscard]] int lease_gate_test_frame(struct lease_gate *g, enum gate_direction direction,
                                        const void *frame, size_t size, bool *ret_dropped);

/* Returns the descriptors of the eBPF programs by direction. They remain valid as long as `g` exists. */
const int *lease_gate_program_fds(const struct lease_gate *g);
/* Attaches the eBPF lease filter to the clsact qdisc of one interface. Returns 0 or a negative errno. */
[[nodiscard]] int lease_gate_attach(struct lease_gate *g, struct netlink *n, unsigned ifindex);
/* GATE_ERROR_EXCLUDED means that an interface has a virtual IP but is listed in `gate-exclude`.
 * lease_gate_attach_error_text() explains this code and the errors of lease_gate_attach(). */
#define GATE_ERROR_EXCLUDED (-ECANCELED)
const char *lease_gate_attach_error_text(int error);

/* lease_gate_for_each_leftover_ip() calls `on_found` for each address in the filter that an earlier process
 * has attached to the interface: the registered ones, and those that were recently removed from the node. It
 * returns 0, even if no filter is attached, or a negative errno. -EPERM means that this process may not read
 * the filter. */
typedef void lease_gate_address_fn(void *user, const struct ip *ip, uint8_t prefix);
int lease_gate_for_each_leftover_ip(uint32_t instance, struct netlink *n, unsigned ifindex,
                                    lease_gate_address_fn *on_found, void *user);

/* Makes this havend's eBPF lease filter pass all packets, and detaches it from all interfaces, which is slow
 * (cleanup.c). Also deletes the unused interfaces of virtual MAC addresses. Needs neither libbpf nor a struct
 * lease_gate. */
int lease_gate_detach_all(uint32_t instance);
