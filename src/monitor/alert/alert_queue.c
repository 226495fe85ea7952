/* The alert queue of haven-core: stores notifications in the replicated alert state, batches them, applies
 * the rate limit and retries failed deliveries. */
#include "monitor/alert/alert_queue.h"

#include "base/bytes.h"
#include "base/duration.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/alert.h"
#include "monitor/alert/delivery.h"
#include "monitor/alert/delivery_history.h"
#include "monitor/alert/pending_order.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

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
        /* On the leader: the version of the record that names another node to deliver. */
        uint64_t turn_clock;
        instant turn_ends;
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
        uint32_t role_sequence; /* alert_state_sequence() when the role began. */
        uint32_t online_peers;
        int leader;
        bool hold;
        span first_retry_delay;
        struct alert_destination *destinations;
        uv_timer_t timer; /* The queue is freed after libuv has closed this handle. */
        uint32_t counter;
        int64_t newest_us; /* Timestamp of the latest notification created on this node. */
};

#define RETRY_DELAY_MAX            span_s(900)
#define HOLD_MAX                   span_s(35)
#define TURN_GRACE                 span_s(5)
#define CLOCK_SETBACK_TOLERANCE_US 1000000LL
/* How long to keep retrying a mail recipient whom the server rejected temporarily while accepting the other
 * recipients. Mail servers give up after the same time (RFC 5321 4.5.4.1). */
#define RECIPIENT_RETRY_LIMIT_US (5 * 86400000000LL)

/* Returns the timestamp for a new notification. The timestamps of one node keep increasing even if its clock
 * is set back by less than CLOCK_SETBACK_TOLERANCE_US. */
static int64_t next_timestamp_us(struct alert_queue *queue)
{
        int64_t now = instant_wall_clock_us();

        if (now <= queue->newest_us && queue->newest_us - now < CLOCK_SETBACK_TOLERANCE_US)
                now = queue->newest_us + 1;
        queue->newest_us = now;
        return now;
}

static uint32_t wall_clock_seconds(void)
{
        return (uint32_t)(instant_wall_clock_us() / 1000000);
}

/* Returns the `alert` section with this name, or NULL if the configuration has none. */
static const struct config_alert *alert_queue_find_alert(const struct alert_queue *queue, const char *name)
{
        for (size_t i = 0; i < queue->config->alert_count; i++)
                if (strcmp(queue->config->alert[i].name, name) == 0)
                        return &queue->config->alert[i];
        return NULL;
}

static struct alert_destination *find_or_add_destination(struct alert_queue *queue, const char *name,
                                                         const char *only)
{
        struct alert_destination *dest = queue->destinations;

        while (dest != NULL && (strcmp(dest->name, name) != 0 || strcmp(dest->recipient, only) != 0))
                dest = dest->next;
        if (dest != NULL)
                return dest;
        dest = calloc(1, sizeof(*dest));
        if (dest == NULL)
                return NULL;
        dest->queue = queue;
        text_copy(dest->name, sizeof(dest->name), name);
        text_copy(dest->recipient, sizeof(dest->recipient), only);
        dest->next = queue->destinations;
        queue->destinations = dest;
        return dest;
}

/* --- Pending notifications --- */

static void record_dropped_notification(struct alert_destination *dest)
{
        dest->dropped++;
        dest->dropped_at = instant_now();
}

static bool read_notification(const struct alert_record *r, struct notification *ret_notice)
{
        return notification_decode(r->bytes, r->size, ret_notice) == 0;
}

/* Returns true if this node is responsible for the notification while it has the turn to deliver. */
static bool should_deliver_locally(const struct alert_queue *queue, const struct alert_record *r)
{
        switch (queue->role) {
        case ALERT_QUEUE_STANDBY:
        case ALERT_QUEUE_LEADER: return true;
        case ALERT_QUEUE_LEADERLESS:
                return r->from_peer == -1 && (r->seq > queue->role_sequence ||
                                              !alert_state_any_peer_has_record(queue->alert_state, r));
        }
        return false;
}

/* Fills `list` with the pending notifications for the destination `dest` that this node must deliver, the most
 * urgent first. Returns their number. */
