/* Scenarios: scripted sequences of faults that random schedules alone do not find. docs/internals/safety.md
 * cites them by name. Each scenario runs with several seeds, so that its faults occur in every phase of the
 * heartbeat interval. */
#pragma once

#include <stdio.h>

void scenarios_list(FILE *out);
/* Runs the named scenario, or all scenarios if `name` is NULL. If `every` is N, only every Nth seed is used.
 * With `stop`, no scenario is run after the first failure. Returns the number of failed scenarios, or -1 if
 * the name is unknown. */
int scenarios_run(const char *name, unsigned every, bool trace, bool stop);
