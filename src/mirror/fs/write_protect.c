/* Covers a replica's tree with a read-only bind mount, and finds processes that can still write to it. */
#include "mirror/fs/write_protect.h"

#include "base/compat/mount_api.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "mirror/scan/pattern.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

static pthread_mutex_t removal_lock = PTHREAD_MUTEX_INITIALIZER;

/* The number of mounts stacked on a directory, and whether there are mounts below it. */
struct mount_stack {
        size_t count;
        bool has_submounts;
};

/* Inspects the mounts at and below the tree. Returns 0 or a negative errno. */
static int find_mounts(const char *tree, struct mount_stack *ret_mounts)
{
        struct mount_table t;
        char real[PATH_MAX];

        *ret_mounts = (struct mount_stack){0};
        if (!realpath(tree, real))
                return -errno;
        int error = mount_table_read("/proc/self/mountinfo", &t);
        if (error)
                return error;
        for (size_t i = 0; i < t.count; i++)
                if (strcmp(t.entry[i].point, real) == 0)
                        ret_mounts->count++;
                else
                        ret_mounts->has_submounts |= path_is_within(t.entry[i].point, real);
        mount_table_free(&t);
        return 0;
}

/* Makes haven's read-only mount recognizable by inverting its nodiratime flag, which has no effect on a
 * read-only mount. Copies of the mount in other namespaces inherit the flag, so stale_mounts.c can find them
 * later. */
static void invert_nodiratime_flag(int mount)
{
        struct mount_attr change = {0};
        struct statvfs fs;

        if (fstatvfs(mount, &fs) == -1)
                return;
        *(fs.f_flag & ST_NODIRATIME ? &change.attr_clr : &change.attr_set) = MOUNT_ATTR_NODIRATIME;
        (void)mount_setattr(mount, "", AT_EMPTY_PATH, &change, sizeof(change));
}

/* Mounts the open directory onto itself. */
static int bind_mount(int dir, bool read_only)
{
        struct mount_attr change = {.attr_set = read_only ? MOUNT_ATTR_RDONLY : 0,
                                    .attr_clr = read_only ? 0 : MOUNT_ATTR_RDONLY};
        auto_close int fd = open_tree(dir, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);

        if (fd == -1)
                return -errno;
        invert_nodiratime_flag(fd); /* A writable mount inside the read-only one gets the original flag. */
        if (mount_setattr(fd, "", AT_EMPTY_PATH, &change, sizeof(change)) == -1 ||
            move_mount(fd, "", dir, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) == -1)
                return -errno;
        return 0;
}

static bool is_read_only(const struct mirror_tree *t)
{
        struct statvfs fs;

        return statvfs(t->path, &fs) == 0 && fs.f_flag & ST_RDONLY;
}

/* Returns true if the mount at `point` shows the tree's own directory `dir`, and contains no other mount. Only
 * cached attributes are read, because another file system might hang. */
static bool is_mounted_onto_itself(const struct mirror_tree *t, const char *dir, const char *point)
{
        auto_close int covered = tree_open_directory(t, dir);
        struct mount_stack mounts;
        struct statx seen;
        struct stat st;

        return covered >= 0 && fstat(covered, &st) == 0 &&
               statx(AT_FDCWD, point, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, STATX_INO,
                     &seen) == 0 &&
               seen.stx_ino == st.st_ino && makedev(seen.stx_dev_major, seen.stx_dev_minor) == st.st_dev &&
               find_mounts(point, &mounts) == 0 && !mounts.has_submounts;
}

/* Unmounts the excluded directories at and below `top`. They are found in the mount table, because a process
 * with other patterns might have mounted them. */
static void remove_writable_mounts(const struct mirror_tree *t, const char *top)
{
        struct mount_table table;
        char root[PATH_MAX];

        if (!realpath(t->path, root) || mount_table_read("/proc/self/mountinfo", &table) < 0)
                return;
        const char *below = PATH_FORMAT("%s/%s", root, top);
        for (size_t n = strlen(root), i = table.count; i-- > 0;) {
                const char *point = table.entry[i].point;

                if (path_is_within(point, below) && point[n] &&
                    is_mounted_onto_itself(t, point + n + 1, point))
                        (void)umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW);
        }
        mount_table_free(&table);
}

bool write_protect_has_other_mounts(const struct mirror_tree *t)
{
        struct mount_table table;
        char root[PATH_MAX];
        bool found = false;

        if (!realpath(t->path, root) || mount_table_read("/proc/self/mountinfo", &table) < 0)
                return true;
        for (size_t n = strlen(root), i = 0; i < table.count; i++) {
                const char *point = table.entry[i].point;

                found |= path_is_within(point, root) && point[n] &&
                         !is_mounted_onto_itself(t, point + n + 1, point);
        }
        mount_table_free(&table);
        return found;
}

