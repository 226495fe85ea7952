/* Searches /proc for processes that still have a read-only or detached mount of the tree after this node has
 * become the primary. */
#include "mirror/fs/stale_mounts.h"

#include "base/cleanup.h"
#include "base/log.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/system/proc.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "mirror/fs/scratch.h"
#include "mirror/mirror.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* --- Restoring the write access that a systemd unit declares --- */

#define UNIT_NAME_SIZE 256

struct unit_paths {
        char unit[UNIT_NAME_SIZE];
        bool declared; /* ReadWritePaths= or BindPaths= names something in the mirrored directory */
        /* a path that the systemd unit declares writable but that is still read-only for the process, or
         * "" */
        char read_only[PATH_MAX];
};

#define PROPERTY_SIZE               8192
#define PATH_FOR_PROCESS(pid, path) PATH_FORMAT("/proc/%d/root%s", pid, path)

struct service {
        int pid;
        const char *tree;
        struct unit_paths *result;
};

/* Returns true if `path` is on a read-only mount in the mount namespace of the process `pid`. */
static bool is_read_only_for(int pid, const char *path)
{
        struct statvfs fs;

        return statvfs(PATH_FOR_PROCESS(pid, path), &fs) == 0 && fs.f_flag & ST_RDONLY;
}

static bool find_systemd_unit_of_process(int pid, char unit[static UNIT_NAME_SIZE])
{
        char cgroup[PATH_MAX];

        return proc_read_service_cgroup(pid, cgroup) && text_copy(unit, UNIT_NAME_SIZE, basename(cgroup));
}

/* Reads a property of the systemd unit. Returns false on failure, or if the value contains quoting and so
 * cannot be split at spaces. */
static bool read_systemd_unit_property(const struct service *s, const char *name,
                                       char ret_value[static PROPERTY_SIZE])
{
        auto_free char *value = systemd_read_property(s->result->unit, name, SPAN_FOREVER);

        return value && text_copy(ret_value, PROPERTY_SIZE, value) && !strpbrk(value, "\"\\");
}

static bool is_same_path(const char *a, const char *b)
{
        struct stat x, y;

        return stat(a, &x) == 0 && stat(b, &y) == 0 && tree_is_same_file(&x, &y);
}

/* Returns true if the process is in the mount namespace of its systemd unit's main process. `systemctl bind`
 * affects only that namespace. */
static bool shares_main_process_namespace(const struct service *s)
{
        char pid[PROPERTY_SIZE];

        return read_systemd_unit_property(s, "MainPID", pid) &&
               is_same_path(PATH_FORMAT("/proc/%d/ns/mnt", s->pid), PATH_FORMAT("/proc/%.16s/ns/mnt", pid));
}

static bool is_declared_read_only(const struct service *s, const char *target)
{
        char paths[PROPERTY_SIZE], *rest;

        if (!read_systemd_unit_property(s, "ReadOnlyPaths", paths))
                return true;
        for (const char *path = strtok_r(paths, " ", &rest); path; path = strtok_r(nullptr, " ", &rest))
                if (is_same_path(PATH_FOR_PROCESS(s->pid, target),
                                 PATH_FOR_PROCESS(s->pid, path + strspn(path, "-+"))))
                        return true;
        return false;
}

/* Returns true if binding `source` to `target` would lift a restriction of the service, or if that is
 * unknown. The new mount would hide any mounts below `target`. It would also have the flags of `source`, and
 * so could lose noexec. */
static bool would_lift_restriction(const struct service *s, const char *source, const char *target)
{
        struct statvfs own, seen;
        struct mount_table t;
        bool below = false;

        if (statvfs(source, &own) == -1 || statvfs(PATH_FOR_PROCESS(s->pid, target), &seen) == -1 ||
            seen.f_flag & ~own.f_flag & ST_NOEXEC)
                return true;
        if (mount_table_read(PATH_FORMAT("/proc/%d/mountinfo", s->pid), &t) < 0)
                return true;
        for (size_t i = 0; i < t.count; i++)
                below |= path_is_within(t.entry[i].point, target) && strcmp(t.entry[i].point, target) != 0;
        mount_table_free(&t);
        return below;
}

