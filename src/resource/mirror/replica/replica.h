/* The individual steps of the replica role. follow_run() (mirror.h) repeats them in the replica's thread
 * until the role ends. */
#pragma once

#include "resource/mirror/replica/inline_cache.h"
#include "resource/mirror/apply/apply.h"
#include "resource/mirror/scan/scan.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/fs/id_map.h"
#include "resource/mirror/replica/prefetch.h"
#include "resource/mirror/net/protocol.h"
#include "resource/mirror/net/channel.h"

#define FOLLOW_SCAN_EVERY 60000 /* minimum interval between full scans, in ms */

/* A target for measuring the replication lag. Once the replica reaches `version`, it has every change that
 * was made up to the time `ms` (mirror_now_ms()). A zeroed struct means that there is no target. */
struct due {
        uint64_t version;
        int64_t ms;
        int64_t asked_ms; /* `version` covers everything that the primary had published at this time */
};

struct follow {
        struct mirror *m;
        struct copy copy;
        struct look look;
        struct wire *wire; /* NULL while not connected to a primary */
        uint64_t told;     /* the primary has sent all entries up to this version */
        bool all;          /* request the full listing instead of only the changes */
        bool compares;     /* a full listing has arrived, and not all of its entries have been applied yet */
        uint64_t comparison;       /* ticket of the requested comparison (integrity/repair.h) */
        int64_t comparison_ms;     /* when the listing for that comparison was processed; 0 if not yet */
        unsigned names;            /* number of renames received; old renames are pruned periodically */
        bool cuts;                 /* the primary supports SAY_CHUNKS */
        int64_t level_ms;          /* the replica has every change made up to this time (mirror_now_ms()) */
        int64_t received_ms;       /* the replica has every change published up to this time */
        char unread[TREE_WHY];     /* the read error of the last periodic scan, or "" */
        struct stamp durable;      /* the position that is stored in the manifest on disk */
        char unpublished[SAY_WHY]; /* why the primary has not published its latest changes; may be "" */
        /* the oldest and the newest lag target (struct due) that the replica has not reached yet */
        struct due oldest, newest;
        struct along *along;
        struct prefetch prefetch;
        struct owners owners;
        struct item root; /* wanted attributes of the root directory; ITEM_GONE until received */
        bool root_is_new;
        int64_t done_ms;   /* when the replica last had no unfinished entry */
        uint32_t patience; /* ms for which the primary may delay its reply to wait for changes */
        size_t node;       /* index in m->nodes of the node to connect to */
        int64_t older_ms;  /* since when only primaries with older timelines have answered, or 0 */
        int64_t look_at;   /* time of the next full scan (mirror_now_ms()) */
        int64_t rest_at;   /* time of the next scan of the resting busy files (scan/busy_files.h) */
};

/* Initializes `f`, and cleans up after a crash or after the node's previous role. */
void follow_prepare(struct follow *f, struct mirror *m);
/* Scans the parts of the local tree that have changed, or the whole tree the first time. A periodic full scan
 * also calls follow_turn(). Returns false if the scan is incomplete or the connection has ended. */
bool follow_look(struct follow *f);
/* Performs the handshake with the primary, and takes ownership of `fd`. Returns 0 or a negative errno.
 * -EAGAIN means that the primary has refused for now, or that the replica must scan its tree first. */
int follow_connect(struct follow *f, int fd);
/* Requests changes from the primary once and applies them. Returns 0, or a negative errno if the connection
 * must be closed. */
int follow_turn(struct follow *f);
void follow_disconnect(struct follow *f);
void follow_end(struct follow *f);

/* --- Internal interface of follow*.c --- */

/* Returns the feature bits that this replica announces in SAY_HELLO (settings.c). */
uint32_t follow_features(const struct mirror *m);
/* Applies the exclude patterns of the replica and of the primary. If `primary` is NULL, its last known
 * patterns are used. Returns 0 or a negative errno. */
int follow_exclude(struct follow *f, const char *primary);
/* Adapts an entry from the primary to this replica's exclude patterns and to its user and group IDs. */
void follow_adapt(const struct follow *f, struct wanted *w);
/* To be called after the entries of a reply have been received. Returns -EAGAIN if a user or group could not
 * be looked up; the entries must then not be applied. */
int follow_check_owners(const struct follow *f);

/* Queues a request for a file or a part of a file (fetch.c). Always returns 0; a lost connection is
 * detected when the reply is read. */
int follow_ask(struct follow *f, enum say tag, const struct wanted *w, uint64_t offset, uint64_t size);
/* Reads the primary's next message like wire_next(), and records that the primary is alive, even during a
 * long transfer. */
int follow_next(struct follow *f, uint8_t *ret_tag, struct reader *ret_message);
/* Writes the data of one reply to `fd`. If `error` is set, the data is discarded instead. Returns the same
 * values as copy_owner.receive. */
int follow_receive(struct follow *f, const struct wanted *w, int fd, int error);
/* Implements copy_owner.change (delta.c). */
int follow_change(void *user, const struct wanted *w, int from, uint64_t size, int fd, bool cloned);