int write_protect_set(const struct mirror_tree *t, bool on)
{
        struct mount_attr change = {.attr_set = on ? MOUNT_ATTR_RDONLY : 0,
                                    .attr_clr = on ? 0 : MOUNT_ATTR_RDONLY};
        /* If the mirrored directory is a mount point itself, one of the mounts on it is not haven's. */
        size_t own = t->is_mount ? 1 : 0;
        struct mount_stack is;

        /* The path leads elsewhere now, for example to another disk that an operator has mounted. */
        if (!tree_is_available(t))
                return -ESTALE;
        int error = find_mounts(t->path, &is);
        if (error)
                return error;
        /* The read-only mount does not exist yet. It is not created if it would hide other mounts inside the
         * tree. */
        if (is.count <= own) {
                auto_close int root = open(t->path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

                return !on ? 0 : root == -1 ? -errno : is.has_submounts ? -EBUSY : bind_mount(root, true);
        }
        bool was_on = is_read_only(t);
        if (mount_setattr(AT_FDCWD, t->path, 0, &change, sizeof(change)) == -1)
                return -errno;
        if (!on && was_on && is.has_submounts) {
                remove_writable_mounts(t, "");
                is.has_submounts = find_mounts(t->path, &is) < 0 || is.has_submounts;
        }
        /* Detach the mount. It was made writable above, so processes that still use it can write. If
         * something was mounted inside it, the mount stays, because detaching would remove that inner mount
         * too. */
        if (!on && !is.has_submounts && umount2(t->path, MNT_DETACH | UMOUNT_NOFOLLOW) == -1)
                return -errno;
        return 0;
}

/* --- Excluded directories --- */

bool write_protect_is_possible(const struct mirror_tree *t, const char *patterns)
{
        char dir[ITEM_PATH_SIZE];

        for (const char *at = patterns; pattern_next_directory(patterns, &at, dir, sizeof(dir));) {
                auto_close int fd = tree_open_directory(t, dir);

                /* The primary sends a missing directory, unless that is excluded itself. A local program must then
 * be able to create it. */
                if (!dir[0] || (fd < 0 && pattern_excludes(patterns, dir, true)))
                        return false;
        }
        return true;
}

void write_protect_exempt_excluded(const struct mirror_tree *t, const char *patterns)
{
        char dir[ITEM_PATH_SIZE];

        if (!patterns[0] || !tree_is_available(t) || !is_read_only(t) ||
            pthread_mutex_trylock(&removal_lock) != 0)
                return;
        auto_close int root = open(t->path, O_PATH | O_CLOEXEC);
        for (const char *at = patterns; pattern_next_directory(patterns, &at, dir, sizeof(dir));) {
                auto_close int fd = tree_open_below(root, dir); /* This fails for a mount point. */

                if (dir[0] && fd >= 0)
                        (void)bind_mount(fd, false);
        }
        pthread_mutex_unlock(&removal_lock);
}

bool write_protect_begin_removal(const struct mirror_tree *t, const struct exclude_patterns *e,
                                 const char *path)
{
        /* The path of each writable mount occurs literally in a pattern. */
        if (!e || !strstr(e->local, path))
                return false;
        pthread_mutex_lock(&removal_lock);
        if (is_read_only(t))
                remove_writable_mounts(t, path);
        return true;
}

void write_protect_end_removal(bool begun)
{
        if (begun)
                pthread_mutex_unlock(&removal_lock);
}

/* --- Finding processes that still write --- */

/* Finds a file in the tree that the process has open for writing. */
static bool find_file_open_for_writing(const char *tree, const char *patterns, pid_t pid,
                                       char file[static ITEM_PATH_SIZE])
{
        auto_closedir DIR *files = proc_open_files(pid);

        for (struct proc_file f; proc_next_file(files, &f);)
                if (path_is_within(f.target, tree) && proc_file_is_writable(files, f.fd) &&
                    !pattern_excludes(patterns, f.target + strlen(tree) + 1, false)) {
                        text_copy(file, ITEM_PATH_SIZE, f.target);
                        return true;
                }
        return false;
}

bool write_protect_find_writer(const struct mirror_tree *t, const char *patterns,
                               char text[static WRITER_TEXT_SIZE])
{
        char file[ITEM_PATH_SIZE], name[32], tree[PATH_MAX];
        auto_closedir DIR *d = realpath(t->path, tree) ? proc_open_all() : nullptr;

        for (pid_t pid; (pid = proc_next_pid(d));) {
                if (pid == getpid() || !find_file_open_for_writing(tree, patterns, pid, file))
                        continue;
                (void)proc_read_name(pid, name, sizeof(name));
                text_format(
                        text, WRITER_TEXT_SIZE,
                        "%s (PID %d) has %s open for writing on this replica; stop that program, because its changes are quarantined and not replicated",
                        name, pid, file + strlen(tree) + 1);
                text_sanitize(text);
                return true;
        }
        return false;
}
