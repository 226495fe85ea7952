/* Formats havend's response to "lvs", the state of a node's directors (load balancers), as text for `haven
 * lvs` and `haven watch`. */
#pragma once

#include <jansson.h>
#include <stdio.h>

bool lvs_has_directors(const json_t *lvs);
void lvs_print(const json_t *lvs, FILE *to);
/* Prints one line for each change from `old` to `now` in the state of a director, a virtual service or a real
 * server, or in a server's weight. If `old` is NULL, everything is printed as new. */
void lvs_print_changes(const json_t *old, const json_t *now, FILE *to);
