/* The manifest: a node's index of its own tree, together with the tree's replication position. It is stored
 * in an SQLite database.
 *
 * The entries may be discarded at any time, because the next scan recreates them. One thread writes. Other
 * threads open their own connection with manifest_open() and read committed data. Within a transaction, the
 * first error is remembered and turns all later calls into no-ops, so the caller needs to check only
 * manifest_commit(). */
#pragma once

#include "mirror/manifest/hash.h"
#include "mirror/manifest/item.h"
#include "mirror/manifest/timelines.h"

struct manifest;

/* The manifest's record of one file, directory or symbolic link. Release a returned row with
 * manifest_row_destroy(). */
struct manifest_row {
        char *name;
        struct item item;
        uint64_t inode; /* the local inode number */
        int64_t ctime;  /* the ctime for which `item` is valid; 0 if the next scan must read the entry */
        struct version_stamp stamp;
        /* `content_version` is the version in which this content appeared, and `name_version` the one in
         * which this name appeared. Both refer to the timeline in `stamp`, and are 0 if that was before the
         * timeline began. */
        uint64_t content_version, name_version;
        /* the last scan did not find the entry, but its deletion is not reported yet because it may have been
         * renamed (mirror rule M6) */
        bool missing;
};

struct manifest_rows {
        size_t count;
        struct manifest_row *row;
};

/* Optional: tunes SQLite for the whole process. Call it before the first manifest_open() and before any
 * thread starts. */
void manifest_configure_sqlite(void);

#define auto_row __attribute__((cleanup(manifest_row_destroy))) /* for a row that starts as {0} */
void manifest_row_destroy(struct manifest_row *r);
#define auto_rows __attribute__((cleanup(manifest_rows_free)))
void manifest_rows_free(struct manifest_rows *r);

/* Opens a connection to the manifest's SQLite database. With `write`, a damaged manifest is deleted and
 * created again. Returns 0 or a negative errno. */
[[nodiscard]] int manifest_open(const char *path, bool write, struct manifest **ret_manifest);
void manifest_close(struct manifest *m);
/* Reserves disk space next to the manifest if `keep` is set, and otherwise releases it. The reserve is needed
 * on a full disk, because the deletions that free space must be recorded too. */
void manifest_set_space_reserve(const char *path, bool keep);
/* Returns true if the manifest's file system has at least SPACE_RESERVE_BYTES of free space. */
bool manifest_has_free_space(struct manifest *m);
/* Begins a transaction. After a crash, either all or none of its changes are present. */
void manifest_begin(struct manifest *m);
/* Commits the transaction. Returns 0, or a negative errno after rolling back; the next transaction may still
 * succeed. */
[[nodiscard]] int manifest_commit(struct manifest *m);
/* Makes all commits so far survive a power failure. Must be called outside of a transaction. Returns 0 or
 * -EIO. */
int manifest_sync(struct manifest *m);

/* Returns true if any connection of this process has found the manifest damaged. */
bool manifest_is_damaged(void);
/* Checks the whole manifest for damage. Must be called outside of a transaction. */
void manifest_check_integrity(struct manifest *m);
/* Erases everything in the manifest except the key-value pairs (manifest_get_bytes()), which are kept if all
 * of them are readable. Returns 0 with an open transaction that the caller must commit, or a negative
 * errno. */
[[nodiscard]] int manifest_begin_rebuild(struct manifest *m);

/* Releases the memory that a large operation has used. Must be called outside of a transaction. */
void manifest_release_memory(struct manifest *m);

/* Deletes all entries and the tree's timeline history. */
void manifest_reset(struct manifest *m);
/* Returns true if the manifest has no entries. Must be called outside of a transaction. */
bool manifest_is_empty(struct manifest *m);
/* Begins or ends the mode in which the first scan fills an empty manifest quickly. The index by content hash
 * is dropped at the beginning and rebuilt at the end. Must be called outside of a transaction. */
void manifest_set_bulk_load(struct manifest *m, bool begins);
/* Gets the existing entries of a directory, sorted by name. Free them with manifest_rows_free(). */
void manifest_get_children(struct manifest *m, const char *dir, struct manifest_rows *ret_rows);
/* Gets the row for a name, which may be that of a deleted entry (ITEM_DELETED). Returns false if there is no
 * row. */
