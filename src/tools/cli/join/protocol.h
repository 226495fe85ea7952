/* Encrypted messages (crypto.h) on the TCP connection between two haven-join processes, and the entry
 * points of that program's two modes. Used only by haven-join. */
#pragma once

#include "base/instant.h"
#include "tools/cli/join/crypto.h"
#include "tools/cli/join/ipc.h"

/* Encrypts and sends a message. Returns 0 or a negative errno. */
int join_send_encrypted(int fd, struct join_keys *keys, const struct join_message *m, instant until);
/* Receives the next message, of at most `max_size` bytes. The caller frees `ret_message->bytes`. Returns 0,
 * -EBADMSG if the message is malformed or not authentic, or another negative errno. */
int join_receive_encrypted(int fd, struct join_keys *keys, size_t max_size, instant until,
                           struct join_message *ret_message);

/* Run haven-join as the listener or as the client. Return the exit status. */
int join_run_server(span duration);
int join_run_client(void);