static size_t collect_pending_notifications(const struct alert_destination *dest,
                                            struct alert_pending list[static ALERT_QUEUE_CAPACITY])
{
        const struct alert_queue *queue = dest->queue;
        const struct alert_record *r;
        size_t count = 0;

        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));) {
                struct notification n;

                if (read_notification(r, &n) && strcmp(n.alert, dest->name) == 0 &&
                    strcmp(n.recipient, dest->recipient) == 0 && should_deliver_locally(queue, r) &&
                    count < ALERT_QUEUE_CAPACITY)
                        list[count++] = alert_pending_from_notification(r->key, &n);
        }
        alert_pending_sort(list, count);
        return count;
}

/* Drops the least important notification to make room for another. Retries for a single mail recipient are
 * dropped first, then old informational notifications, then the oldest failure. */
static void drop_least_important_notification(struct alert_queue *queue)
{
        const struct alert_record *r, *victim = NULL;
        struct notification n, drop = {0};

        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));)
                if (read_notification(r, &n) &&
                    (victim == NULL || notification_has_lower_priority(&n, &drop))) {
                        victim = r;
                        drop = n;
                }
        if (victim == NULL)
                return;
        log_error(
                "alert %s: the queue of undelivered alerts is full (%d messages), so one alert%s%s was dropped. The dropped alert was \"%s %s: %s\"",
                drop.alert, ALERT_QUEUE_CAPACITY, drop.recipient[0] ? " for " : "", drop.recipient,
                config_alert_event_name(drop.event), drop.subject, drop.text);
        struct alert_destination *dest = find_or_add_destination(queue, drop.alert, "");
        if (dest != NULL)
                record_dropped_notification(dest);
        alert_state_erase(queue->alert_state, victim->key, wall_clock_seconds());
}

void alert_queue_put(struct alert_queue *queue, int alert, struct notification n, const char *id)
{
        const struct config_alert *a = &queue->config->alert[alert];
        uint8_t bytes[NOTIFICATION_RECORD_MAX];
        char unique[160];

        n.wall_us = next_timestamp_us(queue);
        text_format(unique, sizeof(unique), "%s %s %lld.%u", a->name, queue->config->node[queue->self].name,
                    (long long)n.wall_us, ++queue->counter);
        uint64_t key = alert_state_key(ALERT_RECORD_NOTIFICATION, id ? id : unique);
        if (alert_state_get(queue->alert_state, key) != NULL ||
            alert_state_is_erased(queue->alert_state, key))
                return;
        text_copy(n.alert, sizeof(n.alert), a->name);
        text_sanitize(n.summary);
        text_sanitize(n.text);
        if (!n.node[0])
                text_copy(n.node, sizeof(n.node), queue->config->node[queue->self].name);
        if (alert_state_count(queue->alert_state, ALERT_RECORD_NOTIFICATION) >= ALERT_QUEUE_CAPACITY)
                drop_least_important_notification(queue);
        int error = alert_state_put(queue->alert_state, key, ALERT_RECORD_NOTIFICATION, bytes,
                                    notification_encode(&n, bytes), wall_clock_seconds());
        if (error != 0)
                log_error(
                        "alert %s: cannot queue an alert (%s), so it will not be delivered. The lost alert was \"%s %s: %s\"",
                        a->name, strerror(-error), config_alert_event_name(n.event), n.subject, n.text);
        queue->hooks.on_change(queue->hooks.user);
        alert_queue_deliver_due(queue);
}

void alert_queue_add(struct alert_queue *queue, int alert, unsigned on, const char *kind, const char *subject,
                     const char *text, const char *id)
{
        struct notification n = {.event = on};

        text_copy(n.kind, sizeof(n.kind), kind);
        text_copy(n.subject, sizeof(n.subject), subject);
        text_copy(n.text, sizeof(n.text), text);
        alert_queue_put(queue, alert, n, id);
}

/* The name of a watch also selects the subjects WATCH:SERVICE. */
bool alert_matches_subject(const struct config_alert *a, const char *subject)
{
        for (char **name = a->subjects; name != NULL && *name != NULL; name++) {
                size_t n = strlen(*name);
                if (strncmp(*name, subject, n) == 0 && (subject[n] == '\0' || subject[n] == ':'))
                        return true;
        }
        return a->subjects == NULL;
}

