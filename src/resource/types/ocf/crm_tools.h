/* haven-core's side of the emulated Pacemaker tools for OCF agents, such as crm_master and
 * crm_attribute (src/resource/agent/crm.c). This module creates the tools in a directory that only these agents have
 * in their PATH, and answers their queries on a socket.
 *
 * An attribute belongs to a node or to the cluster ("*"), and is replicated to all nodes (struct
 * engine_notes). The reply to a tool is delayed until it holds for the whole cluster. Setting a value
 * succeeds only when the value has reached every online node. An attribute is reported as missing only when
 * it is missing on all online nodes. */
#pragma once

#include "resource/engine/resource_ops.h"

#define TOOLS_TEXT 1024

struct tools;

/* Creates world->tools, unless it already exists. Returns 0 or a negative errno. */
int tools_open(struct resource_world *world);
/* Returns the directory of the tools for a call of the resource's agent, and creates them if necessary.
 * Returns NULL if the agent is one of haven's own, or if the tools are unavailable; most agents work without
 * them. */
const char *tools_for_agent(const struct resource *r);
/* Frees `t`, which may be NULL. */
void tools_free(struct tools *t);
/* Returns the directory that contains the tools. */
const char *tools_directory(const struct tools *t);

/* Returns a node attribute, or NULL if it is not set. A transient attribute also counts as not set if the
 * node is offline, or has restarted havend since setting it. The string is valid until the next call to this
 * module. */
const char *tools_attribute(const struct resource_world *w, const char *node, const char *name);
/* Returns the last reported role of the resource on that node: 'u' for unpromoted, 'p' for promoted, or '-'
 * for not running. */
char tools_role(const struct resource_world *w, const char *resource, const char *node);
void tools_set_role(const struct resource_world *w, const char *resource, char role);
