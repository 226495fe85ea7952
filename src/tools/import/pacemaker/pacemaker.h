/* Converts a Pacemaker configuration to a haven.conf (`haven import pacemaker`). The input is a cluster
 * information base (cib.xml) or the output of `crm configure show`. */
#pragma once

#include "tools/import/import.h"

/* Runs the import. `word` names the file. */
void import_pacemaker(struct import *im, int count, char *const *word);
