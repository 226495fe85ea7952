/* The simulated world: a whole cluster that runs in virtual time inside one haven-sim process. Each node runs
 * the cluster state machine (src/cluster) unchanged. The simulator provides the network, the disks, the
 * shared memory and the supervisors, and tracks which node really runs each group. A run is deterministic:
 * the same seed and the same calls give the same result. The scenarios (scenarios/runner.h) and the random
 * schedules (schedule/schedule.h) use this interface.
 *
 * The terms of cluster/cluster.h apply. In addition:
 *
 *     true time   simulation time; each node's clock has its own offset and drift
 *     core        the haven-core process of a simulated node
 *     holder      a node that really runs a group, whatever the replicated state says
 *     story       the event log entries of all nodes
 *     I1 to I5    the guarantees of docs/internals/safety.md
 *     I6          the guarantee that no acknowledged database write is lost
 *
 * Nodes and groups are identified by their indices. Nodes 0, 1 and 2 are named alpha, beta and gamma. By
 * default, group N prefers node N. Even-numbered groups fail back automatically, and odd-numbered groups do
 * not. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/placement/obstacles.h"

#include <stdint.h>
#include <stdio.h>

#define WORLD_NODES_MAX  64
#define WORLD_GROUPS_MAX 4
#define WORLD_LINKS_MAX  3
/* Pseudo group index that identifies the simulated cluster-wide lock. */
#define WORLD_LOCK_INDEX WORLD_GROUPS_MAX

struct arbiter_model;

struct world_config {
        uint64_t seed;
        uint8_t nodes;
        uint8_t groups;
        uint8_t links;
        uint8_t slow_links;                  /* bit i: the nodes take link i for a serial cable or a disk */
        const struct arbiter_model *arbiter; /* see arbiter_model.h; NULL: no arbiter */
        span heartbeat, dead;
        /* Length of a measurement period for the automatic tuning of the heartbeat timing. 0 disables the
         * tuning. */
        span tuning_round;
        span tuning_min_dead; /* shortest failure timeout that automatic tuning may choose */
        /* Automatic tuning is on only by default, because the configuration sets no heartbeat timing. */
        bool tuning_by_default;
        bool tuning_needs_upgrade; /* The cluster is created by a release without that default. */
        /* Automatic tuning may raise the failure timeout for groups that restart slowly. If false, it does
         * not, as when `dead-least` is set. */
        bool tuning_uses_restarts;
        bool queues_while_paused;  /* packets for a paused core are queued; false: they are lost */
        span arbiter_dead;         /* the disk arbiter's own, longer failure timeout; 0: none */
        span delay_min, delay_max; /* network delay of a packet */
        double loss;               /* probability that a link loses a packet, 0 to 1 */
        double duplicate;
        double late;              /* probability that a packet is delayed by up to three seconds */
        bool keep_for_replay;     /* keep some packets for world_replay_packets() */
        span save_min, save_max;  /* duration of a write to the state file */
        span start_max, stop_max; /* longest time to start and to stop a group */
        double start_fails;
        span start_min; /* added to each start, but not to the resumption of a frozen group */
        /* The settings of all groups. `on_failure` and `on_stop_failure` apply only to group0, and
         * `initial_state` only to group2. The simulator chooses `failback`, `forgive_after` and `load`. */
        struct group_policy policy;
        /* The setting `freeze-timeout` of all groups that have a single owner. */
        span freeze_timeout;
        bool uses_epoch;   /* Each group has a process that uses HAVEN_EPOCH as a fencing token. */
        bool remote_start; /* a cloud provider moves the addresses of the groups */
        double drift;      /* maximum drift of a node's clock, normally 0.01 */
        double clock[WORLD_NODES_MAX]; /* drift of each node's clock, -0.01 to 0.01; 0: random */
        /* The groups have data that only one node may use at a time, so a failover needs proof that the owner
         * has stopped. */
        bool exclusive_data;
        bool promotable; /* the groups have a promotable resource; its instances are not simulated */
        /* The number of groups, starting with group0, whose data is replicated to every node
         * (database.h). Cannot be combined with `exclusive_data`. */
        uint8_t replicated;
        /* Node masks of the asynchronous replicas, and of the replicas that are never promoted automatically.
         * Asynchronous replicas count as both. */
        uint64_t asynchronous, never_promoted;
        bool strict;           /* a primary acknowledges no write without a replica */
        bool one_sync_replica; /* the engine can wait for only one replica, as MariaDB does */
        /* Mask of the nodes that start with the previous release; see world_use_old_release(). */
        uint64_t old_release;
        bool slow_databases; /* messages between haven-core and the database take up to 120 ms */
        bool fence;          /* every node has a fence device */
        bool fence_reboots;  /* a fenced node is powered on again */
        double fence_fails;  /* probability that a fence device reports a failure */
        /* A node must be unfenced before it starts a group with exclusive data; see
         * world_set_storage_access(). */
        bool unfence;
        span watchdog;        /* watchdog timeout of every node; 0: no watchdog */
        unsigned constraints; /* placement constraints, as a mask of CONSTRAINT_* */
        bool locks;           /* a program on each node may request the lock */
        /* The last group runs on all nodes. Requires at least two groups, and `constraints` must be 0. */
        bool everywhere;
        uint32_t initial_variant; /* initial configuration, as for world_configure_node() */
        uint64_t initial_standby; /* bit i: node i starts in standby */
        bool migrates; /* group0 is a guest that supports live migration; requires `exclusive_data` */
        bool storage; /* starts fail in a service above the group's storage, so that a node may hold the group */
        bool failures_persist; /* failure records last until `haven clear` */
        uint64_t founders;     /* bit i: node i is an initial member; 0: all nodes are */
        bool collect_log;      /* collect the event log for world_drain_log() */
        FILE *trace;           /* destination of a detailed trace; NULL: none */
};

