/* The stop action of haven-mount. It terminates the users of the file system, unmounts it, verifies that the
 * device is unused, closes the LUKS and LVM devices, and releases the reservation. */
#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/holders.h"
#include "storage/mount/layers.h"
#include "storage/mount/mount.h"
#include "storage/mount/reservation.h"
#include "storage/mount/subtree.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/loop.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* --- Loop devices --- */

#define LOOP_DEVICES_MAX 65

struct loop_device {
        char node[32]; /* For example "/dev/loop0". */
        /* Descriptor of the loop device. While it is open, the device cannot be attached to another file. */
        int fd;
        char backing_file[PATH_MAX];
        size_t count;
        dev_t device[LOOP_DEVICES_MAX]; /* The partitions, followed by the whole device. */
};

#define SYS_BLOCK_DIR "/sys/block/"

static void read_line(const char *path, char *text, size_t size)
{
        ssize_t n = file_read(path, text, size - 1);

        text[n > 0 ? n - (text[n - 1] == '\n') : 0] = '\0';
}

/* Returns true if the loop device's backing file is on the file system that is to be unmounted (`s->device`).
 * The file's path alone does not prove this, because the loop device may have been set up in another mount
 * namespace. A file on another file system that is mounted below does not count, because its data does not
 * belong to the resource. */
static bool has_backing_file_on_device(const struct loop_device *loop, const struct mount_subtree *s)
{
        struct loop_info64 info;
        struct statx st;

        if (loop->fd == -1 || ioctl(loop->fd, LOOP_GET_STATUS64, &info) == -1)
                return false;
        if (info.lo_device == s->device)
                return true;
        /* The device numbers differ, but the file may still be on this file system, because each btrfs
         * subvolume has its own device number. Find the file's mount by its mount ID instead. */
        if (statx(AT_FDCWD, loop->backing_file, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC,
                  STATX_INO | STATX_MNT_ID, &st) == -1 ||
            makedev(st.stx_dev_major, st.stx_dev_minor) != info.lo_device || st.stx_ino != info.lo_inode ||
            !(st.stx_mask & STATX_MNT_ID))
                return false;
        for (size_t i = 0; i < s->count; i++)
                if (s->entry[i]->id == (int)st.stx_mnt_id)
                        return mount_matches_device(s->entry[i], s->device);
        return false;
}

