/* The alert queue ("desk"), which holds pending notifications and delivers them. Runs in the event loop of
 * haven-core.
 *
 * Notifications are stored as records in the replicated alert state (monitor/watch/alert_state.h). Every node therefore has
 * the same queue, and the queue survives restarts and failovers. Normally only the cluster leader delivers. A
 * node that has seen no leader for a while delivers the notifications that no other node has received.
 *
 * A delivered notification is erased from the alert state. A failed delivery is retried after a delay that
 * grows from one second to 15 minutes. If the delivering node fails after a mail server has accepted a mail
 * but before the other nodes have learned of it, the next leader sends the mail again with the same
 * Message-ID. */
#pragma once

#include "monitor/alert/notification.h"
#include "base/problem/problem.h"
#include "monitor/watch/alert_state.h"

#include <uv.h>

/* Capacity of the queue for all alerts together. When the queue is full, the least important notification is
 * dropped and an error is logged. */
#define DESK_NOTICES_MAX 512

enum desk_role {
        DESK_WAITS, /* Another node delivers. */
        DESK_LEADS,
        /* No leader is known. This node delivers only the notifications that it created itself and that no
         * other node has received. */
        DESK_ALONE,
};

struct desk;

struct desk_hooks {
        /* Reports a delivery error, a warning or a successful retry, for the log and the event journal. */
        void (*on_trouble)(void *user, const char *alert, const char *text);
        /* Called after the queue has changed the replicated alert state. */
        void (*on_change)(void *user);
        void *user;
};

/* Creates the queue. `board` and `hooks->user` must outlive the queue, and `config` must stay valid until
 * desk_reload() replaces it. `self` is this node's index in `config`, and `program` is the absolute path of
 * haven-alert. Returns 0 or a negative errno. */
int desk_new(uv_loop_t *loop, const struct config *config, int self, struct board *board, const char *program,
             const struct desk_hooks *hooks, struct desk **ret_desk);
/* Frees the queue and aborts the deliveries in progress. Their notifications stay in the replicated alert
 * state, so they are delivered later by a newly created queue or by another node. The event loop must run
 * once more to close the timers. */
void desk_free(struct desk *d);
/* Switches to a new configuration. Discards the notifications of removed alerts and retries failed deliveries
 * at once. */
void desk_reload(struct desk *d, const struct config *config, int self);

/* Queues a notification for the alert with index `alert`. Every node must derive the same `id` for the same
 * event, because a notification whose `id` is already queued or delivered is ignored. */
void desk_take(struct desk *d, int alert, unsigned on, const char *kind, const char *subject,
               const char *text, const char *id);
/* Queues a notification about a node or a group for every alert that subscribes to it. If `id` is NULL, a
 * unique ID is generated, so the notification is never treated as a duplicate. */
void desk_raise(struct desk *d, unsigned on, const char *kind, const char *subject, const char *text,
                const char *id);
/* Sets the role of this node, which determines the notifications that it delivers. */
void desk_role(struct desk *d, enum desk_role role);
/* Starts the deliveries that are due. Call this when notifications have arrived from other nodes or time has
 * passed. */
void desk_look(struct desk *d);

struct desk_view {
        size_t waiting;
        int64_t oldest_wall_us; /* Creation time of the oldest pending notification, or 0 if there is none. */
        unsigned dropped;
        char trouble[320]; /* Why deliveries are failing or delayed ("alert mail: ..."), or empty. */
};
void desk_view(const struct desk *d, struct desk_view *ret_view);
/* Reports problems to `to` if notifications cannot be delivered, were dropped recently, or are delayed by the
 * rate limit. */
void desk_problems(const struct desk *d, const struct problem_sink *to);
/* Retries the failed deliveries of `alert` without further delay. NULL selects all alerts. */
void desk_retry(struct desk *d, const char *alert);
/* Sets the delay before the first retry of a failed delivery. The default is 1 s. */
void desk_retry_after(struct desk *d, span first);
