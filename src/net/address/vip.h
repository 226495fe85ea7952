/* The public interface for virtual IPs: adding them to the kernel, announcing them to the neighbors,
 * verifying that they are reachable, and releasing them.
 *
 * Each process has one `struct vip_manager`, which owns the rtnetlink and packet sockets and monitors the
 * interfaces. Each configured virtual IP is a `struct address`. All functions and callbacks run in the given
 * libuv loop. This module does not decide on which node an address belongs.
 *
 * The relevant standards are RFC 826 (ARP), RFC 5227 (IPv4 conflict detection and announcements) and RFC 4861
 * (neighbor discovery; 7.2.6 for unsolicited advertisements). IPv6 addresses skip the kernel's duplicate
 * address detection (IFA_F_NODAD in linux/if_addr.h). */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "base/net/route.h"
#include "net/address/mac.h"

#include <stddef.h>
#include <uv.h>

struct vip_manager;
struct address;

enum address_state {
        /* The interface is missing or not known yet, or the duplicate address probe is waiting for a carrier.
         * address_status_text() gives the reason. */
        ADDRESS_WAITING,
        ADDRESS_ABSENT,    /* The interface is known, and this node does not hold the address. */
        ADDRESS_PROBING,   /* Checking whether another host answers for the address. */
        ADDRESS_HELD,      /* Added to the kernel and announced, but not verified yet. */
        ADDRESS_VERIFIED,  /* Added, and the neighbors are confirmed to send its traffic to this node. */
        ADDRESS_DUPLICATE, /* Not added, because another host answers for it. */
};

enum address_event {
        ADDRESS_EV_ACQUIRED, /* The address was added, and the first announcement was sent. */
        ADDRESS_EV_REFUSED,  /* The address was not added; `text` names the other host or the error. */
        ADDRESS_EV_RELEASED, /* The address was removed from the kernel. */
        /* The neighbors have confirmed for the first time that they send the address's traffic to this node.
         * `text` names a neighbor and the time that this took. */
        ADDRESS_EV_VERIFIED,
        ADDRESS_EV_UNVERIFIED, /* Not verified within VERIFY_TIMEOUT_S; the announcements continue. */
        ADDRESS_EV_REMOVED_AND_RESTORED, /* Other software or the kernel removed the address, and it was restored. */
        /* The address is gone, because other software removed it too often or it cannot be added again. */
        ADDRESS_EV_LOST,
        /* Another host claims the address that this node holds, and haven has announced it again in response.
         * `text` contains that host's MAC address. */
        ADDRESS_EV_CONFLICT,
        /* A route cannot be added and will be retried, or all routes have now been added. */
        ADDRESS_EV_ROUTE_STATUS,
        /* The interface is down, has no carrier, or is gone. This is reported even if the address is not
         * held. If the address was being acquired, or was held on an interface that has disappeared, it is
         * added automatically as soon as possible. */
        ADDRESS_EV_CARRIER_LOST,
        ADDRESS_EV_CARRIER_RESTORED,
};

typedef void address_event_fn(void *user, struct address *a, enum address_event event, const char *text);

#define ADDRESS_ROUTES_MAX 16
#define ADDRESS_RULES_MAX  8

/* Whether an address is the source of outgoing connections, and for which hosts it is not. */
struct address_outgoing {
        bool is_source;
        struct ip *exempt;
        size_t exempt_count;
};

/* The routes of an address. They are added after the address, and removed before it. */
struct address_routes {
        const struct route *route; /* Each route uses the address as its source. */
        size_t count;
        /* The routing table for these routes and for all packets from the address. 0 selects the main table,
         * without a policy rule. */
        uint32_t table;
        const struct route_rule *rule; /* Further packets that use `table`, which must not be 0. */
        size_t rule_count;
};

/* The settings that can change while the address exists. */
struct address_options {
        const char *label;      /* IPv4 only: the suffix after the interface name; "" or NULL for none. */
        struct ip broadcast;    /* IPv4 only; derived from the prefix if the family is 0. */
        span announce_interval; /* 0 for no periodic announcements. */
        int announce_repeat;    /* How many times each periodic announcement is sent; 0 counts as 1. */
        uint32_t metric;        /* The metric of the route to the address's network; 0 for the default. */
};

struct address_spec {
        struct ip ip;
        uint8_t prefix;
        /* "" or NULL selects the interface whose network covers the address. For a /32 or /128 address
         * outside all networks, it selects the interface of the default route. */
        const char *device;
        /* Hosts that must confirm that the address is reachable. They are asked in addition to the gateway
         * and the hosts in the kernel's neighbor table. */
        const struct ip *verify;
        size_t verify_count;
        struct mac mac;   /* The virtual MAC address; all zeros for none. It requires the lease filter. */
        bool without_arp; /* Do not probe, announce or verify the address with ARP or neighbor discovery. */
        struct address_options options;
        struct address_routes routes;
};

