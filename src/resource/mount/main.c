/* The haven-mount helper program, which implements the `filesystem` resource. It mounts, monitors and
 * unmounts the file system of a group.
 *
 * haven-core calls the program like an OCF agent, as `haven-mount start`, `stop` or `monitor`, with the
 * parameters in the environment. Any disk access can hang, and then blocks only this process. A hung process
 * keeps its lock until the kernel has finished the operation, so a stop never overtakes an earlier mount. */
#include "resource/agent/agent.h"
#include "base/system/mount_visibility.h"
#include "base/file.h"
#include "base/text.h"
#include "base/child/run.h"
#include "resource/mount/claim.h"
#include "resource/mount/holders.h"
#include "resource/mount/layers.h"
#include "resource/mount/mount.h"
#include "resource/mount/reservation.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#define BLOCK  4096
#define OUTPUT 65536 /* Buffer size for the output of a program. */

static int run_it(char *const *argv, int input, bool errors, char said[static SAID])
{
        static char all[OUTPUT];
        struct child_run r = {.argv = argv,
                              .limit = span_s(24 * 3600),
                              .errors = errors,
                              .input = input,
                              .output = all,
                              .size = sizeof(all)};
        int error = child_run(&r);

        if (error)
                text_format(all, sizeof(all), "%s: %s", argv[0], strerror(-error));
        size_t n = strlen(text_clean(all));
        while (n > 0 && all[n - 1] == ' ')
                all[--n] = '\0';
        text_copy(said, SAID, all + (n < SAID ? 0 : n - SAID + 1));
        if (error || r.status == -1)
                return 127;
        return WIFEXITED(r.status) ? WEXITSTATUS(r.status) : 128 + WTERMSIG(r.status);
}

int run(char *const *argv, char said[static SAID])
{
        return run_it(argv, 0, true, said);
}

int run_with(char *const *argv, int input, char said[static SAID])
{
        return run_it(argv, input, true, said);
}

int run_report(char *const *argv, char said[static SAID])
{
        return run_it(argv, 0, false, said);
}

/* --- The record (the state file of this resource) --- */

#define RECORD (NAME_MAX + 64)

static int record = -1;

