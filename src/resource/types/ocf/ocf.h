/* The functions of the OCF driver beyond struct resource_ops. A promotable resource (promotable.c) uses them
 * to give its local instance a role. `r` is a resource of that driver. */
#pragma once

#include "resource/engine/exec/program.h"
#include "resource/types/ocf/ocf_notify.h"

/* Receives the result of ocf_run_action(). `user` is that of the resource. `error` is NULL after a
 * success. */
typedef void ocf_action_fn(void *user, const char *error);

/* Runs an action such as "promote" between two health checks. The driver must not be busy. `notification` is
 * NULL unless the action is "notify". `on_done` is called unless the resource is stopped first, and may be
 * called before this function returns. */
void ocf_run_action(struct resource *r, const char *action, span timeout,
                    const struct ocf_notification *notification, ocf_action_fn *on_done);
/* Terminates a running health check, start action, or action of ocf_run_action(), which then fails. */
void ocf_abort_action(struct resource *r);
/* Returns true while the agent is running, or a start, stop or probe is in progress. */
bool ocf_is_busy(const struct resource *r);
/* Returns true if the last probe, health check, promotion or demotion has left the resource promoted. */
bool ocf_is_promoted(const struct resource *r);
/* Returns true if the last probe has found a server that crashed as a primary, and that the agent cannot start
 * before it has been demoted. */
bool ocf_has_crashed_as_primary(const struct resource *r);
/* Records whether the server fails to answer haven's own query, or is suspended or deadlocked. */
void ocf_set_unresponsive(struct resource *r, bool unresponsive);
/* Kills such a server before it is stopped, because the agent's stop action would wait for an answer too. */
void ocf_kill_if_unresponsive(struct resource *r);
/* Returns true if no process of the resource is left. Returns false if cgroups are unavailable. */
bool ocf_has_no_processes(const struct resource *r);
/* Returns the configured timeout of the action, or else the one that the agent recommends. */
span ocf_action_timeout(const struct resource *r, enum program_action action);
/* Runs the stop action in the background (final_stop.h). The resource can only be freed afterward. */
void ocf_stop_detached(struct resource *r);
/* Raises the problems of the agent itself. Returns true if the agent is missing. */
bool ocf_report_agent_problems(struct resource *r, const struct problem_sink *to);
