/* `haven active`, `haven run` and `haven lock`: the commands that ask libhaven whether this node has a group
 * or a lock. The last two run a user's command, and terminate it if the group stops running on this node or
 * the lock is lost. "The client" is the `haven` process that supervises the command. */
#include "api/library/run_commands.h"
#include "api/library/status_file.h"
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "haven.h"
#include "state/paths.h"
#include "tools/cli/cli.h"
#include "tools/cli/commands/run_descendants.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

struct run_context {
        const char *name; /* the group name, or "@" followed by the lock name */
        struct haven *haven;
        struct haven_role role;
        int signal_fd;
        span grace;
        struct run_child child;
        /* when to send SIGKILL to the command; INSTANT_NEVER until this node begins to lose the group or
         * lock */
        instant kill_at;
        bool ownership_lost; /* the command is being terminated because the group or lock is being lost */
        /* The end of the grace period after SIGTERM. Until then, processes that the command has started may
         * keep running even if its main process has exited. */
        instant grace_end;
        bool had_to_kill; /* the command was still running when the group or lock was lost */
        int conflict_status;
        bool takes_turns; /* `haven lock` without --wait */
};

/* --- The cgroup --- */

enum run_cgroup_result { RUN_CGROUP_ENTERED, RUN_CGROUP_FAILED, RUN_CGROUP_NO_RESPONSE };

/* Keeps track of all processes of a command that `haven run` or `haven lock` starts.
 *
 * The command runs in a cgroup below havend's, so that havend can kill it even if the supervising `haven`
 * process (the client) is killed or suspended. If the client has permission, it creates that cgroup itself.
 * Otherwise it asks havend to move the command into a cgroup. In the second case the client cannot write to
 * cgroup.kill, so it kills the command's remaining processes one by one. */

/* timeout for havend to move the command into a cgroup; long enough to outlast a restart of haven-core */
#define CGROUP_REQUEST_TIMEOUT_S 10
#define RETRY_US                 50000

/* Reads a member of the status file (`struct status_file`) that libhaven does not expose. */
static bool read_status_file_member(const char *directory, void *member, size_t size, off_t offset)
{
        return file_read_at(PATH_FORMAT("%s/" STATUS_FILE_NAME, directory), member, size, offset) == 0;
}

/* Returns true if this node has a valid cluster lease, and thus a quorum. */
static bool run_node_has_lease(const char *directory)
{
        instant until = {0};

        return read_status_file_member(directory, &until.us, sizeof(until.us),
                                       offsetof(struct status_file, until_us)) &&
               instant_before(instant_now(), until);
}

/* Creates a cgroup for the command below havend's, and stores its path in c->cgroup. Leaves c->cgroup empty
 * if havend has no cgroup, or if this user may not create one there. Call before the fork. */
static void run_cgroup_create(struct run_child *c, const char *directory, const char *name)
{
        char root[STATUS_FILE_PATH_SIZE];

        c->cgroup[0] = '\0';
        if (!read_status_file_member(directory, root, sizeof(root),
                                     offsetof(struct status_file, cgroup_root)) ||
            root[0] == '\0')
                return;
        root[sizeof(root) - 1] = '\0';
        run_commands_cgroup_path(root, name, c->cgroup);
        if (mkdir(c->cgroup, 0755) == -1 && errno != EEXIST) {
                c->cgroup[0] = '\0';
                return;
        }
        size_t used = strlen(c->cgroup);
        snprintf(c->cgroup + used, sizeof(c->cgroup) - used, "/%d", (int)getpid());
        rmdir(c->cgroup); /* An earlier process with this PID may have left the cgroup behind. */
        if (mkdir(c->cgroup, 0755) == -1)
                c->cgroup[0] = '\0';
}

/* Asks havend to move this process into a cgroup; havend identifies the process by its connection. Returns
 * the response, or NULL if there is none or havend has too many clients. */
static json_t *request_cgroup(const char *socket, const char *name)
{
        json_auto_t *answer = cli_send_quietly(socket, "confine", name, CGROUP_REQUEST_TIMEOUT_S);

        return json_has_string(answer, "code", "busy") ? nullptr : json_incref(answer);
}

/* Moves the calling process into a cgroup that havend can kill. Call in the child process. Returns
 * RUN_CGROUP_ENTERED on success, RUN_CGROUP_NO_RESPONSE if havend does not respond, or RUN_CGROUP_FAILED with
 * the reason in `why`. */
