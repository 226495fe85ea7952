/* Applies the changes that the primary has published to a replica's tree, without losing data. The replica's
 * thread (replica/replica.c) is the main caller.
 *
 * New content is created in the work area, flushed to disk, and then atomically exchanged with the old file
 * (mirror rule M12). Only afterward does the replica decide whether to keep the old file (mirror rule M13).
 * The primary is accessed through the callbacks in struct content_source, so that tests can simulate it in
 * memory. */
#pragma once

#include "base/instant.h"
#include "mirror/apply/safety.h"
#include "mirror/apply/transfer.h"
#include "mirror/fs/tree.h"
#include "mirror/manifest/hash.h"
#include "mirror/manifest/manifest.h"
#include "mirror/scan/exclude.h"
#include "mirror/scan/path_set.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

struct patch;

/* The callbacks through which a replica gets file contents from the primary. */
struct content_source {
        /* Requests the content of a file from `offset` on. Replies arrive in the order of the requests.
         * Returns 0, or a negative errno if the connection is lost. */
        int (*request)(void *user, const struct queued_change *w, uint64_t offset);
        /* Writes the next reply into `fd` at the reply's offset. Returns 0, or -ESTALE if the primary no
         * longer has that content, or -ENOTCONN if the connection is lost. After a local write error such as
         * -ENOSPC, the rest of the reply is discarded and the error is returned. So is a negative `fd`. */
        int (*receive)(void *user, const struct queued_change *w, int fd);
        /* Builds the new file in `fd` by a delta transfer. Unchanged parts are copied from the older file
         * `from`, which has `size` bytes, and the rest is fetched from the primary. `fd` already has its
         * final size. If `cloned` is set, `fd` starts as a reflink of `from`; otherwise it has no data. No
         * request may be outstanding. Returns the same values as receive(), or -ENOENT if the whole file must
         * be transferred. */
        int (*fetch_delta)(void *user, const struct queued_change *w, int from, uint64_t size, int fd,
                           bool cloned);
        /* Works like fetch_delta(), but passes the changed blocks to patch_add(). Returns -ENOENT if they are
         * too many. */
        int (*fetch_patch)(void *user, const struct queued_change *w, struct patch *p);
        /* Writes the part of the file from `offset` on that the primary sends within `ms` into `fd`, and
         * stores the end of that part. No request may be outstanding. Returns the same values as receive(). */
        int (*fetch_slice)(void *user, const struct queued_change *w, int fd, uint64_t offset, uint32_t ms,
                           uint64_t *ret_end);
        void *user;
};

/* The files of one batch whose content the primary has sent together with the change, which saves a round trip
 * (small_files.c). Files beyond these limits are requested separately. */
#define SMALL_FILES_MAX       2048
#define SMALL_FILES_BYTES_MAX (4 << 20)
struct small_files {
        const struct applier *applier;
        /* `count` is the number of files added. All files before the index `next` have been started.
         * `open_count` counts the files that have been started but not yet returned by small_files_take(). */
        size_t count, next, open_count, bytes;
        bool helper_running; /* the helper thread is running */
        bool stopping;
        pthread_t helper;
        pthread_mutex_t lock;
        pthread_cond_t cond;
        struct small_file {
                uint64_t version;
                struct item item;
                void *bytes;
                bool unnamed; /* is created in advance for small_files_take(), instead of being staged */
                int fd;       /* descriptor or negative errno */
                bool started, created;
        } file[SMALL_FILES_MAX];
};

/* The state of renames on a replica (rename.c). */
struct rename_state {
        FILE *journal; /* NULL if not open */
        bool unsynced;
        bool reusable_listed; /* manifest_build_rename_source_list() was called in this batch */
        size_t held_count;
        /* Ring buffer of the most recently replaced large files. They are kept until the primary knows
         * whether they were renamed or deleted (mirror rule M14). */
        struct recently_replaced_file {
                uint64_t number, size;
                uint8_t hash[MIRROR_HASH_SIZE];
        } held[256];
};

struct applier {
        const struct mirror_tree *tree;
        struct manifest *manifest;
        struct hasher *hash;
        const struct exclude_patterns *exclude; /* may be NULL */
        const atomic_bool *stop;                /* may be NULL */
        struct content_source source;
        struct deletion_tracker *deletions; /* may be NULL */
        struct id_map *id_map; /* maps the primary's user and group IDs to local ones; may be NULL */
        /* during the repair of a damaged file, the status that the file must still have to be replaced
         * (install.c); otherwise NULL */
        const struct stat *expected;

        uint64_t timeline;     /* the primary's timeline */
        uint64_t base_version; /* the version that the primary had reached when its first full scan ended */
        /* the earlier timelines whose changes the primary has, each up to a version */
        struct timelines primary_history;
        /* the timelines whose changes this replica has, each up to a version */
        struct timelines local_history;

