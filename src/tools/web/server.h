/* The listening sockets and the event loop of haven-web. */
#pragma once

#include "tools/web/routes.h"

#define HTTP_DAEMONS_MAX 16 /* one HTTP and one HTTPS server for each address */

struct web_server {
        struct web_context web;
        const char *run_dir;
        int epoll_fd; /* epoll descriptor for the connections to havend (ipc.h) */
        /* The socket to the helper that reads the certificate, key and users file; -1 if none is needed. */
        int secrets_fd;
        bool users_file_read; /* the first attempt to read the users file has finished */
        const char *secret_path[3];
        size_t count;
        struct MHD_Daemon *daemon[HTTP_DAEMONS_MAX];
};

/* Listens on every configured address, including those that the machine does not have yet. Returns false if
 * no socket could be opened. */
bool web_server_listen(struct web_server *s);
/* Runs the event loop. Returns when the process must end; see lifecycle.h. */
void web_server_run(struct web_server *s);
