/* health.h - makes placement avoid this node while a confirmed problem disqualifies it. */
#pragma once

#include "core/core.h"

/* All zero is the initial state. */
struct health_marks {
        struct groups disqualified; /* reported to the cluster state machine as degraded */
        struct groups failed;       /* had a failure record for this node in the last turn */
};

/* After each turn, when the list of problems is up to date. */
void core_health_turn(struct core *core);
/* problems.c owns the marks. NULL before the list of problems is opened and after it is closed. */
struct health_marks *core_health_marks(const struct core *core);
