/* The main loop of the primary role: scans the parts of the tree that have changed, and publishes the changes
 * to the replicas. */
#include "mirror/primary/primary.h"

#include "base/clock.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/apply/rename.h"
#include "mirror/integrity/repair.h"
#include "mirror/mirror.h"
#include "mirror/primary/requests.h"
#include "mirror/primary/upload.h"
#include "mirror/scan/content.h"
#include "mirror/snapshot/scan.h"
#include "mirror/snapshot/snapshot.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* ms until a file that could not be read yet is scanned again; also the interval between scans during
 * sustained writing */
#define RESCAN_DELAY_MS        8
#define BURST_SCAN_INTERVAL_MS 1 /* ms between scans at the start of a burst of writes */
/* ms for which BURST_SCAN_INTERVAL_MS applies; most writers have finished by then */
#define BURST_DURATION_MS 50
/* ms without a file event after which the changes are announced to the replicas */
#define QUIET_PERIOD_MS 1
/* maximum ms for which changes are collected before they are announced to the replicas */
#define COALESCE_MAX_MS       20
#define BUSY_SCAN_INTERVAL_MS 1000  /* ms between scans of the files that change continuously */
#define FULL_SCAN_INTERVAL_MS 60000 /* minimum ms between full scans */
/* minimum ms between full scans if the kernel provides no change notifications */
#define POLL_SCAN_INTERVAL_MS 1000
#define SCANNED_FILES_PER_MS  250 /* estimated files per ms for a scan that reads no contents */
#define SCAN_PAUSE_FACTOR     10  /* pause after a full scan, as a multiple of the scan's duration */
/* pause after a full scan, as a multiple of its duration, if the kernel provides change notifications */
#define SCAN_PAUSE_FACTOR_WITH_EVENTS 500
/* upper limit in ms for the pause between full scans that results from SCAN_PAUSE_FACTOR_WITH_EVENTS; see
 * haven-mirror(5) */
#define SCAN_PAUSE_MAX_MS 1800000
/* a database directory younger than this many ms counts as still being created */
#define NEW_DATABASE_AGE_MS 60000
/* number of deletions that the manifest remembers; a replica that has missed more gets the list of all
 * files */
#define TOMBSTONES_MAX 100000

#define FIRST_FULL_SCAN_DELAY_MS 1000 /* lets the services start and the replicas connect after a promotion */
#define BUSY_REPLICA_VERSIONS    256  /* a replica with so many changes to apply is busy (mirror rule M42) */
#define SNAPSHOT_SWEEP_INTERVAL_MS 200 /* ms between two checks of the files that change continuously */

/* the first scan cannot tell when a change was made, so the replication lag assumes this age, in ms */
#define UNKNOWN_CHANGE_AGE_MS UINT32_MAX

static int64_t min_time(int64_t a, int64_t b)
{
        return a < b ? a : b;
}

int64_t primary_oldest_unpublished_time(const struct mirror_primary *l)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->scan.busy_files);

        return min_time(min_time(l->unscanned_ms, reread_oldest_change(&l->scan)),
                        oldest ? oldest->since_ms : NOTHING_UNPUBLISHED);
}

/* Tells the replicas the age of the oldest change that has not been announced to them, which counts toward
 * their lag (mirror rule M20). `idle` means that no file events are queued, and that this thread is about to
 * wait for the next one. Without `idle`, events may be waiting unread, so a change may have happened at any
 * time since the events were last read. */
static void report_unpublished_age(struct mirror_primary *l, bool idle)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->scan.busy_files);
        int64_t since =
                min_time(primary_oldest_unpublished_time(l), idle ? NOTHING_UNPUBLISHED : l->events_read_ms);
        char why[TREE_ERROR_SIZE];

        if (oldest && oldest->since_ms == since)
                text_format(why, sizeof(why), "the primary has not read the latest changes to %s yet",
                            oldest->path);
        else if (reread_oldest_change(&l->scan) == since)
                text_copy(why, sizeof(why),
                          "the primary is still examining files whose attributes have changed");
        else if (l->read_error[0])
                text_format(why, sizeof(why), "on the primary: %s", l->read_error);
        else
                text_copy(
                        why, sizeof(why),
                        "the primary has not scanned the mirrored directory for recently changed files yet");
        mirror_server_set_unpublished_since(l->mirror->server, since, why);
}

static void read_events(struct mirror_primary *l)
{
        if (l->mirror->file_events)
                file_events_read(l->mirror->file_events, &l->mirror->dirty_paths);
}

