/* The reports from haven-web to haven-core, and the handover to a new haven-web, which is detected through a
 * PID file. */
#include "tools/web/lifecycle.h"

#include "base/instant.h"
#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PID_FILE          "web.pid"
#define PID_TEXT          12
#define REPORT_EVERY      span_s(5)
#define SUCCESSOR_TIMEOUT span_s(10)
#define SUCCESSOR_POLL_MS 10

static int pid_fd = -1;
static char failure[240];
static instant next_report;
static bool core_gone;
static instant deadline; /* when to stop waiting for a successor, once haven-core is gone */

void lifecycle_open(const char *run_dir)
{
        char path[PATH_MAX];

        text_format(path, sizeof(path), "%s/" PID_FILE, run_dir);
        pid_fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (pid_fd == -1)
                log_warning(
                        "web: the dashboard server cannot open its pid file %s: %s; the dashboard works, but a restart of havend will briefly interrupt it",
                        path, strerror(errno));
}

static void report(void)
{
        const char *text = failure[0] ? failure : "ok";

        (void)send(LIFECYCLE_FD, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
        next_report = instant_add(instant_now(), REPORT_EVERY);
}

void lifecycle_fail(const char *format, ...)
{
        char text[sizeof(failure)];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        log_error("web: %s", text);
        if (failure[0] == '\0')
                text_copy(failure, sizeof(failure), text);
        report();
}

void lifecycle_ready(void)
{
        char text[PID_TEXT];
        size_t n = text_format(text, sizeof(text), "%10d\n", (int)getpid());

        if (pid_fd == -1 || pwrite(pid_fd, text, n, 0) == (ssize_t)n)
                return;
        close(pid_fd);
        pid_fd = -1;
}

static bool has_successor(void)
{
        char text[PID_TEXT] = "";

        return pread(pid_fd, text, sizeof(text) - 1, 0) <= 0 || strtol(text, NULL, 10) != getpid();
}

void lifecycle_core_gone(void)
{
        char byte;
        ssize_t n = recv(LIFECYCLE_FD, &byte, 1, MSG_DONTWAIT);

        /* If haven-core closed the socket with a report still unread, the first recv() fails with ECONNRESET.
         * Try again, because a final packet may still be queued. */
        if (n == -1)
                n = recv(LIFECYCLE_FD, &byte, 1, MSG_DONTWAIT);
        core_gone = true;
        deadline = n > 0 ? INSTANT_LONG_AGO : instant_add(instant_now(), SUCCESSOR_TIMEOUT);
}

int lifecycle_turn(void)
{
        instant now = instant_now();

        if (core_gone)
                return instant_reached(now, deadline) || has_successor() ? -1 : SUCCESSOR_POLL_MS;
        if (instant_reached(now, next_report))
                report();
        return (int)span_to_ms(span_between(now, next_report));
}

bool lifecycle_hands_over(void)
{
        return core_gone && !instant_reached(instant_now(), deadline) && has_successor();
}
