/* group.h - one group on this node: an ordered list of resources and where it stands between down and up.
 *
 * Up: in the order of the file. Down: in reverse, what is exclusive first and the warm part after it. Broken:
 * from the broken resource on down, then up again, as often as `restart` allows. A resource that cannot be
 * stopped blocks the group until a later stop works. */
#pragma once

#include "resource/kind.h"

struct group_run;

/* `resource` is as in struct engine_report. */
typedef void group_report_fn(void *user, struct group_run *g, enum engine_report_kind kind,
                             enum resource_kind resource, const char *text);

int group_run_new(struct resource_world *world, const struct config_group *config, group_report_fn *on_report,
                  void *user, struct group_run **ret_group);
/* What runs goes on running. Not from inside a report. */
void group_run_free(struct group_run *g);

void group_run_start(struct group_run *g, struct engine_epoch epoch, enum engine_part part, bool probe);
void group_run_stop(struct group_run *g);
void group_run_adopt(struct group_run *g, struct engine_epoch epoch);
bool group_run_restarting(const struct group_run *g);
void group_run_check_failed(struct group_run *g, const char *text);
void group_run_lease(struct group_run *g);
void group_run_lapse(struct group_run *g);
/* Begins what may begin before the start itself. */
void group_run_ask(struct group_run *g);
void group_run_ask_no_more(struct group_run *g);
/* Applies the maintenance that is now in effect. Returns whether it has changed. */
bool group_run_maintenance(struct group_run *g, struct engine_maintenance now);
bool group_run_has_maintenance(const struct group_run *g);
/* Marks the resources that are in maintenance; needed again after a reload. */
void group_run_mark_maintenance(struct group_run *g);
/* Whether a reload must not change the resources of the group because of maintenance. */
bool group_run_maintenance_forbids_change(const struct group_run *g);
/* An administrator may now move the resources, or the group has left: having run here no longer proves anything. */
void group_run_forget_probes(struct group_run *g);
/* Maintenance is over: probes the resources and recovers those that failed. */
void group_run_resume(struct group_run *g);
/* Brings up to date what other nodes know about instances of the group on this node (group_probe.c). To be called
 * periodically, and when maintenance begins. */
void group_run_refresh_note(struct group_run *g);
void group_run_announce(struct group_run *g);
void group_run_ready(struct group_run *g, bool ready, bool held);
void group_run_withdraw(struct group_run *g);
void group_run_follow(struct group_run *g, int owner, struct engine_epoch epoch, bool planned);
void group_run_copies(struct group_run *g, const struct cluster_copies *wish, bool rests);
/* Takes over a new generation of its configuration; what differs is replaced in place, and what follows it is
 * restarted (group_reload.c). 0, or a negative errno: then nothing has changed. */
int group_run_reload(struct group_run *g, const struct config_group *config);

/* As engine_migrate() and engine_forbid_start(). */
void group_run_migrate(struct group_run *g, struct engine_epoch epoch, enum engine_migration_step step,
                       const char *peer);
void group_run_forbid_start(struct group_run *g, bool forbidden);
/* The state that the status shows for a resource that is being migrated, or NULL. */
const char *group_run_migration_state(const struct group_run *g);

/* As engine_restart(). */
const char *group_run_restart(struct group_run *g, size_t index);

/* Whether a reload from `a` to `b` would start or stop a resource. */
bool group_resources_differ(const struct config_group *a, const struct config_group *b);
/* Whether the group runs here while another node has an instance that would keep changed resources from starting. */
bool group_run_refuses_change(const struct group_run *g, char *text, size_t size);

bool group_run_is_stopping(const struct group_run *g);
const char *group_run_name(const struct group_run *g);
struct engine_epoch group_run_epoch(const struct group_run *g);
/* Whether a reload has not been applied yet, so that the resources are still those of an earlier configuration. */
bool group_run_is_outdated(const struct group_run *g);
/* Whether the resource runs, or may run, although the group is not on this node. */
bool group_run_is_stray(const struct group_run *g, const struct resource *r);
size_t group_run_count(const struct group_run *g);
const struct resource *group_run_resource(const struct group_run *g, size_t i);
/* Whether no resource of the named group is running, starting or stopping on this node. */
bool group_is_idle(const struct resource_world *world, const char *name);
void group_run_problems(struct group_run *g, const struct problem_sink *to);
