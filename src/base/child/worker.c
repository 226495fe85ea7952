/* Implements a worker thread that exchanges requests and completions with the libuv event loop through two
 * eventfds. */
#include "base/child/worker.h"

#include "base/handle.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct worker_thread {
        struct worker_setup setup;
        pthread_t thread;
        int request_fd, done_fd;
        uv_poll_t *poll; /* Freed after libuv has closed the handle. */
        bool busy, stopping;
        /* The callback that was passed to worker_abandon(); NULL before that call. */
        void (*release)(void *user);
        bool detached; /* The thread is detached and must free this struct. */
};

static void signal_eventfd(int fd)
{
        ssize_t n = eventfd_write(fd, 1);

        assert(n == 0);
}

static void destroy_worker(struct worker_thread *b)
{
        if (b->request_fd != -1)
                close(b->request_fd);
        if (b->done_fd != -1)
                close(b->done_fd);
        free(b);
}

static void *run_worker_thread(void *argument)
{
        struct worker_thread *b = argument;
        struct sched_param scheduling = {.sched_priority = b->setup.priority};
        eventfd_t count;

        pthread_setschedparam(pthread_self(), b->setup.policy, &scheduling);
        while (eventfd_read(b->request_fd, &count) == 0 && !b->stopping) {
                b->setup.work(b->setup.user);
                signal_eventfd(b->done_fd);
        }
        if (b->detached)
                destroy_worker(b);
        return NULL;
}

static void on_work_done(uv_poll_t *poll, int status, int events)
{
        struct worker_thread *b = poll->data;
        eventfd_t count;

        if (eventfd_read(b->done_fd, &count) != 0)
                return;
        b->busy = false;
        if (b->release)
                worker_abandon(b, b->release);
        else
                b->setup.on_done(b->setup.user);
}

/* Creates the poll handle and starts the thread. Both eventfds must be open. */
static int start_worker(struct worker_thread *b)
{
        int error;

        b->poll = malloc(sizeof(*b->poll));
        if (!b->poll)
                return -ENOMEM;
        error = uv_poll_init(b->setup.loop, b->poll, b->done_fd);
        if (error) {
                free(b->poll);
                return error;
        }
        b->poll->data = b;
        error = -pthread_create(&b->thread, NULL, run_worker_thread, b);
        if (error)
                uv_close((uv_handle_t *)b->poll, loop_free_handle);
        else
                uv_poll_start(b->poll, UV_READABLE, on_work_done);
        return error;
}

int worker_new(const struct worker_setup *setup, struct worker_thread **ret_worker)
{
        struct worker_thread *b = calloc(1, sizeof(*b));
        int error;

        if (!b)
                return -ENOMEM;
        b->setup = *setup;
        b->request_fd = eventfd(0, EFD_CLOEXEC);
        b->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        error = b->request_fd == -1 || b->done_fd == -1 ? -errno : start_worker(b);
        if (error) {
                destroy_worker(b);
                return error;
        }
        *ret_worker = b;
        return 0;
}

bool worker_free(struct worker_thread *b)
{
        bool idle;

        if (!b)
                return true;
        idle = !b->busy;
        b->stopping = true;
        signal_eventfd(b->request_fd);
        pthread_join(b->thread, NULL);
        uv_close((uv_handle_t *)b->poll, loop_free_handle);
        destroy_worker(b);
        return idle;
}

void worker_abandon(struct worker_thread *b, void (*release)(void *user))
{
        void *user = b->setup.user;

        b->release = release;
        if (b->busy)
                return;
        uv_close((uv_handle_t *)b->poll, loop_free_handle);
        pthread_detach(b->thread);
        b->stopping = b->detached = true;
        signal_eventfd(b->request_fd); /* The thread can free `b` at any time after this call. */
        release(user);
}

bool worker_is_busy(const struct worker_thread *b)
{
        return b->busy;
}

void worker_request_run(struct worker_thread *b)
{
        assert(!b->busy);
        b->busy = true;
        signal_eventfd(b->request_fd);
}
