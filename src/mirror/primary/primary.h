/* The individual steps of the primary role. primary_role_run() (mirror.h) repeats them in the primary's
 * thread until the role ends. */
#pragma once

#include "base/instant.h"
#include "mirror/mirror.h"
#include "mirror/scan/scan.h"

struct mirror_primary {
        struct mirror *mirror;
        struct scan scan;
        /* the earlier timelines whose changes this primary has, each up to a version */
        struct timelines history;
        /* if haven-mirror has merely restarted and this node stayed the primary, the timeline before the
         * restart; otherwise 0 */
        uint64_t continued_timeline;
        int64_t full_scan_duration_ms; /* duration of the last full scan, in ms */
        /* for each file that vanished up to this version, the primary knows whether it was moved or deleted
         * (mirror rule M6) */
        uint64_t resolved_version;
        /* the newest version published to the replicas */
        uint64_t published_version;
        int64_t serving_since_ms;
        int64_t retry_ms; /* minimum pause after a full scan with read errors; 0 if the last one had none */
        /* The following times, from mirror_now_ms(), bound the age of the changes that the replicas have not
         * been told about. That age counts toward the replication lag (mirror rule M20). */
        int64_t events_read_ms; /* file events up to this time have been processed */
        /* changes after this time may stay unnoticed until the next full scan; NOTHING_UNPUBLISHED if there
         * are none */
        int64_t unscanned_ms;
        /* The following fields belong to sync.c. */
        uint64_t synced_version;  /* the newest version whose files have been flushed to disk */
        uint64_t shared_version;  /* the newest version that a replica may have, according to the manifest */
        uint64_t syncing_version; /* the version that `sync_thread` is flushing, or 0 */
        pthread_t sync_thread;
        int64_t synced_ms;
        /* some changes have not been announced to the replicas for several seconds; also stored in the
         * manifest as "unpublished" */
        bool unpublished;
        uint64_t quarantined_count;
        char read_error[TREE_ERROR_SIZE]; /* the latest read error since the last full scan, or "" */
        /* when these are due next: a full scan, a flush to disk, and a scan of the files that change
         * continuously */
        int64_t next_full_scan_ms, next_sync_ms, next_busy_scan_ms;
        /* when snapshot_free_unneeded() is due next, and until when the problem mirror-file-busy stays
         * raised */
        int64_t next_sweep_ms, busy_problem_until_ms;
        int64_t next_rescan_ms; /* when the postponed paths in `scan.rescan_paths` are due to be scanned */
        /* end of the last scan of changed paths, and start of the current series of such scans in quick
         * succession */
        instant last_scan_end, burst_start;
        bool skip_deferred; /* the next scan leaves out the postponed paths in `scan.rescan_paths` */
        bool has_scanned;   /* a full scan has been completed */
        /* the manifest's list of lost file versions (CONTENT_MISSING) may have entries (mirror rule M9) */
        bool has_missing_content;
        bool serving; /* the first scan is complete, and replicas are being served */
};

/* Cleans up the appends and renames that this node left incomplete as a replica (mirror rules M25, M26).
 * Applications must not write to the tree until this has finished. */
void primary_recover_work_area(struct mirror *m);
void primary_role_init(struct mirror_primary *l, struct mirror *m);
/* Begins a timeline, scans the tree as far as necessary, and starts serving replicas. Returns 0, -ECANCELED if the role was
 * stopped, or another negative errno. */
[[nodiscard]] int primary_begin_timeline(struct mirror_primary *l);
/* Disconnects the replicas if a scan has found a change to a damaged file. Such a change may be replicated
 * only in a new timeline (integrity/damage.h). Returns true in that case; the caller must then call
 * primary_begin_timeline(). */
bool primary_end_timeline_if_needed(struct mirror_primary *l);
/* Scans the paths that file events or earlier scans have queued, and announces the changes to the replicas.
 * Returns false if no path was queued. */
bool primary_scan_and_publish(struct mirror_primary *l);
/* Scans the whole tree. Returns false if the scan must be repeated. */
bool primary_scan_full(struct mirror_primary *l);
/* Returns the time (mirror_now_ms()) up to which all local changes have been announced to the replicas, or
 * NOTHING_UNPUBLISHED if no change is waiting. File events that have not been read yet are not considered. */
int64_t primary_oldest_unpublished_time(const struct mirror_primary *l);
/* Stores the newest version in the manifest, in the caller's transaction. */
void primary_record_version(struct mirror_primary *l);
/* Flushes the mirrored directory to disk, and records in the manifest which version is now durable. */
void primary_flush_tree_to_disk(struct mirror_primary *l);
/* Starts a flush in the background if one is due. With a large new file, a flush takes seconds. */
void primary_flush_to_disk_if_due(struct mirror_primary *l);
/* Records the result of the background flush if it has ended, or with `wait` in any case. */
void primary_finish_flush(struct mirror_primary *l, bool wait);
/* Ends the primary role in an orderly way. Announces the last changes, waits for the replicas to fetch them,
 * and records in `l->mirror->handover` how far they got. */
void primary_shut_down(struct mirror_primary *l);
/* Stops serving replicas and releases the role's resources. */
void primary_role_end(struct mirror_primary *l);
