/* The readiness check of haven-mount, for a file system that is not mounted on this node. Another node may
 * have it mounted, so the device is only read, with O_DIRECT and without an exclusive open. The check ends at
 * the first problem. */
#include "resource/agent/agent.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "config/config.h"
#include "resource/mount/layers.h"
#include "resource/mount/disk_heartbeat.h"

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
#define HEAD     (68 * 1024)
#define LVM      "/sbin/lvm"
#define MODPROBE "/sbin/modprobe"

#define DEVICE      "filesystem-device-unusable"
#define MOUNT_POINT "filesystem-mount-point-unusable"
#define TYPE        "filesystem-type-unusable"
#define KEY         "filesystem-key-unusable"

#define NOT_READY(code, ...)                                                                                 \
        do {                                                                                                 \
                report_problem(code, "", __VA_ARGS__);                                                       \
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
static int read_head(const char *device, uint8_t *head)
{
        struct stat st;
        int read_only = 0;

        if (stat(device, &st) == -1)
                NOT_READY(DEVICE, "cannot find the device %s: %s", device, strerror(errno));
        if (!S_ISBLK(st.st_mode))
                NOT_READY(DEVICE, "%s is not a block device", device);
        int fd = open(device, O_RDONLY | O_DIRECT | O_CLOEXEC);
        if (fd == -1)
                NOT_READY(DEVICE, "cannot open %s: %s", device, strerror(errno));
        if (ioctl(fd, BLKROGET, &read_only) == 0 && read_only)
                NOT_READY(DEVICE, "%s is write-protected", device);
        ssize_t n = pread(fd, head, HEAD, 0);
        if (n == HEAD)
                return fd;
        if (n != -1 || errno != EBADE)
                NOT_READY(DEVICE, "cannot read %s: %s", device,
                          n == -1 ? strerror(errno) : "the device returned no data");
        close(fd);
        return -1;
}

/* Returns true if `device` is an inactive logical volume, which has no device node until the start activates
 * it. With --readonly, LVM takes no locks. */
static bool is_inactive_volume(const char *device)
{
        char said[SAID],
                *argv[] = {LVM, "lvs", "--readonly", "--foreign", "-o", "lv_name", (char *)device, NULL};

        if (config_volume_group(device) == 0 || access(device, F_OK) == 0)
                return false;
        if (access(LVM, X_OK) == -1)
                NOT_READY(DEVICE, "%s does not exist; if it is a logical volume, install the package lvm2",
                          device);
        if (run(argv, said) != 0)
                NOT_READY(DEVICE, "%s does not exist, and LVM does not find such a volume: %s", device, said);
        return true;
}

/* Returns the type of the file system on the device, or "" if it is unknown. */
static const char *check_device(const struct work *w, uint8_t *head, bool test_key)
{
        char user[2 * NAME_MAX + 100], said[SAID];
        const char *found = "";
        int fd = is_inactive_volume(w->device) ? -1 : read_head(w->device, head);

        if (fd == -1)
                return "";
        for (size_t i = 0; i < COUNT(signatures) && !found[0]; i++)
                if (memcmp(head + signatures[i].offset, signatures[i].magic, strlen(signatures[i].magic)) ==
                    0)
                        found = signatures[i].type;
        if (!found[0] && lease_is_blank(fd))
                NOT_READY(TYPE, "%s contains no file system; if the disk is new, create one with mkfs",
                          w->device);
        close(fd);
        if (crypt_is_wanted(w)) {
                if (strcmp(found, "LUKS") != 0)
                        NOT_READY(
                                TYPE,
                                "a key is configured, but %s is not encrypted with LUKS; correct 'device', or remove 'key' and 'key-command'",
                                w->device);
                if (test_key && !crypt_key_works(w, head, said))
                        NOT_READY(KEY, "cannot unlock %s with the key file %s: %s", w->device, w->key, said);
                return "";
        }
        if (strcmp(found, "LUKS") == 0)
                NOT_READY(TYPE,
                          "%s is encrypted with LUKS, but no key is configured; set 'key' or 'key-command'",
                          w->device);
        if (strcmp(found, "LVM") == 0)
                NOT_READY(
                        TYPE,
                        "%s is an LVM physical volume, not a file system; set 'device' to the logical volume, in the form /dev/GROUP/NAME",
                        w->device);
        if (above_describe(w->number, user, sizeof(user)))
                NOT_READY(DEVICE, "%s is in use on this node: %s", w->device, user);
        return found;
}

/* --- The file system type --- */

static bool kernel_lists(const char *type)
{
        char line[128], wanted[128];
        bool listed = false;
        FILE *f = fopen("/proc/filesystems", "re");

        if (!f)
                NOT_READY(TYPE, "cannot read /proc/filesystems: %s; check that /proc is mounted",
                          strerror(errno));
        text_format(wanted, sizeof(wanted), "\t%s\n", type);
        while (!listed && fgets(line, sizeof(line), f))
                listed = strstr(line, wanted);
        fclose(f);
        return listed;
}

/* Returns true if a kernel module for the file system `type` can be loaded. Also returns true if that cannot
 * be tested because /lib/modules or modprobe is missing. This is the case in a container, whose host loads
 * the modules. */
static bool can_load(const char *type)
{
        char alias[128], said[SAID], *argv[] = {MODPROBE, "--dry-run", alias, NULL};

        if (access("/proc/modules", F_OK) == -1)
                return false;
        text_format(alias, sizeof(alias), "fs-%s", type);
        return access("/lib/modules", F_OK) == -1 || access(MODPROBE, X_OK) == -1 || run(argv, said) == 0;
}

static void check_type(const struct work *w, const char *found)
{
        bool is_configured = w->type[0] && strcmp(w->type, "auto") != 0 && !strpbrk(w->type, ",.");
        const char *type = is_configured ? w->type : found;
        char helper[PATH_MAX];

        if (!type[0])
                return;
        /* Compare only three letters, because ext2, ext3 and ext4 have the same signature. */
        if (found[0] && strncmp(type, found, 3) != 0)
                NOT_READY(TYPE, "%s contains a file system of type %s, but the configured type is %s",
                          w->device, found, type);
        text_format(helper, sizeof(helper), "/sbin/mount.%s", type);
        if (!kernel_lists(type) && access(helper, X_OK) == -1 && !can_load(type))
                NOT_READY(TYPE,
                          "the running kernel does not support %s file systems, and has no module for them",
                          type);
}

/* --- The mount point --- */

/* Checks that the start could create the missing mount point, together with its parents. */
static void check_creatable(const char *directory)
{
        char path[PATH_MAX];
        struct stat st;

        text_copy(path, sizeof(path), directory);
        while (path[0] && lstat(path, &st) == -1)
                *strrchr(path, '/') = '\0';
        if (access(path[0] ? path : "/", W_OK) == -1)
                NOT_READY(MOUNT_POINT, "cannot create the mount point %s: %s", directory,
                          errno == ENOENT ? "its path contains a dangling symbolic link" : strerror(errno));
}

/* Checks that nothing else is mounted on `directory`. The function reads only the mount table. Call it before
 * accessing the directory, because a file system that is mounted there might hang. */
static void check_unused(const struct work *w, const char *directory)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                NOT_READY(MOUNT_POINT, "cannot read the mount table: %s; check that /proc is mounted",
                          strerror(-error));
        const struct mount_entry *at = cover_visible_at(&t, directory);
        if (at && !(w->number && mount_is_of(at, w->number)))
                NOT_READY(MOUNT_POINT, "the mount point %s is already in use by %s", directory, at->source);
        mount_table_free(&t);
}

static void check_mount_point(const struct work *w)
{
        char real[PATH_MAX];
        struct stat st;

        check_unused(w, w->directory);
        if (!realpath(w->directory, real) || stat(real, &st) == -1) {
                if (errno != ENOENT)
                        NOT_READY(MOUNT_POINT, "cannot use the mount point %s: %s", w->directory,
                                  strerror(errno));
                check_creatable(w->directory);
                return;
        }
        if (!S_ISDIR(st.st_mode))
                NOT_READY(MOUNT_POINT, "the mount point %s is not a directory", w->directory);
        if (strcmp(real, w->directory) != 0)
                check_unused(w, real);
}

void ready_check(const struct work *w, bool device_comes_later, bool mount_point_comes_later, bool test_key)
{
        static _Alignas(4096) uint8_t head[HEAD];

        check_type(w, device_comes_later ? "" : check_device(w, head, test_key));
        int fd = w->lease[0] && !device_comes_later ? read_head(w->lease, head) : -1;
        if (fd != -1)
                close(fd);
        if (!mount_point_comes_later)
                check_mount_point(w);
}