        /* number that names the next temporary file in the work area; never reused */
        uint64_t next_work_number;
        char quarantine_dir[64]; /* quarantine directory within WORK_DIR_QUARANTINE; "" until it is created */
        uint64_t quarantined_count;
        struct path_set modified_dirs; /* directories whose mtime this batch must restore */
        /* the last directory passed to is_in_skipped_directory(); `cached_dir_skipped` caches the result */
        char cached_dir[ITEM_PATH_SIZE];
        bool cached_dir_skipped;
        /* how many changes of the last batch were applied, and how many could not be */
        uint64_t applied, unfinished;
        /* how many of the `unfinished` changes name a file version that the primary no longer has */
        uint64_t superseded;
        /* how many of the changes counted in `applied` required no modification of local files */
        uint64_t unchanged;
        uint64_t applied_bytes; /* total size of the files counted in `applied` */
        struct transfers transfers;
        bool link_waits;         /* a symbolic link of this batch waits for a large file (mirror rule M15) */
        bool primary_incomplete; /* as `incomplete` in struct proto_changes_end */
        /* how many `unfinished` changes of this batch and of the previous one wait for other files */
        uint32_t blocked, blocked_before;

        /* The following fields belong to sync.c. */
        bool needs_sync; /* the tree has changes that may not be on disk yet */
        /* the replication position to report once the applied changes have been flushed to disk (mirror rule
         * M17) */
        struct batch_position unsynced_position;
        /* Up to this version, the primary knows whether each vanished file was renamed or deleted. Replaced
         * files that were kept until then may be discarded with apply_discard_held_files(). The value comes
         * from the newest batch that is complete and on disk. */
        uint64_t resolved_version;
        uint64_t passed_version; /* as in struct batch_position, of the newest batch that is on disk */
        instant unsynced_since;
        span sync_duration; /* how long the last flush of the whole file system to disk took */
        /* `sync_running` is true while a background thread flushes the file system to disk. When that flush
         * has succeeded, the replication position `bg_sync_position` may be reported. `bg_sync_error` and
         * `bg_sync_duration` belong to the thread until it sets `bg_sync_done`. */
        bool sync_running;
        struct batch_position bg_sync_position;
        pthread_t sync_thread;
        atomic_bool bg_sync_done;
        int bg_sync_error;
        span bg_sync_duration;

        struct rename_state renames;
        /* the hashes that files had before this replica recently changed them in place */
        uint8_t updated_hashes[1024][MIRROR_HASH_SIZE];
        bool hash_on_receive;  /* received data is hashed as it arrives (stage.c) */
        uint64_t hashed_bytes; /* bytes of the current file that were hashed as they arrived */

        struct small_files small_files; /* small files of the current batch */
        bool needs_rescan; /* the tree has changes that the manifest failed to record, so a scan is needed */
        bool obstructed;   /* a mount point, database or special file is in the way of a change */
        bool disk_full;    /* part of the batch failed for lack of space */
        char error_text[TREE_ERROR_SIZE]; /* message for the last failure */
};

/* Cleans up the files that a crash has left in the work area. */
void apply_recover_work_area(struct applier *c);
/* Moves to quarantine all replaced files that were kept temporarily because the primary might only have
 * renamed them (mirror rule M14). Called when that primary is gone, and so can never report whether the files
 * were renamed or deleted. */
void apply_quarantine_held_files(struct applier *c);
/* Starts replicating the timeline that `c->timeline`, `c->base_version` and `c->primary_history` describe,
 * and recalculates this replica's replication position (mirror rule M18). `again` means that this node
 * already replicated this timeline before the process started. `on` means that the timeline continues the
 * previous one after a restart of the same primary. */
void apply_switch_timeline(struct applier *c, bool again, bool on);
/* Reorders the queued changes so that each symbolic link comes after the files at or below its target. `root`
 * is the path of the mirrored directory. Must be called in a manifest transaction. */
void symlink_order_after_targets(struct manifest *m, const char *root);
/* Returns true if the link `w` must wait for an earlier large file at or below its target. The later links of
 * the batch then wait too, because they may lead through this one. */
bool symlink_order_must_wait(struct applier *c, const struct queued_change *w);
/* Starts collecting the small files of a reply from the primary. At most one apply_queued_changes() may run
 * before small_files_end(). */
void small_files_begin(struct small_files *s, const struct applier *c);
/* Keeps the content that the primary sent together with the change `w`, and starts creating the file. */
void small_files_add(struct small_files *s, const struct queued_change *w, struct reader *content);
void small_files_end(struct small_files *s);
/* Applies as many as possible of the entries that the primary has sent (struct queued_change in
 * manifest/manifest.h). `published` is the version up to which the primary has published all changes.
 * `resolved` is the version up to which the primary knows of each vanished file whether it was moved or
 * deleted (mirror rule M6). Returns 0, or a negative errno if the batch was aborted. */
