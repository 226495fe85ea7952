/* Checks that the programs, users, directories, devices and files of a resource are usable. This code runs in
 * a worker thread of haven-core. */
#include "resource/engine/prerequisites_probe.h"

#include "base/child/account.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define SYMLINKS_MAX    40  /* The kernel's limit for symbolic links in one path lookup. */
#define SHEBANG_SIZE    256 /* The number of bytes that the kernel reads for the "#!" line. */
#define USER_GROUPS_MAX 256

/* The user who runs the resource. */
struct account {
        const char *name; /* USER or USER:GROUP; NULL for the user of havend. */
        uid_t uid;
        gid_t gid;
        /* The program will run with a PATH that haven does not know, because systemd starts it. */
        bool has_unknown_path;
};

struct path_lookup {
        int error; /* A positive errno, or 0. */
        /* The path was not checked, because another resource is expected to mount or create it. */
        bool skipped;
        bool parent_exists;  /* Only the last component is missing. */
        char path[PATH_MAX]; /* The resolved path, up to the component at which the lookup ended. */
        struct stat status;
};

static bool __attribute__((format(printf, 2, 3))) set_failure_cause(struct prerequisites_probe *p,
                                                                    const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(p->cause, sizeof(p->cause), format, args);
        va_end(args);
        text_trim_partial_utf8(p->cause);
        return false;
}

static bool is_path_within(const char *path, const char *directory)
{
        bool is_root = directory[strspn(directory, "/")] == '\0';

        return !is_root && path_is_within(path, directory);
}

static bool is_path_within_any(const char *path, char *const *directories)
{
        for (; directories && *directories; directories++)
                if (is_path_within(path, *directories))
                        return true;
        return false;
}

static bool is_system_path(const char *path)
{
        return is_path_within_any(path, (char *[]){"/usr", "/bin", "/sbin", "/lib", "/etc", nullptr});
}

static bool is_group_member(const struct account *a, gid_t group)
{
        gid_t groups[USER_GROUPS_MAX];
        int count = USER_GROUPS_MAX;
        char user[ACCOUNT_NAME_SIZE];

        text_format(user, sizeof(user), "%.*s", (int)strcspn(a->name, ":"), a->name);
        if (getgrouplist(user, a->gid, groups, &count) == -1)
                /* The user's groups do not fit in the array, so assume that the user is a member. */
                return true;
        for (int i = 0; i < count; i++)
                if (groups[i] == group)
                        return true;
        return false;
}

/* Returns true if the user may execute the file or search the directory. Access control lists are not
 * evaluated: a file that has one is assumed to be accessible. */
static bool may_execute(const struct account *a, const struct path_lookup *l)
{
        mode_t mode = l->status.st_mode;

        if (!a->name || a->uid == 0 || (mode & 0111) == 0111)
                return true;
        if (l->status.st_uid == a->uid)
                return mode & S_IXUSR;
        return (mode & (is_group_member(a, l->status.st_gid) ? S_IXGRP : S_IXOTH)) ||
               getxattr(l->path, "system.posix_acl_access", nullptr, 0) > 0;
}

/* Resolves the symbolic link at the end of l->path. Removes the link from l->path, and writes its target
 * followed by `rest` to `remaining`. Returns 0 or a positive errno. */
static int expand_symlink(struct path_lookup *l, const char *rest, char remaining[static PATH_MAX])
{
        char target[PATH_MAX];
        ssize_t n = readlink(l->path, target, sizeof(target) - 1);

        if (n == -1)
                return errno;
        if (!text_copy(target + n, sizeof(target) - (size_t)n, rest))
                return ENAMETOOLONG;
        text_copy(remaining, PATH_MAX, target);
        *(target[0] == '/' ? l->path : strrchr(l->path, '/')) = '\0';
        return 0;
}

/* Resolves the path one component at a time, so that the lookup never enters one of `mount_points`. */
static void resolve_path(const char *path, char *const *mount_points, const struct account *a,
                         struct path_lookup *l)
{
        char remaining[PATH_MAX];
        const char *at = remaining;
        int symlinks = 0;

        *l = (struct path_lookup){.status.st_mode = S_IFDIR | 0755};
        text_copy(remaining, sizeof(remaining), path);
        for (at += strspn(at, "/"); *at && !l->error; at += strspn(at, "/")) {
                size_t n = strcspn(at, "/"), used = strlen(l->path);
                if (n == 2 && text_starts_with(at, ".."))
                        *(used ? strrchr(l->path, '/') : l->path) = '\0';
                else if (n != 1 || at[0] != '.')
                        text_format(l->path + used, sizeof(l->path) - used, "/%.*s", (int)n, at);
                at += n;
                l->skipped = is_path_within_any(l->path, mount_points);
                if (l->skipped)
                        return;
                if (lstat(l->path[0] ? l->path : "/", &l->status) == -1) {
                        l->error = errno;
                        l->parent_exists = !*at;
                } else if (S_ISLNK(l->status.st_mode)) {
                        l->error = ++symlinks > SYMLINKS_MAX ? ELOOP : expand_symlink(l, at, remaining);
                        at = remaining;
                } else if (!may_execute(a, l)) {
                        l->error = EACCES;
                }
        }
}

