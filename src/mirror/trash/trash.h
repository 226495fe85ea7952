/* The trash holds the deleted files that this node keeps (mirror rule M30; settings keep-deleted and
 * keep-deleted-size).
 *
 * The files are in the directory `deleted` of the work area as GENERATION/PATH, with their own owner, mode
 * and attributes. There is no index. A generation is a directory that is named after the minute of the
 * deletion in UTC, followed by a digit that distinguishes repeated deletions of one path. A file's ctime is
 * the time of its deletion. A directory that was itself deleted has that time in the extended attribute
 * TRASH_DELETED_XATTR. A directory that only holds deleted entries has the attributes that it had in the
 * tree, and is marked with TRASH_PARENT_XATTR.
 *
 * A background thread removes files when they expire, exceed the size limit, or occupy space that the file
 * system needs. Any thread may call these functions. */
#pragma once

#include "mirror/fs/entry.h"
#include "mirror/fs/id_map.h"

#define TRASH_GENERATION_SIZE      19 /* size of "2026-12-27_07.48.0" with its null byte */
#define QUARANTINE_GENERATION_SIZE 64

struct trash;

struct trash_clock {
        bool has_offset;
        int64_t offset_ns, paused_until_ns;
};

/* Returns the time of deletion up to which files have expired, or -1. After a forward step of the clock, the age
 * of the files is unknown, so none expires for `keep_ns`. */
int64_t trash_expiry_time(struct trash_clock *c, int64_t wall_ns, int64_t boot_ns, int64_t keep_ns);

/* Creates the trash and starts its thread. If `keep_ms` is 0, nothing is kept, and files that were kept
 * earlier are removed. Returns NULL if memory or threads are exhausted. */
struct trash *trash_new(int64_t keep_ms, int64_t size_limit);
/* Opens the trash directory in the tree's current work area, or closes that directory if the tree is closed.
 * The call does nothing if another thread holds the trash's lock, so it must be repeated regularly. */
void trash_attach(struct trash *t, const struct mirror_tree *tree);

/* Moves `file` from the directory `at` to the trash, under its former tree path `path`. With `copy`, the file
 * has other names that are in use, so it is copied instead of moved. `owners` is the ID mapping of the
 * connection to the primary, and may be NULL. Returns false if the file is not kept. In either case, the
 * caller removes `file` if it still exists. */
bool trash_add_file(struct trash *t, const struct mirror_tree *tree, struct id_map *owners, int at,
                    const char *file, const char *path, bool copy);
void trash_add_directory(struct trash *t, const struct mirror_tree *tree, struct id_map *owners,
                         const char *path, const struct item *is);

/* Removes files from the trash until the file system has room for `bytes` more. Removes nothing if even an
 * empty trash would not give enough room, as can happen for the nominal size of a large sparse file. `t` may
 * be NULL. */
void trash_reclaim_space(struct trash *t, uint64_t bytes);
/* Removes half of the files that count against the same disk quota as the file `path` of the user `uid`. */
void trash_shrink_share(struct trash *t, const char *path, uid_t uid);

/* --- store.c: the layout of the trash and the quarantine --- */

struct trash_entry {
        /* path relative to the trash directory: GENERATION/PATH, where GENERATION names the minute of
         * deletion */
        const char *id;
        /* the former path in the mirrored directory; points into `id`; "" for a top-level directory of the
         * trash */
        const char *path;
        struct stat st;
        bool deleted;              /* false for a directory that only holds deleted entries */
        bool has_attributes;       /* a directory whose owner and mode are known */
        int64_t deleted_ns, mtime; /* in ns since 1970 */
};
typedef bool trash_entry_fn(void *user, const struct trash_entry *e); /* returns false to stop */

#define TRASH_DIRECTORY     "deleted"
#define TRASH_DELETED_XATTR "trusted.haven.deleted"
#define TRASH_PARENT_XATTR  "trusted.haven.parent"

/* Opens the trash directory. Returns a descriptor or a negative errno. If another user can write to the
 * directory, its contents cannot be trusted, and it is first moved to the quarantine directory. */
[[nodiscard]] int trash_open(const struct mirror_tree *tree, bool create);
/* Formats the name of a generation, the trash subdirectory for the files deleted in one minute. `digit`
 * distinguishes repeated deletions of the same path in that minute. */
void trash_format_generation(int64_t seconds, int digit, char name[static TRASH_GENERATION_SIZE]);
/* Parses the name of a per-minute trash directory (generation). Returns the start of that minute in seconds
 * since 1970, or -1 if `name` has another format. */
int64_t trash_parse_generation_time(const char *name);
/* Visits the per-minute trash directories (generations) whose names begin with `prefix`, oldest first. In
 * each, visits the directories above `top`, `top` itself, and everything below it. A directory precedes its
 * entries. Returns 0, or a negative errno if something could not be read. */
