/* Opens a mirrored tree and its work area, resolves paths safely within it, and reads and writes extended
 * attributes. */
#include "mirror/fs/tree.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "mirror/fs/attributes.h"
#include "mirror/fs/private_mount.h"
#include "mirror/fs/scratch.h"
#include "mirror/lock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MARKER_XATTR     "trusted.haven.mirror"
#define UNTRUSTED_PREFIX "untrusted-"

const char *const tree_work_dir_names[WORK_DIR_COUNT] = {"new", "swap", "held", "aside"};

/* --- The order of writes --- */

/* Returns true if the ext4 file system has an internal journal. ext2, and ext4 created without a journal,
 * have none. An external journal does not count, because it may be ahead of data that is still in this disk's
 * cache. */
static bool has_journal(int fd)
{
        char disk[PATH_MAX];
        struct stat st;

        if (fstat(fd, &st) == -1)
                return false;
        ssize_t n = readlink(PATH_FORMAT("/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev)), disk,
                             sizeof(disk) - 1);
        disk[n > 0 ? n : 0] = '\0';
        const char *name = strrchr(disk, '/');
        /* An internal journal is stored in inode 8. */
        return name && access(PATH_FORMAT("/proc/fs/jbd2%s-8", name), F_OK) == 0;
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

bool tree_is_same_file(const struct stat *a, const struct stat *b)
{
        return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static int make_directory(int at, const char *name)
{
        return at < 0                                             ? at
               : mkdirat(at, name, 0700) == -1 && errno != EEXIST ? -errno
                                                                  : tree_open_below(at, name);
}

/* Copies the quota project ID of the directory `like` to the directory `dir`, so that new files get the same
 * ID in both. */
static void copy_project_id(int like, int dir)
{
        struct fsxattr wanted, own;

        if (ioctl(like, FS_IOC_FSGETXATTR, &wanted) == -1 || !(wanted.fsx_xflags & FS_XFLAG_PROJINHERIT) ||
            ioctl(dir, FS_IOC_FSGETXATTR, &own) == -1)
                return;
        own.fsx_projid = wanted.fsx_projid;
        own.fsx_xflags |= FS_XFLAG_PROJINHERIT;
        (void)ioctl(dir, FS_IOC_FSSETXATTR, &own);
}

static bool is_open_to_others(int fd, mode_t access)
{
        struct stat st;

        return fstat(fd, &st) == 0 && (st.st_uid != geteuid() || st.st_mode & access);
}

/* Closes the work area `own` after a recursive chown or chmod. If another user could write to it, its records and
 * files may be forged, so they are moved out of use. */
static int secure_work_area(const struct mirror_tree *t, int own)
{
        bool forged = is_open_to_others(own, 022);
        auto_listing struct dir_listing names = {0};
        char name[64];

        if (is_open_to_others(own, 077) &&
            (fchown(own, geteuid(), getegid()) == -1 || fchmod(own, 0700) == -1))
                return -errno;
        /* A restore checks the quarantine itself. */
        for (int i = 0; i < WORK_DIR_QUARANTINE; i++) {
                auto_close int fd = tree_open_below(own, tree_work_dir_names[i]);
                forged |= is_open_to_others(fd, 022);
        }
        if (!forged)
                return 0;
        text_format(name, sizeof(name), UNTRUSTED_PREFIX "%lld", (long long)clock_now_ns(CLOCK_REALTIME));
        auto_close int to = make_directory(own, name);
        int error = to < 0 ? to : dir_listing_read(own, ".", &names);
        for (size_t i = 0; i < names.count; i++)
                if (strncmp(names.name[i], UNTRUSTED_PREFIX, strlen(UNTRUSTED_PREFIX)) != 0 &&
                    renameat(own, names.name[i], to, names.name[i]) == -1 && errno != ENOENT)
                        error = -errno;
        if (!error)
                log_warning(
                        "%s: moved the deleted and quarantined files to %s/%s, because another user could change them; copy the files that you need, and remove that directory",
                        t->path, t->work_path, name);
        return error;
}

/* Creates the work area, and opens it as `work_fd`. Descriptors that are open in `t` keep their numbers. */
static int create_work_dirs(const struct mirror_tree *t, int work_fd[static WORK_DIR_COUNT])
{
        auto_close int at = openat(t->root, t->work_area_inside ? "." : "..", O_PATH | O_CLOEXEC);
        auto_close int work = at == -1 ? -errno : make_directory(at, TREE_WORK_AREA_NAME);
        auto_close int own = make_directory(work, t->work_area_inside ? "." : strrchr(t->path, '/') + 1);
        int error = own < 0 ? own : secure_work_area(t, own);

        if (error)
                return error;
        for (int i = 0; i < WORK_DIR_COUNT; i++) {
                auto_close int fd = make_directory(own, tree_work_dir_names[i]);

                if (fd < 0)
                        return fd;
                work_fd[i] = t->work_fd[i] < 0 ? take_fd(&fd) : dup3(fd, t->work_fd[i], O_CLOEXEC);
                if (work_fd[i] == -1)
                        return -errno;
        }
        copy_project_id(t->root, work_fd[WORK_DIR_STAGING]);
        return 0;
}

/* Opens the root through a private mount of its parent. If that does not lead to the directory `seen`, for
 * example because the root is a mount point, the root gets a private mount of its own. */
static int open_root(struct mirror_tree *t, const char *name, const struct stat *seen)
{
        auto_close int parent = private_mount_open(PATH_FORMAT("%.*s", (int)(name - t->path), t->path));
        auto_close int root = tree_open_below(parent, name);
        struct stat st;

        t->is_mount = root < 0 || fstat(root, &st) == -1 || !tree_is_same_file(&st, seen);
        /* Each btrfs subvolume has its own device number, and files cannot be renamed between subvolumes. */
        t->work_area_inside = t->is_mount || fstat(parent, &st) == -1 || st.st_dev != seen->st_dev;
        t->root = t->is_mount ? private_mount_open(t->path) : take_fd(&root);
        t->device = seen->st_dev;
        if (t->root == -1 || fstat(t->root, &st) == -1)
                return -errno;
        return tree_is_same_file(&st, seen) ? 0 : -ESTALE;
}

int tree_open(const char *path, struct mirror_tree *ret_tree, char why[static TREE_ERROR_SIZE])
{
        struct mirror_tree t = TREE_CLOSED;
        auto_close int seen = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        struct stat st;
        int error;

        if (seen == -1 || fstat(seen, &st) == -1) {
                error = -errno;
                text_format(why, TREE_ERROR_SIZE,
                            "cannot open %s: %s; the mirrored directory must exist on this server", path,
                            strerror(-error));
                return error;
        }
        if (scratch_is_at(PATH_FORMAT("/proc/self/fd/%d", seen))) {
                text_format(why, TREE_ERROR_SIZE,
                            "cannot open %s while packages are being installed; try again afterward", path);
                return -EBUSY;
        }
        text_copy(t.path, sizeof(t.path), path);
        const char *name = strrchr(t.path, '/') + 1;
        error = open_root(&t, name, &st);
        if (t.work_area_inside)
                text_format(t.work_path, sizeof(t.work_path), "%s/%s", path, TREE_WORK_AREA_NAME);
        else
                text_format(t.work_path, sizeof(t.work_path), "%.*s%s/%s", (int)(name - t.path), path,
                            TREE_WORK_AREA_NAME, name);
        error = error ? error : create_work_dirs(&t, t.work_fd);
        t.has_ordered_writes = !error && write_order_is_preserved(t.root);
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
                cleanup_close(&t->work_fd[i]);
        cleanup_close(&t->root);
        *t = TREE_CLOSED;
}

static int open_work_area(const struct mirror_tree *t)
{
        return openat(t->work_fd[WORK_DIR_STAGING], "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void tree_protect_work_area(const struct mirror_tree *t)
{
        auto_close int own = open_work_area(t);

        if (is_open_to_others(own, 077) && !is_open_to_others(own, 022))
                (void)fchmod(own, 0700);
}

bool tree_has_work_area(const struct mirror_tree *t)
{
        auto_close int own = open_work_area(t);
        struct stat part, named;

        for (int i = 0; i < WORK_DIR_COUNT; i++)
                if ((fstat(t->work_fd[i], &part) == 0 && part.st_nlink == 0) ||
                    (i != WORK_DIR_QUARANTINE && is_open_to_others(t->work_fd[i], 022)))
                        return false;
        /* Another thread's tree_open() may have replaced the directories. */
        return !is_open_to_others(own, 022) &&
               (fstat(own, &part) == -1 || stat(t->work_path, &named) == -1 ||
                tree_is_same_file(&part, &named) || scratch_is_active(t->path));
}

int tree_restore_work_area(const struct mirror_tree *t)
{
        return create_work_dirs(t, (int[WORK_DIR_COUNT]){0});
}

/* stat() is answered from the cache of a failed file system. Reading an attribute is not, and removing one
 * begins a transaction even if the attribute does not exist. */
int tree_probe(int fd)
{
        static const char name[] = "trusted.haven.probe";

        if (fgetxattr(fd, name, nullptr, 0) == -1 && errno == EIO)
                return -EIO;
        return fremovexattr(fd, name) == -1 && (errno == EIO || errno == EROFS) ? -errno : 0;
}

bool tree_is_available(const struct mirror_tree *t)
{
        struct stat here, root;

        return (stat(t->path, &here) == 0 && fstat(t->root, &root) == 0 && tree_is_same_file(&here, &root)) ||
               scratch_is_active(t->path);
}

bool tree_is_replaced(const struct mirror_tree *t)
{
        struct stat here, root;

        return stat(t->path, &here) == 0 && fstat(t->root, &root) == 0 && here.st_dev == root.st_dev &&
               here.st_ino != root.st_ino;
}

/* --- Access to the tree --- */

static int open_beneath(int at, const char *path, int flags)
{
        struct open_how how = {.flags = (unsigned)flags | O_CLOEXEC,
                               .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
        long fd = syscall(SYS_openat2, at, path, &how, sizeof(how));

        return fd == -1 ? -errno : (int)fd;
}

int tree_open_path(const struct mirror_tree *t, const char *path, int flags)
{
        return open_beneath(t->root, path, flags);
}

int tree_open_directory(const struct mirror_tree *t, const char *dir)
{
        return tree_open_path(t, dir[0] ? dir : ".", O_RDONLY | O_DIRECTORY);
}

int tree_open_below(int at, const char *dir)
{
        return at < 0 ? at : open_beneath(at, dir[0] ? dir : ".", O_RDONLY | O_DIRECTORY);
}

int tree_open_parent(int at, const char *path, const char **ret_name)
{
        char dir[ITEM_PATH_SIZE];

        *ret_name = item_path_split(path, dir);
        return item_path_is_valid(dir, *ret_name) ? tree_open_below(at, dir) : -EINVAL;
}

DIR *tree_open_stream(int at, const char *dir)
{
        int fd = tree_open_below(at, dir);
        DIR *stream = fd < 0 ? nullptr : fdopendir(fd);

        if (!stream)
                cleanup_close(&fd);
        return stream;
}

int tree_open_entry(int at, const char *name)
{
        if (at < 0)
                return at;
        int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        return fd == -1 ? -errno : fd;
}

int tree_create_scratch_file(const struct mirror_tree *t)
{
        int at = t->work_fd[WORK_DIR_STAGING], fd = openat(at, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);

        if (fd == -1 && errno == EOPNOTSUPP &&
            (fd = openat(at, "scratch", O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600)) != -1)
                (void)unlinkat(at, "scratch", 0);
        return fd == -1 ? -errno : fd;
}

size_t long_path_from_fd(int fd, size_t levels, char ret_path[static LONG_PATH_SIZE])
{
        char link[32];
        struct stat st;

        text_format(link, sizeof(link), "/proc/self/fd/%d", fd);
        ssize_t n = readlink(link, ret_path, LONG_PATH_SIZE - 1);
        ret_path[n > 0 ? n : 0] = '\0';
        if (n != -1 || errno != ENAMETOOLONG || levels == 0)
                return n > 0 ? (size_t)n : 0;
        auto_closedir DIR *parent = opendir(PATH_FORMAT("%s/..", link));
        size_t length = parent ? long_path_from_fd(dirfd(parent), levels - 1, ret_path) : 0;
        if (length == 0 || length + ITEM_NAME_SIZE >= LONG_PATH_SIZE || fstat(fd, &st) == -1)
                return 0;
        for (const struct dirent *e; (e = directory_next(parent));)
                if (e->d_ino == st.st_ino)
                        return length +
                               text_format(ret_path + length, LONG_PATH_SIZE - length, "/%s", e->d_name);
        return 0;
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
        auto_close int own = openat(fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        return own == -1 ? -1 : fstat_unique_inode(t, own, ret_stat);
}

bool tree_is_reserved_path(const char *dir, const char *name)
{
        const char *top = dir[0] ? dir : name;

        return path_is_within(top, TREE_WORK_AREA_NAME) || path_is_within(top, "lost+found");
}

bool tree_is_empty(const struct mirror_tree *t)
{
        auto_closedir DIR *d = tree_open_stream(t->root, "");

        for (const struct dirent *e; errno = 0, (e = directory_next(d));)
                if (!tree_is_reserved_path("", e->d_name))
                        return false;
        return d && errno == 0;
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
        auto_close int fd = private_mount_open(path); /* The path itself may be read-only. */
        if (fd == -1 || fremovexattr(fd, MIRROR_COMMAND_XATTR) == -1)
                return TREE_COMMAND_NONE;
        word[n] = '\0';
        return strcmp(word, "new") == 0    ? TREE_COMMAND_NEW_DISK
               : strcmp(word, "take") == 0 ? TREE_COMMAND_AUTHORITATIVE
                                           : TREE_COMMAND_NONE;
}

/* --- Syncing --- */

/* Linux reports a writeback error only once, so the success of a later call proves nothing about earlier writes. */
static struct {
        pthread_mutex_t lock;
        struct tree_sync_failure failure;
} syncs = {.lock = PTHREAD_MUTEX_INITIALIZER};

int tree_sync_file_system(const struct mirror_tree *t)
{
        int64_t began = clock_now_ns(CLOCK_REALTIME_COARSE);
        int error = syncfs(t->root) == -1 ? -errno : 0;
        struct tree_sync_failure *f = &syncs.failure;

        LOCK_SCOPE(&syncs.lock);
        if (error && !f->error)
                log_error(
                        "%s: cannot flush the files to disk: %s; check the disk; haven verifies the recently written files once flushing works again",
                        t->path, strerror(-error));
        if (error) {
                f->error = error;
                f->count++;
        } else if (!f->error) {
                f->good_ns = began;
        }
        return f->error;
}

struct tree_sync_failure tree_get_sync_failure(void)
{
        LOCK_SCOPE(&syncs.lock);
        return syncs.failure;
}

void tree_clear_sync_failure(uint64_t count)
{
        LOCK_SCOPE(&syncs.lock);
        if (syncs.failure.count == count)
                syncs.failure.error = 0;
}

/* --- Extended attributes --- */

static int compare_by_name(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Encodes each attribute as its null-terminated name, a 16-bit big-endian length and the value. Returns
 * the size or a negative errno. */
static ssize_t encode_xattrs(int fd, char *const *name, size_t count, uint8_t *to)
{
        static const size_t maximum = ITEM_EXTRA_MAX;
        size_t used = 0;

        for (size_t i = 0; i < count; i++) {
                size_t n = strlen(name[i]) + 1;
                if (used + n + 2 > maximum)
                        break;
                ssize_t size = fgetxattr(fd, name[i], to + used + n + 2, maximum - used - n - 2);
                if (size == -1 && errno != ENODATA && errno != ERANGE && errno != ENOTSUP)
                        return -errno;
                /* With a buffer size of 0, fgetxattr() returns the size of the value without copying it. */
                if (size == -1 || (size_t)size > maximum - used - n - 2)
                        continue;
                memcpy(to + used, name[i], n);
                to[used + n] = (uint8_t)(size >> 8);
                to[used + n + 1] = (uint8_t)size;
                used += n + 2 + (size_t)size;
        }
        return (ssize_t)used;
}

int tree_get_xattrs(int fd, uint8_t **ret_extra, size_t *ret_size)
{
        char names[XATTR_LIST_MAX];
        ssize_t n = attributes_list_names(fd, nullptr, names);
        size_t count = 0;

        *ret_extra = nullptr;
        *ret_size = 0;
        if (n <= 0)
                return (int)n;
        char **name = calloc((size_t)n / 2 + 1, sizeof(*name));
        if (!name)
                return -ENOMEM;
        for (char *at = names; at < names + n; at += strlen(at) + 1)
                if (attributes_is_replicated(at))
                        name[count++] = at;
        /* In this order, the capabilities and ACLs get their space before the user attributes. */
        qsort(name, count, sizeof(*name), compare_by_name);
        uint8_t *extra = count > 0 ? malloc(ITEM_EXTRA_MAX) : nullptr;
        n = extra ? encode_xattrs(fd, name, count, extra) : 0;
        free(name);
        if (!extra)
                return count > 0 ? -ENOMEM : 0;
        if (n < 0) {
                free(extra);
                return (int)n;
        }
        *ret_size = (size_t)n;
        uint8_t *less = *ret_size > 0 ? realloc(extra, *ret_size) : nullptr;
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
        char names[XATTR_LIST_MAX];
        ssize_t n = attributes_list_names(fd, nullptr, names);

        for (char *at = names; n > 0 && at < names + n; at += strlen(at) + 1)
                if (attributes_is_replicated(at) && !has_xattr(extra, size, at))
                        (void)fremovexattr(fd, at);
}

int tree_set_xattrs(int fd, const uint8_t *extra, size_t size)
{
        struct tree_xattr a;
        int error = 0;

        remove_unlisted_xattrs(fd, extra, size);
        for (size_t at = 0; at < size;) {
                if (!tree_next_xattr(extra, size, &at, &a) ||
                    (!attributes_is_replicated(a.name) && !attributes_is_security(a.name)))
                        return -EBADMSG;
                int r = fsetxattr(fd, a.name, extra + at - a.size, a.size, 0) == -1 ? -errno : 0;
                if (r == -EOPNOTSUPP)
                        attributes_report_unsupported(a.name);
                else if (r)
                        error = r;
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
        if (!ARRAY_RESERVE(n->name, n->capacity, n->count + 1))
                return -ENOMEM;
        n->name[n->count] = strdup(name);
        return n->name[n->count] ? (n->count++, 0) : -ENOMEM;
}

int dir_listing_read(int fd, const char *dir, struct dir_listing *ret_listing)
{
        struct dir_listing n = {0};
        auto_closedir DIR *d = tree_open_stream(fd, "");
        int error = d ? 0 : -errno;

        for (const struct dirent *e; errno = 0, !error && (e = directory_next(d));)
                if (!tree_is_reserved_path(dir, e->d_name))
                        error = add_name(&n, e->d_name);
        if (!error && errno)
                error = -errno;
        if (error) {
                dir_listing_free(&n);
                return error;
        }
        if (n.count > 1)
                qsort(n.name, n.count, sizeof(*n.name), compare_by_name);
        *ret_listing = n;
        return 0;
}
