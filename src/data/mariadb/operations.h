/* MariaDB's implementation of the `haven database` operations that data/operation.h defines. */
#pragma once

#include "data/operation.h"

extern const struct data_operations maria_operations;
