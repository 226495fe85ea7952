/* A mirrored directory tree on this machine: its root, which is opened once (mirror rule M2), and its work
 * area.
 *
 * All paths are resolved from the root with openat2(2), which follows no symbolic link and crosses no mount.
 * New, replaced and quarantined files are in the work area. The work area is on the same file system, so that
 * one rename can exchange a file with one in the tree. It is `.haven/NAME` next to the root, or `.haven`
 * inside the root if that is a mount point or a btrfs subvolume. Only the root user may enter it. */
#pragma once

#include "base/cleanup.h"
#include "mirror/manifest/item.h"

#include <stddef.h>

#define TREE_WORK_AREA_NAME ".haven"
#define TREE_ERROR_SIZE     512

/* The subdirectories of the work area, the hidden directory .haven in which a mirror keeps temporary and
 * quarantined files. */
enum work_dir {
        WORK_DIR_STAGING, /* files being received; discarded after a crash */
        WORK_DIR_SWAP,    /* files being exchanged; after a crash, each may be the old or the new one */
        /* replaced files, kept until the primary knows whether they were renamed or deleted (mirror rule
         * M14) */
        WORK_DIR_HELD,
        /* replaced files that are kept permanently, because they may hold data that the primary lacks (mirror
         * rule M13) */
        WORK_DIR_QUARANTINE,
        WORK_DIR_COUNT
};
extern const char *const tree_work_dir_names[WORK_DIR_COUNT];

struct mirror_tree {
        char path[ITEM_PATH_SIZE];
        int root;
        dev_t device; /* the root's device number */
        int work_fd[WORK_DIR_COUNT];
        bool is_mount; /* the root is a mount point, or its path is a symbolic link */
        /* the work area (.haven) is inside the mirrored directory, instead of next to it */
        bool work_area_inside;
        bool has_ordered_writes; /* the file system orders data writes before renames (mirror rule M12) */
        char work_path[ITEM_PATH_SIZE]; /* the work area's path, for messages */
};

#define TREE_CLOSED ((struct mirror_tree){.root = -1, .work_fd = {-1, -1, -1, -1}})

/* Opens the tree and creates its work area. Returns 0, or a negative errno with a message in `why`. */
[[nodiscard]] int tree_open(const char *path, struct mirror_tree *ret_tree, char why[static TREE_ERROR_SIZE]);
void tree_close(struct mirror_tree *t);
/* Returns true if `t->path` still leads to the directory that is open as `t->root`. That changes if the disk
 * is unmounted, or another disk is mounted over it. */
bool tree_is_available(const struct mirror_tree *t);
/* Tests whether the file system of the directory `fd` still reads and writes, without changing anything.
 * Returns 0, -EIO or -EROFS. Blocks while the file system is frozen. */
int tree_probe(int fd);
/* Withdraws the permission of other users to read the work area. */
void tree_protect_work_area(const struct mirror_tree *t);
/* Returns true if the work area (the directory .haven) still exists, and no other user can write to it.
 * Operators sometimes remove it together with the quarantined files, or include it in a recursive chown. */
bool tree_has_work_area(const struct mirror_tree *t);
/* Recreates the directories of the work area (.haven) after they were removed. The descriptors in
 * `t->work_fd` keep their numbers, because other threads may be using them. Returns 0 or a negative errno. */
[[nodiscard]] int tree_restore_work_area(const struct mirror_tree *t);
/* Returns true if the mirrored directory has been replaced by another directory of the same file system. This
 * distinguishes a deliberate replacement from a disk that is no longer mounted. */
bool tree_is_replaced(const struct mirror_tree *t);

/* Opens a path below the root without following symbolic links or crossing mounts. Returns a descriptor or a
 * negative errno. */
[[nodiscard]] int tree_open_path(const struct mirror_tree *t, const char *path, int flags);
/* Opens the directory `dir` ("a/b", or "" for the root). Returns a descriptor that the caller must close, or
 * a negative errno. */
[[nodiscard]] int tree_open_directory(const struct mirror_tree *t, const char *dir);
/* Works like tree_open_directory() below any open directory. A negative `at` is returned unchanged. */
int tree_open_below(int at, const char *dir);
/* Works like tree_open_below() for the directory that contains `path`. `*ret_name` is the rest of the path. */
int tree_open_parent(int at, const char *path, const char **ret_name);
/* Works like tree_open_below(), but returns a stream, or NULL with errno set. */
DIR *tree_open_stream(int at, const char *dir);
/* Opens an entry of `at` for reading, without following a link or waiting for a FIFO. Returns a descriptor or a
 * negative errno. A negative `at` is returned unchanged. */
