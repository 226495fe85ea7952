/* A mirrored directory tree on this machine: its root, which is opened once (M2), and its work area.
 *
 * All paths are resolved from the root with openat2(2), which follows no symbolic link and crosses no mount.
 * New, replaced and quarantined files are in the work area. The work area is on the same file system, so that
 * one rename can exchange a file with one in the tree. It is `.haven/NAME` next to the root, or `.haven`
 * inside the root if that is a mount point or a btrfs subvolume. Only the root user may enter it. */
#pragma once

#include "resource/mirror/manifest/item.h"

#define TREE_WORK ".haven"
#define TREE_WHY  512

/* The subdirectories of the work area. */
enum tree_part {
        TREE_NEW,   /* files being received; discarded after a crash */
        TREE_SWAP,  /* files being exchanged; after a crash, each may be the old or the new one */
        TREE_HELD,  /* files that are held back (M14) */
        TREE_ASIDE, /* quarantined files (M13) */
        TREE_PARTS
};
extern const char *const tree_part_names[TREE_PARTS];

struct tree {
        char path[ITEM_PATH];
        int root;
        dev_t device; /* the root's device number */
        int part[TREE_PARTS];
        bool is_mount;        /* the root is a mount point, or its path is a symbolic link */
        bool inside;          /* the work area is inside the root */
        bool ordered;         /* the file system orders data writes before renames (write_order.h) */
        char work[ITEM_PATH]; /* the work area's path, for messages */
};

#define TREE_NONE ((struct tree){.root = -1, .part = {-1, -1, -1, -1}})

/* Opens the tree and creates its work area. Returns 0, or a negative errno with a message in `why`. */
int tree_open(const char *path, struct tree *ret_tree, char why[static TREE_WHY]);
void tree_close(struct tree *t);
/* Returns true if the tree's path still leads to the open root. That changes if the disk is unmounted, or
 * another disk is mounted over it. */
bool tree_is_there(const struct tree *t);
/* Returns true if the work area still exists. Operators sometimes remove it together with the quarantined
 * files. */
bool tree_has_work(const struct tree *t);
/* Recreates the work area under the same descriptors, which other threads may be using. Returns 0 or a
 * negative errno. */
int tree_restore_work(const struct tree *t);
/* Returns true if another directory of the same file system has been renamed to the tree's path. In that case
 * no disk is missing. */
bool tree_is_replaced(const struct tree *t);

/* Opens a path below the root without following symbolic links or crossing mounts. Returns a descriptor or a negative errno. */
int tree_open_path(const struct tree *t, const char *path, int flags);
/* Opens the directory `dir` ("a/b", or "" for the root). Returns a descriptor that the caller must close, or
 * a negative errno. */
int tree_directory(const struct tree *t, const char *dir);
/* Works like fstatat() without following links, or like fstat() if `name` is "". Inode numbers repeat in each
 * btrfs subvolume, so `st_ino` is replaced by a number that identifies the file in the whole tree (M5). */
int tree_stat(const struct tree *t, int fd, const char *name, struct stat *ret_stat);
/* Returns true if the path is at or below `.haven` or `lost+found` in the root. Such paths are neither
 * published nor accepted, even if this node's work area is outside the root. */
bool tree_passes_over(const char *dir, const char *name);

/* Returns true if the tree is empty. Returns false if it cannot be read. */
bool tree_is_empty(const struct tree *t);
/* Returns true if the entry is a mount point. */
bool tree_is_mount(const struct tree *t, const char *dir, const char *name);

/* The mark is an extended attribute of the root that identifies this node's copy of the mirror (M1).
 * tree_mark() yields "" if there is none. Both functions return 0 or a negative errno. */
#define TREE_MARK 256
int tree_mark(const struct tree *t, char mark[static TREE_MARK]);
int tree_set_mark(const struct tree *t, const char *mark);

/* An operator's command from `haven files`. TREE_ORDER_NEW declares that the directory is on a new disk, and
 * TREE_ORDER_TAKE that its files are authoritative. */
enum tree_order { TREE_ORDER_NONE, TREE_ORDER_NEW, TREE_ORDER_TAKE };
/* Reads and removes the pending command. The argument is a path, because the tree may not be open. */
enum tree_order tree_take_order(const char *path);

/* Reads the replicated extended attributes into one buffer, for comparison and for tree_set_extra().
 * Attributes that do not fit are omitted. Returns 0 or a negative errno; the caller frees `*ret_extra`. */
int tree_extra(int fd, uint8_t **ret_extra, size_t *ret_size);
/* Replaces the replicated extended attributes of the file. Returns 0 or the last error. Attributes that the
 * file system does not support (-EOPNOTSUPP) cause no error. */
int tree_set_extra(int fd, const uint8_t *extra, size_t size);

struct tree_attribute {
        const char *name;
        size_t size; /* size of the value, which ends at the new offset */
};
/* Reads the attribute at `*offset` of a buffer from tree_extra(), and advances the offset. Returns false if
 * no complete attribute is left. */
bool tree_next_extra(const uint8_t *extra, size_t size, size_t *offset, struct tree_attribute *ret);

/* Syncs the tree's whole file system. Returns 0 or a negative errno. */
int tree_sync(const struct tree *t);
