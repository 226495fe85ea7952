/* Converts Heartbeat's ha.cf and haresources to one haven.conf (`haven import heartbeat`). */
#pragma once

#include "tools/import/import.h"

/* Runs the import. The optional argument in `word` is the directory that contains the files; the default is
 * /etc/ha.d. */
void import_heartbeat(struct import *im, int count, char *const *word);
