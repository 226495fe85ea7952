/* Saves the last valid version of a director's ldirectord files in the run directory. A restarted haven-core
 * uses this version until it has read valid files. */
#pragma once

#include "resource/director/plan.h"
#include "resource/engine/resource_ops.h"

/* Saves the contents of the plan's ldirectord files in the run directory, and then frees those contents in
 * the plan. A file is not saved if the total size would exceed PLAN_TEXT_MAX. */
void director_file_cache_save(const struct resource *r, struct director_plan *p);
/* Replaces `plan`, which is invalid or unread, with a plan built from the saved files. Returns false if there
 * is no usable saved version. */
bool director_file_cache_load(const struct resource *r, const struct config_director *config,
                              struct director_plan *plan);
