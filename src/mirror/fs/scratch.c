/* Covers a replica with an overlay while packages are installed (scratch.h). */
#include "mirror/fs/scratch.h"

#include "base/cleanup.h"
#include "base/compat/mount_api.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "mirror/fs/write_protect.h"
#include "mirror/scan/pattern.h"
#include "state/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MARKER_XATTR      "trusted.haven.mirror.scratch"
#define SOURCE(path)      PATH_FORMAT("haven-scratch-%08x", text_hash(path))
#define LINGER_MS         5000 /* apt runs dpkg several times, with pauses in between. */
#define CHECK_INTERVAL_MS 1000
#define ANSWER_TIMEOUT_MS 5000

static struct {
        atomic_uint requested, answered;
        atomic_bool is_active, has_writer;
        _Atomic dev_t device;
        int64_t needed_until, check_at;
        bool has_failed; /* since the last request */
        int unsealed;    /* the root of a removed layer that is still writable, or -1 */
} layer = {.unsealed = -1};

bool scratch_is_at(const char *path)
{
        return getxattr(path, MARKER_XATTR, nullptr, 0) >= 0;
}

bool scratch_is_active(const char *path)
{
        return layer.is_active && scratch_is_at(path);
}

bool scratch_is_mount_of(const struct mount_entry *e, const char *path)
{
        return strcmp(e->type, "overlay") == 0 && strcmp(e->source, SOURCE(path)) == 0;
}

bool scratch_has_outlived(const char *path, dev_t device)
{
        struct statfs fs;

        return device == layer.device && statfs(path, &fs) == 0 && fs.f_type == OVERLAYFS_SUPER_MAGIC &&
               fs.f_flags & ST_RDONLY;
}

bool scratch_has_writer(void)
{
        return layer.has_writer;
}

/* --- Mounting --- */

/* With `metacopy`, a recursive chown copies no contents. */
static int mount_overlay(const char *path, int lower, const char *memory)
{
        auto_close int top = open(memory, O_PATH | O_CLOEXEC);
        const char *upper = PATH_FORMAT("%s/upper", memory);
        struct statvfs fs;
        struct stat root;

        if (fstat(lower, &root) == -1 || fstatvfs(lower, &fs) == -1 || mkdirat(top, "work", 0700) == -1 ||
            mkdir(upper, 0700) == -1 || chown(upper, root.st_uid, root.st_gid) == -1 ||
            chmod(upper, root.st_mode & 07777) == -1 || setxattr(upper, MARKER_XATTR, "1", 1, 0) == -1 ||
            mount(SOURCE(path), path, "overlay", fs.f_flag & (MS_NOSUID | MS_NODEV | MS_NOEXEC),
                  PATH_FORMAT(
                          "lowerdir=/proc/self/fd/%d,upperdir=/proc/self/fd/%d/upper,workdir=/proc/self/fd/%d/work,index=off,metacopy=on",
                          lower, top, top)) == -1)
                return -errno;
        return 0;
}