static enum run_cgroup_result run_cgroup_enter(const struct run_child *c, const char *directory,
                                               const char *name, char *why, size_t size)
{
        instant deadline = instant_add(instant_now(), span_s(CGROUP_REQUEST_TIMEOUT_S));
        const char *socket = PATH_FORMAT("%s/" PATH_LOCKS_SOCKET, directory);
        json_auto_t *answer = nullptr;

        if (c->cgroup[0] && file_write_value(PATH_FORMAT("%s/cgroup.procs", c->cgroup), "0") == 0)
                return RUN_CGROUP_ENTERED;
        while (!(answer = request_cgroup(socket, name))) {
                if (instant_reached(instant_now(), deadline))
                        return RUN_CGROUP_NO_RESPONSE;
                usleep(RETRY_US);
        }
        const char *error = json_string_value(json_object_get(answer, "error"));
        /* A havend that supports this request includes the member "confine" in its response. Without that
         * member, the error only means that havend is too old. */
        text_copy(
                why, size,
                error && json_object_get(answer, "confine")
                        ? error
                        : "the running havend is too old to track the command in a cgroup; run 'haven restart' to switch to "
                          "the installed version");
        return json_get_bool(answer, "ok") ? RUN_CGROUP_ENTERED : RUN_CGROUP_FAILED;
}

/* Ends the processes that the command left behind, and removes the cgroup. Call after the command has been
 * reaped. */
static void run_cgroup_cleanup(struct run_child *c)
{
        struct timespec moment = {.tv_nsec = 1000000};

        if (!c->cgroup[0])
                run_kill_orphans(c);
        /* Killed processes take a moment to leave the cgroup. */
        for (int i = 0; c->cgroup[0] && rmdir(c->cgroup) == -1 && errno == EBUSY && i < 1000; i++)
                nanosleep(&moment, nullptr);
        if (c->cgroup[0]) {
                *strrchr(c->cgroup, '/') = '\0';
                rmdir(c->cgroup); /* This fails, harmlessly, while other commands use the parent cgroup. */
                c->cgroup[0] = '\0';
        }
}

/* --- The command's process --- */

enum { EXIT_CANNOT_EXECUTE = 126, EXIT_NOT_FOUND = 127 };

static void set_environment(const char *group, const struct haven_role *role)
{
        char text[32];

        if (group[0] == '@')
                setenv("HAVEN_LOCK", group + 1, 1);
        else
                setenv("HAVEN_GROUP", group, 1);
        snprintf(text, sizeof(text), "%u.%u", (unsigned)(role->token >> 32), (unsigned)role->token);
        /* HAVEN_EPOCH identifies this period of ownership of the group or lock. It has the form "TERM.N", as
         * for the processes that havend starts. */
        setenv("HAVEN_EPOCH", text, 1);
        snprintf(text, sizeof(text), "%llu", (unsigned long long)role->token);
        setenv("HAVEN_TOKEN", text, 1);
}

static bool still_holds_group_or_lock(const struct run_context *r)
{
        struct haven_role now;

        haven_role(r->haven, r->name, &now);
        return now.state != HAVEN_AWAY && now.token == r->role.token;
}

/* Runs in the child process. Enters the command's cgroup, and then returns true if this node still holds the
 * group or lock. The order matters, because havend can kill the process only once it is in the cgroup. If the
 * check came first, the command could survive a loss of the group or lock between the two steps. */
static bool enter_cgroup_and_check_ownership(const struct run_context *r, const char *directory)
{
        const char *program = r->child.argv[0];
        char why[200];
        enum run_cgroup_result confined = run_cgroup_enter(&r->child, directory, r->name, why, sizeof(why));

        if (confined == RUN_CGROUP_NO_RESPONSE) {
                cli_fail("%s was not run: havend did not answer the request for a cgroup, which is needed to "
                         "stop the command reliably; try again",
                         program);
                return false;
        }
        if (!still_holds_group_or_lock(r))
                return false;
        if (confined == RUN_CGROUP_FAILED)
                cli_fail(
                        "warning: %s. If this haven process is killed or suspended, %s might keep running while "
                        "another node runs the same command",
                        why, program);
        return true;
}

static bool switch_user(const struct passwd *user)
{
        char name[256];
        uid_t uid = user->pw_uid;
        gid_t gid = user->pw_gid;

        snprintf(name, sizeof(name), "%s", user->pw_name);
        setenv("HOME", user->pw_dir, 1);
        setenv("USER", name, 1);
        setenv("LOGNAME", name, 1);
        if (uid == getuid() && uid == geteuid())
                return true;
        if (initgroups(name, gid) == 0 && setgid(gid) == 0 && setuid(uid) == 0)
                return true;
        cli_fail("cannot switch to user %s: %s; --user requires root", name, strerror(errno));
        return false;
}

