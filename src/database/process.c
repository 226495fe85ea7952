/* Starts and reaps the child processes of haven-data: the background jobs and the database server. */
#include "database/process.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/parse.h"
#include "base/path.h"
#include "database/error_text.h"
#include "database/package/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define KILL_GRACE_MS  5000
#define OPEN_FILES_MAX 524288 /* systemd's default hard limit. */
#define LOG_SIZE_MAX   (10 << 20)

uint64_t data_now_ms(void)
{
        return (uint64_t)clock_now_ms(CLOCK_BOOTTIME);
}

const char *data_program_directory(void)
{
        static char path[DATA_PATH_SIZE];

        if (path[0] == '\0' && readlink("/proc/self/exe", path, sizeof(path) - 1) > 0)
                *strrchr(path, '/') = '\0';
        return path;
}

struct child_options {
        char *const *environment;
        bool ends_with_us;
};

static void prepare_child(const void *user)
{
        const struct child_options *options = user;
        struct rlimit files;
        sigset_t none;

        unsetenv("SSL_CERT_FILE"); /* This is meant only for haven-data's own client library. */
        for (char *e = data_unit_environment(); e[0] != '\0'; e += strlen(e) + 1)
                putenv(e);
        for (char *const *e = options->environment; e != nullptr && *e != nullptr; e++)
                putenv(*e);
        /* MariaDB keeps the soft limit if it cannot get as many descriptors as it asks for. */
        if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < OPEN_FILES_MAX) {
                files.rlim_cur = files.rlim_max < OPEN_FILES_MAX ? files.rlim_max : OPEN_FILES_MAX;
                (void)setrlimit(RLIMIT_NOFILE, &files);
        }
        setsid();
        if (options->ends_with_us)
                prctl(PR_SET_PDEATHSIG, SIGTERM);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        signal(SIGPIPE, SIG_DFL);
        /* Keep the child from inheriting database connections, on which the client libraries do not set
         * close-on-exec. */
        close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
}

/* Starts a program. Returns its process ID, or a negative errno if fork or exec failed. The caller keeps
 * ownership of `output`. */
static pid_t spawn_process(char *const argv[], char *const environment[], int output, bool ends_with_us)
{
        return child_spawn(&(struct child_spawn){.argv = argv,
                                                 .input = CHILD_DEV_NULL,
                                                 .output = output,
                                                 .errors = output,
                                                 .prepare = prepare_child,
                                                 .user = &(struct child_options){environment, ends_with_us}});
}

static int job_start(struct data_job *job, const char *name, char *const argv[], char *const environment[])
{
        int output[2];

        if (job->pid != 0)
                return -EBUSY;
        if (pipe2(output, O_CLOEXEC) == -1)
                return -errno;
        pid_t pid = spawn_process(argv, environment, output[1], true);
        close(output[1]);
        if (pid < 0) {
                close(output[0]);
                return (int)pid;
        }
        fcntl(output[0], F_SETFL, O_NONBLOCK);
        *job = (struct data_job){.pid = pid, .output_fd = output[0], .name = name};
        return 0;
}

int data_job_start(struct data_context *d, const char *name, char *const argv[], char *const environment[])
{
        return job_start(&d->job, name, argv, environment);
}

enum data_step_result data_job_start_step(struct data_context *d, const char *name, char *const argv[],
                                          char *const environment[])
{
        int r = data_job_start(d, name, argv, environment);

        if (r != 0)
                return data_fail_step(d, "cannot run %s: %s", argv[0], data_error_text(-r));
        return DATA_STEP_PENDING;
}

int data_side_job_start(struct data_context *d, const char *name, char *const argv[],
                        char *const environment[])
{
        return job_start(&d->side_job, name, argv, environment);
}

bool data_job_has_exited(const struct data_context *d, const char *name)
{
        return d->job.pid == 0 && d->job.name != nullptr && strcmp(d->job.name, name) == 0;
}

