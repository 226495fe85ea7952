/* The safety decisions of a replica: which replaced files it may discard, and which position it may report.
 * The functions have no side effects. */
#pragma once

#include "mirror/manifest/timelines.h"

/* Facts about a file that a replica has replaced or removed, gathered after the file has left the mirrored
 * directory. They decide whether the file must be kept (mirror rule M13). */
struct replaced_file {
        bool matches_manifest; /* the file matched its manifest row */
        bool has_content;      /* the file is a regular file and not empty */
        bool same_content;     /* the replacement has the same content */
        /* the primary has lost this version of the file, or a later version of the same path (mirror rule
         * M9) */
        bool missing_on_primary;
        struct version_stamp stamp;
};

enum old_file_disposal {
        DISPOSAL_DISCARD,
        /* keep for now, until the primary knows whether the file was moved or deleted (mirror rule M14) */
        DISPOSAL_KEEP_TEMPORARILY,
        DISPOSAL_QUARANTINE /* quarantine; the file may have changes that the primary never had */
};

/* Decides whether a replaced file is discarded, kept temporarily, or kept permanently in quarantine. `line`
 * is the primary's timeline, and `history` lists the earlier timelines whose changes the primary has. */
enum old_file_disposal apply_choose_old_file_disposal(const struct timelines *history, uint64_t line,
                                                      const struct replaced_file *r);

/* How far a replica has caught up after a batch of changes (mirror rule M17). `applied_version` starts at
 * `received_version`, and is lowered for each change or file content that the replica still lacks. */
struct batch_position {
        uint64_t received_version; /* the primary has sent all entries up to this version */
        /* for each file change up to this version, the replica has that content or a newer one */
        uint64_t applied_version;
        uint64_t
                passed_version; /* the same, apart from new large files that are arriving (mirror rule M37) */
        /* Up to this version, the primary knows whether vanished files were renamed or deleted. Once the
         * batch is on disk, the replaced files kept until then may be discarded (mirror rule M14). 0 for
         * none. */
        uint64_t resolved_version;
};

struct batch_position apply_position_init(uint64_t published);
/* Lowers the replication position because a change could not be applied. `held` is the timeline and version
 * of the local file with that name. If that file is from the primary's timeline `line`, the position is
 * limited to its version. Otherwise the position stays below `first`, the version in which the name
 * appeared. */
void apply_cap_position_for_unapplied(struct batch_position *r, uint64_t line, struct version_stamp held,
                                      uint64_t first);
/* Lowers the replication position to below `created_version`, the version in which a file's content appeared.
 * Called if the replica lacks that content and cannot fetch it, because the file has disappeared on the
 * primary and might have been renamed (mirror rule M6). */
void apply_cap_position_for_vanished(struct batch_position *r, uint64_t created_version);
/* Advances the replica's history `mine` to the replication position `r`, and returns true if `mine` has
 * changed. `line` is the primary's timeline, and `history` lists the earlier timelines whose changes the
 * primary has. A position before `floor`, the version at the end of the primary's first scan, is not valid
 * and is ignored (mirror rule M8). */
bool apply_position_commit(const struct batch_position *r, const struct timelines *history, uint64_t line,
                           uint64_t floor, struct timelines *mine);
