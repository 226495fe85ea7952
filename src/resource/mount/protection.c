/* The part of haven-mount that verifies, before mounting, that no other host has the file system mounted. It
 * also describes how the disk is protected from a second mount. */
#include "resource/agent/agent.h"
#include "base/text.h"
#include "resource/mount/extfs.h"
#include "resource/mount/mount.h"
#include "resource/mount/scsi_paths.h"
#include "resource/mount/scsi.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Compares host names, treating "shop1" and "shop1.example.org" as equal. */
static bool is_host(const char *word, size_t n, const char *host)
{
        size_t m = strlen(host);

        return strncasecmp(word, host, n < m ? n : m) == 0 && (n == m || (n < m ? host[n] : word[m]) == '.');
}

bool names_host(const char *list, const char *host)
{
        for (const char *at = list; *at;) {
                size_t n = strcspn(at, " ");
                if (n > 0 && is_host(at, n, host))
                        return true;
                at += n + strspn(at + n, " ");
        }
        return false;
}

/* Returns true if a SCSI reservation prevents the previous owner from writing. */
static bool is_shut_out(const struct work *w)
{
        return w->claim && !w->lease[0];
}

enum sight { WRITTEN, STILL, UNMOUNTED };

/* Finds out whether another host is still using the file system. Waits for longer than the update interval of
 * the multiple mount protection (MMP) block, and then compares the block with `before`. Returns WRITTEN if
 * the block has changed or cannot be read, STILL if it has not changed, and UNMOUNTED if the host has
 * unmounted the file system meanwhile. */
static enum sight watch(int device, const struct ext *before)
{
        struct ext now;

        sleep(before->interval + 1);
        if (!ext_read(device, &now))
                return WRITTEN;
        if (!now.owner[0])
                return UNMOUNTED;
        return now.sequence == before->sequence && now.time == before->time ? STILL : WRITTEN;
}

/* Handles a file system whose MMP block says that a host still has it mounted. Exits with an error if that
 * host is still writing the block. Otherwise clears the marker if the host is known to be unable to write, so
 * that the mount does not have to wait for the kernel's own MMP check. The host is known to be unable to
 * write if a SCSI reservation excludes it, or if the cluster has proof that it is off and the block has
 * stopped changing. */
static void free_from_dead(const struct work *w, int device, const struct ext *e)
{
        char said[SAID];
        char *argv[] = {"/sbin/tune2fs", "-f", "-E", "clear_mmp", (char *)w->source, NULL};

        /* If a SCSI reservation excludes the other host, that host cannot write, so skip the wait for a
         * change of the MMP block. */
        enum sight sight = is_shut_out(w) ? STILL : watch(device, e);
        if (sight == UNMOUNTED)
                return;
        if (sight == WRITTEN)
                fail(AGENT_FAILED,
                     "%s is mounted on host %s, which is still writing to it; unmount it on that host first",
                     w->device, e->owner);
        if (!is_shut_out(w) && !names_host(w->gone, e->owner)) {
                /* There is no proof that the host is off, so leave the marker in place. The kernel then
                 * performs its own, slower MMP check when mounting. */
                fprintf(stderr,
                        "%s was not unmounted cleanly by %s; the kernel is checking whether the file system is still in use\n",
                        w->device, e->owner);
                return;
        }
        if (run(argv, said) != 0)
                fail(AGENT_FAILED,
                     "%s: cannot reset the multiple mount protection (MMP) marker that the failed node %s left on the file system: %s",
                     w->device, e->owner, said);
        tell("%s was still mounted by %s when that node failed; taking it over on this node", w->device,
             e->owner);
}

void guard_pass(const struct work *w, int device, char text[static GUARD_TEXT])
{
        struct ext e;
        bool is_ext = ext_read(device, &e);

        if (e.owner[0])
                free_from_dead(w, device, &e);
        if (is_shut_out(w))
                text_format(text, GUARD_TEXT, "protected by a SCSI reservation%s",
                            e.mmp ? " and by multiple mount protection" : "");
        else if (w->claim)
                text_format(text, GUARD_TEXT,
                            "protected from a second mount by haven and by the disk heartbeat on %s",
                            w->lease);
        else if (e.mmp)
                text_format(text, GUARD_TEXT,
                            "protected from a second mount by haven and by multiple mount protection");
        else
                text_format(
                        text, GUARD_TEXT, "only haven prevents a second node from mounting the disk%s",
                        is_ext ? "; to add multiple mount protection, run 'tune2fs -O mmp' while the file system is unmounted"
                               : "");
}

/* Prints, for `haven check`, which protection the disk supports. Changes nothing. */
void guard_describe(const struct work *w)
{
        struct paths p = {0};
        struct scsi_keys keys;
        struct ext e;
        char why[PATHS_WHY];
        int fd = open(w->device, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (fd == -1)
                fail(AGENT_ARGUMENTS, "cannot open %s: %s", w->device, strerror(errno));
        bool is_ext = ext_read(fd, &e);
        int error = paths_open(w->number, &p, why);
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
        paths_close(&p);
        close(fd);
}
