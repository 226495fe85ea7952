/* Lets the functions of placement/planned.h and placement/what_if.h judge a configuration that is not in effect. */
#pragma once

#include "cluster/cluster.h"

/* Fills `ret_copy`, which has cluster_size() bytes, with the state that would result if all nodes loaded `settings`.
 * The copy is only for queries. The nodes must keep their indices. `replaced` is a mask of the groups in `settings`
 * whose resources change; the new resources are assumed to work. Defined in cluster.c. */
void cluster_preview_settings(const struct cluster *c, const struct cluster_settings *settings,
                              uint64_t replaced, struct cluster *ret_copy);
