/* Lets dpkg and rpm write to a replica's directory without changing the replica (mirror rule M47).
 *
 * While packages are installed, an overlay in memory covers the write-protected tree: the *scratch layer*. It is
 * discarded afterward. haven-mirror itself keeps writing through its private mount. */
#pragma once

#include "base/system/mount_table.h"
#include "mirror/request/request.h"

/* The main function of the hooks, which ask all mirrors of this node for a scratch layer. Returns the exit status. */
int scratch_hook_main(void);
/* Answers the hook after the next scratch_update(). */
void scratch_handle_request(struct mirror_request *r);

/* Mounts or removes the layer as needed. `is_protected` says that the tree is read-only and stays so. `run_dir` is ""
 * on a receiver, which gets no layer. Call this regularly from the main thread. */
void scratch_update(const struct mirror_tree *t, const char *patterns, const char *run_dir,
                    bool is_protected);
/* Removes a layer at the path, even one that an earlier process has left. */
void scratch_remove(const char *path);

/* Returns whether the path leads to a scratch layer. */
bool scratch_is_at(const char *path);
/* Returns whether the layer at the path is in use, as opposed to one that could not be removed. */
bool scratch_is_active(const char *path);
/* Returns whether the mount is a copy of a layer of the mirrored directory `path`. */
bool scratch_is_mount_of(const struct mount_entry *e, const char *path);
/* Returns whether the path, which is on this device, is in the layer that was removed last. */
bool scratch_has_outlived(const char *path, dev_t device);
/* Returns whether a program has a file of a removed layer open for writing. */
bool scratch_has_writer(void);
