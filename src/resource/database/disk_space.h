/* Checks in haven-data whether a database's disks are nearly full. */
#pragma once

#include <stdbool.h>

/* Returns true if the file system of the directory `data`, or that of its subdirectory `log`, is nearly full.
 * `log` may be NULL. `was` is the previous result: a disk that was full counts as full until its free space
 * is well above the threshold. A file system that cannot be queried is not considered full. */
bool data_disk_is_nearly_full(const char *data, const char *log, bool was);
