/* The problems and readiness checks of the resource types `filesystem`, `nfs` and `gluster`.
 *
 * Their helper programs print a line for each problem that they find (agent_report_problem() in
 * resource/agent/helper.h). */
#pragma once

#include "resource/engine/exec/program.h"

struct storage_health;

/* Creates the problem tracking for a storage resource. `helper` is the path of the resource's helper program,
 * and must remain valid until storage_health_free(). Returns NULL if memory runs out. */
struct storage_health *storage_health_new(struct program_resource *p, const char *helper);
/* Frees `s`, which may be NULL. */
void storage_health_free(struct storage_health *s);
/* Stores the problems ("haven-problem:" lines) that the helper has printed during a health check of the
 * running resource. */
void storage_health_record_check(struct storage_health *s, const struct action_result *result);
/* Raises the storage resource's current problems, and starts any health or readiness check that is due. See
 * `report_problems` in struct resource_ops. */
void storage_health_report_problems(struct storage_health *s, const struct problem_sink *to);
/* Returns what the readiness check cannot test for the `filesystem` resource `fs` of group `g`, such as "the
 * LUKS key". Returns NULL if it can test everything. */
const char *storage_health_untestable_parts(const struct config *config, const struct config_group *g,
                                            const struct config_resource *fs);
