/* The internal state and functions of the cluster state machine, for use in src/cluster only.
 *
 * A step first updates the list of locks and stops the groups whose lease has expired. It then applies one
 * event, and runs a fixed sequence of passes (see settle() in cluster.c). cluster.h defines the terms. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/groups/detach.h"
#include "cluster/groups/migration_state.h"
#include "cluster/timing/pauses.h"
#include "cluster/consensus/peer.h"
#include "cluster/placement/placement.h"

enum role { ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER };

/* Digests of the groups that a group restarts with, and of the epochs in which they run. */
struct providers {
        uint64_t groups, epochs;
};

/* This node's state for freezing one group (freeze/freeze.h). */
struct freezing {
        enum freeze_phase phase;    /* never FREEZE_YIELDED */
        bool resuming;              /* the start in progress resumes the frozen group */
        instant since;              /* when the freezing began */
        instant resumed;            /* when the group was last resumed */
        instant ready_since;        /* since when only the leader's decision is missing */
        instant disconnected_until; /* a move before this time is attributed to a loss of the network */
        struct epoch unserved;      /* an epoch of this node that has certainly not finished its start */
        struct epoch parked;        /* the ended epoch whose frozen processes are kept (freeze/park.h), or none */
};

/* The leader's state for handing one group back to a frozen owner. */
struct handback {
        struct epoch former, successor; /* no epoch between these two can have started */
        uint8_t count;                  /* recent handbacks */
        instant last;
};

/* The measurement of one group's start and stop times (timing/restart_cost.c). */
struct restart_watch {
        struct restart_times times;
        bool unfreezable; /* see cluster_set_unfreezable() */
        bool running;     /* a start or stop is being measured */
        bool warm;        /* the warm part was started beforehand */
        instant since;    /* when the group entered its present state */
};

/* This node's state for deriving the failure timeout from restart times (timing/restart_cost.c). */
struct restarts {
        struct restart_report own;
        instant due; /* when `own` is computed again */
        struct pauses pauses;
};

/* The state of one group on this node. */
struct tenure {
        enum hold_state hold;
        struct epoch epoch;  /* the epoch that is starting, running or stopping */
        struct epoch sealed; /* this epoch and all earlier ones are never started again */
        bool warm_ready;
        bool released; /* STOPPING: the exclusive part has stopped */
        bool unasked;  /* STOPPING: ACTION_STOP has not been issued yet */
        bool start_failed, refused;
        bool ended;           /* the epoch `sealed` ended because the database primary exited */
        bool unfit, unable;   /* this node is degraded for the group; it cannot run the group at all */
        bool adopted;         /* STARTING: an earlier haven-core began the start */
        bool goes_on;         /* with `adopted`: the group had already finished starting */
        instant retry;        /* STUCK: when the stop is tried again */
        const char *stop_why; /* STOPPING: the reason; NULL for a cleanup */
        bool conflict; /* for the status: the last start attempt, on any node, found an address in use */
        char failure[NOTE_TEXT];    /* the cause of the last failure */
        char lacks[160];            /* with `unfit`: why this node is degraded or cannot run the group */
        bool files;                 /* with `unfit`: files are missing */
        bool restarting;            /* the value of the last CLUSTER_EV_RESTARTING */
        bool announces_restart;     /* the restart is being reported to the other nodes */
        struct providers providers; /* epochs of the `restart-with` groups when this group started */
        bool unmanaged_on_disk;     /* the state file still says that haven never managed the group */
        struct restart_watch restart;
        struct migrating migration;
        struct freezing freezing;
};

/* This node's copy of one group's data and, if this node runs the primary, the state of the replicas. */
struct copies {
        enum copy_state state;
        uint64_t position;
        bool out; /* this node was seen outside the synchronous set; its data may be marked on rejoining */
        uint8_t former;     /* the other node that last reported holding the group */
        struct epoch epoch; /* this node's epoch, to which the following fields belong */
        struct copies_promise own;
        uint64_t joining;        /* replicas that the primary may begin to wait for */
        struct copies_seen seen; /* the primary's last report */
        bool leads;              /* the primary has sent a report in this epoch */
        struct cluster_copies said;
        instant well[CLUSTER_NODES_MAX];   /* when each replica last responded */
        instant marked[CLUSTER_NODES_MAX]; /* when each replica was last believed to have the marker */
        uint32_t joins[CLUSTER_NODES_MAX]; /* the revision of `said` in which each replica began to join */
};

