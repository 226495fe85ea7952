/* Installs the trees of another node (stage.h). Every access is relative to a directory that was opened without following
 * symbolic links, and no existing file is opened for writing. */
#include "tools/transfer/stage.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/io.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "monitor/inspect/file_acl.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define CREATE_FILE    (O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC)
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

[[gnu::format(printf, 2, 3)]] static bool fail(char why[static FILE_TRANSFER_ERROR_SIZE], const char *format,
                                               ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(why, FILE_TRANSFER_ERROR_SIZE, format, args);
        va_end(args);
        text_trim_partial_utf8(why);
        return false;
}

/* Returns 0 or a negative errno. */
static int sync_file(const struct file_transfer *t, int fd)
{
        return t->defers_sync || fsync(fd) == 0 ? 0 : -errno;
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
static bool check_owner(const struct file_transfer *t, const char *name, const json_t *entry,
                        char why[static FILE_TRANSFER_ERROR_SIZE])
{
        uid_t uid;
        gid_t gid;

        if (!find_owner(entry, &uid, &gid))
                return fail(why, "the user or group of %s (%s:%s) does not exist here; create it", name,
                            json_get_string(entry, "user"), json_get_string(entry, "group"));
        const struct passwd *user = json_is_integer(json_object_get(entry, "user")) ? getpwuid(uid) : nullptr;
        const struct group *group =
                json_is_integer(json_object_get(entry, "group")) ? getgrgid(gid) : nullptr;
        return t->keeps_numbers || (!user && !group) ||
               fail(why,
                    "the %s ID %u of %s has no name on the sending node, but belongs to %s here; give the file a named owner",
                    user ? "user" : "group", user ? uid : gid, name, user ? user->pw_name : group->gr_name);
}

static bool check_acl(const char *name, const json_t *entry, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        const char *account = file_acl_find_untranslatable(entry);

        if (!account)
                return true;
        if (text_starts_with(account, "uid:") || text_starts_with(account, "gid:"))
                return fail(
                        why,
                        "the access control list of %s has %s, which has no name on the sending node, but belongs to an account here; remove that entry",
                        name, account);
        return fail(why,
                    "the access control list of %s names %s, which does not exist here; create that account",
                    name, account);
}

/* Sets an attribute of the open file `fd` or, with `link`, of that entry of the directory `fd`. */
static bool write_attribute(int fd, const char *link, const char *name, const json_t *value)
{
        size_t size = 0;
        auto_free char *data = file_tree_decode(value, &size);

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

        json_object_foreach (json_object_get(entry, "labels"), name, value) {
                if (!write_attribute(fd, link, name, value))
                        return false;
        }
        return !capability || write_attribute(fd, link, FILE_TREE_CAPABILITY, capability);
}

/* Gives an open file or directory all that its entry describes besides the content. Returns 0 or a negative errno. */
static int write_metadata(const struct file_transfer *t, int fd, const json_t *entry)
{
        const struct timespec time = {.tv_sec = (time_t)json_get_integer(entry, "mtime")};
        uid_t uid;
        gid_t gid;

        if (!find_owner(entry, &uid, &gid))
                return -EINVAL;
        int error = fchown(fd, uid, gid) == 0 ? file_acl_write(fd, entry) : -errno;
        if (error)
                return error;
        if (fchmod(fd, (mode_t)json_get_integer(entry, "mode")) == -1 ||
            !write_attributes(fd, nullptr, entry) ||
            (json_object_get(entry, "mtime") && futimens(fd, (struct timespec[]){time, time}) == -1))
                return -errno;
        return sync_file(t, fd);
}

static int write_link(int at, const char *name, const json_t *entry)
{
        size_t size = 0;
        auto_free char *target = file_tree_decode(json_object_get(entry, "data"), &size);
        uid_t uid;
        gid_t gid;

        if (!target || !find_owner(entry, &uid, &gid))
                return -EINVAL;
        if (symlinkat(target, at, name) == -1 || fchownat(at, name, uid, gid, AT_SYMLINK_NOFOLLOW) == -1 ||
            !write_attributes(at, name, entry))
                return -errno;
        return 0;
}

static int write_bytes(const void *bytes, size_t n, void *fd)
{
        return io_write_all(*(const int *)fd, bytes, n);
}

/* Creates a link or a copy of the local file `origin`, or gives a new or existing directory its attributes. Returns 0 or a
 * negative errno. */
static int write_entry(const struct file_transfer *t, int at, const char *name, const json_t *entry,
                       const char *origin)
{
        if (json_has_string(entry, "type", "link"))
                return write_link(at, name, entry);
        if (is_directory(entry) && mkdirat(at, name, 0700) == -1 && errno != EEXIST)
                return -errno;
        auto_close int fd = openat(at, name, is_directory(entry) ? OPEN_DIRECTORY : CREATE_FILE, 0600);
        if (fd == -1)
                return -errno;
        int error = is_directory(entry) ? 0 : file_tree_read_content(origin, entry, write_bytes, &fd);
        return error ? error : write_metadata(t, fd, entry);
}

/* --- The stage, a private directory on the file system of the path --- */

/* Returns the stage's path. The stage is inside a directory that stays, because that may be a mount point. Its
 * name may be shared with other paths, so the names of its files begin with the index in `jobs`. */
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
        auto_closedir DIR *stage = fd < 0 ? nullptr : fdopendir(fd);
        struct stat st;

        if (!stage || fstat(fd, &st) == -1 || st.st_uid != geteuid() || st.st_mode & 077)
                return;
        for (const struct dirent *e; (e = directory_next(stage));)
                if (unlinkat(fd, e->d_name, 0) == -1)
                        unlinkat(fd, e->d_name, AT_REMOVEDIR);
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

void file_transfer_discard(struct file_transfer *t)
{
        if (t->remaining > 0)
                close(t->fd);
        for (size_t i = 0; i < json_array_size(t->jobs); i++)
                remove_stage(json_get_string(json_array_get(t->jobs, i), "stage"));
        json_decref(t->jobs);
        json_decref(t->awaited);
        *t = (struct file_transfer){
                .options = t->options, .keeps_numbers = t->keeps_numbers, .defers_sync = t->defers_sync};
}

/* A step is {path, old, new}: it changes one entry. `old` or `new` is missing if the entry is created or removed.
 * Unless they are directories, both versions are prepared in the stage, as `old_file` and `new_file`. */
static void add_step(json_t *steps, size_t index, const char *path, json_t *old, json_t *fresh)
{
        json_array_insert_new(steps, index,
                              json_pack("{s:s, s:O*, s:O*}", "path", path, "old", old, "new", fresh));
}

/* Returns the entry of a directory while its contents change. It has only the permissions that the old and the new entry
 * share, so that neither the old nor the new files are exposed. */
static json_t *narrow_directory(const json_t *old, json_t *fresh)
{
        json_int_t mode = json_get_integer(old, "mode") & json_get_integer(fresh, "mode");
        const json_t *old_acl = json_object_get(old, "acl"), *new_acl = json_object_get(fresh, "acl");
        json_t *narrow = json_copy(fresh);

        if ((old_acl || new_acl) && !json_equal(old_acl, new_acl)) {
                json_object_del(narrow, "acl");
                mode &= ~077;
        }
        json_object_set_new(narrow, "mode", json_integer(mode));
        return narrow;
}

/* Removals come first, and begin with the innermost entry. Links follow the files, so that they never point to one
 * that is still to come. */
static json_t *list_steps(json_t *old, json_t *tree)
{
        json_t *steps = json_array(), *entry;
        json_auto_t *links = json_array(), *last = json_array();
        const char *name;

        json_object_foreach (old, name, entry) {
                const json_t *fresh = json_object_get(tree, name);
                if (!fresh || is_directory(fresh) != is_directory(entry))
                        add_step(steps, 0, name, entry, nullptr);
        }
        json_object_foreach (tree, name, entry) {
                json_t *present = json_object_get(old, name),
                       *list = json_has_string(entry, "type", "link") ? links : steps;
                if (json_equal(entry, present))
                        continue;
                if (is_directory(entry) != is_directory(present))
                        present = nullptr;
                json_auto_t *first =
                        is_directory(present) ? narrow_directory(present, entry) : json_incref(entry);
                if (is_directory(present))
                        add_step(last, 0, name, first, entry);
                add_step(list, json_array_size(list), name, present, first);
        }
        json_array_extend(steps, links);
        json_array_extend(steps, last);
        return steps;
}

/* The steps remove only what the tree `old` has, so an ignored file would keep its directory from being removed. */
static bool check_removable(const char *path, const json_t *old, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        auto_close int at = file_tree_open_parent(path);
        int fd = at < 0 ? -1 : openat(at, strrchr(path, '/') + 1, OPEN_DIRECTORY);
        auto_closedir DIR *directory = fd < 0 ? nullptr : fdopendir(fd);

        for (const struct dirent *e; (e = directory_next(directory));)
                if (!json_object_get(old, PATH_FORMAT("%s/%s", path, e->d_name)))
                        return fail(
                                why,
                                "cannot remove the directory of %s/%s, which haven neither copies nor saves; remove that file first",
                                path, e->d_name);
        return true;
}

/* Puts the step's old version and a new link into the stage. Returns 0 or a negative errno. */
static int stage_step(const struct file_transfer *t, int stage, json_t *step, const char *prefix)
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
                        error = write_entry(t, stage, old_file, old, path);
        }
        return error || !json_has_string(fresh, "type", "link") ? error : write_link(stage, new_file, fresh);
}

