/* Syncs the parent directory of a file to disk, for code that creates, renames or removes files. */

/* Calls fsync() on the parent directory, so that changes to its entries survive a power failure. */
#include "base/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

int directory_sync_parent(const char *path)
{
        char copy[PATH_MAX];

        snprintf(copy, sizeof(copy), "%s", path);
        int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        int error = fsync(fd) == -1 ? -errno : 0;
        close(fd);
        return error;
}
