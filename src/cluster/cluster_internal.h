/* The internal functions of the cluster state machine, for use in src/cluster only. internal_state.h defines
 * the state on which they operate.
 *
 * A step first updates the list of locks and stops the groups whose lease has expired. It then applies one
 * event, and runs a fixed sequence of passes (see run_update_passes() in cluster.c). cluster.h defines the
 * terms. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/internal_state.h"

/* Initializes the state for a new group with index `g`. */
void cluster_init_group(struct cluster *c, uint8_t g, struct group_ownership ownership);

/* --- Basic queries and helpers (cluster.c) --- */
static inline bool is_self(const struct cluster *c, uint8_t node)
{
        return node == c->settings->self;
}
/* Returns the mask that contains only `node`. The mask is empty for NODE_NONE. */
static inline uint64_t node_bit(uint8_t node)
{
        /* NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): it assumes that a uint8_t can be negative. */
        return node == NODE_NONE ? 0 : 1ULL << node;
}
/* Returns the group's entry in the newest replicated state, or NULL if it has none. */
static inline const struct assignment *group_assignment(const struct cluster *c, uint8_t g)
{
        return document_find_group_hinted(&c->state.document, c->settings->group[g].id, g);
}
/* Returns whether `a` lists the node as a former owner that has not confirmed its stop. `a` may be NULL. */
static inline bool has_unconfirmed_stop(const struct assignment *a, uint8_t node)
{
        for (uint8_t i = 0; a && i < a->unconfirmed_count; i++)
                if (a->unconfirmed[i].node == node)
                        return true;
        return false;
}
static inline bool is_frozen_for_failback(const struct cluster *c, uint8_t g)
{
        return !epoch_is_none(c->ownership[g].freezing.parked);
}
const char *cluster_node_name(const struct cluster *c, uint8_t node);
int cluster_group_index(const struct cluster *c, uint32_t id);
/* Returns a hash of the cluster's original node list and of its arbiter. Votes and state from a peer count
 * only if its messages carry the same hash. */
uint32_t cluster_membership_digest(const struct cluster *c);
/* Returns whether the settings number the nodes in the same way as the replicated state. */
bool cluster_node_indices_match(const struct cluster *c);
/* Returns whether the peer has not left the cluster, and a message from it arrived less than `silence` ago.
 * Only messages that prove communication in both directions count (consensus/receive.c). */
bool peer_heard_within(const struct cluster *c, uint8_t node, span silence);
/* Returns whether the peer's votes and acknowledgments count toward a quorum. The peer must belong to this
 * cluster and have a valid, current state file. */
bool peer_is_valid_voter(const struct cluster *c, uint8_t node);
bool cluster_is_leader_with_lease(const struct cluster *c);
/* Returns the highest feature level that this node supports (rule 27). */
uint8_t cluster_supported_feature_level(const struct cluster *c);

void cluster_log(struct cluster *c, enum log_event_type kind, enum reason_code code, const char *subject,
                 const char *format, ...) __attribute__((format(printf, 5, 6), cold));
/* Logs that the group has started, as cluster_log() does, and records the epoch in the event. */
void cluster_log_group_started(struct cluster *c, uint8_t group, struct epoch epoch);
/* Appends an action to the output of this step, and returns the action so that the caller can set further
 * fields. */
struct cluster_action *cluster_add_action(struct cluster *c, enum cluster_action_type kind, uint8_t group,
                                          struct epoch epoch, bool probe);
void cluster_request_save(struct cluster *c);

/* consensus/voters.c */
struct voter_sets {
        uint64_t set[2];
        /* Number of voter sets. It is normally 1. During a membership change it is 2: set[0] has the new
         * voters, and set[1] the old ones. */
        uint8_t count;
};
struct voter_sets voters_current_sets(const struct cluster *c);
/* Returns the mask of all voters. During a membership change, it includes both the old and the new voters. */
uint64_t voters_all(const struct cluster *c);
/* Returns the nodes that this node's configuration file lists. */
uint64_t voters_configured(const struct cluster *c);
static inline bool is_voter(const struct cluster *c, uint8_t node)
{
        return voters_all(c) & 1ULL << node;
}
uint8_t voters_quorum_size(const struct cluster *c, uint64_t set);
/* Returns whether `nodes`, plus the strong arbiter if `strong` is set, form a quorum. During a membership
 * change, a quorum of both the old and the new voters is required. */
