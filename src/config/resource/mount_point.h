/* Determines the directory on which a resource mounts a file system. */
#pragma once

#include "config/resource_type.h"

#define MOUNT_POINT_SIZE RESOURCE_PATH_SIZE

/* Stores the resource's mount point in `point`. Returns false if the resource is not known to mount
 * anything. */
bool config_mount_point(const struct config_resource *r, char point[static MOUNT_POINT_SIZE]);