/* Creates the per-process state, and opens its sockets. `loop` must outlive the result. Returns 0 or a
 * negative errno. */
[[nodiscard]] int vip_manager_new(uv_loop_t *loop, struct vip_manager **ret_manager);
/* Closes the sockets and timers. All address objects must have been freed. Addresses in the kernel stay
 * there. */
void vip_manager_free(struct vip_manager *manager);

/* Returns true if the addresses have used up their time slice in this loop iteration. A caller that wants to
 * take or release an address should then try again in a millisecond. Otherwise thousands of addresses could
 * block the event loop. */
bool vip_should_yield(struct vip_manager *manager);

/* Creates an address object from a copy of `want`. If the interface has no carrier, ADDRESS_EV_CARRIER_LOST
 * is reported immediately. Returns 0 or a negative errno. */
[[nodiscard]] int address_new(struct vip_manager *manager, const struct address_spec *want,
                              address_event_fn *on_event, void *user, struct address **ret_address);
/* Frees the object and stops its timers. A held address stays in the kernel; call address_release() first to
 * remove it. */
void address_free(struct address *a);

/* Adds the address, with a kernel lifetime (valid_lft) that lasts until `lease_end`, rounded up to a whole
 * second. The lifetime is longer if the lease filter enforces the lease instead. With `probe`, first sends
 * ARP requests or neighbor solicitations, and refuses the address if another host answers. The result is
 * ADDRESS_EV_ACQUIRED or ADDRESS_EV_REFUSED, possibly before the function returns.
 *
 * While there is no interface, or no carrier for the probe, the address waits in ADDRESS_WAITING without a
 * time limit, unless it is released. vip_set_lease_expiry() can renew the lease in the meantime.
 *
 * The address is announced immediately and then at increasing intervals, with both forms of gratuitous ARP or
 * with unsolicited neighbor advertisements. The announcements continue until the schedule is complete and the
 * address is verified. */
void address_acquire(struct address *a, bool probe, instant lease_end);
/* Starts the duplicate address probe early, for example while earlier resources are starting. A later
 * address_acquire() with `probe` uses the result if it is still fresh. The early probe reports no event. */
void address_start_early_probe(struct address *a);
/* Cancels the duplicate address probe that address_start_early_probe() began, and discards its result. */
void address_cancel_early_probe(struct address *a);
/* Returns true if the address is on any interface, whichever program has added it. remove.h lists the entries
 * that do not count, such as a real server's copy on lo. */
bool address_is_in_kernel(const struct address *a);
/* Takes over an address that an earlier haven-core has left in the kernel. It is then held as after
 * address_acquire(), but is announced only if its verification fails. */
void address_adopt(struct address *a, instant lease_end);
/* Changes the options of the address. A new label or broadcast address takes effect only when the address is
 * next added to the kernel. */
void address_set_options(struct address *a, const struct address_options *options);
/* Takes ownership of `outgoing.exempt`, which is on the heap. */
void address_set_outgoing(struct address *a, struct address_outgoing outgoing);
/* Replaces the routes. A held address stays up. */
void address_set_routes(struct address *a, const struct address_routes *routes);
/* Removes the routes that an earlier haven-core has left. The address must be known not to be in the
 * kernel. */
void address_clear_routes(struct address *a);
/* Extends the lease of the address. The call is cheap, because it updates the kernel's lifetime only after
 * half of that lifetime has passed. */
void address_renew_lease(struct address *a, instant lease_end);
/* Updates the kernel lifetime of all held addresses to match their lease, regardless of how long that takes.
 * Intended for a process that is about to exit. Returns 0 or a negative errno. */
[[nodiscard]] int vip_write_all_lifetimes(struct vip_manager *manager);
/* Records that the node's lease expired before the address was released. A later lease renewal does not make
 * the address usable again. Until the next address_acquire(), the address is blocked in the lease filter and
 * is not added again. */
void address_expire_lease(struct address *a);
/* Repeats the whole schedule of announcements, for example after a network partition, a conflict or a loss of
 * carrier. */
void address_announce(struct address *a);
/* Releases the address. First resets its TCP connections for at most 20 ms, so that clients notice. Then
 * removes every entry of the address (remove.h) and reports ADDRESS_EV_RELEASED. The call is safe in every state. Returns
 * 0, or a negative errno if the address is still in the kernel. */
[[nodiscard]] int address_release(struct address *a);

/* Gives up the address, but keeps its established TCP connections until they end, `until` is reached or the
 * lease expires. The address is then released. It can also be acquired or released earlier. The address must be
 * held, or have been left by vip_leave_kept_connections(). Returns false if it has no connection or the lease
 * filter is not in effect; the caller must then release it. */
bool address_keep_connections(struct address *a, instant until);
/* Resets the kept connections and releases the address. `why` becomes an obstacle. */
void address_end_keeping(struct address *a, const char *why);

/* The node to which an address with kept connections has moved. */
struct address_owner {
        struct mac mac;
        struct ip ip; /* Its own address on that network; the family is 0 if it is unknown. */
        bool has_started;
        instant heard; /* The arrival of its last heartbeat. */
};

