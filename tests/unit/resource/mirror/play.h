/* play.h - nodes with real trees, one of them the owner, the others its copies, in one process: what haven-mirror does,
 * without a core and step by step. */
#pragma once

#include "mirror/primary/primary.h"
#include "mirror/replica/replica.h"

#define NODES 3

struct node {
        char path[256], manifest[256];
        struct mirror_options options; /* take effect with play_crash() */
        struct mirror m;
        struct mirror_primary lead;
        struct mirror_replica follow;
        bool leads, follows;
};

struct play {
        char place[128];
        struct node node[NODES];
        int owner; /* -1: none */
        int epoch;
        bool same; /* the next play_lead() is under the epoch of the last one: only the process has begun anew */
        bool trusts;  /* with `watches`: the next owner relies on the scans that it made as a copy (M38) */
        bool watches; /* the owner finds changes by the kernel's events, too; set before play_lead() */
};

/* The bytes of a large file that a replica fetches per batch, or 0 for all. It replaces the time limit. */
extern uint64_t play_slice_bytes;

/* Without waiting for clocks, where the file system tells any two changes apart; before play_begin(). */
void play_fast(void);
void play_begin(struct play *p);
void play_end(struct play *p);
/* The node is off, as by a crash: nothing of what it was doing is ended in good order. */
void play_crash(struct play *p, int node);
/* The same for the machine: as if it had booted since, though the disk has kept all. */
void play_power_cut(struct play *p, int node);
/* It is the owner from now on; the one before goes on writing as it likes, and is heard by nobody. */
void play_lead(struct play *p, int node);
/* The owner looks until nothing is left to find; where it watches, mostly where it was told. */
void play_look(struct play *p);
/* Starts the replica role. If the node may replicate before its first full scan (M11), it asks the owner once. */
void play_start_replica(struct play *p, int node);
/* The node asks the owner once. False: it has not got everything. */
bool play_follow(struct play *p, int node);
/* All that are on have what the owner has. */
void play_level(struct play *p);
/* Who is furthest of those that are no owner (M19). */
int play_furthest(const struct play *p, int but);
