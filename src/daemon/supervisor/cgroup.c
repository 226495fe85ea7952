/* Manages the cgroup through which the supervisor can kill all processes of the groups. */
#include "daemon/supervisor/cgroup.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/cgroup_tree.h"
#include "base/system/mount_table.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "state/paths.h"

#include <errno.h>
#include <fts.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MOUNTINFO_BYTES_MAX (256 * 1024) /* a machine with many containers has thousands of mounts */
/* How many times to check whether a cgroup has become empty. The checks are DRAIN_POLL_NS apart, two seconds
 * in total. */
#define DRAIN_ATTEMPTS_MAX 200
#define DRAIN_POLL_NS      10000000

/* Parses one line of mountinfo, and returns whether it is a cgroup2 mount. The format is "ID PARENT
 * MAJOR:MINOR ROOT MOUNTPOINT OPTIONS... - TYPE SOURCE OPTIONS". */
static bool parse_cgroup2_mount(const char *line, size_t n, char root[static PATH_SIZE],
                                char point[static PATH_SIZE])
{
        char text[2 * PATH_SIZE + 128];
        char *rest = text;

        if (n >= sizeof(text))
                return false;
        memcpy(text, line, n);
        text[n] = '\0';
        const char *type = strstr(text, " - ");
        if (!type || !text_starts_with(type + 3, "cgroup2 "))
                return false;
        for (int field = 0; field < 3; field++)
                if (!strsep(&rest, " "))
                        return false;
        const char *root_text = strsep(&rest, " "), *point_text = strsep(&rest, " ");
        if (!rest || !text_copy(root, PATH_SIZE, root_text) || !text_copy(point, PATH_SIZE, point_text))
                return false;
        mount_unescape_path(root);
        mount_unescape_path(point);
        return true;
}

/* Returns the part of the cgroup path `own` that is below the mount's root, or NULL if the mount does not
 * contain `own`. */
static const char *relative_to_mount_root(const char *root, const char *own)
{
        size_t n = strcmp(root, "/") == 0 ? 0 : strlen(root);

        if (strncmp(own, root, n) != 0 || (own[n] != '/' && own[n] != '\0'))
                return nullptr;
        return strcmp(own + n, "/") == 0 ? "" : own + n;
}

int cgroup_path_find(const char *mountinfo, const char *own, char *path, size_t size)
{
        char root[PATH_SIZE], point[PATH_SIZE];

        if (!own[0])
                return -ENOENT;
        for (const char *line = mountinfo; *line;) {
                size_t n = strcspn(line, "\n");
                const char *rest;
                if (parse_cgroup2_mount(line, n, root, point) && (rest = relative_to_mount_root(root, own)))
                        return (size_t)snprintf(path, size, "%s%s", point, rest) < size ? 0 : -ENAMETOOLONG;
                line += n + (line[n] == '\n');
        }
        return -ENOENT;
}

static int get_process_cgroup_path(pid_t pid, char *path, size_t size)
{
        auto_free char *mountinfo = nullptr;
        struct proc_cgroups cgroups;
        ssize_t n = file_read_all("/proc/self/mountinfo", MOUNTINFO_BYTES_MAX, &mountinfo);
        int error = n < 0 ? (int)n : proc_read_cgroups(pid ? pid : PROC_SELF, &cgroups);

        return error ? error : cgroup_path_find(mountinfo, cgroups.unified, path, size);
}

bool cgroup_is_database_process(const char *path, pid_t pid)
{
        const char *name = strrchr(path, '/');
        struct proc_cgroups cgroups;

        return name && proc_read_cgroups(pid, &cgroups) == 0 &&
               strstr(cgroups.unified, PATH_FORMAT("%s" CGROUP_DATABASE_SUFFIX "/", name));
}

/* Calls `visit` for every directory of the tree, children before their parent. Returns the first error, or
 * 0. */
static int for_each_directory(const char *path, int (*visit)(const char *dir))
{
        char *roots[] = {(char *)path, nullptr};
        FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, nullptr);
        FTSENT *entry;
        int first_error = 0;

        if (!tree)
                return -errno;
        while ((entry = fts_read(tree))) {
                if (entry->fts_info != FTS_DP)
                        continue;
                int error = visit(entry->fts_path);
                if (error && !first_error)
                        first_error = error;
        }
        fts_close(tree);
        return first_error;
}

