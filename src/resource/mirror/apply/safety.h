/* The safety decisions of a replica: which replaced files it may discard, and which position it may report.
 * The functions have no side effects. */
#pragma once

#include "resource/mirror/manifest/timelines.h"

/* Facts about a file that a replica has replaced or removed, gathered after the exchange (M13). */
struct replaced_file {
        bool matches_manifest; /* the file matched its manifest row */
        bool has_content;      /* the file is a regular file and not empty */
        bool same_content;     /* the replacement has the same content */
        /* the primary is missing this content, or a later content of this name (M9) */
        bool missing_on_primary;
        struct version_stamp stamp;
};

enum disposal {
        DISPOSAL_DISCARD,
        DISPOSAL_HOLD, /* keep for now, until the primary knows whether the file was moved or deleted (M14) */
        DISPOSAL_QUARANTINE /* quarantine; the file may have changes that the primary never had */
};

/* Decides whether a replaced file is discarded, held back or quarantined. `line` is the primary's timeline,
 * and `history` lists the earlier timelines whose changes the primary has. */
enum disposal apply_choose_disposal(const struct timelines *history, uint64_t line,
                                    const struct replaced_file *r);

/* The position of a replica after a batch (M17). It starts at `received_version`, and each entry or content
 * that the replica lacks lowers it. */
struct batch_position {
        uint64_t received_version; /* the primary has sent all entries up to this version */
        uint64_t applied_version;  /* the replica has every content up to this version, or a newer one */
        /* once the batch is on disk, files held back up to this version may be released (M14); 0 for none */
        uint64_t resolved_version;
};

struct batch_position apply_position_init(uint64_t told);
/* Lowers the position because an entry could not be applied. `held` is the stamp of the local entry with that
 * name. If that stamp is from the primary's timeline `line`, the position is limited to its version.
 * Otherwise the position stays below `first`, the version in which the name appeared. */
void apply_position_limit_unapplied(struct batch_position *r, uint64_t line, struct version_stamp held,
                                    uint64_t first);
/* Lowers the position to below `born`, the version in which a content appeared. Called for a content that the
 * replica lacks and cannot fetch, because it has vanished from its name on the primary (M6). */
void apply_position_limit_vanished(struct batch_position *r, uint64_t born);
/* Advances `mine` to the position `r`, and returns true if `mine` has changed. `history` and `floor` describe
 * the timeline `line`. A position before `floor`, the end of the primary's first scan, is not valid (M8). */
bool apply_position_commit(const struct batch_position *r, const struct timelines *history, uint64_t line,
                           uint64_t floor, struct timelines *mine);
