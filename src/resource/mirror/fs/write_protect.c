/* Covers a replica's tree with a read-only bind mount, and finds processes that can still write to it. */
#include "resource/mirror/fs/write_protect.h"

#include "base/file.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <ctype.h>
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
                        ret_mounts->has_submounts |= mount_path_is_within(t.entry[i].point, real);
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

static bool is_open_for_writing(const char *process, const char *fd)
{
        char path[64], text[512];

        text_format(path, sizeof(path), "/proc/%s/fdinfo/%s", process, fd);
        ssize_t n = file_read(path, text, sizeof(text) - 1);
        if (n <= 0)
                return false;
        text[n] = '\0';
        const char *flags = strstr(text, "flags:");
        return flags && (strtoul(flags + 6, NULL, 8) & O_ACCMODE) != O_RDONLY;
}

/* Finds a file in the tree that the process has open for writing. */
static bool find_file_open_for_writing(const char *tree, const char *process,
                                       char file[static ITEM_PATH_SIZE])
{
        char path[64];
        size_t size = strlen(tree);
        bool found = false;

        text_format(path, sizeof(path), "/proc/%s/fd", process);
        DIR *d = opendir(path);
        for (struct dirent *e; d && !found && (e = readdir(d));) {
                ssize_t n = readlinkat(dirfd(d), e->d_name, file, ITEM_PATH_SIZE - 1);
                if (n <= 0)
                        continue;
                file[n] = '\0';
                found = strncmp(file, tree, size) == 0 && file[size] == '/' &&
                        is_open_for_writing(process, e->d_name);
        }
        if (d)
                closedir(d);
        return found;
}

bool write_protect_find_writer(const struct mirror_tree *t, char text[static WRITER_TEXT_SIZE])
{
        char file[ITEM_PATH_SIZE], path[64], name[32], tree[PATH_MAX];
        DIR *d = realpath(t->path, tree) ? opendir("/proc") : NULL;
        bool found = false;

        for (struct dirent *e; d && !found && (e = readdir(d));) {
                if (!isdigit((unsigned char)e->d_name[0]) || atoi(e->d_name) == getpid() ||
                    !find_file_open_for_writing(tree, e->d_name, file))
                        continue;
                found = true;
                text_format(path, sizeof(path), "/proc/%.16s/comm", e->d_name);
                ssize_t n = file_read(path, name, sizeof(name) - 1);
                name[n > 0 ? n - 1 : 0] = '\0'; /* Remove the newline. */
                text_format(
                        text, WRITER_TEXT_SIZE,
                        "%s (PID %s) has %s open for writing on this replica; stop that program, because its changes are quarantined and not replicated",
                        name, e->d_name, file + strlen(tree) + 1);
                text_sanitize(text);
        }
        if (d)
                closedir(d);
        return found;
}
