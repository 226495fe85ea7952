/* sockets.h - a Unix socket that is bound to a path keeps that file system busy, although no open file refers to it. */
#pragma once

#include <stdbool.h>
#include <sys/stat.h>
#include <sys/types.h>

/* Whether `matches` accepts the file to which one of the process's sockets is bound. It receives the device and the mount
 * ID. Requires Linux 5.6. */
bool sockets_match(pid_t pid, bool (*matches)(const struct statx *file, const void *user), const void *user);
