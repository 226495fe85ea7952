/* The state machine of one group on this node, which starts, recovers and stops the group's ordered list of
 * resources. engine.c is the main caller. A function without a comment implements the engine function of the
 * same name (engine.h) for one group.
 *
 * Resources start in the order of the configuration file. They stop in reverse order, the exclusive ones
 * first and then the warm part. After a failure, the failed resource and those after it are stopped and
 * started again, as often as the `restart` setting allows. A resource that cannot be stopped blocks the group
 * until a later stop succeeds. */
#pragma once

#include "resource/engine/resource_ops.h"

struct group_run;

/* Receives the group's reports. `resource` has the same meaning as in struct engine_report. */
typedef void group_report_fn(void *user, struct group_run *g, enum engine_report_kind kind,
                             enum resource_kind resource, const char *text);

int group_run_new(struct resource_world *world, const struct config_group *config, group_report_fn *on_report,
                  void *user, struct group_run **ret_group);
/* Frees the group, and leaves its resources running. Must not be called from a report callback. */
void group_run_free(struct group_run *g);

void group_run_start(struct group_run *g, struct engine_epoch epoch, enum engine_part part, bool probe);
void group_run_stop(struct group_run *g);
void group_run_freeze(struct group_run *g);
void group_run_release_early(struct group_run *g);
void group_run_adopt(struct group_run *g, struct engine_epoch epoch);
bool group_run_restarting(const struct group_run *g);
void group_run_check_failed(struct group_run *g, const char *text);
void group_run_lease(struct group_run *g);
void group_run_lapse(struct group_run *g);
/* Begins the work that can precede the start, such as duplicate address probes. */
void group_run_ask(struct group_run *g);
void group_run_ask_no_more(struct group_run *g);
/* Applies the maintenance settings that are now in effect. Returns true if they have changed. */
bool group_run_maintenance(struct group_run *g, struct engine_maintenance now);
bool group_run_has_maintenance(const struct group_run *g);
/* Marks the resources that are in maintenance. This must be repeated after a reload. */
void group_run_mark_maintenance(struct group_run *g);
/* Returns true if a reload must not change the resources of the group because of maintenance. */
bool group_run_maintenance_forbids_change(const struct group_run *g);
/* Clears the flag `ran_here` of all resources. The flag lets a resource restart on this node without waiting
 * for other nodes to confirm that they do not run it. That is no longer safe once maintenance has begun,
 * because an operator can then start the resource elsewhere, or once the group has left this node. */
void group_run_forget_probes(struct group_run *g);
/* Probes the resources at the end of maintenance, and recovers those that have failed. */
void group_run_resume(struct group_run *g);
/* Updates the replicated note that tells other nodes whether resources of the group might be running on this
 * node although it is not the owner (see stray_resources.c). Call this function periodically, and when
 * maintenance begins. */
void group_run_refresh_note(struct group_run *g);
void group_run_announce(struct group_run *g);
void group_run_ready(struct group_run *g, bool ready, bool held);
void group_run_withdraw(struct group_run *g);
void group_run_follow(struct group_run *g, int owner, struct engine_epoch epoch, bool planned);
void group_run_copies(struct group_run *g, const struct cluster_copies *wish, bool rests);
/* Applies a reloaded configuration. Changed resources are replaced in place, and the resources after them are
 * restarted (reload.c). Returns 0, or a negative errno if nothing was changed because of an error. */
int group_run_reload(struct group_run *g, const struct config_group *config);

/* See engine_migrate() and engine_forbid_start(). */
void group_run_migrate(struct group_run *g, struct engine_epoch epoch, enum engine_migration_step step,
                       const char *peer);
void group_run_forbid_start(struct group_run *g, bool forbidden);
/* Returns the state that the status shows for a resource that is being migrated, or NULL. */
const char *group_run_migration_state(const struct group_run *g);

/* See engine_restart(). */
const char *group_run_restart(struct group_run *g, size_t index);

/* Returns true if a reload from `a` to `b` would start or stop a resource. */
bool group_resources_differ(const struct config_group *a, const struct config_group *b);
/* Returns true if a reload must not change this group's resources, and writes the reason to `text`. That is
 * the case if the group runs on this node, and another node reports a stray instance of one of its resources.
 * The reload would stop the changed resources, and the stray instance would then prevent them from starting
 * again. */
bool group_run_refuses_change(const struct group_run *g, char *text, size_t size);

bool group_run_is_stopping(const struct group_run *g);
const char *group_run_name(const struct group_run *g);
struct engine_epoch group_run_epoch(const struct group_run *g);
/* Returns true if a reload has not been applied yet, so that the resources are still those of an earlier
 * configuration. */
bool group_run_is_outdated(const struct group_run *g);
/* Returns true if the resource is running, or might be running, although the group is not on this node. */
bool group_run_is_stray(const struct group_run *g, const struct resource *r);
size_t group_run_count(const struct group_run *g);
const struct resource *group_run_resource(const struct group_run *g, size_t i);
/* Returns true if no resource of the named group is running, starting or stopping on this node. */
bool group_is_idle(const struct resource_world *world, const char *name);
void group_run_problems(struct group_run *g, const struct problem_sink *to);
