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
#include "resource/types/compose/settings.h"
#include "tools/admin/copy/units.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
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
                listed |= config_group_keeps_same(&c->group[g], self, path) ||
                          (memchr(c->group[g].node, self, c->group[g].node_count) &&
                           config_implies_same_path(c, &c->group[g], path));
        if (!listed)
                admin_fail(why, "%s is not in the setting 'same' of this node; run 'haven apply' first",
                           path);
        else if (own)
                admin_fail(why, "%s overlaps %s, which belongs to havend; remove it from the setting 'same'",
                           path, own);
        return listed && !own ? file_tree_read(path, why) : NULL;
}

bool copy_keep_attributes(json_t *tree, const json_t *old, char why[static ADMIN_ERROR_SIZE])
{
        const char *name;
        json_t *entry;

        json_object_foreach(tree, name, entry)
        {
                const json_t *present = json_object_get(old, name);
                json_object_set(entry, "labels", json_object_get(present, "labels"));
                if (json_object_set(entry, "capability", json_object_get(present, "capability")) == 0 &&
                    !json_equal(entry, present))
                        return admin_fail(
                                why, "%s would lose its file capabilities; upgrade haven on the sending node",
                                name);
        }
        return true;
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

/* An owner without a name is copied as a number, which must not belong to an account of this node. */
static bool check_owner(const char *name, const json_t *entry, char why[static ADMIN_ERROR_SIZE])
{
        uid_t uid;
        gid_t gid;

        if (!find_owner(entry, &uid, &gid))
                return admin_fail(why, "the user or group of %s (%s:%s) does not exist here; create it", name,
                                  json_get_string(entry, "user"), json_get_string(entry, "group"));
        const struct passwd *user = json_is_integer(json_object_get(entry, "user")) ? getpwuid(uid) : NULL;
        const struct group *group = json_is_integer(json_object_get(entry, "group")) ? getgrgid(gid) : NULL;
        return (!user && !group) ||
               admin_fail(
                       why,
                       "the %s ID %u of %s has no name on the sending node, but belongs to %s here; give the file a named owner",
                       user ? "user" : "group", user ? uid : gid, name,
                       user ? user->pw_name : group->gr_name);
}

/* Sets an attribute of the open file `fd` or, with `link`, of that entry of the directory `fd`. */
static bool write_attribute(int fd, const char *link, const char *name, const json_t *value)
{
        size_t size = 0;
        auto_free char *data = file_tree_decode_value(value, &size);

        if (!link)
                return data && fsetxattr(fd, name, data, size, 0) == 0;
        return data && lsetxattr(fd == AT_FDCWD ? link : PATH_FORMAT("/proc/self/fd/%d/%s", fd, link), name,
                                 data, size, 0) == 0;
}

/* Must follow the change of the owner, which removes the capabilities. */
static bool write_attributes(int fd, const char *link, const json_t *entry)
{
        json_t *value, *capability = json_object_get(entry, "capability");
        const char *name;

        json_object_foreach(json_object_get(entry, "labels"), name, value)
        {
                if (!write_attribute(fd, link, name, value))
                        return false;
        }
        return !capability || write_attribute(fd, link, FILE_TREE_CAPABILITY, capability);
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
                                       fchownat(at, name, uid, gid, AT_SYMLINK_NOFOLLOW) == 0 &&
                                       write_attributes(at, name, entry)
                               ? 0
                               : -errno;
        if (is_directory(entry) && mkdirat(at, name, 0700) == -1 && errno != EEXIST)
                return -errno;
        auto_close int fd =
                openat(at, name,
                       is_directory(entry) ? OPEN_DIRECTORY : O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        return fd != -1 && (is_directory(entry) || io_write_all(fd, data, size) == 0) &&
                               fchown(fd, uid, gid) == 0 &&
                               fchmod(fd, (mode_t)json_get_integer(entry, "mode")) == 0 &&
                               write_attributes(fd, NULL, entry) && fsync(fd) == 0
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

/* A step is {path, old, new}: it changes one entry. `old` or `new` is missing if the entry is created or removed.
 * Unless they are directories, both versions are prepared in the stage, as `old_file` and `new_file`. */
static void add_step(json_t *steps, size_t index, const char *path, json_t *old, json_t *fresh)
{
        json_array_insert_new(steps, index,
                              json_pack("{s:s, s:O*, s:O*}", "path", path, "old", old, "new", fresh));
}

/* Removals come first, and begin with the innermost entry. Links follow the files, so that they never point to one
 * that is still to come. While its contents change, a directory has only the permissions that its old and its
 * new mode share, so that neither its old nor its new files are exposed. */
static json_t *list_steps(json_t *old, json_t *tree)
{
        json_t *steps = json_array(), *entry;
        json_auto_t *links = json_array(), *last = json_array();
        const char *name;

        json_object_foreach(old, name, entry)
        {
                const json_t *fresh = json_object_get(tree, name);
                if (!fresh || is_directory(fresh) != is_directory(entry))
                        add_step(steps, 0, name, entry, NULL);
        }
        json_object_foreach(tree, name, entry)
        {
                json_t *present = json_object_get(old, name),
                       *list = json_has_string(entry, "type", "link") ? links : steps;
                if (json_equal(entry, present))
                        continue;
                json_auto_t *first = json_copy(entry);
                if (is_directory(entry) != is_directory(present))
                        present = NULL;
                if (is_directory(present)) {
                        json_object_set_new(first, "mode",
                                            json_integer(json_get_integer(entry, "mode") &
                                                         json_get_integer(present, "mode")));
                        add_step(last, 0, name, first, entry);
                }
                add_step(list, json_array_size(list), name, present, first);
        }
        json_array_extend(steps, links);
        json_array_extend(steps, last);
        return steps;
}

/* The steps remove only what the tree `old` has, so an ignored file would keep its directory from being removed. */
static bool check_removable(const char *path, const json_t *old, char why[static ADMIN_ERROR_SIZE])
{
        auto_close int at = file_tree_open_parent(path);
        int fd = at < 0 ? -1 : openat(at, strrchr(path, '/') + 1, OPEN_DIRECTORY);
        auto_closedir DIR *directory = fd < 0 ? NULL : fdopendir(fd);

        for (const struct dirent *e; (e = directory_next(directory));)
                if (!json_object_get(old, PATH_FORMAT("%s/%s", path, e->d_name)))
                        return admin_fail(
                                why,
                                "cannot remove the directory of %s/%s, which haven neither copies nor saves; remove that file first",
                                path, e->d_name);
        return true;
}

/* Writes both versions of the step's entry into the stage. Returns 0 or a negative errno. */
static int stage_step(int stage, json_t *step, const char *prefix)
{
        const char *path = json_get_string(step, "path"), *old_file = PATH_FORMAT("%s.old", prefix),
                   *new_file = PATH_FORMAT("%s.new", prefix);
        const json_t *old = json_object_get(step, "old"), *fresh = json_object_get(step, "new");
        int error = 0;

        json_object_set_new(step, "old_file", json_string(old_file));
        json_object_set_new(step, "new_file", json_string(new_file));
        if (old && !is_directory(old)) {
                /* A hard link also keeps what a tree lacks, such as the times. */
                auto_close int at = file_tree_open_parent(path);
                if (at < 0 || linkat(at, strrchr(path, '/') + 1, stage, old_file, 0) == -1)
                        error = write_entry(stage, old_file, old);
        }
        return error || !fresh || is_directory(fresh) ? error : write_entry(stage, new_file, fresh);
}

bool copy_stage(json_t *staged, const char *path, json_t *old, json_t *tree,
                char why[static ADMIN_ERROR_SIZE])
{
        char stage[PATH_MAX + 1];
        bool is_shared = false;

        if (!file_tree_is_valid(tree, path))
                return admin_fail(why, "the files received for %s are malformed", path);
        json_t *steps = list_steps(old, tree);
        json_auto_t *job =
                json_pack("{s:s, s:O, s:O, s:o}", "path", path, "old", old, "tree", tree, "steps", steps);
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
        for (size_t i = 0; i < json_array_size(steps); i++) {
                json_t *step = json_array_get(steps, i), *fresh = json_object_get(step, "new");
                const char *name = json_get_string(step, "path");
                if (fresh ? !check_owner(name, fresh, why)
                          : is_directory(json_object_get(step, "old")) && !check_removable(name, old, why))
                        return false;
                int error = stage_step(fd, step, PATH_FORMAT("%zu.%zu", json_array_size(staged), i));
                if (error)
                        return admin_fail(why, "cannot write the new %s: %s", name, strerror(-error));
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

/* Makes a step, or reverses it. Returns 0 or a negative errno. */
static int change_entry(int stage, const json_t *step, bool undo)
{
        const char *path = json_get_string(step, "path"), *name = strrchr(path, '/') + 1, *label;
        json_t *from = json_object_get(step, undo ? "new" : "old"),
               *to = json_object_get(step, undo ? "old" : "new"), *value;
        auto_close int at = stage < 0 ? stage : file_tree_open_parent(path);
        int error = 0;

        if (at < 0)
                return at;
        if (is_directory(to)) {
                error = write_entry(at, name, to);
                json_object_foreach(json_object_get(from, "labels"), label, value)
                {
                        if (!json_object_get(json_object_get(to, "labels"), label))
                                (void)lremovexattr(PATH_FORMAT("/proc/self/fd/%d/%s", at, name), label);
                }
        } else if (to ? renameat(stage, json_get_string(step, undo ? "old_file" : "new_file"), at, name)
                      : unlinkat(at, name, is_directory(from) ? AT_REMOVEDIR : 0)) {
                error = -errno;
        }
        return error || fsync(at) == 0 ? error : -errno;
}

/* Counts the steps in the member `begun`, including one that has failed, which may have had an effect. */
static bool commit_job(json_t *job, char why[static ADMIN_ERROR_SIZE])
{
        auto_close int stage = open_stage(json_get_string(job, "stage"));
        const json_t *steps = json_object_get(job, "steps");

        for (size_t i = 0; i < json_array_size(steps); i++) {
                const json_t *step = json_array_get(steps, i);
                json_object_set_new(job, "begun", json_integer((json_int_t)i + 1));
                int error = change_entry(stage, step, false);
                if (error)
                        return admin_fail(why, "cannot %s %s: %s",
                                          !json_object_get(step, "new")  ? "remove"
                                          : json_object_get(step, "old") ? "replace"
                                                                         : "create",
                                          json_get_string(step, "path"), strerror(-error));
        }
        return true;
}

static bool has_changed_units(const json_t *staged)
{
        for (size_t i = 0; i < json_array_size(staged); i++) {
                const json_t *job = json_array_get(staged, i), *steps = json_object_get(job, "steps");
                for (size_t k = 0; k < (size_t)json_get_integer(job, "begun"); k++)
                        if (copy_is_unit_path(json_get_string(json_array_get(steps, k), "path")))
                                return true;
        }
        return false;
}

static bool is_unchanged(const json_t *job)
{
        char ignored[FILE_TREE_ERROR_SIZE];
        json_auto_t *now = file_tree_read(json_get_string(job, "path"), ignored);

        return json_equal(now, json_object_get(job, "old"));
}

bool copy_commit(const json_t *staged, char why[static ADMIN_ERROR_SIZE])
{
        /* A later edit has not been saved, and must not be overwritten. */
        for (size_t i = 0; i < json_array_size(staged); i++) {
                const json_t *job = json_array_get(staged, i);
                if (!json_get_bool(job, "saved"))
                        return admin_fail(why, "the files that would be replaced have not been saved");
                if (!is_unchanged(job))
                        return admin_fail(why, "%s has just been changed by another program",
                                          json_get_string(job, "path"));
        }
        for (size_t i = 0; i < json_array_size(staged); i++)
                if (!commit_job(json_array_get(staged, i), why))
                        return false;
        return !has_changed_units(staged) || copy_reload_units(why);
}

bool copy_undo(const json_t *staged, char why[static ADMIN_ERROR_SIZE])
{
        bool reloads = has_changed_units(staged), good = true;
        char ignored[ADMIN_ERROR_SIZE];

        for (size_t i = json_array_size(staged); i-- > 0;) {
                json_t *job = json_array_get(staged, i);
                size_t begun = (size_t)json_get_integer(job, "begun");
                if (begun == 0)
                        continue;
                auto_close int stage = open_stage(json_get_string(job, "stage"));
                /* The step that has failed may fail again, so only the result counts. */
                while (begun-- > 0)
                        (void)change_entry(stage, json_array_get(json_object_get(job, "steps"), begun), true);
                json_object_del(job, "begun");
                if (!is_unchanged(job))
                        good = admin_fail(why, "cannot restore %s", json_get_string(job, "path"));
        }
        if (reloads)
                (void)copy_reload_units(ignored);
        return good;
}
