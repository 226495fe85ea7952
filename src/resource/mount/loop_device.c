/* The part of haven-mount that finds loop devices in sysfs and identifies their backing files. */
#include "resource/mount/loop_device.h"

#include "base/file.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/loop.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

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
        if (glob(pattern, 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc && loop->count < LOOP_DEVICES_MAX; i++) {
                read_line(found.gl_pathv[i], text, sizeof(text));
                if (sscanf(text, "%u:%u", &high, &low) == 2)
                        loop->device[loop->count++] = makedev(high, low);
        }
        globfree(&found);
}

void loop_device_for_each(const struct mount_subtree *s,
                          void (*found)(const struct loop_device *loop, void *user), void *user)
{
        glob_t all;

        if (s->count == 0 || glob(SYS_BLOCK_DIR "loop*/loop/backing_file", 0, NULL, &all) != 0)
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
                        found(&loop, user);
                }
                if (loop.fd != -1)
                        close(loop.fd);
        }
        globfree(&all);
}

int loop_device_detach(const struct loop_device *loop)
{
        return ioctl(loop->fd, LOOP_CLR_FD, 0) == 0 ? 0 : -errno;
}
