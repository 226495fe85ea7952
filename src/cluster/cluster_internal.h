/* The internal state and functions of the cluster state machine, for use in src/cluster only.
 *
 * A step first updates the list of locks and stops the groups whose lease has expired. It then applies one
 * event, and runs a fixed sequence of passes (see settle() in cluster.c). cluster.h defines the terms. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/consensus/peer.h"
#include "cluster/groups/detach.h"
#include "cluster/groups/migration_state.h"
#include "cluster/placement/placement.h"
#include "cluster/timing/pauses.h"

enum election_role { ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER };

/* Digests of the groups that a group restarts with, and of the epochs in which they run. */
struct provider_digests {
        uint64_t groups, epochs;
};

/* This node's state for freezing one group (freeze/freeze.h). */
struct group_freeze_state {
        enum freeze_phase phase;    /* never FREEZE_YIELDED */
        bool resuming;              /* the start in progress resumes the frozen group */
        instant since;              /* when the freezing began */
        instant resumed;            /* when the group was last resumed */
        instant ready_since;        /* since when only the leader's decision is missing */
        instant disconnected_until; /* a move before this time is attributed to a loss of the network */
        struct epoch unserved;      /* an epoch of this node that has certainly not finished its start */
        struct epoch parked; /* the ended epoch whose frozen processes are kept (freeze/park.h), or none */
};

/* The leader's state for handing one group back to a frozen owner. */
struct handback_state {
        struct epoch former, successor; /* no epoch between these two can have started */
        uint8_t count;                  /* recent handbacks */
        instant last;
};

/* The measurement of one group's start and stop times (timing/restart_cost.c). */
struct restart_measurement {
        struct restart_times times;
        bool unfreezable; /* see cluster_set_unfreezable() */
        bool running;     /* a start or stop is being measured */
        bool warm;        /* the warm part was started beforehand */
        instant since;    /* when the group entered its present state */
};

/* This node's state for deriving the failure timeout from restart times (timing/restart_cost.c). */
struct restart_cost_state {
        struct restart_report own;
        instant due; /* when `own` is computed again */
        struct pause_history pauses;
};

/* The state of one group on this node. */
struct group_ownership {
        enum ownership_state state;
        struct epoch epoch;  /* the epoch that is starting, running or stopping */
        struct epoch sealed; /* this epoch and all earlier ones are never started again */
        bool warm_ready;
        bool released;     /* STOPPING: the exclusive part has stopped */
        bool stop_pending; /* STOPPING: ACTION_STOP has not been issued yet */
        bool start_failed, refused;
        bool primary_exited;      /* the epoch `sealed` ended because the database primary exited */
        bool degraded, not_ready; /* this node is degraded for the group; it cannot run the group at all */
        bool adopted;             /* STARTING: an earlier haven-core began the start */
        bool was_started;         /* with `adopted`: the group had already finished starting */
        instant stop_retry_due;   /* STUCK: when the stop is tried again */
        const char *stop_reason;  /* STOPPING: the reason; NULL for a cleanup */
        /* for the status: the last start attempt, on any node, found an address in use */
        bool address_conflict;
        char failure[CLUSTER_TEXT_SIZE]; /* the cause of the last failure */
        char degraded_reason[160]; /* with `degraded`: why this node is degraded or cannot run the group */
        bool files_missing;        /* with `degraded`: files are missing */
        bool restarting;           /* the value of the last CLUSTER_EV_RESTARTING */
        bool announces_restart;    /* the restart is being reported to the other nodes */
        struct provider_digests providers; /* epochs of the `restart-with` groups when this group started */
        bool unmanaged_on_disk;            /* the state file still says that haven never managed the group */
        struct restart_measurement restart;
        struct migration_progress migration;
        struct group_freeze_state freezing;
};

/* This node's copy of one group's data and, if this node runs the primary, the state of the replicas. */
struct group_replication {
        enum replica_data_state state;
        uint64_t position;
        /* this node was seen outside the synchronous set; its data may be marked on rejoining */
        bool was_out_of_sync;
        uint8_t former_owner; /* the other node that last reported holding the group */
        struct epoch epoch;   /* this node's epoch, to which the following fields belong */
        struct sync_set_request request;
        uint64_t joining;             /* replicas that the primary may begin to wait for */
        struct primary_report report; /* the primary's last report */
        bool primary_reported;        /* the primary has sent a report in this epoch */
        struct replication_instructions instructions;
        instant responded_at[CLUSTER_NODES_MAX]; /* when each replica last responded */
        instant marked_at[CLUSTER_NODES_MAX];    /* when each replica was last believed to have the marker */
        /* the revision of `instructions` in which each replica began to join */
        uint32_t join_revision[CLUSTER_NODES_MAX];
};

