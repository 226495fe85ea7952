/* The alert queue of haven-core: stores notifications in the replicated alert state, batches them, applies
 * the rate limit and retries failed deliveries. */
#include "monitor/alert/alert_queue.h"

#include "monitor/alert/alert_queue_internal.h"
#include "monitor/alert/delivery_history.h"
#include "base/duration.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RETRY_MOST    span_s(900)
#define CLOCK_STEP_US 1000000LL
/* How long delivery is retried for a mail recipient that the server deferred while accepting the other
 * recipients. Mail servers give up after the same time (RFC 5321 4.5.4.1). */
#define ALONE_MOST_US (5 * 86400000000LL)

/* Returns the timestamp for a new notification. The timestamps of one node keep increasing even if its clock
 * is set back by less than CLOCK_STEP_US. */
static int64_t next_us(struct desk *d)
{
        int64_t now = wall_now_us();

        if (now <= d->newest_us && d->newest_us - now < CLOCK_STEP_US)
                now = d->newest_us + 1;
        d->newest_us = now;
        return now;
}

static uint32_t wall_s(void)
{
        return (uint32_t)(wall_now_us() / 1000000);
}

const struct config_alert *desk_find_alert(const struct desk *d, const char *name)
{
        for (size_t i = 0; i < d->config->alert_count; i++)
                if (strcmp(d->config->alert[i].name, name) == 0)
                        return &d->config->alert[i];
        return NULL;
}

static struct teller *teller_of(struct desk *d, const char *name, const char *only)
{
        struct teller *t = d->teller;

        while (t != NULL && (strcmp(t->name, name) != 0 || strcmp(t->only, only) != 0))
                t = t->next;
        if (t != NULL)
                return t;
        t = calloc(1, sizeof(*t));
        if (t == NULL)
                return NULL;
        t->desk = d;
        text_copy(t->name, sizeof(t->name), name);
        text_copy(t->only, sizeof(t->only), only);
        t->next = d->teller;
        d->teller = t;
        return t;
}

/* --- Pending notifications --- */

static void count_dropped(struct teller *t)
{
        t->dropped++;
        t->dropped_at = instant_now();
}

static bool read_notice(const struct board_record *r, struct notice *ret_notice)
{
        return notice_decode(r->bytes, r->n, ret_notice) == 0;
}

/* Returns true if this node is responsible for delivering the notification. */
static bool is_ours(const struct desk *d, const struct board_record *r)
{
        switch (d->role) {
        case DESK_WAITS: return false;
        case DESK_LEADS: return true;
        case DESK_ALONE: return r->from == -1 && !board_shared(d->board, r);
        }
        return false;
}

/* Fills `list` with the pending notifications of `t` that this node must deliver, the most urgent first.
 * Returns their number. */
static size_t collect(const struct teller *t, struct waiting list[static DESK_NOTICES_MAX])
{
        const struct desk *d = t->desk;
        const struct board_record *r;
        size_t count = 0;

        for (uint64_t from = 0; (r = board_next(d->board, BOARD_NOTICE, from)) != NULL; from = r->key + 1) {
                struct notice n;

                if (read_notice(r, &n) && strcmp(n.alert, t->name) == 0 && strcmp(n.only, t->only) == 0 &&
                    is_ours(d, r) && count < DESK_NOTICES_MAX)
                        list[count++] = waiting_of(r->key, &n);
        }
        waiting_sort(list, count);
        return count;
}

/* Drops the least important notification to make room for another. Retries for a single mail recipient are
 * dropped first, then old informational notifications, then the oldest failure. */
static void make_room(struct desk *d)
{
        const struct board_record *r, *least = NULL;
        struct notice n, drop = {0};

        for (uint64_t from = 0; (r = board_next(d->board, BOARD_NOTICE, from)) != NULL; from = r->key + 1)
                if (read_notice(r, &n) && (least == NULL || notice_matters_less(&n, &drop))) {
                        least = r;
                        drop = n;
                }
        if (least == NULL)
                return;
        log_error(
                "alert %s: the queue of undelivered alerts is full (%d messages), so one alert%s%s was dropped. The dropped alert was \"%s %s: %s\"",
                drop.alert, DESK_NOTICES_MAX, drop.only[0] ? " for " : "", drop.only, alert_on_name(drop.on),
                drop.subject, drop.text);
        struct teller *t = teller_of(d, drop.alert, "");
        if (t != NULL)
                count_dropped(t);
        board_erase(d->board, least->key, wall_s());
}

