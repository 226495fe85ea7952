/* The alert queue of haven-core: stores notifications in the replicated alert state, batches them, applies
 * the rate limit and retries failed deliveries. */
#include "monitor/alert/alert_queue.h"

#include "base/bytes.h"
#include "base/duration.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/text.h"
#include "config/alert.h"
#include "monitor/alert/delivery_history.h"
#include "monitor/alert/queue_internal.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define RETRY_DELAY_MAX            span_s(900)
#define HOLD_MAX                   span_s(35)
#define TURN_GRACE                 span_s(5)
#define CLOCK_SETBACK_TOLERANCE_US 1000000LL
#define RETRY_AFTER_MAX            span_s(3600)
/* Beyond the rate limit, lost redundancy is reported at this interval. */
#define REDUNDANCY_INTERVAL span_s(60)
/* How long to keep retrying a single mail recipient, or a rejected notification that reports no open incident. Mail
 * servers give up after the same time (RFC 5321 4.5.4.1). */
#define RETRY_LIMIT_US (5 * 86400000000LL)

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

const struct config_alert *alert_queue_find_alert(const struct alert_queue *queue, const char *name)
{
        for (size_t i = 0; i < queue->config->alert_count; i++)
                if (strcmp(queue->config->alert[i].name, name) == 0)
                        return &queue->config->alert[i];
        return nullptr;
}

static struct alert_destination *find_or_add_destination(struct alert_queue *queue, const char *name,
                                                         const char *only)
{
        struct alert_destination *dest = queue->destinations;

        while (dest != nullptr && (strcmp(dest->name, name) != 0 || strcmp(dest->recipient, only) != 0))
                dest = dest->next;
        if (dest != nullptr)
                return dest;
        dest = calloc(1, sizeof(*dest));
        if (dest == nullptr)
                return nullptr;
        dest->queue = queue;
        text_copy(dest->name, sizeof(dest->name), name);
        text_copy(dest->recipient, sizeof(dest->recipient), only);
        dest->next = queue->destinations;
        queue->destinations = dest;
        return dest;
}

/* --- Pending notifications --- */

static void schedule_delivery(struct alert_queue *queue, span after);

static void record_dropped_notification(struct alert_destination *dest)
{
        dest->dropped++;
        dest->dropped_at = instant_now();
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
                        list[count++] = alert_pending_from_notification(r->key, r->seq, &n);
        }
        alert_pending_sort(list, count);
        return count;
}

/* Returns the alert with the most pending notifications. NULL stands for the alerts that are not configured. */
static const struct config_alert *find_longest_backlog(const struct alert_queue *queue)
{
        size_t count[ALERTS_MAX + 1] = {0}, longest = 0;
        const struct alert_record *r;
        struct notification n;

        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));) {
                if (!read_notification(r, &n))
                        continue;
                const struct config_alert *a = alert_queue_find_alert(queue, n.alert);
                size_t i = a ? (size_t)(a - queue->config->alert) : ALERTS_MAX;
                if (++count[i] > count[longest])
                        longest = i;
        }
        return longest < ALERTS_MAX ? &queue->config->alert[longest] : nullptr;
}

/* Makes room for another notification. A broken destination must not displace the notifications of the others. */
static void drop_least_important_notification(struct alert_queue *queue)
{
        const struct config_alert *a = find_longest_backlog(queue);
        const struct alert_record *r, *victim = nullptr;
        struct notification n, drop = {0};

        for (struct alert_cursor at = {queue->alert_state, ALERT_RECORD_NOTIFICATION};
             (r = alert_state_next(&at));)
                if (read_notification(r, &n) && alert_queue_find_alert(queue, n.alert) == a &&
                    (victim == nullptr || notification_has_lower_priority(&n, &drop))) {
                        victim = r;
                        drop = n;
                }
        if (victim == nullptr)
                return;
        log_error(
                "alert %s: the queue of undelivered alerts is full (%d messages), so one alert%s%s was dropped. The dropped alert was \"%s %s: %s\"",
                drop.alert, ALERT_QUEUE_CAPACITY, drop.recipient[0] ? " for " : "", drop.recipient,
                config_alert_event_name(drop.event), drop.subject, drop.text);
        struct alert_destination *dest = find_or_add_destination(queue, drop.alert, "");
        if (dest != nullptr)
                record_dropped_notification(dest);
        alert_state_erase(queue->alert_state, victim->key, wall_clock_seconds());
}

