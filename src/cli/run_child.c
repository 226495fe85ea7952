#include "cli/run.h"

#include "cli/cli.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CANNOT_RUN = 126, NOT_FOUND = 127 };

static void set_environment(const char *group, const struct haven_role *role)
{
        char text[32];

        if (group[0] == '@')
                setenv("HAVEN_LOCK", group + 1, 1);
        else
                setenv("HAVEN_GROUP", group, 1);
        snprintf(text, sizeof(text), "%u.%u", (unsigned)(role->token >> 32), (unsigned)role->token);
        setenv("HAVEN_EPOCH", text, 1); /* as processes of a group find it */
        snprintf(text, sizeof(text), "%llu", (unsigned long long)role->token);
        setenv("HAVEN_TOKEN", text, 1);
}

static bool is_still_held(const struct run *r)
{
        struct haven_role now;

        haven_role(r->haven, r->name, &now);
        return now.state != HAVEN_AWAY && now.token == r->role.token;
}

/* In the new process. Ownership is checked after the move: from then on, havend kills the process in time. */
static bool may_start(const struct run *r, const char *directory)
{
        const char *program = r->child.argv[0];
        char why[200];
        enum run_confined confined = run_confine_self(&r->child, directory, r->name, why, sizeof(why));

        if (confined == RUN_NO_ANSWER) {
                cli_fail("%s was not run: havend did not answer the request for a cgroup, which is needed to "
                         "stop the command reliably; try again",
                         program);
                return false;
        }
        if (!is_still_held(r))
                return false;
        if (confined == RUN_UNCONFINED)
                cli_fail(
                        "warning: %s. If this haven process is killed or suspended, %s might keep running while "
                        "another node runs the same command",
                        why, program);
        return true;
}

static void __attribute__((noreturn)) become(const struct run *r, const char *directory, pid_t parent)
{
        const struct run_child *c = &r->child;

        /* whoever kills us has the command killed; who did so before this line, too */
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != parent)
                _exit(CANNOT_RUN);
        if (!c->shares_terminal)
                setpgid(0, 0);
        if (!may_start(r, directory))
                _exit(CLI_NOT_RUN);
        sigprocmask(SIG_SETMASK, &c->mask, NULL);
        execvp(c->argv[0], c->argv);
        int error = errno;
        cli_fail("cannot run %s: %s", c->argv[0], strerror(error));
        _exit(error == ENOENT ? NOT_FOUND : CANNOT_RUN);
}

void run_child_start(struct run *r, const char *directory)
{
        struct run_child *c = &r->child;
        pid_t self = getpid();

        run_confine_prepare(c, directory, r->name);
        set_environment(r->name, &r->role);
        c->shares_terminal = isatty(STDIN_FILENO);
        c->pid = fork();
        if (c->pid == 0)
                become(r, directory, self);
        if (c->pid == -1)
                cli_fail("cannot run %s: %s", c->argv[0], strerror(errno));
        else if (!c->shares_terminal)
                setpgid(c->pid, c->pid); /* whichever of us is first */
}

void run_child_signal(const struct run_child *c, int number)
{
        if (c->pid > 0)
                kill(c->shares_terminal ? c->pid : -c->pid, number);
}

void run_child_kill(struct run_child *c)
{
        c->killed = true;
        run_child_signal(c, SIGKILL);
        run_confine_kill(c);
}

bool run_child_ended(struct run_child *c, int *ret_status)
{
        siginfo_t info = {0};

        *ret_status = CANNOT_RUN;
        if (c->pid == -1)
                return true;
        run_confine_reap(c);
        if (waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0)
                return false;
        run_child_kill(c); /* what it has left running; its number is still its own */
        waitpid(c->pid, NULL, 0);
        run_confine_clear(c);
        c->pid = -1;
        *ret_status = info.si_code == CLD_EXITED ? info.si_status : 128 + info.si_status;
        return true;
}
