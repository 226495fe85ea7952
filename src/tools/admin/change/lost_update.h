/* Detects a configuration file that is based on an older version than the one in effect. */
#pragma once

#include "tools/admin/admin.h"

/* Fails if the new version `fresh` would undo all changes of the version `current` by accident. That is assumed if
 * `current` comes from another user or node, and `fresh` either has further changes or was read from a file that is
 * older than `current`. `file_time` is the time at which that file was written. */
bool admin_check_for_lost_update(const json_t *current, const json_t *fresh, json_int_t file_time,
                                 char why[static ADMIN_ERROR_SIZE]);