/* Arranges for this process to be killed when its parent, the supervising `haven` process, dies. The kernel
 * clears this setting when the user ID changes, so the function must be called again afterwards. */
static void set_parent_death_signal(pid_t parent)
{
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != parent)
                _exit(EXIT_CANNOT_EXECUTE);
}

struct command_start {
        const struct run_context *context;
        const char *directory;
        pid_t parent;
};

static int exec_command(const void *user)
{
        const struct command_start *start = user;
        const struct run_context *r = start->context;
        const struct run_child *c = &r->child;

        set_parent_death_signal(start->parent);
        cli_result_end_child_capture();
        if (!c->shares_terminal)
                setpgid(0, 0);
        if (!enter_cgroup_and_check_ownership(r, start->directory) || (c->user && !switch_user(c->user)))
                return CLI_PROGRAM_NOT_RUN;
        set_parent_death_signal(start->parent);
        sigprocmask(SIG_SETMASK, &c->mask, nullptr);
        execvp(c->argv[0], c->argv);
        int error = errno;
        cli_fail("cannot run %s: %s", c->argv[0], strerror(error));
        return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE;
}

/* Returns true if this process has a terminal. The controlling terminal is checked as well as standard input,
 * because programs such as ssh and sudo prompt there even if standard input is a pipe. */
static bool has_terminal(void)
{
        auto_close int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);

        return fd != -1 || isatty(STDIN_FILENO);
}

/* Starts the command, with HAVEN_GROUP or HAVEN_LOCK, HAVEN_EPOCH and HAVEN_TOKEN in its environment. If the
 * command cannot be executed, the child exits at once with status 126 or 127. */
static void run_child_start(struct run_context *r, const char *directory)
{
        struct run_child *c = &r->child;

        run_become_subreaper(c);
        set_environment(r->name, &r->role);
        c->shares_terminal = has_terminal();
        pid_t pid = child_fork(exec_command, &(struct command_start){r, directory, getpid()});
        c->pid = pid < 0 ? -1 : pid;
        if (pid < 0)
                cli_fail("cannot run %s: %s", c->argv[0], strerror(-pid));
        else if (!c->shares_terminal)
                /* The child makes the same call, so that the process group exists whichever process runs
                 * first. */
                setpgid(c->pid, c->pid);
}

/* Sends a signal to the command. SIGTERM reaches every process of the command. Other signals reach its
 * process group, or only its main process if it shares the terminal. */
static void run_child_signal(const struct run_child *c, int number)
{
        if (c->pid <= 0)
                return;
        /* Signal the descendants before the main process. They are found by walking the process tree, which
         * changes once their parents exit. */
        if (number == SIGTERM)
                run_signal_descendants(c, number);
        kill(c->shares_terminal ? c->pid : -c->pid, number);
}

/* Sends SIGKILL to every process of the command. */
static void run_child_kill(struct run_child *c)
{
        c->killed = true;
        if (c->cgroup[0])
                (void)file_write_value(PATH_FORMAT("%s/cgroup.kill", c->cgroup), "1");
        run_child_signal(c, SIGKILL);
        run_signal_descendants(c, SIGKILL);
}

/* Tests whether the command's main process has exited, without reaping it. The process stays a zombie until
 * run_child_finish(), so that its process group ID cannot be reused while signals may still be sent to it. */
static bool run_child_has_exited(const struct run_child *c)
{
        siginfo_t info = {0};

        return c->pid == -1 || waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
               info.si_pid != 0;
}

