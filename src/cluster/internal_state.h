/* The in-memory state of the cluster state machine on one node: struct cluster and its parts. For use in
 * src/cluster only. cluster_internal.h declares the functions that operate on this state, and cluster.h
 * defines the terms. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/consensus/peer.h"
#include "cluster/groups/detach.h"
#include "cluster/placement/placement.h"
#include "cluster/timing/pauses.h"

enum election_role { ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER };

/* Hashes of the groups named in a group's `restart-with` setting, and of their current epochs. A change of
 * the epochs shows that one of those groups has restarted or moved. */
struct restart_dependency_digests {
        uint64_t groups, epochs;
};

/* This node's part in the latest live migration of a group (groups/migration.c). */
struct migration_progress {
        struct migration record;
        enum migration_phase phase;
        /* On the target: the resource might still arrive, so stopping the group would not prove that it is
         * stopped. */
        bool may_arrive;
        bool inherited; /* source: an earlier haven-core may have begun to send */
        bool aborting;
};

/* This node's state for freezing one group (freeze/freeze.h). */
struct group_freeze_state {
        enum freeze_phase phase; /* Never FREEZE_SUCCESSOR_YIELDED, which occurs only in status reports. */
        bool resuming;           /* the start in progress resumes the frozen group */
        instant since;           /* when the freezing began */
        instant resumed;         /* when the group was last resumed */
        /* Since when the frozen group has been ready to resume and has been waiting only for the leader's
         * permission. */
        instant ready_since;
        /* If the group is moved away before this time, the cause is assumed to be this node's recent loss of
         * the network. The group is then frozen instead of stopped. */
        instant disconnected_until;
        /* An epoch that was assigned to this node, but whose start has not finished. No client was served
         * under it, so that failover can still be canceled. */
        struct epoch unserved;
        struct epoch served; /* the last epoch under which this haven-core has served the group */
        /* If the group's processes are kept frozen for a failback (freeze/park.h), the ended epoch under
         * which they ran. Otherwise none. */
        struct epoch parked;
};

/* The leader's state for a handback, which cancels a failover and returns the group to the former owner that
 * has kept it frozen. */
struct handback_state {
        /* The epochs of the former owner and of the failover target. The group cannot have started under any
         * epoch between them. */
        struct epoch former, successor;
        uint8_t count; /* number of recently canceled failovers of this group */
        instant last;
};

/* The measurement of one group's start and stop times (timing/restart_cost.c). */
struct restart_measurement {
        struct restart_times times;
        /* This node cannot freeze the group, because of its kernel, its systemd or a systemd unit. */
        bool unfreezable;
        bool running; /* a start or stop is being measured */
        /* Some resources were started in advance (OWNERSHIP_WARM), so the measurement covers only part of a
         * full start. */
        bool warm;
        instant since; /* when the group entered its present state */
};

/* This node's state for deriving the failure timeout from the groups' restart times
 * (timing/restart_cost.c). */
struct restart_cost_state {
        struct restart_report own;
        instant due; /* when this node's report, `own`, is next recomputed */
        struct pause_history pauses;
};

/* What has happened to the nodes on which a group has failed (groups/remedy.c). */
struct failed_nodes {
        bool is_tracked;
        uint64_t known;   /* the nodes with a failure record, at the last step */
        uint64_t changed; /* the nodes on which another attempt might end differently */
        instant down_at;  /* when the group was last seen not to be started */
        instant tried_at[CLUSTER_NODES_MAX];
        uint64_t boot[CLUSTER_NODES_MAX];
};

