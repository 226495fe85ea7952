/* The cluster state machine, which decides which nodes are online, which node is the leader, and which node
 * may run each group. haven-core runs it in its event loop, and the simulator (sim/) runs the same code.
 *
 * The state machine has no side effects: it makes no system calls, reads no clock, allocates no memory and
 * has no global state. The caller passes in events with their times, and gets back a list of things to do.
 * The code cites the safety rules of docs/internals/rules.md by number. settings.h defines the settings.
 *
 * The caller handles each event as follows:
 *
 *     cluster_step(c, &event, &output);
 *     write cluster_get_shared_state(c) to shared memory, before any message is sent (rule 5)
 *     carry out output's actions, log its entries, and save the state if output.save is set
 *     for each node in output.send_to: call cluster_build_message(c, instant_now(), node, &message) and send it
 *     call again with CLUSTER_EV_TIME no later than cluster_next_step_deadline(c)
 *
 * Terms that are used throughout src/cluster:
 *
 *     document    the replicated state (document.h)
 *     copies      the data of a group that is replicated to each of the group's nodes
 *     engine      the database server or other software that replicates such data
 *     warm part   the resources of a group that may also run on a node that is not the owner
 *     seal        to record that an epoch has ended and is never started again (rule 12)
 *     debt        an unconfirmed stop: a record that a former owner might still be running a group (rule 14) */
#pragma once

#include "base/instant.h"
#include "cluster/arbiter/arbiter.h"
#include "cluster/document.h"
#include "cluster/message.h"
#include "cluster/reason_code.h"
#include "cluster/settings.h"
#include "cluster/timing/timing.h"
#include "cluster/wait.h"

#include <stddef.h>
#include <stdint.h>

/* The synchronous set that the primary's node has requested from the leader, and the replicas that its
 * database must wait for. Both survive a restart of haven-core (replication rule K6). */
struct sync_set_request {
        uint64_t requested; /* mask of the nodes that should form the synchronous set */
        uint64_t wait;      /* replicas that must confirm each write before it is acknowledged */
        uint32_t serial;
};

/* The state of one group in shared memory, which survives a restart of haven-core (rule 5). */
struct cluster_ownership {
        uint32_t group;
        enum ownership_state state;
        struct epoch epoch;
        struct epoch sealed;
        /* The owner's request to change the synchronous set, made under `epoch`. All zero for a group without
         * replicated data. */
        struct sync_set_request sync_request;
        /* Set if `state` is OWNERSHIP_STARTING only because a new haven-core is adopting the group, which had
         * already started under the previous haven-core. */
        bool was_started;
        /* The group's processes are frozen. As soon as freezing begins, `state` is recorded as
         * OWNERSHIP_STOPPING, so that a restarted haven-core stops the group instead of adopting it. */
        bool frozen;
        char lock[CLUSTER_NAME_SIZE]; /* the lock's name, with LOCK_NAME_PREFIX; "" for a group */
};

/* The values that the caller keeps in shared memory, so that a restarted haven-core does not contradict the
 * messages that this node has sent (rule 5). */
struct cluster_shared_state {
        uint32_t term;
        instant last_ack; /* when this node last acknowledged a leader, was the leader, or started */
        bool is_leader;
        instant lease_end;
        /* The node is detached (`haven detach`), so its groups keep running without a lease (rule 39). */
        bool detached;
        uint64_t heard; /* bit i: a message from node i has arrived since the supervisor started */
        /* This node knows that its replicated state is the newest: the other nodes cannot have committed
         * changes in this node's absence (replication rule K3). */
        bool has_newest_state;
        uint8_t ownership_count;
        struct cluster_ownership ownership[CLUSTER_GROUPS_MAX];
};

/* Returns the time at which the supervisor and the kernel must stop the node's resources. */
static inline instant cluster_resource_stop_deadline(const struct cluster_shared_state *p)
{
        return p->detached ? INSTANT_NEVER : p->lease_end;
}

/* The persistent state, which the caller keeps in the state file. */
struct cluster_state {
        /* Whether this node may vote. It is false from the loss of the state file until the leader readmits
         * the node (rule 6). */
        bool voter;
        uint32_t term;
        uint8_t voted_for; /* the vote in `term`; NODE_NONE: not cast */
        struct document document;
        struct version committed;
        /* The highest term and version that the arbiter has reported. Used to detect an arbiter that was
         * restored from a backup. */
        struct arbiter_watermark arbiter_watermark;
        struct history history;
};

/* Copies the state, skipping the unused parts of the replicated state as document_copy() does. */
void cluster_state_copy(struct cluster_state *to, const struct cluster_state *from);

