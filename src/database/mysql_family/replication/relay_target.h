/* The part of MariaDB and MySQL in `haven database replay` (database/replay_target.h). See struct data_operations. */
#pragma once

#include "database/engine.h"

const char *maria_check_target(struct data_context *d, uint32_t time);
enum data_step_result maria_replay_to_target(struct data_context *d);
