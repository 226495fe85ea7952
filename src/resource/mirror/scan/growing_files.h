/* Lets the primary hash a large file that has grown by reading it once, or by reading only its new part
 * (mirror rule M25). Only the scanning thread may call these functions. */
#pragma once

#include "resource/mirror/scan/scan.h"

#include <stdbool.h>

/* Computes the hash of the first `st->st_size` bytes. Returns false if the file is small, has changed in
 * other ways than by appending, or cannot be read. */
bool growing_files_hash(struct scan *l, int file, const char *dir, const char *name, const struct stat *st,
                        uint8_t ret_hash[static MIRROR_HASH_SIZE]);
/* Stops watching for appends to all growing files, and closes their fanotify descriptors. */
void growing_files_unwatch_all(void);

/* Lets the primary find out whether a file was only appended to, without reading the file (mirror rule M25).
 *
 * fanotify reports each process that writes to the file, and each close of a writable descriptor. If no such
 * descriptor was closed, and each of these processes has the file open only with O_WRONLY and O_APPEND, then
 * none of the writes has changed earlier content. */
/* Starts watching writes to the open file with fanotify. Returns a descriptor that the caller must close, or
 * -1. */
int append_watch_start(int file);
/* Returns true if all writes since the previous call, or since append_watch_start(), were appends. Returns
 * false if that is unknown. */
bool append_watch_is_append_only(int watch, int file);
