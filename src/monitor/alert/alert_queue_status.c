/* Reports the state of the alert queue for the status output and for the list of problems. Runs in
 * haven-core. */
#include "monitor/alert/alert_queue_internal.h"

#include "base/duration.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define DROPS_SHOWN_FOR span_s(900)

enum { WAITS_NEWS = 1, WAITS_FAILURE = 2 };

static const struct problem_type alert_undelivered = {
        .code = "alert-undelivered",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "make sure that the mail server, URL or program in the alert section is correct and working; "
                "'haven reload' retries the delivery at once",
};

static const struct problem_type alert_rate_limited = {
        .code = "alert-rate-limited",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "run 'haven events --all' to see the failures that have not been sent yet, or raise the rate "
                "limit (setting 'most' in the alert section)",
};

static const struct problem_type alert_dropped = {
        .code = "alert-dropped",
        .severity = SEVERITY_WARNING,
        .remedy =
                "read the dropped notifications in that node's log and in 'haven events --all'; this warning clears after the next successful delivery, or after 15 minutes",
};

/* A summary of the pending notifications. */
struct queue {
        size_t count;
        int64_t oldest_wall_us;
        unsigned waits[ALERTS_MAX]; /* The WAITS_ flags of each alert. */
};

static void read_queue(const struct desk *d, struct queue *q)
{
        const struct board_record *r;
        struct notice n;

        memset(q, 0, sizeof(*q));
        for (uint64_t from = 0; (r = board_next(d->board, BOARD_NOTICE, from)) != NULL; from = r->key + 1) {
                q->count++;
                if (notice_decode(r->bytes, r->n, &n) != 0)
                        continue;
                if (q->oldest_wall_us == 0 || n.wall_us < q->oldest_wall_us)
                        q->oldest_wall_us = n.wall_us;
                const struct config_alert *a = desk_find_alert(d, n.alert);
                if (a != NULL)
                        q->waits[a - d->config->alert] |= notice_is_news(&n) ? WAITS_NEWS : WAITS_FAILURE;
        }
}

/* Returns true if the last delivery for `t` failed and notifications for `t` are still pending. Without
 * pending notifications, another node has delivered them in the meantime, and the stored error is
 * obsolete. */
static bool is_failing(const struct teller *t)
{
        const struct board_record *r;
        struct notice n;

        if (t->trouble[0] == '\0')
                return false;
        for (uint64_t from = 0; (r = board_next(t->desk->board, BOARD_NOTICE, from)) != NULL;
             from = r->key + 1)
                if (notice_decode(r->bytes, r->n, &n) == 0 && strcmp(n.alert, t->name) == 0 &&
                    strcmp(n.only, t->only) == 0)
                        return true;
        return false;
}

static unsigned recently_dropped(const struct teller *t, instant now)
{
        return instant_reached(now, instant_add(t->dropped_at, DROPS_SHOWN_FOR)) ? 0 : t->dropped;
}

static void add_trouble(struct desk_view *v, const char *alert, const char *text)
{
        size_t n = strlen(v->trouble);

        if (n + 1 < sizeof(v->trouble))
                text_format(v->trouble + n, sizeof(v->trouble) - n, "%salert %s: %s", n > 0 ? "; " : "",
                            alert, text);
}

/* Adds a message to the view if the rate limit is delaying the alert's notifications. */
static void view_limit(const struct desk *d, const struct config_alert *a, bool news, struct desk_view *v)
{
        span wait = desk_allowed_in(d, a, news);
        time_t next = (time_t)((wall_now_us() + wait.us) / 1000000);
        char text[128], at[16], window[DURATION_TEXT];
        struct tm tm;

        if (wait.us == 0)
                return;
        strftime(at, sizeof(at), "%H:%M", localtime_r(&next, &tm));
        snprintf(text, sizeof(text), "rate limit of %d messages in %s reached%s; next delivery at %s",
                 a->most, duration_readable(a->most_window, window), news ? " for informational alerts" : "",
                 at);
        add_trouble(v, a->name, text);
}

void desk_view(const struct desk *d, struct desk_view *ret_view)
{
        struct desk_view *v = ret_view;
        struct queue q;

        read_queue(d, &q);
        *v = (struct desk_view){.waiting = q.count, .oldest_wall_us = q.oldest_wall_us};
        for (const struct teller *t = d->teller; t != NULL; t = t->next) {
                v->dropped += recently_dropped(t, instant_now());
                if (is_failing(t))
                        add_trouble(v, t->name, t->trouble);
        }
        for (size_t i = 0; i < d->config->alert_count; i++)
                if (q.waits[i] != 0)
                        view_limit(d, &d->config->alert[i], q.waits[i] == WAITS_NEWS, v);
}

/* Raises a problem for each alert whose rate limit is delaying the notification of a failure. A delayed
 * informational notification is expected and raises no problem. */
static void raise_limits(const struct desk *d, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE], window[DURATION_TEXT];
        struct problem_sink about = *to;
        struct queue q;

        about.object = object;
        about.node = "";
        read_queue(d, &q);
        for (size_t i = 0; i < d->config->alert_count; i++) {
                const struct config_alert *a = &d->config->alert[i];

                if (!(q.waits[i] & WAITS_FAILURE) || desk_allowed_in(d, a, false).us == 0)
                        continue;
                text_format(object, sizeof(object), "alert %s", a->name);
                problem_raise(&about, &alert_rate_limited,
                              "notifications of failures are delayed by the rate limit of %d messages in %s",
                              a->most, duration_readable(a->most_window, window));
        }
}

void desk_problems(const struct desk *d, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.object = object;
        for (const struct teller *t = d->teller; t != NULL; t = t->next) {
                text_format(object, sizeof(object), "alert %s", t->name);
                if (d->role != DESK_WAITS && is_failing(t))
                        problem_raise(&about, &alert_undelivered, "notifications cannot be delivered: %s",
                                      t->trouble);
                if (recently_dropped(t, to->now) > 0)
                        problem_raise(
                                &about, &alert_dropped,
                                "number of notifications that were dropped, because the recipient rejected them or the queue was full: %u",
                                t->dropped);
        }
        if (d->role != DESK_WAITS && d->config->alert_count > 0)
                raise_limits(d, to);
}
