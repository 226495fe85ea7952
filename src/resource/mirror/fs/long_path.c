/* Reconstructs an overlong directory path by walking up to an ancestor whose path /proc can report. */
#include "resource/mirror/fs/long_path.h"

#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Appends the name of `child` to the `n`-byte path of `parent`, and closes `parent`. Returns the new length,
 * or 0. */
static size_t append_name(int parent, int child, char path[static LONG_PATH_SIZE], size_t n)
{
        struct stat st;
        DIR *d = n > 0 && n + ITEM_NAME_SIZE < LONG_PATH_SIZE && fstat(child, &st) == 0 ? fdopendir(parent)
                                                                                        : NULL;
        size_t length = 0;

        if (!d) {
                close(parent);
                return 0;
        }
        for (const struct dirent *e; length == 0 && (e = readdir(d));)
                if (e->d_ino == st.st_ino && strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        length = n + text_format(path + n, LONG_PATH_SIZE - n, "/%s", e->d_name);
        closedir(d);
        return length;
}

size_t long_path_from_fd(int fd, size_t levels, char ret_path[static LONG_PATH_SIZE])
{
        char link[32];

        text_format(link, sizeof(link), "/proc/self/fd/%d", fd);
        ssize_t n = readlink(link, ret_path, LONG_PATH_SIZE - 1);
        ret_path[n > 0 ? n : 0] = '\0';
        if (n != -1 || errno != ENAMETOOLONG || levels == 0)
                return n > 0 ? (size_t)n : 0;
        int parent = openat(fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        return parent == -1
                       ? 0
                       : append_name(parent, fd, ret_path, long_path_from_fd(parent, levels - 1, ret_path));
}