struct cluster_start_params {
        struct incarnation incarnation;
        /* Whether the state file was valid. If not, the node cannot vote until the leader readmits it (rule
         * 6). */
        bool state_valid;
        struct cluster_state
                state; /* without `state_valid`, ignored except for a reverted node and `history` */
        /* This is the first haven-core since havend started, so there are no leases or running groups to
         * inherit from a previous one. */
        bool first_core;
        /* Read from shared memory. For the first haven-core, `last_ack` is the start time of the
         * supervisor. */
        struct cluster_shared_state shared;
        instant now;
};

enum cluster_event_type {
        CLUSTER_EV_TIME,        /* only time has passed */
        CLUSTER_EV_MESSAGE,     /* the first copy of an authenticated message has arrived */
        CLUSTER_EV_DUPLICATE,   /* a duplicate has arrived on another link, so that link works */
        CLUSTER_EV_SAVED,       /* the state that cluster_state_to_save() returned with `serial` is on disk */
        CLUSTER_EV_SAVE_FAILED, /* saving failed with `error`; the caller retries on its own */
        /* This event and the following ones report results for a group, with the epoch to which they
         * belong. */
        CLUSTER_EV_WARMED,
        CLUSTER_EV_SERVING, /* the group is still starting, but may already serve clients (rule 42) */
        CLUSTER_EV_STARTED, /* `yes`: a resource had to be restarted, so the group was not merely resumed */
        /* The start has failed, and all resources of the group have been stopped again. */
        CLUSTER_EV_START_FAILED,
        CLUSTER_EV_ADDRESS_CONFLICT, /* not started, because another host uses the group's address; nothing runs */
        /* The resources that may run on only one node have stopped. The group's other resources may still be
         * stopping. */
        CLUSTER_EV_RELEASED,
        CLUSTER_EV_STOPPED,
        CLUSTER_EV_STOP_FAILED,
        /* The group has failed, and no local restart is left. `yes`: this node holds the group (groups/remedy.h),
         * so CLUSTER_EV_STARTED or another failure can follow. */
        CLUSTER_EV_FAILED,
        /* The result of ACTION_FREEZE. If the event's `yes` is false, the group cannot be frozen, or can no
         * longer be resumed. */
        CLUSTER_EV_FROZEN,
        /* Reports this node's eligibility for the group. If `yes` is set, the node is eligible. Otherwise
         * `not_ready` decides: if it is set, the node cannot run the group at all; if not, the node is only
         * degraded, and other nodes are preferred. */
        CLUSTER_EV_ELIGIBILITY,
        /* This node has begun (`yes` is true) or finished a local restart of resources of a running group. */
        CLUSTER_EV_RESTARTING,
        /* The stop of the group has begun (`yes` is true) or ceased to wait for programs of `haven run`.
         * `out_of_service` is set if the group serves no clients meanwhile. */
        CLUSTER_EV_STOP_DELAYED,
        /* This node keeps `kept` connections of the group. The first report precedes CLUSTER_EV_RELEASED. */
        CLUSTER_EV_KEPT,
        /* An ACTION_MIGRATE_* has ended, and `yes` means success. After a failure on the source, the resource
         * is still running there. */
        CLUSTER_EV_MIGRATED,
        /* Reported on the source of a live migration. The resource may have moved to the target, so it must
         * not be restarted here. */
        CLUSTER_EV_MIGRATION_LOST,
        CLUSTER_EV_ARBITER, /* the reply to output.arbiter_request */
        CLUSTER_EV_COMMAND, /* a command from an operator on this node */
        CLUSTER_EV_LEAVE,   /* havend is stopping: hand over all groups, then exit */
        CLUSTER_EV_DETACH,  /* exit, and leave the groups running (groups/detach.h) */
        CLUSTER_EV_FENCED,  /* ACTION_FENCE has ended; `yes`: a status query confirmed that `node` is off */
        /* `penalty` is the new amount by which failing health checks lower this node's preference score for
         * all groups. */
        CLUSTER_EV_PENALTY,
        /* `node` is the node to which a cloud provider was last known to route all addresses of `group`, or
         * NODE_NONE. The event may be repeated. */
        CLUSTER_EV_PROVIDER_HOLDER,
        /* A description of `node` has arrived; `yes`: it shows a release that is too old. */
        CLUSTER_EV_PEER_DESCRIBED,
        /* Reports the verification of all groups on this node, in `verification`. */
        CLUSTER_EV_VERIFICATION,
        /* `wait` is the time after the end of a lease within which the watchdog resets this node; 0: the
         * watchdog is not armed. */
        CLUSTER_EV_WATCHDOG,
        /* Reports in `yes` whether this node has access to the shared storage from which fencing can cut it
         * off. */
        CLUSTER_EV_STORAGE_ACCESS,
        /* The next three events concern groups with replicated data. */
        /* Reports the state of this node's copy of the data, in the fields `replica_state` and `position`. */
        CLUSTER_EV_REPLICA_STATE,
        /* The database primary on this node reports the state of its replicas, in the fields `primary_report`
         * and `epoch`. Sent after each change and once a second. */
        CLUSTER_EV_PRIMARY_REPORT,
        /* The database primary that ran under `epoch` has exited, or could not be promoted. The group is
         * stopped as after CLUSTER_EV_FAILED, but no failure is recorded, so `haven clear` is not needed
         * (replication rule K5). `yes`: an administrator has stopped the server. For a lock: the program has
         * released it. */
        CLUSTER_EV_EPOCH_ENDED,
        /* `text` is the name of a lock, with LOCK_NAME_PREFIX. `yes`: a program on this node requests or
         * holds the lock. */
        CLUSTER_EV_LOCK_REQUEST,
};