static bool stage_steps(struct file_transfer *t, const json_t *job, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        const char *stage = json_get_string(job, "stage");
        const json_t *steps = json_object_get(job, "steps");
        auto_close int fd = open_stage(stage);

        if (fd < 0)
                return fail(why, "cannot create %s: %s%s", stage, strerror(-fd),
                            fd == -ENOENT
                                    ? "; create its parent directory, or list that in the setting 'same'"
                                    : "");
        for (size_t i = 0; i < json_array_size(steps); i++) {
                json_t *step = json_array_get(steps, i), *fresh = json_object_get(step, "new");
                const char *name = json_get_string(step, "path");
                if (fresh ? !check_owner(t, name, fresh, why) || !check_acl(name, fresh, why)
                          : is_directory(json_object_get(step, "old")) &&
                                    !check_removable(name, json_object_get(job, "old"), why))
                        return false;
                int error = stage_step(t, fd, step, PATH_FORMAT("%zu.%zu", json_array_size(t->jobs), i));
                if (error)
                        return fail(why, "cannot write the new %s: %s", name, file_tree_error_text(error));
                if (json_has_string(fresh, "type", "file") && json_array_append(t->awaited, step) != 0)
                        abort();
        }
        return true;
}

/* --- The contents --- */

static bool is_complete(const struct file_transfer *t)
{
        return t->next == json_array_size(t->awaited);
}

