/* Declares a constant for each type of problem in problems.def. */
#pragma once

#include "base/problem/problem.h"

/* A comparison of two nodes uses a description that can be one interval of haven-inspect old, so a difference
 * must outlast that. */
#define COMPARISON_DELAY_S 22

#define PROBLEM(name, ...) extern const struct problem_type name;
#include "base/problem/problems.def"
#undef PROBLEM
