/* The readiness check of haven-mount, for a file system that is not mounted on this node. Another node may
 * have it mounted, so the device is only read, with O_DIRECT and without an exclusive open. The check ends at
 * the first problem. */
#include "base/cleanup.h"
#include "base/file.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "config/config.h"
#include "resource/agent/agent.h"
#include "storage/mount/disk_heartbeat.h"
#include "storage/mount/layers.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bytes to read from the start of the device, enough to include every entry of `signatures`. */
#define HEADER_BYTES  (68 * 1024)
#define LVM_PATH      "/sbin/lvm"
#define MODPROBE_PATH "/sbin/modprobe"

#define PROBLEM_DEVICE      "filesystem-device-unusable"
#define PROBLEM_MOUNT_POINT "filesystem-mount-point-unusable"
#define PROBLEM_FS_TYPE     "filesystem-type-unusable"
#define PROBLEM_KEY         "filesystem-key-unusable"

#define FAIL_NOT_READY(code, ...)                                                                            \
        do {                                                                                                 \
                agent_report_problem(code, "", __VA_ARGS__);                                                 \
                exit(AGENT_FAILED);                                                                          \
        } while (0)

static const struct {
        const char *type;
        size_t offset;
        const char *magic;
} signatures[] = {
        {"LUKS", 0, "LUKS\xba\xbe"},    {"xfs", 0, "XFSB"},          {"LVM", 512, "LABELONE"},
        {"btrfs", 0x10040, "_BHRfS_M"}, {"ext4", 0x438, "\x53\xef"},
};

/* --- The device --- */

/* Reads the first bytes of the device into `head` and returns the open descriptor. Returns -1 if another
 * node's SCSI reservation forbids reading. */
static int read_device_header(const char *device, uint8_t *head)
{
        struct stat st;
        int read_only = 0;

        if (stat(device, &st) == -1)
                FAIL_NOT_READY(PROBLEM_DEVICE, "cannot find the device %s: %s", device, strerror(errno));
        if (!S_ISBLK(st.st_mode))
                FAIL_NOT_READY(PROBLEM_DEVICE, "%s is not a block device", device);
        auto_close int fd = open(device, O_RDONLY | O_DIRECT | O_CLOEXEC);
        if (fd == -1)
                FAIL_NOT_READY(PROBLEM_DEVICE, "cannot open %s: %s", device, strerror(errno));
        if (ioctl(fd, BLKROGET, &read_only) == 0 && read_only)
                FAIL_NOT_READY(PROBLEM_DEVICE, "%s is write-protected", device);
        ssize_t n = pread(fd, head, HEADER_BYTES, 0);
        if (n == HEADER_BYTES)
                return take_fd(&fd);
        if (n != -1 || errno != EBADE)
                FAIL_NOT_READY(PROBLEM_DEVICE, "cannot read %s: %s", device,
                               n == -1 ? strerror(errno) : "the device returned no data");
        return -1;
}

/* Returns true if `device` is an inactive logical volume, which has no device node until the start activates
 * it. With --readonly, LVM takes no locks. */
static bool is_inactive_volume(const char *device)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE], *argv[] = {LVM_PATH, "lvs",     "--readonly",   "--foreign",
                                                            "-o",     "lv_name", (char *)device, nullptr};

        if (config_lvm_prefix_length(device) == 0 || access(device, F_OK) == 0)
                return false;
        if (access(LVM_PATH, X_OK) == -1)
                FAIL_NOT_READY(PROBLEM_DEVICE,
                               "%s does not exist; if it is a logical volume, install the package lvm2",
                               device);
        if (mount_run_program(argv, message) != 0)
                FAIL_NOT_READY(PROBLEM_DEVICE, "%s does not exist, and LVM does not find such a volume: %s",
                               device, message);
        return true;
}

/* Checks that the device is usable, and exits with a problem report if not. Returns the type of the file
 * system on the device, or "" if the type is unknown. */
static const char *check_device(const struct mount_params *params, uint8_t *head, bool test_key)
{
        char user[2 * NAME_MAX + 100], message[MOUNT_PROGRAM_OUTPUT_SIZE];
        const char *found = "";
        int fd = is_inactive_volume(params->device) ? -1 : read_device_header(params->device, head);

        if (fd == -1)
                return "";
        for (size_t i = 0; i < ARRAY_SIZE(signatures) && !found[0]; i++)
                if (memcmp(head + signatures[i].offset, signatures[i].magic, strlen(signatures[i].magic)) ==
                    0)
                        found = signatures[i].type;
        if (!found[0] && mount_is_device_blank(fd))
                FAIL_NOT_READY(PROBLEM_FS_TYPE,
                               "%s contains no file system; if the disk is new, create one with mkfs",
                               params->device);
        close(fd);
        if (luks_is_configured(params)) {
                if (strcmp(found, "LUKS") != 0)
                        FAIL_NOT_READY(
                                PROBLEM_FS_TYPE,
                                "a key is configured, but %s is not encrypted with LUKS; correct 'device', or remove 'key' and 'key-command'",
                                params->device);
                if (test_key && !luks_test_key(params, head, message))
                        FAIL_NOT_READY(PROBLEM_KEY, "cannot unlock %s with the key file %s: %s",
                                       params->device, params->key, message);
                return "";
        }
        if (strcmp(found, "LUKS") == 0)
                FAIL_NOT_READY(
                        PROBLEM_FS_TYPE,
                        "%s is encrypted with LUKS, but no key is configured; set 'key' or 'key-command'",
                        params->device);
        if (strcmp(found, "LVM") == 0)
                FAIL_NOT_READY(
                        PROBLEM_FS_TYPE,
                        "%s is an LVM physical volume, not a file system; set 'device' to the logical volume, in the form /dev/GROUP/NAME",
                        params->device);
        if (layers_describe_upper_device(params->device_number, user, sizeof(user)))
                FAIL_NOT_READY(PROBLEM_DEVICE, "%s is in use on this node: %s", params->device, user);
        return found;
}