#define CONSTRAINT_SAME_NODE 1U  /* group1 runs on the same node as group0 */
#define CONSTRAINT_APART     2U  /* group2 never runs on the same node as group0 */
#define CONSTRAINT_AFTER     4U  /* group1 starts after group0 */
#define CONSTRAINT_CAPACITY  8U  /* each node has the capacity for two groups */
#define CONSTRAINT_RESTART   16U /* with CONSTRAINT_AFTER: group1 restarts with group0 */
#define CONSTRAINT_STOP      32U /* group1 is stopped while an operator has stopped group0 */

enum violation {
        VIOLATION_TWO_OWNERS,    /* invariant I1: two nodes hold one group */
        VIOLATION_NO_OWNER,      /* invariant I2: a group did not recover in time */
        VIOLATION_NEEDLESS_MOVE, /* invariants I2, I4, I5: a group moved without cause, or too often */
        VIOLATION_TWO_LEADERS,   /* invariant I3: two leaders in one term */
        /* Invariant I3: a committed version of the replicated state was lost, or differs between nodes. */
        VIOLATION_STATE_DIVERGED,
        VIOLATION_CONSTRAINT, /* a placement or ordering constraint was broken */
        /* Invariant I1: a group runs under an epoch that has already ended (rule 12). */
        VIOLATION_EPOCH_REUSED,
        VIOLATION_LOST_WRITE,    /* invariant I6: an acknowledged write was lost */
        VIOLATION_MESSAGE_STORM, /* a node sent an excessive number of messages */
        VIOLATION_COUNT
};
const char *world_violation_name(enum violation v);

struct world;

/* Creates a world from a copy of `config`, and boots the initial members. The caller frees the world with
 * world_free(). */
struct world *world_new(const struct world_config *config);
void world_free(struct world *w);

/* Runs the simulation for `length` of simulation time. */
void world_run(struct world *w, span length);
/* Runs the simulation until the cluster has settled, or until `timeout` expires. In a settled
 * cluster, every group is started on exactly one node, or on all of its nodes if it runs everywhere. Returns
 * false on timeout. */
bool world_run_until_settled(struct world *w, span timeout);
/* Returns the simulation time since the world was created. */
span world_now(const struct world *w);
/* Prints the real state of each node and the groups that it runs, as an aid to reading a trace. */
void world_print_state(const struct world *w, FILE *out);
/* Returns whether all placement constraints are satisfied, as they must be once the cluster has settled. */
bool world_satisfies_constraints(const struct world *w);

