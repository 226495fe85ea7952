/* The parts that are specific to the resource type `nfs`. haven-nfs (src/storage/nfs) is called like an OCF
 * agent, so resource/types/ocf/ocf.c implements the rest. */
#pragma once

#include "resource/agent/agent.h"
#include "resource/engine/exec/program.h"

/* Returns the environment for a call of haven-nfs, or NULL if memory runs out. The caller frees it with
 * argv_free(). */
char **nfs_build_environment(const struct program_resource *p, const struct agent_call *call);
/* Takes over the settings of the exports from `config`, and starts the health check that applies them to a
 * running server. Returns 0 or -ENOMEM. */
int nfs_update_exports(struct resource *r, const struct config_resource *config);
