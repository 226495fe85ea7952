/* The internal state of a virtual IP and of struct takeover, shared by the files of this module (address.c,
 * announce.c, verify.c, duplicate_probe.c and others). The public interface is vip.h.
 *
 * Each address has one timer. Each task stores its next deadline in `due`, and the timer is set to the
 * earliest of them. Once the address is held and verified, normally no deadline is set, so the address needs
 * no CPU time. */
#pragma once

#include "net/address/lease_gate/gate.h"
#include "net/address/lease_gate/worker.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"
#include "net/address/neighbor/segment.h"
#include "net/address/reachability.h"
#include "net/address/vip.h"
#include "net/address/netlink/monitor.h"
#include "net/address/neighbor/endpoint.h"

#include <sys/queue.h>
#include <uv.h>

/* The maximum number of neighbors that are asked to verify an address: the gateway and the `verify` hosts,
 * followed by other neighbors that the kernel knows. */
#define ASK_MAX 9

/* How often an address that other software removes is restored within a minute (restore.c). */
#define RESTORE_LIMIT 5

/* The minimum interval at which an address is defended, that is, announced again because another host claims
 * it. The limit keeps two hosts that both insist on the address from flooding the network (RFC 5227 2.4
 * (c)). */
#define DEFEND_INTERVAL_S 10

#define ADDRESS_TEXT 240

/* The tasks that an address can schedule on its timer. */
enum due {
        DUE_SYNC,     /* Run an address_sync() that was deferred to let other addresses go first. */
        DUE_TAKE,     /* Retry adding an address that had to wait. */
        DUE_PROBE,    /* Send the next duplicate address probe, or evaluate the result. */
        DUE_ANNOUNCE, /* Send the next scheduled announcement and verification request. */
        DUE_PERIODIC, /* Send the next periodic announcement. */
        DUE_ASK,      /* Send the first verification request, right after the first announcement. */
        DUE_ALARM,    /* Report that the address is still not verified. */
        DUE_RESTORE,  /* Restore the address after a pause, because it was removed repeatedly. */
        /* Add the address again so that it comes after the node's own address on the interface (source_address.c). This
         * was deferred because the last such reordering was too recent. */
        DUE_OWN,
        DUE_ROUTES,  /* Report the result of adding the routes. */
        DUE_REFRESH, /* Renew the kernel's lifetime of the address, half of which has passed. */
        /* Report that the node has become cut off from the address's clients, or no longer is (reachability.c). */
        DUE_CUT_OFF,
        DUE_COUNT,
};

/* The state of the periodic duplicate address check (conflict.c). */
struct conflict {
        /* A request for the address was sent in the current round of the periodic network checks
         * (reachability.c). */
        bool asked;
        unsigned rounds; /* The number of consecutive rounds in which another host replied. */
        struct mac mac;  /* The MAC address of that host. */
        instant seen_at, due;
};

/* The state of the periodic network checks (reachability.c). */
struct survey {
        struct segment *segments;
        struct neighbor *neighbors;
        instant asked_at;
        bool round_over;
};

/* The delay before a failed change of a macvlan interface is repeated. */
#define VMAC_RETRY span_s(2)

/* The virtual MAC address of a virtual IP (vmac.c). */
struct vmac {
        bool wanted; /* The virtual IP has a virtual MAC address. */
        struct mac mac;
        char name[IFNAMSIZ]; /* The macvlan interface; "" while the parent is unknown. */
        unsigned ifindex;    /* 0 while that interface does not exist. */
        bool configured;     /* Its sysctls have been set. */
        int error;           /* Why the interface cannot be set up, or 0. */
        instant retry_at;
        /* While the address is held, its `wire` is that of the macvlan (`selected`), and otherwise that of
         * the parent. The other one is kept open, because opening and closing a packet socket is slow. */
        struct wire *other_wire;
        bool selected;
};

struct address {
        struct takeover *takeover;
        struct address *next;
        bool freed; /* address_free() was called; the memory is freed once the timer is closed. */
        struct ip ip;
        uint8_t prefix;
        char wanted_device[IFNAMSIZ]; /* "" selects the interface whose network covers the address. */
        bool had_subnet; /* An interface has been in the address's network since this object was created. */
        struct ip verify[ASK_MAX];
        size_t verify_count;
        char label[IFNAMSIZ];
        struct ip broadcast;
        uint32_t metric;
        span announce_interval;
        int announce_repeat;
        struct route route[ADDRESS_ROUTES_MAX];
        size_t route_count;
        uint32_t table;
        bool routed;                      /* Some of the routes might be in the kernel. */
        int route_error;                  /* The error of the first route that could not be added, or 0. */
        char route_text[ROUTE_TEXT + 40]; /* The route to which `route_error` applies. */
        address_event_fn *on_event;
        void *user;

