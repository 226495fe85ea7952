/* A bidirectional message socket (SOCK_SEQPACKET) between this process and a child (child.h). The event loop
 * polls the parent's end, and the other end becomes descriptor 3 of the child. */
#pragma once

#include <uv.h>

struct child_talk {
        int socket; /* The parent's end, non-blocking; -1 if closed. */
        uv_poll_t *poll;
};

#define CHILD_TALK_NONE ((struct child_talk){.socket = -1})

/* Creates the socket pair. `on_socket` is called when a message or the end of file can be read. The caller
 * passes `*ret_child_end` to child_start() as `extra_fd`, and then closes it. Returns 0, or a negative errno
 * without changing `t`. */
int child_talk_open(struct child_talk *t, uv_loop_t *loop, uv_poll_cb on_socket, void *data,
                    int *ret_child_end);
void child_talk_close(struct child_talk *t);
