/* Opens a mirrored directory through a private, writable mount, and stores operator commands on that
 * directory. */
#include "mirror/fs/private_mount.h"

#include "base/cleanup.h"
#include "base/compat/mount_api.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

int private_mount_open(const char *path)
{
        struct mount_attr writable = {.attr_clr = MOUNT_ATTR_RDONLY};
        auto_close int fd = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);

        if (fd == -1 && (errno == EPERM || errno == ENOSYS || errno == EINVAL))
                return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd == -1)
                return -1;
        (void)mount_setattr(fd, "", AT_EMPTY_PATH, &writable, sizeof(writable));
        return openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

int mirror_set_command_xattr(const char *path, const char *word)
{
        auto_close int fd = private_mount_open(path); /* On a replica, the path itself is read-only. */

        return fd == -1 || fsetxattr(fd, MIRROR_COMMAND_XATTR, word, strlen(word), 0) == -1 ? -errno : 0;
}
