/* Wraps memfd_create() and open_memstream(). */
#include "base/system/memory_file.h"

#include "base/cleanup.h"
#include "base/io.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>

int memory_file_create(const char *name, const void *bytes, size_t n)
{
        auto_close int fd = memfd_create(name, MFD_CLOEXEC);

        return fd == -1 || io_pwrite_all(fd, bytes, n, 0) < 0 ? -errno : take_fd(&fd);
}

FILE *memory_stream_open(char **ret_text, size_t *ret_size)
{
        FILE *stream = open_memstream(ret_text, ret_size);

        if (!stream)
                abort();
        return stream;
}
