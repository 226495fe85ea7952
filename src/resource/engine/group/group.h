/* The state machine of one group on this node, which starts, recovers and stops the group's ordered list of
 * resources. engine.c is the main caller. A function without a comment implements the engine function of the
 * same name (engine.h) for one group.
 *
 * Resources start in the order of the configuration file. They stop in reverse order, except that those with
 * `warm = yes` stop last. After a failure, the failed resource and those after it are stopped and started
 * again, as often as the `restart` setting allows, or without limit while the group is held. A resource that cannot be stopped blocks the group until a
 * later stop succeeds. */
#pragma once

#include "resource/engine/resource_ops.h"

struct resource_group;

int resource_group_new(struct resource_context *world, const struct config_group *config,
                       struct engine *engine, struct resource_group **ret_group);
/* Frees the group, and leaves its resources running. Must not be called from a report callback. */
void resource_group_free(struct resource_group *g);

uint32_t resource_group_kept_connections(const struct resource_group *g);
void resource_group_adopt(struct resource_group *g, struct engine_epoch epoch);
void resource_group_renew_lease(struct resource_group *g);
void resource_group_on_lease_expired(struct resource_group *g);
/* Begins the work that can precede the start, such as duplicate address probes. */
void resource_group_prepare_start(struct resource_group *g);
/* Applies the maintenance settings that are now in effect. Returns true if they have changed. */
bool resource_group_set_maintenance(struct resource_group *g, struct engine_maintenance now);
/* Sets the `maintenance` flag of each resource from the group's maintenance settings. Must be called again
 * after a reload, which can create new resources. */
void resource_group_mark_maintenance(struct resource_group *g);
/* Returns true if a reload must not change the resources of the group because of maintenance. */
bool group_maintenance_blocks_reload(const struct resource_group *g);
/* Clears the flag `ran_here` of all resources. The flag lets a resource restart on this node without waiting
 * for other nodes to confirm that they do not run it. That is no longer safe once maintenance has begun,
 * because an operator can then start the resource elsewhere, or once the group has left this node. */
void resource_group_clear_ran_here_flags(struct resource_group *g);
/* Probes the resources at the end of maintenance, and recovers those that have failed. */
void resource_group_end_maintenance(struct resource_group *g);
/* Updates the replicated note that tells other nodes whether resources of the group might be running on this
 * node although it is not the owner (see stray_resources.c). Call this function periodically, and when
 * maintenance begins. */
void group_refresh_stray_note(struct resource_group *g);
void resource_group_teardown(struct resource_group *g);
/* Applies a reloaded configuration. Changed resources are replaced in place, and the resources after them are
 * restarted (reload.c). Returns 0, or a negative errno if nothing was changed because of an error. */
[[nodiscard]] int resource_group_reload(struct resource_group *g, const struct config_group *config);

/* Returns the state that the status shows for a resource that is being migrated, or NULL. */
const char *resource_group_migration_state(const struct resource_group *g);

/* Returns true if a reload from `a` to `b` would start or stop a resource. */
bool group_resources_differ(const struct config_group *a, const struct config_group *b);
/* Returns true if a reload must not change this group's resources, and writes the reason to `text`. That is
 * the case if the group runs on this node, and another node reports that one of the group's resources was
 * started there outside haven. The reload would stop the changed resources, and the instance on the other
 * node would then prevent them from starting again. */
bool resource_group_refuses_reload(const struct resource_group *g, char *text, size_t size);

bool resource_group_is_stopping(const struct resource_group *g);
/* Returns true if the resource is running, or might be running, although the group is not on this node. */
bool resource_group_is_stray_resource(const struct resource_group *g, const struct resource *r);
/* Returns why an independent resource is not in the state in which it should be, or NULL. */
const char *resource_independent_failure(const struct resource *r);
/* Returns true if no resource of the named group is running, starting or stopping on this node. */
bool resource_group_is_idle(const struct resource_context *world, const char *name);
void resource_group_report_problems(struct resource_group *g, const struct problem_sink *to);
