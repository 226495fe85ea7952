/* Makes systemd read the unit files that `haven copy` has changed. */
#pragma once

#include "tools/admin/admin.h"

/* Returns whether systemd or one of its generators may have read the file. */
bool copy_is_unit_path(const char *path);
/* Succeeds at once on a machine without systemd. */
bool copy_reload_units(char why[static ADMIN_ERROR_SIZE]);
