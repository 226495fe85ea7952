/* Each node records the names that its paths of `same` had after `haven copy`. The record distinguishes a file that was
 * deleted here from one that only another node has ever had. */
#pragma once

#include "tools/admin/admin.h"

/* Returns {NAME: true} of the recorded names at or below `path` that `tree` lacks. An unreadable record has none. */
json_t *copy_record_find_deleted(const char *state_dir, const char *path, const json_t *tree);
/* Records the names of `tree`. With `keeps_deleted`, the names that it lacks stay recorded. */
bool copy_record_update(const char *state_dir, const char *path, json_t *tree, bool keeps_deleted,
                        char why[static ADMIN_ERROR_SIZE]);