void desk_take(struct desk *d, int alert, unsigned on, const char *kind, const char *subject,
               const char *text, const char *id)
{
        const struct config_alert *a = &d->config->alert[alert];
        struct notice n = {.on = on, .wall_us = next_us(d)};
        uint8_t bytes[NOTICE_RECORD_MAX];
        uint64_t key = board_key(BOARD_NOTICE, id);

        if (board_get(d->board, key) != NULL || board_is_erased(d->board, key))
                return;
        text_copy(n.alert, sizeof(n.alert), a->name);
        text_copy(n.kind, sizeof(n.kind), kind);
        text_copy(n.subject, sizeof(n.subject), subject);
        text_copy(n.text, sizeof(n.text), text);
        text_clean(n.text);
        text_copy(n.node, sizeof(n.node), d->config->node[d->self].name);
        if (board_count(d->board, BOARD_NOTICE) >= DESK_NOTICES_MAX)
                make_room(d);
        int error = board_put(d->board, key, BOARD_NOTICE, bytes, notice_encode(&n, bytes), wall_s());
        if (error != 0)
                log_error(
                        "alert %s: cannot queue an alert (%s), so it will not be delivered. The lost alert was \"%s %s: %s\"",
                        a->name, strerror(-error), alert_on_name(on), subject, text);
        d->hooks.on_change(d->hooks.user);
        desk_look(d);
}

/* Returns true if the alert's `about` setting selects `subject`. The name of a watch also selects the
 * subjects WATCH:SERVICE. */
static bool is_about(const struct config_alert *a, const char *subject)
{
        for (char **name = a->about; name != NULL && *name != NULL; name++) {
                size_t n = strlen(*name);
                if (strncmp(*name, subject, n) == 0 && (subject[n] == '\0' || subject[n] == ':'))
                        return true;
        }
        return a->about == NULL;
}

void desk_raise(struct desk *d, unsigned on, const char *kind, const char *subject, const char *text,
                const char *id)
{
        char own[160];

        for (int i = 0; i < (int)d->config->alert_count; i++) {
                const struct config_alert *a = &d->config->alert[i];

                /* Skip escalation alerts (setting `unacknowledged`), which fire only when nobody has
                 * acknowledged a failure for some time. Events about nodes and groups are not ongoing
                 * failures and cannot be acknowledged. */
                if ((a->on & on) == 0 || !is_about(a, subject) || a->unacknowledged.us > 0)
                        continue;
                if (id != NULL)
                        snprintf(own, sizeof(own), "%s %s", a->name, id);
                else
                        snprintf(own, sizeof(own), "%s %s %lld.%u", a->name, d->config->node[d->self].name,
                                 (long long)wall_now_us(), ++d->counter);
                desk_take(d, i, on, kind, subject, text, own);
        }
}

/* --- Delivery --- */

static void arm(struct desk *d, span after);

/* Returns the times of the alert's recent deliveries by any node. */
static struct sent read_sent(const struct desk *d, const char *alert)
{
        const struct board_record *r = board_get(d->board, board_key(BOARD_SENT, alert));
        struct sent s = {0};

        if (r != NULL)
                (void)sent_decode(r->bytes, r->n, &s);
        return s;
}

/* Informational notifications (`news`) may use only three quarters of the messages that the rate limit
 * (`most`) allows. The rest is reserved for failures. Otherwise the many notifications that a large cluster
 * produces at startup could delay the report of a node failure shortly afterwards. */
span desk_allowed_in(const struct desk *d, const struct config_alert *a, bool news)
{
        const struct sent s = read_sent(d, a->name);

        return sent_wait(&s, news ? a->most - a->most / 4 : a->most, a->most_window, wall_now_us());
}

static void note_sent(struct teller *t)
{
        struct desk *d = t->desk;
        const struct config_alert *a = desk_find_alert(d, t->name);
        struct sent s = read_sent(d, t->name);
        uint8_t bytes[SENT_RECORD_MAX];

        if (a == NULL)
                return;
        sent_add(&s, wall_now_us(), a->most_window);
        board_put(d->board, board_key(BOARD_SENT, t->name), BOARD_SENT, bytes, sent_encode(&s, bytes),
                  wall_s());
}

