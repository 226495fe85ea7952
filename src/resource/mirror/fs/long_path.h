/* Finds the path of an open directory, even if the path is too long for the kernel to report.
 *
 * Such paths are valid in a mirror: ITEM_PATH_SIZE limits the path within the mirrored directory, whereas the
 * kernel's limit also includes the path of that directory. */
#pragma once

#include "resource/mirror/manifest/item.h"

#define LONG_PATH_SIZE (2 * (size_t)ITEM_PATH_SIZE)

/* Returns the length of the path. Returns 0 if the path is unknown, or exceeds the kernel's limit by more
 * than `levels` directories. */
size_t long_path_from_fd(int fd, size_t levels, char ret_path[static LONG_PATH_SIZE]);
