/* The part of haven-mount that searches /proc for the users of a file system. */
#include "storage/mount/holders.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "storage/mount/subtree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/sockios.h>
#include <linux/un.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

/* --- UNIX sockets --- */

/* Finds the Unix sockets that a process has bound to a path. Such a socket keeps the file system busy,
 * although no open file refers to it. */

#define PROC_PATH_SIZE 64

/* Returns true if the socket of process `pid` is a Unix socket. The test uses only /proc, without copying
 * the descriptor into this process. Copying a network socket would move it into this process's traffic class,
 * so the caller must copy only Unix sockets. */
static bool is_unix_socket(pid_t pid, int descriptor)
{
        char text[16];

        return getxattr(PATH_FORMAT("/proc/%d/fd/%d", pid, descriptor), "system.sockprotoname", text,
                        sizeof(text)) >= 4 &&
               memcmp(text, "UNIX", 4) == 0;
}

static bool stat_bound_file(int process, int descriptor, struct statx *ret)
{
        auto_close int copy = (int)syscall(SYS_pidfd_getfd, process, descriptor, 0);
        int domain = AF_UNSPEC;

        /* Verify that the copy is still a Unix socket. The process may have reused the descriptor number in
         * the meantime, for a file on which this ioctl has another meaning. */
        (void)getsockopt(copy, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
        auto_close int file = domain == AF_UNIX ? ioctl(copy, SIOCUNIXFILE) : -1;
        return file != -1 && statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, ret) == 0;
}

/* Returns true if `matches` accepts the file to which one of the process's sockets is bound. `matches`
 * receives the file's device and mount ID. Requires Linux 5.6. */
static bool unix_sockets_any_match(pid_t pid, bool (*matches)(const struct statx *file, const void *user),
                                   const void *user)
{
        struct statx file;
        bool found = false;
        auto_close int process = (int)syscall(SYS_pidfd_open, pid, 0);

        if (process == -1)
                return false;
        auto_closedir DIR *d = proc_open_files(pid);
        unsigned inode;
        for (int fd; !found && (fd = proc_next_socket(d, &inode)) >= 0;)
                found = is_unix_socket(pid, fd) && stat_bound_file(process, fd, &file) &&
                        matches(&file, user);
        return found;
}

/* --- Processes --- */

/* The mount namespace whose mounts get_process_mount_subtree() has cached, or 0. */
static ino_t cached_namespace;

static ino_t get_mount_namespace(pid_t pid)
{
        struct stat st;

        return stat(PATH_FORMAT("/proc/%d/ns/mnt", pid), &st) == 0 ? st.st_ino : 0;
}

/* Returns the mounts of `device`, and the mounts below them, in the mount namespace of process `pid`. The
 * result is valid until the next call. It is cached, because most processes share one namespace with a long
 * mount table. If `pid` is in the same namespace as haven-mount, the function reads haven-mount's own mount
 * table, because `pid` may be in a chroot and see only a part of it. */
static const struct mount_subtree *get_process_mount_subtree(pid_t pid, dev_t device)
{
        static struct mount_subtree last;
        ino_t namespace = get_mount_namespace(pid);

        if (!namespace || namespace != cached_namespace || device != last.device) {
                subtree_free(&last);
                (void)subtree_read(namespace && namespace == get_mount_namespace(getpid()) ? getpid() : pid,
                                   device, &last);
        }
        cached_namespace = namespace;
        return &last;
}

static bool has_open_file_in_mounts(pid_t pid, const struct mount_subtree *subtree)
{
        auto_closedir DIR *descriptors = proc_open_descriptors(pid);

        for (struct proc_descriptor d; proc_next_descriptor(descriptors, &d);)
                if (subtree_has_mount_id(subtree, d.mount_id))
                        return true;
        return false;
}

/* Returns true if the file `path` on `device` lies in one of the mounts of `subtree`. The device number alone is
 * not enough. A mount in `subtree` may be a bind mount of /usr, for example, and processes that use /usr by its
 * normal path do not keep that mount busy. */
static bool is_in_submount(const struct mount_subtree *subtree, dev_t device, const char *path)
{
        for (size_t i = 0; subtree && i < subtree->count; i++)
                if (subtree->entry[i]->device == device && path_is_within(path, subtree->entry[i]->point))
                        return true;
        return false;
}

/* Returns true if the process has a memory-mapped file, such as its executable or a library, on `device` or
 * in one of the mounts of `subtree`. `subtree` may be NULL. */
static bool has_mapped_file_on_device(pid_t pid, dev_t device, const struct mount_subtree *subtree)
{
        auto_fclose FILE *mappings = proc_open_mappings(pid);

        for (struct proc_mapping m; proc_next_mapping(mappings, &m);)
                if (m.device == device || is_in_submount(subtree, m.device, m.path))
                        return true;
        return false;
}

/* Returns true if the process's "cwd" or "root" is on one of the mounts in `subtree`. The path is compared first,
 * so that directories elsewhere are not accessed, which might hang. */
