/* Carries out a stop or restart of the server's unit.
 *
 * A primary that is restarted is "suspended": it shuts down and starts again within its epoch, and haven-core leaves the
 * group running (replication rule K5). A primary that is stopped, or that does not return, is reported as out of service.
 * The cluster then switches over if it can. Otherwise that primary is suspended until its unit starts. */
#pragma once

#include "database/engine.h"

/* Continues the suspension that an earlier haven-data has begun, if the data is unchanged. */
void data_suspension_load(struct data_context *d);
/* Updates d->suspension and what haven-core learns of it. Called after each inspection. */
void data_suspension_inspect(struct data_context *d);
/* Takes one step of a stop or of a suspension. Returns DATA_STEP_NEXT if the server's role applies instead. */
enum data_step_result data_suspension_step(struct data_context *d);
