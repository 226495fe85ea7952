/* The message that nodes exchange. There is only one type, which carries the complete state of its sender and
 * is sent repeatedly. Nothing depends on the arrival of one particular message (docs/internals/rules.md, rule
 * 17), and a newer message replaces all earlier ones.
 *
 * This is the decoded form; src/net/heartbeat encodes and sends it. Nodes are identified by their indices,
 * which are the same on all nodes whose `members` digests are equal. */
#pragma once

#include "base/instant.h"
#include "cluster/document.h"
#include "cluster/history.h"
#include "cluster/timing/delay_stats.h"

#include <stdint.h>

#define NODE_NONE 0xff

/* Identifies one run of haven-core. `boot` counts the starts of the node's supervisor, and `core` counts the
 * starts of haven-core under that supervisor. Later runs have higher values. */
struct incarnation {
        uint64_t boot;
        uint32_t core;
};

/* Returns a negative value, 0 or a positive value if `a` is older than, the same as or newer than `b`. */
static inline int incarnation_compare(struct incarnation a, struct incarnation b)
{
        if (a.boot != b.boot)
                return a.boot < b.boot ? -1 : 1;
        return a.core < b.core ? -1 : a.core > b.core;
}

/* Names the newest message that the sender has received from the receiver. This proves that messages
 * currently pass in both directions. */
struct message_echo {
        /* the run of the receiver's haven-core that sent the echoed message */
        struct incarnation incarnation;
        uint32_t seq;
};

/* A follower's acknowledgment to its leader (rule 4). Only an acknowledgment extends the leader's lease.
 * Merely echoing a sequence number (struct message_echo) does not. */
struct heartbeat_ack {
        bool present;
        uint32_t term;
        /* The sequence number of the acknowledged message, which the leader sent in `term`. message.echo
         * identifies the run of the leader's haven-core to which that number belongs. */
        uint32_t seq;
};

/* A lease that the leader grants (rules 9 and 10). The lease starts at the time at which the receiver sent
 * its message `seq`. */
struct lease_grant {
        bool present;
        uint32_t seq;
        span length;
        /* The lease is valid only if the receiver has this version of the replicated state. */
        struct version version;
};

enum ballot_type { BALLOT_NONE, BALLOT_PREVOTE, BALLOT_VOTE };

/* A candidate's vote request, or a voter's reply to one. */
struct ballot {
        enum ballot_type type;
        uint32_t term;
        bool reply;
        bool granted;
        /* In a granted vote: the time since the voter last acknowledged a leader, was the leader, or started
         * (rule 1). The new leader computes from it how long older leases may remain valid. */
        span age;
};

/* The state of a group on one node. The order matters: code compares states with OWNERSHIP_STARTING. */
enum ownership_state {
        OWNERSHIP_NONE,     /* no part of the group runs */
        OWNERSHIP_WARM,     /* only the resources that may also run on a standby node are running */
        OWNERSHIP_STARTING, /* in this and all later states, exclusive resources may be running */
        OWNERSHIP_STARTED,
        OWNERSHIP_STOPPING,
        OWNERSHIP_STOP_FAILED, /* a stop has failed, so exclusive resources may keep running indefinitely */
        OWNERSHIP_FAILED, /* the group had started, but has failed and cannot be recovered on this node */
};

/* The state of a node's copy of a group's replicated data, as found by examining the data. */
enum replica_data_state {
        REPLICA_DATA_UNKNOWN, /* not examined yet, so no decision is based on it */
        REPLICA_DATA_NONE,    /* no data, and no record that the node ever had any */
        /* The data lacks the marker by which haven recognizes it. It predates haven's management, or is a new
         * copy. */
        REPLICA_DATA_UNMARKED,
        /* The data carries haven's identifying marker, and that marker matches the synchronous set that the
         * node last recorded. */
        REPLICA_DATA_MARKED,
        /* The data does not match the node's record of it: it was restored, replaced or lost, or belongs
         * elsewhere (replication rule K7). */
        REPLICA_DATA_STALE,
        REPLICA_DATA_STATE_COUNT
};

/* A node's report on its copy of a group's data. The primary's node also uses the report to ask the leader to
 * change the synchronous set. */
