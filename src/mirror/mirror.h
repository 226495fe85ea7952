/* The state that the threads of haven-mirror share, and its two roles. The primary publishes its tree
 * (primary/primary.c), and a replica applies the primary's changes (replica/replica.c). One role runs at a
 * time, in its own thread; reconcile.c starts and stops it as haven-core requests.
 *
 * docs/internals/mirror-rules.md defines the terms, and the rules that the comments cite. */
#pragma once

#include "base/net/ip.h"
#include "mirror/fs/tree.h"
#include "mirror/ipc.h"
#include "mirror/lock.h"
#include "mirror/manifest/hash.h"
#include "mirror/manifest/manifest.h"
#include "mirror/primary/server.h"
#include "mirror/scan/busy_files.h"
#include "mirror/scan/exclude.h"
#include "mirror/scan/file_events.h"
#include "mirror/scan/path_set.h"

#include <stdatomic.h>

#define MIRROR_TEXT_SIZE        512
#define MIRROR_SOURCE_NODES_MAX 16

/* The status of a mirror, for haven-core and for operators. Times are from mirror_now_ms(). */
struct mirror_role_status {
        /* the replication position; {0} before the initial synchronization is complete */
        struct version_stamp position;
        /* number of changes announced by the primary that this replica has not applied yet */
        uint64_t unfinished;
        /* the replica has every change made up to this time; 0 if it has not caught up since the process
         * started */
        int64_t caught_up_ms;
        int64_t received_ms; /* the replica has every change that the primary could send at this time */
        /* when the last message from the primary arrived; set by mirror_set_role_status() */
        int64_t last_message_ms;
        uint64_t files;
        bool has_scanned; /* the primary has completed a full scan, so the backlog has all skipped paths */
        bool primary_skips_database;       /* on a replica */
        uint64_t quarantined_count;        /* files quarantined since the process started */
        char error_text[MIRROR_TEXT_SIZE]; /* the current error or obstacle, or "" */
        /* one of the files that the replica cannot get, with the reason, or "" */
        char missing_text[MIRROR_TEXT_SIZE];
        char large_files[MIRROR_TEXT_SIZE];  /* the paths of the large files that are arriving */
        char skipped_text[MIRROR_TEXT_SIZE]; /* a notice about a path that is not replicated, or "" */
};

struct mirror {
        char node[64], epoch[24]; /* this node's name, and the primary's epoch */
        struct ip primary_ip;     /* the primary's address when the role began; family 0 if there is none */
        /* On a receiver (a replica outside the cluster), the number of addresses in `nodes`, one of which is
         * the primary's. 0 on a cluster node. */
        size_t node_count;
        struct ip nodes[MIRROR_SOURCE_NODES_MAX];
        struct ip local_ip; /* this server's address, which selects the VRF; family 0 if there is none */
        uint16_t port;
        uint32_t id;
        uint8_t secret[CHANNEL_SECRET_SIZE];
        struct mirror_options options; /* constant after startup */
        /* paths that are not replicated; used only by the primary or replica thread */
        struct exclude_patterns exclude;

        struct mirror_tree tree;
        const char *manifest_path;
        struct manifest *manifest;
        uint8_t seed[HASH_SEED_SIZE];
        /* hashes file contents; NULL until this node has become the primary or has received the hash seed
         * from a primary */
        struct hasher *hash;
        struct busy_files *busy_files;
        struct file_events *file_events; /* NULL if file events are unavailable */
        struct mirror_server *server;
        struct path_set dirty_paths;
        struct trash *trash; /* this and the next two pointers may be NULL */
        struct deletion_tracker *deletions;
        struct change_hook *on_change;
        bool tree_replaced; /* the tree was last closed because another directory took its place */
        bool fully_scanned; /* the whole tree has been scanned since it was opened */
        /* the timeline that this node last began as primary; 0 if there is none, or if the node has
         * since replicated from another primary */
        _Atomic uint64_t last_primary_timeline;

