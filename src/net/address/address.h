/* The internal state of a virtual IP and of struct vip_manager, shared by the files of this module
 * (address.c, announce.c, verify.c, acquire.c and others). The public interface is vip.h.
 *
 * Each address has one timer. Each task stores its next deadline in `due`, and the timer is set to the
 * earliest of them. Once the address is held and verified, normally no deadline is set, so the address needs
 * no CPU time. */
#pragma once

#include "net/address/lease_gate/gate.h"
#include "net/address/lease_gate/worker.h"
#include "net/address/neighbor/endpoint.h"
#include "net/address/neighbor/segment.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/monitor.h"
#include "net/address/netlink/netlink.h"
#include "net/address/reachability.h"
#include "net/address/vip.h"

#include <sys/queue.h>
#include <uv.h>

/* The maximum number of neighbors that are queried to verify that a virtual IP is reachable: the gateway and
 * the `verify` hosts, followed by other neighbors that the kernel knows. */
#define VERIFY_NEIGHBORS_MAX 9

/* The maximum number of times per minute that haven restores an address that other software has removed
 * (select_interface.c). */
#define RESTORES_PER_MINUTE_MAX 5

/* The minimum interval at which an address is defended, that is, announced again because another host claims
 * it. The limit keeps two hosts that both insist on the address from flooding the network (RFC 5227 2.4
 * (c)). */
#define DEFEND_INTERVAL_S 10

#define VIP_STATUS_TEXT_SIZE 240

/* The tasks that an address can schedule on its timer. */
enum vip_task {
        VIP_TASK_SYNC_WITH_INTERFACE, /* Run an address_sync_with_interface() that was deferred to let other addresses go first. */
        /* Try again to add the address, after waiting for the lease, the packet filter or an interface. */
        VIP_TASK_ACQUIRE,
        VIP_TASK_PROBE,             /* Send the next duplicate address probe, or evaluate the result. */
        VIP_TASK_ANNOUNCE,          /* Send the next scheduled announcement and verification request. */
        VIP_TASK_PERIODIC_ANNOUNCE, /* Send the next periodic announcement. */
        VIP_TASK_VERIFY, /* Send the first verification request, right after the first announcement. */
        VIP_TASK_VERIFY_TIMEOUT, /* Report that the address is still not verified. */
        VIP_TASK_RESTORE,        /* Restore the address after a pause, because it was removed repeatedly. */
        /* Add the address again so that it comes after the node's own address on the interface
         * (source_address.c). This was deferred because the last such reordering was too recent. */
        VIP_TASK_ORDER_AFTER_HOST_IP,
        VIP_TASK_REPORT_ROUTES,    /* Report the result of adding the routes. */
        VIP_TASK_REFRESH_LIFETIME, /* Renew the kernel's lifetime of the address, half of which has passed. */
        /* Report that the node has become cut off from the address's clients, or no longer is
         * (reachability.c). */
        VIP_TASK_REPORT_ISOLATION,
        VIP_TASK_COUNT_CONNECTIONS, /* Count the kept connections, and release the address after the last (keep.c). */
        VIP_TASK_COUNT,
};

/* The state of the periodic duplicate address check (conflict.c). */
struct conflict_check {
        /* A query for other hosts that use the address was sent in the current round of the periodic network
         * checks (reachability.c). */
        bool probe_sent;
        /* The number of consecutive checks in which another host replied for the address. */
        unsigned consecutive_conflicts;
        struct mac mac; /* The MAC address of the conflicting host. */
        instant seen_at, due;
};

/* The state of the periodic network checks (reachability.c). */
struct reachability_state {
        struct network_segment *segments;
        struct neighbor *neighbors;
        instant round_started;
        bool round_over;
};

/* The delay before a failed change of a macvlan interface is repeated. */
#define VMAC_RETRY_DELAY span_s(2)

