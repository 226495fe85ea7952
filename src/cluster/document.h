/* The replicated state, called the document in the code. It is the only data on which the cluster reaches
 * consensus: the owner of each group, the former owners that might still be running it, the members and the
 * timing.
 *
 * Only the leader creates new versions. A version is committed when a quorum has it on disk. The structure
 * contains no pointers, and has the same encoding in packets and on disk. */
#pragma once

#include "base/instant.h"

#include <stddef.h>
#include <stdint.h>

/* limit of the protocol and the state machine; a configuration allows 16 */
#define DOCUMENT_NODES_MAX  64
#define DOCUMENT_GROUPS_MAX 64
/* Maximum number of former owners per group that can be recorded as possibly still running it. */
#define UNCONFIRMED_STOPS_MAX      8
#define DOCUMENT_UNKNOWN_BYTES_MAX 2048 /* bytes for fields that a later release has added */
#define DOCUMENT_BYTES_MAX         24576
#define DOCUMENT_NAME_SIZE         32 /* size of a lock's name, including the terminating null byte */

/* A version of the replicated state. `author` is the leader that created it. Versions are ordered by `term`,
 * then `author`, then `n`. With a strong arbiter, each term has one author. After a network partition with a
 * weak arbiter, a term may have two, and this order decides whose version is kept. */
struct version {
        uint32_t term;
        uint8_t author;
        uint32_t n; /* version counter; 0 for the initial, empty state */
};

/* Identifies one assignment of a group to a node. The same epoch is never issued twice for a group (rule
 * 12). */
struct epoch {
        uint32_t term;
        uint32_t n; /* assignment counter; 0 means no epoch */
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
        GROUP_EVERYWHERE, /* the group runs on all of its nodes, and has no owner (groups/everywhere.c) */
        /* The group is changing from all nodes to a single owner. No node may start it, but some may still be
         * running it. */
        GROUP_CHANGING_TO_SINGLE_OWNER,
        GROUP_RUN_MODE_COUNT
};
enum group_admin_state { GROUP_ENABLED, GROUP_DISABLED /* `haven stop` */ };

/* Which data a group's first primary starts with. haven normally promotes only data that carries its marker,
 * a value that identifies up-to-date data (replication rule K7). The other choices apply only until the
 * marker is written or a replica has joined. */
enum initial_data {
        INITIAL_DATA_MARKED, /* the normal case: only data that haven has marked as up to date */
        INITIAL_DATA_EMPTY,  /* no node has data, so the primary creates an empty database */
        /* The data that the node has, because no other node has any or because an operator has chosen it. */
        INITIAL_DATA_CHOSEN,
        INITIAL_DATA_COUNT
};

/* Maintenance of one group or node. */
struct maintenance {
        bool on;
        /* for a group: text_hash() of the only resource in maintenance; 0: all resources */
        uint32_t resource;
        span remaining; /* remaining time; 0: until an operator ends it */
};

/* A live migration whose outcome is not final yet (rule 37). */
struct migration {
        uint8_t source, target;
        struct epoch source_epoch;
        struct epoch epoch; /* the target's epoch; none: no migration is in progress */
};

/* What one node knew before a group's synchronous set was cleared (replication rule K15). */
struct last_sync_set {
        uint8_t node;
        struct version version;
        uint64_t voters;
        uint64_t set; /* 0: there is no record */
};

/* Where a promotable resource can have been the primary last (rule 54, groups/owner_history.h). */
struct owner_history {
        /* The assignment that this record describes. A leader of an earlier release does not update it. */
        struct epoch epoch;
        struct epoch last_run; /* the last epoch in which the group has completed a start */
        uint64_t owners;       /* bit i: node i was the owner in that epoch or a later one */
};

/* The replicated state's entry for one group or lock. */
struct assignment {
        uint32_t group; /* text_hash() of the group's name */
        uint8_t owner;  /* NODE_NONE: no owner */
        /* The owner's boot counter. The assignment becomes invalid when havend restarts there (rule 13). */
        uint64_t owner_boot;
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
        /* The next three fields are for groups with replicated data (replication rules K1 to K8 in
         * docs/internals/rules.md). */
        /* The synchronous set: bit i is set if node i has every acknowledged write. If both `sync_set` and
         * `serial` are 0, the initial data has not been chosen yet. If only `sync_set` is 0, it is unknown
         * which node has the latest data, until rule K15 or an operator decides. */
        uint64_t sync_set;
        /* Sequence number of the last change to `sync_set`. It only increases. */
        uint32_t serial;
        enum initial_data initial_data;
        /* Identifies the last time that an operator chose the group's data; none if that has never happened
         * (replication rule K12). */
        struct epoch data_choice;
        /* The group has mirrors, and has not run since an operator forced the quorum (rule 48). */
        bool files_in_doubt;
        /* Saved with the state, but not replicated: a node keeps its own value when it adopts a version. */
        struct last_sync_set last_known;
        /* text_hash() of the resource that an operator must repair on `repair_node` (rule 51), or 0. */
        uint32_t repair;
        uint8_t repair_node;
        struct owner_history history; /* only for a group with a promotable resource */
        /* If this entry is a lock (groups/lock.c), its name including LOCK_NAME_PREFIX; "" for a group. The
         * name is stored here because no configuration file contains it. */
        char lock[DOCUMENT_NAME_SIZE];
};

