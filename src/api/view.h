/* A view is a snapshot of one node's knowledge of the cluster, as plain data. src/daemon/core fills it, and
 * src/api converts it to JSON or text.
 *
 * All strings are copied into fixed-size buffers, so a view can outlive the objects that it describes. Fields
 * that end in _us are in microseconds. Most code that reads a view runs in the command-line tool. */
#pragma once

#include "base/instant.h"
#include "base/problem/problem.h"
#include "base/system/protection.h"
#include "config/config.h"

#include <stdint.h>

/* Buffer size for a machine-readable reason code: a name from cluster/reason_code.h, or "". */
#define VIEW_CODE_SIZE 32

struct view_link {
        char name[64]; /* For example "eth0 10.0.0.2", or only the address. */
        /* One of: up, late, one-way-in (only this node receives heartbeats), one-way-out (only the peer
         * receives them), down. */
        char state[16];
        int64_t silent_us; /* Time since the last heartbeat; -1 if there has been none. */
};

#define VIEW_WATCHDOG_TEXT_SIZE 144

struct view_node {
        char name[NAME_SIZE];
        char state[16]; /* online, standby, offline or leaving. */
        char code[VIEW_CODE_SIZE];
        char text[256]; /* The reason for the state, and the remedy. */
        /* For example "armed, 10s (Software Watchdog)"; "" if there is none. */
        char watchdog[VIEW_WATCHDOG_TEXT_SIZE];
        /* "fencing" while the node is being powered off, "off" once that is confirmed, otherwise "". */
        char power[8];
        bool self;
        bool config_differs;
        bool maintenance;
        uint64_t boot;
        uint32_t core;
        int link_count;
        struct view_link link[LINKS_MAX];
};

struct view_resource {
        char name[96];
        char kind[16];
        char state[16]; /* stopped, starting, started, stopping, failed, waiting or unknown. */
        char text[512];
};

struct view_check {
        char name[NAME_SIZE];
        char state[16]; /* up, down or unknown. */
        char text[160];
        int64_t age_us; /* Time in this state; -1 if unknown. */
};

/* The state, on one node, of a group that runs on all of its nodes at once (`everywhere = yes`). */
struct view_group_instance {
        char node[NAME_SIZE];
        char state[16]; /* The group's state on this node, with the same values as view_group.state. */
        /* The UTC time at which the group started on this node (0 if unknown), and the time since then (-1 if
         * unknown). */
        int64_t since_us, age_us;
};

/* The result of the last failover drill (a test failover that an operator started) of a group. */
struct view_drill {
        int64_t since_us; /* UTC time of the drill; 0 if there has been none. */
        int64_t age_us;
        int64_t outage_us; /* Time during which a client got no response. */
        char from[NAME_SIZE], to[NAME_SIZE];
};

/* Statistics about the times that a group has moved to this node since haven-core started. In the arrays,
 * index 0 is for failovers after a node failure, and index 1 is for planned switchovers. */
struct view_failover_stats {
        int64_t count[2];
        int64_t total_us[2]; /* Total outage for clients, as far as the nodes can measure it. */
        int64_t last_us;
};

/* The state of one node's copy of a group's replicated data. */
struct view_replica {
        char node[NAME_SIZE];
        /* One of: leads (the primary), follows (a replica), starting, down, failed, none, offline,
         * unknown. */
        char role[12];
        /* The replica is synchronous: no write is acknowledged before this copy has it, so the copy can be
         * promoted without loss. */
        bool counts;
        /* Whether the configuration makes this replica asynchronous, and whether it forbids promoting the
         * replica. */
        bool asynchronous, never_promoted;
        int64_t delay_us;  /* The configured replication delay; 0 if there is none. */
        uint64_t position; /* Replication position, which grows with each write; 0 if unknown. */
        /* Replication lag in bytes or transactions, as given by view_group.copies_unit; -1 if unknown. */
        int64_t behind;
        /* Lag in seconds, which only the node that runs the group knows; -1 if unknown. */
        int64_t behind_seconds;
        /* Upper bound on how stale a read from this replica can be; -1 if unknown or if the copy is on
         * another node. */
        int64_t lag_us;
        char text[512]; /* The database's status message, available on the copy's own node; or "". */
};

/* Whether a node is eligible to run a group. `code` holds the answer as a reason code. */
struct view_eligibility {
        char node[NAME_SIZE];
        char code[VIEW_CODE_SIZE];
};

#define VIEW_UNVERIFIED_TEXT_SIZE 384

/* A prediction of whether the group would fail over successfully if its active node failed now. */
struct view_failover_forecast {
        enum {
                SURVIVES_UNKNOWN,
                SURVIVES_YES,
                SURVIVES_NO
        } answer;                     /* The answer is also SURVIVES_UNKNOWN if the group is not running. */
        char node[NAME_SIZE];         /* The node that would take over, or "". */
        char text[PROBLEM_TEXT_SIZE]; /* Why the answer is not SURVIVES_YES, or "". */
        /* Conditions that the failover depends on but that haven cannot test in advance, separated by "; ".
         * May be "". */
        char unverified[VIEW_UNVERIFIED_TEXT_SIZE];
        char loss[PROBLEM_TEXT_SIZE]; /* How the failover would lose data, or "". */
        bool switchover_loses;        /* A switchover would lose that data too, and is therefore refused. */
};

