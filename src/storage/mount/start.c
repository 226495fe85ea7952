/* The start action of haven-mount. It reserves the disk, opens the LVM and LUKS layers, checks the file
 * system if necessary, and mounts it. */
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/system/mount_visibility.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/disk_heartbeat.h"
#include "storage/mount/extfs.h"
#include "storage/mount/layers.h"
#include "storage/mount/mount.h"
#include "storage/mount/reservation.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define DEVICE_WAIT_S 30 /* Seconds to wait for the device, since network disks can appear late. */

/* Waits until the device exists, or until LVM reports that it is a logical volume. An inactive volume has no
 * device node yet. It is activated later, once this node holds the reservation or disk heartbeat. */
static void wait_for_device(struct mount_params *params, struct logical_volume *v)
{
        struct stat st;

        for (int i = 0; stat(params->device, &st) == -1; i++) {
                int error = errno;
                if (i % 5 == 0 && logical_volume_find(params->device, v))
                        return;
                if (error != ENOENT || i == DEVICE_WAIT_S * 5)
                        agent_fail(AGENT_INVALID_ARGUMENTS, "cannot find the device %s: %s", params->device,
                                   strerror(error));
                usleep(200000);
        }
        if (!S_ISBLK(st.st_mode))
                agent_fail(AGENT_INVALID_ARGUMENTS, "%s is not a block device%s", params->device,
                           S_ISREG(st.st_mode)
                                   ? " but a regular file; attach it to a loop device with losetup"
                                   : "");
        params->device_number = st.st_rdev;
        layers_resolve_mount_source(params);
}

/* Returns true if the device is already mounted on the mount point. Fails if another mount is in the way,
 * which the operator must resolve. */
static bool is_already_mounted(const struct mount_params *params)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                agent_fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
        const struct mount_entry *at = mount_find_visible_at(&t, params->directory),
                                 *of = mount_find_by_device(&t, params->device_number);
        bool is = at && mount_matches_device(at, params->device_number);
        const struct mount_entry *below = is ? nullptr : mount_find_visible_below(&t, params->directory);
        if (!is && of)
                agent_fail(AGENT_FAILED, "%s is already mounted on %s, outside of haven; run 'umount %s'",
                           params->device, of->point, of->point);
        if (!is && at)
                agent_fail(AGENT_FAILED, "the mount point %s is already in use by %s; run 'umount %s'",
                           params->directory, at->source, params->directory);
        if (below)
                agent_fail(
                        AGENT_FAILED,
                        "mounting on %s would hide %s, which is mounted on %s; unmount that file system first, or choose another mount point",
                        params->directory, below->source, below->point);
        if (is && (text_list_contains(at->super_options, "ro") || text_list_contains(at->options, "ro")))
                agent_fail(AGENT_FAILED, "%s is already mounted read-only, outside of haven; run 'umount %s'",
                           params->directory, params->directory);
        mount_table_free(&t);
        return is;
}

/* Opens the device exclusively. This fails if anything else on this machine uses it, including mounts in
 * other namespaces, volumes and swap. */
static int open_exclusively(const struct mount_params *params)
{
        int read_only = 0, fd = open(params->source, O_RDONLY | O_EXCL | O_DIRECT | O_CLOEXEC);
        char who[2 * NAME_MAX + 100];

        if (fd == -1 && errno == EBUSY &&
            layers_describe_upper_device(params->device_number, who, sizeof(who)))
                agent_fail(AGENT_FAILED, "%s is in use on this node: %s", params->device, who);
        if (fd == -1 && errno == EBUSY)
                agent_fail(
                        AGENT_FAILED,
                        "%s is in use on this node, although no mount of it is visible; check whether a container, a RAID array or swap uses it",
                        params->device);
        if (fd == -1)
                agent_fail(AGENT_FAILED, "cannot open %s: %s", params->device, strerror(errno));
        if (ioctl(fd, BLKROGET, &read_only) == 0 && read_only)
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "%s is write-protected; make the disk writable on the storage system or with 'blockdev --setrw'",
                        params->device);
        /* Flush the kernel's cache of the device before the disk is reserved. The cache may hold writes from
         * an earlier mount on this node. The disk rejects those outdated writes at this point, but would
         * accept them under a new reservation. */
        (void)ioctl(fd, BLKFLSBUF, 0);
        return fd;
}

