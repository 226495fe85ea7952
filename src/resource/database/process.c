/* Starts and reaps the child processes of haven-data: the background jobs and the database server. */
#include "resource/database/process.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/parse.h"
#include "base/text.h"
#include "resource/database/error_text.h"
#include "resource/database/package/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define KILL_GRACE_MS       5000
#define ENVIRONMENT_MAX     64
#define OOM_SCORE_PROTECTED "-900"

uint64_t data_now_ms(void)
{
        return (uint64_t)clock_now_ms(CLOCK_BOOTTIME);
}

static int oom_score_fd = -1;
static char original_oom_score[16];

/* Writes OOM_SCORE_PROTECTED to oom_score_adj once while haven-data is still root. Such a write also sets the
 * lowest value that the process may choose later without privileges. */
void data_oom_prepare(void)
{
        oom_score_fd = open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC);
        if (oom_score_fd != -1 &&
            (read(oom_score_fd, original_oom_score, sizeof(original_oom_score) - 1) <= 0 ||
             pwrite(oom_score_fd, OOM_SCORE_PROTECTED, strlen(OOM_SCORE_PROTECTED), 0) == -1))
                cleanup_close(&oom_score_fd);
}

void data_oom_protect(bool on)
{
        const char *value = on ? OOM_SCORE_PROTECTED : original_oom_score;

        if (oom_score_fd != -1)
                (void)!pwrite(oom_score_fd, value, strlen(value), 0);
}

/* Leaves only a few basic variables in the environment. For example, a server that inherited NOTIFY_SOCKET
 * would notify systemd on behalf of havend. */
static void reduce_environment(void)
{
        static const char *const prefixes[] = {
                "PATH=", "HOME=", "USER=", "LOGNAME=", "LANG=", "LC_", "TZ=", "TMPDIR="};
        char *kept[ENVIRONMENT_MAX];
        size_t n = 0;

        for (char **e = environ; *e != NULL && n < ENVIRONMENT_MAX; e++)
                for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
                        if (text_starts_with(*e, prefixes[i]))
                                kept[n++] = *e;
        clearenv();
        while (n > 0)
                putenv(kept[--n]);
}

struct child_options {
        char *const *environment;
        bool ends_with_us;
};

static void prepare_child(const void *user)
{
        const struct child_options *options = user;
        sigset_t none;

        reduce_environment();
        data_unit_apply();
        for (char *const *e = options->environment; e != NULL && *e != NULL; e++)
                putenv(*e);
        setsid();
        if (options->ends_with_us)
                prctl(PR_SET_PDEATHSIG, SIGTERM);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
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
        return d->job.pid == 0 && d->job.name != NULL && strcmp(d->job.name, name) == 0;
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
        int status;

        any |= job_reap(&d->side_job);
        if (d->server.pid != 0 && waitpid(d->server.pid, &status, WNOHANG) == d->server.pid) {
                d->server = (struct data_server_process){.exited = true, .status = status};
                any = true;
        }
        return any;
}

void data_server_read_unit(struct data_context *d)
{
        const char *obstacle = data_unit_refresh();

        if (obstacle != NULL)
                data_log_event(d, "%s", obstacle);
}

int data_server_start(struct data_context *d, char *const argv[], char *const environment[], const char *log)
{
        if (d->server.pid != 0)
                return -EBUSY;
        int output = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
        if (output == -1)
                return -errno;
        pid_t pid = spawn_process(argv, environment, output, d->is_trial);
        close(output);
        if (pid < 0)
                return (int)pid;
        d->server = (struct data_server_process){.pid = pid};
        return 0;
}