/* The state of the replicas, as reported by the primary on this node. The masks have one bit per node, and
 * never include this node. */
struct primary_report {
        /* The `revision` of the instructions (struct replication_instructions) that the database had applied
         * when it made this report. */
        uint32_t revision;
        uint64_t awaited; /* replicas that had to confirm each write when the report was made */
        /* The replicas in `awaited` that have confirmed everything that the primary had when it began to wait
         * for them. */
        uint64_t caught_up;
        /* connected replicas that have confirmed a write recently, or had none to confirm */
        uint64_t responsive;
};

/* An input for cluster_step(). Most fields are used only by certain event types. */
struct cluster_event {
        enum cluster_event_type type;
        instant now; /* read from the clock after the reported event happened (rule 19) */
        const struct message *message;
        uint8_t from; /* CLUSTER_EV_DUPLICATE: the node that sent the message */
        /* CLUSTER_EV_MESSAGE, CLUSTER_EV_DUPLICATE: the heartbeat link on which the message arrived */
        uint8_t link;
        uint32_t serial;
        uint8_t error; /* CLUSTER_EV_SAVE_FAILED: the errno of the failed write */
        uint8_t group; /* index into settings.group */
        /* If the event concerns a lock, this is text_hash() of the lock's name, including LOCK_NAME_PREFIX,
         * and `group` is ignored. Otherwise 0. */
        uint32_t lock;
        struct epoch epoch;
        uint32_t repair; /* CLUSTER_EV_FAILED: as in struct group_report */
        /* The event's boolean result, such as eligible, fenced, or vote granted by a weak arbiter. See enum
         * cluster_event_type. */
        bool yes;
        /* For CLUSTER_EV_ELIGIBILITY with `yes` false: the node cannot run the group, because a carrier, an
         * interface or its own address is missing. */
        bool not_ready;
        /* For CLUSTER_EV_ELIGIBILITY with `yes` false: the node lacks files that it needs before it can run
         * the group. */
        bool files_missing;
        uint8_t partial;     /* With `not_ready`: as in struct group_report. */
        bool out_of_service; /* Without `not_ready`: as in struct group_report. */
        bool still_serves;   /* With `out_of_service`: likewise. */
        bool links_down;     /* With `partial`: no heartbeat link is known to have a carrier. */
        /* For CLUSTER_EV_ARBITER: the time of the request, read from the clock before any part of the request
         * was sent (rules 21 and 24). */
        instant requested_at;
        /* For CLUSTER_EV_ARBITER: the reply of a strong arbiter, or NULL if none arrived, in which case
         * `text` gives the reason. */
        const struct arbiter_reply *arbiter;
        struct cluster_command command;
        uint8_t node; /* CLUSTER_EV_FENCED: the node that was to be powered off */
        uint32_t kept;
        uint16_t penalty; /* CLUSTER_EV_PENALTY: the reduction of this node's preference score */
        span wait;        /* CLUSTER_EV_WATCHDOG: longest time from the end of a lease to the reset */
        enum replica_data_state replica_state; /* for CLUSTER_EV_REPLICA_STATE */
        uint64_t position; /* CLUSTER_EV_REPLICA_STATE: the replication position; 0 if unknown */
        /* CLUSTER_EV_REPLICA_STATE: the revision of the instructions under which the replica is settled (struct
         * replica_report); 0 if it is not. */
        uint32_t settled_revision;
        uint32_t lineage;  /* CLUSTER_EV_REPLICA_STATE: the lineage for which the copy was examined */
        bool is_new_copy;  /* CLUSTER_EV_REPLICA_STATE: see struct replica_report */
        uint16_t write_ms; /* likewise */
        struct primary_report primary_report;   /* for CLUSTER_EV_PRIMARY_REPORT */
        struct verification_masks verification; /* for CLUSTER_EV_VERIFICATION */
        const char *text;                       /* explanation for operators; may be NULL */
};

