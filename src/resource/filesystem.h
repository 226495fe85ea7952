/* The parts that are specific to the resource type `filesystem`. haven-mount (src/mount) is called like an
 * OCF agent, so ocf.c implements the rest. */
#pragma once

#include "agent/agent.h"
#include "resource/program.h"

/* Returns the environment for a call of haven-mount, or NULL if memory runs out. The caller frees it with
 * strings_free(). */
char **filesystem_environment(const struct program *p, const struct agent_call *call);
/* Logs the events ("haven-event:" lines) in the helper's output. Call this function before reporting the
 * result of the action, because that report can free `p`. */
void filesystem_tell(struct program *p, const struct action_result *result);
/* Sets the status text of a mounted file system to the helper's "haven-state:" line, which says how the file
 * system is protected. */
void filesystem_show(struct program *p, const struct action_result *result);
/* Returns true if fsck is running, and sets the status text to its progress. The check is not subject to the
 * start timeout. */
bool filesystem_is_checked(struct program *p);
/* Returns true if the disk has been written to since the last call, and updates the sector count in
 * `written`. Unmounting flushes cached data, and is not subject to the stop timeout while it makes
 * progress. */
bool filesystem_is_written(struct program *p, uint64_t *written);