static void failed(struct teller *t, const char *why)
{
        struct desk *d = t->desk;
        char text[DELIVER_REASON + 96], wait[DURATION_TEXT];

        t->delay = t->delay.us == 0 ? d->retry_first : span_min(span_times(t->delay, 2), RETRY_MOST);
        t->retry = instant_add(instant_now(), t->delay);
        snprintf(text, sizeof(text), "%s; not delivered, retrying in %s", why,
                 duration_readable(t->delay, wait));
        if (strcmp(t->trouble, why) != 0)
                d->hooks.on_trouble(d->hooks.user, t->name, text);
        else
                log_info("alert %s: %s", t->name, text);
        text_copy(t->trouble, sizeof(t->trouble), why);
        if (t->count == 1)
                /* The batch holds a single notification, so clear it: the retry may then choose a different
                 * notification (see next_of()). A batch of several notifications is kept instead, so that its
                 * retry is the same mail with the same Message-ID. */
                t->count = 0;
        arm(d, t->delay);
}

/* Erases the notifications of the finished batch from the alert state. `left` lists the mail recipients, one
 * per line, that have not received the message yet. For each of these recipients, each notification is queued
 * again as a copy that is addressed to that recipient only. */
static void finish_batch(struct teller *t, const char *left)
{
        struct desk *d = t->desk;
        uint8_t bytes[NOTICE_RECORD_MAX];
        char id[NOTICE_ONLY + 32];

        for (size_t i = 0; i < t->count; i++) {
                const struct board_record *r = board_get(d->board, t->batch[i]);
                struct notice n;

                if (r == NULL || !read_notice(r, &n))
                        continue;
                for (const char *at = left; *at != '\0';
                     at += strcspn(at, "\n") + (strchr(at, '\n') != NULL)) {
                        snprintf(n.only, sizeof(n.only), "%.*s", (int)strcspn(at, "\n"), at);
                        snprintf(id, sizeof(id), "%016llx %s", (unsigned long long)t->batch[i], n.only);
                        if (board_count(d->board, BOARD_NOTICE) < DESK_NOTICES_MAX)
                                board_put(d->board, board_key(BOARD_NOTICE, id), BOARD_NOTICE, bytes,
                                          notice_encode(&n, bytes), wall_s());
                }
                board_erase(d->board, t->batch[i], wall_s());
        }
        t->count = 0;
        t->bare = false;
}

/* Handles a message that the recipient has rejected permanently. Each call takes one step. If the message
 * held several notifications, the batch size is halved, in order to find the notification that causes the
 * rejection. A single rejected notification is retried without its text. If that is rejected too, the
 * notification is dropped. */
static void refused(struct teller *t, const char *why)
{
        struct desk *d = t->desk;
        char text[DELIVER_REASON + 96];

        log_info("alert %s: %s; the recipient permanently rejected a message that contained %zu alert(s)",
                 t->name, why, t->count);
        t->delay = SPAN_ZERO;
        if (t->count > 1) {
                t->most = (t->count + 1) / 2;
                t->count = 0;
        } else if (!t->bare) {
                t->bare = true;
        } else {
                text_format(
                        text, sizeof(text),
                        "%s; the recipient also rejected a shortened alert without the details, so the alert was dropped and will not be retried",
                        why);
                d->hooks.on_trouble(d->hooks.user, t->name, text);
                count_dropped(t);
                t->most = 0;
                finish_batch(t, "");
                d->hooks.on_change(d->hooks.user);
        }
        desk_look(d);
}

static void on_done(void *user, enum delivery_end end, const char *why, const char *left)
{
        struct teller *t = user;
        struct desk *d = t->desk;

        t->delivery = NULL;
        if (end == DELIVERY_LATER) {
                failed(t, why);
                return;
        }
        if (end == DELIVERY_REFUSED) {
                refused(t, why);
                return;
        }
        if (t->bare)
                d->hooks.on_trouble(
                        d->hooks.user, t->name,
                        "delivered in shortened form, without the details, because the recipient rejected the full alert");
        else if (why[0] != '\0')
                d->hooks.on_trouble(d->hooks.user, t->name, why);
        else if (t->trouble[0] != '\0')
                d->hooks.on_trouble(d->hooks.user, t->name, "delivered after retrying");
        if (t->bare)
                t->most = 0;
        finish_batch(t, left);
        t->trouble[0] = '\0';
        t->delay = SPAN_ZERO;
        t->dropped = 0;
        note_sent(t);
        d->hooks.on_change(d->hooks.user);
        desk_look(d);
}

/* Reads the notifications of the current batch and returns their number. Removes from the batch those that
 * another node has delivered or has become responsible for. */
static size_t read_batch(struct teller *t, struct notice notice[static DELIVER_BATCH_MAX])
{
        size_t count = 0;

        for (size_t i = 0; i < t->count; i++) {
                const struct board_record *r = board_get(t->desk->board, t->batch[i]);

                if (r != NULL && is_ours(t->desk, r) && read_notice(r, &notice[count]))
                        t->batch[count++] = t->batch[i];
        }
        t->count = count;
        return count;
}