enum cluster_action_type {
        ACTION_WARM,
        ACTION_START,
        ACTION_STOP,
        ACTION_ADOPT,
        ACTION_ANNOUNCE_ADDRESSES,
        ACTION_PROBE_ADDRESSES, /* probe whether another host uses the group's addresses, ahead of a failover */
        ACTION_CANCEL_PROBE,    /* cancel ACTION_PROBE_ADDRESSES, because the owner is responding again */
        /* Prepare this node as the target of a live migration: mark the group as held, and check that the
         * resource could run here. `node` is the source. */
        ACTION_MIGRATE_PREPARE,
        ACTION_MIGRATE_TO,
        ACTION_MIGRATE_ABORT, /* abort ACTION_MIGRATE_TO, even if an earlier haven-core began it */
        ACTION_MIGRATE_FROM,
        /* Mark the group as being released, but stop none of its resources until ACTION_STOP follows. */
        ACTION_MARK_STOP_PENDING,
        /* Remove the virtual IPs and freeze the processes. A later ACTION_START resumes the processes if that
         * action has the same epoch, or has `parked` set. */
        ACTION_FREEZE,
        ACTION_FENCE /* power off `node` and verify it; the result is CLUSTER_EV_FENCED */
};

struct cluster_action {
        enum cluster_action_type type;
        uint8_t group;
        uint8_t node;  /* the node to fence, or the other node of a live migration */
        uint32_t lock; /* the lock's ID if the group is a lock; otherwise 0 */
        struct epoch epoch;
        /* For ACTION_START: the old owner has not confirmed its stop, so first probe whether the virtual IPs
         * are still in use. */
        bool probe;
        /* For ACTION_START: resume the group, which was frozen under an earlier epoch (rule 43) */
        bool parked;
        /* For ACTION_START: the former owner can take the group back, so a failure before the group is verified
         * is final, without a restart on this node. */
        bool trial;
        /* For ACTION_STOP: remove the virtual IPs and report CLUSTER_EV_RELEASED before stopping the other
         * resources (rule 45). */
        bool release_early;
        /* For ACTION_STOP: keep the established connections after CLUSTER_EV_RELEASED (rule 50). Any other stop
         * ends them. */
        bool keep_connections;
};

/* The types of logged events. Each type has a stable name that scripts may rely on. */
enum log_event_type {
        EVENT_TRACE, /* written only to the log, not recorded as an event */
        EVENT_NODE_UP,
        EVENT_NODE_DOWN,
        EVENT_LINK,
        EVENT_LEADER,
        EVENT_QUORUM_LOST,
        EVENT_QUORUM,
        EVENT_LEASE_LOST,
        EVENT_GROUP_MOVED,
        EVENT_GROUP_STARTED,
        EVENT_GROUP_STOPPED,
        EVENT_GROUP_FAILED,
        EVENT_GROUP_BLOCKED,
        EVENT_SPLIT_BRAIN,
        EVENT_PAUSED,
        EVENT_COMMAND,
        EVENT_MEMBER,
        EVENT_CONFIG,
        EVENT_FENCE,
        EVENT_DISK_DOWN, /* a node cannot write its state */
        EVENT_DISK_UP,
        EVENT_REPLICATION, /* the set of nodes with up-to-date data for a group has changed */
        EVENT_TIMING,      /* automatic tuning has changed `heartbeat` and `dead` */
};
const char *cluster_log_event_type_name(enum log_event_type kind);

#define CLUSTER_TEXT_SIZE 352
struct cluster_log_entry {
        enum log_event_type type;
        enum reason_code code;
        struct epoch epoch; /* for EVENT_GROUP_STARTED: the epoch under which the group started */
        char subject[CLUSTER_NAME_SIZE]; /* node or group; may be empty */
        char text[CLUSTER_TEXT_SIZE];
};

#define CLUSTER_LOG_ENTRIES_MAX      48
#define CLUSTER_ACTIONS_MAX          (2 * CLUSTER_GROUPS_MAX + CLUSTER_NODES_MAX)
#define CLUSTER_PENDING_COMMANDS_MAX 4

/* The result of an operator's command. */
enum command_error {
        COMMAND_OK,
        COMMAND_ERR_NO_LEADER,         /* there is no leader, or the leader did not reply in time */
        COMMAND_ERR_UNKNOWN_TARGET,    /* the leader does not know that group or node */
        COMMAND_ERR_NOT_POSSIBLE,      /* for example, the node is offline or not in the group's list */
        COMMAND_ERR_BUSY,              /* too many commands are pending */
        COMMAND_ERR_NODE_ALIVE,        /* the node sends heartbeats, so it is not off */
        COMMAND_ERR_NO_FENCE_DEVICE,   /* no fence device can power off that node */
        COMMAND_ERR_SELF_FENCE,        /* the leader cannot fence itself */
        COMMAND_ERR_NO_LOSS_TO_ACCEPT, /* the group runs on up-to-date data, so there is no loss to accept */
        COMMAND_ERR_OLD_RELEASE,   /* only from a leader of 0.6.0, which has not raised the feature level */
        COMMAND_ERR_NO_DATA,       /* that node has no data for the group */
        COMMAND_ERR_LOCK_NOT_HELD, /* no program holds that lock */
        COMMAND_ERR_OUTAGE,        /* a checked command would stop a running group */
};

