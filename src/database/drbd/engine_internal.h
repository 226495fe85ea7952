/* The state of the DRBD engine, shared by drbd.c and inspect.c. */
#pragma once

#include "database/drbd/drbd.h"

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
/* Returns true if the disk holds complete data that a resynchronization could overwrite. */
bool drbd_has_data_to_lose(const struct drbd_engine *drbd);
/* Translates `goal` and the cluster's instructions into the input of plan.c. */
struct drbd_desired_state drbd_build_desired_state(const struct data_context *d, enum data_goal goal);
/* Implements data_engine.inspect(). Also replies to pending fence-peer requests. Keeps the previous
 * observation if the device's state cannot be read. */
void drbd_inspect_device(struct data_context *d);