/* The virtual MAC address of a virtual IP (vmac.c). */
struct vmac {
        bool wanted; /* The virtual IP has a virtual MAC address. */
        struct mac mac;
        /* The name of the macvlan interface, or "" while its parent interface is unknown. */
        char name[IFNAMSIZ];
        unsigned ifindex; /* 0 while the macvlan interface does not exist. */
        bool configured;  /* The macvlan interface's sysctls have been set. */
        int error;        /* Why the interface cannot be set up, or 0. */
        instant retry_at;
        /* The ARP or NDP endpoint that is not in use. While the address is held, address.endpoint is on the
         * macvlan interface and `selected` is true. Otherwise address.endpoint is on the parent interface.
         * The unused endpoint is kept open, because opening and closing a packet socket is slow. */
        struct neighbor_endpoint *other_endpoint;
        bool selected;
};

struct address {
        struct vip_manager *manager;
        struct address *next;
        bool freed; /* address_free() was called; the memory is freed once the timer is closed. */
        struct ip ip;
        uint8_t prefix;
        char wanted_device[IFNAMSIZ]; /* "" selects the interface whose network covers the address. */
        /* At some time since this object was created, an interface of this node was in the address's
         * subnet. */
        bool had_subnet;
        struct ip verify[VERIFY_NEIGHBORS_MAX];
        size_t verify_count;
        char label[IFNAMSIZ];
        struct ip broadcast;
        uint32_t metric;
        span announce_interval;
        int announce_repeat;
        struct route route[ADDRESS_ROUTES_MAX];
        size_t route_count;
        uint32_t table;
        struct route_rule rule[ADDRESS_RULES_MAX];
        size_t rule_count;
        struct address_outgoing outgoing;
        bool routed;     /* Some of the routes might be in the kernel. */
        int route_error; /* The error of the first route that could not be added, or 0. */
        char route_text[RULE_TEXT_SIZE + 16]; /* The route or rule to which `route_error` applies. */
        address_event_fn *on_event;
        void *user;

        enum address_state state;
        char text[VIP_STATUS_TEXT_SIZE];
        unsigned ifindex;
        char device[IFNAMSIZ];
        struct mac mac;
        bool carrier;
        char carrier_text[VIP_STATUS_TEXT_SIZE]; /* The reason why there is no carrier. */
        /* Sends and receives ARP or NDP packets for the address. NULL on an interface without neighbors, such
         * as lo or a tunnel. */
        struct neighbor_endpoint *endpoint;

        struct vmac vmac;

        /* The number of connections that this node keeps (keep.c). If it is not 0, the address is in the kernel
         * although it is not held. */
        uint32_t kept;
        instant keep_until;
        uint16_t kept_port; /* The local port of one of them. */
        /* The new owner, and the test of whether it forwards their packets. */
        struct forwarding_test {
                struct mac owner;
                bool has_passed;
                unsigned probes;
                instant probed_at;
        } forwarding;
        bool has_keepers; /* The lease filter may forward segments to other nodes. */
        struct {
                char text[VIP_STATUS_TEXT_SIZE];
                instant until;
        } keep_failure;

        uv_timer_t timer;
        instant due[VIP_TASK_COUNT];
        /* The queue in which the address waits until its due tasks can run, or NULL (scheduler.c). */
        struct vip_work_queue *queue;
        TAILQ_ENTRY(address) queued;

        instant lease_end;
        instant refresh_at;          /* When half of the lifetime that was given to the kernel has passed. */
        instant kernel_lifetime_end; /* Until when the kernel is certain to keep the address. */
        /* Lifetime updates are rate-limited by giving each a time slot (lifetime.c). True if this address has
         * reserved a slot and VIP_TASK_REFRESH_LIFETIME is scheduled for it. */
        bool has_refresh_slot;
        /* The node's lease expired before the address was released (address_expire_lease()). Lease renewals
         * are ignored until the address is acquired again. */
        bool lease_lapsed;

