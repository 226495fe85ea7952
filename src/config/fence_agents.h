/* Classifies fence agents by their names. In all functions, `program` is a name or a path. */
#pragma once

/* Returns true if the agent cuts a node off from its storage or network and leaves it running, regardless of
 * what the agent's metadata says. */
bool fence_agent_is_fabric(const char *program);
/* Returns true if the agent talks to the management controller (BMC) of one machine, so that its address
 * alone selects the machine. */
bool fence_agent_is_bmc(const char *program);
/* Returns the name of the program without its directory. */
const char *fence_agent_name(const char *program);
/* Returns "external/ipmi" for "stonith:external/ipmi", or NULL if the agent is not a STONITH plugin of
 * cluster-glue. */
const char *fence_agent_plugin(const char *program);
bool fence_plugin_name_is_valid(const char *plugin);
/* Returns true if the agent is a STONITH plugin that talks to the management controller of one machine. */
bool fence_agent_is_bmc_plugin(const char *program);
/* Returns true if the agent is a STONITH plugin that can report success while the node is running. */
bool fence_agent_is_test_only(const char *program);
