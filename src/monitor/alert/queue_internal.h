/* The state of the alert queue, which alert_queue.c and open_keys.c change and queue_status.c describes. */
#pragma once

#include "monitor/alert/alert_queue.h"
#include "monitor/alert/delivery.h"
#include "monitor/alert/pending_order.h"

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
        /* The last failure may have concerned only its notification: a rejection, or the status of a program. */
        bool may_accept_others;
        bool overtakes; /* The batch is being tried because the first notification has failed. */
        /* The keys of such failed notifications, the most recently tried last. */
        uint64_t refused[ALERT_QUEUE_CAPACITY];
        size_t refused_count;
        uint64_t first_key;      /* The first pending notification when the latest batch was formed. */
        uint32_t known_sequence; /* alert_state_sequence() at that time. */
        span retry_delay;        /* Current retry delay, or zero if the last attempt succeeded. */
        instant retry_at;
        unsigned dropped; /* Notifications dropped since the last successful delivery. */
        instant dropped_at;
        /* On the leader: the version of the record that names another node to deliver. */
        uint64_t turn_clock;
        instant turn_ends;
        char last_error[DELIVERY_REASON_SIZE];
};

/* An incident that this node has reported to a pager. */
struct open_key {
        struct notification failure;
        instant expected_at; /* When the replicated state last promised an end. */
};

struct alert_queue {
        uv_loop_t *loop;
        const struct config *config;
        int self;
        struct alert_state *alert_state;
        char program[512];
        struct alert_queue_hooks hooks;
        enum alert_queue_role role;
        uint32_t role_sequence; /* alert_state_sequence() when the role began. */
        uint32_t online_peers;
        int leader;
        bool hold;
        span first_retry_delay;
        struct alert_destination *destinations;
        uv_timer_t timer; /* The queue is freed after libuv has closed this handle. */
        uint32_t counter;
        int64_t newest_us; /* Timestamp of the latest notification created on this node. */
        struct open_key *open_keys;
        size_t open_key_count, open_key_capacity;
};

static inline bool read_notification(const struct alert_record *r, struct notification *ret_notice)
{
        return notification_decode(r->bytes, r->size, ret_notice) == 0;
}

/* Returns the `alert` section with this name, or NULL if the configuration has none. */
const struct config_alert *alert_queue_find_alert(const struct alert_queue *queue, const char *name);
/* Returns the time until the rate limit allows a message of this urgency. */
span alert_queue_rate_limit_delay(const struct alert_queue *queue, const struct config_alert *a,
                                  enum alert_urgency urgency);

/* open_keys.c. An attempt that seems to fail can still have reached the receiver. */
void open_keys_note_attempt(struct alert_queue *queue, const struct config_alert *a,
                            const struct notification *n);
void open_keys_note_delivery(struct alert_queue *queue, const struct notification *n);