bool manifest_get(struct manifest *m, const char *dir, const char *name, struct manifest_row *ret_row);
bool manifest_get_path(struct manifest *m, const char *path, struct manifest_row *ret_row);
/* Gets the first regular file after `dir` and `name`, and sets `dir` to that file's directory. Returns false
 * if there is none. */
bool manifest_next_file(struct manifest *m, char dir[static ITEM_PATH_SIZE], const char *name,
                        struct manifest_row *ret_row);
void manifest_put(struct manifest *m, const char *dir, const struct manifest_row *r);
void manifest_delete(struct manifest *m, const char *dir, const char *name);
/* Updates only the stamp, `content_version` and `name_version` of a row. */
void manifest_update_stamp(struct manifest *m, const char *dir, const struct manifest_row *r);
/* Updates only the inode and ctime of a row, and clears `missing`. */
void manifest_update_inode(struct manifest *m, const char *dir, const char *name, uint64_t inode,
                           int64_t ctime);

/* A query selects rows of the manifest, and is NULL after an error. Pass it at once to one of the following
 * three. The body of a loop may use the manifest, but not a query of the same kind. */
struct manifest_query;
/* Runs the following statement for each row, which is `c.row` in the directory `c.dir`. */
#define MANIFEST_FOR_EACH(c, rows)                                                                           \
        for (__attribute__((cleanup(manifest_cursor_close))) struct manifest_cursor c = {.query = (rows)};   \
             manifest_cursor_next(&(c));)
/* Gets the first row, or returns false. `ret_row` may be NULL. */
bool manifest_first(struct manifest_query *query, struct manifest_row *ret_row);
/* The callback returns false to stop. */
typedef bool manifest_row_fn(void *user, const char *dir, const struct manifest_row *r);
void manifest_visit(struct manifest_query *query, manifest_row_fn *on_row, void *user);

struct manifest_cursor {
        struct manifest_query *query;
        char dir[ITEM_PATH_SIZE];
        struct manifest_row row;
};
bool manifest_cursor_next(struct manifest_cursor *c);
void manifest_cursor_close(struct manifest_cursor *c);

/* Selects each existing regular file with this content. */
struct manifest_query *manifest_find_by_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH_SIZE]);
struct manifest_query *manifest_find_by_inode(struct manifest *m, uint64_t inode);
/* Selects at most one regular file that was recorded with this inode and ctime. */
struct manifest_query *manifest_find_by_inode_ctime(struct manifest *m, uint64_t inode, int64_t ctime);
/* Selects each name of the hard-linked file `is` that has the same content, owner, mode, mtime and
 * extended attributes. */
struct manifest_query *manifest_find_hard_links(struct manifest *m, const struct item *is);
uint64_t manifest_count_links(struct manifest *m, uint64_t inode, uint64_t shared);
/* Updates the content, attributes and ctime in the manifest rows of all hard links to `inode`. The version
 * stamps and `hard_link_id` of the rows stay unchanged. */
void manifest_update_hard_links(struct manifest *m, uint64_t inode, const struct item *is, int64_t ctime);
/* Gets the path of another name of the file. Returns false if the manifest has none. */
bool manifest_find_other_hard_link(struct manifest *m, uint64_t inode, const char *dir, const char *name,
                                   char path[static ITEM_PATH_SIZE]);
/* Returns true if the manifest lists this inode, under a name other than `dir`/`name`, as the disk image of a
 * running virtual machine. */
bool manifest_is_active_vm_image(struct manifest *m, uint64_t inode, const char *dir, const char *name);
/* Selects each disk image of a virtual machine that runs on this node or on the primary
 * (ITEM_VM_IMAGE_MARKER). */
struct manifest_query *manifest_find_vm_images(struct manifest *m);
/* Selects each entry of the timeline `after.timeline` whose version is higher than
 * `after.version`, including deleted entries. */
struct manifest_query *manifest_find_changes(struct manifest *m, struct version_stamp after);
struct manifest_query *manifest_find_all(struct manifest *m);
/* Calls `on_item` once for each combination of user, group and ACLs. The other members of the item are
 * meaningless. */
void manifest_for_each_owner(struct manifest *m, bool (*on_item)(void *user, const struct item *is),
                             void *user);