void alert_queue_notify_subscribers(struct alert_queue *queue, unsigned on, const char *kind,
                                    const char *subject, const char *text, const char *id)
{
        char own[160];

        for (int i = 0; i < (int)queue->config->alert_count; i++) {
                const struct config_alert *a = &queue->config->alert[i];

                text_format(own, sizeof(own), "%s %s", a->name, id ? id : "");
                if (config_alert_get_types(a) & on && alert_matches_subject(a, subject) &&
                    a->unacknowledged.us == 0)
                        alert_queue_add(queue, i, on, kind, subject, text, id ? own : NULL);
        }
}

/* --- Which node delivers --- */

/* A record of the turn has the node's ID (u32) and the time (u64), which makes a renewal a new version. Without
 * a record, the turn is the leader's. */
static void give_turn(struct alert_destination *dest, int node)
{
        struct alert_queue *queue = dest->queue;
        uint64_t key = alert_state_key(ALERT_RECORD_DELIVERY_TURN, dest->name);
        uint8_t bytes[12];
        struct writer out;

        if (dest->recipient[0] || queue->role == ALERT_QUEUE_LEADERLESS)
                return;
        if (node == queue->leader) {
                alert_state_erase(queue->alert_state, key, wall_clock_seconds());
                return;
        }
        writer_init(&out, bytes, sizeof(bytes));
        writer_put_u32(&out, queue->config->node[node].id);
        writer_put_u64(&out, (uint64_t)instant_wall_clock_us());
        alert_state_put(queue->alert_state, key, ALERT_RECORD_DELIVERY_TURN, bytes, sizeof(bytes),
                        wall_clock_seconds());
}

/* Gives the turn to the next online node after `from`, until it is back at the leader. */
static void pass_turn(struct alert_destination *dest, int from)
{
        const struct alert_queue *queue = dest->queue;
        int count = (int)queue->config->node_count, node = (from + 1) % count;

        while (node != from && node != queue->leader && !(queue->online_peers & 1U << node))
                node = (node + 1) % count;
        give_turn(dest, node == from ? queue->leader : node);
}

/* Returns whether this node may deliver now. The leader ends the turn of a node that is offline or does not
 * answer, as nodes of older releases never do. */
static bool has_turn(struct alert_destination *dest, const struct config_alert *a, instant now)
{
        const struct alert_queue *queue = dest->queue;
        const struct alert_record *r =
                alert_state_get(queue->alert_state, alert_state_key(ALERT_RECORD_DELIVERY_TURN, dest->name));
        struct reader in;
        int node = 0;

        if (!r || dest->recipient[0] || queue->role == ALERT_QUEUE_LEADERLESS)
                return queue->role != ALERT_QUEUE_STANDBY;
        reader_init(&in, r->bytes, r->size);
        uint32_t id = reader_get_u32(&in);
        while (node + 1 < (int)queue->config->node_count && queue->config->node[node].id != id)
                node++;
        /* A node that has just started may have an old record, and notifications that were delivered since. */
        if (queue->role == ALERT_QUEUE_STANDBY)
                return queue->config->node[queue->self].id == id &&
                       alert_state_is_peer_synced(queue->alert_state, queue->leader);
        if (dest->turn_clock != r->clock)
                dest->turn_ends = instant_add(now, span_add(span_add(a->timeout, a->gather), TURN_GRACE));
        dest->turn_clock = r->clock;
        if (node == queue->self)
                give_turn(dest, queue->leader);
        else if (!(queue->online_peers & 1U << node) || instant_reached(now, dest->turn_ends))
                pass_turn(dest, node);
        return false;
}

/* --- Delivery --- */

static void on_timer(uv_timer_t *timer)
{
        alert_queue_deliver_due(timer->data);
}

/* Schedules alert_queue_deliver_due() in `after`, unless the timer is already due earlier. */
static void schedule_delivery(struct alert_queue *queue, span after)
{
        uint64_t ms = (uint64_t)span_to_ms(after);

        if (uv_is_active((uv_handle_t *)&queue->timer) && uv_timer_get_due_in(&queue->timer) <= ms)
                return;
        uv_update_time(queue->loop);
        uv_timer_start(&queue->timer, on_timer, ms, 0);
}

