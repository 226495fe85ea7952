/* Installs the trees that `haven copy` sends (receive.h). Every access is relative to a directory that was opened
 * without following symbolic links, and no existing file is opened for writing. */
#include "tools/admin/copy/receive.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/io.h"
#include "base/json.h"
#include "base/path.h"
#include "base/text.h"
#include "config/same.h"
#include "monitor/inspect/file_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

/* The configuration rejects the default locations of these files, but does not know havend's options. */
static const char *find_own_file(const struct daemon_options *o, const char *path)
{
        const char *const own[] = {o->config, o->state_dir, o->run_dir};
        char real[PATH_MAX];

        for (size_t i = 0; i < ARRAY_SIZE(own); i++)
                if (realpath(own[i], real) && (path_is_within(real, path) || path_is_within(path, real)))
                        return own[i];
        return NULL;
}

json_t *copy_read_listed_path(const struct daemon_options *o, const char *path,
                              char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *status = admin_daemon_request(o->run_dir, json_pack("{s:s}", "command", "status"), why);
        auto_config struct config *c = status ? admin_load_running_config(o->run_dir, why) : NULL;
        const char *own = find_own_file(o, path);
        bool listed = false;

        if (!c)
                return NULL;
        int self = config_find_node(c, json_get_string(json_object_get(status, "view"), "self"));
        for (size_t g = 0; g < c->group_count; g++)
                listed |= config_group_keeps_same(&c->group[g], self, path);
        if (!listed)
                admin_fail(why, "%s is not in the setting 'same' of this node; run 'haven apply' first",
                           path);
        else if (own)
                admin_fail(why, "%s overlaps %s, which belongs to havend; remove it from the setting 'same'",
                           path, own);
        return listed && !own ? file_tree_read(path, why) : NULL;
}

static bool is_directory(const json_t *entry)
{
        return json_has_string(entry, "type", "directory");
}

static bool find_owner(const json_t *entry, uid_t *ret_uid, gid_t *ret_gid)
{
        const struct passwd *user = getpwnam(json_get_string(entry, "user"));
        const struct group *group = getgrnam(json_get_string(entry, "group"));

        *ret_uid = user ? user->pw_uid : (uid_t)json_get_integer_or(entry, "user", -1);
        *ret_gid = group ? group->gr_gid : (gid_t)json_get_integer_or(entry, "group", -1);
        return *ret_uid != (uid_t)-1 && *ret_gid != (gid_t)-1;
}

