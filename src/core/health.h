/* Makes the placement of groups avoid this node while a confirmed problem disqualifies it. */
#pragma once

#include "core/core.h"

/* The state of core_health_turn(). All zero is the initial state. */
struct health_marks {
        struct groups disqualified; /* groups for which this node was reported as degraded */
        struct groups failed;       /* groups that had a failure record for this node in the last turn */
};

/* Reports changes in this node's eligibility to the state machine. Called in each turn, after the list of
 * problems has been updated. */
void core_health_turn(struct core *core);
/* Returns the marks, which problems.c owns. Returns NULL before the list of problems is opened and after it
 * is closed. */
struct health_marks *core_health_marks(const struct core *core);
