/* The scan ("look" in identifiers), which compares a tree with its manifest. Scans alone determine what has
 * changed (M2 to M6).
 *
 * On the primary, a scan assigns a version to each change, which publishes it. On a replica, a scan finds
 * local changes, which belong to no timeline. */
#pragma once

#include "resource/mirror/scan/busy_files.h"
#include "resource/mirror/scan/exclude.h"
#include "resource/mirror/manifest/manifest.h"
#include "resource/mirror/scan/path_set.h"
#include "resource/mirror/scan/pending.h"
#include "resource/mirror/fs/tree.h"

#include <stdatomic.h>

struct look {
        const struct tree *tree;
        struct manifest *manifest;
        struct hash *hash;
        struct watch *watch;     /* the primary's source of file events; may be NULL */
        struct marks *events;    /* with `watch`: receives the events that are read during a scan */
        const atomic_bool *stop; /* aborts the scan when set; may be NULL */
        uint64_t line;           /* the timeline in which versions are assigned; 0 on a replica */
        uint64_t version;        /* the newest version assigned */
        /* first scan after a promotion: content that is in the manifest but not in the tree was lost, and is
         * recorded as missing (M9) */
        bool inherits;
        bool awaited;         /* the replicas or a request are waiting for this scan to end (M8) */
        bool opening;         /* the first scan of a timeline is running */
        bool needs_timeline;  /* a change is withheld until the next timeline begins (integrity/damage_filter.h) */
        bool renamed;         /* a file was found under a new name (M26) */
        bool postpones;       /* this scan postpones large renamed files (renames_postpone()) */
        struct marks again;   /* the paths that the next scan must examine */
        struct marks parted;  /* during a scan: the inodes that have lost one of several names */
        struct marks resting; /* the busy files, which are scanned again in a second */

        const struct exclude *exclude; /* may be NULL */
        /* a full scan has checked the extended attributes of unchanged files, so later scans need not */
        bool attributes_reviewed;
        struct busy *busy;
        struct snapshots *snapshots; /* NULL on a replica */
        struct pending
                pending; /* on the primary: the files in `again` and `resting` that have unpublished changes */
        int64_t after_ms; /* the changes that this scan finds were made after this time */
        /* if all files in a database directory are at most this many ns old, it counts as just created
         * (new_database.h) */
        int64_t young;

        /* The scans add to these statistics, and the caller resets them. */
        uint64_t files, changes;
        uint64_t put_off;    /* files postponed because they changed a moment ago (M4) */
        uint64_t errors;     /* entries that could not be read, and whose state is therefore unknown (M2) */
        char why[TREE_WHY];  /* message for the last such error */
        char left[TREE_WHY]; /* message about a skipped path, since the last full scan began */
};

/* Scans the marked paths and any new directories below them, and empties `marks`. Must be called between
 * manifest_begin() and manifest_commit(). */
void look_at_marked(struct look *l, struct marks *marks);
/* Scans the whole tree. `between` may be NULL; it is called periodically outside of a transaction, and
 * returns false to abort the scan. Returns false if the scan did not complete. */
bool look_whole(struct look *l, bool (*between)(void *user), void *user);
