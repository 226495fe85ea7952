/* The haven-commands process. It starts the programs that haven-checker requests, reports their exit status,
 * and kills whatever they leave behind. */
#include "monitor/check/runner/command_host.h"

#include "base/child/account.h"
#include "base/child/process.h"
#include "base/child/sandbox.h"
#include "base/cleanup.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <errno.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>
#include <uv.h>

#define CORE_SOCKET_FD       3
#define RUNNING_COMMANDS_MAX 512  /* Further commands are not run, and their checks report a local error. */
#define SIGTERM_GRACE_MS     1000 /* Time from SIGTERM to SIGKILL. */
#define STRING_LIST_MAX      256
/* Soft limit on open files for commands. It is lowered to the usual value, because some programs try to close
 * every descriptor up to the limit. */
#define NOFILE_SOFT_LIMIT      1024
#define REQUESTS_PER_ITERATION 16
#define ACCOUNT_ENV_COUNT      3 /* HOME, USER and LOGNAME */

/* A command that is running, or has not exited after being killed. */
struct running_command {
        struct running_command *next;
        uint64_t key;
        pid_t pid; /* Also the ID of its session and process group. */
        int pidfd;
        int socket; /* The status socket. */
        struct loop_watch *exit_watch, *cancel_watch;
        struct loop_timer *grace_timer;
};

/* The user, arguments and environment of a program to run. Each list is NULL-terminated. */
struct command {
        char *user[2];
        char *arguments[STRING_LIST_MAX];
        char *environment[STRING_LIST_MAX + ACCOUNT_ENV_COUNT];
        const int *fd; /* COMMAND_FD_COUNT descriptors */
};

static struct {
        uv_loop_t loop;
        int fd;
        bool as_users;
        pid_t pid;
        uv_poll_t poll;
        uv_signal_t orphans;
        struct running_command *runs;
        size_t count;
} host_state;

static void send_status(int socket, enum command_status_type end, int value)
{
        struct command_status status = {.type = end, .value = value};

        (void)!send(socket, &status, sizeof(status), MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* --- In the child process --- */

static void add_default_env(char **settings, const char *name, const char *value)
{
        size_t n = strlen(name);

        for (; *settings != nullptr; settings++)
                if (strncmp(*settings, name, n) == 0)
                        return;
        if (asprintf(settings, "%s%s", name, value) == -1)
                *settings = nullptr;
        else
                settings[1] = nullptr;
}

/* Switches to the configured user. The lookup happens here in the child, so that a hanging name service
 * delays only this command. */
static void switch_user(struct command *c, const int fd[static COMMAND_FD_COUNT])
{
        char error[ACCOUNT_ERROR_SIZE], cause[PRIVILEGE_TEXT_SIZE];
        struct named_account account;
        bool found = account_find(c->user[0], &account, error);
        int r = found ? account_switch_to(&account) : -ENOENT;

        if (found && r != 0)
                text_format(error, sizeof(error), "cannot switch to user %s: %s", c->user[0],
                            geteuid() != 0 ? "only root can run a check as another user"
                                           : privilege_explain_user_switch(r, cause));
        if (r != 0) {
                dprintf(STDERR_FILENO, "%s\n", error);
                send_status(fd[COMMAND_FD_STATUS], COMMAND_USER_SWITCH_FAILED, 0);
                _exit(127);
        }
        /* Set this again, because the kernel clears it when the user changes. */
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != host_state.pid)
                _exit(127);
        add_default_env(c->environment, "HOME=", account.home);
        add_default_env(c->environment, "USER=", account.user);
        add_default_env(c->environment, "LOGNAME=", account.user);
        send_status(fd[COMMAND_FD_STATUS], COMMAND_USER_SWITCHED, 0);
}

static int exec_command(const void *user)
{
        struct command *c = (struct command *)user; /* The child has its own copy. */
        const int *fd = c->fd;
        struct rlimit files;
        struct sigaction normal = {.sa_handler = SIG_DFL};
        sigset_t none;

        setsid();
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        for (int s = 1; s < NSIG; s++)
                sigaction(s, &normal, nullptr);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur > NOFILE_SOFT_LIMIT) {
                files.rlim_cur = NOFILE_SOFT_LIMIT;
                setrlimit(RLIMIT_NOFILE, &files);
        }
        umask(022);
        if (chdir("/") == -1 || close_range(3, ~0U, CLOSE_RANGE_CLOEXEC) == -1 ||
            dup2(fd[COMMAND_FD_STDIN], 0) == -1 || dup2(fd[COMMAND_FD_STDOUT], 1) == -1 ||
            dup2(fd[COMMAND_FD_STDERR], 2) == -1) {
                send_status(fd[COMMAND_FD_STATUS], COMMAND_NOT_RUN, errno);
                _exit(127);
        }
        if (c->user[0] != nullptr)
                switch_user(c, fd);
        execve(c->arguments[0], c->arguments, c->environment);
        send_status(fd[COMMAND_FD_STATUS], COMMAND_NOT_RUN, errno);
        _exit(127);
}

/* --- Orphaned processes --- */