/* The replicated state's entry for one node. */
struct member {
        struct maintenance maintenance;
        uint32_t name; /* text_hash() of the node's name; 0: no leader has recorded it yet */
        uint64_t boot; /* highest known boot counter of the node's supervisor */
        /* The node is detached (`haven detach`), so its groups may run without havend and without a lease
         * (rule 39). */
        bool detached;
        bool standby;
        span standby_left; /* remaining time; 0: until an operator ends it */
        /* The time after the end of the node's lease within which its watchdog resets it; 0: no watchdog is
         * armed. Valid only for `boot`. */
        span watchdog;
        bool fencing; /* the leader is fencing the node */
        /* The node's boot counter when it was last confirmed to be off, or 0. Nothing from that boot or an
         * earlier one is still running. */
        uint64_t fenced;
};

/* Returns whether the node is in maintenance or detached, so that the cluster does not manage it or its
 * groups. */
static inline bool member_is_unmanaged(const struct member *m)
{
        return m->maintenance.on || m->detached;
}

/* The heartbeat timing in effect, which overrides the configuration files (rule 26). While the failure
 * timeout is being changed, leases are derived from the shorter of its old and new values, so that they never
 * outlast the failure timeout of any node. */
struct document_timing {
        span heartbeat; /* 0: no leader has recorded the timing yet, so the configured timing applies */
        span dead;
        span lease_dead; /* the failure timeout from which leases are derived; at most `dead` */
};

enum document_arbiter_state {
        DOCUMENT_ARBITER_UNRECORDED, /* each node's configuration determines the arbiter */
        DOCUMENT_ARBITER_VOTES,
        DOCUMENT_ARBITER_WITHDRAWN, /* no arbiter votes, because the cluster is changing to another */
        DOCUMENT_ARBITER_STATE_COUNT
};

/* The arbiter of a cluster that has changed it, or prepared to, while running (rule 49). */
struct document_arbiter {
        enum document_arbiter_state state;
        uint32_t id;       /* cluster_settings.arbiter_id of the arbiter that votes or last voted */
        uint32_t first_id; /* the first recorded `id`, which stays in the membership digest */
};

struct document {
        struct version version;
        /* Digest of the node list with which the cluster was created. Equal digests mean that two nodes use
         * the same node numbers, regardless of later membership changes. */
        uint32_t members;
        /* The protocol feature level in use, which every member supports. The leader raises it and never
         * lowers it. */
        uint8_t feature_level;
        struct document_timing timing;
        /* The cluster was created without a configured heartbeat timing. It tunes the timing automatically
         * (timing/delay_stats.h) for as long as the configuration sets none. */
        bool auto_tuning;
        struct document_arbiter arbiter;
        bool maintenance;
        span maintenance_left; /* remaining time; 0: until an operator ends it */
        /* The voters; bit i stands for member i. During a change, decisions need a majority of both
         * `old_voters` and `voters` (rule 26). A member keeps its number after it has lost its vote. */
        uint64_t voters;     /* 0: no leader has recorded the voters yet */
        uint64_t old_voters; /* the previous voters during a membership change; otherwise 0 */
        uint8_t member_count;
        struct member member[DOCUMENT_NODES_MAX];
        uint8_t group_count;
        struct assignment group[DOCUMENT_GROUPS_MAX];
        /* Size of the fields in `unknown_fields`, which this release does not know and passes on unchanged.
         * Only document*.c use them. */
        uint16_t unknown_size;
        uint8_t unknown_fields[DOCUMENT_UNKNOWN_BYTES_MAX];
};

/* Copies the replicated state, but skips the unused entries of `group` and `unknown_fields`, which are most
 * of its size. */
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

/* Returns the highest feature level that this release supports (docs/internals/rules.md, rule 27). A new
 * field that older releases can safely ignore needs no new level. A feature that all nodes must obey is used
 * only after the document's `feature_level` has reached the level that introduced it. */
uint8_t release_max_feature_level(void);
/* The level of the oldest release with which this one forms a cluster. Its features are used without a test. */
#define FEATURE_BASE 8
/* The comparison of DRBD's copies, which both nodes must configure alike, the history of rule 55, and IPsec. */
#define FEATURE_COMPARISON 9
#define FEATURE_NEWEST     FEATURE_COMPARISON

#define LOCK_NAME_PREFIX '@' /* first character of every lock name, and of no group name */

/* Returns the entry of the group with this ID, or NULL if there is none. */
struct assignment *document_find_group(struct document *d, uint32_t group);
const struct assignment *document_find_group_const(const struct document *d, uint32_t group);
/* As document_find_group_const(), but tries index `place` first. This speeds up loops over all groups,
 * because most groups have the same index in the document as in the settings. */
const struct assignment *document_find_group_hinted(const struct document *d, uint32_t group, size_t place);
/* Returns the group's entry, adding it if necessary. Returns NULL if the document is full. */
struct assignment *document_add_group(struct document *d, uint32_t group);
/* Removes the entry `a` together with any of its fields that only a later release understands. The last entry
 * takes its place. */
void document_remove_group(struct document *d, struct assignment *a);

/* Encodes the replicated state. Returns the number of bytes written, or -EMSGSIZE. */
int document_encode(const struct document *d, uint8_t *bytes, size_t size);
/* Decodes the replicated state. Returns 0, or -EBADMSG if the input is truncated or too long, has values that
 * are out of range, or has more unknown fields than can be kept. After an error, *ret_document is
 * unchanged. */
int document_decode(const uint8_t *bytes, size_t n, struct document *ret_document);
