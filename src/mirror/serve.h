/* serve.h - the owner's end of the connections of its receivers: a thread for each, which reads what the looks
 * have found (manifest.h). Nobody is answered before serve_begin(), nor after serve_end(). */
#pragma once

#include "mirror/hash.h"
#include "mirror/lines.h"
#include "mirror/tree.h"
#include "mirror/wire.h"

#define RECEIVERS_MAX 32

struct serve;

/* A server that is no node: it may ask, and what it says of owners and timelines counts for nothing. */
#define SERVE_GUESTS 16
struct serve_guest {
        char name[64];
};

struct serve_setup {
        const char *manifest; /* its path */
        size_t guest_count;
        struct serve_guest guest[SERVE_GUESTS];
        struct wire_secret secret[1 + SERVE_GUESTS]; /* the nodes', and that of each guest */
};

/* How a receiver is, as it said last. */
struct receiver {
        char node[64];       /* "": none has this place */
        bool guest;          /* a server that is no node: nobody waits for it */
        uint64_t reach;      /* its copy is whole up to here, */
        uint64_t sight;      /* and holds nothing back that was replaced up to here */
        uint64_t unfinished; /* files that it does not have yet, */
        int64_t heard_ms;    /* by CLOCK_BOOTTIME, when it asked */
        int64_t level_ms;    /* when it last had everything; 0: not yet */
        bool informed;       /* it has processed an answer that was given after the primary's last scan */
        uint64_t tried;      /* it has tried to fetch everything up to this version */
        _Atomic int64_t active_ms; /* when it last advanced or was sent data */
};

#define SERVE_NOTHING INT64_MAX /* the time of the oldest unpublished change if there is none */

/* The best that any node has reported in this timeline. */
struct serve_best {
        uint64_t reach;
        int64_t level_ms;
};

/* Which nodes have a given version. */
struct serve_settled {
        bool connected;        /* all that are connected */
        bool all;              /* all nodes of the group */
        bool heir_named, heir; /* the next primary; if none is named, any node */
        bool heir_any;         /* MIRROR_ANY_HEIR */
        int64_t heir_active_ms; /* during its first attempt to fetch the version, when that last made progress; or 0 */
};

/* NULL: no memory. */
struct serve *serve_new(const struct serve_setup *setup);
/* Ends all connections first. */
void serve_free(struct serve *s);

/* The table of the snapshots that are sent instead of their files (snapshot.h). */
struct snapshots *serve_snapshots(struct serve *s);

/* So many bytes a second go to each receiver at most; 0: no limit. */
void serve_pace(struct serve *s, uint64_t rate);
/* The nodes that are to have the tree, a blank after each; "": not known. */
void serve_name_nodes(struct serve *s, const char *nodes);
/* Whether all of them and all guests have had everything at some time since the timeline began: so none of them has anything left
 * that an earlier owner told, and this one lacks. */
bool serve_had_all(struct serve *s);
/* It will be told with hashes of this seed: who has nothing yet can look at its own files meanwhile. */
void serve_prepare(struct serve *s, const uint8_t seed[static HASH_SEED]);
/* Under this epoch the tree is told from now on, as that timeline, whose first look ended at `floor`. `seed` is
 * that of the hashes. `before`: the timeline of the same owner with which it goes on, or 0. */
void serve_begin(struct serve *s, const struct tree *t, const char *epoch,
                 const uint8_t seed[static HASH_SEED], uint64_t line, uint64_t floor,
                 const struct lines *past, uint64_t before);
/* What the manifest holds, committed, and up to where nothing is out of sight. */
void serve_news(struct serve *s, uint64_t version, uint64_t sight);
/* Returns when no connection is left; until the next begin `why` is told. */
void serve_end(struct serve *s, const char *why);
/* M20: changes that were made after `since_ms` may be unpublished. To be called after serve_news(). */
void serve_unpublished(struct serve *s, int64_t since_ms, const char *why);
struct serve_best serve_best(struct serve *s);
/* The node that is to be the next primary; MIRROR_ANY_HEIR: any; "": this is no switchover. */
void serve_name_heir(struct serve *s, const char *node);
bool serve_has_heir(struct serve *s);
/* Waits at most `ms` for the replicas to report progress. From the first call until serve_end(), they are answered without delay. */
struct serve_settled serve_settle(struct serve *s, uint64_t version, uint64_t sight, int ms);
/* A timeline that a receiver knows and is newer than ours; 0: none. */
uint64_t serve_heard(struct serve *s);
/* Copies of those that are there; how many. */
size_t serve_receivers(struct serve *s, struct receiver to[static RECEIVERS_MAX]);

/* Answers one connection to its end, in the caller's thread; takes it over. */
void serve_connection(struct serve *s, int fd);