/* Local state about one group that is not replicated. It is mostly used by the leader. */
struct care {
        instant forgive[CLUSTER_NODES_MAX]; /* when the failure record for each node expires */
        uint8_t refused_node;
        instant refused_until;
        /* When the first node became ready for a group that was waiting for one. NEVER: the group is still
         * waiting. LONG_AGO: it did not have to wait. */
        instant able_since;
        uint8_t refusals;
        bool blocked_told;
        struct epoch owed_epoch;       /* the epoch whose start waits for `ungated-wait` (rule 29) */
        instant owed_since;            /* when that wait began */
        struct epoch foreseen;         /* the silent owner's epoch for which early probing was considered */
        bool asked;                    /* the group would fail over to this node, and ACTION_ASK was issued */
        struct epoch ended;            /* newest epoch that ended because the primary exited */
        uint8_t ended_node;            /* the node of that primary, or the node that a lock was taken from */
        instant ended_at;              /* when the leader learned of the exit */
        uint8_t ended_times;           /* consecutive exits on that node */
        instant maintenance_since;     /* when the countdown of maintenance.left began; LONG_AGO: not yet */
        struct epoch failed_migration; /* epoch of a failed migration; the next move is not live */
        instant idle_since;            /* since when a lock has been unused; LONG_AGO: it is in use */
        struct handback handback;
};

/* Whether a node cannot write its state, as last logged. */
struct disk_told {
        bool failed;
        instant since; /* since when `failed` is outdated but not logged; LONG_AGO: it is not outdated */
};

/* State of the automatic tuning of `heartbeat` and `dead` (timing/tuning.c). */
struct pacing {
        struct pace pace;
        struct pace_view own; /* result of the last evaluation of `pace` */
        bool look;            /* `pace` must be evaluated again */
        instant stood_at;     /* when this node last ran late */
        span stood;           /* how late it ran */
        span heartbeat;       /* the interval in effect at the last step */
        span slow;            /* the previous, longer interval, which peers may use until `slow_until` */
        instant slow_until;
        span told;       /* the value of `dead` that was last logged */
        span dead;       /* leader: the chosen failure timeout */
        instant changed; /* leader: when it was chosen, or last kept because a group was starting */
};