        /* Set before the primary's thread starts; see struct mirror_desired_state. */
        uint64_t timeline_floor;
        bool alone;
        atomic_bool keep_fork;

        atomic_bool stop;               /* the primary or replica thread must end as soon as possible */
        atomic_bool shutdown_requested; /* the primary must end once the replicas have caught up */
        _Atomic uint32_t settle_ms;     /* how long a stopping primary waits for the replicas to catch up */
        _Atomic int64_t loss_ms;    /* the setting `loss`: how far a replica may lag and still take over */
        _Atomic int64_t scanned_ms; /* when the primary's scans last made progress */
        atomic_bool wake;           /* a request waits for the primary's thread (primary/requests.h) */
        atomic_bool blocked;        /* changes on this replica wait for a large file (mirror rule M15) */
        atomic_bool connected;      /* the primary has accepted this replica */
        /* how far the replicas had caught up when the primary stopped; valid once the primary's thread has
         * ended */
        struct mirror_handover_result handover;

        pthread_mutex_t lock; /* protects the following fields */
        /* duplicate of the replica's socket, for mirror_stop_role(); -1 if there is none */
        int replica_socket;
        /* The addresses at which the primary answers now, in order of preference, and the one in use. If
         * there are none, the replica uses `primary_ip`. */
        size_t link_count;
        struct ip links[MIRROR_LINKS_MAX], link_in_use;
        struct mirror_fork_status fork;
        struct mirror_role_status status;
        char progress[MIRROR_PROGRESS_SIZE];
        int wakeup_fd; /* an eventfd that wakes the main thread when `status` has changed */
};

/* Returns CLOCK_BOOTTIME in ms. */
int64_t mirror_now_ms(void);
/* Starts a detached thread. Returns 0 or a negative errno. */
[[nodiscard]] int mirror_start_thread(void *(*run)(void *user), void *user);
/* Copies the next word of a space-separated list of names or addresses, and returns its length. */
size_t mirror_next_word(const char **at, char *word, size_t size);
/* Makes the primary or replica thread end as soon as possible, even if it is waiting for a primary that has
 * failed. */
void mirror_stop_role(struct mirror *m);
/* Registers the replica's socket, so that mirror_stop_role() can interrupt it. -1 unregisters the socket. */
void mirror_register_replica_socket(struct mirror *m, int fd);
/* Sets the addresses of the primary. A replica that does not use the first one reconnects if that address is
 * new, or if the replica's own address is no longer listed. */
void mirror_set_primary_links(struct mirror *m, const struct ip *links, size_t count);
void mirror_set_fork(struct mirror *m, struct mirror_fork_status fork);
/* Waits up to `ms` milliseconds. Returns earlier if a mirrored file changes, a request for the primary arrives,
 * or the calling thread is told to stop. Adds the changed paths to `m->dirty_paths`. */
