/* The internal data structures of a simulated world. Only the files in sim/world use this header; all other
 * code uses world.h.
 *
 *     world.c                creation, destruction and the event loop
 *     event_queue.c          random numbers, clocks, and the queue of future events
 *     machine.c              one node: its core, its disk and its groups
 *     supervisor.c           the supervisor, which releases groups when the lease ends
 *     network.c              packets: duplicates, delays, receive windows and replays
 *     arbiter_model.c        the arbiters, with one model per type (arbiter_model.h)
 *     lock.c                 programs that take a lock
 *     database.c             databases, with one copy of the data on each node
 *     database_invariants.c  checks that these copies lose no acknowledged write
 *     timeline.c             the writes that these copies have in common
 *     migration.c            a guest that is migrated live
 *     fence.c                fence devices and watchdogs
 *     snapshot.c             snapshots of whole machines
 *     faults.c               other faults, and operator commands
 *     invariants.c           the real holders of each group, the invariants, and queries
 *
 * The wall clock is not simulated. src/cluster never receives it, so a step of the wall clock would have no
 * effect. The boot clock of each node runs at its own rate. */
#pragma once

#include "world/world.h"

#define EVENT_LOG_SIZE      (64 * 1024)
#define EVENTS_MAX          (256 * 1024) /* enough for 64 nodes that all send to each other at once */
#define GROUPS_AND_LOCK_MAX (WORLD_GROUPS_MAX + 1) /* the groups and the lock */
#define REPLAY_PACKETS_MAX  64                     /* packets kept for world_replay_packets() */

enum sim_event_type {
        SIM_EV_PACKET,
        SIM_EV_SAVED,
        SIM_EV_SAVE_RETRY, /* retry of a failed save */
        SIM_EV_GROUP_RESULT,
        SIM_EV_CORE_RESTART,
        SIM_EV_RESUME,
        SIM_EV_SUPERVISOR_RESUME,
        SIM_EV_HAVEND_RESTART,
        SIM_EV_ARBITER,
        SIM_EV_FLAP,
        SIM_EV_FENCE,
        SIM_EV_WATCHDOG,
        SIM_EV_BOOT,
        SIM_EV_GUEST,
        SIM_EV_DB_TICK,    /* periodic work of a simulated database */
        SIM_EV_DB_CONFIRM, /* a replica's confirmation reaches the primary */
        SIM_EV_DB_REPORT,  /* a database's status report reaches haven-core */
};

/* A message in transit. The copies on all links and the copy that is kept for replay share one
 * reference-counted packet. */
struct packet {
        uint32_t refcount;
        struct packet *next; /* link in the free list */
        /* Unused parts are uninitialized. Memory for message.document is allocated only if
         * message.has_document is set. */
        struct message message;
};

/* An event of the simulation, which waits in the event queue until it is due. */
struct sim_event {
        int64_t at; /* simulation time at which the event is due, in microseconds */
        enum sim_event_type type;
        uint8_t node, from, link;
        uint8_t group;
        uint32_t serial;
        uint32_t scheduled_at; /* low 32 bits of the simulation time at which the event was scheduled */
        /* Normally identifies the haven-core process for which the event is meant. Some event types store
         * another value here. */
        uint64_t incarnation;
        union {
                struct packet *packet;
                void *data; /* private to the arbiter model */
        };
        struct epoch epoch;
        enum cluster_event_type result;
        bool yes;
        /* Links the events that are queued for a paused haven-core: the next event's index in world.slot plus
         * 1, or 0 at the end. */
        uint32_t next;
};

/* An entry of the event queue, which is a binary heap. It refers to its event by slot number, so that heap
 * operations do not move the event. Events that are due at the same time fire in the order in which they were
 * scheduled: by `scheduled_at`, then by `sequence`. */
struct event_queue_entry {
        int64_t at;
        uint32_t scheduled_at, sequence, slot;
};

/* The real state of one group on one machine. */
struct sim_group_state {
        bool superseded; /* Another node has served the group since this node last did. */
        /* The resources that may run on only one node at a time are active on this machine. */
        bool exclusive;
        bool everywhere; /* the group was started with the setting `everywhere` (all nodes) */
        bool starting, stopping;
        bool retries;   /* the group's storage runs, and its service has failed to start */
        bool frozen;    /* the processes exist, but are frozen */
        bool waiting;   /* the start is waiting for a missing prerequisite */
        bool releasing; /* the core has begun to release the group, and has marked that in shared memory */
        bool keeping;   /* the group is released, and its connections continue */
        bool orphan;    /* left by a havend that died, and unknown to any supervisor */
        struct epoch epoch;
        /* The epoch under which the processes were started. Resuming a frozen group does not change it. */
        struct epoch first_epoch;
        /* Simulation time at which the processes were started. Resuming a frozen group does not change it. */
        int64_t started;
        /* Time spent on starting resources in advance (ACTION_WARM) for the next start of the group. */
        span warm_time;
        /* Duration of a start that is waiting for a prerequisite, counted from when the prerequisite is
         * available. */
        span start_time;
        uint64_t job;           /* ID of the newest action; results of older ones are dropped */
        instant lease_gate_end; /* when the eBPF lease filter blocks the address, even if haven hangs */
};