[[nodiscard]] int trash_walk(int trash, const char *prefix, const char *top, trash_entry_fn *on_entry,
                             void *user);
/* Works like trash_walk() for the quarantine, which has the same layout but other names for its generations. An
 * entry counts as deleted at the time at which it was quarantined. */
int trash_walk_quarantine(const struct mirror_tree *tree, const char *top, trash_entry_fn *on_entry,
                          void *user);
/* Returns true if `id` names an entry of the quarantine instead of the trash. */
bool trash_is_quarantine_id(const char *id);
/* Returns false if another user could have forged the quarantine's entry `id`. */
bool trash_can_trust_quarantined(const struct mirror_tree *tree, const char *id);
/* Finds the first per-minute trash directory (generation) whose name sorts after `after`. Returns false if
 * there is none. */
bool trash_find_next_generation(int trash, const char *after, char name[static TRASH_GENERATION_SIZE]);
/* Works like entry_open(), but a directory has the mtime that it had in the tree. */
int trash_open_entry(int trash, const char *id, struct item *ret_item);
/* `original` describes the corresponding directory of the tree, and is NULL if there is none. A restore needs
 * these attributes if that directory is renamed later. */
typedef void trash_new_directory_fn(const void *user, int fd, const char *id, const struct item *original);
/* Opens the directory `id` of the trash or quarantine `store`, and creates it with its parents if necessary.
 * Returns a descriptor or a negative errno. */
[[nodiscard]] int trash_make_directories(int store, const struct mirror_tree *tree, const char *id,
                                         trash_new_directory_fn *on_new, const void *user);

/* Moves `file` from the directory `from` into the quarantine, under its former path. An empty `generation` is
 * set to the present time. Returns 0 or a negative errno. */
[[nodiscard]] int quarantine_add(const struct mirror_tree *tree,
                                 char generation[static QUARANTINE_GENERATION_SIZE], int from,
                                 const char *file, const char *path);
/* Creates the directories that are needed to quarantine a file of the tree's directory `dir`. Returns 0, or a
 * negative errno if there is no space for them. */
[[nodiscard]] int quarantine_prepare(const struct mirror_tree *tree,
                                     char generation[static QUARANTINE_GENERATION_SIZE], const char *dir);

/* --- The names of owners ---
 *
 * Records the user and group names of the deleted files in the trash, for the setting owners = name.
 *
 * A kept file has this node's IDs, and an ID can belong to another user by the time of a restore. The
 * extended attribute TRASH_OWNERS_XATTR therefore holds the names that the primary used when the file was
 * deleted. The record has a line "u ID NAME" or "g ID NAME" for each ID. NAME is empty if the ID had no name,
 * and ":" if the ID stood for several of the primary's IDs. */

#define TRASH_OWNERS_XATTR "trusted.haven.owners"

/* Stores the user and group names of a file in the trash in its attribute TRASH_OWNERS_XATTR. `fd` and `is`
 * come from trash_open_entry(). `replica` is the ID mapping of the connection to the primary. */
void trash_record_owners(struct id_map *replica, int fd, const struct item *is);
/* Sends a PROTO_OWNER_NAME message for each user and group ID of a file in the trash. An ID that is not
 * listed in TRASH_OWNERS_XATTR is sent with its current name. Returns 0, -ENOTUNIQ if the owner is ambiguous,
 * or -EAGAIN if the name service does not answer. */
int trash_send_owners(struct channel *w, int fd, const struct item *is);

/* --- The records of dropped files ---
 *
 * Records the deleted files that the trash has not kept for the whole keep-deleted time, so that a restore can
 * name what is missing.
 *
 * The trash directory has a file "dropped-GENERATION" for each minute of deletion. A record in it is
 * "DELETED_NS MTIME PATH" and a null byte. If a record cannot be stored, the empty file
 * "dropped-GENERATION.incomplete" says that unknown files are missing. */

/* Records a file that was deleted from the tree at `deleted_ns`. The caller holds the trash's lock. */
void trash_dropped_add(int trash, const char *path, int64_t deleted_ns, int64_t mtime);
/* Returns the number of files that this process has dropped since the last call. */
uint64_t trash_dropped_take_count(void);
/* Removes the records from before `until_ns`, and limits the space of the others. The caller holds the trash's
 * lock. */
void trash_dropped_expire(int trash, int64_t until_ns);
/* Visits the records at and below `top`. Only `path`, `deleted_ns` and `mtime` are set in an entry. The path ""
 * stands for unknown files. Returns 0 or a negative errno. */
[[nodiscard]] int trash_dropped_walk(int trash, const char *top, trash_entry_fn *on_entry, void *user);