struct cluster {
        const struct cluster_settings *settings; /* points to `own`: the caller's settings, plus the locks */
        struct cluster_settings own;
        struct epoch locks_sealed; /* highest sealed epoch of all removed locks */
        struct timing timing;      /* in effect; taken from the replicated state */
        struct incarnation self;
        instant now; /* time of this step */
        instant started;
        instant stepped; /* time of the previous step */
        bool first_core;
        bool ever_heard; /* a proven message from any peer has arrived since the start */
        uint64_t known;  /* bit i: an earlier haven-core of this boot had heard node i */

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
                uint8_t error;  /* errno of the last attempt to save the state; 0: it succeeded */
                bool relieving; /* this node is a candidate to replace a leader that cannot write its state */
                instant relieve_due; /* earliest time of the next such candidacy */
                struct disk_told told[CLUSTER_NODES_MAX];
        } memory;

        enum role role;
        uint8_t leader; /* the leader of state.term, or NODE_NONE */
        instant leader_heard;
        instant campaign_due; /* earliest start of the next candidacy */
        instant campaign_end; /* when the current candidacy is abandoned */
        instant campaign_began;
        enum ballot_kind campaign;
        uint8_t tries;
        bool prevoted, voted; /* this node's own pre-vote and vote */
        instant take_after;   /* rule 1: no group is taken from a silent node before this time */
        /* If this leader inherited a failover that may be uncommitted, it does not commit that failover
         * before this time, by which the leases of earlier leaders have expired (rule 1). */
        instant commit_after;
        instant elected;
        bool alone_elected; /* elected with a weak arbiter's vote, so the replicated state may be outdated */
        instant lead_lease_end; /* end of the lease that a quorum has given in this term */
        instant lease_missed_since;
        instant lease_lost_at;   /* when this node's lease ended; LONG_AGO: it has one, or never had one */
        instant reconnect_until; /* until then, the leader waits for owners to return (placement/failover_delay.c) */
        struct version alone;    /* newest version committed with a weak arbiter in place of a voter */
        bool resigned, leaving, left, quorum_told;
        instant resigned_at;
        struct detach detach;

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
                /* `vote_told`, `silent_told`: the vote or the outage has been logged. `lost`: the arbiter
                 * reports that it has no state. */
                bool vote_told, silent_told, lost;
                bool older;             /* the arbiter is `lost` because it was restored from an old copy */
                struct version stored;  /* the version that the arbiter last reported as stored */
                enum arbiter_ask asked; /* type of the last request */
                uint32_t asked_term;    /* term of the last request */
                struct version asked_to_keep; /* the version that the last request carried */
        } arbiter;

        struct pacing pacing;
        struct restarts restarts;
        uint16_t penalty; /* how much failing health checks lower this node's preference score */
        instant eased;    /* when the penalty last decreased */
        span watchdog;    /* how soon after a lease ends the watchdog resets this node; 0: not armed */
        bool has_storage; /* this node has been unfenced, and has not lost its access since */

        struct cluster_promise promise;
        struct peer peer[CLUSTER_NODES_MAX];
        uint8_t unnamed_count;

        uint32_t next_order;
        struct order order[TODO_ORDERS_MAX]; /* pending commands of this node's operators, oldest first */
        instant order_end[TODO_ORDERS_MAX];
        uint8_t order_count;
        bool order_applied;                       /* as the leader, this node has applied order[0] */
        struct version order_version;             /* order[0] is complete once this version is committed */
        instant standby_since[CLUSTER_NODES_MAX]; /* leader: when each `standby_left` began to run */
        instant maintenance_since;
        instant node_maintenance_since[CLUSTER_NODES_MAX];

        uint8_t level_missed; /* the unsupported feature level that was last logged */
        /* leader: its first version, or the last one that changed the timing */
        struct version timing_version;
        uint64_t timing_known;        /* bit i: node i has `timing_version` committed and on disk */
        instant timing_common;        /* since when all voters have had `timing_version`; NEVER: not yet */
        instant timing_wanted;        /* since when a timing or voter change is deferred; LONG_AGO: none is */
        instant rearrange_due;        /* when to restart haven-core to renumber nodes; LONG_AGO: not needed */
        const char *timing_objection; /* the reason for the deferral that was last logged */
        uint8_t timing_objector;      /* the node that caused the deferral */
        bool abreast; /* this node knows that no node can have a newer replicated state (K3) */
        bool edited;  /* this step has created a new version of the replicated state */
        bool changed; /* this step has changed something that all peers must learn at once */
        struct todo *todo;

        /* These arrays are large. Unused entries are not initialized, so most of their memory is never
         * touched. */
        struct tenure tenure[CLUSTER_GROUPS_MAX];
        struct care care[CLUSTER_GROUPS_MAX];
        struct copies copies[CLUSTER_GROUPS_MAX];
        struct group_facts facts[CLUSTER_GROUPS_MAX][CLUSTER_NODES_MAX]; /* by group and node */
        struct cluster_tenure unnamed[CLUSTER_GROUPS_MAX]; /* groups that are no longer in the settings */
        struct sent sent[CLUSTER_NODES_MAX][SENT_MAX];
};

/* Initializes the state for a new group with index `g`. */
void group_begin(struct cluster *c, uint8_t g, struct tenure tenure);

/* --- Basic queries and helpers (cluster.c) --- */
static inline bool is_self(const struct cluster *c, uint8_t node)
{
        return node == c->settings->self;
}
/* Returns the group's entry in the newest replicated state, or NULL if it has none. */
static inline const struct assignment *assigned(const struct cluster *c, uint8_t g)
{
        return document_group_at(&c->state.document, c->settings->group[g].id, g);
}
static inline bool is_parked(const struct cluster *c, uint8_t g)
{
        return !epoch_none(c->tenure[g].freezing.parked);
}
const char *node_name(const struct cluster *c, uint8_t node);
int group_index(const struct cluster *c, uint32_t id);
/* Returns the digest of the founding nodes and the arbiter. Votes and state from a peer count only if its
 * messages carry the same digest. */