bool alert_queue_knows(const struct alert_queue *queue, const char *id)
{
        uint64_t key = alert_state_key(ALERT_RECORD_NOTIFICATION, id);

        return alert_state_get(queue->alert_state, key) != nullptr ||
               alert_state_is_erased(queue->alert_state, key);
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
        if (alert_queue_knows(queue, id ? id : unique))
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
        /* The caller may queue many more, or be in the middle of a reload. */
        schedule_delivery(queue, SPAN_ZERO);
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
        for (char **name = a->subjects; name != nullptr && *name != nullptr; name++) {
                size_t n = strlen(*name);
                if (strncmp(*name, subject, n) == 0 && (subject[n] == '\0' || subject[n] == ':'))
                        return true;
        }
        return a->subjects == nullptr;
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

        if (r != nullptr)
                (void)delivery_history_decode(r->bytes, r->size, &s);
        return s;
}

static void write_delivery_history(struct alert_queue *queue, const char *alert,
                                   const struct delivery_history *history)
{
        uint8_t bytes[DELIVERY_HISTORY_RECORD_MAX];

        alert_state_put(queue->alert_state, alert_state_key(ALERT_RECORD_DELIVERY_HISTORY, alert),
                        ALERT_RECORD_DELIVERY_HISTORY, bytes, delivery_history_encode(history, bytes),
                        wall_clock_seconds());
}

/* A quarter of the limit is reserved for failures. Otherwise the many notifications that a large cluster produces at
 * startup could delay a warning shortly afterwards. A pager escalates until it gets the end, so that is not limited. */
span alert_queue_rate_limit_delay(const struct alert_queue *queue, const struct config_alert *a,
                                  enum alert_urgency urgency)
{
        const struct delivery_history s = read_delivery_history(queue, a->name);
        int64_t now = instant_wall_clock_us();
        int most = urgency == URGENCY_INFORMATION ? a->most - a->most / 4 : a->most;
        span wait = delivery_history_wait_time(&s, most, a->most_window, now);

        if (urgency == URGENCY_REDUNDANCY)
                return span_min(wait, delivery_history_wait_time(&s, 1, REDUNDANCY_INTERVAL, now));
        return urgency == URGENCY_OUTAGE || (urgency == URGENCY_INFORMATION && config_alert_is_pager(a))
                       ? SPAN_ZERO
                       : wait;
}

static void record_delivery(struct alert_destination *dest, bool is_informational)
{
        const struct config_alert *a = alert_queue_find_alert(dest->queue, dest->name);
        struct delivery_history s = read_delivery_history(dest->queue, dest->name);

        if (a == nullptr)
                return;
        if (!is_informational || !config_alert_is_pager(a))
                delivery_history_add(&s, instant_wall_clock_us(), a->most_window);
        s.paused_until_us = 0;
        write_delivery_history(dest->queue, dest->name, &s);
}

/* Makes all nodes wait for the time that the receiver has requested. Zero ends the wait. */
static void set_pause(struct alert_queue *queue, const char *alert, span pause)
{
        struct delivery_history s = read_delivery_history(queue, alert);

        if (pause.us == 0 && s.paused_until_us == 0)
                return;
        s.paused_until_us = pause.us ? instant_wall_clock_us() + span_min(pause, RETRY_AFTER_MAX).us : 0;
        write_delivery_history(queue, alert, &s);
        queue->hooks.on_change(queue->hooks.user);
}

static span get_remaining_pause(const struct alert_destination *dest)
{
        int64_t left =
                read_delivery_history(dest->queue, dest->name).paused_until_us - instant_wall_clock_us();

        /* A much longer time means that the clock was set back. */
        return left > 0 && left < 2 * RETRY_AFTER_MAX.us ? span_us(left) : SPAN_ZERO;
}