struct replica_report {
        uint32_t group; /* text_hash() of the group's name */
        enum replica_data_state state;
        uint64_t position; /* replication position, for comparison and display; 0: unknown */
        /* The group's last epoch on this node ended because the database primary exited. The leader does not
         * mark the group as failed for that. */
        bool primary_exited;
        /* The group has no owner in the sender's committed state, and `position` may be compared (replication
         * rule K14). A member of the synchronous set has stopped replicating and is at its final position. Any
         * other node is replicating from a member. */
        bool settled;
        /* The copy is blank, and nothing on the node shows that data is missing from it (replication rule K16). */
        bool is_new;
        /* How long a durable write to the copy's disk takes at present; 0: unknown (replication rule K17). */
        uint16_t write_ms;
        /* The node that owns the group under `epoch` requests that the nodes in `requested` become the
         * synchronous set. It repeats the request until the set is committed, or until a request with a
         * higher `serial` replaces it. */
        uint64_t requested; /* 0: no request */
        uint32_t serial;
        struct epoch epoch;
        /* The replicas to which the owner can hand the synchronous role (replication rule K13); 0 unless
         * `requested` is set. */
        uint64_t candidates;
        struct last_sync_set last_known;
};

/* A node's progress in a live migration (groups/migration.c). */
enum migration_phase {
        MIGRATION_NONE,
        /* Phases of the source. */
        MIGRATION_SENDING, /* the resource may reach the target at any time */
        MIGRATION_SENT,
        MIGRATION_FAILED,   /* the attempt has failed, and the resource is still on the source */
        MIGRATION_CANCELED, /* no attempt was made, and none will be */
        /* Phases of the target. */
        MIGRATION_PREPARING,
        MIGRATION_REFUSED, /* the target cannot run the resource */
        MIGRATION_EXPECTING,
        MIGRATION_RECEIVING,
        MIGRATION_RECEIVED, /* migrate_from has ended, successfully or not */
        MIGRATION_PHASE_COUNT
};

static inline bool migration_is_incoming(enum migration_phase phase)
{
        return phase >= MIGRATION_PREPARING;
}

/* A node's progress in freezing a group's processes during a short fault (freeze/freeze.h). */
enum freeze_phase {
        FREEZE_NONE,
        FREEZE_PENDING, /* the group is being frozen, and may still be active */
        FREEZE_DONE,    /* the virtual IPs are removed, and the processes are frozen */
        /* Reported by the target of a failover that has given up its epoch without serving clients, so
         * the frozen former owner may resume. */
        FREEZE_SUCCESSOR_YIELDED,
        FREEZE_PHASE_COUNT
};

/* Whether a node has shown that it can serve a group (placement/planned.h). On a node that runs the group, the
 * evidence is that the resources are up and the group's checks have passed. On any other node, it is that the
 * node's checks and the group's readiness checks have passed. A higher value is worse. */
enum verification { VERIFICATION_PASSED, VERIFICATION_PENDING, VERIFICATION_FAILED };

/* The fields `verification` and `pinned` of struct group_report for all groups, with one bit per group. */
struct verification_masks {
        uint64_t pending, failed, pinned;
};

static inline enum verification verification_from_masks(const struct verification_masks *m, size_t group)
{
        return m->failed >> group & 1    ? VERIFICATION_FAILED
               : m->pending >> group & 1 ? VERIFICATION_PENDING
                                         : VERIFICATION_PASSED;
}

static inline void verification_add_to_masks(struct verification_masks *m, size_t group, enum verification v,
                                             bool pinned)
{
        m->pending |= (uint64_t)(v == VERIFICATION_PENDING) << group;
        m->failed |= (uint64_t)(v == VERIFICATION_FAILED) << group;
        m->pinned |= (uint64_t)pinned << group;
}

/* In group_report.partial: the node would be degraded even with all interfaces. */
#define PARTIAL_DEGRADED 0x80

