/* takeover.h - floating addresses: held in the kernel, announced to the neighbours, proven, given back.
 *
 * One `struct takeover` per process owns the rtnetlink and packet sockets and watches interfaces; one `struct
 * address` stands for one floating address of the configuration. Everything runs on the given libuv loop;
 * nothing here decides where an address belongs.
 *
 * Standards: ARP RFC 826, IPv4 conflict detection and announcement RFC 5227, neighbour discovery RFC 4861
 * (7.2.6 unsolicited advertisements), optimistic use without DAD: IFA_F_NODAD (linux/if_addr.h). */
#pragma once

#include "base/instant.h"
#include "base/ip.h"
#include "base/route.h"

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

struct takeover;
struct address;

enum address_state {
        ADDRESS_WAITING, /* its interface is not there (or cannot be told yet), or it is to be taken and there
                            is no carrier to ask through; address_text() says which */
        ADDRESS_ABSENT,  /* interface known, address not ours */
        ADDRESS_PROBING, /* asking the network whether somebody else answers for it */
        ADDRESS_HELD,    /* in the kernel; announced, not yet proven */
        ADDRESS_VERIFIED, /* in the kernel, and a neighbour has proven that it sends to us */
        ADDRESS_FOREIGN,  /* refused: a stranger answers for it */
};

enum address_event {
        ADDRESS_EV_TAKEN,      /* it is in the kernel and the first announcement is out */
        ADDRESS_EV_REFUSED,    /* not taken: `text` says why (stranger with its MAC, kernel's error) */
        ADDRESS_EV_RELEASED,   /* it is out of the kernel */
        ADDRESS_EV_VERIFIED,   /* first proof after a taking; `text` names the neighbour and the time to proof
                                */
        ADDRESS_EV_UNVERIFIED, /* no proof within VERIFY_ALARM; announcing goes on */
        ADDRESS_EV_REMOVED,    /* somebody else removed it; it has been restored (`text` says how often) */
        ADDRESS_EV_LOST,       /* removed by others more often than the limit, or it cannot be restored */
        ADDRESS_EV_CONFLICT, /* while held: another station claims it; `text` has its MAC; we announced again
                              */
        ADDRESS_EV_ROUTES,   /* one of its routes cannot be set (`text` says why; tried again), or now all are
                              */
        ADDRESS_EV_CARRIER_LOST, /* its interface is down, has no carrier, or is gone (held or not). What is
                                    to be taken, or was held by an interface that is gone, is taken once it
                                    can */
        ADDRESS_EV_CARRIER_BACK,
};

typedef void address_event_fn(void *user, struct address *a, enum address_event event, const char *text);

#define ADDRESS_ROUTES_MAX 16

/* What goes with an address: set once it is in the kernel, gone before it leaves. */
struct address_routes {
        const struct route *route; /* each with the address as its source */
        size_t count;
        uint32_t table; /* of these routes, and of all that comes from the address; 0: the main one, and no
                           rule */
};

/* The settings that can change while the address exists. */
struct address_options {
        const char *label;      /* IPv4: shown behind the interface's name; "" or NULL: none */
        struct ip broadcast;    /* IPv4; no family: derived from the prefix */
        span announce_interval; /* 0: no periodic announcements */
        int announce_repeat;    /* copies of each periodic announcement; 0 counts as 1 */
};

struct address_want {
        struct ip ip;
        uint8_t prefix;
        const char *device;      /* "" or NULL: the interface whose network covers the address */
        const struct ip *verify; /* neighbours to ask besides the gateway and the kernel's neighbour table */
        size_t verify_count;
        struct address_options options;
        struct address_routes routes;
};

/* 0 or a negative errno. `loop` must outlive it. */
int takeover_new(uv_loop_t *loop, struct takeover **ret_takeover);
/* Closes sockets and timers; addresses must have been freed. Addresses in the kernel stay there. */
void takeover_free(struct takeover *t);

/* Thousands of addresses may come or go at once, and the loop has other things to do. True: whoever takes or releases one
 * comes back in a millisecond. */
bool takeover_rests(struct takeover *t);

/* Copies `want`. Reports carrier at once if the interface is without. */
int address_new(struct takeover *t, const struct address_want *want, address_event_fn *on_event, void *user,
                struct address **ret_address);
/* Stops all timers. An address held in the kernel stays there: release it first if it must go. */
void address_free(struct address *a);

