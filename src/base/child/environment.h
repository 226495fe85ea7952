/* The default environment of the programs that haven runs. The environment is fixed, so that a program
 * behaves the same regardless of how havend was started. */
#pragma once

#include <stddef.h>

#define CHILD_SEARCH_PATH   "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define CHILD_PATH_VARIABLE ("PATH=" CHILD_SEARCH_PATH)

/* An environment array that is valid until the end of the enclosing block. The C locale keeps the output of
 * system tools parsable. */
#define CHILD_DEFAULT_ENVIRONMENT ((char *[]){CHILD_PATH_VARIABLE, "LC_ALL=C", nullptr})
