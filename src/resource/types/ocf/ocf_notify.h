/* Pacemaker-style notifications for promotable agents. Before and after an operation on one instance, the
 * instances on all nodes are notified.
 *
 * The node that performs the operation publishes a note (struct engine_note_store) with the operation and the
 * previous roles of all instances. Each node with a running instance calls its agent with the action
 * `notify`, and acknowledges that in a note of its own. The operation continues only when all nodes have
 * acknowledged, or after a timeout. */
#pragma once

#include "resource/engine/resource_ops.h"

#define NOTIFY_SERIAL_SIZE 32
#define NOTIFY_ROLES_SIZE  900

struct ocf_operation {
        const char *action; /* The action, such as "promote"; NULL if none is in progress. */
        bool has_run;       /* The action has begun. */
        bool is_post;       /* The action has finished, and the "post" notification is in progress. */
        char serial[NOTIFY_SERIAL_SIZE];
        /* Each node's role before the action (promoted, unpromoted or stopped), such as "alpha=p beta=u
         * gamma=-". */
        char previous_roles[NOTIFY_ROLES_SIZE];
        instant since;
};

/* Sends the OCF "pre" notification for the action `verb` to the instances on all nodes. The string `verb` is
 * not copied. `own_role` is the letter of the local instance's role, which a crashed instance keeps here. */
void ocf_notify_send_pre(const struct resource *r, struct ocf_operation *o, const char *verb, char own_role);
/* Publishes the "post" notification, after the action itself has finished. */
void ocf_notify_send_post(const struct resource *r, struct ocf_operation *o);
void ocf_notify_end(const struct resource *r, struct ocf_operation *o);
/* Returns true if all running instances have acknowledged the current notification, or the timeout has
 * expired. */
bool ocf_notify_is_acknowledged(const struct resource *r, const struct ocf_operation *o);

/* A notification from any node that this node's instance has not processed yet. */
struct ocf_notification {
        int node; /* The sender's index in config.node. */
        /* The action belongs to the recovery of the sender's crashed instance. The agent is then also told of the opposite action, which would follow in Pacemaker. */
        bool recovers;
        char serial[NOTIFY_SERIAL_SIZE], type[8], action[16], previous_roles[NOTIFY_ROLES_SIZE];
};
/* Finds a "pre" or "post" notification that has not been passed to this node's agent yet. Returns false if
 * there is none. */
bool ocf_notify_find_pending(const struct resource *r, struct ocf_notification *ret_notification);
/* Tells the sending node that this node has processed the notification `n`. */
void ocf_notify_acknowledge(const struct resource *r, const struct ocf_notification *n);

/* Returns the OCF_RESKEY_CRM_meta_* environment variables for a call of a promotable agent: the roles of all
 * instances and the operation in `notification`. Returns NULL if memory runs out. The caller frees the
 * result with argv_free(). */
char **ocf_notify_build_environment(const struct resource *r, const struct ocf_notification *notification);
