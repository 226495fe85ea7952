/* Unfencing in haven-core (docs/internals/rules.md, rule 38). Some fence devices cut a node's access to
 * shared storage instead of its power. Unfencing is the step that gives a node this access. A group with
 * `exclusive = data` starts only on a node that has been unfenced. */
#pragma once

#include "daemon/core/core.h"

struct problem_sink;

int core_unfence_open(struct core *core);
void core_unfence_close(struct core *core);
void core_unfence_update(struct core *core);
void core_unfence_reload(struct core *core);
void core_unfence_raise_problems(struct core *core, const struct problem_sink *to);
/* Asks the fence devices again whether this node still has access to the storage. Called when this node
 * prepares to receive the group in a switchover. */
void core_unfence_recheck_access(struct core *core, int group);
/* Returns the reason why this node must not fence `node` at present, or NULL if it may. */
const char *core_unfence_forbids_fencing(const struct core *core, int node);
/* Returns false, and prints the reason to `to`, if the new configuration `fresh` would require unfencing a
 * node while a group with `exclusive = data` is running. */
bool core_unfence_allows_reload(const struct core *core, const struct config *fresh, FILE *to);
