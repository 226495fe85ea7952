/* Forks a program, collects its output, and kills its process group if the time limit expires. */
#include "agent/run.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static void __attribute__((noreturn)) child(const struct agent_run *run, int output)
{
        int null = open("/dev/null", O_RDWR);

        setsid();
        if (dup2(run->input > 0 ? run->input : null, STDIN_FILENO) == -1 ||
            dup2(output, STDOUT_FILENO) == -1 || dup2(run->errors ? output : null, STDERR_FILENO) == -1 ||
            chdir("/") == -1)
                _exit(127);
        if (null > STDERR_FILENO)
                /* Close the spare descriptor, because the LVM tools that some agents run warn about inherited
                 * descriptors. */
                close(null);
        execve(run->argv[0], run->argv, run->env);
        _exit(127);
}

/* Reads the available output. Returns false at end of file or on an error. */
static bool read_some(struct agent_run *run, int fd)
{
        char lost[4096];
        bool fits = run->used + 1 < run->size;
        ssize_t n = fits ? read(fd, run->output + run->used, run->size - 1 - run->used)
                         : read(fd, lost, sizeof(lost));

        if (n == -1)
                return errno == EINTR || errno == EAGAIN;
        run->used += fits ? (size_t)n : 0;
        return n > 0;
}

/* Collects output until the program exits. Returns false if the program did not exit within the time
 * limit. */
static bool wait_for(struct agent_run *run, int pidfd, int output)
{
        instant end = instant_add(instant_now(), run->limit);

        for (;;) {
                struct pollfd p[] = {{.fd = pidfd, .events = POLLIN}, {.fd = output, .events = POLLIN}};
                span left = span_between(instant_now(), end);
                if (left.us <= 0)
                        return false;
                if (poll(p, 2, (int)span_to_ms(left)) == -1 && errno != EINTR)
                        return false;
                if (p[1].revents && !read_some(run, output))
                        output = -1;
                else if (p[0].revents && !(p[1].revents & POLLIN))
                        return true;
        }
}

int agent_run(struct agent_run *run)
{
        int output[2];

        run->used = 0;
        run->status = -1;
        if (pipe2(output, O_CLOEXEC) == -1)
                return -errno;
        pid_t pid = fork();
        if (pid == 0)
                child(run, output[1]);
        int error = pid == -1 ? -errno : 0;
        close(output[1]);
        int pidfd = pid == -1 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
        if (pid != -1 && pidfd == -1)
                error = -errno;
        bool ended = !error && wait_for(run, pidfd, output[0]);
        if (pid != -1 && !ended) {
                if (kill(-pid, SIGKILL) == -1)
                        /* The process group does not exist if the child has not called setsid() yet, so kill
                         * only the child. */
                        kill(pid, SIGKILL);
        }
        int status = -1;
        while (pid != -1 && waitpid(pid, &status, 0) == -1 && errno == EINTR)
                ;
        run->status = ended ? status : -1;
        run->output[run->used] = '\0';
        close(output[0]);
        if (pidfd != -1)
                close(pidfd);
        return error;
}
