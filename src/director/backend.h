/* The interface between a director and the backend that holds its load balancing table: IPVS (ipvs/backend.c)
 * or nftables (nft/backend.c). Private to src/director.
 *
 * director.c handles the commands, the plan and the timing. A backend knows how to read and change the
 * kernel's table. It works in steps of a few milliseconds each, and reports the outcome of its task with
 * director_finish_task() or director_fail_task(). All functions run in the event loop's thread. */
#pragma once

#include "base/instant.h"
#include "director/lb_table.h"

struct director;

/* `init`, `prepare_standby`, `remove_standby_table`, `is_busy` and `next_deadline` may be NULL. */
struct director_backend_ops {
        const char *name; /* "ipvs" or "nft" */
        bool counts_bytes;
        /* True if the backend can load the load balancing table into the kernel of a standby node, ahead of a
         * failover. */
        bool can_preload;

        /* Initializes the backend's state without touching the kernel. Called for every backend when the
         * director is created, including the backends that will not be used. */
        void (*init)(struct director *d);
        void (*free)(struct director *d);
        /* Prepares the selected backend on a node where the director might be started later. */
        void (*prepare_standby)(struct director *d);
        /* Removes the table of a standby director from the kernel, for director_remove_standby_table(). */
        void (*remove_standby_table)(struct director *d);
        /* Performs the next step of `d->task`. Called repeatedly until the task has ended. */
        void (*step_task)(struct director *d);
        /* Writes to the kernel the services whose desired state has changed (farm_pop_changed_service()), and
         * starts a verification of the whole table when one is due. Called between tasks, if the director is
         * active or keeps a preloaded table on a standby node. */
        void (*maintain_table)(struct director *d);
        /* Returns true while an asynchronous operation is running. No step is scheduled during that time, so
         * the backend must call director_reschedule() when the operation ends. */
        bool (*is_busy)(const struct director *d);
        /* Returns the time at which the backend itself needs maintain_table() to run again, even if no server
         * changes, or INSTANT_NEVER. */
        instant (*next_deadline)(const struct director *d);
        /* Reads the director's services and their counters, for director_read_table(). `*ret_age` is the age
         * of the result. If the result is more than a second old, a refresh is scheduled. */
        int (*read_table)(struct director *d, struct lb_table *ret_table, size_t *ret_foreign, span *ret_age);
};

extern const struct director_backend_ops director_ipvs_backend, director_nft_backend;

/* Returns false if the kernel has no IPVS, even after an attempt to load the module. */
bool director_ipvs_is_available(struct director *d);
/* Returns whether a previous director process might have left its load balancing table in nftables. */
bool director_nft_was_used(const struct director *d);