/* The state of the migrating guest (migration.h) on one machine. */
struct guest {
        bool runs;
        bool complete;  /* the guest was started here, or migrate_from has succeeded */
        bool connected; /* a transfer to `target` is in progress */
        uint8_t target;
        uint64_t attempt; /* action ID (sim_group_state.job) of the latest migrate_to */
        uint64_t agent;   /* equals `attempt` while the agent is running; otherwise 0 */
};

/* A node's receive window for one sender, as in src/net/heartbeat/replay_window.c. */
struct sim_receive_window {
        struct incarnation incarnation;
        uint32_t seq, link[WORLD_LINKS_MAX];
};

struct machine {
        bool hidden; /* clients cannot reach the machine */
        /* The event loop reads the following fields before every event, so they are kept together for cache
         * locality. */
        bool powered, core_up, paused, supervisor_paused;
        int64_t due; /* simulation time of the next CLUSTER_EV_TIME */
        /* simulation time at which the supervisor releases the groups, unless the lease is renewed */
        int64_t release_at;

        bool detached; /* no havend is running, but its shared memory state is kept */
        uint32_t supervisor_pauses;
        int64_t clock_offset;
        double clock_rate, clock_inverse;
        uint64_t boot;
        uint32_t core;
        uint64_t incarnation; /* identifies the running core across all boots, to detect stale events */
        struct cluster *cluster;
        bool state_valid;
        bool saving;
        bool disk_fails;
        int64_t save_retry_at; /* simulation time of the next attempt to write the state file */
        /* The node runs the previous release. */
        bool old_release;
        span disk_delay;
        struct cluster_shared_state shared_state;
        struct sim_group_state held[GROUPS_AND_LOCK_MAX];
        struct guest guest;
        bool requests_lock; /* the node's program requests the lock */
        /* The first packet that is queued while haven-core is paused: its index in world.slot plus 1, or 0 if
         * there is none. */
        uint32_t waiting;
        bool not_ready[WORLD_GROUPS_MAX], backlog[WORLD_GROUPS_MAX];
        uint8_t partial[WORLD_GROUPS_MAX];    /* see world_set_addresses_missing() */
        uint32_t obstacles[WORLD_GROUPS_MAX]; /* see world_set_obstacle() */
        bool links_down;
        bool lacks_storage;
        /* Random additional delay before the supervisor next releases the groups of an expired lease. */
        span release_late;
        struct service_faults faults;
        uint32_t release;          /* the haven release, as for world_set_next_haven_version() */
        uint32_t variant;          /* the configuration on disk, as for world_configure_node() */
        uint32_t loaded_variant;   /* the configuration that the core has loaded */
        uint64_t configured_nodes; /* bit i: the configuration lists node i */
        uint8_t settings_used;     /* which of the node's two entries in world.settings is in effect */
        uint32_t sent_count;       /* messages sent in the current second of simulation time */
        int64_t sent_second;
        /* The newest and the committed version of the replicated state, as of the previous invariant
         * check. */
        struct version seen, seen_committed;
        bool seen_leading;
        uint32_t seen_term;
        uint64_t backup_boot;      /* the boot counter that belongs to `backup` */
        struct snapshot *snapshot; /* NULL: none has been taken */

        /* The large fields come last. */
        struct sim_receive_window window[WORLD_NODES_MAX];
        /* The content of the state file: as stored, as currently being written, and as backed up. */
        struct cluster_state disk, writing, backup;
};

/* The packets that wait in the sender's kernel because the destination does not respond. */
struct send_backlog {
        int64_t since; /* simulation time at which the backlog was last emptied */
        uint32_t packets;
};

/* A committed version of the replicated state and a digest of its content, to check that one version never
 * has two contents. */
struct commit_record {
        struct version version;
        uint64_t digest;
};
#define COMMIT_RECORDS_MAX 4096