/* Local state about one group that is not replicated. It is mostly used by the leader. */
struct group_tracking {
        instant failure_expiry[CLUSTER_NODES_MAX]; /* when the failure record for each node expires */
        uint8_t refused_node;
        instant refused_until;
        /* When the first node became ready for a group that was waiting for one. INSTANT_NEVER: the group is
         * still waiting. INSTANT_LONG_AGO: it did not have to wait. */
        instant ready_since;
        uint8_t refusals;
        bool blocked_logged;
        struct epoch ungated_wait_epoch; /* the epoch whose start waits for `ungated-wait` (rule 29) */
        instant ungated_wait_since;      /* when that wait began */
        struct epoch early_probe_epoch;  /* the silent owner's epoch for which early probing was considered */
        /* the group would fail over to this node, and ACTION_PROBE_ADDRESSES was issued */
        bool probe_started;
        struct epoch exit_epoch;       /* newest epoch that ended because the primary exited */
        uint8_t exit_node;             /* the node of that primary, or the node that a lock was taken from */
        instant exited_at;             /* when the leader learned of the exit */
        uint8_t exit_count;            /* consecutive exits on that node */
        instant maintenance_since;     /* when the countdown of maintenance.left began; LONG_AGO: not yet */
        struct epoch failed_migration; /* epoch of a failed migration; the next move is not live */
        instant idle_since;            /* since when a lock has been unused; LONG_AGO: it is in use */
        struct handback_state handback;
};

/* Whether a node cannot write its state, as last logged. */
struct logged_disk_state {
        bool failed;
        instant since; /* since when `failed` is outdated but not logged; LONG_AGO: it is not outdated */
};

/* State of the automatic tuning of `heartbeat` and `dead` (timing/tuning.c). */
struct tuning_state {
        struct delay_stats stats;
        struct delay_summary own_summary; /* result of the last evaluation of `stats` */
        bool summary_stale;               /* `stats` must be evaluated again */
        instant stalled_at;               /* when this node last ran late */
        span stall;                       /* how late it ran */
        span heartbeat;                   /* the interval in effect at the last step */
        span old_interval; /* the previous, longer interval, which peers may use until `old_interval_until` */
        instant old_interval_until;
        span logged_dead; /* the value of `dead` that was last logged */
        span dead;        /* leader: the chosen failure timeout */
        instant changed;  /* leader: when it was chosen, or last kept because a group was starting */
};

struct cluster {
        /* points to `own_settings`: the caller's settings, plus the locks */
        const struct cluster_settings *settings;
        struct cluster_settings own_settings;
        struct epoch locks_sealed; /* highest sealed epoch of all removed locks */
        struct timing timing;      /* in effect; taken from the replicated state */
        struct incarnation self;
        instant now; /* time of this step */
        instant started;
        instant last_step; /* time of the previous step */
        bool first_core;
        bool ever_heard;       /* a proven message from any peer has arrived since the start */
        uint64_t heard_before; /* bit i: an earlier haven-core of this boot had heard node i */

        struct cluster_state state; /* the persistent state, which may not be on disk yet */
        struct document committed;
        bool valid; /* the persistent state is valid, so this node may vote */
        uint32_t save_serial, saved_serial;
        uint32_t saved_term;
        uint8_t saved_vote;
        struct version saved_version;
        struct { /* the values that the write in progress saves */
                uint32_t serial, term;
                uint8_t vote;
                struct version version;
        } writing;
        struct {
                uint8_t error; /* errno of the last attempt to save the state; 0: it succeeded */
                /* this node is a candidate to replace a leader that cannot write its state */
                bool replacing_leader;
                instant replace_leader_due; /* earliest time of the next such candidacy */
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
        bool prevoted, voted;   /* this node's own pre-vote and vote */
        instant failover_after; /* rule 1: no group is taken from a silent node before this time */
        /* If this leader inherited a failover that may be uncommitted, it does not commit that failover
         * before this time, by which the leases of earlier leaders have expired (rule 1). */
        instant commit_after;
        instant elected;
        bool weakly_elected; /* elected with a weak arbiter's vote, so the replicated state may be outdated */
        instant leader_lease_end; /* end of the lease that a quorum has given in this term */
        instant lease_missed_since;
        instant lease_lost_at; /* when this node's lease ended; LONG_AGO: it has one, or never had one */
        /* until then, the leader waits for owners to return (placement/failover_delay.c) */
        instant reconnect_until;
        struct version weak_commit; /* newest version committed with a weak arbiter in place of a voter */
        bool resigned, leaving, left, quorum_logged;
        instant resigned_at;
        struct detach_progress detach;

