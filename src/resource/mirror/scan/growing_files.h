/* Lets the primary hash a large file that has grown by reading it once, or by reading only its new part
 * (mirror rule M25). Only the scanning thread may call these functions. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Computes the hash of the first `st->st_size` bytes. Returns false if the file is small, has changed in
 * other ways than by appending, or cannot be read. */
bool growing_files_hash(struct scan *l, int file, const char *dir, const char *name, const struct stat *st,
                        uint8_t ret_hash[static MIRROR_HASH_SIZE]);
/* Stops watching for appends to all growing files, and closes their fanotify descriptors. */
void growing_files_unwatch_all(void);
