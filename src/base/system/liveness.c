/* Reads whether a cgroup is populated from cgroup.events. */
#include "base/system/liveness.h"

#include "base/file.h"
#include "base/path.h"

#include <errno.h>
#include <string.h>

#define CGROUP_EVENTS_BUFFER_SIZE 256

bool liveness_cgroup_is_populated(const char *path)
{
        char text[CGROUP_EVENTS_BUFFER_SIZE];

        if (!path[0])
                return false;
        ssize_t n = file_read_text(PATH_FORMAT("%s/cgroup.events", path), text, sizeof(text));
        if (n < 0)
                /* ENODEV means that the cgroup was removed during the read. */
                return n != -ENOENT && n != -ENODEV;
        return !strstr(text, "populated 0");
}
