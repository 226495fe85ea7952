/* haven-guard is the parent of one `process` resource. It ensures that no process of the resource survives
 * the supervisor, which enforces the node's lease.
 *
 *     haven-guard [-u USER] [-d DIRECTORY] [-c CGROUP] [-g GO_FD] [-l NAME] LIFE_FD -- COMMAND [ARGUMENT...]
 *
 * The guard is started as the init process of a new PID namespace. When it exits for any reason, the kernel
 * kills all processes in the namespace, including detached daemons (pid_namespaces(7)). If no namespace is
 * available, the guard kills CGROUP instead.
 *
 * The guard exits when COMMAND exits, with the same status (128 plus the signal number if COMMAND was
 * killed). It also exits when LIFE_FD reports end of file. LIFE_FD is a pipe whose only write end belongs to
 * the supervisor.
 *
 * A signal that was sent as by sigqueue(3) announces a stop. When COMMAND has then exited, the guard sends
 * SIGTERM to the remaining processes and waits for them, because COMMAND might only be a wrapper script.
 *
 * With -g, COMMAND starts only after a byte has been read from GO_FD, so that haven-core can record the
 * guard's PID first. With -l, the output of COMMAND goes to the systemd journal under NAME, if the journal is
 * available. Signals sent to the guard are forwarded to COMMAND. The guard uses no timers and links only
 * libc. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

enum { EXIT_USAGE = 2, EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127 };

struct guard {
        const char *user;
        const char *directory;
        const char *cgroup;
        const char *log_name;
        int start_fd;
        int supervisor_fd;
        char **command;
        bool is_init;
        pid_t child;
        bool is_stopping, has_command_exited;
        int exit_status; /* of COMMAND */
};

static void print_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

static void print_error(const char *format, ...)
{
        char text[512];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        dprintf(STDERR_FILENO, "haven-guard: %s\n", text);
}

static void write_file(const char *path, const char *text)
{
        int fd = open(path, O_WRONLY | O_CLOEXEC);

        if (fd == -1)
                return;
        if (write(fd, text, strlen(text)) == -1 && errno != ESRCH)
                print_error("cannot write %s: %s; continuing despite this error", path, strerror(errno));
        close(fd);
}

/* Exits, and makes sure that all remaining processes of the resource are killed. If the guard is the init
 * process of a PID namespace, the kernel kills them. Otherwise the guard kills the command's process group
 * and the cgroup, which includes the guard itself. */
[[noreturn]] static void kill_all_and_exit(const struct guard *g, int status)
{
        char path[4096];

        if (!g->is_init) {
                if (g->child > 0)
                        kill(-g->child, SIGKILL);
                if (g->cgroup) {
                        snprintf(path, sizeof(path), "%s/cgroup.kill", g->cgroup);
                        write_file(path, "1");
                }
        }
        _exit(status);
}

static void switch_user(const char *user)
{
        struct passwd *pw;

        errno = 0;
        pw = getpwnam(user);
        if (!pw) {
                print_error("cannot look up user %s: %s", user, errno ? strerror(errno) : "no such user");
                _exit(EXIT_CANNOT_RUN);
        }
        if (initgroups(user, pw->pw_gid) == -1 || setgid(pw->pw_gid) == -1 || setuid(pw->pw_uid) == -1) {
                print_error(
                        "cannot become user %s: %s%s", user, strerror(errno),
                        errno == EPERM
                                ? "; this requires CAP_SETUID and CAP_SETGID (--cap-add SETUID --cap-add SETGID)"
                                : "");
                _exit(EXIT_CANNOT_RUN);
        }
        setenv("HOME", pw->pw_dir, 0);
        setenv("USER", user, 0);
        setenv("LOGNAME", user, 0);
}

/* Connects standard output and error to a separate journal stream. The command's output then does not appear
 * under havend's name, and cannot choose its own log priority. The following exec unloads libsystemd
 * again. */
static void open_journal(const char *name)
{
        void *library = dlopen("libsystemd.so.0", RTLD_LAZY | RTLD_LOCAL);
        int (*stream)(const char *, int, int) =
                library ? (int (*)(const char *, int, int))dlsym(library, "sd_journal_stream_fd") : nullptr;
        int fd = stream ? stream(name, LOG_INFO, 0) : -1;

        if (fd < 0)
                return;
        dup2(fd, STDOUT_FILENO);
        dup2(fd, STDERR_FILENO);
        close(fd);
}

[[noreturn]] static void run_command(const struct guard *g)
{
        pid_t guard = getppid();
        sigset_t none;

        setsid();
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        /* The command must not inherit haven-core's protection from the OOM killer. */
        write_file("/proc/self/oom_score_adj", "0");
        if (g->user)
                switch_user(g->user);
        /* Without a PID namespace, the command would keep running if the guard were killed, so ask the kernel
         * to send SIGKILL when the guard exits. This must be done after switching users, because that switch
         * clears the parent-death signal. */
        if (!g->is_init && (prctl(PR_SET_PDEATHSIG, SIGKILL) == -1 || getppid() != guard))
                _exit(EXIT_CANNOT_RUN);
        if (g->log_name)
                open_journal(g->log_name);
        if (g->directory && chdir(g->directory) == -1) {
                print_error("cannot change to directory %s: %s", g->directory, strerror(errno));
                _exit(EXIT_CANNOT_RUN);
        }
        execv(g->command[0], g->command);
        int error = errno;
        print_error("cannot run %s: %s", g->command[0], strerror(error));
        _exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

static void set_up_mount_namespace(void)
{
        /* With MS_SLAVE, later mounts of the host are visible inside, but no mount propagates out. */
        if (mount("", "/", nullptr, MS_REC | MS_SLAVE, nullptr) == -1 ||
            mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) == -1)
                print_error("cannot mount a private /proc: %s; using the host's /proc", strerror(errno));
}

