/* Forks a program, collects its output, and kills its process group if the time limit expires. */
#include "base/child/run.h"

#include "base/child/environment.h"
#include "base/child/pre_exec.h"
#include "base/cleanup.h"
#include "base/system/memory_file.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_TIMEOUT_MAX span_s(3600) /* Keeps the timeout of poll() within the range of an int. */

/* --- The child --- */

static bool redirect(int from, int to)
{
        return from == -1 || dup2(from, to) != -1;
}

static bool set_up_child(const struct child_run *run, int output)
{
        int null = -1;

        if (!run->foreground) {
                setsid();
                null = open("/dev/null", O_RDWR);
                if (null == -1 || chdir("/") == -1)
                        return false;
        }
        if (!run->output && !run->on_output)
                output = null;
        if (!redirect(run->input > 0 ? run->input : null, STDIN_FILENO) || !redirect(output, STDOUT_FILENO) ||
            !redirect(run->errors ? output : null, STDERR_FILENO))
                return false;
        /* Close the extra descriptor for /dev/null, because the LVM tools warn about inherited
         * descriptors. */
        if (null > STDERR_FILENO)
                close(null);
        return true;
}

/* Executes the program. If that fails, writes the errno to the pipe `failure`. */
[[noreturn]] static void exec_command(const struct child_run *run, int output, int failure)
{
        char *const *env = run->env ? run->env : CHILD_DEFAULT_ENVIRONMENT;
        sigset_t none;

        if (set_up_child(run, output)) {
                sigemptyset(&none);
                sigprocmask(SIG_SETMASK, &none, nullptr);
                if (run->prepare)
                        run->prepare();
                if (run->search_path)
                        execvpe(run->argv[0], run->argv, env);
                else
                        execve(run->argv[0], run->argv, env);
        }
        int error = errno;
        (void)!write(failure, &error, sizeof(error));
        _exit(EXIT_EXEC_FAILED);
}

/* --- The parent --- */

static bool deliver_output(struct child_run *run, const char *bytes, size_t n)
{
        if (run->output) {
                size_t space = run->size - 1 - run->used, kept = n < space ? n : space;

                memcpy(run->output + run->used, bytes, kept);
                run->used += kept;
                run->output[run->used] = '\0';
        }
        return !run->on_output || run->on_output(run->user, bytes, n);
}

/* Reads only the output that is already in the pipe, so that a process that prints continuously cannot delay
 * the caller. Returns false if the output cannot be read or `on_output` rejects it. */
static bool read_available_output(struct child_run *run, int fd)
{
        char bytes[4096];
        int left;

        if (ioctl(fd, FIONREAD, &left) == -1)
                return false;
        while (left > 0) {
                ssize_t n = read(fd, bytes, sizeof(bytes));
                if (n <= 0 || !deliver_output(run, bytes, (size_t)n))
                        return false;
                left -= (int)n;
        }
        return true;
}

/* Collects output until the program exits. Returns false if the program must be killed. */
static bool wait_for_exit(struct child_run *run, int pidfd, int output)
{
        instant end = instant_add(instant_now(), run->limit);

        for (;;) {
                struct pollfd p[] = {{.fd = pidfd, .events = POLLIN}, {.fd = output, .events = POLLIN}};
                span left = span_between(instant_now(), end);
                if (left.us <= 0)
                        return false;
                if (poll(p, 2, (int)span_to_ms(span_min(left, POLL_TIMEOUT_MAX))) == -1 && errno != EINTR)
                        return false;
                if (output != -1 && !read_available_output(run, output))
                        return false;
                if (p[0].revents)
                        return true;
                if (p[1].revents & ~POLLIN) /* All writers have closed the pipe. */
                        output = -1;
        }
}

/* Waits for the program or kills it, and sets `status`. Returns 0 or a negative errno. */
static int wait_and_reap_child(struct child_run *run, pid_t pid, int output)
{
        auto_close int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
        int error = pidfd == -1 ? -errno : 0, status = -1;
        bool ended = !error && wait_for_exit(run, pidfd, output);

        /* Kill the process group. If the child has not called setsid(), there is no such group, so kill only
         * the child. */
        if (!ended && kill(-pid, SIGKILL) == -1)
                kill(pid, SIGKILL);
        while (waitpid(pid, &status, 0) == -1 && errno == EINTR)
                ;
        run->status = ended ? status : -1;
        return error;
}

int child_run(struct child_run *run)
{
        int output[2], failure[2];

        run->used = 0;
        run->status = -1;
        run->exec_error = 0;
        if (run->output)
                run->output[0] = '\0';
        if (pipe2(output, O_CLOEXEC) == -1)
                return -errno;
        auto_close int output_reader = output[0], output_writer = output[1];
        if (pipe2(failure, O_CLOEXEC | O_NONBLOCK) == -1)
                return -errno;
        auto_close int failure_reader = failure[0], failure_writer = failure[1];
        pid_t pid = fork();
        if (pid == -1)
                return -errno;
        if (pid == 0)
                exec_command(run, output_writer, failure_writer);
        cleanup_close(&output_writer);
        cleanup_close(&failure_writer);
        int error = wait_and_reap_child(run, pid, output_reader);
        /* Read the errno of a failed execve() only after the child has exited. Waiting for it earlier would
         * exempt a hanging execve() from the time limit. */
        (void)!read(failure_reader, &run->exec_error, sizeof(run->exec_error));
        return error;
}

static bool append_output(void *stream, const char *bytes, size_t n)
{
        return fwrite(bytes, 1, n, stream) == n;
}

bool child_run_and_read(struct child_run *run, char **ret_output)
{
        size_t size;
        FILE *output = ret_output ? memory_stream_open(ret_output, &size) : nullptr;

        run->on_output = output ? append_output : nullptr;
        run->user = output;
        bool succeeded = child_run(run) == 0 && run->status == 0;
        if (output)
                fclose(output);
        return succeeded;
}

int child_run_tool(char *const *argv, span limit, char *text, size_t size)
{
        struct child_run run = {.argv = argv, .limit = limit, .errors = true, .output = text, .size = size};
        int error = child_run(&run);

        if (error)
                text_format(text, size, "%s: %s", argv[0], strerror(-error));
        return error || run.status == -1 || !WIFEXITED(run.status) ? -1 : WEXITSTATUS(run.status);
}
