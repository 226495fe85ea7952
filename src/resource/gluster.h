/* The parts that are specific to the resource type `gluster`. haven-gluster (src/gluster) is called like an
 * OCF agent, so ocf.c implements the rest. */
#pragma once

#include "agent/agent.h"
#include "resource/program.h"

/* Returns the environment for a call of haven-gluster, or NULL if memory runs out. The caller frees it with
 * strings_free(). */
char **gluster_environment(const struct program *p, const struct agent_call *call);
