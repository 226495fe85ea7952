/* Saves the last valid version of a director's ldirectord files in the run directory. A restarted haven-core
 * uses this version until it has read valid files. */
#pragma once

#include "resource/director/plan.h"
#include "resource/engine/resource_ops.h"

/* Saves the contents of the plan's ldirectord files in the run directory, and then frees those contents in
 * the plan. A file is not saved if the total size would exceed PLAN_KEPT_FILE_TEXT_MAX. */
void director_file_cache_save(const struct resource *r, struct director_plan *p);
/* Builds the director's services and real servers from the last valid ldirectord files, which are saved in
 * the run directory. The result replaces `plan`, whose own files are invalid or not read yet. Returns false
 * if there are no usable saved files. */
bool director_file_cache_load(const struct resource *r, const struct config_director *config,
                              struct director_plan *plan);