        instant arbiter_needed_until;
        instant arbiter_due;
        instant arbiter_granted; /* weak arbiter: send time of the last granted request; LONG_AGO: none */
        instant arbiter_denied;  /* weak arbiter: time of the last refusal */
        instant listen_until;    /* weak arbiter: the end of the wait that arbiter_listen() begins */
        bool arbiter_refused;
        span arbiter_age; /* weak arbiter: time since another node may last have been leader (rule 1) */
        struct {          /* state of a strong arbiter */
                bool prevoted, voted; /* it supports this node's candidacy */
                instant renewed;      /* send time of the last request that renewed the lease in this term */
                instant answered;     /* time of its last reply; LONG_AGO: never */
                /* `vote_logged`, `outage_logged`: the vote or the outage has been logged. `state_lost`: the
                 * arbiter reports that it has no state. */
                bool vote_logged, outage_logged, state_lost;
                /* the arbiter is `state_lost` because it was restored from an old copy */
                bool state_outdated;
                struct version stored; /* the version that the arbiter last reported as stored */
                enum arbiter_request_type request_type; /* type of the last request */
                uint32_t request_term;                  /* term of the last request */
                struct version request_version;         /* the version that the last request carried */
        } arbiter;

        struct tuning_state tuning;
        struct restart_cost_state restarts;
        uint16_t penalty;           /* how much failing health checks lower this node's preference score */
        instant penalty_lowered_at; /* when the penalty last decreased */
        span watchdog;    /* how soon after a lease ends the watchdog resets this node; 0: not armed */
        bool has_storage; /* this node has been unfenced, and has not lost its access since */

        struct cluster_shared_state shared;
        struct peer peer[CLUSTER_NODES_MAX];
        uint8_t unconfigured_count;

        uint32_t next_command_id;
        /* pending commands of this node's operators, oldest first */
        struct cluster_command command[CLUSTER_COMMANDS_MAX];
        instant command_deadline[CLUSTER_COMMANDS_MAX];
        uint8_t command_count;
        bool command_applied;                     /* as the leader, this node has applied order[0] */
        struct version command_version;           /* order[0] is complete once this version is committed */
        instant standby_since[CLUSTER_NODES_MAX]; /* leader: when each `standby_left` began to run */
        instant maintenance_since;
        instant node_maintenance_since[CLUSTER_NODES_MAX];

        uint8_t unsupported_level; /* the unsupported feature level that was last logged */
        /* leader: its first version, or the last one that changed the timing */
        struct version timing_version;
        uint64_t timing_known;  /* bit i: node i has `timing_version` committed and on disk */
        instant timing_common;  /* since when all voters have had `timing_version`; INSTANT_NEVER: not yet */
        instant deferred_since; /* since when a timing or voter change is deferred; LONG_AGO: none is */
        instant renumber_due;   /* when to restart haven-core to renumber nodes; LONG_AGO: not needed */
        const char *deferral_reason; /* the reason for the deferral that was last logged */
        uint8_t deferral_node;       /* the node that caused the deferral */
        bool has_newest_state;       /* this node knows that no node can have a newer replicated state (K3) */
        bool edited;                 /* this step has created a new version of the replicated state */
        bool changed;                /* this step has changed something that all peers must learn at once */
        struct cluster_output *output;

