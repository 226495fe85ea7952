/* Keeps haven-data from taking the directory beneath a missing mount for the database's data. */
#pragma once

#include "database/engine.h"

/* Records the mount point of verified data, and looks for a missing mount. Called after each inspection. */
void data_mounts_inspect(struct data_context *d);
/* Returns true, and sets the status text, if the server must not start and no data may be created. */
bool data_mounts_are_missing(struct data_context *d);
/* Forgets the file system that held the data, for `haven database rebuild`. Returns false, and sets the status
 * text, if a mount is still missing. */
bool data_mounts_forget(struct data_context *d);