/* Updates the primary's status for haven-core. */
static void update_status(struct mirror_primary *l)
{
        struct mirror_role_status is = {
                .position = {.timeline = l->scan.timeline, .version = l->scan.version},
                .files = l->scan.files,
                .has_scanned = l->has_scanned,
                .quarantined_count = l->quarantined_count};

        if (l->scan.errors > 0 && !l->serving)
                text_format(is.error_text, sizeof(is.error_text),
                            "%s; replication cannot start until this is resolved", l->scan.error_text);
        else if (!l->serving)
                text_copy(is.error_text, sizeof(is.error_text),
                          "scanning all files before replication starts");
        else
                text_copy(is.error_text, sizeof(is.error_text), l->read_error);
        text_copy(is.skipped_text, sizeof(is.skipped_text), l->scan.skipped_text);
        is.caught_up_ms = mirror_now_ms();
        mirror_set_role_status(l->mirror, &is);
}

/* Records that the primary knows, for every file that disappeared up to `version`, whether it was renamed or
 * deleted (mirror rule M6). If such a file had been renamed, a scan would have found it by now. The replicas
 * may then discard the old files that they kept in case of a rename (rule M14). */
static void mark_vanished_files_resolved(struct mirror_primary *l, uint64_t version)
{
        if (version <= l->resolved_version)
                return;
        l->resolved_version = version;
        manifest_content_prune(l->mirror->manifest, CONTENT_VANISHED, version);
}

/* Schedules an early full scan after a read error. Only a full scan retries an unreadable file. If that file
 * was renamed, the replicas may remove its old name before they can get it under the new one. */
static void schedule_early_full_scan(struct mirror_primary *l)
{
        /* Retry sooner after the first error, which may be transient. */
        int64_t minimum =
                l->unscanned_ms == NOTHING_UNPUBLISHED ? BUSY_SCAN_INTERVAL_MS : FULL_SCAN_INTERVAL_MS;
        int64_t pause = SCAN_PAUSE_FACTOR * l->full_scan_duration_ms,
                soon = mirror_now_ms() + (pause > minimum ? pause : minimum);

        if (!l->scan.in_full_scan && l->next_full_scan_ms > soon)
                l->next_full_scan_ms = soon;
}

/* Runs up to two more scans after a renamed file was found, because the deletion of its old name takes
 * further scans to confirm (mirror rule M6). These scans belong to the caller's transaction, so that the new
 * name and the deletion reach the replicas together (mirror rule M26). */
static void rescan_to_confirm_renames(struct mirror_primary *l)
{
        struct scan *k = &l->scan;

        k->defer_renames = true;
        for (int i = 0; i < 2 && k->found_rename && k->rescan_paths.count > 0; i++) {
                struct path_set marks = {0};
                usleep(RESCAN_DELAY_MS * 1000);
                read_events(l);
                path_set_move(&k->rescan_paths, &marks);
                path_set_move(&l->mirror->dirty_paths, &marks);
                if (marks.needs_full_scan)
                        l->next_full_scan_ms = 0;
                marks.needs_full_scan = false;
                scan_dirty_paths(k, &marks);
        }
        k->defer_renames = k->found_rename = false;
}

static bool are_replicas_busy(const struct mirror_primary *l)
{
        struct connected_replica replicas[SERVER_REPLICAS_MAX];
        size_t count = mirror_server_get_replicas(l->mirror->server, replicas);

        for (size_t i = 0; i < count; i++)
                if (replicas[i].attempted_version + BUSY_REPLICA_VERSIONS > l->scan.version)
                        return false;
        return count > 0;
}

/* Scans the paths that are queued as changed. If `l->skip_deferred` is set, the paths that an earlier scan
 * postponed are left out. Returns false if no path was queued. */
