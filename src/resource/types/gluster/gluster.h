/* The parts that are specific to the resource type `gluster`. haven-gluster (src/storage/gluster) is called
 * like an OCF agent, so resource/types/ocf/ocf.c implements the rest. */
#pragma once

#include "resource/agent/agent.h"
#include "resource/engine/exec/program.h"

/* Returns the environment for a call of haven-gluster, or NULL if memory runs out. The caller frees it with
 * argv_free(). */
char **gluster_build_environment(const struct program_resource *p, const struct agent_call *call);