/* Creates a file or link, or gives a new or existing directory its attributes. Returns 0 or a negative errno. */
static int write_entry(int at, const char *name, const json_t *entry)
{
        size_t size = 0;
        auto_free char *data = file_tree_decode(entry, &size);
        uid_t uid;
        gid_t gid;

        if (!data || !find_owner(entry, &uid, &gid))
                return -EINVAL;
        if (json_has_string(entry, "type", "link"))
                return symlinkat(data, at, name) == 0 &&
                                       fchownat(at, name, uid, gid, AT_SYMLINK_NOFOLLOW) == 0
                               ? 0
                               : -errno;
        if (is_directory(entry) && mkdirat(at, name, 0700) == -1 && errno != EEXIST)
                return -errno;
        auto_close int fd =
                openat(at, name,
                       is_directory(entry) ? OPEN_DIRECTORY : O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        return fd != -1 && (is_directory(entry) || io_write_all(fd, data, size) == 0) &&
                               fchown(fd, uid, gid) == 0 &&
                               fchmod(fd, (mode_t)json_get_integer(entry, "mode")) == 0 && fsync(fd) == 0
                       ? 0
                       : -errno;
}

/* --- The stage, a private directory on the file system of the path --- */

/* Returns the stage's path. The stage is inside a directory that stays, because that may be a mount point. Its
 * name may be shared with other paths, so the names of its files begin with the index in `staged`. */
static const char *format_stage_path(const json_t *job, char path[static PATH_MAX + 1])
{
        const char *root = json_get_string(job, "path");
        bool inside = is_directory(json_object_get(json_object_get(job, "old"), root)) &&
                      is_directory(json_object_get(json_object_get(job, "tree"), root));

        return path_format(path, "%.*s/" FILE_TREE_STAGE_NAME,
                           (int)(inside ? strlen(root) : (size_t)(strrchr(root, '/') - root)), root);
}

/* Removes the stage, even one that an interrupted copy has left. */
static void remove_stage(const char *path)
{
        auto_close int parent = file_tree_open_parent(path);
        int fd = parent < 0 ? -1 : openat(parent, FILE_TREE_STAGE_NAME, OPEN_DIRECTORY);
        auto_closedir DIR *stage = fd < 0 ? NULL : fdopendir(fd);
        struct stat st;

        if (!stage || fstat(fd, &st) == -1 || st.st_uid != geteuid() || st.st_mode & 077)
                return;
        for (const struct dirent *e; (e = directory_next(stage));)
                unlinkat(fd, e->d_name, 0);
        if (unlinkat(parent, FILE_TREE_STAGE_NAME, AT_REMOVEDIR) == 0)
                (void)fsync(parent);
}

/* Returns a descriptor or a negative errno. The owner of the parent could have replaced the stage. */
static int open_stage(const char *path)
{
        auto_close int parent = file_tree_open_parent(path);
        struct stat st;

        if (parent < 0)
                return parent;
        if (mkdirat(parent, FILE_TREE_STAGE_NAME, 0700) == -1 && errno != EEXIST)
                return -errno;
        auto_close int fd = openat(parent, FILE_TREE_STAGE_NAME, OPEN_DIRECTORY);
        if (fd == -1 || fstat(fd, &st) == -1)
                return -errno;
        return st.st_uid == geteuid() && !(st.st_mode & 077) ? take_fd(&fd) : -EEXIST;
}

void copy_discard(json_t *staged)
{
        for (size_t i = 0; i < json_array_size(staged); i++)
                remove_stage(json_get_string(json_array_get(staged, i), "stage"));
        json_array_clear(staged);
}

bool copy_stage(json_t *staged, const char *path, json_t *old, json_t *tree,
                char why[static ADMIN_ERROR_SIZE])
{
        char stage[PATH_MAX + 1];
        const char *name;
        json_t *entry, *files = json_object();
        json_auto_t *job =
                json_pack("{s:s, s:O, s:O*, s:o}", "path", path, "old", old, "tree", tree, "files", files);
        bool is_shared = false;
        uid_t uid;
        gid_t gid;

        if (!file_tree_is_valid(tree, path))
                return admin_fail(why, "the files received for %s are malformed", path);
        json_object_set_new(job, "stage", json_string(format_stage_path(job, stage)));
        for (size_t i = 0; i < json_array_size(staged); i++)
                is_shared |= json_has_string(json_array_get(staged, i), "stage", stage);
        if (!is_shared)
                remove_stage(stage);
        json_array_append(staged, job);
        auto_close int fd = open_stage(stage);
        if (fd < 0)
                return admin_fail(
                        why, "cannot create %s: %s%s", stage, strerror(-fd),
                        fd == -ENOENT ? "; create its parent directory, or list that in the setting 'same'"
                                      : "");
        json_object_foreach(tree, name, entry)
        {
                if (json_equal(entry, json_object_get(old, name)))
                        continue;
                if (!find_owner(entry, &uid, &gid))
                        return admin_fail(
                                why, "the user or group of %s (%s:%s) does not exist here; create it", name,
                                json_get_string(entry, "user"), json_get_string(entry, "group"));
                const char *file = PATH_FORMAT("%zu.%zu", json_array_size(staged), json_object_size(files));
                int error = is_directory(entry) ? 0 : write_entry(fd, file, entry);
                if (error)
                        return admin_fail(why, "cannot write the new %s: %s", name, strerror(-error));
                json_object_set_new(files, name, json_string(file));
        }
        return fsync(fd) == 0 || admin_fail(why, "cannot write %s: %s", stage, strerror(errno));
}

/* --- The replaced files --- */

static int create_backup_directory(const char *state_dir, char path[static PATH_MAX + 1])
{
        time_t now = time(NULL);
        char stamp[32];
        struct tm tm;

        strftime(stamp, sizeof(stamp), "%Y%m%d-%H%M%S", localtime_r(&now, &tm));
        path_format(path, "%s/replaced/%s-XXXXXX", state_dir, stamp);
        directory_create_parents(path);
        return mkdtemp(path) ? directory_sync_parent(path) : -errno;
}

json_t *copy_save_replaced(const json_t *staged, const char *state_dir, char why[static ADMIN_ERROR_SIZE])
{
        char backup[PATH_MAX + 1] = "";
        const char *name;
        json_t *entry;

        for (size_t i = 0; i < json_array_size(staged); i++) {
                json_t *job = json_array_get(staged, i);
                json_object_foreach(json_object_get(job, "old"), name, entry)
                {
                        if (json_equal(entry, json_object_get(json_object_get(job, "tree"), name)))
                                continue;
                        int error = backup[0] ? 0 : create_backup_directory(state_dir, backup);
                        const char *path = PATH_FORMAT("%s%s", backup, name);
                        if (!error) {
                                directory_create_parents(path);
                                error = write_entry(AT_FDCWD, path, entry);
                        }
                        if (error || (error = directory_sync_parent(path))) {
                                directory_remove_tree(backup);
                                admin_fail(why, "cannot save %s in %s: %s", name, state_dir,
                                           strerror(-error));
                                return NULL;
                        }
                }
                json_object_set_new(job, "saved", json_true());
        }
        return admin_sanitize_text(backup);
}

/* --- The replacement --- */

/* Removes the entry if `entry` is NULL. Returns 0 or a negative errno. */
static int change_entry(const json_t *job, int stage, const char *path, const json_t *entry)
{
        const char *name = strrchr(path, '/') + 1;
        auto_close int at = file_tree_open_parent(path);
        int error = 0;

        if (at < 0)
                return at;
        if (is_directory(entry))
                error = write_entry(at, name, entry);
        else if (entry ? renameat(stage, json_get_string(json_object_get(job, "files"), path), at, name)
                       : unlinkat(at, name,
                                  is_directory(json_object_get(json_object_get(job, "old"), path))
                                          ? AT_REMOVEDIR
                                          : 0))
                error = -errno;
        return error || fsync(at) == 0 ? error : -errno;
}

/* Returns the entries to change, in order, as [PATH, whether to remove it]. Removals begin with the innermost
 * entry. Links come last, so that they never point to a file that is still to come. */
static json_t *list_steps(const json_t *job)
{
        json_t *tree = json_object_get(job, "tree"), *steps = json_array(), *entry;
        json_auto_t *links = json_array();
        const char *name;

        json_object_foreach(json_object_get(job, "old"), name, entry)
        {
                const json_t *fresh = json_object_get(tree, name);
                if (!fresh || is_directory(fresh) != is_directory(entry))
                        json_array_insert_new(steps, 0, json_pack("[s, b]", name, true));
        }
        json_object_foreach(json_object_get(job, "files"), name, entry)
        {
                bool is_link = json_has_string(json_object_get(tree, name), "type", "link");
                json_array_append_new(is_link ? links : steps, json_pack("[s, b]", name, false));
        }
        json_array_extend(steps, links);
        return steps;
}

static bool commit_job(const json_t *job, char why[static ADMIN_ERROR_SIZE])
{
        auto_close int stage = open_stage(json_get_string(job, "stage"));
        json_auto_t *steps = list_steps(job);

        for (size_t i = 0; i < json_array_size(steps); i++) {
                const json_t *step = json_array_get(steps, i);
                const char *path = json_string_value(json_array_get(step, 0));
                const json_t *entry = json_is_true(json_array_get(step, 1))
                                              ? NULL
                                              : json_object_get(json_object_get(job, "tree"), path);
                int error = stage < 0 ? stage : change_entry(job, stage, path, entry);
                if (error)
                        return admin_fail(why, "cannot %s %s: %s", entry ? "replace" : "remove", path,
                                          strerror(-error));
        }
        return true;
}

bool copy_commit(const json_t *staged, char why[static ADMIN_ERROR_SIZE])
{
        /* A later edit has not been saved, and must not be overwritten. */
        for (size_t i = 0; i < json_array_size(staged); i++) {
                const json_t *job = json_array_get(staged, i);
                json_auto_t *now = file_tree_read(json_get_string(job, "path"), why);
                if (!json_get_bool(job, "saved"))
                        return admin_fail(why, "the files that would be replaced have not been saved");
                if (!json_equal(now, json_object_get(job, "old")))
                        return admin_fail(why, "%s has just been changed by another program",
                                          json_get_string(job, "path"));
        }
        for (size_t i = 0; i < json_array_size(staged); i++)
                if (!commit_job(json_array_get(staged, i), why))
                        return false;
        return true;
}
