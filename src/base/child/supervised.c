/* Implements the life cycle that all supervised helper processes share: start, socket, exit and restart. */
#include "base/child/supervised.h"

#include "base/handle.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- The socket --- */

static int poll_socket(struct supervised *s)
{
        s->watch = loop_watch_new(s->setup.loop, s->socket, UV_READABLE, s->setup.on_socket, s->setup.user);
        return s->watch ? 0 : -ENOMEM;
}

void supervised_poll_writable(struct supervised *s, bool enabled)
{
        if (s->watch)
                loop_watch_set_events(s->watch, UV_READABLE | (enabled ? UV_WRITABLE : 0));
}

void supervised_disconnect(struct supervised *s)
{
        if (s->socket == -1)
                return;
        loop_watch_free(s->watch);
        s->watch = nullptr;
        close(s->socket);
        s->socket = -1;
        s->generation++;
}

int supervised_send(struct supervised *s, const void *message, size_t size)
{
        if (s->socket == -1)
                return -EPIPE;
        return send(s->socket, message, size, MSG_DONTWAIT | MSG_NOSIGNAL) == -1 ? -errno : 0;
}

size_t supervised_receive(struct supervised *s, void *buffer, size_t size, int flags)
{
        if (s->socket == -1)
                return 0;
        ssize_t n = recv(s->socket, buffer, size, MSG_DONTWAIT | flags);
        if (n > 0)
                return (size_t)n;
        /* A socket at end of file is always readable, so polling it any longer would be a busy loop. */
        if (s->watch && (n == 0 || (errno != EAGAIN && errno != EINTR)))
                supervised_disconnect(s);
        return 0;
}

/* --- The process --- */

static void forget_process(struct supervised *s)
{
        supervised_disconnect(s);
        s->child = nullptr;
        s->running = false;
}

static void on_child_exit(void *user, int status)
{
        struct supervised *s = user;

        s->child = nullptr;
        if (s->setup.on_drain)
                s->setup.on_drain(s->setup.user);
        forget_process(s);
        s->setup.on_exit(s->setup.user, status); /* The callback may free `s`. */
}

int supervised_start(struct supervised *s, const struct child_setup *program)
{
        int type = SOCK_SEQPACKET | SOCK_CLOEXEC | (s->setup.child_socket_nonblocking ? SOCK_NONBLOCK : 0);
        struct child_setup setup = *program;
        int pair[2];

        assert(!s->running);
        supervised_cancel_restart(s);
        s->started = instant_now();
        if (socketpair(AF_UNIX, type, 0, pair) == -1)
                return -errno;
        s->socket = pair[0];
        setup.loop = s->setup.loop;
        setup.extra_fd = pair[1];
        setup.on_exit = on_child_exit;
        setup.user = s;
        int error = s->setup.on_socket ? poll_socket(s) : 0;
        if (!error)
                error = child_start(&setup, &s->child);
        close(pair[1]);
        if (error)
                supervised_disconnect(s);
        s->running = !error;
        return error;
}

void supervised_stop(struct supervised *s, uint64_t grace_ms)
{
        if (!s->child)
                return;
        child_abandon_and_kill(s->child, grace_ms);
        forget_process(s);
}

void supervised_kill(struct supervised *s)
{
        if (s->child)
                (void)child_signal_process(s->child, SIGKILL);
}

int supervised_pid(const struct supervised *s)
{
        return s->child ? child_pid(s->child) : 0;
}

/* --- Restarting --- */

static void on_restart_due(void *user)
{
        struct supervised *s = user;

        s->restart_at = INSTANT_LONG_AGO;
        s->setup.on_restart(s->setup.user);
}

span supervised_next_restart_delay(const struct supervised *s)
{
        return span_min(span_max(span_multiply(s->delay, 2), s->setup.backoff.first), s->setup.backoff.max);
}

void supervised_set_restart_delay(struct supervised *s, span delay)
{
        s->delay = delay;
}

span supervised_restart_later(struct supervised *s)
{
        const struct supervised_backoff *backoff = &s->setup.backoff;
        instant now = instant_now();

        if (backoff->reset_after.us > 0 &&
            instant_reached(now, instant_add(s->started, backoff->reset_after)))
                s->delay = SPAN_ZERO;
        s->delay = supervised_next_restart_delay(s);
        instant due = instant_add(backoff->from_start ? s->started : now, s->delay);
        /* If there is a restart timer, let only that timer end the delay. libuv's clock differs from that of
         * instant_now(), so a separate deadline could disagree with the timer. */
        s->restart_at = s->timer ? INSTANT_NEVER : due;
        if (s->timer)
                loop_timer_set(s->timer, span_between(now, due));
        return s->delay;
}

void supervised_cancel_restart(struct supervised *s)
{
        s->restart_at = INSTANT_LONG_AGO;
        if (s->timer)
                loop_timer_cancel(s->timer);
}

bool supervised_may_start(const struct supervised *s)
{
        return !s->running && instant_reached(instant_now(), s->restart_at);
}

/* --- Setup and shutdown --- */

int supervised_init(struct supervised *s, const struct supervised_setup *setup)
{
        *s = (struct supervised){.setup = *setup, .socket = -1};
        if (!setup->on_restart)
                return 0;
        s->timer = loop_timer_new(setup->loop, on_restart_due, s);
        return s->timer ? 0 : -ENOMEM;
}

void supervised_destroy(struct supervised *s)
{
        if (!s->setup.loop)
                return;
        if (s->child)
                child_detach(s->child);
        forget_process(s);
        loop_timer_free(s->timer);
        s->timer = nullptr;
}