/* A prediction of what a short pause or network outage would do to the group on its active node. Its
 * processes are either frozen and later resumed, or stopped and restarted. */
struct view_freeze_forecast {
        bool configured; /* The group's own settings and resource types allow freezing. */
        bool possible;
        char text[PROBLEM_TEXT_SIZE]; /* Why freezing is not possible, or "". */
};

/* What the start, stop or move of a group waits for. */
struct view_wait {
        char node[NAME_SIZE]; /* The node that waits. */
        char reason[200];     /* Completes "waiting until ...". Empty if there is no wait. */
        int64_t left_us;      /* The time until the deadline, or -1 if there is none. */
};

#define VIEW_WAIT_TEXT_SIZE 320
/* Returns `text`, for example "beta waits until the replica has caught up, for at most 58 s". */
const char *view_format_wait(const struct view_wait *wait, char text[static VIEW_WAIT_TEXT_SIZE]);

struct view_group {
        char name[NAME_SIZE];
        char state[16]; /* started, starting, stopping, stopped, failed or blocked. */
        char code[VIEW_CODE_SIZE];
        char text[352]; /* The reason why the group is not started, and the command that fixes it; or "". */
        /* For a started group, whether its resources are up and its checks have passed: passed, pending or failed.
         * Otherwise "". */
        char verification[8];
        char node[NAME_SIZE]; /* The node to which the group is assigned, or "". */
        char epoch[24]; /* Identifies the current assignment of the group to its owner: "TERM.N", or "". */
        /* UTC time at which the group started on its owner; 0 if it is not started or the time is unknown. */
        int64_t since_us;
        int64_t age_us;      /* Time since `since_us`, or -1. */
        char failed_on[256]; /* Names of the nodes on which the group is marked as failed, or "". */
        char running_on
                [NODES_MAX *
                 /* Names of the reachable nodes on which any part of the group is active, including starting
                  * or stopping. */
                 NAME_SIZE];
        uint32_t kept_connections;   /* The connections that former owners still serve. */
        char kept_on[4 * NAME_SIZE]; /* The names of those nodes, or "". */
        struct view_wait wait;
        /* If this node is listed in `failed_on`, the cause of the failure here; otherwise "". */
        char failure[352];
        char maintenance[16]; /* The object that is in maintenance: "group", "resource", "node" or "". */
        /* "manual" while a `haven move` is in effect, otherwise "automatic"; "" if unknown. */
        char placement[16];
        int eligibility_count;
        struct view_eligibility eligibility[NODES_MAX];
        struct view_failover_forecast forecast;
        struct view_freeze_forecast freezing;
        struct view_drill drill;
        struct view_failover_stats takeovers; /* Not read by view_from_json(). */
        bool everywhere; /* The group has no single owner; `instance` has its state on each node. */
        int instance_count;
        struct view_group_instance instance[NODES_MAX];
        int resource_count;
        struct view_resource
                /* The state of each resource on this node; "unknown" if the group runs elsewhere. */
                resource[RESOURCES_MAX];
        int check_count;
        struct view_check check[CHECKS_MAX];
        char copies_unit[16]; /* The unit of the replication lag: "bytes" or "transactions". */
        int replica_count;    /* 0 if the group has no replicated data. */
        struct view_replica replica[NODES_MAX];
};

/* The state of a `watch` section of the configuration (a set of monitored services), as reported by the node
 * that runs its health checks. */
struct view_watch {
        char name[NAME_SIZE];
        char node[NAME_SIZE]; /* The node that runs the checks; "" if none has reported. */
        int up, down, unknown;
        char text[200]; /* A description of the oldest current failure and a count of the others, or "". */
};

/* A cluster-wide lock that programs can acquire (`haven lock`). */
struct view_lock {
        char name[NAME_SIZE];
        char node[NAME_SIZE]; /* The holder's node; "" if the lock is free. */
        char token[24];       /* Fencing token of the most recent holder. */
        char waiting[256];    /* Names of the nodes on which programs wait for the lock. */
};
#define VIEW_LOCKS_MAX 32

/* A count of the heartbeat packets that were refused for one reason. */
struct view_rejected_packets {
        char reason[48];
        uint64_t count;
        char last_from[64];
};

/* The heartbeat interval and the failure timeout (`dead`) in effect. If they are tuned automatically, haven
 * keeps the timeout long enough to tolerate recently observed delays, and the structure also describes the
 * delay that prevents a shorter timeout. */