static void rebind_path(const struct service *s, const char *source, const char *target)
{
        if (is_read_only_for(getpid(), source) || would_lift_restriction(s, source, target) ||
            !shares_main_process_namespace(s))
                return;
        if (systemd_run((struct systemd_options){.limit = SPAN_FOREVER},
                        SYSTEMD_WORDS("bind", "--", s->result->unit, source, target), nullptr) &&
            !is_read_only_for(s->pid, target))
                log_info("%s: restored the write access of %s to %s", s->tree, s->result->unit, target);
}

/* Restores write access to one path from the service's ReadWritePaths= or BindPaths=. `target` is where the
 * service sees `path`, or NULL if that is the same path. */
static void restore_path_write_access(const struct service *s, const char *path, const char *target)
{
        char source[PATH_MAX];

        if (!realpath(path + strspn(path, "-+"), source) || !path_is_within(source, s->tree))
                return;
        target = target ? target : source;
        if (!is_same_path(source, PATH_FOR_PROCESS(s->pid, target)))
                return;
        s->result->declared = true;
        if (!is_read_only_for(s->pid, target) || is_declared_read_only(s, target))
                return;
        rebind_path(s, source, target);
        if (is_read_only_for(s->pid, target))
                text_copy(s->result->read_only, sizeof(s->result->read_only), target);
}

/* Finds the paths in the mirrored directory that the systemd unit of process `pid` declares as writable, and
 * asks systemd to mount those again that are read-only for the process. `tree` is the real path of the
 * mirrored directory. */
static void restore_unit_write_access(int pid, const char *tree, struct unit_paths *ret)
{
        const struct service s = {.pid = pid, .tree = tree, .result = ret};
        char paths[PROPERTY_SIZE], *rest;

        *ret = (struct unit_paths){0};
        if (!find_systemd_unit_of_process(pid, ret->unit) ||
            !read_systemd_unit_property(&s, "ReadWritePaths", paths))
                return;
        for (const char *path = strtok_r(paths, " ", &rest); path; path = strtok_r(nullptr, " ", &rest))
                restore_path_write_access(&s, path, nullptr);
        if (!read_systemd_unit_property(&s, "BindPaths", paths))
                return;
        for (char *mount = strtok_r(paths, " ", &rest); mount; mount = strtok_r(nullptr, " ", &rest)) {
                const char *source = strsep(&mount, ":"), *target = strsep(&mount, ":");
                if (target && target[0] == '/')
                        restore_path_write_access(&s, source, target);
        }
}

/* --- Searching the processes --- */

#define PROBLEM_CODE       "mirror-program-read-only"
#define SEARCH_INTERVAL_MS 5000
/* the search for read-only mounts starts this long after the node becomes the primary, so that it does not
 * slow down the failover */
#define INITIAL_DELAY_MS    200
#define NAMESPACES_MAX      1024 /* maximum number of mount namespaces remembered as examined */
#define DIRECTORY_DEPTH_MAX 256

struct process_search {
        char path[PATH_MAX];
        int root;
        struct stat root_stat;
        dev_t device; /* the tree's device number according to the mount table */
        /* whether the tree's normal mount has the nodiratime flag; write_protect.c inverts it on the
         * read-only mount */
        bool nodiratime;
        size_t count;
        ino_t examined[NAMESPACES_MAX];
        char cause[PATH_MAX];
};

static struct {
        const char *path;
        pthread_t thread;
        bool running, clean;
        atomic_bool done;
        int64_t next_ms;
        bool complete; /* the search has finished; this field and `cause` are the thread's result */
        char cause[PATH_MAX];
} search_state;

/* Returns true if the path `point`, as the process `pid` sees it, leads into the mirrored directory. */
static bool is_in_tree(const struct process_search *s, int pid, const char *point)
{
        alignas(struct file_handle) char buffer[sizeof(struct file_handle) + MAX_HANDLE_SZ];
        struct file_handle *handle = (struct file_handle *)buffer;
        char path[PATH_MAX];
        int mount;

        handle->handle_bytes = MAX_HANDLE_SZ;
        if (name_to_handle_at(AT_FDCWD, PATH_FOR_PROCESS(pid, point), handle, &mount, 0) == -1)
                return false;
        auto_close int fd = open_by_handle_at(s->root, handle, O_PATH | O_CLOEXEC);
        ssize_t n = fd == -1 ? 0 : readlink(PATH_FORMAT("/proc/self/fd/%d", fd), path, sizeof(path) - 1);
        path[n > 0 ? n : 0] = '\0';
        return path_is_within(path, s->path);
}