static void tell(struct teller *t, const struct config_alert *a)
{
        struct desk *d = t->desk;
        struct notice notice[DELIVER_BATCH_MAX];
        char id[24];
        struct delivery_setup setup = {.loop = d->loop,
                                       .config = d->config,
                                       .alert = a,
                                       .program = d->program,
                                       .notice = notice,
                                       .count = read_batch(t, notice),
                                       .id = id,
                                       .dropped = t->dropped,
                                       .on_done = on_done,
                                       .user = t};

        if (setup.count == 0)
                return;
        if (t->bare)
                text_copy(
                        notice[0].text, sizeof(notice[0].text),
                        "details omitted, because the recipient rejected the text of this alert; see 'haven events'");
        snprintf(id, sizeof(id), "%016llx", (unsigned long long)t->batch[0]);
        int error = deliver(&setup, &t->delivery);
        if (error != 0) {
                char why[DELIVER_REASON];
                text_format(why, sizeof(why), "%s%s%s", a->argv ? a->argv[0] : "", a->argv ? ": " : "",
                            strerror(-error));
                failed(t, why);
        }
}

/* Returns the index in `list` of the notification to deliver next. This is normally 0, the most urgent one.
 * While deliveries are failing, the notifications take turns instead, because an alert program that fails for
 * one notification may succeed for another. */
static size_t next_of(const struct teller *t, const struct waiting *list, size_t count)
{
        for (size_t i = 0; i < count && t->delay.us > 0; i++)
                if (waiting_compare(&list[i], &t->passed) > 0)
                        return i;
        return 0;
}

/* Starts a delivery for `t` if one is due. Returns the time until the next delivery is due, or zero if no
 * timer is needed. */
static span teller_look(struct teller *t, const struct config_alert *a)
{
        static struct waiting list[DESK_NOTICES_MAX];
        struct desk *d = t->desk;
        instant now = instant_now(), due = t->delay.us != 0 ? t->retry : INSTANT_LONG_AGO;
        struct notice unused[DELIVER_BATCH_MAX];

        if (t->delivery != NULL)
                return SPAN_ZERO;
        if (t->count > deliver_most(a))
                /* The batch is too large, because a reload has changed the type of the alert. Form a new
                 * batch. */
                t->count = 0;
        if (read_batch(t, unused) == 0) {
                size_t waiting = collect(t, list);
                size_t room = deliver_most(a), most = t->most > 0 && t->most < room ? t->most : room;
                int64_t age = waiting > 0 ? wall_now_us() - waiting_oldest(list, waiting) : 0;

                if (waiting == 0)
                        return SPAN_ZERO;
                if (age >= 0 && age < a->gather.us && waiting < most)
                        due = instant_max(due, instant_add(now, span_us(a->gather.us - age)));
                due = instant_max(due, instant_add(now, desk_allowed_in(d, a, list[0].news)));
                if (!instant_reached(now, due))
                        return span_max(span_between(now, due), span_ms(1));
                size_t first = most == 1 ? next_of(t, list, waiting) : 0;
                t->count = waiting < most ? waiting : most;
                t->bare = false;
                for (size_t i = 0; i < t->count; i++)
                        t->batch[i] = list[first + i].key;
                t->passed = list[first];
        }
        if (!instant_reached(now, due))
                return span_max(span_between(now, due), span_ms(1));
        tell(t, a);
        return SPAN_ZERO;
}

/* Ensures that a delivery state (`struct teller`) exists for each alert, and for each mail recipient that is
 * retried separately. Also gives up on the notifications for such a recipient once they are older than
 * ALONE_MOST_US. */
static void find_tellers(struct desk *d)
{
        const struct board_record *r;
        struct notice n;

        for (size_t i = 0; i < d->config->alert_count; i++)
                (void)teller_of(d, d->config->alert[i].name, "");
        for (uint64_t from = 0; (r = board_next(d->board, BOARD_NOTICE, from)) != NULL;) {
                uint64_t key = r->key;

                if (read_notice(r, &n) && n.only[0] != '\0') {
                        (void)teller_of(d, n.alert, n.only);
                        if (wall_now_us() - n.wall_us > ALONE_MOST_US)
                                board_erase(d->board, key, wall_s());
                }
                from = key + 1;
        }
}