bool voters_have_quorum(const struct cluster *c, uint64_t nodes, bool strong);
/* As voters_have_quorum(), but assumes the vote of an arbiter of any type if `arbiter` is set. */
bool voters_could_have_quorum(const struct cluster *c, uint64_t nodes, bool arbiter);
/* As voters_have_quorum(), but counts a weak arbiter's granted vote where arbiter_weak_vote_counts() allows
 * it. */
bool voters_have_weak_arbiter_quorum(const struct cluster *c, uint64_t nodes, span silence);
/* Returns the time until which a quorum supports this leader, or INSTANT_LONG_AGO if there is no quorum.
 * During a membership change, both the old and the new voters need a quorum. Each acknowledgment counts for
 * one lease duration from when its request was sent. */
instant voters_quorum_lease_end(const struct cluster *c, bool with_arbiter);
/* Returns the type of the arbiter, or CLUSTER_ARBITER_ABSENT if the arbiter has no vote. It votes only if the
 * number of voters is even, before or after any membership change in progress. */
enum cluster_arbiter_type arbiter_active_type(const struct cluster *c);

/* consensus/forced_quorum.c (rule 48) */
/* A forced quorum raises the term by at least this much. */
#define FORCED_TERM_INCREMENT 256
/* Handles a command to which no leader has replied. Returns true if the quorum has been forced, so that the
 * next leader can complete the command. Otherwise *ret_error is the command's result. */
bool forced_quorum_confirm_off(struct cluster *c, const struct cluster_command *command,
                               enum command_error *ret_error);
/* Forgets a confirmation when the node is heard again or the quorum is back. */
void forced_quorum_update(struct cluster *c);
/* Gives up this node's frozen and unstarted assignments, which the lost nodes may have superseded. */
void forced_quorum_end_assignments(struct cluster *c);
/* Returns the configured nodes that were declared off and have not returned. */
uint64_t forced_quorum_absent_nodes(const struct cluster *c);
/* Returns whether every message to the node must carry the replicated state. A node that learned only the
 * term of a forced quorum could win a later term with the former voters. */
bool forced_quorum_must_send_state(const struct cluster *c, uint8_t to, instant now);

/* consensus/receive.c */
void cluster_receive_message(struct cluster *c, const struct message *m, uint8_t link);
void cluster_receive_duplicate(struct cluster *c, uint8_t from, uint8_t link);
void peers_update_status(struct cluster *c);
/* Looks up the sequence number `seq` in the history of messages sent to the peer. Returns NULL if the entry
 * has been overwritten. */
const struct sent_message *peer_find_sent_message(const struct peer *p, uint32_t seq);

/* timing/tuning.c */
/* Measures how long after its deadline the state machine was called. Must be called before anything else in
 * the step. */
void tuning_measure_wakeup_delay(struct cluster *c);
void tuning_on_message(struct cluster *c, const struct message *m, uint8_t link);
void tuning_on_duplicate(struct cluster *c, uint8_t node, uint8_t link);
void tuning_on_arbiter_reply(struct cluster *c, instant asked);
/* Discards the delay measurements for a peer whose haven-core has restarted. */
void tuning_reset_peer(struct peer *p);
void tuning_fill_report(struct cluster *c, instant now, uint8_t to, struct delay_report *w);
void tuning_update(struct cluster *c);
/* Returns whether `heartbeat` and `dead` are tuned automatically, rather than configured. */
bool tuning_is_active(const struct cluster *c);
/* The leader's part of the automatic tuning. tuning_start() initializes it, and tuning_update_as_leader()
 * chooses the failure timeout. */
void tuning_start(struct cluster *c);
void tuning_update_as_leader(struct cluster *c);
/* Returns the heartbeat timing that should take effect: the configured or the tuned one. */
struct timing tuning_desired_timing(const struct cluster *c);

