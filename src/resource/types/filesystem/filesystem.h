/* The parts that are specific to the resource type `filesystem`. haven-mount (src/storage/mount) is called
 * like an OCF agent, so resource/types/ocf/ocf.c implements the rest. */
#pragma once

#include "resource/agent/agent.h"
#include "resource/engine/exec/program.h"
#include "resource/engine/resource_ops.h"

/* Returns the environment for a call of haven-mount, or NULL if memory runs out. The caller frees it with
 * argv_free(). */
char **filesystem_build_environment(const struct program_resource *p, const struct agent_call *call);
/* Logs the events ("haven-event:" lines) in the helper's output. Call this function before reporting the
 * result of the action, because that report can free `p`. */
void filesystem_log_helper_events(struct program_resource *p, const struct action_result *result);
/* Sets the status text of a started resource to the helper's "haven-state:" line. For a file system, the line says how it is
 * protected from being mounted on two nodes. */
void filesystem_update_status_text(struct program_resource *p, const struct action_result *result);
/* Returns true if haven-mount is running fsck, and then sets the status text to the progress of fsck. The
 * caller uses this to exempt fsck from the start timeout. */
bool filesystem_is_fsck_running(struct program_resource *p);
/* If the start has found that an operator must repair the file system, reports that and returns true. */
bool filesystem_report_needed_repair(struct program_resource *p, const struct action_result *result);
/* Returns true if the file system's disk has been written to since the last call. `written` holds the disk's
 * count of written sectors between calls. */
bool filesystem_has_new_writes(struct program_resource *p, uint64_t *written);

/* Detects when the device of a `filesystem` resource is mounted on a node that does not run its group. */

struct mount_monitor;

/* Starts to monitor the mount table for `r`. While `r` is stopped, reports RESOURCE_EV_STRAY and
 * RESOURCE_EV_STRAY_GONE when its device is mounted and unmounted. Also reports RESOURCE_EV_INELIGIBLE while
 * a mount below its mount point would make the start fail. Returns NULL if monitoring is not possible. */
struct mount_monitor *mount_monitor_new(struct resource *r);
/* Stops monitoring and frees `m`, which may be NULL. */
void mount_monitor_free(struct mount_monitor *m);