static void add_device_numbers_from_sysfs(struct loop_device *loop, const char *suffix)
{
        char pattern[64], text[32];
        unsigned high, low;
        glob_t found;

        text_format(pattern, sizeof(pattern), SYS_BLOCK_DIR "%s/%s", loop->node + strlen("/dev/"), suffix);
        if (glob(pattern, 0, nullptr, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc && loop->count < LOOP_DEVICES_MAX; i++) {
                read_line(found.gl_pathv[i], text, sizeof(text));
                if (sscanf(text, "%u:%u", &high, &low) == 2)
                        loop->device[loop->count++] = makedev(high, low);
        }
        globfree(&found);
}

/* --- Unmounting --- */

#define SIGTERM_WAIT_S 5 /* Seconds to wait for processes after SIGTERM. */
/* Seconds to wait for processes after SIGKILL. A process that takes longer is hung in the kernel. */
#define SIGKILL_WAIT_S          5
#define LISTED_PROCESSES_MAX    12 /* Maximum number of processes named in a message. */
#define POLL_INTERVAL_US        100000
#define POLLS_PER_SECOND        (1000000 / POLL_INTERVAL_US)
#define LOOP_DEVICE_NESTING_MAX 8 /* Maximum depth of nested loop devices. */

static void read_mount_subtree(const struct mount_params *params, struct mount_subtree *ret)
{
        int error = subtree_read(getpid(), params->device_number, ret);

        if (error)
                agent_fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
}

/* Unmounts the device and the file systems that are mounted below it. Returns false if one remains, and
 * stores its path in `busy`. */
static bool unmount_subtree(const struct mount_params *params, char busy[static PATH_MAX])
{
        struct mount_subtree s;
        int error = 0;

        read_mount_subtree(params, &s);
        while (s.count > 0 && !error) {
                error = subtree_unmount_one(&s, busy);
                subtree_free(&s);
                read_mount_subtree(params, &s);
        }
        for (size_t i = 0; i < s.count; i++) {
                const struct mount_entry *e = s.entry[i], *cover = mount_find_overmount(&s.table, e);
                /* Fail if an unrelated file system is mounted over this mount. The mount's path then leads
                 * into that other file system, so unmounting by path could remove the wrong mount. */
                if (cover && !subtree_has_mount_id(&s, cover->id))
                        agent_fail(
                                AGENT_FAILED,
                                "cannot unmount %s: it is hidden by %s, which is mounted on %s; unmount that file system first",
                                e->point, cover->source, cover->point);
        }
        bool done = s.count == 0;
        subtree_free(&s);
        /* EINVAL and ENOENT mean that the mounts have changed in the meantime. */
        if (!done && error != -EBUSY && error != -EINVAL && error != -ENOENT)
                agent_fail(AGENT_FAILED, "cannot unmount %s: %s", busy, strerror(-error));
        return done;
}

static bool unmount_with_timeout(const struct mount_params *params, int seconds, char busy[static PATH_MAX])
{
        for (int i = 0; i < seconds * POLLS_PER_SECOND; i++) {
                if (unmount_subtree(params, busy))
                        return true;
                usleep(POLL_INTERVAL_US);
        }
        return false;
}

/* Resolves symbolic links without reading the attributes of the result, which would hang on an unreachable
 * server. */
static void resolve_path(char path[static PATH_MAX])
{
        auto_close int fd = open(path, O_PATH | O_CLOEXEC);

        if (fd == -1)
                return;
        ssize_t n = readlink(PATH_FORMAT("/proc/self/fd/%d", fd), path, PATH_MAX - 1);
        if (n > 0)
                path[n] = '\0';
}

/* Returns true if another group's file system is mounted below this one, and stores its mount point in
 * `point`. Mounts of `params->device_number` itself belong to this resource and are skipped, unless `inner` is
 * set. `inner` means that the device is a loop device whose backing file is on the resource's file system. */
static bool find_other_group_mount(const struct mount_params *params, bool inner, char point[static PATH_MAX])
{
        struct mount_subtree s;
        bool found = false;

        read_mount_subtree(params, &s);
        for (size_t i = 0; i < s.count && !found; i++) {
                if (!inner && mount_matches_device(s.entry[i], params->device_number))
                        continue;
                for (const char *at = params->other_group_mounts; *at && !found; at += strspn(at, "\n")) {
                        size_t length = strcspn(at, "\n");
                        text_format(point, PATH_MAX, "%.*s", (int)length, at);
                        resolve_path(point);
                        found = strcmp(point, s.entry[i]->point) == 0;
                        at += length;
                }
        }
        subtree_free(&s);
        return found;
}

/* Waits until other groups have unmounted their file systems below this one, and fails if they do not. This
 * process must not unmount them itself: the other group's services would keep running, and write into the
 * directory that was hidden under the mount. */
static void wait_for_other_groups_to_unmount(const struct mount_params *params, bool inner)
{
        char point[PATH_MAX];

        for (int i = 0; find_other_group_mount(params, inner, point); i++) {
                if (i == (SIGTERM_WAIT_S + SIGKILL_WAIT_S) * POLLS_PER_SECOND)
                        agent_fail(
                                AGENT_FAILED,
                                "%s is busy, because %s depends on it and belongs to another group; stop that group first",
                                params->directory, point);
                usleep(POLL_INTERVAL_US);
        }
}

/* Reports the file systems that are mounted below this one. Returns true if there are any. */
static bool report_submounts(const struct mount_params *params)
{
        struct mount_subtree s;
        const char *first = nullptr;
        size_t count = 0;

        read_mount_subtree(params, &s);
        for (size_t i = 0; i < s.count; i++) {
                if (strcmp(s.entry[i]->point, "/") == 0)
                        agent_fail(
                                AGENT_FAILED,
                                "%s is the root file system of this node and cannot be unmounted; correct the 'device' setting",
                                params->device);
                if (!mount_matches_device(s.entry[i], params->device_number) && count++ == 0)
                        first = s.entry[i]->point;
        }
        if (count == 1)
                agent_log_event("unmounting %s, which is mounted below %s", first, params->directory);
        else if (count > 1)
                agent_log_event("unmounting %s and %zu more file systems that are mounted below %s", first,
                                count - 1, params->directory);
        subtree_free(&s);
        return count > 0;
}

static void format_process_list(const struct holder_process *list, size_t count, char *text, size_t size)
{
        size_t used = 0;

        text[0] = '\0';
        for (size_t i = 0; i < count && i < LISTED_PROCESSES_MAX; i++)
                used += text_format(text + used, size - used, "%s%s (%d)", i ? ", " : "", list[i].name,
                                    list[i].pid);
        if (count > LISTED_PROCESSES_MAX)
                text_format(text + used, size - used, " and %zu more", count - LISTED_PROCESSES_MAX);
}

/* Finds the users of the mounted file system or, if there are none, those that still use it after `umount
 * -l`. */
static size_t find_processes_using_mount(const struct mount_params *params,
                                         struct holder_process list[static HOLDER_PROCESSES_MAX])
{
        size_t count = holders_find(params->device_number, list);

        return count > 0 ? count : holders_find_after_lazy_unmount(params->device_number, list);
}

static void signal_listed_processes(const struct mount_params *params, const struct holder_process *list,
                                    size_t count, int number)
{
        char names[700];

        if (count == 0)
                return;
        format_process_list(list, count, names, sizeof(names));
        agent_log_event("%s is busy; %s the processes that use it: %s", params->directory,
                        number == SIGKILL ? "killing" : "terminating", names);
        for (size_t i = 0; i < count; i++)
                holders_send_signal(&list[i], params->device_number, number);
}

static void signal_processes_using_mount(const struct mount_params *params, int number)
{
        static struct holder_process list[HOLDER_PROCESSES_MAX];

        signal_listed_processes(params, list, find_processes_using_mount(params, list), number);
}

[[noreturn]] static void fail_busy(const struct mount_params *params, const char *busy)
{
        static struct holder_process list[HOLDER_PROCESSES_MAX];
        char text[700];
        size_t count = find_processes_using_mount(params, list);

        if (count > 0)
                format_process_list(list, count, text, sizeof(text));
        else if (!layers_describe_upper_device(params->device_number, text, sizeof(text)) &&
                 !holders_describe_kernel_use(busy, text, sizeof(text)))
                text_copy(
                        text, sizeof(text),
                        "no process was found that uses it; check whether a container, a RAID array, swap or a systemd socket unit uses it");
        agent_fail(AGENT_FAILED, "%s is busy: %s", busy, text);
}

/* Returns a device node for `params->device_number`. The configured name may be a link that udev has removed, or
 * has given to another disk, while this disk is still in use. */
static const char *find_device_node(const struct mount_params *params, char path[static PATH_MAX])
{
        char real[PATH_MAX];
        struct stat st;

        if (stat(params->source, &st) == 0 && st.st_rdev == params->device_number)
                return params->source;
        text_format(path, PATH_MAX, "/sys/dev/block/%u:%u", major(params->device_number),
                    minor(params->device_number));
        if (!realpath(path, real))
                return params->source;
        text_format(path, PATH_MAX, "/dev%s", strrchr(real, '/'));
        return path;
}

bool mount_is_disk_unused(const struct mount_params *params)
{
        char path[PATH_MAX];
        auto_close int fd = open(find_device_node(params, path), O_RDONLY | O_EXCL | O_CLOEXEC);

        if (fd != -1)
                return true;
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM)
                agent_fail(AGENT_FAILED, "cannot determine whether %s is still in use: %s", params->device,
                           strerror(errno));
        return errno != EBUSY;
}

