/* The internal data structures of a simulated world. Only the files world*.c use this header; all other code
 * uses world.h.
 *
 *     world.c             creation, destruction and the event loop
 *     event_queue.c      random numbers, clocks, and the queue of future events (the agenda)
 *     machine.c     one node: its core, its disk and its groups
 *     supervisor.c  the supervisor, which releases groups when the lease ends
 *     network.c     packets: duplicates, delays, receive windows and replays
 *     arbiter_model.c     the arbiters, with one model per type (arbiter_model.h)
 *     lock.c        programs that take a lock
 *     database.c      databases, with one copy of the data on each node
 *     timeline.c     the writes that these copies have in common
 *     migration.c   a guest that is migrated live
 *     fence.c       fence devices and watchdogs
 *     faults.c      other faults, and operator commands
 *     invariants.c       the real holders of each group, the invariants, and queries
 *
 * The wall clock is not simulated. src/cluster never receives it, so a step of the wall clock would have no
 * effect. The boot clock of each node runs at its own rate. */
#pragma once

#include "world/world.h"

#define STORY_MAX  (64 * 1024)
#define EVENTS_MAX (256 * 1024)       /* enough for 64 nodes that all send to each other at once */
#define HELD_MAX   (WORLD_GROUPS + 1) /* the groups and the lock */
#define REPLAY_MAX 64                 /* packets kept for world_replay() */

enum happening_kind {
        HAPPEN_PACKET,
        HAPPEN_SAVED,
        HAPPEN_SAVE, /* retry of a failed save */
        HAPPEN_GROUP,
        HAPPEN_CORE_BACK,
        HAPPEN_RESUME,
        HAPPEN_SUPERVISOR_BACK,
        HAPPEN_HAVEN_BACK,
        HAPPEN_ARBITER,
        HAPPEN_FLAP,
        HAPPEN_FENCE,
        HAPPEN_WATCHDOG,
        HAPPEN_BOOT,
        HAPPEN_GUEST,
        HAPPEN_ENGINE,  /* periodic work of an engine */
        HAPPEN_CONFIRM, /* a replica's confirmation reaches the primary */
        HAPPEN_REPORT,  /* an engine's report reaches the core */
};

/* A message in transit. The copies on all links and the copy that is kept for replay share one
 * reference-counted packet. */
struct packet {
        uint32_t users;
        struct packet *next;    /* link in the free list */
        struct message message; /* unused parts are uninitialized; truncated if it has no `document` */
};

/* An event of the simulation, which waits on the agenda until it is due. */
struct happening {
        int64_t at; /* true time */
        enum happening_kind kind;
        uint8_t node, from, link;
        uint8_t group;
        uint32_t serial;
        uint32_t since; /* low 32 bits of the true time at which the event was scheduled */
        uint64_t life;  /* `life` of the core for which the event is meant */
        union {
                struct packet *packet;
                void *data; /* private to the arbiter model */
        };
        struct epoch epoch;
        enum cluster_event_kind result;
        bool yes;
        uint32_t next; /* slot + 1 of the next event that is queued for a paused core; 0: none */
};

/* An entry of the agenda heap. It refers to its event by slot number, so that heap operations do not move the
 * event. Events that are due at the same time fire in the order in which they were scheduled: by `since`,
 * then by `order`. */
struct agenda_entry {
        int64_t at;
        uint32_t since, order, slot;
};

/* The real state of one group on one machine. */
struct held {
        bool exclusive;  /* the group's exclusive resources are active here */
        bool everywhere; /* the group was started as an `everywhere` group */
        bool starting, stopping;
        bool frozen;    /* the processes exist, but are frozen */
        bool waiting;   /* the start is waiting for a missing prerequisite */
        bool releasing; /* the core has begun to release the group, and has marked that in shared memory */
        bool orphan;    /* left by a havend that died, and unknown to any supervisor */
        struct epoch epoch;
        struct epoch first_epoch; /* the epoch of the last start that was not a resumption */
        int64_t started;          /* true time of the last start that was not a resumption */
        span warm_time;           /* how long the warm part of the next start has taken */
        span start_time;          /* how long a waiting start takes once it can proceed */
        uint64_t job;             /* ID of the newest action; results of older ones are dropped */
        instant gate;             /* when the eBPF lease filter blocks the address, even if haven hangs */
};

/* The state of the migrating guest (migration.h) on one machine. */
struct guest {
        bool runs;
        bool complete;  /* the guest was started here, or migrate_from has succeeded */
        bool connected; /* a transfer to `target` is in progress */
        uint8_t target;
        uint64_t attempt; /* the job of the latest migrate_to */
        uint64_t agent;   /* equals `attempt` while the agent is running; otherwise 0 */
};

/* A node's receive window for one sender, as in src/net/heartbeat/replay_window.c. */
struct hearing {
        struct incarnation of;
        uint32_t seq, link[WORLD_LINKS];
};