/* The state of one group on this node. */
struct group_ownership {
        enum ownership_state state;
        struct epoch epoch; /* the epoch that is starting, running or stopping */
        /* The highest ended epoch. This node never starts the group under this epoch or an earlier one. */
        struct epoch sealed;
        bool warm_ready;
        bool released; /* In OWNERSHIP_STOPPING: the resources that may run on only one node have stopped. */
        bool stop_pending; /* in OWNERSHIP_STOPPING: ACTION_STOP has not been issued yet */
        bool start_failed, refused;
        bool primary_exited; /* The last ended epoch (`sealed`) ended because the database primary exited. */
        /* `degraded`: other nodes are preferred for the group. `not_ready`: this node cannot run the group at
         * all. */
        bool degraded, not_ready;
        /* The bit of the node that CLUSTER_EV_PROVIDER_HOLDER has named, or 0, and when that last changed. */
        uint64_t provider_holder;
        instant provider_holder_since;
        bool adopted; /* in OWNERSHIP_STARTING: an earlier haven-core began the start */
        /* If `adopted` is set: the group had finished starting before haven-core restarted. */
        bool was_started;
        instant stop_retry_due; /* in OWNERSHIP_STOP_FAILED: when the stop is tried again */
        /* In OWNERSHIP_STOPPING: why the group is being stopped, or NULL if only leftover resources are being
         * cleaned up. */
        const char *stop_reason;
        /* The last start attempt, on any node, found that another host uses the group's address. Used only
         * for status output. */
        bool address_conflict;
        char failure[CLUSTER_TEXT_SIZE];             /* the cause of the last failure */
        uint32_t repair;                             /* as in struct group_report */
        char degraded_reason[2 * CLUSTER_TEXT_SIZE]; /* why this node is degraded or cannot run the group */
        /* If `degraded` is set: the cause is that files of the group are missing on this node. */
        bool files_missing;
        uint8_t partial; /* this and the next three are from the last CLUSTER_EV_ELIGIBILITY */
        bool links_down, out_of_service, serves_until_moved;
        bool awaits_programs, still_serves; /* as last reported by CLUSTER_EV_STOP_DELAYED */
        enum verification verification;
        bool pinned;
        uint32_t kept; /* see group_report.kept */
        /* The node that is handing the group over to this node under the epoch `handed_over`. */
        uint8_t source;
        struct epoch handed_over;
        /* Resources of the group are being restarted on this node (CLUSTER_EV_RESTARTING). */
        bool restarting;
        bool announces_restart; /* a local restart of the group is being reported to the other nodes */
        /* epochs of the `restart-with` groups when this group started */
        struct restart_dependency_digests providers;
        bool unmanaged_on_disk; /* the state file still says that haven never managed the group */
        bool held; /* in OWNERSHIP_FAILED: the failed resource is being retried (groups/remedy.h) */
        struct failed_nodes failed_nodes;
        struct restart_measurement restart;
        struct migration_progress migration;
        struct group_freeze_state freezing;
};

/* This node's copy of one group's data and, if this node runs the primary, the state of the replicas. */
struct group_replication {
        enum replica_data_state state;
        uint64_t position;
        uint32_t settled_revision; /* from the last CLUSTER_EV_REPLICA_STATE */
        bool is_new;               /* likewise */
        uint16_t write_ms;         /* likewise */
        /* This node has seen itself outside the synchronous set. If it is in the set later, it must have
         * joined with its present data, which may then be marked as up to date. */
        bool was_out_of_sync;
        uint8_t former_owner; /* the other node that last reported holding the group */
        struct epoch epoch;   /* this node's epoch, to which the following fields belong */
        struct sync_set_request request;
        /* Replicas that are catching up to become synchronous. The primary's commits may begin to wait for
         * them. */
        uint64_t joining;
        struct primary_report report; /* the primary's last report */
        bool primary_reported;        /* the primary has sent a report in this epoch */
        struct replication_instructions instructions;
        instant responded_at[CLUSTER_NODES_MAX]; /* when each replica last responded */
        /* When each replica's data was last believed to be marked as valid (REPLICA_DATA_MARKED). */
        instant marked_at[CLUSTER_NODES_MAX];
        /* the revision of `instructions` in which each replica began to join the synchronous set */
        uint32_t join_revision[CLUSTER_NODES_MAX];
        /* The handover of the synchronous role (replication/handover.c). The first three fields are node
         * masks. */
        struct sync_handover {
                uint64_t candidates; /* replicas that are able to be synchronous */
                uint64_t successor;  /* the one candidate that placement needs, if any */
                uint64_t failed;     /* former successors that are no candidates until `retry_at` */
                instant needed_since, retry_at;
                instant paused_at; /* when commits may last have been waiting for a handover */
                bool due;          /* the successor must now replace a synchronous replica */
        } handover;
        /* The owner's verdict on the replicas' disks (replication/slow_replicas.c). */
        struct slow_replicas {
                uint64_t nodes;
                instant confirmed_at[CLUSTER_NODES_MAX]; /* when a measurement last agreed with `nodes` */
                instant recovered_at;
                uint8_t relapses;
        } slow;
};

