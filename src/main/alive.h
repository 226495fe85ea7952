/* alive.h - whether there is a havend, also while nobody listens at its socket. */
#pragma once

#include "base/instant.h"

#include <stdbool.h>

/* Of the run directory that `socket_path` is in. Only root can find out; for others there is none. */
bool havend_lives(const char *socket_path);

/* connect(2) to `socket_path`. Waits up to `patience` where a havend lives and does not listen yet: it starts, or one core
 * follows another. 0, or an errno. */
int havend_connect(int fd, const char *socket_path, span patience);

/* Whether havend has exited there and left the groups running. */
bool havend_is_detached(const char *socket_path);
