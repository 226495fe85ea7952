/* Scans a replica's own tree for local changes, which did not come from the primary (mirror rules M3,
 * M11). */
#include "mirror/replica/replica.h"

#include "base/text.h"

#include <errno.h>

#define BUSY_SCAN_INTERVAL_MS 1000 /* ms between scans of the files that change continuously */
#define PULL_INTERVAL_MS      200  /* ms between requests to the primary during a periodic scan */

static void schedule_scan(struct mirror_replica *f, int64_t took)
{
        int64_t pause = mirror_full_scan_pause_ms(took, f->mirror->file_events != nullptr);

        f->next_full_scan_ms =
                mirror_now_ms() + (pause > REPLICA_SCAN_INTERVAL_MS ? pause : REPLICA_SCAN_INTERVAL_MS);
}

static bool run_full_scan(struct mirror_replica *f)
{
        int64_t began = mirror_now_ms();
        bool whole = scan_full_tree(&f->scan, nullptr, nullptr) && f->scan.errors == 0;

        schedule_scan(f, mirror_now_ms() - began);
        f->read_error[0] = '\0';
        return whole;
}

static void read_events(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;

        if (m->file_events)
                file_events_read(m->file_events, &m->dirty_paths);
        /* Only the list of all files shows whether the primary replicates a path that is mounted here. */
        f->needs_full_listing |= inner_mounts_refresh(&f->scan, &m->dirty_paths);
        if (m->dirty_paths.needs_full_scan || f->scan.rescan_paths.needs_full_scan)
                m->fully_scanned = false;
}

static void scan_changed_paths(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;
        struct scan *k = &f->scan;
        struct path_set marks = {0};

        path_set_move(&m->dirty_paths, &marks);
        path_set_move(&k->rescan_paths, &marks);
        if (mirror_now_ms() >= f->next_busy_scan_ms) {
                path_set_move(&k->busy_paths, &marks);
                f->next_busy_scan_ms = mirror_now_ms() + BUSY_SCAN_INTERVAL_MS;
        }
        if (marks.count > 0) {
                manifest_begin(m->manifest);
                scan_dirty_paths(k, &marks);
                if (manifest_commit(m->manifest) < 0)
                        m->fully_scanned = false;
        }
        busy_files_scan_end(k->busy_files);
        if (f->scan_pending) /* The list of all files is of use only after the full scan. */
                return;
        f->needs_full_listing |= k->changes > 0;
        k->changes = 0;
}

static bool add_queued_path(void *paths, const struct queued_change *w)
{
        path_set_add_name(paths, w->dir, w->name);
        return true;
}

int replica_scan_queued_paths(struct mirror_replica *f)
{
        struct path_set paths = {0};

        for (enum batch_phase phase = BATCH_DIRECTORIES; phase <= BATCH_DELETIONS; phase++)
                change_queue_for_each(f->scan.manifest, phase, CHANGE_WAITING, add_queued_path, &paths);
        scan_dirty_paths(&f->scan, &paths);
        return f->scan.errors > 0 || f->scan.rescan_paths.needs_full_scan ? -EAGAIN : 0;
}

struct periodic_scan {
        struct mirror_replica *replica;
        /* time of the next request, and total time spent replicating, in ms */
        int64_t next_pull_ms, pull_time_ms;
        bool disconnected;
};

/* Continues replication during a periodic scan. Otherwise the scan of a large tree would make the lag exceed
 * the setting `loss`, and this replica could not take over. */
static bool replicate_during_scan(void *user)
{
        struct periodic_scan *s = user;
        struct mirror_replica *f = s->replica;
        uint32_t saved_poll_ms = f->long_poll_ms;
        int64_t began = mirror_now_ms();

        if (began < s->next_pull_ms)
                return true;
        read_events(f);
        if (!f->mirror->fully_scanned)
                return false;
        scan_changed_paths(f);
        f->long_poll_ms = 0;
        s->disconnected = replica_pull_changes(f) != 0;
        f->long_poll_ms = saved_poll_ms;
        s->pull_time_ms += mirror_now_ms() - began;
        s->next_pull_ms = mirror_now_ms() + PULL_INTERVAL_MS;
        return !s->disconnected && f->mirror->fully_scanned;
}

/* Runs the periodic full scan. A read error is reported, but does not stop replication. Returns false if the
 * connection has ended. */
static bool run_periodic_scan(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;
        struct periodic_scan s = {.replica = f};
        int64_t began = mirror_now_ms();
        /* Do not replicate while the manifest is empty: scan_full_tree() then fills it in a mode that allows
         * no other writer. */
        bool whole = scan_full_tree(&f->scan,
                                    manifest_is_empty(m->manifest) ? nullptr : replicate_during_scan, &s);

        m->fully_scanned &= !f->scan_pending || (whole && f->scan.errors == 0);
        f->scan_pending = false;
        f->needs_full_listing |= f->scan.changes > 0;
        text_copy(f->read_error, sizeof(f->read_error), f->scan.errors > 0 ? f->scan.error_text : "");
        schedule_scan(f, whole ? mirror_now_ms() - began - s.pull_time_ms : 0);
        if (!whole && !s.disconnected && !atomic_load(&m->stop))
                m->fully_scanned = false;
        return !s.disconnected;
}

/* No other process should write to a replica's tree. If one has done so anyway, the replica requests the list
 * of all files from the primary, and corrects the differences (mirror rule M11). */
bool replica_scan_tree(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;
        struct scan *k = &f->scan;

        read_events(f);
        k->hash = f->applier.hash = m->hash;
        k->deferred = k->errors = 0;
        if (m->fully_scanned && f->channel && (f->scan_pending || mirror_now_ms() >= f->next_full_scan_ms) &&
            !run_periodic_scan(f))
                return false;
        if (!m->fully_scanned) {
                f->scan_pending = false;
                path_set_clear(&m->dirty_paths);
                path_set_clear(&k->rescan_paths);
                k->errors = 0;
                if (!f->channel)
                        mirror_set_status_text(m, "scanning the local files before replication starts");
                m->fully_scanned = run_full_scan(f);
                if (!m->fully_scanned) {
                        mirror_set_status_text(m, "%s", k->error_text);
                        return false;
                }
        }
        scan_changed_paths(f);
        return true;
}
