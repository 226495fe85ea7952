/* Records which nodes can have had the last primary of a promotable resource (rule 54). The record is part of the
 * replicated state, so a node learns from the arbiter that its peer has run the group in its absence. */
#pragma once

#include "cluster/document.h"

#define OWNER_HISTORY_UNKNOWN UINT64_MAX

struct cluster;

/* Returns the mask of the last node that has started the group completely and of all later owners, or
 * OWNER_HISTORY_UNKNOWN. */
uint64_t owner_history_recent_owners(const struct assignment *a);

/* The leader calls these before and after its decisions, so that one version has both an assignment and its
 * record. */
void owner_history_record_runs(struct cluster *c);
void owner_history_record_assignments(struct cluster *c);
/* Called when another node might have newer assignments than this node's replicated state. */
void owner_history_forget(struct cluster *c);