static struct running_command *find_command_by_pid(pid_t pid)
{
        struct running_command *r;

        LL_SEARCH_SCALAR(host_state.runs, r, pid, pid);
        return r;
}

static void reap_or_kill_orphan(pid_t pid)
{
        if (find_command_by_pid(pid) != nullptr || waitpid(pid, nullptr, WNOHANG) == pid)
                return;
        if (find_command_by_pid(getsid(pid)) == nullptr)
                kill(pid, SIGKILL);
}

/* Reaps or kills the processes that commands have left behind. Such orphans become children of this process
 * (PR_SET_CHILD_SUBREAPER). An orphan that is still in the session of a running command may continue. Every
 * other orphan is killed. */
static void reap_or_kill_orphans(uv_signal_t *handle, int signal)
{
        auto_free pid_t *children = proc_read_children(getpid());

        /* Some kernels cannot list children. Orphans that remain in a command's process group are still killed by
         * on_command_exited(). */
        for (const pid_t *child = children; child != nullptr && *child != 0; child++)
                reap_or_kill_orphan(*child);
}

/* --- Running a command --- */

/* Leaves the status socket open. */
static void free_running_command(struct running_command *r)
{
        loop_watch_free(r->exit_watch);
        loop_watch_free(r->cancel_watch);
        loop_timer_free(r->grace_timer);
        cleanup_close(&r->pidfd);
        free(r);
}

static void on_command_exited(void *user, int events)
{
        struct running_command *r = user;
        int wait_status = 0;

        /* Kill what is left of the command's process group. Do this before reaping the command, because the
         * group's ID could be reused afterwards. */
        kill(-r->pid, SIGKILL);
        if (waitpid(r->pid, &wait_status, WNOHANG) != r->pid)
                return;

        int socket = r->socket;
        send_status(socket, COMMAND_EXITED, wait_status);
        LL_DELETE(host_state.runs, r);
        host_state.count--;
        free_running_command(r);
        close(socket);
        reap_or_kill_orphans(nullptr, 0);
}

static void on_grace_expired(void *user)
{
        struct running_command *r = user;

        kill(-r->pid, SIGKILL);
        /* Also signal the child itself, which has no process group of its own until it has called
         * setsid(). */
        kill(r->pid, SIGKILL);
}

static void on_command_canceled(void *user, int events)
{
        struct running_command *r = user;

        loop_watch_set_events(r->cancel_watch, 0);
        if (kill(-r->pid, SIGTERM) == -1)
                kill(r->pid, SIGTERM);
        kill(-r->pid, SIGCONT);
        loop_timer_start(r->grace_timer, span_ms(SIGTERM_GRACE_MS), SPAN_ZERO);
}

/* Starts monitoring a child. Takes ownership of `socket` if it returns 0. */
static int monitor_child(pid_t pid, uint64_t key, int socket)
{
        struct running_command *r = calloc(1, sizeof(*r));

        if (r == nullptr)
                return -ENOMEM;
        r->pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
        if (r->pidfd != -1)
                r->exit_watch = loop_watch_new(&host_state.loop, r->pidfd, UV_READABLE, on_command_exited, r);
        r->cancel_watch = loop_watch_new(&host_state.loop, socket, UV_READABLE, on_command_canceled, r);
        r->grace_timer = loop_timer_new(&host_state.loop, on_grace_expired, r);
        if (r->exit_watch == nullptr || r->cancel_watch == nullptr || r->grace_timer == nullptr) {
                free_running_command(r);
                return -EMFILE;
        }
        r->key = key;
        r->pid = pid;
        r->socket = socket;
        LL_PREPEND(host_state.runs, r);
        host_state.count++;
        return 0;
}

static bool is_command_running(uint64_t key)
{
        for (struct running_command *r = host_state.runs; r != nullptr; r = r->next)
                if (r->key == key)
                        return true;
        return false;
}

/* Starts a command. Takes ownership of the status socket, but not of the other descriptors. */
static void start_command(uint64_t key, struct command *c, const int fd[static COMMAND_FD_COUNT])
{
        int socket = fd[COMMAND_FD_STATUS];

        if (is_command_running(key)) {
                send_status(socket, COMMAND_ALREADY_RUNNING, 0);
                close(socket);
                return;
        }
        c->fd = fd;
        pid_t pid = host_state.count < RUNNING_COMMANDS_MAX ? child_fork(exec_command, c) : -EAGAIN;
        int error = pid < 0 ? -pid : -monitor_child(pid, key, socket);
        if (error == 0)
                return;
        if (pid > 0) {
                kill(pid, SIGKILL);
                waitpid(pid, nullptr, 0);
        }
        send_status(socket, COMMAND_NOT_RUN, error);
        close(socket);
}

/* --- Requests --- */

/* Stores pointers to `count` consecutive NUL-terminated strings in `list`, followed by NULL. Returns the
 * position after the last string, or NULL if the data ends too early. */
