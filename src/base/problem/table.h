/* The problems that one node observes. The table remembers when each condition began.
 *
 * A pass consists of any number of calls to problem_raise(), followed by one call to
 * problem_table_end_pass(). */
#pragma once

#include "base/problem/list.h"

/* Creates an empty table. Returns NULL if out of memory. */
struct problem_table *problem_table_new(void);
void problem_table_free(struct problem_table *t);
/* Ends one periodic collection of problems. Forgets the problems that were not raised since the previous
 * call, and replaces the contents of `report` with the remaining ones. Unconfirmed warnings are left out,
 * unless their type has `unknown` set. `to` is the sink for problems of the node itself. Returns 0 or
 * -ENOMEM. */
int problem_table_end_pass(const struct problem_sink *to, struct problem_list *report);
