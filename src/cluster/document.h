/* document.h - the one small thing that a quorum agrees on: who owns what, and what is still owed.
 *
 * The leader alone makes a new version; it is committed when a quorum has it on disk. Plain data, one
 * encoding for wire and disk. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DOCUMENT_NODES_MAX  64 /* the wire and the brain; a configuration has 16 at most */
#define DOCUMENT_GROUPS_MAX 64
#define DOCUMENT_DEBTS_MAX  8    /* unproven holders of one group */
#define DOCUMENT_KEPT_MAX   2048 /* of fields that a later release has put there */
#define DOCUMENT_BYTES_MAX  24576
#define DOCUMENT_NAME       32 /* of a lock, with its end */

/* Versions are ordered by term, then author, then n. With a strong arbiter a term has one author; after a
 * split under a weak one it may have two, and this order decides whose document survives. */
struct version {
        uint32_t term;
        uint8_t author;
        uint32_t n; /* 0: the empty document */
};

/* One tenure of one group, never given twice (rule 12). */
struct epoch {
        uint32_t term;
        uint32_t n; /* 0: none */
};

/* A holder that may still hold the group, since nothing proves that it let go (rule 14). */
struct debt {
        uint8_t node;
        uint64_t boot; /* of the holder's supervisor */
        struct epoch epoch;
};

/* On how many nodes it runs: as the leader's file says, once nothing is left of the other way. */
enum group_spread {
        GROUP_ON_ONE,
        GROUP_EVERYWHERE, /* has no owner (everywhere.c) */
        GROUP_ENDING,     /* it did run everywhere; nobody may start it, somebody may still run it */
        GROUP_SPREADS
};
enum group_admin { GROUP_ENABLED, GROUP_DISABLED /* `haven stop` */ };

/* With what the owner of copies begins: only until it has marked its data as that of this group. */
enum copies_begin {
        COPIES_KEPT,   /* with the data that bears the mark, and with no other */
        COPIES_EMPTY,  /* no node has data: it makes an empty database */
        COPIES_CHOSEN, /* with whatever it has: the only data there was, or a person has chosen it */
        COPIES_BEGINS
};

/* Of one group or node; from FEATURE_MAINTENANCE on. */
struct maintenance {
        bool on;
        uint32_t resource; /* of a group: text_id of the only resource that is in maintenance; 0: all are */
        span left;         /* 0: until revoked */
};

/* A live migration whose outcome is not settled yet (rule 37); from FEATURE_MIGRATION on. */
struct migration {
        uint8_t source, target;
        struct epoch source_epoch;
        struct epoch epoch; /* the target's; none: there is no migration */
};

struct assignment {
        uint32_t group;      /* text_id of its name */
        uint8_t owner;       /* NODE_NONE: nobody */
        uint64_t owner_boot; /* rule 13 */
        struct epoch epoch;
        uint8_t from; /* planned move: who must release `from_epoch` before the owner starts; else NODE_NONE
                       */
        struct epoch from_epoch;
        uint8_t debt_count;
        struct debt debt[DOCUMENT_DEBTS_MAX];
        enum group_admin admin;
        enum group_spread spread;
        struct maintenance maintenance;
        struct migration migration;
        uint8_t wanted;  /* `haven move`: preferred until the next failure or `clear`; else NODE_NONE */
        uint64_t failed; /* bit i: node i failed this group */
        /* Of a group whose nodes each have a copy of its data (docs/rules.md, K1 to K8): */
        uint64_t current; /* bit i: node i has every write that was acknowledged; 0: nothing was decided yet,
                             or, with a serial, a person has to say */
        uint32_t serial;  /* of the newest request of an owner that is in `current`; only grows */
        enum copies_begin begin;
        /* Of a lock (lock.c), its name with LOCK_MARK: no file has it. "" it is a group */
        char lock[DOCUMENT_NAME];
};

struct member {
        struct maintenance maintenance;
        uint32_t name; /* text_id; 0: no leader has written it yet */
        uint64_t boot; /* highest boot of its supervisor known */
        bool detached; /* its groups may run without a lease (rule 39); from FEATURE_DETACH on */
        bool standby;
        span standby_left; /* 0: until revoked */
        span watchdog;     /* of `boot`: armed, as in struct message; 0: not */
        bool fencing;      /* the leader is having it powered off */
        uint64_t fenced; /* this boot of its supervisor, and all before, were powered off for certain; 0: none
                          */
};

