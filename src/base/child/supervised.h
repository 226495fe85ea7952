/* Supervises a long-running helper process, such as haven-disk or haven-checker, from the event loop. This
 * module starts the process (child.h), connects a message socket (SOCK_SEQPACKET) to its descriptor 3, cleans
 * up after its exit, and delays its restart. The owner defines the messages and decides whether to restart.
 *
 * No function blocks or invokes a callback. A callback may call any of the functions. */
#pragma once

#include "base/child/child.h"
#include "base/instant.h"

/* The restart policy. The delay begins at `first`, and doubles after each failure until it reaches `max`. */
struct supervised_backoff {
        span first, max;
        /* The delay is reset to `first` if the process has run for this long. Zero disables the reset. */
        span reset_after;
        bool from_start; /* Measure the delay from the previous start instead of from the failure. */
};

struct supervised_setup {
        uv_loop_t *loop;
        struct supervised_backoff backoff;
        bool child_socket_nonblocking; /* Set O_NONBLOCK on the child's end of the socket. */
        /* Called when the socket is ready; `events` is a mask of UV_READABLE and UV_WRITABLE. If NULL, the
         * socket is not polled, and the owner calls supervised_receive() periodically. */
        void (*on_socket)(void *user, int events);
        /* Optional. Called just before `on_exit` so that the caller can read the helper's last messages,
         * while the process still counts as running. Must not stop the process or free the object that embeds
         * the struct supervised. */
        void (*on_drain)(void *user);
        child_exit_fn *on_exit; /* The process has exited, and the socket has been closed. */
        /* Called when the restart delay has passed. If NULL, the owner polls supervised_may_start(). */
        void (*on_restart)(void *user);
        void *user;
};

/* The state of one supervised helper process. The caller embeds this struct and must not move it. The caller
 * may read the fields from `running` to `delay`; the others are private. */
struct supervised {
        bool running;
        int socket;          /* The parent's end of the message socket, or -1 if it is closed. */
        unsigned generation; /* Changes whenever the socket is closed. */
        instant started;     /* The time of the latest attempt to start the process. */
        span delay;          /* The latest restart delay, or zero if there has been none. */

        struct supervised_setup setup;
        struct child *child;
        struct loop_watch *watch;
        struct loop_timer *timer;
        instant restart_at;
};

/* Initializes `s` without starting a process. Returns 0, or -ENOMEM, which is possible only if
 * setup->on_restart is set. */
int supervised_init(struct supervised *s, const struct supervised_setup *setup);
/* Closes the socket and releases all resources. `s` may be all zeros, and supervised_init() may have failed.
 * A process that has not been stopped is left running. The event loop must run once more to release the
 * handles. */
void supervised_destroy(struct supervised *s);

/* Starts the process, which must not be running, and cancels a pending restart. This module supplies the
 * fields `loop`, `extra_fd`, `on_exit` and `user` of `program`. Returns 0 or a negative errno, like
 * child_start(). */
[[nodiscard]] int supervised_start(struct supervised *s, const struct child_setup *program);
/* Closes the socket, and kills the process group unless the process exits within `grace_ms` (0 kills it
 * immediately). `on_exit` is not called, and a new process may be started at once. Does nothing if no process
 * is running. */
void supervised_stop(struct supervised *s, uint64_t grace_ms);
/* Closes the socket, which asks a helper to exit. `on_exit` reports the exit. */
void supervised_disconnect(struct supervised *s);
/* Sends SIGKILL to the process, if there is one, but not to its process group. `on_exit` reports the exit. */
void supervised_kill(struct supervised *s);
/* Returns the PID, or 0 if the process does not exist or has not been created yet. */
int supervised_pid(const struct supervised *s);

/* Sends one message. Returns 0 or a negative errno, such as -EAGAIN if the socket is full. */
[[nodiscard]] int supervised_send(struct supervised *s, const void *message, size_t size);
/* Receives one message. `flags` are additional flags for recv(2). Returns the length, or 0 if there is no
 * message. At end of file, a polled socket is closed; `on_exit` follows when the process has exited. */
size_t supervised_receive(struct supervised *s, void *buffer, size_t size, int flags);
/* Sets whether `on_socket` is also called when the socket is writable. This is off after each start. */
void supervised_poll_writable(struct supervised *s, bool enabled);

/* Records a failure and schedules the restart according to the backoff. Returns the delay. */
span supervised_restart_later(struct supervised *s);
void supervised_cancel_restart(struct supervised *s);
/* Returns true if no process is running and no restart delay is pending. */
bool supervised_may_start(const struct supervised *s);
/* Returns the restart delay that would apply if the process failed again right after its start. */
span supervised_next_restart_delay(const struct supervised *s);
/* Continues the backoff as if `delay` had been the latest delay. SPAN_ZERO resets the backoff. */
void supervised_set_restart_delay(struct supervised *s, span delay);
