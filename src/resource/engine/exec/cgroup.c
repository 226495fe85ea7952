/* Creates, kills, monitors and removes the cgroups of resources through the cgroup v2 file system. */
#include "resource/engine/exec/cgroup.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/path.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#define CGROUP_EVENTS_FILE_SIZE 256
/* Kernels before Linux 5.14 lack cgroup.kill, so a cgroup's processes are killed one by one, in at most this
 * many passes. One pass is not enough, because a process can fork in the meantime. */
#define KILL_PASSES_MAX 10

static void append_path_component(char *path, const char *name)
{
        size_t n = strlen(path);

        snprintf(path + n, CGROUP_PATH_SIZE - n, "/%s", name);
        for (char *c = path + n + 1; *c; c++)
                if (*c == '/')
                        *c = '_';
}

void resource_cgroup_path(const char *root, const char *group, const char *resource,
                          char path[static CGROUP_PATH_SIZE])
{
        path[0] = '\0';
        if (!root[0])
                return;
        snprintf(path, CGROUP_PATH_SIZE, "%s", root);
        append_path_component(path, group);
        append_path_component(path, resource);
}

int resource_cgroup_create(const char *path)
{
        char above[CGROUP_PATH_SIZE];

        snprintf(above, sizeof(above), "%s", path);
        *strrchr(above, '/') = '\0';
        if (directory_create(above, 0755) < 0)
                return -errno;
        /* Remove an existing empty cgroup and create it again, because it might have been killed through
         * cgroup.kill earlier. Since Linux 6.14, a process that is cloned directly into such a cgroup is
         * killed immediately. The kernel counts the kills of each cgroup, and kills the new process if the
         * count differs from that of its parent's cgroup. */
        rmdir(path);
        return directory_create(path, 0755);
}

void resource_cgroup_remove(const char *path)
{
        char above[CGROUP_PATH_SIZE];

        if (!path[0] || rmdir(path) == -1)
                return;
        snprintf(above, sizeof(above), "%s", path);
        *strrchr(above, '/') = '\0';
        /* Also remove the group's cgroup. This fails, as intended, if it still contains the cgroup of another
         * resource. */
        rmdir(above);
}

/* Calls `fn` for each process in the cgroup until `fn` returns true. Returns true in that case. */
static bool for_each_process(const char *path, bool fn(pid_t pid, void *user), void *user)
{
        auto_fclose FILE *f = file_open_stream(PATH_FORMAT("%s/cgroup.procs", path));
        long pid;

        while (f && fscanf(f, "%ld", &pid) == 1)
                if (fn((pid_t)pid, user))
                        return true;
        return false;
}

static bool matches_pid(pid_t pid, void *user)
{
        return pid == *(pid_t *)user;
}

bool resource_cgroup_contains(const char *path, pid_t pid)
{
        return path[0] && for_each_process(path, matches_pid, &pid);
}

static bool store_valid_pid(pid_t pid, void *user)
{
        *(pid_t *)user = pid;
        return pid > 0;
}

pid_t resource_cgroup_first_member(const char *path)
{
        pid_t pid;

        return path[0] && for_each_process(path, store_valid_pid, &pid) ? pid : 0;
}

bool resource_cgroup_has_members(const char *path)
{
        return resource_cgroup_first_member(path) > 0;
}

static bool kill_pid(pid_t pid, void *user)
{
        if (pid > 0)
                kill(pid, SIGKILL);
        return false;
}

int resource_cgroup_kill(const char *path)
{
        if (!path[0])
                return 0;
        auto_close int fd = open(PATH_FORMAT("%s/cgroup.kill", path), O_WRONLY | O_CLOEXEC);
        if (fd != -1)
                return write(fd, "1", 1) == -1 ? -errno : 0;
        for (int i = 0; i < KILL_PASSES_MAX && liveness_cgroup_is_populated(path); i++)
                for_each_process(path, kill_pid, nullptr);
        return 0;
}

int resource_cgroup_freeze(const char *path, bool frozen)
{
        return path[0] ? file_write_value(PATH_FORMAT("%s/cgroup.freeze", path), frozen ? "1" : "0")
                       : -ENOTSUP;
}

const char *resource_cgroup_freeze_blocker(const char *root)
{
        if (!root[0])
                return "cgroup version 2 is not mounted, or havend may not create cgroups there";
        return access(PATH_FORMAT("%s/cgroup.freeze", root), F_OK) == 0
                       ? nullptr
                       : "the kernel has no cgroup freezer, which requires Linux 5.2 or later";
}

/* Freezing a systemd unit requires pure cgroup version 2. In the legacy and hybrid cgroup hierarchies,
 * systemd confirms a request to freeze a unit but does nothing. */
const char *resource_systemd_freeze_blocker(const char *root)
{
        struct statfs fs;

        if (statfs("/sys/fs/cgroup", &fs) == -1 || fs.f_type != CGROUP2_SUPER_MAGIC)
                return "systemd freezes units only with cgroup version 2 (boot option systemd.unified_cgroup_hierarchy=1)";
        return root[0] ? resource_cgroup_freeze_blocker(root) : nullptr;
}

struct resource_cgroup_waiter {
        int fd;
        struct loop_watch *watch;
        struct loop_timer *already_empty_timer; /* Calls `on_empty` if the cgroup was empty from the start. */
        cgroup_empty_fn *on_empty;
        void *user;
};

static bool read_populated_flag(int fd)
{
        char text[CGROUP_EVENTS_FILE_SIZE];
        ssize_t n = pread(fd, text, sizeof(text) - 1, 0);

        if (n == -1)
                /* ENODEV means that the cgroup was removed, so it has no processes. */
                return errno != ENODEV;
        text[n] = '\0';
        return !strstr(text, "populated 0");
}

static void on_already_empty(void *user)
{
        struct resource_cgroup_waiter *w = user;

        w->on_empty(w->user);
}

static void on_cgroup_events(void *user, int events)
{
        struct resource_cgroup_waiter *w = user;

        if (!read_populated_flag(w->fd))
                w->on_empty(w->user);
}

struct resource_cgroup_waiter *resource_cgroup_waiter_new(uv_loop_t *loop, const char *path,
                                                          cgroup_empty_fn *on_empty, void *user)
{
        struct resource_cgroup_waiter *w = calloc(1, sizeof(*w));

        if (!w)
                return nullptr;
        w->on_empty = on_empty;
        w->user = user;
        w->already_empty_timer = loop_timer_new(loop, on_already_empty, w);
        w->fd = path[0] ? open(PATH_FORMAT("%s/cgroup.events", path), O_RDONLY | O_CLOEXEC) : -1;
        bool unreadable = path[0] && w->fd == -1 && errno != ENOENT && errno != ENODEV;
        /* Read cgroup.events before polling it, because the kernel signals the changes that occur after the
         * last read. */
        bool populated = w->fd != -1 && read_populated_flag(w->fd);
        if (populated)
                w->watch = loop_watch_new(loop, w->fd, UV_PRIORITIZED, on_cgroup_events, w);
        else if (w->already_empty_timer)
                loop_timer_set(w->already_empty_timer, SPAN_ZERO);
        if (!w->already_empty_timer || unreadable || (populated && !w->watch)) {
                resource_cgroup_waiter_free(w);
                return nullptr;
        }
        return w;
}

void resource_cgroup_waiter_free(struct resource_cgroup_waiter *w)
{
        if (!w)
                return;
        loop_timer_free(w->already_empty_timer);
        loop_watch_free(w->watch);
        cleanup_close(&w->fd);
        free(w);
}