static char *split_string_list(char *at, const char *end, size_t count, char **list)
{
        for (size_t i = 0; i < count; i++) {
                char *stop = memchr(at, '\0', (size_t)(end - at));
                if (stop == nullptr)
                        return nullptr;
                list[i] = at;
                at = stop + 1;
        }
        list[count] = nullptr;
        return at;
}

static bool handle_request(char *bytes, size_t n, const int fd[static COMMAND_FD_COUNT])
{
        struct command c;
        struct command_request request;

        if (n < sizeof(request))
                return false;
        memcpy(&request, bytes, sizeof(request));
        if (request.argument_count == 0 || request.argument_count >= STRING_LIST_MAX ||
            request.env_count >= STRING_LIST_MAX || request.user_count != host_state.as_users)
                return false;
        char *at = split_string_list(bytes + sizeof(request), bytes + n, request.user_count, c.user);
        if (at != nullptr)
                at = split_string_list(at, bytes + n, request.argument_count, c.arguments);
        if (at != nullptr)
                at = split_string_list(at, bytes + n, request.env_count, c.environment);
        if (at == nullptr)
                return false;
        start_command(request.key, &c, fd);
        return true;
}

/* Closes the file descriptors that came with a request. Used when not all of the expected descriptors have
 * arrived. */
static void close_received_fds(const struct cmsghdr *c)
{
        int fd[COMMAND_FD_COUNT];
        size_t n = c == nullptr || c->cmsg_type != SCM_RIGHTS ? 0 : (c->cmsg_len - CMSG_LEN(0)) / sizeof(int);

        if (n > COMMAND_FD_COUNT)
                n = COMMAND_FD_COUNT;
        if (n > 0)
                memcpy(fd, CMSG_DATA(c), n * sizeof(int));
        for (size_t i = 0; i < n; i++)
                close(fd[i]);
}

/* Handles one request. Returns false if none is waiting. On EOF from haven-checker, kills all commands and
 * stops the event loop. */
static bool receive_request(void)
{
        static char bytes[COMMAND_REQUEST_MAX];
        union {
                char space[CMSG_SPACE(COMMAND_FD_COUNT * sizeof(int))];
                struct cmsghdr align;
        } control;
        struct iovec part = {.iov_base = bytes, .iov_len = sizeof(bytes)};
        struct msghdr m = {.msg_iov = &part,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};
        ssize_t n = recvmsg(host_state.fd, &m, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
        const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : nullptr;
        int fd[COMMAND_FD_COUNT];

        if (n == -1)
                return false;
        if (n == 0) {
                for (struct running_command *r = host_state.runs; r != nullptr; r = r->next) {
                        kill(-r->pid, SIGKILL);
                        kill(r->pid, SIGKILL);
                }
                uv_stop(&host_state.loop);
                return false;
        }
        if (c == nullptr || c->cmsg_len != CMSG_LEN(sizeof(fd)) || c->cmsg_type != SCM_RIGHTS) {
                close_received_fds(c);
                /* Some descriptors did not arrive, because this process has reached its limit of open files.
                 * Drop the request. haven-checker notices, because the status socket is closed. */
                return true;
        }
        memcpy(fd, CMSG_DATA(c), sizeof(fd));
        if (!handle_request(bytes, (size_t)n, fd)) {
                send_status(fd[COMMAND_FD_STATUS], COMMAND_NOT_RUN, EINVAL);
                close(fd[COMMAND_FD_STATUS]);
        }
        for (size_t i = 0; i < COMMAND_FD_STATUS; i++)
                close(fd[i]);
        return true;
}

static void on_request(uv_poll_t *poll, int status, int events)
{
        for (int i = 0; i < REQUESTS_PER_ITERATION && receive_request(); i++)
                ;
}

static int run_command_host(int fd, const void *user)
{
        int r = 0;

        close(CORE_SOCKET_FD); /* Only haven-checker may hold the socket to haven-core. */
        prctl(PR_SET_NAME, "haven-commands");
        prctl(PR_SET_CHILD_SUBREAPER, 1);
        /* Leave haven-checker's process group. If that group is killed, this process must survive to kill the
         * running commands. */
        setsid();
        host_state.pid = getpid();
        if (host_state.as_users && geteuid() == 0)
                sandbox_set_limits();
        else
                r = sandbox_enter_for_commands();
        if (r == 0)
                r = uv_loop_init(&host_state.loop);
        host_state.fd = fd;
        if (r == 0)
                r = uv_poll_init(&host_state.loop, &host_state.poll, fd);
        if (r != 0) {
                char cause[PRIVILEGE_TEXT_SIZE];

                log_error("checker: cannot run commands: %s", privilege_explain_user_switch(r, cause));
                return 1;
        }
        uv_signal_init(&host_state.loop, &host_state.orphans);
        uv_signal_start(&host_state.orphans, reap_or_kill_orphans, SIGCHLD);
        uv_poll_start(&host_state.poll, UV_READABLE, on_request);
        uv_run(&host_state.loop, UV_RUN_DEFAULT);
        return 0;
}

int command_host_start(bool as_users)
{
        host_state.as_users = as_users;
        return child_fork_with_socket(run_command_host, nullptr, SOCK_SEQPACKET, nullptr);
}