/* Turns off random packet loss, duplication, long delays and random start failures. */
void world_disable_random_faults(struct world *w);
/* Undoes world_disable_random_faults(), using the values in `config`. */
void world_enable_random_faults(struct world *w, const struct world_config *config);

/* --- Network faults --- */
/* Cuts or restores one heartbeat link in one direction. */
void world_cut_link(struct world *w, uint8_t from, uint8_t to, uint8_t link, bool cut);
/* Cuts or restores all heartbeat links between two nodes, in both directions. */
void world_cut_links_between(struct world *w, uint8_t a, uint8_t b, bool cut);
/* Cuts or restores all links between `node` and the other nodes. */
void world_isolate_node(struct world *w, uint8_t node, bool cut);
/* Sets the additional delay of all future packets from `from` to `to`. */
void world_set_link_delay(struct world *w, uint8_t from, uint8_t to, span more);
/* Makes the node unreachable for clients, or reachable again. This affects only
 * world_time_without_service(). */
void world_hide_from_clients(struct world *w, uint8_t node, bool hidden);
void world_replay_packets(struct world *w); /* delivers some old packets again */
void world_stop_flapping(struct world *w);
/* Isolates and reconnects the node `times` times. Each phase lasts for `each`. */
void world_flap_node(struct world *w, uint8_t node, uint32_t times, span each);

/* --- Machine faults --- */
void world_power_off(struct world *w, uint8_t node);
void world_power_on(struct world *w, uint8_t node);
void world_kill_core(struct world *w, uint8_t node, span back_after);
/* Kills havend and starts it again after `back_after`. The node's groups keep running unsupervised until the
 * new havend has stopped them. */
void world_restart_haven(struct world *w, uint8_t node, span back_after);
void world_pause_core(struct world *w, uint8_t node, span length);
void world_pause_supervisor(struct world *w, uint8_t node, span length);
/* Pauses both the core and the supervisor. The machine's clock and its watchdog keep running. */
void world_pause_machine(struct world *w, uint8_t node, span length);
void world_delete_state_file(struct world *w, uint8_t node);
void world_back_up_state(struct world *w, uint8_t node); /* makes a backup of the state file */
/* Restores the backup that world_back_up_state() made, including the boot counter. Returns false if there is
 * no backup. */
bool world_restore_state(struct world *w, uint8_t node);
/* Takes a snapshot of the machine's disks, which replaces the previous one. */
void world_take_snapshot(struct world *w, uint8_t node);
void world_take_snapshot_with_memory(struct world *w, uint8_t node);
/* Powers the machine off, and reverts its disks. With `deletes_state`, its state file is then deleted. */
void world_revert_machine(struct world *w, uint8_t node, bool deletes_state);
/* Reverts the disks and the memory, so that the machine runs again. Its clock is not reverted. */
void world_resume_snapshot(struct world *w, uint8_t node);
/* Returns whether the node has a snapshot, and every quorum has a voter that has stored a later mark of the node. */
bool world_is_revert_noticeable(const struct world *w, uint8_t node);
/* Makes the node behave like the previous release, which supports only FEATURE_BASE and exchanges no history. */
void world_use_old_release(struct world *w, uint8_t node);
/* Upgrades a node from the previous release while it is running, as `haven restart` does. */
void world_use_current_release(struct world *w, uint8_t node);
/* Delivers the description of `peer` to the node. Otherwise none arrives, as over a serial line. */
void world_describe_peer(struct world *w, uint8_t node, uint8_t peer, bool is_too_old);
/* Delays each write of the node's state file by the duration `more`. If `fails` is set, the writes fail with
 * ENOSPC. */
void world_set_disk_fault(struct world *w, uint8_t node, span more, bool fails);

