/* Detects that a server has used the data directory without haven's options. Such a server usually writes no
 * binary log, so the GTID history does not show what it has changed. */
#pragma once

#include "database/mysql_family/family.h"

/* Called at the end of each inspection. After such a run, marks the data (maria_has_run_outside()), and
 * invalidates it unless this node was the last primary (replication rule K7). */
void maria_detect_outside_run(struct data_context *d);
