/* The steps with which every engine replaces a replica's data. The engine transfers and installs the files;
 * keep_data.h decides whether the old ones may be deleted. */
#pragma once

#include "database/engine.h"

/* Returns true, and sets the status text, while the cluster counts this replica as synchronous. A rebuild must
 * not touch the data until then. Only a working primary can request the removal, so no failover depends on the
 * data afterwards. */
bool data_replacement_awaits_removal(struct data_context *d);

/* Calls data_invalidate_replica(), which must precede any change of the old data (replication rule K7). Returns
 * false and sets the status text on failure. */
bool data_replacement_invalidate(struct data_context *d);

/* Records in d->replacement that a copy from d->desired.owner begins now. */
void data_replacement_begin(struct data_context *d);

/* Records why the copy has failed, and sets the status text. The next attempt replaces that text, so the first of a
 * series of failures is also logged. */
void data_replacement_fail(struct data_context *d, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* Records that the copy is in place, and that the old data is out of the way (replication rule K12). */
void data_replacement_finish(struct data_context *d);
