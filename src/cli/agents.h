/* agents.h - what commands share that deal with resource agents. Needs no daemon. */
#pragma once

#include "cli/offline.h"

#include "agent/agent.h"

#include <jansson.h>

#define AGENTS_WHY 512

/* "heartbeat:IPaddr2", those of this machine in order, NULL-terminated; the caller frees each and the list.
 */
char **agents_installed(void);
void agents_free(char **list);
/* The one of them that is likely meant, which may be `agent` itself; NULL: none. */
const char *agents_meant(char *const *list, const char *agent);
/* What the agent says of itself (agent/meta.h); the caller owns it. NULL: `why` says why not. */
json_t *agents_describe(const char *agent, char why[static AGENTS_WHY]);
/* How long it recommends to wait for the action; `otherwise` where it does not say. */
span agents_time(const json_t *meta, const char *action, span otherwise);
/* Runs an action and explains its result in `text`. Returns the exit status, or -1 if the agent did not exit in time. */
int agents_call(const struct agent_call *c, char text[static AGENT_TEXT]);

/* agents_validate.c: runs the action validate-all for each `ocf` resource that node `self` may run; -1 selects the node by
 * the host name. False: an agent has failed. */
bool agents_validate(const struct config *c, int self);

/* agents_check.c: compares what the file says of each `ocf` with what its agent says; both mistakes and what
 * only this machine lacks are on stderr. False: there is a mistake. */
bool check_agents(const struct config *c);
bool check_agent(const struct config *c, const struct config_resource *r);

/* agents_try.c: starts and stops one here, to see whether it keeps to the rules. `what`: "ocf NAME { ... }",
 * or the NAME of one in the file `path`, NULL for the machine's own. */
enum cli_status agents_try(const struct arguments *a, const char *what, const char *path);
