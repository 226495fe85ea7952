/* Calls a STONITH plugin of cluster-glue through the program stonith(8).
 *
 * Such a plugin gets its parameters from the environment. It can reset a node, switch it off, list its nodes
 * and test the device. It cannot report the power state of a node. Many plugins ignore the node name that
 * they are given, so the caller must consult the list before it switches anything. */
#pragma once

#include "quorum/fence/agent.h"

#define STONITH_PROGRAM       "/usr/sbin/stonith"
#define STONITH_ARGUMENTS_MAX 6
#define STONITH_VARIABLES_MAX 128

struct stonith_call {
        /* The arguments of stonith(8), without the program name, ending with NULL. */
        char *argument[STONITH_ARGUMENTS_MAX + 1];
        char *environment[STONITH_VARIABLES_MAX + 1];
        /* The storage for the strings in `environment`. It can contain a password. */
        char text[FENCE_AGENT_INPUT_SIZE];
};

/* Builds the arguments and the environment for running stonith(8). `base` is the environment that every fence
 * agent gets. `a` must outlive the result. Returns 0 or -E2BIG. */
int stonith_build_call(const struct fence_agent *a, enum fence_agent_action action, char *const *base,
                       struct stonith_call *ret_call);
/* Returns the first error message in the output, without its prefix, or NULL. Later messages only repeat that
 * the call has failed. */
const char *stonith_find_error(const char *output);
