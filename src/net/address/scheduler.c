/* Limits the share of the event loop's time that virtual IPs get.
 *
 * A thousand addresses can have work to do at once. haven-core has real-time priority, and while it is busy
 * it sends no heartbeats. Nothing else runs on its CPU either, such as the thread that saves a vote to disk,
 * or a service. The addresses therefore work in short time slices, and wait in a queue in between. Urgent
 * work, which adds or keeps an address, comes first. */

#include "net/address/address.h"

#include <errno.h>
#include <stdlib.h>

#define URGENT_TIME_SLICE span_ms(10)
#define NORMAL_TIME_SLICE span_ms(3)
#define URGENT_PAUSE_MS   1
#define NORMAL_PAUSE_MS   5

TAILQ_HEAD(vip_work_queue, address);

struct vip_scheduler {
        uv_prepare_t prepare;
        uv_timer_t resume_timer;
        int handles;         /* The number of libuv handles that are not closed yet. */
        instant slice_start; /* When work on virtual IPs began in this loop iteration, or INSTANT_LONG_AGO. */
        /* When urgent work (adding an address or keeping it in the kernel) was last postponed because its
         * time slice was used up. */
        instant urgent_deferred_at;
        /* No address task runs before this time. The pause follows a time slice that urgent work has used
         * up. */
        instant paused_until;
        struct vip_work_queue urgent, normal;
};

static bool is_slice_used_up(struct vip_scheduler *s, instant now, span slice)
{
        if (s->slice_start.us == INSTANT_LONG_AGO.us)
                s->slice_start = now;
        return instant_reached(now, instant_add(s->slice_start, slice));
}

static bool must_defer_urgent_tasks(struct vip_scheduler *s, instant now)
{
        if (instant_before(now, s->paused_until))
                return true;
        if (!is_slice_used_up(s, now, URGENT_TIME_SLICE))
                return false;
        s->urgent_deferred_at = now;
        return true;
}

static bool must_defer_normal_tasks(struct vip_scheduler *s, instant now)
{
        return is_slice_used_up(s, now, NORMAL_TIME_SLICE) || instant_before(now, s->paused_until) ||
               instant_before(now, instant_add(s->urgent_deferred_at, NORMAL_TIME_SLICE));
}

bool vip_should_yield(struct vip_manager *manager)
{
        return must_defer_urgent_tasks(manager->scheduler, instant_now());
}

void vip_scheduler_dequeue(struct address *a)
{
        if (a->queue)
                TAILQ_REMOVE(a->queue, a, queued);
        a->queue = nullptr;
}

static void run_first_queued_address(struct vip_work_queue *queue)
{
        struct address *a = TAILQ_FIRST(queue);

        vip_scheduler_dequeue(a);
        address_run_due_tasks(a);
}

static void on_resume_timer(uv_timer_t *timer)
{
        struct vip_scheduler *s = timer->data;

        while (!TAILQ_EMPTY(&s->urgent) && !must_defer_urgent_tasks(s, instant_now()))
                run_first_queued_address(&s->urgent);
        while (!TAILQ_EMPTY(&s->normal) && !must_defer_normal_tasks(s, instant_now()))
                run_first_queued_address(&s->normal);
}

void vip_scheduler_submit(struct address *a, bool urgent)
{
        struct vip_scheduler *s = a->manager->scheduler;
        struct vip_work_queue *queue = urgent ? &s->urgent : &s->normal;
        instant now = instant_now();

        if (a->queue == queue)
                return;
        vip_scheduler_dequeue(a);
        if (TAILQ_EMPTY(queue) &&
            !(urgent ? must_defer_urgent_tasks(s, now) : must_defer_normal_tasks(s, now))) {
                address_run_due_tasks(a);
                return;
        }
        a->queue = queue;
        TAILQ_INSERT_TAIL(queue, a, queued);
}

/* Runs when the event loop has finished an iteration and is about to wait. Ends the current time slice, and
 * sets the timer that resumes any queued work after a pause. */
static void on_loop_prepare(uv_prepare_t *turn)
{
        struct vip_scheduler *s = turn->data;
        bool urgent = !TAILQ_EMPTY(&s->urgent);

        if (s->slice_start.us != INSTANT_LONG_AGO.us && instant_before(s->slice_start, s->urgent_deferred_at))
                s->paused_until = instant_add(instant_now(), span_ms(URGENT_PAUSE_MS));
        s->slice_start = INSTANT_LONG_AGO;
        if (!urgent && TAILQ_EMPTY(&s->normal))
                return;
        uint64_t ms = urgent ? URGENT_PAUSE_MS : NORMAL_PAUSE_MS;
        uv_update_time(turn->loop);
        if (!uv_is_active((uv_handle_t *)&s->resume_timer) || uv_timer_get_due_in(&s->resume_timer) > ms)
                uv_timer_start(&s->resume_timer, on_resume_timer, ms, 0);
}

int vip_scheduler_new(uv_loop_t *loop, struct vip_scheduler **ret_scheduler)
{
        struct vip_scheduler *s = calloc(1, sizeof(*s));

        if (!s)
                return -ENOMEM;
        s->handles = 2;
        s->slice_start = s->urgent_deferred_at = s->paused_until = INSTANT_LONG_AGO;
        TAILQ_INIT(&s->urgent);
        TAILQ_INIT(&s->normal);
        uv_timer_init(loop, &s->resume_timer);
        uv_prepare_init(loop, &s->prepare);
        s->prepare.data = s->resume_timer.data = s;
        uv_prepare_start(&s->prepare, on_loop_prepare);
        uv_unref((uv_handle_t *)&s->prepare);
        *ret_scheduler = s;
        return 0;
}

static void on_closed(uv_handle_t *handle)
{
        struct vip_scheduler *s = handle->data;

        if (--s->handles == 0)
                free(s);
}

void vip_scheduler_free(struct vip_scheduler *s)
{
        if (!s)
                return;
        uv_close((uv_handle_t *)&s->prepare, on_closed);
        uv_close((uv_handle_t *)&s->resume_timer, on_closed);
}
