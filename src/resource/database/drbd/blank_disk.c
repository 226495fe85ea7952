/* Checks whether a DRBD backing disk is blank. Reads bypass the page cache, because the cache does not
 * reflect the writes that DRBD makes below it. */
#include "resource/database/drbd/drbd.h"

#include "base/cleanup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLANK_CHECK_BYTES   (1024 * 1024)
#define DIRECT_IO_ALIGNMENT 4096

static int is_region_zeroed(int fd, off_t at, char *bytes)
{
        ssize_t n = pread(fd, bytes, BLANK_CHECK_BYTES, at);

        if (n < 0)
                return -errno;
        for (ssize_t i = 0; i < n; i++)
                if (bytes[i] != 0)
                        return 0;
        return n > 0;
}

int drbd_disk_is_blank(const char *path, bool whole)
{
        auto_close int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (fd == -1)
                return -errno;
        char *bytes = aligned_alloc(DIRECT_IO_ALIGNMENT, BLANK_CHECK_BYTES);
        if (bytes == NULL)
                abort();
        off_t size = lseek(fd, 0, SEEK_END);
        int blank = is_region_zeroed(fd, 0, bytes);
        if (blank == 1 && whole && size > BLANK_CHECK_BYTES)
                blank = is_region_zeroed(
                        fd, (size - BLANK_CHECK_BYTES) / DIRECT_IO_ALIGNMENT * DIRECT_IO_ALIGNMENT, bytes);
        free(bytes);
        return blank;
}
