/* The haven-mount helper program, which implements the `filesystem` resource. It mounts, monitors and
 * unmounts the file system of a group.
 *
 * haven-core calls the program like an OCF agent, as `haven-mount start`, `stop` or `monitor`, with the
 * parameters in the environment. Any disk access can hang, and then blocks only this process. A hung process
 * keeps its lock until the kernel has finished the operation, so a stop never overtakes an earlier mount. */
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/claim.h"
#include "storage/mount/holders.h"
#include "storage/mount/layers.h"
#include "storage/mount/mount.h"
#include "storage/mount/reservation.h"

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

#define IO_BLOCK_SIZE      4096
#define OUTPUT_BUFFER_SIZE 65536 /* Buffer size for the output of a program. */

static int run_and_capture(char *const *argv, int input, bool errors,
                           char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        static char all[OUTPUT_BUFFER_SIZE];
        struct child_run r = {.argv = argv,
                              .limit = span_s(24 * 3600),
                              .errors = errors,
                              .input = input,
                              .output = all,
                              .size = sizeof(all)};
        int error = child_run(&r);

        if (error)
                text_format(all, sizeof(all), "%s: %s", argv[0], strerror(-error));
        size_t n = strlen(text_sanitize(all));
        while (n > 0 && all[n - 1] == ' ')
                all[--n] = '\0';
        text_copy(message, MOUNT_PROGRAM_OUTPUT_SIZE,
                  all + (n < MOUNT_PROGRAM_OUTPUT_SIZE ? 0 : n - MOUNT_PROGRAM_OUTPUT_SIZE + 1));
        if (error || r.status == -1)
                return 127;
        return WIFEXITED(r.status) ? WEXITSTATUS(r.status) : 128 + WTERMSIG(r.status);
}

int mount_run_program(char *const *argv, char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        return run_and_capture(argv, 0, true, message);
}

int mount_run_with_input(char *const *argv, int input, char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        return run_and_capture(argv, input, true, message);
}

int mount_run_capture_stdout(char *const *argv, char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        return run_and_capture(argv, 0, false, message);
}

/* --- The record (the state file of this resource) --- */

#define STATE_TEXT_SIZE (NAME_MAX + 64)

static int state_fd = -1;

