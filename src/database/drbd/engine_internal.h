/* The state of the DRBD engine, shared by its files. */
#pragma once

#include "database/drbd/drbd.h"

/* The comparison of the copies (compare.c). Times are those of data_now_ms(). */
struct drbd_comparison {
        uint64_t due;                       /* When the next pass begins. */
        uint64_t size, remaining, position; /* In bytes; `remaining` is 0 between two passes. */
        uint64_t slice_began, slice_ended;
        uint64_t written_bytes; /* As DRBD showed it when the last slice began. */
        unsigned failure_count; /* Consecutive slices that could not be started. */
        bool is_slice_running;
        bool is_requested; /* `haven volume verify` waits for the end of the pass. */
};

struct drbd_engine {
        struct drbd_setup setup;
        struct drbd_handler_socket handler;

        struct drbd_state state;
        bool state_valid; /* The last attempt to read `state` succeeded. */
        struct data_observed_state last_observed;
        /* `waited_for_peer`: at the last inspection, the cluster required this primary to wait for the peer's
         * acknowledgments. `peer_unreachable`: the cluster has dropped that requirement, but DRBD still
         * considers the peer connected. */
        bool waited_for_peer, peer_unreachable;
        /* Time since which I/O has stayed suspended although the peer is no longer synchronous and no
         * fence-peer request is pending; otherwise 0. */
        uint64_t suspended_since;
        uint64_t stale_since;     /* Time since which the node has had no current cluster state, or 0. */
        uint64_t detach_deadline; /* End of the wait for the detach that is in progress, or 0. */

        uint64_t show_next, restore_next;
        bool unsafe_options;    /* The last `drbdsetup show` has shown an option that can lose writes. */
        bool needs_adjust;      /* The kernel uses an outdated configuration. */
        bool probed;            /* get-gi has read the metadata, so the next four fields are valid. */
        bool has_metadata;      /* The disk has DRBD metadata. */
        bool never_synced;      /* The disk was never synchronized. */
        bool has_existing_data; /* The disk was never synchronized, but contains data. */
        /* The disk holds older data than it once did: its metadata lacks the DRBD generation identifier that
         * haven's state file records. */
        bool data_outdated;
        /* State of the device when `drbdadm get-gi` was last started. */
        struct drbd_state probed_state;
        /* haven-data has been running since the last get-gi, and has not seen the device as primary. */
        bool stayed_secondary;
        bool wrote_alone; /* get-gi has shown a data generation that the peer does not have. */
        bool attached;    /* The disk has been attached since the device was created. */
        uint64_t connect_next, up_next, probe_next;
        uint64_t
                first_connection_deadline; /* Until then, the first promotion of a volume waits for the peer. */
        unsigned failure_count;            /* Consecutive failed commands. */
        unsigned failed_promotions;        /* Consecutive failed promotions. */
        bool detached;                     /* haven detached the disk; the disk has not failed. */
        bool needs_mkfs;                   /* A file system must be created before the device is used. */
        bool resize_checked;               /* check-resize has run since the last get-gi. */
        struct drbd_snapshot snapshot;
        struct drbd_refusal refusal;
        struct drbd_comparison comparison;
};

/* Returns the engine's state. The engine must have been initialized. */
static inline struct drbd_engine *drbd_get_engine(struct data_context *d)
{
        return d->engine_state;
}
/* Returns the peer's name for messages, or "the other node" if no peer is configured. */
const char *drbd_peer_name(const struct data_context *d);
/* Returns true if DRBD is connected to the peer and the peer has an attached disk. */
bool drbd_is_peer_connected(const struct drbd_engine *drbd);
/* Returns true if DRBD is connected, and takes both disks for up to date. */
bool drbd_are_disks_synchronized(const struct drbd_engine *drbd);
/* Returns true if the disk holds complete data that a resynchronization could overwrite. */
bool drbd_has_data_to_lose(const struct drbd_engine *drbd);
/* Translates `goal` and the cluster's instructions into the input of plan.c. */
struct drbd_desired_state drbd_build_desired_state(const struct data_context *d, enum data_goal goal);
/* Implements data_engine.inspect(). Also replies to pending fence-peer requests. Keeps the previous
 * observation if the device's state cannot be read. */
void drbd_inspect_device(struct data_context *d);

/* --- compare.c --- */

/* Forgets the pass if the replica is not synchronous, and reports the differences that DRBD has found. */
void drbd_compare_inspect(struct data_context *d, struct drbd_engine *drbd);
void drbd_compare_show_progress(struct data_context *d, const struct drbd_engine *drbd);
/* Takes one step of a pass, if one is due. */
enum data_step_result drbd_compare_step(struct data_context *d, struct drbd_engine *drbd);
/* Processes the result of the job "verify". `error` is NULL if the job has succeeded. */
void drbd_compare_handle_job_result(struct data_context *d, struct drbd_engine *drbd, const char *error);
/* `haven volume verify`; see `begin_operation` and `follow_operation` in engine.h. */
bool drbd_compare_begin(struct data_context *d, struct drbd_engine *drbd);
enum data_step_result drbd_compare_follow(struct data_context *d, struct drbd_engine *drbd);

/* --- suspect.c --- */

/* Updates `suspect` and `resync_peer` in the state file, and ends the epoch of a primary whose disk is suspect. */
void drbd_suspect_inspect(struct data_context *d, struct drbd_engine *drbd);
/* Returns true if the disk is suspect and may be overwritten now. */
bool drbd_must_reset_disk(const struct data_context *d);
/* `haven volume rebuild`. */
bool drbd_rebuild_begin(struct data_context *d, struct drbd_engine *drbd, bool accept_loss);
enum data_step_result drbd_rebuild_follow(struct data_context *d, struct drbd_engine *drbd);
