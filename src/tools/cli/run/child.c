/* Starts, signals and reaps the command of `haven run` and `haven lock`. */
#include "tools/cli/run/run.h"

#include "tools/cli/json_result.h"

#include "base/child/process.h"
#include "tools/cli/cli.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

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
        sigprocmask(SIG_SETMASK, &c->mask, NULL);
        execvp(c->argv[0], c->argv);
        int error = errno;
        cli_fail("cannot run %s: %s", c->argv[0], strerror(error));
        return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE;
}

/* Returns true if this process has a terminal. The controlling terminal is checked as well as standard input,
 * because programs such as ssh and sudo prompt there even if standard input is a pipe. */
static bool has_terminal(void)
{
        int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);

        if (fd != -1)
                close(fd);
        return fd != -1 || isatty(STDIN_FILENO);
}

void run_child_start(struct run_context *r, const char *directory)
{
        struct run_child *c = &r->child;

        run_cgroup_create(c, directory, r->name);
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

void run_child_signal(const struct run_child *c, int number)
{
        if (c->pid <= 0)
                return;
        /* Signal the descendants before the main process. They are found by walking the process tree, which
         * changes once their parents exit. */
        if (number == SIGTERM)
                run_signal_descendants(c, number);
        kill(c->shares_terminal ? c->pid : -c->pid, number);
}

void run_child_kill(struct run_child *c)
{
        c->killed = true;
        run_cgroup_kill(c);
        run_child_signal(c, SIGKILL);
        run_signal_descendants(c, SIGKILL);
}

/* Tests whether the command's main process has exited, without reaping it. The process stays a zombie until
 * run_child_finish(), so that its process group ID cannot be reused while signals may still be sent to it. */
bool run_child_has_exited(const struct run_child *c)
{
        siginfo_t info = {0};

        return c->pid == -1 || waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
               info.si_pid != 0;
}

int run_child_finish(struct run_child *c)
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