/* Returns the number of regular files in the manifest. The rows are counted on each call, which is slow for a
 * large directory. */
uint64_t manifest_count_files(struct manifest *m);
/* Returns a digest of the paths, items and stamps of all existing entries (mirror rule M39). */
uint64_t manifest_compute_digest(struct manifest *m);
/* Keeps the digest current from now on, so that no connection has to read all entries for it. This lasts until
 * the manifest is rebuilt or opened for writing again. Must be called outside of a transaction. */
void manifest_track_digest(struct manifest *m);

/* Assigns the timeline and version `s` to every entry whose own version is not part of the history `l`, such
 * as a local change. */
void manifest_stamp_unknown_versions(struct manifest *m, const struct timelines *l, struct version_stamp s);
/* Moves the entries of files that the primary has stopped replicating (VERSION_SKIPPED) from the timeline
 * `from` to the timeline `to`. Used when the same primary has begun a new timeline after a restart. */
void manifest_move_skipped_to_timeline(struct manifest *m, uint64_t from, uint64_t to);
/* Makes the next scan reread the entries of the timeline `after.timeline` whose version is higher than
 * `after.version`. */
void manifest_invalidate_newer_entries(struct manifest *m, struct version_stamp after);
/* Removes the rows of deleted entries, except those of the timelines `line` and `previous`. */
void manifest_delete_old_tombstones(struct manifest *m, uint64_t line, uint64_t previous);
/* Removes the oldest rows of deleted entries in the timeline, keeping `keep` of them. Returns the newest
 * version that was removed, or 0. */
uint64_t manifest_prune_tombstones(struct manifest *m, uint64_t line, unsigned keep);

/* The manifest keeps these lists of hashes, whose entries are struct content_record:
 *
 * CONTENT_VANISHED has the contents that are "out of sight": they have vanished from their names, and the
 * primary does not know yet whether they were moved or deleted (mirror rule M6). `version` says when the
 * content vanished, and `origin` is like `content_version` in struct manifest_row.
 *
 * CONTENT_MISSING has the contents that this node should have but has lost, for example in a power failure
 * (mirror rule M9). On a replica, CONTENT_MISSING_ON_PRIMARY is a copy of the primary's CONTENT_MISSING. Both
 * lists also hold the hashes of the affected paths (hash_path()). For a path, `origin` and `version` are the
 * timeline and version of the newest lost content. A node that has an older version of that path must keep
 * it.
 *
 * CONTENT_UNLINKED_NAMES has the path hashes of files that have lost their name and have not been found under
 * another one yet. It covers this node's current and previous run as primary. `origin` is the inode.
 * `version` says when the name was lost, or is 0 if that was before the end of this run's first scan.
 *
 * CONTENT_REPLACED_NOT_APPENDED has the contents that replaced another file instead of being written into it
 * (mirror rule M25). */
enum content_list {
        CONTENT_VANISHED,
        CONTENT_MISSING,
        CONTENT_MISSING_ON_PRIMARY,
        CONTENT_UNLINKED_NAMES,
        CONTENT_REPLACED_NOT_APPENDED
};
struct content_record {
        uint8_t hash[MIRROR_HASH_SIZE];
        uint64_t version, origin;
};
typedef bool content_record_fn(void *user, const struct content_record *c);
void manifest_content_add(struct manifest *m, enum content_list list, const struct content_record *c);
void manifest_content_remove(struct manifest *m, enum content_list list,
                             const uint8_t hash[static MIRROR_HASH_SIZE]);
/* Removes the records whose version is at most `version` from one of the manifest's lists of hashes. */
void manifest_content_prune(struct manifest *m, enum content_list list, uint64_t version);
void manifest_content_for_each(struct manifest *m, enum content_list list, content_record_fn *on_content,
                               void *user);
/* Looks up a hash in a list. Returns false if it is not there. */
bool manifest_content_get(struct manifest *m, enum content_list list,
                          const uint8_t hash[static MIRROR_HASH_SIZE], struct content_record *ret_content);
