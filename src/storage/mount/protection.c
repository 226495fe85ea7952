/* The part of haven-mount that verifies, before mounting, that no other host has the file system mounted. It
 * also describes how the disk is protected from a second mount. */
#include "base/cleanup.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/extfs.h"
#include "storage/mount/mount.h"
#include "storage/mount/scsi.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Compares host names, treating "shop1" and "shop1.example.org" as equal. */
static bool is_same_host(const char *word, size_t n, const char *host)
{
        size_t m = strlen(host);

        return strncasecmp(word, host, n < m ? n : m) == 0 && (n == m || (n < m ? host[n] : word[m]) == '.');
}

bool mount_list_has_host(const char *list, const char *host)
{
        for (const char *at = list; *at;) {
                size_t n = strcspn(at, " ");
                if (n > 0 && is_same_host(at, n, host))
                        return true;
                at += n + strspn(at + n, " ");
        }
        return false;
}

/* Returns true if a SCSI reservation prevents the previous owner from writing. */
static bool uses_scsi_reservation(const struct mount_params *params)
{
        return params->claim && !params->lease[0];
}

enum mmp_activity { MMP_ACTIVE, MMP_UNCHANGED, MMP_UNMOUNTED };

/* Finds out whether another host is still using the file system. Waits for longer than the update interval of
 * the multiple mount protection (MMP) block, and then compares the block with `before`. Returns MMP_ACTIVE if
 * the block has changed or cannot be read, MMP_UNCHANGED if it has not changed, and MMP_UNMOUNTED if the host
 * has unmounted the file system meanwhile. */
static enum mmp_activity observe_mmp_block(int device, const struct extfs_state *before)
{
        struct extfs_state now;

        sleep(before->interval + 1);
        if (!extfs_read_state(device, &now))
                return MMP_ACTIVE;
        if (!now.owner[0])
                return MMP_UNMOUNTED;
        return now.sequence == before->sequence && now.time == before->time ? MMP_UNCHANGED : MMP_ACTIVE;
}

/* Handles a file system whose multiple mount protection (MMP) block says that a host still has it mounted.
 * Exits with an error if that host is still writing the block. Otherwise clears the block if the host is
 * known to be unable to write, so that the mount does not have to wait for the kernel's own MMP check. The
 * host is known to be unable to write if a SCSI reservation excludes it, or if the cluster has proof that it
 * is off and the block has stopped changing. */
static void clear_stale_mmp(const struct mount_params *params, int device, const struct extfs_state *e)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE];
        char *argv[] = {"/sbin/tune2fs", "-f", "-E", "clear_mmp", (char *)params->source, nullptr};

        /* If a SCSI reservation excludes the other host, that host cannot write, so skip the wait for a
         * change of the multiple mount protection block. */
        enum mmp_activity activity =
                uses_scsi_reservation(params) ? MMP_UNCHANGED : observe_mmp_block(device, e);
        if (activity == MMP_UNMOUNTED)
                return;
        if (activity == MMP_ACTIVE)
                agent_fail(
                        AGENT_FAILED,
                        "%s is mounted on host %s, which is still writing to it; unmount it on that host first",
                        params->device, e->owner);
        if (!uses_scsi_reservation(params) && !mount_list_has_host(params->stopped_nodes, e->owner)) {
                /* There is no proof that the other host is off, so do not clear its entry in the multiple
                 * mount protection block. The kernel then makes its own, slower check when mounting. */
                fprintf(stderr,
                        "%s was not unmounted cleanly by %s; the kernel is checking whether the file system is still in use\n",
                        params->device, e->owner);
                return;
        }
        if (mount_run_program(argv, message) != 0)
                agent_fail(
                        AGENT_FAILED,
                        "%s: cannot reset the multiple mount protection (MMP) marker that the failed node %s left on the file system: %s",
                        params->device, e->owner, message);
        agent_log_event("%s was still mounted by %s when that node failed; taking it over on this node",
                        params->device, e->owner);
}

void mount_check_not_mounted_elsewhere(const struct mount_params *params, int device,
                                       char text[static MOUNT_PROTECTION_TEXT_SIZE])
{
        struct extfs_state e;
        bool is_ext = extfs_read_state(device, &e);

        if (e.owner[0])
                clear_stale_mmp(params, device, &e);
        if (uses_scsi_reservation(params))
                text_format(text, MOUNT_PROTECTION_TEXT_SIZE, "protected by a SCSI reservation%s",
                            e.mmp ? " and by multiple mount protection" : "");
        else if (params->claim)
                text_format(text, MOUNT_PROTECTION_TEXT_SIZE,
                            "protected from a second mount by haven and by the disk heartbeat on %s",
                            params->lease);
        else if (e.mmp)
                text_format(text, MOUNT_PROTECTION_TEXT_SIZE,
                            "protected from a second mount by haven and by multiple mount protection");
        else
                text_format(
                        text, MOUNT_PROTECTION_TEXT_SIZE,
                        "only haven prevents a second node from mounting the disk%s",
                        is_ext ? "; to add multiple mount protection, run 'tune2fs -O mmp' while the file system is unmounted"
                               : "");
}

/* Prints, for `haven check`, which protections against a second mount the disk supports. Changes nothing. */
void mount_print_protections(const struct mount_params *params)
{
        struct scsi_paths p = {0};
        struct scsi_keys keys;
        struct extfs_state e;
        char why[SCSI_PATHS_ERROR_SIZE];
        auto_close int fd = open(params->device, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (fd == -1)
                agent_fail(AGENT_INVALID_ARGUMENTS, "cannot open %s: %s", params->device, strerror(errno));
        bool is_ext = extfs_read_state(fd, &e);
        int error = scsi_paths_open(params->device_number, &p, why);
        for (size_t i = 0; !error && i < p.count; i++)
                error = scsi_read_keys(p.fd[i], &keys);
        if (!error)
                printf("the disk supports SCSI reservations (%zu path%s)", p.count, p.count == 1 ? "" : "s");
        else
                printf("the disk cannot be reserved%s%s", why[0] ? ": " : "", why);
        printf("%s\n", e.mmp ? "; multiple mount protection is enabled"
                       : is_ext
                               ? "; multiple mount protection is off and can be enabled with 'tune2fs -O mmp'"
                               : "");
        scsi_paths_close(&p);
}