/* --- Service faults --- */
struct service_faults {
        /* Probabilities that a start or a stop fails on this node. `start_fails` is added to
         * world_config.start_fails. */
        double start_fails, stop_fails;
        uint8_t broken_groups;                    /* bit g: every start of group g fails */
        span start_delay, stop_delay;             /* additional duration, to simulate an action that hangs */
        span connect_delay;                       /* migrate_to takes this much longer to reach the target */
        enum cluster_action_type migration_fails; /* a migration step that always fails; 0: none */
        bool promotion_fails;                     /* the database does not become the primary */
        uint16_t write_ms;                        /* what haven-data measures on the database's disk */
        bool reports_late; /* a start reports success even after a stop was requested */
};
void world_set_service_faults(struct world *w, uint8_t node, struct service_faults faults);
/* Reports a failure of the group to the node's core, if the group is started there. */
void world_fail_group(struct world *w, uint8_t node, uint8_t group);
/* Simulates a local restart of the group's resources, and runs the simulation for `length` while the restart
 * lasts. */
void world_restart_in_place(struct world *w, uint8_t node, uint8_t group, span length);
/* Makes the node's present core report this verification for all groups. */
void world_set_verification(struct world *w, uint8_t node, enum verification verification);
/* Sets whether a health check for the group fails on the node, so that other nodes are preferred. */
void world_set_degraded(struct world *w, uint8_t node, uint8_t group, bool degraded);
/* Sets whether the node is degraded because it is cut off from the group's clients. */
void world_set_out_of_service(struct world *w, uint8_t node, uint8_t group, bool out_of_service);
/* Adds or removes an obstacle that does not keep the group from starting. */
void world_set_obstacle(struct world *w, uint8_t node, uint8_t group, enum obstacle obstacle, bool present);
/* Tells the running nodes that a cloud provider routes the group's addresses to `holder`. */
void world_report_provider_holder(struct world *w, uint8_t group, uint8_t holder);
/* Sets whether the node lacks a prerequisite of the group: a carrier, an interface or its own address. A
 * start on the node waits for the prerequisite. */
void world_set_prerequisite_missing(struct world *w, uint8_t node, uint8_t group, bool unable);
/* Sets for how many of the group's addresses the node lacks an interface, while it can serve others. With
 * `links_down`, the node's heartbeat links lack their carrier too. */
void world_set_addresses_missing(struct world *w, uint8_t node, uint8_t group, uint8_t count,
                                 bool links_down);
/* Sets whether the node has a backlog of mirrored files that it has yet to receive. With a backlog, the node
 * does not become ready for a switchover. If world_set_prerequisite_missing() is also in effect, the backlog
 * is reported as the reason. */
void world_set_mirror_backlog(struct world *w, uint8_t node, uint8_t group, bool backlog);
/* Lowers the node's score for all groups, as a health check with a penalty does. */
void world_set_penalty(struct world *w, uint8_t node, uint16_t penalty);
/* Sets whether the node has access to the storage. Initially, all nodes have access. */
void world_set_storage_access(struct world *w, uint8_t node, bool access);
/* Sets whether a node that probes a group's virtual IP before a start detects that another node is using
 * it. */
void world_set_conflict_detection(struct world *w, bool refuse);

/* --- Programs that take a lock --- */
/* Sets whether the simulated program on the node requests the lock. */
void world_request_lock(struct world *w, uint8_t node, bool wants);
/* Makes the node's program release the lock. Its request stays active, so it can get the lock again. */
void world_release_lock(struct world *w, uint8_t node);
uint32_t world_lock_id(void);

/* --- Database faults, which apply to group0 if it has replicated data --- */
void world_crash_database(struct world *w, uint8_t node);
/* Cuts or restores the replication connections between two nodes, for all groups. Heartbeats are not
 * affected. */
void world_cut_replication(struct world *w, uint8_t a, uint8_t b, bool cut);
/* Makes a backup of the node's data. */
void world_back_up_data(struct world *w, uint8_t node);
/* Restores the backup of the node's data, or deletes the data if `nothing` is set. Returns false if the
 * machine is on, or if the backup is needed and does not exist. */
bool world_restore_data(struct world *w, uint8_t node, bool nothing);
/* Tells the invariant checks that an operator is about to accept the loss of writes. */
void world_allow_data_loss(struct world *w);
/* Returns the instructions that the node's database of group 0 is following. */
struct replication_instructions world_replication_instructions(const struct world *w, uint8_t node);
/* Returns the number of the group's writes that were acknowledged to clients. */
uint32_t world_acked_write_count(const struct world *w, uint8_t group);