/* Unmounts the file system in other mount namespaces. Containers and services with private mounts could
 * otherwise keep writing to it. */
static void unmount_other_namespaces(const struct mount_params *params)
{
        static struct holder_process list[HOLDER_PROCESSES_MAX];
        size_t count = holders_find_in_other_namespaces(params->device_number, list);

        for (size_t i = 0; i < count; i++)
                if (holders_unmount_in_namespace(&list[i], params->device_number) == 0)
                        agent_log_event("%s: also unmounted in the mount namespace of process %s (pid %d)",
                                        params->directory, list[i].name, list[i].pid);
}

static void ensure_disk_unused(const struct mount_params *params)
{
        for (int i = 0; !mount_is_disk_unused(params); i++) {
                if (i == (SIGTERM_WAIT_S + SIGKILL_WAIT_S) * POLLS_PER_SECOND)
                        fail_busy(params, params->device);
                /* Try once per second, starting 0.2 s after the unmount, because the kernel may need a moment
                 * to release the device. */
                if (i % 10 == 2) {
                        unmount_other_namespaces(params);
                        if (i > 10)
                                signal_processes_using_mount(
                                        params, i < SIGTERM_WAIT_S * POLLS_PER_SECOND ? SIGTERM : SIGKILL);
                }
                usleep(POLL_INTERVAL_US);
        }
}

/* Gives the processes that `find` returns `delay` seconds to go away. Then sends them SIGTERM, later SIGKILL,
 * and waits for them to exit. */
static void terminate_and_wait(const struct mount_params *params,
                               size_t (*find)(dev_t, struct holder_process[static HOLDER_PROCESSES_MAX]),
                               int delay)
{
        static struct holder_process list[HOLDER_PROCESSES_MAX];
        size_t count;

        for (int i = -delay * POLLS_PER_SECOND; i < (SIGTERM_WAIT_S + SIGKILL_WAIT_S) * POLLS_PER_SECOND &&
                                                (count = find(params->device_number, list)) > 0;
             i++) {
                if (i == 0 || i == SIGTERM_WAIT_S * POLLS_PER_SECOND)
                        signal_listed_processes(params, list, count, i == 0 ? SIGTERM : SIGKILL);
                usleep(POLL_INTERVAL_US);
        }
}

/* `depth` is the nesting level of loop devices, and 0 for the resource's own device. */
static void force_unmount(const struct mount_params *params, int depth);

