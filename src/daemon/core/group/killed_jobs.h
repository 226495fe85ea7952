/* Logs the jobs of `haven run` and `haven lock` that are killed. `name` is a group, or "@" and a lock. */
#pragma once

#include "daemon/core/core.h"

/* `program` comes from a client, and can contain anything. */
void core_log_killed_job(struct core *core, const char *name, const char *program);
/* Logs each job that still has a process in the cgroup `path`, which is about to be killed. */
void core_log_remaining_jobs(struct core *core, const char *name, const char *path);