/* Returns the times of the alert's recent deliveries by any node. */
static struct delivery_history read_delivery_history(const struct alert_queue *queue, const char *alert)
{
        const struct alert_record *r =
                alert_state_get(queue->alert_state, alert_state_key(ALERT_RECORD_DELIVERY_HISTORY, alert));
        struct delivery_history s = {0};

        if (r != NULL)
                (void)delivery_history_decode(r->bytes, r->size, &s);
        return s;
}

/* Returns the time until the rate limit allows the next message. `changed` means that the message is only
 * informational.
 *
 * Informational notifications (for which `changed` is true) may use only three quarters of the messages that
 * the rate limit (`most`) allows. The rest is reserved for failures. Otherwise the many notifications that a
 * large cluster produces at startup could delay the report of a node failure shortly afterwards. */
static span alert_queue_rate_limit_delay(const struct alert_queue *queue, const struct config_alert *a,
                                         bool changed)
{
        const struct delivery_history s = read_delivery_history(queue, a->name);

        return delivery_history_wait_time(&s, changed ? a->most - a->most / 4 : a->most, a->most_window,
                                          instant_wall_clock_us());
}

static void record_delivery(struct alert_destination *dest)
{
        struct alert_queue *queue = dest->queue;
        const struct config_alert *a = alert_queue_find_alert(queue, dest->name);
        struct delivery_history s = read_delivery_history(queue, dest->name);
        uint8_t bytes[DELIVERY_HISTORY_RECORD_MAX];

        if (a == NULL)
                return;
        delivery_history_add(&s, instant_wall_clock_us(), a->most_window);
        alert_state_put(queue->alert_state, alert_state_key(ALERT_RECORD_DELIVERY_HISTORY, dest->name),
                        ALERT_RECORD_DELIVERY_HISTORY, bytes, delivery_history_encode(&s, bytes),
                        wall_clock_seconds());
}

static void handle_temporary_failure(struct alert_destination *dest, const char *why)
{
        struct alert_queue *queue = dest->queue;
        char text[DELIVERY_REASON_SIZE + 96], wait[DURATION_TEXT_SIZE];

        dest->retry_delay = dest->retry_delay.us == 0
                                    ? queue->first_retry_delay
                                    : span_min(span_multiply(dest->retry_delay, 2), RETRY_DELAY_MAX);
        dest->retry_at = instant_add(instant_now(), dest->retry_delay);
        snprintf(text, sizeof(text), "%s; not delivered, retrying in %s", why,
                 duration_format(dest->retry_delay, wait));
        if (strcmp(dest->last_error, why) != 0)
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, text);
        else
                log_info("alert %s: %s", dest->name, text);
        text_copy(dest->last_error, sizeof(dest->last_error), why);
        if (dest->count == 1)
                /* Discard a failed batch of one notification, so that the retry can choose a different one
                 * (see select_next_notification()). The notification itself stays queued. A larger batch is
                 * kept, so that its retry is the same mail with the same Message-ID. */
                dest->count = 0;
        pass_turn(dest, queue->self);
        schedule_delivery(queue, dest->retry_delay);
}

/* Erases the notifications of the finished batch from the alert state. `left` lists the mail recipients, one
 * per line, that have not received the message yet. For each of these recipients, each notification is queued
 * again as a copy that is addressed to that recipient only. */
static void finish_batch(struct alert_destination *dest, const char *left)
{
        struct alert_queue *queue = dest->queue;
        uint8_t bytes[NOTIFICATION_RECORD_MAX];
        char id[NOTIFICATION_RECIPIENT_SIZE + 32];

        for (size_t i = 0; i < dest->count; i++) {
                const struct alert_record *r = alert_state_get(queue->alert_state, dest->batch[i]);
                struct notification n;

                if (r == NULL || !read_notification(r, &n))
                        continue;
                for (const char *at = left; *at != '\0';
                     at += strcspn(at, "\n") + (strchr(at, '\n') != NULL)) {
                        snprintf(n.recipient, sizeof(n.recipient), "%.*s", (int)strcspn(at, "\n"), at);
                        snprintf(id, sizeof(id), "%016llx %s", (unsigned long long)dest->batch[i],
                                 n.recipient);
                        if (alert_state_count(queue->alert_state, ALERT_RECORD_NOTIFICATION) <
                            ALERT_QUEUE_CAPACITY)
                                alert_state_put(queue->alert_state,
                                                alert_state_key(ALERT_RECORD_NOTIFICATION, id),
                                                ALERT_RECORD_NOTIFICATION, bytes,
                                                notification_encode(&n, bytes), wall_clock_seconds());
                }
                alert_state_erase(queue->alert_state, dest->batch[i], wall_clock_seconds());
        }
        dest->count = 0;
        dest->omit_text = false;
}

