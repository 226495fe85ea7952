/* The supervision loop of `haven run` and `haven lock`: forwards signals to the command, and terminates it
 * when this node loses the group or lock. */
#include "tools/cli/run/run.h"

#include "base/text.h"
#include "tools/cli/cli.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#define GRACE_PERIOD_DEFAULT span_s(10)
#define GRACE_PERIOD_MAX     span_s(3600)

void run_wait_for_event(const struct run_context *r, instant due)
{
        struct pollfd fds[] = {{.fd = r->signal_fd, .events = POLLIN},
                               {.fd = haven_fd(r->haven), .events = POLLIN}};
        span left = span_max(span_between(instant_now(), due), SPAN_ZERO);
        struct timespec ts = {.tv_sec = left.us / 1000000, .tv_nsec = left.us % 1000000 * 1000};

        ppoll(fds, ARRAY_SIZE(fds), due.us == INSTANT_NEVER.us ? NULL : &ts, NULL);
}

int run_refresh_ownership(struct run_context *r)
{
        struct haven_event event;

        while (haven_next(r->haven, &event) > 0)
                continue;
        return r->name[0] == '@' ? haven_lock(r->haven, r->name + 1, (uint32_t)span_to_ms(r->grace), &r->role)
                                 : haven_role(r->haven, r->name, &r->role);
}

bool run_was_interrupted(const struct run_context *r)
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

int run_supervise_command(struct run_context *r, const char *directory)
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
        size_t digits = strspn(text, "0123456789");

        if (digits == 0 || digits > 3 || text[digits])
                return false;
        *ret_status = (int)strtol(text, NULL, 10);
        return *ret_status <= 255;
}

enum cli_status run_parse_options(struct run_context *r, const struct command *command,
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

int run_report_conflict(const struct run_context *r)
{
        bool is_lock = r->name[0] == '@';

        cli_result_set("code", json_string("conflict"));
        cli_result_set("error",
                       json_sprintf(is_lock ? "lock %s is held on node %s" : "group %s runs on node %s",
                                    r->name + is_lock, r->role.node));
        return r->conflict_status;
}

bool run_context_open(struct run_context *r, const char *directory)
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

void run_context_close(struct run_context *r)
{
        close(r->signal_fd);
        haven_close(r->haven);
}
