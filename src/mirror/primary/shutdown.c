/* Shuts down the primary role in an orderly way: publishes the last changes and waits for the replicas
 * (mirror rule M21). */
#include "mirror/primary/primary.h"

/* maximum number of scans for last changes when the primary stops; programs outside the group may keep
 * writing forever */
#define FINAL_SCANS_MAX     200
#define FINAL_SCAN_PAUSE_MS 8  /* ms between two scans for last changes when the primary stops */
#define CATCH_UP_POLL_MS    50 /* ms between two scans while the replicas catch up */
/* after beginning a new timeline, a stopping primary allows the next primary this many ms to reconnect */
#define RECONNECT_GRACE_MS 2000
/* ms for which the other replicas may delay a switchover whose target has all changes */
#define OTHER_REPLICAS_GRACE_MS 1000

/* Returns true if the replicas keep their old files until a full scan has ended (mirror rule M15). */
static bool is_incomplete(const struct mirror *m)
{
        return manifest_get_number(m->manifest, "incomplete");
}

/* Scans until all changes that were made before the call have been announced to the replicas, or until a
 * limit is reached. Returns true if all have been announced. File events do not report all changes, so a
 * switchover begins with a scan of the whole tree. A restart or a failover does not wait for that scan. */
static bool publish_final_changes(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        int64_t began = mirror_now_ms();
        bool switchover = mirror_server_has_successor(m->server);

        l->scan.has_waiters = true;
        for (int i = 0; i < FINAL_SCANS_MAX && !atomic_load(&m->stop); i++) {
                if (i == 0 || primary_oldest_unpublished_time(l) < began) {
                        busy_files_end_cooldowns(m->busy_files);
                        l->next_busy_scan_ms = 0;
                }
                if ((i == 0 && switchover) || !m->file_events || l->next_full_scan_ms == 0 ||
                    is_incomplete(m))
                        primary_scan_full(l);
                bool any = primary_scan_and_publish(l);
                if (primary_end_timeline_if_needed(l) && primary_begin_timeline(l) != 0)
                        return false;
                l->scan.has_waiters = true;
                bool idle = !any && !is_incomplete(m) && !path_set_has_entries(&l->scan.rescan_paths) &&
                            l->resolved_version == l->scan.version;
                if (idle || l->read_error[0] ||
                    mirror_now_ms() - began >
                            l->full_scan_duration_ms + atomic_load(&m->settle_ms) + RECONNECT_GRACE_MS)
                        break;
                mirror_wait_for_event(m, FINAL_SCAN_PAUSE_MS);
        }
        l->scan.has_waiters = false;
        return primary_oldest_unpublished_time(l) >= began;
}

/* Returns true while the primary should keep waiting for the replicas. It waits up to `settle_ms` for the
 * connected replicas to catch up. For the node that is named as the next primary, it waits as long as that
 * node's transfer makes progress. Once that node has all changes, the others can catch up from there. */
static bool should_keep_waiting(const struct mirror_primary *l, const struct catch_up_status *s,
                                int64_t began)
{
        int64_t now = mirror_now_ms(), timeout = atomic_load(&l->mirror->settle_ms);
        bool target_is_ready = s->has_successor && !s->any_successor && s->successor_caught_up;

        if (!s->connected_caught_up && now < began + timeout &&
            !(target_is_ready && now >= began + OTHER_REPLICAS_GRACE_MS))
                return true;
        return s->has_successor && !s->successor_caught_up &&
               ((!s->any_successor && now < s->successor_active_ms + timeout) ||
                now < l->serving_since_ms + RECONNECT_GRACE_MS);
}

void primary_shut_down(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        bool complete = publish_final_changes(l);
        uint64_t version = l->scan.version, resolved = l->resolved_version;
        int64_t began = mirror_now_ms();
        struct catch_up_status s = mirror_server_wait_for_replicas(m->server, version, resolved, 0);

        while (should_keep_waiting(l, &s, began) && !atomic_load(&m->stop) && tree_is_available(&m->tree)) {
                /* Keep scanning, because a file that has changed again can be fetched only in its new
                 * version. */
                primary_scan_and_publish(l);
                if (is_incomplete(m))
                        primary_scan_full(l);
                int64_t active_ms = s.successor_active_ms;
                s = mirror_server_wait_for_replicas(m->server, version, resolved, CATCH_UP_POLL_MS);
                if (s.successor_active_ms < active_ms)
                        s.successor_active_ms = active_ms;
        }
        m->handover =
                (struct mirror_handover_result){.line = l->scan.timeline,
                                                .version = complete ? version : MIRROR_VERSION_UNPUBLISHED,
                                                .successor = complete && s.successor_caught_up,
                                                .all = complete && s.all_caught_up};
        if (!m->handover.successor)
                /* Flush to disk, because this node may have the only copy of the last changes. */
                primary_flush_tree_to_disk(l);
}
