/* Opens a mirrored tree and its work area, resolves paths safely within it, and reads and writes extended
 * attributes. */
#include "resource/mirror/fs/tree.h"

#include "base/text.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/fs/cross_device.h"
#include "resource/mirror/fs/private_mount.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MARKER_XATTR "trusted.haven.mirror"

const char *const tree_work_dir_names[WORK_DIR_COUNT] = {"new", "swap", "held", "aside"};

/* --- The order of writes --- */

/* Returns true if the ext4 file system has an internal journal. ext2, and ext4 created without a journal,
 * have none. An external journal does not count, because it may be ahead of data that is still in this disk's
 * cache. */
static bool has_journal(int fd)
{
        char path[PATH_MAX], disk[PATH_MAX];
        struct stat st;

        if (fstat(fd, &st) == -1)
                return false;
        text_format(path, sizeof(path), "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
        ssize_t n = readlink(path, disk, sizeof(disk) - 1);
        disk[n > 0 ? n : 0] = '\0';
        const char *name = strrchr(disk, '/');
        if (!name)
                return false;
        /* An internal journal is stored in inode 8. */
        text_format(path, sizeof(path), "/proc/fs/jbd2%s-8", name);
        return access(path, F_OK) == 0;
}

/* Returns true if the file system of `fd` gives this guarantee: once a file's data has been written out, a
 * name that the file gets afterward cannot survive a power failure without the data, even with no fsync().
 * This holds if one journal records both the names and the data locations (mirror rule M12). */
static bool write_order_is_preserved(int fd)
{
        struct statfs fs;

        if (fstatfs(fd, &fs) == -1)
                return false;
        return fs.f_type == XFS_SUPER_MAGIC || (fs.f_type == EXT4_SUPER_MAGIC && has_journal(fd));
}

/* --- Opening --- */

static bool is_same_file(int a, int b)
{
        struct stat x, y;

        return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Opens the root through a private mount of its parent, and returns the parent's descriptor. Returns -1 if
 * that does not lead to the directory `seen`, for example because the root is a mount point. */
static int open_root_via_parent(const char *path, const char *name, int seen, int *ret_root)
{
        char above[ITEM_PATH_SIZE];

        text_format(above, sizeof(above), "%.*s", (int)(name - path), path);
        int parent = private_mount_open(above);
        int root = parent == -1 ? -1 : openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (root != -1 && is_same_file(root, seen)) {
                *ret_root = root;
                return parent;
        }
        if (root != -1)
                close(root);
        if (parent != -1)
                close(parent);
        return -1;
}

static int make_directory(int at, const char *name)
{
        if (mkdirat(at, name, 0700) == -1 && errno != EEXIST)
                return -errno;
        int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        return fd == -1 ? -errno : fd;
}

/* Creates and opens the work area in `at`, which is not closed. */
static int create_work_dirs(struct mirror_tree *t, int at, const char *name)
{
        int work = make_directory(at, TREE_WORK_AREA_NAME), own = -1, error = 0;

        if (work < 0)
                return work;
        own = name ? make_directory(work, name) : dup(work);
        for (int i = 0; i < WORK_DIR_COUNT && own >= 0 && !error; i++) {
                t->work_fd[i] = make_directory(own, tree_work_dir_names[i]);
                error = t->work_fd[i] < 0 ? t->work_fd[i] : 0;
        }
        close(work);
        if (own < 0)
                return own;
        close(own);
        if (!error)
                cross_device_copy_project_id(t->root, t->work_fd[WORK_DIR_STAGING]);
        return error;
}

/* Returns true if both descriptors have the same device number. Each btrfs subvolume has its own number, and
 * files cannot be renamed between subvolumes. */
static bool is_same_device(int a, int b)
{
        struct stat x, y;

        return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev;
}

int tree_open(const char *path, struct mirror_tree *ret_tree, char why[static TREE_ERROR_SIZE])
{
        struct mirror_tree t = TREE_CLOSED;
        const char *name = strrchr(path, '/') + 1;
        int seen = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), parent = -1, error;

        if (seen == -1) {
                error = -errno;
                text_format(why, TREE_ERROR_SIZE,
                            "cannot open %s: %s; the mirrored directory must exist on this server", path,
                            strerror(-error));
                return error;
        }
        text_copy(t.path, sizeof(t.path), path);
        parent = open_root_via_parent(path, name, seen, &t.root);
        t.is_mount = parent == -1;
        t.work_area_inside = t.is_mount || !is_same_device(parent, t.root);
        if (t.is_mount)
                t.root = private_mount_open(path);
        error = t.root == -1                  ? -errno
                : !is_same_file(t.root, seen) ? -ESTALE
                : t.work_area_inside          ? create_work_dirs(&t, t.root, NULL)
                                              : create_work_dirs(&t, parent, name);
        struct stat st = {0};
        if (!error && fstat(t.root, &st) == -1)
                error = -errno;
        t.device = st.st_dev;
        t.has_ordered_writes = !error && write_order_is_preserved(t.root);
        if (t.work_area_inside)
                text_format(t.work_path, sizeof(t.work_path), "%s/%s", path, TREE_WORK_AREA_NAME);
        else
                text_format(t.work_path, sizeof(t.work_path), "%.*s%s/%s", (int)(name - path), path,
                            TREE_WORK_AREA_NAME, name);
        close(seen);
        if (parent != -1)
                close(parent);
        if (error) {
                text_format(
                        why, TREE_ERROR_SIZE,
                        "cannot create the work directory %s: %s; make sure that the file system is writable and has free space",
                        t.work_path, strerror(-error));
                tree_close(&t);
                return error;
        }
        *ret_tree = t;
        return 0;
}

void tree_close(struct mirror_tree *t)
{
        for (int i = 0; i < WORK_DIR_COUNT; i++)
                if (t->work_fd[i] >= 0)
                        close(t->work_fd[i]);
        if (t->root >= 0)
                close(t->root);
        *t = TREE_CLOSED;
}

bool tree_has_work_area(const struct mirror_tree *t)
{
        struct stat part;

        for (int i = 0; i < WORK_DIR_COUNT; i++)
                if (fstat(t->work_fd[i], &part) == 0 && part.st_nlink == 0)
                        return false;
        return true;
}

int tree_restore_work_area(const struct mirror_tree *t)
{
        struct mirror_tree fresh = TREE_CLOSED;
        int at = openat(t->root, t->work_area_inside ? "." : "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (at == -1)
                return -errno;
        fresh.root = t->root;
        int error = create_work_dirs(&fresh, at, t->work_area_inside ? NULL : strrchr(t->path, '/') + 1);
        for (int i = 0; i < WORK_DIR_COUNT && !error; i++)
                error = dup3(fresh.work_fd[i], t->work_fd[i], O_CLOEXEC) == -1 ? -errno : 0;
        fresh.root = -1;
        tree_close(&fresh);
        close(at);
        return error;
}

/* stat() is answered from the cache of a failed file system. Reading an attribute is not, and removing one
 * begins a transaction even if the attribute does not exist. */
int tree_probe(int fd)
{
        static const char name[] = "trusted.haven.probe";

        if (fgetxattr(fd, name, NULL, 0) == -1 && errno == EIO)
                return -EIO;
        return fremovexattr(fd, name) == -1 && (errno == EIO || errno == EROFS) ? -errno : 0;
}

bool tree_is_available(const struct mirror_tree *t)
{
        struct stat here, root;

        return stat(t->path, &here) == 0 && fstat(t->root, &root) == 0 && here.st_dev == root.st_dev &&
               here.st_ino == root.st_ino;
}

bool tree_is_replaced(const struct mirror_tree *t)
{
        struct stat here, root;

        return stat(t->path, &here) == 0 && fstat(t->root, &root) == 0 && here.st_dev == root.st_dev &&
               here.st_ino != root.st_ino;
}

/* --- Access to the tree --- */

int tree_open_path(const struct mirror_tree *t, const char *path, int flags)
{
        struct open_how how = {.flags = (unsigned)flags | O_CLOEXEC,
                               .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
        long fd = syscall(SYS_openat2, t->root, path, &how, sizeof(how));

        return fd == -1 ? -errno : (int)fd;
}

int tree_open_directory(const struct mirror_tree *t, const char *dir)
{
        return tree_open_path(t, dir[0] ? dir : ".", O_RDONLY | O_DIRECTORY);
}

/* Calls fstat() and makes `st_ino` unique within the tree. A btrfs subvolume is identified by its file system
 * ID, because its device number changes from one mount to the next. */
static int fstat_unique_inode(const struct mirror_tree *t, int fd, struct stat *ret_stat)
{
        struct statfs fs;
        uint64_t volume;

        if (fstat(fd, ret_stat) == -1)
                return -1;
        if (ret_stat->st_dev == t->device)
                return 0;
        if (fstatfs(fd, &fs) == -1)
                return -1;
        if ((uint32_t)fs.f_type == BTRFS_SUPER_MAGIC)
                memcpy(&volume, &fs.f_fsid, sizeof(volume));
        else
                volume = ret_stat->st_dev;
        volume *= 0x9E3779B97F4A7C15ULL;
        ret_stat->st_ino ^= (volume ^ volume >> 32) * 0x9E3779B97F4A7C15ULL;
        return 0;
}

int tree_stat(const struct mirror_tree *t, int fd, const char *name, struct stat *ret_stat)
{
        if (!name[0])
                return fstat_unique_inode(t, fd, ret_stat);
        if (fstatat(fd, name, ret_stat, AT_SYMLINK_NOFOLLOW) == -1)
                return -1;
        if (ret_stat->st_dev == t->device)
                return 0;
        int own = openat(fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (own == -1)
                return -1;
        int result = fstat_unique_inode(t, own, ret_stat), error = errno;
        close(own);
        errno = error;
        return result;
}

bool tree_is_reserved_path(const char *dir, const char *name)
{
        static const char *const own[] = {TREE_WORK_AREA_NAME, "lost+found"};
        const char *top = dir[0] ? dir : name;
        size_t n = strcspn(top, "/");

        for (size_t i = 0; i < ARRAY_SIZE(own); i++)
                if (strlen(own[i]) == n && memcmp(top, own[i], n) == 0)
                        return true;
        return false;
}

bool tree_is_empty(const struct mirror_tree *t)
{
        int own = openat(t->root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *d = own == -1 ? NULL : fdopendir(own);
        bool empty = d != NULL;

        for (struct dirent *e; errno = 0, empty && (e = readdir(d));)
                empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                        tree_is_reserved_path("", e->d_name);
        empty = empty && errno == 0;
        if (d)
                closedir(d);
        else if (own != -1)
                close(own);
        return empty;
}

bool tree_is_mount(const struct mirror_tree *t, const char *dir, const char *name)
{
        char path[2 * ITEM_PATH_SIZE + ITEM_NAME_SIZE];
        struct statx st;

        text_format(path, sizeof(path), "%s/%s%s%s", t->path, dir, dir[0] ? "/" : "", name);
        return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &st) ==
                       0 &&
               st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

int tree_get_marker(const struct mirror_tree *t, char mark[static TREE_MARKER_SIZE])
{
        ssize_t n = fgetxattr(t->root, MARKER_XATTR, mark, TREE_MARKER_SIZE - 1);

        mark[n > 0 ? n : 0] = '\0';
        return n == -1 && errno != ENODATA ? -errno : 0;
}

int tree_set_marker(const struct mirror_tree *t, const char *mark)
{
        return fsetxattr(t->root, MARKER_XATTR, mark, strlen(mark), 0) == -1 || fsync(t->root) == -1 ? -errno
                                                                                                     : 0;
}

enum tree_command tree_consume_operator_command(const char *path)
{
        char word[16];
        ssize_t n = getxattr(path, MIRROR_COMMAND_XATTR, word, sizeof(word) - 1);

        if (n <= 0)
                return TREE_COMMAND_NONE;
        int fd = private_mount_open(path); /* The path itself may be read-only. */
        bool taken = fd != -1 && fremovexattr(fd, MIRROR_COMMAND_XATTR) == 0;
        if (fd != -1)
                close(fd);
        if (!taken)
                return TREE_COMMAND_NONE;
        word[n] = '\0';
        return strcmp(word, "new") == 0    ? TREE_COMMAND_NEW_DISK
               : strcmp(word, "take") == 0 ? TREE_COMMAND_AUTHORITATIVE
                                           : TREE_COMMAND_NONE;
}

int tree_sync_file_system(const struct mirror_tree *t)
{
        return syncfs(t->root) == -1 ? -errno : 0;
}

/* --- Extended attributes --- */

static bool is_replicated_xattr(const char *name)
{
        return strncmp(name, "user.", 5) == 0 || attributes_is_replicated(name) ||
               strcmp(name, "security.capability") == 0 || strcmp(name, "system.posix_acl_access") == 0 ||
               strcmp(name, "system.posix_acl_default") == 0;
}

static int compare_by_name(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

#define ATTRIBUTES_MAX 64

/* Encodes each attribute as its null-terminated name, a 16-bit big-endian length and the value. */
static size_t encode_xattrs(int fd, char *const *name, size_t count, uint8_t *to)
{
        static const size_t maximum = ITEM_EXTRA_MAX;
        size_t used = 0;

        for (size_t i = 0; i < count; i++) {
                size_t n = strlen(name[i]) + 1;
                if (used + n + 2 > maximum)
                        break;
                ssize_t size = fgetxattr(fd, name[i], to + used + n + 2, maximum - used - n - 2);
                /* With a buffer size of 0, fgetxattr() returns the size of the value without copying it. */
                if (size == -1 || (size_t)size > maximum - used - n - 2)
                        continue;
                memcpy(to + used, name[i], n);
                to[used + n] = (uint8_t)(size >> 8);
                to[used + n + 1] = (uint8_t)size;
                used += n + 2 + (size_t)size;
        }
        return used;
}

int tree_get_xattrs(int fd, uint8_t **ret_extra, size_t *ret_size)
{
        char names[8192], *name[ATTRIBUTES_MAX];
        ssize_t n = flistxattr(fd, names, sizeof(names));
        size_t count = 0;

        *ret_extra = NULL;
        *ret_size = 0;
        if (n <= 0)
                return n == -1 && errno != ENOTSUP && errno != ERANGE ? -errno : 0;
        for (char *at = names; at < names + n && count < ATTRIBUTES_MAX; at += strlen(at) + 1)
                if (is_replicated_xattr(at))
                        name[count++] = at;
        if (count == 0)
                return 0;
        qsort(name, count, sizeof(*name), compare_by_name);
        uint8_t *extra = malloc(ITEM_EXTRA_MAX);
        if (!extra)
                return -ENOMEM;
        *ret_size = encode_xattrs(fd, name, count, extra);
        uint8_t *less = *ret_size > 0 ? realloc(extra, *ret_size) : NULL;
        *ret_extra = less ? less : extra;
        return 0;
}

bool tree_next_xattr(const uint8_t *extra, size_t size, size_t *offset, struct tree_xattr *ret)
{
        if (*offset >= size)
                return false;
        ret->name = (const char *)extra + *offset;
        size_t value = *offset + strnlen(ret->name, size - *offset) + 3;
        if (value > size)
                return false;
        ret->size = (size_t)extra[value - 2] << 8 | extra[value - 1];
        if (value + ret->size > size)
                return false;
        *offset = value + ret->size;
        return true;
}

static bool has_xattr(const uint8_t *extra, size_t size, const char *name)
{
        struct tree_xattr a;

        for (size_t at = 0; tree_next_xattr(extra, size, &at, &a);)
                if (strcmp(a.name, name) == 0)
                        return true;
        return false;
}

static void remove_unlisted_xattrs(int fd, const uint8_t *extra, size_t size)
{
        char names[8192];
        ssize_t n = flistxattr(fd, names, sizeof(names));

        for (char *at = names; n > 0 && at < names + n; at += strlen(at) + 1)
                if (is_replicated_xattr(at) && !has_xattr(extra, size, at))
                        (void)fremovexattr(fd, at);
}

int tree_set_xattrs(int fd, const uint8_t *extra, size_t size)
{
        int error = 0;

        remove_unlisted_xattrs(fd, extra, size);
        for (size_t at = 0; at < size;) {
                const char *name = (const char *)extra + at;
                size_t n = strnlen(name, size - at) + 1;
                if (at + n + 2 > size)
                        return -EBADMSG;
                size_t length = (size_t)extra[at + n] << 8 | extra[at + n + 1];
                if (at + n + 2 + length > size ||
                    (!is_replicated_xattr(name) && !attributes_is_security(name)))
                        return -EBADMSG;
                int r = fsetxattr(fd, name, extra + at + n + 2, length, 0) == -1 ? -errno : 0;
                if (r == -EOPNOTSUPP)
                        attributes_report_unsupported(name);
                else if (r)
                        error = r;
                at += n + 2 + length;
        }
        return error;
}

/* --- Listing directories --- */

void dir_listing_free(struct dir_listing *n)
{
        for (size_t i = 0; i < n->count; i++)
                free(n->name[i]);
        free(n->name);
}

static int add_name(struct dir_listing *n, const char *name)
{
        if (n->count == n->capacity) {
                size_t capacity = n->capacity ? 2 * n->capacity : 32;
                char **more = realloc(n->name, capacity * sizeof(*more));
                if (!more)
                        return -ENOMEM;
                n->name = more;
                n->capacity = capacity;
        }
        n->name[n->count] = strdup(name);
        return n->name[n->count] ? (n->count++, 0) : -ENOMEM;
}

int dir_listing_read(int fd, const char *dir, struct dir_listing *ret_listing)
{
        struct dir_listing n = {0};
        int error = 0, own = dup(fd);
        DIR *d = own == -1 ? NULL : fdopendir(own);

        if (!d) {
                error = -errno;
                if (own != -1)
                        close(own);
                return error;
        }
        rewinddir(d);
        for (struct dirent *e; errno = 0, !error && (e = readdir(d));)
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
                    !tree_is_reserved_path(dir, e->d_name))
                        error = add_name(&n, e->d_name);
        if (!error && errno)
                error = -errno;
        closedir(d);
        if (error) {
                dir_listing_free(&n);
                return error;
        }
        if (n.count > 1)
                qsort(n.name, n.count, sizeof(*n.name), compare_by_name);
        *ret_listing = n;
        return 0;
}