[[nodiscard]] int apply_queued_changes(struct applier *c, uint64_t published, uint64_t resolved);
/* Returns true if applied changes may not be on disk yet, so that the replication position cannot advance
 * before the file system has been flushed. */
bool apply_has_unsynced_changes(const struct applier *c);
/* Waits until the applied changes are on disk, and advances the replication position. Returns 0 or a negative
 * errno. */
[[nodiscard]] int apply_flush(struct applier *c);
/* Discards the replaced files that were kept in case the primary had only renamed them (mirror rule M14), if
 * they were to be kept until `version` or earlier. The primary must have determined, for every file that
 * vanished up to that version, whether it was renamed or deleted. Deleted files go to the trash. */
void apply_discard_held_files(struct applier *c, uint64_t version);

/* The inode and ctime of a file just after it was put into the tree. Zero means that the next scan must
 * examine the file. */
struct installed_file {
        uint64_t inode;
        int64_t ctime;
};

/* --- Internal interface of this directory ---
 *   apply.c        the order of work in a batch, and the resulting position
 *   stage.c        creating new files in the work area
 *   rename.c       renamed files
 *   in_place.c     files that are changed in place
 *   patch.c        large files in which only some blocks have changed
 *   install.c      moving files into and out of the tree, and the fate of the old files
 *   small_files.c  small new files, created while others are put into the tree
 *   sync.c         syncing to disk */

/* Returns true if the work is to be aborted. `c` may be NULL. */
bool apply_is_stop_requested(const struct applier *c);
/* Creates the file, directory or symbolic link described by `w` in the staging directory, using only local
 * data. Its name there is `number`. Returns 0, -ENOENT if only the primary has the content, or another
 * negative errno. */
[[nodiscard]] int apply_stage_from_local(struct applier *c, const struct queued_change *w, uint64_t number);
/* Works like apply_stage_from_local(), but creates a hard link to another name of the same file. */
int apply_stage_hard_link(struct applier *c, const struct queued_change *w, uint64_t number);
/* Creates the file named `number` in the staging directory, with the content from the primary's next
 * reply. */
int apply_stage_from_reply(struct applier *c, const struct queued_change *w, uint64_t number);
/* Hashes received data on its way to the disk. To be called for the data of each reply. */
void apply_hash_received_data(struct applier *c, const void *bytes, size_t n, uint64_t offset);
/* Creates the staging file named `number` by a delta transfer, which fetches only the parts that differ from
 * the existing file at the path of `w`. Returns -ENOENT if there is no suitable existing file. */
int apply_stage_from_delta(struct applier *c, const struct queued_change *w, uint64_t number);
/* Works like apply_stage_from_delta() with the open file `from`, which has `size` bytes, as the older file. */
int apply_stage_from_base(struct applier *c, const struct queued_change *w, uint64_t number, int from,
                          uint64_t size);
#define APPLY_LARGE_FILE_BYTES (1 << 20) /* minimum file size for a delta transfer */
/* Creates an empty file named `number` in the staging directory. Returns a descriptor or a negative errno. */
[[nodiscard]] int apply_create_staged_file(const struct applier *c, uint64_t number);
/* Verifies the new file's hash, sets its attributes and closes `fd`. Removes the file if `error` is set or
 * any step fails. Returns 0 or a negative errno. */
[[nodiscard]] int apply_finish_staged_file(struct applier *c, int fd, const struct queued_change *w,
                                           uint64_t number, int error);
/* Removes the file named `number` from the staging directory. */
void apply_remove_staged_file(const struct applier *c, uint64_t number);
#define APPLY_SYNC_FILES_MAX 128 /* maximum number of files that apply_sync_staged_files() has open at once */
/* Flushes the staging files listed in `number` to disk, so that a power failure cannot leave them incomplete
 * after they are moved into the mirrored directory. */
int apply_sync_staged_files(struct applier *c, const uint64_t *number, size_t count);
/* Flushes the data of one open file to disk. Returns 0 or a negative errno. */
[[nodiscard]] int apply_sync_file(const struct applier *c, int fd);
/* Ends a batch of changes, and starts flushing the file system in the background if that is due. `r` is the
 * replication position that may be reported once all changes of the batch are on disk. */
void apply_schedule_disk_flush(struct applier *c, const struct batch_position *r);
/* Returns true if the file with the status `st` still matches its manifest row. */
bool apply_file_matches_manifest(const struct manifest_row *r, const struct stat *st);
/* A special value for a row's ctime. This replica has added or removed a hard link to the file, which changed
 * the real ctime. apply_file_matches_manifest() then compares the size, mode, owner and mtime instead. */