static void release_loop_device(const struct mount_params *params, const struct loop_device *loop, int depth)
{
        struct mount_params inner = *params;

        agent_log_event("detaching the loop device %s, which is backed by %s", loop->node,
                        loop->backing_file);
        inner.device = inner.source = inner.directory = loop->node;
        for (size_t i = 0; i < loop->count; i++) {
                inner.device_number = loop->device[i];
                force_unmount(&inner, depth + 1);
        }
        /* If the device is still open, the kernel detaches it when its last user closes it. */
        if (ioctl(loop->fd, LOOP_CLR_FD, 0) != 0)
                agent_fail(AGENT_FAILED, "cannot detach the loop device %s, which is backed by %s: %s",
                           loop->node, loop->backing_file, strerror(errno));
}

/* Releases each loop device whose backing file is on the file system `s->device`. Files on other file systems
 * that are mounted below it do not count. */
static void release_loop_devices(const struct mount_params *params, const struct mount_subtree *s, int depth)
{
        glob_t all;

        if (s->count == 0 || glob(SYS_BLOCK_DIR "loop*/loop/backing_file", 0, nullptr, &all) != 0)
                return;
        for (size_t i = 0; i < all.gl_pathc; i++) {
                struct loop_device loop = {0};
                const char *name = all.gl_pathv[i] + strlen(SYS_BLOCK_DIR);
                text_format(loop.node, sizeof(loop.node), "/dev/%.*s", (int)strcspn(name, "/"), name);
                read_line(all.gl_pathv[i], loop.backing_file, sizeof(loop.backing_file));
                /* Skip a loop device whose backing file is outside the mounts in `s`. Querying such a device
                 * might hang on an unrelated file system. */
                if (!subtree_has_path(s, loop.backing_file))
                        continue;
                loop.fd = open(loop.node, O_RDONLY | O_CLOEXEC);
                if (has_backing_file_on_device(&loop, s)) {
                        add_device_numbers_from_sysfs(&loop, "loop*p*/dev");
                        add_device_numbers_from_sysfs(&loop, "dev");
                        release_loop_device(params, &loop, depth);
                }
                cleanup_close(&loop.fd);
        }
        globfree(&all);
}

static void force_unmount(const struct mount_params *params, int depth)
{
        char busy[PATH_MAX] = "";

        wait_for_other_groups_to_unmount(params, depth > 0);
        /* If other file systems are mounted below this one, terminate all users before unmounting anything. A
         * process that kept running after such an unmount would write into the directory that was hidden
         * under the mount. */
        if (report_submounts(params))
                terminate_and_wait(params, holders_find, 0);
        if (!unmount_subtree(params, busy)) {
                signal_processes_using_mount(params, SIGTERM);
                if (depth < LOOP_DEVICE_NESTING_MAX) {
                        struct mount_subtree s;
                        read_mount_subtree(params, &s);
                        release_loop_devices(params, &s, depth);
                        subtree_free(&s);
                }
                if (!unmount_with_timeout(params, SIGTERM_WAIT_S, busy)) {
                        signal_processes_using_mount(params, SIGKILL);
                        if (!unmount_with_timeout(params, SIGKILL_WAIT_S, busy))
                                fail_busy(params, busy);
                }
        }
        /* For a loop device, also terminate the processes that have the device itself open. Wait one second
         * first, because udev opens the device briefly. */
        if (depth > 0)
                terminate_and_wait(params, holders_find_device_users, 1);
        ensure_disk_unused(params);
}

bool mount_is_repair_running(const struct mount_params *params)
{
        struct mount_table t;

        if (!params->awaits_repair || !params->device_number ||
            mount_table_read("/proc/self/mountinfo", &t) != 0)
                return false;
        bool mounted = mount_find_by_device(&t, params->device_number);
        mount_table_free(&t);
        return !mounted && !mount_is_disk_unused(params);
}

void mount_action_stop(struct mount_params *params)
{
        char point[PATH_MAX];
        uint64_t claim;
        dev_t mounted = mount_state_get_device(&claim);

        text_copy(point, sizeof(point), params->directory);
        resolve_path(point);
        subtree_set_mount_point(point);
        if (mounted) {
                params->device_number = mounted;
                params->claim = claim;
                layers_resolve_mount_source(params);
        }
        /* Without a device number, the device has never existed on this node, and there is nothing to
         * unmount. A repair may continue, because no other node gets the group meanwhile (rule 51). */
        if (params->device_number && !mount_is_repair_running(params)) {
                if (luks_is_configured(params))
                        layers_close_crypttab_mapping(params);
                force_unmount(params, 0);
                layers_close_luks_and_lvm(params);
        }
        if (params->claim) {
                claim_renewer_stop(params);
                if (!mount_state_find_shared_disk_key(params))
                        claim_release(params);
        }
        mount_state_write("");
}
