/* mirror.h - haven-mirror's two roles: the owner tells its tree (lead.c), everybody else follows (follow.c). Each
 * runs in a thread of its own, one at a time; main.c starts and ends them as the core wants it. */
#pragma once

#include "base/ip.h"
#include "mirror/busy.h"
#include "mirror/exclude.h"
#include "mirror/hash.h"
#include "mirror/manifest.h"
#include "mirror/marks.h"
#include "mirror/serve.h"
#include "mirror/talk.h"
#include "mirror/tree.h"
#include "mirror/watch.h"

#include <pthread.h>
#include <stdatomic.h>

#define MIRROR_TEXT  512
#define MIRROR_ASKED 16

/* What is said of a mirror, for the core and for people. */
struct mirror_is {
        struct stamp reach;  /* this copy is whole up to here; {0}: it is no copy yet */
        uint64_t unfinished; /* files that it lacks of what the owner has told */
        int64_t level_ms;    /* CLOCK_BOOTTIME: it had all that the owner had then; 0: not since we started */
        int64_t received_ms; /* likewise, all that the owner had published */
        int64_t heard_ms;    /* and when the owner was heard last; set by mirror_set() */
        uint64_t files;
        uint64_t kept_aside;     /* since the process began */
        char text[MIRROR_TEXT];  /* what hinders it; "": nothing */
        char lacks[MIRROR_TEXT]; /* one of the files that cannot be here, and why; "": none */
        char left[MIRROR_TEXT];  /* what is not mirrored; "": nothing */
};

struct mirror {
        char node[64], epoch[24]; /* this one's name; of the owner */
        struct ip owner;          /* whom to follow; family 0: nobody */
        size_t node_count;        /* on a server that is no node: one of these is the owner */
        struct ip nodes[MIRROR_ASKED];
        uint16_t port;
        uint32_t id;
        uint8_t secret[WIRE_SECRET];
        struct mirror_options options; /* constant */
        struct exclude exclude;        /* belongs to the thread of the role */

        struct tree tree;
        const char *manifest_path;
        struct manifest *manifest;
        uint8_t seed[HASH_SEED];
        struct hash *hash; /* NULL: no owner has been heard yet, nor is this one */
        struct busy *busy;
        struct watch *watch; /* NULL: there are only looks */
        struct serve *serve;
        struct marks marks;
        struct trash *trash; /* each of these three may be NULL */
        struct deletions *deletions;
        struct on_change *on_change;
        bool looked; /* as a whole, since the tree was opened */
        _Atomic uint64_t
                opened; /* the newest timeline that this node began; 0: none, or another was followed since */

        atomic_bool stop;                /* the role ends as soon as it can, */
        atomic_bool finish;              /* the owner's in good order: everybody has everything, */
        _Atomic uint32_t settle_ms;      /* or has had so much time for it */
        _Atomic int64_t loss_ms;         /* the setting */
        _Atomic int64_t scanned_ms;      /* when the primary's scans last made progress */
        atomic_bool wake;                /* a request waits for the primary's thread (lead_requests.h) */
        atomic_bool connected;           /* the primary has accepted this replica */
        struct mirror_handover handover; /* written by the primary's thread; valid once that has ended */

        pthread_mutex_t lock; /* of what follows */
        int line;             /* another descriptor of the follower's connection; -1: there is none */
        struct mirror_is is;
        int bell; /* an eventfd, rung when `is` has news */
};

int64_t mirror_now_ms(void);
/* Ends the role as soon as it can, also one that waits for an owner who is dead. */
void mirror_stop(struct mirror *m);
/* Of the follower: `fd` can be interrupted from now on; -1: nothing can. */
void mirror_hang_on(struct mirror *m, int fd);
/* Waits for something in the tree, the end of the role or of the time. */
void mirror_wait(struct mirror *m, int ms);
/* There is news for the core. */
void mirror_ring(struct mirror *m);
/* Takes `is.text` and rings. */
void mirror_say(struct mirror *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
void mirror_set(struct mirror *m, const struct mirror_is *is);

/* account.c: what this copy contains, over changes of roles and crashes. Each in a transaction of its own. */
/* The hash that all copies share. `seed` NULL: as it was; false: there was none. */
bool account_seed(struct mirror *m, const uint8_t *seed);
/* M22: after a reboot, compares the files that this node published as primary after its last sync with the disk. Needs `m->hash`. */
struct mirror_reboot account_verify(struct mirror *m);
/* Where this copy is, with what a run as the owner has left. */
struct stamp account_reach(struct mirror *m);
/* That becomes part of what this copy contains (M7, M9), which waits for the disk. */
void account_settle(struct mirror *m, struct lines *ret_mine);
/* The tree is not there. Its disk may come back without what nobody has synced, and that is no change of the owner's (M9). */
void account_away(struct mirror *m);
/* Empties a damaged manifest, so that the next scan fills it again. The position is kept if it is readable. 0 or a negative errno. */
int account_rebuild(struct mirror *m);
/* Whether the entries have been rebuilt, and neither published nor compared with the primary's since. */
bool account_is_rebuilt(struct mirror *m);
/* Inside of the transaction that ends a primary's first scan. Rebuilt entries do not show what the disk has lost, so the timeline
 * contains no earlier one, and the replicas quarantine every file that differs. */
void account_publish_rebuilt(struct mirror *m, struct lines *past);
/* A replica has compared all entries with the primary's. */
void account_compared(struct mirror *m);
/* Opens a timeline: 0 or a negative errno. `*ret_before`: the one with which it goes on, for only this node's process has begun
 * anew under its epoch; 0: there is none. */
int account_open(struct mirror *m, uint64_t heard, uint64_t *ret_line, struct lines *ret_past,
                 uint64_t *ret_before);

/* lead.h, follow.h: both end with `stop`. */
void lead_run(struct mirror *m);
void follow_run(struct mirror *m);
