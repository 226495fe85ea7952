/* Functions shared by the `haven` commands that deal with OCF resource agents. These functions do not require
 * a running havend. */
#pragma once

#include "tools/cli/offline.h"

#include "resource/agent/agent.h"

#include <jansson.h>

#define AGENTS_ERROR_SIZE 512

/* Returns the sorted, NULL-terminated list of the agents installed on this machine, with names such as
 * "heartbeat:IPaddr2". The caller frees the list with argv_free(). */
char **agents_list_installed(void);
/* Returns the entry of `list` whose spelling is closest to `agent`, which may be an exact match, or NULL if
 * no entry is similar. */
const char *agents_find_similar(char *const *list, const char *agent);
/* Returns the agent's metadata (resource/agent/metadata.h) as a new reference. On failure, returns NULL and
 * writes the reason to `why`. */
json_t *agents_read_metadata(const char *agent, char why[static AGENTS_ERROR_SIZE]);
/* Returns the timeout that the metadata recommends for the action, or `otherwise` if there is none. */
span agents_recommended_timeout(const json_t *meta, const char *action, span otherwise);
/* Runs an action of an agent, and writes a human-readable description of the result to `text`. Returns the
 * agent's exit status, or -1 if the agent could not be run, timed out or was killed by a signal. */
int agents_run_action(const struct agent_call *c, char text[static AGENT_TEXT_SIZE]);

/* Runs the action validate-all for each `ocf` resource that node `self` may run. If `self` is -1, the host
 * name selects the node. Returns false if an agent failed. */
bool agents_run_validate_all(const struct config *c, int self);

/* Check all `ocf` sections, or a single one, against the metadata of their agents. Errors and warnings, such
 * as an agent that is missing on this machine, are printed on stderr. Return false if there is an error. */
bool agents_check_all_resources(const struct config *c);
bool agents_check_resource(const struct config *c, const struct config_resource *r);
