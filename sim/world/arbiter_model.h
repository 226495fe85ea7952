/* Simulated arbiters (quorum tiebreakers). Each type of arbiter is a model, which is a table of callbacks.
 *
 * A model simulates the real arbiter: a third machine, the sectors of a disk, a key in etcd, or just a simple
 * rule. Each model has its own private state, schedules its own events and has its own faults. The larger
 * models have their own files, such as witness.c and disk_arbiter.c. To add a model, write its file,
 * declare the model below, add it to the table in arbiter_model.c, and list the file in meson.build. The rest
 * of the simulator needs no change.
 *
 * A model may access the internals of the world (world_internal.h). It delivers replies to a node's core with
 * machine_process_event(), which drops them if the core is down or paused. For anything that takes time, the
 * model schedules an event with arbiter_model_schedule_event(). */
#pragma once

#include "world/world_internal.h"

#include "cluster/arbiter/witness_vote.h"
#include "quorum/disk/voter.h"
#include "world/world.h"

struct arbiter_model {
        const char *name; /* as in `--arbiter NAME` */
        const char *description;
        enum cluster_arbiter_type type; /* the arbiter type in the nodes' settings */
        bool votes_if_odd;              /* also votes if the number of nodes is odd */
        span failover_overhead;         /* time that the arbiter's operations add to a failover */

        /* Allocate and free the model's private state (`self`) together with the world. Both are NULL if the
         * model has no state. */
        void *(*create)(struct world *w);
        void (*destroy)(struct world *w, void *self);
        /* Adjusts a node's settings before they are passed to the state machine. May be NULL. */
        void (*adjust_settings)(const struct world *w, struct cluster_settings *s);

        /* Handles the request in w->output.arbiter_request from the core of `node`. All other output of that
         * node's state machine has already been processed, so the model may immediately call
         * machine_process_event() for any node. The first such call overwrites w->output. */
        void (*on_request)(struct world *w, void *self, uint8_t node);
        /* Handles an event that the model has scheduled. If h->incarnation differs from
         * machine[node].incarnation, the haven-core process for which the event was scheduled has exited.
         * h->data is freed afterwards, unless the model takes ownership and sets it to NULL. */
        void (*on_event)(struct world *w, void *self, struct sim_event *event);
        /* Called after each event that a node's state machine has processed, once shared memory has been
         * updated. This is for an arbiter that observes the nodes without being asked. May be NULL. */
        void (*on_step)(struct world *w, void *self, uint8_t node);
        /* on_core_start() is called before the first step of a new core. on_core_exit() is called when the
         * node loses power (`power` is true) or its core is killed. Either may be NULL. */
        void (*on_core_start)(struct world *w, void *self, uint8_t node);
        void (*on_core_exit)(struct world *w, void *self, uint8_t node, bool power);

        /* inject_fault() injects one random fault, and repair() repairs all faults. Both are NULL if the
         * model has no faults. */
        void (*inject_fault)(struct world *w, void *self);
        void (*repair)(struct world *w, void *self);

        /* Cuts or restores a node's connection to the arbiter. NULL if there is no such connection. */
        void (*cut_link)(void *self, uint8_t node, bool cut);
        /* For strong arbiters only. Returns the newest version of the replicated state that the arbiter
         * stores. */
        struct version (*stored_version)(const struct world *w, const void *self);
        /* Backs up, restores or deletes the arbiter's persistent state. NULL for the disk arbiter, whose
         * state consists of the nodes' own records. */
        void (*change_state)(struct world *w, void *self, enum arbiter_state_op operation);
};

/* Votes for every node that asks, so it cannot prevent split brain. */
extern const struct arbiter_model arbiter_none;
/* Votes for every node that reaches the ping targets, so it cannot prevent split brain. */
extern const struct arbiter_model arbiter_ping;
extern const struct arbiter_model arbiter_majority; /* no tiebreaker; it is never asked */
extern const struct arbiter_model arbiter_witness;
extern const struct arbiter_model arbiter_etcd;

extern const struct arbiter_model arbiter_disk; /* defined in disk_arbiter.c */