static bool scan_changed_paths_once(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        struct scan *k = &l->scan;
        uint64_t before = k->version, resolved = l->resolved_version;
        int64_t since = min_time(primary_oldest_unpublished_time(l), l->events_read_ms),
                after = k->changes_since_ms;
        unsigned deferred = l->skip_deferred ? 0 : PENDING_RESCAN | PENDING_UPLOAD;
        struct path_set marks = {0};

        k->changes_since_ms = l->events_read_ms;
        l->events_read_ms = mirror_now_ms();
        read_events(l);
        (void)inner_mounts_refresh(k, &marks);
        if (!l->skip_deferred)
                path_set_move(&k->rescan_paths, &marks);
        path_set_move(&m->dirty_paths, &marks);
        if (mirror_now_ms() >= l->next_busy_scan_ms) {
                path_set_move(&k->busy_paths, &marks);
                deferred |= PENDING_BUSY;
                l->next_busy_scan_ms = mirror_now_ms() + BUSY_SCAN_INTERVAL_MS;
        }
        /* This function does not run the full scan; it only makes one due at once. */
        if (marks.needs_full_scan)
                l->next_full_scan_ms = 0;
        marks.needs_full_scan = false;
        bool any = marks.count > 0;
        uint64_t put_off = k->deferred, errors = k->errors;
        k->deferred = k->errors = 0;
        manifest_begin(m->manifest);
        reread_renew_budget(k, k->reread.spent > 0 && are_replicas_busy(l));
        busy_files_scan_begin(k->busy_files, deferred);
        scan_dirty_paths(k, &marks);
        rescan_to_confirm_renames(l);
        busy_files_scan_end(k->busy_files);
        upload_save_list(k);
        k->changes_since_ms = after;
        if (!l->skip_deferred && m->file_events && k->deferred == 0 && k->errors == 0 &&
            !k->rescan_paths.needs_full_scan && l->next_full_scan_ms != 0 && !l->scan.in_full_scan)
                mark_vanished_files_resolved(l, before);
        if (l->next_full_scan_ms == 0)
                manifest_set_number(m->manifest, "incomplete", true);
        if (k->version != before ||
            /* A full scan in progress may also have increased the version. Store it in that case too;
             * otherwise the entries with higher versions would be sent to the replicas repeatedly. */
            l->scan.in_full_scan)
                primary_record_version(l);
        /* If the commit fails, the scan's results are lost. Schedule a full scan, and undo
         * mark_vanished_files_resolved(), because the moved files that this scan found are not recorded. */
        if (manifest_commit(m->manifest) < 0) {
                l->next_full_scan_ms = 0;
                l->resolved_version = resolved;
        }
        if (k->errors > 0) {
                text_copy(l->read_error, sizeof(l->read_error), k->error_text);
                schedule_early_full_scan(l);
        }
        if (k->errors > 0 || l->next_full_scan_ms == 0)
                l->unscanned_ms = min_time(l->unscanned_ms, since);
        atomic_store(&m->scanned_ms, mirror_now_ms());
        if (l->scan.in_full_scan) {
                k->deferred += put_off;
                k->errors += errors;
        }
        return any;
}

/* Publishes the committed changes to the replicas. */
static void publish_changes(struct mirror_primary *l)
{
        if (!l->serving)
                return;
        mirror_server_publish(l->mirror->server, l->scan.version, l->resolved_version);
        report_unpublished_age(l, false);
        l->published_version = l->scan.version;
}

/* Clears the list of file versions that this primary has lost, once every replica has caught up completely
 * (mirror rule M9). The list tells the replicas which older files to keep. By then, each replica has checked
 * all its older files against the list, and has only files that came from this primary. */
static void clear_lost_versions_if_caught_up(struct mirror_primary *l)
{
        struct manifest *m = l->mirror->manifest;

        if (!l->has_missing_content || !l->serving || l->scan.needs_new_timeline ||
            !mirror_server_all_caught_up_once(l->mirror->server))
                return;
        manifest_begin(m);
        manifest_content_prune(m, CONTENT_MISSING, INT64_MAX);
        l->has_missing_content = manifest_commit(m) < 0;
}

bool primary_scan_and_publish(struct mirror_primary *l)
{
        bool any = scan_changed_paths_once(l);

        publish_changes(l);
        clear_lost_versions_if_caught_up(l);
        return any;
}

/* Called between two portions of a full scan. Scans the recently changed paths and announces the changes, so
 * that replication continues during a long scan. */
static bool on_full_scan_yield(void *user)
{
        struct mirror_primary *l = user;

        atomic_store(&l->mirror->scanned_ms, mirror_now_ms());
        if (l->serving) {
                int64_t due = l->next_full_scan_ms;
                l->next_full_scan_ms = INT64_MAX;
                primary_scan_and_publish(l);
                l->next_full_scan_ms = l->next_full_scan_ms == 0 ? 0 : due;
        }
        return !atomic_load(&l->mirror->stop);
}

/* With file events, a full scan finds only the rare changes that cause no event, such as a write through a hard
 * link outside the tree. The pause grows with the scan's duration, which limits its share of a processor. */
int64_t mirror_full_scan_pause_ms(int64_t duration_ms, bool has_events)
{
        int64_t with_events = MIN(SCAN_PAUSE_FACTOR_WITH_EVENTS * duration_ms, SCAN_PAUSE_MAX_MS);

        return MAX(SCAN_PAUSE_FACTOR * duration_ms, has_events ? with_events : 0);
}

