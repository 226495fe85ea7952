/* Internal data structures of the alert queue, shared by alert_queue.c and alert_queue_status.c. */
#pragma once

#include "monitor/alert/alert_queue.h"
#include "monitor/alert/delivery.h"
#include "monitor/alert/priority.h"

/* The delivery state of one alert, or of one mail recipient that is retried separately from the others. The
 * state is looked up by the alert's name, so that it survives a reload. */
struct alert_destination {
        struct alert_queue *queue;
        struct alert_destination *next;
        char name[NAME_SIZE];
        /* The single recipient, or empty for all recipients of the alert. */
        char recipient[NOTIFICATION_RECIPIENT_SIZE];
        struct delivery *delivery; /* The delivery in progress, or NULL. */
        uint64_t batch[DELIVERY_BATCH_MAX];
        size_t count; /* Number of keys in `batch`. Retries use the same batch. */
        /* Reduced batch size, used to find out which notification of a rejected message caused the rejection.
         * 0 means no reduction. */
        size_t batch_limit;
        /* The batch is one notification that was rejected, and is being sent again without its text. */
        bool omit_text;
        /* The first notification of the latest batch. After a failed delivery, the next attempt starts with
         * the notification that follows it in the queue. */
        struct alert_pending last_attempted;
        span retry_delay; /* Current retry delay, or zero if the last attempt succeeded. */
        instant retry_at;
        unsigned dropped; /* Notifications dropped since the last successful delivery. */
        instant dropped_at;
        char last_error[DELIVERY_REASON_SIZE];
};

struct alert_queue {
        uv_loop_t *loop;
        const struct config *config;
        int self;
        struct alert_state *alert_state;
        char program[512];
        struct alert_queue_hooks hooks;
        enum alert_queue_role role;
        span first_retry_delay;
        struct alert_destination *destinations;
        uv_timer_t *timer; /* Freed after libuv has closed the handle. */
        uint32_t counter;
        int64_t newest_us; /* Timestamp of the latest notification created on this node. */
};

/* Returns the `alert` section with this name, or NULL if the configuration has none. */
const struct config_alert *alert_queue_find_alert(const struct alert_queue *queue, const char *name);
/* Returns the time until the rate limit allows the next message. `changed` means that the message is only
 * informational. */
span alert_queue_rate_limit_delay(const struct alert_queue *queue, const struct config_alert *a,
                                  bool changed);