uint32_t members(const struct cluster *c);
/* Returns whether the settings number the nodes in the same way as the replicated state. */
bool arranged(const struct cluster *c);
/* Returns whether a proven message (consensus/receive.c) arrived within `silence`, and the peer has not left. */
bool peer_heard_within(const struct cluster *c, uint8_t node, span silence);
/* Returns whether the peer's votes and acknowledgments count. */
bool peer_counts(const struct cluster *c, uint8_t node);
bool leads_with_lease(const struct cluster *c);
/* Returns the highest feature level that this node supports (rule 27). */
uint8_t feature_level(const struct cluster *c);

void note(struct cluster *c, enum note_kind kind, enum code code, const char *subject, const char *format,
          ...) __attribute__((format(printf, 5, 6), cold));
/* Logs that the group has started, as note() does, and records the epoch in the event. */
void note_started(struct cluster *c, uint8_t group, struct epoch epoch);
/* Requests an action, and returns it so that the caller can set further fields. */
struct cluster_action *act(struct cluster *c, enum cluster_action_kind kind, uint8_t group,
                           struct epoch epoch, bool probe);
void act_on_node(struct cluster *c, enum cluster_action_kind kind, uint8_t node);
void save(struct cluster *c);

/* consensus/voters.c */
struct voters {
        uint64_t set[2];
        uint8_t count; /* 2 during a membership change: the new set, then the old one */
};
struct voters voters_of(const struct cluster *c);
/* Returns the union of both sets. */
uint64_t voters_all(const struct cluster *c);
/* Returns the nodes that this node's configuration file lists. */
uint64_t voters_named(const struct cluster *c);
static inline bool is_voter(const struct cluster *c, uint8_t node)
{
        return voters_all(c) & 1ULL << node;
}
uint8_t votes_needed(const struct cluster *c, uint64_t set);
/* Returns whether `nodes`, plus the strong arbiter if `strong` is set, form a quorum of each set. */
bool votes_suffice(const struct cluster *c, uint64_t nodes, bool strong);
/* As votes_suffice(), but counts a weak arbiter's granted vote where arbiter_stands_in() allows it. */
bool votes_suffice_with_weak(const struct cluster *c, uint64_t nodes, span silence);
/* Returns the time until which a quorum of each set supports this leader, or LONG_AGO if a set has no quorum.
 * Each acknowledgment counts for one lease duration from when its request was sent. */
instant quorum_supports_until(const struct cluster *c, bool with_arbiter);
/* Returns the type of the arbiter, or CLUSTER_ARBITER_ABSENT if it has a vote in neither set. */
enum cluster_arbiter arbiter_kind(const struct cluster *c);

/* consensus/receive.c */
void hear_message(struct cluster *c, const struct message *m, uint8_t link);
void hear_copy(struct cluster *c, uint8_t from, uint8_t link);
void peers_watch(struct cluster *c);
/* Returns the record of message `seq` to the peer, or NULL if it is no longer remembered. */
const struct sent *sent_find(const struct peer *p, uint32_t seq);

/* timing/tuning.c */
/* Measures how late this step runs. Must be called before anything else in the step. */
void pacing_wake(struct cluster *c);
void pacing_heard(struct cluster *c, const struct message *m, uint8_t link);
void pacing_copy(struct cluster *c, uint8_t node, uint8_t link);
void pacing_arbiter(struct cluster *c, instant asked);
/* Discards the measurements for a peer whose haven-core has restarted. */
void pacing_forget(struct peer *p);
void pacing_say(struct cluster *c, instant now, uint8_t to, struct pace_word *w);
void pacing_settle(struct cluster *c);
/* Returns whether `heartbeat` and `dead` are tuned automatically, rather than configured. */
bool pacing_chooses(const struct cluster *c);
/* On the leader: pacing_begin() starts the tuning, and pacing_govern() chooses `dead`. */
void pacing_begin(struct cluster *c);
void pacing_govern(struct cluster *c);
/* Returns the timing that should take effect: the configured or the tuned one. */
struct timing timing_wanted(const struct cluster *c);

/* timing/restart_cost.c */
/* Measures starts and stops. Must be called before the group's state changes to `next`. */
void restart_cost_track(struct cluster *c, uint8_t g, enum hold_state next);
/* Records a pause of this node. Must be called at the beginning of the step. */
void restart_cost_wake(struct cluster *c);
/* Must be called before the peer's `heard_at_all` is updated. */
void restart_cost_heard(struct cluster *c, const struct message *m);
void restart_cost_forget(struct peer *p);
void restart_cost_say(struct cluster *c, instant now, uint8_t to, struct restart_report *ret_report);
void restart_cost_settle(struct cluster *c);