/* Takes it, valid in the kernel until `lease_end` at the latest rounded up to the kernel's second
 * (valid_lft). With `probe`, asks first by ARP or neighbour solicitation and refuses if a stranger answers.
 * Answers with ADDRESS_EV_TAKEN or ADDRESS_EV_REFUSED; without `probe`, TAKEN may come before this returns.
 * While there is no interface, or no carrier to ask through, it waits without a limit (ADDRESS_WAITING),
 * until it can or is released. The lease may be renewed meanwhile: takeover_lease(). Then announces: at once
 * and on a schedule that thins out, both ARP forms or unsolicited NA, until verified and at least the whole
 * schedule through. */
void address_take(struct address *a, bool probe, instant lease_end);
/* Puts the question of `probe` already now, while what is to be started before the address starts.
 * address_take() with `probe` then goes by the answer if it is fresh. Says nothing by itself. */
void address_ask(struct address *a);
/* Ends that question, and forgets its answer. */
void address_ask_no_more(struct address *a);
/* On some interface, by whomever. On loopback it is a real server's, and counts only where that is its device. */
bool address_in_kernel(const struct address *a);
/* It is in the kernel already, from the core before this one: hold it as if taken, without an announcement.
 */
void address_adopt(struct address *a, instant lease_end);
/* The kernel applies the label and the broadcast address only when the address is added the next time. */
void address_set_options(struct address *a, const struct address_options *options);
/* Others from now on; what is held goes on. */
void address_set_routes(struct address *a, const struct address_routes *routes);
/* It is known not to be in the kernel: what an earlier core left of its routes is removed. */
void address_clear_routes(struct address *a);
/* Extends the kernel's lifetime (cheap: does nothing if the kernel still has more than half of it). */
void address_renew(struct address *a, instant lease_end);
/* Gives all held addresses the lifetime of their lease at once, however long that takes: for a process that is about to exit.
 * 0 or a negative errno. */
int takeover_write_lifetimes(struct takeover *t);
/* Its lease has ended while it was still to be given back: no later one is its. It answers nobody and is not taken, until
 * address_take(). */
void address_lapse(struct address *a);
/* Announces again, the whole schedule: after a healed split, a conflict, a carrier that came back. */
void address_announce(struct address *a);
/* Ends the TCP connections to it, so that clients are told, for some milliseconds at most; removes it from
 * the kernel synchronously; then ADDRESS_EV_RELEASED. Safe in every state. Returns 0, or the kernel's
 * negative errno, when the address is still there. */
int address_release(struct address *a);

enum address_state address_state(const struct address *a);
bool address_carrier(const struct address *a);
/* The interface's name, "" while unknown; its index, 0 while unknown. */
const char *address_device(const struct address *a);
unsigned address_ifindex(const struct address *a);
/* One line for people: "verified by 10.0.0.254 after 0.8ms", "waiting for eth1". */
const char *address_text(const struct address *a);

/* The interface that carries this local address, and whether it has carrier. False if none does. */
#define TAKEOVER_NAME 16 /* IFNAMSIZ */
bool takeover_interface_of(struct takeover *t, const struct ip *local, char name[static TAKEOVER_NAME],
                           bool *ret_carrier);

/* The lease gate (gate.h): the kernel itself drops what concerns a held address once the lease is over. In
 * the order of a start: clear what an earlier run left, open, say what is held already, then hang it on every
 * interface, in the place of an earlier core's at once. Addresses taken and released later are its business
 * without further word. `instance` tells this havend from others in the network namespace. */
#define TAKEOVER_REASON 200 /* GATE_REASON */
/* Removes from the kernel the addresses that a gate which still hangs here guards. */
void takeover_gate_clear_left(struct takeover *t, uint32_t instance);
/* A new one in the place of any before. 0, or a negative errno with a reason for people, and nothing changed.
 */
int takeover_gate_open(struct takeover *t, uint32_t instance, char reason[static TAKEOVER_REASON]);
int takeover_gate_guard(struct takeover *t, const struct ip *ip, uint8_t prefix, bool leased);
void takeover_gate_hang(struct takeover *t);
/* Takes it off every interface, also that of an earlier run. */
void takeover_gate_close(struct takeover *t, uint32_t instance);
/* While it does not hang on every interface no address is taken. */
void takeover_gate_require(struct takeover *t, bool required);
/* The node's lease ends then: for the gate, and for what is about to be taken. A store in memory. */
void takeover_lease(struct takeover *t, instant end);
/* Whether it is in force. With it: on how many interfaces. Without: where it does not hang; untouched when it
 * is not open at all. */
bool takeover_gate_text(const struct takeover *t, char text[static TAKEOVER_REASON]);
