/* Validates replicated databases and DRBD resources. Rejects configurations that cannot give the replication
 * guarantees, and warns if the guarantees are weaker than the user may expect. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_replication(struct config_tree *t, const struct config *c);
