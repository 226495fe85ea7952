/* Starts, signals and reaps the command of `haven run` and `haven lock`. */
#include "tools/cli/run/run.h"

#include "api/library/run_commands.h"
#include "api/library/status_file.h"
#include "base/array.h"
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/cli/cli.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* --- Descendants --- */

/* Finds, signals and reaps the processes that descend from the command of `haven run` or `haven lock`.
 *
 * The supervising `haven` process (the client) is a subreaper (PR_SET_CHILD_SUBREAPER). Orphaned descendants
 * therefore become its children instead of those of init, and it receives SIGCHLD when the last one exits. */

struct pid_list {
        pid_t *pid;
        size_t count, capacity;
};

static void append_pid(struct pid_list *list, pid_t pid)
{
        if (ARRAY_RESERVE(list->pid, list->capacity, list->count + 1))
                list->pid[list->count++] = pid;
}

static bool is_preexisting_child(const struct run_child *c, pid_t pid)
{
        for (size_t i = 0; i < c->preexisting_count; i++)
                if (c->preexisting_children[i] == pid)
                        return true;
        return false;
}

/* Appends the children of all threads of `parent` to `list`. Skips the children that this `haven` process
 * already had before it started the command. */
static void list_children(const struct run_child *c, pid_t parent, struct pid_list *list)
{
        auto_closedir DIR *threads = opendir(PATH_FORMAT("/proc/%d/task", parent));

        for (pid_t thread, pid; (thread = proc_next_pid(threads));) {
                auto_fclose FILE *children =
                        file_open_stream(PATH_FORMAT("/proc/%d/task/%d/children", parent, thread));
                while (children && fscanf(children, "%d", &pid) == 1)
                        if (!is_preexisting_child(c, pid))
                                append_pid(list, pid);
        }
}

/* Kills and reaps all orphaned descendants of the command. Call after the command has been reaped. */
static void run_kill_orphans(const struct run_child *c)
{
        /* Repeat, because the children of each killed process become children of this one. */
        for (bool killed = true; killed;) {
                struct pid_list orphans = {0};
                killed = false;
                list_children(c, getpid(), &orphans);
                for (size_t i = 0; i < orphans.count; i++)
                        if (kill(orphans.pid[i], SIGKILL) == 0) {
                                waitpid(orphans.pid[i], NULL, 0);
                                killed = true;
                        }
                free(orphans.pid);
        }
}

/* Makes this process a subreaper, so that it becomes the parent of any process of the command whose own
 * parent exits (an orphan). Call before the fork.
 *
 * Also records the children that this process already has,
 * because those do not belong to the command. A shell may have started them before it executed this program,
 * as in `haven lock ... > >(logger)`. */
static void run_become_subreaper(struct run_child *c)
{
        struct pid_list children = {0};

        prctl(PR_SET_CHILD_SUBREAPER, 1);
        list_children(c, getpid(), &children);
        for (size_t i = 0; i < children.count && c->preexisting_count < ARRAY_SIZE(c->preexisting_children);
             i++)
                c->preexisting_children[c->preexisting_count++] = children.pid[i];
        free(children.pid);
}

/* Signals the descendants of the command that a signal to its process group does not reach. */
static void run_signal_descendants(const struct run_child *c, int number)
{
        struct pid_list all = {0};

        list_children(c, getpid(), &all);
        for (size_t i = 0; i < all.count; i++)
                list_children(c, all.pid[i], &all);
        for (size_t i = 0; i < all.count; i++)
                if (all.pid[i] != c->pid && (c->shares_terminal || getpgid(all.pid[i]) != c->pid))
                        kill(all.pid[i], number);
        free(all.pid);
}

bool run_reap_orphans(const struct run_child *c)
{
        bool running, reaped;

        do { /* Repeat, because the children of an exited process become children of this one. */
                struct pid_list orphans = {0};
                running = reaped = false;
                list_children(c, getpid(), &orphans);
                for (size_t i = 0; i < orphans.count; i++) {
                        if (orphans.pid[i] == c->pid)
                                continue;
                        pid_t result = waitpid(orphans.pid[i], NULL, WNOHANG);
                        reaped |= result > 0;
                        running |= result == 0;
                }
                free(orphans.pid);
        } while (reaped && !running);
        return running;
}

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

bool run_node_has_lease(const char *directory)
{
        instant until = {0};

        return read_status_file_member(directory, &until.us, sizeof(until.us),
                                       offsetof(struct status_file, until_us)) &&
               instant_before(instant_now(), until);
}

/* Creates a cgroup for the command if the current user has permission to do so. Call before the fork. Creates
 * a cgroup for the command below havend's, and stores its path in c->cgroup. Leaves c->cgroup empty if havend
 * has no cgroup, or if this user may not create one there. */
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
        struct control_connection c;

        if (cli_connection_open(&c, socket, true) != CLI_OK)
                return NULL;
        json_t *answer =
                connection_request(&c, json_pack("{s:s}", "confine", name), CGROUP_REQUEST_TIMEOUT_S);
        connection_close(&c);
        const char *code = json_string_value(json_object_get(answer, "code"));
        if (code && strcmp(code, "busy") == 0) {
                json_decref(answer);
                return NULL;
        }
        return answer;
}

/* Moves the calling process into a cgroup that havend can kill. Call in the child process. Returns
 * RUN_CGROUP_ENTERED on success, RUN_CGROUP_NO_RESPONSE if havend does not respond, or RUN_CGROUP_FAILED with
 * the reason in `why`. */
static enum run_cgroup_result run_cgroup_enter(const struct run_child *c, const char *directory,
                                               const char *name, char *why, size_t size)
{
        instant deadline = instant_add(instant_now(), span_s(CGROUP_REQUEST_TIMEOUT_S));
        char socket[600];
        json_t *answer;

        if (c->cgroup[0] && file_write_value(PATH_FORMAT("%s/cgroup.procs", c->cgroup), "0") == 0)
                return RUN_CGROUP_ENTERED;
        snprintf(socket, sizeof(socket), "%s/" PATH_LOCKS_SOCKET, directory);
        while (!(answer = request_cgroup(socket, name))) {
                if (instant_reached(instant_now(), deadline))
                        return RUN_CGROUP_NO_RESPONSE;
                usleep(RETRY_US);
        }
        bool confined = json_get_bool(answer, "ok");
        const char *error = json_string_value(json_object_get(answer, "error"));
        /* A havend that supports this request includes the member "confine" in its response. Without that
         * member, the error only means that havend is too old. */
        text_copy(
                why, size,
                error && json_object_get(answer, "confine")
                        ? error
                        : "the running havend is too old to track the command in a cgroup; run 'haven restart' to switch to "
                          "the installed version");
        json_decref(answer);
        return confined ? RUN_CGROUP_ENTERED : RUN_CGROUP_FAILED;
}

static void run_cgroup_kill(const struct run_child *c)
{
        if (c->cgroup[0])
                (void)file_write_value(PATH_FORMAT("%s/cgroup.kill", c->cgroup), "1");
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
                nanosleep(&moment, NULL);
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
        auto_close int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);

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