struct view_timing {
        int64_t heartbeat_us, dead_us;
        int64_t held_us;  /* Longest event loop iteration since haven-core started. */
        bool chosen;      /* The timing is auto-tuned. The remaining fields are valid only in that case. */
        int64_t least_us; /* The shortest failure timeout that automatic tuning may choose. */
        int64_t could_us; /* The value to which the failure timeout will fall if delays do not get worse. */
        /* The value to which the failure timeout would fall if the delay described in `cause` had not
         * occurred. */
        int64_t without_us;
        char cause[200]; /* Description of the longest recent delay; "" if there was none. */
        int64_t late_us;
        int64_t wall_us; /* Time of the delay that `cause` describes (CLOCK_REALTIME). */
        /* If a group restarts slowly and cannot be frozen, a false failover is costly, so automatic tuning
         * keeps the failure timeout at or above this value. `restart_cause` describes the reason. The fields
         * are 0 and "" if there is no such group. */
        int64_t restart_least_us;
        char restart_cause[200];
};

#define VIEW_REJECT_REASONS_MAX 24

/* A protection or feature that this node lacks the privileges for. */
struct view_unavailable_feature {
        char name[24]; /* The name of the feature, from protection_name(). */
        char text[PROTECTION_TEXT_SIZE];
};

#define VIEW_UNAVAILABLE_FEATURES_MAX 16
#define VIEW_PROBLEMS_MAX             256

#define VIEW_SPLIT_BRAIN_WARNING                                                                             \
        "split brain is possible: a network partition can start a group on both sides"

struct view {
        char version[24];  /* The running release; "" if havend does not report it. */
        char revision[24]; /* Git revision of the release; "" if unknown. */
        char cluster[NAME_SIZE];
        char self[NAME_SIZE];
        char leader[NAME_SIZE]; /* "" if there is no leader. */
        uint32_t term;
        char document[32]; /* Version of the replicated state: "TERM.AUTHOR.N". */
        bool quorum_held;
        char quorum_code[VIEW_CODE_SIZE];
        char arbiter_code[VIEW_CODE_SIZE];
        char arbiter[16];       /* Type of the arbiter, such as none or ping. */
        char strength[8];       /* "strong" if the quorum setup prevents split brain, otherwise "weak". */
        char arbiter_text[256]; /* A description of the arbiter's last response. */
        int64_t arbiter_age_us; /* Time since the arbiter's last response; -1 if there has been none. */
        int votes, votes_needed;
        char survives[320]; /* For example "can tolerate 1 more node failure". */
        /* Names a group that one node failure would stop even though the cluster keeps its quorum, as in "if
         * alpha fails, web stops"; "" if there is none. */
        char stops[160];
        /* A sentence for the operator that says whether split brain is possible with this quorum setup. */
        char promise[160];
        /* The state of the eBPF filter that blocks this node's virtual IPs when its lease expires: in-force,
         * incomplete, impossible or off. */
        char gate[16];
        char gate_text[200]; /* The interfaces that the eBPF lease filter covers, or why it is not active. */
        /* A description of the heartbeat timing in effect, and of the configured timing if that differs. */
        char timing[200];
        bool timing_pending; /* The configured timing is not in effect yet. */
        struct view_timing speed;
        bool maintenance;
        char maintenance_who[32];   /* The user who turned maintenance on. */
        char maintenance_why[64];   /* The reason that the user gave. */
        char maintenance_text[160]; /* The user, the reason and the remaining duration in one message. */
        int node_count;
        struct view_node node[NODES_MAX];
        int group_count;
        struct view_group group[GROUPS_MAX];
        int lock_count;
        struct view_lock lock[VIEW_LOCKS_MAX];
        int watch_count;
        struct view_watch watch[WATCHES_MAX];
        int alerts_waiting;    /* Number of undelivered notifications. */
        char alerts_text[420]; /* The reason why notifications are undelivered, or "". */
        int refusal_count;
        struct view_rejected_packets refusal[VIEW_REJECT_REASONS_MAX];
        int unavailable_count;
        struct view_unavailable_feature unavailable[VIEW_UNAVAILABLE_FEATURES_MAX];
        /* One of: ok, warning, critical, unknown. "" if havend is of a release that does not report
         * problems. */
        char health[12];
        int problem_count, problems_omitted;
        struct problem
                /* The confirmed problems (those that have persisted long enough to count) come first, sorted
                 * by severity, and then the unconfirmed ones. This array must be the last member, because
                 * clear_view() in api.c skips everything from here on. */
                problem[VIEW_PROBLEMS_MAX];
};

/* Look up a node or a group by name. Both functions return NULL if there is no match. */
const struct view_node *view_find_node(const struct view *v, const char *name);
const struct view_group *view_find_group(const struct view *v, const char *name);

/* One entry of the event log. */
struct view_event {
        uint64_t number; /* Sequence number on this node, which continues across restarts. */
        int64_t wall_us; /* CLOCK_REALTIME */
        /* For example node-up, node-down, leader, group-moved, group-failed or group-started. */
        char kind[24];
        char code[VIEW_CODE_SIZE]; /* "" in events that earlier releases recorded. */
        char subject[NAME_SIZE];   /* Name of a node or group, or "". */
        /* For group-started, the group's epoch (assignment number) as "TERM.N"; otherwise "". */
        char epoch[24];
        char text[448]; /* Description of the event and its cause. */
};