struct completed_command {
        uint32_t id;
        enum command_error error;
};

/* The output of cluster_step(): what the caller must do. The top of this file gives the order. */
struct cluster_output {
        uint64_t send_to; /* bit i: a message must be sent to node i now */
        bool save;        /* the persistent state has changed; see cluster_state_to_save() */
        /* The state should be saved for its history alone (rule 55). Nothing waits for that write. */
        bool save_history;
        /* If not 0, the node has gone back in time, and haven-core must be restarted with this boot count. */
        uint64_t new_boot;
        bool exit; /* this node has left the cluster: exit after sending the messages */
        /* The replicated state on disk assigns other node indices than the settings do, or has more nodes.
         * haven-core must be restarted with settings that use this numbering. */
        bool renumber;
        /* The request to send to the arbiter after shared memory has been updated; ARBITER_NO_REQUEST: none.
         * A weak arbiter (ping, none) ignores the type of the request, and only reports whether it supports
         * this node. */
        struct arbiter_request arbiter_request;
        uint8_t action_count;
        struct cluster_action action[CLUSTER_ACTIONS_MAX];
        uint8_t log_count;
        struct cluster_log_entry log[CLUSTER_LOG_ENTRIES_MAX];
        uint8_t completed_count;
        struct completed_command completed[CLUSTER_PENDING_COMMANDS_MAX];
};

struct cluster; /* opaque; the caller provides cluster_size() bytes */

size_t cluster_size(void);
/* Initializes the state machine with a copy of `settings`. Fills `output` with the actions that the shared
 * memory state requires: adopting the groups that are running, and completing the stops that had begun. */
void cluster_init(struct cluster *c, const struct cluster_settings *settings,
                  const struct cluster_start_params *start, struct cluster_output *output);
/* Processes one event, and overwrites *ret_output with what the caller must do. */
void cluster_step(struct cluster *c, const struct cluster_event *event, struct cluster_output *ret_output);

/* Returns the latest time at which the caller must deliver CLUSTER_EV_TIME. */
instant cluster_next_step_deadline(const struct cluster *c);

/* Builds the message to node `to` and assigns its sequence number. `now` must be read from the clock just
 * before the call (rule 19). */
void cluster_build_message(struct cluster *c, instant now, uint8_t to, struct message *ret_message);

/* Returns the values to write to shared memory. They are valid until the next step. */
const struct cluster_shared_state *cluster_get_shared_state(const struct cluster *c);

/* Returns the state to write to disk now. When it is on disk, the caller delivers CLUSTER_EV_SAVED with
 * *ret_serial. If the write fails, the caller delivers CLUSTER_EV_SAVE_FAILED and calls this function again
 * later. Only one write may be in progress at a time. */
void cluster_state_to_save(struct cluster *c, struct cluster_state *ret_state, uint32_t *ret_serial);

/* Replaces the settings, which must have the same `node_count` and `self`. Groups are matched by ID. Returns
 * 0, or -EBUSY without changing anything in these cases, in which the caller must reject the reload:
 *  - A group that this node holds is removed, or its `everywhere` setting changes.
 *  - A group that was removed earlier is still being stopped (groups/unconfigured.c).
 *  - The existing locks do not fit next to the new groups, or one of them has the ID of a new group. */
int cluster_reconfigure(struct cluster *c, const struct cluster_settings *settings);
/* Records the first CLUSTER_EV_ELIGIBILITY of a group that cluster_reconfigure() has just added. Unlike cluster_step(),
 * it decides nothing and sends nothing, because the other added groups still count as eligible. *ret_output gets only
 * log entries. */
void cluster_record_added_group(struct cluster *c, const struct cluster_event *event,
                                struct cluster_output *ret_output);
/* Returns whether any part of the group with this ID (not index) may be running on this node. */
bool cluster_holds_group(const struct cluster *c, uint32_t group);
/* Returns whether the group with this index is parked: this node has released it, but keeps its frozen
 * processes so that a failback can resume them. */
bool cluster_is_group_parked(const struct cluster *c, uint8_t group);

/* --- Queries for `haven status` and `haven explain` --- */

enum node_state { NODE_ONLINE, NODE_STANDBY, NODE_OFFLINE, NODE_LEAVING };
enum link_state { LINK_UP, LINK_LATE, LINK_ONE_WAY_IN, LINK_ONE_WAY_OUT, LINK_DOWN };
enum group_state {
        GROUP_STARTED,
        GROUP_STARTING,
        GROUP_STOPPING,
        GROUP_STOPPED,
        GROUP_FAILED,
        GROUP_BLOCKED,
        GROUP_UNKNOWN /* The group might be running on a detached node, where no havend reports its state. */
};
const char *cluster_node_state_name(enum node_state s);
const char *cluster_link_state_name(enum link_state s);
const char *cluster_group_state_name(enum group_state s);
const char *cluster_command_error_text(enum command_error e);