/* Returns true if the inode has lost its name, and its content may still be in CONTENT_VANISHED. */
bool manifest_is_inode_out_of_sight(struct manifest *m, uint64_t inode);
/* Returns true if an entry with this inode number describes an earlier file than the one created at `born_ns`. */
bool manifest_is_inode_reused(struct manifest *m, uint64_t inode, int64_t born_ns);
/* Expires old records in CONTENT_UNLINKED_NAMES, the list of paths whose files may have been renamed. Called
 * when this node starts as the primary. The records from its previous time as primary are kept once more, and
 * older ones are removed. */
void manifest_expire_unlinked_names(struct manifest *m);
/* Adds the hashes of all former paths of a lost file to CONTENT_MISSING, with the stamp `s`. `name` is the
 * hash of the file's current path. The former paths come from CONTENT_UNLINKED_NAMES and from the recorded
 * renames, including those of former primaries. */
void manifest_mark_old_names_missing(struct manifest *m, const uint8_t name[static MIRROR_HASH_SIZE],
                                     uint64_t inode, struct version_stamp s);
/* Removes from CONTENT_MISSING, the list of lost file versions, each version that exists in the mirrored
 * directory again. */
void manifest_clear_recovered_content(struct manifest *m);

/* A rename: the file at `new_path_hash` was previously at `old_path_hash` (both from hash_path()), and
 * `stamp` says when it moved. Every replica receives these records, because it may become the next primary
 * (mirror rule M9). */
struct rename_record {
        uint8_t new_path_hash[MIRROR_HASH_SIZE], old_path_hash[MIRROR_HASH_SIZE];
        struct version_stamp stamp;
};
void manifest_add_rename(struct manifest *m, const struct rename_record *f);
/* Records that the file `inode` has reappeared at the path with the hash `f->new_path_hash`. Each former path
 * that CONTENT_UNLINKED_NAMES lists for this inode is recorded as renamed to the new path, and is removed
 * from that list. */
void manifest_record_renames_of_inode(struct manifest *m, const struct rename_record *f, uint64_t inode);
typedef bool rename_record_fn(void *user, const struct rename_record *f);
/* Calls `on_former` for each rename in the timeline `after.timeline` whose version is higher than
 * `after.version`. If `after` is {0}, reports the newest renames of all timelines. */
void manifest_for_each_rename(struct manifest *m, struct version_stamp after, rename_record_fn *on_former,
                              void *user);
/* Removes the oldest renames if there are too many. */
void manifest_prune_renames(struct manifest *m);

/* A file that a replica has replaced or removed but keeps for now, because the primary may only have moved it
 * (mirror rule M14). The file is discarded once the primary has accounted for all files that vanished up to
 * the version `release_version`. `work_number` is the file's name in the work area. */
struct held_file {
        uint64_t work_number, release_version;
        char path[ITEM_PATH_SIZE];
        uint8_t hash[MIRROR_HASH_SIZE];
};
void manifest_add_held_file(struct manifest *m, const struct held_file *h);
void manifest_remove_held_file(struct manifest *m, uint64_t number);
/* Sets the `release_version` of all replaced files that the replica keeps temporarily (struct held_file) to
 * `version`. */
void manifest_keep_held_files_until(struct manifest *m, uint64_t version);
/* Finds a temporarily kept old file that may now be discarded, because its `release_version` is at most
 * `until`. Returns false if there is none. */
bool manifest_find_expired_held_file(struct manifest *m, uint64_t until, struct held_file *ret_held);
bool manifest_find_held_by_hash(struct manifest *m, const uint8_t hash[static MIRROR_HASH_SIZE],
                                struct held_file *ret_held);

/* These functions read and write small key-value pairs in the manifest. manifest_get_number() returns 0 for a
 * value that does not exist. */
uint64_t manifest_get_number(struct manifest *m, const char *name);
void manifest_set_number(struct manifest *m, const char *name, uint64_t value);
/* Reads a value and returns its size. Returns 0 if the value does not exist or is larger than `size`. */
size_t manifest_get_bytes(struct manifest *m, const char *name, void *bytes, size_t size);
void manifest_set_bytes(struct manifest *m, const char *name, const void *bytes, size_t n);
void manifest_get_timelines(struct manifest *m, const char *name, struct timelines *ret_lines);
void manifest_set_timelines(struct manifest *m, const char *name, const struct timelines *l);

/* A change that a replica has received from the primary but has not applied yet. The queue of such changes is
 * temporary, and is cleared for each new connection. */