/* Handles a message that the recipient has rejected permanently. Each call takes one step. If the message
 * held several notifications, the batch size is halved, in order to find the notification that causes the
 * rejection. A single rejected notification is retried without its text. If that is rejected too, the
 * notification is dropped. */
static void handle_rejection(struct alert_destination *dest, const char *why)
{
        struct alert_queue *queue = dest->queue;
        char text[DELIVERY_REASON_SIZE + 96];

        log_info("alert %s: %s; the recipient permanently rejected a message that contained %zu alert(s)",
                 dest->name, why, dest->count);
        dest->retry_delay = SPAN_ZERO;
        if (dest->count > 1) {
                dest->batch_limit = (dest->count + 1) / 2;
                dest->count = 0;
        } else if (!dest->omit_text) {
                dest->omit_text = true;
        } else {
                text_format(
                        text, sizeof(text),
                        "%s; the recipient also rejected a shortened alert without the details, so the alert was dropped and will not be retried",
                        why);
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, text);
                record_dropped_notification(dest);
                dest->batch_limit = 0;
                finish_batch(dest, "");
                queue->hooks.on_change(queue->hooks.user);
        }
        alert_queue_deliver_due(queue);
}

static void on_delivery_done(void *user, enum delivery_result end, const char *why, const char *left)
{
        struct alert_destination *dest = user;
        struct alert_queue *queue = dest->queue;

        dest->delivery = NULL;
        if (end == DELIVERY_RETRY_LATER) {
                handle_temporary_failure(dest, why);
                return;
        }
        if (end == DELIVERY_REJECTED) {
                handle_rejection(dest, why);
                return;
        }
        if (dest->omit_text)
                queue->hooks.on_delivery_event(
                        queue->hooks.user, dest->name,
                        "delivered in shortened form, without the details, because the recipient rejected the full alert");
        else if (why[0] != '\0')
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, why);
        else if (dest->last_error[0] != '\0')
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, "delivered after retrying");
        if (dest->omit_text)
                dest->batch_limit = 0;
        finish_batch(dest, left);
        dest->last_error[0] = '\0';
        dest->retry_delay = SPAN_ZERO;
        dest->dropped = 0;
        record_delivery(dest);
        if (queue->role == ALERT_QUEUE_STANDBY)
                give_turn(dest, queue->self);
        queue->hooks.on_change(queue->hooks.user);
        alert_queue_deliver_due(queue);
}

/* Reads the notifications of the current batch and returns their number. Removes from the batch those that
 * another node has delivered or has become responsible for. */
static size_t read_batch_notifications(struct alert_destination *dest,
                                       struct notification notice[static DELIVERY_BATCH_MAX])
{
        size_t count = 0;

        for (size_t i = 0; i < dest->count; i++) {
                const struct alert_record *r = alert_state_get(dest->queue->alert_state, dest->batch[i]);

                if (r != NULL && should_deliver_locally(dest->queue, r) &&
                    read_notification(r, &notice[count]))
                        dest->batch[count++] = dest->batch[i];
        }
        dest->count = count;
        return count;
}