/* arbiter/arbiter.c */
void arbiter_watch(struct cluster *c);
void arbiter_answered(struct cluster *c, const struct cluster_event *event);
/* Postpones the next request to the arbiter, which has just granted a renewal that was sent at `asked`. */
void arbiter_rests(struct cluster *c, instant asked);
/* Makes this node wait for the heartbeats of its peers before it relies on a weak arbiter (rule 47). */
void arbiter_listen(struct cluster *c);
/* Returns whether another node may be running groups with the vote of its own weak arbiter. */
bool arbiter_may_be_split(const struct cluster *c);
/* Returns whether a weak arbiter's vote counts in `set` now. It replaces only voters that have been silent
 * for `silence`. If `votes` is set (for elections and commits), it also replaces voters that cannot write. */
bool arbiter_stands_in(const struct cluster *c, uint64_t set, span silence, bool votes);

/* arbiter/strong_arbiter.c */
static inline bool arbiter_is_strong(const struct cluster *c)
{
        return arbiter_kind(c) == CLUSTER_ARBITER_STRONG;
}
/* Return the arbiter's own failure timeout and lease duration, which are at least those of the nodes. */
span arbiter_dead(const struct cluster *c);
span arbiter_lease(const struct cluster *c);
void arbiter_settle(struct cluster *c);
void arbiter_strong_answered(struct cluster *c, const struct cluster_event *event);

/* consensus/election.c */
void election_resume_term(struct cluster *c, uint32_t term);
void election_settle(struct cluster *c);
void election_heard(struct cluster *c, uint8_t from, const struct message *m);
void step_down(struct cluster *c, const char *why);
void stand_again(struct cluster *c, const char *why);
void term_raise(struct cluster *c, uint32_t term);
/* Delays failovers until all leases have expired that a voter supported `age` ago or earlier (rule 1). */
void raise_take_after(struct cluster *c, span age);
/* Delays failovers by `left` plus the clock drift, for earlier leases that last at most `left` longer. */
void raise_take_after_left(struct cluster *c, span left);
instant election_due(const struct cluster *c);

/* consensus/leader.c */
void leader_begin(struct cluster *c);
void leader_settle(struct cluster *c);
void leader_heard(struct cluster *c, uint8_t from, const struct message *m);
void follower_heard_leader(struct cluster *c, uint8_t from, const struct message *m);
void document_adopt(struct cluster *c, const struct document *d, uint8_t from);
/* Returns the time until which the node may still hold a lease. No group is taken from it earlier. */
instant leases_over(const struct cluster *c, uint8_t node);
span grant_length(const struct cluster *c, instant now);
/* Returns when this leader's lease would end if only the acknowledgments of nodes counted. */
instant lease_without_arbiter(const struct cluster *c);
/* After a change of voters, cuts the leader's lease to the time for which the new voters support it. */
void leader_by_new_voters(struct cluster *c);

/* groups/reports.c */
uint64_t boot_of(const struct cluster *c, uint8_t node);
bool hold_is_released(const struct hold *h, struct epoch epoch);
#define BOOT_ANY 0 /* for peer_released(): the boot is unknown, so only a sealed epoch counts */
bool peer_released(const struct cluster *c, uint8_t node, uint8_t group, uint64_t boot, struct epoch epoch);
/* Returns whether `node` is online and reports that it holds exactly this epoch. */
bool peer_holds(const struct cluster *c, uint8_t node, uint8_t group, struct epoch epoch);
const struct hold *hold_of(const struct cluster *c, uint8_t node, uint8_t group);
/* Returns what the node reports about the group. Unlike hold_of(), this also works for this node. */
struct hold hold_on(const struct cluster *c, uint8_t node, uint8_t group);

