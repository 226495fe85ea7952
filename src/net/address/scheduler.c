/* Limits the share of the event loop's time that virtual IPs get.
 *
 * A thousand addresses can have work to do at once. haven-core has real-time priority, and while it is busy
 * it sends no heartbeats. Nothing else runs on its CPU either, such as the thread that saves a vote to disk,
 * or a service. The addresses therefore work in short time slices, and wait in a queue in between. Urgent
 * work, which adds or keeps an address, comes first. */

#include "net/address/address.h"

#include <errno.h>
#include <stdlib.h>

#define URGENT_SPELL   span_ms(10)
#define OTHER_SPELL    span_ms(3)
#define URGENT_REST_MS 1
#define OTHER_REST_MS  5

TAILQ_HEAD(share_queue, address);

struct share {
        uv_prepare_t turn;
        uv_timer_t rest;
        int handles;         /* The number of handles that are not closed yet. */
        instant works_since; /* When work began in this loop iteration, or INSTANT_LONG_AGO. */
        instant pressed_at;  /* When urgent work last had to wait. */
        instant rests_until; /* The end of the pause after a full slice of urgent work. */
        struct share_queue urgent, other;
};

static bool has_worked(struct share *s, instant now, span spell)
{
        if (s->works_since.us == INSTANT_LONG_AGO.us)
                s->works_since = now;
        return instant_reached(now, instant_add(s->works_since, spell));
}

static bool urgent_waits(struct share *s, instant now)
{
        if (instant_before(now, s->rests_until))
                return true;
        if (!has_worked(s, now, URGENT_SPELL))
                return false;
        s->pressed_at = now;
        return true;
}

static bool other_waits(struct share *s, instant now)
{
        return has_worked(s, now, OTHER_SPELL) || instant_before(now, s->rests_until) ||
               instant_before(now, instant_add(s->pressed_at, OTHER_SPELL));
}

bool takeover_rests(struct takeover *t)
{
        return urgent_waits(t->share, instant_now());
}

void share_leave(struct address *a)
{
        if (a->queue)
                TAILQ_REMOVE(a->queue, a, queued);
        a->queue = NULL;
}

static void work_first(struct share_queue *queue)
{
        struct address *a = TAILQ_FIRST(queue);

        share_leave(a);
        address_work(a);
}

static void on_rested(uv_timer_t *timer)
{
        struct share *s = timer->data;

        while (!TAILQ_EMPTY(&s->urgent) && !urgent_waits(s, instant_now()))
                work_first(&s->urgent);
        while (!TAILQ_EMPTY(&s->other) && !other_waits(s, instant_now()))
                work_first(&s->other);
}

void share_work(struct address *a, bool urgent)
{
        struct share *s = a->takeover->share;
        struct share_queue *queue = urgent ? &s->urgent : &s->other;
        instant now = instant_now();

        if (a->queue == queue)
                return;
        share_leave(a);
        if (TAILQ_EMPTY(queue) && !(urgent ? urgent_waits(s, now) : other_waits(s, now))) {
                address_work(a);
                return;
        }
        a->queue = queue;
        TAILQ_INSERT_TAIL(queue, a, queued);
}

/* Runs when the event loop has finished an iteration and is about to wait. Ends the current time slice, and
 * sets the timer that resumes any queued work after a pause. */
static void on_turn(uv_prepare_t *turn)
{
        struct share *s = turn->data;
        bool urgent = !TAILQ_EMPTY(&s->urgent);

        if (s->works_since.us != INSTANT_LONG_AGO.us && instant_before(s->works_since, s->pressed_at))
                s->rests_until = instant_add(instant_now(), span_ms(URGENT_REST_MS));
        s->works_since = INSTANT_LONG_AGO;
        if (!urgent && TAILQ_EMPTY(&s->other))
                return;
        uint64_t ms = urgent ? URGENT_REST_MS : OTHER_REST_MS;
        uv_update_time(turn->loop);
        if (!uv_is_active((uv_handle_t *)&s->rest) || uv_timer_get_due_in(&s->rest) > ms)
                uv_timer_start(&s->rest, on_rested, ms, 0);
}

int share_new(uv_loop_t *loop, struct share **ret_share)
{
        struct share *s = calloc(1, sizeof(*s));

        if (!s)
                return -ENOMEM;
        s->handles = 2;
        s->works_since = s->pressed_at = s->rests_until = INSTANT_LONG_AGO;
        TAILQ_INIT(&s->urgent);
        TAILQ_INIT(&s->other);
        uv_timer_init(loop, &s->rest);
        uv_prepare_init(loop, &s->turn);
        s->turn.data = s->rest.data = s;
        uv_prepare_start(&s->turn, on_turn);
        uv_unref((uv_handle_t *)&s->turn);
        *ret_share = s;
        return 0;
}

static void on_closed(uv_handle_t *handle)
{
        struct share *s = handle->data;

        if (--s->handles == 0)
                free(s);
}

void share_free(struct share *s)
{
        if (!s)
                return;
        uv_close((uv_handle_t *)&s->turn, on_closed);
        uv_close((uv_handle_t *)&s->rest, on_closed);
}
