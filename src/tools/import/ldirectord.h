/* Converts ldirectord.cf files to director sections in haven's own syntax (`haven import ldirectord`). */
#pragma once

#include "tools/import/import.h"

/* Runs the import. `word` lists the files. */
void import_ldirectord(struct import *im, int count, char *const *word);
