/* view.h - what haven knows right now, as plain data: filled by src/core, printed by src/api.
 *
 * Strings are copies with fixed room, so that a view can outlive what it was made from. */
#pragma once

#include "base/instant.h"
#include "base/protection.h"
#include "config/config.h"
#include "problem/problem.h"

#include <stdbool.h>
#include <stdint.h>

#define VIEW_CODE 32 /* a name from cluster/code.h, or "" */

struct view_link {
        char name[64];     /* "eth0 10.0.0.2" or the address */
        char state[16];    /* up, late, one-way-in (we hear them), one-way-out (they hear us), down */
        int64_t silent_us; /* since last heard; -1 never */
};

#define VIEW_WATCHDOG 144

struct view_node {
        char name[NAME_SIZE];
        char state[16]; /* online standby offline leaving */
        char code[VIEW_CODE];
        char text[256];               /* the cause of the state, and what to do */
        char watchdog[VIEW_WATCHDOG]; /* "armed, 10s (Software Watchdog)"; "" none */
        char power[8]; /* "fencing": being powered off; "off": powered off for certain; or "" */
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
        char state[16]; /* stopped starting started stopping failed waiting unknown */
        char text[512];
};

struct view_check {
        char name[NAME_SIZE];
        char state[16]; /* up down unknown */
        char text[160];
        int64_t age_us; /* of the state; -1 unknown */
};

/* Of a group that runs everywhere: what it is on one of its nodes. */
struct view_place {
        char node[NAME_SIZE];
        char state[16];           /* as of a group */
        int64_t since_us, age_us; /* as of a group */
};

/* The last failover of a group on purpose. */
struct view_drill {
        int64_t since_us; /* when, UTC; 0: there was none */
        int64_t age_us;
        int64_t outage_us; /* in which a client had no answer */
        char from[NAME_SIZE], to[NAME_SIZE];
};

/* How often the group came to this node since its core began: [0] from a lost one, [1] as planned. */
struct view_takeovers {
        int64_t count[2];
        int64_t total_us[2]; /* in which clients had no answer, as far as nodes can know */
        int64_t last_us;
};

/* What a node has of a group's data. */
struct view_copy {
        char node[NAME_SIZE];
        char role[12]; /* leads follows starting down failed none offline unknown */
        bool counts;   /* nothing is confirmed to a client without it, so it may take over */
        bool asynchronous, never_promoted; /* by the configuration */
        int64_t delay_us;                  /* the configured delay; 0: none */
        uint64_t position;                 /* grows with each write; 0: not known */
        int64_t behind;                    /* the one that leads, in the group's copies_unit; -1: not known */
        int64_t behind_seconds;            /* -1: not known; the owner knows it */
        int64_t lag_us; /* how old the data read from a replica can be; -1: unknown, or not this node */
        char text[512]; /* what its database says, on its own node; or "" */
};

/* Whether a node can run a group. */
struct view_eligibility {
        char node[NAME_SIZE];
        char code[VIEW_CODE];
};

#define VIEW_UNVERIFIED 384

/* Whether a group would continue if its active node failed now. */
struct view_survival {
        enum {
                SURVIVES_UNKNOWN,
                SURVIVES_YES,
                SURVIVES_NO
        } answer;                     /* unknown also if the group is not running */
        char node[NAME_SIZE];         /* the node that would take over, or "" */
        char text[PROBLEM_TEXT_SIZE]; /* why the answer is not yes, or "" */
        /* What the failover needs but no readiness check can test, separated by "; "; or "". */
        char unverified[VIEW_UNVERIFIED];
};

struct view_group {
        char name[NAME_SIZE];
        char state[16]; /* started starting stopping stopped failed blocked */
        char code[VIEW_CODE];
        char text[352];       /* why it is not started, and the command that cures it; or "" */
        char node[NAME_SIZE]; /* owner, or "" */
        char epoch[24];       /* "TERM.N" or "" */
        int64_t since_us;     /* when it was started where it is, UTC; 0: it is not, or nobody knows */
        int64_t age_us;       /* since then; -1 */
        char failed_on[256];  /* names of nodes marked failed, or "" */
        char running_on
                [NODES_MAX *
                 NAME_SIZE]; /* reachable nodes on which it has begun to start and has not finished stopping */
        char failure[352];   /* the cause on this node, if it is among them; or "" */
        char maintenance[16]; /* what is in maintenance: "group", "resource", "node" or "" */
        int eligibility_count;
        struct view_eligibility eligibility[NODES_MAX];
        struct view_survival survival;
        struct view_drill drill;
        struct view_takeovers takeovers; /* not read back from JSON */
        bool everywhere;                 /* it has no owner, but places */
        int place_count;
        struct view_place place[NODES_MAX];
        int resource_count;
        struct view_resource
                resource[RESOURCES_MAX]; /* as this node knows them: its own; "unknown" elsewhere */
        int check_count;
        struct view_check check[CHECKS_MAX];
        char copies_unit[16]; /* "bytes", "transactions" */
        int copy_count;       /* 0: its nodes have no copies */
        struct view_copy copy[NODES_MAX];
};

