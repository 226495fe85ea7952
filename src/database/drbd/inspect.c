/* Observes the DRBD device for the engine in drbd.c: reports the state of the local data and of the peer,
 * and replies to DRBD's fence-peer requests. */
#include "database/drbd/engine_internal.h"

#include "base/file.h"
#include "database/drbd/drbd.h"
#include "database/keep_data.h"

#include <string.h>

/* --- Querying the state --- */

/* The state of a device comes from drbdsetup for DRBD 9, and from /proc/drbd for DRBD 8.4. */

#define PROC_DRBD_BUFFER_SIZE (256 * 1024) /* /proc/drbd has 200 to 400 bytes for each device. */

static bool is_unknown_resource_error(const char *message)
{
        return strcasestr(message, "no such resource") != nullptr ||
               strcasestr(message, "unknown resource") != nullptr;
}

static bool query_drbdsetup(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state)
{
        char message[DRBD_OUTPUT_SIZE];
        char *argv[] = {(char *)at->drbdsetup, "events2", "--now", "--statistics", (char *)resource, nullptr};
        int status = drbd_run_program(argv, message);

        if (status < 0 || (status > 0 && !is_unknown_resource_error(message)))
                return false;
        drbd_state_parse_events(status == 0 ? message : "", ret_state);
        return true;
}

static bool read_proc_drbd(const struct drbd_setup *at, struct drbd_state *ret_state)
{
        static char message[PROC_DRBD_BUFFER_SIZE];

        if (file_read_text(DRBD_PROC_PATH, message, sizeof(message)) <= 0)
                return false;
        drbd_state_parse_proc(message, at->minor, ret_state);
        return true;
}

/* Reads the state of the device. On failure, returns false and leaves `ret_state`
 * unchanged. */
static bool drbd_query_state(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state)
{
        return at->version >= 9 ? query_drbdsetup(at, resource, ret_state) : read_proc_drbd(at, ret_state);
}

/* --- Inspection --- */

#define FENCE_REQUEST_TIMEOUT_MS 2000
/* Longest wait for a detach, which never completes if the disk hangs. */
#define DETACH_TIMEOUT_MS 30000
/* A replica keeps trying to connect for this long without a current cluster state, which is enough for an
 * election and too short for an operator's choice. */
#define STALE_STATE_GRACE_MS 5000

/* Returns true if DRBD could take this node's invalid data for the newer data, and overwrite the peer's. Once
 * the peer has been promoted alone, DRBD reports a split brain instead, which the peer wins. A suspect disk
 * needs new metadata first. */
static bool might_overwrite_peer(const struct data_context *d, const struct drbd_engine *drbd)
{
        return drbd->state.connection != DRBD_CONNECTED &&
               (d->persistent.suspect ||
                (d->persistent.unproven && drbd->wrote_alone && !d->desired.superseded));
}

static void refresh_device_state(struct data_context *d, struct drbd_engine *drbd)
{
        drbd->state_valid = drbd_query_state(&drbd->setup, d->settings.resource, &drbd->state);
        if (!drbd->state_valid)
                return;
        drbd->state.never_synced = drbd->never_synced;
        if (!drbd->state.detaching)
                drbd->detach_deadline = 0;
        else if (drbd->detach_deadline == 0)
                drbd->detach_deadline = data_now_ms() + DETACH_TIMEOUT_MS;
        drbd->handler.split_brain &= drbd->state.connection != DRBD_CONNECTED;
        drbd->attached = drbd->state.exists && (drbd->attached || drbd->state.disk >= DRBD_DISK_INCONSISTENT);
        /* After a promotion outside haven, the data is unknown until its generation has been read again. */
        if (drbd->state.primary && drbd->stayed_secondary && !d->promoting)
                drbd->probed = false, drbd->probe_next = 0;
        drbd->stayed_secondary &= !drbd->state.primary;
        if (drbd->state.primary)
                drbd_snapshot_forget(d);
}

bool drbd_is_peer_connected(const struct drbd_engine *drbd)
{
        return drbd->state.connection == DRBD_CONNECTED && drbd->state.peer_disk >= DRBD_DISK_INCONSISTENT &&
               drbd->state.peer_disk != DRBD_DISK_UNKNOWN;
}

