/* address.h - one floating address from within: what its parts (address.c, announce.c, verify.c, probe.c)
 * share.
 *
 * There is one timer; each part keeps the instant at which it wants to be called in `due`, and the timer is
 * set to the earliest. While the address is held and proven, no instant is set and the address costs nothing.
 */
#pragma once

#include "takeover/gate.h"
#include "takeover/interfaces.h"
#include "takeover/netlink.h"
#include "takeover/segment.h"
#include "takeover/survey.h"
#include "takeover/takeover.h"
#include "takeover/watch.h"
#include "takeover/wire.h"

#include <sys/queue.h>
#include <uv.h>

/* The gateway and the `verify` hosts, filled up with neighbors that the kernel knows. */
#define ASK_MAX 9

#define RESTORE_LIMIT 5 /* restore.c */

/* RFC 5227 2.4 (c): one defence in DEFEND_INTERVAL, so that two who both hold on do not flood the network. */
#define DEFEND_INTERVAL_S 10

#define ADDRESS_TEXT 240

enum due {
        DUE_SYNC,     /* what others did to it is looked at, after what they did to the rest */
        DUE_TAKE,     /* what a taking waits for is looked at again */
        DUE_PROBE,    /* the next question before taking, or the verdict */
        DUE_ANNOUNCE, /* the next announcement and question of the schedule */
        DUE_PERIODIC, /* the next periodic announcement */
        DUE_ASK,      /* the first question to the neighbours, right after the first announcement */
        DUE_ALARM,    /* no proof until now: say so */
        DUE_RESTORE,  /* others have removed it more than once, and have had their time */
        DUE_OWN,      /* the machine's own address is to come before it, and did so a moment ago */
        DUE_ROUTES,   /* its owner is told how setting its routes went */
        DUE_REFRESH,  /* the kernel's lifetime is half over and the lease goes on */
        DUE_CUT_OFF,  /* the owner is told the result of the survey */
        DUE_COUNT,
};

/* conflict.c */
struct conflict {
        bool asked;      /* in the current round of the survey */
        unsigned rounds; /* in a row in which another host replied */
        struct mac mac;  /* of that host */
        instant seen_at, due;
};

/* survey.c */
struct survey {
        struct segment *segments;
        struct neighbor *neighbors;
        instant asked_at;
        bool round_over;
};

struct address {
        struct takeover *takeover;
        struct address *next;
        bool freed; /* the memory waits for the timer's closing */
        struct ip ip;
        uint8_t prefix;
        char wanted_device[IFNAMSIZ]; /* "": found by the network that covers the address */
        struct ip verify[ASK_MAX];
        size_t verify_count;
        char label[IFNAMSIZ];
        struct ip broadcast;
        span announce_interval;
        int announce_repeat;
        struct route route[ADDRESS_ROUTES_MAX];
        size_t route_count;
        uint32_t table;
        bool routed;                      /* some of them may be in the kernel */
        int route_error;                  /* of the first that could not be set, 0: all are there; */
        char route_text[ROUTE_TEXT + 40]; /* which it is */
        address_event_fn *on_event;
        void *user;

        enum address_state state;
        char text[ADDRESS_TEXT];
        unsigned ifindex;
        char device[IFNAMSIZ];
        struct mac mac;
        bool carrier;
        char carrier_text[ADDRESS_TEXT]; /* why there is none */
        struct wire *wire;               /* NULL where nobody can be spoken to: lo, a tunnel */

        uv_timer_t timer;
        instant due[DUE_COUNT];
        struct share_queue *queue; /* share.c: where it waits with what is due; NULL: nowhere */
        TAILQ_ENTRY(address) queued;

        instant lease_end;
        instant half_at;    /* when half of the lifetime that the kernel was told is over, ... */
        instant kernel_end; /* ... and until when it surely keeps the address */
        bool has_turn;      /* DUE_REFRESH is set for the writing itself */
        bool lapsed;        /* address_lapse() */

        bool taking;    /* ordered, and not held yet: goes on when what is missing comes */
        bool take_asks; /* not before the network has been asked */
        bool foreign; /* the last taking was refused for somebody else has it: the next one asks in any case */