        /* These arrays are large. Unused entries are not initialized, so most of their memory is never
         * touched. */
        struct group_ownership ownership[CLUSTER_GROUPS_MAX];
        struct group_tracking tracking[CLUSTER_GROUPS_MAX];
        struct group_replication replication[CLUSTER_GROUPS_MAX];
        struct peer_group_status facts[CLUSTER_GROUPS_MAX][CLUSTER_NODES_MAX]; /* by group and node */
        /* groups that are no longer in the settings */
        struct cluster_ownership unconfigured[CLUSTER_GROUPS_MAX];
        struct sent_message sent[CLUSTER_NODES_MAX][SENT_HISTORY_SIZE];
};

/* Initializes the state for a new group with index `g`. */
void cluster_init_group(struct cluster *c, uint8_t g, struct group_ownership ownership);

/* --- Basic queries and helpers (cluster.c) --- */
static inline bool is_self(const struct cluster *c, uint8_t node)
{
        return node == c->settings->self;
}
/* Returns the group's entry in the newest replicated state, or NULL if it has none. */
static inline const struct assignment *group_assignment(const struct cluster *c, uint8_t g)
{
        return document_find_group_hinted(&c->state.document, c->settings->group[g].id, g);
}
static inline bool is_parked(const struct cluster *c, uint8_t g)
{
        return !epoch_is_none(c->ownership[g].freezing.parked);
}
const char *cluster_node_name(const struct cluster *c, uint8_t node);
int cluster_group_index(const struct cluster *c, uint32_t id);
/* Returns the digest of the founding nodes and the arbiter. Votes and state from a peer count only if its
 * messages carry the same digest. */
uint32_t cluster_membership_digest(const struct cluster *c);
/* Returns whether the settings number the nodes in the same way as the replicated state. */
bool cluster_numbering_matches(const struct cluster *c);
/* Returns whether a proven message (consensus/receive.c) arrived within `silence`, and the peer has not
 * left. */
bool peer_heard_within(const struct cluster *c, uint8_t node, span silence);
/* Returns whether the peer's votes and acknowledgments count. */
bool peer_is_valid_voter(const struct cluster *c, uint8_t node);
bool cluster_is_leader_with_lease(const struct cluster *c);
/* Returns the highest feature level that this node supports (rule 27). */
uint8_t cluster_supported_level(const struct cluster *c);

void cluster_log(struct cluster *c, enum log_event_type kind, enum reason_code code, const char *subject,
                 const char *format, ...) __attribute__((format(printf, 5, 6), cold));
/* Logs that the group has started, as cluster_log() does, and records the epoch in the event. */
void cluster_log_group_started(struct cluster *c, uint8_t group, struct epoch epoch);
/* Requests an action, and returns it so that the caller can set further fields. */
struct cluster_action *cluster_add_action(struct cluster *c, enum cluster_action_type kind, uint8_t group,
                                          struct epoch epoch, bool probe);
void cluster_add_node_action(struct cluster *c, enum cluster_action_type kind, uint8_t node);
void cluster_request_save(struct cluster *c);

/* consensus/voters.c */
struct voter_sets {
        uint64_t set[2];
        uint8_t count; /* 2 during a membership change: the new set, then the old one */
};
struct voter_sets voters_current_sets(const struct cluster *c);
/* Returns the union of both sets. */
uint64_t voters_all(const struct cluster *c);
/* Returns the nodes that this node's configuration file lists. */
uint64_t voters_configured(const struct cluster *c);
static inline bool is_voter(const struct cluster *c, uint8_t node)
{
        return voters_all(c) & 1ULL << node;
}
uint8_t voters_quorum_size(const struct cluster *c, uint64_t set);
/* Returns whether `nodes`, plus the strong arbiter if `strong` is set, form a quorum of each set. */
bool voters_have_quorum(const struct cluster *c, uint64_t nodes, bool strong);
/* As voters_have_quorum(), but counts a weak arbiter's granted vote where arbiter_weak_vote_counts() allows
 * it. */
bool voters_have_weak_quorum(const struct cluster *c, uint64_t nodes, span silence);
/* Returns the time until which a quorum of each set supports this leader, or LONG_AGO if a set has no quorum.
 * Each acknowledgment counts for one lease duration from when its request was sent. */
instant voters_quorum_lease_end(const struct cluster *c, bool with_arbiter);
/* Returns the type of the arbiter, or CLUSTER_ARBITER_ABSENT if it has a vote in neither set. */
enum cluster_arbiter_type arbiter_active_type(const struct cluster *c);

/* consensus/receive.c */
void cluster_receive_message(struct cluster *c, const struct message *m, uint8_t link);
void cluster_receive_duplicate(struct cluster *c, uint8_t from, uint8_t link);
void peers_update_status(struct cluster *c);
/* Returns the record of message `seq` to the peer, or NULL if it is no longer remembered. */
const struct sent_message *peer_find_sent_message(const struct peer *p, uint32_t seq);

/* timing/tuning.c */
/* Measures how late this step runs. Must be called before anything else in the step. */
void tuning_measure_wakeup_delay(struct cluster *c);
void tuning_on_message(struct cluster *c, const struct message *m, uint8_t link);
void tuning_on_duplicate(struct cluster *c, uint8_t node, uint8_t link);
void tuning_on_arbiter_reply(struct cluster *c, instant asked);
/* Discards the measurements for a peer whose haven-core has restarted. */
void tuning_reset_peer(struct peer *p);
void tuning_fill_report(struct cluster *c, instant now, uint8_t to, struct delay_report *w);
void tuning_update(struct cluster *c);
/* Returns whether `heartbeat` and `dead` are tuned automatically, rather than configured. */
bool tuning_is_active(const struct cluster *c);
/* On the leader: tuning_start() starts the tuning, and tuning_update_as_leader() chooses `dead`. */
void tuning_start(struct cluster *c);
void tuning_update_as_leader(struct cluster *c);
/* Returns the timing that should take effect: the configured or the tuned one. */
struct timing tuning_desired_timing(const struct cluster *c);

/* timing/restart_cost.c */
/* Measures starts and stops. Must be called before the group's state changes to `next`. */
void restart_cost_track(struct cluster *c, uint8_t g, enum ownership_state next);
/* Records a pause of this node. Must be called at the beginning of the step. */
void restart_cost_record_pause(struct cluster *c);
/* Must be called before the peer's `last_received` is updated. */
void restart_cost_on_message(struct cluster *c, const struct message *m);
void restart_cost_reset_peer(struct peer *p);
void restart_cost_fill_report(struct cluster *c, instant now, uint8_t to, struct restart_report *ret_report);
void restart_cost_update(struct cluster *c);

/* arbiter/arbiter.c */
void arbiter_check_if_needed(struct cluster *c);
void arbiter_on_reply(struct cluster *c, const struct cluster_event *event);
/* Postpones the next request to the arbiter, which has just granted a renewal that was sent at `asked`. */
void arbiter_postpone_request(struct cluster *c, instant asked);
/* Makes this node wait for the heartbeats of its peers before it relies on a weak arbiter (rule 47). */
void arbiter_listen(struct cluster *c);
/* Returns whether another node may be running groups with the vote of its own weak arbiter. */
bool arbiter_may_be_split(const struct cluster *c);
/* Returns whether a weak arbiter's vote counts in `set` now. It replaces only voters that have been silent
 * for `silence`. If `votes` is set (for elections and commits), it also replaces voters that cannot write. */
bool arbiter_weak_vote_counts(const struct cluster *c, uint64_t set, span silence, bool votes);

/* arbiter/strong_arbiter.c */
static inline bool arbiter_is_strong(const struct cluster *c)
{
        return arbiter_active_type(c) == CLUSTER_ARBITER_STRONG;
}
/* Return the arbiter's own failure timeout and lease duration, which are at least those of the nodes. */
span arbiter_failure_timeout(const struct cluster *c);
span arbiter_lease_duration(const struct cluster *c);
void arbiter_prepare_request(struct cluster *c);
void arbiter_strong_on_reply(struct cluster *c, const struct cluster_event *event);

/* consensus/election.c */
void election_resume_term(struct cluster *c, uint32_t term);
void election_update(struct cluster *c);
void election_on_message(struct cluster *c, uint8_t from, const struct message *m);
void election_step_down(struct cluster *c, const char *why);
void election_restart(struct cluster *c, const char *why);
void election_raise_term(struct cluster *c, uint32_t term);
/* Delays failovers until all leases have expired that a voter supported `age` ago or earlier (rule 1). */
void election_wait_for_old_leases(struct cluster *c, span age);
/* Delays failovers by `left` plus the clock drift, for earlier leases that last at most `left` longer. */
void election_delay_failovers(struct cluster *c, span left);
instant election_deadline(const struct cluster *c);

/* consensus/leader.c */
void leader_start_term(struct cluster *c);
void leader_update(struct cluster *c);
void leader_on_message(struct cluster *c, uint8_t from, const struct message *m);
void follower_on_leader_message(struct cluster *c, uint8_t from, const struct message *m);
void document_adopt(struct cluster *c, const struct document *d, uint8_t from);
/* Returns the time until which the node may still hold a lease. No group is taken from it earlier. */
instant leader_node_lease_expiry(const struct cluster *c, uint8_t node);
span leader_grant_duration(const struct cluster *c, instant now);
/* Returns when this leader's lease would end if only the acknowledgments of nodes counted. */
instant leader_lease_end_without_arbiter(const struct cluster *c);
/* After a change of voters, cuts the leader's lease to the time for which the new voters support it. */
void leader_on_voters_changed(struct cluster *c);

/* groups/reports.c */
uint64_t cluster_node_boot_count(const struct cluster *c, uint8_t node);
bool group_report_is_released(const struct group_report *h, struct epoch epoch);
#define BOOT_ANY 0 /* for peer_has_released(): the boot is unknown, so only a sealed epoch counts */
bool peer_has_released(const struct cluster *c, uint8_t node, uint8_t group, uint64_t boot,
                       struct epoch epoch);
/* Returns whether `node` is online and reports that it holds exactly this epoch. */
bool peer_holds_epoch(const struct cluster *c, uint8_t node, uint8_t group, struct epoch epoch);
const struct group_report *peer_group_report(const struct cluster *c, uint8_t node, uint8_t group);
/* Returns what the node reports about the group. Unlike peer_group_report(), this also works for this
 * node. */
struct group_report cluster_group_report(const struct cluster *c, uint8_t node, uint8_t group);

/* placement/leader_decisions.c */
void leader_make_decisions(struct cluster *c);
uint64_t leader_groups_on_node(const struct cluster *c, uint8_t node);
/* Begins a new version of the replicated state, at most once per step, and returns it. */
struct document *document_edit(struct cluster *c);
struct epoch leader_next_epoch(struct cluster *c);
/* Assigns a lock to `to` (or NODE_NONE). A move waits for the holder's release or the end of its lease. */
void leader_assign_lock(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
/* consensus/member_state.c */
void leader_update_members(struct cluster *c);
/* Tries to raise the feature level to `level`. Returns false if a node is offline or does not support it. */
bool leader_require_feature_level(struct cluster *c, uint8_t level);
struct group_report ownership_build_report(const struct cluster *c, uint8_t group);
/* placement/assignment.c */
/* Returns the group's entry in the replicated state, adding it if necessary, or NULL if it cannot be
 * added. */
const struct assignment *leader_find_or_add_group(struct cluster *c, uint8_t g);
/* Updates the group's debts, failures and moves. Returns false if it must not be placed in this step. */
bool leader_reconcile_group(struct cluster *c, uint8_t g, const struct assignment *a);
/* Begins a switchover of the group, which must have an owner. */
void leader_begin_switchover(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
void leader_record_failure(struct cluster *c, uint8_t g, uint8_t node, const char *what);
void leader_expire_failures(struct cluster *c, uint8_t g, const struct assignment *a);

/* replication/replication.c */
static inline bool is_replicated(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].replicated;
}
/* Sets up the synchronous set when this node becomes the primary under its current epoch. */
void replication_init_primary(struct cluster *c, uint8_t g);
/* Restores the request that the previous haven-core saved in shared memory. */
void replication_restore_request(struct cluster *c, uint8_t g, const struct sync_set_request *promise);
void replication_update_groups(struct cluster *c);
void replication_update_instructions(struct cluster *c);
void replication_handle_event(struct cluster *c, const struct cluster_event *event);
/* Returns this node's report on its copy of the data, including its request as the owner. */
struct replica_report replication_build_report(const struct cluster *c, uint8_t g);
/* Returns the report of `node`, which may be this node. */
struct replica_report replication_node_report(const struct cluster *c, uint8_t node, uint8_t g);
instant replication_deadline(const struct cluster *c);

/* replication/sync_set.c */
/* Returns whether all members support replicated data. Until then, no group with such data starts. */
bool replication_is_supported(const struct cluster *c);
/* Returns ELIGIBILITY_OK if the node's copy of the data allows it to be the primary, and otherwise the
 * obstacle. */
enum eligibility replication_eligibility(const struct cluster *c, uint8_t g, const struct assignment *a,
                                         uint8_t node);
void replication_update_as_leader(struct cluster *c);
void replication_clear_sync_sets(struct cluster *c);
/* Records that the primary has exited. Other nodes are then preferred, and repeated exits delay restarts. */
void replication_record_primary_exit(struct cluster *c, uint8_t g, const struct assignment *a);
bool replication_is_restart_delayed(const struct cluster *c, uint8_t g, const struct assignment *a);
enum command_error replication_accept_data_loss(struct cluster *c, uint8_t g, uint8_t node);

/* replication/status_text.c */
/* Returns true, with the reason and the remedy, if a group without an owner is blocked by its data. */
bool replication_explain_if_blocked(const struct cluster *c, uint8_t g, const struct assignment *a,
                                    struct state_reason *ret_reason);
void replication_explain(const struct cluster *c, uint8_t g, const struct assignment *a, char *text,
                         size_t size);

/* groups/lock.c */
static inline bool is_lock(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].lock;
}
/* Returns whether any lock is in the replicated state or is requested by a program. */
bool locks_are_in_use(const struct cluster *c);
/* Updates the list of locks at the start of a step. The indices of locks may change. */
void locks_update(struct cluster *c);
/* Appends the existing locks to the groups in `next`. Returns false if they do not fit or an ID collides. */
bool locks_copy_to_settings(const struct cluster *c, struct cluster_settings *next);
/* Restores a lock from shared memory. Returns false if the previous haven-core did not hold it. */
bool lock_restore(struct cluster *c, const struct cluster_ownership *was);
void lock_set_requested(struct cluster *c, const char *name, bool wanted);
/* Runs for a lock before ownership_update() handles it like any other group. */
void lock_update_local_state(struct cluster *c, uint8_t g);
void lock_add_request_to_message(const struct cluster *c, struct message *m);
void lock_on_peer_request(struct cluster *c, const char *name);
void locks_update_as_leader(struct cluster *c);
enum command_error lock_revoke(struct cluster *c, uint8_t g);

/* placement/eligibility.c */
/* Returns whether the node may be granted a lock. */
bool eligibility_allows_locks(const struct cluster *c, uint8_t node);
enum eligibility eligibility_of_node(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether any of the groups in the mask `company` has failed on the node. */
bool eligibility_any_group_failed(const struct cluster *c, uint64_t company, uint8_t node);
bool peer_is_online(const struct cluster *c, uint8_t node);
void placement_build_query(const struct cluster *c, struct placement_query *ret_query);

/* placement/flapping.c */
/* Records whether the node is `disturbed`, so that it cannot run the group, and whether it `holds` the
 * group. */
void flapping_track(struct cluster *c, uint8_t g, uint8_t node, bool disturbed, bool holds);
bool flapping_delays_failback(const struct cluster *c, uint8_t g, uint8_t node);

/* groups/start_order.c */
/* Returns a group that must start before group `g` and has not started yet, or NULL. */
const struct cluster_group *start_order_pending_dependency(const struct cluster *c, uint8_t g);
/* Returns whether a dependent of `g` is still held on this node or, unless `here`, on any online node. */
bool start_order_has_active_dependent(const struct cluster *c, uint8_t g, bool here);

/* Returns whether dependents on this node need the local instance of the `everywhere` group `g`. */
bool start_order_needs_local_instance(const struct cluster *c, uint8_t g);

/* groups/everywhere.c */
/* Returns whether the group has no owner, and no former owner that might still hold it. */
bool everywhere_may_begin(const struct assignment *a);
void everywhere_update_as_leader(struct cluster *c, uint8_t g);
/* Takes one step in changing the group from `everywhere` to a single owner. Call it until that is done. */
void everywhere_switch_to_one_owner(struct cluster *c, uint8_t g);
/* Returns a node that may still run a group that is changing to a single owner, or NODE_NONE. */
uint8_t everywhere_find_running_node(const struct cluster *c, uint8_t g);
/* Issues a new epoch, so that nodes that have stopped the group may start it again. */
void everywhere_renew_epoch(struct cluster *c, uint8_t g);
void everywhere_update_local_state(struct cluster *c, uint8_t g);

/* consensus/fencing.c */
void fencing_update(struct cluster *c);
/* Returns whether the group cannot start on this node before the node has been unfenced. */
bool fencing_awaits_unfencing(const struct cluster *c, uint8_t g);
void fencing_suspect_silent_nodes(struct cluster *c);
void fencing_suspect_former_voters(struct cluster *c, uint64_t nodes);
/* Records debts for silent nodes after this leader has committed a version with a weak arbiter's vote. */
void fencing_suspect_after_commit(struct cluster *c);
/* Returns whether a voter that missed the last commit might also start this group's exclusive data. */
bool fencing_has_split_brain_risk(const struct cluster *c, uint8_t g);
void fencing_on_result(struct cluster *c, const struct cluster_event *event);
enum command_error fencing_apply_command(struct cluster *c, const struct cluster_command *o);
/* Returns whether the node is confirmed to be off, and no later boot of it is known. */
bool fencing_is_node_off(const struct cluster *c, uint8_t node);
/* Returns a phrase that says why the former owner has certainly stopped (fencing or watchdog), or NULL. */
const char *fencing_proof_of_stop(const struct cluster *c, const struct unconfirmed_stop *d);
/* Advice for a node that is online but cannot confirm a stop, because it does not know the group. */
#define UNCONFIGURED_GROUP_ADVICE "add the group to that node's configuration and run 'haven reload' there"
/* Describes how the debt will be cleared, and what an operator can do. */
void fencing_unconfirmed_stop_advice(const struct cluster *c, uint8_t group, const struct unconfirmed_stop *d,
                                     char *text, size_t size);

/* consensus/membership.c */
/* Applies the timing from the replicated state. Must be called whenever that timing may have changed. */
void membership_apply_timing(struct cluster *c);
/* Initializes the timing in the first version of a new leader. */
void membership_init_timing(struct cluster *c);
/* On the leader: takes one step from the voters and timing in effect toward the configured ones. */
void membership_update_as_leader(struct cluster *c);
/* Records the members in the first version of a new leader. */
void membership_record_members(struct cluster *c);
/* Adopts `d` if it lists this node. For a node that has no replicated state yet. */
void membership_join(struct cluster *c, const struct document *d, uint8_t from);
/* Returns whether `d` lists this node under any index. membership_own_index_matches() also requires the right
 * index. */
bool membership_includes_self(const struct cluster *c, const struct document *d);
bool membership_own_index_matches(const struct cluster *c, const struct document *d);
void membership_check_renumbering(struct cluster *c);

/* consensus/persistence.c */
/* Returns whether the node is reachable and reports that it cannot write its state. */
bool persistence_has_write_error(const struct cluster *c, uint8_t node);
/* Returns whether the peer cannot write its state and has no newer version than this node has saved. The peer
 * would then vote for this node if it could, so an arbiter may vote in its place. */
bool persistence_peer_forfeits_vote(const struct cluster *c, uint8_t node);
void persistence_on_saved(struct cluster *c, uint32_t serial);
void persistence_on_save_failed(struct cluster *c, uint8_t error);
/* Returns when this node may try to replace a leader that cannot write its state, or INSTANT_NEVER. */
instant persistence_reelection_deadline(const struct cluster *c);
void persistence_begin_reelection(struct cluster *c);
/* Returns whether this candidate must not announce its new term yet. The term would depose a running leader,
 * so the candidate first saves its own vote, which shows that its disk works (rule 33). */
bool persistence_must_withhold_term(const struct cluster *c);
void persistence_log_write_errors(struct cluster *c);

/* placement/early_probe.c */
void early_probe_update(struct cluster *c);
instant early_probe_deadline(const struct cluster *c);

/* groups/ownership.c */
void ownership_check_lease_expiry(struct cluster *c);
void ownership_update(struct cluster *c);
void ownership_handle_event(struct cluster *c, const struct cluster_event *event);
void ownership_adopt_groups(struct cluster *c);
void ownership_set_state(struct cluster *c, uint8_t g, enum ownership_state hold);
const char *ownership_start_obstacle(struct cluster *c, uint8_t g, const struct assignment *a);
void ownership_start_group(struct cluster *c, uint8_t g, struct epoch epoch);
void ownership_stop_group(struct cluster *c, uint8_t g, const char *why);
/* Returns whether `g` must delay its stop for dependents that leave this node too, or that restart with
 * `g`. */
bool ownership_awaits_dependents(const struct cluster *c, uint8_t g);
/* Gives up an assignment that this node no longer wants, by sealing its epoch without starting it (rule
 * 12). */
void ownership_abandon_assignment(struct cluster *c, uint8_t g);
/* Refuses a single-owner assignment of a group that is configured here to run everywhere. */
void ownership_decline_assignment(struct cluster *c, uint8_t g);
/* Seals the epochs that this node is asked to release but does not hold, so that its messages report them as
 * released (rule 17). */
void ownership_seal_unheld_epochs(struct cluster *c, uint8_t g, const struct assignment *a);
/* Retries the stop of a group in OWNERSHIP_STOP_FAILED when the retry is due. */
void ownership_retry_stop(struct cluster *c, uint8_t g);

/* groups/maintenance.c */
/* Returns whether the group is suspended, as defined in groups/maintenance.h. */
bool maintenance_is_suspended(const struct cluster *c, uint8_t g);
/* Returns whether the group is suspended, or the node or the whole cluster is in maintenance. */
bool maintenance_is_unmanaged_on(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether this node must stop the group itself, because havend is stopping and the leader will not
 * move the group. */
bool maintenance_must_stop_group(const struct cluster *c, uint8_t g);
/* Returns the initial state of a group that no haven-core of this boot has known. Leftover resources are
 * stopped before the group can be assigned, unless haven has never managed the group. */
struct group_ownership ownership_initial_state(const struct cluster *c, const struct cluster_group *group);
void maintenance_track_never_managed(struct cluster *c, uint8_t g);
/* Returns whether a node that is online runs a release below FEATURE_MAINTENANCE. */
bool maintenance_is_unsupported(const struct cluster *c);
enum command_error maintenance_apply_command(struct cluster *c, const struct cluster_command *o);
/* Corrects the state and the reason of a suspended group, which must not promise a start or a failover. */
enum group_state maintenance_adjust_status(const struct cluster *c, uint8_t g, enum group_state state,
                                           struct state_reason *r);

/* groups/unconfigured.c */
void unconfigured_add_group(struct cluster *c, const struct cluster_ownership *t);
/* Restores in `t` the sealed epoch of a group that was removed and is now configured again, if there is
 * one. */
void unconfigured_restore_group(struct cluster *c, uint32_t group, struct group_ownership *t);
bool unconfigured_any_running(const struct cluster *c);
void unconfigured_fill_shared_state(const struct cluster *c, struct cluster_shared_state *p);
void unconfigured_fill_message(const struct cluster *c, struct message *m);

/* command.c */
void cluster_enqueue_command(struct cluster *c, const struct cluster_command *order);
void cluster_process_commands(struct cluster *c);
void cluster_receive_command(struct cluster *c, uint8_t from, const struct message *m);

/* consensus/shutdown.c */
void cluster_advance_shutdown(struct cluster *c);

/* consensus/send.c */
void cluster_schedule_messages(struct cluster *c);
/* Records that the peer has answered message `s`, which is NULL if it is no longer remembered. */
void peer_record_reply(const struct cluster *c, struct peer *p, const struct sent_message *s);
instant cluster_next_send_time(const struct cluster *c);
