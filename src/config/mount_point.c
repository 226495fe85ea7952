/* Finds the mount point of a filesystem, gluster or heartbeat:Filesystem resource. */
#include "config/mount_point.h"

#include "base/text.h"

#include <string.h>

#define DIRECTORY "directory="

bool config_mount_point(const struct config_resource *r, char point[static MOUNT_POINT_TEXT])
{
        point[0] = '\0';
        if (r->kind == RESOURCE_FILESYSTEM)
                text_copy(point, MOUNT_POINT_TEXT, r->name);
        else if (r->kind == RESOURCE_GLUSTER && r->directory[0])
                text_copy(point, MOUNT_POINT_TEXT, r->directory);
        else if (r->kind == RESOURCE_GLUSTER)
                text_format(point, MOUNT_POINT_TEXT, "/srv/%s", r->name);
        else if (r->kind == RESOURCE_OCF && strcmp(r->agent, "heartbeat:Filesystem") == 0)
                for (char *const *p = r->environment; p && *p; p++)
                        if (strncmp(*p, DIRECTORY, strlen(DIRECTORY)) == 0)
                                text_copy(point, MOUNT_POINT_TEXT, *p + strlen(DIRECTORY));
        return point[0] != '\0';
}
