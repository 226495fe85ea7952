/* haven-follow runs one action of a script or an agent, and keeps the servers that it starts in the resource's cgroup.
 *
 *     haven-follow CGROUP COMMAND [ARGUMENT...]
 *
 * `su` opens a login session, for which systemd-logind moves it to another cgroup. haven could then neither see nor
 * kill the server. This program is a subreaper, so even a daemon remains its descendant. When COMMAND has exited, it
 * moves such descendants back to CGROUP, and exits as COMMAND did. Other scopes, such as containers, are left alone. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/system/cgroup_tree.h"
#include "base/system/liveness.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <errno.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_USAGE = 2, EXIT_CANNOT_RUN = 127 };

#define ANCESTORS_MAX      64
#define PASSES_MAX         10 /* A process can fork while it is being moved. */
#define PLACEHOLDER_POLL_S 2

static bool is_descendant(pid_t pid)
{
        for (int depth = 0; depth < ANCESTORS_MAX && pid > 1 && proc_read_state(pid, &pid); depth++)
                if (pid == getpid())
                        return true;
        return false;
}

static bool find_session(pid_t pid, char directory[static PATH_MAX])
{
        struct proc_cgroups cgroups;

        if (proc_read_cgroups(pid, &cgroups) != 0 || !cgroups.unified[0])
                return false;
        cgroup_tree_directory(cgroups.unified, directory, PATH_MAX);
        return fnmatch("/session-*.scope", strrchr(cgroups.unified, '/'), 0) == 0;
}

static int move_process(pid_t pid, const char *cgroup)
{
        return file_write_value(PATH_FORMAT("%s/cgroup.procs", cgroup), PATH_FORMAT("%d", pid));
}

/* When a user's last session becomes empty, systemd-logind deletes the user's semaphores, shared memory and runtime
 * directory. A placeholder therefore stays in the session for as long as the resource has processes.
 * `server` is watched too, because `haven detach` replaces the cgroup. */
static pid_t start_placeholder(const char *session, const char *cgroup, pid_t server)
{
        unsigned long long started = proc_read_start_time(server);
        pid_t pid = fork();

        if (pid > 0 && move_process(pid, session) != 0)
                kill(pid, SIGKILL);
        if (pid != 0)
                return pid;
        setsid();
        signal(SIGTERM, SIG_DFL);
        close(STDOUT_FILENO);
        close(STDERR_FILENO);
        while (liveness_cgroup_is_populated(cgroup) || (started && proc_read_start_time(server) == started))
                sleep(PLACEHOLDER_POLL_S);
        _exit(0);
}

struct sessions {
        struct session {
                char directory[PATH_MAX];
                pid_t placeholder;
        } *item;
        size_t count;
};

/* Returns whether the process has been moved. */
static bool reclaim_process(struct sessions *known, pid_t pid, const char *cgroup)
{
        struct session found;
        size_t i = 0;

        if (!find_session(pid, found.directory) || !is_descendant(pid))
                return false;
        while (i < known->count && strcmp(known->item[i].directory, found.directory) != 0)
                i++;
        if (i == known->count) {
                if (!ARRAY_APPEND(known->item, known->count))
                        return false;
                found.placeholder = start_placeholder(found.directory, cgroup, pid);
                known->item[i] = found;
        }
        return pid != known->item[i].placeholder && move_process(pid, cgroup) == 0;
}

static void reclaim_descendants(const char *cgroup)
{
        struct sessions known = {0};
        pid_t reaped;

        while ((reaped = waitpid(-1, nullptr, WNOHANG)) > 0)
                ;
        bool may_remain = reaped == 0;
        for (int pass = 0; may_remain && pass < PASSES_MAX; pass++) {
                auto_closedir DIR *proc = proc_open_all();
                may_remain = false;
                for (pid_t pid; (pid = proc_next_pid(proc));)
                        may_remain |= reclaim_process(&known, pid, cgroup);
        }
        free(known.item);
}

int main(int argc, char **argv)
{
        int status = 0;

        if (argc < 3) {
                fputs("usage: haven-follow CGROUP COMMAND [ARGUMENT...]\n", stderr);
                return EXIT_USAGE;
        }
        prctl(PR_SET_CHILD_SUBREAPER, 1);
        pid_t command = fork();
        if (command == 0)
                execv(argv[2], argv + 2);
        if (command <= 0) {
                fprintf(stderr, "cannot run %s: %s\n", argv[2], strerror(errno));
                return EXIT_CANNOT_RUN;
        }
        signal(SIGTERM, SIG_IGN); /* haven aborts an action by signaling its whole process group. */
        for (pid_t pid; (pid = wait(&status)) != command;)
                if (pid == -1 && errno != EINTR)
                        return EXIT_CANNOT_RUN;
        reclaim_descendants(argv[1]);
        if (WIFEXITED(status))
                return WEXITSTATUS(status);
        prctl(PR_SET_DUMPABLE, 0);
        signal(WTERMSIG(status), SIG_DFL);
        raise(WTERMSIG(status));
        return 128 + WTERMSIG(status);
}
