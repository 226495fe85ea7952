/* Copies the owner, mode, times, extended attributes and flags of a file (metadata.h). */
#include "storage/volume/metadata.h"

#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/limits.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>
#include <unistd.h>

const char *metadata_format_descriptor_path(char path[static DESCRIPTOR_PATH_SIZE], int fd)
{
        text_format(path, DESCRIPTOR_PATH_SIZE, "/proc/self/fd/%d", fd);
        return path;
}

static ssize_t list_attributes(const char *path, char names[static XATTR_LIST_MAX])
{
        ssize_t n = listxattr(path, names, XATTR_LIST_MAX);

        return n == -1 && errno == ENOTSUP ? 0 : n;
}

static bool copy_attributes(const char *from, const char *to)
{
        static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
        ssize_t n = list_attributes(to, names);

        /* This also removes the ACLs that a new file has inherited. SELinux lets nobody remove its label. */
        for (ssize_t at = 0; at < n; at += (ssize_t)strlen(names + at) + 1)
                if (removexattr(to, names + at) != 0 && errno != ENODATA &&
                    strcmp(names + at, "security.selinux") != 0)
                        return false;
        n = n == -1 ? -1 : list_attributes(from, names);
        for (ssize_t at = 0; at < n; at += (ssize_t)strlen(names + at) + 1) {
                const char *name = names + at;
                if (strcmp(name, PLACEHOLDER_ATTRIBUTE) == 0 || text_starts_with(name, "btrfs."))
                        continue;
                ssize_t size = getxattr(from, name, value, sizeof(value));
                if (size == -1 ? errno != ENODATA : setxattr(to, name, value, (size_t)size, 0) != 0)
                        return false;
        }
        return n != -1;
}

/* The owner comes first, because changing it clears capabilities and the set-user-ID bit. */
bool metadata_copy(int from, const struct stat *st, int to)
{
        const char *path = DESCRIPTOR_PATH(to);

        return fchownat(to, "", st->st_uid, st->st_gid, AT_EMPTY_PATH) == 0 &&
               copy_attributes(DESCRIPTOR_PATH(from), path) &&
               (S_ISLNK(st->st_mode) || chmod(path, st->st_mode & 07777) == 0) &&
               utimensat(AT_FDCWD, path, (struct timespec[]){st->st_atim, st->st_mtim}, 0) == 0;
}

unsigned metadata_get_flags(int fd)
{
        unsigned flags = 0;

        return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 ? flags : 0;
}

bool metadata_change_flags(int fd, unsigned mask, unsigned flags)
{
        unsigned before = metadata_get_flags(fd), after = (before & ~mask) | (flags & mask);

        return after == before || ioctl(fd, FS_IOC_SETFLAGS, &after) == 0;
}
