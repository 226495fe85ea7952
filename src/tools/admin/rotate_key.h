/* The part of `haven rotate-key` that haven-admin runs on each node. */
#pragma once

#include "tools/admin/admin.h"

/* Replaces the key file with `keys`, an array of {"number": N, "secret": HEX}, and reloads havend. If the
 * reload fails, the previous file is restored. */
bool admin_install_keys(const char *run_dir, const json_t *keys, char why[static ADMIN_ERROR_SIZE]);
