/* Moves havend into the background, and reports its state to the waiting parent process and to systemd. */
#include "daemon/supervisor/supervisor.h"

#include "base/cleanup.h"
#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

/* Runs in the parent: waits until the child is ready or has exited, and exits with the corresponding
 * status. */
[[noreturn]] static void wait_for_child_ready(int from, pid_t child)
{
        char ready;
        ssize_t n;
        int status;

        while ((n = read(from, &ready, 1)) == -1 && errno == EINTR)
                ;
        if (n == 1)
                _exit(HAVEND_EXIT_OK);
        if (waitpid(child, &status, 0) == child && WIFEXITED(status) && WEXITSTATUS(status) != 0)
                _exit(WEXITSTATUS(status));
        _exit(HAVEND_EXIT_FAILURE);
}

void supervisor_daemonize(struct supervisor *s)
{
        int fds[2];

        pid_t child = pipe2(fds, O_CLOEXEC) == -1 ? -1 : fork();
        if (child == -1) {
                log_error("cannot run in the background: %s", strerror(errno));
                exit(HAVEND_EXIT_FAILURE);
        }
        if (child != 0) {
                close(fds[1]);
                wait_for_child_ready(fds[0], child);
        }
        close(fds[0]);
        s->parent = fds[1];
        setsid(); /* Detach from the terminal; havend never opens another one. */
        umask(022);
        if (chdir("/") == -1)
                log_warning("cannot change the working directory to /: %s", strerror(errno));
}

void supervisor_report_ready(struct supervisor *s)
{
        if (s->startup_complete)
                return;
        s->startup_complete = true;
        if (s->parent != -1) {
                log_open("havend", false, LOG_LEVEL_INFO);
                supervisor_detach_stdio();
                if (write(s->parent, "", 1) != 1)
                        log_warning(
                                "the parent process exited before havend could report its successful start; havend keeps running");
                cleanup_close(&s->parent);
        }
        log_info("started: core pid %d (the haven-core process), boot counter %llu", (int)s->core,
                 (unsigned long long)s->shared->boot);
        supervisor_notify_systemd("READY=1");
}

/* The protocol is described in sd_notify(3), "Notes": one datagram to $NOTIFY_SOCKET, in which a leading '@'
 * stands for the NUL of an abstract socket address. */
void supervisor_notify_systemd(const char *state)
{
        const char *path = getenv("NOTIFY_SOCKET");
        struct sockaddr_un to = {.sun_family = AF_UNIX};

        if (!path || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof(to.sun_path))
                return;
        size_t n = strlen(path);
        memcpy(to.sun_path, path, n);
        if (path[0] == '@')
                to.sun_path[0] = '\0';
        auto_close int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd == -1)
                return;
        if (sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&to,
                   (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n)) == -1)
                log_warning("systemd: cannot send the notification '%s': %s", state, strerror(errno));
}