        unsigned probes_sent;
        bool probe_early;    /* asked before it is to be taken: the answer is kept, not told */
        instant probe_until; /* when a conflicting answer is taken for final */
        instant probed_at;   /* when an early question was answered; LONG_AGO: none */
        int probe_error;     /* of the last that could not be sent; 0 once one could */

        instant announce_start;
        unsigned announce_step;
        bool silent; /* adopted: the neighbours know, so ask only */
        bool told;   /* that it is proven: the same again is no news */
        struct ip asked[ASK_MAX];
        size_t asked_count;
        size_t required_count; /* the first entries of `asked`, which must all reply */
        struct ip replied[ASK_MAX];
        size_t replied_count;
        instant verified_at; /* when the verification was last confirmed */

        struct address_role role;
        struct segment *segment;  /* as of the last round of the survey; NULL: not surveyed */
        struct neighbor *gateway; /* likewise; NULL: none */
        bool awaits_neighbor;     /* a required neighbor has stopped replying */
        bool cut_off;             /* as last reported to on_cut_off */
        address_cut_off_fn *on_cut_off;
        bool skip_probe;
        struct conflict conflict;

        instant removed_at[RESTORE_LIMIT]; /* a ring; INSTANT_LONG_AGO in unused places */
        unsigned removals;
        instant burst_at; /* the last removal that counted */
        bool promotes;    /* removing the first address of its interface leaves the others */
        instant moved_at; /* behind the machine's own */
        instant defended_at;
};

/* Read by verify.c. */
struct neighbours {
        unsigned ifindex; /* 0: not read yet */
        instant read_at;
        struct ip gateway; /* no family: none */
        struct ip known[ASK_MAX];
        size_t count;
};

/* place.c: what an interface has said a moment ago. */
struct promotion {
        unsigned ifindex; /* 0: none has */
        instant read_at;
        bool promotes;
};

struct takeover {
        uv_loop_t *loop;
        struct netlink requests;
        struct interfaces interfaces;
        struct watch *watch;
        int sender;
        struct ears *ears; /* of its interfaces */
        struct address *first;
        struct locals floating; /* the same, to be found by their numbers */
        struct promotion promotion;
        struct gate *gate;        /* NULL: off, or not possible */
        struct gate_ahead *ahead; /* NULL: nobody looks */
        bool gated;               /* it hangs on every interface */
        bool gate_required;
        struct neighbours neighbours[2]; /* IPv4, IPv6 */
        instant write_at;                /* lease.c: when the next lifetime may be written */
        uint8_t part;                    /* lease.c: counts round */
        instant began;                   /* nothing in `interfaces` was told before */
        struct share *share;
        struct survey survey;
        char aged_text[ADDRESS_TEXT + 40]; /* the result of verify_text() */
        struct local_address *own;         /* own.c: the machine's own addresses, */
        size_t own_count;
        uint64_t own_seen;     /* as of this state of the tables; 0: none */
        instant telling_since; /* clients of addresses that leave */
        instant lease_end;     /* the node's; an address may have a later one of its own */
};