/* Returns true if the parent directory of the missing file l->path contains other files. An empty parent
 * directory is probably a mount point on which nothing is mounted yet. */
static bool parent_has_entries(const struct path_lookup *l)
{
        char parent[PATH_MAX];
        bool found = false;

        text_copy(parent, sizeof(parent), l->path);
        strrchr(parent, '/')[1] = '\0';
        auto_closedir DIR *directory = opendir(parent);
        if (!directory)
                return false;
        for (const struct dirent *e; !found && (e = readdir(directory));)
                found = e->d_name[0] != '.';
        return found;
}

/* Returns true if a resource that starts earlier can be expected to provide the missing path. */
static bool will_path_be_provided(const struct prerequisites_probe *p, const struct path_lookup *l,
                                  bool is_program)
{
        struct path_lookup mount_point;

        /* The configuration may name a mount point through a symbolic link. */
        for (char *const *name = p->mount_points; *name; name++) {
                resolve_path(*name, nullptr, &(struct account){0}, &mount_point);
                if ((!mount_point.error || mount_point.parent_exists) &&
                    is_path_within(l->path, mount_point.path))
                        return true;
        }
        if (!p->may_have_unknown_mounts || is_system_path(l->path))
                return false;
        return !is_program || !l->parent_exists || !parent_has_entries(l);
}

static void resolve_required_path(const struct prerequisites_probe *p, const struct account *a,
                                  const char *path, bool is_program, struct path_lookup *l)
{
        resolve_path(path, p->mount_points, a, l);
        if (l->error == ENOENT && will_path_be_provided(p, l, is_program)) {
                l->error = 0;
                l->skipped = true;
        }
}

static void find_executable(const struct prerequisites_probe *p, const struct account *a, const char *path,
                            struct path_lookup *l)
{
        resolve_required_path(p, a, path, true, l);
        if (l->error || l->skipped)
                return;
        if (S_ISDIR(l->status.st_mode))
                l->error = EISDIR;
        else if (!S_ISREG(l->status.st_mode))
                l->error = EACCES;
        else if (access(l->path, X_OK) == -1)
                l->error = errno;
}

static bool is_in_search_path(const struct prerequisites_probe *p, const struct account *a, const char *name)
{
        const char *at = "";
        struct path_lookup l;

        for (char *const *variable = p->environment; *variable && !*at; variable++)
                if (text_starts_with(*variable, "PATH="))
                        at = *variable + 5;
        for (; *at; at += strspn(at, ":")) {
                size_t n = strcspn(at, ":");
                if (at[0] != '/')
                        /* A relative PATH entry depends on the working directory, so assume success. */
                        return true;
                find_executable(p, a, PATH_FORMAT("%.*s/%s", (int)n, at, name), &l);
                if (!l.error)
                        return true;
                at += n;
        }
        return false;
}

/* Checks the interpreter of a script. `line` is the first line of the script, after "#!". */
static bool check_interpreter(struct prerequisites_probe *p, const struct account *a, const char *script,
                              char *line)
{
        const char *interpreter = strtok_r(line, " \t", &line);
        struct path_lookup l;

        if (!interpreter || interpreter[0] != '/')
                return true;
        const char *argument = strtok_r(nullptr, " \t", &line);
        bool uses_env = argument && strcmp(strrchr(interpreter, '/'), "/env") == 0 && argument[0] != '-' &&
                        !strpbrk(argument, "=/");
        if (strchr(uses_env ? argument : interpreter, '\r'))
                return set_failure_cause(
                        p, "cannot run %s: its first line ends with a carriage return (CRLF line endings)",
                        script);
        find_executable(p, a, interpreter, &l);
        if (l.error)
                return set_failure_cause(p, "cannot run %s: its interpreter %s is unusable: %s", script,
                                         interpreter, strerror(l.error));
        if (uses_env && !a->has_unknown_path && !is_in_search_path(p, a, argument))
                return set_failure_cause(p, "cannot run %s: its interpreter %s is not in the PATH", script,
                                         argument);
        return true;
}