#define CTIME_LINKS_CHANGED (-1)
/* Opens the file for reading if it still matches its manifest row. Returns a descriptor or a negative
 * errno. */
[[nodiscard]] int apply_open_if_unchanged(const struct applier *c, const char *dir,
                                          const struct manifest_row *r);
/* Returns true if a local file has the content with this hash. Replaced files that are still kept in the work
 * area count too. */
bool apply_has_local_content(struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE]);
/* Returns true if the file at `path` may be discarded when it is replaced, and need not be quarantined
 * (mirror rule M13). Assumes that the file still matches its manifest row `r`. */
bool apply_can_discard_old_file(struct applier *c, const char *path, const struct manifest_row *r);
/* Adds the bytes from `from` to `to` of the file to `c->hash`. Returns 0 or a negative errno. */
[[nodiscard]] int apply_hash_range(struct applier *c, int fd, uint64_t from, uint64_t to);
/* Returns true if the data in `c->hash` has the hash that the primary announced (mirror rule M12). */
bool apply_hash_matches(const struct applier *c, const struct item *is);
/* Fills `to` from `offset` to `end` with the data of `from` at `source`. `out` is for apply_start_writeback(). */
int apply_copy_range(const struct applier *c, int from, uint64_t source, int to, uint64_t offset,
                     uint64_t end, uint64_t *out);
/* Fills the empty file `to` with a reflink or a copy of `from`. */
int apply_clone_or_copy(struct applier *c, int from, int to, uint64_t size);
/* Links the open file as `name` in the directory `at`. Returns 0 or a negative errno. */
[[nodiscard]] int apply_link_open_file(int fd, int at, const char *name);
/* Sets the file's owner, extended attributes, mode and modification time. Returns 0 or a negative errno. */
[[nodiscard]] int apply_file_attributes(int fd, const struct item *is);
int apply_file_mtime(int fd, int64_t mtime);
/* apply_start_writeback() starts writeback of the bytes from `*out` to `size` once there are
 * APPLY_WRITEBACK_BYTES of them, and advances `*out`. This shortens the final sync of a large file. */
#define APPLY_WRITEBACK_BYTES (16 << 20)
void apply_start_writeback(int fd, uint64_t size, uint64_t *out);
/* Moves a staged file, link or directory into the mirrored directory. The entry that it replaces is
 * discarded, kept temporarily or quarantined. `file` is the descriptor of a new file that has no name yet, or
 * -1. `published` is the version up to which the primary has sent all changes. After success, the caller must
 * pass `*ret_placed` to apply_record_in_manifest(). */
int apply_install_entry(struct applier *c, const struct queued_change *w, uint64_t number, int file,
                        uint64_t published, struct installed_file *ret_placed);
/* Returns zeros on failure. `name` is as for tree_stat(). */
struct installed_file apply_stat_file(const struct applier *c, int fd, const char *name);
/* Returns a manifest row that borrows the name and the item of `w`. */
struct manifest_row apply_row_from_change(const struct queued_change *w);
/* Records in the manifest an entry that has just been put into the mirrored directory. */
void apply_record_in_manifest(struct applier *c, const struct queued_change *w,
                              const struct installed_file *s);
/* Returns the small file that was prepared for `w`, or NULL. */
struct small_file *small_files_find(struct small_files *s, const struct queued_change *w);
/* Creates the staging file named `number`. Returns 0 or a negative errno. */
[[nodiscard]] int small_files_stage(const struct applier *c, const struct small_file *f, uint64_t number);
/* Waits until the small file is safe against a power failure. Returns a descriptor that the caller must
 * close, or a negative errno. May be called only once for each file. */
[[nodiscard]] int small_files_take(struct small_files *s, struct small_file *f);
/* Handles a path that the primary has stopped replicating (ITEM_SKIPPED). Returns true if the replica has a
 * file or symbolic link at that path, which stays in place. If the primary's history includes that file, its
 * version becomes VERSION_SKIPPED, so that this primary can later replace it without causing a quarantine. */
bool apply_keep_skipped_file(struct applier *c, const struct queued_change *w, const char *path);
/* Removes an entry from the tree. Returns 0 or a negative errno. */
[[nodiscard]] int apply_remove_entry(struct applier *c, const struct queued_change *w, uint64_t published);
/* Moves `file` from the work area's subdirectory `part` into quarantine, where it is kept for the operator
 * under the name `path`. */
void apply_quarantine_file(struct applier *c, enum work_dir part, const char *file, const char *path);

#define WORK_NAME_SIZE 24
/* Formats `number` as a file name in the work area, and returns `text`. */
const char *apply_work_file_name(uint64_t number, char text[static WORK_NAME_SIZE]);
#define WORK_NAME(number) apply_work_file_name(number, (char[WORK_NAME_SIZE]){""})
