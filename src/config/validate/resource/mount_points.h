/* Finds mount points that would hide the directories of other resources on the same node. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_mount_points(struct config_tree *t, const struct config *c);