/* Why a node or a group is in its state. All members are empty if there is nothing to explain. */
struct state_reason {
        enum reason_code code;
        char text[CLUSTER_TEXT_SIZE];
        size_t advice_offset; /* where state_reason_add_advice() has appended to `text`, or 0 */
};
void state_reason_set(struct state_reason *reason, enum reason_code code, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Appends a semicolon and what the operator should do. The next two functions separate the parts again. */
void state_reason_add_advice(struct state_reason *reason, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
int state_reason_cause_length(const struct state_reason *reason);
const char *state_reason_advice(const struct state_reason *reason);

enum node_state cluster_node_status(const struct cluster *c, uint8_t node, instant now,
                                    struct state_reason *ret_reason);
/* Returns the state of the group and the reason for it. Unlike cluster_group_state(), this function does not
 * report a group as starting while there is no quorum. */
enum group_state cluster_group_status(const struct cluster *c, uint8_t group, instant now,
                                      struct state_reason *ret_reason);
/* Returns what this node, if it is the leader, waits for before it moves the group. */
struct wait cluster_leader_wait(const struct cluster *c, uint8_t group);
/* Returns a code for whether the node can run the group, and writes the explanation to `text`. */
enum reason_code cluster_eligibility(const struct cluster *c, uint8_t group, uint8_t node, char *text,
                                     size_t size);
/* Returns the cause of the group's last failure on this node, or "" if this haven-core has seen none. */
const char *cluster_last_group_failure(const struct cluster *c, uint8_t group);

enum node_state cluster_node_state(const struct cluster *c, uint8_t node, instant now, char *text,
                                   size_t size);
/* Returns the state of a link to `node`. *ret_silent is the time since the last message on the link, and is
 * negative if none has arrived. */
enum link_state cluster_link_state(const struct cluster *c, uint8_t node, uint8_t link, instant now,
                                   span *ret_silent);
enum group_state cluster_group_state(const struct cluster *c, uint8_t group, instant now, char *text,
                                     size_t size);
/* Returns the node on which a group with one owner serves its clients, or NODE_NONE. While a switchover or a stop
 * is waiting, that is the former owner. */
uint8_t cluster_serving_node(const struct cluster *c, uint8_t group, instant now);
/* Returns the state on `node` of a group that runs everywhere. */
enum group_state cluster_group_state_on_node(const struct cluster *c, uint8_t group, uint8_t node,
                                             instant now);
/* Returns whether the idle node `node` is not needed for the group, because as many nodes as the setting
 * `instances` demands already run the group. */
bool cluster_is_spare_node_for_group(const struct cluster *c, uint8_t group, uint8_t node);
/* Returns whether a live migration may have taken the resource to another node, so that this node must not
 * restart it. */
bool cluster_may_have_migrated_away(const struct cluster *c, uint8_t group);
/* Returns whether this node is restarting resources of the group, as last reported by
 * CLUSTER_EV_RESTARTING. */
bool cluster_is_group_restarting(const struct cluster *c, uint8_t group);
/* Returns the number of connections that the node keeps of a group that has left it; 0 if it is offline. */
uint32_t cluster_kept_connections(const struct cluster *c, uint8_t group, uint8_t node);
/* Returns whether the group has failed on every node that could run it, and haven is retrying it. This stays
 * true until a retry has run for a minute. */
bool cluster_is_retrying_group(const struct cluster *c, uint8_t group);
/* Returns whether this node should keep running the group although a health check fails and no local restart
 * is left, because moving the group cannot help. `has_passed`: the check has passed since this node took the
 * group over, so earlier failures on other nodes had another cause. */
bool cluster_keeps_group_despite_check(const struct cluster *c, uint8_t group, bool has_passed);
/* What this node has seen of a health check that has just gone down. */
struct check_history {
        bool restarted;          /* the latest start of the group's services was a restart after a failure */
        bool passed_since_start; /* the check has passed since that start */
        bool passed_on_node;     /* the check has passed since this node took the group over */
};
struct check_remedy {
        bool restart; /* restart the services, if the setting `restart` allows it */
        bool keep;    /* without a restart, the group keeps running instead of failing */
};
struct check_remedy cluster_choose_check_remedy(const struct cluster *c, uint8_t group,
                                                struct check_history past);
/* Returns whether this node should keep the storage of a group running when no local restart is left, and go on
 * retrying the failed resource (rule 52). */
bool cluster_should_hold_failed_group(const struct cluster *c, uint8_t group);
/* Returns whether a start of the group on this node must pass over the addresses that lack their interface. */
bool cluster_may_run_group_partially(const struct cluster *c, uint8_t group);
/* The instructions for the database (the engine) of one group on this node, which may be the primary or a
 * replica. The caller reads them after each step, and passes the whole structure to the engine if it has
 * changed. */
struct replication_instructions {
        uint32_t revision; /* increases with every change; 0: no instructions yet */
        /* The committed synchronous set; 0: none yet. Together with `epoch` and `serial`, it forms the marker
         * that is stored with the data so that haven can detect restored or replaced data. */
        uint64_t sync_set;
        struct epoch epoch;
        uint32_t serial;
        /* The version of the replicated state in which these instructions first applied. A replica ignores
         * instructions with an older version than those it last followed. It thus never returns to a former
         * primary, even if the node's state was restored from a backup (replication rule K8). */
        struct version version;
        /* This node is in the synchronous set, so the marker that identifies up-to-date data may be written
         * to its copy (replication rule K7). */
        bool may_mark;
        /* Which data this node may be promoted with. A new group has no marked data yet; see enum
         * initial_data. */
        enum initial_data initial_data;
        /* The node to replicate from. NODE_NONE: none, as is always the case while this node holds the
         * group. */
        uint8_t upstream;
        /* With `resyncs_on_connect`: the owner has completed its promotion, and this node is not in `sync_set`. */
        bool superseded;
        /* While there is no primary, the replica from which to fetch missing writes, or NODE_NONE (replication
         * rule K14). */
        uint8_t source;
        /* These two masks apply to a primary on this node. From its first write on, the primary acknowledges
         * a write only after every node in `wait` has confirmed it (replication rule K4).
         *
         * `may_join` is the subset of `wait` that is still catching up. The primary begins to wait for such a
         * node only when the node has nearly caught up. Once the primary waits for a node, it keeps waiting
         * until the node is removed from `wait`. It never drops a replica on its own (replication rules K1
         * and K2). */
        uint64_t wait;
        uint64_t may_join;
        /* Without a synchronous replica, the primary acknowledges no write (replication rule K11). */
        bool strict;
        /* Nodes that are configured as asynchronous replicas and are not in `sync_set` (replication rule
         * K9). */
        uint64_t asynchronous;
        uint64_t slow; /* For a primary: the replicas whose disks are too slow (replication rule K17). */
        bool has_older_peer; /* Another node of the group runs a release below FEATURE_COMPARISON. */
        /* The operator's last choice of the group's data. With `stale`, there may be a later choice that this
         * node has not learned of (replication rule K12). */
        struct epoch data_choice;
        bool stale;
        /* The copy counts only if it has joined the synchronous set under this lineage. With `unconfirmed`, no other
         * node of the group has had the chance to notice that this node has gone back in time (rule 55). */
        uint32_t lineage;
        bool unconfirmed;
};
struct replication_instructions cluster_replication_instructions(const struct cluster *c, uint8_t group);
/* Returns what the node last reported about its copy of the data. For this node, returns the current
 * state. */
struct replica_report cluster_replica_report(const struct cluster *c, uint8_t group, uint8_t node);
/* Returns the number of groups and locks. The configured groups have the lowest indices, and the locks
 * follow. */
uint8_t cluster_group_count(const struct cluster *c);
struct cluster_lock_info {
        char name[CLUSTER_NAME_SIZE]; /* without LOCK_NAME_PREFIX */
        uint8_t owner;                /* the node to which the lock is assigned, or NODE_NONE */
        bool held; /* the owner holds or is releasing the lock; false: it has not acquired it yet */
        struct epoch epoch;
        uint64_t waiting; /* bit i: a program on node i requests the lock */
};
/* Describes the lock with index `group`. Returns false if that is not a lock, or if the lock is not in the
 * replicated state yet. */
bool cluster_get_lock_info(const struct cluster *c, uint8_t group, struct cluster_lock_info *ret_lock);
/* Returns true, with the reason in `text`, if a lock with this name (including LOCK_NAME_PREFIX) cannot be
 * granted now. */
bool cluster_is_lock_refused(const struct cluster *c, const char *name, char *text, size_t size);
/* Returns the heartbeat timing in effect, which may differ from the configured one. */
struct timing cluster_timing(const struct cluster *c);
/* The measurements on which the automatic tuning of the failure timeout is based. */
struct cluster_tuning_status {
        bool active; /* false: the timing is not tuned, and the other fields are meaningless */
        span min_dead;
        /* The shortest failure timeout that the measured delays and the groups' restart times allow. */
        span required_dead;
        span dead_without_worst; /* the same as `required_dead`, if the worst source of delay were removed */
        uint8_t measured_by;     /* the node that measured the worst delay */
        struct delay_summary worst;
};
struct cluster_tuning_status cluster_get_tuning_status(const struct cluster *c);
const struct document *cluster_document(const struct cluster *c);
/* Returns the newest version of the replicated state that is known to be committed. */
struct version cluster_committed_version(const struct cluster *c);
/* Returns the leader's node index, or NODE_NONE if no leader is known. */
uint8_t cluster_leader(const struct cluster *c);
/* Returns a number that changes whenever this node has lost its state or has gone back in time (rule 55). */
uint32_t cluster_lineage(const struct cluster *c);
uint32_t cluster_term(const struct cluster *c);
bool cluster_has_lease(const struct cluster *c, instant now);
struct incarnation cluster_incarnation(const struct cluster *c, uint8_t node);
/* What the fence arbiter needs to know about the peer. */
struct peer_liveness {
        bool ever_heard; /* a message from the peer has arrived since this node's supervisor started */
        /* When this haven-core last received a message from the peer; INSTANT_LONG_AGO if never. */
        instant heard;
        instant silent_from; /* start of the peer's silence, not counting pauses of this node */
        /* The peer has left the cluster cleanly, or reports that its state is invalid or cannot be written.
         * It can neither vote nor be elected, so the arbiter treats it as if it were off. */
        bool cannot_vote;
};
struct peer_liveness cluster_get_peer_liveness(const struct cluster *c, uint8_t node);
enum fence_state { FENCE_NONE, FENCE_RUNNING, FENCE_OFF /* confirmed off, and not back yet */ };
enum fence_state cluster_fence_state(const struct cluster *c, uint8_t node);
/* Returns the time after the end of the node's lease within which its watchdog resets it, as recorded in the
 * replicated state. Returns 0 if the node's watchdog is not armed. */
span cluster_watchdog_timeout(const struct cluster *c, uint8_t node);
bool cluster_config_differs(const struct cluster *c, uint8_t node);
/* Asks the leader, if this node is the leader, to record the arbiter in the replicated state. Returns whether the
 * record is committed and on this node's disk. No configuration file may name another arbiter until that is true
 * on all nodes. */
bool cluster_record_arbiter(struct cluster *c, instant now);
/* Returns whether no arbiter votes for this node, because the configured one is not in effect yet. */
bool cluster_is_changing_arbiter(const struct cluster *c);
/* Returns the type of arbiter that has a vote now. It is CLUSTER_ARBITER_ABSENT while the number of voters is
 * odd. */
enum cluster_arbiter_type cluster_get_arbiter_type(const struct cluster *c);
/* Returns whether the node is a voter in the newest replicated state. */
bool cluster_is_voter(const struct cluster *c, uint8_t node);
/* Describes for operators why the state file cannot be written. `error` is an errno value. */
const char *cluster_disk_error_text(uint8_t error);
/* Returns the remedy for the errno value `error`, worded to complete the sentence "it cannot vote until
 * ...". */
const char *cluster_disk_error_remedy(uint8_t error);
/* How many more failures the quorum can tolerate, as seen from this node. */
struct quorum_status {
        uint8_t votes; /* votes of nodes and of the arbiter that are available now */
        /* The votes that can renew a lease: `votes`, plus the nodes that cannot vote in elections because
         * they cannot write their state file. */
        uint8_t lease_votes;
        uint8_t needed; /* votes required for a quorum */
        /* an arbiter that prevents split brain is in use (witness, disk, etcd or fence) */
        bool arbiter_strong;
        bool arbiter_present;        /* the strong arbiter's vote is available */
        bool arbiter_changing;       /* see cluster_is_changing_arbiter() */
        bool arbiter_lost;           /* the strong arbiter has lost its state */
        bool arbiter_outdated;       /* the strong arbiter's state was restored from an old copy */
        instant arbiter_answered;    /* time of the strong arbiter's last reply; LONG_AGO: none yet */
        const char *unwritable_node; /* a node that cannot write its state; NULL: all can */
        uint8_t disk_error;          /* the errno of the write error on `unwritable_node` */
        char offline_names[3 * CLUSTER_NAME_SIZE]; /* names of the offline voters, as many as fit */
        uint8_t unlisted_voters;                   /* voters that this node's configuration no longer lists */
};
struct quorum_status cluster_quorum_status(const struct cluster *c, instant now);
enum reason_code quorum_status_code(const struct quorum_status *s);
/* Returns the code for the reason why a strong arbiter cannot vote. Returns CODE_NONE if it can vote, or if
 * no strong arbiter is in use. */
enum reason_code quorum_status_arbiter_code(const struct quorum_status *s);
/* Describes how many more failures the quorum tolerates. */
void quorum_status_text(const struct quorum_status *s, char *text, size_t size);
/* Writes what an operator must do if the missing votes will not return, and returns true. Returns false if
 * haven knows no better remedy than to bring the missing nodes or the arbiter back. */
bool cluster_lost_quorum_remedy(const struct cluster *c, char *text, size_t size);
/* Writes the output of `haven explain`: where the group should run and why, node by node. */
void cluster_explain(const struct cluster *c, uint8_t group, instant now, char *text, size_t size);
