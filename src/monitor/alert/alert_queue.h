/* The alert queue, which holds pending notifications and delivers them. Runs in the event loop of
 * haven-core.
 *
 * Notifications are stored as records in the replicated alert state (monitor/watch/alert_state.h). Every node
 * therefore has the same queue, and the queue survives restarts and failovers. The cluster leader
 * delivers. If it fails, the other online nodes try in turn, one at a time. A node that has seen no leader for a while delivers the notifications that no other node
 * has received.
 *
 * A delivered notification is erased from the alert state. A failed delivery is retried after a delay that
 * grows from one second to 15 minutes. If the delivering node fails after a mail server has accepted a mail
 * but before the other nodes have learned of it, the next leader sends the mail again with the same
 * Message-ID. */
#pragma once

#include "base/problem/problem.h"
#include "monitor/alert/notification.h"
#include "monitor/watch/alert_state.h"

#include <uv.h>

/* Capacity of the queue for all alerts together. When the queue is full, the least important notification is
 * dropped and an error is logged. */
#define ALERT_QUEUE_CAPACITY 512

enum alert_queue_role {
        ALERT_QUEUE_STANDBY, /* Another node delivers the notifications. */
        ALERT_QUEUE_LEADER,
        /* No leader is known. This node delivers only the notifications that it created itself,
         * unless an earlier leader may have received them. */
        ALERT_QUEUE_LEADERLESS,
};

struct alert_queue;

struct alert_queue_hooks {
        /* Reports a delivery error, a warning or a successful retry, for the log and the event journal. */
        void (*on_delivery_event)(void *user, const char *alert, const char *text);
        /* Called after the alert queue has changed the replicated alert state. */
        void (*on_change)(void *user);
        /* Writes whether clients are served, for the subject line of a message about `lead`. May be NULL. */
        void (*describe_impact)(void *user, const struct notification *lead, char *text, size_t size);
        void *user;
};

/* Creates the alert queue. `alerts` and `hooks->user` must outlive the queue, and `config` must stay valid
 * until alert_queue_reload() replaces it. `self` is this node's index in `config`, and `program` is the
 * absolute path of haven-alert. Returns 0 or a negative errno. */
[[nodiscard]] int alert_queue_new(uv_loop_t *loop, const struct config *config, int self,
                                  struct alert_state *alerts, const char *program,
                                  const struct alert_queue_hooks *hooks, struct alert_queue **ret_queue);
/* Frees the queue and aborts the deliveries in progress. Their notifications stay in the replicated alert
 * state, so they are delivered later by a newly created queue or by another node. The event loop must run
 * once more to close the timers. */
void alert_queue_free(struct alert_queue *queue);
/* Switches to a new configuration. Discards the notifications of removed alerts and retries failed deliveries
 * at once. */
void alert_queue_reload(struct alert_queue *queue, const struct config *config, int self);

/* Queues a notification for the alert with index `alert`. Every node must derive the same `id` for the same
 * event, because a notification whose `id` is already queued or delivered is ignored. If `id`
 * is NULL, a unique one is generated. */
void alert_queue_add(struct alert_queue *queue, int alert, unsigned on, const char *kind, const char *subject,
                     const char *text, const char *id);
/* Like alert_queue_add(), but takes a prepared notification. Sets its alert, its time and, if that is
 * empty, its node. */
void alert_queue_put(struct alert_queue *queue, int alert, struct notification n, const char *id);
/* Returns whether a notification with this ID is queued, or has been delivered. */
bool alert_queue_knows(const struct alert_queue *queue, const char *id);
/* Returns true if the alert's `for` setting selects `subject`. */
bool alert_matches_subject(const struct config_alert *a, const char *subject);
/* Tells the queue which other nodes are online (a bit for each), and which node is the leader. */
void alert_queue_set_peers(struct alert_queue *queue, uint32_t online, int leader);
/* While `hold` is set, alerts with the default events keep gathering, because an incident is developing. */
void alert_queue_hold(struct alert_queue *queue, bool hold);
/* Tells the alert queue whether this node is the leader, a standby, or without a leader. The role determines
 * which notifications this node delivers. */
void alert_queue_set_role(struct alert_queue *queue, enum alert_queue_role role);
/* Starts the deliveries that are due. Call this when notifications have arrived from other nodes or time has
 * passed. */
void alert_queue_deliver_due(struct alert_queue *queue);

/* Queues the end of each incident that this node has reported to a pager and that the cluster has closed since.
 * Call this every second. */
void alert_queue_resolve_abandoned_keys(struct alert_queue *queue);

struct alert_queue_status {
        size_t waiting;
        int64_t oldest_wall_us; /* Creation time of the oldest pending notification, or 0 if there is none. */
        unsigned dropped;
        char delivery_problem[320]; /* Why deliveries are failing or delayed ("alert mail: ..."), or empty. */
};
void alert_queue_get_status(const struct alert_queue *queue, struct alert_queue_status *ret_status);
/* Reports problems to `to` if notifications cannot be delivered, were dropped recently, or are delayed by the
 * rate limit. */
void alert_queue_report_problems(const struct alert_queue *queue, const struct problem_sink *to);
/* Retries the failed deliveries of `alert` without further delay. NULL selects all alerts, and also ends the
 * waits that receivers have requested. */
void alert_queue_retry_now(struct alert_queue *queue, const char *alert);
/* Sets the delay before the first retry of a failed delivery. The default is 1 s. */
void alert_queue_set_retry_delay(struct alert_queue *queue, span first);
