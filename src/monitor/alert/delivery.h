/* Delivers notifications by starting one child process for each message. Runs in the event loop of
 * haven-core.
 *
 * Alerts of type exec and mon run the user's own program. Alerts of type mail, webhook and journal run the
 * unprivileged helper haven-alert. The helper reads the message as JSON from its standard input, and writes
 * the reason for a failure as one line to its standard output. */
#pragma once

#include "base/child/child.h"
#include "monitor/alert/notification.h"

#include <uv.h>

#define DELIVERY_BATCH_MAX   50
#define DELIVERY_REASON_SIZE 256

struct delivery;

enum delivery_result {
        DELIVERY_SUCCEEDED,   /* Delivered. `why` is a warning or empty. */
        DELIVERY_RETRY_LATER, /* Failed, but a later attempt may succeed. */
        DELIVERY_REJECTED     /* This message was rejected permanently; others may be accepted. */
};

/* Called once when a delivery has ended. For a delivered mail, `details` lists the recipients that should be
 * retried later, one per line. The delivery is freed automatically and must not be used any more. The strings
 * are valid only during the call. */
typedef void delivery_done_fn(void *user, enum delivery_result end, const char *why, const char *details);
/* Returns the wait that the receiver has requested, from the `details` of a failed delivery, or zero. */
span delivery_parse_retry_after(const char *details);

struct delivery_setup {
        uv_loop_t *loop;
        const struct config *config; /* Must be valid only during delivery_start(). */
        const struct config_alert *alert;
        const char *program; /* Absolute path of haven-alert. */
        /* Array of `count` notifications; exactly one for the alert types `exec` and `mon`. */
        const struct notification *notifications;
        size_t count;   /* If 0, haven-alert only probes the destination and delivers nothing. */
        const char *id; /* Message ID, which stays the same across retries. */
        /* Number of earlier notifications for this alert that were dropped instead of delivered. */
        unsigned dropped;
        const char *impact; /* For the subject line: whether clients are served. May be NULL. */
        bool impatient;     /* Give up soon without a connection, because another node can try. */
        bool skip_login;    /* A probe tests only the connection to the mail server. */
        delivery_done_fn *on_done;
        void *user;
};

/* Returns the maximum number of notifications per message, from 1 to DELIVERY_BATCH_MAX. */
size_t delivery_max_batch_size(const struct config_alert *a);
/* Starts the child process that delivers one message. Returns 0, or a negative errno if the delivery could
 * not be started; `on_done` is then not called. */
[[nodiscard]] int delivery_start(const struct delivery_setup *setup, struct delivery **ret_delivery);
/* Aborts a delivery: kills the child process and frees `d` without calling `on_done`. The child must not keep
 * running, because the notification stays queued and would then be delivered twice. */
void delivery_abort(struct delivery *d);