extern const struct arbiter_model arbiter_fence; /* Works only with two nodes, so `--arbiter all` omits it. */

/* Two arbiters, between which an operator changes (arbiter_change.h). Both are strong, or the first is weak. */
extern const struct arbiter_model arbiter_changing, arbiter_changing_weak;
bool arbiter_model_is_changing(const struct arbiter_model *model);

/* Returns the model with this name, or NULL. arbiter_model_print_all() prints the names. */
const struct arbiter_model *arbiter_model_find(const char *name);
void arbiter_model_print_all(FILE *out);
size_t arbiter_model_count(void);
const struct arbiter_model *arbiter_model_at(size_t i);

/* Schedules a call of the model's on_event() after the delay `in`. `data` is NULL or comes from malloc(), and
 * the event queue takes ownership of it. */
void arbiter_model_schedule_event(struct world *w, span in, uint8_t node, uint32_t serial, void *data);

/* The network path between the nodes and an arbiter on another machine. It has the same loss and delay as the
 * heartbeat links. */
struct arbiter_network_path {
        bool is_tcp; /* TCP: a lost packet is retransmitted, and arrives late */
        bool cut[WORLD_NODES_MAX];
        span request_delay[WORLD_NODES_MAX]; /* additional delay of each node's requests */
        span reply_delay[WORLD_NODES_MAX];   /* additional delay of the replies to each node */
};
/* Sends `data` from `node` to the arbiter if `there` is set, and in the other direction otherwise. on_event()
 * is called when the data arrives. Returns false if the path is cut or the packet is lost; the caller then
 * still owns `data`. */
bool arbiter_model_transmit(struct world *w, const struct arbiter_network_path *path, uint8_t node,
                            bool there, void *data);
/* Delivers the arbiter's reply to the node's core. `asked` is the time of the request on the node's clock. */
void arbiter_model_deliver_reply(struct world *w, uint8_t node, const struct witness_reply *reply,
                                 instant asked);

/* --- Called when the world is created and destroyed --- */

void arbiter_model_create(struct world *w);
void arbiter_model_destroy(struct world *w);

/* Lets scenarios and schedules change the arbiter. The world must have arbiter_changing or
 * arbiter_changing_weak. */

/* Asks the nodes to record the arbiter, and returns false until all have confirmed that. Then writes arbiter 0
 * (the initial one) or 1 to the node's file, and restarts its haven-core if that is a change. */
bool world_configure_arbiter(struct world *w, uint8_t node, uint8_t which);
/* Begins, continues or reverses a change on most of the nodes. */
void world_change_arbiter_randomly(struct world *w);

/* Lets scenarios control the simulated arbiter disk. These functions require a world with arbiter_disk. */

/* Sets an additional delay for each phase of the node's disk operations: the write, the read and the
 * completion. */
void world_disk_set_delay(struct world *w, uint8_t node, span more);
/* Sets whether the node's writes are held back, so that they do not reach the disk. */
void world_disk_hold_writes(struct world *w, uint8_t node, bool hold);
/* Completes the node's pending write, the read that follows it, and the delivery of the result, all at this
 * instant. A write must be pending. */
void world_disk_complete_write(struct world *w, uint8_t node);
/* Returns the record of the node's pending write, or NULL if there is none. */
const struct disk_record *world_disk_pending_write(const struct world *w, uint8_t node);

/* Lets scenarios control the network path to etcd. These functions require a world with arbiter_etcd. */

/* Sets an additional delay for each request from the node to etcd (`there`) and for each reply (`back`). A
 * lease renewal takes two requests. */
void world_etcd_set_delay(struct world *w, uint8_t node, span there, span back);
/* Returns the revision of the etcd key that stores the arbiter's state. */
int64_t world_etcd_revision(const struct world *w);

/* Lets scenarios control the simulated witness. These functions require a world with arbiter_witness. */

void world_witness_power_off(struct world *w);
void world_witness_power_on(struct world *w);
/* Sets an additional delay for the witness's disk writes. */
void world_witness_set_disk_delay(struct world *w, span more);
/* Sets an additional delay for the node's requests to the witness. */
void world_witness_delay_requests(struct world *w, uint8_t node, span more);
