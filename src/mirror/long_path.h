/* long_path.h - the path of an open directory, even if it is longer than the kernel reports.
 *
 * The limit of ITEM_PATH applies within the mirrored directory, whereas the kernel's limit includes the path of that directory. */
#pragma once

#include "mirror/item.h"

#define LONG_PATH (2 * (size_t)ITEM_PATH)

/* The length of the path; 0: it is unknown, or exceeds the kernel's limit by more than `levels` directories. */
size_t long_path_of(int fd, size_t levels, char ret_path[static LONG_PATH]);
