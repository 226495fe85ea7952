/* Flushes the primary's files and manifest to disk periodically, and records what the node must know about
 * its replication position after a power failure (mirror rules M7, M22). */
#include "mirror/primary/primary.h"

#define SYNC_INTERVAL_MS 30000 /* ms between two flushes of the file system to disk */
/* the shorter interval between flushes to disk, used while every replica lags by more than this many ms */
#define LAGGING_SYNC_INTERVAL_MS 3000

static int persist_number(struct mirror_primary *l, const char *name, uint64_t value)
{
        struct manifest *m = l->mirror->manifest;

        manifest_begin(m);
        manifest_set_number(m, name, value);
        int error = manifest_commit(m);
        return error ? error : manifest_sync(m);
}

static bool is_node_connected(const struct mirror_primary *l)
{
        struct connected_replica replicas[SERVER_REPLICAS_MAX];
        size_t count = mirror_server_get_replicas(l->mirror->server, replicas);

        for (size_t i = 0; i < count; i++)
                if (!replicas[i].is_external)
                        return true;
        return false;
}

/* A connected replica can read the changes as soon as they are committed. Its connection flushes the manifest. */
void primary_record_version(struct mirror_primary *l)
{
        manifest_set_number(l->mirror->manifest, "version", l->scan.version);
        if (!l->serving || !is_node_connected(l))
                return;
        manifest_set_number(l->mirror->manifest, "shared", l->scan.version);
        l->shared_version = l->scan.version;
}

/* Returns NULL on failure. */
static void *run_flush(void *tree)
{
        return tree_sync_file_system(tree) == 0 ? tree : nullptr;
}

static void start_flush(struct mirror_primary *l)
{
        l->synced_ms = mirror_now_ms();
        l->next_sync_ms = l->synced_ms + SYNC_INTERVAL_MS;
        if (!l->syncing_version && l->scan.version != l->synced_version &&
            pthread_create(&l->sync_thread, nullptr, run_flush, &l->mirror->tree) == 0)
                l->syncing_version = l->scan.version;
}

void primary_finish_flush(struct mirror_primary *l, bool wait)
{
        void *flushed = nullptr;

        if (!l->syncing_version || (wait ? pthread_join : pthread_tryjoin_np)(l->sync_thread, &flushed) != 0)
                return;
        if (flushed && persist_number(l, "synced", l->syncing_version) == 0)
                l->synced_version = l->syncing_version;
        l->syncing_version = 0;
}

void primary_flush_tree_to_disk(struct mirror_primary *l)
{
        primary_finish_flush(l, true);
        start_flush(l);
        primary_finish_flush(l, true);
}

void primary_flush_to_disk_if_due(struct mirror_primary *l)
{
        primary_finish_flush(l, false);
        struct best_replica_progress best = mirror_server_best_progress(l->mirror->server);
        int64_t now = mirror_now_ms();
        bool shared = best.position > l->synced_version,
             unpublished = primary_oldest_unpublished_time(l) < now - LAGGING_SYNC_INTERVAL_MS;

        if (unpublished != l->unpublished && persist_number(l, "unpublished", unpublished) == 0)
                l->unpublished = unpublished;
        /* Flush to disk more often while the replicas lag. After a power failure, this node may be able to
         * claim only the version of its last flush. If that flush were long ago, a lagging replica could
         * appear to have newer files (mirror rule M22). */
        bool lagging = unpublished || (shared && best.caught_up_ms < now - LAGGING_SYNC_INTERVAL_MS);
        if (now >= l->next_sync_ms || (lagging && now >= l->synced_ms + LAGGING_SYNC_INTERVAL_MS))
                start_flush(l);
        /* A replica has connected after the latest change. */
        if (l->shared_version != l->scan.version &&
            (best.position > l->shared_version || is_node_connected(l)) &&
            persist_number(l, "shared", l->scan.version) == 0)
                l->shared_version = l->scan.version;
}
