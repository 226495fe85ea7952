/* The primary's side of the replication connections. Each connection has its own thread, which reads the
 * results of the scans from the manifest. Replicas are served only between mirror_server_start() and
 * mirror_server_stop().
 *
 * A "receiver" is a replica outside the cluster. */
#pragma once

#include "mirror/fs/tree.h"
#include "mirror/ipc.h"
#include "mirror/manifest/hash.h"
#include "mirror/manifest/timelines.h"
#include "mirror/net/channel.h"

#define SERVER_REPLICAS_MAX 32

struct mirror_server;
struct proto_welcome;

/* Maximum number of receivers (replicas outside the cluster). A receiver may fetch files, but the epochs and
 * timelines that it reports are ignored. */
#define SERVER_RECEIVERS_MAX 16
struct external_receiver {
        char name[64];
};

struct mirror_server_config {
        const char *manifest_path; /* must outlive the server */
        size_t receiver_count;
        struct external_receiver receivers[SERVER_RECEIVERS_MAX];
        /* the key of the cluster nodes, followed by the key of each entry of `receivers` */
        struct channel_secret secret[1 + SERVER_RECEIVERS_MAX];
};

/* The state of a replica, as it last reported. */
struct connected_replica {
        char node[64];    /* "" if the slot is unused */
        bool is_external; /* a replica outside the cluster; a switchover does not wait for it */
        /* the version up to which the replica has applied all changes and flushed them to disk */
        uint64_t position;
        /* up to this version, the replica has been told that it may discard the old files that it kept in
         * case of a rename (mirror rule M14) */
        uint64_t resolved_version;
        uint64_t unfinished;   /* number of entries that the replica has not applied yet */
        uint32_t transferring; /* how many of these entries are arriving in slices */
        char progress[MIRROR_PROGRESS_SIZE];
        char error[256];         /* why the replica could not apply a change, or "" */
        char warning[256];       /* a problem of the replica's files, or "" */
        int64_t last_request_ms; /* time of the last request (CLOCK_BOOTTIME) */
        int64_t caught_up_ms;    /* when the replica was last up to date; 0 if never */
        /* the replica has processed a reply that was sent after the stopping primary's final scan */
        bool has_final_reply;
        /* the replica has received all entries up to this version, and has attempted to apply each once */
        uint64_t attempted_version;
        _Atomic int64_t active_ms; /* when the replica last advanced or was sent data */
};

/* used in place of the time of the oldest unannounced change when the replicas have been told about all
 * changes */
#define NOTHING_UNPUBLISHED INT64_MAX

/* The best progress of any cluster replica in this timeline: the highest version reached, and the latest time
 * at which a replica was up to date. */
struct best_replica_progress {
        uint64_t position;
        int64_t caught_up_ms;
};

/* Says which nodes have reached a given version. */
struct catch_up_status {
        /* all connected nodes have reached the awaited version, and have processed a reply that was sent
         * after the stopping primary's final scan */
        bool connected_caught_up;
        /* all nodes of the group have reached the version that the primary is waiting for */
        bool all_caught_up;
        /* `has_successor` is true if a next primary has been named. `successor_caught_up` is true if that
         * node has reached the awaited version, or, if no particular node is named, if any node has it. */
        bool has_successor, successor_caught_up;
        bool any_successor; /* the switchover has no particular target, so any node may be the next primary */
        /* When the next primary last made progress in fetching the last changes, or 0. Retries of failed
         * files do not count. */
        int64_t successor_active_ms;
};

/* Returns NULL if out of memory. */
struct mirror_server *mirror_server_new(const struct mirror_server_config *setup);
/* Ends all connections and frees the state. */
void mirror_server_free(struct mirror_server *s);

/* Returns the table of the snapshots that are sent in place of their files (snapshot/snapshot.h). */
struct snapshot_table *mirror_server_snapshots(struct mirror_server *s);

/* Limits the bytes per second that are sent to each replica. 0 means no limit. */
void mirror_server_set_rate_limit(struct mirror_server *s, uint64_t rate);
/* Sets the names of the nodes that replicate the tree, each followed by a space. "" means that they are
 * unknown. */
void mirror_server_set_nodes(struct mirror_server *s, const char *nodes);
/* Returns true if all nodes from mirror_server_set_nodes() and all replicas outside the cluster have been up
 * to date at some time in this timeline. Each of them has then quarantined its copies of the files that this
 * primary has lost (mirror rule M9). */
bool mirror_server_all_caught_up_once(struct mirror_server *s);
/* Makes the seed of the content hashes available to replicas before the primary's first scan ends, so that a
 * new replica can scan its own files at the same time. */
void mirror_server_announce_seed(struct mirror_server *s, const uint8_t seed[static HASH_SEED_SIZE]);
/* Starts accepting replicas for the mirrored directory `t`, in the timeline that `welcome` describes. */
void mirror_server_start(struct mirror_server *s, const struct mirror_tree *t, const char *epoch,
                         const struct proto_welcome *welcome);
/* Offers the replicas the changes up to `version`, which must be committed to the manifest. For each file
 * that vanished up to the version `resolved`, the primary must know whether it was moved or deleted (mirror
 * rule M6). */
void mirror_server_publish(struct mirror_server *s, uint64_t version, uint64_t resolved);
/* Closes all connections and waits for their threads. Until the next mirror_server_start(), replicas are
 * refused with the message `why`. */
void mirror_server_stop(struct mirror_server *s, const char *why);
/* Records that changes made after `since_ms` may not have been announced yet, so that replicas include them
 * in their lag (mirror rule M20). To be called after mirror_server_publish(). */
void mirror_server_set_unpublished_since(struct mirror_server *s, int64_t since_ms, const char *why);
struct best_replica_progress mirror_server_best_progress(struct mirror_server *s);
/* Sets the node that is to be the next primary. MIRROR_ANY_SUCCESSOR means any node, and "" means that there
 * is no switchover. */
void mirror_server_set_successor(struct mirror_server *s, const char *node);
bool mirror_server_has_successor(struct mirror_server *s);
/* Waits at most `ms` for the replicas to catch up while the primary is stopping, and returns which of them
 * have. `version` and `resolved` are as for mirror_server_publish(). From the first call until
 * mirror_server_stop(), the replicas' requests are answered without waiting for further changes. */
struct catch_up_status mirror_server_wait_for_replicas(struct mirror_server *s, uint64_t version,
                                                       uint64_t resolved, int ms);
/* Returns the newest timeline that any node has reported in its handshake, or 0. */
uint64_t mirror_server_newest_timeline(struct mirror_server *s);
/* Copies the state of the connected replicas, and returns their number. */
size_t mirror_server_get_replicas(struct mirror_server *s,
                                  struct connected_replica to[static SERVER_REPLICAS_MAX]);

/* Serves one connection in the caller's thread until it ends. Takes ownership of `fd`. */
void mirror_server_handle_connection(struct mirror_server *s, int fd);