/* timing/restart_cost.c */
/* Measures how long the group takes to start and to stop. Must be called before the group's state changes to
 * `next`. */
void restart_cost_time_start_or_stop(struct cluster *c, uint8_t g, enum ownership_state next);
/* Records a pause of this node. Must be called at the beginning of the step. */
void restart_cost_record_pause(struct cluster *c);
/* Stores the peer's report on restart times, and records any long gap since its previous message. Must be
 * called before the peer's `last_received` is updated. */
void restart_cost_on_message(struct cluster *c, const struct message *m);
void restart_cost_reset_peer(struct peer *p);
void restart_cost_fill_report(struct cluster *c, instant now, uint8_t to, struct restart_report *ret_report);
void restart_cost_update(struct cluster *c);

/* arbiter/arbiter.c */
void arbiter_check_if_needed(struct cluster *c);
void arbiter_on_reply(struct cluster *c, const struct cluster_event *event);
/* Postpones the next request to the arbiter after a successful lease renewal. `asked` is the time at which
 * that renewal was requested. */
void arbiter_postpone_request(struct cluster *c, instant asked);
/* Makes this node wait for the heartbeats of its peers before it relies on a weak arbiter (rule 47). */
void arbiter_wait_for_peer_heartbeats(struct cluster *c);
/* Returns whether a split brain is possible now: the arbiter is weak (ping or none) and a voter is offline.
 * That voter might be running groups on the other side of a partition. */
bool arbiter_is_split_brain_possible(const struct cluster *c);
/* Returns whether a weak arbiter's vote currently counts toward a quorum of the voters in `set`. The arbiter
 * stands in only for voters that have been silent for the duration `silence`. If `votes` is set (for
 * elections and commits), it also stands in for voters that cannot write their state file. */
bool arbiter_weak_vote_counts(const struct cluster *c, uint64_t set, span silence, bool votes);
void arbiter_record_if_requested(struct cluster *c);
/* Takes the next step toward the configured arbiter, which all voters must have in their files. Returns false if
 * it is too early for that. */
bool arbiter_take_change_step(struct cluster *c, bool all_voters_saved_last_step);

/* arbiter/strong_arbiter.c */
static inline bool arbiter_is_strong(const struct cluster *c)
{
        return arbiter_active_type(c) == CLUSTER_ARBITER_STRONG;
}
/* Returns whether a strong arbiter must be kept up to date even if it has no vote, so that it cannot elect a
 * node that was declared off (rule 48). */
static inline bool arbiter_guards_forced_quorum(const struct cluster *c)
{
        return c->settings->arbiter == CLUSTER_ARBITER_STRONG && !c->settings->arbiter_stateless &&
               forced_quorum_absent_nodes(c);
}
/* Returns whether this node sends requests to a strong arbiter. */
static inline bool arbiter_is_consulted(const struct cluster *c)
{
        return arbiter_is_strong(c) || arbiter_guards_forced_quorum(c);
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
/* Ends the wait of rule 6. This node may have voted in the present term, so a vote for `node` is recorded. */
void election_regain_vote(struct cluster *c, uint8_t node);
void election_raise_term(struct cluster *c, uint32_t term);
/* Delays failovers until the leases of earlier leaders have expired (rule 1). `age` is the time since a voter
 * last supported such a leader. */
void election_wait_for_old_leases(struct cluster *c, span age);
/* Delays failovers by the duration `left`, plus an allowance for clock drift. `left` is the longest time for
 * which an earlier lease may remain valid. */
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
span leader_grantable_lease_duration(const struct cluster *c, instant now);
/* Returns when this leader's lease would end if only the acknowledgments of nodes counted. */
instant leader_lease_end_without_arbiter(const struct cluster *c);
/* After a change of voters, shortens the leader's lease to what the acknowledgments of the new voters
 * justify. */
void leader_on_voters_changed(struct cluster *c);

/* groups/reports.c */
uint64_t cluster_node_boot_count(const struct cluster *c, uint8_t node);
bool group_report_is_released(const struct group_report *report, struct epoch epoch);
/* Pass this to peer_has_released() if the owner's boot count is unknown. A reboot then proves nothing, and
 * only the peer's report that the epoch has ended counts. */
#define BOOT_COUNT_UNKNOWN 0
bool peer_has_released(const struct cluster *c, uint8_t node, uint8_t group, uint64_t boot,
                       struct epoch epoch);
/* Returns whether `node` is online and reports that it holds the group under exactly this epoch. */
bool peer_holds_epoch(const struct cluster *c, uint8_t node, uint8_t group, struct epoch epoch);
const struct group_report *peer_group_report(const struct cluster *c, uint8_t node, uint8_t group);
/* Returns what the node reports about the group. Unlike peer_group_report(), this also works for this
 * node. */
struct group_report cluster_group_report(const struct cluster *c, uint8_t node, uint8_t group);

static inline uint64_t group_node_mask(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < group->node_count; i++)
                nodes |= 1ULL << group->node[i];
        return nodes & ~c->settings->vacant;
}