static void handle_temporary_failure(struct alert_destination *dest, const char *why)
{
        struct alert_queue *queue = dest->queue;
        char text[DELIVERY_REASON_SIZE + 96], wait[DURATION_TEXT_SIZE];
        span pause = get_remaining_pause(dest);

        dest->retry_delay = dest->retry_delay.us == 0
                                    ? queue->first_retry_delay
                                    : span_min(span_multiply(dest->retry_delay, 2), RETRY_DELAY_MAX);
        dest->retry_at = instant_add(instant_now(), dest->retry_delay);
        snprintf(text, sizeof(text), "%s; not delivered, retrying in %s", why,
                 duration_format(span_max(dest->retry_delay, pause), wait));
        if (strcmp(dest->last_error, why) != 0)
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, text);
        else
                log_info("alert %s: %s", dest->name, text);
        text_copy(dest->last_error, sizeof(dest->last_error), why);
        /* A larger batch is kept, so that its retry is the same mail with the same Message-ID. */
        if (dest->count == 1)
                dest->count = 0;
        if (pause.us > 0)
                give_turn(dest, queue->leader);
        else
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

                if (r == nullptr || !read_notification(r, &n))
                        continue;
                open_keys_note_delivery(queue, &n);
                for (const char *at = left; *at != '\0';
                     at += strcspn(at, "\n") + (strchr(at, '\n') != nullptr)) {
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

/* Returns 0 if the notification has not been refused, and otherwise a number that is highest for the latest. */
static size_t find_refusal(const struct alert_destination *dest, uint64_t key)
{
        size_t i = dest->refused_count;

        while (i > 0 && dest->refused[i - 1] != key)
                i--;
        return i;
}

static void record_refusal(struct alert_destination *dest, uint64_t key)
{
        size_t kept = 0;

        for (size_t i = 0; i < dest->refused_count && kept + 1 < ARRAY_SIZE(dest->refused); i++)
                if (dest->refused[i] != key && alert_state_get(dest->queue->alert_state, dest->refused[i]))
                        dest->refused[kept++] = dest->refused[i];
        dest->refused[kept] = key;
        dest->refused_count = kept + 1;
}

/* Replaces the batch with the notification that has not been tried for longest. Returns false if there is none. */
static bool choose_other_notification(struct alert_destination *dest, const struct config_alert *a)
{
        struct alert_pending list[ALERT_QUEUE_CAPACITY];
        size_t count = collect_pending_notifications(dest, list), oldest = dest->refused_count;

        for (size_t i = 0; i < count; i++) {
                size_t refusal = find_refusal(dest, list[i].key);

                if (refusal < oldest && alert_pending_may_overtake(list, i, instant_wall_clock_us()) &&
                    alert_queue_rate_limit_delay(dest->queue, a, list[i].urgency).us == 0) {
                        oldest = refusal;
                        dest->batch[0] = list[i].key;
                }
        }
        return oldest < dest->refused_count;
}

/* Handles a failure that may concern either the destination or only the notification. Each retry begins with the
 * first notification, so that a repaired destination gets all in order. If that fails again, one other is tried. */
static void handle_refusal(struct alert_destination *dest, const struct config_alert *a, const char *why)
{
        bool is_repeated = find_refusal(dest, dest->batch[0]) > 0;

        record_refusal(dest, dest->batch[0]);
        dest->may_accept_others = true;
        dest->omit_text = false;
        dest->overtakes = is_repeated && !dest->overtakes && dest->queue->role != ALERT_QUEUE_STANDBY &&
                          choose_other_notification(dest, a);
        if (dest->overtakes)
                alert_queue_deliver_due(dest->queue);
        else
                handle_temporary_failure(dest, why);
}

/* Erases the notifications that the delivered one has overtaken and made obsolete. */
static void erase_superseded_notifications(struct alert_destination *dest)
{
        struct alert_pending list[ALERT_QUEUE_CAPACITY];
        size_t count = collect_pending_notifications(dest, list), delivered = 0;

        while (delivered < count && list[delivered].key != dest->batch[0])
                delivered++;
        for (size_t i = 0; delivered < count && i < delivered; i++)
                if (alert_pending_supersedes(&list[delivered], &list[i]))
                        alert_state_erase(dest->queue->alert_state, list[i].key, wall_clock_seconds());
}

/* Returns whether the batch is the first notification, is very old, and is not the last report of a failure. */
static bool has_batch_expired(const struct alert_destination *dest)
{
        struct alert_pending list[ALERT_QUEUE_CAPACITY];
        size_t count = collect_pending_notifications(dest, list);

        if (count == 0 || list[0].key != dest->batch[0] ||
            instant_wall_clock_us() - list[0].wall_us <= RETRY_LIMIT_US)
                return false;
        for (size_t i = 1; i < count; i++)
                if (alert_pending_supersedes(&list[i], &list[0]))
                        return true;
        return list[0].event & INFORMATIONAL_TYPES;
}

/* Handles a message that the recipient has rejected for its content. Each call takes one step. A batch is halved, in
 * order to find the offending notification. A single notification is retried without its text. If that is rejected
 * too, the destination is probably broken, so the notification stays queued. */
static void handle_rejection(struct alert_destination *dest, const struct config_alert *a, const char *why)
{
        struct alert_queue *queue = dest->queue;
        char text[DELIVERY_REASON_SIZE + 96];

        log_info("alert %s: %s; the recipient rejected a message that contained %zu alert(s)", dest->name,
                 why, dest->count);
        dest->batch_limit = (dest->count + 1) / 2;
        if (dest->count > 1) {
                dest->count = 0;
        } else if (!dest->omit_text) {
                dest->omit_text = true;
        } else if (!has_batch_expired(dest)) {
                handle_refusal(dest, a, why);
                return;
        } else {
                text_format(text, sizeof(text), "%s; the notification is five days old, and was dropped",
                            why);
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, text);
                record_dropped_notification(dest);
                finish_batch(dest, "");
                queue->hooks.on_change(queue->hooks.user);
        }
        alert_queue_deliver_due(queue);
}

