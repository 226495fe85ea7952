/* Notices that a package upgrade has replaced the program of the running server, and decides when a replica
 * restarts. haven-core moves the group away from a primary that reports DATA_UPGRADE_DUE. A replaced library
 * is only reported. */
#pragma once

#include "database/engine.h"

/* Sets d->observed.upgrade and the warning. Called after each inspection. */
void data_upgrade_inspect(struct data_context *d);
/* Records that the server cannot be restarted now, and why. */
void data_upgrade_postpone(const char *why);
