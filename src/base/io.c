/* Implements complete reads and writes on files, pipes and stream sockets. */
#include "base/io.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

ssize_t io_read_up_to(int fd, void *bytes, size_t size)
{
        size_t done = 0;

        while (done < size) {
                ssize_t r = read(fd, (uint8_t *)bytes + done, size - done);
                if (r == 0)
                        break;
                if (r > 0)
                        done += (size_t)r;
                else if (errno != EINTR)
                        return -errno;
        }
        return (ssize_t)done;
}

/* Adds the `result` of one system call to *done. Returns 0 if the transfer can continue, or a negative errno.
 * A result of 0 counts as the error `zero_errno`. */
static int add_transferred_bytes(size_t *done, ssize_t result, int zero_errno)
{
        if (result > 0) {
                *done += (size_t)result;
                return 0;
        }
        if (result == 0)
                errno = zero_errno;
        return errno == EINTR ? 0 : -errno;
}

int io_pread_all(int fd, void *bytes, size_t n, uint64_t offset)
{
        int error = 0;

        for (size_t done = 0; done < n && !error;) {
                ssize_t r = pread(fd, (uint8_t *)bytes + done, n - done, (off_t)(offset + done));
                error = add_transferred_bytes(&done, r, ENODATA);
        }
        return error;
}

int io_recv_all(int fd, void *bytes, size_t n)
{
        int error = 0;

        for (size_t done = 0; done < n && !error;) {
                ssize_t r = recv(fd, (uint8_t *)bytes + done, n - done, 0);
                error = add_transferred_bytes(&done, r, ECONNRESET);
        }
        return error;
}

int io_write_all(int fd, const void *bytes, size_t n)
{
        int error = 0;

        for (size_t done = 0; done < n && !error;) {
                ssize_t r = write(fd, (const uint8_t *)bytes + done, n - done);
                error = add_transferred_bytes(&done, r, EIO);
        }
        return error;
}

int io_pwrite_all(int fd, const void *bytes, size_t n, uint64_t offset)
{
        int error = 0;

        for (size_t done = 0; done < n && !error;) {
                ssize_t r = pwrite(fd, (const uint8_t *)bytes + done, n - done, (off_t)(offset + done));
                error = add_transferred_bytes(&done, r, EIO);
        }
        return error;
}

int io_send_all(int fd, const void *bytes, size_t n)
{
        int error = 0;

        for (size_t done = 0; done < n && !error;) {
                ssize_t r = send(fd, (const uint8_t *)bytes + done, n - done, MSG_NOSIGNAL);
                error = add_transferred_bytes(&done, r, EIO);
        }
        return error;
}