/* Returns true if the process has a copy of the read-only mount that protected the mirrored directory while
 * this node was a replica. With `elsewhere`, a mount at the mirrored directory itself is ignored. */
static bool has_stale_read_only_mount(struct process_search *s, int pid, bool elsewhere)
{
        struct mount_table t;

        if (mount_table_read(PATH_FORMAT("/proc/%d/mountinfo", pid), &t) < 0)
                return false;
        for (size_t i = 0; i < t.count && !s->cause[0]; i++) {
                const struct mount_entry *e = &t.entry[i];
                if (e->device == s->device && text_list_contains(e->options, "ro") &&
                    text_list_contains(e->options, "nodiratime") != s->nodiratime &&
                    !(elsewhere && strcmp(e->point, s->path) == 0) && is_read_only_for(pid, e->point) &&
                    is_in_tree(s, pid, e->point))
                        text_format(s->cause, sizeof(s->cause),
                                    "still has a read-only mount of the directory at %s", e->point);
        }
        mount_table_free(&t);
        return s->cause[0];
}

/* Tries to restore the process's write access to the mirrored directory, and returns true if some of it stays
 * read-only. A process can be affected even without a copy of haven's read-only mount. If that mount existed
 * when the service started, systemd created no mount of its own for ReadWritePaths=. Once haven removes its
 * mount, the path falls under ProtectSystem= and is read-only. */
static bool is_read_only_after_repair(struct process_search *s, int pid)
{
        struct unit_paths paths;

        if (!has_stale_read_only_mount(s, pid, false) && !is_read_only_for(pid, s->path))
                return false;
        s->cause[0] = '\0';
        restore_unit_write_access(pid, s->path, &paths);
        if (paths.read_only[0])
                text_format(
                        s->cause, sizeof(s->cause),
                        "belongs to the unit %s and cannot write to %s despite ReadWritePaths= or BindPaths=",
                        paths.unit, paths.read_only);
        return s->cause[0] || has_stale_read_only_mount(s, pid, paths.declared);
}

/* Returns true if the process's working directory is in a detached mount of the tree. Such a mount has no
 * parent directory, so walking up ends at the mirrored directory. */
static bool has_detached_cwd(struct process_search *s, int pid)
{
        char path[64 + 3 * DIRECTORY_DEPTH_MAX];
        struct stat here, above;
        struct statx cached;
        size_t n = text_format(path, sizeof(path), "/proc/%d/cwd/.", pid);

        /* Check the device with cached attributes first, because another file system might hang. */
        if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &cached) == -1 ||
            makedev(cached.stx_dev_major, cached.stx_dev_minor) != s->root_stat.st_dev ||
            stat(path, &here) == -1)
                return false;
        for (int i = 0; i < DIRECTORY_DEPTH_MAX; i++, here = above) {
                n += text_format(path + n, sizeof(path) - n, "/..");
                if (stat(path, &above) == -1)
                        return false;
                if (tree_is_same_file(&here, &above))
                        break;
        }
        if (tree_is_same_file(&here, &s->root_stat))
                text_copy(
                        s->cause, sizeof(s->cause),
                        "has its working directory in a mount that was removed, so it cannot determine its current directory (getcwd fails)");
        return s->cause[0];
}

static bool has_scratch_mount(int pid)
{
        struct mount_table t;
        bool found = false;

        if (mount_table_read(PATH_FORMAT("/proc/%d/mountinfo", pid), &t) < 0)
                return false;
        for (size_t i = 0; i < t.count; i++)
                found |= scratch_is_mount_of(&t.entry[i], search_state.path);
        mount_table_free(&t);
        return found;
}

