/* PostgreSQL's part of `haven database replay` (database/replay_target.h). */
#pragma once

#include "database/engine.h"

#define PG_TARGET_OPTIONS_MAX 8

/* Stores the server's options for d->replay_target, and returns their number. */
size_t pg_target_add_options(const struct data_context *d, char *argv[static PG_TARGET_OPTIONS_MAX]);
/* See struct data_operations. */
const char *pg_check_target(struct data_context *d, uint32_t time);
enum data_step_result pg_replay_to_target(struct data_context *d);