static void handle_success(struct alert_destination *dest, const char *why, const char *left)
{
        struct alert_queue *queue = dest->queue;
        const struct alert_record *first = alert_state_get(queue->alert_state, dest->batch[0]);
        struct notification n;
        bool is_informational = first && read_notification(first, &n) && notification_is_informational(&n);

        if (dest->omit_text)
                queue->hooks.on_delivery_event(
                        queue->hooks.user, dest->name,
                        "delivered in shortened form, without the details, because the recipient rejected the full alert");
        else if (why[0] != '\0')
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, why);
        else if (dest->last_error[0] != '\0')
                queue->hooks.on_delivery_event(queue->hooks.user, dest->name, "delivered after retrying");
        if (dest->omit_text || dest->last_error[0])
                dest->batch_limit = 0;
        if (dest->overtakes)
                erase_superseded_notifications(dest);
        finish_batch(dest, left);
        dest->last_error[0] = '\0';
        dest->retry_delay = SPAN_ZERO;
        dest->dropped = 0;
        record_delivery(dest, is_informational);
        if (queue->role == ALERT_QUEUE_STANDBY)
                give_turn(dest, queue->self);
        queue->hooks.on_change(queue->hooks.user);
        alert_queue_deliver_due(queue);
}

static void on_delivery_done(void *user, enum delivery_result end, const char *why, const char *details)
{
        struct alert_destination *dest = user;
        const struct config_alert *a = alert_queue_find_alert(dest->queue, dest->name);

        assert(a); /* A reload aborts the deliveries of removed alerts. */
        dest->delivery = nullptr;
        dest->may_accept_others = false;
        if (end == DELIVERY_SUCCEEDED) {
                handle_success(dest, why, details);
        } else if (end == DELIVERY_REJECTED) {
                handle_rejection(dest, a, why);
        } else if (a->argv && dest->count == 1) {
                handle_refusal(dest, a, why);
        } else {
                set_pause(dest->queue, dest->name, delivery_parse_retry_after(details));
                handle_temporary_failure(dest, why);
        }
}

/* Reads the notifications of the current batch and returns their number. Removes from the batch those that
 * another node has delivered or has become responsible for. */
