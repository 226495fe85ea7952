/* Runs mariadb-upgrade once for each server process, as the distribution's unit does. */
#pragma once

#include "database/engine.h"

/* Starts or finishes the job, and repeats the warning after a failure. `may_begin` is false while the server is
 * not settled in its role. */
void maria_upgrade_tables(struct data_context *d, bool may_begin);
/* Records the release from which a backup in the data directory was taken, before its description is removed. */
void maria_upgrade_record_backup_release(const struct data_settings *s);
