/* The primary's side of the replication connections. Each connection has its own thread, which reads the
 * results of the scans from the manifest. Replicas are served only between serve_begin() and serve_end().
 *
 * In these identifiers, a "receiver" is any connected replica, and a "guest" is a replica outside the
 * cluster. */
#pragma once

#include "resource/mirror/manifest/hash.h"
#include "resource/mirror/manifest/timelines.h"
#include "resource/mirror/fs/tree.h"
#include "resource/mirror/net/channel.h"

#define RECEIVERS_MAX 32

struct serve;

/* Maximum number of guests. A guest may fetch files, but the epochs and timelines that it reports are
 * ignored. */
#define SERVE_GUESTS 16
struct serve_guest {
        char name[64];
};

struct serve_setup {
        const char *manifest; /* path of the manifest */
        size_t guest_count;
        struct serve_guest guest[SERVE_GUESTS];
        struct wire_secret secret[1 + SERVE_GUESTS]; /* the nodes' key, followed by the key of each guest */
};

/* The state of a replica, as it last reported. */
struct receiver {
        char node[64];  /* "" if the slot is unused */
        bool guest;     /* a replica outside the cluster; a switchover does not wait for it */
        uint64_t reach; /* the replica's position */
        /* the replica has been told that it may release the files that it held back up to this version
         * (M14) */
        uint64_t sight;
        uint64_t unfinished; /* number of entries that the replica has not applied yet */
        int64_t heard_ms;    /* time of the last request (CLOCK_BOOTTIME) */
        int64_t level_ms;    /* when the replica was last up to date; 0 if never */
        /* the replica has processed a reply that was sent after the stopping primary's final scan */
        bool informed;
        /* the replica has received all entries up to this version, and has attempted to apply each once */
        uint64_t tried;
        _Atomic int64_t active_ms; /* when the replica last advanced or was sent data */
};

#define SERVE_NOTHING INT64_MAX /* the time of the oldest unpublished change when there is none */

/* The furthest position and the latest time of being up to date that any node has reached in this
 * timeline. */
struct serve_best {
        uint64_t reach;
        int64_t level_ms;
};

/* Says which nodes have reached a given version. */
struct serve_settled {
        /* all connected nodes have the version, and have processed a reply that was sent after the final
         * scan */
        bool connected;
        bool all; /* all nodes of the group have the version */
        /* `heir_named` is true if a next primary has been named. `heir` is true if that node has the version,
         * or, if no particular node is named, if any node has it. */
        bool heir_named, heir;
        bool heir_any; /* the next primary is MIRROR_ANY_HEIR */
        /* When the next primary last made progress in fetching the version, or 0. Retries of failed files do
         * not count. */
        int64_t heir_active_ms;
};

/* Returns NULL if out of memory. */
struct serve *serve_new(const struct serve_setup *setup);
/* Ends all connections and frees the state. */
void serve_free(struct serve *s);

/* Returns the table of the snapshots that are sent in place of their files (snapshot/snapshot.h). */
struct snapshots *serve_snapshots(struct serve *s);

/* Limits the bytes per second that are sent to each replica. 0 means no limit. */
void serve_pace(struct serve *s, uint64_t rate);
/* Sets the names of the nodes that replicate the tree, each followed by a space. "" means that they are
 * unknown. */
void serve_name_nodes(struct serve *s, const char *nodes);
/* Returns true if all nodes from serve_name_nodes() and all guests have been up to date at some time in this
 * timeline. Each of them has then quarantined its copies of the files that this primary has lost (M9). */
bool serve_had_all(struct serve *s);
/* Announces the hash seed before the first scan ends, so that a new replica can scan its own files at the
 * same time. */
void serve_prepare(struct serve *s, const uint8_t seed[static HASH_SEED]);
/* Starts serving the tree for this epoch as the timeline `line`, whose first scan ended at the version
 * `floor`. `seed` is the hash seed. `before` is the same primary's timeline that this one continues, or 0. */
void serve_begin(struct serve *s, const struct tree *t, const char *epoch,
                 const uint8_t seed[static HASH_SEED], uint64_t line, uint64_t floor,
                 const struct lines *past, uint64_t before);
/* Publishes the changes up to `version`, which must be committed to the manifest. For each file that vanished
 * up to the version `sight`, the primary must know whether it was moved or deleted (M6). */
void serve_news(struct serve *s, uint64_t version, uint64_t sight);
/* Closes all connections and waits for their threads. Until the next serve_begin(), replicas are refused with
 * the message `why`. */
void serve_end(struct serve *s, const char *why);
/* Records that changes made after `since_ms` may be unpublished (M20). To be called after serve_news(). */
void serve_unpublished(struct serve *s, int64_t since_ms, const char *why);
struct serve_best serve_best(struct serve *s);
/* Sets the node that is to be the next primary. MIRROR_ANY_HEIR means any node, and "" means that there is no
 * switchover. */
void serve_name_heir(struct serve *s, const char *node);
bool serve_has_heir(struct serve *s);
/* Waits at most `ms` for the replicas to catch up while the primary is stopping, and returns which of them
 * have. `version` and `sight` are as for serve_news(). From the first call until serve_end(), the replicas'
 * requests are answered without waiting for further changes. */
struct serve_settled serve_settle(struct serve *s, uint64_t version, uint64_t sight, int ms);
/* Returns the newest timeline that any node has reported in its handshake, or 0. */
uint64_t serve_heard(struct serve *s);
/* Copies the state of the connected replicas, and returns their number. */
size_t serve_receivers(struct serve *s, struct receiver to[static RECEIVERS_MAX]);

/* Serves one connection in the caller's thread until it ends. Takes ownership of `fd`. */
void serve_connection(struct serve *s, int fd);