        enum address_state state;
        char text[ADDRESS_TEXT];
        unsigned ifindex;
        char device[IFNAMSIZ];
        struct mac mac;
        bool carrier;
        char carrier_text[ADDRESS_TEXT]; /* The reason why there is no carrier. */
        struct wire *wire;               /* NULL on an interface without neighbors, such as lo or a tunnel. */

        struct vmac vmac;

        uv_timer_t timer;
        instant due[DUE_COUNT];
        /* The queue in which the address waits with due work, or NULL (scheduler.c). */
        struct share_queue *queue;
        TAILQ_ENTRY(address) queued;

        instant lease_end;
        instant half_at;    /* When half of the lifetime that was given to the kernel has passed. */
        instant kernel_end; /* Until when the kernel is certain to keep the address. */
        /* A time slot has been reserved for the next lifetime update, and DUE_REFRESH is set to that slot
         * (lifetime.c). */
        bool has_turn;
        /* The lease expired before the address was released, so no later lease applies to it
         * (address_lapse()). */
        bool lapsed;

        bool taking;    /* address_take() was called, but the address is not held yet. */
        bool take_asks; /* A duplicate address probe must precede adding the address. */
        bool foreign;   /* The last attempt found another host, so the next one always probes. */

        unsigned probes_sent;
        bool probe_early; /* The probe precedes address_take(), so its result is stored, not reported. */
        /* Until this time, a reply from another host only restarts the probe. From then on, the address is
         * refused. */
        instant probe_until;
        instant probed_at; /* When an early probe finished; INSTANT_LONG_AGO if there is no result. */
        int probe_error;   /* The error of the last request of this probe that could not be sent, or 0. */

        instant announce_start;
        unsigned announce_step;
        bool silent; /* The address was adopted, so it is verified but not announced. */
        bool told;   /* The verification has been reported, and is not reported again. */
        struct ip asked[ASK_MAX];
        size_t asked_count;
        size_t required_count; /* The number of leading entries of `asked` that must all reply. */
        struct ip replied[ASK_MAX];
        size_t replied_count;
        instant verified_at; /* When the verification was last confirmed. */

        struct address_role role;
        /* The state of the periodic network checks for the address's interface, as of their last round. NULL
         * if this address is not checked. */
        struct segment *segment;
        /* The address's gateway, as of the last round of the periodic network checks; NULL if there is
         * none. */
        struct neighbor *gateway;
        bool awaits_neighbor; /* A required neighbor has stopped replying. */
        bool cut_off;         /* The value last reported to `on_cut_off`. */
        address_cut_off_fn *on_cut_off;
        bool skip_probe;
        bool without_arp;
        struct conflict conflict;

        /* A ring buffer of the times at which other software removed the address. */
        instant removed_at[RESTORE_LIMIT];
        unsigned removals;
        /* The time of the last removal that was counted in `removals`. Further removals shortly afterward are
         * not counted. */
        instant burst_at;
        bool promotes; /* The interface has promote_secondaries enabled (select_interface.c). */
        /* When the address was last added again so that it comes after the node's own address (source_address.c). */
        instant moved_at;
        instant defended_at;
};

/* The cached gateway and neighbors of one interface (verify.c). */
struct neighbours {
        unsigned ifindex; /* 0 if the cache is empty. */
        instant read_at;
        struct ip gateway; /* The family is 0 if there is no gateway. */
        struct ip known[ASK_MAX];
        size_t count;
};

/* The cached promote_secondaries setting of one interface (select_interface.c). */
struct promotion {
        unsigned ifindex; /* 0 if the cache is empty. */
        instant read_at;
        bool promotes;
};

/* The cached interface of the default route (select_interface.c). */
struct default_route {
        unsigned ifindex; /* 0 if there is no default route. */
        instant until;
};