struct world {
        struct world_config config;
        /* Two per node: the settings in effect, and a spare entry for a reload, which may be rejected. */
        struct cluster_settings (*settings)[2];
        uint64_t random;
        int64_t now;
        uint64_t sequence;
        struct machine *machine; /* one per node */
        bool cut[WORLD_NODES_MAX][WORLD_NODES_MAX][WORLD_LINKS_MAX];
        struct send_backlog send_backlog[WORLD_NODES_MAX][WORLD_NODES_MAX][WORLD_LINKS_MAX];
        span delay[WORLD_NODES_MAX][WORLD_NODES_MAX];
        void *arbiter_state;
        uint8_t acting_arbiter; /* with two arbiters (arbiter_change.c), the one whose code is running */
        struct sim_database_group *databases; /* one per group with replicated data; NULL: no such group */
        /* Some node has used VARIANT_DEFAULT_REPLICA_MODES, which turns off asynchronous replicas,
         * never-promoted replicas and strict mode. The checks of rules K9 to K11 then do not apply. */
        bool used_default_replica_modes;
        uint64_t manually_promoted; /* nodes that an operator has promoted or tried to promote */
        uint32_t flapping;          /* generation number; flap events of earlier generations are ignored */
        int64_t last_partition;     /* when a node was last cut off from another or paused; -1: never */
        bool detects_conflicts;
        span max_dead; /* longest failure timeout of any configuration so far */
        struct packet *free_packets;
        struct packet *replay[REPLAY_PACKETS_MAX];
        uint32_t replay_next;
        struct message message; /* buffer for the message that is being sent */
        size_t event_count;
        struct event_queue_entry *queue; /* a heap, earliest first */
        struct sim_event *slot;
        uint32_t *slot_free, slot_free_count, slot_used, slot_capacity;
        int64_t accounted;
        int64_t unheld[WORLD_GROUPS_MAX], split_time[WORLD_GROUPS_MAX], leaseless_time[WORLD_GROUPS_MAX];
        int64_t split_since[WORLD_GROUPS_MAX], longest_split;
        uint32_t starts[GROUPS_AND_LOCK_MAX];
        int64_t unserved[WORLD_GROUPS_MAX];
        int64_t unwritten[WORLD_GROUPS_MAX], written_at[WORLD_GROUPS_MAX];
        uint64_t servers[GROUPS_AND_LOCK_MAX];
        uint32_t fencings;
        /* highest epoch under which each group has finished starting */
        struct epoch served[GROUPS_AND_LOCK_MAX];
        int64_t started[GROUPS_AND_LOCK_MAX];        /* when each group was last started or restarted */
        int64_t holder_lost_at[GROUPS_AND_LOCK_MAX]; /* when each group last lost a holder */
        uint32_t moves[GROUPS_AND_LOCK_MAX];
        uint8_t last_holder[GROUPS_AND_LOCK_MAX];
        struct commit_record commit[COMMIT_RECORDS_MAX];
        uint32_t commit_count;
        /* the newest version of the replicated state that any leader has committed */
        struct version committed;
        /* highest number of messages per second and per peer that any node has sent */
        uint32_t max_message_rate;
        uint32_t violations[VIOLATION_COUNT], tolerated_splits;
        uint64_t steps, packets;
        char violation[256];
        char *log;
        size_t log_length;
        struct cluster_output output;
};

/* --- Agenda --- */

bool world_random_bool(struct world *w, double p);
span world_random_span(struct world *w, span from, span to);
/* Returns the current time on the machine's clock. */
instant machine_clock(const struct world *w, const struct machine *m);
/* Returns the simulation time at which the machine's clock will show `t`. */
int64_t machine_to_world_time(const struct machine *m, instant t);
/* Schedules the event `h` after the delay `in`. The event queue takes ownership of the packet reference or
 * the data in `h`. */
void world_schedule_event(struct world *w, span in, struct sim_event h);
struct sim_event world_pop_event(struct world *w); /* removes the earliest event, which must exist */
/* Queues `event` for a paused core. The event behaves as if its delivery were retried every 200 us until
 * machine_end_pause() is called. */
void machine_defer_event(struct world *w, struct machine *m, const struct sim_event *event);
/* Ends the pause of haven-core, and reschedules the events that machine_defer_event() has queued. Each is
 * delivered at the first of its 200 us retries that is not before the simulation time `from`. */
void machine_end_pause(struct world *w, struct machine *m, int64_t from);

/* --- Machine --- */

uint64_t world_initial_members(const struct world *w);

