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
        uint64_t told, synced;
        uint64_t kept_aside;
        char unread[TREE_WHY];              /* what could not be read, since the last whole look */
        int64_t whole_at, sync_at, rest_at; /* by mirror_now_ms() */
        int64_t again_at;                   /* likewise: when look.again is due */
        instant looked,
                busy; /* the end of the last look that had something to look at; since when they follow each other */
        bool quick; /* the next look leaves out look.again */
        bool among; /* the whole look is under way */
        bool lacks; /* there may be something that should be here, and is not (M9) */
        bool begun; /* the first look is done, and receivers are answered */
};

void lead_prepare(struct lead *l, struct mirror *m);
/* Opens a timeline, looks at everything, and begins to answer. 0 or a negative errno; -ECANCELED: told to stop. */
int lead_open(struct lead *l);
/* One look at all that was marked by now, and tells what it found. False: nothing was marked. */
bool lead_look(struct lead *l);
/* One at everything. False: it has to be done again. */
bool lead_look_whole(struct lead *l);
/* Tells what is still to be told, and waits until the copies have it: nobody writes any more. */
void lead_finish(struct lead *l);
/* Answers nobody any more. */
void lead_end(struct lead *l);
