/* table.h - the problems that one node observes. The table remembers since when each condition has held.
 *
 * A pass consists of any number of calls of problem_raise() and one of problem_table_finish(). */
#pragma once

#include "problem/list.h"

/* NULL: out of memory. */
struct problem_table *problem_table_new(void);
void problem_table_free(struct problem_table *t);
/* Ends a pass: forgets the conditions that were not raised, and replaces the content of `report` with the rest.
 * Unconfirmed warnings are left out, unless their type is `unknown`. `to` is the sink for problems of the node itself.
 * 0 or -ENOMEM. */
int problem_table_finish(const struct problem_sink *to, struct problem_list *report);
