/* tree.h - a mirrored tree on this machine: its root, opened once, and the work area beside it.
 *
 * Everything is reached through the root by openat2(2), which follows no link and leaves for no other file
 * system, whatever a name says. What is new, replaced or kept aside lies in the work area, on the same file
 * system, so that it changes places with what is in the tree by one rename: `.haven/NAME` beside the root, or
 * `.haven` in it where that is a mount or a btrfs subvolume. Nobody but root may enter it. */
#pragma once

#include "mirror/item.h"

#define TREE_WORK ".haven"
#define TREE_WHY  512

enum tree_part {
        TREE_NEW,   /* being received; worth nothing after a crash */
        TREE_SWAP,  /* on its way in or out: after a crash nobody knows which */
        TREE_HELD,  /* M14 */
        TREE_ASIDE, /* M13: for good */
        TREE_PARTS
};
extern const char *const tree_part_names[TREE_PARTS];

struct tree {
        char path[ITEM_PATH];
        int root;
        dev_t device; /* of the root */
        int part[TREE_PARTS];
        bool is_mount;        /* the root is a mount point, or its path is a symbolic link */
        bool inside;          /* the work area is in the root */
        bool ordered;         /* order.h */
        char work[ITEM_PATH]; /* the work area's path, for people */
};

#define TREE_NONE ((struct tree){.root = -1, .part = {-1, -1, -1, -1}})

/* 0 or a negative errno, and why in words. */
int tree_open(const char *path, struct tree *ret_tree, char why[static TREE_WHY]);
void tree_close(struct tree *t);
/* Whether its path still leads there: no other disk was mounted over it, or it unmounted. */
bool tree_is_there(const struct tree *t);
/* Whether it still has its work area, which people remove with what is kept in it. */
bool tree_has_work(const struct tree *t);
/* Creates the work area again under the same descriptors, which other threads may be using. 0 or a negative errno. */
int tree_restore_work(const struct tree *t);
/* It does not, for another directory of the same file system has been renamed to there: no disk is missing. */
bool tree_is_replaced(const struct tree *t);

/* Opens a path below the root without following symbolic links or crossing mounts. Returns a descriptor or a negative errno. */
int tree_open_path(const struct tree *t, const char *path, int flags);
/* A descriptor of the directory "a/b", or a negative errno. The caller closes it. */
int tree_directory(const struct tree *t, const char *dir);
/* As fstatat() without following links, or as fstat() if `name` is "". Inode numbers repeat in each btrfs subvolume, so `st_ino` is
 * replaced by a number that identifies the file in the whole tree (M5). */
int tree_stat(const struct tree *t, int fd, const char *name, struct stat *ret_stat);
/* Whether it is in the root's work area, also if this tree has that beside it, or in what is the file system's own:
 * none of that is told, nor taken. */
bool tree_passes_over(const char *dir, const char *name);

/* False also if the directory cannot be read. */
bool tree_is_empty(const struct tree *t);
/* Whether something else is mounted over that directory. */
bool tree_is_mount(const struct tree *t, const char *dir, const char *name);

/* M1: the mark that the root bears: whose copy of what it is. "" : it has none. */
#define TREE_MARK 256
int tree_mark(const struct tree *t, char mark[static TREE_MARK]);
int tree_set_mark(const struct tree *t, const char *mark);

/* What a person has said of the directory (haven files), once: TREE_ORDER_NEW, it is a new disk; TREE_ORDER_TAKE, it
 * is to be the truth. Of the path, for the tree may not be open. */
enum tree_order { TREE_ORDER_NONE, TREE_ORDER_NEW, TREE_ORDER_TAKE };
enum tree_order tree_take_order(const char *path);

/* The extended attributes that are mirrored, as one text for comparison and for tree_set_extra(). Those too
 * long are left out. 0 or a negative errno; the caller frees *ret_extra. */
int tree_extra(int fd, uint8_t **ret_extra, size_t *ret_size);
/* 0, or the last error; what the file system cannot hold (-EOPNOTSUPP) is no error. */
int tree_set_extra(int fd, const uint8_t *extra, size_t size);

struct tree_attribute {
        const char *name;
        size_t size; /* of the value, which ends at the new offset */
};
/* Reads the attribute at `*offset` of such a text, and advances the offset. False: there is no complete one. */
bool tree_next_extra(const uint8_t *extra, size_t size, size_t *offset, struct tree_attribute *ret);

/* Waits until all of its file system is on the disk. */
int tree_sync(const struct tree *t);