struct machine {
        bool hidden; /* clients cannot reach the machine */
        /* The event loop reads the first fields before every event, so they are kept together. */
        bool powered, core_up, paused, supervisor_paused;
        int64_t due; /* true time of the next CLUSTER_EV_TIME */
        /* true time at which the supervisor releases the groups, unless the lease is renewed */
        int64_t release_at;

        bool detached; /* no havend is running, but its shared memory state is kept */
        uint32_t supervisor_pauses;
        int64_t clock_offset;
        double clock_rate, clock_inverse;
        uint64_t boot;
        uint32_t core;
        uint64_t life; /* identifies the running core across all boots, to detect stale events */
        struct cluster *brain;
        bool state_valid;
        bool writes;
        bool disk_fails;
        int64_t save_again; /* true time of the next attempt to save */
        bool older;         /* runs the older release, which neither sends nor receives newer fields */
        span disk_more;
        struct cluster_promise ledger;
        struct held held[HELD_MAX];
        struct guest guest;
        bool asks;        /* the node's program requests the lock */
        uint32_t waiting; /* slot + 1 of the first packet queued for a paused core; 0: none */
        bool unfit[WORLD_GROUPS], unable[WORLD_GROUPS], backlog[WORLD_GROUPS];
        bool lacks_storage;
        span release_late; /* random extra delay of the supervisor's next release */
        struct trouble trouble;
        uint32_t release;      /* the haven release, as for world_upgrade() */
        uint32_t file;         /* the configuration on disk, as for world_configure() */
        uint32_t file_used;    /* the configuration that the core has loaded */
        uint64_t named;        /* bit i: the configuration lists node i */
        uint8_t settings_used; /* index into the node's two entries of world.settings */
        uint32_t said;         /* messages sent in the current second of true time */
        int64_t said_second;
        struct version seen, seen_committed; /* versions of the replicated state after the previous step */
        bool seen_leading;
        uint32_t seen_term;
        uint64_t kept_boot; /* the boot counter that belongs to `kept` */

        /* The large fields come last. */
        struct hearing hearing[WORLD_NODES];
        struct cluster_state disk, writing, kept; /* `kept` is a backup of `disk` */
};

/* The packets that wait in the sender's kernel because the destination does not respond. */
struct unanswered {
        int64_t since; /* true time */
        uint32_t packets;
};

/* A committed version and a digest of its content, to check that one version never has two contents. */
struct commit {
        struct version version;
        uint64_t digest;
};
#define COMMITS_MAX 4096

struct world {
        struct world_config config;
        struct cluster_settings (*settings)[2]; /* two per node, so that a reload can be rejected */
        uint64_t random;
        int64_t now;
        uint64_t order;
        struct machine *machine; /* one per node */
        bool cut[WORLD_NODES][WORLD_NODES][WORLD_LINKS];
        struct unanswered unanswered[WORLD_NODES][WORLD_NODES][WORLD_LINKS];
        span delay[WORLD_NODES][WORLD_NODES];
        void *arbiter_memory;
        struct engines *engines; /* one per group with replicated data; NULL: no such group */
        /* Some node has used FILE_PLAIN, which turns off the replica settings. The checks of replica_invariants.h
         * then do not apply. */
        bool was_plain;
        uint64_t chosen;   /* nodes that an operator has promoted */
        uint32_t flapping; /* generation number; flap events of earlier generations are ignored */
        int64_t apart;     /* when a node was last cut off from another or paused; -1: never */
        bool probes_see;
        span dead_most; /* longest failure timeout of any configuration so far */
        struct packet *spare;
        struct packet *replay[REPLAY_MAX];
        uint32_t replay_next;
        struct message message; /* buffer for the message that is being sent */
        size_t event_count;
        struct agenda_entry *agenda; /* a heap, earliest first */
        struct happening *slot;
        uint32_t *slot_free, slot_free_count, slot_used, slot_room;
        int64_t accounted;
        int64_t unheld[WORLD_GROUPS], both[WORLD_GROUPS], closed[WORLD_GROUPS];
        int64_t both_since[WORLD_GROUPS], both_longest;
        uint32_t starts[HELD_MAX];
        int64_t unserved[WORLD_GROUPS];
        int64_t unwritten[WORLD_GROUPS], written_at[WORLD_GROUPS];
        uint64_t servers[HELD_MAX];
        uint32_t fencings;
        struct epoch served[HELD_MAX]; /* the highest epoch whose start has finished */
        int64_t started[HELD_MAX];     /* when each group was last started or restarted */
        int64_t gone[HELD_MAX];        /* when each group last lost a holder */
        uint32_t moves[HELD_MAX];
        uint8_t last_holder[HELD_MAX];
        struct commit commit[COMMITS_MAX];
        uint32_t commit_count;
        struct version committed; /* the newest version that any leader has committed */
        uint32_t said_most;       /* see world_said_most() */
        uint32_t violations[VIOLATION_COUNT], admitted;
        uint64_t steps, packets;
        char violation[256];
        char *story;
        size_t story_length;
        struct todo todo;
};