struct takeover {
        uv_loop_t *loop;
        struct netlink requests;
        struct interfaces interfaces;
        struct watch *watch;
        int sender;
        struct ears *ears; /* The list of listening sockets, one for each interface and family. */
        struct address *first;
        struct locals floating; /* The addresses of the list `first`, indexed by IP address. */
        struct promotion promotion;
        struct default_route default_route[2]; /* For IPv4 and IPv6. */
        struct gate *gate;                     /* The lease filter; NULL if it is off or unavailable. */
        struct gate_ahead *ahead;              /* The thread that attaches the filter through TCX, or NULL. */
        bool tcx_only;                         /* That thread attaches the filter to new interfaces. */
        bool gate_in_use;                      /* A leased virtual IP has been added to the filter. */
        unsigned beaten; /* An interface on which another program runs before the filter, or 0. */
        char beaten_text[GATE_AHEAD_TEXT];
        char *gate_exclude; /* Patterns of interface names, each ended by a NUL, then ""; may be NULL. */
        bool gated;         /* The lease filter is attached to every interface. */
        bool gate_required;
        struct neighbours neighbours[2]; /* For IPv4 and IPv6. */
        instant write_at;                /* The last assigned time slot for a lifetime update (lifetime.c). */
        uint8_t part;                    /* A wrapping counter that spreads out lifetime updates (lifetime.c). */
        /* When this struct was created. Everything in `interfaces` was read from the kernel after this
         * time. */
        instant began;
        uint32_t instance;               /* Distinguishes this havend from others in the network namespace. */
        struct vmac_keeper *vmac_keeper; /* NULL until a virtual MAC address is used. */
        struct share *share;
        struct survey survey;
        char aged_text[ADDRESS_TEXT + 40]; /* The buffer for the result of verify_text(). */
        struct local_address *own;         /* A cache of the node's own addresses (source_address.c). */
        size_t own_count;
        /* The value of `interfaces.own_changes` + 1 at the time when `own` was filled. 0 means that the cache
         * is invalid. */
        uint64_t own_seen;
        instant telling_since; /* When the current batch of connection resets began. */
        /* The expiry of the node's lease. The `lease_end` of an individual address can be later. */
        instant lease_end;
};

