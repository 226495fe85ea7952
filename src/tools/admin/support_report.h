/* The part of `haven report` that haven-admin runs on each node. */
#pragma once

#include "tools/admin/admin.h"

/* Returns {"files": {NAME: TEXT, ...}}, where TEXT is admin_encode_base64() with the secrets masked. */
json_t *admin_collect_report_files(const char *run_dir, char why[static ADMIN_ERROR_SIZE]);
