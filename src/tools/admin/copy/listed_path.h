/* Confines `haven copy` to the paths that this node's configuration lists. */
#pragma once

#include "tools/admin/admin.h"

/* Reads the tree of `path`, if the running configuration lists it for a group of this node. */
json_t *copy_read_listed_path(const struct daemon_options *o, const char *path,
                              char why[static ADMIN_ERROR_SIZE]);
