/* Moves files where rename(2) fails with EXDEV within one file system: between btrfs subvolumes, and between
 * directories with different project IDs on XFS and ext4. File contents are reflinked if the file system
 * supports that. */
#pragma once

/* Copies a file, a symbolic link or a directory tree with its attributes. `to` must not exist. Each file is
 * on disk before it gets its name. Returns 0 or a negative errno. */
int cross_device_copy(int from_dir, const char *from, int to_dir, const char *to);
/* Works like cross_device_copy() for an open regular file. */
int cross_device_copy_file(int from, int to_dir, const char *to);
/* Works like cross_device_copy(), and then removes the original. Returns -ETXTBSY if a file is open for
 * writing or changed during the copy; that file stays in place. */
int cross_device_move(int from_dir, const char *from, int to_dir, const char *to);
/* Copies the quota project ID of the directory `like` to the directory `dir`, so that new files get the same
 * ID in both. */
void cross_device_copy_project_id(int like, int dir);
