/* Lets a client find out whether havend is running, even while no process is listening on the control
 * socket. */
#pragma once

#include "base/instant.h"

/* Returns whether a havend is using the run directory that contains `socket_path`. Only root can read the
 * lock file, so the result is false for other users. */
bool havend_is_running(const char *socket_path);

/* Connects `fd` to `socket_path`. If havend is running but not listening, because it is starting or
 * haven-core is being restarted, retries for up to `timeout`. Returns 0 or a positive errno. */
int havend_connect(int fd, const char *socket_path, span timeout);

/* Returns whether the havend that listened on `socket_path` has exited and left the groups running. */
bool havend_is_detached(const char *socket_path);