static int visit_remove(const char *dir)
{
        return rmdir(dir) == -1 && errno != ENOENT ? -errno : 0;
}

int cgroup_kill(const char *path)
{
        int error = file_write_value(PATH_FORMAT("%s/cgroup.kill", path), "1");

        if (error != -ENOENT || access(path, F_OK) == -1)
                return error;
        cgroup_tree_signal(path, SIGKILL); /* Kernels before 5.14 have no cgroup.kill. */
        return 0;
}

/* A cgroup cannot be removed while it has processes, and killed processes take a moment to leave it. This
 * function therefore waits first. */
int cgroup_kill_and_remove(const char *path)
{
        const struct timespec pause = {.tv_nsec = DRAIN_POLL_NS};

        for (int i = 0; i < DRAIN_ATTEMPTS_MAX && liveness_cgroup_is_populated(path); i++) {
                cgroup_kill(path);
                nanosleep(&pause, nullptr);
        }
        return for_each_directory(path, visit_remove);
}

/* Moves the processes of one cgroup. Repeats until the cgroup is empty, because a process may fork or exit in
 * the meantime. */
static int move_processes(const char *from, const char *to)
{
        const struct timespec pause = {.tv_nsec = DRAIN_POLL_NS};
        char line[32];

        for (int i = 0; i < DRAIN_ATTEMPTS_MAX; i++) {
                auto_fclose FILE *procs = file_open_stream(PATH_FORMAT("%s/cgroup.procs", from));
                bool empty = true;
                int error = 0;
                if (!procs)
                        return errno == ENOENT ? 0 : -errno;
                while ((!error || error == -ESRCH) && fgets(line, sizeof(line), procs)) {
                        empty = false;
                        /* The kernel lists a process in another PID namespace as 0. Writing 0 would move this
                         * process instead. */
                        error = atoi(line) > 0 ? file_write_value(PATH_FORMAT("%s/cgroup.procs", to), line)
                                               : -EPERM;
                }
                if (empty || (error && error != -ESRCH))
                        return error;
                if (i > 0)
                        nanosleep(&pause, nullptr);
        }
        return -EBUSY;
}

static int move_cgroup_tree(const char *from, const char *to)
{
        char *roots[] = {(char *)from, nullptr}, target[PATH_SIZE];
        FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, nullptr);
        FTSENT *entry;
        int error = 0;

        if (!tree)
                return -errno;
        while (!error && (entry = fts_read(tree))) {
                if (entry->fts_info != FTS_D)
                        continue;
                if ((size_t)snprintf(target, sizeof(target), "%s%s", to, entry->fts_path + strlen(from)) >=
                    sizeof(target))
                        error = -ENAMETOOLONG;
                else if (mkdir(target, 0755) == -1 && errno != EEXIST)
                        error = -errno;
                else
                        error = move_processes(entry->fts_path, target);
        }
        fts_close(tree);
        return error;
}

int cgroup_move(const char *from, const char *to)
{
        if (strcmp(from, to) == 0)
                return 0;
        int error = move_cgroup_tree(from, to);
        if (error)
                move_cgroup_tree(to, from);
        for_each_directory(error ? to : from, visit_remove);
        return error;
}

int cgroup_root_path_for_pid(pid_t pid, const char *run_dir, char *path, size_t size)
{
        char own[PATH_SIZE];
        int error = get_process_cgroup_path(pid, own, sizeof(own));

        if (!error && (size_t)snprintf(path, size, "%s/haven.%08x", own, text_hash(run_dir)) >= size)
                error = -ENAMETOOLONG;
        return error;
}

int cgroup_create_root(const char *run_dir, char *path, size_t size, bool *ret_leftovers)
{
        int error = cgroup_root_path_for_pid(0, run_dir, path, size);

        *ret_leftovers = false;
        if (!error && access(path, F_OK) == 0) {
                *ret_leftovers = liveness_cgroup_is_populated(path);
                error = cgroup_kill_and_remove(path);
        }
        if (!error && mkdir(path, 0755) == -1)
                error = -errno;
        if (error)
                path[0] = '\0';
        return error;
}
