/* Finds the path of an open directory, even if the path is too long for the kernel to report.
 *
 * Such paths are valid in a mirror: ITEM_PATH_SIZE limits the path within the mirrored directory, whereas the
 * kernel's limit also includes the path of that directory. */
#pragma once

#include "resource/mirror/manifest/item.h"

#define LONG_PATH_SIZE (2 * (size_t)ITEM_PATH_SIZE)

/* Writes the path of the open directory `fd` to `ret_path`, and returns its length. Returns 0 if the path
 * cannot be determined, or if more than `levels` of its components lie beyond the kernel's path length
 * limit. */
size_t long_path_from_fd(int fd, size_t levels, char ret_path[static LONG_PATH_SIZE]);
