/* Searches for one of haven's helper programs in the installation directory, and then in the directories of a
 * build tree. */
#include "base/system/helper_path.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* The modules of src/ in which Meson builds programs. */
static const char *const rooms[] = {"main", "admin",   "agent",  "bgp",   "cli", "cloud",
                                    "data", "gluster", "mirror", "mount", "nfs", "web"};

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