/* placement/leader_decisions.c */
void leader_make_decisions(struct cluster *c);
uint64_t leader_groups_on_node(const struct cluster *c, uint8_t node);
/* Begins a new version of the replicated state, at most once per step, and returns it. */
struct document *document_edit(struct cluster *c);
struct epoch leader_next_epoch(struct cluster *c);
/* Assigns a lock to `to` (or NODE_NONE). The new holder gets the lock only after the previous holder has
 * released it or has lost its lease. */
void leader_assign_lock(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
/* consensus/member_state.c */
void leader_update_members(struct cluster *c);
struct group_report ownership_build_report(const struct cluster *c, uint8_t group);
/* placement/assignment.c */
/* Returns the group's entry in the replicated state, adding it if necessary, or NULL if it cannot be
 * added. */
const struct assignment *leader_find_or_add_group(struct cluster *c, uint8_t g);
/* Updates the group's unconfirmed stops, failure records and pending moves from the nodes' reports. Returns
 * false if the group must not be assigned to a node in this step. */
bool leader_reconcile_group(struct cluster *c, uint8_t g, const struct assignment *a);
/* Begins a switchover of the group, which must have an owner. */
void leader_begin_switchover(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
/* Makes the group and its colocated groups prefer the node, as `haven move` does. NODE_NONE ends the preference. */
void leader_set_move_target(struct cluster *c, uint8_t g, uint8_t node);
/* Likewise, but remembers the present preference until the move has succeeded. */
void leader_begin_move(struct cluster *c, uint8_t g, uint8_t node);
/* Ends the preference of a move that has failed, and restores the one that the move has replaced. */
void leader_undo_move(struct cluster *c, uint8_t g);
void leader_record_failure(struct cluster *c, uint8_t g, uint8_t node, const char *what);
void leader_expire_failures(struct cluster *c, uint8_t g, const struct assignment *a);
/* Removes the node's failure record. `why` is for the log. */
void leader_forget_failure(struct cluster *c, uint8_t g, uint8_t node, const char *why);

/* replication/replication.c */
static inline bool is_replicated(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].replicated;
}
/* Sets up the synchronous set when this node becomes the primary under its current epoch. */
void replication_init_primary(struct cluster *c, uint8_t g);
/* Restores the request to change the synchronous set that the previous haven-core saved in shared memory. */
void replication_restore_sync_set_request(struct cluster *c, uint8_t g,
                                          const struct sync_set_request *promise);
/* Discards what is known about this node's copies, until they have been examined again. */
void replication_forget_copies(struct cluster *c);
void replication_update_groups(struct cluster *c);
void replication_update_instructions(struct cluster *c);
void replication_handle_event(struct cluster *c, const struct cluster_event *event);
/* Returns this node's report on its copy of the data, including any request to change the synchronous set. */
struct replica_report replication_build_report(const struct cluster *c, uint8_t g);
/* Returns what `node`, which may be this node, reports about its copy of the group's data. */
struct replica_report replication_node_report(const struct cluster *c, uint8_t node, uint8_t g);
instant replication_deadline(const struct cluster *c);

/* replication/slow_replicas.c */
/* Judges the replicas' disks after a report of the primary. Returns the replicas for which it should not wait. */
uint64_t slow_replicas_update(struct cluster *c, uint8_t g);

/* replication/sync_set.c */
/* Returns ELIGIBILITY_OK if the node's copy of the data allows it to be the primary, and otherwise the
 * obstacle. */
enum eligibility replication_eligibility(const struct cluster *c, uint8_t g, const struct assignment *a,
                                         uint8_t node);
void replication_update_as_leader(struct cluster *c);
void replication_clear_sync_sets(struct cluster *c);
/* Returns this node's value of `last_known` for the entry `next` of a version that it is about to adopt. */
struct last_sync_set replication_last_known_set(const struct cluster *c, const struct assignment *next);
/* Records that the primary has exited. Other nodes are then preferred, and repeated exits delay restarts.
 * Returns false if this exit is already known. */
bool replication_record_primary_exit(struct cluster *c, uint8_t g, const struct assignment *a);
bool replication_has_primary_just_exited(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether the node owns the group under `a`, and has completed its promotion. `a` may be NULL. */
bool replication_is_running_primary(const struct cluster *c, uint8_t g, const struct assignment *a,
                                    uint8_t node);
bool replication_delays_failback(const struct cluster *c, uint8_t g, uint8_t node);
bool replication_is_restart_delayed(const struct cluster *c, uint8_t g, const struct assignment *a);
enum command_error replication_accept_data_loss(struct cluster *c, uint8_t g, uint8_t node);

/* replication/handover.c */
/* Makes each replica eligible in `q` that could be given the synchronous role. `target` is the target of a move
 * that is only being considered, or NODE_NONE. Returns whether `q` changed. */
bool handover_assume_candidates_in_sync(const struct cluster *c, struct placement_query *q, uint8_t target);
/* Returns the mask of the asynchronous replica to which an operator has moved the group, or 0. Rules K9 and K10
 * do not apply to it. */
uint64_t handover_asynchronous_target(const struct cluster *c, uint8_t g);
/* Updates `handover` in struct group_replication for all groups. */
void handover_update_as_owner(struct cluster *c);
/* Returns the successor, as a node mask, while it is joining in order to replace a synchronous replica. Call this
 * only while no request to change the set is pending. */
uint64_t handover_choose_replacement(struct cluster *c, uint8_t g);
/* Returns whether a handover may be the reason why the synchronous replicas do not respond. */
bool handover_excuses_replicas(const struct cluster *c, uint8_t g);
/* Returns whether commits may still be waiting for a successor. A demotion would make them fail. */
bool handover_delays_switchover(const struct cluster *c, uint8_t g);
/* Keeps each group on its owner whose move waits for a handover, and cancels a move whose handover failed. */
void handover_adjust_placement(struct cluster *c, const struct placement_query *q,
                               struct placement placement[static CLUSTER_GROUPS_MAX]);

/* replication/status_text.c */
/* Returns true, with the reason and the remedy, if a group without an owner cannot start because no node has
 * data that may be promoted. */
bool replication_explain_if_blocked(const struct cluster *c, uint8_t g, const struct assignment *a,
                                    struct state_reason *ret_reason);
void replication_explain(const struct cluster *c, uint8_t g, const struct assignment *a, char *text,
                         size_t size);

/* groups/lock.c */
static inline bool is_lock(const struct cluster *c, uint8_t group)
{
        return c->settings->group[group].lock;
}
/* Updates the list of locks at the start of a step. The indices of locks may change. */
void locks_update(struct cluster *c);
/* Appends the existing locks to the groups in `next`. Returns false if they do not fit or an ID collides. */
bool locks_copy_to_settings(const struct cluster *c, struct cluster_settings *next);
/* Restores a lock from shared memory. Returns false if the previous haven-core did not hold it. */
bool lock_restore(struct cluster *c, const struct cluster_ownership *was);
void lock_set_requested(struct cluster *c, const char *name, bool wanted);
/* Does the lock-specific part of ownership_update(), such as giving up a lock that no local program requests
 * anymore. The lock is then handled like any other group. */
void lock_update_local_state(struct cluster *c, uint8_t g);
void lock_add_request_to_message(const struct cluster *c, struct message *m);
void lock_on_peer_request(struct cluster *c, const char *name);
void locks_update_as_leader(struct cluster *c);
enum command_error lock_revoke(struct cluster *c, uint8_t g);

/* placement/eligibility.c */
/* Returns whether the node may be granted a lock. */
bool eligibility_allows_locks(const struct cluster *c, uint8_t node);
/* Handles CLUSTER_EV_PROVIDER_HOLDER. */
void eligibility_set_provider_holder(struct cluster *c, uint8_t g, uint8_t node);
enum eligibility eligibility_of_node(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether any of the groups in the mask `colocated` has failed on the node. */
bool eligibility_any_group_failed(const struct cluster *c, uint64_t colocated, uint8_t node);
bool peer_is_online(const struct cluster *c, uint8_t node);
void placement_build_query(const struct cluster *c, struct placement_query *ret_query);
/* Counts the repeated faults of a node, so that a failback to it can be delayed. `disturbed` means that the
 * node currently cannot run the group, and `holds` means that it holds the group. */
void flapping_record_node_state(struct cluster *c, uint8_t g, uint8_t node, bool disturbed, bool holds);

/* groups/start_order.c */
/* Returns a group that must start before group `g` and has not started yet, or NULL. */
const struct cluster_group *start_order_pending_dependency(const struct cluster *c, uint8_t g);
/* Returns whether a group that depends on group `g` is still active. If `here` is set, only this node is
 * checked, and otherwise all online nodes. */
bool start_order_has_active_dependent(const struct cluster *c, uint8_t g, bool here);

/* Returns whether other groups on this node depend on the local instance of group `g`, which runs on all
 * nodes (`everywhere`). */
bool start_order_needs_local_instance(const struct cluster *c, uint8_t g);

/* groups/everywhere.c */
/* Returns whether the group may run on all nodes. If it was a single-owner group, it must have no owner, and
 * no former owner that might still hold it. */
bool everywhere_may_run_on_all_nodes(const struct assignment *a);
void everywhere_update_as_leader(struct cluster *c, uint8_t g);
/* Advances the change of a group from running on all nodes (`everywhere`) to having a single owner. Must be
 * called in each step until the change is complete. */
void everywhere_switch_to_one_owner(struct cluster *c, uint8_t g);
/* For a group that is changing from `everywhere` to a single owner, returns a node that may still be running
 * it, or NODE_NONE. */
uint8_t everywhere_find_running_node(const struct cluster *c, uint8_t g);
/* Issues a new epoch, so that nodes that have stopped the group may start it again. */
void everywhere_renew_epoch(struct cluster *c, uint8_t g);
void everywhere_update_local_state(struct cluster *c, uint8_t g);

/* consensus/fencing.c */
void fencing_update(struct cluster *c);
/* Records in the replicated state that an operator has confirmed that the node is off. */
void fencing_record_node_off(struct cluster *c, uint8_t node);
/* Returns whether the group cannot start on this node before the node has been unfenced. */
bool fencing_awaits_unfencing(const struct cluster *c, uint8_t g);
void fencing_assume_silent_nodes_active(struct cluster *c);
void fencing_assume_former_voters_active(struct cluster *c, uint64_t nodes);
/* Records that unreachable nodes might be running groups, after this leader has committed a version with a
 * weak arbiter's vote. Such a node has missed the commit, and could assign a group to itself. */
void fencing_assume_active_after_commit(struct cluster *c);
/* Returns whether another node might also start this group, which has exclusive data. This is possible if a
 * weak arbiter replaced that node's vote in the last commit. */
bool fencing_has_split_brain_risk(const struct cluster *c, uint8_t g);
void fencing_on_result(struct cluster *c, const struct cluster_event *event);
enum command_error fencing_apply_command(struct cluster *c, const struct cluster_command *command);
/* Returns whether the node is confirmed to be off, and is not known to have booted again. */
bool fencing_is_node_off(const struct cluster *c, uint8_t node);
/* Returns a phrase that says why the former owner has certainly stopped (fencing or watchdog), or NULL. */
const char *fencing_proof_of_stop(const struct cluster *c, const struct unconfirmed_stop *d);
/* Advice for a node that is online but cannot confirm a stop, because it does not know the group. */
#define UNCONFIGURED_GROUP_ADVICE "add the group to that node's configuration and run 'haven reload' there"
/* Describes what will prove that the former owner in `d` has stopped the group, and what an operator can
 * do. */
void fencing_unconfirmed_stop_advice(const struct cluster *c, uint8_t group, const struct unconfirmed_stop *d,
                                     char *text, size_t size);

/* consensus/membership.c */
/* Applies the heartbeat timing from the replicated state. Must be called whenever that timing may have
 * changed. */
void membership_apply_timing(struct cluster *c);
/* Initializes the heartbeat timing in the first version of the replicated state that a new leader creates. */
void membership_init_timing(struct cluster *c);
/* On the leader: if the configured voters or heartbeat timing differ from those in effect, carries out the
 * next stage of the change. */
void membership_update_as_leader(struct cluster *c);
/* Returns whether all voters are online, can vote and have the same configuration. The timing is changed only
 * then. */
bool membership_all_voters_ready(const struct cluster *c);
/* Records the cluster's nodes in the first version of the replicated state that a new leader creates. */
void membership_record_members(struct cluster *c);
/* Joins a cluster by adopting its replicated state `d`, provided that `d` lists this node. Used by a node
 * that has no replicated state yet. */
void membership_join(struct cluster *c, const struct document *d, uint8_t from);
/* Returns whether the replicated state `d` lists this node under any index. membership_own_index_matches()
 * also requires the right index. */
bool membership_includes_self(const struct cluster *c, const struct document *d);
bool membership_own_index_matches(const struct cluster *c, const struct document *d);
void membership_check_renumbering(struct cluster *c);

/* consensus/history.c */
void history_init(struct cluster *c, const struct history *stored);
/* Gives up the vote, the lease and the lineage, because `voter` knows a later state of this node, in which the boot
 * count was at least `known_boot`. */
void history_begin_anew(struct cluster *c, uint64_t known_boot, const char *voter);
/* Returns whether this node has gone back in time, and still has the boot count with which it noticed that. */
bool history_awaits_new_boot(const struct cluster *c);
/* Examines what the sender knows of this node. That is valid evidence even in an old or unproven message. */
void history_check_message(struct cluster *c, const struct message *m);
void history_check_arbiter_reply(struct cluster *c, const struct arbiter_reply *a);
void history_record_peer(struct cluster *c, const struct message *m); /* The message must be proven. */
struct history_report history_build_report(const struct cluster *c, uint8_t to);
struct history_mark history_mark_for_arbiter(const struct cluster *c);
/* Returns whether one of the other nodes in `nodes`, if there are any, has found nothing wrong with this node. */
bool history_is_confirmed_by(const struct cluster *c, uint64_t nodes);
void history_on_save_begun(struct cluster *c);
void history_on_saved(struct cluster *c);
void history_update(struct cluster *c);

/* consensus/persistence.c */
/* Returns whether the node is reachable and reports that it cannot write its state. */
bool persistence_has_write_error(const struct cluster *c, uint8_t node);
/* Returns whether the peer cannot write its state file, and its replicated state is not newer than the one
 * that this node has saved. The peer would then vote for this node if it could, so an arbiter may vote in its
 * place. */
bool persistence_peer_forfeits_vote(const struct cluster *c, uint8_t node);
void persistence_on_saved(struct cluster *c, uint32_t serial);
void persistence_on_save_failed(struct cluster *c, uint8_t error);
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
const char *ownership_start_blocked_reason(struct cluster *c, uint8_t g, const struct assignment *a);
void ownership_start_group(struct cluster *c, uint8_t g, struct epoch epoch);
void ownership_stop_group(struct cluster *c, uint8_t g, const char *why);
/* Returns whether the stop of group `g` must wait until groups that depend on it have stopped. This applies
 * to dependents that also leave this node, and to those with `restart-with`. */
bool ownership_awaits_dependents(const struct cluster *c, uint8_t g);
/* Gives up an assignment that this node no longer wants. The node marks the epoch as ended without having
 * started the group (rule 12). */
void ownership_abandon_assignment(struct cluster *c, uint8_t g);
/* Refuses to become the single owner of a group that, according to this node's configuration, runs on all
 * nodes (`everywhere`). */
void ownership_decline_assignment(struct cluster *c, uint8_t g);
/* Handles a request to release the group under an epoch that this node does not hold. Marks that epoch as
 * ended, so that this node's messages confirm the release (rule 17). */
void ownership_mark_unheld_epochs_ended(struct cluster *c, uint8_t g, const struct assignment *a);
/* Retries the stop of a group in OWNERSHIP_STOP_FAILED when the retry is due. */
void ownership_retry_stop(struct cluster *c, uint8_t g);

/* groups/maintenance.c */
/* Returns whether the leader must not start, stop or move the group, because of a group or node maintenance
 * or a detached node (groups/maintenance.h). */
bool maintenance_is_suspended(const struct cluster *c, uint8_t g);
/* Returns whether haven must leave the group alone on `node`. This is the case if maintenance_is_suspended()
 * is true, or if the node or the whole cluster is in maintenance. */
bool maintenance_is_unmanaged_on(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns whether this node must stop the group itself, because havend is stopping and the leader will not
 * move the group. */
bool maintenance_must_stop_group(const struct cluster *c, uint8_t g);
/* Returns the initial state of a group that this node sees for the first time since havend started. Leftover
 * resources are stopped before the group can be assigned, unless haven has never managed the group. */
struct group_ownership ownership_initial_state(const struct cluster *c, const struct cluster_group *group);
void maintenance_track_never_managed(struct cluster *c, uint8_t g);
enum command_error maintenance_apply_command(struct cluster *c, const struct cluster_command *command);
/* Adjusts the displayed state and reason of a group that is suspended for maintenance, so that the status
 * does not announce a start or a failover that will not happen. */
enum group_state maintenance_adjust_status(const struct cluster *c, uint8_t g, enum group_state state,
                                           struct state_reason *r);

/* groups/unconfigured.c */
void unconfigured_add_group(struct cluster *c, const struct cluster_ownership *ownership);
/* If the group was removed from the configuration and has been added again, copies its highest ended epoch to
 * t->sealed. */
void unconfigured_restore_group(struct cluster *c, uint32_t group, struct group_ownership *ownership);
bool unconfigured_is_any_group_running(const struct cluster *c);
void unconfigured_fill_shared_state(const struct cluster *c, struct cluster_shared_state *p);
void unconfigured_fill_message(const struct cluster *c, struct message *m);

/* command.c */
void cluster_enqueue_command(struct cluster *c, const struct cluster_command *order);
void cluster_process_commands(struct cluster *c);
/* Returns whether this node's oldest command may go to the leader. */
bool command_is_ready(const struct cluster *c);
/* Returns the node to which `haven move` would take the group, or NODE_NONE if the move is impossible. `node` is
 * the node that the operator has named, or NODE_NONE. */
uint8_t command_resolve_move_target(const struct cluster *c, uint8_t g, uint8_t node);
void cluster_receive_command(struct cluster *c, uint8_t from, const struct message *m);

/* consensus/shutdown.c */
bool all_local_groups_stopped(const struct cluster *c);
void cluster_advance_shutdown(struct cluster *c);

/* consensus/send.c */
void cluster_schedule_messages(struct cluster *c);
/* Records that the peer has answered the message `s`. `s` is NULL if that message is no longer in the history
 * of sent messages. */
void peer_record_reply(const struct cluster *c, struct peer *p, const struct sent_message *s);
instant cluster_next_send_time(const struct cluster *c);
