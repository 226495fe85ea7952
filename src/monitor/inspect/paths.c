/* Compares the files and directories that a program's configuration names, such as a document root or a log
 * directory. The owner describes those that exist there, and a standby reports what it lacks. Contents are not
 * compared, because they often differ on purpose. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <fnmatch.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <mntent.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

/* An administrator installs the files below these directories. Elsewhere, programs create them. */
static const char *const installed_trees[] = {"/etc", "/usr", "/opt", "/srv", "/home", "/var/www"};
static const char *const working_trees[] = {"/var", "/run", "/tmp", "/data", "/mnt"};

static bool is_within_any(const char *path, const char *const *trees, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (path_is_within(path, trees[i]))
                        return true;
        return false;
}

bool inspect_is_installed(const char *path)
{
        return is_within_any(path, installed_trees, ARRAY_SIZE(installed_trees));
}

/* Returns "full", "read-only", "empty", "newer than its .db file" or "". */
static const char *get_condition(const char *path, const struct stat *st)
{
        struct statvfs fs;
        struct stat table;

        if (S_ISREG(st->st_mode) && stat(PATH_FORMAT("%s.db", path), &table) == 0 &&
            table.st_mtime < st->st_mtime)
                return "newer than its .db file";
        if (!S_ISDIR(st->st_mode))
                return S_ISREG(st->st_mode) && st->st_size == 0 ? "empty" : "";
        if (inspect_is_installed(path) || statvfs(path, &fs) == -1)
                return "";
        if (fs.f_flag & ST_RDONLY)
                return "read-only";
        return (fs.f_blocks && !fs.f_bavail) || (fs.f_files && !fs.f_favail) ? "full" : "";
}

/* Nodes can number their users differently, so names are compared. */
json_t *inspect_describe_path(const char *path, const struct stat *st)
{
        const struct passwd *user = st->st_uid ? getpwuid(st->st_uid) : nullptr;
        const struct group *group = st->st_gid ? getgrgid(st->st_gid) : nullptr;
        const char *user_name = st->st_uid ? "unknown" : "root",
                   *group_name = st->st_gid ? "unknown" : "root";

        return json_pack("{s:i, s:s, s:s, s:s}", "mode", (int)st->st_mode, "user",
                         user ? user->pw_name : user_name, "group", group ? group->gr_name : group_name,
                         "condition", get_condition(path, st));
}

/* --- The owner --- */

struct path_set {
        const struct inspection *in;
        const struct program *program;
        json_t *paths; /* {PATH: description} */
};

/* Returns whether the path is on the same file system as the top-level directory that contains it. */
static bool is_on_system_disk(const char *path, const struct stat *st)
{
        char top[NAME_MAX + 2];
        struct stat parent;

        text_format(top, sizeof(top), "%.*s", (int)strcspn(path + 1, "/") + 1, path);
        return stat(top, &parent) == 0 && parent.st_dev == st->st_dev;
}

/* Returns false if the path does not exist, or if a script of the group might mount it. */
static bool examine(const struct path_set *set, const char *path, struct stat *ret_st)
{
        return inspect_stat(set->in, path, ret_st) &&
               (!json_get_bool(set->program->settings, "after_mount") || is_on_system_disk(path, ret_st));
}

static void add_path(struct path_set *set, const char *path, const struct stat *st, bool is_required)
{
        if (json_object_get(set->paths, path))
                return;
        json_t *description = inspect_describe_path(path, st);
        json_object_set_new(description, "required", json_boolean(is_required));
        json_object_set_new(description, "mounted", json_boolean(!is_on_system_disk(path, st)));
        json_object_set_new(set->paths, path, description);
}