/* Prepares the disk before it is reserved. Closes any LUKS mapping or logical volume that is still open,
 * because another node may have changed the data since it was opened. Returns a descriptor of the disk,
 * opened exclusively. Returns -1 for a logical volume, whose disk cannot be opened exclusively because other
 * volumes may be using it. */
static int prepare_disk(struct mount_params *params, struct logical_volume *v)
{
        if (!v->name[0])
                (void)logical_volume_find(params->device, v);
        layers_close_luks_and_lvm(params);
        if (!v->name[0])
                return open_exclusively(params);
        if (params->claim && !params->lease[0])
                params->device_number = logical_volume_get_disk(v);
        return -1;
}

/* Converts the progress of e2fsck to a percentage, with e2fsck's own weights. The first pass reads all inodes
 * and takes the longest. */
static int fsck_progress_percent(unsigned pass, unsigned long at, unsigned long all)
{
        static const unsigned begins[] = {0, 70, 90, 92, 95, 100};

        if (pass < 1 || pass > 5 || all == 0 || at > all)
                return 0;
        return (int)(begins[pass - 1] + (begins[pass] - begins[pass - 1]) * at / all);
}

/* Runs in a child, and copies the progress of e2fsck into the resource's state file until the pipe is closed. */
static int copy_fsck_progress(const void *user)
{
        const int *progress = user;
        char line[256], text[32];
        unsigned long at, all;
        unsigned pass;

        close(progress[1]);
        FILE *from = fdopen(progress[0], "r");
        while (from && fgets(line, sizeof(line), from))
                if (sscanf(line, "%u %lu %lu", &pass, &at, &all) == 3) {
                        snprintf(text, sizeof(text), "checking %d%%", fsck_progress_percent(pass, at, all));
                        mount_state_write(text);
                }
        if (from)
                fclose(from);
        return 0;
}

/* Ends the start, but leaves the disk reserved and its layers open for the operator (rule 51). */
[[noreturn]] static void request_repair(const struct mount_params *params)
{
        if (params->claim)
                claim_renewer_start(params);
        printf("haven-repair:e2fsck %s\n", params->source);
        agent_fail(AGENT_INVALID_ARGUMENTS, "%s has errors that cannot be repaired automatically",
                   params->device);
}

/* Runs e2fsck, and fails unless the file system is clean afterwards. Exit statuses 1 to 3 mean that e2fsck
 * has repaired all errors. With 4 to 7 and 12, errors are left. Otherwise the check itself has failed. */
static void run_fsck(const struct mount_params *params)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE], to[16];
        char *argv[] = {"/sbin/e2fsck", "-p", "-C", to, (char *)params->source, nullptr};
        int progress[2];

        mount_state_write("checking");
        agent_log_event("%s needs a file system check; running e2fsck -p", params->device);
        if (pipe(progress) == -1)
                agent_fail(AGENT_FAILED, "cannot create a pipe for the progress of e2fsck: %s",
                           strerror(errno));
        pid_t reader = child_fork(copy_fsck_progress, progress);
        snprintf(to, sizeof(to), "%d", progress[1]);
        close(progress[0]);
        int status = mount_run_program(argv, message);
        close(progress[1]);
        (void)child_wait(reader);
        mount_state_set_mounted(params);
        if (status > 7 && status != 12)
                agent_fail(AGENT_INVALID_ARGUMENTS, "cannot check the file system on %s: %s", params->device,
                           message);
        agent_log_event("file system check finished: %s", message);
        if (status > 3)
                request_repair(params);
}

/* Fails with a specific message if the cause of a failed mount can be identified, because the message of
 * mount(8) lists many possible causes. */
static void diagnose_mount_failure(const struct mount_params *params, const char *message)
{
        auto_close int fd = open(params->source, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (strstr(message, "crypto_LUKS"))
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "%s is encrypted with LUKS; specify its key file in the filesystem section, such as 'key = /etc/haven/disk.key'",
                        params->device);
        if (strstr(message, "LVM2_member"))
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "%s is an LVM physical volume; specify the logical volume instead, in the form device = /dev/GROUP/NAME",
                        params->device);
        if (fd != -1 && mount_is_device_blank(fd))
                agent_fail(AGENT_INVALID_ARGUMENTS,
                           "%s contains no file system; create one from a single node, for example with "
                           "'mkfs.ext4 -O mmp %s'",
                           params->device, params->device);
}

/* Mounts the file system. The option -w keeps mount(8) from retrying read-only if the disk refuses writes.
 * Even a read-only mount would replay the journal of a file system that another node may be writing, and none
 * of the protections against a second mount would detect that. */