static bool has_cwd_or_root_in_mounts(pid_t pid, const char *which, const struct mount_subtree *subtree)
{
        char path[PROC_PATH_SIZE], target[PATH_MAX];
        struct statx st;

        snprintf(path, sizeof(path), "/proc/%d/%s", pid, which);
        ssize_t n = readlink(path, target, sizeof(target) - 1);
        if (n <= 0)
                return false;
        target[n] = '\0';
        return subtree_has_path(subtree, target) &&
               statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_MNT_ID, &st) == 0 &&
               (!(st.stx_mask & STATX_MNT_ID) || subtree_has_mount_id(subtree, (int)st.stx_mnt_id));
}

static bool is_on_device(const struct statx *file, const void *device)
{
        return makedev(file->stx_dev_major, file->stx_dev_minor) == *(const dev_t *)device;
}

static bool is_in_subtree(const struct statx *file, const void *view)
{
        const struct mount_subtree *subtree = view;

        return file->stx_mask & STATX_MNT_ID ? subtree_has_mount_id(subtree, (int)file->stx_mnt_id)
                                             : is_on_device(file, &subtree->device);
}

static bool uses_file_system(pid_t pid, dev_t device)
{
        const struct mount_subtree *subtree = get_process_mount_subtree(pid, device);

        return subtree->count > 0 &&
               (has_open_file_in_mounts(pid, subtree) || has_cwd_or_root_in_mounts(pid, "cwd", subtree) ||
                has_cwd_or_root_in_mounts(pid, "root", subtree) ||
                has_mapped_file_on_device(pid, device, subtree) ||
                unix_sockets_any_match(pid, is_in_subtree, subtree));
}

/* Returns true if the process has the block device open. A virtual machine uses a loop device in this way,
 * without mounting it. */
static bool has_block_device_open(pid_t pid, dev_t device)
{
        auto_closedir DIR *files = proc_open_files(pid);
        struct statx st;

        for (struct proc_file f; proc_next_file(files, &f);)
                if (text_starts_with(f.target, "/dev/") &&
                    statx(dirfd(files), PATH_FORMAT("%d", f.fd), AT_STATX_DONT_SYNC, STATX_TYPE, &st) == 0 &&
                    S_ISBLK(st.stx_mode) && makedev(st.stx_rdev_major, st.stx_rdev_minor) == device)
                        return true;
        return false;
}

/* Returns true if the file is on `device`. Uses only cached attributes, because asking a file server might
 * hang. */
static bool is_path_on_device(int directory, const char *name, dev_t device)
{
        struct statx st;

        return statx(directory, name, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_TYPE, &st) == 0 &&
               is_on_device(&st, &device);
}

/* Returns true if the process uses a lazily unmounted file system, which appears in no mount table. */
static bool uses_detached_mount(pid_t pid, dev_t device)
{
        auto_closedir DIR *d = proc_open_files(pid);
        if (!d)
                return false;
        bool found = is_path_on_device(dirfd(d), "../cwd", device) ||
                     is_path_on_device(dirfd(d), "../root", device);
        for (const struct dirent *entry; !found && (entry = directory_next(d));)
                found = entry->d_name[0] != '.' && is_path_on_device(dirfd(d), entry->d_name, device);
        return found || has_mapped_file_on_device(pid, device, nullptr) ||
               unix_sockets_any_match(pid, is_on_device, &device);
}

static void record_holder(struct holder_process *h, pid_t pid)
{
        h->pid = pid;
        proc_read_name(pid, h->name, sizeof(h->name));
        text_sanitize(h->name);
}

static size_t find_processes(dev_t device, bool (*is_holder)(pid_t pid, dev_t device),
                             struct holder_process ret_list[static HOLDER_PROCESSES_MAX])
{
        auto_closedir DIR *d = proc_open_all();
        size_t count = 0;

        cached_namespace = 0; /* Invalidate the cache, because the mounts may have changed. */
        for (pid_t pid; count < HOLDER_PROCESSES_MAX && (pid = proc_next_pid(d));)
                if (pid > 1 && pid != getpid() && is_holder(pid, device))
                        record_holder(&ret_list[count++], pid);
        return count;
}

size_t holders_find(dev_t device, struct holder_process ret_list[static HOLDER_PROCESSES_MAX])
{
        return find_processes(device, uses_file_system, ret_list);
}

size_t holders_find_after_lazy_unmount(dev_t device,
                                       struct holder_process ret_list[static HOLDER_PROCESSES_MAX])
{
        return find_processes(device, uses_detached_mount, ret_list);
}

size_t holders_find_device_users(dev_t device, struct holder_process ret_list[static HOLDER_PROCESSES_MAX])
{
        return find_processes(device, has_block_device_open, ret_list);
}

/* --- Other mount namespaces --- */

static bool is_known_namespace(const ino_t *known, size_t count, ino_t namespace)
{
        for (size_t i = 0; i < count; i++)
                if (known[i] == namespace)
                        return true;
        return false;
}