/* The retries of a failed group (placement/retry.h). */
struct retry_state {
        instant due[CLUSTER_NODES_MAX]; /* when each node may try again */
        /* When a running retry removes its node's failure record; INSTANT_LONG_AGO if none is running. */
        instant recovered_at[CLUSTER_NODES_MAX];
        uint8_t doublings;   /* how often the delay has doubled */
        uint8_t last_node;   /* the node of the latest attempt */
        uint32_t definition; /* the last known value of cluster_group.definition */
        uint64_t outdated;   /* the nodes whose failure records date from an earlier definition */
        /* The owner, as a mask, while its next failure may date from an earlier definition: until `reports_until`,
         * and then until its start has ended. */
        uint64_t outdated_owner;
        instant reports_until;
};

/* Bookkeeping for one group that is kept only in this node's memory, outside the replicated state. It is
 * mostly used by the leader. */
struct group_bookkeeping {
        /* when the group stops being marked as failed on each node */
        instant failure_expiry[CLUSTER_NODES_MAX];
        uint8_t refused_node;
        instant refused_until;
        /* If no node was ready to run the group, the time at which the first node became ready.
         * INSTANT_NEVER: the group is still waiting. INSTANT_LONG_AGO: it did not have to wait. */
        instant ready_since;
        /* Since when the target of `haven move` cannot take the group; INSTANT_LONG_AGO if it can. */
        instant move_stalled_since;
        /* The target of an earlier move, which applies again if the move that has replaced it fails. */
        struct replaced_move {
                uint32_t term; /* of the leader that knows this; 0 if there is no such move */
                uint8_t target;
        } replaced_move;
        instant owner_leaving_since; /* INSTANT_LONG_AGO unless the owner is shutting down (rule K13) */
        uint8_t refusals;
        bool blocked_logged;
        /* The epoch whose start is delayed by `ungated-wait`, because the former owner might still answer for
         * the virtual IP (rule 29). */
        struct epoch ungated_wait_epoch;
        instant ungated_wait_since; /* when the `ungated-wait` delay began */
        /* The epoch of the unresponsive owner for which this node has already decided whether to probe the
         * virtual IPs ahead of a failover. */
        struct epoch early_probe_epoch;
        /* the group would fail over to this node, and ACTION_PROBE_ADDRESSES was issued */
        bool probe_started;
        struct epoch standby_epoch; /* of a primary in standby whose switchover has begun (rule 16) */
        struct epoch exit_epoch;    /* newest epoch that ended because the database primary exited */
        /* The node on which the primary exited. For a lock, the node from which it was revoked. */
        uint8_t exit_node;
        instant exited_at;  /* when the leader learned of the primary's exit */
        uint8_t exit_count; /* consecutive exits of the primary on `exit_node` */
        uint8_t relapses;   /* how often it has exited there again after the node was no longer avoided */
        /* When the countdown of maintenance.remaining began; INSTANT_LONG_AGO if it has not begun. */
        instant maintenance_since;
        /* The epoch of a failed live migration. The next move stops and starts the group instead. */
        struct epoch failed_migration;
        instant idle_since; /* since when a lock has been unused; LONG_AGO: it is in use */
        struct handback_state handback;
        struct retry_state retry;
};

/* What the log last said about a node's ability to write its state file. */
struct logged_disk_state {
        bool failed;
        /* Since when the node's real state has differed from `failed` without being logged; INSTANT_LONG_AGO
         * if they agree. */
        instant since;
};

/* State of the automatic tuning of the heartbeat interval and the failure timeout (timing/tuning.c). */
struct tuning_state {
        struct delay_stats stats;
        struct delay_summary own_summary; /* result of the last evaluation of `stats` */
        bool summary_stale;               /* `stats` must be evaluated again */
        instant stalled_at;               /* when this node last woke up later than scheduled */
        span stall;                       /* length of the delay at `stalled_at` */
        span heartbeat;                   /* the heartbeat interval in effect at the last step */
        /* the previous, longer heartbeat interval, which peers may use until `old_interval_until` */
        span old_interval;
        instant old_interval_until;
        span logged_dead; /* the failure timeout that was last logged */
        span dead;        /* on the leader: the failure timeout that the tuning has chosen */
        /* On the leader: when the failure timeout was last chosen, or was last left unchanged because a group
         * was starting. */
        instant changed;
};

