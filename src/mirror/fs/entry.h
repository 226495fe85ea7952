/* Reads, creates and copies single files, symbolic links and directories with their attributes. The functions
 * resist users who change a directory at the same time. They return 0 or a negative errno, and never replace an
 * existing name. */
#pragma once

#include "mirror/fs/tree.h"

#define auto_item __attribute__((cleanup(item_destroy)))

/* Opens `path` below `at`, and reads its attributes. Returns a descriptor, which is readable unless the entry
 * is a link. The caller releases the item even after a failure. */
int entry_open(int at, const char *path, struct item *ret_item);
/* Creates the entry `is`. For a regular file, `content` is an unnamed file, which is on disk before it gets its
 * name. */
int entry_create(int at, const char *name, const struct item *is, int content);
/* Copies an open regular file. Returns -EFBIG if it exceeds `size_max` and cannot be reflinked. */
int entry_copy_file(int from, int to_dir, const char *to, uint64_t size_max);
/* Copies or moves an entry with everything below it. This is for places where rename(2) fails with EXDEV within
 * one file system: between btrfs subvolumes, and between directories with different project IDs on XFS and
 * ext4. A move fails with -ETXTBSY if a file is open for writing or changes; that file stays in place. */
int entry_transfer(int from_dir, const char *from, int to_dir, const char *to, bool move);
