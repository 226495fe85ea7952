/* Pacemaker-style notifications for promotable agents. Before and after an operation on one instance, the
 * instances on all nodes are notified.
 *
 * The node that performs the operation publishes a note (struct engine_notes) with the operation and the
 * previous roles of all instances. Each node with a running instance calls its agent with the action
 * `notify`, and acknowledges that in a note of its own. The operation continues only when all nodes have
 * acknowledged, or after a timeout. */
#pragma once

#include "resource/engine/resource_ops.h"

#define NOTIFY_SERIAL 32
#define NOTIFY_BEFORE 900

struct operation {
        const char *verb; /* The action, such as "promote"; NULL if none is in progress. */
        bool after;       /* The action has finished, and the "post" notification is in progress. */
        char serial[NOTIFY_SERIAL];
        char before[NOTIFY_BEFORE]; /* The previous roles, such as "alpha=p beta=u gamma=-". */
        instant since;
};

/* Publishes the "pre" notification for the action `verb`, which must remain valid. */
void notify_begin(const struct resource *r, struct operation *o, const char *verb);
/* Publishes the "post" notification, after the action itself has finished. */
void notify_after(const struct resource *r, struct operation *o);
void notify_end(const struct resource *r, struct operation *o);
/* Returns true if all running instances have acknowledged the current notification, or the timeout has
 * expired. */
bool notify_is_heard(const struct resource *r, const struct operation *o);

/* A notification from any node that this node's instance has not processed yet. */
struct news {
        int node; /* The sender's index in config.node. */
        char serial[NOTIFY_SERIAL], type[8], verb[16], before[NOTIFY_BEFORE];
};
/* Finds an unprocessed notification. Returns false if there is none. */
bool notify_find(const struct resource *r, struct news *ret_news);
/* Acknowledges a notification. */
void notify_heard(const struct resource *r, const struct news *n);

/* Returns the additional variables for any call of the agent: the roles of all instances and, if `news` is
 * not NULL, the operation. Returns NULL if memory runs out. The caller frees the result with
 * strings_free(). */
char **notify_environment(const struct resource *r, const struct news *news);