static void job_terminate(struct data_job *job)
{
        if (job->pid == 0 || job->kill_deadline != 0)
                return;
        job->kill_deadline = data_now_ms() + KILL_GRACE_MS;
        kill(-job->pid, SIGTERM);
}

void data_job_terminate(struct data_context *d)
{
        job_terminate(&d->job);
}

void data_side_job_terminate(struct data_context *d)
{
        job_terminate(&d->side_job);
}

void data_job_clear(struct data_context *d)
{
        if (d->job.pid == 0)
                d->job = (struct data_job){.output_fd = -1};
}

/* Reads the job's pending output, and keeps the end of it in job->output_tail. */
static void job_read_output(struct data_job *job)
{
        char more[512];
        ssize_t n = 1;

        while (job->output_fd != -1 && (n = read(job->output_fd, more, sizeof(more))) > 0) {
                size_t have = strlen(job->output_tail), capacity = sizeof(job->output_tail) - 1;
                size_t lost = have + (size_t)n > capacity ? have + (size_t)n - capacity : 0;

                memmove(job->output_tail, job->output_tail + lost, have - lost);
                for (ssize_t i = 0; i < n; i++)
                        job->output_tail[have - lost + (size_t)i] = more[i] == '\0' ? ' ' : more[i];
                job->output_tail[have - lost + (size_t)n] = '\0';
        }
        if (n == 0)
                cleanup_close(&job->output_fd);
}

void data_job_read_output(struct data_context *d)
{
        job_read_output(&d->job);
        job_read_output(&d->side_job);
}

static bool job_reap(struct data_job *job)
{
        int status;

        if (job->pid != 0 && job->kill_deadline != 0 && data_now_ms() >= job->kill_deadline)
                kill(-job->pid, SIGKILL);
        job_read_output(job);
        if (job->pid == 0 || waitpid(job->pid, &status, WNOHANG) != job->pid)
                return false;
        job_read_output(job);
        cleanup_close(&job->output_fd); /* A child of the job may still have the pipe open. */
        job->pid = 0;
        job->status = status;
        return true;
}

bool data_reap_children(struct data_context *d)
{
        bool any = job_reap(&d->job);

        any |= job_reap(&d->side_job);
        /* A server in a unit is not a child of this process. */
        if (d->server.pid == 0 ||
            (waitpid(d->server.pid, nullptr, WNOHANG) != d->server.pid &&
             poll(&(struct pollfd){.fd = d->server.pidfd, .events = POLLIN}, 1, 0) != 1))
                return any;
        cleanup_close(&d->server.pidfd);
        d->server.pid = 0;
        return d->server.exited = true;
}

off_t data_server_limit_log(const struct data_context *d)
{
        struct stat st;

        if (d->server.log == nullptr || stat(d->server.log, &st) == -1)
                return 0;
        if (st.st_size <= LOG_SIZE_MAX || text_starts_with(d->server.log, "/var/log/"))
                return st.st_size;
        auto_close int from = open(d->server.log, O_RDWR | O_CLOEXEC);
        auto_close int to =
                open(PATH_FORMAT("%s.1", d->server.log), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
        off_t offset = st.st_size - LOG_SIZE_MAX;
        (void)sendfile(to, from, &offset, 2 * (size_t)LOG_SIZE_MAX);
        return ftruncate(from, 0) == 0 ? 0 : st.st_size;
}

int data_server_start(struct data_context *d, char *const argv[], char *const environment[])
{
        if (d->server.pid != 0)
                return -EBUSY;
        d->server.log_start = data_server_limit_log(d);
        auto_close int output = open(d->server.log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
        pid_t pid = output == -1 ? -errno : data_unit_run(d, argv, environment);
        bool is_child = pid == 0;

        if (is_child)
                pid = spawn_process(argv, environment, output, d->is_trial);
        if (pid < 0)
                return (int)pid;
        d->server.pidfd = is_child ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
        if (!is_child && d->server.pidfd == -1)
                return -errno;
        d->server.pid = pid;
        d->server.exited = false;
        return 0;
}
