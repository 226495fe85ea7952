/* The replicated state, called the document in the code. It is the only data on which the cluster reaches
 * consensus: the owner of each group, the former owners that might still be running it, the members and the
 * timing.
 *
 * Only the leader creates new versions. A version is committed when a quorum has it on disk. The structure
 * contains no pointers, and has the same encoding in packets and on disk. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DOCUMENT_NODES_MAX         64 /* limit of the protocol and the state machine; a configuration allows 16 */
#define DOCUMENT_GROUPS_MAX        64
#define UNCONFIRMED_STOPS_MAX      8    /* former owners of one group whose stop is unconfirmed */
#define DOCUMENT_UNKNOWN_BYTES_MAX 2048 /* bytes for fields that a later release has added */
#define DOCUMENT_BYTES_MAX         24576
#define DOCUMENT_NAME_SIZE         32 /* size of a lock's name, including the terminating null byte */

/* Versions are ordered by `term`, then `author`, then `n`. With a strong arbiter, each term has one author.
 * After a network partition with a weak arbiter, a term may have two, and this order decides whose version is
 * kept. */
struct version {
        uint32_t term;
        uint8_t author;
        uint32_t n; /* 0: the empty document */
};

/* Identifies one assignment of a group to a node. The same epoch is never issued twice for a group (rule
 * 12). */
struct epoch {
        uint32_t term;
        uint32_t n; /* 0: none */
};

/* A former owner that might still be running the group, because nothing proves that it has stopped it (rule
 * 14). */
struct unconfirmed_stop {
        uint8_t node;
        uint64_t boot; /* boot counter of the former owner's supervisor */
        struct epoch epoch;
};

/* Whether the group runs on one node or on all. After the `everywhere` setting has changed, the leader
 * switches to the new mode only when no node still runs the group in the old one. */
enum group_run_mode {
        GROUP_SINGLE_OWNER,
        GROUP_EVERYWHERE,         /* the group has no owner (groups/everywhere.c) */
        GROUP_LEAVING_EVERYWHERE, /* it ran everywhere; no node may start it, but some may still be running it */
        GROUP_RUN_MODE_COUNT
};
enum group_admin_state { GROUP_ENABLED, GROUP_DISABLED /* `haven stop` */ };

/* The data with which the first primary starts. The choice applies only until a replica has joined, or until
 * the data has received the marker, the value by which haven recognizes the data later (K7). */
enum initial_data {
        INITIAL_DATA_MARKED, /* only the data that has the marker */
        INITIAL_DATA_EMPTY,  /* no node has data, so the primary creates an empty database */
        INITIAL_DATA_CHOSEN, /* whatever the node has: the only existing data, or an operator's choice */
        INITIAL_DATA_COUNT
};

/* Maintenance of one group or node. Requires FEATURE_MAINTENANCE. */
struct maintenance {
        bool on;
        /* for a group: text_hash() of the only resource in maintenance; 0: all resources */
        uint32_t resource;
        span remaining; /* remaining time; 0: until an operator ends it */
};

/* A live migration whose outcome is not final yet (rule 37). Requires FEATURE_MIGRATION. */
struct migration {
        uint8_t source, target;
        struct epoch source_epoch;
        struct epoch epoch; /* the target's epoch; none: no migration is in progress */
};

/* The entry for one group or lock. */
struct assignment {
        uint32_t group;      /* text_hash() of the group's name */
        uint8_t owner;       /* NODE_NONE: no owner */
        uint64_t owner_boot; /* the assignment is valid only for this boot of the owner (rule 13) */
        struct epoch epoch;
        /* During a switchover, the previous owner; otherwise NODE_NONE. That node must release `from_epoch`
         * before `owner` starts the group. */
        uint8_t from;
        struct epoch from_epoch;
        uint8_t unconfirmed_count;
        struct unconfirmed_stop unconfirmed[UNCONFIRMED_STOPS_MAX];
        enum group_admin_state admin;
        enum group_run_mode run_mode;
        struct maintenance maintenance;
        struct migration migration;
        /* The target of `haven move`, or NODE_NONE. The group prefers this node until a failure there or
         * `haven clear`. */
        uint8_t move_target;
        uint64_t failed; /* bit i: the group has failed on node i */
        /* The next three fields are for groups with replicated data (docs/rules.md, K1 to K8). */
        /* The synchronous set: bit i is set if node i has every acknowledged write. If both `sync_set` and
         * `serial` are 0, the initial data has not been chosen yet. If only `sync_set` is 0, it is unknown
         * which node has the latest data, and an operator must choose. */
        uint64_t sync_set;
        /* number of the last change to `sync_set`, such as an owner's request; only increases */
        uint32_t serial;
        enum initial_data initial_data;
        /* For a lock (groups/lock.c), its name with LOCK_NAME_PREFIX, which is in no configuration file. ""
         * for a group. */
        char lock[DOCUMENT_NAME_SIZE];
};