static void deliver_batch(struct alert_destination *dest, const struct config_alert *a)
{
        struct alert_queue *queue = dest->queue;
        struct notification notice[DELIVERY_BATCH_MAX];
        char id[24], impact[160] = "";
        struct delivery_setup setup = {.loop = queue->loop,
                                       .config = queue->config,
                                       .alert = a,
                                       .program = queue->program,
                                       .notifications = notice,
                                       .count = read_batch_notifications(dest, notice),
                                       .id = id,
                                       .dropped = dest->dropped,
                                       .impact = impact,
                                       .impatient = queue->role == ALERT_QUEUE_LEADER &&
                                                    queue->online_peers && dest->retry_delay.us == 0,
                                       .on_done = on_delivery_done,
                                       .user = dest};

        if (setup.count == 0)
                return;
        if (dest->omit_text)
                text_copy(
                        notice[0].text, sizeof(notice[0].text),
                        "details omitted, because the recipient rejected the text of this alert; see 'haven events'");
        if (queue->hooks.describe_impact)
                queue->hooks.describe_impact(queue->hooks.user, notification_find_lead(notice, setup.count),
                                             impact, sizeof(impact));
        snprintf(id, sizeof(id), "%016llx", (unsigned long long)dest->batch[0]);
        int error = delivery_start(&setup, &dest->delivery);
        if (error != 0) {
                char why[DELIVERY_REASON_SIZE];
                text_format(why, sizeof(why), "%s%s%s", a->argv ? a->argv[0] : "", a->argv ? ": " : "",
                            strerror(-error));
                handle_temporary_failure(dest, why);
        }
}

/* Returns the index in `list` of the notification to deliver next. This is normally 0, the most urgent one.
 * While deliveries are failing, the notifications take turns instead, because an alert program that fails for
 * one notification may succeed for another. */
static size_t select_next_notification(const struct alert_destination *dest, const struct alert_pending *list,
                                       size_t count)
{
        for (size_t i = 0; i < count && dest->retry_delay.us > 0; i++)
                if (alert_pending_compare(&list[i], &dest->last_attempted) > 0)
                        return i;
        return 0;
}

/* Starts a delivery to the destination `dest` if one is due. Returns the time until the next delivery is due, or
 * zero if no timer is needed. */
static span deliver_if_due(struct alert_destination *dest, const struct config_alert *a)
{
        static struct alert_pending list[ALERT_QUEUE_CAPACITY];
        struct alert_queue *queue = dest->queue;
        instant now = instant_now(), due = dest->retry_delay.us != 0 ? dest->retry_at : INSTANT_LONG_AGO;
        struct notification unused[DELIVERY_BATCH_MAX];

        if (dest->delivery != NULL)
                return SPAN_ZERO;
        if (!has_turn(dest, a, now))
                return queue->role == ALERT_QUEUE_LEADER ? span_s(1) : SPAN_ZERO;
        /* The leader's retry delay also paces the other nodes. It ends when one of them has delivered. */
        if (queue->role == ALERT_QUEUE_STANDBY ||
            !alert_state_get(queue->alert_state, dest->last_attempted.key)) {
                dest->retry_delay = SPAN_ZERO;
                due = INSTANT_LONG_AGO;
        }
        if (dest->count > delivery_max_batch_size(a))
                /* A reload has changed the alert to a type that allows fewer notifications per message.
                 * Discard the oversized batch and form a new one. */
                dest->count = 0;
        if (read_batch_notifications(dest, unused) == 0) {
                size_t waiting = collect_pending_notifications(dest, list);
                size_t capacity = delivery_max_batch_size(a),
                       most = dest->batch_limit > 0 && dest->batch_limit < capacity ? dest->batch_limit
                                                                                    : capacity;
                int64_t age =
                        waiting > 0 ? instant_wall_clock_us() - alert_pending_oldest_time(list, waiting) : 0;
                span gather = queue->hold && config_alert_reports_all_incidents(a) && a->gather.us > 0
                                      ? span_max(a->gather, HOLD_MAX)
                                      : a->gather;

                if (waiting == 0 && queue->role == ALERT_QUEUE_STANDBY)
                        give_turn(dest, queue->leader);
                if (waiting == 0)
                        return SPAN_ZERO;
                /* A notification can lie slightly in the future, for example if another node has queued it. */
                if (age > -a->gather.us && age < gather.us && waiting < most)
                        due = instant_max(due, instant_add(now, span_us(gather.us - age)));
                due = instant_max(
                        due, instant_add(now, alert_queue_rate_limit_delay(queue, a, list[0].informational)));
                if (!instant_reached(now, due))
                        return span_max(span_between(now, due), span_ms(1));
                /* A service that tracks incidents must get a failure before its recovery. */
                size_t first = most == 1 && !a->body ? select_next_notification(dest, list, waiting) : 0;
                dest->count = waiting < most ? waiting : most;
                dest->omit_text = false;
                for (size_t i = 0; i < dest->count; i++)
                        dest->batch[i] = list[first + i].key;
                dest->last_attempted = list[first];
        }
        if (!instant_reached(now, due))
                return span_max(span_between(now, due), span_ms(1));
        deliver_batch(dest, a);
        return SPAN_ZERO;
}

