/* Covers a replica's tree with a read-only bind mount, and finds processes that can still write to it. */
#include "resource/mirror/fs/write_protect.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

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

static int bind_mount_read_only(const char *path)
{
        struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};
        int fd = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);

        if (fd == -1)
                return -errno;
        invert_nodiratime_flag(fd);
        int error = mount_setattr(fd, "", AT_EMPTY_PATH, &read_only, sizeof(read_only)) == -1 ||
                                    move_mount(fd, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) == -1
                            ? -errno
                            : 0;
        close(fd);
        return error;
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
        if (is.count <= own)
                return !on ? 0 : is.has_submounts ? -EBUSY : bind_mount_read_only(t->path);
        if (mount_setattr(AT_FDCWD, t->path, 0, &change, sizeof(change)) == -1)
                return -errno;
        /* Detach the mount. It was made writable above, so processes that still use it can write. If
         * something was mounted inside it, the mount stays, because detaching would remove that inner mount
         * too. */
        if (!on && !is.has_submounts && umount2(t->path, MNT_DETACH | UMOUNT_NOFOLLOW) == -1)
                return -errno;
        return 0;
}

/* --- Finding processes that still write --- */

static bool is_open_for_writing(pid_t pid, const char *fd)
{
        char text[512];

        (void)file_read_text(PATH_FORMAT("/proc/%d/fdinfo/%s", pid, fd), text, sizeof(text));
        const char *flags = strstr(text, "flags:");
        return flags && (strtoul(flags + 6, NULL, 8) & O_ACCMODE) != O_RDONLY;
}

/* Finds a file in the tree that the process has open for writing. */
static bool find_file_open_for_writing(const char *tree, pid_t pid, char file[static ITEM_PATH_SIZE])
{
        auto_closedir DIR *d = opendir(PATH_FORMAT("/proc/%d/fd", pid));

        for (const struct dirent *e; (e = directory_next(d));) {
                ssize_t n = readlinkat(dirfd(d), e->d_name, file, ITEM_PATH_SIZE - 1);

                file[n > 0 ? n : 0] = '\0';
                if (path_is_within(file, tree) && is_open_for_writing(pid, e->d_name))
                        return true;
        }
        return false;
}

bool write_protect_find_writer(const struct mirror_tree *t, char text[static WRITER_TEXT_SIZE])
{
        char file[ITEM_PATH_SIZE], name[32], tree[PATH_MAX];
        auto_closedir DIR *d = realpath(t->path, tree) ? opendir("/proc") : NULL;

        for (pid_t pid; (pid = proc_next_pid(d));) {
                if (pid == getpid() || !find_file_open_for_writing(tree, pid, file))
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
