/* `haven active`, `haven run` and `haven lock`: the commands that ask libhaven whether this node has a group
 * or a lock. */
#include "tools/cli/run/run.h"

#include "api/library/run_commands.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "haven.h"
#include "tools/cli/cli.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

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

        ppoll(fds, ARRAY_SIZE(fds), due.us == INSTANT_NEVER.us ? NULL : &ts, NULL);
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
        if (r->ownership_lost && (!leaving || instant_reached(now, r->kill_at)))
                run_child_kill(&r->child);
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

/* Runs the command, and terminates it if this node loses the group or lock. Returns the exit status for
 * `haven`. */
static int run_supervise_command(struct run_context *r, const char *directory)
{
        run_child_start(r, directory);
        for (instant due = next_wakeup_time(r); !is_command_finished(r); due = next_wakeup_time(r)) {
                run_wait_for_event(r, r->child.killed ? INSTANT_NEVER : due);
                forward_signals(r);
                if (!r->child.killed)
                        terminate_if_ownership_lost(r);
        }
        int status = run_child_finish(&r->child);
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

        return sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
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
        r->child.user = user ? getpwnam(user) : NULL;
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
        int lock = take_group_stop_delay_lock(r, directory);
        if (lock == -1)
                return CLI_PROGRAM_NOT_RUN;
        /* Check that the group is active only after taking the file lock that delays its stop. In the
         * opposite order, the group could stop between the check and the lock. */
        int error = run_refresh_ownership(r), status = CLI_PROGRAM_NOT_RUN;
        cli_report_role_error(directory, r->name, error);
        if (r->role.state == HAVEN_ACTIVE)
                status = run_supervise_command(r, directory);
        else if (!error && r->role.node[0] && run_node_has_lease(directory))
                status = run_report_conflict(r);
        close(lock);
        return status;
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
 * allow for a leader election. */
#define LEADER_ELECTION_TIMEOUT span_s(10)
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

/* Tries to acquire the lock until the deadline `due`, and then runs the command. If another program holds the
 * lock, gives up at once unless `waits` is set. Returns the exit status. */
static int acquire_lock_and_run(struct run_context *r, const char *directory, bool waits, instant due)
{
        struct haven_role here;

        for (;;) {
                int error = run_refresh_ownership(r);
                if (r->role.state == HAVEN_ACTIVE)
                        return run_supervise_command(r, directory);
                if (r->role.state == HAVEN_AWAY &&
                    !error) { /* The lock was granted, but was lost before the command started. */
                        haven_unlock(r->haven, r->name + 1);
                        continue;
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
        instant due = instant_add(instant_now(),
                                  waits ? span_max(timeout, GRANT_TIMEOUT_MIN) : LEADER_ELECTION_TIMEOUT);
        int status = acquire_lock_and_run(&r, directory, waits, due);
        run_context_close(&r);
        return (enum cli_status)status;
}
