/* Chooses the next action for a DRBD device from its observed and desired state. The functions have no side
 * effects; drbd.c carries out the actions. */
#include "database/drbd/drbd.h"

static struct drbd_plan plan_action(enum drbd_action action)
{
        return (struct drbd_plan){.action = action};
}

static struct drbd_plan plan_wait(const char *why)
{
        return (struct drbd_plan){.action = DRBD_ACTION_WAIT, .wait_reason = why};
}

/* Returns the reason why the local data does not permit a promotion, or NULL if it does. */
static const char *find_promotion_blocker(const struct drbd_state *s,
                                          const struct drbd_desired_state *desired)
{
        switch (s->disk) {
        case DRBD_DISK_DETACHED:
                return "cannot become primary: the backing disk is detached or has failed; see dmesg";
        case DRBD_DISK_ATTACHING: return "attaching the backing disk";
        case DRBD_DISK_INCONSISTENT:
                return desired->force_primary && s->never_synced
                               ? nullptr
                               : "cannot become primary: the data on this node is incomplete; make sure that the other node is online, so that DRBD can resynchronize the data";
        case DRBD_DISK_OUTDATED:
                return desired->force_primary
                               ? nullptr
                               : "cannot become primary: the data on this node is outdated; the other node might have newer data, so bring that node online";
        default: return nullptr;
        }
}

static struct drbd_plan plan_promotion(const struct drbd_state *s, const struct drbd_desired_state *desired)
{
        const char *why = find_promotion_blocker(s, desired);

        if (why)
                return plan_wait(why);
        if (s->connection == DRBD_CONNECTED && s->peer_primary)
                return desired->peer_removed
                               ? plan_action(DRBD_ACTION_DISCONNECT)
                               : plan_wait("waiting for the other node to give up the primary role");
        if (s->connection != DRBD_CONNECTED && !desired->peer_removed)
                return s->connection == DRBD_STANDALONE && !desired->holds_connection
                               ? plan_action(DRBD_ACTION_CONNECT)
                               : plan_wait(
                                         "waiting to become primary until the other node connects or the cluster stops counting that node as a synchronous replica");
        if (s->disk >= DRBD_DISK_CONSISTENT)
                return plan_action(DRBD_ACTION_PROMOTE);
        /* The promotion must be forced, which changes the disk state and the data generation. If DRBD is
         * trying to connect, disconnect first. During a handshake, the two nodes could otherwise compare
         * values from before and after the change, and each could decide to be the source of the
         * resynchronization. */
        return plan_action(s->connection == DRBD_CONNECTING ? DRBD_ACTION_DISCONNECT
                                                            : DRBD_ACTION_FORCE_PROMOTE);
}

/* Makes the writes that are waiting for the peer fail, by detaching the disk and then resuming I/O. The
 * detach is forced, because a normal detach would block too. However, DRBD crashes the kernel if the disk
 * completes a request after a forced detach, so the disk must be idle first.
 *
 * A forced detach completes in the background. Until then, resuming I/O starts a new data generation on the
 * disk, which DRBD reports as a split brain when the nodes reconnect. */
static struct drbd_plan plan_to_fail_suspended_writes(const struct drbd_state *s,
                                                      const struct drbd_desired_state *desired)
{
        if (s->detaching && !desired->detach_overdue)
                return plan_wait("waiting for DRBD to detach the backing disk");
        if (s->disk == DRBD_DISK_DETACHED)
                return plan_action(DRBD_ACTION_RESUME_IO);
        return s->io_pending ? plan_wait("waiting for the backing disk to complete pending writes")
                             : plan_action(DRBD_ACTION_DETACH);
}

