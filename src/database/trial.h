/* Lets `haven check` try the engine's own statements under the administrator's settings. */
#pragma once

#include "database/engine.h"

/* Creates a temporary server that listens only on the loopback address, takes it through both roles, and removes
 * it. Prints a line if that fails. Replaces d->settings. */
void data_trial_run(struct data_context *d);