/* Adds the path and the directories above it. Of a file that the program creates, only those are added. */
static void add_named_path(struct path_set *set, const char *named)
{
        char path[PATH_MAX];
        struct stat st;

        if ((!inspect_is_installed(named) &&
             !is_within_any(named, working_trees, ARRAY_SIZE(working_trees))) ||
            (json_object_get(set->program->settings, "files") &&
             inspect_is_same_path(set->program->group, named)))
                return;
        /* A database server's package creates its directory in /run when that is needed. */
        bool is_created =
                program_is_prepared(set->program, named) ||
                (json_get_string(set->program->settings, "data")[0] && path_is_within(named, "/run"));
        text_copy(path, sizeof(path), named);
        for (char *slash; (slash = strrchr(path, '/')); *slash = '\0')
                if (examine(set, path, &st) && (S_ISDIR(st.st_mode) || inspect_is_installed(path)))
                        add_path(set, path, &st, inspect_is_installed(path) || !is_created);
}

/* Adds those entries of a directory that a program is known to read: the subdirectories of a database, and the
 * index of a document root. */
static void add_entries(struct path_set *set, const char *directory)
{
        bool is_data = json_has_string(set->program->settings, "data", directory);
        struct stat st;
        glob_t found;

        if (glob(PATH_FORMAT("%s/%s", directory, is_data ? "*" : "index.*"), 0, nullptr, &found) != 0)
                return;
        for (char **path = found.gl_pathv; *path; path++)
                if (text_is_sanitized(*path) && !inspect_is_backup(*path) && examine(set, *path, &st) &&
                    (is_data ? S_ISDIR(st.st_mode)
                             : inspect_is_installed(*path) || text_ends_with(*path, ".php")))
                        add_path(set, *path, &st, !is_data);
        globfree(&found);
}

/* A TLS library reads the certificates that an administrator has added, although no configuration names them. */
static void add_local_authorities(struct path_set *set)
{
        glob_t found;

        if (glob("{/usr/local/share/ca-certificates/{,*/}*.crt,/etc/pki/ca-trust/source/anchors/*}",
                 GLOB_BRACE, nullptr, &found) != 0)
                return;
        for (char **path = found.gl_pathv; *path; path++) {
                const char *name = basename(*path);
                if (!text_is_sanitized(*path))
                        continue;
                add_named_path(set, *path);
                if (text_ends_with(name, ".crt")) /* update-ca-certificates creates this link. */
                        add_named_path(set, PATH_FORMAT("/etc/ssl/certs/%.*s.pem",
                                                        (int)(strrchr(name, '.') - name), name));
        }
        globfree(&found);
}

static json_t *describe_paths(const struct inspection *in, const struct program *p)
{
        struct path_set set = {in, p, json_object()};
        const char *path;
        json_t *unused;

        json_object_foreach (p->paths, path, unused) {
                add_named_path(&set, path);
        }
        json_object_foreach (p->paths, path, unused) {
                if (json_object_get(set.paths, path))
                        add_entries(&set, path);
        }
        if (json_array_size(p->argv) > 0)
                add_local_authorities(&set);
        /* The program creates what is below these directories. */
        json_object_foreach (p->directories, path, unused) {
                if (fnmatch("/var/@(cache|lib|log|spool)/*", path, FNM_EXTMATCH | FNM_PATHNAME) == 0)
                        add_named_path(&set, path);
        }
        return set.paths;
}

/* --- A standby --- */

/* Returns whether a user with access to the path on the active node might lack access here. */
static bool has_less_access(const json_t *own, const json_t *other)
{
        mode_t mode = (mode_t)json_get_integer(other, "mode");
        mode_t needed = mode & (S_ISDIR(mode) ? 0777 : 0555), everybody = mode & 07;
        const char *user = json_get_string(other, "user"), *group = json_get_string(other, "group");

        return needed & ~(mode_t)json_get_integer(own, "mode") ||
               (strcmp(user, "root") != 0 && !json_has_string(own, "user", user) &&
                needed >> 6 & ~everybody) ||
               (strcmp(group, "root") != 0 && !json_has_string(own, "group", group) &&
                needed >> 3 & 07 & ~everybody);
}