static void lock_state_file(const struct mount_params *params)
{
        state_fd = open(params->state_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (state_fd == -1)
                agent_fail(AGENT_FAILED, "cannot write %s: %s", params->state_path, strerror(errno));
        if (flock(state_fd, LOCK_EX | LOCK_NB) == 0)
                return;
        fprintf(stderr, "waiting for an earlier mount or unmount to finish in the kernel\n");
        while (flock(state_fd, LOCK_EX) == -1)
                if (errno != EINTR)
                        agent_fail(AGENT_FAILED, "cannot lock %s: %s", params->state_path, strerror(errno));
}

/* Writes the new content first and truncates the file afterwards, so that haven-core never reads an empty
 * file in between. */
void mount_state_write(const char *text)
{
        off_t n = (off_t)strlen(text);

        if (pwrite(state_fd, text, (size_t)n, 0) != n || ftruncate(state_fd, n) == -1)
                agent_fail(
                        AGENT_FAILED,
                        "cannot write the state file of this mount: %s; check the free space in haven's run directory",
                        strerror(errno));
}

void mount_state_set_mounted(const struct mount_params *params)
{
        char text[STATE_TEXT_SIZE], identity[NAME_MAX];

        snprintf(text, sizeof(text), "%u:%u %" PRIx64 " %s\n", major(params->device_number),
                 minor(params->device_number), params->claim,
                 layers_dm_uuid(params->device_number, identity));
        mount_state_write(text);
}

static dev_t parse_state_file(char *text, ssize_t n, uint64_t *ret_claim)
{
        unsigned major, minor;
        char was[NAME_MAX] = "", is[NAME_MAX];

        text[n > 0 ? n : 0] = '\0';
        *ret_claim = 0;
        if (sscanf(text, "%u:%u %" SCNx64 " %254[^\n]", &major, &minor, ret_claim, was) < 2)
                return 0;
        /* The state file names a device number, but the device-mapper device with that number now has another
         * UUID. The recorded device has therefore been closed, and its number may have been reused. */
        if (was[0] && strcmp(was, layers_dm_uuid(makedev(major, minor), is)) != 0)
                return 0;
        return makedev(major, minor);
}

dev_t mount_state_get_device(uint64_t *ret_claim)
{
        char text[STATE_TEXT_SIZE];

        return parse_state_file(text, pread(state_fd, text, sizeof(text) - 1, 0), ret_claim);
}

/* Returns true if `other` and `own` name the state files of two different file systems in the same group. A
 * state file is named filesystem.GROUP.MOUNT-POINT, with underscores for slashes. Other groups are excluded,
 * because reservation keys can be compared only within one group. */
static bool is_state_file_of_same_group(const char *own, const char *other)
{
        const char *point = strstr(own, "._");

        return point && strncmp(own, other, (size_t)(point - own) + strlen("._")) == 0 &&
               strcmp(own, other) != 0;
}

uint64_t mount_state_find_shared_disk_key(const struct mount_params *params)
{
        char directory[PATH_MAX], text[STATE_TEXT_SIZE];
        const char *slash = strrchr(params->state_path, '/');
        uint64_t found = 0;
        struct dirent *e;

        text_format(directory, sizeof(directory), "%.*s", slash ? (int)(slash - params->state_path) : 0,
                    params->state_path);
        auto_closedir DIR *d = slash && params->claim && !params->lease[0] && params->device_number
                                       ? opendir(directory)
                                       : nullptr;
        while (d && !found && (e = readdir(d))) {
                if (!is_state_file_of_same_group(slash + 1, e->d_name))
                        continue;
                struct mount_params other = {.device = e->d_name, .source = ""};
                other.device_number = parse_state_file(
                        text, file_read(PATH_FORMAT("%s/%s", directory, e->d_name), text, sizeof(text) - 1),
                        &other.claim);
                if (other.device_number && other.claim &&
                    reservation_is_shared_by_devices(params->device_number, other.device_number,
                                                     other.claim) &&
                    !mount_is_disk_unused(&other))
                        found = other.claim;
        }
        return found;
}

/* --- Monitoring --- */

/* Reads from the disk with O_DIRECT, so that a missing disk is detected before an application loses a
 * write. */
static void check_disk_readable(const struct mount_params *params)
{
        void *block = aligned_alloc(IO_BLOCK_SIZE, IO_BLOCK_SIZE);
        auto_close int fd = open(params->device, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (fd == -1)
                agent_fail(AGENT_FAILED, "cannot open %s: %s", params->device, strerror(errno));
        if (pread(fd, block, IO_BLOCK_SIZE, 0) != IO_BLOCK_SIZE)
                agent_fail(AGENT_FAILED, "cannot read %s: %s", params->device, strerror(errno));
        free(block);
}

/* Checks that this node still holds the SCSI reservation or disk heartbeat, and exits with a failure if
 * another node has taken it. Uses the key that was recorded at mount time, because the settings may have
 * changed since. Also restarts the background process that renews the reservation or heartbeat, if it is not
 * running. */
static enum reservation_state check_reservation(struct mount_params *params)
{
        char text[STATE_TEXT_SIZE], who[RESERVATION_OWNER_NAME_SIZE];
        struct claim_renewal_state held = {0};
        dev_t device =
                parse_state_file(text, file_read(params->state_path, text, sizeof(text) - 1), &params->claim);

        if (!device || !params->claim)
                return RESERVATION_OURS;
        params->device_number = device;
        enum reservation_state state = claim_renew(params, &held, who);
        if (state == RESERVATION_LOST)
                agent_fail(AGENT_FAILED,
                           "%s was taken over by %s; this node must no longer write to the disk",
                           params->device, who);
        if (!claim_renewer_is_running(params))
                claim_renewer_start(params);
        return state;
}

/* Reports ext4 errors as a degraded state. With errors=continue, which is the default, the kernel keeps using
 * a file system in which it has found errors. */
static void check_ext4_errors(const struct mount_params *params)
{
        char path[PATH_MAX], device[PATH_MAX];

        text_format(path, sizeof(path), "/sys/dev/block/%u:%u", major(params->device_number),
                    minor(params->device_number));
        if (!realpath(path, device))
                return;
        text_format(path, sizeof(path), "/sys/fs/ext4/%s/errors_count", strrchr(device, '/') + 1);
        long long count = file_read_number(path, 0);
        if (count > 0)
                agent_exit_degraded(
                        "filesystem-errors",
                        "the kernel has found file system errors on %s (count: %lld, see dmesg); haven "
                        "will run e2fsck before it next mounts the file system",
                        params->directory, count);
}

/* Ends the monitor action for a file system that is not in the mount table. Normally exits with "not
 * running". If the device is still in use, exits with a failure instead: after `umount -l`, processes with
 * open files can keep writing, so no other node may mount the file system yet. */
[[noreturn]] static void exit_not_mounted(const struct mount_params *params)
{
        char text[STATE_TEXT_SIZE];
        uint64_t claim;
        static struct holder_process list[HOLDER_PROCESSES_MAX];
        bool recorded = parse_state_file(text, file_read(params->state_path, text, sizeof(text) - 1), &claim);

        /* A busy disk counts as a failure only if haven has recorded a mount of it, or if a process or mount
         * namespace is found that uses it. Otherwise the disk may be busy for a harmless reason, for example
         * as a path of a multipath device. */
        if (params->device_number && !mount_is_disk_unused(params) &&
            (recorded || holders_find_after_lazy_unmount(params->device_number, list) > 0 ||
             holders_find_in_other_namespaces(params->device_number, list) > 0))
                agent_fail(
                        AGENT_FAILED,
                        "%s is no longer mounted on %s, but is still in use, for example by a process or in another mount namespace",
                        params->device, params->directory);
        exit(AGENT_NOT_RUNNING);
}

/* Fails if the kernel has shut down the file system after an error. The mount table still lists such a file
 * system as "rw", so the function tries to read an extended attribute, which fails with EIO. A test write is
 * not used, because it would hang on a file system that is frozen for a snapshot. */
static void check_fs_shutdown(const struct mount_params *params)
{
        if (getxattr(params->directory, "user.haven", nullptr, 0) == -1 && errno == EIO)
                agent_fail(AGENT_FAILED,
                           "the kernel has shut down the file system on %s after an error; see dmesg",
                           params->directory);
}

static void monitor_mount(struct mount_params *params)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                agent_fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
        const struct mount_entry *e = mount_find_visible_at(&t, params->directory);
        e = e ? e : mount_find_by_path(&t, params->directory);
        bool is_here = e && (params->device_number ? mount_matches_device(e, params->device_number)
                                                   : text_starts_with(e->source, "/dev/"));
        const struct mount_entry *elsewhere =
                params->device_number ? mount_find_by_device(&t, params->device_number) : nullptr;
        const struct mount_entry *listed = is_here ? e : elsewhere,
                                 *cover = listed ? mount_find_overmount(&t, listed) : nullptr;
        if (cover)
                agent_fail(
                        AGENT_FAILED,
                        "the mount of %s on %s is hidden by %s, which is mounted on %s; unmount that file system",
                        params->device, listed->point, cover->source, cover->point);
        if (!is_here && elsewhere)
                agent_fail(
                        AGENT_FAILED,
                        "%s is mounted on %s instead of %s; it was probably mounted there outside of haven",
                        params->device, elsewhere->point, params->directory);
        if (!is_here)
                exit_not_mounted(params);
        if (text_list_contains(e->super_options, "ro") || text_list_contains(e->options, "ro") ||
            text_list_contains(e->super_options, "emergency_ro"))
                agent_fail(AGENT_FAILED, "%s has become read-only, probably after a disk error; see dmesg",
                           params->directory);
        mount_table_free(&t);
        enum reservation_state guard = check_reservation(params);
        check_disk_readable(params);
        check_fs_shutdown(params);
        if (guard == RESERVATION_UNKNOWN && params->lease[0])
                agent_exit_degraded(
                        "filesystem-guard-failing",
                        "cannot write the disk heartbeat to %s; without it, a machine outside this cluster would not see that %s is in use and could mount it",
                        params->lease, params->device);
        if (guard == RESERVATION_UNKNOWN)
                agent_exit_degraded(
                        "filesystem-guard-failing",
                        "cannot verify the SCSI reservation of %s: the disk does not answer the reservation query",
                        params->device);
        check_ext4_errors(params);
}

/* --- main() --- */

/* Resolves symbolic links, because the kernel lists mount points without them. A path that cannot be resolved
 * stays as it is. */
static void resolve_symlinks(char directory[static PATH_MAX])
{
        char real[PATH_MAX];

        if (realpath(directory, real))
                text_copy(directory, PATH_MAX, real);
}

int main(int argc, char **argv)
{
        char directory[PATH_MAX];
        struct stat st;
        struct mount_params params = {.device = agent_get_parameter("OCF_RESKEY_device"),
                                      .directory = directory,
                                      .type = agent_get_parameter("OCF_RESKEY_fstype"),
                                      .options = agent_get_parameter("OCF_RESKEY_options"),
                                      .state_path = agent_get_parameter("OCF_RESKEY_record"),
                                      .stopped_nodes = agent_get_parameter("OCF_RESKEY_gone"),
                                      .nodes = agent_get_parameter("OCF_RESKEY_nodes"),
                                      .unconfirmed_node = agent_get_parameter("OCF_RESKEY_owing"),
                                      .lease = agent_get_parameter("OCF_RESKEY_lease"),
                                      .other_group_mounts = agent_get_parameter("OCF_RESKEY_managed"),
                                      .key = agent_get_parameter("OCF_RESKEY_key"),
                                      .key_command = agent_get_parameter("OCF_RESKEY_keycommand"),
                                      .awaits_repair = agent_get_parameter("OCF_RESKEY_repair")[0],
                                      .claim = claim_parse_key(agent_get_parameter("OCF_RESKEY_claim"))};
        const char *action = argc == 2 ? argv[1] : "";

        if (!params.device[0] || !params.state_path[0]) {
                fprintf(stderr,
                        "haven-mount is run by havend and cannot be used directly; see haven-filesystem(5)\n");
                return 2;
        }
        text_copy(directory, sizeof(directory), agent_get_parameter("OCF_RESKEY_directory"));
        for (size_t n = strlen(directory); n > 1 && directory[n - 1] == '/'; n--)
                directory[n - 1] = '\0';
        umask(022);
        if (stat(params.device, &st) == 0 && S_ISBLK(st.st_mode))
                params.device_number = st.st_rdev;
        layers_resolve_mount_source(&params);
        if (strcmp(action, "start") == 0)
                (void)agent_make_directories(directory);
        if (strcmp(action, "start") == 0 || strcmp(action, "monitor") == 0)
                resolve_symlinks(directory);
        if (strcmp(action, "monitor") == 0) {
                monitor_mount(&params);
                return 0;
        }
        if (strcmp(action, "ready") == 0) {
                mount_check_readiness(&params, agent_get_parameter("HAVEN_DEVICE_LATER")[0],
                                      agent_get_parameter("HAVEN_MOUNT_POINT_LATER")[0],
                                      agent_get_parameter("HAVEN_TEST_KEY")[0]);
                return 0;
        }
        if (strcmp(action, "describe") == 0) {
                mount_print_protections(&params);
                return 0;
        }
        lock_state_file(&params);
        if (strcmp(action, "start") == 0)
                mount_action_start(&params);
        else if (strcmp(action, "stop") == 0)
                mount_action_stop(&params);
        else
                agent_fail(AGENT_NOT_IMPLEMENTED, "unsupported action; use start, stop or monitor");
        return 0;
}