static size_t read_batch_notifications(struct alert_destination *dest,
                                       struct notification notice[static DELIVERY_BATCH_MAX])
{
        size_t count = 0;

        for (size_t i = 0; i < dest->count; i++) {
                const struct alert_record *r = alert_state_get(dest->queue->alert_state, dest->batch[i]);

                if (r != nullptr && should_deliver_locally(dest->queue, r) &&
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
        for (size_t i = 0; i < setup.count; i++)
                open_keys_note_attempt(queue, a, &notice[i]);
        if (dest->omit_text) {
                notice[0].summary[0] = '\0';
                text_copy(
                        notice[0].text, sizeof(notice[0].text),
                        "details omitted, because the recipient rejected the text of this alert; see 'haven events'");
        }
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

/* Ends the retry delay for a new outage, and for any new notification that the destination might accept. */
static void expedite_new_notifications(struct alert_destination *dest, const struct alert_pending *list,
                                       size_t count)
{
        for (const struct alert_pending *p = list; p < list + count; p++) {
                if (p->sequence <= dest->known_sequence)
                        continue;
                if (p->urgency == URGENCY_OUTAGE) {
                        dest->retry_delay = SPAN_ZERO;
                        dest->count = 0;
                } else if (dest->may_accept_others) {
                        dest->retry_at = INSTANT_LONG_AGO;
                }
        }
}

/* Returns how much longer to wait for further notifications. `list` is sorted, and not empty. */
static span get_gather_delay(const struct alert_queue *queue, const struct config_alert *a,
                             const struct alert_pending *list, size_t count)
{
        int64_t now = instant_wall_clock_us(), age = now - alert_pending_oldest_time(list, count);
        int64_t left = a->gather.us - age;

        /* A notification can lie slightly in the future, for example if another node has queued it. */
        if (a->gather.us == 0 || age <= -a->gather.us)
                return SPAN_ZERO;
        if (list[0].urgency == URGENCY_OUTAGE)
                age = MAX(age, now - list[0].since_us);
        if (queue->hold && config_alert_reports_all_incidents(a))
                left = MAX(left, HOLD_MAX.us - age);
        return span_us(MAX(left, 0));
}

static void form_batch(struct alert_destination *dest, const struct alert_pending *list, size_t count)
{
        for (size_t i = 0; i < count; i++)
                dest->batch[i] = list[i].key;
        dest->count = count;
        dest->omit_text = dest->overtakes = false;
        dest->first_key = list[0].key;
        dest->known_sequence = alert_state_sequence(dest->queue->alert_state);
}

/* A connection that was delayed by a network fault could otherwise report a failure after another node has reported
 * its end. A program is left to finish. */
static void abort_if_delivered_elsewhere(struct alert_destination *dest, const struct config_alert *a)
{
        for (size_t i = 0; i < dest->count; i++)
                if (alert_state_get(dest->queue->alert_state, dest->batch[i]))
                        return;
        if (dest->delivery == nullptr || a->argv)
                return;
        delivery_abort(dest->delivery);
        dest->delivery = nullptr;
        dest->count = 0;
}

/* Starts a delivery to the destination `dest` if one is due. Returns the time until the next delivery is due, or
 * zero if no timer is needed. */
static span deliver_if_due(struct alert_destination *dest, const struct config_alert *a)
{
        static struct alert_pending list[ALERT_QUEUE_CAPACITY];
        struct alert_queue *queue = dest->queue;
        instant now = instant_now();
        struct notification unused[DELIVERY_BATCH_MAX];
        size_t most = MIN(delivery_max_batch_size(a), dest->batch_limit ? dest->batch_limit : SIZE_MAX);

        abort_if_delivered_elsewhere(dest, a);
        if (dest->delivery != nullptr)
                return SPAN_ZERO;
        if (!has_turn(dest, a, now))
                return queue->role == ALERT_QUEUE_LEADER ? span_s(1) : SPAN_ZERO;
        /* The leader's retry delay also paces the other nodes. It ends when one of them has delivered. */
        if (queue->role == ALERT_QUEUE_STANDBY || !alert_state_get(queue->alert_state, dest->first_key))
                dest->retry_delay = SPAN_ZERO;
        size_t waiting = collect_pending_notifications(dest, list);
        if (waiting == 0) {
                dest->count = dest->batch_limit = 0;
                if (queue->role == ALERT_QUEUE_STANDBY)
                        give_turn(dest, queue->leader);
                return SPAN_ZERO;
        }
        expedite_new_notifications(dest, list, waiting);
        /* A reload can have changed the alert to a type that allows fewer notifications per message. */
        bool is_new_batch = dest->count > most || read_batch_notifications(dest, unused) == 0;
        span wait = get_remaining_pause(dest);
        if (dest->retry_delay.us > 0 && instant_before(now, dest->retry_at))
                wait = span_max(wait, span_between(now, dest->retry_at));
        if (is_new_batch)
                wait = span_max(wait, alert_queue_rate_limit_delay(queue, a, list[0].urgency));
        if (is_new_batch && waiting < most)
                wait = span_max(wait, get_gather_delay(queue, a, list, waiting));
        if (wait.us > 0)
                return span_max(wait, span_ms(1));
        if (is_new_batch)
                form_batch(dest, list, MIN(waiting, most));
        deliver_batch(dest, a);
        return SPAN_ZERO;
}

/* Ensures that a delivery state (`struct alert_destination`) exists for each alert, and for each mail
 * recipient that is retried separately. Also gives up on the notifications for such a recipient once they are
 * older than RETRY_LIMIT_US. */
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
                        if (instant_wall_clock_us() - n.wall_us > RETRY_LIMIT_US)
                                alert_state_erase(queue->alert_state, r->key, wall_clock_seconds());
                }
        }
}