static void record_lock(const struct work *w)
{
        record = open(w->record, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (record == -1)
                fail(AGENT_FAILED, "cannot write %s: %s", w->record, strerror(errno));
        if (flock(record, LOCK_EX | LOCK_NB) == 0)
                return;
        fprintf(stderr, "waiting for an earlier mount or unmount to finish in the kernel\n");
        while (flock(record, LOCK_EX) == -1)
                if (errno != EINTR)
                        fail(AGENT_FAILED, "cannot lock %s: %s", w->record, strerror(errno));
}

/* Writes the new content first and truncates the file afterwards, so that haven-core never reads an empty
 * file in between. */
void record_write(const char *text)
{
        off_t n = (off_t)strlen(text);

        if (pwrite(record, text, (size_t)n, 0) != n || ftruncate(record, n) == -1)
                fail(AGENT_FAILED,
                     "cannot write the state file of this mount: %s; check the free space in haven's run directory",
                     strerror(errno));
}

void record_mounted(const struct work *w)
{
        char text[RECORD], identity[NAME_MAX];

        snprintf(text, sizeof(text), "%u:%u %" PRIx64 " %s\n", major(w->number), minor(w->number), w->claim,
                 layers_identity(w->number, identity));
        record_write(text);
}

static dev_t read_record(char *text, ssize_t n, uint64_t *ret_claim)
{
        unsigned major, minor;
        char was[NAME_MAX] = "", is[NAME_MAX];

        text[n > 0 ? n : 0] = '\0';
        *ret_claim = 0;
        if (sscanf(text, "%u:%u %" SCNx64 " %254[^\n]", &major, &minor, ret_claim, was) < 2)
                return 0;
        /* The record names a device-mapper device whose UUID has changed. The recorded device has therefore
         * been closed, and its number may belong to an unrelated device. */
        if (was[0] && strcmp(was, layers_identity(makedev(major, minor), is)) != 0)
                return 0;
        return makedev(major, minor);
}

dev_t record_device(uint64_t *ret_claim)
{
        char text[RECORD];

        return read_record(text, pread(record, text, sizeof(text) - 1, 0), ret_claim);
}

/* Returns true if the file name `other` is the record of another file system in the same group as the record
 * `own`. A record is named filesystem.GROUP.MOUNT-POINT, with underscores for slashes. Records of other
 * groups are excluded, because reservation keys can be compared only within one group. */
static bool is_neighbor(const char *own, const char *other)
{
        const char *point = strstr(own, "._");

        return point && strncmp(own, other, (size_t)(point - own) + strlen("._")) == 0 &&
               strcmp(own, other) != 0;
}

uint64_t record_claim_of_neighbor(const struct work *w)
{
        char directory[PATH_MAX], text[RECORD], path[PATH_MAX];
        const char *slash = strrchr(w->record, '/');
        uint64_t found = 0;
        struct dirent *e;

        text_format(directory, sizeof(directory), "%.*s", slash ? (int)(slash - w->record) : 0, w->record);
        DIR *d = slash && w->claim && !w->lease[0] && w->number ? opendir(directory) : NULL;
        while (d && !found && (e = readdir(d))) {
                if (!is_neighbor(slash + 1, e->d_name))
                        continue;
                struct work other = {.device = e->d_name, .source = ""};
                text_format(path, sizeof(path), "%s/%s", directory, e->d_name);
                other.number = read_record(text, file_read(path, text, sizeof(text) - 1), &other.claim);
                if (other.number && other.claim && reservation_covers(w->number, other.number, other.claim) &&
                    !disk_is_free(&other))
                        found = other.claim;
        }
        if (d)
                closedir(d);
        return found;
}

/* --- Monitoring --- */

/* Reads from the disk with O_DIRECT, so that a missing disk is detected before an application loses a
 * write. */
static void read_disk(const struct work *w)
{
        void *block = aligned_alloc(BLOCK, BLOCK);
        int fd = open(w->device, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (fd == -1)
                fail(AGENT_FAILED, "cannot open %s: %s", w->device, strerror(errno));
        if (pread(fd, block, BLOCK, 0) != BLOCK)
                fail(AGENT_FAILED, "cannot read %s: %s", w->device, strerror(errno));
        close(fd);
        free(block);
}

/* Checks that this node still holds the SCSI reservation or disk heartbeat, and exits with a failure if
 * another node has taken it. Uses the key that was recorded at mount time, because the settings may have
 * changed since. Also restarts the keeper process if it is not running. */
static enum reservation_state look_at_reservation(struct work *w)
{
        char text[RECORD], who[RESERVATION_WHO];
        struct held held = {0};
        dev_t device = read_record(text, file_read(w->record, text, sizeof(text) - 1), &w->claim);

        if (!device || !w->claim)
                return RESERVATION_OURS;
        w->number = device;
        enum reservation_state state = claim_hold(w, &held, who);
        if (state == RESERVATION_LOST)
                fail(AGENT_FAILED, "%s was taken over by %s; this node must no longer write to the disk",
                     w->device, who);
        if (!keeper_runs(w))
                keeper_start(w);
        return state;
}

/* Reports ext4 errors as a degraded state. With errors=continue, which is the default, the kernel keeps using
 * a file system in which it has found errors. */
static void look_at_faults(const struct work *w)
{
        char path[PATH_MAX], device[PATH_MAX], text[32];

        text_format(path, sizeof(path), "/sys/dev/block/%u:%u", major(w->number), minor(w->number));
        if (!realpath(path, device))
                return;
        text_format(path, sizeof(path), "/sys/fs/ext4/%s/errors_count", strrchr(device, '/') + 1);
        ssize_t n = file_read(path, text, sizeof(text) - 1);
        text[n > 0 ? n : 0] = '\0';
        if (atol(text) > 0)
                fail_degraded("filesystem-errors",
                              "the kernel has found file system errors on %s (count: %ld, see dmesg); haven "
                              "will run e2fsck before it next mounts the file system",
                              w->directory, atol(text));
}

/* Ends the monitor action for a file system that is not in the mount table. Normally exits with "not
 * running". If the device is still in use, exits with a failure instead: after `umount -l`, processes with
 * open files can keep writing, so no other node may mount the file system yet. */
static void __attribute__((noreturn)) be_gone(const struct work *w)
{
        char text[RECORD];
        uint64_t claim;
        static struct holder list[HOLDERS_MAX];
        bool recorded = read_record(text, file_read(w->record, text, sizeof(text) - 1), &claim);

        /* A busy disk counts as a failure only if haven has recorded a mount of it, or if a process or mount
         * namespace is found that uses it. Otherwise the disk may be busy for a harmless reason, for example
         * as a path of a multipath device. */
        if (w->number && !disk_is_free(w) &&
            (recorded || holders_left(w->number, list) > 0 || holders_apart(w->number, list) > 0))
                fail(AGENT_FAILED,
                     "%s is no longer mounted on %s, but is still in use, for example by a process or in another mount namespace",
                     w->device, w->directory);
        exit(AGENT_NOT_RUNNING);
}

/* Fails if the kernel has shut down the file system after an error. The mount table still lists such a file
 * system as "rw", so the function tries to read an extended attribute, which fails with EIO. A test write is
 * not used, because it would hang on a file system that is frozen for a snapshot. */
static void look_at_shutdown(const struct work *w)
{
        if (getxattr(w->directory, "user.haven", NULL, 0) == -1 && errno == EIO)
                fail(AGENT_FAILED, "the kernel has shut down the file system on %s after an error; see dmesg",
                     w->directory);
}

static void monitor(struct work *w)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
        const struct mount_entry *e = cover_visible_at(&t, w->directory);
        e = e ? e : mount_at(&t, w->directory);
        bool is_here = e && (w->number ? mount_is_of(e, w->number) : strncmp(e->source, "/dev/", 5) == 0);
        const struct mount_entry *elsewhere = w->number ? mount_of(&t, w->number) : NULL;
        const struct mount_entry *listed = is_here ? e : elsewhere,
                                 *cover = listed ? cover_of(&t, listed) : NULL;
        if (cover)
                fail(AGENT_FAILED,
                     "the mount of %s on %s is hidden by %s, which is mounted on %s; unmount that file system",
                     w->device, listed->point, cover->source, cover->point);
        if (!is_here && elsewhere)
                fail(AGENT_FAILED,
                     "%s is mounted on %s instead of %s; it was probably mounted there outside of haven",
                     w->device, elsewhere->point, w->directory);
        if (!is_here)
                be_gone(w);
        if (text_has_word(e->super, "ro") || text_has_word(e->options, "ro") ||
            text_has_word(e->super, "emergency_ro"))
                fail(AGENT_FAILED, "%s has become read-only, probably after a disk error; see dmesg",
                     w->directory);
        mount_table_free(&t);
        enum reservation_state guard = look_at_reservation(w);
        read_disk(w);
        look_at_shutdown(w);
        if (guard == RESERVATION_UNKNOWN && w->lease[0])
                fail_degraded(
                        "filesystem-guard-failing",
                        "cannot write the disk heartbeat to %s; without it, a machine outside this cluster would not see that %s is in use and could mount it",
                        w->lease, w->device);
        if (guard == RESERVATION_UNKNOWN)
                fail_degraded(
                        "filesystem-guard-failing",
                        "cannot verify the SCSI reservation of %s: the disk does not answer the reservation query",
                        w->device);
        look_at_faults(w);
}

/* --- main() --- */

/* Resolves symbolic links, because the kernel lists mount points without them. A path that cannot be resolved
 * stays as it is. */
static void resolve(char directory[static PATH_MAX])
{
        char real[PATH_MAX];

        if (realpath(directory, real))
                text_copy(directory, PATH_MAX, real);
}

int main(int argc, char **argv)
{
        char directory[PATH_MAX];
        struct stat st;
        struct work w = {.device = parameter("OCF_RESKEY_device"),
                         .directory = directory,
                         .type = parameter("OCF_RESKEY_fstype"),
                         .options = parameter("OCF_RESKEY_options"),
                         .record = parameter("OCF_RESKEY_record"),
                         .gone = parameter("OCF_RESKEY_gone"),
                         .nodes = parameter("OCF_RESKEY_nodes"),
                         .owing = parameter("OCF_RESKEY_owing"),
                         .lease = parameter("OCF_RESKEY_lease"),
                         .managed = parameter("OCF_RESKEY_managed"),
                         .key = parameter("OCF_RESKEY_key"),
                         .key_command = parameter("OCF_RESKEY_keycommand"),
                         .claim = claim_read(parameter("OCF_RESKEY_claim"))};
        const char *action = argc == 2 ? argv[1] : "";

        if (!w.device[0] || !w.record[0]) {
                fprintf(stderr,
                        "haven-mount is run by havend and cannot be used directly; see haven-filesystem(5)\n");
                return 2;
        }
        text_copy(directory, sizeof(directory), parameter("OCF_RESKEY_directory"));
        for (size_t n = strlen(directory); n > 1 && directory[n - 1] == '/'; n--)
                directory[n - 1] = '\0';
        umask(022);
        if (stat(w.device, &st) == 0 && S_ISBLK(st.st_mode))
                w.number = st.st_rdev;
        layers_find(&w);
        if (strcmp(action, "start") == 0)
                (void)directory_make(directory);
        if (strcmp(action, "start") == 0 || strcmp(action, "monitor") == 0)
                resolve(directory);
        if (strcmp(action, "monitor") == 0) {
                monitor(&w);
                return 0;
        }
        if (strcmp(action, "ready") == 0) {
                ready_check(&w, parameter("HAVEN_DEVICE_LATER")[0], parameter("HAVEN_MOUNT_POINT_LATER")[0],
                            parameter("HAVEN_TEST_KEY")[0]);
                return 0;
        }
        if (strcmp(action, "describe") == 0) {
                guard_describe(&w);
                return 0;
        }
        record_lock(&w);
        if (strcmp(action, "start") == 0)
                start(&w);
        else if (strcmp(action, "stop") == 0)
                stop(&w);
        else
                fail(AGENT_NOT_IMPLEMENTED, "unsupported action; use start, stop or monitor");
        return 0;
}
