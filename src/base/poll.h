/* Keeps a libuv poll handle active after an error on its socket.
 *
 * When a descriptor reports an error (POLLERR), libuv stops polling it and invokes the callback once with a
 * negative status. Many sockets remain usable after such an error: a netlink socket after an overrun, a
 * packet socket whose interface was down, or a datagram socket whose packet was rejected. */
#pragma once

#include <stddef.h>
#include <sys/socket.h>
#include <uv.h>

/* Restarts polling if libuv has stopped it because of an error. Call this function from the poll callback,
 * with the callback's `poll` and `status`. It does nothing if the handle is being closed. If the socket has
 * an error queue (IP_RECVERR), read the queue first, or the error is reported again immediately. */
static inline void poll_restart_after_error(uv_poll_t *poll, int status, int events, uv_poll_cb callback)
{
        socklen_t size = sizeof(int);
        uv_os_fd_t fd;
        int error;

        if (status >= 0 || uv_is_closing((uv_handle_t *)poll) || uv_fileno((uv_handle_t *)poll, &fd) < 0)
                return;
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size); /* Reading SO_ERROR clears the pending error. */
        uv_poll_start(poll, events, callback);
}
