/* The handler of the request `verify` (request.h). It checks this node's files below a path at full speed,
 * and repairs them if "repair" is true.
 *
 * Every row of the reply has "node" and "type". The type is "progress", "file" (one row for each mismatch) or
 * "summary" (the last row). */
#pragma once

#include "resource/mirror/request/request.h"

void request_handle_verify(struct mirror_request *r);