/* Returns the pause after a full scan with read errors. Replicas lag until a scan succeeds (mirror rule M20).
 * A read error may be transient, so the first retry comes soon. */
static int64_t full_scan_pause_after_error_ms(struct mirror_primary *l, int64_t pause)
{
        bool first = l->retry_ms == 0;

        l->retry_ms = first ? BUSY_SCAN_INTERVAL_MS
                            : min_time(2 * l->retry_ms, l->mirror->file_events ? FULL_SCAN_INTERVAL_MS
                                                                               : POLL_SCAN_INTERVAL_MS);
        return first || pause < l->retry_ms ? l->retry_ms : pause;
}

bool primary_scan_full(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        int64_t began = mirror_now_ms();
        uint64_t before = l->scan.version, resolved = l->resolved_version;
        int64_t since = min_time(l->unscanned_ms, l->events_read_ms);

        l->scan.changes_since_ms = since;
        l->scan.files = 0;
        /* Paths that file events report from now on are scanned separately, in addition to this full scan
         * (mirror rule M3). */
        read_events(l);
        l->next_full_scan_ms = INT64_MAX;
        l->scan.errors = l->scan.deferred = 0;
        l->scan.in_full_scan = true;
        if (!m->file_events)
                manifest_set_number(m->manifest, "incomplete", true);
        bool scanned = scan_full_tree(&l->scan, on_full_scan_yield, l);
        /* `next_full_scan_ms` is 0 if file events or the results of a scan were lost in the meantime. */
        bool whole = scanned && l->next_full_scan_ms != 0;
        l->scan.in_full_scan = l->scan.after_restart = false;
        l->has_scanned |= scanned && l->scan.errors == 0;
        if (whole && !l->scan.lost_before_promotion)
                l->scan.promoted_ns = 0;
        text_copy(l->read_error, sizeof(l->read_error), l->scan.errors > 0 ? l->scan.error_text : "");
        manifest_begin(m->manifest);
        if (whole && l->scan.errors == 0 && l->scan.deferred == 0)
                mark_vanished_files_resolved(l, before);
        primary_record_version(l);
        manifest_set_number(m->manifest, "incomplete", !whole);
        if (l->scan.version != before) {
                uint64_t pruned = manifest_prune_tombstones(m->manifest, l->scan.timeline, TOMBSTONES_MAX);
                if (pruned > manifest_get_number(m->manifest, "pruned"))
                        manifest_set_number(m->manifest, "pruned", pruned);
                if (pruned > 0)
                        manifest_content_prune(m->manifest, CONTENT_UNLINKED_NAMES, pruned);
                manifest_prune_renames(m->manifest);
        }
        if (manifest_commit(m->manifest) < 0) {
                whole = scanned = false;
                l->resolved_version = resolved;
        }
        manifest_release_memory(m->manifest);
        if (!scanned || l->scan.errors > 0)
                l->unscanned_ms = min_time(l->unscanned_ms, since);
        else
                l->unscanned_ms = m->file_events && whole ? NOTHING_UNPUBLISHED : began;
        int64_t now = mirror_now_ms(), each = (int64_t)l->scan.files / SCANNED_FILES_PER_MS;
        l->full_scan_duration_ms = now - began;
        /* The pause before the next full scan depends on `full_scan_duration_ms`. The first scan also reads
         * all contents, which later scans do not, so estimate their duration from the number of files. */
        if (!l->serving && l->full_scan_duration_ms > each)
                l->full_scan_duration_ms = each;
        /* After a read error or lost events, use the shorter pause, because only a full scan makes up for them. */
        int64_t pause = mirror_full_scan_pause_ms(l->full_scan_duration_ms,
                                                  m->file_events && whole && !l->scan.errors);
        int64_t minimum = !whole           ? BUSY_SCAN_INTERVAL_MS
                          : m->file_events ? FULL_SCAN_INTERVAL_MS
                                           : POLL_SCAN_INTERVAL_MS;
        if (l->scan.errors > 0)
                pause = minimum = full_scan_pause_after_error_ms(l, pause);
        else
                l->retry_ms = 0;
        l->next_full_scan_ms = atomic_load(&m->stop) ? 0 : now + (pause > minimum ? pause : minimum);
        return whole;
}

/* --- The problem mirror-file-busy, which names the file that delays replication --- */

