/* Describes the undelivered notifications for the status and the list of problems. */
#include "monitor/alert/queue_internal.h"

#include "base/duration.h"
#include "base/problem/types.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#define DROPPED_ALERT_WARNING_DURATION span_s(900)

/* A summary of the pending notifications. */
struct queue_summary {
        size_t count;
        int64_t oldest_wall_us;
        bool is_pending[ALERTS_MAX];
        enum alert_urgency urgency[ALERTS_MAX]; /* The highest of each alert. */
};

static void summarize_queue(const struct alert_queue *queue, struct queue_summary *q)
{
        const struct alert_record *r;
        struct notification n;

        memset(q, 0, sizeof(*q));
        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));) {
                q->count++;
                if (!read_notification(r, &n))
                        continue;
                if (q->oldest_wall_us == 0 || n.wall_us < q->oldest_wall_us)
                        q->oldest_wall_us = n.wall_us;
                const struct config_alert *a = alert_queue_find_alert(queue, n.alert);
                if (a == nullptr)
                        continue;
                ptrdiff_t i = a - queue->config->alert;
                q->is_pending[i] = true;
                q->urgency[i] = MAX(q->urgency[i], notification_get_urgency(&n));
        }
}

/* Returns true if the last delivery to the destination `dest` failed and notifications for it are still pending.
 * If none is pending, another node has delivered them in the meantime, so the stored error is obsolete. */
static bool is_delivery_failing(const struct alert_destination *dest)
{
        const struct alert_record *r;
        struct notification n;

        if (dest->last_error[0] == '\0')
                return false;
        for (struct alert_cursor at = {dest->queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));)
                if (read_notification(r, &n) && strcmp(n.alert, dest->name) == 0 &&
                    strcmp(n.recipient, dest->recipient) == 0)
                        return true;
        return false;
}

static unsigned count_recently_dropped(const struct alert_destination *dest, instant now)
{
        return instant_reached(now, instant_add(dest->dropped_at, DROPPED_ALERT_WARNING_DURATION))
                       ? 0
                       : dest->dropped;
}

static void append_status_error(struct alert_queue_status *status, const char *alert, const char *text)
{
        size_t n = strlen(status->delivery_problem);

        if (n + 1 < sizeof(status->delivery_problem))
                text_format(status->delivery_problem + n, sizeof(status->delivery_problem) - n,
                            "%salert %s: %s", n > 0 ? "; " : "", alert, text);
}

/* Adds a message to the status `status` if the rate limit is delaying the alert's notifications. */
static void append_rate_limit_status(const struct alert_queue *queue, const struct config_alert *a,
                                     enum alert_urgency urgency, struct alert_queue_status *status)
{
        span wait = alert_queue_rate_limit_delay(queue, a, urgency);
        time_t next = (time_t)((instant_wall_clock_us() + wait.us) / 1000000);
        char text[128], at[16], window[DURATION_TEXT_SIZE];
        struct tm tm;

        if (wait.us == 0)
                return;
        strftime(at, sizeof(at), "%H:%M", localtime_r(&next, &tm));
        snprintf(text, sizeof(text), "rate limit of %d messages in %s reached%s; next delivery at %s",
                 a->most, duration_format(a->most_window, window),
                 urgency == URGENCY_INFORMATION ? " for informational alerts" : "", at);
        append_status_error(status, a->name, text);
}

void alert_queue_get_status(const struct alert_queue *queue, struct alert_queue_status *ret_status)
{
        struct queue_summary q;

        summarize_queue(queue, &q);
        *ret_status = (struct alert_queue_status){.waiting = q.count, .oldest_wall_us = q.oldest_wall_us};
        for (const struct alert_destination *dest = queue->destinations; dest != nullptr; dest = dest->next) {
                ret_status->dropped += count_recently_dropped(dest, instant_now());
                if (is_delivery_failing(dest))
                        append_status_error(ret_status, dest->name, dest->last_error);
        }
        for (size_t i = 0; i < queue->config->alert_count; i++)
                if (q.is_pending[i])
                        append_rate_limit_status(queue, &queue->config->alert[i], q.urgency[i], ret_status);
}

/* Raises a problem for each alert whose rate limit is delaying the notification of a failure. A delayed
 * informational notification is expected and raises no problem. */
static void raise_rate_limit_problems(const struct alert_queue *queue, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE], window[DURATION_TEXT_SIZE];
        struct problem_sink about = *to;
        struct queue_summary q;

        about.object = object;
        about.node = "";
        summarize_queue(queue, &q);
        for (size_t i = 0; i < queue->config->alert_count; i++) {
                const struct config_alert *a = &queue->config->alert[i];

                if (q.urgency[i] == URGENCY_INFORMATION ||
                    alert_queue_rate_limit_delay(queue, a, URGENCY_WARNING).us == 0)
                        continue;
                text_format(object, sizeof(object), "alert %s", a->name);
                problem_raise(&about, &problem_alert_rate_limited,
                              "notifications of failures are delayed by the rate limit of %d messages in %s",
                              a->most, duration_format(a->most_window, window));
        }
}

void alert_queue_report_problems(const struct alert_queue *queue, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.object = object;
        for (const struct alert_destination *dest = queue->destinations; dest != nullptr; dest = dest->next) {
                text_format(object, sizeof(object), "alert %s", dest->name);
                if (queue->role != ALERT_QUEUE_STANDBY && is_delivery_failing(dest))
                        problem_raise(&about, &problem_alert_undelivered,
                                      "notifications cannot be delivered: %s", dest->last_error);
                if (count_recently_dropped(dest, to->now) > 0)
                        problem_raise(
                                &about, &problem_alert_dropped,
                                "number of notifications that were dropped, because the recipient rejected them or the queue was full: %u",
                                dest->dropped);
        }
        if (queue->role != ALERT_QUEUE_STANDBY && queue->config->alert_count > 0)
                raise_rate_limit_problems(queue, to);
}