/* Completes and closes the file that is being written. Returns 0 or a negative errno. */
static int finish_file(struct file_transfer *t)
{
        const json_t *entry = json_object_get(json_array_get(t->awaited, t->next), "new");
        json_auto_t *digest = file_tree_end_digest(&t->digest);
        auto_close int fd = t->fd;
        int error =
                json_equal(digest, json_object_get(entry, "digest")) ? write_metadata(t, fd, entry) : -ESTALE;

        t->next += !error;
        return error;
}

/* Creates the awaited files, up to the first one that is not empty. Returns 0 or a negative errno. */
static int begin_next_file(struct file_transfer *t)
{
        auto_close int stage =
                open_stage(json_get_string(json_array_get(t->jobs, json_array_size(t->jobs) - 1), "stage"));
        int error = MIN(stage, 0);

        while (!error && !is_complete(t)) {
                const json_t *step = json_array_get(t->awaited, t->next);
                t->fd = openat(stage, json_get_string(step, "new_file"), CREATE_FILE, 0600);
                if (t->fd == -1)
                        return -errno;
                file_tree_begin_digest(&t->digest);
                t->remaining = json_get_integer(json_object_get(step, "new"), "size");
                if (t->remaining > 0)
                        return 0;
                error = finish_file(t);
        }
        return error ? error : sync_file(t, stage);
}

static bool fail_to_write(const struct file_transfer *t, int error, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        const json_t *step = json_array_get(t->awaited, t->next);

        return fail(why, "cannot write the new %s: %s", step ? json_get_string(step, "path") : "files",
                    file_tree_error_text(error));
}

bool file_transfer_write(struct file_transfer *t, const void *bytes, size_t n,
                         char why[static FILE_TRANSFER_ERROR_SIZE])
{
        for (size_t done = 0, part; done < n; done += part) {
                const uint8_t *piece = (const uint8_t *)bytes + done;
                if (t->remaining == 0)
                        return fail(why, "the sending node has sent content that was not requested");
                part = (size_t)MIN((json_int_t)(n - done), t->remaining);
                int error = io_write_all(t->fd, piece, part);
                if (error)
                        return fail_to_write(t, error, why);
                crypto_generichash_update(&t->digest, piece, part);
                t->remaining -= (json_int_t)part;
                if (t->remaining == 0 && ((error = finish_file(t)) || (error = begin_next_file(t))))
                        return fail_to_write(t, error, why);
        }
        return true;
}