/* --- Operator actions --- */
void world_shut_down_node(struct world *w, uint8_t node);
/* Runs `haven detach` on the node, which may refuse. */
void world_detach_node(struct world *w, uint8_t node);
/* Returns whether havend has exited on the node and left the groups running. */
bool world_is_detached(const struct world *w, uint8_t node);
/* Starts havend on the node if the node is detached. */
void world_attach_node(struct world *w, uint8_t node);
void world_issue_command(struct world *w, uint8_t node, struct cluster_command order);
/* Replaces the node's configuration file. `file` selects a variant, and 0 is the default. Its bits are:
 *
 *     1   the failback settings are inverted
 *     2   group0 has another node order, and an `everywhere` group excludes the last node
 *     4   the last group is omitted
 *
 * The VARIANT_* flags below can be added. With `reload`, the running core reloads the file, but may reject
 * it. Otherwise the file takes effect when the next core starts. */
void world_configure_node(struct world *w, uint8_t node, uint32_t file, bool reload);
/* Returns whether the running core still uses an earlier configuration, because a reload was rejected or not
 * requested. */
bool world_has_pending_config(const struct world *w, uint8_t node);
/* Sets the nodes that the node's configuration file lists, and restarts the core as `haven reload` does. Two
 * nodes have links to each other only if each one lists the other. */
void world_set_node_list(struct world *w, uint8_t node, uint64_t nodes);
/* Powers on a machine that has no state file, with a configuration that lists `nodes`. */
void world_add_node(struct world *w, uint8_t node, uint64_t nodes);
uint64_t world_all_nodes(const struct world *w);
/* Returns whether every running node in `nodes` has a committed voter list that equals `nodes`. */
bool world_has_voters(const struct world *w, uint64_t nodes);
#define VARIANT_LONG_TIMEOUT 8  /* `dead` is four times as long */
#define VARIANT_FAST_TIMING  16 /* `heartbeat` and `dead` are scaled to two fifths */
/* Turns off asynchronous replicas, never-promoted replicas and strict mode. */
#define VARIANT_DEFAULT_REPLICA_MODES 64
/* Switches the last group between running on all nodes (`everywhere`) and having a single owner. */
#define VARIANT_INVERT_RUN_ON_ALL_NODES 32
#define VARIANT_COUNT                   64
/* The random schedules do not use this flag. */
#define VARIANT_GROUP_RENAMED 128 /* group0 has another name, but the same resources */
struct timing world_variant_timing(const struct world_config *c, uint32_t file);
/* Returns whether the heartbeat timing of the configuration variant `file` is fully in effect on all running
 * nodes. */
bool world_is_timing_in_effect(const struct world *w, uint32_t file);
/* Returns the lowest feature level in the replicated state of any running node. */
uint8_t world_feature_level(const struct world *w);
/* Upgrades every running node that does not support the feature level that other nodes have reached. */
void world_upgrade_outdated_nodes(struct world *w);
/* Simulates `haven restart`: a new core of the given release continues from shared memory. Release 0 is the
 * current one, and release N supports N more feature levels. */
void world_restart_with_release(struct world *w, uint8_t node, uint32_t release);
/* Sets the haven release that the node runs after the next restart of haven-core.
 * apply_haven_version_settings() in machine.c defines what each release supports. */
void world_set_next_haven_version(struct world *w, uint8_t node, uint32_t release);
/* Injects one random fault into the arbiter. */
void world_inject_arbiter_fault(struct world *w);
/* Repairs all faults of the arbiter. */
void world_repair_arbiter(struct world *w);
enum arbiter_state_op {
        ARBITER_STATE_BACK_UP, /* a backup of the arbiter's state is made */
        ARBITER_STATE_RESTORE, /* the backup is restored */
        ARBITER_STATE_DELETE,  /* the state is lost */
        ARBITER_STATE_RELOAD   /* the arbiter restarts and reads its state again */
};
/* Backs up, restores, deletes or reloads the arbiter's persistent state. The arbiter must be a witness or
 * etcd. */
void world_change_arbiter_state(struct world *w, enum arbiter_state_op operation);
/* Cuts or restores the node's connection to the arbiter, which must be a witness, a disk or etcd. */
void world_cut_arbiter_link(struct world *w, uint8_t node, bool cut);