/* Ensures that a delivery state (`struct alert_destination`) exists for each alert, and for each mail
 * recipient that is retried separately. Also gives up on the notifications for such a recipient once they are
 * older than RECIPIENT_RETRY_LIMIT_US. */
static void update_destinations(struct alert_queue *queue)
{
        const struct alert_record *r;
        struct notification n;

        for (size_t i = 0; i < queue->config->alert_count; i++)
                (void)find_or_add_destination(queue, queue->config->alert[i].name, "");
        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));) {
                if (read_notification(r, &n) && n.recipient[0] != '\0') {
                        (void)find_or_add_destination(queue, n.alert, n.recipient);
                        if (instant_wall_clock_us() - n.wall_us > RECIPIENT_RETRY_LIMIT_US)
                                alert_state_erase(queue->alert_state, r->key, wall_clock_seconds());
                }
        }
}

void alert_queue_deliver_due(struct alert_queue *queue)
{
        span soonest = SPAN_ZERO;

        update_destinations(queue);
        for (struct alert_destination *dest = queue->destinations; dest != NULL; dest = dest->next) {
                const struct config_alert *a = alert_queue_find_alert(queue, dest->name);
                span wait = a != NULL ? deliver_if_due(dest, a) : SPAN_ZERO;

                if (wait.us > 0)
                        soonest = soonest.us > 0 ? span_min(soonest, wait) : wait;
        }
        if (soonest.us > 0)
                schedule_delivery(queue, soonest);
}

void alert_queue_set_peers(struct alert_queue *queue, uint32_t online, int leader)
{
        queue->online_peers = online;
        queue->leader = leader;
}

void alert_queue_hold(struct alert_queue *queue, bool hold)
{
        if (queue->hold && !hold)
                schedule_delivery(queue, span_ms(1));
        queue->hold = hold;
}

void alert_queue_set_role(struct alert_queue *queue, enum alert_queue_role role)
{
        if (queue->role == role)
                return;
        queue->role = role;
        queue->role_sequence = alert_state_sequence(queue->alert_state);
        /* Discard the batches and retry delays, because this node's role (leader, standby or leaderless) has
         * changed. It is now responsible for different notifications, and a delivery that failed before may
         * succeed. */
        for (struct alert_destination *dest = queue->destinations; dest != NULL; dest = dest->next)
                if (dest->delivery == NULL) {
                        dest->count = 0;
                        dest->retry_delay = SPAN_ZERO;
                }
        alert_queue_deliver_due(queue);
}

/* --- Creation, reload and destruction --- */

int alert_queue_new(uv_loop_t *loop, const struct config *config, int self, struct alert_state *alerts,
                    const char *program, const struct alert_queue_hooks *hooks,
                    struct alert_queue **ret_queue)
{
        struct alert_queue *queue = calloc(1, sizeof(*queue));

        if (queue == NULL || !text_copy(queue->program, sizeof(queue->program), program)) {
                free(queue);
                return -ENOMEM;
        }
        queue->loop = loop;
        queue->config = config;
        queue->self = self;
        queue->alert_state = alerts;
        queue->hooks = *hooks;
        queue->leader = self;
        queue->first_retry_delay = span_s(1);
        uv_timer_init(loop, &queue->timer);
        queue->timer.data = queue;
        *ret_queue = queue;
        return 0;
}

void alert_queue_free(struct alert_queue *queue)
{
        if (queue == NULL)
                return;
        while (queue->destinations != NULL) {
                struct alert_destination *dest = queue->destinations;

                queue->destinations = dest->next;
                if (dest->delivery != NULL)
                        delivery_abort(dest->delivery);
                free(dest);
        }
        uv_close((uv_handle_t *)&queue->timer, loop_free_handle_data);
}

static bool is_configured_history_key(const struct alert_queue *queue, uint64_t key)
{
        for (size_t i = 0; i < queue->config->alert_count; i++)
                if (alert_state_key(ALERT_RECORD_DELIVERY_HISTORY, queue->config->alert[i].name) == key)
                        return true;
        return false;
}

