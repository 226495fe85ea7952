/* The handler of the request `wait` (request.h) on the primary. It returns when every replica has all changes
 * that were made before the request (mirror rule M31).
 *
 * The argument "timeout_ms" limits the wait. The reply has one row for each replica, with "node", "current"
 * and "text". */
#pragma once

#include "resource/mirror/request/request.h"

void request_handle_wait(struct mirror_request *r);
/* On the primary, waits until each connected node has tried to apply the changes made so far. Sets the request's
 * error if a node takes too long. */
void request_await_attempts(struct mirror_request *r);
