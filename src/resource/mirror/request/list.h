/* The handler of the request `list` (request.h), which reports the paths that are pending, failed or skipped
 * on this node. */
#pragma once

#include "resource/mirror/request/request.h"

void request_handle_list(struct mirror_request *r);
