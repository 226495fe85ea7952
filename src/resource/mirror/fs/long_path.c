/* Reconstructs an overlong directory path by walking up to an ancestor whose path /proc can report. */
#include "resource/mirror/fs/long_path.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

size_t long_path_from_fd(int fd, size_t levels, char ret_path[static LONG_PATH_SIZE])
{
        char link[32];
        struct stat st;

        text_format(link, sizeof(link), "/proc/self/fd/%d", fd);
        ssize_t n = readlink(link, ret_path, LONG_PATH_SIZE - 1);
        ret_path[n > 0 ? n : 0] = '\0';
        if (n != -1 || errno != ENAMETOOLONG || levels == 0)
                return n > 0 ? (size_t)n : 0;
        auto_closedir DIR *parent = opendir(PATH_FORMAT("%s/..", link));
        size_t length = parent ? long_path_from_fd(dirfd(parent), levels - 1, ret_path) : 0;
        if (length == 0 || length + ITEM_NAME_SIZE >= LONG_PATH_SIZE || fstat(fd, &st) == -1)
                return 0;
        for (const struct dirent *e; (e = directory_next(parent));)
                if (e->d_ino == st.st_ino)
                        return length +
                               text_format(ret_path + length, LONG_PATH_SIZE - length, "/%s", e->d_name);
        return 0;
}
