/* Keeps a delayed replica at a point in time, from `haven database replay` until `haven database resume`. The file
 * "replay-target" beside the state file has that Unix time in decimal, so restarts and failovers do not end the stop. */
#pragma once

#include "database/engine.h"

#define DATA_TIME_TEXT_SIZE 32
#define DATA_TARGET_PASSED "the replica has already passed that time; choose a later one, or restore a backup"

/* Sets d->replay_target from the file. Returns 0 or a negative errno. */
[[nodiscard]] int data_target_load(struct data_context *d);
/* Returns false and sets the status text if the target cannot be saved. */
bool data_target_set(struct data_context *d, uint32_t time);
/* Makes the next steps return the server to replication, and then clear d->replay_target. */
void data_target_release(struct data_context *d);
/* Takes one step. Returns DATA_STEP_DONE at the target, and DATA_STEP_NEXT if the server's role applies instead. */
enum data_step_result data_target_step(struct data_context *d);
const char *data_target_format(uint32_t time, char text[static DATA_TIME_TEXT_SIZE]);
