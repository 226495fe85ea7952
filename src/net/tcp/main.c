/* The main program of haven-tcp, which haven-core starts (ipc.h). */
#include "base/child/sandbox.h"
#include "base/text.h"
#include "net/tcp/tracker.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

/* Segments are read in batches, so that the process does not wake for each connection. */
#define READ_INTERVAL      span_ms(50)
#define READ_INTERVAL_BUSY span_ms(5)

static struct tracker tracker;

static void on_message(void *user, int node, const uint8_t *bytes, size_t n)
{
        struct tracker *t = user;

        if (t->stream[node])
                stream_receive(t->stream[node], bytes, n, t->now);
}

/* Returns false if haven-core has exited. */
static bool read_state(struct tracker *t)
{
        struct tcp_state state;
        ssize_t n;

        while ((n = recv(TCP_CORE_FD, &state, sizeof(state), MSG_DONTWAIT)) == sizeof(state))
                tracker_set_state(t, &state);
        return n == -1 && errno == EAGAIN;
}

/* Sends the messages that are due to the other nodes and to haven-core. Returns when to call again. */
static instant communicate(struct tracker *t)
{
        static struct tcp_report reported;
        static instant status_due;
        struct tcp_report status = {.type = TCP_REPORT_STATUS,
                                    .is_full = t->is_full && t->tap.mode != TAP_OFF};
        bool is_due = instant_reached(t->now, status_due);

        if (is_due)
                status_due = instant_add(t->now, TCP_STATUS_INTERVAL);
        instant next = status_due;
        for (int node = 0; node < NODES_MAX; node++) {
                if (!t->stream[node] || !t->state.links[node])
                        continue;
                if (is_due && t->tap.mode != TAP_OFF)
                        stream_ping(t->stream[node]);
                next = instant_min(next, stream_flush(t->stream[node], t->now));
                status.silent |= (uint32_t)stream_is_silent(t->stream[node], t->now) << node;
        }
        if ((is_due || memcmp(&status, &reported, sizeof(status)) != 0) &&
            send(TCP_CORE_FD, &status, sizeof(status), MSG_NOSIGNAL) != -1)
                reported = status;
        return next;
}

/* Returns 0 when haven-core has exited, or a negative errno. */
static int run(struct tracker *t)
{
        struct pollfd fds[] = {{.fd = t->links.fd[0], .events = POLLIN},
                               {.fd = t->links.fd[1], .events = POLLIN},
                               {.fd = t->tap.fd, .events = POLLIN},
                               {.fd = TCP_CORE_FD, .events = POLLIN}},
                      *tap = &fds[LINK_SOCKETS];
        instant read_at = INSTANT_NEVER;

        for (t->now = instant_now(); read_state(t); t->now = instant_now()) {
                for (int i = 0; i < LINK_SOCKETS; i++)
                        if (fds[i].revents)
                                links_receive(&t->links, fds[i].fd, on_message, t);
                /* The first segment after a pause is read soon, because it might begin a burst. */
                if (tap->revents)
                        read_at = instant_add(t->now, READ_INTERVAL_BUSY);
                if (instant_reached(t->now, read_at) || t->is_in_pass) {
                        unsigned count = tracker_read_tap(t);
                        bool is_busy = count > TAP_FRAMES / 4 || t->tap.mode == TAP_ANSWERS;
                        read_at = count ? instant_add(t->now, is_busy ? READ_INTERVAL_BUSY : READ_INTERVAL)
                                        : INSTANT_NEVER;
                }
                int error = tap_set_mode(&t->tap, tracker_tap_mode(t));
                if (error)
                        return error;
                instant next = instant_min(tracker_run(t), read_at);
                next = instant_min(next, communicate(t));
                tap->fd = instant_before(read_at, INSTANT_NEVER) ? -1 : t->tap.fd;
                if (poll(fds, ARRAY_SIZE(fds), (int)span_to_ms(span_between(instant_now(), next))) == -1)
                        return -errno;
        }
        return 0;
}

int main(void)
{
        char extra;

        if (sodium_init() < 0 ||
            read(STDIN_FILENO, &tracker.setup, sizeof(tracker.setup)) != sizeof(tracker.setup) ||
            read(STDIN_FILENO, &extra, 1) != 0) {
                fprintf(stderr,
                        "haven-tcp is started by havend of the same release, and cannot be run directly\n");
                return EXIT_FAILURE;
        }
        /* The large tables are sparsely used, so huge pages would waste memory. */
        (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
        int error = tracker_open(&tracker);
        if (!error)
                error = sandbox_enter();
        if (error == -EPERM || error == -EACCES || error == -EINVAL || error == -EAFNOSUPPORT ||
            error == -ENOPROTOOPT)
                return TCP_EXIT_UNSUPPORTED;
        if (!error)
                error = run(&tracker);
        if (error)
                fprintf(stderr, "haven-tcp: cannot track TCP connections: %s\n", strerror(-error));
        return error ? EXIT_FAILURE : EXIT_SUCCESS;
}
