/* director_kept.h - ldirectord's files as they were when they were right last, in the run directory: for a core that finds
 * them wrong. */
#pragma once

#include "director/plan.h"
#include "resource/kind.h"

/* Takes the texts out of the plan, and keeps them; not of files that are larger than PLAN_TEXT_MAX together. */
void director_keep(const struct resource *r, struct plan *p);
/* Puts the plan of before in the place of `plan`, which is wrong. False: there is none. */
bool director_take_kept(const struct resource *r, const struct config_director *config, struct plan *plan);
