/* A scan compares the mirrored directory tree with its manifest, the database that lists every file. Scans
 * alone determine what has changed (mirror rules M2 to M6).
 *
 * On the primary, a scan assigns a version to each change, which makes the change available to the replicas
 * ("publishes" it). On a replica, a scan finds local changes, which belong to no timeline. */
#pragma once

#include "mirror/fs/tree.h"
#include "mirror/manifest/manifest.h"
#include "mirror/scan/busy_files.h"
#include "mirror/scan/exclude.h"
#include "mirror/scan/path_set.h"

#include <stdatomic.h>
#include <stdio.h>

/* The files of which probably only the attributes have changed (content.c). */
struct reread_queue {
        struct path_set files, dirs;
        char *current; /* the entry that is next, or NULL */
        bool is_due;   /* `current` is being scanned */
        int64_t since_ms;
        uint64_t spent; /* the part of the budget that was used since `renewed_ms` */
        int64_t renewed_ms;
        struct reread_progress {
                uint64_t inode, hashed;
                int64_t ctime;
                unsigned starts;
                bool is_cold;                   /* see integrity/cold.h */
                uint8_t hash[MIRROR_HASH_SIZE]; /* of the first `hashed` bytes */
        } progress;
};

/* Tracks the mount points inside a mirrored directory. Mounting causes no file event, and haven-mirror sees
 * the covered entry through its private mount, so only the mount table shows that a path has changed.
 * A zeroed struct is the initial state. */
struct inner_mounts {
        FILE *table;            /* open only to be notified of changes */
        struct path_set points; /* the mount points that are not excluded */
};

struct scan {
        const struct mirror *mirror; /* set on the primary, for requests to the replicas */
        const struct mirror_tree *tree;
        struct manifest *manifest;
        struct hasher *hash;
        struct file_events *file_events; /* the primary's source of file events; may be NULL */
        /* if `file_events` is set, collects the paths of the file events that are read during a scan */
        struct path_set *event_paths;
        const atomic_bool *stop; /* aborts the scan when set; may be NULL */
        uint64_t timeline;       /* the timeline in which versions are assigned; 0 on a replica */
        uint64_t version;        /* the newest version assigned */
        /* This is the first scan since the node became primary. File content that the manifest lists but the
         * tree lacks is recorded as missing (mirror rule M9). */
        bool after_promotion;
        bool has_waiters;  /* the replicas or a request are waiting for this scan to end (mirror rule M8) */
        bool is_initial;   /* the first scan of a timeline is running */
        bool in_full_scan; /* the primary has begun a full scan, which may have yielded to this one */
        /* a change must not be offered to the replicas until a new timeline begins (see
         * integrity/damage.h) */
        bool needs_new_timeline;
        /* The next two fields are set until the first full scan ends, if replicas are served before that (mirror
         * rule M38). After a restart, links and deletions wait, because earlier changes are still unknown. */
        bool after_restart;
        int64_t promoted_ns;             /* after a promotion, its time (CLOCK_REALTIME) */
        bool lost_before_promotion;      /* a file was overwritten before that time, without a file event */
        bool found_rename;               /* a file was found under a new name (mirror rule M26) */
        bool defer_renames;              /* this scan postpones large renamed files (should_defer_rename()) */
        struct path_set rescan_paths;    /* the paths that the next scan must examine */
        struct path_set unlinked_inodes; /* during a scan: the inodes that have lost one of several names */
        struct path_set busy_paths; /* the continuously written files, which are scanned again in a second */

        const struct exclude_patterns *exclude; /* may be NULL */
        struct inner_mounts mounts;
        struct reread_queue reread;
        /* a full scan has checked the extended attributes of unchanged files, so later scans need not */
        bool attributes_reviewed;
        struct busy_files *busy_files;
        struct snapshot_table *snapshots; /* NULL on a replica */
        int64_t changes_since_ms;         /* the changes that this scan finds were made after this time */
        /* if all files in a database directory are at most this many ns old, it counts as just created
         * (skip.h) */
        int64_t new_database_age_ns;

        /* The scans add to these statistics, and the caller resets them. */
        uint64_t files, changes;
        uint64_t deferred; /* files postponed because they changed a moment ago (mirror rule M4) */
        /* entries that could not be read, and whose state is therefore unknown (mirror rule M2) */
        uint64_t errors;
        char error_text[TREE_ERROR_SIZE]; /* message for the last such error */
        /* status message about a path that is not replicated; cleared when a full scan begins */
        char skipped_text[TREE_ERROR_SIZE];
};

/* The directory entry that a scan is examining. */
struct scan_target {
        const char *dir, *name;
        int dir_fd, fd;                 /* `fd` is open only while a regular file is being read */
        const struct manifest_row *old; /* the entry's row, or NULL */
        struct stat st;                 /* the status when the examination began */
        /* The state that was read. It stays valid as long as the entry's ctime equals `ctime`, which is 0 if the
         * entry may still change without getting a new ctime. */
        struct item *item;
        int64_t ctime;
};

static inline bool scan_is_stopped(const struct scan *l)
{
        return l->stop && atomic_load(l->stop);
}

/* Returns true if the row still describes the regular file with the status `st`. */
bool scan_is_unchanged(const struct manifest_row *r, const struct stat *st);
/* Scans the paths in the set `marks` and any new directories below them, and empties `marks`. Must be called
 * between manifest_begin() and manifest_commit(). */
void scan_dirty_paths(struct scan *l, struct path_set *marks);
/* Scans the whole tree. `between` may be NULL; it is called periodically outside of a transaction, and
 * returns false to abort the scan. Returns false if the scan did not complete. */
bool scan_full_tree(struct scan *l, bool (*between)(void *user), void *user);

/* Reads the mount table if it has changed. Adds the mount points that have appeared or disappeared to
 * `marks`, and returns true if there are any. */
bool inner_mounts_refresh(struct scan *l, struct path_set *marks);
void inner_mounts_destroy(struct inner_mounts *m);