#define PROBLEM_CODE "mirror-file-busy"
/* a replication delay below this is never reported, because it is normal for any file */
#define LAG_THRESHOLD_MIN_MS       500
#define MARGIN_MS                  3000
#define PROBLEM_CLEAR_DELAY_MAX_MS 60000
#define PATH_DISPLAY_MAX           100 /* trailing bytes of a path to show, so that the reason still fits */

static void raise_busy_file_problem(const char *path, const struct snapshot_file *f)
{
        int error = f && (f->read_failed || !f->current) ? f->error : 0;
        bool is_sqlite = f && f->is_sqlite;

        path += strlen(path) - strnlen(path, PATH_DISPLAY_MAX);
        if (error == -EAGAIN && is_sqlite)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "the SQLite database %s is written so often that haven cannot get a consistent copy; 'PRAGMA journal_mode = WAL' usually helps",
                        path);
        else if (error == -EAGAIN)
                mirror_problem_set(PROBLEM_CODE,
                                   "%s is rewritten so often that haven cannot get a consistent copy", path);
        else if (error == -ENODATA)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "the SQLite database %s is open for writing and shorter than its header says; if this persists, run 'PRAGMA integrity_check' on it",
                        path);
        else if (error)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "%s changes continuously, and haven cannot make a temporary copy to send: %s; check the free space on the primary's disk",
                        path, strerror(-error));
        else
                mirror_problem_set(
                        PROBLEM_CODE,
                        "%s changes continuously, and replicating it takes longer than the allowed replication lag (setting 'loss')",
                        path);
}

struct unsendable_search {
        struct snapshot_table *snapshots;
        const struct snapshot_file *found;
};

/* Sets `found` to the first file that was announced to the replicas but cannot be sent: making its snapshot
 * has failed, and a replica has recently failed to fetch the file itself. */
static void find_unsendable_file(void *user, struct snapshot_file *f)
{
        struct unsendable_search *s = user;

        if (!s->found && f->error && !f->current &&
            snapshots_fetch_failure_age(s->snapshots, f->path) < MARGIN_MS)
                s->found = f;
}

/* A busy file's lag drops each time the file is replicated, and then grows again. The problem therefore stays
 * raised for about one more such cycle, so that it does not flap. */
static void update_busy_problem(struct scan *l, int64_t loss_ms, int64_t *until_ms)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->busy_files);
        struct unsendable_search unsendable = {.snapshots = l->snapshots};
        char slowest[ITEM_PATH_SIZE];
        int64_t now = mirror_now_ms(), limit = MAX(loss_ms, LAG_THRESHOLD_MIN_MS), cycle = limit;
        int64_t took = snapshots_take_max_latency(l->snapshots, slowest);

        snapshots_for_each(l->snapshots, find_unsendable_file, &unsendable);
        if (oldest && now - oldest->since_ms > limit) {
                raise_busy_file_problem(oldest->path, snapshots_find(l->snapshots, oldest->path));
        } else if (unsendable.found) {
                raise_busy_file_problem(unsendable.found->path, unsendable.found);
        } else if (took > limit) {
                raise_busy_file_problem(slowest, nullptr);
                cycle = took;
        } else {
                if (now >= *until_ms)
                        mirror_problem_clear(PROBLEM_CODE);
                return;
        }
        *until_ms = now + MIN(cycle, PROBLEM_CLEAR_DELAY_MAX_MS) + MARGIN_MS;
}

static void check_busy_files(struct mirror_primary *l)
{
        if (mirror_now_ms() < l->next_sweep_ms)
                return;
        l->next_sweep_ms = mirror_now_ms() + SNAPSHOT_SWEEP_INTERVAL_MS;
        update_busy_problem(&l->scan, atomic_load(&l->mirror->loss_ms), &l->busy_problem_until_ms);
        snapshot_free_unneeded(&l->scan);
}

/* --- Timelines and the main loop --- */

/* Takes the place of the first full scan if file events have kept the manifest current (mirror rule M38). */
static bool scan_changes_since_last_role(struct mirror_primary *l)
{
        l->scan.promoted_ns = clock_now_ns(CLOCK_REALTIME_COARSE);
        l->next_full_scan_ms = mirror_now_ms() + FIRST_FULL_SCAN_DELAY_MS;
        l->unscanned_ms = NOTHING_UNPUBLISHED;
        scan_changed_paths_once(l);
        return l->next_full_scan_ms != 0;
}

/* Performs the first scan. No replica is served until the manifest describes the whole tree, without errors and
 * without postponed files (mirror rule M8). `watched` means that only file events remain to be processed. */
