/* The messages between haven(8), which runs as root, and its helper haven-join, which is unprivileged and
 * does all network communication. The messages travel over a socket pair. haven-join runs either as the
 * listener, for `haven invite`, or as the client, for `haven join`. */
#pragma once

#include "base/instant.h"

#include <stddef.h>
#include <stdint.h>

#define JOIN_IPC_FD    3 /* the socket to the parent, in haven-join */
#define JOIN_LISTEN_FD 4 /* the listening socket, which the parent has bound */
/* Maximum size of a message: twice the maximum size of a configuration file. */
#define JOIN_MESSAGE_SIZE_MAX (16 * 1024 * 1024)

enum join_message_type {
        JOIN_MSG_TOKEN, /* The first message from the parent to haven-join. It contains the join token. */
        /* Second message to haven-join in client mode: "HOST ADDRESS PORT". HOST is the local host name, and
         * ADDRESS and PORT say where to connect. */
        JOIN_MSG_CONNECT,
        /* Sent by haven-join to `haven invite`. Contains the IP address of a client that used a wrong join
         * token. */
        JOIN_MSG_WRONG_TOKEN,
        /* Sent by haven-join to `haven invite`. Contains "HOST ADDRESS", the host name and IP address of a
         * client that knows the token. The answer is JOIN_MSG_BUNDLE or JOIN_MSG_REFUSED. */
        JOIN_MSG_REQUEST,
        JOIN_MSG_BUNDLE,  /* the cluster key and the configuration files for the new server (bundle.h) */
        JOIN_MSG_REFUSED, /* the reason why the new server is refused; the token stays valid */
        /* Sent by haven-join to `haven join`. Explains why the exchange with the inviting node failed. */
        JOIN_MSG_FAILED,
        /* Tells whether the new server has installed the cluster key and the configuration: "" on success,
         * otherwise an error message. */
        JOIN_MSG_INSTALL_RESULT,
        /* Sent by haven-join to `haven invite` if the connection was lost during or after sending the cluster
         * key and the configuration. */
        JOIN_MSG_CONNECTION_LOST,
        /* Sent by haven-join to `haven invite` after too many wrong join tokens. haven-join then exits. */
        JOIN_MSG_TOO_MANY_TRIES,
        /* Sent by haven-join to `haven invite` when the invitation expires. haven-join then exits. */
        JOIN_MSG_EXPIRED,
        /* The new server can send this request before its result, if the bundle has needs (needs.h). It is {root} for the
         * tree of a root (files.h) in JSON, or {wanted} for the contents of files in the last tree. The two following types
         * are the answer. */
        JOIN_MSG_FETCH_FILES,
        JOIN_MSG_FILE_DATA = 13, /* a piece of the answer */
        JOIN_MSG_FILES_END,      /* "", or why the answer is incomplete */
        JOIN_MSG_TYPE_COUNT
};

struct join_message {
        enum join_message_type type;
        size_t size;
        uint8_t *bytes; /* `size` bytes followed by a NUL; the receiver frees them */
};

/* Send one message. Return 0 or a negative errno. */
int join_ipc_send(int fd, enum join_message_type kind, const void *bytes, size_t n);
int join_ipc_send_text(int fd, enum join_message_type kind, const char *text);
/* Waits for the next message. Returns 0, -ENODATA if the peer has exited, or another negative errno. */
[[nodiscard]] int join_ipc_receive(int fd, struct join_message *ret_message);

/* Read or write exactly `n` bytes before the deadline `until`. Return 0, -ETIMEDOUT, -ENODATA if the peer has
 * closed the connection, or another negative errno. The descriptor need not be non-blocking. */
[[nodiscard]] int join_read_exact(int fd, void *bytes, size_t n, instant until);
int join_write_all(int fd, const void *bytes, size_t n, instant until);
