/* look.h - compares a tree with its manifest: the truth about what has changed (M2 to M6).
 *
 * The owner's look gives each new content a version, which is thereby told. Another node's look finds what
 * somebody has changed there by hand: it belongs to no timeline. */
#pragma once

#include "mirror/busy.h"
#include "mirror/exclude.h"
#include "mirror/manifest.h"
#include "mirror/marks.h"
#include "mirror/pending.h"
#include "mirror/tree.h"

#include <stdatomic.h>

struct look {
        const struct tree *tree;
        struct manifest *manifest;
        struct hash *hash;
        struct watch *watch;     /* of the primary; may be NULL */
        struct marks *events;    /* with `watch`: receives the events that are read during a scan */
        const atomic_bool *stop; /* ends it soon; NULL: nothing does */
        uint64_t line;           /* whose versions are given; 0: not the owner */
        uint64_t version;        /* the newest given */
        bool inherits;           /* what differs from the manifest should be here and is not (M9) */
        bool awaited;            /* nobody is answered before its end (M8) */
        bool opening;            /* the first scan of a timeline is running */
        bool needs_timeline;     /* a change is withheld until the next timeline begins (screen.h) */
        bool renamed;            /* a file was found under a new name (M26) */
        bool postpones;          /* renames_postpone() */
        struct marks again;      /* what the next look has to begin with */
        struct marks parted;     /* during a scan: the inodes that have lost one of several names */
        struct marks resting;    /* has busy files, to be looked at in a second */

        const struct exclude *exclude; /* may be NULL */
        bool attributes_reviewed;      /* the primary need not check the attributes of unchanged files */
        struct busy *busy;
        struct snapshots *snapshots; /* NULL on a replica */
        struct pending
                pending; /* on the primary: the files in `again` and `resting` that have unpublished changes */
        int64_t after_ms; /* the changes that this scan finds were made after this time */
        int64_t young;    /* ns: what is not older belongs to the database that is found beside it */

        /* of this look, for whoever clears them */
        uint64_t files, changes;
        uint64_t put_off;    /* files that changed a moment ago (M4) */
        uint64_t errors;     /* what could not be read: says nothing about what is there (M2) */
        char why[TREE_WHY];  /* the last of them */
        char left[TREE_WHY]; /* what is not mirrored, since the last whole look began */
};

/* All that is marked, and what is below where it is new; `marks` is empty afterwards. Inside of manifest_begin() and
 * manifest_commit(). */
void look_at_marked(struct look *l, struct marks *marks);
/* Everything, and `between` is called now and then, outside of a transaction; false ends it. False: it did not
 * come to its end. */
bool look_whole(struct look *l, bool (*between)(void *user), void *user);
