/* The reports from haven-web to haven-core, and the handover to a new haven-web, which is detected through a
 * PID file. */
#include "tools/web/lifecycle.h"

#include "base/cleanup.h"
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
#define PID_TEXT_SIZE     12
#define REPORT_INTERVAL   span_s(5)
#define SUCCESSOR_TIMEOUT span_s(10)
#define SUCCESSOR_POLL_MS 10

static int pid_fd = -1;
static char first_error[240];
static instant next_report;
static bool core_disconnected;
/* after haven-core has disconnected: the time at which to exit even if no new haven-web has taken over */
static instant successor_deadline;

void web_lifecycle_init(const char *run_dir)
{
        char path[PATH_MAX];

        text_format(path, sizeof(path), "%s/" PID_FILE, run_dir);
        pid_fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (pid_fd == -1)
                log_warning(
                        "web: the dashboard server cannot open its pid file %s: %s; the dashboard works, but a restart of havend will briefly interrupt it",
                        path, strerror(errno));
}

static void send_status_report(void)
{
        const char *text = first_error[0] ? first_error : "ok";

        (void)send(LIFECYCLE_FD, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
        next_report = instant_add(instant_now(), REPORT_INTERVAL);
}

void web_lifecycle_report_error(const char *format, ...)
{
        char text[sizeof(first_error)];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        log_error("web: %s", text);
        if (first_error[0] == '\0')
                text_copy(first_error, sizeof(first_error), text);
        send_status_report();
}

void web_lifecycle_announce_ready(void)
{
        char text[PID_TEXT_SIZE];
        size_t n = text_format(text, sizeof(text), "%10d\n", (int)getpid());

        if (pid_fd != -1 && pwrite(pid_fd, text, n, 0) != (ssize_t)n)
                cleanup_close(&pid_fd);
}

static bool has_successor(void)
{
        char text[PID_TEXT_SIZE] = "";

        return pread(pid_fd, text, sizeof(text) - 1, 0) <= 0 || strtol(text, nullptr, 10) != getpid();
}

void web_lifecycle_on_core_closed(void)
{
        char byte;
        ssize_t n = recv(LIFECYCLE_FD, &byte, 1, MSG_DONTWAIT);

        /* If haven-core closed the socket without reading this process's last status report, the first recv()
         * fails with ECONNRESET. Try again, because haven-core's packet that requests an immediate exit may
         * still be queued. */
        if (n == -1)
                n = recv(LIFECYCLE_FD, &byte, 1, MSG_DONTWAIT);
        core_disconnected = true;
        successor_deadline = n > 0 ? INSTANT_LONG_AGO : instant_add(instant_now(), SUCCESSOR_TIMEOUT);
}

int web_lifecycle_poll(void)
{
        instant now = instant_now();

        if (core_disconnected)
                return instant_reached(now, successor_deadline) || has_successor() ? -1 : SUCCESSOR_POLL_MS;
        if (instant_reached(now, next_report))
                send_status_report();
        return (int)span_to_ms(span_between(now, next_report));
}

bool web_lifecycle_is_handing_over(void)
{
        return core_disconnected && !instant_reached(instant_now(), successor_deadline) && has_successor();
}
