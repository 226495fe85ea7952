/* crossing.h - moves files where rename(2) fails with EXDEV although the file system is the same: between btrfs subvolumes, and between
 * directories with different project IDs on XFS and ext4. File contents are reflinked where the file system can do so. */
#pragma once

/* Copies a file, a symbolic link or a directory tree with its attributes. `to` must not exist. A file is on disk before it gets its
 * name. 0 or a negative errno. */
int crossing_copy(int from_dir, const char *from, int to_dir, const char *to);
/* The same for an open regular file. */
int crossing_copy_file(int from, int to_dir, const char *to);
/* Copies, and then removes the original. -ETXTBSY: a file is open for writing, or has changed meanwhile; that file stays. */
int crossing_move(int from_dir, const char *from, int to_dir, const char *to);
/* Gives files that are created in `dir` the project ID that they would get in `like`. */
void crossing_share_project(int like, int dir);