static inline uint8_t machine_index(const struct world *w, const struct machine *m)
{
        return (uint8_t)(m - w->machine);
}
static inline const struct cluster_settings *machine_settings(const struct world *w, const struct machine *m)
{
        return &w->settings[m - w->machine][m->settings_used];
}
/* Sets the time in `ev`, passes the event to the state machine, and carries out the resulting actions. Does
 * nothing if the core is down or paused. */
void machine_process_event(struct world *w, struct machine *m, struct cluster_event *ev);
void machine_boot(struct world *w, struct machine *m);
/* Begins to write the node's state file, unless a write is already in progress. */
void machine_save_state(struct world *w, struct machine *m);
/* Starts a new havend on a machine that is already powered on. */
void machine_boot_haven(struct world *w, struct machine *m);
void machine_boot_core(struct world *w, struct machine *m, bool first);
/* Tells the core whether the node is eligible for the group, and continues a start that was waiting for a
 * prerequisite. */
/* Reports that the group has failed. With `retries`, its service cannot start, and the node may hold the group. */
void machine_report_failure(struct world *w, struct machine *m, uint8_t g, bool retries);
/* Decides whether an attempt to start the service of a held group fails, and if so reports that. */
bool machine_has_retry_failed(struct world *w, struct machine *m, uint8_t g);
void machine_report_eligibility(struct world *w, struct machine *m, uint8_t g);
void machine_kill_core(struct world *w, struct machine *m, span back_after);
/* Returns the index of the world's group `g` in the node's settings, or -1 if the settings do not have the
 * group. */
int machine_group_index(const struct world *w, const struct machine *m, uint8_t g);

/* --- The lock --- */

/* Tells the core whether the node's program requests the lock. Also called for a core that has just
 * started. */
void machine_report_lock_request(struct world *w, struct machine *m);
/* Returns whether exactly one requesting node holds the lock, or no node requests or holds it. */
bool world_is_lock_settled(const struct world *w);

/* --- Supervisor --- */

/* Recomputes when the supervisor will release the node's groups. Must be called whenever the lease or the set
 * of held groups has changed. */
void sim_supervisor_update_deadline(struct world *w, struct machine *m);
/* Releases all groups that the node still holds. Called when `release_at` is reached. */
void sim_supervisor_release_groups(struct world *w, struct machine *m);

/* --- Fence devices and watchdogs --- */

void machine_fence_node(struct world *w, struct machine *m, uint8_t target);
void machine_watchdog_arm(struct world *w, struct machine *m);
/* Tells the fence arbiter on node `by` that an operator has confirmed that `node` is off. */
void world_report_confirmed_off(struct world *w, uint8_t by, uint8_t node);
void world_on_fence(struct world *w, const struct sim_event *event);
void world_on_watchdog(struct world *w, const struct sim_event *event);

/* --- The witness --- */

struct history_mark world_witness_mark(const struct world *w, uint8_t node);

/* --- Network --- */

void world_send_message(struct world *w, uint8_t from, uint8_t to, const struct message *m);
void world_deliver_packet(struct world *w, const struct sim_event *event);
void world_unref_packet(struct world *w, struct packet *p); /* drops one reference; `p` may be NULL */
void world_free_packet_pool(struct world *w);
bool world_all_links_cut(const struct world *w, uint8_t from, uint8_t to);
void world_on_flap(struct world *w, const struct sim_event *event);

/* --- Real state and invariants --- */

const char *world_node_name(const struct world *w, uint8_t node);
void world_record_node_violation(struct world *w, enum violation v, const char *what, uint8_t a, uint8_t b);
/* Returns the number of nodes that hold the group. *ret_first is set to the first holder, if any. *ret_second
 * is set to the last holder if there are several. */
int world_count_holders(const struct world *w, uint8_t g, uint8_t *ret_first, uint8_t *ret_second);
/* Updates the time statistics up to the simulation time `until`. Must be called before any change that
 * affects them. */
void world_update_time_stats(struct world *w, int64_t until);
/* Records the current time in `last_partition` if any node is cut off or paused. Must be called before such a
 * fault ends. */
void world_record_partition_time(struct world *w);
void world_check_invariants(struct world *w, struct machine *m);
/* Checks the start order of the groups. Must be called before group `g` is started. */
void world_check_start_order(struct world *w, const struct machine *m, uint8_t g);
/* Checks that `m` may resume the frozen group under `epoch` (rules 42 and 43). */
void world_check_frozen_group_resume(struct world *w, const struct machine *m, uint8_t g, struct epoch epoch);
/* Records that a write of the group was acknowledged. */
void world_record_acked_write(struct world *w, uint8_t g);
void machine_set_group_held(struct world *w, struct machine *m, uint8_t g, bool held);