        bool acquiring;   /* address_acquire() was called, but the address is not held yet. */
        bool needs_probe; /* A duplicate address probe must precede adding the address. */
        /* The last attempt to add the address found another host using it, so the next attempt must probe for
         * duplicates first. */
        bool duplicate_found;

        unsigned probes_sent;
        /* The duplicate address probe was started ahead of address_acquire(), so its result is stored for
         * that call instead of being reported. */
        bool probe_early;
        /* Until this time, a reply from another host only restarts the duplicate address probe. After it,
         * such a reply makes the acquisition fail. */
        instant probe_until;
        /* When a duplicate address probe that ran ahead of address_acquire() finished, or INSTANT_LONG_AGO if
         * there is no such result. */
        instant probed_at;
        int probe_error; /* The latest send error during the current duplicate address probe, or 0. */

        instant announce_start;
        unsigned announce_step;
        /* The address was already in the kernel when haven-core started, so its reachability is verified
         * without announcing it. */
        bool skip_announcements;
        bool verify_reported; /* The verification has been reported, and is not reported again. */
        struct ip queried[VERIFY_NEIGHBORS_MAX];
        size_t queried_count;
        size_t required_count; /* The number of leading entries of `queried` that must all reply. */
        struct ip replied[VERIFY_NEIGHBORS_MAX];
        size_t replied_count;
        instant verified_at; /* When neighbors last confirmed that the address is reachable. */

        struct address_role role;
        /* The state of the periodic network checks for the address's interface, as of their last round. NULL
         * if this address is not checked. */
        struct network_segment *segment;
        /* The address's gateway, as of the last round of the periodic network checks; NULL if there is
         * none. */
        struct neighbor *gateway;
        /* A neighbor that must confirm the address (its gateway or a `verify` host) has stopped replying. */
        bool awaits_neighbor;
        /* Whether the node is cut off from the address's clients, as last reported to `on_isolation`. */
        bool isolated;
        address_isolation_fn *on_isolation;
        bool skip_probe;
        bool without_arp;
        struct conflict_check conflict;

        /* A ring buffer of the times at which other software removed the address. */
        instant removed_at[RESTORES_PER_MINUTE_MAX];
        unsigned removals;
        /* The time of the last removal that was counted in `removals`. Further removals shortly afterward are
         * not counted. */
        instant last_counted_removal_at;
        /* The promote_secondaries sysctl is enabled on the interface (select_interface.c). */
        bool promote_secondaries;
        /* When the address was last added again so that it comes after the node's own address
         * (source_address.c). */
        instant reordered_at;
        instant defended_at;
};

/* The cached gateway and neighbors of one interface (verify.c). */
struct neighbor_cache {
        unsigned ifindex; /* 0 if the cache is empty. */
        instant read_at;
        struct ip gateway; /* The family is 0 if there is no gateway. */
        struct ip known[VERIFY_NEIGHBORS_MAX];
        size_t count;
};

/* The cached promote_secondaries sysctl of one interface (select_interface.c). */
struct promote_secondaries_cache {
        unsigned ifindex; /* 0 if the cache is empty. */
        instant read_at;
        bool promotes;
};

/* The cached interface of the default route (select_interface.c). */
struct default_route_cache {
        unsigned ifindex; /* 0 if there is no default route. */
        instant until;
};

