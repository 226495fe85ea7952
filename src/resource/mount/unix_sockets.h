/* Finds the Unix sockets that a process has bound to a path. Such a socket keeps the file system busy,
 * although no open file refers to it. */
#pragma once

#include <stdbool.h>
#include <sys/stat.h>
#include <sys/types.h>

/* Returns true if `matches` accepts the file to which one of the process's sockets is bound. `matches`
 * receives the file's device and mount ID. Requires Linux 5.6. */
bool unix_sockets_any_match(pid_t pid, bool (*matches)(const struct statx *file, const void *user),
                            const void *user);
