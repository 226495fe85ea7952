/* verify.h - the operation `verify`: checks this node's files below a path at full speed, and repairs them if "repair" is true.
 *
 * Every row has "node" and "type": "progress", "file" (one for each mismatch) or "summary" (the last row). */
#pragma once

#include "mirror/request.h"

void verify_serve(struct mirror_request *r);