/* placement/leader_decisions.c */
void govern(struct cluster *c);
uint64_t govern_groups_on(const struct cluster *c, uint8_t node);
/* consensus/member_state.c */
void govern_members(struct cluster *c);
/* Tries to raise the feature level to `level`. Returns false if a node is offline or does not support it. */
bool govern_require_level(struct cluster *c, uint8_t level);
/* Begins a new version of the replicated state, at most once per step, and returns it (placement/leader_decisions.c). */
struct document *document_edit(struct cluster *c);
struct hold tenure_hold(const struct cluster *c, uint8_t group);
struct epoch next_epoch(struct cluster *c);
/* Returns the group's entry in the replicated state, adding it if necessary, or NULL if it cannot be
 * added. */
const struct assignment *govern_known(struct cluster *c, uint8_t g);
/* Updates the group's debts, failures and moves. Returns false if it must not be placed in this step. */
bool govern_tend(struct cluster *c, uint8_t g, const struct assignment *a);
/* Assigns a lock to `to` (or NODE_NONE). A move waits for the holder's release or the end of its lease. */
void govern_place(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
/* Begins a switchover of the group, which must have an owner. */
void govern_move(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
void blame(struct cluster *c, uint8_t g, uint8_t node, const char *what);
void forgive(struct cluster *c, uint8_t g, const struct assignment *a);

/* replication/replication.c */
static inline bool has_copies(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].copies;
}
/* Sets up the synchronous set when this node becomes the primary under its current epoch. */
void copies_begin(struct cluster *c, uint8_t g);
/* Restores the request that the previous haven-core saved in shared memory. */
void copies_resume(struct cluster *c, uint8_t g, const struct copies_promise *promise);
void copies_settle(struct cluster *c);
void copies_conclude(struct cluster *c);
void copies_event(struct cluster *c, const struct cluster_event *event);
/* Returns this node's report on its copy of the data, including its request as the owner. */
struct copy copies_say(const struct cluster *c, uint8_t g);
/* Returns the report of `node`, which may be this node. */
struct copy copy_on(const struct cluster *c, uint8_t node, uint8_t g);
instant copies_due(const struct cluster *c);

/* replication/sync_set.c */
/* Returns whether all members support replicated data. Until then, no group with such data starts. */
bool copies_in_force(const struct cluster *c);
/* Returns PLACE_FIT if the node's copy of the data allows it to be the primary, and otherwise the
 * obstacle. */
enum place copies_place(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node);
void copies_govern(struct cluster *c);
void copies_doubt(struct cluster *c);
/* Records that the primary has exited. Other nodes are then preferred, and repeated exits delay restarts. */
void copies_ended(struct cluster *c, uint8_t g, const struct assignment *a);
bool copies_pause(const struct cluster *c, uint8_t g, const struct assignment *a);
enum order_error copies_accept(struct cluster *c, uint8_t g, uint8_t node);

/* replication/status_text.c */
/* Returns true, with the reason and the remedy, if a group without an owner is blocked by its data. */
bool copies_blocked(const struct cluster *c, uint8_t g, const struct assignment *a,
                    struct state_reason *ret_reason);
void copies_explain(const struct cluster *c, uint8_t g, const struct assignment *a, char *text, size_t size);

/* groups/lock.c */
static inline bool is_lock(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].lock;
}
/* Returns whether any lock is in the replicated state or is requested by a program. */
bool locks_wanted(const struct cluster *c);
/* Updates the list of locks at the start of a step. The indices of locks may change. */
void locks_update(struct cluster *c);
/* Appends the existing locks to the groups in `next`. Returns false if they do not fit or an ID collides. */
bool locks_keep(const struct cluster *c, struct cluster_settings *next);
/* Restores a lock from shared memory. Returns false if the previous haven-core did not hold it. */
bool lock_resume(struct cluster *c, const struct cluster_tenure *was);
void lock_ask(struct cluster *c, const char *name, bool wanted);
/* Runs for a lock before tenure_settle() handles it like any other group. */
void lock_settle(struct cluster *c, uint8_t g);
void lock_say(const struct cluster *c, struct message *m);
void lock_heard(struct cluster *c, const char *name);
void locks_govern(struct cluster *c);
enum order_error lock_take_away(struct cluster *c, uint8_t g);