struct vip_manager {
        uv_loop_t *loop;
        struct netlink requests;
        struct interfaces interfaces;
        struct netlink_monitor *monitor;
        int sender;
        /* The list of listening sockets, one for each interface and family. */
        struct neighbor_listener *listeners;
        struct address *first;
        struct address_table vips; /* The addresses of the list `first`, indexed by IP address. */
        struct promote_secondaries_cache promotion;
        struct default_route_cache default_route[2]; /* For IPv4 and IPv6. */
        /* The eBPF filter that blocks virtual IPs when the node's lease expires. NULL if it is off or
         * unavailable. */
        struct lease_gate *gate;
        /* The thread that attaches the eBPF lease filter through the kernel's TCX hook, or NULL. */
        struct gate_worker *gate_worker;
        /* New interfaces get the eBPF lease filter from the `gate_worker` thread, through TCX. */
        bool tcx_only;
        /* A virtual IP that depends on the node's lease has been added to the eBPF lease filter. */
        bool gate_in_use;
        /* An interface on which another eBPF program runs before the lease filter and could bypass it, or
         * 0. */
        unsigned bypassed_ifindex;
        char bypassed_text[GATE_WORKER_TEXT_SIZE];
        /* Name patterns of the interfaces that get no eBPF lease filter, or NULL. Each pattern ends with a
         * NUL, and an empty pattern ends the list. */
        char *gate_exclude;
        bool gate_fully_attached; /* The lease filter is attached to every interface. */
        bool gate_required;
        struct neighbor_cache neighbours[2]; /* For IPv4 and IPv6. */
        /* The latest time slot reserved for renewing an address's kernel lifetime. The slots limit the rate
         * of renewals (lifetime.c). */
        instant last_lifetime_slot;
        uint8_t stagger; /* A wrapping counter that spreads out lifetime updates (lifetime.c). */
        /* When this struct was created. Everything in `interfaces` was read from the kernel after this
         * time. */
        instant created_at;
        uint32_t instance;               /* Distinguishes this havend from others in the network namespace. */
        struct vmac_worker *vmac_worker; /* NULL until a virtual MAC address is used. */
        struct vip_scheduler *scheduler;
        struct reachability_state reachability;
        /* The buffer for the result of vip_verify_status_text(). */
        char verify_status_buffer[VIP_STATUS_TEXT_SIZE + 40];
        struct local_address *own; /* A cache of the node's own addresses (source_address.c). */
        size_t own_count;
        /* The value of `interfaces.own_changes` + 1 at the time when `own` was filled. 0 means that the cache
         * is invalid. */
        uint64_t own_cache_version;
        /* When the current time budget for resetting the TCP connections of released addresses began. */
        instant resets_started;
        /* The expiry of the node's lease. The `lease_end` of an individual address can be later. */
        instant lease_end;
};