/* Erases the pending notifications and the delivery history of alerts that are not in the configuration. */
static void erase_orphaned_records(struct alert_queue *queue)
{
        const struct alert_record *r;

        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));) {
                struct notification n;

                if (!read_notification(r, &n) || alert_queue_find_alert(queue, n.alert) == NULL)
                        alert_state_erase(queue->alert_state, r->key, wall_clock_seconds());
        }
        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_DELIVERY_HISTORY};
             (r = alert_state_next(&at));) {
                if (!is_configured_history_key(queue, r->key))
                        alert_state_erase(queue->alert_state, r->key, wall_clock_seconds());
        }
}

static void free_removed_destinations(struct alert_queue *queue)
{
        for (struct alert_destination **at = &queue->destinations, *t; (t = *at) != NULL;) {
                if (alert_queue_find_alert(queue, t->name) != NULL) {
                        at = &t->next;
                        continue;
                }
                *at = t->next;
                if (t->delivery != NULL)
                        delivery_abort(t->delivery);
                free(t);
        }
}

void alert_queue_retry_now(struct alert_queue *queue, const char *alert)
{
        for (struct alert_destination *dest = queue->destinations; dest != NULL; dest = dest->next)
                if (dest->retry_delay.us > 0 && (alert == NULL || strcmp(dest->name, alert) == 0)) {
                        dest->retry_at = INSTANT_LONG_AGO;
                        schedule_delivery(queue, span_ms(1));
                }
}

void alert_queue_reload(struct alert_queue *queue, const struct config *config, int self)
{
        queue->config = config;
        queue->self = self;
        erase_orphaned_records(queue);
        free_removed_destinations(queue);
        alert_queue_retry_now(queue, NULL);
}

void alert_queue_set_retry_delay(struct alert_queue *queue, span first)
{
        queue->first_retry_delay = first;
}

#define DROPPED_ALERT_WARNING_DURATION span_s(900)

enum { PENDING_INFORMATIONAL = 1, PENDING_FAILURE = 2 };

/* A summary of the pending notifications. */
struct queue_summary {
        size_t count;
        int64_t oldest_wall_us;
        unsigned pending_flags[ALERTS_MAX]; /* The PENDING_* flags of each alert. */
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
                if (a != NULL)
                        q->pending_flags[a - queue->config->alert] |=
                                notification_is_informational(&n) ? PENDING_INFORMATIONAL : PENDING_FAILURE;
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
                                     bool changed, struct alert_queue_status *status)
{
        span wait = alert_queue_rate_limit_delay(queue, a, changed);
        time_t next = (time_t)((instant_wall_clock_us() + wait.us) / 1000000);
        char text[128], at[16], window[DURATION_TEXT_SIZE];
        struct tm tm;

        if (wait.us == 0)
                return;
        strftime(at, sizeof(at), "%H:%M", localtime_r(&next, &tm));
        snprintf(text, sizeof(text), "rate limit of %d messages in %s reached%s; next delivery at %s",
                 a->most, duration_format(a->most_window, window), changed ? " for informational alerts" : "",
                 at);
        append_status_error(status, a->name, text);
}

void alert_queue_get_status(const struct alert_queue *queue, struct alert_queue_status *ret_status)
{
        struct queue_summary q;

        summarize_queue(queue, &q);
        *ret_status = (struct alert_queue_status){.waiting = q.count, .oldest_wall_us = q.oldest_wall_us};
        for (const struct alert_destination *dest = queue->destinations; dest != NULL; dest = dest->next) {
                ret_status->dropped += count_recently_dropped(dest, instant_now());
                if (is_delivery_failing(dest))
                        append_status_error(ret_status, dest->name, dest->last_error);
        }
        for (size_t i = 0; i < queue->config->alert_count; i++)
                if (q.pending_flags[i] != 0)
                        append_rate_limit_status(queue, &queue->config->alert[i],
                                                 q.pending_flags[i] == PENDING_INFORMATIONAL, ret_status);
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

                if (!(q.pending_flags[i] & PENDING_FAILURE) ||
                    alert_queue_rate_limit_delay(queue, a, false).us == 0)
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
        for (const struct alert_destination *dest = queue->destinations; dest != NULL; dest = dest->next) {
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
