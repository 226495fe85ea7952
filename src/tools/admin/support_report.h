/* The part of `haven report` that haven-admin runs on each node. */
#pragma once

#include "tools/admin/admin.h"

/* Returns {"files": {NAME: TEXT, ...}}, where TEXT is encoded_text() with the secrets masked. */
json_t *report_collect(const char *run_dir, char why[static WHY_SIZE]);