struct cluster {
        /* Points to `own_settings`, a copy of the caller's settings in which the existing locks are appended
         * as groups. */
        const struct cluster_settings *settings;
        struct cluster_settings own_settings;
        struct epoch locks_sealed; /* highest ended epoch among all locks that have been removed */
        struct timing timing;      /* the heartbeat timing in effect, taken from the replicated state */
        struct incarnation self;
        instant now; /* time of this step */
        instant started;
        instant last_step; /* time of the previous step */
        bool first_core;
        /* Since haven-core started, a message from some peer has shown that communication works in both
         * directions. */
        bool ever_heard;
        /* Mask of the nodes from which an earlier haven-core under this supervisor had received messages. */
        uint64_t heard_before;

        struct cluster_state state; /* the persistent state, which may not be on disk yet */
        struct document committed;
        bool valid; /* the persistent state is valid, so this node may vote */
        uint32_t save_serial, saved_serial;
        uint32_t saved_term;
        uint8_t saved_vote;
        struct version saved_version;
        struct { /* the values that are currently being written to the state file */
                uint32_t serial, term;
                uint8_t vote;
                struct version version;
        } writing;
        struct { /* consensus/history.c */
                struct history saved, writing;
                bool is_unsaved; /* `state.history` has changed since the last write began */
                instant save_began, save_due;
                uint64_t confirmed_by; /* the nodes that have sent a proven message to this haven-core */
        } history;
        bool replacing_leader;      /* this node is a candidate against an unfit leader (rule 33) */
        instant replace_leader_due; /* earliest time of the next such candidacy */
        struct {
                uint8_t error; /* errno of the last attempt to save the state; 0: it succeeded */
                struct logged_disk_state logged[CLUSTER_NODES_MAX];
        } persistence;

        enum election_role role;
        uint8_t leader; /* the leader of state.term, or NODE_NONE */
        instant leader_heard;
        instant campaign_due; /* earliest start of the next candidacy */
        instant campaign_end; /* when the current candidacy is abandoned */
        instant campaign_began;
        enum ballot_type campaign;
        uint8_t tries;
        bool prevoted, voted; /* this node's own pre-vote and vote */
        /* No failover begins before this time, because leases from earlier leaders may still be valid (rule
         * 1). */
        instant failover_after;
        /* If this leader inherited a failover that may be uncommitted, it does not commit that failover
         * before this time, by which the leases of earlier leaders have expired (rule 1). */
        instant commit_after;
        instant elected;
        /* This leader was elected with the vote of a weak arbiter (ping or none). Such an arbiter stores
         * nothing, so the leader's replicated state may be outdated. */
        bool weakly_elected;
        instant leader_lease_end; /* end of the lease that a quorum has given in this term */
        instant lease_missed_since;
        instant lease_lost_at; /* when this node's lease ended; LONG_AGO: it has one, or never had one */
        /* After regaining its lease, the leader delays failovers until this time, so that the other nodes can
         * reconnect (placement/leader_decisions.c). */
        instant reconnect_until;
        /* The newest version of the replicated state that was committed with a weak arbiter's vote in place
         * of a node's. */
        struct version weak_commit;
        bool resigned, leaving, left, quorum_logged;
        instant resigned_at;
        struct detach_progress detach;

        instant arbiter_needed_until;
        instant arbiter_due;
        /* Send time of the last request that a weak arbiter granted; INSTANT_LONG_AGO if there is none. */
        instant arbiter_granted;
        instant arbiter_denied; /* when a weak arbiter last refused its vote */
        /* Until this time, the node waits for its peers' heartbeats instead of relying on a weak arbiter; see
         * arbiter_wait_for_peer_heartbeats(). */
        instant listen_until;
        bool arbiter_refused;
        /* As of a weak arbiter's last vote, the time since another node could last have been the leader. It
         * determines how long failovers must wait (rule 1). */
        span arbiter_age;
        struct {                      /* state of a strong arbiter */
                bool prevoted, voted; /* the arbiter has granted this node its pre-vote and its vote */
                instant renewed;      /* send time of the last request that renewed the lease in this term */
                instant answered;     /* time of the arbiter's last reply; INSTANT_LONG_AGO: never */
                /* The first two flags are set once the arbiter's vote or its outage has been logged.
                 * `state_lost` means that the arbiter reports having no persistent state. */
                bool vote_logged, outage_logged, state_lost;
                /* Until `quiet_until`, the same decision in this term is not logged again. */
                uint32_t decided_term;
                instant quiet_until;
                /* `state_lost` is set because the arbiter was restored from an outdated backup. */
                bool state_outdated;
                /* the version of the replicated state that the arbiter last reported as stored */
                struct version stored;
                enum arbiter_request_type request_type; /* type of the last request */
                uint32_t request_term;                  /* term of the last request */
                /* version of the replicated state in the last request to the arbiter */
                struct version request_version;
        } arbiter;

