/* Recognizes a database directory that has just been created. Some of its files were replicated before a scan
 * could identify the directory as a database. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Returns true if the manifest has files below `dir`, and all of them were created within the last
 * `l->new_database_age_ns` ns. */
bool scan_has_only_new_files(struct scan *l, const char *dir);
