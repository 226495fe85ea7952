/* Completes commits that a replica received before it connected with the account that may acknowledge them. MariaDB
 * skips such transactions, so the replica never acknowledges them, and the later commits queue behind them. */
#pragma once

#include "database/engine.h"

/* Implements serve() of struct data_role_phases. */
enum data_step_result maria_serve_and_acknowledge(struct data_context *d);
