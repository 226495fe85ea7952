/* The part of `haven report` that haven-admin runs on each node. */
#pragma once

#include "tools/admin/admin.h"

/* Collects this node's configuration, status and logs for `haven report`. Returns {"files": {NAME: TEXT,
 * ...}}, where TEXT is encoded in base64 and has its secrets masked. */
json_t *admin_collect_report_files(const char *run_dir, char why[static ADMIN_ERROR_SIZE]);
