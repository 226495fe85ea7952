/* The environment in which PostgreSQL and its archive and restore commands run. */
#pragma once

#include "resource/database/engine.h"

/* Returns the variables to add to those of the unit (unit.h), or NULL. They are valid until the next call. */
char *const *pg_build_environment(const struct data_context *d, bool for_postmaster);
/* Creates the missing directories for sockets and statistics. The server reports those that stay missing. */
void pg_create_runtime_directories(const struct data_context *d);
