/* Decides whether this node may become the primary of a mirror (docs/internals/mirror-rules.md, M19 to M22,
 * M32 to M34, M44 and M45). Placement gives a group only to a node that is ready for all of the group's mirrors.
 *
 * The caller keeps one struct mirror_memory for each mirror. Whenever a fact has changed, and at least once
 * a second, it calls mirror_placement_decide(), publishes the resulting report to the other nodes, and
 * carries out the decision. Nodes are identified by their indices; -1 means none. */
#pragma once

#include "base/instant.h"
#include "cluster/document.h"

/* An up-to-date replica confirms at least this often that it has all of the primary's changes. */
#define MIRROR_CONFIRM_INTERVAL span_s(2)
#define MIRROR_REPORT_SIZE      192

struct mirror_position {
        uint64_t timeline, version; /* Version 1 is the state in which the timeline began. */
};

enum mirror_content {
        MIRROR_CONTENT_UNKNOWN,
        MIRROR_CONTENT_EMPTY, /* never replicated, and has no files */
        MIRROR_CONTENT_FOUND, /* never replicated, but has files */
        MIRROR_CONTENT_COPY,
};

/* These values are sent to other nodes, so they must not change. */
enum mirror_report_flag {
        MIRROR_REPORT_READY = 1,   /* The mirror has no primary, and the node could become it. */
        MIRROR_REPORT_SOURCE = 2,  /* The node offers its files, although it does not run the group. */
        MIRROR_REPORT_FORKED = 4,  /* The node keeps changes that the primary never had. */
        MIRROR_REPORT_CHOSEN = 8,  /* An operator has chosen the files of this forked node. */
        MIRROR_REPORT_YIELDS = 16, /* The node gives up its files in favor of a forked node. */
};

/* What a node tells the others about its copy. */
struct mirror_report {
        enum mirror_content content;
        /* The next three fields are valid. They are left out during replication, because they change
         * constantly and every node writes each report to disk. */
        bool has_position;
        struct mirror_position position;
        uint64_t opened;  /* the timeline that the node last began; 0 if it has replicated another since */
        bool unpublished; /* the node has changes that no position includes */
        bool has_flags;   /* The remaining fields are valid. Earlier releases do not send them. */
        unsigned flags;
        struct epoch stopped;        /* the epoch in which the node served, once it has stopped serving */
        struct mirror_position base; /* of a forked node: the last position that it shares with the primary */
};

void mirror_report_format(const struct mirror_report *r, char text[static MIRROR_REPORT_SIZE]);
/* `text` may be NULL. A text that is not understood gives MIRROR_CONTENT_UNKNOWN. */
struct mirror_report mirror_report_parse(const char *text);

/* This node's copy, as haven-mirror last described it. */
struct mirror_copy {
        enum mirror_content content;
        struct mirror_position position;
        uint64_t opened;
        bool unpublished;
        bool damaged;    /* a crash has lost files that a replica might have */
        bool chosen;     /* an operator has declared these files authoritative */
        bool is_primary; /* haven-mirror publishes the files */
        bool connected;  /* a primary has accepted this replica */
        instant up_to_date_at;
        uint64_t changed_timeline; /* of a primary: the newest earlier timeline in which files changed */
        uint64_t fork_timeline;    /* the timeline of the primary that this node refuses to follow, or 0 */
        struct mirror_position fork_base;
};

/* Another node of the group. */
struct mirror_peer {
        int node;
        bool offline;
        bool overdue;  /* has missed heartbeats, and might soon be offline */
        instant heard; /* arrival of its last heartbeat */
        struct mirror_report report;
};

enum mirror_duty {
        MIRROR_DUTY_NONE,      /* The group is stopped on this node. */
        MIRROR_DUTY_UNMANAGED, /* Stopped as far as haven knows, but an operator might run it by hand. */
        MIRROR_DUTY_ASSIGNED,  /* The group is starting, and waits for this decision. */
        MIRROR_DUTY_PROMOTED,  /* The mirror is starting or stopping as the primary. */
        MIRROR_DUTY_SERVING,   /* The group's services can write. */
};

/* The node on which the group last ran (M44). */
struct mirror_last_use {
        struct epoch epoch; /* none: no node is known, and the other fields are not valid */
        int node;
        bool mirrored;  /* the mirror was a part of the group there, and had read all files */
        bool continues; /* it is this node, which still has the group in that epoch */
};