/* The entry for one node. */
struct member {
        struct maintenance maintenance;
        uint32_t name; /* text_hash() of the node's name; 0: no leader has recorded it yet */
        uint64_t boot; /* highest known boot counter of the node's supervisor */
        bool detached; /* The node's groups may run without a lease (rule 39). Requires FEATURE_DETACH. */
        bool standby;
        span standby_left; /* remaining time; 0: until an operator ends it */
        /* The time after the end of the node's lease within which its watchdog resets it; 0: no watchdog is
         * armed. Valid only for `boot`. */
        span watchdog;
        bool fencing;    /* the leader is fencing the node */
        uint64_t fenced; /* this boot and all earlier ones are confirmed to have ended; 0: none */
};

/* Returns whether the node is in maintenance or detached, so that the cluster does not manage it or its
 * groups. */
static inline bool member_is_unmanaged(const struct member *m)
{
        return m->maintenance.on || m->detached;
}

/* The timing in effect, which overrides the configuration files (rule 26). While `dead` changes, leases are
 * derived from the shorter of the two values, so that they never outlast the failure timeout of any node. */
struct document_timing {
        span heartbeat; /* 0: no leader has recorded the timing yet, so the configured timing applies */
        span dead;
        span lease_dead; /* the failure timeout from which leases are derived; at most `dead` */
};

/* Returns the heartbeat interval that is encoded for older releases, which do not retransmit unanswered
 * messages. */
span document_legacy_heartbeat(const struct document_timing *t);

struct document {
        struct version version;
        /* Digest of the node list with which the cluster was created. Equal digests mean that two nodes use
         * the same node numbers, regardless of later membership changes. */
        uint32_t members;
        uint8_t feature_level; /* supported by every member; the leader raises it and never lowers it */
        struct document_timing timing;
        /* The cluster was created without configured timing. It tunes the timing automatically
         * (timing/delay_stats.h) for as long as the configuration sets none. */
        bool auto_tuning;
        bool maintenance;
        span maintenance_left; /* remaining time; 0: until an operator ends it */
        /* The voters; bit i stands for member i. During a change, decisions need a majority of both
         * `old_voters` and `voters` (rule 26). A member keeps its number after it has lost its vote. */
        uint64_t voters;     /* 0: no leader has recorded the voters yet */
        uint64_t old_voters; /* 0: no change is in progress */
        uint8_t member_count;
        struct member member[DOCUMENT_NODES_MAX];
        uint8_t group_count;
        struct assignment group[DOCUMENT_GROUPS_MAX];
        /* Size of the fields in `unknown_fields`, which this release does not know and passes on unchanged.
         * Only document*.c use them. */
        uint16_t unknown_size;
        uint8_t unknown_fields[DOCUMENT_UNKNOWN_BYTES_MAX];
};

/* Copies a document, but skips the unused entries of `group` and `unknown_fields`, which are most of its
 * size. */
void document_copy(struct document *to, const struct document *from);

/* Returns a negative value, zero or a positive value if `a` is older than, equal to or newer than `b`. */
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
static inline bool epoch_is_none(struct epoch e)
{
        return e.n == 0;
}

/* Returns the highest feature level that this release supports (docs/rules.md, rule 27). A new field that
 * older releases can safely ignore needs no new level. A feature that all nodes must obey is used only after
 * the document's `feature_level` has reached the level that introduced it. */
uint8_t release_feature_level(void);
#define FEATURE_REPLICATION 2 /* synchronous sets; raised only if a group has replicated data */
#define FEATURE_LOCKS       3 /* locks; raised only when a program requests one */
#define FEATURE_MAINTENANCE 4 /* maintenance of one group, resource or node; raised at its first use */
#define FEATURE_MIGRATION   5 /* live migration; raised only if a group uses it */
#define FEATURE_DETACH      6 /* detached nodes; raised at the first use */
#define FEATURE_FREEZE      7 /* frozen groups; never raised, but all voters must support it */
#define FEATURE_NEWEST      FEATURE_FREEZE

#define LOCK_NAME_PREFIX '@' /* first character of every lock name, and of no group name */

/* Returns the entry of the group with this ID, or NULL if there is none. */
struct assignment *document_find_group(struct document *d, uint32_t group);
const struct assignment *document_find_group_const(const struct document *d, uint32_t group);
/* As document_find_group_const(), but tries index `place` first. This speeds up loops over all groups,
 * because most groups have the same index in the document as in the settings. */
const struct assignment *document_find_group_hinted(const struct document *d, uint32_t group, size_t place);
/* Returns the group's entry, adding it if necessary. Returns NULL if the document is full. */
struct assignment *document_add_group(struct document *d, uint32_t group);
/* Removes the entry `a` and its unknown fields. The last entry takes its place. */
void document_remove_group(struct document *d, struct assignment *a);

/* Returns the number of bytes written, or -EMSGSIZE. */
int document_encode(const struct document *d, uint8_t *bytes, size_t size);
/* Returns 0, or -EBADMSG if the input is truncated or too long, has values that are out of range, or has more
 * unknown fields than can be kept. After an error, *ret_document is unchanged. */
int document_decode(const uint8_t *bytes, size_t n, struct document *ret_document);
