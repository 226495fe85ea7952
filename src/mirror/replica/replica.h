/* The individual steps of the replica role. replica_role_run() (mirror.h) repeats them in the replica's
 * thread until the role ends. */
#pragma once

#include "mirror/apply/apply.h"
#include "mirror/fs/id_map.h"
#include "mirror/mirror.h"
#include "mirror/net/channel.h"
#include "mirror/net/protocol.h"
#include "mirror/scan/scan.h"

#define REPLICA_SCAN_INTERVAL_MS 60000 /* minimum interval between full scans, in ms */

/* Measures a lag without comparing the clocks of two machines. Once the replica has reached the `version` of a
 * reply, it has the changes up to the time `ms` (mirror_now_ms()). Several replies may arrive during one disk
 * flush, so the oldest and the newest one that the replica has not reached are kept. Version 0 means none. */
struct lag_targets {
        struct lag_target {
                uint64_t version;
                int64_t ms;
        } oldest, newest;
};

/* The progress through the queued changes. The amounts are bytes, with a fixed addition for each entry. */
struct copy_progress {
        int64_t began_ms, reported_ms;
        uint64_t done;   /* applied by earlier batches since `began_ms` */
        uint64_t queued; /* in the queue when this batch began */
        /* `staged` has arrived but is not applied yet; it was last reset at this value of applier.applied */
        uint64_t staged, applied;
};

struct mirror_replica {
        struct mirror *mirror;
        struct applier applier;
        struct scan scan;
        struct channel *channel;   /* NULL while not connected to a primary */
        uint64_t received_version; /* the primary has sent all entries up to this version */
        bool needs_full_listing;   /* request the list of all files instead of only the changes */
        /* The first full scan has not ended, and the manifest of the previous process stands in for it (mirror
 * rule M11). `fully_scanned` is set meanwhile. */
        bool scan_pending;
        /* the list of all files has arrived from the primary, and has not been applied completely yet */
        bool applying_full_listing;
        /* ticket number from repair_request_full_comparison() for the current full comparison with the
         * primary */
        uint64_t comparison_ticket;
        /* when the primary's file list for `comparison_ticket` was processed; 0 if not yet */
        int64_t comparison_ms;
        unsigned rename_count; /* number of renames received; old renames are pruned periodically */
        int64_t caught_up_ms;  /* the replica has every change made up to this time, except new large files */
        int64_t received_ms;   /* the replica has every change that the primary could send at this time */
        char read_error[TREE_ERROR_SIZE]; /* the read error of the last periodic scan, or "" */
        /* the replication position that is stored in the manifest on disk */
        struct version_stamp durable_position;
        uint64_t durable_passed_version;
        /* why the primary has not announced its latest changes; may be "" */
        char unpublished_reason[PROTO_REASON_SIZE];
        bool primary_skips_database; /* according to its last reply */
        struct lag_targets caught_up_targets, received_targets;
        struct copy_progress progress;
        uint64_t slice_end; /* the offset at which the last slice ended */
        struct id_map id_map;
        struct item root; /* wanted attributes of the root directory; ITEM_DELETED until received */
        bool root_is_new;
        int64_t all_applied_ms; /* when the replica last had applied all changes that it had received */
        uint32_t long_poll_ms;  /* ms for which the primary may delay its reply to wait for changes */
        size_t node_index;      /* index in m->nodes of the node to connect to */
        /* since when every primary that answered has had an older timeline than this replica; 0 if that is
         * not the case */
        int64_t stale_primary_since_ms;
        int64_t next_full_scan_ms; /* time of the next full scan (mirror_now_ms()) */
        /* time of the next scan of the files that change continuously (scan/busy_files.h) */
        int64_t next_busy_scan_ms;
};

/* Initializes `f`, and cleans up after a crash or after the node's previous role. */
void replica_role_init(struct mirror_replica *f, struct mirror *m);
/* Scans the parts of the local tree that have changed, or the whole tree the first time. A periodic full scan
 * also calls replica_pull_changes(). Returns false if the scan is incomplete or the connection has ended. */
bool replica_scan_tree(struct mirror_replica *f);
/* Performs the handshake with the primary, and takes ownership of `fd`. Returns 0 or a negative errno.
 * -EAGAIN means that the primary has refused for now, or that the replica must scan its tree first. */
[[nodiscard]] int replica_connect_primary(struct mirror_replica *f, int fd);
/* Requests changes from the primary once and applies them. Returns 0, or a negative errno if the connection
 * must be closed. */
[[nodiscard]] int replica_pull_changes(struct mirror_replica *f);
void replica_disconnect_primary(struct mirror_replica *f);
void replica_role_end(struct mirror_replica *f);

/* --- Internal interface of this directory --- */

/* Connects to the first of `m->links` that answers, or to `owner` if there are none (connect.c). Returns a
 * blocking socket that the caller owns, -ECANCELED if the role is stopped, or another negative errno. */
[[nodiscard]] int replica_open_primary_socket(struct mirror *m, const struct ip *owner);

/* Scans the paths of the queued changes, in a transaction. Returns -EAGAIN if a full scan must come first. */
int replica_scan_queued_paths(struct mirror_replica *f);
/* Applies the exclude patterns of the replica and of the primary. If `primary` is NULL, its last known
 * patterns are used. Returns 0 or a negative errno. */
[[nodiscard]] int replica_apply_excludes(struct mirror_replica *f, const char *primary);

/* Queues a request for a range of a file (fetch.c). A lost connection is detected when the reply is read. */
void replica_request_file(struct mirror_replica *f, enum proto_tag tag, const struct queued_change *w,
                          uint64_t offset, uint64_t size);
/* Reads the primary's next message like channel_next_message(), and records that the primary is alive, even
 * during a long transfer. */
int replica_receive_message(struct mirror_replica *f, uint8_t *ret_tag, struct reader *ret_message);
/* Writes the data of one reply to `fd`. If `error` is set, the data is discarded instead. Returns the same
 * values as content_source.receive. */
int replica_receive_file(struct mirror_replica *f, const struct queued_change *w, int fd, int error);
/* Implements content_source.fetch_slice. */
int replica_fetch_slice(void *user, const struct queued_change *w, int fd, uint64_t offset, uint32_t ms,
                        uint64_t *ret_end);
/* Call these two functions before and after a batch is applied. In between, the status shows its progress. */
void replica_progress_begin(struct mirror_replica *f);
void replica_progress_end(struct mirror_replica *f);
/* Builds a new version of a large file from the older file `from`, fetching only the differences. Implements
 * content_source.fetch_delta (delta.c). */
int replica_fetch_delta(void *user, const struct queued_change *w, int from, uint64_t size, int fd,
                        bool cloned);
/* Implements content_source.fetch_patch (delta.c). */
int replica_fetch_patch(void *user, const struct queued_change *w, struct patch *p);
