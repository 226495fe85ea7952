/* The safety decisions of a replica: which replaced files it may discard, and which position it may report.
 * The functions have no side effects. */
#pragma once

#include "resource/mirror/manifest/timelines.h"

/* Facts about a file that a replica has replaced or removed, gathered after the exchange (M13). */
struct replaced {
        bool known;   /* the file matched its manifest row */
        bool content; /* the file is a regular file and not empty */
        bool same;    /* the replacement has the same content */
        bool lacked;  /* the primary is missing this content, or a later content of this name (M9) */
        struct stamp stamp;
};

enum fate {
        FATE_DROP,
        FATE_HOLD, /* keep for now, until the primary knows whether the file was moved or deleted (M14) */
        FATE_ASIDE /* quarantine; the file may have changes that the primary never had */
};

/* Decides whether a replaced file is discarded, held back or quarantined. `line` is the primary's timeline,
 * and `past` lists the earlier timelines whose changes the primary has. */
enum fate judge_replaced(const struct lines *past, uint64_t line, const struct replaced *r);

/* The position of a replica after a batch (M17). It starts at `told`, and each entry or content that the
 * replica lacks lowers it. */
struct reach {
        uint64_t told;  /* the primary has sent all entries up to this version */
        uint64_t reach; /* the replica has every content up to this version, or a newer one */
        /* once the batch is on disk, files held back up to this version may be released (M14); 0 for none */
        uint64_t sight;
};

struct reach reach_begin(uint64_t told);
/* Lowers the position because an entry could not be applied. `held` is the stamp of the local entry with that
 * name. If that stamp is from the primary's timeline `line`, the position is limited to its version.
 * Otherwise the position stays below `first`, the version in which the name appeared. */
void reach_unfinished(struct reach *r, uint64_t line, struct stamp held, uint64_t first);
/* Lowers the position to below `born`, the version in which a content appeared. Called for a content that the
 * replica lacks and cannot fetch, because it has vanished from its name on the primary (M6). */
void reach_out_of_sight(struct reach *r, uint64_t born);
/* Advances `mine` to the position `r`, and returns true if `mine` has changed. `past` and `floor` describe
 * the timeline `line`. A position before `floor`, the end of the primary's first scan, is not valid (M8). */
bool reach_claim(const struct reach *r, const struct lines *past, uint64_t line, uint64_t floor,
                 struct lines *mine);
