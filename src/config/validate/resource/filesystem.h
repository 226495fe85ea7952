/* Validates file systems on shared disks. Rejects configurations that could mount a file system on two nodes
 * at once, and warns about those that prevent an automatic failover. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_filesystems(struct config_tree *t, const struct config *c);