/* A watch as the node that runs it sees it. */
struct view_watch {
        char name[NAME_SIZE];
        char node[NAME_SIZE]; /* which runs it, "" nobody has said */
        int up, down, unknown;
        char text[200]; /* the failure that is oldest, and how many more; or "" */
};

/* A lock that programs take (`haven lock`). */
struct view_lock {
        char name[NAME_SIZE];
        char node[NAME_SIZE]; /* where the program is that has it; "" nobody has it now */
        char token[24];       /* of the newest holder */
        char waiting[256];    /* names of nodes where others wait for it */
};
#define VIEW_LOCKS_MAX 32

struct view_refusal {
        char reason[48]; /* named reason for which packets were refused */
        uint64_t count;
        char last_from[64];
};

/* heartbeat and dead in force; and, where the cluster finds them by itself, what keeps `dead` from being shorter. */
struct view_speed {
        int64_t heartbeat_us, dead_us;
        int64_t held_us;    /* the longest that the core's loop was held by one turn, since it began */
        bool chosen;        /* by the cluster. Else the rest is void */
        int64_t least_us;   /* `dead` is never shorter than this, */
        int64_t could_us;   /* goes down to this while nothing is later than it has been, */
        int64_t without_us; /* and would to this without... */
        char cause[200];    /* the longest recent delay; "" if there was none */
        int64_t late_us;
        int64_t wall_us; /* CLOCK_REALTIME: when */
};

#define VIEW_REFUSALS_MAX 24

/* A protection or feature that this node lacks the privileges for. */
struct view_unavailable {
        char name[24]; /* protection_name() */
        char text[PROTECTION_TEXT];
};

#define VIEW_UNAVAILABLE_MAX 16
#define VIEW_PROBLEMS_MAX    256

#define VIEW_SPLIT_WARNING "split brain is possible: a network partition can start a group on both sides"

struct view {
        char version[24];  /* the release that runs; "": of a havend that does not say it */
        char revision[24]; /* its git revision; "": unknown */
        char cluster[NAME_SIZE];
        char self[NAME_SIZE];
        char leader[NAME_SIZE]; /* "" none */
        uint32_t term;
        char document[32]; /* "TERM.AUTHOR.N" */
        bool quorum_held;
        char quorum_code[VIEW_CODE];
        char arbiter_code[VIEW_CODE];
        char arbiter[16];       /* none ping ... */
        char strength[8];       /* weak strong */
        char arbiter_text[256]; /* what it answered last */
        int64_t arbiter_age_us; /* since then; -1: it has said nothing yet */
        int votes, votes_needed;
        char survives[320];  /* "can tolerate 1 more node failure" ... */
        char stops[160];     /* though a majority is left: "if alpha fails, web stops" ...; "" nothing */
        char promise[160];   /* whether split brain is possible */
        char gate[16];       /* in-force incomplete impossible off: of this node */
        char gate_text[200]; /* on how many interfaces, or why not */
        char timing[200];    /* in force, and what the file says if that differs */
        bool timing_pending; /* the file has other values, which are not in effect yet */
        struct view_speed speed;
        bool maintenance;
        char maintenance_who[32];   /* who ordered it */
        char maintenance_why[64];   /* what was said about it */
        char maintenance_text[160]; /* these, and for how long it stays */
        int node_count;
        struct view_node node[NODES_MAX];
        int group_count;
        struct view_group group[GROUPS_MAX];
        int lock_count;
        struct view_lock lock[VIEW_LOCKS_MAX];
        int watch_count;
        struct view_watch watch[WATCHES_MAX];
        int alerts_waiting;    /* things that are to be told and have not been */
        char alerts_text[420]; /* why; or "" */
        int refusal_count;
        struct view_refusal refusal[VIEW_REFUSALS_MAX];
        int unavailable_count;
        struct view_unavailable unavailable[VIEW_UNAVAILABLE_MAX];
        char health[12]; /* ok warning critical unknown; "" from a release without a list of problems */
        int problem_count, problems_omitted;
        struct problem
                problem[VIEW_PROBLEMS_MAX]; /* confirmed ones first, by severity; must be the last member */
};

/* NULL: there is none of that name. */
const struct view_node *view_find_node(const struct view *v, const char *name);
const struct view_group *view_find_group(const struct view *v, const char *name);

/* One line of the cluster's history. */
struct view_event {
        uint64_t number;         /* counts up per node, across restarts */
        int64_t wall_us;         /* CLOCK_REALTIME */
        char kind[24];           /* node-up node-down leader group-moved group-failed group-started ... */
        char code[VIEW_CODE];    /* "" in events of earlier releases */
        char subject[NAME_SIZE]; /* node or group, "" */
        char epoch[24];          /* "TERM.N" for group-started, otherwise "" */
        char text[448];          /* what and why */
};
