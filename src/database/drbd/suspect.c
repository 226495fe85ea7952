/* Handles a disk that DRBD takes for intact although it is not (replication rule K18): one that has gone back in time with
 * its machine, has been damaged, or is to be rebuilt on request. DRBD's record of the changed blocks is worthless then, so the
 * disk is not connected until one of the two disks has been marked for a complete copy. */
#include "database/drbd/engine_internal.h"

#include "base/path.h"
#include "database/keep_data.h"
#include "resource/types/volume/settings.h"

#include <unistd.h>

static int mark_as_suspect(struct data_context *d)
{
        d->persistent.suspect = true;
        d->persistent.resync_peer = false;
        return data_invalidate_replica(d);
}

static void read_damage_report(struct data_context *d, const struct drbd_engine *drbd)
{
        const char *path = PATH_FORMAT("%s/" VOLUME_DAMAGED_FILE, d->settings.data);

        if (drbd->setup.is_volume && access(path, F_OK) == 0 && mark_as_suspect(d) == 0)
                (void)unlink(path);
}

void drbd_suspect_inspect(struct data_context *d, struct drbd_engine *drbd)
{
        struct data_persistent_state *p = &d->persistent;
        bool is_chosen = d->desired.goal == DATA_GOAL_PRIMARY && d->desired.begin != DATA_START_VERIFIED;

        read_damage_report(d, drbd);
        /* A snapshot from before an upgrade has no history to compare, and looks like a downgrade. */
        if (drbd->state.primary && drbd->state.connection != DRBD_CONNECTED && drbd->setup.compares &&
            d->desired.has_older_peer && !p->resync_peer) {
                p->resync_peer = true;
                (void)data_save_persistent_state(d);
        }
        if (p->resync_peer && d->desired.superseded)
                (void)mark_as_suspect(d);
        if (!p->suspect || !drbd->probed || !drbd->has_metadata)
                return;
        if (is_chosen || (drbd->never_synced && drbd->state.disk <= DRBD_DISK_INCONSISTENT)) {
                p->suspect = false;
                p->resync_peer = !drbd->never_synced;
                (void)data_save_persistent_state(d);
        } else if (drbd->state.primary && !p->left) {
                data_set_status(
                        d, "the disk is damaged or has gone back in time, so it cannot remain the primary");
                data_end_primary_epoch(d);
        }
}

bool drbd_must_reset_disk(const struct data_context *d)
{
        return d->persistent.suspect && d->desired.superseded && !data_must_be_kept(d);
}

bool drbd_rebuild_begin(struct data_context *d, struct drbd_engine *drbd, bool accept_loss)
{
        const char *self = d->settings.node[d->settings.self].name;

        if (d->desired.goal == DATA_GOAL_PRIMARY || drbd->state.primary)
                return data_fail(d, "this node is the primary; move the group to the other node first");
        if (drbd->setup.peer == DATA_NO_NODE || d->desired.owner != drbd->setup.peer || d->desired.stale)
                return data_fail(d, "the group has no primary; 'haven explain %s' shows why",
                                 d->settings.group);
        if (d->desired.alone)
                return data_fail(d, "maintenance mode is on; end it first, as 'haven status' describes");
        if (!accept_loss && (data_must_be_kept(d) || drbd->handler.split_brain))
                return data_fail(
                        d,
                        "this copy might have writes that the primary lacks; to discard them, run 'haven volume rebuild %s %s --accept-loss'",
                        d->settings.group, self);
        data_keep_release(d, d->desired.choice);
        int r = mark_as_suspect(d);
        if (r != 0)
                (void)data_fail_state_write(d, r);
        return r == 0;
}

enum data_step_result drbd_rebuild_follow(struct data_context *d, struct drbd_engine *drbd)
{
        if (d->desired.goal != DATA_GOAL_REPLICA || d->desired.owner != drbd->setup.peer)
                return data_fail_step(d, "the primary has stopped; the rebuild continues when it is back");
        if (drbd->failure_count > 1)
                return DATA_STEP_FAILED; /* The status text has the reason. */
        return !d->persistent.suspect && d->observed.data == DATA_REPLICA_VERIFIED ? DATA_STEP_DONE
                                                                                   : DATA_STEP_PENDING;
}
