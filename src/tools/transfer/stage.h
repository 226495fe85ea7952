/* Installs the files of another node, for `haven copy` and `haven join`.
 *
 * The sender describes a path as a tree (monitor/inspect/file_tree.h). file_transfer_stage() returns the files whose content it
 * needs. The sender passes their contents, in that order and without separators, to file_transfer_write().
 *
 * These two functions and file_transfer_save_replaced() write all data, find the failures that can be foreseen, and change no
 * path. file_transfer_commit() then renames the prepared files. After a power failure, each file is therefore complete, in its
 * old or its new version, and the old version has been saved. Until file_transfer_discard(), the replaced files can be put back
 * without disk space. After a failure of any function but file_transfer_commit(), call file_transfer_discard(). */
#pragma once

#include "monitor/inspect/file_tree.h"

#define FILE_TRANSFER_ERROR_SIZE 4096

/* The caller sets at most the first three members, and zeroes the others. */
struct file_transfer {
        const struct file_tree_options *options; /* with which the present trees were read */
        /* An owner without a name keeps its number even if that belongs to an account here, as a container's user must. */
        bool keeps_numbers;
        /* The caller calls sync() instead, which is faster for many files. Until then, a power failure can empty them. */
        bool defers_sync;
        json_t *jobs;    /* one for each staged path */
        json_t *awaited; /* the steps of the last job that need content */
        size_t next;     /* in `awaited` */
        /* The file of that step, while `remaining` is not 0. */
        json_int_t remaining;
        int fd;
        crypto_generichash_state digest;
};

/* Prepares the replacement of `path`, whose present tree is `old`, by `tree`. Returns the array of the paths whose content
 * must follow, or NULL. */
json_t *file_transfer_stage(struct file_transfer *t, const char *path, json_t *old, json_t *tree,
                            char why[static FILE_TRANSFER_ERROR_SIZE]);
/* Takes the next piece of those contents. */
bool file_transfer_write(struct file_transfer *t, const void *bytes, size_t n,
                         char why[static FILE_TRANSFER_ERROR_SIZE]);
/* Saves the entries that the staged trees replace, in a new subdirectory of `directory`. Stores its name, or "" if nothing
 * is replaced. Without a `directory`, the caller vouches that no content is lost. */
bool file_transfer_save_replaced(struct file_transfer *t, const char *directory,
                                 char ret_saved[static PATH_MAX + 1],
                                 char why[static FILE_TRANSFER_ERROR_SIZE]);
/* Replaces the paths. After a failure, call file_transfer_undo(). */
bool file_transfer_commit(struct file_transfer *t, char why[static FILE_TRANSFER_ERROR_SIZE]);
/* Returns whether the commit has reached a path that `matches`. */
bool file_transfer_has_changed(const struct file_transfer *t, bool (*matches)(const char *path));
/* Reverses what file_transfer_commit() has done. Returns whether all paths are as before. */
bool file_transfer_undo(struct file_transfer *t, char why[static FILE_TRANSFER_ERROR_SIZE]);
/* Removes the temporary files, and frees all memory. `t` can then be used again. */
void file_transfer_discard(struct file_transfer *t);
