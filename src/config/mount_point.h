/* mount_point.h - the directory on which a resource mounts a file system. */
#pragma once

#include "config/config.h"

#define MOUNT_POINT_TEXT 320

/* False if the resource is not known to mount anything. */
bool config_mount_point(const struct config_resource *r, char point[static MOUNT_POINT_TEXT]);
