/* The start action of haven-mount. It reserves the disk, opens the LVM and LUKS layers, checks the file
 * system if necessary, and mounts it. */
#include "resource/agent/agent.h"
#include "base/system/mount_visibility.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/mount/extfs.h"
#include "resource/mount/layers.h"
#include "resource/mount/disk_heartbeat.h"
#include "resource/mount/mount.h"
#include "resource/mount/reservation.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LATE_MAX 30 /* Seconds to wait for the device, since network disks can appear late. */

/* Waits until the device exists, or until LVM reports that it is a logical volume. An inactive volume has no
 * device node yet. It is activated later, once this node holds the reservation or disk heartbeat. */
static void wait_for_device(struct work *w, struct volume *v)
{
        struct stat st;

        for (int i = 0; stat(w->device, &st) == -1; i++) {
                int error = errno;
                if (i % 5 == 0 && volume_find(w->device, v))
                        return;
                if (error != ENOENT || i == LATE_MAX * 5)
                        fail(AGENT_ARGUMENTS, "cannot find the device %s: %s", w->device, strerror(error));
                usleep(200000);
        }
        if (!S_ISBLK(st.st_mode))
                fail(AGENT_ARGUMENTS, "%s is not a block device%s", w->device,
                     S_ISREG(st.st_mode) ? " but a regular file; attach it to a loop device with losetup"
                                         : "");
        w->number = st.st_rdev;
        layers_find(w);
}

/* Returns true if the device is already mounted on the mount point. Fails if another mount is in the way,
 * which the operator must resolve. */
static bool is_there(const struct work *w)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
        const struct mount_entry *at = cover_visible_at(&t, w->directory), *of = mount_of(&t, w->number);
        bool is = at && mount_is_of(at, w->number);
        const struct mount_entry *below = is ? NULL : cover_visible_below(&t, w->directory);
        if (!is && of)
                fail(AGENT_FAILED, "%s is already mounted on %s, outside of haven; run 'umount %s'",
                     w->device, of->point, of->point);
        if (!is && at)
                fail(AGENT_FAILED, "the mount point %s is already in use by %s; run 'umount %s'",
                     w->directory, at->source, w->directory);
        if (below)
                fail(AGENT_FAILED,
                     "mounting on %s would hide %s, which is mounted on %s; unmount that file system first, or choose another mount point",
                     w->directory, below->source, below->point);
        if (is && (text_has_word(at->super, "ro") || text_has_word(at->options, "ro")))
                fail(AGENT_FAILED, "%s is already mounted read-only, outside of haven; run 'umount %s'",
                     w->directory, w->directory);
        mount_table_free(&t);
        return is;
}

/* Opens the device exclusively. This fails if anything else on this machine uses it, including mounts in
 * other namespaces, volumes and swap. */
