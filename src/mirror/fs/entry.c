/* Reads, creates and copies entries, for the trash, for restores and for moves that rename(2) cannot do. */
#include "mirror/fs/entry.h"

#include "base/directory.h"
#include "mirror/apply/apply.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define XATTR_SPACE_BYTES (64 << 20) /* free space that certainly suffices for the attributes of a file */

static int read_link(int fd, struct item *is)
{
        is->extra = malloc(ITEM_PATH_SIZE);
        ssize_t n = is->extra ? readlinkat(fd, "", (char *)is->extra, ITEM_PATH_SIZE - 1) : -1;

        is->extra_size = n > 0 ? (size_t)n : 0;
        return n == -1 ? -errno : 0;
}

static int read_item(int fd, struct item *ret_item)
{
        struct stat st;

        if (fstat(fd, &st) == -1)
                return -errno;
        *ret_item = (struct item){.type = S_ISREG(st.st_mode)   ? ITEM_FILE
                                          : S_ISDIR(st.st_mode) ? ITEM_DIRECTORY
                                                                : ITEM_SYMLINK,
                                  .mode = st.st_mode & 07777,
                                  .uid = st.st_uid,
                                  .gid = st.st_gid,
                                  .size = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0,
                                  .mtime = item_timespec_ns(&st.st_mtim)};
        if (ret_item->type == ITEM_SYMLINK)
                return read_link(fd, ret_item);
        return tree_get_xattrs(fd, &ret_item->extra, &ret_item->extra_size);
}

int entry_open(int at, const char *path, struct item *ret_item)
{
        const char *name;
        auto_close int parent = tree_open_parent(at, path, &name);
        auto_close int fd = tree_open_entry(parent, name);

        *ret_item = (struct item){0};
        if (parent >= 0 && fd == -ELOOP && (fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC)) == -1)
                return -errno;
        int error = fd < 0 ? fd : read_item(fd, ret_item);
        return error ? error : take_fd(&fd);
}

static struct timespec ns_to_timespec(int64_t ns)
{
        int64_t rest = ns % 1000000000;

        return rest < 0 ? (struct timespec){.tv_sec = ns / 1000000000 - 1, .tv_nsec = rest + 1000000000}
                        : (struct timespec){.tv_sec = ns / 1000000000, .tv_nsec = rest};
}

int apply_file_mtime(int fd, int64_t mtime)
{
        struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, ns_to_timespec(mtime)};

        return futimens(fd, times) == -1 ? -errno : 0;
}

int apply_file_attributes(int fd, const struct item *is)
{
        struct stat st;

        /* Set the owner first, because fchown() clears the set-user-ID bit and file capabilities. */
        if ((fstat(fd, &st) == -1 || st.st_uid != is->uid || st.st_gid != is->gid) &&
            fchown(fd, is->uid, is->gid) == -1)
                return -errno;
        int error = tree_set_xattrs(fd, is->extra, is->extra_size);
        struct statvfs fs;
        /* ext4 also answers ENOSPC if the attributes of a file exceed one block. */
        if (error == -ENOSPC && fstatvfs(fd, &fs) == 0 &&
            (uint64_t)fs.f_bavail * fs.f_frsize > XATTR_SPACE_BYTES)
                return -E2BIG;
        if (error)
                return error;
        return fchmod(fd, is->mode) == -1 ? -errno : apply_file_mtime(fd, is->mtime);
}

static int make_directory(int at, const char *name, const struct item *is)
{
        auto_closedir DIR *d = mkdirat(at, name, 0700) == 0 ? tree_open_stream(at, name) : nullptr;
        struct stat st;

        if (!d || fstat(dirfd(d), &st) == -1)
                return -errno;
        /* The owner of the parent could have renamed another user's directory to this name. */
        errno = 0;
        if (st.st_uid != geteuid() || directory_next(d) || errno)
                return -EEXIST;
        return apply_file_attributes(dirfd(d), is);
}

/* Creates a symbolic link. Its owner is set through a descriptor, because the owner of the directory could
 * replace the link in the meantime. */
static int make_symlink(int at, const char *name, const struct item *is)
{
        struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, ns_to_timespec(is->mtime)};
        char target[ITEM_PATH_SIZE];
        struct stat st;

        memcpy(target, is->extra, is->extra_size);
        target[is->extra_size] = '\0';
        if (symlinkat(target, at, name) == -1)
                return -errno;
        auto_close int fd = openat(at, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        int error = fstat(fd, &st) == -1 || !S_ISLNK(st.st_mode) || st.st_uid != geteuid() ? -EEXIST
                    : fchownat(fd, "", is->uid, is->gid, AT_EMPTY_PATH) == -1              ? -errno
                                                                                           : 0;
        if (!error)
                (void)utimensat(at, name, times, AT_SYMLINK_NOFOLLOW);
        return error;
}

int entry_create(int at, const char *name, const struct item *is, int content)
{
        if (is->type != ITEM_FILE)
                return is->type == ITEM_SYMLINK ? make_symlink(at, name, is) : make_directory(at, name, is);
        int error = apply_file_attributes(content, is);
        return error ? error : fsync(content) == -1 ? -errno : apply_link_open_file(content, at, name);
}

int entry_copy_file(int from, int to_dir, const char *to, uint64_t size_max)
{
        auto_item struct item is = {0};
        auto_close int fd = openat(to_dir, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
        int error = fd == -1 ? -errno : read_item(from, &is);

        if (!error && ioctl(fd, FICLONE, from) == -1)
                error = is.size > size_max ? -EFBIG : apply_clone_or_copy(nullptr, from, fd, is.size);
        return error ? error : entry_create(to_dir, to, &is, fd);
}

static int copy_or_move_file(int from, const struct stat *st, int to_dir, const char *to, bool move)
{
        struct stat after;

        if (move && content_has_writer(from))
                return -ETXTBSY;
        int error = entry_copy_file(from, to_dir, to, UINT64_MAX);
        if (error || !move)
                return error;
        if (!content_has_writer(from) && fstat(from, &after) == 0 &&
            item_timespec_ns(&after.st_ctim) == item_timespec_ns(&st->st_ctim))
                return 0;
        (void)unlinkat(to_dir, to, 0);
        return -ETXTBSY;
}

static int copy_or_move_directory(int from, const struct item *is, int to_dir, const char *to, bool move)
{
        struct dir_listing names = {0};
        auto_close int fd = mkdirat(to_dir, to, 0700) == -1 ? -errno : tree_open_below(to_dir, to);
        int error = fd < 0 ? fd : dir_listing_read(from, "below", &names);

        for (size_t i = 0; i < names.count && !error; i++)
                error = entry_transfer(from, names.name[i], fd, names.name[i], move);
        dir_listing_free(&names);
        return error ? error : apply_file_attributes(fd, is);
}

int entry_transfer(int from_dir, const char *from, int to_dir, const char *to, bool move)
{
        auto_item struct item is = {0};
        struct stat st;

        if (fstatat(from_dir, from, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        if (!S_ISLNK(st.st_mode) && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
                return -EXDEV;
        auto_close int fd = entry_open(from_dir, from, &is);
        int error = fd < 0                      ? fd
                    : is.type == ITEM_SYMLINK   ? make_symlink(to_dir, to, &is)
                    : is.type == ITEM_DIRECTORY ? copy_or_move_directory(fd, &is, to_dir, to, move)
                                                : copy_or_move_file(fd, &st, to_dir, to, move);
        if (error || !move)
                return error;
        /* The new name must be on disk before the old name is removed. */
        if (fsync(to_dir) == -1 || unlinkat(from_dir, from, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) == -1)
                return -errno;
        return 0;
}