/* address.c: what the parts may do to the whole. */
bool address_is_held(const struct address *a);
/* The only writer of the state; `format` is what people then read in address_text(). */
void address_set_state(struct address *a, enum address_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Tells the owner, who may call anything on any address, even address_free(): the last thing a caller does,
 * or he looks at the state again. */
void address_emit(struct address *a, enum address_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void address_refuse(struct address *a, enum address_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* It is ours no longer: all timers stop, nothing is heard. */
void address_gone(struct address *a, enum address_state state, const char *why);
void address_on_heard(void *address, const struct heard *heard);
void address_due(struct address *a, enum due due, instant at);
/* Does what is due: if some of it is urgent, that alone. */
void address_work(struct address *a);
/* It is in the kernel no more. */
void address_leave_gate(const struct address *a);
/* place.c: the address's interface, its carrier and the address itself, compared with the tables. */
void address_sync(struct address *a);
/* takeover.c: some floating address of this process: `interfaces_ignore_fn`. */
bool takeover_floats(void *takeover, const struct ip *ip);

/* take.c: as far as it can now: asks, or puts it into the kernel and announces it; then TAKEN or REFUSED.
 * Does nothing unless it is to be taken. */
void take_go_on(struct address *a);
/* Nobody else has it. */
void take_now(struct address *a, instant now);
/* Not now, and nobody's fault: looked at again soon. */
void take_wait(struct address *a, instant now, const char *why);

/* share.c */
int share_new(uv_loop_t *loop, struct share **ret_share);
/* NULL is fine. */
void share_free(struct share *s);
/* address_work(), now or when it has its turn. */
void share_work(struct address *a, bool urgent);
void share_leave(struct address *a);

/* gate_keep.c: hangs it where it does not hang yet. To be called when interfaces have changed. */
void gate_keep(struct takeover *t);

/* lease.c: how long the kernel keeps it. */
int lease_write(struct address *a, instant now);
/* The same for what the core before has left there; of many, it may be done later. */
int lease_adopt(struct address *a, instant now);
/* The gate is gone: all lifetimes are written anew with the next lease. */
void lease_shorten(struct takeover *t);
void lease_refresh(struct address *a, instant now);
/* The address had no lifetime, and has a lease again. */
void lease_limit(struct address *a, instant now);
bool lease_over(const struct address *a, instant now);

/* restore.c: it is held, and not in the kernel. */
void restore_removed(struct address *a);
void restore_due(struct address *a, instant now);

/* routes.c: what goes with an address that is in the kernel for `valid_s` seconds. */
void routes_write(struct address *a, uint32_t valid_s);
void routes_remove(struct address *a);
void routes_tell(struct address *a);
/* The gateway of the address's own default route, or NULL. */
const struct ip *routes_gateway(const struct address *a);

/* own.c */
/* Others float than before. */
void own_forget(struct takeover *t);
/* An address of the machine's own brings the route to its network, which this one is to leave alone. */
bool own_brings_route(const struct address *a);
/* Whether the address is in a network of the node's own addresses on its interface. */
bool own_covers(const struct address *a);
/* Puts it behind the machine's own where it is not. */
void own_first(struct address *a);

/* announce.c */
void announce_begin(struct address *a, instant now, bool silent);
/* For who has it already. There may be thousands of them: the timer does it. */
void announce_again(struct address *a, instant now);
void announce_step(struct address *a, instant now);
void announce_stop(struct address *a);
/* Schedules the next periodic announcement, if the address has any. */
void announce_schedule_periodic(struct address *a, instant now);
void announce_periodic(struct address *a, instant now);
/* Another station claims the held address. */
void announce_defend(struct address *a, const struct heard *heard, instant now);

/* verify.c */
void verify_begin(struct address *a, instant now);
void verify_ask(struct address *a);
void verify_alarm(struct address *a);
/* A neighbor has sent traffic for the address to this node. */
void verify_reply(struct address *a, const struct ip *by, instant now);
bool verify_has_replied(const struct address *a, const struct ip *neighbor);
/* The text of a verified address with the age of the result. Valid until the next call for any address. */
const char *verify_text(const struct address *a);

/* survey.c */
/* The host's entry for the interface of the address, or NULL. */
const struct neighbor *survey_neighbor(const struct address *a, const struct ip *ip);
void survey_report_cut_off(struct address *a);
void survey_free(struct survey *survey);

/* conflict.c */
void conflict_ask(struct address *a, instant now);
void conflict_evaluate(struct address *a, instant now);
/* The probe before a failover has found another host. */
void conflict_confirm(struct address *a, struct mac mac, instant now);
/* Whether the claim is only a known host's reply to the periodic check. */
bool conflict_is_repeated(const struct address *a, const struct heard *heard);
/* Leaves `text` unchanged if there is no conflict. */
void conflict_describe(const struct address *a, char text[static SURVEY_TEXT]);

/* probe.c */
void probe_begin(struct address *a, instant now);
/* Before it is to be taken; by the timer, for many are asked for at once. */
void probe_begin_early(struct address *a, instant now);
void probe_step(struct address *a, instant now);
/* Whether an early question has an answer that still counts: the state says which. */
bool probe_is_answered(const struct address *a, instant now);
void probe_heard(struct address *a, const struct heard *heard);