void desk_look(struct desk *d)
{
        span soonest = SPAN_ZERO;

        if (d->role == DESK_WAITS)
                return;
        find_tellers(d);
        for (struct teller *t = d->teller; t != NULL; t = t->next) {
                const struct config_alert *a = desk_find_alert(d, t->name);
                span wait = a != NULL ? teller_look(t, a) : SPAN_ZERO;

                if (wait.us > 0)
                        soonest = soonest.us > 0 ? span_min(soonest, wait) : wait;
        }
        if (soonest.us > 0)
                arm(d, soonest);
}

static void on_timer(uv_timer_t *timer)
{
        desk_look(timer->data);
}

/* Schedules desk_look() in `after`, unless the timer is already due earlier. */
static void arm(struct desk *d, span after)
{
        uint64_t ms = (uint64_t)span_to_ms(after);

        if (uv_is_active((uv_handle_t *)d->timer) && uv_timer_get_due_in(d->timer) <= ms)
                return;
        uv_update_time(d->loop);
        uv_timer_start(d->timer, on_timer, ms, 0);
}

void desk_role(struct desk *d, enum desk_role role)
{
        if (d->role == role)
                return;
        d->role = role;
        /* Discard the batches and retry delays of the previous role. The new role covers different
         * notifications, and a delivery that failed before may succeed. */
        for (struct teller *t = d->teller; t != NULL; t = t->next)
                if (t->delivery == NULL) {
                        t->count = 0;
                        t->delay = SPAN_ZERO;
                }
        desk_look(d);
}

/* --- Creation, reload and destruction --- */

int desk_new(uv_loop_t *loop, const struct config *config, int self, struct board *board, const char *program,
             const struct desk_hooks *hooks, struct desk **ret_desk)
{
        struct desk *d = calloc(1, sizeof(*d));

        if (d == NULL)
                return -ENOMEM;
        d->timer = calloc(1, sizeof(*d->timer));
        if (d->timer == NULL || !text_copy(d->program, sizeof(d->program), program)) {
                free(d->timer);
                free(d);
                return -ENOMEM;
        }
        d->loop = loop;
        d->board = board;
        d->hooks = *hooks;
        d->retry_first = span_s(1);
        desk_reload(d, config, self);
        uv_timer_init(loop, d->timer);
        d->timer->data = d;
        *ret_desk = d;
        return 0;
}

void desk_free(struct desk *d)
{
        if (d == NULL)
                return;
        while (d->teller != NULL) {
                struct teller *t = d->teller;

                d->teller = t->next;
                if (t->delivery != NULL)
                        delivery_release(t->delivery);
                free(t);
        }
        uv_close((uv_handle_t *)d->timer, loop_free_handle);
        free(d);
}

static bool is_sent_of_ours(const struct desk *d, uint64_t key)
{
        for (size_t i = 0; i < d->config->alert_count; i++)
                if (board_key(BOARD_SENT, d->config->alert[i].name) == key)
                        return true;
        return false;
}

/* Erases the pending notifications and the delivery history of alerts that are not in the configuration. */
static void forget_strangers(struct desk *d)
{
        const struct board_record *r;

        for (uint64_t from = 0; (r = board_next(d->board, BOARD_NOTICE, from)) != NULL;) {
                uint64_t key = r->key;
                struct notice n;

                if (!read_notice(r, &n) || desk_find_alert(d, n.alert) == NULL)
                        board_erase(d->board, key, wall_s());
                from = key + 1;
        }
        for (uint64_t from = 0; (r = board_next(d->board, BOARD_SENT, from)) != NULL;) {
                uint64_t key = r->key;

                if (!is_sent_of_ours(d, key))
                        board_erase(d->board, key, wall_s());
                from = key + 1;
        }
}

static void forget_removed_alerts(struct desk *d)
{
        for (struct teller **at = &d->teller, *t; (t = *at) != NULL;) {
                if (desk_find_alert(d, t->name) != NULL) {
                        at = &t->next;
                        continue;
                }
                *at = t->next;
                if (t->delivery != NULL)
                        delivery_release(t->delivery);
                free(t);
        }
}

void desk_retry(struct desk *d, const char *alert)
{
        for (struct teller *t = d->teller; t != NULL; t = t->next)
                if (t->delay.us > 0 && (alert == NULL || strcmp(t->name, alert) == 0)) {
                        t->retry = INSTANT_LONG_AGO;
                        arm(d, span_ms(1));
                }
}

void desk_reload(struct desk *d, const struct config *config, int self)
{
        bool first = d->config == NULL;

        d->config = config;
        d->self = self;
        if (first)
                return;
        forget_strangers(d);
        forget_removed_alerts(d);
        desk_retry(d, NULL);
}

void desk_retry_after(struct desk *d, span first)
{
        d->retry_first = first;
}