/* A node's report on one group. */
struct group_report {
        uint32_t group; /* text_hash() of the group's name */
        enum ownership_state state;
        /* The epoch under which the node holds the group. In the state OWNERSHIP_NONE, the node has served
         * the group under no later epoch since its haven-core started (rule 41). */
        struct epoch epoch;
        /* The highest epoch that has ended on the node. The node never starts the group under it again. */
        struct epoch sealed;
        bool degraded; /* other nodes are preferred for the group; for a lock: no program there requests it */
        /* Nonzero if the node is not ready only because it lacks some interfaces, and can serve the other
         * addresses: the number of addresses that it cannot serve, and PARTIAL_DEGRADED. Lower is better. */
        uint8_t partial;
        /* The node is degraded and could start the group, but would serve no clients. Excludes `partial`. */
        bool out_of_service;
        /* The group did not start under the last ended epoch (`sealed`), because another host uses its
         * address. */
        bool refused;
        /* With OWNERSHIP_STARTED or OWNERSHIP_FAILED, resources of the group are restarting on that node
         * (groups/restart_with.c, groups/remedy.h). In any other state, the group failed to start under its last
         * ended epoch (`sealed`), which counts as a failure. */
        bool start_failed;
        enum migration_phase migration;
        /* The target's epoch, which identifies the migration. No epoch if `migration` is MIGRATION_NONE. */
        struct epoch migration_epoch;
        enum freeze_phase freeze;
        enum verification verification;
        /* The group runs on that node, and a switchover would do harm now, for example lose data. */
        bool pinned;
        /* With OWNERSHIP_STOPPING: the stop waits for programs of `haven run`, and the group serves meanwhile. With
         * OWNERSHIP_STARTED, `still_serves` means that the node is out of service only after its switchover. */
        bool awaits_programs, still_serves;
        /* The number of connections that the node keeps after it has released the group (groups/keep.c). */
        uint32_t kept;
        uint32_t repair; /* text_hash() of the resource that needs a manual repair (rule 51), or 0 */
};

/* The types of operator commands, which a node forwards to the leader. */
enum cluster_command_type {
        COMMAND_NONE,
        COMMAND_MOVE,
        COMMAND_STOP,
        COMMAND_START,
        COMMAND_CLEAR,
        COMMAND_STANDBY,
        COMMAND_ONLINE,
        COMMAND_MAINTENANCE_ON,
        COMMAND_MAINTENANCE_OFF,
        COMMAND_FENCE,
        COMMAND_CONFIRM_OFF, /* an operator confirms that the node is off */
        /* Promote the given node's copy of the data, and accept the loss of any writes that it lacks. */
        COMMAND_ACCEPT_LOSS,
        COMMAND_GROUP_MAINTENANCE_ON,
        COMMAND_GROUP_MAINTENANCE_OFF,
        COMMAND_NODE_MAINTENANCE_ON,
        COMMAND_NODE_MAINTENANCE_OFF,
};

struct cluster_command {
        enum cluster_command_type type;
        uint32_t id;    /* increases with each command of a haven-core; 0: none */
        uint32_t group; /* text_hash() of the group's name; 0: none */
        uint8_t node;   /* NODE_NONE: none */
        span duration;  /* how long a standby or a maintenance lasts; 0: until an operator ends it */
        /* text_hash() of a resource's name; 0: none. Used only by the commands for which
         * command_is_scoped_maintenance() is true. */
        uint32_t resource;
        /* For COMMAND_CONFIRM_OFF, the seconds since 2020, which order the forced quorums of different nodes
         * (rule 48). If this is 0, the command needs a leader. The value is not sent to other nodes. */
        uint32_t wall_clock_s;
        bool checked; /* refuse the command if it would stop a running group (placement/planned.h) */
};

static inline bool command_is_scoped_maintenance(enum cluster_command_type kind)
{
        return kind >= COMMAND_GROUP_MAINTENANCE_ON && kind <= COMMAND_NODE_MAINTENANCE_OFF;
}

struct cluster_command_result {
        uint32_t id;  /* ID of the receiver's command that this answers; 0: none */
        int8_t error; /* enum command_error in cluster.h; 0: success */
};

/* The sender's report of the delays that it has measured (timing/delay_stats.h). It is sent once a second,
 * and in the first message after a pause. */
struct delay_report {
        bool present;
        bool retransmits; /* always set, because 0.6.0 otherwise shortens the heartbeat interval */
        span stall;       /* how long the sender was stalled just before this report; 0: not at all */
        /* Time since the worst delay. It is sent instead of `summary.when`, because the nodes' clocks are not
         * comparable. */
        span worst_age;
        struct delay_summary summary;
};