/* placement/eligibility.c */
/* Returns whether the node may be granted a lock. */
bool may_have_locks(const struct cluster *c, uint8_t node);
enum place fitness(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether any of the groups in the mask `company` has failed on the node. */
bool company_failed(const struct cluster *c, uint64_t company, uint8_t node);
bool peer_present(const struct cluster *c, uint8_t node);
void placement_ask(const struct cluster *c, struct placement_query *ret_query);

/* placement/flapping.c */
/* Records whether the node is `disturbed`, so that it cannot run the group, and whether it `holds` the group. */
void flapping_track(struct cluster *c, uint8_t g, uint8_t node, bool disturbed, bool holds);
bool flapping_delays_failback(const struct cluster *c, uint8_t g, uint8_t node);

/* groups/start_order.c */
/* Returns a group that must start before group `g` and has not started yet, or NULL. */
const struct cluster_group *waits_for(const struct cluster *c, uint8_t g);
/* Returns whether a dependent of `g` is still held on this node or, unless `here`, on any online node. */
bool dependents_hold(const struct cluster *c, uint8_t g, bool here);

/* Returns whether dependents on this node need the local instance of the `everywhere` group `g`. */
bool after_uses_local(const struct cluster *c, uint8_t g);

/* groups/everywhere.c */
/* Returns whether the group has no owner, and no former owner that might still hold it. */
bool everywhere_may_begin(const struct assignment *a);
void everywhere_govern(struct cluster *c, uint8_t g);
/* Takes one step in changing the group from `everywhere` to a single owner. Call it until that is done. */
void everywhere_end(struct cluster *c, uint8_t g);
/* Returns a node that may still run a group that is changing to a single owner, or NODE_NONE. */
uint8_t everywhere_runner(const struct cluster *c, uint8_t g);
/* Issues a new epoch, so that nodes that have stopped the group may start it again. */
void everywhere_renew(struct cluster *c, uint8_t g);
void everywhere_settle(struct cluster *c, uint8_t g);

/* consensus/fencing.c */
void fencing_settle(struct cluster *c);
/* Returns whether the group cannot start on this node before the node has been unfenced. */
bool waits_for_storage(const struct cluster *c, uint8_t g);
void fencing_distrust(struct cluster *c);
void fencing_distrust_former(struct cluster *c, uint64_t nodes);
/* Records debts for silent nodes after this leader has committed a version with a weak arbiter's vote. */
void fencing_doubt(struct cluster *c);
/* Returns whether a voter that missed the last commit might also start this group's exclusive data. */
bool fencing_in_doubt(const struct cluster *c, uint8_t g);
void fencing_ended(struct cluster *c, const struct cluster_event *event);
enum order_error fencing_order(struct cluster *c, const struct order *o);
/* Returns whether the node is confirmed to be off, and no later boot of it is known. */
bool fenced(const struct cluster *c, uint8_t node);
/* Returns a phrase that says why the former owner has certainly stopped (fencing or watchdog), or NULL. */
const char *debt_settled(const struct cluster *c, const struct debt *d);
/* Advice for a node that is online but cannot confirm a stop, because it does not know the group. */
#define UNNAMED_ADVICE "add the group to that node's configuration and run 'haven reload' there"
/* Describes how the debt will be cleared, and what an operator can do. */
void debt_advice(const struct cluster *c, uint8_t group, const struct debt *d, char *text, size_t size);

/* consensus/membership.c */
/* Applies the timing from the replicated state. Must be called whenever that timing may have changed. */
void membership_apply(struct cluster *c);
/* Initializes the timing in the first version of a new leader. */
void membership_begin(struct cluster *c);
/* On the leader: takes one step from the voters and timing in effect toward the configured ones. */
void membership_govern(struct cluster *c);
/* Records the members in the first version of a new leader. */
void membership_found(struct cluster *c);
/* Adopts `d` if it lists this node. For a node that has no replicated state yet. */
void membership_join(struct cluster *c, const struct document *d, uint8_t from);
/* Returns whether `d` lists this node under any index. self_arranged() also requires the right index. */
bool names_us(const struct cluster *c, const struct document *d);
bool self_arranged(const struct cluster *c, const struct document *d);
void membership_settle(struct cluster *c);

/* consensus/persistence.c */
/* Returns whether the node is reachable and reports that it cannot write its state. */
bool cannot_write(const struct cluster *c, uint8_t node);
/* Returns whether the peer cannot write its state and has no newer version than this node has saved. The peer
 * would then vote for this node if it could, so an arbiter may vote in its place. */
bool forgoes_vote(const struct cluster *c, uint8_t node);
void memory_saved(struct cluster *c, uint32_t serial);
void memory_failed(struct cluster *c, uint8_t error);
/* Returns when this node may try to replace a leader that cannot write its state, or INSTANT_NEVER. */
instant relieve_due(const struct cluster *c);
void relieve_begin(struct cluster *c);
/* Returns whether this candidate must not announce its new term yet. The term would depose a running leader,
 * so the candidate first saves its own vote, which shows that its disk works (rule 33). */
bool term_is_unsaid(const struct cluster *c);
void memory_settle(struct cluster *c);

/* placement/early_probe.c */
void foresee(struct cluster *c);
instant foresee_due(const struct cluster *c);

/* groups/ownership.c */
void lease_expire(struct cluster *c);
void tenure_settle(struct cluster *c);
void tenure_event(struct cluster *c, const struct cluster_event *event);
void tenure_adopt(struct cluster *c);
void tenure_set_hold(struct cluster *c, uint8_t g, enum hold_state hold);
const char *tenure_start_obstacle(struct cluster *c, uint8_t g, const struct assignment *a);
void tenure_start(struct cluster *c, uint8_t g, struct epoch epoch);
void tenure_stop(struct cluster *c, uint8_t g, const char *why);
/* Returns whether `g` must delay its stop for dependents that leave this node too, or that restart with
 * `g`. */
bool tenure_dependents_go_too(const struct cluster *c, uint8_t g);
/* Gives up an assignment that this node no longer wants, by sealing its epoch without starting it (rule
 * 12). */
void tenure_forgo(struct cluster *c, uint8_t g);
/* Refuses a single-owner assignment of a group that is configured here to run everywhere. */
void tenure_decline(struct cluster *c, uint8_t g);
/* Seals the epochs that this node is asked to release but does not hold, so that its messages report them as
 * released (rule 17). */
void tenure_seal_unheld(struct cluster *c, uint8_t g, const struct assignment *a);
/* Retries the stop of a group in HOLD_STUCK when the retry is due. */
void tenure_stop_again(struct cluster *c, uint8_t g);

/* groups/maintenance.c */
/* Returns whether the group is suspended, as defined in groups/maintenance.h. */
bool is_suspended(const struct cluster *c, uint8_t g);
/* Returns whether the group is suspended, or the node or the whole cluster is in maintenance. */
bool is_unmanaged_on(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether this node must stop the group itself, because havend is stopping and the leader will not
 * move the group. */
bool maintenance_stops_now(const struct cluster *c, uint8_t g);
/* Returns the initial state of a group that no haven-core of this boot has known. Leftover resources are
 * stopped before the group can be assigned, unless haven has never managed the group. */
struct tenure tenure_unknown(const struct cluster *c, const struct cluster_group *group);
void maintenance_track(struct cluster *c, uint8_t g);
/* Returns whether a node that is online runs a release below FEATURE_MAINTENANCE. */
bool maintenance_is_unsupported(const struct cluster *c);
enum order_error maintenance_order(struct cluster *c, const struct order *o);
/* Corrects the state and the reason of a suspended group, which must not promise a start or a failover. */
enum group_state maintenance_status(const struct cluster *c, uint8_t g, enum group_state state,
                                    struct state_reason *r);

/* groups/unconfigured.c */
void unnamed_keep(struct cluster *c, const struct cluster_tenure *t);
/* Restores in `t` the sealed epoch of a group that was removed and is now configured again, if there is
 * one. */
void unnamed_resume(struct cluster *c, uint32_t group, struct tenure *t);
bool unnamed_runs(const struct cluster *c);
void unnamed_promise(const struct cluster *c, struct cluster_promise *p);
void unnamed_say(const struct cluster *c, struct message *m);

/* command.c */
void order_take(struct cluster *c, const struct order *order);
void order_settle(struct cluster *c);
void order_heard(struct cluster *c, uint8_t from, const struct message *m);

/* consensus/shutdown.c */
void leave_settle(struct cluster *c);

/* consensus/send.c */
void speak_settle(struct cluster *c);
/* Records that the peer has answered message `s`, which is NULL if it is no longer remembered. */
void speak_answered(const struct cluster *c, struct peer *p, const struct sent *s);
instant speak_due(const struct cluster *c);