static bool check_program(struct prerequisites_probe *p, const struct account *a, const char *path)
{
        char head[SHEBANG_SIZE + 1];
        struct path_lookup l;

        find_executable(p, a, path, &l);
        if (l.error)
                return set_failure_cause(p, "cannot run %s%s%s: %s", path, a->name ? " as user " : "",
                                         a->name ? a->name : "", strerror(l.error));
        /* Skip the check of the file's content if the file might be on one of the group's file systems. A
         * script that unmounts such a file system might kill every process that has a file open on it, which
         * would include haven-core. */
        if (l.skipped || (p->may_have_unknown_mounts && p->is_active && !is_system_path(l.path)))
                return true;
        auto_close int fd = open(l.path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        if (fd == -1) /* A binary can be executable without being readable. */
                return errno == EACCES || set_failure_cause(p, "cannot read %s: %s", path, strerror(errno));
        ssize_t n = read(fd, head, SHEBANG_SIZE);
        if (n == -1)
                return set_failure_cause(p, "cannot read %s: %s", path, strerror(errno));
        head[n] = '\0';
        if (text_starts_with(head, "#!")) {
                head[strcspn(head, "\n")] = '\0';
                return check_interpreter(p, a, path, head + 2);
        }
        return strlen(head) < (size_t)n ||
               set_failure_cause(p, "cannot run %s: the file is not a binary and does not begin with #!",
                                 path);
}

static bool check_systemd_unit_program(struct prerequisites_probe *p, const char *name)
{
        static const char *const directories[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                                  "/usr/bin",        "/sbin",          "/bin"};
        const struct account systemd = {.has_unknown_path = true};
        struct path_lookup l;

        if (name[0] == '/')
                return check_program(p, &systemd, name);
        for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
                const char *path = PATH_FORMAT("%s/%s", directories[i], name);
                find_executable(p, &systemd, path, &l);
                if (!l.error)
                        return check_program(p, &systemd, path);
        }
        return set_failure_cause(p, "cannot run %s: it is not in systemd's search path", name);
}

static bool check_directory(struct prerequisites_probe *p, const struct account *a, const char *path)
{
        struct path_lookup l;

        resolve_required_path(p, a, path, false, &l);
        if (!l.error && !l.skipped && !S_ISDIR(l.status.st_mode))
                l.error = ENOTDIR;
        return !l.error ||
               set_failure_cause(p, "cannot use directory %s%s%s: %s", path, a->name ? " as user " : "",
                                 a->name ? a->name : "", strerror(l.error));
}

static bool check_file(struct prerequisites_probe *p, const struct prerequisite *file)
{
        bool is_device = file->type == PREREQUISITE_DEVICE;
        struct path_lookup l;

        resolve_required_path(p, &(struct account){0}, file->name, false, &l);
        if (!l.error && !l.skipped && S_ISDIR(l.status.st_mode))
                l.error = EISDIR;
        else if (!l.error && !l.skipped && !is_device && access(l.path, R_OK) == -1)
                l.error = errno;
        return !l.error || set_failure_cause(p, "cannot %s %s: %s", is_device ? "use device" : "read",
                                             file->name, strerror(l.error));
}

static bool check_user(struct prerequisites_probe *p, const char *name, struct account *ret_account)
{
        char error[ACCOUNT_ERROR_SIZE];
        struct named_account found;

        if (!account_find(name, &found, error))
                return set_failure_cause(p, "%s", error);
        *ret_account = (struct account){.name = name, .uid = found.uid, .gid = found.gid};
        return true;
}

static bool is_prerequisite_met(struct prerequisites_probe *p, const struct prerequisite *item,
                                struct account *run_as)
{
        bool is_relative = item->name[0] != '/';

        switch (item->type) {
        case PREREQUISITE_PROGRAM: return is_relative || check_program(p, run_as, item->name);
        case PREREQUISITE_SYSTEMD_PROGRAM: return check_systemd_unit_program(p, item->name);
        case PREREQUISITE_PRE_START_MARKER: p->may_have_unknown_mounts = true; return true;
        case PREREQUISITE_USER: return check_user(p, item->name, &(struct account){0});
        case PREREQUISITE_RUN_AS: return check_user(p, item->name, run_as);
        case PREREQUISITE_DIRECTORY: return is_relative || check_directory(p, run_as, item->name);
        case PREREQUISITE_DEVICE:
        case PREREQUISITE_FILE: break;
        }
        return is_relative || check_file(p, item);
}

void prerequisites_probe_run(struct prerequisites_probe *probe)
{
        struct account run_as = {0};

        for (size_t i = 0; i < probe->count; i++)
                if (!is_prerequisite_met(probe, &probe->list[i], &run_as)) {
                        probe->unmet = &probe->list[i];
                        return;
                }
}
