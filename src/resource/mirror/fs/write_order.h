/* Determines whether a file system preserves the order of data writes and renames across a power failure
 * (mirror rule M12). */
#pragma once

#include <stdbool.h>

/* Returns true if the file system of `fd` gives this guarantee: once a file's data has been written out, a
 * name that the file gets afterward cannot survive a power failure without the data, even with no fsync().
 * This holds if one journal records both the names and the data locations. */
bool write_order_is_preserved(int fd);
