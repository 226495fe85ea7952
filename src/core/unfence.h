/* unfence.h - a group with exclusive data starts only on a node that has access to the storage of its fence devices. */
#pragma once

#include "core/core.h"

struct problem_sink;

int core_unfence_open(struct core *core);
void core_unfence_close(struct core *core);
void core_unfence_turn(struct core *core);
void core_unfence_reload(struct core *core);
void core_unfence_problems(struct core *core, const struct problem_sink *to);
/* Called when this node prepares to receive the group. */
void core_unfence_verify(struct core *core, int group);
/* Whether the group must run elsewhere, because this node has no access. */
bool core_unfence_excludes(const struct core *core, int group);
/* Why this node must not fence `node` now, or NULL. */
const char *core_unfence_forbids_fencing(const struct core *core, int node);
/* Whether a reload may install `fresh`. If not, prints the reason. */
bool core_unfence_may_change(const struct core *core, const struct config *fresh, FILE *to);
