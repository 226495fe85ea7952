/* Asks the kernel which local server each program is waiting for. The functions can block. */
#pragma once

#include "base/net/ip.h"

#include <sys/un.h>

#define HANG_PROGRAMS_MAX 64
#define HANG_NOBODY       (-1)
#define SOCKET_PATH_SIZE  sizeof(((struct sockaddr_un *)0)->sun_path)

/* The server of a health check. */
struct hang_target {
        struct ip ip; /* Family 0 if the check names a host. */
        uint16_t port;
        char path[SOCKET_PATH_SIZE]; /* A Unix socket that replaces the address and the port, or "". */
};

/* A program is an index below HANG_PROGRAMS_MAX, or HANG_NOBODY. */
struct wait_graph {
        int front; /* The program at whose socket the check is waiting. */
        struct {
                int backend; /* The program that leaves this one's requests unanswered. */
                bool may_wait; /* This one has sent a request to some server, and might be awaiting the reply. */
        } program[HANG_PROGRAMS_MAX];
};

/* Returns the program that has the socket open. */
typedef int socket_owner_fn(const void *user, uint32_t inode);

/* Returns false if the kernel does not list the TCP and Unix sockets, or if memory runs out. */
bool wait_graph_read(const struct hang_target *target, socket_owner_fn *owner_of, const void *user,
                     struct wait_graph *ret_graph);