/* The sender's report on the restart times of groups that cannot be frozen, which is used to tune the failure
 * timeout (timing/restart_cost.h). It is sent once a second. */
struct restart_report {
        bool present;
        uint64_t unfreezable; /* bit i: the sender cannot freeze a resource of group i of its configuration */
        /* text_hash() of the name of the slowest-restarting group among those that the sender runs and cannot
         * freeze. */
        uint32_t group;
        /* The time that `group` needs to restart; 0 if none of the sender's unfreezable groups restarts
         * slowly. */
        span cost;
        span gap; /* length of a recurring gap in the heartbeats that the sender receives; 0: none */
};

struct message {
        uint8_t from;
        uint8_t to;
        /* text_hash() of the sender's and the receiver's name. Unlike `from` and `to`, these values do not
         * depend on how the nodes are numbered. 0: the sender runs an older release. */
        uint32_t from_id, to_id;
        struct incarnation incarnation;
        /* Sequence number. It is counted separately for each receiver and for each run of haven-core. */
        uint32_t seq;
        bool wants_ack; /* a leader's heartbeat, which followers acknowledge at once */
        /* a follower's acknowledgment, which the leader answers with a lease grant at once */
        bool wants_grant;
        /* The leader restores the right to vote of a receiver that has lost its state. It does so only while
         * it has a lease without that receiver's support (rule 6). */
        bool readmits;
        /* The sender's cluster_membership_digest(). If it differs from the receiver's, the sender's votes and
         * replicated state are ignored. */
        uint32_t members;
        uint64_t config;       /* digest of the configuration file; differences are reported to operators */
        uint8_t feature_level; /* the highest feature level that the sender supports (rule 27) */
        uint8_t working_links; /* bit i: the sender has recently received the receiver's messages on link i */
        /* The sender has no valid state, so its votes and acknowledgments do not count (rule 6). */
        bool invalid_voter;
        bool leaving;   /* the sender is shutting down, so its groups must move unless it is detached */
        bool resigned;  /* the sender has resigned as the leader, so an election can start at once */
        bool is_leader; /* the sender is the leader of `term` */
        bool left; /* the last message: the sender exits now, and holds no groups unless it is detached */
        /* The sender asks the leader to record it as detached, or to keep that record, so that its groups can
         * run without havend (rule 39). */
        bool detached;
        /* If the sender still holds resources when its lease ends, its watchdog resets the machine within
         * this time (rule 15). 0: no watchdog is armed. */
        span watchdog;
        uint32_t term;
        uint8_t leader;        /* the leader of `term`; NODE_NONE: not known */
        struct version newest; /* version of the replicated state on the sender's disk */
        struct version committed;
        struct message_echo echo; /* all zero if the sender has received nothing from the receiver */
        struct heartbeat_ack ack;
        struct lease_grant grant;
        struct ballot ballot;
        struct cluster_command command;
        struct cluster_command_result result;
        bool has_document; /* `document` holds the sender's newest replicated state */
        /* The errno value with which the sender fails to write its state; 0: no error. While the error lasts,
         * the sender does not vote. */
        uint8_t disk_error;
        /* Bit i: the sender cannot run group[i] yet, because it lacks a carrier, an interface or its own
         * address. `degraded` is then set too. */
        uint64_t not_ready;
        /* The amount by which failing health checks lower the sender's preference score. The sender remains
         * eligible. */
        uint16_t penalty;
        /* Measured delays for tuning the heartbeat timing. */
        struct delay_report delays;
        /* Restart times of groups that cannot be frozen. */
        struct restart_report restart;
        struct history_report history;
        /* A lock that a program on the sender requests, and that is not in the sender's replicated state yet;
         * "" for none. */
        char lock[DOCUMENT_NAME_SIZE];
        uint8_t group_count;
        uint8_t replica_count;
        /* The remaining fields are large, and are only partly initialized. `group_count`, `replica_count` and
         * `has_document` say which parts are valid. */
        struct group_report group[DOCUMENT_GROUPS_MAX];
        struct replica_report replica[DOCUMENT_GROUPS_MAX]; /* for groups with replicated data */
        struct document document;
};
