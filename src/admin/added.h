/* added.h - starts the groups that a configuration change has added, and finds out what becomes of them. */
#pragma once

#include "admin/session.h"

/* Requests the start of each group that is new in `fresh` and has the initial state "started". Appends {"group": NAME} to
 * `added` for each. */
void added_start(const struct session *s, const struct config *fresh, json_t *added);
/* Waits until these groups have started or make no progress, but at most for `limit`. Sets the members "state" and "text" of each
 * element. Fails if a start was refused, or if a group is failed or blocked or has an unknown state. */
bool added_wait(const char *run_dir, json_t *added, span limit, char why[static WHY_SIZE]);
