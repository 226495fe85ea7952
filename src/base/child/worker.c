/* Implements a worker thread that exchanges requests and completions with the libuv event loop through two
 * eventfds. */
#include "base/child/worker.h"

#include "base/cleanup.h"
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
        struct loop_watch *done_watch;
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

static void destroy_worker(struct worker_thread *worker)
{
        cleanup_close(&worker->request_fd);
        cleanup_close(&worker->done_fd);
        free(worker);
}

static void *run_worker_thread(void *argument)
{
        struct worker_thread *worker = argument;
        struct sched_param scheduling = {.sched_priority = worker->setup.priority};
        eventfd_t count;

        pthread_setschedparam(pthread_self(), worker->setup.policy, &scheduling);
        while (eventfd_read(worker->request_fd, &count) == 0 && !worker->stopping) {
                worker->setup.work(worker->setup.user);
                signal_eventfd(worker->done_fd);
        }
        if (worker->detached)
                destroy_worker(worker);
        return nullptr;
}

static void on_work_done(void *user, int events)
{
        struct worker_thread *worker = user;
        eventfd_t count;

        if (eventfd_read(worker->done_fd, &count) != 0)
                return;
        worker->busy = false;
        if (worker->release)
                worker_abandon(worker, worker->release);
        else
                worker->setup.on_done(worker->setup.user);
}

/* Creates the poll handle and starts the thread. Both eventfds must be open. */
static int start_worker(struct worker_thread *worker)
{
        worker->done_watch =
                loop_watch_new(worker->setup.loop, worker->done_fd, UV_READABLE, on_work_done, worker);
        if (!worker->done_watch)
                return -ENOMEM;
        int error = -pthread_create(&worker->thread, nullptr, run_worker_thread, worker);
        if (error)
                loop_watch_free(worker->done_watch);
        return error;
}

int worker_new(const struct worker_setup *setup, struct worker_thread **ret_worker)
{
        struct worker_thread *worker = calloc(1, sizeof(*worker));
        int error;

        if (!worker)
                return -ENOMEM;
        worker->setup = *setup;
        worker->request_fd = eventfd(0, EFD_CLOEXEC);
        worker->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        error = worker->request_fd == -1 || worker->done_fd == -1 ? -errno : start_worker(worker);
        if (error) {
                destroy_worker(worker);
                return error;
        }
        *ret_worker = worker;
        return 0;
}

bool worker_free(struct worker_thread *worker)
{
        bool idle;

        if (!worker)
                return true;
        idle = !worker->busy;
        worker->stopping = true;
        signal_eventfd(worker->request_fd);
        pthread_join(worker->thread, nullptr);
        loop_watch_free(worker->done_watch);
        destroy_worker(worker);
        return idle;
}

void worker_abandon(struct worker_thread *worker, void (*release)(void *user))
{
        void *user = worker->setup.user;

        worker->release = release;
        if (worker->busy)
                return;
        loop_watch_free(worker->done_watch);
        pthread_detach(worker->thread);
        worker->stopping = worker->detached = true;
        signal_eventfd(worker->request_fd); /* The thread can free `worker` at any time after this call. */
        release(user);
}

bool worker_is_busy(const struct worker_thread *worker)
{
        return worker->busy;
}

void worker_request_run(struct worker_thread *worker)
{
        assert(!worker->busy);
        worker->busy = true;
        signal_eventfd(worker->request_fd);
}
