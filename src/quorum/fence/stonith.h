/* Calls a STONITH plugin of cluster-glue through the program stonith(8).
 *
 * Such a plugin gets its parameters from the environment. It can reset a node, switch it off, list its nodes
 * and test the device. It cannot report the power state of a node. Many plugins ignore the node name that
 * they are given, so the caller must consult the list before it switches anything. */
#pragma once

#include "quorum/fence/agent.h"

#define LEGACY_PROGRAM   "/usr/sbin/stonith"
#define LEGACY_ARGUMENTS 6
#define LEGACY_VARIABLES 128

struct legacy_call {
        char *argument[LEGACY_ARGUMENTS + 1]; /* without the program; NULL-terminated */
        char *environment[LEGACY_VARIABLES + 1];
        char text[AGENT_INPUT]; /* holds the variables, including a password */
};

/* Builds the arguments and the environment of a call. `base` is the environment that every fence agent gets.
 * `a` must outlive the result. Returns 0 or -E2BIG. */
int legacy_call_make(const struct agent *a, enum agent_action action, char *const *base,
                     struct legacy_call *ret_call);
/* Returns the first error message in the output, without its prefix, or NULL. Later messages only repeat that
 * the call has failed. */
const char *legacy_find_error(const char *output);