[[nodiscard]] int tree_open_entry(int at, const char *name);
/* Creates a temporary file in the work area that never gets a name. Returns a descriptor or a negative errno. */
[[nodiscard]] int tree_create_scratch_file(const struct mirror_tree *t);
bool tree_is_same_file(const struct stat *a, const struct stat *b);
/* ITEM_PATH_SIZE limits the path within the tree, so the whole path can be too long for the kernel. */
#define LONG_PATH_SIZE (2 * (size_t)ITEM_PATH_SIZE)
/* Writes the path of the open directory `fd` to `ret_path`, and returns its length. Returns 0 if the path
 * cannot be determined, or if more than `levels` of its components lie beyond the kernel's path length
 * limit. */
size_t long_path_from_fd(int fd, size_t levels, char ret_path[static LONG_PATH_SIZE]);
/* Works like fstatat() without following links, or like fstat() if `name` is "". Inode numbers repeat in each
 * btrfs subvolume, so `st_ino` is replaced by a number that identifies the file in the whole tree (mirror
 * rule M5). */
int tree_stat(const struct mirror_tree *t, int fd, const char *name, struct stat *ret_stat);
/* Returns true if the path is at or below `.haven` or `lost+found` in the root. Such paths are neither sent
 * to replicas nor accepted from a primary, even if this node's work area is outside the root. */
bool tree_is_reserved_path(const char *dir, const char *name);

/* Returns true if the tree is empty. Returns false if it cannot be read. */
bool tree_is_empty(const struct mirror_tree *t);
/* Returns true if the entry is a mount point. */
bool tree_is_mount(const struct mirror_tree *t, const char *dir, const char *name);

/* The marker is an extended attribute of the mirrored directory that identifies this node's copy of the
 * mirror (mirror rule M1). tree_get_marker() yields "" if there is none. Both functions return 0 or a
 * negative errno. */
#define TREE_MARKER_SIZE 256
int tree_get_marker(const struct mirror_tree *t, char mark[static TREE_MARKER_SIZE]);
int tree_set_marker(const struct mirror_tree *t, const char *mark);

/* An operator's command from `haven files`. TREE_COMMAND_NEW_DISK declares that the directory is on a new
 * disk, and TREE_COMMAND_AUTHORITATIVE that its files are authoritative. */
enum tree_command { TREE_COMMAND_NONE, TREE_COMMAND_NEW_DISK, TREE_COMMAND_AUTHORITATIVE };
/* Reads and removes the command that `haven files` has left in an extended attribute of the mirrored
 * directory. The argument is a path, because the directory may not be open. */
enum tree_command tree_consume_operator_command(const char *path);

/* Reads the replicated extended attributes into one buffer, for comparison and for tree_set_xattrs().
 * Attributes that do not fit are omitted. Returns 0 or a negative errno; the caller frees `*ret_extra`. */
[[nodiscard]] int tree_get_xattrs(int fd, uint8_t **ret_extra, size_t *ret_size);
/* Replaces the replicated extended attributes of the file. Returns 0 or the last error. Attributes that the
 * file system does not support cause no error, but a problem (attributes.h). */
int tree_set_xattrs(int fd, const uint8_t *extra, size_t size);

struct tree_xattr {
        const char *name;
        /* size of the value; after tree_next_xattr(), the value is the `size` bytes before `*offset` */
        size_t size;
};
/* Reads the attribute at `*offset` of a buffer from tree_get_xattrs(), and advances the offset. Returns false
 * if no complete attribute is left. */
bool tree_next_xattr(const uint8_t *extra, size_t size, size_t *offset, struct tree_xattr *ret);

/* Flushes the whole file system of the mirrored directory to disk. Returns 0 or a negative errno. After a
 * failure, every call in this process fails until the files have been verified (mirror rule M43). */
[[nodiscard]] int tree_sync_file_system(const struct mirror_tree *t);
struct tree_sync_failure {
        int error;       /* a negative errno, or 0 if no verification is due */
        uint64_t count;  /* the number of failures so far */
        int64_t good_ns; /* files with an earlier ctime are on disk */
};
struct tree_sync_failure tree_get_sync_failure(void);
/* Records that the files have been verified after `count` failures. */
void tree_clear_sync_failure(uint64_t count);

/* The sorted names in a directory, without those that tree_is_reserved_path() excludes. */
struct dir_listing {
        size_t count, capacity;
        char **name;
};

/* Lists the directory `dir`, which is open as `fd`. Returns 0 or a negative errno. After an error, the caller
 * must not treat the directory as empty (mirror rule M2). */
[[nodiscard]] int dir_listing_read(int fd, const char *dir, struct dir_listing *ret_listing);
#define auto_listing __attribute__((cleanup(dir_listing_free)))
void dir_listing_free(struct dir_listing *n);
