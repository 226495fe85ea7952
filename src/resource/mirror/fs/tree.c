/* Opens a mirrored tree and its work area, resolves paths safely within it, and reads and writes extended
 * attributes. */
#include "resource/mirror/fs/tree.h"

#include "base/text.h"
#include "resource/mirror/fs/private_mount.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/fs/cross_device.h"
#include "resource/mirror/fs/write_order.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MARK "trusted.haven.mirror"

const char *const tree_part_names[TREE_PARTS] = {"new", "swap", "held", "aside"};

/* --- Opening --- */

static bool is_same(int a, int b)
{
        struct stat x, y;

        return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Opens the root through a private mount of its parent, and returns the parent's descriptor. Returns -1 if
 * that does not lead to the directory `seen`, for example because the root is a mount point. */
static int open_beside(const char *path, const char *name, int seen, int *ret_root)
{
        char above[ITEM_PATH];

        text_format(above, sizeof(above), "%.*s", (int)(name - path), path);
        int parent = apart_open(above);
        int root = parent == -1 ? -1 : openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (root != -1 && is_same(root, seen)) {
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
static int make_parts(struct tree *t, int at, const char *name)
{
        int work = make_directory(at, TREE_WORK), own = -1, error = 0;

        if (work < 0)
                return work;
        own = name ? make_directory(work, name) : dup(work);
        for (int i = 0; i < TREE_PARTS && own >= 0 && !error; i++) {
                t->part[i] = make_directory(own, tree_part_names[i]);
                error = t->part[i] < 0 ? t->part[i] : 0;
        }
        close(work);
        if (own < 0)
                return own;
        close(own);
        if (!error)
                crossing_share_project(t->root, t->part[TREE_NEW]);
        return error;
}

/* Returns true if both descriptors have the same device number. Each btrfs subvolume has its own number, and
 * files cannot be renamed between subvolumes. */
static bool is_same_device(int a, int b)
{
        struct stat x, y;

        return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev;
}

int tree_open(const char *path, struct tree *ret_tree, char why[static TREE_WHY])
{
        struct tree t = TREE_NONE;
        const char *name = strrchr(path, '/') + 1;
        int seen = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), parent = -1, error;

        if (seen == -1) {
                error = -errno;
                text_format(why, TREE_WHY,
                            "cannot open %s: %s; the mirrored directory must exist on this server", path,
                            strerror(-error));
                return error;
        }
        text_copy(t.path, sizeof(t.path), path);
        parent = open_beside(path, name, seen, &t.root);
        t.is_mount = parent == -1;
        t.inside = t.is_mount || !is_same_device(parent, t.root);
        if (t.is_mount)
                t.root = apart_open(path);
        error = t.root == -1             ? -errno
                : !is_same(t.root, seen) ? -ESTALE
                : t.inside               ? make_parts(&t, t.root, NULL)
                                         : make_parts(&t, parent, name);
        struct stat st = {0};
        if (!error && fstat(t.root, &st) == -1)
                error = -errno;
        t.device = st.st_dev;
        t.ordered = !error && order_is_kept(t.root);
        if (t.inside)
                text_format(t.work, sizeof(t.work), "%s/%s", path, TREE_WORK);
        else
                text_format(t.work, sizeof(t.work), "%.*s%s/%s", (int)(name - path), path, TREE_WORK, name);
        close(seen);
        if (parent != -1)
                close(parent);
        if (error) {
                text_format(
                        why, TREE_WHY,
                        "cannot create the work directory %s: %s; make sure that the file system is writable and has free space",
                        t.work, strerror(-error));
                tree_close(&t);
                return error;
        }
        *ret_tree = t;
        return 0;
}

void tree_close(struct tree *t)
{
        for (int i = 0; i < TREE_PARTS; i++)
                if (t->part[i] >= 0)
                        close(t->part[i]);
        if (t->root >= 0)
                close(t->root);
        *t = TREE_NONE;
}

bool tree_has_work(const struct tree *t)
{
        struct stat part;

        for (int i = 0; i < TREE_PARTS; i++)
                if (fstat(t->part[i], &part) == 0 && part.st_nlink == 0)
                        return false;
        return true;
}

int tree_restore_work(const struct tree *t)
{
        struct tree fresh = TREE_NONE;
        int at = openat(t->root, t->inside ? "." : "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (at == -1)
                return -errno;
        fresh.root = t->root;
        int error = make_parts(&fresh, at, t->inside ? NULL : strrchr(t->path, '/') + 1);
        for (int i = 0; i < TREE_PARTS && !error; i++)
                error = dup3(fresh.part[i], t->part[i], O_CLOEXEC) == -1 ? -errno : 0;
        fresh.root = -1;
        tree_close(&fresh);
        close(at);
        return error;
}

bool tree_is_there(const struct tree *t)
{
        struct stat here, root;

        return stat(t->path, &here) == 0 && fstat(t->root, &root) == 0 && here.st_dev == root.st_dev &&
               here.st_ino == root.st_ino;
}

bool tree_is_replaced(const struct tree *t)
{
        struct stat here, root;

        return stat(t->path, &here) == 0 && fstat(t->root, &root) == 0 && here.st_dev == root.st_dev &&
               here.st_ino != root.st_ino;
}

/* --- Access to the tree --- */

int tree_open_path(const struct tree *t, const char *path, int flags)
{
        struct open_how how = {.flags = (unsigned)flags | O_CLOEXEC,
                               .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
        long fd = syscall(SYS_openat2, t->root, path, &how, sizeof(how));

        return fd == -1 ? -errno : (int)fd;
}

int tree_directory(const struct tree *t, const char *dir)
{
        return tree_open_path(t, dir[0] ? dir : ".", O_RDONLY | O_DIRECTORY);
}

/* Calls fstat() and makes `st_ino` unique within the tree. A btrfs subvolume is identified by its file system
 * ID, because its device number changes from one mount to the next. */
static int identify(const struct tree *t, int fd, struct stat *ret_stat)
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

int tree_stat(const struct tree *t, int fd, const char *name, struct stat *ret_stat)
{
        if (!name[0])
                return identify(t, fd, ret_stat);
        if (fstatat(fd, name, ret_stat, AT_SYMLINK_NOFOLLOW) == -1)
                return -1;
        if (ret_stat->st_dev == t->device)
                return 0;
        int own = openat(fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (own == -1)
                return -1;
        int result = identify(t, own, ret_stat), error = errno;
        close(own);
        errno = error;
        return result;
}

bool tree_passes_over(const char *dir, const char *name)
{
        static const char *const own[] = {TREE_WORK, "lost+found"};
        const char *top = dir[0] ? dir : name;
        size_t n = strcspn(top, "/");

        for (size_t i = 0; i < COUNT(own); i++)
                if (strlen(own[i]) == n && memcmp(top, own[i], n) == 0)
                        return true;
        return false;
}

bool tree_is_empty(const struct tree *t)
{
        int own = openat(t->root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *d = own == -1 ? NULL : fdopendir(own);
        bool empty = d != NULL;

        for (struct dirent *e; errno = 0, empty && (e = readdir(d));)
                empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                        tree_passes_over("", e->d_name);
        empty = empty && errno == 0;
        if (d)
                closedir(d);
        else if (own != -1)
                close(own);
        return empty;
}

bool tree_is_mount(const struct tree *t, const char *dir, const char *name)
{
        char path[2 * ITEM_PATH + ITEM_NAME];
        struct statx st;

        text_format(path, sizeof(path), "%s/%s%s%s", t->path, dir, dir[0] ? "/" : "", name);
        return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &st) ==
                       0 &&
               st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

int tree_mark(const struct tree *t, char mark[static TREE_MARK])
{
        ssize_t n = fgetxattr(t->root, MARK, mark, TREE_MARK - 1);

        mark[n > 0 ? n : 0] = '\0';
        return n == -1 && errno != ENODATA ? -errno : 0;
}

int tree_set_mark(const struct tree *t, const char *mark)
{
        return fsetxattr(t->root, MARK, mark, strlen(mark), 0) == -1 || fsync(t->root) == -1 ? -errno : 0;
}

enum tree_order tree_take_order(const char *path)
{
        char word[16];
        ssize_t n = getxattr(path, APART_ORDER, word, sizeof(word) - 1);

        if (n <= 0)
                return TREE_ORDER_NONE;
        int fd = apart_open(path); /* The path itself may be read-only. */
        bool taken = fd != -1 && fremovexattr(fd, APART_ORDER) == 0;
        if (fd != -1)
                close(fd);
        if (!taken)
                return TREE_ORDER_NONE;
        word[n] = '\0';
        return strcmp(word, "new") == 0    ? TREE_ORDER_NEW
               : strcmp(word, "take") == 0 ? TREE_ORDER_TAKE
                                           : TREE_ORDER_NONE;
}

int tree_sync(const struct tree *t)
{
        return syncfs(t->root) == -1 ? -errno : 0;
}

/* --- Extended attributes --- */

static bool is_mirrored(const char *name)
{
        return strncmp(name, "user.", 5) == 0 || attributes_is_replicated(name) ||
               strcmp(name, "security.capability") == 0 || strcmp(name, "system.posix_acl_access") == 0 ||
               strcmp(name, "system.posix_acl_default") == 0;
}

static int by_name(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

#define ATTRIBUTES_MAX 64

/* Encodes each attribute as its null-terminated name, a 16-bit big-endian length and the value. */
static size_t write_extra(int fd, char *const *name, size_t count, uint8_t *to)
{
        static const size_t most = ITEM_EXTRA;
        size_t used = 0;

        for (size_t i = 0; i < count; i++) {
                size_t n = strlen(name[i]) + 1;
                if (used + n + 2 > most)
                        break;
                ssize_t size = fgetxattr(fd, name[i], to + used + n + 2, most - used - n - 2);
                /* With a buffer size of 0, fgetxattr() returns the size of the value without copying it. */
                if (size == -1 || (size_t)size > most - used - n - 2)
                        continue;
                memcpy(to + used, name[i], n);
                to[used + n] = (uint8_t)(size >> 8);
                to[used + n + 1] = (uint8_t)size;
                used += n + 2 + (size_t)size;
        }
        return used;
}

int tree_extra(int fd, uint8_t **ret_extra, size_t *ret_size)
{
        char names[8192], *name[ATTRIBUTES_MAX];
        ssize_t n = flistxattr(fd, names, sizeof(names));
        size_t count = 0;

        *ret_extra = NULL;
        *ret_size = 0;
        if (n <= 0)
                return n == -1 && errno != ENOTSUP && errno != ERANGE ? -errno : 0;
        for (char *at = names; at < names + n && count < ATTRIBUTES_MAX; at += strlen(at) + 1)
                if (is_mirrored(at))
                        name[count++] = at;
        if (count == 0)
                return 0;
        qsort(name, count, sizeof(*name), by_name);
        uint8_t *extra = malloc(ITEM_EXTRA);
        if (!extra)
                return -ENOMEM;
        *ret_size = write_extra(fd, name, count, extra);
        uint8_t *less = *ret_size > 0 ? realloc(extra, *ret_size) : NULL;
        *ret_extra = less ? less : extra;
        return 0;
}

bool tree_next_extra(const uint8_t *extra, size_t size, size_t *offset, struct tree_attribute *ret)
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

static bool has(const uint8_t *extra, size_t size, const char *name)
{
        struct tree_attribute a;

        for (size_t at = 0; tree_next_extra(extra, size, &at, &a);)
                if (strcmp(a.name, name) == 0)
                        return true;
        return false;
}

static void remove_others(int fd, const uint8_t *extra, size_t size)
{
        char names[8192];
        ssize_t n = flistxattr(fd, names, sizeof(names));

        for (char *at = names; n > 0 && at < names + n; at += strlen(at) + 1)
                if (is_mirrored(at) && !has(extra, size, at))
                        (void)fremovexattr(fd, at);
}

int tree_set_extra(int fd, const uint8_t *extra, size_t size)
{
        int error = 0;

        remove_others(fd, extra, size);
        for (size_t at = 0; at < size;) {
                const char *name = (const char *)extra + at;
                size_t n = strnlen(name, size - at) + 1;
                if (at + n + 2 > size)
                        return -EBADMSG;
                size_t length = (size_t)extra[at + n] << 8 | extra[at + n + 1];
                if (at + n + 2 + length > size || (!is_mirrored(name) && !attributes_is_security(name)))
                        return -EBADMSG;
                if (fsetxattr(fd, name, extra + at + n + 2, length, 0) == -1 && errno != EOPNOTSUPP)
                        error = -errno;
                at += n + 2 + length;
        }
        return error;
}
