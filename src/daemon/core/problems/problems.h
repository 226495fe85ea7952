/* The cluster's list of problems in haven-core: the problems that this node observes, merged with the reports
 * of the other nodes. */
#pragma once

#include "base/bytes.h"
#include "base/problem/list.h"
#include "daemon/core/core.h"

/* Creates the list of problems, which is initially empty. Returns 0 or -ENOMEM. */
int core_problems_open(struct core *core);
void core_problems_close(struct core *core);
/* Collects this node's problems if a second has passed since the last collection. Called after every
 * event. */
void core_problems_update(struct core *core);
/* These two functions pause and resume the collection of problems. A reload pauses it for as long as some
 * modules still use the previous configuration. */
void core_problems_suspend(struct core *core);
void core_problems_resume(struct core *core);
/* Makes this node's readiness checks (the self-tests that show whether it could take over) run again
 * immediately. */
void core_problems_recheck(struct core *core);
/* Returns the problems of all nodes, sorted by problem_list_sort_by_priority(). The list is valid until the
 * problems are collected again, which normally happens once a second. */
const struct problem_list *core_problems_get_list(const struct core *core);
/* Returns the first problem in that list that has the type, or NULL.
 * `group` and `node` restrict the search unless they are NULL. */
const struct problem *core_problems_find(const struct core *core, const struct problem_type *type,
                                         const char *group, const char *node);
/* Returns the first problem in that list because of which a switchover would lose data of one of the groups in the
 * mask, or NULL. The entries of `accepted` (problem_is_accepted()) exclude further warnings. */
const struct problem *core_problems_find_loss(const struct core *core, uint64_t groups,
                                              char *const *accepted);
/* Copies the cluster's list of problems and its overall health into the status `v`. This node's problems are
 * collected again first, unless an event is being handled, a reload is in progress, or this process is
 * exiting. */
void core_problems_view(struct core *core, struct view *v);
/* These functions write and read the problem reports that are attached to heartbeats.
 * core_problems_write_report() returns false if there is nothing to send. */
bool core_problems_write_report(struct core *core, int node, struct writer *w);
void core_problems_read_report(struct core *core, int node, struct reader *r);

/* Returns a copy of the sink `to` for the object "TYPE NAME", which is valid until the end of the enclosing block.
 * The types "group" and "node" also set the member of that name. */
#define SINK_FOR(to, type, name) core_problem_sink_for(to, type, name, (char[PROBLEM_OBJECT_SIZE]){0})
struct problem_sink core_problem_sink_for(const struct problem_sink *to, const char *type, const char *name,
                                          char object[static PROBLEM_OBJECT_SIZE]);

/* Each of these functions examines one area, and adds the problems that it finds to `to`
 * (base/problem/problem.h). All of them are called each time the problem list is rebuilt, with `to->node` set
 * to this node and `to->group` empty. They must not block and must not call core_dispatch_event(). */
void core_raise_monitoring_problems(struct core *core, const struct problem_sink *to);
void core_raise_web_problems(struct core *core, const struct problem_sink *to);
void core_raise_node_problems(const struct core *core, const struct problem_sink *to);
void core_raise_address_problems(struct core *core, const struct problem_sink *to);
void core_raise_group_problems(struct core *core, const struct problem_sink *to);
void core_raise_notify_problems(const struct core *core, const struct problem_sink *to);
void core_raise_failover_risk_problems(const struct core *core, const struct problem_sink *to);
void core_raise_fencing_problems(struct core *core, const struct problem_sink *to);
void core_raise_arbiter_problems(struct core *core, const struct problem_sink *to);
void core_raise_link_problems(struct core *core, const struct problem_sink *to);
void core_raise_inspection_problems(struct core *core, const struct problem_sink *to);
void core_raise_standby_check_problems(struct core *core, const struct problem_sink *to);
