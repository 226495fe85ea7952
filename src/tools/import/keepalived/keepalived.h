/* Converts the keepalived.conf files of all nodes to one haven.conf (`haven import keepalived`). */
#pragma once

#include "tools/import/import.h"

/* Runs the import. `word` has one argument NAME=FILE for each node, or a single FILE for this machine. */
void import_keepalived(struct import *im, int count, char *const *word);