/* What local programs write to an excluded directory must last. */
static void expose_excluded_directories(const char *path, int lower, const char *patterns)
{
        auto_close int root = open(path, O_PATH | O_CLOEXEC);
        char dir[ITEM_PATH_SIZE];

        for (const char *at = patterns; pattern_next_directory(patterns, &at, dir, sizeof(dir));) {
                auto_close int point = tree_open_below(root, dir); /* This follows no symbolic link. */
                auto_close int copy =
                        point < 0 ? -1
                                  : open_tree(lower, dir,
                                              AT_SYMLINK_NOFOLLOW | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
                if (copy >= 0)
                        (void)move_mount(copy, "", point, "",
                                         MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH);
        }
}

static int cover(const struct mirror_tree *t, const char *patterns, const char *run_dir)
{
        const char *memory = PATH_FORMAT("%s/%s", run_dir, SOURCE(t->path));
        auto_close int lower = open(t->path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        if (write_protect_has_other_mounts(t))
                return -EBUSY;
        if (directory_create(memory, 0700) < 0 ||
            mount("tmpfs", memory, "tmpfs", 0, "size=25%,mode=700") == -1)
                return -errno;
        layer.is_active = true;
        int error = mount_overlay(t->path, lower, memory);
        layer.is_active = !error;
        (void)umount2(memory, MNT_DETACH); /* The overlay keeps the file system. */
        (void)rmdir(memory);
        if (!error)
                expose_excluded_directories(t->path, lower, patterns);
        return error;
}

/* A program can keep the layer as its working directory or as a bind mount, and must not write into it unnoticed. The
 * call fails while a file is open for writing. */
static void seal_removed_layer(void)
{
        auto_close int context =
                layer.unsealed < 0 ? -1 : fspick(layer.unsealed, "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC);

        if (context == -1 ||
            (fsconfig(context, FSCONFIG_SET_FLAG, "ro", nullptr, 0) == 0 &&
             fsconfig(context, FSCONFIG_CMD_RECONFIGURE, nullptr, nullptr, 0) == 0) ||
            errno != EBUSY)
                cleanup_close(&layer.unsealed);
        layer.has_writer = layer.unsealed >= 0;
}

void scratch_remove(const char *path)
{
        struct stat st;

        if (scratch_is_at(path) && stat(path, &st) == 0) {
                layer.device = st.st_dev;
                cleanup_close(&layer.unsealed);
                layer.unsealed = open(path, O_PATH | O_CLOEXEC);
                if (umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) == -1)
                        log_error("%s: cannot remove the overlay for the installation of packages: %s", path,
                                  strerror(errno));
                seal_removed_layer();
        }
        layer.is_active = false;
}

void scratch_update(const struct mirror_tree *t, const char *patterns, const char *run_dir, bool is_protected)
{
        unsigned requested = layer.requested;
        int64_t now = mirror_now_ms();

        if (requested != layer.answered) {
                layer.needed_until = now + LINGER_MS;
                layer.has_failed = false;
        }
        /* An upgrade of haven restarts this process while dpkg is running. */
        if (now >= layer.check_at) {
                if ((layer.check_at == 0 || layer.check_at <= layer.needed_until) &&
                    proc_is_package_manager_running())
                        layer.needed_until = now + LINGER_MS;
                layer.check_at = now + CHECK_INTERVAL_MS;
                seal_removed_layer();
        }
        bool is_wanted = is_protected && run_dir[0] && now < layer.needed_until;
        if (layer.is_active && !is_wanted)
                scratch_remove(t->path);
        int error = is_wanted && !layer.is_active && !layer.has_failed ? cover(t, patterns, run_dir) : 0;
        if (error)
                log_warning(
                        "%s: packages cannot write to this replica, because no overlay can be mounted: %s",
                        t->path, strerror(-error));
        layer.has_failed |= error != 0;
        layer.answered = requested;
}

/* --- The hook --- */

void scratch_handle_request(struct mirror_request *r)
{
        int64_t deadline = mirror_now_ms() + ANSWER_TIMEOUT_MS;

        layer.requested++;
        mirror_wake_main_thread(r->mirror);
        while (layer.answered != layer.requested && mirror_now_ms() < deadline)
                usleep(2000);
}

int scratch_hook_main(void)
{
        static const char request[] = "{\"operation\":\"scratch\"}";
        glob_t found;

        if (glob(PATH_RUN_DEFAULT "/mirror.*.sock", 0, nullptr, &found) != 0)
                return EXIT_SUCCESS;
        for (char **path = found.gl_pathv; *path; path++) {
                auto_close int fd = socket_connect_unix(*path, SOCK_SEQPACKET | SOCK_NONBLOCK, SPAN_ZERO);
                if (fd >= 0 && send(fd, request, strlen(request), MSG_NOSIGNAL) > 0)
                        (void)poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ANSWER_TIMEOUT_MS);
        }
        globfree(&found);
        return EXIT_SUCCESS;
}