static bool run_initial_scan(struct mirror_primary *l, bool watched)
{
        struct mirror *m = l->mirror;

        l->scan.has_waiters = true;
        for (; !atomic_load(&m->stop); watched = false) {
                bool whole = ((watched && scan_changes_since_last_role(l)) || primary_scan_full(l)) &&
                             l->scan.errors == 0;
                update_status(l);
                for (int i = 0;
                     whole && i < 1000 && (path_set_has_entries(&l->scan.rescan_paths) || l->scan.deferred) &&
                     !atomic_load(&m->stop);
                     i++) {
                        mirror_wait_for_event(m, RESCAN_DELAY_MS);
                        scan_changed_paths_once(l);
                        check_busy_files(l);
                        whole = l->scan.errors == 0 && l->next_full_scan_ms != 0;
                }
                if (whole && !path_set_has_entries(&l->scan.rescan_paths) && !l->scan.deferred)
                        break;
                /* Give up if the primary is asked to stop. Otherwise an unreadable file would keep this loop
                 * running, and the group could not leave this node. */
                if (atomic_load(&m->shutdown_requested))
                        return false;
                mirror_wait_for_event(m, BUSY_SCAN_INTERVAL_MS);
        }
        l->scan.has_waiters = l->scan.after_promotion = false;
        return !atomic_load(&m->stop);
}

void primary_recover_work_area(struct mirror *m)
{
        struct applier c = {.tree = &m->tree, .manifest = m->manifest};

        apply_recover_work_area(&c);
        manifest_begin(m->manifest);
        rename_finish_pending(&c, true);
        (void)manifest_commit(m->manifest);
        pthread_mutex_lock(&m->lock);
        m->status.quarantined_count += c.quarantined_count;
        pthread_mutex_unlock(&m->lock);
}

/* Quarantines the replaced files that this node kept temporarily as a replica. The former primary can no
 * longer report whether they were renamed or deleted (mirror rule M14). */
static void quarantine_held_files(struct mirror_primary *l)
{
        struct applier c = {.tree = &l->mirror->tree, .manifest = l->mirror->manifest};

        apply_recover_work_area(&c);
        apply_quarantine_held_files(&c);
        l->quarantined_count += c.quarantined_count;
}

/* Carries a content that is out of sight into the new timeline, as if it had vanished at the beginning. */
static bool renumber_vanished_content(void *manifest, const struct content_record *old)
{
        struct content_record c = {.version = 1};

        memcpy(c.hash, old->hash, MIRROR_HASH_SIZE);
        manifest_content_add(manifest, CONTENT_VANISHED, &c);
        return true;
}

static void start_server(const struct mirror_primary *l)
{
        const struct mirror *m = l->mirror;
        struct proto_welcome w = {.timeline = l->scan.timeline,
                                  .base_version = l->scan.version,
                                  .history = l->history,
                                  .continued_timeline = l->continued_timeline,
                                  .supports_chunks = true,
                                  .features = PROTO_PRIMARY_REQUIRED};

        memcpy(w.seed, m->seed, sizeof(w.seed));
        text_copy(w.exclude, sizeof(w.exclude), m->exclude.primary);
        mirror_server_start(m->server, &m->tree, m->epoch, &w);
}

