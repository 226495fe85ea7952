/* Finds mounts that hide each other. The kernel keeps listing a mount after another one has been mounted on
 * or above its mount point, although its path then leads to the other file system. */
#pragma once

#include "base/system/mount_table.h"

/* Returns the mount that hides the mount `e`, or NULL if `e` is still accessible at its mount point. */
const struct mount_entry *mount_find_overmount(const struct mount_table *t, const struct mount_entry *e);
/* Returns the mount that is visible at exactly this path, or NULL. */
const struct mount_entry *mount_find_visible_at(const struct mount_table *t, const char *path);
/* Returns a visible mount below `directory`, which mounting on the directory would hide, or NULL. Kernel
 * interfaces that hold no data, such as rpc_pipefs, do not count. */
const struct mount_entry *mount_find_visible_below(const struct mount_table *t, const char *directory);