static void wait_for_start_permission(const struct guard *g)
{
        char byte;
        ssize_t n;

        if (g->start_fd == -1)
                return;
        do
                n = read(g->start_fd, &byte, 1);
        while (n == -1 && errno == EINTR);
        if (n != 1)
                /* haven-core has exited or failed before it wrote haven-guard's PID file. */
                _exit(EXIT_CANNOT_RUN);
        close(g->start_fd);
}

/* Outside a PID namespace, only the command's process group can be signaled. */
static void on_command_exit(struct guard *g, int status)
{
        g->has_command_exited = true;
        g->exit_status = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
        if (!g->is_stopping || kill(g->is_init ? -1 : -g->child, SIGTERM) == -1)
                kill_all_and_exit(g, g->exit_status);
        kill(g->is_init ? -1 : -g->child, SIGCONT);
}

/* Reaps all children that have exited, and exits if there is nothing left to wait for. */
static void reap_children(struct guard *g)
{
        int status;
        pid_t pid;

        while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
                if (pid == g->child && !g->has_command_exited)
                        on_command_exit(g, status);
        if (g->has_command_exited && (pid == -1 || (!g->is_init && kill(-g->child, 0) == -1)))
                kill_all_and_exit(g, g->exit_status);
}

static void forward_signal(struct guard *g, const struct signalfd_siginfo *info)
{
        g->is_stopping |= info->ssi_code == SI_QUEUE;
        if (!g->has_command_exited && kill(g->child, (int)info->ssi_signo) == -1 && errno == EPERM)
                print_error(
                        "cannot signal %s: sending a signal to another user's process requires CAP_KILL (--cap-add KILL)",
                        g->command[0]);
}

[[noreturn]] static void supervise_command(struct guard *g, int signals)
{
        struct pollfd fds[] = {{.fd = signals, .events = POLLIN}, {.fd = g->supervisor_fd, .events = POLLIN}};
        struct signalfd_siginfo info;

        for (;;) {
                if (poll(fds, 2, -1) == -1 && errno != EINTR)
                        kill_all_and_exit(g, EXIT_FAILURE);
                /* The supervisor never writes to this pipe, so any event means that the supervisor has
                 * exited. */
                if (fds[1].revents)
                        kill_all_and_exit(g, 128 + SIGKILL);
                while (read(signals, &info, sizeof(info)) == sizeof(info)) {
                        if (info.ssi_signo == SIGCHLD)
                                reap_children(g);
                        else
                                forward_signal(g, &info);
                }
        }
}

static void parse_arguments(int argc, char **argv, struct guard *g)
{
        int c;

        while ((c = getopt(argc, argv, "+u:d:c:g:l:")) != -1) {
                switch (c) {
                case 'u': g->user = optarg; break;
                case 'd': g->directory = optarg; break;
                case 'c': g->cgroup = optarg; break;
                case 'g': g->start_fd = atoi(optarg); break;
                case 'l': g->log_name = optarg; break;
                default: exit(EXIT_USAGE);
                }
        }
        if (argc - optind < 3 || strcmp(argv[optind + 1], "--") != 0) {
                print_error(
                        "usage: haven-guard [-u USER] [-d DIRECTORY] [-c CGROUP] [-g GO_FD] [-l NAME] LIFE_FD -- "
                        "COMMAND...");
                exit(EXIT_USAGE);
        }
        g->supervisor_fd = atoi(argv[optind]);
        g->command = argv + optind + 2;
}

int main(int argc, char **argv)
{
        struct guard g = {.start_fd = -1, .is_init = getpid() == 1};
        sigset_t all;

        parse_arguments(argc, argv, &g);
        /* The kernel drops signals for an init process unless they are blocked or handled, so block them all
         * and read them from a signalfd. */
        sigfillset(&all);
        sigprocmask(SIG_SETMASK, &all, nullptr);
        int signals = signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
        if (signals == -1 || fcntl(g.supervisor_fd, F_SETFD, FD_CLOEXEC) == -1) {
                print_error(
                        "cannot run the command, because haven-guard cannot set up its monitoring of haven (file descriptor %d): %s",
                        g.supervisor_fd, strerror(errno));
                return EXIT_CANNOT_RUN;
        }
        if (g.is_init)
                set_up_mount_namespace();
        else
                prctl(PR_SET_CHILD_SUBREAPER, 1);
        wait_for_start_permission(&g);
        g.child = fork();
        if (g.child == -1) {
                print_error("cannot fork: %s", strerror(errno));
                return EXIT_CANNOT_RUN;
        }
        if (g.child == 0)
                run_command(&g);
        supervise_command(&g, signals);
}
