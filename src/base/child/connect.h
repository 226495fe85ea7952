/* Starts one of haven's helpers from a single-threaded command-line tool, which then exchanges messages with
 * the helper over a blocking socket. Event loops use supervised.h instead. */
#pragma once

#include <sys/types.h>

/* Starts `program` with one end of a socket pair of `type` as descriptor 3, and `extra_fd` as descriptor 4
 * unless it is -1. The helper keeps the caller's session, environment and standard descriptors. Returns the
 * caller's end of the socket, or a negative errno. The caller closes the socket and reaps the process. If the
 * program cannot be executed, the process exits with status 127. */
[[nodiscard]] int child_spawn_with_socket(const char *program, char *const *argv, int type, int extra_fd,
                                          pid_t *ret_pid);
