/* Uses `systemctl bind` to restore a service's write access to the mirrored directory, without lifting any
 * restriction that its unit declares. */
#include "resource/mirror/fs/unit_paths.h"

#include "base/child/run.h"
#include "base/file.h"
#include "base/log.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PROPERTY_SIZE 8192

struct service {
        int pid;
        const char *tree;
        struct unit_paths *result;
};

static const char *path_in_process_root(int pid, const char *path, char ret_path[static PATH_MAX])
{
        text_format(ret_path, PATH_MAX, "/proc/%d/root%s", pid, path);
        return ret_path;
}

bool unit_paths_is_read_only(int pid, const char *path)
{
        char seen[PATH_MAX];
        struct statvfs fs;

        return statvfs(path_in_process_root(pid, path, seen), &fs) == 0 && fs.f_flag & ST_RDONLY;
}

static bool find_systemd_unit_of_process(int pid, char unit[static UNIT_NAME_SIZE])
{
        static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:_.@-\\";
        char path[64], text[4096];

        text_format(path, sizeof(path), "/proc/%d/cgroup", pid);
        ssize_t n = file_read(path, text, sizeof(text) - 1);
        text[n > 0 ? n : 0] = '\0';
        const char *end = strstr(text, ".service"), *start = end;
        while (start && start > text && strchr(allowed, start[-1]))
                start--;
        if (start != end)
                text_format(unit, UNIT_NAME_SIZE, "%.*s.service", (int)(end - start), start);
        return start != end;
}

/* Runs a systemctl command. Returns false if the command fails or its output is too long. */
static bool run_systemctl(char *const *argv, char ret_output[static PROPERTY_SIZE])
{
        struct child_run run = {.argv = argv,
                                .search_path = true,
                                .env = environ,
                                .limit = SPAN_FOREVER,
                                .foreground = true,
                                .errors = true,
                                .output = ret_output,
                                .size = PROPERTY_SIZE};

        ret_output[0] = '\0';
        int error = child_run(&run);

        if (run.used > 0 && ret_output[run.used - 1] == '\n')
                ret_output[run.used - 1] = '\0';
        return !error && run.status == 0 && run.used < PROPERTY_SIZE - 1;
}

/* Reads a property of the systemd unit. Returns false on failure, or if the value contains quoting and so
 * cannot be split at spaces. */
static bool read_systemd_unit_property(const struct service *s, const char *name,
                                       char ret_value[static PROPERTY_SIZE])
{
        char *argv[] = {"systemctl", "show", "--value", "-p", (char *)name, "--", s->result->unit, NULL};

        return run_systemctl(argv, ret_value) && !strpbrk(ret_value, "\"\\");
}

static bool is_same_file(const char *a, const char *b)
{
        struct stat x, y;

        return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Returns true if the process is in the mount namespace of its systemd unit's main process. `systemctl bind`
 * affects only that namespace. */
static bool shares_main_process_namespace(const struct service *s)
{
        char pid[PROPERTY_SIZE], own[64], of_main[64];

        if (!read_systemd_unit_property(s, "MainPID", pid))
                return false;
        text_format(own, sizeof(own), "/proc/%d/ns/mnt", s->pid);
        text_format(of_main, sizeof(of_main), "/proc/%.16s/ns/mnt", pid);
        return is_same_file(own, of_main);
}

static bool is_declared_read_only(const struct service *s, const char *target)
{
        char paths[PROPERTY_SIZE], seen[PATH_MAX], other[PATH_MAX], *rest;

        if (!read_systemd_unit_property(s, "ReadOnlyPaths", paths))
                return true;
        for (const char *path = strtok_r(paths, " ", &rest); path; path = strtok_r(NULL, " ", &rest))
                if (is_same_file(path_in_process_root(s->pid, target, seen),
                                 path_in_process_root(s->pid, path + strspn(path, "-+"), other)))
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
        char path[PATH_MAX];
        bool below = false;

        if (statvfs(source, &own) == -1 || statvfs(path_in_process_root(s->pid, target, path), &seen) == -1 ||
            seen.f_flag & ~own.f_flag & ST_NOEXEC)
                return true;
        text_format(path, sizeof(path), "/proc/%d/mountinfo", s->pid);
        if (mount_table_read(path, &t) < 0)
                return true;
        for (size_t i = 0; i < t.count; i++)
                below |= mount_path_is_within(t.entry[i].point, target) &&
                         strcmp(t.entry[i].point, target) != 0;
        mount_table_free(&t);
        return below;
}

static void rebind_path(const struct service *s, const char *source, const char *target)
{
        char *argv[] = {"systemctl", "bind", "--", s->result->unit, (char *)source, (char *)target, NULL};
        char output[PROPERTY_SIZE];

        if (unit_paths_is_read_only(getpid(), source) || would_lift_restriction(s, source, target) ||
            !shares_main_process_namespace(s))
                return;
        if (run_systemctl(argv, output) && !unit_paths_is_read_only(s->pid, target))
                log_info("%s: restored the write access of %s to %s", s->tree, s->result->unit, target);
}

/* Restores write access to one path from the service's ReadWritePaths= or BindPaths=. `target` is where the
 * service sees `path`, or NULL if that is the same path. */
static void restore_path_write_access(const struct service *s, const char *path, const char *target)
{
        char source[PATH_MAX], seen[PATH_MAX];

        if (!realpath(path + strspn(path, "-+"), source) || !mount_path_is_within(source, s->tree))
                return;
        target = target ? target : source;
        if (!is_same_file(source, path_in_process_root(s->pid, target, seen)))
                return;
        s->result->declared = true;
        if (!unit_paths_is_read_only(s->pid, target) || is_declared_read_only(s, target))
                return;
        rebind_path(s, source, target);
        if (unit_paths_is_read_only(s->pid, target))
                text_copy(s->result->read_only, sizeof(s->result->read_only), target);
}

void unit_paths_restore_writable(int pid, const char *tree, struct unit_paths *ret)
{
        const struct service s = {.pid = pid, .tree = tree, .result = ret};
        char paths[PROPERTY_SIZE], *rest;

        *ret = (struct unit_paths){0};
        if (!find_systemd_unit_of_process(pid, ret->unit) ||
            !read_systemd_unit_property(&s, "ReadWritePaths", paths))
                return;
        for (const char *path = strtok_r(paths, " ", &rest); path; path = strtok_r(NULL, " ", &rest))
                restore_path_write_access(&s, path, NULL);
        if (!read_systemd_unit_property(&s, "BindPaths", paths))
                return;
        for (char *mount = strtok_r(paths, " ", &rest); mount; mount = strtok_r(NULL, " ", &rest)) {
                const char *source = strsep(&mount, ":"), *target = strsep(&mount, ":");
                if (target && target[0] == '/')
                        restore_path_write_access(&s, source, target);
        }
}