/* --- Queries about the real state of the world --- */
bool world_is_powered(const struct world *w, uint8_t node);
/* Returns the version of the replicated state that the witness, etcd or arbiter disk stores. */
struct version world_arbiter_stored_version(const struct world *w);
/* Returns the node that really holds the group, or NODE_NONE. Pass WORLD_LOCK_INDEX as `group` for the lock.
 * If there are several holders, returns the one with the lowest index. */
uint8_t world_group_holder(const struct world *w, uint8_t group);
bool world_node_runs_group(const struct world *w, uint8_t node, uint8_t group);
/* Returns whether the node has finished starting the group, and clients can reach it there. */
bool world_node_serves_group(const struct world *w, uint8_t node, uint8_t group);
/* Returns whether the group runs everywhere according to the configuration of every running node. */
bool world_is_everywhere_group(const struct world *w, uint8_t group);
uint8_t world_leader(const struct world *w); /* the first running leader with a lease, or NODE_NONE */
/* Returns whether every database has as many synchronous replicas as the configuration and the powered nodes
 * allow. */
bool world_replicas_are_in_sync(const struct world *w);
/* Returns the node's state machine, or NULL if its core is not running. */
const struct cluster *world_node_cluster(const struct world *w, uint8_t node);
uint32_t world_group_id(uint8_t group);
/* Returns the epoch of the node's latest action on the group, such as its start. */
struct epoch world_group_epoch(const struct world *w, uint8_t node, uint8_t group);
span world_time_without_holder(const struct world *w, uint8_t group); /* total time without a holder */
/* Returns the total time during which no node served the group's clients. */
span world_time_without_service(const struct world *w, uint8_t group);
/* Returns the total length of the gaps of more than 150 ms between acknowledged writes. Requires replicated
 * data. */
span world_write_stall_time(const struct world *w, uint8_t group);
/* Returns when the node last started the group. Resuming a frozen group does not count as a start. */
span world_group_started_at(const struct world *w, uint8_t node, uint8_t group);
/* Returns the mask of the nodes that have finished starting the group since world_reset_stats(). */
uint64_t world_nodes_that_served(const struct world *w, uint8_t group);
uint32_t world_fence_attempt_count(const struct world *w); /* attempts to power a node off */
bool world_is_frozen(const struct world *w, uint8_t node, uint8_t group);
/* Returns the total time during which a node held the group without a valid lease. */
span world_time_without_lease(const struct world *w, uint8_t group);
span world_split_brain_time(const struct world *w, uint8_t group); /* total time with several holders */
/* longest single period with several holders of any group */
span world_longest_split_brain(const struct world *w);
/* Returns how often the group's holder has changed. For an `everywhere` group, returns the number of
 * starts. */
uint32_t world_move_count(const struct world *w, uint8_t group);
uint32_t world_start_count(const struct world *w, uint8_t group); /* starts on all nodes together */
/* Returns the highest rate at which any node has sent messages, per second and per peer. */
uint32_t world_max_message_rate(const struct world *w);
/* Returns the number of events that the state machines of all nodes have processed. */
uint64_t world_step_count(const struct world *w);
/* Resets the outage times, the split brain times, and the counts of moves, starts and fencing attempts. */
void world_reset_stats(struct world *w);
uint32_t world_violation_count(const struct world *w, enum violation v);
/* Records a violation that the caller has detected. */
void world_record_violation(struct world *w, enum violation v, const char *what);
/* Returns how often a group got a second holder in a situation in which a weak arbiter cannot prevent that.
 * Such a situation exists while any node is cut off or paused, and for one failure timeout afterwards. These
 * cases do not count as violations. */
uint32_t world_tolerated_split_count(const struct world *w);
const char *world_violation_text(const struct world *w); /* the first violation; "" if none */
/* Returns the event log entries of all nodes since the last call, one per line, as "NODE kind subject: text".
 * Requires `collect_log` in the configuration. The string is valid until the simulation continues. */
const char *world_drain_log(struct world *w);

/* Returns a deterministic pseudorandom number that is less than `below`, or 0 if `below` is 0. */
uint32_t world_random(struct world *w, uint32_t below);
