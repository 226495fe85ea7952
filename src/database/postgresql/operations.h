/* PostgreSQL's implementation of the `haven database` operations that operation.h defines. */
#pragma once

#include "database/operation.h"

extern const struct data_operations pg_operations;

/* The rebuild_* functions of struct data_operations (replication/rebuild.c). */
/* Returns true if the local data may be deleted, because `primary` is known to have all of it. */
bool pg_primary_has_all_data(const struct data_context *d, uint8_t primary);
bool pg_rebuild_begin(struct data_context *d, bool accept_loss);
enum data_step_result pg_rebuild_prepare(struct data_context *d);
bool pg_rebuild_is_done(struct data_context *d);
bool pg_rebuild_cancel(struct data_context *d);

/* The adopt() function of struct data_operations (adopt.c). */
enum data_step_result pg_adopt_restored_data(struct data_context *d);
enum data_step_result pg_adopt_try_start(struct data_context *d);
