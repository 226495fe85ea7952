/* haven-core's side of the emulated Pacemaker tools for OCF agents, such as crm_master and
 * crm_attribute (src/resource/agent/crm.c). This module creates the tools in a directory that only these
 * agents have in their PATH, and answers their queries on a socket.
 *
 * An attribute belongs to a node or to the cluster ("*"), and is replicated to all nodes (struct
 * engine_note_store). The reply to a tool is delayed until it holds for the whole cluster. Setting a value
 * succeeds only when the value has reached every online node. An attribute is reported as missing only when
 * it is missing on all online nodes. */
#pragma once

#include "resource/engine/resource_ops.h"

#define CRM_TEXT_SIZE 1024

struct crm_tools;

/* Sets up the emulated Pacemaker tools (crm_attribute and others) and their socket in world->crm_tools,
 * unless that has already been done. Returns 0 or a negative errno. */
[[nodiscard]] int crm_tools_open(struct resource_context *world);
/* Returns the directory of the emulated Pacemaker tools, for the PATH of the resource's OCF agent. Creates
 * the tools if necessary. Returns NULL if the agent is one of haven's own, or if the tools are unavailable;
 * most agents work without them. */
const char *crm_tools_directory_for_agent(const struct resource *r);
/* Frees `t`, which may be NULL. */
void crm_tools_free(struct crm_tools *t);

/* Returns a node attribute, or NULL if it is not set. A transient attribute also counts as not set if the
 * node is offline, or has restarted havend since setting it. The string is valid until the next call to this
 * module. */
const char *crm_tools_get_attribute(const struct resource_context *context, const char *node,
                                    const char *name);
/* Sets a transient attribute of this node, or deletes it if `value` is NULL. */
void crm_tools_set_local_attribute(const struct resource_context *context, const char *name,
                                   const char *value);
/* Returns the last reported role of the resource on that node: 'u' for unpromoted, 'p' for promoted, or '-'
 * for not running. */
char crm_tools_get_role(const struct resource_context *context, const char *resource, const char *node);
void crm_tools_set_role(const struct resource_context *context, const char *resource, char role);
/* Read and write a replicated note, like `get` and `put` of struct engine_note_store. */
const char *crm_tools_get_note(const struct resource_context *context, const char *name_format, ...)
        __attribute__((format(printf, 2, 3)));
void crm_tools_put_note(const struct resource_context *context, const char *text, const char *name_format,
                        ...) __attribute__((format(printf, 3, 4)));