void mirror_wait_for_event(struct mirror *m, int ms);
/* Wakes the main thread, which then sends the status to haven-core. */
void mirror_wake_main_thread(struct mirror *m);
/* Sets `m->status.error_text`, and wakes the main thread if the text has changed. */
void mirror_set_status_text(struct mirror *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
void mirror_set_role_status(struct mirror *m, const struct mirror_role_status *is);

/* --- Problems ---
 *
 * The problems that haven-mirror reports to `haven health`. Any thread may call these functions.
 *
 * Each code needs a problem type in the table in resource/types/mirror/mirror.c. On a receiver, which has
 * no haven-core, the log and the status of the systemd unit show the cause. */

#define MIRROR_PROBLEM_QUARANTINED "mirror-files-quarantined"
#define MIRROR_PROBLEM_UNSUPPORTED "mirror-attributes-unsupported"

/* Raises a problem. It lasts until it is cleared, even if the node changes its role. A repeated call replaces
 * the cause. */
void mirror_problem_set(const char *code, const char *format, ...) __attribute__((format(printf, 2, 3)));
void mirror_problem_clear(const char *code);
/* Copies the cause of the problem to `cause`. Returns false and copies nothing if the problem is not set. */
bool mirror_problem_get(const char *code, char *cause, size_t size);
/* Adds the current problems to a status message. */
void mirror_problems_report(struct mirror_status *s);

/* --- manifest/history.c: the tree's history. Unless noted, each function runs its own transaction. --- */
/* Sets up `m->hash` with the hash seed, which all nodes share. If `seed` is NULL, the seed in the manifest is
 * used. A seed that differs from the stored one resets the manifest. Returns false if no hash is
 * available. */
bool mirror_init_hash_seed(struct mirror *m, const uint8_t *seed);
/* After a reboot, checks that the disk still has the files that this node announced to replicas as the
 * primary. Only files announced after the last flush to disk are checked, because only those can have been
 * lost (mirror rule M22). Requires `m->hash`. */
struct mirror_reboot_check history_verify_after_reboot(struct mirror *m);
/* Returns the replication position (timeline and version) of the mirrored directory. If this node was last
 * the primary, the position includes the changes that it made in that role. */
struct version_stamp history_get_position(struct mirror *m);
/* If this node was the primary earlier, adds that timeline to the history, the list of timelines whose
 * changes the directory contains. Stores the history in `ret_mine` (mirror rules M7 and M9). Waits until the
 * file system has been flushed to disk. */
void history_close_timeline(struct mirror *m, struct timelines *ret_mine);
/* Records that the mirrored directory is unavailable, for example because its disk is not mounted. The disk
 * may come back without the data that had not been flushed. The next scan must then treat absent files as
 * lost, not as deleted by an application (mirror rule M9). */
void history_mark_tree_unavailable(struct mirror *m);
/* Empties a damaged manifest, so that the next scan fills it again. The replication position is kept if it is
 * readable. Returns 0 or a negative errno. */
[[nodiscard]] int history_rebuild_manifest(struct mirror *m);
/* Returns true if the manifest might not show which files are missing on this node. That is the case after
 * the manifest was rebuilt, or after a path stopped being excluded (mirror rule M29). The state ends when the
 * node announces its entries as the primary, or compares them with those of a primary. */
bool history_is_manifest_rebuilt(struct mirror *m);
/* If the manifest was rebuilt, clears the stored list of earlier timelines and its copy in `*history` (mirror
 * rule M28). Rebuilt entries do not show which files the disk has lost, so the primary cannot claim to have
 * the changes of earlier timelines. The replicas then quarantine every file that differs. Must be called in
 * the transaction that ends a primary's first scan. */
void history_reset_if_rebuilt(struct mirror *m, struct timelines *history);
/* Records that this replica has compared all manifest entries with the primary's, so that
 * history_is_manifest_rebuilt() returns false again. */
void history_clear_rebuilt_flag(struct mirror *m);
/* Returns true if this node must not follow the primary of the timeline `line`, because the tree has changes
 * of a timeline that the primary's history `theirs` lacks (mirror rule M32). Requires a complete scan. */
bool history_keeps_fork(struct mirror *m, const struct timelines *theirs, uint64_t line);
/* Begins a new timeline when this node starts as the primary. Its number, `*ret_line`, is higher than
 * `heard`, the newest timeline that another node has reported. `*ret_history` receives the tree's history. If
 * only this process has restarted within the same epoch, `*ret_before` is the timeline that the new one
 * continues; otherwise it is 0. Returns 0 or a negative errno. */
[[nodiscard]] int history_begin_timeline(struct mirror *m, uint64_t heard, uint64_t *ret_line,
                                         struct timelines *ret_history, uint64_t *ret_before);

/* The main functions of the two roles (primary/primary.h, replica/replica.h). Both return when `stop` is set.
 * primary_role_run() also returns after the orderly shutdown that `shutdown_requested` requests. */
void primary_role_run(struct mirror *m);
void replica_role_run(struct mirror *m);
/* Returns the pause after a full scan of this duration, in either role. */
int64_t mirror_full_scan_pause_ms(int64_t duration_ms, bool has_events);
