/* Finds the holes in sparse files with SEEK_DATA and SEEK_HOLE. */
#include "mirror/fs/sparse.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static uint64_t seek_clamped(int fd, uint64_t at, uint64_t end, int whence, uint64_t unknown)
{
        off_t to = lseek(fd, (off_t)at, whence);

        if (to == -1 && errno == ENXIO) /* The hole extends to the end of the file, which may have shrunk. */
                to = lseek(fd, 0, SEEK_END);
        if (to == -1)
                return unknown;
        return (uint64_t)to < at ? at : (uint64_t)to < end ? (uint64_t)to : end;
}

uint64_t sparse_hole_end(int fd, uint64_t at, uint64_t end)
{
        return seek_clamped(fd, at, end, SEEK_DATA, at);
}

uint64_t sparse_data_end(int fd, uint64_t at, uint64_t end)
{
        return seek_clamped(fd, at, end, SEEK_HOLE, end);
}

bool sparse_is_all_zero(const uint8_t *bytes, size_t n)
{
        return bytes[0] == 0 && memcmp(bytes, bytes + 1, n - 1) == 0;
}