/* Kills the remaining processes. Returns the command's exit status, or 128 + the signal that ended it. */
static int run_child_finish(struct run_child *c)
{
        int status = 0;

        if (c->pid == -1)
                return EXIT_CANNOT_EXECUTE;
        run_child_kill(c);
        waitpid(c->pid, &status, 0);
        run_cgroup_cleanup(c);
        c->pid = -1;
        return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* --- haven active --- */

/* Derives havend's run directory from the path of its control socket. If the path is too long, prints an
 * error and returns false. */
static bool cli_get_run_dir(const char *socket, char *directory, size_t size)
{
        const char *slash = strrchr(socket, '/');

        if (!text_copy(directory, size, slash ? socket : ".")) {
                cli_fail(
                        "the path of the control socket is too long: %s; correct the -s option or $HAVEN_SOCKET",
                        socket);
                return false;
        }
        if (slash)
                directory[slash == socket ? 1 : slash - socket] = '\0';
        return true;
}

/* Prints a message for those errors of haven_role() that the user can fix. An unknown group name is always
 * reported. The error that havend is not running is reported only on a terminal. Prints nothing if `error` is
 * 0. */
static void cli_report_role_error(const char *directory, const char *group, int error)
{
        if (error == -ENOENT)
                cli_fail("group '%s' does not exist; 'haven status' lists the groups", group);
        /* Report that havend is not running only if stderr is a terminal. A cron job or timer may run this
         * command every minute, even on a node where havend is stopped, and should not fill the logs. */
        else if (error && isatty(STDERR_FILENO))
                cli_fail(
                        "havend is not running on this machine (checked in %s), so group %s is not active here",
                        directory, group);
}

enum cli_status command_active(const struct command *command, const struct arguments *a)
{
        char directory[512];
        struct haven_role role;
        struct haven *h;

        if (!cli_get_run_dir(a->socket, directory, sizeof(directory)))
                return CLI_FAILED;
        int error = haven_open(directory, &h);
        if (error)
                return cli_fail("%s: %s", directory, strerror(-error));
        error = haven_role(h, a->positional[0], &role);
        haven_close(h);
        cli_report_role_error(directory, a->positional[0], error);
        if (error)
                return error == -ENOENT ? CLI_USAGE : CLI_NO_DAEMON;
        cli_result_set("active", json_boolean(role.state == HAVEN_ACTIVE));
        cli_result_set("node", json_string(role.node));
        cli_result_set("error", json_string("the group is not running on this node"));
        return role.state == HAVEN_ACTIVE ? CLI_OK : CLI_FAILED;
}

/* --- Supervising a command --- */

/* The supervision loop of `haven run` and `haven lock`: forwards signals to the command, and terminates it
 * when this node loses the group or lock. */

#define GRACE_PERIOD_DEFAULT span_s(10)
#define GRACE_PERIOD_MAX     span_s(3600)

/* Waits for a signal, a libhaven event or the time `due`. */
static void run_wait_for_event(const struct run_context *r, instant due)
{
        struct pollfd fds[] = {{.fd = r->signal_fd, .events = POLLIN},
                               {.fd = haven_fd(r->haven), .events = POLLIN}};
        span left = span_max(span_between(instant_now(), due), SPAN_ZERO);
        struct timespec ts = {.tv_sec = left.us / 1000000, .tv_nsec = left.us % 1000000 * 1000};

        ppoll(fds, ARRAY_SIZE(fds), due.us == INSTANT_NEVER.us ? nullptr : &ts, nullptr);
}

/* Updates `r->role`, which says whether this node holds the group or lock. Also consumes pending libhaven
 * events so that the handle's descriptor is no longer readable. Returns the result of haven_role() or, for a
 * lock, of haven_lock(). */
static int run_refresh_ownership(struct run_context *r)
{
        struct haven_event event;

        while (haven_next(r->haven, &event) > 0)
                continue;
        return r->name[0] == '@' ? haven_lock(r->haven, r->name + 1, (uint32_t)span_to_ms(r->grace), &r->role)
                                 : haven_role(r->haven, r->name, &r->role);
}

/* Returns true if a signal has ended the wait for the group or lock, and prints a message in that case. */
static bool run_was_interrupted(const struct run_context *r)
{
        struct signalfd_siginfo info;

        while (read(r->signal_fd, &info, sizeof(info)) == sizeof(info))
                if (info.ssi_signo != SIGCHLD) {
                        cli_fail("%s was not run: a signal ended the wait (%s)", r->child.argv[0],
                                 strsignal((int)info.ssi_signo));
                        return true;
                }
        return false;
}

static void send_signal(struct run_context *r, int number)
{
        if (number == SIGTERM)
                r->grace_end = instant_add(instant_now(), r->grace);
        run_child_signal(&r->child, number);
}

/* Forwards received signals to the command. Signals from a shared terminal, such as Ctrl-C, are not
 * forwarded, because the command has received them too. */
static void forward_signals(struct run_context *r)
{
        struct signalfd_siginfo info;

        while (read(r->signal_fd, &info, sizeof(info)) == sizeof(info))
                if (info.ssi_signo != SIGCHLD && (info.ssi_code != SI_KERNEL || !r->child.shares_terminal))
                        send_signal(r, (int)info.ssi_signo);
}

static void terminate_if_ownership_lost(struct run_context *r)
{
        instant now = instant_now();

        run_refresh_ownership(r);
        bool here = r->role.state == HAVEN_ACTIVE, leaving = r->role.state == HAVEN_LEAVING;
        if (!here && !r->ownership_lost) {
                r->ownership_lost = true;
                r->kill_at = leaving ? instant_add(now, r->grace) : now;
                if (leaving)
                        send_signal(r, SIGTERM);
        }
        if (r->ownership_lost && (!leaving || instant_reached(now, r->kill_at))) {
                r->had_to_kill = !run_child_has_exited(&r->child) || run_reap_orphans(&r->child);
                run_child_kill(&r->child);
        }
}

/* Returns the time at which the supervision loop must next wake up. This is never later than the expiry of
 * the cluster lease, because the command must be killed then even if its grace period has not ended. */
static instant next_wakeup_time(const struct run_context *r)
{
        instant due = instant_min(r->kill_at, (instant){r->role.until_us});

        return instant_before(instant_now(), r->grace_end) ? instant_min(due, r->grace_end) : due;
}

/* Returns true if the command has exited and there is no need to wait for the processes that it left behind
 * (orphans). After a SIGTERM, orphans may run until the grace period ends. For example, a shell script exits
 * at once on SIGTERM, but a worker that it has started may need time to finish. */
static bool is_command_finished(const struct run_context *r)
{
        bool exited = run_child_has_exited(&r->child), has_orphans = run_reap_orphans(&r->child);

        return exited && (!has_orphans || r->child.killed || instant_reached(instant_now(), r->grace_end));
}

/* Permits havend to kill the command shortly after the grace period, in case this process is suspended or hangs.
 * That requires a cgroup. Without this lock, havend waits until the command has exited. */
static void publish_grace_period(const struct run_context *r, int fd)
{
        struct flock lock = {.l_type = F_RDLCK,
                             .l_whence = SEEK_SET,
                             .l_start = run_commands_grace_offset(text_hash(r->name)),
                             .l_len = r->grace.us / span_s(1).us + 2};

        if (fd != -1 && r->child.cgroup[0])
                (void)fcntl(fd, F_OFD_SETLK, &lock);
}

/* Lets havend log an event. */
static void report_kill(const struct run_context *r, const char *directory)
{
        char job[128];

        text_format(job, sizeof(job), "%s %s", r->name, basename(r->child.argv[0]));
        json_decref(cli_send_quietly(PATH_FORMAT("%s/" PATH_LOCKS_SOCKET, directory), "killed",
                                     text_sanitize(job), CLI_QUIET_REQUEST_TIMEOUT_S));
}

/* Runs the command, and terminates it if this node loses the group or lock. Returns the exit status for
 * `haven`. `lock_fd` is RUN_COMMANDS_LOCK_FILE, or -1 for `haven lock`. */
static int run_supervise_command(struct run_context *r, const char *directory, int lock_fd)
{
        run_cgroup_create(&r->child, directory, r->name);
        publish_grace_period(r, lock_fd);
        run_child_start(r, directory);
        for (instant due = next_wakeup_time(r); !is_command_finished(r); due = next_wakeup_time(r)) {
                run_wait_for_event(r, r->child.killed ? INSTANT_NEVER : due);
                forward_signals(r);
                if (!r->child.killed)
                        terminate_if_ownership_lost(r);
        }
        int status = run_child_finish(&r->child);
        if (r->had_to_kill)
                report_kill(r, directory);
        cli_result_mark_changed();
        cli_result_set("exit_status", json_integer(status));
        cli_result_set("code", json_string(r->ownership_lost ? "terminated" : "command-failed"));
        if (!r->ownership_lost) {
                cli_result_set("error", json_sprintf("the command exited with status %d", status));
                return status;
        }
        cli_fail(
                r->name[0] == '@'
                        ? "this node no longer holds lock %s, so %s was terminated; look for the cause in 'haven events'"
                        : "group %s is stopping on this node, so %s was terminated",
                r->name + (r->name[0] == '@'), r->child.argv[0]);
        return CLI_GROUP_LEFT_NODE;
}

static bool is_signal_ignored(int number)
{
        struct sigaction action;

        return sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

/* Blocks the signals that this process handles, and returns a signalfd for them. A signal that was ignored at
 * startup, for example under nohup, stays ignored. SIGCHLD and SIGTERM are always handled, because this
 * process needs them to collect the exit status and to stop the command. */
static int open_signal_fd(sigset_t *ret_before)
{
        static const int taken[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
        sigset_t set;

        signal(SIGCHLD, SIG_DFL);
        signal(SIGTERM, SIG_DFL);
        sigemptyset(&set);
        for (size_t i = 0; i < ARRAY_SIZE(taken); i++)
                if (!is_signal_ignored(taken[i]))
                        sigaddset(&set, taken[i]);
        sigprocmask(SIG_BLOCK, &set, ret_before);
        sigdelset(ret_before, SIGTERM);
        return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static bool parse_exit_status(const char *text, int *ret_status)
{
        uint64_t status;

        if (strlen(text) > 3 || !number_parse(text, 0, 255, &status))
                return false;
        *ret_status = (int)status;
        return true;
}

/* Parses the options that `haven run` and `haven lock` have in common. Returns CLI_OK, or prints an error and
 * returns the exit status. */
static enum cli_status run_parse_options(struct run_context *r, const struct command *command,
                                         const struct arguments *a)
{
        const char *grace = a->value[OPTION_GRACE], *conflict = a->value[OPTION_CONFLICT_EXIT_CODE];
        const char *user = a->value[OPTION_USER];

        r->grace = GRACE_PERIOD_DEFAULT;
        r->conflict_status = CLI_PROGRAM_NOT_RUN;
        if (grace && (span_parse(grace, &r->grace) != 0 || r->grace.us > GRACE_PERIOD_MAX.us))
                return command_usage_error(command,
                                           "--grace: '%s' is not a duration of up to 1h, such as 30s", grace);
        if (conflict && !parse_exit_status(conflict, &r->conflict_status))
                return command_usage_error(
                        command, "--conflict-exit-code: '%s' is not a number from 0 to 255", conflict);
        cli_result_set("exit_status", json_null());
        cli_result_set("code", json_string("not-run"));
        r->child.user = user ? getpwnam(user) : nullptr;
        if (user && !r->child.user) {
                cli_fail("--user: user '%s' does not exist on this machine", user);
                return CLI_PROGRAM_NOT_RUN;
        }
        return CLI_OK;
}

/* Records in the --json result that the command was not run, because the group runs on another node or
 * another program holds the lock. Returns the exit status for that case (see --conflict-exit-code). */
static int run_report_conflict(const struct run_context *r)
{
        bool is_lock = r->name[0] == '@';

        cli_result_set("code", json_string("conflict"));
        cli_result_set("error",
                       json_sprintf(is_lock ? "lock %s is held on node %s" : "group %s runs on node %s",
                                    r->name + is_lock, r->role.node));
        return r->conflict_status;
}

/* Opens libhaven on the run directory, and redirects signals to a signalfd. On failure, prints the reason and
 * returns false. */
static bool run_context_open(struct run_context *r, const char *directory)
{
        int error = haven_open(directory, &r->haven);

        r->kill_at = INSTANT_NEVER;
        r->grace_end = INSTANT_LONG_AGO;
        r->signal_fd = open_signal_fd(&r->child.mask);
        if (!error && r->signal_fd != -1)
                return true;
        cli_fail("%s: %s", directory, strerror(error ? -error : errno));
        return false;
}

static void run_context_close(struct run_context *r)
{
        close(r->signal_fd);
        haven_close(r->haven);
}

/* --- haven run --- */

/* `haven run`: runs a command only while a group runs on this node. When the group is about to stop, the
 * command is asked to terminate, and the group waits for it (src/daemon/core/group/run_commands.c). If
 * instead the node is about to lose its cluster lease (its permission to run groups), there is no time to
 * wait, so the command is killed before the lease expires. */

/* Takes a shared lock on one byte of RUN_COMMANDS_LOCK_FILE, at an offset derived from the group's name.
 * havend delays stopping the group while this lock is held. Returns the descriptor that holds the lock, or
 * prints the reason and returns -1. */
static int take_group_stop_delay_lock(const struct run_context *r, const char *directory)
{
        struct flock lock = {
                .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = text_hash(r->name), .l_len = 1};
        const char *path = PATH_FORMAT("%s/" RUN_COMMANDS_LOCK_FILE, directory);

        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (fd != -1 && fcntl(fd, F_OFD_SETLK, &lock) == 0)
                return take_fd(&fd);
        if (errno == EACCES)
                cli_fail("'haven run' requires root. To run a command as another user: "
                         "haven run --user USER %s -- COMMAND",
                         r->name);
        else
                cli_fail("%s: %s", path, strerror(errno));
        return -1;
}

/* Waits until the group is active on this node. Returns false if a signal ended the wait. */
static bool wait_for_group(struct run_context *r)
{
        for (;;) {
                int error = run_refresh_ownership(r);
                if (r->role.state == HAVEN_ACTIVE || error == -ENOENT)
                        /* If the group does not exist, stop waiting too. The caller checks the group again
                         * and reports the error. */
                        return true;
                run_wait_for_event(r, INSTANT_NEVER);
                if (run_was_interrupted(r))
                        return false;
        }
}

static int run_while_group_active(struct run_context *r, const char *directory, bool wait)
{
        if (wait && !wait_for_group(r))
                return CLI_PROGRAM_NOT_RUN;
        auto_close int lock = take_group_stop_delay_lock(r, directory);
        if (lock == -1)
                return CLI_PROGRAM_NOT_RUN;
        /* Check that the group is active only after taking the file lock that delays its stop. In the
         * opposite order, the group could stop between the check and the lock. */
        int error = run_refresh_ownership(r);
        cli_report_role_error(directory, r->name, error);
        if (r->role.state == HAVEN_ACTIVE)
                return run_supervise_command(r, directory, lock);
        if (!error && r->role.node[0] && run_node_has_lease(directory))
                return run_report_conflict(r);
        return CLI_PROGRAM_NOT_RUN;
}

enum cli_status command_run(const struct command *command, const struct arguments *a)
{
        struct run_context r = {.name = a->positional[0], .child.argv = a->positional + 1};
        char directory[512];

        enum cli_status usage = run_parse_options(&r, command, a);
        if (usage != CLI_OK)
                return usage;
        if (a->positional[0][0] == '@')
                return command_usage_error(
                        command, "'%s' is not a group name; to run a command under a lock, use 'haven lock'",
                        a->positional[0]);
        if (!cli_get_run_dir(a->socket, directory, sizeof(directory)) || !run_context_open(&r, directory))
                return CLI_PROGRAM_NOT_RUN;
        int status = run_while_group_active(&r, directory, a->given[OPTION_WAIT_FOR_GROUP]);
        run_context_close(&r);
        return (enum cli_status)status;
}

/* --- haven lock --- */

/* `haven lock`: runs a command while holding a named, cluster-wide lock (src/daemon/core/control/locks.c).
 * The lock is released when the command exits. If the lock is lost, the command is terminated before the lock
 * can be granted to another holder. */

/* How long `haven lock` waits for an answer without --wait. The cluster leader grants locks, so the time must
 * allow for a leader election, which also takes a few failure timeouts. */
#define LEADER_ELECTION_TIMEOUT          span_s(10)
#define LEADER_ELECTION_FAILURE_TIMEOUTS 3
/* A shorter --wait is raised to this value. Even a free lock takes time to acquire, because the leader saves
 * the cluster state to disk before granting it. */
#define GRANT_TIMEOUT_MIN    span_s(1)
#define LOCK_NAME_LENGTH_MAX 30

/* Parses the value of --wait. A plain number means seconds, as in flock(1). */
static bool parse_wait_option(const char *text, span *ret_wait)
{
        uint64_t seconds;

        if (!text)
                return true;
        if (!number_parse(text, 0, 86400 * 365 - 1, &seconds))
                return span_parse(text, ret_wait) == 0;
        *ret_wait = span_s((int64_t)seconds);
        return true;
}

/* Explains why the lock was not acquired, and returns the exit status. If the lock is merely held by another
 * program, the message is printed only if stderr is a terminal. That outcome is normal for a scheduled job
 * that starts on every node, and should not fill the logs. */
static int report_lock_failure(const struct run_context *r, const char *directory, int error)
{
        const char *name = r->name + 1;
        bool conflict = !error && r->role.node[0] && run_node_has_lease(directory);

        if (error == -EPERM)
                cli_fail("%s", haven_lock_refusal(r->haven, name));
        else if (error == -ENOTCONN)
                cli_fail(
                        "cannot request the lock: havend is not running (checked in %s), or is too old to support locks; start havend, or see its version with 'haven version'",
                        directory);
        else if (!r->role.node[0])
                cli_fail(
                        "timed out waiting for lock %s; the cluster grants locks only while it has a quorum, so check the quorum with 'haven status'",
                        name);
        else if (isatty(STDERR_FILENO))
                cli_fail("lock %s is held on node %s; the command was not run", name, r->role.node);
        return conflict ? run_report_conflict(r) : CLI_PROGRAM_NOT_RUN;
}

static span query_failure_timeout(const char *directory)
{
        json_auto_t *answer = cli_request_quietly(PATH_FORMAT("%s/%s", directory, PATH_SOCKET), "status");

        return span_us(
                json_get_integer(json_object_get(json_object_get(answer, "view"), "speed"), "dead_us"));
}

/* Returns true, and explains it, if another node has just had the lock, and so has probably run the same job. A
 * havend of an earlier release rejects the request. */
static bool is_turn_of_other_node(const struct run_context *r, const char *directory)
{
        if (!r->takes_turns)
                return false;
        json_auto_t *answer = cli_send_quietly(PATH_FORMAT("%s/" PATH_LOCKS_SOCKET, directory), "turn",
                                               r->name + 1, CLI_QUIET_REQUEST_TIMEOUT_S);
        const char *node = json_get_string(answer, "node");
        if (!node[0] || !run_node_has_lease(directory))
                return false;
        if (isatty(STDERR_FILENO))
                cli_fail(
                        "node %s has just acquired lock %s, so the command was not run; add --wait 1m to run it too",
                        node, r->name + 1);
        cli_result_set("code", json_string("conflict"));
        cli_result_set("error", json_sprintf("node %s has just acquired lock %s", node, r->name + 1));
        return true;
}

/* Tries to acquire the lock until the deadline `due`, and then runs the command. If another program holds the
 * lock, gives up at once unless `waits` is set. Returns the exit status. */
static int acquire_lock_and_run(struct run_context *r, const char *directory, bool waits, instant due)
{
        struct haven_role here;
        bool is_deadline_final = waits;

        /* Even a request would make the job on the other node find the lock held. */
        if (is_turn_of_other_node(r, directory))
                return r->conflict_status;
        for (;;) {
                int error = run_refresh_ownership(r);
                if (r->role.state == HAVEN_ACTIVE)
                        return is_turn_of_other_node(r, directory) ? r->conflict_status
                                                                   : run_supervise_command(r, directory, -1);
                if (r->role.state == HAVEN_AWAY &&
                    !error) { /* The lock was granted, but was lost before the command started. */
                        haven_unlock(r->haven, r->name + 1);
                        continue;
                }
                if (!is_deadline_final && instant_reached(instant_now(), due)) {
                        due = instant_add(due, span_multiply(query_failure_timeout(directory),
                                                             LEADER_ELECTION_FAILURE_TIMEOUTS));
                        is_deadline_final = true;
                }
                bool gone = error == -ENOTCONN && haven_role(r->haven, "", &here) == -ENOTCONN;
                if (error == -EPERM || (!waits && (r->role.node[0] || gone)) ||
                    instant_reached(instant_now(), due))
                        return report_lock_failure(r, directory, error);
                run_wait_for_event(r, due);
                if (run_was_interrupted(r))
                        return CLI_PROGRAM_NOT_RUN;
        }
}

enum cli_status command_lock(const struct command *command, const struct arguments *a)
{
        char directory[512], name[LOCK_NAME_LENGTH_MAX + 2];
        struct run_context r = {.name = name, .child.argv = a->positional + 1};
        const char *wait = a->value[OPTION_WAIT_FOR_LOCK];
        span timeout = SPAN_ZERO;

        if (!text_is_valid_name(a->positional[0]) || strlen(a->positional[0]) > LOCK_NAME_LENGTH_MAX)
                return command_usage_error(
                        command,
                        "'%s' is not a valid lock name: use up to %d letters, digits, '.', '_' and '-'",
                        a->positional[0], LOCK_NAME_LENGTH_MAX);
        if (!parse_wait_option(wait, &timeout))
                return command_usage_error(
                        command, "--wait: '%s' is not a duration, such as 30 (seconds) or 5m", wait);
        enum cli_status usage = run_parse_options(&r, command, a);
        if (usage != CLI_OK)
                return usage;
        snprintf(name, sizeof(name), "@%s", a->positional[0]);
        if (!cli_get_run_dir(a->socket, directory, sizeof(directory)) || !run_context_open(&r, directory))
                return CLI_PROGRAM_NOT_RUN;
        bool waits = timeout.us > 0;
        r.takes_turns = !wait;
        instant due = instant_add(instant_now(),
                                  waits ? span_max(timeout, GRANT_TIMEOUT_MIN) : LEADER_ELECTION_TIMEOUT);
        int status = acquire_lock_and_run(&r, directory, waits, due);
        run_context_close(&r);
        return (enum cli_status)status;
}