static int open_device(const struct work *w)
{
        int read_only = 0, fd = open(w->source, O_RDONLY | O_EXCL | O_DIRECT | O_CLOEXEC);
        char who[2 * NAME_MAX + 100];

        if (fd == -1 && errno == EBUSY && above_describe(w->number, who, sizeof(who)))
                fail(AGENT_FAILED, "%s is in use on this node: %s", w->device, who);
        if (fd == -1 && errno == EBUSY)
                fail(AGENT_FAILED,
                     "%s is in use on this node, although no mount of it is visible; check whether a container, a RAID array or swap uses it",
                     w->device);
        if (fd == -1)
                fail(AGENT_FAILED, "cannot open %s: %s", w->device, strerror(errno));
        if (ioctl(fd, BLKROGET, &read_only) == 0 && read_only)
                fail(AGENT_ARGUMENTS,
                     "%s is write-protected; make the disk writable on the storage system or with 'blockdev --setrw'",
                     w->device);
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
static int open_disk(struct work *w, struct volume *v)
{
        if (!v->name[0])
                (void)volume_find(w->device, v);
        layers_close(w);
        if (!v->name[0])
                return open_device(w);
        if (w->claim && !w->lease[0])
                w->number = volume_disk(v);
        return -1;
}

/* Converts the progress of e2fsck to a percentage, with e2fsck's own weights. The first pass reads all inodes
 * and takes the longest. */
static int percent(unsigned pass, unsigned long at, unsigned long all)
{
        static const unsigned begins[] = {0, 70, 90, 92, 95, 100};

        if (pass < 1 || pass > 5 || all == 0 || at > all)
                return 0;
        return (int)(begins[pass - 1] + (begins[pass] - begins[pass - 1]) * at / all);
}

/* Forks a process that copies the progress of e2fsck into the record until the pipe `progress` is closed. */
static pid_t follow(const int progress[static 2])
{
        char line[256], text[32];
        unsigned long at, all;
        unsigned pass;
        pid_t pid = fork();

        if (pid != 0)
                return pid;
        close(progress[1]);
        FILE *from = fdopen(progress[0], "r");
        while (from && fgets(line, sizeof(line), from))
                if (sscanf(line, "%u %lu %lu", &pass, &at, &all) == 3) {
                        snprintf(text, sizeof(text), "checking %d%%", percent(pass, at, all));
                        record_write(text);
                }
        _exit(0);
}

/* Runs e2fsck, and fails unless the file system is clean afterwards. Exit statuses 1 to 3 mean that e2fsck
 * has repaired all errors. A higher status means that an operator must repair the file system. */
static void check(const struct work *w)
{
        char said[SAID], to[16];
        char *argv[] = {"/sbin/e2fsck", "-p", "-C", to, (char *)w->source, NULL};
        int progress[2];

        record_write("checking");
        tell("%s needs a file system check; running e2fsck -p", w->device);
        if (pipe(progress) == -1)
                fail(AGENT_FAILED, "cannot create a pipe for the progress of e2fsck: %s", strerror(errno));
        pid_t reader = follow(progress);
        snprintf(to, sizeof(to), "%d", progress[1]);
        close(progress[0]);
        int status = run(argv, said);
        close(progress[1]);
        while (reader != -1 && waitpid(reader, NULL, 0) == -1 && errno == EINTR)
                ;
        record_mounted(w);
        if (status > 3)
                fail(AGENT_ARGUMENTS,
                     "%s has errors that cannot be repaired automatically; run 'e2fsck %s' (the automatic check reported: %s)",
                     w->device, w->device, said);
        tell("file system check finished: %s", said);
}

/* Fails with a specific message if the cause of a failed mount can be identified, because the message of
 * mount(8) lists many possible causes. */
static void explain(const struct work *w, const char *said)
{
        int fd = open(w->source, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (strstr(said, "crypto_LUKS"))
                fail(AGENT_ARGUMENTS,
                     "%s is encrypted with LUKS; specify its key file in the filesystem section, such as 'key = /etc/haven/disk.key'",
                     w->device);
        if (strstr(said, "LVM2_member"))
                fail(AGENT_ARGUMENTS,
                     "%s is an LVM physical volume; specify the logical volume instead, in the form device = /dev/GROUP/NAME",
                     w->device);
        if (fd != -1 && lease_is_blank(fd))
                fail(AGENT_ARGUMENTS,
                     "%s contains no file system; create one from a single node, for example with "
                     "'mkfs.ext4 -O mmp %s'",
                     w->device, w->device);
        if (fd != -1)
                close(fd);
}

/* Mounts the file system. The option -w keeps mount(8) from retrying read-only if the disk refuses writes.
 * Even a read-only mount would replay the journal of a file system that another node may be writing, and none
 * of the protections against a second mount would detect that. */
static void mount_it(const struct work *w)
{
        char said[SAID];
        char *argv[10];
        int n = 0;

        argv[n++] = "/bin/mount";
        argv[n++] = "-w";
        if (w->type[0]) {
                argv[n++] = "-t";
                argv[n++] = (char *)w->type;
        }
        if (w->options[0]) {
                argv[n++] = "-o";
                argv[n++] = (char *)w->options;
        }
        argv[n++] = "--";
        argv[n++] = (char *)w->source;
        argv[n++] = (char *)w->directory;
        argv[n] = NULL;
        if (run(argv, said) == 0)
                return;
        if (!privilege_has(CAP_SYS_ADMIN)) {
                char cause[PRIVILEGE_TEXT];

                fail(AGENT_FAILED, "cannot mount %s: %s", w->device,
                     privilege_explain(CAP_SYS_ADMIN, -EPERM, cause));
        }
        explain(w, said);
        char *more = strstr(said, "dmesg(1)"); /* Cut off the generic hint about dmesg. */
        if (more)
                *more = '\0';
        fail(AGENT_FAILED, "%s", said[0] ? said : "mount failed without an error message; see dmesg");
}

/* Adopts a file system that an earlier start has already mounted. Fails if the reservation has been lost in
 * the meantime. The reservation must not be acquired again in that case, because this kernel may hold
 * unwritten data that is older than what another node has written since. */
static void go_on(struct work *w)
{
        struct held held = {0};
        char who[RESERVATION_WHO];
        uint64_t wanted = w->claim, had;

        (void)record_device(&had);
        if (wanted && !had)
                fail(AGENT_FAILED,
                     "%s was mounted on %s outside of haven, without the configured protection against a second mount (setting 'guard'); run 'umount %s'",
                     w->device, w->directory, w->directory);
        w->claim = had && wanted ? had : wanted;
        if (w->claim && claim_hold(w, &held, who) == RESERVATION_LOST)
                fail(AGENT_FAILED,
                     "%s is mounted on this node, but its disk now belongs to %s; this node must no longer write to the disk",
                     w->directory, who);
        record_mounted(w);
        if (w->claim && !keeper_runs(w))
                keeper_start(w);
}

void start(struct work *w)
{
        char guard[GUARD_TEXT];
        struct volume volume = {0};
        struct ext e;

        wait_for_device(w, &volume);
        if (is_there(w)) {
                go_on(w);
                return;
        }
        if (crypt_is_wanted(w))
                above_close(w);
        int fd = open_disk(w, &volume);
        uint64_t shared = record_claim_of_neighbor(w);
        /* Another file system of the group is mounted from the same disk. Use its key, because a new key
         * would replace the one that it relies on. */
        if (shared)
                w->claim = shared;
        /* Write the record before reserving or mounting, so that a stop can undo both even if this process is
         * killed. */
        record_mounted(w);
        if (w->claim)
                claim_take(w);
        if (volume.name[0] || crypt_is_wanted(w)) {
                if (fd != -1)
                        close(fd);
                layers_open(w, &volume);
                fd = open_device(w);
        }
        /* Drop cached blocks, which may be older than what another node has written since. */
        (void)ioctl(fd, BLKFLSBUF, 0);
        guard_pass(w, fd, guard);
        bool asks = ext_read(fd, &e) && e.asks_for_check;
        close(fd);
        if (asks)
                check(w);
        /* Check again, because another group may have mounted something during a long e2fsck. */
        if (!is_there(w))
                mount_it(w);
        if (!is_there(w))
                fail(AGENT_FAILED,
                     "%s is not mounted, although mount reported success; check dmesg, and whether systemd or another program unmounts it",
                     w->directory);
        if (w->claim)
                keeper_start(w);
        printf("haven-state:%s\n", guard);
}