int primary_begin_timeline(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        int error = exclude_apply_patterns(&m->exclude, m->manifest, m->options.exclude, m->options.exclude);

        if (error < 0)
                return error;
        /* A later timeline of this role begins because something is wrong, and so always needs a full scan. */
        bool quick = error == 0 && !l->scan.timeline && m->file_events && !history_is_manifest_rebuilt(m);
        primary_finish_flush(l, true);
        error = history_begin_timeline(m, mirror_server_newest_timeline(m->server), &l->scan.timeline,
                                       &l->history, &l->continued_timeline);
        quarantine_held_files(l);

        l->scan.after_promotion = !l->continued_timeline || l->scan.lost_before_promotion;
        l->scan.after_restart = quick && l->continued_timeline && !m->tree_replaced;
        l->scan.lost_before_promotion = false;
        l->scan.version = 1;
        l->serving = l->unpublished = false;
        l->resolved_version = l->synced_version = l->shared_version = 0;
        l->next_sync_ms = 0;
        l->events_read_ms = mirror_now_ms();
        l->unscanned_ms = l->events_read_ms - UNKNOWN_CHANGE_AGE_MS;
        if (error)
                return error;
        mirror_server_announce_seed(m->server, m->seed);
        l->scan.needs_new_timeline = false;
        l->scan.is_initial = true;
        bool scanned = l->scan.after_restart || run_initial_scan(l, quick && m->fully_scanned);
        l->scan.is_initial = false;
        if (!scanned)
                return -ECANCELED;
        manifest_begin(m->manifest);
        history_reset_if_rebuilt(m, &l->history);
        manifest_clear_recovered_content(m->manifest);
        manifest_delete_old_tombstones(m->manifest, l->scan.timeline, l->continued_timeline);
        /* Expire the recorded former names of vanished files only if this node has newly become the primary.
         * After a mere restart of haven-mirror, the names are still needed, because a power failure may yet
         * undo changes from before the restart. */
        if (!l->continued_timeline)
                manifest_expire_unlinked_names(m->manifest);
        if (l->scan.after_restart)
                manifest_content_for_each(m->manifest, CONTENT_VANISHED, renumber_vanished_content,
                                          m->manifest);
        else
                manifest_content_prune(m->manifest, CONTENT_VANISHED, INT64_MAX);
        manifest_content_prune(m->manifest, CONTENT_REPLACED_NOT_APPENDED, INT64_MAX);
        manifest_set_number(m->manifest, "version", l->scan.version);
        manifest_set_number(m->manifest, "floor", l->scan.version);
        manifest_set_number(m->manifest, "incomplete", l->scan.after_restart);
        error = manifest_commit(m->manifest);
        if (error)
                return error;
        l->resolved_version = l->scan.after_restart ? 0 : l->scan.version;
        l->serving_since_ms = mirror_now_ms();
        report_unpublished_age(l, false);
        start_server(l);
        l->serving = l->has_missing_content = true;
        publish_changes(l);
        update_status(l);
        return 0;
}

bool primary_end_timeline_if_needed(struct mirror_primary *l)
{
        if (!l->scan.needs_new_timeline)
                return false;
        mirror_server_stop(
                l->mirror->server,
                "is restarting replication, because a damaged file was changed; this replica reconnects automatically");
        /* Let the first scan of the new timeline read the changed file, even if the file changes so often
         * that reading it would normally be delayed. */
        busy_files_end_cooldowns(l->mirror->busy_files);
        l->serving = false;
        return true;
}

static int next_timeout_ms(const struct mirror_primary *l)
{
        int64_t now = mirror_now_ms(), next = MIN(l->next_full_scan_ms, l->next_sync_ms);

        if (path_set_has_entries(&l->scan.rescan_paths) || l->resolved_version < l->scan.version)
                return l->next_rescan_ms > now ? (int)(l->next_rescan_ms - now) : 1;
        if (l->syncing_version)
                return RESCAN_DELAY_MS;
        if (l->scan.busy_paths.count > 0 && l->next_busy_scan_ms < next)
                next = l->next_busy_scan_ms;
        return next > now ? (int)(next - now < 1000 ? next - now : 1000) : 0;
}

void primary_role_init(struct mirror_primary *l, struct mirror *m)
{
        *l = (struct mirror_primary){.mirror = m,
                                     .quarantined_count = m->status.quarantined_count,
                                     .scan = {.mirror = m,
                                              .tree = &m->tree,
                                              .manifest = m->manifest,
                                              .hash = m->hash,
                                              .file_events = m->file_events,
                                              .event_paths = &m->dirty_paths,
                                              .stop = &m->stop,
                                              .exclude = &m->exclude,
                                              .busy_files = m->busy_files,
                                              .snapshots = mirror_server_snapshots(m->server),
                                              .new_database_age_ns = NEW_DATABASE_AGE_MS * 1000000LL}};
}

void primary_role_end(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;

        mirror_server_stop(m->server, "has stopped sending files; this replica reconnects automatically");
        primary_finish_flush(l, true);
        snapshot_discard_all(&l->scan);
        reread_end(&l->scan);
        /* Move the paths that still need scanning to `m->dirty_paths`, where the next primary or replica
         * thread finds them. */
        path_set_move(&l->scan.rescan_paths, &m->dirty_paths);
        path_set_move(&l->scan.busy_paths, &m->dirty_paths);
        busy_files_clear(l->scan.busy_files);
        inner_mounts_destroy(&l->scan.mounts);
        growing_files_unwatch_all();
        mirror_problem_clear(PROBLEM_CODE);
        m->fully_scanned = l->serving && m->file_events && l->next_full_scan_ms != 0;
}

/* Runs one scan of the paths that are queued as changed. Scans are at least BURST_SCAN_INTERVAL_MS ms apart,
 * or RESCAN_DELAY_MS ms during sustained writing.
 *
 * Returns false without scanning if another directory has replaced the tree, so that the removal of the old
 * directory is not replicated as deletions. One check per scan suffices, because a deletion is announced only
 * by the second scan after the name has disappeared. */
