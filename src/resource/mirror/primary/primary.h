/* The individual steps of the primary role. lead_run() (mirror.h) repeats them in the primary's thread until
 * the role ends. */
#pragma once

#include "base/instant.h"
#include "resource/mirror/scan/scan.h"
#include "resource/mirror/mirror.h"

struct lead {
        struct mirror *m;
        struct look look;
        struct lines past; /* the earlier timelines whose changes this primary has, each up to a version */
        uint64_t before;   /* this node's previous timeline if only haven-mirror has restarted since, or 0 */
        int64_t took;      /* duration of the last full scan, in ms */
        /* for each file that vanished up to this version, the primary knows whether it was moved or deleted
         * (M6) */
        uint64_t sight;
        /* the newest version published to the replicas */
        uint64_t told;
        int64_t begun_ms;
        int64_t retry_ms; /* minimum pause after a full scan with read errors; 0 if the last one had none */
        /* The age of unpublished changes (M20). Times are from mirror_now_ms(). */
        int64_t events_ms; /* file events up to this time have been processed */
        /* changes after this time may stay unnoticed until the next full scan; SERVE_NOTHING if there are
         * none */
        int64_t unscanned_ms;
        /* The following fields belong to sync.c. */
        uint64_t synced, checkpoint; /* the newest version on disk, for the tree and for the manifest */
        int64_t synced_ms, checkpoint_ms;
        bool unpublished; /* the value of "unpublished" in the manifest */
        uint64_t kept_aside;
        char unread[TREE_WHY];              /* the latest read error since the last full scan, or "" */
        int64_t whole_at, sync_at, rest_at; /* when the next full scan, sync and scan of busy files are due */
        int64_t upkeep_at, busy_until; /* when snapshot_sweep() is due; expiry for busy_problem_update() */
        int64_t again_at;              /* when the scan of look.again is due */
        instant looked,
                busy; /* end of the last scan that had work, and start of the current burst of such scans */
        bool quick;   /* the next scan leaves out the postponed paths in `look.again` */
        bool among;   /* a full scan is in progress */
        bool lacks;   /* the manifest may list missing contents (M9) */
        bool begun;   /* the first scan is complete, and replicas are being served */
};

/* Cleans up the appends and renames that this node left incomplete as a replica (M25, M26). Applications must
 * not write to the tree until this has finished. */
void lead_recover(struct mirror *m);
void lead_prepare(struct lead *l, struct mirror *m);
/* Begins a timeline, scans the whole tree, and starts serving replicas. Returns 0, -ECANCELED if the role was
 * stopped, or another negative errno. */
int lead_open(struct lead *l);
/* Stops serving the current timeline if a scan has found a change to a damaged file, which may be published
 * only in a new timeline (integrity/damage_filter.h). Returns true in that case; the caller must then call lead_open(). */
bool lead_end_timeline_if_needed(struct lead *l);
/* Scans all marked paths once and publishes the changes. Returns false if nothing was marked. */
bool lead_look(struct lead *l);
/* Scans the whole tree. Returns false if the scan must be repeated. */
bool lead_look_whole(struct lead *l);
/* Returns the time (mirror_now_ms()) up to which all changes are published, or SERVE_NOTHING if no change is
 * waiting. File events that have not been read yet are not considered. */
int64_t lead_unpublished(const struct lead *l);
/* Makes all published changes durable on this node. */
void lead_sync(struct lead *l);
void lead_sync_when_due(struct lead *l);
/* Publishes the last changes, waits for the replicas, and sets `m->handover`. */
void lead_finish(struct lead *l);
/* Stops serving replicas and releases the role's resources. */
void lead_end(struct lead *l);