struct mirror_facts {
        instant now;
        int self;
        span loss, start_wait; /* the settings */
        bool weak_arbiter;     /* another node might have run the group without this node's knowledge */
        bool in_doubt;         /* the group has not run since an operator forced the quorum (M36) */
        bool reverted; /* the machine may have gone back in time since the copy last counted (rule 55) */
        enum mirror_duty duty;
        struct epoch served; /* the epoch in which this node last served */
        struct mirror_copy copy;
        struct mirror_last_use last_use;
        bool notes_pending; /* the reports of an online peer are still on their way */
        /* The mirror has skipped a database, which only `database_node` has (M45). */
        bool skips_database;
        int database_node;
        /* A primary that stopped before its last changes were replicated, and its final position (M21). */
        int stopped_node;
        struct mirror_position stopped_position;
        size_t peer_count;
        struct mirror_peer peer[DOCUMENT_NODES_MAX];
};

struct mirror_memory {
        instant started;
        int owner; /* the node that runs the group; during a switchover, the one that it leaves */
        struct epoch epoch;
        int last_owner; /* the latest `owner` other than -1 */
        /* The other node to which the group was last assigned, unless this node has been the primary since. */
        int successor;
        instant successor_since;
        bool successor_seen;   /* `successor` has been online since then */
        instant up_to_date_at; /* when this copy last had all changes */
        instant owner_seen_at; /* the last time at which the owner is known to have been able to write */
        bool was_primary;
        struct mirror_position written; /* the newest change that this node has made as the primary */
        instant awaiting_reports_since, less_preferred_since;
        bool yields;
        /* Completion of the copies while the mirror has no primary (M34). */
        instant needed_since; /* since when a peer needs this node's files */
        bool is_source;
        uint64_t opened_before_source;
        bool complete;  /* this node is or was the source, or has all of the source's files */
        bool exchanged; /* haven-mirror measures the lag against a source, which says nothing about an owner */
};

enum mirror_obstacle {
        MIRROR_READY,
        MIRROR_FIRST_REPORT_MISSING,   /* before the first start, `node` has not said whether it has files */
        MIRROR_FIRST_COPY_MISSING,     /* this node has no copy, and `node` has files */
        MIRROR_FILES_IN_USE_ELSEWHERE, /* the mirror is new, and the group last ran on `node` */
        MIRROR_LACKS_DATABASE,         /* of `node` */
        MIRROR_STOPPED_NODE_IS_AHEAD,
        MIRROR_PEER_IS_NEWER,
        MIRROR_FILES_LOST,    /* in a crash; `node` might have them */
        MIRROR_AWAITS_REPORT, /* of `node`, which is online */
        MIRROR_AWAITS_PEER,   /* `node` is offline, and might have been the primary */
        MIRROR_MAY_BE_OUTDATED,
        MIRROR_LAGS,
        MIRROR_DIVERGED,
};

struct mirror_verdict {
        enum mirror_obstacle obstacle;
        int node;
        bool alone; /* ready, although an offline node might have been the primary since */
};

struct mirror_decision {
        struct mirror_verdict verdict;
        span lag; /* how far this copy lagged when the owner could last write */
        /* If this node becomes the primary or the source now, its timeline must be higher than this. */
        uint64_t timeline_floor;
        bool less_preferred;
        int newer_node; /* the reason for `less_preferred`, if it is still known */
        bool comparing; /* the owner misses heartbeats, so the replicas exchange their positions */
        int source;     /* the node that completes the other copies; can be this node */
        bool yields; /* this node must follow the next primary even if it has changes that the primary lacks */
        bool ends_revert; /* The copy counts again, or there is none, so `reverted` no longer applies. */
        struct mirror_report report;
};

void mirror_placement_init(struct mirror_memory *m, instant now);
void mirror_placement_set_owner(struct mirror_memory *m, int self, int owner, struct epoch epoch,
                                instant now);
struct mirror_decision mirror_placement_decide(struct mirror_memory *m, const struct mirror_facts *f);
/* Returns true if a primary has stopped with changes that this node lacks. */
bool mirror_placement_lacks_final_changes(const struct mirror_facts *f);