static bool keeps_scratch_layer(struct process_search *s, int pid, bool is_new)
{
        const char *cwd = PATH_FORMAT("/proc/%d/cwd", pid);
        struct statx cached;

        if ((is_new && has_scratch_mount(pid)) ||
            (statx(AT_FDCWD, cwd, AT_STATX_DONT_SYNC, 0, &cached) == 0 &&
             scratch_has_outlived(cwd, makedev(cached.stx_dev_major, cached.stx_dev_minor))))
                text_copy(s->cause, sizeof(s->cause),
                          "still uses the overlay of a package upgrade instead of the directory");
        return s->cause[0];
}

static bool is_new_namespace(struct process_search *s, int pid)
{
        struct stat st;

        if (stat(PATH_FORMAT("/proc/%d/ns/mnt", pid), &st) == -1)
                return false;
        for (size_t i = 0; i < s->count; i++)
                if (s->examined[i] == st.st_ino)
                        return false;
        if (s->count < NAMESPACES_MAX)
                s->examined[s->count++] = st.st_ino;
        return true;
}

static void check_process_for_stale_mount(struct process_search *s, int pid)
{
        char name[32];

        s->cause[0] = '\0';
        (void)proc_read_name(pid, name, sizeof(name));
        /* The program below haven-guard has the same mounts, and a name that the user knows. */
        if (strcmp(name, "haven-guard") == 0)
                return;
        bool is_new = is_new_namespace(s, pid);
        bool stranded = keeps_scratch_layer(s, pid, is_new) ||
                        (is_new && is_read_only_after_repair(s, pid)) || has_detached_cwd(s, pid);
        if (!stranded || search_state.cause[0])
                return;
        text_format(search_state.cause, sizeof(search_state.cause),
                    "%s (PID %d), which started while this node was a replica, %s", name, pid, s->cause);
}

static bool find_mirrored_directory_mount(struct process_search *s)
{
        struct mount_table t;
        struct statx st;
        bool found = false;

        if (statx(s->root, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) == -1 ||
            mount_table_read("/proc/self/mountinfo", &t) < 0)
                return false;
        for (size_t i = 0; i < t.count && !found; i++) {
                found = (uint64_t)t.entry[i].id == st.stx_mnt_id;
                s->device = t.entry[i].device;
                s->nodiratime = text_list_contains(t.entry[i].options, "nodiratime");
        }
        mount_table_free(&t);
        return found;
}

static void *search_processes(void *user)
{
        struct process_search s = {.root = open(search_state.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
        bool ready = s.root != -1 && realpath(search_state.path, s.path) &&
                     fstat(s.root, &s.root_stat) == 0 && find_mirrored_directory_mount(&s);
        auto_closedir DIR *d = ready ? proc_open_all() : nullptr;

        search_state.cause[0] = '\0';
        search_state.complete = d != nullptr;
        for (pid_t pid; (pid = proc_next_pid(d));)
                check_process_for_stale_mount(&s, pid);
        if (!search_state.cause[0] && scratch_has_writer())
                text_copy(
                        search_state.cause, sizeof(search_state.cause),
                        "a program that opened a file during a package upgrade still writes to the overlay instead of the directory");
        cleanup_close(&s.root);
        atomic_store(&search_state.done, true);
        return nullptr;
}

void stale_mounts_check(const char *path, bool is_primary)
{
        if (search_state.running && atomic_load(&search_state.done)) {
                pthread_join(search_state.thread, nullptr);
                search_state.running = false;
                search_state.clean = search_state.complete && !search_state.cause[0];
                search_state.next_ms = mirror_now_ms() + SEARCH_INTERVAL_MS;
                if (search_state.cause[0])
                        mirror_problem_set(PROBLEM_CODE, "%s", search_state.cause);
        }
        if (!is_primary || search_state.clean)
                mirror_problem_clear(PROBLEM_CODE);
        search_state.clean &= is_primary;
        if (!is_primary)
                search_state.next_ms = mirror_now_ms() + INITIAL_DELAY_MS;
        if (search_state.running || search_state.clean || mirror_now_ms() < search_state.next_ms)
                return;
        search_state.path = path;
        atomic_store(&search_state.done, false);
        search_state.running = pthread_create(&search_state.thread, nullptr, search_processes, nullptr) == 0;
}
