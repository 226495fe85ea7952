/* Reads and writes that continue after a partial transfer or a signal (EINTR).
 *
 * These functions block if the descriptor does. A socket timeout (SO_RCVTIMEO, SO_SNDTIMEO) applies to each
 * system call, and is reported as -EAGAIN. The io_*_all() functions return 0 or a negative errno, and also
 * set errno on failure. Part of the data may have been transferred by then. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Reads until `size` bytes have arrived or the file ends. Returns the number of bytes or a negative errno. */
[[nodiscard]] ssize_t io_read_up_to(int fd, void *bytes, size_t size);

/* Reads exactly `n` bytes at `offset`. Fails with -ENODATA if the file ends earlier. */
[[nodiscard]] int io_pread_all(int fd, void *bytes, size_t n, uint64_t offset);

/* Receives exactly `n` bytes from a stream socket. Fails with -ECONNRESET if the peer closes it earlier. */
[[nodiscard]] int io_recv_all(int fd, void *bytes, size_t n);

/* Writes all `n` bytes. Fails with -EIO if the kernel accepts nothing without reporting an error. */
[[nodiscard]] int io_write_all(int fd, const void *bytes, size_t n);

/* Like io_write_all(), but writes at `offset`. */
[[nodiscard]] int io_pwrite_all(int fd, const void *bytes, size_t n, uint64_t offset);

/* Like io_write_all(), but for a stream socket. Never raises SIGPIPE. */
[[nodiscard]] int io_send_all(int fd, const void *bytes, size_t n);
