/* Converts mon's mon.cf to the watch and alert sections of a haven.conf (`haven import mon`). */
#pragma once

#include "tools/import/import.h"

/* Runs the import. `word` names the file. A file that ends in .m4 or defines macros is first processed with
 * m4. */
void import_mon(struct import *im, int count, char *const *word);