static bool check_complete(const struct file_transfer *t, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        return is_complete(t) || fail(why, "the content of %s has not arrived",
                                      json_get_string(json_array_get(t->awaited, t->next), "path"));
}

/* The first job of a stage removes what an interrupted transfer has left there. */
static const json_t *add_job(struct file_transfer *t, const char *path, json_t *old, json_t *tree)
{
        json_t *job = json_pack("{s:s, s:O, s:O, s:o}", "path", path, "old", old, "tree", tree, "steps",
                                list_steps(old, tree));
        char stage[PATH_MAX + 1];
        bool is_shared = false;

        json_object_set_new(job, "stage", json_string(format_stage_path(job, stage)));
        for (size_t i = 0; i < json_array_size(t->jobs); i++)
                is_shared |= json_has_string(json_array_get(t->jobs, i), "stage", stage);
        if (!is_shared)
                remove_stage(stage);
        if (!t->jobs)
                t->jobs = json_array();
        if (json_array_append_new(t->jobs, job) != 0)
                abort();
        json_decref(t->awaited);
        t->awaited = json_array();
        t->next = 0;
        return job;
}

json_t *file_transfer_stage(struct file_transfer *t, const char *path, json_t *old, json_t *tree,
                            char why[static FILE_TRANSFER_ERROR_SIZE])
{
        json_auto_t *wanted = json_array();

        if (!file_tree_is_valid(tree, path)) {
                fail(why, "the files received for %s are malformed", path);
                return nullptr;
        }
        if (!check_complete(t, why) || !stage_steps(t, add_job(t, path, old, tree), why))
                return nullptr;
        for (size_t i = 0; i < json_array_size(t->awaited); i++)
                json_array_append(wanted, json_object_get(json_array_get(t->awaited, i), "path"));
        int error = begin_next_file(t);
        if (error)
                fail_to_write(t, error, why);
        return error ? nullptr : json_incref(wanted);
}

/* --- The replaced files --- */

static int create_backup_directory(const char *directory, char path[static PATH_MAX + 1])
{
        time_t now = time(nullptr);
        char stamp[32];
        struct tm tm;

        strftime(stamp, sizeof(stamp), "%Y%m%d-%H%M%S", localtime_r(&now, &tm));
        path_format(path, "%s/%s-XXXXXX", directory, stamp);
        directory_create_parents(path);
        return mkdtemp(path) ? directory_sync_parent(path) : -errno;
}

bool file_transfer_save_replaced(struct file_transfer *t, const char *directory,
                                 char ret_saved[static PATH_MAX + 1],
                                 char why[static FILE_TRANSFER_ERROR_SIZE])
{
        const char *name;
        json_t *entry;

        ret_saved[0] = '\0';
        if (!check_complete(t, why))
                return false;
        for (size_t i = 0; i < json_array_size(t->jobs); i++) {
                json_t *job = json_array_get(t->jobs, i);
                json_object_foreach (json_object_get(job, "old"), name, entry) {
                        if (!directory ||
                            json_equal(entry, json_object_get(json_object_get(job, "tree"), name)))
                                continue;
                        int error = ret_saved[0] ? 0 : create_backup_directory(directory, ret_saved);
                        const char *path = PATH_FORMAT("%s%s", ret_saved, name);
                        if (!error) {
                                directory_create_parents(path);
                                error = write_entry(t, AT_FDCWD, path, entry, name);
                        }
                        if (error || (error = directory_sync_parent(path))) {
                                directory_remove_tree(ret_saved);
                                return fail(why, "cannot save %s in %s: %s", name, directory,
                                            file_tree_error_text(error));
                        }
                }
                json_object_set_new(job, "saved", json_true());
        }
        return true;
}

/* --- The replacement --- */

