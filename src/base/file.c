/* Reads small files, and replaces them in ways that survive a power failure or a full disk. */
#include "base/file.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

ssize_t file_read(const char *path, void *buffer, size_t size)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
        uint8_t byte;

        if (fd == -1)
                return -errno;
        ssize_t n = io_read_up_to(fd, buffer, size);
        ssize_t excess = n == (ssize_t)size ? io_read_up_to(fd, &byte, 1) : 0;
        return excess < 0 ? excess : excess > 0 ? -EFBIG : n;
}

ssize_t file_read_text(const char *path, char *text, size_t size)
{
        ssize_t n = file_read(path, text, size - 1);

        text[n > 0 ? n : 0] = '\0';
        return n;
}

ssize_t file_read_head(const char *path, char *text, size_t size)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -errno : io_read_up_to(fd, text, size - 1);

        text[n > 0 ? n : 0] = '\0';
        return n;
}

int file_read_line(const char *path, char *line, size_t size)
{
        ssize_t n = file_read_head(path, line, size);

        line[strcspn(line, "\n")] = '\0';
        return n < 0 ? (int)n : 0;
}

long long file_read_number(const char *path, long long fallback)
{
        char text[32], *end;

        (void)file_read_head(path, text, sizeof(text));
        long long number = strtoll(text, &end, 10);
        return end == text ? fallback : number;
}

int file_read_at(const char *path, void *bytes, size_t n, off_t offset)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);

        return fd == -1 ? -errno : io_pread_all(fd, bytes, n, (uint64_t)offset);
}

/* The size from fstat() is of no use, because it is 0 for the files in /proc. */
static ssize_t read_to_end(int fd, size_t limit, char **text)
{
        size_t used = 0, capacity = 0;

        while (used == capacity) {
                if (!ARRAY_RESERVE(*text, capacity, used + BUFSIZ))
                        return -ENOMEM;
                ssize_t n = io_read_up_to(fd, *text + used, capacity - used);
                if (n < 0)
                        return n;
                used += (size_t)n;
                if (used > limit)
                        return -EFBIG;
        }
        (*text)[used] = '\0';
        return (ssize_t)used;
}

ssize_t file_read_all(const char *path, size_t limit, char **ret_text)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);

        *ret_text = nullptr;
        ssize_t n = fd == -1 ? -errno : read_to_end(fd, limit, ret_text);
        if (n < 0) {
                free(*ret_text);
                *ret_text = nullptr;
        }
        return n;
}

bool file_has_content(const char *path, const void *bytes, size_t n)
{
        char *present = malloc(n + 1);
        bool same = present && file_read(path, present, n) == (ssize_t)n && memcmp(present, bytes, n) == 0;

        free(present);
        return same;
}

FILE *file_open_stream(const char *path)
{
        return fopen(path, "re");
}

int file_write_value(const char *path, const char *text)
{
        auto_close int fd = open(path, O_WRONLY | O_CLOEXEC);

        return fd == -1 ? -errno : io_write_all(fd, text, strlen(text));
}

int file_write_text(const char *path, const char *text, mode_t mode)
{
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);

        if (fd == -1)
                return -errno;
        int error = io_write_all(fd, text, strlen(text));
        return close(fd) == -1 && !error ? -errno : error;
}

int file_sync(const char *path)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);

        return fd == -1 || fsync(fd) == -1 ? -errno : 0;
}

/* Flushes `fd` unless `error` is set, and closes it. Returns the first error, or 0. */
static int sync_and_close(int fd, int error)
{
        if (!error && fsync(fd) == -1)
                error = -errno;
        return close(fd) == -1 && !error ? -errno : error;
}

static int write_and_fsync_file(const char *path, const void *bytes, size_t n, mode_t mode)
{
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);

        return fd == -1 ? -errno : sync_and_close(fd, io_write_all(fd, bytes, n));
}

int file_replace(const char *path, const void *bytes, size_t n, mode_t mode)
{
        char fresh[PATH_MAX];
        int error;

        if ((size_t)snprintf(fresh, sizeof(fresh), "%s.new", path) >= sizeof(fresh))
                return -ENAMETOOLONG;
        error = write_and_fsync_file(fresh, bytes, n, mode);
        if (!error && rename(fresh, path) == -1)
                error = -errno;
        if (error) {
                unlink(fresh);
                return error;
        }
        return directory_sync_parent(path);
}

/* Disables copy-on-write for a file. Otherwise btrfs allocates new blocks for every write. The flag takes
 * effect only if it is set while the file is empty. */
static void disable_copy_on_write(int fd)
{
        int flags;

        if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == -1 || flags & FS_NOCOW_FL)
                return;
        flags |= FS_NOCOW_FL;
        /* Ignore errors. File systems without copy-on-write neither support nor need the flag. */
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

/* Opens PATH.spare, which receives the next content of the file, and reserves blocks for `capacity` bytes if
 * the disk has space. Returns the descriptor or a negative errno. */
static int open_spare_file(const char *spare, size_t capacity, mode_t mode)
{
        int fd = open(spare, O_WRONLY | O_CREAT | O_CLOEXEC, mode);
        struct stat st;

        if (fd == -1)
                return -errno;
        if (fstat(fd, &st) == 0 && (size_t)st.st_blocks * 512 < capacity) {
                if (st.st_size == 0)
                        disable_copy_on_write(fd);
                /* A failure is ignored here. If the disk is too full for the new content, the later write()
                 * reports the error. */
                (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)capacity);
        }
        return fd;
}

static int overwrite_spare_file(const char *spare, const void *bytes, size_t n, size_t capacity, mode_t mode)
{
        struct stat st;
        int fd = open_spare_file(spare, capacity, mode);

        if (fd < 0)
                return fd;
        int error = io_write_all(fd, bytes, n);
        /* Truncation frees the reserved blocks beyond the new end, so reserve them again. */
        if (!error && fstat(fd, &st) == 0 && (size_t)st.st_size > n) {
                error = ftruncate(fd, (off_t)n) == -1 ? -errno : 0;
                (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)capacity);
        }
        return sync_and_close(fd, error);
}

int file_replace_preallocated(const char *path, const void *bytes, size_t n, size_t capacity, mode_t mode)
{
        char spare[PATH_MAX];

        if ((size_t)snprintf(spare, sizeof(spare), "%s.spare", path) >= sizeof(spare))
                return -ENAMETOOLONG;
        int error = overwrite_spare_file(spare, bytes, n, capacity, mode);
        if (error)
                return error;
        if (renameat2(AT_FDCWD, spare, AT_FDCWD, path, RENAME_EXCHANGE) == -1 && rename(spare, path) == -1)
                return -errno;
        error = directory_sync_parent(path);
        if (error) {
                /* The exchange of the names might not have reached the disk. After a power failure, `path`
                 * could then refer to the file that is now the spare. Unlink the spare, so that the next call
                 * does not overwrite that file in place. */
                unlink(spare);
                return error;
        }
        /* Reserve space for the next call while the disk still has some. */
        int fd = open_spare_file(spare, capacity, mode);
        if (fd >= 0)
                close(fd);
        return 0;
}

int file_overwrite(const char *path, const void *bytes, size_t n)
{
        struct stat st;
        int fd = open(path, O_WRONLY | O_CLOEXEC);

        if (fd == -1)
                return -errno;
        int error = fstat(fd, &st) == -1      ? -errno
                    : (size_t)st.st_size != n ? -EINVAL
                                              : io_write_all(fd, bytes, n);
        return sync_and_close(fd, error);
}
