/* problems.h - the cluster's list of problems: what this node observes, merged with the reports of the other nodes. */
#pragma once

#include "base/bytes.h"
#include "core/core.h"
#include "problem/list.h"

/* 0 or -ENOMEM. */
int core_problems_open(struct core *core);
void core_problems_close(struct core *core);
/* After each turn. Collects this node's problems if a second has passed. */
void core_problems_turn(struct core *core);
/* No problems are collected between these calls, while parts of the core still use the previous configuration. */
void core_problems_suspend(struct core *core);
void core_problems_resume(struct core *core);
/* Makes all readiness checks of this node run again at once. */
void core_problems_recheck(struct core *core);
/* The cluster's list as of the last collection, in the order of problem_list_rank(). Valid until the next collection. */
const struct problem_list *core_problems(const struct core *core);
/* Collects this node's problems now, and copies the cluster's list. */
void core_problems_view(struct core *core, struct view *v);
/* The part of a heartbeat that carries problem reports. False: there is nothing to send. */
bool core_problems_write(struct core *core, int node, struct writer *w);
void core_problems_read(struct core *core, int node, struct reader *r);

/* The sources of problems. Each is called in every collection, with a sink that names this node and no group. A source must not
 * block and must not call core_event(). */
void core_monitoring_problems(struct core *core, const struct problem_sink *to);
void core_web_problems(struct core *core, const struct problem_sink *to);
void core_node_problems(const struct core *core, const struct problem_sink *to);
void core_address_problems(struct core *core, const struct problem_sink *to);
void core_group_problems(const struct core *core, const struct problem_sink *to);
void core_survival_problems(const struct core *core, const struct problem_sink *to);
void core_fencing_problems(struct core *core, const struct problem_sink *to);
void core_arbiter_problems(struct core *core, const struct problem_sink *to);
void core_link_problems(struct core *core, const struct problem_sink *to);
