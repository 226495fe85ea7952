/* Recognizes XFS, and ext4 with an internal journal, as file systems that preserve the order of writes. */
#include "resource/mirror/fs/write_order.h"

#include "base/text.h"

#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Returns true if the ext4 file system has an internal journal. ext2, and ext4 created without a journal,
 * have none. An external journal does not count, because it may be ahead of data that is still in this disk's
 * cache. */
static bool has_journal(int fd)
{
        char path[PATH_MAX], disk[PATH_MAX];
        struct stat st;

        if (fstat(fd, &st) == -1)
                return false;
        text_format(path, sizeof(path), "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
        ssize_t n = readlink(path, disk, sizeof(disk) - 1);
        disk[n > 0 ? n : 0] = '\0';
        const char *name = strrchr(disk, '/');
        if (!name)
                return false;
        /* An internal journal is stored in inode 8. */
        text_format(path, sizeof(path), "/proc/fs/jbd2%s-8", name);
        return access(path, F_OK) == 0;
}

bool write_order_is_preserved(int fd)
{
        struct statfs fs;

        if (fstatfs(fd, &fs) == -1)
                return false;
        return fs.f_type == XFS_SUPER_MAGIC || (fs.f_type == EXT4_SUPER_MAGIC && has_journal(fd));
}
