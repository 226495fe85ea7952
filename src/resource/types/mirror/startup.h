/* Lets the programs of all groups wait for a mirror's crash recovery (mirror rule M40). */
#pragma once

#include "resource/engine/resource_ops.h"

/* Returns true if `r` is a mirror on this node whose directory might still have a partly written file. */
bool mirror_is_recovering(const struct resource *r);
