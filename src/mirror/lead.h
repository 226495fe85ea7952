/* lead.h - the owner's part of a mirror, step by step: lead_run() (mirror.h) goes through them for ever. */
#pragma once

#include "base/instant.h"
#include "mirror/look.h"
#include "mirror/mirror.h"

struct lead {
        struct mirror *m;
        struct look look;
        struct lines past; /* what its timeline contains */
        uint64_t before;   /* with which it goes on: account_open() */
        int64_t took;      /* ms: the last look at everything */
        uint64_t sight;    /* up to that version nothing is out of sight (M6) */
        uint64_t told;
        int64_t begun_ms;
        int64_t retry_ms; /* the least pause after the last full scan if that had read errors; else 0 */
        /* M20; all times by mirror_now_ms() */
        int64_t events_ms;    /* the events up to this time have been processed */
        int64_t unscanned_ms; /* changes after this time may be found only by a full scan; or SERVE_NOTHING */
        /* lead_sync.c */
        uint64_t synced, checkpoint; /* the version that is on disk; that of the manifest on disk */
        int64_t synced_ms, checkpoint_ms;
        bool unpublished; /* as recorded in the manifest */
        uint64_t kept_aside;
        char unread[TREE_WHY];              /* what could not be read, since the last whole look */
        int64_t whole_at, sync_at, rest_at; /* by mirror_now_ms() */
        int64_t upkeep_at, busy_until;      /* likewise: of snapshot_sweep(); see busy_problem.h */
        int64_t again_at;                   /* likewise: when look.again is due */
        instant looked,
                busy; /* the end of the last look that had something to look at; since when they follow each other */
        bool quick; /* the next look leaves out look.again */
        bool among; /* the whole look is under way */
        bool lacks; /* there may be something that should be here, and is not (M9) */
        bool begun; /* the first look is done, and receivers are answered */
};

/* Ends the appends and renames that a replica has left incomplete (M25, M26). Applications must not write to the tree before that. */
void lead_recover(struct mirror *m);
void lead_prepare(struct lead *l, struct mirror *m);
/* Opens a timeline, looks at everything, and begins to answer. 0 or a negative errno; -ECANCELED: told to stop. */
int lead_open(struct lead *l);
/* Ends the timeline if a change is waiting for the next one (screen.h). True: lead_open() must follow. */
bool lead_end_timeline_if_needed(struct lead *l);
/* One look at all that was marked by now, and tells what it found. False: nothing was marked. */
bool lead_look(struct lead *l);
/* One at everything. False: it has to be done again. */
bool lead_look_whole(struct lead *l);
/* The time after which changes may be unpublished, apart from unread events; or SERVE_NOTHING. */
int64_t lead_unpublished(const struct lead *l);
/* Makes everything that is published durable on this node. */
void lead_sync(struct lead *l);
void lead_sync_when_due(struct lead *l);
/* Publishes the last changes, waits for the replicas, and sets `m->handover`. */
void lead_finish(struct lead *l);
/* Answers nobody any more. */
void lead_end(struct lead *l);