/* --- Agenda --- */

bool world_chance(struct world *w, double p);
span world_random_span(struct world *w, span from, span to);
/* Returns the current time on the machine's clock. */
instant machine_clock(const struct world *w, const struct machine *m);
/* Returns the true time at which the machine's clock will show `t`. */
int64_t machine_truth(const struct machine *m, instant t);
/* Schedules `h` after the delay `in`. The agenda takes ownership of the packet reference or the data in
 * `h`. */
void world_happen(struct world *w, span in, struct happening h);
struct happening world_next_happening(struct world *w); /* removes the earliest event, which must exist */
/* Queues `h` for a paused core. The event behaves as if its delivery were retried every 200 us until
 * machine_wakes() is called. */
void machine_keep(struct world *w, struct machine *m, const struct happening *h);
/* Ends the pause of the core. Each queued event is delivered at its first retry at or after the true time
 * `from`. */
void machine_wakes(struct world *w, struct machine *m, int64_t from);

/* --- Machine --- */

uint64_t world_founders(const struct world *w);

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
void machine_step(struct world *w, struct machine *m, struct cluster_event *ev);
void machine_boot(struct world *w, struct machine *m);
/* Begins to write the node's state file, unless a write is already in progress. */
void machine_save(struct world *w, struct machine *m);
/* Starts a new havend on a machine that is already powered on. */
void machine_boot_haven(struct world *w, struct machine *m);
void machine_boot_core(struct world *w, struct machine *m, bool first);
/* Tells the core whether the node is eligible for the group, and continues a start that was waiting for a
 * prerequisite. */
void machine_tell_fit(struct world *w, struct machine *m, uint8_t g);
void machine_kill_core(struct world *w, struct machine *m, span back_after);
/* Returns the index of the world's group `g` in the node's settings, or -1 if the settings do not have the
 * group. */
int machine_group(const struct world *w, const struct machine *m, uint8_t g);

/* --- The lock --- */

/* Tells the core whether the node's program requests the lock. Also called for a core that has just
 * started. */
void machine_tell_asks(struct world *w, struct machine *m);
/* Returns whether exactly one requesting node holds the lock, or no node requests or holds it. */
bool lock_settled(const struct world *w);

/* --- Supervisor --- */

/* Recomputes when the supervisor will release the node's groups. Must be called whenever the lease or the set
 * of held groups has changed. */
void supervisor_watch(struct world *w, struct machine *m);
/* Releases all groups that the node still holds. Called when `release_at` is reached. */
void supervisor_release(struct world *w, struct machine *m);

/* --- Fence devices and watchdogs --- */

void machine_fence(struct world *w, struct machine *m, uint8_t target);
void machine_watchdog_arm(struct world *w, struct machine *m);
/* Passes the result of a fencing operation to the fence arbiter, if the world uses that arbiter. */
void world_fence_told(struct world *w, uint8_t node, bool off);
/* Tells the fence arbiter on node `by` that an operator has confirmed that `node` is off. */
void world_fence_confirmed(struct world *w, uint8_t by, uint8_t node);
void world_on_fence(struct world *w, const struct happening *h);
void world_on_watchdog(struct world *w, const struct happening *h);

/* --- Network --- */

void world_send(struct world *w, uint8_t from, uint8_t to, const struct message *m);
void world_deliver(struct world *w, const struct happening *h);
void packet_drop(struct world *w, struct packet *p); /* drops one reference; `p` may be NULL */
void packets_end(struct world *w);
bool world_cut_off(const struct world *w, uint8_t from, uint8_t to); /* all links are cut */
void world_flap(struct world *w, const struct happening *h);

/* --- Real state and invariants --- */

const char *world_name(const struct world *w, uint8_t node);
void world_violate(struct world *w, enum violation v, const char *what, uint8_t a, uint8_t b);
/* Returns the number of nodes that hold the group. *ret_first is set to the first holder, if any. *ret_second
 * is set to the last holder if there are several. */
int world_holders(const struct world *w, uint8_t g, uint8_t *ret_first, uint8_t *ret_second);
/* Updates the time statistics up to the true time `until`. Must be called before any change that affects
 * them. */
void world_account(struct world *w, int64_t until);
/* Records the current time in `apart` if any node is cut off or paused. Must be called before such a fault
 * ends. */
void world_note_apart(struct world *w);
void world_check_step(struct world *w, struct machine *m);
/* Checks the start order of the groups. Must be called before group `g` is started. */
void world_check_order(struct world *w, const struct machine *m, uint8_t g);
/* Checks that `m` may resume the frozen group under `epoch` (rules 42 and 43). */
void world_check_resume(struct world *w, const struct machine *m, uint8_t g, struct epoch epoch);
/* Records that a write of the group was acknowledged. */
void world_note_write(struct world *w, uint8_t g);
void machine_set_exclusive(struct world *w, struct machine *m, uint8_t g, bool held);
