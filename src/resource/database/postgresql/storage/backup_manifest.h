/* Verifies a restored base backup against its backup_manifest, for `haven database adopt`. */
#pragma once

#include "resource/database/engine.h"

#define PG_VERIFY_JOB "verify"

/* Returns true if the data directory has a manifest that describes its present contents. PostgreSQL never
 * removes the file, so a directory can also have the manifest of a backup from which it was once created. */
bool pg_manifest_is_current(const struct data_context *d);
/* Starts pg_verifybackup as the job PG_VERIFY_JOB. */
enum data_step_result pg_manifest_start_verification(struct data_context *d);
/* Returns true if that job has succeeded. Otherwise quotes its error in the status text. Clears the job. */
bool pg_manifest_finish_verification(struct data_context *d);
