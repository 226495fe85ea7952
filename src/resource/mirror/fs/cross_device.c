/* Copies and moves entries between the tree and the work area when rename(2) cannot do so. */
#include "resource/mirror/fs/cross_device.h"

#include "base/text.h"
#include "resource/mirror/apply/apply.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/fs/tree.h"
#include "resource/mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <unistd.h>

static int copy_or_move_entry(int from_dir, const char *from, int to_dir, const char *to, bool move);

static int copy_attributes(int from, const struct stat *st, int to)
{
        struct item is = {.type = S_ISDIR(st->st_mode) ? ITEM_DIRECTORY : ITEM_FILE,
                          .mode = st->st_mode & 07777,
                          .uid = st->st_uid,
                          .gid = st->st_gid,
                          .mtime = item_timespec_ns(&st->st_mtim)};
        int error = tree_get_xattrs(from, &is.extra, &is.extra_size);

        if (!error)
                error = apply_file_attributes(to, &is);
        item_destroy(&is);
        return error;
}

static int copy_content(int from, int to, uint64_t size)
{
        if (ioctl(to, FICLONE, from) == 0)
                return 0;
        if (ftruncate(to, (off_t)size) == -1)
                return -errno;
        for (uint64_t done = sparse_hole_end(from, 0, size); done < size;
             done = sparse_hole_end(from, done, size)) {
                off64_t in = (off64_t)done, out = in;
                uint64_t left = sparse_data_end(from, done, size) - done;
                ssize_t n = copy_file_range(from, &in, to, &out,
                                            left < APPLY_WRITEBACK_BYTES ? left : APPLY_WRITEBACK_BYTES, 0);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                done += (uint64_t)n;
        }
        return 0;
}

int cross_device_copy_file(int from, int to_dir, const char *to)
{
        char link[32];
        struct stat st;

        if (fstat(from, &st) == -1)
                return -errno;
        int fd = openat(to_dir, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
        if (fd == -1)
                return -errno;
        int error = copy_content(from, fd, (uint64_t)st.st_size);
        if (!error)
                error = copy_attributes(from, &st, fd);
        text_format(link, sizeof(link), "/proc/self/fd/%d", fd);
        if (!error && (fsync(fd) == -1 || linkat(AT_FDCWD, link, to_dir, to, AT_SYMLINK_FOLLOW) == -1))
                error = -errno;
        close(fd);
        return error;
}

static int copy_or_move_file(int from, const struct stat *st, int to_dir, const char *to, bool move)
{
        struct stat after;

        if (move && content_has_writer(from))
                return -ETXTBSY;
        int error = cross_device_copy_file(from, to_dir, to);
        if (error || !move)
                return error;
        if (!content_has_writer(from) && fstat(from, &after) == 0 &&
            item_timespec_ns(&after.st_ctim) == item_timespec_ns(&st->st_ctim))
                return 0;
        (void)unlinkat(to_dir, to, 0);
        return -ETXTBSY;
}

static int copy_symlink(int from_dir, const char *from, const struct stat *st, int to_dir, const char *to)
{
        struct timespec times[2] = {st->st_atim, st->st_mtim};
        char target[ITEM_PATH_SIZE];
        ssize_t n = readlinkat(from_dir, from, target, sizeof(target) - 1);

        if (n == -1)
                return -errno;
        target[n] = '\0';
        if (symlinkat(target, to_dir, to) == -1 ||
            fchownat(to_dir, to, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW) == -1 ||
            utimensat(to_dir, to, times, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        return 0;
}

static int copy_or_move_directory(int from, const struct stat *st, int to_dir, const char *to, bool move)
{
        struct dir_listing names = {0};

        if (mkdirat(to_dir, to, 0700) == -1)
                return -errno;
        int fd = openat(to_dir, to, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        int error = dir_listing_read(from, "below", &names);
        for (size_t i = 0; i < names.count && !error; i++)
                error = copy_or_move_entry(from, names.name[i], fd, names.name[i], move);
        if (!error)
                error = copy_attributes(from, st, fd);
        dir_listing_free(&names);
        close(fd);
        return error;
}

static int copy_or_move_entry(int from_dir, const char *from, int to_dir, const char *to, bool move)
{
        struct stat st;
        int error;

        if (fstatat(from_dir, from, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        if (S_ISLNK(st.st_mode)) {
                error = copy_symlink(from_dir, from, &st, to_dir, to);
        } else if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) {
                int fd = openat(from_dir, from, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
                if (fd == -1)
                        return -errno;
                error = S_ISDIR(st.st_mode) ? copy_or_move_directory(fd, &st, to_dir, to, move)
                                            : copy_or_move_file(fd, &st, to_dir, to, move);
                close(fd);
        } else {
                return -EXDEV;
        }
        if (error || !move)
                return error;
        /* The new name must be on disk before the old name is removed. */
        if (fsync(to_dir) == -1 || unlinkat(from_dir, from, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) == -1)
                return -errno;
        return 0;
}

int cross_device_copy(int from_dir, const char *from, int to_dir, const char *to)
{
        return copy_or_move_entry(from_dir, from, to_dir, to, false);
}

int cross_device_move(int from_dir, const char *from, int to_dir, const char *to)
{
        return copy_or_move_entry(from_dir, from, to_dir, to, true);
}

void cross_device_copy_project_id(int like, int dir)
{
        struct fsxattr wanted, own;

        if (ioctl(like, FS_IOC_FSGETXATTR, &wanted) == -1 || !(wanted.fsx_xflags & FS_XFLAG_PROJINHERIT) ||
            ioctl(dir, FS_IOC_FSGETXATTR, &own) == -1)
                return;
        own.fsx_projid = wanted.fsx_projid;
        own.fsx_xflags |= FS_XFLAG_PROJINHERIT;
        (void)ioctl(dir, FS_IOC_FSSETXATTR, &own);
}
