#include "base/own.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* the rooms of src/ in which Meson builds programs */
static const char *const rooms[] = {"main",    "admin",  "agent", "cli", "data",
                                    "gluster", "mirror", "mount", "nfs", "web"};

int own_program(const char *folder, const char *name, char *path, size_t size)
{
        if ((size_t)snprintf(path, size, "%s/%s", folder, name) >= size)
                return -ENAMETOOLONG;
        for (size_t i = 0; access(path, X_OK) == -1; i++) {
                if (i == COUNT(rooms))
                        return -ENOENT;
                if ((size_t)snprintf(path, size, "%s/../%s/%s", folder, rooms[i], name) >= size)
                        return -ENAMETOOLONG;
        }
        return 0;
}
