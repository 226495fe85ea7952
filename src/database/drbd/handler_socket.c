/* The socket on which haven-data receives the requests of DRBD's handler program, haven-drbd
 * (handler_main.c). Each request uses its own connection. The request is the name of the handler, and the
 * reply is one byte. */
#include "database/drbd/drbd.h"

#include "base/net/socket.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

int drbd_handler_listen(struct drbd_handler_socket *handler, const char *path)
{
        int fd = socket_listen_unix(path, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, DRBD_PENDING_REQUESTS_MAX);

        *handler = (struct drbd_handler_socket){.listen_fd = fd < 0 ? -1 : fd};
        return fd < 0 ? fd : 0;
}

/* Reads the request of a new connection. If no request arrives in time, the connection is closed and
 * haven-drbd tries again. A fence-peer request is queued for drbd_handler_reply_all(); any other request
 * reports a split brain. */
static void read_handler_request(struct drbd_handler_socket *handler, int fd)
{
        char word[32] = "";

        if (recv(fd, word, sizeof(word) - 1, 0) <= 0) {
                close(fd);
        } else if (strcmp(word, "fence-peer") != 0) {
                handler->split_brain = true;
                (void)send(fd, "", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
                close(fd);
        } else {
                handler->pending_fd[handler->pending_count++] = fd;
        }
}

void drbd_handler_accept_requests(struct drbd_handler_socket *handler)
{
        const struct timeval soon = {.tv_usec = 200000};
        int fd;

        /* Drop the queued requests whose handler has closed its connection. */
        for (size_t i = 0; i < handler->pending_count;) {
                char byte;
                if (recv(handler->pending_fd[i], &byte, 1, MSG_DONTWAIT) == 0) {
                        close(handler->pending_fd[i]);
                        handler->pending_fd[i] = handler->pending_fd[--handler->pending_count];
                } else {
                        i++;
                }
        }
        while (handler->listen_fd != -1 && handler->pending_count < DRBD_PENDING_REQUESTS_MAX &&
               (fd = accept4(handler->listen_fd, nullptr, nullptr, SOCK_CLOEXEC)) != -1) {
                setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &soon, sizeof(soon));
                read_handler_request(handler, fd);
        }
}

void drbd_handler_reply_all(struct drbd_handler_socket *handler, int answer)
{
        const char byte = (char)answer;

        while (handler->pending_count > 0) {
                handler->pending_count--;
                (void)send(handler->pending_fd[handler->pending_count], &byte, 1,
                           MSG_NOSIGNAL | MSG_DONTWAIT);
                close(handler->pending_fd[handler->pending_count]);
        }
}