bool inspect_is_mounted_at_boot(const char *path)
{
        FILE *f = setmntent("/etc/fstab", "re");
        bool is_listed = false;

        for (const struct mntent *e; f && (e = getmntent(f));)
                is_listed |= strcmp(e->mnt_dir, path) == 0 && !hasmntopt(e, "noauto");
        if (f)
                endmntent(f);
        return is_listed;
}

/* Nodes may be partitioned differently, so only a mount point that is empty or listed in /etc/fstab counts. */
static bool is_unmounted(const char *path, const struct stat *st)
{
        glob_t found = {0};

        if (!S_ISDIR(st->st_mode) || !is_on_system_disk(path, st))
                return false;
        bool is_empty = inspect_is_installed(path) &&
                        glob(PATH_FORMAT("%s/*", path), GLOB_NOSORT, nullptr, &found) == GLOB_NOMATCH;
        globfree(&found);
        return is_empty || inspect_is_mounted_at_boot(path);
}

/* A server that already runs does not create the directory of its socket again. */
static bool has_socket_in(const char *directory)
{
        auto_free char *sockets = nullptr;

        return file_read_all("/proc/net/unix", SIZE_MAX, &sockets) > 0 &&
               strstr(sockets, PATH_FORMAT("%s/", directory));
}

/* Returns whether a difference was reported. */
static bool compare_path(struct inspection *in, const struct program *p, const char *path,
                         const json_t *other)
{
        const char *owner = json_get_string(p->group, "owner"), *object = PATH_FORMAT("file %s", path);
        struct stat st;

        if (!inspect_stat(in, path, &st)) {
                if (json_get_bool(other, "required") || has_socket_in(path))
                        inspect_report(in, "service-file-differs", p, object,
                                       "%s uses this path on %s, but it does not exist on %s", p->object,
                                       owner, in->self);
                return true;
        }
        if (json_get_bool(other, "mounted") && is_unmounted(path, &st))
                return inspect_report(in, "mount-differs", p, PATH_FORMAT("mount %s", path),
                                      "%s uses a file system at this path on %s, but none is mounted on %s",
                                      p->object, owner, in->self);
        json_auto_t *own = inspect_describe_path(path, &st);
        const char *condition = json_get_string(own, "condition");
        bool is_unusable = condition[0] && !json_has_string(other, "condition", condition);
        /* Modes are compared only if the program has no account of its own whose access needs.c tests. */
        bool is_closed = (json_object_size(inspect_program_view(in, p, "access")) == 0 ||
                          json_object_get(p->settings, "files")) &&
                         has_less_access(own, other);
        if (is_unusable)
                inspect_report(in, "service-file-differs", p, object, "this %s of %s is %s, unlike on %s",
                               S_ISDIR(st.st_mode) ? "directory" : "file", p->object, condition, owner);
        else if (is_closed)
                inspect_report(in, "service-file-differs", p, object,
                               "this path of %s has the owner %s:%s and the mode %o, but %s:%s and %o on %s",
                               p->object, json_get_string(own, "user"), json_get_string(own, "group"),
                               st.st_mode & 0777, json_get_string(other, "user"),
                               json_get_string(other, "group"),
                               (unsigned)json_get_integer(other, "mode") & 0777, owner);
        return is_unusable || is_closed;
}

void inspect_paths(struct inspection *in, const struct program *p)
{
        json_t *paths = inspect_program_view(in, p, "paths"), *other;
        const char *path, *reported = nullptr;

        if (json_has_string(p->group, "owner", in->self)) {
                json_object_set_new(inspect_group_member(in, p->group, "paths"), p->object,
                                    describe_paths(in, p));
                return;
        }
        /* The paths are sorted. A directory's difference stands for those of its entries. */
        json_object_foreach (paths, path, other) {
                if (!(reported && path_is_within(path, reported)) && !inspect_is_provided(in, path) &&
                    compare_path(in, p, path, other))
                        reported = path;
        }
}
