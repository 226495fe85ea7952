/* Measures the free and the used space on a database's disks, for haven-data. */
#pragma once

#include "database/engine.h"

#include <glob.h>

/* Returns true if the file system of the directory `data`, or that of its subdirectory `log`, is nearly full.
 * `log` may be NULL. `was` is the previous result: a disk that was full counts as full until its free space
 * is well above the threshold. A file system that cannot be queried is not considered full. */
bool data_disk_is_nearly_full(const char *data, const char *log, bool was);
/* Returns true if even a small file might not fit on the file system of `path`. */
bool data_disk_is_full(const char *path);
/* Returns the space that `paths` occupy on `device`, or on any device if that is 0. */
uint64_t data_disk_usage(const glob_t *paths, dev_t device);
/* Sets DATA_WARN_COPIES_KEPT while data directories exist that haven has replaced, and that it never deletes. */
void data_disk_warn_of_kept_copies(struct data_context *d);
