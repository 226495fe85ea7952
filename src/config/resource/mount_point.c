/* Finds the mount point of a resource through the descriptor of its type. */
#include "config/resource/mount_point.h"

bool config_mount_point(const struct config_resource *r, char point[static MOUNT_POINT_SIZE])
{
        point[0] = '\0';
        if (resource_type_of(r)->mount_point)
                resource_type_of(r)->mount_point(r, point);
        return point[0] != '\0';
}
