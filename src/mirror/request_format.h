/* request_format.h - the parts of the request protocol that `haven mirror` and haven-mirror share.
 *
 * A client sends one JSON object with the member "operation" over a SOCK_SEQPACKET socket. With "address" or "primary", haven-mirror
 * forwards the request to that node. The reply is any number of {"row": {...}} messages and one {"end": true} message, which has the
 * member "error" if the operation has failed. */
#pragma once

#include <jansson.h>
#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#define REQUEST_MESSAGE 49000 /* bytes in one message at most */
#define REQUEST_ERROR   512

/* The socket of the haven-mirror that replicates `directory` is a file in havend's run directory, where no other user can create one. */
void request_socket_path(const char *run_dir, const char *directory, char path[static PATH_MAX]);
/* Each returns a nonblocking socket, or a negative errno. request_socket_listen() replaces an existing socket. */
int request_socket_listen(const char *run_dir, const char *directory);
int request_socket_connect(const char *run_dir, const char *directory);
/* Whether the process at the other end runs as root or as the caller's user. */
bool request_peer_is_trusted(int fd);

/* File names need not be text. Sets `key` to a printable form of `value`. If that form differs from `value`, also sets KEY_hex to the
 * exact bytes. Returns `object`. */
json_t *request_set_name(json_t *object, const char *key, const char *value);
/* The exact bytes. False: the member is missing, invalid or too long. */
bool request_get_name(const json_t *object, const char *key, char *ret_value, size_t size);
/* Whether `path` is `top` or lies below it. Both are relative to the mirrored directory, which is "". */
bool request_path_is_below(const char *path, const char *top);
