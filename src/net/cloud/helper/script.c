/* Runs the operator's program for a provider that haven has no built-in support for; haven-cloud(7) describes
 * the interface.
 *
 * The program stays in haven-cloud's process group. To end the program together with its children, this
 * process asks haven-core to kill that group. */
#include "base/child/environment.h"
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "net/cloud/helper/job.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#define OUTPUT_SIZE           1024
#define PERMISSION_RECHECK_MS 250

/* A running provider script. Its standard input, output and error are files in memory, so it never blocks on
 * them. */
struct script_process {
        int fd[3];
        pid_t pid;
        int status;
};

static int spawn_script(const struct cloud_job *j, const char *action, struct script_process *run)
{
        char *argv[PROVIDER_COMMAND_SIZE + 3], node[PROVIDER_ID_SIZE + 16], device[32];
        char *environment[] = {CHILD_PATH_VARIABLE, "LC_ALL=C", node, device, nullptr};
        const char *word = j->account->command;
        size_t n = 0;

        for (; n < j->account->command_argc; word += strlen(word) + 1)
                argv[n++] = (char *)word;
        argv[n++] = (char *)action;
        argv[n++] = (char *)j->ip;
        argv[n] = nullptr;
        text_format(node, sizeof(node), "HAVEN_NODE=%s", j->account->node);
        text_format(device, sizeof(device), "HAVEN_DEVICE=%s", j->vip->device);
        for (int i = 0; i < 3; i++)
                if ((run->fd[i] = memfd_create("script", MFD_CLOEXEC)) < 0)
                        return errno;
        if (pwrite(run->fd[0], j->credentials->text, j->credentials->size, 0) < 0)
                return errno;
        run->pid = child_spawn(&(struct child_spawn){.argv = argv,
                                                     .env = environment,
                                                     .input = run->fd[0],
                                                     .output = run->fd[1],
                                                     .errors = run->fd[2]});
        return run->pid < 0 ? -run->pid : 0;
}

/* Waits for the provider script to exit. If the script is assigning the address, it is aborted as soon as
 * haven-core withdraws its permission, for example because the lease has expired. */
static bool await_exit(struct cloud_job *j, const char *action, bool assigns, struct script_process *run)
{
        struct pollfd events[] = {{.fd = CLOUD_IPC_FD},
                                  {.fd = (int)syscall(SYS_pidfd_open, run->pid, 0), .events = POLLIN}};
        bool ok = true;

        while (ok && waitpid(run->pid, &run->status, WNOHANG) != run->pid) {
                if (poll(events, ARRAY_SIZE(events), PERMISSION_RECHECK_MS) > 0 && events[0].revents)
                        kill(0, SIGKILL); /* haven-core has exited, so kill the script and this process. */
                if (events[1].revents)
                        continue;
                if (instant_reached(instant_now(), j->deadline))
                        ok = cloud_job_fail(j, CLOUD_FAILED, "'%s %s' timed out", j->account->command,
                                            action);
                else if (assigns)
                        ok = cloud_job_ask_permission_to_assign(j);
        }
        if (events[1].fd >= 0)
                close(events[1].fd);
        j->reply.restart = !ok;
        return ok;
}

static void read_output(int fd, char text[static OUTPUT_SIZE])
{
        ssize_t n = pread(fd, text, OUTPUT_SIZE - 1, 0);

        while (n > 0 && (unsigned char)text[n - 1] <= ' ')
                n--;
        text[n > 0 ? n : 0] = '\0';
}

static bool check_exit_status(struct cloud_job *j, const char *action, const struct script_process *run)
{
        char error[OUTPUT_SIZE];
        int code = WEXITSTATUS(run->status);

        if (WIFSIGNALED(run->status))
                return cloud_job_fail(j, CLOUD_FAILED, "'%s %s' was killed by signal %d", j->account->command,
                                      action, WTERMSIG(run->status));
        read_output(run->fd[2], error);
        return code == 0 || cloud_job_fail(j,
                                           code == EX_NOPERM     ? CLOUD_REFUSED
                                           : code == EX_TEMPFAIL ? CLOUD_THROTTLED
                                                                 : CLOUD_FAILED,
                                           "'%s %s' failed with exit status %d%s%s", j->account->command,
                                           action, code, error[0] ? ": " : "", error);
}

static bool run_script_action(struct cloud_job *j, const char *action, char output[static OUTPUT_SIZE])
{
        struct script_process run = {.fd = {-1, -1, -1}};
        bool assigns = strcmp(action, "assign") == 0;

        if (assigns && !cloud_job_ask_permission_to_assign(j))
                return false;
        int error = spawn_script(j, action, &run);
        bool ok = error ? cloud_job_fail(j, error == EAGAIN || error == ENOMEM ? CLOUD_FAILED : CLOUD_REFUSED,
                                         "cannot run %s as an unprivileged user: %s", j->account->command,
                                         strerror(error))
                        : await_exit(j, action, assigns, &run) && check_exit_status(j, action, &run);
        read_output(run.fd[1], output);
        for (int i = 0; i < 3; i++)
                cleanup_close(&run.fd[i]);
        return ok;
}

static bool script_read_assignment(struct cloud_job *j)
{
        static const char *const words[] = {[CLOUD_ASSIGNED_HERE] = "here",
                                            [CLOUD_ASSIGNED_ELSEWHERE] = "elsewhere",
                                            [CLOUD_UNASSIGNED] = "nowhere",
                                            [CLOUD_ASSIGNMENT_PENDING] = "moving"};
        char output[OUTPUT_SIZE];

        if (!run_script_action(j, "status", output))
                return false;
        output[strcspn(output, "\r\n")] = '\0';
        size_t n = strcspn(output, " ");
        for (enum cloud_location place = CLOUD_ASSIGNED_HERE; place <= CLOUD_ASSIGNMENT_PENDING; place++)
                if (strlen(words[place]) == n && strncmp(output, words[place], n) == 0)
                        return cloud_job_set_location(j, place, output + n + strspn(output + n, " "));
        return cloud_job_fail(j, CLOUD_FAILED,
                              "'%s status' must print here, elsewhere, nowhere or moving, but printed '%s'",
                              j->account->command, output);
}

static bool script_check_assignable(struct cloud_job *j)
{
        char output[OUTPUT_SIZE];

        return run_script_action(j, "check", output);
}

static bool script_assign(struct cloud_job *j)
{
        char output[OUTPUT_SIZE];

        j->deadline = instant_add(instant_now(), j->vip->timeout);
        j->reply.accepted = run_script_action(j, "assign", output);
        return j->reply.accepted;
}

const struct cloud_provider_ops script_provider_ops = {script_read_assignment, script_check_assignable,
                                                       script_assign};