/* Resets the kept connections that cannot continue with this owner: its own ones, or all if it does not forward
 * their packets. Call this after each heartbeat. */
void address_follow_owner(struct address *a, const struct address_owner *owner);
/* Leaves the addresses with kept connections in the kernel, for the next haven-core. */
void vip_leave_kept_connections(struct vip_manager *manager);
/* Makes a new lease filter spare the connections that other nodes may keep, until address_set_keepers(). */
void vip_expect_keepers(struct vip_manager *manager, const struct ip *ip);
/* Returns true, with the reason in `text`, if this node cannot keep or forward connections, or has just failed
 * to. */
bool address_find_keep_obstacle(const struct address *a, char *text, size_t size);
/* Returns the number of connections that are still kept, at most TCP_COUNT_MAX. */
uint32_t address_kept_connections(const struct address *a);
/* Sets the MAC addresses of the other nodes that keep connections of the address. */
void address_set_keepers(struct address *a, const struct mac *keeper, size_t count);
/* Returns the MAC address of the interface, or zeros while it is unknown. */
struct mac address_interface_mac(const struct address *a);
/* Returns the node's own address on the interface of `a`, or the unspecified address. */
struct ip vip_host_address_on_interface(const struct address *a);

enum address_state address_state(const struct address *a);
bool address_has_carrier(const struct address *a);
/* These functions return the name and the index of the interface, or "" and 0 while it is unknown. */
const char *address_device(const struct address *a);
unsigned address_ifindex(const struct address *a);
/* Returns a one-line status for operators, such as "verified by 10.0.0.254 after 850 us" or "waiting for
 * interface eth1". */
const char *address_status_text(const struct address *a);

/* vip_find_interface() finds the interface that has the address `local`, and whether it has a carrier. It
 * returns false if no interface has the address. */
#define VIP_IFNAME_SIZE 16 /* Equal to IFNAMSIZ. */
bool vip_find_interface(struct vip_manager *manager, const struct ip *local,
                        char name[static VIP_IFNAME_SIZE], bool *ret_carrier);

/* The following functions manage the eBPF lease filter (lease_gate/gate.h), with which the kernel itself
 * blocks a held address once the lease has expired. At startup, call them in this order:
 * vip_gate_remove_leftover_addresses(), vip_gate_load(), vip_gate_add_address() for each address that is
 * already held, and vip_gate_attach_all(). A restarted haven-core must skip the first call, which would
 * remove the addresses that it is about to adopt. The last call atomically replaces the filter of an earlier
 * haven-core on each interface. Addresses that are taken or released later are registered automatically.
 * `instance` distinguishes this havend from others in the network namespace. */
#define VIP_GATE_TEXT_SIZE 200 /* Equal to LEASE_GATE_ERROR_SIZE. */
/* Removes from the kernel the virtual IPs that a previous havend left behind. They are found in that havend's
 * eBPF lease filter, which is still attached. */
void vip_gate_remove_leftover_addresses(struct vip_manager *manager, uint32_t instance);
/* Loads a new eBPF lease filter, which replaces any that this process has loaded before. Returns 0, or a
 * negative errno with a message in `reason`; in that case nothing has changed. */
[[nodiscard]] int vip_gate_load(struct vip_manager *manager, uint32_t instance,
                                char reason[static VIP_GATE_TEXT_SIZE]);
int vip_gate_add_address(struct vip_manager *manager, const struct ip *ip, uint8_t prefix, bool leased);
void vip_gate_attach_all(struct vip_manager *manager);
/* Detaches the eBPF lease filter from every interface, including the filter of an earlier run. This is
 * slow. */
void vip_gate_close(struct vip_manager *manager, uint32_t instance);
/* Like vip_gate_close(), but does not wait. The eBPF lease filter stops dropping packets at once, and a
 * thread detaches it. */
void vip_gate_disable(struct vip_manager *manager, uint32_t instance);
/* Sets the fnmatch(3) patterns of the interfaces that do not get the eBPF lease filter. `patterns` is
 * NULL-terminated or NULL, and is copied. Returns 0 or -ENOMEM. */
int vip_gate_exclude_interfaces(struct vip_manager *manager, char *const *patterns);
/* With `required`, no address is added unless the eBPF lease filter is attached to every interface. */
void vip_gate_set_required(struct vip_manager *manager, bool required);
/* Sets the expiry of the node's lease, for the eBPF lease filter and for addresses that are waiting to be
 * added. This needs no system call. */
void vip_set_lease_expiry(struct vip_manager *manager, instant end);
/* Returns true if the eBPF lease filter is fully in effect, and writes the number of interfaces to `text`.
 * Otherwise `text` names an interface that is not protected, or is left unchanged if no filter is loaded. */
bool vip_gate_get_status(struct vip_manager *manager, char text[static VIP_GATE_TEXT_SIZE]);