static struct drbd_plan plan_for_primary(const struct drbd_state *s, const struct drbd_desired_state *desired)
{
        if (s->io_suspended && s->connection != DRBD_CONNECTED) {
                if (desired->may_fail_writes)
                        return plan_to_fail_suspended_writes(s, desired);
                if (desired->peer_removed && desired->no_fence_request)
                        return plan_action(DRBD_ACTION_RESUME_IO);
                return plan_wait(
                        "writes are suspended until the replica reconnects or the cluster decides to continue without the replica");
        }
        if (s->connection == DRBD_CONNECTED && desired->peer_removed && desired->peer_unreachable)
                return plan_action(DRBD_ACTION_DISCONNECT);
        if (s->connection != DRBD_STANDALONE)
                return plan_action(desired->peer_removed && (desired->peer_slow || desired->resync_peer)
                                           ? DRBD_ACTION_DISCONNECT
                                           : DRBD_ACTION_NONE);
        if (desired->resync_peer)
                return plan_action(DRBD_ACTION_INVALIDATE_PEER);
        return plan_action(desired->holds_connection ? DRBD_ACTION_NONE : DRBD_ACTION_CONNECT);
}

/* Demotes the device. Nothing is mounted when this is called, so no application depends on the writes that
 * are still suspended. */
static struct drbd_plan plan_demotion(const struct drbd_state *s, const struct drbd_desired_state *desired)
{
        return s->io_suspended && s->connection != DRBD_CONNECTED ? plan_to_fail_suspended_writes(s, desired)
                                                                  : plan_action(DRBD_ACTION_DEMOTE);
}

/* Returns true if the replica must not reconnect yet (replication rule K2). A replica that was down may lack
 * writes that it had confirmed but not yet stored. If it reconnected, DRBD would at once resume I/O on a
 * primary that is waiting for it, although the cluster still considers the replica synchronous. The replica
 * therefore reconnects only after it has been removed from the synchronous set. */
static bool must_delay_reconnect(const struct drbd_state *s, const struct drbd_desired_state *desired)
{
        return desired->in_sync_set && s->connection == DRBD_STANDALONE && s->disk != DRBD_DISK_UP_TO_DATE;
}

static struct drbd_plan plan_for_replica(const struct drbd_state *s, const struct drbd_desired_state *desired)
{
        if (s->primary)
                return plan_demotion(s, desired);
        /* Take the device down. Bringing it up again attaches the disk, which is the only way to undo
         * DRBD_ACTION_DETACH. */
        if (s->disk == DRBD_DISK_DETACHED || desired->must_reset)
                return plan_action(DRBD_ACTION_DOWN);
        if (desired->stay_disconnected && s->connection != DRBD_STANDALONE)
                return plan_action(DRBD_ACTION_DISCONNECT);
        if (desired->stay_disconnected)
                return plan_wait("not connecting until the cluster has decided which data the group uses");
        if (must_delay_reconnect(s, desired))
                return plan_wait(
                        "this replica might lack recent writes; it reconnects to the primary as soon as the cluster stops counting it as synchronous");
        if (s->connection == DRBD_STANDALONE && !desired->holds_connection)
                return plan_action(desired->discard_local_writes ? DRBD_ACTION_DISCARD_MY_DATA
                                                                 : DRBD_ACTION_CONNECT);
        return plan_action(DRBD_ACTION_NONE);
}

struct drbd_plan drbd_plan_next_action(const struct drbd_state *s, const struct drbd_desired_state *desired)
{
        if (!s->exists)
                return plan_action(desired->goal == DATA_GOAL_DOWN ? DRBD_ACTION_NONE
                                   : desired->in_sync_set || desired->stay_disconnected ||
                                                   desired->holds_connection
                                           ? DRBD_ACTION_UP_STANDALONE
                                           : DRBD_ACTION_UP);
        switch (desired->goal) {
        case DATA_GOAL_PRIMARY: return s->primary ? plan_for_primary(s, desired) : plan_promotion(s, desired);
        case DATA_GOAL_REPLICA: return plan_for_replica(s, desired);
        default: return s->primary ? plan_demotion(s, desired) : plan_action(DRBD_ACTION_DOWN);
        }
}

int drbd_choose_fence_reply(const struct drbd_state *s, const struct drbd_desired_state *desired,
                            bool entered)
{
        if (desired->goal != DATA_GOAL_PRIMARY || !entered || s->connection == DRBD_CONNECTED)
                return DRBD_FENCE_PEER_UNKNOWN;
        return desired->peer_removed ? DRBD_FENCE_PEER_OUTDATED : DRBD_FENCE_PENDING;
}
