/* The parts of the request protocol that `haven mirror` and haven-mirror share.
 *
 * A client sends one JSON object with the member "operation" over a SOCK_SEQPACKET socket. With "address" or
 * "primary", haven-mirror forwards the request to that node. The reply is any number of {"row": {...}}
 * messages and one {"end": true} message, which has the member "error" if the operation has failed. */
#pragma once

#include <jansson.h>
#include <limits.h>
#include <stddef.h>

#define REQUEST_MESSAGE_MAX       49000 /* maximum message size in bytes */
#define MIRROR_REQUEST_ERROR_SIZE 512

/* Formats the socket path of the haven-mirror that replicates `directory`. The socket is in havend's run
 * directory, where no other user can create one. */
void request_socket_path(const char *run_dir, const char *directory, char path[static PATH_MAX]);
/* Both functions return a nonblocking socket or a negative errno. request_socket_listen() replaces an
 * existing socket. */
[[nodiscard]] int request_socket_listen(const char *run_dir, const char *directory);
int request_socket_connect(const char *run_dir, const char *directory);
/* Returns true if the peer process runs as root or as the caller's user. */
bool request_peer_is_trusted(int fd);

/* Stores a file name, which need not be valid text. Sets `key` to a printable form of `value`. If that form
 * differs from `value`, also sets KEY_hex to the exact bytes. Returns `object`. */
json_t *request_set_file_name(json_t *object, const char *key, const char *value);
/* Reads the exact bytes of a name that request_set_file_name() has stored. Returns false if the member is
 * missing, invalid or too long. */
bool request_get_file_name(const json_t *object, const char *key, char *ret_value, size_t size);
/* Returns true if `path` equals `top` or is below it. Both are relative to the mirrored directory, which is
 * "". */
bool request_path_is_below(const char *path, const char *top);