/* Defined in address.c. */
bool address_is_held(const struct address *a);
/* Sets the state, and the message that address_text() returns. */
void address_set_state(struct address *a, enum address_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Reports an event to the owner of the address. The callback may call any function on any address, even
 * address_free(). The caller must therefore do nothing afterward, or check the state again. */
void address_emit(struct address *a, enum address_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void address_refuse(struct address *a, enum address_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Cleans up an address that is not in the kernel, and sets its state. Cancels all deadlines, stops listening,
 * and removes the routes. */
void address_gone(struct address *a, enum address_state state, const char *why);
void address_on_heard(void *address, const struct heard *heard);
void address_due(struct address *a, enum due due, instant at);
/* Runs the tasks that are due. If any of them are urgent, runs only those. */
void address_work(struct address *a);
/* Tells the lease filter that the address is no longer in the kernel. */
void address_leave_gate(const struct address *a);
/* Updates the address from the interface tables: its interface, the carrier, and whether it is still
 * configured (select_interface.c). */
void address_sync(struct address *a);
/* Returns true if `ip` is one of this process's virtual IPs (vip.c). The signature is that of
 * interfaces_ignore_fn. */
bool takeover_floats(void *takeover, const struct ip *ip);

/* Continues an address_take() as far as currently possible (acquire.c): probes the network, or adds and
 * announces the address. The result is ADDRESS_EV_TAKEN or ADDRESS_EV_REFUSED. Does nothing unless `taking`
 * is set. */
void take_go_on(struct address *a);
/* Adds the address without further probing. */
void take_now(struct address *a, instant now);
/* Postpones adding the address briefly, without reporting a failure. */
void take_wait(struct address *a, instant now, const char *why);

/* Defined in scheduler.c. */
int share_new(uv_loop_t *loop, struct share **ret_share);
/* Frees `s`, which may be NULL. */
void share_free(struct share *s);
/* Runs the due tasks of the address through address_work(). If the addresses have used up their time slice in
 * this loop iteration, the address is queued and its tasks run later. */
void share_work(struct address *a, bool urgent);
void share_leave(struct address *a);

/* Attaches the lease filter to the interfaces that lack it (lease_gate/manager.c). Call it when the interfaces have
 * changed. */
void gate_keep(struct takeover *t);
/* Returns true if the lease filter is about to be attached to the interface, but is not attached yet. */
bool gate_is_pending(struct takeover *t, unsigned ifindex);
/* Call this function when an address has entered or left the interface. */
void gate_review(struct takeover *t, unsigned ifindex);

/* Adds the address to the kernel or renews its lifetime there, together with its routes (lifetime.c). Returns 0
 * or a negative errno. */
int lease_write(struct address *a, instant now);
/* Works like lease_write(), for an address that an earlier haven-core has left in the kernel. If many
 * addresses are being adopted, the update of the lifetime can be deferred. */
int lease_adopt(struct address *a, instant now);
/* Makes the next lease renewal rewrite all lifetimes, because the lease filter no longer protects the
 * addresses. */
void lease_shorten(struct takeover *t);
void lease_refresh(struct address *a, instant now);
/* Sets a finite lifetime on an address that had none and is subject to a lease again. */
void lease_limit(struct address *a, instant now);
bool lease_over(const struct address *a, instant now);

/* Handles a held address that has disappeared from the kernel (restore.c). */
void restore_removed(struct address *a);
void restore_due(struct address *a, instant now);

/* Adds the routes of an address that is in the kernel with a lifetime of `valid_s` seconds (routes.c). */
void routes_write(struct address *a, uint32_t valid_s);
void routes_remove(struct address *a);
void routes_tell(struct address *a);
/* Returns the gateway of the address's own default route, or NULL. */
const struct ip *routes_gateway(const struct address *a);

/* Defined in vmac.c. */
/* Returns the interface on which the address is configured while it is held, or 0 if that does not exist. */
unsigned address_home(const struct address *a);
/* Finds the macvlan interface for the address's present parent. The address must not be held. */
void vmac_enter(struct address *a);
void vmac_leave(struct address *a);
void vmac_select_wire(struct address *a, bool macvlan);
/* Returns true, with the reason in `text`, if this node cannot use the address's virtual MAC address. */
bool vmac_fault(const struct address *a, char text[static ADDRESS_TEXT]);
/* Returns true if the macvlan interface is up and has the lease filter. Requests both otherwise. */
bool vmac_is_ready(struct address *a);
/* The following functions change the lease filter, and return 0 or a negative errno. vmac_permit() lets the
 * address's MAC address pass until the lease expires. */
int vmac_permit(struct address *a);
/* Applies the state of a virtual IP in the filter to the macvlan interface that has the address, if any. */
int vmac_guard(struct takeover *t, const struct ip *ip, bool leased);
/* Blocks the MAC address of a macvlan interface, unless an address is held on that interface. */
int vmac_block_if_idle(struct takeover *t, unsigned ifindex);
void vmac_block_all(struct takeover *t);

/* Defined in vmac_worker.c. */
int vmac_keeper_start(struct takeover *t);
void vmac_keeper_free(struct vmac_keeper *k);
/* Schedules a review of the macvlan interfaces. Call it when one of them might have to change. */
void vmac_keep(struct takeover *t);

/* Defined in source_address.c. */
/* Invalidates the cache of the node's own addresses, because the set of virtual IPs has changed. */
void own_forget(struct takeover *t);
/* Returns true if another address already provides the route to the network, so that the virtual IP must not
 * add one. */
bool own_brings_route(const struct address *a);
/* Returns true if the address is in a network of the node's own addresses on its interface. */
bool own_covers(const struct address *a);
/* Reorders the addresses of the interface, if necessary, so that the node's own address comes before the
 * virtual IP and is used as the source of outgoing connections. */
void own_first(struct address *a);

/* Defined in announce.c. */
void announce_begin(struct address *a, instant now, bool silent);
/* Restarts the announcements of a held address. The timer sends even the first one, because there can be
 * thousands of addresses. */
void announce_again(struct address *a, instant now);
void announce_step(struct address *a, instant now);
void announce_stop(struct address *a);
/* Schedules the next periodic announcement, if the address has any. */
void announce_schedule_periodic(struct address *a, instant now);
void announce_periodic(struct address *a, instant now);
/* Responds to another host's claim to the held address. */
void announce_defend(struct address *a, const struct heard *heard, instant now);

/* Defined in verify.c. */
void verify_begin(struct address *a, instant now);
void verify_ask(struct address *a);
void verify_alarm(struct address *a);
/* Records that a neighbor has sent traffic for the address to this node. */
void verify_reply(struct address *a, const struct ip *by, instant now);
bool verify_has_replied(const struct address *a, const struct ip *neighbor);
/* Returns the status text of a verified address, with the age of the result. The string is valid until the
 * next call for any address. */
const char *verify_text(const struct address *a);

/* Defined in reachability.c. */
/* Returns the entry of the host `ip` for the interface of the address, or NULL. */
const struct neighbor *survey_neighbor(const struct address *a, const struct ip *ip);
void survey_report_cut_off(struct address *a);
void survey_free(struct survey *survey);

/* Defined in conflict.c. */
void conflict_ask(struct address *a, instant now);
void conflict_evaluate(struct address *a, instant now);
/* Records a conflict that the probe before a failover has found. */
void conflict_confirm(struct address *a, struct mac mac, instant now);
/* Returns true if `heard` is merely another reply to the periodic duplicate address check, from a host whose
 * conflict has already been recorded. Such a reply needs no new announcement. */
bool conflict_is_repeated(const struct address *a, const struct heard *heard);
/* Describes a confirmed conflict. Leaves `text` unchanged if there is none. */
void conflict_describe(const struct address *a, char text[static SURVEY_TEXT]);

/* Defined in duplicate_probe.c. */
void probe_begin(struct address *a, instant now);
/* Begins a probe ahead of address_take(). The timer sends the first request, because many addresses are
 * probed at once. */
void probe_begin_early(struct address *a, instant now);
void probe_step(struct address *a, instant now);
/* Returns true if an early probe has a result that is still fresh. The result is the state, ADDRESS_ABSENT or
 * ADDRESS_FOREIGN. */
bool probe_is_answered(const struct address *a, instant now);
void probe_heard(struct address *a, const struct heard *heard);