struct queued_change {
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE];
        struct item item;
        struct version_stamp stamp;
        uint64_t content_version, name_version;
        int64_t sort_key; /* sort key among the files: the time of the change, in ns */
        /* another file replaced the old one, so a replica must not change it in place (mirror rule M25) */
        bool replaced;
        bool is_open; /* a program on the primary was still writing the file; set by the queue */
};
/* The phases in which a replica applies a batch of changes, in order (mirror rule M15). */
enum batch_phase { BATCH_DIRECTORIES, BATCH_FILES, BATCH_DELETIONS };
void change_queue_clear(struct manifest *m);
/* Queues a change, replacing any queued change for the same path. */
void change_queue_put(struct manifest *m, const struct queued_change *w);
void change_queue_reorder(struct manifest *m, const char *dir, const char *name, int64_t order);
void change_queue_remove(struct manifest *m, const char *dir, const char *name);
/* Queues a deletion for each local entry that has no queued change. Call this function after the primary has
 * sent its full file list, because the queue then contains every entry that should exist. */
void change_queue_add_implied_deletions(struct manifest *m, struct version_stamp s);
uint64_t change_queue_count(struct manifest *m);
uint64_t change_queue_count_bytes(struct manifest *m);
/* Returns true if a file of at least `size` bytes, whose content this node lacks, is queued after `w`. */
bool change_queue_has_large_file(struct manifest *m, const struct queued_change *w, uint64_t size);
/* Returns the digest that the manifest will have after the queued changes. `digest` is its present one. */
uint64_t change_queue_predict_digest(struct manifest *m, uint64_t digest);
/* Returns true if the primary has explicitly sent the deletion of this name. Deletions that
 * change_queue_add_implied_deletions() has added do not count. */
bool change_queue_has_explicit_deletion(struct manifest *m, const char *dir, const char *name);
/* Returns true if the name is to be removed, including by change_queue_add_implied_deletions(). */
bool change_queue_has_deletion(struct manifest *m, const char *dir, const char *name);
/* A batch makes only one attempt to apply each entry (mirror rule M16). change_queue_begin_batch() resets all
 * entries to CHANGE_WAITING, and change_queue_unblock() those that wait for a large file. */
enum queued_change_state { CHANGE_WAITING, CHANGE_ATTEMPTED, CHANGE_BLOCKED };
void change_queue_unblock(struct manifest *m);
void change_queue_begin_batch(struct manifest *m);
void change_queue_set_state(struct manifest *m, const char *dir, const char *name,
                            enum queued_change_state state);
typedef bool queued_change_fn(void *user, const struct queued_change *w); /* returns false to stop */
/* Calls `on_wanted` for the queued changes of the phase `part` in this state, in the order in which to apply
 * them. The callback must not change the queue. */
void change_queue_for_each(struct manifest *m, enum batch_phase part, enum queued_change_state state,
                           queued_change_fn *on_wanted, void *user);

/* A file in the tree that a replica can hard-link to a new name instead of copying it (mirror rule M26).
 * Either the batch deletes or replaces the file's current name, or the file has gained hard links on the
 * primary. */
struct rename_source {
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE];
        uint8_t hash[MIRROR_HASH_SIZE];
        uint64_t size;
        /* the new value of the item's `hard_link_id` if the file gains hard links; 0 if its name is deleted
         * or replaced */
        uint64_t hard_link_id;
        bool deleted;
};
/* Finds the local files that the queued changes delete, replace or hard-link, and lists them as candidates
 * for a rename (struct rename_source). The following functions search that list. */
void manifest_build_rename_source_list(struct manifest *m);
/* Finds a local file that can be reused for a rename and has the content of `is`, preferably with the same
 * mtime. */
bool manifest_find_rename_source(struct manifest *m, const struct item *is, struct rename_source *ret_file);
/* Finds the largest reusable file that has at least `min_size` and fewer than `than` bytes. Only files whose
 * name is deleted or is replaced by a smaller file are considered, as when a log is rotated. */
bool manifest_find_shorter_rename_source(struct manifest *m, uint64_t min_size, uint64_t than,
                                         struct rename_source *ret_file);
void manifest_remove_rename_source(struct manifest *m, const char *dir, const char *name);
