/* Reads the stack of block devices from sysfs, and asks file systems about fscrypt and quotas (disk_protection.h). */
#include "base/system/disk_protection.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <linux/dqblk_xfs.h>
#include <string.h>
#include <sys/quota.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define LVM_TIMEOUT        span_s(30)
#define SYSFS_PATH(device) PATH_FORMAT("/sys/dev/block/%u:%u", major(device), minor(device))

/* `sum` begins as ENCRYPTION_UNKNOWN. */
static enum encryption combine(enum encryption sum, enum encryption next)
{
        return sum == ENCRYPTION_UNKNOWN || sum == next ? next : ENCRYPTION_PARTIAL;
}

/* NOLINTBEGIN(misc-no-recursion): the kernel allows no cycle of devices. */
static enum encryption examine_stack(const char *sysfs)
{
        enum encryption sum = ENCRYPTION_UNKNOWN;
        char text[PATH_MAX];

        /* cryptsetup also makes devices that only verify their data. */
        if (file_read_line(PATH_FORMAT("%s/dm/uuid", sysfs), text, sizeof(text)) == 0 &&
            text_starts_with(text, "CRYPT-") && !text_starts_with(text, "CRYPT-INTEGRITY-") &&
            !text_starts_with(text, "CRYPT-VERITY-") && !text_starts_with(text, "CRYPT-SUBDEV-"))
                return ENCRYPTION_FULL;
        if (file_read_line(PATH_FORMAT("%s/loop/backing_file", sysfs), text, sizeof(text)) == 0)
                return encryption_of_directory(text);
        if (access(PATH_FORMAT("%s/partition", sysfs), F_OK) == 0)
                return examine_stack(PATH_FORMAT("%s/..", sysfs));
        auto_closedir DIR *below = opendir(PATH_FORMAT("%s/slaves", sysfs));
        for (const struct dirent *e; (e = directory_next(below));)
                sum = combine(sum, examine_stack(PATH_FORMAT("%s/slaves/%s", sysfs, e->d_name)));
        return sum == ENCRYPTION_UNKNOWN ? ENCRYPTION_NONE : sum;
}

enum encryption encryption_of_device(const char *device)
{
        struct stat st;

        return stat(device, &st) == 0 && S_ISBLK(st.st_mode) ? examine_stack(SYSFS_PATH(st.st_rdev))
                                                             : ENCRYPTION_NONE;
}

/* btrfs names its device only in the mount table. */
static enum encryption examine_mount(uint64_t id)
{
        enum encryption found = ENCRYPTION_NONE;
        struct mount_table t;

        if (mount_table_read("/proc/self/mountinfo", &t) != 0)
                return ENCRYPTION_UNKNOWN;
        for (const struct mount_entry *e = t.entry; e < t.entry + t.count; e++)
                if ((uint64_t)e->id == id && e->source[0] == '/')
                        found = encryption_of_device(e->source);
        mount_table_free(&t);
        return found;
}

enum encryption encryption_of_directory(const char *path)
{
        char copy[PATH_MAX], *existing = copy;
        struct statx st;

        text_copy(copy, sizeof(copy), path);
        for (; statx(AT_FDCWD, existing, 0, STATX_MNT_ID, &st) != 0; existing = dirname(existing))
                if (errno != ENOENT || !existing[1])
                        return ENCRYPTION_UNKNOWN;
        if (st.stx_attributes & STATX_ATTR_ENCRYPTED)
                return ENCRYPTION_FULL;
        return st.stx_dev_major == 0 ? examine_mount(st.stx_mnt_id)
                                     : examine_stack(SYSFS_PATH(makedev(st.stx_dev_major, st.stx_dev_minor)));
}
/* NOLINTEND(misc-no-recursion) */

enum encryption encryption_of_volume_group(const char *name)
{
        char *argv[] = {"/sbin/lvm",    "vgs", "--config", "devices { filter=[\"r|/dev/drbd.*|\"] }",
                        "--noheadings", "-o",  "pv_name",  (char *)name,
                        nullptr};
        enum encryption sum = ENCRYPTION_UNKNOWN;
        char output[8192], *rest = output;

        if (child_run_tool(argv, LVM_TIMEOUT, output, sizeof(output)) != 0)
                return ENCRYPTION_UNKNOWN;
        for (const char *line; (line = strsep(&rest, "\n"));)
                if (line[strspn(line, " ")] == '/')
                        sum = combine(sum, encryption_of_device(line + strspn(line, " ")));
        return sum;
}

bool encryption_is_used_in(const char *path)
{
        if (encryption_of_directory(path) != ENCRYPTION_NONE)
                return true;
        FTS *tree = fts_open((char *[]){(char *)path, nullptr},
                             FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_NOSTAT | FTS_XDEV, nullptr);
        bool found = !tree;
        struct statx st;

        for (const FTSENT *e; !found && (e = fts_read(tree));)
                found = e->fts_info == FTS_D && statx(AT_FDCWD, e->fts_accpath, 0, 0, &st) == 0 &&
                        st.stx_attributes & STATX_ATTR_ENCRYPTED;
        if (tree)
                fts_close(tree);
        return found;
}

/* All file systems answer this request of XFS. */
bool quotas_are_enforced(const char *path)
{
        auto_close int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        struct fs_quota_stat state = {0};

        return fd != -1 && syscall(SYS_quotactl_fd, fd, QCMD(Q_XGETQSTAT, USRQUOTA), 0, &state) == 0 &&
               state.qs_flags & (FS_QUOTA_UDQ_ENFD | FS_QUOTA_GDQ_ENFD | FS_QUOTA_PDQ_ENFD);
}