void alert_queue_deliver_due(struct alert_queue *queue)
{
        span soonest = SPAN_ZERO;

        update_destinations(queue);
        for (struct alert_destination *dest = queue->destinations; dest != nullptr; dest = dest->next) {
                const struct config_alert *a = alert_queue_find_alert(queue, dest->name);
                span wait = a != nullptr ? deliver_if_due(dest, a) : SPAN_ZERO;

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
        for (struct alert_destination *dest = queue->destinations; dest != nullptr; dest = dest->next)
                if (dest->delivery == nullptr) {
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

        if (queue == nullptr || !text_copy(queue->program, sizeof(queue->program), program)) {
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
        if (queue == nullptr)
                return;
        while (queue->destinations != nullptr) {
                struct alert_destination *dest = queue->destinations;

                queue->destinations = dest->next;
                if (dest->delivery != nullptr)
                        delivery_abort(dest->delivery);
                free(dest);
        }
        free(queue->open_keys);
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

                if (!read_notification(r, &n) || alert_queue_find_alert(queue, n.alert) == nullptr)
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
        for (struct alert_destination **at = &queue->destinations, *t; (t = *at) != nullptr;) {
                if (alert_queue_find_alert(queue, t->name) != nullptr) {
                        at = &t->next;
                        continue;
                }
                *at = t->next;
                if (t->delivery != nullptr)
                        delivery_abort(t->delivery);
                free(t);
        }
}

void alert_queue_retry_now(struct alert_queue *queue, const char *alert)
{
        for (size_t i = 0; !alert && i < queue->config->alert_count; i++)
                set_pause(queue, queue->config->alert[i].name, SPAN_ZERO);
        for (struct alert_destination *dest = queue->destinations; dest != nullptr; dest = dest->next)
                if (dest->retry_delay.us > 0 && (alert == nullptr || strcmp(dest->name, alert) == 0))
                        dest->retry_at = INSTANT_LONG_AGO;
        schedule_delivery(queue, span_ms(1));
}

void alert_queue_reload(struct alert_queue *queue, const struct config *config, int self)
{
        queue->config = config;
        queue->self = self;
        erase_orphaned_records(queue);
        free_removed_destinations(queue);
        alert_queue_retry_now(queue, nullptr);
}

void alert_queue_set_retry_delay(struct alert_queue *queue, span first)
{
        queue->first_retry_delay = first;
}