static bool scan_rate_limited(struct mirror_primary *l)
{
        instant now = instant_now();

        if (!tree_is_available(&l->mirror->tree))
                return false;
        if (span_between(l->last_scan_end, now).us > 2 * span_ms(RESCAN_DELAY_MS).us)
                l->burst_start = now;
        span minimum = span_between(l->burst_start, now).us < span_ms(BURST_DURATION_MS).us
                               ? span_ms(BURST_SCAN_INTERVAL_MS)
                               : span_ms(RESCAN_DELAY_MS);
        int64_t early = minimum.us - span_between(l->last_scan_end, now).us;
        if (early > 0)
                usleep((useconds_t)early);
        bool waits = path_set_has_entries(&l->scan.rescan_paths);
        l->skip_deferred = mirror_now_ms() < l->next_rescan_ms;
        if (scan_changed_paths_once(l))
                l->last_scan_end = instant_now();
        if (!l->skip_deferred || (!waits && path_set_has_entries(&l->scan.rescan_paths)))
                l->next_rescan_ms = mirror_now_ms() + RESCAN_DELAY_MS;
        l->skip_deferred = false;
        return true;
}

/* Scans until the writes pause, and then announces all changes to the replicas together. Programs often write
 * many files in a row, and a replica needs only one disk flush for changes that arrive together. Each file is
 * still scanned as soon as it changes, so that little work is left when the writes end. */
static void scan_until_quiet_and_publish(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        instant began = instant_now(), scan_began;
        bool more;

        do {
                scan_began = instant_now();
                if (!scan_rate_limited(l))
                        return;
                span left = span_sub(span_ms(QUIET_PERIOD_MS), span_between(scan_began, instant_now()));
                more = m->file_events && l->scan.version != l->published_version &&
                       file_events_wait(m->file_events, left);
        } while (more && span_between(began, instant_now()).us < span_ms(COALESCE_MAX_MS).us &&
                 !atomic_load(&m->stop));
        publish_changes(l);
}

static void wait_for_events(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        bool idle = !path_set_has_entries(&m->dirty_paths) &&
                    (!m->file_events || file_events_pending(m->file_events) == 0);

        report_unpublished_age(l, idle);
        mirror_wait_for_event(m, next_timeout_ms(l));
        if (idle)
                l->events_read_ms = mirror_now_ms();
        report_unpublished_age(l, false);
}

/* Runs one iteration of the primary's loop. Returns false when the role has ended. */
static bool run_iteration(struct mirror_primary *l)
{
        struct mirror *m = l->mirror;
        int error = l->serving ? 0 : primary_begin_timeline(l);

        if (error && error != -ECANCELED) {
                mirror_set_status_text(
                        m,
                        "cannot write the manifest %s: %s; replication is interrupted until that disk is writable and has free space",
                        m->manifest_path, strerror(-error));
                mirror_wait_for_event(m, BUSY_SCAN_INTERVAL_MS);
        }
        if (error)
                return !atomic_load(&m->shutdown_requested);
        if (primary_end_timeline_if_needed(l))
                return true;
        if (atomic_load(&m->shutdown_requested)) {
                primary_shut_down(l);
                /* Report the final replication position to haven-core, which uses it to decide whether the
                 * group may later start on this node. */
                update_status(l);
                return false;
        }
        /* A replica has followed a newer timeline than ours, so another node was primary during a split
         * brain. Begin a new timeline with a higher number, which that replica will accept. */
        if (mirror_server_newest_timeline(m->server) > l->scan.timeline) {
                mirror_server_stop(
                        m->server,
                        "is restarting replication after a split brain; this replica reconnects automatically");
                l->serving = false;
                return true;
        }
        repair_on_primary(l);
        if (!l->serving)
                return true;
        if (mirror_now_ms() >= l->next_full_scan_ms && tree_is_available(&m->tree))
                primary_scan_full(l);
        primary_process_requests(l);
        scan_until_quiet_and_publish(l);
        clear_lost_versions_if_caught_up(l);
        update_status(l);
        primary_flush_to_disk_if_due(l);
        check_busy_files(l);
        wait_for_events(l);
        return true;
}

void primary_role_run(struct mirror *m)
{
        struct mirror_primary l;

        primary_role_init(&l, m);
        atomic_store(&m->scanned_ms, mirror_now_ms());
        while (!atomic_load(&m->stop) && run_iteration(&l))
                ;
        primary_role_end(&l);
}