/* Defined in address.c. */
bool address_is_held(const struct address *a);
/* Sets the state, and the message that address_status_text() returns. */
void address_set_state(struct address *a, enum address_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Reports an event through the address's `on_event` callback. The callback may call any function on any
 * address, even address_free(). The caller must therefore do nothing afterward, or check the state again. */
void address_emit_event(struct address *a, enum address_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void address_fail_acquire(struct address *a, enum address_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Cleans up an address that is not in the kernel, and sets its state. Cancels its scheduled tasks, stops
 * listening for ARP and NDP packets, and removes the routes. */
void address_reset(struct address *a, enum address_state state, const char *why);
void address_on_neighbor_event(void *address, const struct neighbor_event *heard);
void address_schedule_task(struct address *a, enum vip_task due, instant at);
/* Runs the tasks that are due. If any of them are urgent, runs only those. */
void address_run_due_tasks(struct address *a);
/* Tells the lease filter that the address is no longer in the kernel. */
void address_mark_removed_in_gate(const struct address *a);
/* Updates the address from the cached copy of the kernel's interface and address tables: which interface to
 * use, whether it has a carrier, and whether the address is still in the kernel (select_interface.c). */
void address_sync_with_interface(struct address *a);
/* Returns true if `ip` is one of this process's virtual IPs (vip.c). The signature is that of
 * interfaces_ignore_fn. */
bool vip_is_managed(void *takeover, const struct ip *ip);

/* Continues an address_acquire() as far as currently possible (acquire.c): probes the network, or adds and
 * announces the address. The result is ADDRESS_EV_ACQUIRED or ADDRESS_EV_REFUSED. Does nothing unless
 * `acquiring` is set. */
void vip_acquire_continue(struct address *a);

/* Defined in scheduler.c. */
int vip_scheduler_new(uv_loop_t *loop, struct vip_scheduler **ret_scheduler);
/* Frees `s`, which may be NULL. */
void vip_scheduler_free(struct vip_scheduler *s);
/* Runs the due tasks of the address through address_run_due_tasks(). If the addresses have used up their time
 * slice in this loop iteration, the address is queued and its tasks run later. */
void vip_scheduler_submit(struct address *a, bool urgent);
void vip_scheduler_dequeue(struct address *a);

/* Attaches the lease filter to the interfaces that lack it (lease_gate/manager.c). Call it when the
 * interfaces have changed. */
void vip_gate_attach_missing(struct vip_manager *manager);
/* Returns true if the lease filter is about to be attached to the interface, but is not attached yet. */
bool vip_gate_is_attach_pending(struct vip_manager *manager, unsigned ifindex);
/* Reconsiders whether the interface needs the eBPF lease filter. Call this when a virtual IP has started or
 * stopped using the interface. */
void vip_gate_recheck_interface(struct vip_manager *manager, unsigned ifindex);

/* Adds the address to the kernel or renews its lifetime there, together with its routes (lifetime.c). Returns
 * 0 or a negative errno. */
int vip_write_to_kernel(struct address *a, instant now);
/* Works like vip_write_to_kernel(), for an address that an earlier haven-core has left in the kernel. If many
 * addresses are being adopted, the update of the lifetime can be deferred. */
int vip_lifetime_adopt(struct address *a, instant now);
/* Makes the next lease renewal rewrite the kernel lifetime of every address. Call this when the eBPF lease
 * filter is no longer in effect, because the lifetimes must then be short enough to enforce the lease. */
void vip_lifetime_invalidate_all(struct vip_manager *manager);
void vip_lifetime_refresh(struct address *a, instant now);
/* Replaces the address's infinite kernel lifetime with one that follows the lease. Used when the address
 * depends on a lease again. */
void vip_lifetime_make_finite(struct address *a, instant now);
bool vip_is_lease_expired(const struct address *a, instant now);

void vip_restore_if_missing(struct address *a, instant now);

/* Adds the routes of an address that is in the kernel with a lifetime of `valid_s` seconds (routes.c). */
void vip_routes_add(struct address *a, uint32_t valid_s);
void vip_routes_remove(struct address *a);
void vip_routes_report(struct address *a);
/* Adds or removes the routes that make the address the source (outgoing.c). Returns 0, -EBUSY if another virtual IP is the
 * source on the interface, -E2BIG if the main table is too large, or another negative errno. */
int vip_outgoing_update(struct address *a, bool is_source);
/* Returns the gateway of the address's own default route, or NULL. */
const struct ip *vip_routes_default_gateway(const struct address *a);

/* Defined in vmac.c. */
/* Returns the interface on which the address is configured while it is held, or 0 if that does not exist. */
unsigned address_effective_ifindex(const struct address *a);
/* Finds the macvlan interface for the address's current parent interface. The address must not be held. */
void vmac_bind_interface(struct address *a);
void vmac_unbind_interface(struct address *a);
void vmac_select_endpoint(struct address *a, bool macvlan);
/* Returns true, with the reason in `text`, if this node cannot use the address's virtual MAC address. */
bool vmac_has_fault(const struct address *a, char text[static VIP_STATUS_TEXT_SIZE]);
/* Returns true if the macvlan interface is up and the eBPF lease filter is attached to it. Otherwise, asks
 * for the missing step to be done and returns false. */
bool vmac_is_ready(struct address *a);
/* The following functions change the lease filter, and return 0 or a negative errno. vmac_allow_traffic()
 * lets the address's MAC address pass until the lease expires. */
[[nodiscard]] int vmac_allow_traffic(struct address *a);
/* If `ip` is on a macvlan interface, makes the eBPF lease filter treat that interface's MAC address like
 * `ip`. With `leased`, traffic passes until the lease expires. */
int vmac_register_in_gate(struct vip_manager *manager, const struct ip *ip, bool leased);
/* Blocks the MAC address of a macvlan interface, unless an address is held on that interface. */
int vmac_block_if_unused(struct vip_manager *manager, unsigned ifindex);
void vmac_block_all(struct vip_manager *manager);

int vmac_worker_start(struct vip_manager *manager);
void vmac_worker_free(struct vmac_worker *worker);
/* Schedules a pass that brings the macvlan interfaces into the state that the virtual IPs need. Call this
 * whenever an interface might have to change. */
void vmac_schedule_update(struct vip_manager *manager);

/* Defined in source_address.c. */
/* Invalidates the cache of the node's own addresses, because the set of virtual IPs has changed. */
void vip_invalidate_host_addresses(struct vip_manager *manager);
/* Returns true if another address already provides the route to the network, so that the virtual IP must not
 * add one. */
bool vip_subnet_route_exists(const struct address *a);
/* Returns true if the address is in a network of the node's own addresses on its interface. */
bool vip_is_in_host_subnet(const struct address *a);
/* Reorders the addresses of the interface, if necessary, so that the node's own address comes before the
 * virtual IP and is used as the source of outgoing connections. */
void vip_order_after_host_address(struct address *a);

/* Defined in announce.c. */
void vip_announce_start(struct address *a, instant now, bool silent);
/* Restarts the announcements of a held address. Even the first announcement is sent later, from the timer,
 * because sending for thousands of addresses at once would block the event loop. */
void vip_announce_restart(struct address *a, instant now);
void vip_announce_send_next(struct address *a, instant now);
void vip_announce_stop(struct address *a);
/* Schedules the next periodic announcement, if the address has any. */
void vip_announce_schedule_periodic(struct address *a, instant now);
void vip_announce_periodic(struct address *a, instant now);
/* Responds to another host's claim to the held address. */
void vip_defend_address(struct address *a, const struct neighbor_event *heard, instant now);

/* Defined in verify.c. */
void vip_verify_start(struct address *a, instant now);
void vip_verify_send_requests(struct address *a);
void vip_verify_on_timeout(struct address *a);
/* Records that a neighbor has sent traffic for the address to this node. */
void vip_verify_on_reply(struct address *a, const struct ip *by, instant now);
bool vip_verify_has_replied(const struct address *a, const struct ip *neighbor);
/* Returns the status text of a verified address, with the age of the result. The string is valid until the
 * next call for any address. */
const char *vip_verify_status_text(const struct address *a);

/* Defined in reachability.c. */
void reachability_report_isolation(struct address *a);
void reachability_free(struct reachability_state *survey);

/* Defined in conflict.c. */
void conflict_queue_probe(struct address *a, instant now);
void conflict_evaluate_replies(struct address *a, instant now);
/* Records that the host `mac` also uses the address, as found by the duplicate address probe before adding
 * it. The conflict counts as confirmed immediately. */
void conflict_record_confirmed(struct address *a, struct mac mac, instant now);
/* Returns true if `heard` is merely another reply to the periodic duplicate address check, from a host whose
 * conflict has already been recorded. Such a reply needs no new announcement. */
bool conflict_is_known_reply(const struct address *a, const struct neighbor_event *heard);
/* Describes a confirmed duplicate address conflict in `text`. Leaves `text` unchanged if there is none. */
void conflict_describe(const struct address *a, char text[static REACHABILITY_TEXT_SIZE]);

/* Defined in keep.c. */
void vip_count_kept_connections(struct address *a, instant now);
void vip_end_all_keeping(struct vip_manager *manager);

/* Defined in acquire.c. */
void vip_probe_step(struct address *a, instant now);
void vip_probe_on_conflict(struct address *a, const struct neighbor_event *heard);
