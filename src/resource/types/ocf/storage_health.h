/* The problems and readiness checks of the resource types `filesystem`, `nfs` and `gluster`.
 *
 * Their helper programs print a line for each problem that they find (report_problem() in resource/agent/helper.h). */
#pragma once

#include "resource/engine/exec/program.h"

struct storage;

/* Creates the problem tracking for a storage resource. `helper` is the path of the resource's helper program,
 * and must remain valid until storage_free(). Returns NULL if memory runs out. */
struct storage *storage_new(struct program *p, const char *helper);
/* Frees `s`, which may be NULL. */
void storage_free(struct storage *s);
/* Records the problems in the output of a health check that has found the resource running. */
void storage_monitored(struct storage *s, const struct action_result *result);
/* Raises the current problems and starts due checks. See `readiness` in struct kind. */
void storage_readiness(struct storage *s, const struct problem_sink *to);
/* Returns what the readiness check cannot test for the `filesystem` resource `fs` of group `g`, such as "the
 * LUKS key". Returns NULL if it can test everything. */
const char *storage_unverified(const struct config *config, const struct config_group *g,
                               const struct config_resource *fs);
