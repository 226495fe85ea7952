/* Keeps track of all processes of a command that `haven run` or `haven lock` starts.
 *
 * The command runs in a cgroup below havend's, so that havend can kill it even if this client is killed or
 * suspended. A client with the permission creates that cgroup itself; any other asks havend to move the command.
 * A client without a cgroup of its own cannot write cgroup.kill, so it also adopts the command's orphans in order
 * to kill them. */
#include "cli/run.h"

#include "base/text.h"
#include "cli/connection.h"
#include "lib/page.h"
#include "lib/runs.h"
#include "main/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define ANSWER_TIMEOUT_S 10 /* includes a restart of haven-core */
#define RETRY_US         50000

static bool write_to(const char *cgroup, const char *file, const char *text)
{
        char path[1100];

        snprintf(path, sizeof(path), "%s/%s", cgroup, file);
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        bool done = fd != -1 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
        if (fd != -1)
                close(fd);
        return done;
}

/* Leaves c->cgroup empty if havend has no cgroup, or if this user may not create one there. */
static void create_cgroup(struct run_child *c, const char *directory, const char *name)
{
        char path[600], root[PAGE_PATH];

        c->cgroup[0] = '\0';
        snprintf(path, sizeof(path), "%s/" PAGE_FILE, directory);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -1 : pread(fd, root, sizeof(root), offsetof(struct page, cgroup_root));
        if (fd != -1)
                close(fd);
        if (n != sizeof(root) || root[0] == '\0')
                return;
        root[sizeof(root) - 1] = '\0';
        runs_cgroup(root, name, c->cgroup);
        if (mkdir(c->cgroup, 0755) == -1 && errno != EEXIST) {
                c->cgroup[0] = '\0';
                return;
        }
        size_t used = strlen(c->cgroup);
        snprintf(c->cgroup + used, sizeof(c->cgroup) - used, "/%d", (int)getpid());
        rmdir(c->cgroup); /* left by an earlier process with this pid */
        if (mkdir(c->cgroup, 0755) == -1)
                c->cgroup[0] = '\0';
}

static FILE *open_children(void)
{
        char path[64];

        snprintf(path, sizeof(path), "/proc/self/task/%d/children", (int)getpid());
        return fopen(path, "re");
}

/* A shell can have started children before it executed this program, as in `haven lock ... > >(logger)`. */
static void record_inherited(struct run_child *c)
{
        FILE *children = open_children();
        int pid;

        while (children && c->inherited_count < COUNT(c->inherited) && fscanf(children, "%d", &pid) == 1)
                c->inherited[c->inherited_count++] = pid;
        if (children)
                fclose(children);
}

void run_confine_prepare(struct run_child *c, const char *directory, const char *name)
{
        create_cgroup(c, directory, name);
        c->adopts = !c->cgroup[0] && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
        if (c->adopts)
                record_inherited(c);
}

/* havend identifies the process by the connection. NULL: no answer, or havend has too many clients. */
static json_t *request_cgroup(const char *socket, const char *name)
{
        struct connection c;
        json_t *answer = NULL;
        bool bad = false;

        if (connection_open(&c, socket, true) != CLI_DONE)
                return NULL;
        connection_set_patience(&c, ANSWER_TIMEOUT_S);
        int error = connection_send(&c, json_pack("{s:s}", "confine", name));
        while (!error && !bad && !(answer = connection_next(&c, &bad)))
                error = connection_fill(&c);
        connection_close(&c);
        const char *code = json_string_value(json_object_get(answer, "code"));
        if (code && strcmp(code, "busy") == 0) {
                json_decref(answer);
                return NULL;
        }
        return answer;
}

enum run_confined run_confine_self(const struct run_child *c, const char *directory, const char *name,
                                   char *why, size_t size)
{
        instant deadline = instant_add(instant_now(), span_s(ANSWER_TIMEOUT_S));
        char socket[600];
        json_t *answer;

        if (c->cgroup[0] && write_to(c->cgroup, "cgroup.procs", "0"))
                return RUN_CONFINED;
        snprintf(socket, sizeof(socket), "%s/" PATH_LOCKS, directory);
        while (!(answer = request_cgroup(socket, name))) {
                if (instant_reached(instant_now(), deadline))
                        return RUN_NO_ANSWER;
                usleep(RETRY_US);
        }
        bool confined = json_is_true(json_object_get(answer, "ok"));
        const char *error = json_string_value(json_object_get(answer, "error"));
        /* only a havend that knows the request repeats it */
        text_copy(
                why, size,
                error && json_object_get(answer, "confine")
                        ? error
                        : "the running havend is too old to track the command in a cgroup; run 'haven restart' to switch to "
                          "the installed version");
        json_decref(answer);
        return confined ? RUN_CONFINED : RUN_UNCONFINED;
}

void run_confine_kill(const struct run_child *c)
{
        if (c->cgroup[0])
                write_to(c->cgroup, "cgroup.kill", "1");
}

void run_confine_reap(const struct run_child *c)
{
        while (c->adopts) {
                siginfo_t info = {0};
                if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == -1 || info.si_pid == 0 ||
                    info.si_pid == c->pid)
                        return;
                waitpid(info.si_pid, NULL, 0);
        }
}

static bool is_inherited(const struct run_child *c, pid_t pid)
{
        for (size_t i = 0; i < c->inherited_count; i++)
                if (c->inherited[i] == pid)
                        return true;
        return false;
}

/* Kills one generation of orphans; their children are adopted next. Returns whether there were any. */
static bool kill_orphans(const struct run_child *c)
{
        FILE *children = open_children();
        bool killed = false;
        int pid;

        while (children && fscanf(children, "%d", &pid) == 1)
                if (!is_inherited(c, pid) && kill(pid, SIGKILL) == 0) {
                        waitpid(pid, NULL, 0);
                        killed = true;
                }
        if (children)
                fclose(children);
        return killed;
}

void run_confine_clear(struct run_child *c)
{
        struct timespec moment = {.tv_nsec = 1000000};

        while (c->adopts && kill_orphans(c))
                continue;
        /* killed processes take a moment to leave the cgroup */
        for (int i = 0; c->cgroup[0] && rmdir(c->cgroup) == -1 && errno == EBUSY && i < 1000; i++)
                nanosleep(&moment, NULL);
        if (c->cgroup[0]) {
                *strrchr(c->cgroup, '/') = '\0';
                rmdir(c->cgroup); /* fails while other commands use it */
                c->cgroup[0] = '\0';
        }
}
