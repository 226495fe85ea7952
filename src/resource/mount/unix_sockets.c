/* The part of haven-mount that inspects the Unix sockets of other processes with pidfd_getfd(). */
#include "resource/mount/unix_sockets.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/text.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <linux/un.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PROC_PATH_SIZE 64

/* Returns true if the descriptor of process `pid` is a Unix socket. The test uses only /proc, without copying
 * the descriptor into this process. Copying a network socket would move it into this process's traffic class,
 * so the caller must copy only Unix sockets. */
static bool is_unix_socket(pid_t pid, const char *descriptor)
{
        char path[PROC_PATH_SIZE + NAME_MAX], text[16];

        text_format(path, sizeof(path), "/proc/%d/fd/%s", pid, descriptor);
        return readlink(path, text, sizeof(text)) > 8 && memcmp(text, "socket:[", 8) == 0 &&
               getxattr(path, "system.sockprotoname", text, sizeof(text)) >= 4 &&
               memcmp(text, "UNIX", 4) == 0;
}

static bool stat_bound_file(int process, int descriptor, struct statx *ret)
{
        auto_close int copy = (int)syscall(SYS_pidfd_getfd, process, descriptor, 0);
        int domain = AF_UNSPEC;

        /* Verify that the copy is still a Unix socket. The process may have reused the descriptor number in
         * the meantime, for a file on which this ioctl has another meaning. */
        (void)getsockopt(copy, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
        int file = domain == AF_UNIX ? ioctl(copy, SIOCUNIXFILE) : -1;
        bool bound =
                file != -1 && statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, ret) == 0;

        if (file != -1)
                close(file);
        return bound;
}

bool unix_sockets_any_match(pid_t pid, bool (*matches)(const struct statx *file, const void *user),
                            const void *user)
{
        struct statx file;
        bool found = false;
        auto_close int process = (int)syscall(SYS_pidfd_open, pid, 0);

        if (process == -1)
                return false;
        auto_closedir DIR *d = opendir(PATH_FORMAT("/proc/%d/fd", pid));
        for (const struct dirent *entry; !found && (entry = directory_next(d));)
                found = is_unix_socket(pid, entry->d_name) &&
                        stat_bound_file(process, atoi(entry->d_name), &file) && matches(&file, user);
        return found;
}
