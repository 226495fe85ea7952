#include "cli/run.h"

#include "base/text.h"
#include "cli/cli.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#define GRACE      span_s(10)
#define GRACE_MOST span_s(3600)

void run_await(const struct run *r, instant due)
{
        struct pollfd fds[] = {{.fd = r->signals, .events = POLLIN},
                               {.fd = haven_fd(r->haven), .events = POLLIN}};
        span left = span_max(span_between(instant_now(), due), SPAN_ZERO);
        struct timespec ts = {.tv_sec = left.us / 1000000, .tv_nsec = left.us % 1000000 * 1000};

        ppoll(fds, COUNT(fds), due.us == INSTANT_NEVER.us ? NULL : &ts, NULL);
}

int run_look(struct run *r)
{
        struct haven_event event;

        while (haven_next(r->haven, &event) > 0)
                continue;
        return r->name[0] == '@' ? haven_lock(r->haven, r->name + 1, (uint32_t)span_to_ms(r->grace), &r->role)
                                 : haven_role(r->haven, r->name, &r->role);
}

bool run_was_ended(const struct run *r)
{
        struct signalfd_siginfo info;

        return read(r->signals, &info, sizeof(info)) == sizeof(info);
}

/* What came for us is the command's; but for what a terminal sends to both. */
static void pass_signals(struct run *r)
{
        struct signalfd_siginfo info;

        while (read(r->signals, &info, sizeof(info)) == sizeof(info))
                if (info.ssi_signo != SIGCHLD && (info.ssi_code != SI_KERNEL || !r->child.shares_terminal))
                        run_child_signal(&r->child, (int)info.ssi_signo);
}

static void see_to_it(struct run *r)
{
        instant now = instant_now();

        run_look(r);
        bool here = r->role.state == HAVEN_ACTIVE, leaving = r->role.state == HAVEN_LEAVING;
        if (!here && !r->left) {
                r->left = true;
                r->kill_at = leaving ? instant_add(now, r->grace) : now;
                if (leaving)
                        run_child_signal(&r->child, SIGTERM);
        }
        if (r->left && (!leaving || instant_reached(now, r->kill_at)))
                run_child_kill(&r->child);
}

/* While it is told to end, the lease may end too: that comes first. */
static instant next_look(const struct run *r)
{
        return instant_min(r->kill_at, (instant){r->role.until_us});
}

int run_command(struct run *r, const char *directory)
{
        int status;

        run_child_start(r, directory);
        while (!run_child_ended(&r->child, &status)) {
                run_await(r, r->child.killed ? INSTANT_NEVER : next_look(r));
                pass_signals(r);
                if (!r->child.killed)
                        see_to_it(r);
        }
        if (!r->left)
                return status;
        cli_fail(
                r->name[0] == '@'
                        ? "this node no longer holds lock %s, so %s was terminated; look for the cause in 'haven events'"
                        : "group %s is stopping on this node, so %s was terminated",
                r->name + (r->name[0] == '@'), r->child.argv[0]);
        return CLI_GROUP_LEFT;
}

static int open_signals(sigset_t *ret_before)
{
        static const int taken[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
        sigset_t set;

        sigemptyset(&set);
        for (size_t i = 0; i < COUNT(taken); i++)
                sigaddset(&set, taken[i]);
        sigprocmask(SIG_BLOCK, &set, ret_before);
        return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

bool run_take_grace(struct run *r, const char *text)
{
        r->grace = GRACE;
        return !text || (span_parse(text, &r->grace) == 0 && r->grace.us <= GRACE_MOST.us);
}

bool run_open(struct run *r, const char *directory)
{
        int error = haven_open(directory, &r->haven);

        r->kill_at = INSTANT_NEVER;
        r->signals = open_signals(&r->child.mask);
        if (!error && r->signals != -1)
                return true;
        cli_fail("%s: %s", directory, strerror(error ? -error : errno));
        return false;
}

void run_close(struct run *r)
{
        close(r->signals);
        haven_close(r->haven);
}