/* --- The file system type --- */

static bool is_fs_type_registered(const char *type)
{
        char line[128], wanted[128];
        bool listed = false;
        auto_fclose FILE *f = file_open_stream("/proc/filesystems");

        if (!f)
                FAIL_NOT_READY(PROBLEM_FS_TYPE,
                               "cannot read /proc/filesystems: %s; check that /proc is mounted",
                               strerror(errno));
        text_format(wanted, sizeof(wanted), "\t%s\n", type);
        while (!listed && fgets(line, sizeof(line), f))
                listed = strstr(line, wanted);
        return listed;
}

/* Returns true if a kernel module for the file system `type` can be loaded. Also returns true if that cannot
 * be tested because /lib/modules or modprobe is missing. This is the case in a container, whose host loads
 * the modules. */
static bool can_load_module(const char *type)
{
        char alias[128], message[MOUNT_PROGRAM_OUTPUT_SIZE],
                *argv[] = {MODPROBE_PATH, "--dry-run", alias, nullptr};

        if (access("/proc/modules", F_OK) == -1)
                return false;
        text_format(alias, sizeof(alias), "fs-%s", type);
        return access("/lib/modules", F_OK) == -1 || access(MODPROBE_PATH, X_OK) == -1 ||
               mount_run_program(argv, message) == 0;
}

static void check_fs_type(const struct mount_params *params, const char *found)
{
        bool is_configured =
                params->type[0] && strcmp(params->type, "auto") != 0 && !strpbrk(params->type, ",.");
        const char *type = is_configured ? params->type : found;
        char helper[PATH_MAX];

        if (!type[0])
                return;
        /* Compare only three letters, because ext2, ext3 and ext4 have the same signature. */
        if (found[0] && strncmp(type, found, 3) != 0)
                FAIL_NOT_READY(PROBLEM_FS_TYPE,
                               "%s contains a file system of type %s, but the configured type is %s",
                               params->device, found, type);
        text_format(helper, sizeof(helper), "/sbin/mount.%s", type);
        if (!is_fs_type_registered(type) && access(helper, X_OK) == -1 && !can_load_module(type))
                FAIL_NOT_READY(
                        PROBLEM_FS_TYPE,
                        "the running kernel does not support %s file systems, and has no module for them",
                        type);
}

/* --- The mount point --- */

/* Checks that the start could create the missing mount point, together with its parents. */
static void check_mount_point_creatable(const char *directory)
{
        char path[PATH_MAX];
        struct stat st;

        text_copy(path, sizeof(path), directory);
        while (path[0] && lstat(path, &st) == -1)
                *strrchr(path, '/') = '\0';
        if (access(path[0] ? path : "/", W_OK) == -1)
                FAIL_NOT_READY(PROBLEM_MOUNT_POINT, "cannot create the mount point %s: %s", directory,
                               errno == ENOENT ? "its path contains a dangling symbolic link"
                                               : strerror(errno));
}

/* Checks that nothing else is mounted on `directory`. The function reads only the mount table. Call it before
 * accessing the directory, because a file system that is mounted there might hang. */
static void check_nothing_mounted(const struct mount_params *params, const char *directory)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                FAIL_NOT_READY(PROBLEM_MOUNT_POINT,
                               "cannot read the mount table: %s; check that /proc is mounted",
                               strerror(-error));
        const struct mount_entry *at = mount_find_visible_at(&t, directory);
        if (at && !(params->device_number && mount_matches_device(at, params->device_number)))
                FAIL_NOT_READY(PROBLEM_MOUNT_POINT, "the mount point %s is already in use by %s", directory,
                               at->source);
        mount_table_free(&t);
}

static void check_mount_point(const struct mount_params *params)
{
        char real[PATH_MAX];
        struct stat st;

        check_nothing_mounted(params, params->directory);
        if (!realpath(params->directory, real) || stat(real, &st) == -1) {
                if (errno != ENOENT)
                        FAIL_NOT_READY(PROBLEM_MOUNT_POINT, "cannot use the mount point %s: %s",
                                       params->directory, strerror(errno));
                check_mount_point_creatable(params->directory);
                return;
        }
        if (!S_ISDIR(st.st_mode))
                FAIL_NOT_READY(PROBLEM_MOUNT_POINT, "the mount point %s is not a directory",
                               params->directory);
        if (strcmp(real, params->directory) != 0)
                check_nothing_mounted(params, real);
}

void mount_check_readiness(const struct mount_params *params, bool device_comes_later,
                           bool mount_point_comes_later, bool test_key)
{
        static alignas(4096) uint8_t head[HEADER_BYTES];

        check_fs_type(params, device_comes_later ? "" : check_device(params, head, test_key));
        int fd = params->lease[0] && !device_comes_later ? read_device_header(params->lease, head) : -1;
        cleanup_close(&fd);
        if (!mount_point_comes_later)
                check_mount_point(params);
}