        struct tuning_state tuning;
        struct restart_cost_state restarts;
        uint16_t penalty;           /* how much failing health checks lower this node's preference score */
        instant penalty_lowered_at; /* when the penalty last decreased */
        span watchdog;    /* how soon after a lease ends the watchdog resets this node; 0: not armed */
        bool has_storage; /* This node has been unfenced, and still has access to the shared storage. */

        struct cluster_shared_state shared;
        struct peer peer[CLUSTER_NODES_MAX];
        uint8_t unconfigured_count;

        /* The silent nodes that an operator has confirmed to be off while there is no quorum (rule 48). */
        uint64_t declared_off;
        /* pending commands of this node's operators, oldest first */
        struct cluster_command command[CLUSTER_PENDING_COMMANDS_MAX];
        instant command_deadline[CLUSTER_PENDING_COMMANDS_MAX];
        uint8_t command_count;
        bool command_predicted; /* command[0] would stop no group, as far as this node knows */
        bool command_applied;   /* as the leader, this node has applied command[0] */
        /* command[0] is complete once this version of the replicated state is committed. */
        struct version command_version;
        /* On the leader: when the countdown of each node's standby period (`standby_left`) began. */
        instant standby_since[CLUSTER_NODES_MAX];
        instant maintenance_since;
        instant node_maintenance_since[CLUSTER_NODES_MAX];

        uint8_t unsupported_level; /* the unsupported feature level that was last logged */
        bool has_joined;           /* this node no longer refuses an old peer (consensus/old_peers.c) */
        instant peer_refused_at;   /* LONG_AGO: it has refused none */
        /* On the leader: the last version of the replicated state that changed the heartbeat timing, or else
         * this leader's first version. */
        struct version timing_version;
        uint64_t timing_known; /* bit i: node i has `timing_version` committed and on disk */
        instant timing_common; /* since when all voters have had `timing_version`; INSTANT_NEVER: not yet */
        instant record_arbiter_until; /* the end of a request from cluster_record_arbiter() */
        /* Since when a change of the heartbeat timing or of the voters has been postponed; INSTANT_LONG_AGO
         * if none is. */
        instant deferred_since;
        /* When to restart haven-core so that it uses the node indices of the replicated state;
         * INSTANT_LONG_AGO if that is not needed. */
        instant renumber_due;
        /* last logged reason for postponing a change of the timing or the voters */
        const char *deferral_reason;
        uint8_t deferral_node; /* the node that holds up the change of the timing or the voters */
        /* this node knows that no node can have a newer replicated state (replication rule K3) */
        bool has_newest_state;
        bool edited;  /* this step has created a new version of the replicated state */
        bool changed; /* this step has changed something that all peers must learn at once */
        struct cluster_output *output;

        /* These arrays are large. Unused entries are not initialized, so most of their memory is never
         * touched. */
        struct group_ownership ownership[CLUSTER_GROUPS_MAX];
        struct group_bookkeeping tracking[CLUSTER_GROUPS_MAX];
        struct group_replication replication[CLUSTER_GROUPS_MAX];
        /* What is known about each group on each peer, indexed by group and then by node. */
        struct peer_group_status facts[CLUSTER_GROUPS_MAX][CLUSTER_NODES_MAX];
        /* groups that are no longer in the settings */
        struct cluster_ownership unconfigured[CLUSTER_GROUPS_MAX];
        struct sent_message sent[CLUSTER_NODES_MAX][SENT_HISTORY_SIZE];
};
