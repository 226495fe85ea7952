/* A subtree is the set of mounts that haven-mount removes in one mount namespace. It consists of all mounts
 * of one device, and the other file systems that are mounted on them at or below the resource's mount point.
 * Nothing else is ever unmounted. */
#pragma once

#include "base/system/mount_table.h"

#include <limits.h>

struct mount_subtree {
        dev_t device;
        struct mount_table table;
        size_t count;
        struct mount_entry **entry; /* Pointers into `table`. */
};

/* Sets the resource's mount point, which must contain no symbolic links. Until this is called, subtree_read()
 * returns only the device's own mounts, and no file systems that are mounted below them. */
void subtree_set_mount_point(const char *directory);

/* Reads the mounts of `device`, and the mounts below them, from the mount table of process `pid`. Returns 0,
 * or a negative errno and an empty subtree. */
[[nodiscard]] int subtree_read(pid_t pid, dev_t device, struct mount_subtree *ret);
void subtree_free(struct mount_subtree *s);

bool subtree_has_mount_id(const struct mount_subtree *s, int id);
/* Returns true if the path is at or below one of the mount points in `s`. No file is accessed. */
bool subtree_has_path(const struct mount_subtree *s, const char *path);

/* Unmounts one mount of the subtree that has no mounts below it, in the caller's namespace. Changes the
 * working directory. Returns 0, or a negative errno with the path of a remaining mount in `failed`.
 *
 * The caller must read the subtree again before the next call. Mount propagation may have removed further
 * mounts, and their paths would then lead to other file systems. */
[[nodiscard]] int subtree_unmount_one(const struct mount_subtree *s, char failed[static PATH_MAX]);
