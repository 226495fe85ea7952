/* Validates file systems on shared disks. Rejects configurations that could mount a file system on two nodes
 * at once, and warns about those that prevent an automatic failover. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_filesystems(struct tree *t, const struct config *c);