size_t holders_find_in_other_namespaces(dev_t device,
                                        struct holder_process ret_list[static HOLDER_PROCESSES_MAX])
{
        static ino_t known[HOLDER_PROCESSES_MAX + 1];
        size_t count = 0;
        auto_closedir DIR *d = proc_open_all();

        cached_namespace = 0;
        get_process_mount_subtree(getpid(), device);
        known[0] = cached_namespace;
        for (pid_t pid; count < HOLDER_PROCESSES_MAX && (pid = proc_next_pid(d));) {
                if (get_process_mount_subtree(pid, device)->count == 0 ||
                    is_known_namespace(known, count + 1, cached_namespace))
                        continue;
                known[count + 1] = cached_namespace;
                record_holder(&ret_list[count++], pid);
        }
        return count;
}

struct foreign_mounts {
        int namespace, root;
        const struct mount_subtree *subtree;
};

/* Enters the mount namespace and the root directory of another process, and unmounts one of its mounts there.
 * This must run in a child process, because the caller could not return to its own namespace and root.
 * Returns 0 or a positive errno. */
static int enter_and_unmount(const void *user)
{
        const struct foreign_mounts *mounts = user;
        char failed[PATH_MAX];

        if (setns(mounts->namespace, CLONE_NEWNS) == -1 || fchdir(mounts->root) == -1 || chroot(".") == -1)
                return errno;
        /* NOLINTNEXTLINE(clang-analyzer-unix.Chroot): the working directory is the new root already. */
        return -subtree_unmount_one(mounts->subtree, failed);
}

static int unmount_in_child(int namespace, int root, const struct mount_subtree *subtree)
{
        int status =
                child_wait(child_fork(enter_and_unmount, &(struct foreign_mounts){namespace, root, subtree}));

        return status >= 0 && WIFEXITED(status) ? -WEXITSTATUS(status) : -EIO;
}

int holders_unmount_in_namespace(const struct holder_process *h, dev_t device)
{
        auto_close int namespace = open(PATH_FORMAT("/proc/%d/ns/mnt", h->pid), O_RDONLY | O_CLOEXEC);
        auto_close int root = open(PATH_FORMAT("/proc/%d/root", h->pid), O_PATH | O_DIRECTORY | O_CLOEXEC);
        int error = namespace == -1 || root == -1 ? -EIO : 0;
        for (size_t done = 0; !error; done++) {
                cached_namespace = 0;
                const struct mount_subtree *subtree = get_process_mount_subtree(h->pid, device);
                if (subtree->count == 0)
                        return done > 0 ? 0 : -ENOENT;
                error = unmount_in_child(namespace, root, subtree);
        }
        return error;
}

void holders_send_signal(const struct holder_process *h, dev_t device, int number)
{
        auto_close int fd = (int)syscall(SYS_pidfd_open, h->pid, 0);

        if (fd == -1)
                return;
        /* Check again after opening the pidfd, so that the signal cannot reach a process that has reused the
         * PID. */
        if (uses_file_system(h->pid, device) || uses_detached_mount(h->pid, device) ||
            has_block_device_open(h->pid, device))
                syscall(SYS_pidfd_send_signal, fd, number, nullptr, 0);
}

/* --- Use by the kernel --- */

static bool find_loop_device(const char *point, char *text, size_t size)
{
        glob_t found;
        char file[PATH_MAX];
        bool is = false;

        if (glob("/sys/block/loop*/loop/backing_file", 0, nullptr, &found) != 0)
                return false;
        for (size_t i = 0; i < found.gl_pathc && !is; i++) {
                (void)file_read_line(found.gl_pathv[i], file, sizeof(file));
                is = path_is_within(file, point);
                const char *name = found.gl_pathv[i] + strlen("/sys/block/");
                if (is)
                        text_format(text, size, "the loop device /dev/%.*s is backed by %s",
                                    (int)strcspn(name, "/"), name, file);
        }
        globfree(&found);
        return is;
}

/* Searches the file `list`, whose lines begin with a path, for a path below `point`. */
static bool find_path_in_table(const char *list, const char *point, const char *what, char *text, size_t size)
{
        char line[PATH_MAX + 256];
        bool is = false;
        auto_fclose FILE *f = file_open_stream(list);

        while (f && !is && fgets(line, sizeof(line), f)) {
                line[strcspn(line, " \t\n")] = '\0';
                is = line[0] == '/' && path_is_within(line, point);
        }
        if (is)
                text_format(text, size, "%s %s", line, what);
        return is;
}

bool holders_describe_kernel_use(const char *point, char *text, size_t size)
{
        return find_loop_device(point, text, size) ||
               find_path_in_table("/proc/swaps", point, "is in use as swap space", text, size) ||
               find_path_in_table("/proc/fs/nfsd/exports", point, "is exported by NFS", text, size) ||
               find_path_in_table("/var/lib/nfs/etab", point, "is exported by NFS", text, size);
}