/* Whether the cluster leaves the node and its groups alone. */
static inline bool member_is_unmanaged(const struct member *m)
{
        return m->maintenance.on || m->detached;
}

/* What is in force, whatever the files say (rule 26). While `dead` changes, leases are for a time those of a
 * shorter one: they never outlast what any node takes for dead. */
struct document_timing {
        span heartbeat; /* 0: no leader has written it yet, the file's is in force */
        span dead;
        span lease_dead; /* of which leases are derived: <= dead */
};

/* The heartbeat that a release reads which does not repeat what is not answered. */
span document_heartbeat_before(const struct document_timing *t);

struct document {
        struct version version;
        uint32_t members;      /* digest of the file of those who founded the cluster: it says that both
                                  sides number the same nodes, whoever came or went since */
        uint8_t feature_level; /* what every member understands; raised by the leader, never lowered */
        struct document_timing timing;
        bool paces; /* it was founded with a file that named no times: while files name none, it finds them (pace.h) */
        bool maintenance;
        span maintenance_left; /* 0: until revoked */
        /* Who votes: bit i, member i. While they change both majorities count, those before and those after
         * (rule 26). A member keeps its number when its vote is gone. */
        uint64_t voters; /* 0: no leader has written it yet */
        uint64_t before; /* 0: they do not change */
        uint8_t member_count;
        struct member member[DOCUMENT_NODES_MAX];
        uint8_t group_count;
        struct assignment group[DOCUMENT_GROUPS_MAX];
        uint16_t kept_bytes; /* fields unknown to this release, handed on as they came; document.c alone looks
                              */
        uint8_t kept[DOCUMENT_KEPT_MAX];
};

/* *to = *from, but for groups and unknown fields behind the counts, which are most of it and void. */
void document_copy(struct document *to, const struct document *from);

/* <0, 0, >0 as a is older than, the same as, newer than b. */
int version_compare(struct version a, struct version b);
int epoch_compare(struct epoch a, struct epoch b);
static inline bool version_equal(struct version a, struct version b)
{
        return version_compare(a, b) == 0;
}
static inline bool epoch_equal(struct epoch a, struct epoch b)
{
        return epoch_compare(a, b) == 0;
}
static inline bool epoch_none(struct epoch e)
{
        return e.n == 0;
}

/* The highest level that this release understands (rules.md rule 27). A field that may safely be passed
 * over needs no new level; what all must obey is used only once the document's feature_level has reached the
 * level in which it came. */
uint8_t release_feature_level(void);
#define FEATURE_COPIES      2 /* sets of current copies; raised only where a group has copies */
#define FEATURE_LOCKS       3 /* locks; raised only where a program asks for one */
#define FEATURE_MAINTENANCE 4 /* maintenance of one group, resource or node; raised at its first use */
#define FEATURE_MIGRATION   5 /* live migration; raised only where a group uses it */
#define FEATURE_DETACH      6 /* detached nodes; raised at the first use */
#define FEATURE_NEWEST      FEATURE_DETACH

#define LOCK_MARK '@' /* the names of locks begin with it, and no group's does */

/* NULL if the document does not know the group. */
struct assignment *document_group(struct document *d, uint32_t group);
const struct assignment *document_group_const(const struct document *d, uint32_t group);
/* The same, for who goes through all groups in each step: most stand in the document where they do in the file, at `place`. */
const struct assignment *document_group_at(const struct document *d, uint32_t group, size_t place);
/* Finds or adds; NULL when the document is full. */
struct assignment *document_add_group(struct document *d, uint32_t group);
/* With all that is kept of it. */
void document_remove_group(struct document *d, struct assignment *a);

/* Bytes written, or -EMSGSIZE. */
int document_encode(const struct document *d, uint8_t *bytes, size_t size);
/* 0, or -EBADMSG: cut short, too long, values out of range, or more unknown fields than can be kept; then
 * *ret_document is untouched. */
int document_decode(const uint8_t *bytes, size_t n, struct document *ret_document);