bool drbd_are_disks_synchronized(const struct drbd_engine *drbd)
{
        return drbd->state.connection == DRBD_CONNECTED && drbd->state.disk == DRBD_DISK_UP_TO_DATE &&
               drbd->state.peer_disk == DRBD_DISK_UP_TO_DATE;
}

static bool has_valid_primary_epoch(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_PRIMARY &&
               (epoch_compare(d->desired.epoch, d->persistent.led) > 0 ||
                (epoch_equal(d->desired.epoch, d->persistent.led) && !d->persistent.left));
}

bool drbd_has_data_to_lose(const struct drbd_engine *drbd)
{
        if (drbd->never_synced)
                return drbd->has_existing_data;
        /* Once DRBD is connected, any resynchronization has begun. */
        return !drbd->state.exists ||
               (drbd->state.connection != DRBD_CONNECTED && drbd->state.disk != DRBD_DISK_INCONSISTENT);
}

/* Returns true if a replica must not be connected, because its data might have to be kept (replication rule
 * K12). Data from before DRBD waits for the first choice. If it were connected, DRBD would overwrite it at the
 * peer's promotion, before this node could act. */
static bool must_stay_disconnected(const struct data_context *d, const struct drbd_engine *drbd)
{
        if (!d->settings.keep || !drbd_has_data_to_lose(drbd))
                return false;
        if (drbd->never_synced && d->desired.owner != drbd->setup.peer)
                return true;
        if (d->desired.stale && drbd->state.exists && drbd->state.connection == DRBD_CONNECTING)
                return data_now_ms() > drbd->stale_since + STALE_STATE_GRACE_MS;
        return data_must_be_kept(d);
}

struct drbd_desired_state drbd_build_desired_state(const struct data_context *d, enum data_goal goal)
{
        const struct drbd_engine *drbd = d->engine_state;

        return (struct drbd_desired_state){
                .goal = goal,
                .holds_connection = d->desired.unconfirmed || d->desired.slow != 0 || d->persistent.suspect ||
                                    d->persistent.resync_peer,
                .peer_slow = d->desired.slow != 0,
                .resync_peer = d->persistent.resync_peer,
                .must_reset = goal == DATA_GOAL_REPLICA && drbd_must_reset_disk(d),
                .detach_overdue = drbd->detach_deadline != 0 && data_now_ms() > drbd->detach_deadline,
                .peer_removed =
                        goal == DATA_GOAL_PRIMARY && !(d->desired.wait & ~(UINT64_C(1) << d->settings.self)),
                .peer_unreachable = drbd->peer_unreachable,
                .force_primary = d->desired.begin != DATA_START_VERIFIED,
                .no_fence_request = drbd->suspended_since != 0 &&
                                    data_now_ms() - drbd->suspended_since > FENCE_REQUEST_TIMEOUT_MS,
                .may_fail_writes = d->desired.lost,
                .stay_disconnected = goal == DATA_GOAL_REPLICA &&
                                     (must_stay_disconnected(d, drbd) || might_overwrite_peer(d, drbd)),
                .discard_local_writes = drbd->handler.split_brain && drbd->setup.peer != DATA_NO_NODE &&
                                        d->desired.owner == drbd->setup.peer,
                .in_sync_set = goal == DATA_GOAL_REPLICA && d->desired.committed &&
                               drbd->setup.peer != DATA_NO_NODE && d->desired.owner == drbd->setup.peer &&
                               d->desired.set >> d->settings.self & 1};
}

/* Replies to fence-peer requests, in which DRBD asks whether it may continue without the peer. It may do so
 * only after the cluster has committed the peer's removal from the synchronous set (replication rule K2). */
static void reply_to_fence_requests(struct data_context *d, struct drbd_engine *drbd)
{
        struct drbd_desired_state desired = drbd_build_desired_state(d, d->desired.goal);
        bool entered = epoch_equal(d->desired.epoch, d->persistent.led) && !d->persistent.left;
        bool waits = d->desired.goal == DATA_GOAL_PRIMARY && !desired.peer_removed;
        int reply = drbd_choose_fence_reply(&drbd->state, &desired, entered);

        drbd->peer_unreachable = d->desired.goal == DATA_GOAL_PRIMARY &&
                                 drbd->state.connection == DRBD_CONNECTED &&
                                 (drbd->peer_unreachable || (drbd->waited_for_peer && !waits));
        drbd->waited_for_peer = waits;
        if (drbd->handler.pending_count > 0 && reply != DRBD_FENCE_PENDING) {
                if (reply == DRBD_FENCE_PEER_OUTDATED)
                        data_log_event(
                                d,
                                "continuing without %s, which is no longer a synchronous replica; writes are now stored on this node only",
                                drbd_peer_name(d));
                drbd_handler_reply_all(&drbd->handler, reply);
                drbd->suspended_since = data_now_ms();
        }
        if (!drbd->state.primary || !drbd->state.io_suspended || !desired.peer_removed ||
            drbd->handler.pending_count > 0)
                drbd->suspended_since = 0;
        else if (drbd->suspended_since == 0)
                drbd->suspended_since = data_now_ms();
}

