/* Syncs the primary's tree and manifest periodically, and records what the node must know about its position
 * after a power failure (M7, M22). */
#include "resource/mirror/primary/primary.h"

#define SYNC       30000 /* ms between two syncs of the file system */
#define LAGGING    3000  /* replaces SYNC while every replica lags by more than this many ms */
#define CHECKPOINT 1000  /* ms between two syncs of the manifest */

static int record(struct lead *l, const char *name, uint64_t value)
{
        struct manifest *m = l->m->manifest;

        manifest_begin(m);
        manifest_set_number(m, name, value);
        int error = manifest_commit(m);
        return error ? error : manifest_sync(m);
}

void lead_sync(struct lead *l)
{
        uint64_t version = l->look.version;

        l->synced_ms = mirror_now_ms();
        l->sync_at = l->synced_ms + SYNC;
        if (version != l->synced && tree_sync(&l->m->tree) == 0 && record(l, "synced", version) == 0)
                l->synced = version;
}

void lead_sync_when_due(struct lead *l)
{
        struct serve_best best = serve_best(l->m->serve);
        int64_t now = mirror_now_ms();
        bool shared = best.reach > l->synced, unpublished = lead_unpublished(l) < now - LAGGING;

        if (unpublished != l->unpublished && record(l, "unpublished", unpublished) == 0)
                l->unpublished = unpublished;
        /* Sync more often while the replicas lag. After a power failure, this node may be able to claim only
         * the version of its last sync, and a lagging replica must not then appear to be ahead (M22). */
        bool lagging = unpublished || (shared && best.level_ms < now - LAGGING);
        if (now >= l->sync_at || (lagging && now >= l->synced_ms + LAGGING)) {
                lead_sync(l);
        } else if (shared && l->checkpoint != l->look.version && now >= l->checkpoint_ms + CHECKPOINT) {
                l->checkpoint_ms = now;
                if (record(l, "shared", l->look.version) == 0)
                        l->checkpoint = l->look.version;
        }
}