/* A new directory gets its name last, so that an interruption leaves none with the wrong owner. */
static int place_directory(const struct file_transfer *t, int stage, const char *temporary, int at,
                           const char *name, const json_t *entry)
{
        struct stat st;

        if (fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
                return write_entry(t, at, name, entry, nullptr);
        int error = write_entry(t, stage, temporary, entry, nullptr);
        return error || renameat(stage, temporary, at, name) == 0 ? error : -errno;
}

/* Makes a step, or reverses it. Returns 0 or a negative errno. */
static int change_entry(const struct file_transfer *t, int stage, const json_t *step, bool undo)
{
        const char *path = json_get_string(step, "path"), *name = strrchr(path, '/') + 1, *label,
                   *prepared = json_get_string(step, undo ? "old_file" : "new_file");
        json_t *from = json_object_get(step, undo ? "new" : "old"),
               *to = json_object_get(step, undo ? "old" : "new"), *value;
        auto_close int at = stage < 0 ? stage : file_tree_open_parent(path);
        int error = 0;

        if (at < 0)
                return at;
        if (is_directory(to)) {
                error = place_directory(t, stage, prepared, at, name, to);
                json_object_foreach (json_object_get(from, "labels"), label, value) {
                        if (!json_object_get(json_object_get(to, "labels"), label))
                                (void)lremovexattr(PATH_FORMAT("/proc/self/fd/%d/%s", at, name), label);
                }
        } else if (to ? renameat(stage, prepared, at, name)
                      : unlinkat(at, name, is_directory(from) ? AT_REMOVEDIR : 0)) {
                error = -errno;
        }
        return error ? error : sync_file(t, at);
}

/* Counts the steps in the member `begun`, including one that has failed, which may have had an effect. */
static bool commit_job(const struct file_transfer *t, json_t *job, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        auto_close int stage = open_stage(json_get_string(job, "stage"));
        const json_t *steps = json_object_get(job, "steps");

        for (size_t i = 0; i < json_array_size(steps); i++) {
                const json_t *step = json_array_get(steps, i);
                json_object_set_new(job, "begun", json_integer((json_int_t)i + 1));
                int error = change_entry(t, stage, step, false);
                if (error)
                        return fail(why, "cannot %s %s: %s",
                                    !json_object_get(step, "new")  ? "remove"
                                    : json_object_get(step, "old") ? "replace"
                                                                   : "create",
                                    json_get_string(step, "path"), strerror(-error));
        }
        return true;
}

bool file_transfer_has_changed(const struct file_transfer *t, bool (*matches)(const char *path))
{
        for (size_t i = 0; i < json_array_size(t->jobs); i++) {
                const json_t *job = json_array_get(t->jobs, i), *steps = json_object_get(job, "steps");
                for (size_t k = 0; k < (size_t)json_get_integer(job, "begun"); k++)
                        if (matches(json_get_string(json_array_get(steps, k), "path")))
                                return true;
        }
        return false;
}

static bool is_unchanged(const struct file_transfer *t, const json_t *job)
{
        char ignored[FILE_TREE_ERROR_SIZE];
        json_auto_t *now = file_tree_read(json_get_string(job, "path"), t->options, ignored);

        return json_equal(now, json_object_get(job, "old"));
}

bool file_transfer_commit(struct file_transfer *t, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        /* A later edit has not been saved, and must not be overwritten. */
        for (size_t i = 0; i < json_array_size(t->jobs); i++) {
                const json_t *job = json_array_get(t->jobs, i);
                if (!json_get_bool(job, "saved"))
                        return fail(why, "the files that would be replaced have not been saved");
                if (!is_unchanged(t, job))
                        return fail(why, "%s has just been changed by another program",
                                    json_get_string(job, "path"));
        }
        for (size_t i = 0; i < json_array_size(t->jobs); i++)
                if (!commit_job(t, json_array_get(t->jobs, i), why))
                        return false;
        return true;
}

bool file_transfer_undo(struct file_transfer *t, char why[static FILE_TRANSFER_ERROR_SIZE])
{
        bool good = true;

        for (size_t i = json_array_size(t->jobs); i-- > 0;) {
                json_t *job = json_array_get(t->jobs, i);
                size_t begun = (size_t)json_get_integer(job, "begun");
                if (begun == 0)
                        continue;
                auto_close int stage = open_stage(json_get_string(job, "stage"));
                /* The step that has failed may fail again, so only the result counts. */
                while (begun-- > 0)
                        (void)change_entry(t, stage, json_array_get(json_object_get(job, "steps"), begun),
                                           true);
                json_object_del(job, "begun");
                if (!is_unchanged(t, job))
                        good = fail(why, "cannot restore %s", json_get_string(job, "path"));
        }
        return good;
}