/* Classifies a disk that DRBD has never synchronized as empty or as holding data. The disk holds data if it
 * was written before DRBD was set up. It also does if the first promotion was interrupted: haven's state file
 * then has a history of epochs, but no DRBD generation identifier. */
static enum data_replica_state classify_unsynced_disk(const struct data_context *d,
                                                      const struct drbd_engine *drbd)
{
        bool begun = data_state_node_ever_had_data(&d->persistent) && d->persistent.note[0] == '\0';

        return drbd->has_existing_data || begun ? DATA_REPLICA_UNVERIFIED : DATA_REPLICA_EMPTY;
}

static enum data_replica_state classify_local_data(const struct data_context *d,
                                                   const struct drbd_engine *drbd)
{
        if (!drbd->probed || !drbd->has_metadata)
                return DATA_REPLICA_UNKNOWN;
        if (!drbd->state.exists)
                return drbd->never_synced ? classify_unsynced_disk(d, drbd) : DATA_REPLICA_UNKNOWN;
        switch (drbd->state.disk) {
        case DRBD_DISK_ATTACHING: return DATA_REPLICA_UNKNOWN;
        case DRBD_DISK_DETACHED:
                return drbd->detached || !drbd->attached ? DATA_REPLICA_UNKNOWN : DATA_REPLICA_STALE;
        /* Incomplete data counts as no data unless a peer is connected that can complete it. */
        case DRBD_DISK_INCONSISTENT:
                return drbd->never_synced             ? classify_unsynced_disk(d, drbd)
                       : drbd_is_peer_connected(drbd) ? DATA_REPLICA_STALE
                                                      : DATA_REPLICA_EMPTY;
        case DRBD_DISK_OUTDATED: return DATA_REPLICA_STALE;
        default:
                return d->persistent.suspect || (drbd->data_outdated && !drbd->state.primary)
                               ? DATA_REPLICA_STALE
                               : DATA_REPLICA_UNVERIFIED;
        }
}

/* Returns true while `drbdadm resume-io` runs. The command lets writes continue without the peer and may take
 * effect late, so the peer must not become synchronous until the command has exited (replication rule K1: a
 * synchronous replica has every acknowledged write). */
static bool is_resuming_io(const struct data_context *d)
{
        return data_job_is_running(d) && strcmp(d->job.name, "resume-io") == 0;
}

static void report_peer_state(struct data_context *d, const struct drbd_engine *drbd)
{
        const uint64_t peer = UINT64_C(1) << drbd->setup.peer;
        /* With unsafe options, the peer counts as absent. It leaves the synchronous set unless they are restored in time. */
        const bool linked = drbd_is_peer_connected(drbd) &&
                            !(drbd->state.primary && (drbd->state.asynchronous || drbd->unsafe_options));
        struct data_replica_progress *f = &d->observed.replica[drbd->setup.peer];

        if (linked || (drbd->state.primary && drbd->state.io_suspended) ||
            (!drbd->state.primary && d->desired.wait & peer))
                d->observed.waits = peer;
        if (linked && drbd->state.peer_disk == DRBD_DISK_UP_TO_DATE && !is_resuming_io(d))
                d->observed.complete = peer;
        if (linked)
                d->observed.answers = peer;
        if (!drbd->state.primary)
                return;
        d->observed.reported_replicas = peer;
        f->stream = !linked                ? DATA_STREAM_DISCONNECTED
                    : d->observed.complete ? DATA_STREAM_STREAMING
                                           : DATA_STREAM_CATCHING_UP;
        f->behind_bytes = drbd->state.out_of_sync_bytes;
}

