/* Moves client processes into cgroups on behalf of locks.c, in a worker thread of haven-core. */
#include "daemon/core/control/run_cgroup.h"

#include "api/library/run_commands.h"
#include "base/child/worker.h"
#include "base/file.h"
#include "base/path.h"
#include "resource/engine/exec/cgroup.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Number of attempts to move a process into a cgroup. An attempt can fail because another `haven run` or
 * `haven lock` exits at the same moment and removes the empty parent cgroup. */
#define MOVE_ATTEMPTS_MAX 3

struct run_cgroup_move {
        struct run_cgroup_request request;
        struct worker_thread *thread;
        char path[CGROUP_PATH_SIZE];
        int error;
};

/* Builds the path of the cgroup into which havend moves all processes of the group or lock `name`. A
 * privileged client does not use it, and creates a sibling cgroup that is named after its PID instead. */
static void build_cgroup_path(const char *root, const char *name, char path[static CGROUP_PATH_SIZE])
{
        run_commands_cgroup_path(root, name, path);
        size_t used = strlen(path);
        snprintf(path + used, CGROUP_PATH_SIZE - used, "%s", used ? "/shared" : "");
}

static int add_process_to_cgroup(const char *path, pid_t pid)
{
        char number[16];
        int error = resource_cgroup_create(path);

        snprintf(number, sizeof(number), "%d", (int)pid);
        return error ? error : file_write_value(PATH_FORMAT("%s/cgroup.procs", path), number);
}

/* Returns whether the process belongs to the user. A connection can outlive the process that opened it, and
 * another user's process can then reuse the PID. */
static bool is_process_owned_by(pid_t pid, uid_t uid)
{
        struct stat st;

        return stat(PATH_FORMAT("/proc/%d", (int)pid), &st) == 0 && st.st_uid == uid;
}

static void move_process(void *user)
{
        struct run_cgroup_move *m = user;

        for (int i = 0; i < MOVE_ATTEMPTS_MAX; i++) {
                m->error = is_process_owned_by(m->request.pid, m->request.uid)
                                   ? add_process_to_cgroup(m->path, m->request.pid)
                                   : -ESRCH;
                if (m->error != -ENOENT && m->error != -ENODEV)
                        return;
        }
}

static void on_moved(void *user)
{
        struct run_cgroup_move *m = user;

        m->request.on_done(m->request.user, m->error);
        worker_abandon(m->thread, free);
}

int run_cgroup_move(const struct run_cgroup_request *request, struct run_cgroup_move **ret_move)
{
        if (!request->root[0])
                return -EOPNOTSUPP;
        /* The PID is 0 if the client is not visible in this PID namespace. Refuse it, because writing 0 to
         * cgroup.procs would move haven-core itself. */
        if (request->pid <= 0)
                return -ESRCH;
        struct run_cgroup_move *m = calloc(1, sizeof(*m));
        if (!m)
                return -ENOMEM;
        m->request = *request;
        build_cgroup_path(request->root, request->name, m->path);
        int error = worker_new(&(struct worker_setup){.loop = request->loop,
                                                      .policy = SCHED_OTHER,
                                                      .work = move_process,
                                                      .on_done = on_moved,
                                                      .user = m},
                               &m->thread);
        if (error) {
                free(m);
                return error;
        }
        worker_request_run(m->thread);
        *ret_move = m;
        return 0;
}

void run_cgroup_cancel_move(struct run_cgroup_move *move)
{
        worker_abandon(move->thread, free);
}

void run_cgroup_remove(const char *root, const char *name)
{
        char path[CGROUP_PATH_SIZE];

        build_cgroup_path(root, name, path);
        resource_cgroup_remove(path);
}