static void mount_file_system(const struct mount_params *params)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE];
        char *argv[10];
        int n = 0;

        argv[n++] = "/bin/mount";
        argv[n++] = "-w";
        if (params->type[0]) {
                argv[n++] = "-t";
                argv[n++] = (char *)params->type;
        }
        if (params->options[0]) {
                argv[n++] = "-o";
                argv[n++] = (char *)params->options;
        }
        argv[n++] = "--";
        argv[n++] = (char *)params->source;
        argv[n++] = (char *)params->directory;
        argv[n] = nullptr;
        if (mount_run_program(argv, message) == 0)
                return;
        if (!privilege_has_capability(CAP_SYS_ADMIN)) {
                char cause[PRIVILEGE_TEXT_SIZE];

                agent_fail(AGENT_FAILED, "cannot mount %s: %s", params->device,
                           privilege_explain_error(CAP_SYS_ADMIN, -EPERM, cause));
        }
        diagnose_mount_failure(params, message);
        char *more = strstr(message, "dmesg(1)"); /* Cut off the generic hint about dmesg. */
        if (more)
                *more = '\0';
        agent_fail(AGENT_FAILED, "%s",
                   message[0] ? message : "mount failed without an error message; see dmesg");
}

/* Adopts a file system that an earlier start has already mounted. Fails if the reservation has been lost in
 * the meantime. The reservation must not be acquired again in that case, because this kernel may hold
 * unwritten data that is older than what another node has written since. */
static void adopt_existing_mount(struct mount_params *params)
{
        struct claim_renewal_state held = {0};
        char who[RESERVATION_OWNER_NAME_SIZE];
        uint64_t wanted = params->claim, had;

        (void)mount_state_get_device(&had);
        if (wanted && !had)
                agent_fail(
                        AGENT_FAILED,
                        "%s was mounted on %s outside of haven, without the configured protection against a second mount (setting 'guard'); run 'umount %s'",
                        params->device, params->directory, params->directory);
        params->claim = had && wanted ? had : wanted;
        if (params->claim && claim_renew(params, &held, who) == RESERVATION_LOST)
                agent_fail(
                        AGENT_FAILED,
                        "%s is mounted on this node, but its disk now belongs to %s; this node must no longer write to the disk",
                        params->directory, who);
        mount_state_set_mounted(params);
        if (params->claim && !claim_renewer_is_running(params))
                claim_renewer_start(params);
}

void mount_action_start(struct mount_params *params)
{
        char guard[MOUNT_PROTECTION_TEXT_SIZE];
        struct logical_volume volume = {0};
        struct extfs_state e;

        wait_for_device(params, &volume);
        if (is_already_mounted(params)) {
                adopt_existing_mount(params);
                return;
        }
        if (mount_is_repair_running(params)) {
                params->claim = 0; /* A new reservation could abort the repair's requests. */
                request_repair(params);
        }
        if (luks_is_configured(params))
                layers_close_crypttab_mapping(params);
        int fd = prepare_disk(params, &volume);
        uint64_t shared = mount_state_find_shared_disk_key(params);
        /* Another file system of the group is already mounted from the same disk. Reuse its reservation key,
         * because registering a new key would replace the existing one. */
        if (shared)
                params->claim = shared;
        /* Write the state file before reserving or mounting, so that a stop can undo both even if this
         * process is killed. */
        mount_state_set_mounted(params);
        if (params->claim)
                claim_acquire(params);
        if (volume.name[0] || luks_is_configured(params)) {
                cleanup_close(&fd);
                layers_open_lvm_and_luks(params, &volume);
                fd = open_exclusively(params);
        }
        /* Drop cached blocks, which may be older than what another node has written since. */
        (void)ioctl(fd, BLKFLSBUF, 0);
        if (params->awaits_repair) {
                close(fd);
                request_repair(params);
        }
        mount_check_not_mounted_elsewhere(params, fd, guard);
        bool asks = extfs_read_state(fd, &e) && e.needs_fsck;
        close(fd);
        if (asks)
                run_fsck(params);
        /* Check again, because another group may have mounted something during a long e2fsck. */
        if (!is_already_mounted(params))
                mount_file_system(params);
        if (!is_already_mounted(params))
                agent_fail(
                        AGENT_FAILED,
                        "%s is not mounted, although mount reported success; check dmesg, and whether systemd or another program unmounts it",
                        params->directory);
        if (params->claim)
                claim_renewer_start(params);
        printf("haven-state:%s\n", guard);
}