/* Handles a failed disk. The data is marked as invalid, because the disk could come back with its old
 * contents and look up to date (replication rule K7). A primary also gives up its role (rule K5), although
 * DRBD could keep serving from the peer's disk. Otherwise this node could later remove the peer, which has
 * the only remaining copy, from the synchronous set. */
static void handle_disk_failure(struct data_context *d, const struct drbd_engine *drbd)
{
        if (!d->persistent.unproven && data_state_node_ever_had_data(&d->persistent))
                (void)data_invalidate_replica(d);
        if (!drbd->state.primary || d->persistent.left)
                return;
        data_set_status(d, "the backing disk %s is detached or has failed; see dmesg", d->settings.disk);
        data_end_primary_epoch(d);
}

/* Returns true while `drbdadm primary` runs. The kernel shows the new role before it makes the device
 * writable, so the group must not mount the device until the command has exited. A promotion that the cluster
 * no longer wants does not count, because the device must then be reported as primary until it is demoted. */
static bool is_being_promoted(const struct data_context *d)
{
        return d->promoting && has_valid_primary_epoch(d) && data_job_is_running(d) &&
               strcmp(d->job.name, "primary") == 0;
}

/* Returns true if the node has entered an epoch in which it will not be promoted after all. */
static bool is_promotion_abandoned(const struct data_context *d, const struct drbd_engine *drbd)
{
        if (drbd->state.primary || (data_job_is_running(d) && strcmp(d->job.name, "primary") == 0))
                return false;
        return d->desired.goal != DATA_GOAL_PRIMARY || !epoch_equal(d->desired.epoch, d->persistent.led) ||
               (d->desired.begin == DATA_START_VERIFIED && d->observed.data == DATA_REPLICA_STALE);
}

static void report_device_state(struct data_context *d, const struct drbd_engine *drbd)
{
        bool starting = drbd->needs_mkfs || is_being_promoted(d);

        d->observed.role = !drbd->state.exists    ? DATA_ROLE_DOWN
                           : !drbd->state.primary ? DATA_ROLE_REPLICA
                           : starting             ? DATA_ROLE_STARTING
                                                  : DATA_ROLE_PRIMARY;
        d->observed.data = classify_local_data(d, drbd);
        d->promoting &= !is_promotion_abandoned(d, drbd);
        if (d->observed.data == DATA_REPLICA_EMPTY)
                data_note_marking_withheld(d);
        if (d->observed.data == DATA_REPLICA_STALE && drbd->state.disk == DRBD_DISK_DETACHED)
                handle_disk_failure(d, drbd);
        if (drbd->setup.peer != DATA_NO_NODE)
                report_peer_state(d, drbd);
}

void drbd_inspect_device(struct data_context *d)
{
        struct drbd_engine *drbd = drbd_get_engine(d);

        drbd->stale_since = !d->desired.stale        ? 0
                            : drbd->stale_since != 0 ? drbd->stale_since
                                                     : data_now_ms();
        drbd_handler_accept_requests(&drbd->handler);
        refresh_device_state(d, drbd);
        if (drbd->state_valid) {
                drbd_suspect_inspect(d, drbd);
                reply_to_fence_requests(d, drbd);
                report_device_state(d, drbd);
                drbd_compare_inspect(d, drbd);
                drbd->last_observed = d->observed;
        } else { /* A failed query, as on a busy machine, must not change the reported state. */
                memcpy(drbd->last_observed.text, d->observed.text, sizeof(d->observed.text));
                d->observed = drbd->last_observed;
        }
        drbd_setup_update(d, &drbd->setup);
        drbd_refusal_update(d, &drbd->refusal, drbd->setup.minor, drbd_peer_name(d),
                            drbd_is_peer_connected(drbd));
        /* If the data is usable, report the new epoch to the cluster even before the promotion. DRBD may
         * refuse the promotion until the cluster has removed the peer from the synchronous set. The peer cannot take the
         * group back after that, so this node must have entered the epoch (replication rule K3). */
        if (d->observed.role != DATA_ROLE_PRIMARY && d->observed.data == DATA_REPLICA_UNVERIFIED &&
            has_valid_primary_epoch(d) &&
            (d->desired.begin != DATA_START_VERIFIED || (d->promoting && !d->persistent.unproven)))
                d->observed.epoch = d->desired.epoch;
}
