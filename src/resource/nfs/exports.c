/* The part of haven-nfs that resolves the exported directories, and checks them by looking them up as a
 * client does. */
#include "base/system/mount_table.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"
#include "resource/nfs/nfs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#define LOOKUP_TIMEOUT_MS 10000
/* Free space required for the NFS server's recovery records, which are directories. */
#define STATE_FREE_BYTES_MIN  (1024ULL * 1024)
#define STATE_FREE_INODES_MIN 16

enum { NFS4_OK = 0, NFS4ERR_NOENT = 2, NFS4ERR_ACCESS = 13, NFS4ERR_DELAY = 10008, NFS4ERR_GRACE = 10013 };

bool nfs_next_line(const char **at, char line[static PATH_MAX])
{
        size_t length = strcspn(*at, "\n");

        if (!**at)
                return false;
        text_format(line, PATH_MAX, "%.*s", (int)length, *at);
        *at += length + ((*at)[length] == '\n');
        return true;
}

static bool is_on_group_file_system(const struct nfs_server *s, const char *real)
{
        char point[PATH_MAX], real_point[PATH_MAX];

        for (const char *at = s->filesystems; nfs_next_line(&at, point);)
                if (realpath(point, real_point) && mount_path_is_within(real, real_point))
                        return true;
        return false;
}

const char *nfs_resolve_export_path(const struct nfs_server *s, const char *path, char real[static PATH_MAX])
{
        return realpath(path, real) && is_on_group_file_system(s, real) && !strpbrk(real, "\"'\\\n") ? real
                                                                                                     : path;
}

/* Returns false, with the reason in `why`, if clients cannot mount the export. */
static bool is_exported(const struct nfs_server *s, const char *path, char *why, size_t size)
{
        char real[PATH_MAX];
        int status = nfs_rpc_lookup(s, path, LOOKUP_TIMEOUT_MS);

        if (status == -1)
                agent_fail(
                        AGENT_FAILED,
                        "the NFS server (ganesha) does not answer a lookup of the export %s on port %d; check whether the exported file system is hung, and look for I/O errors in dmesg",
                        path, s->port);
        /* NFS4ERR_ACCESS counts as success, because the health check runs as an anonymous user and may not be
         * allowed to reach an export inside another export. NFS4ERR_DELAY and NFS4ERR_GRACE are temporary. */
        if (status == NFS4_OK || status == NFS4ERR_ACCESS || status == NFS4ERR_DELAY ||
            status == NFS4ERR_GRACE)
                return true;
        if (realpath(path, real) && strcmp(path, real) != 0 && !is_on_group_file_system(s, real))
                text_format(
                        why, size,
                        "%s is not exported, because the path resolves to %s, outside the group's file systems; export a directory on one of the group's file systems",
                        path, real);
        else if (status == NFS4ERR_NOENT)
                text_format(why, size, "the NFS server (ganesha) does not export %s; see %s", path,
                            s->log_path);
        else
                text_format(why, size, "a lookup of the export %s fails with NFS error %d; see %s", path,
                            status, s->log_path);
        return false;
}

bool nfs_check_exports(const struct nfs_server *s, char *why, size_t size)
{
        char path[PATH_MAX];
        size_t working = 0, failing = 0;

        for (const char *at = s->exports; nfs_next_line(&at, path);)
                if (is_exported(s, path, why, size))
                        working++;
                else
                        failing++;
        if (working == 0)
                agent_fail(AGENT_FAILED, "%s", why);
        if (failing > 1)
                text_format(why + strlen(why), size - strlen(why), " (%zu exports are affected)", failing);
        return failing == 0;
}

/* Only examines the free space and the mount flags. A test write would hang while the file system is frozen
 * for a snapshot. */
bool nfs_check_state_directory(const struct nfs_server *s, char *why, size_t size)
{
        struct statvfs fs;
        const char *reason = NULL;

        if (statvfs(s->state_directory, &fs) == -1)
                reason = strerror(errno);
        else if (fs.f_flag & ST_RDONLY)
                reason = "the file system is read-only";
        else if ((unsigned long long)fs.f_bavail * fs.f_frsize < STATE_FREE_BYTES_MIN)
                reason = "the file system is full";
        else if (fs.f_files > 0 && fs.f_favail < STATE_FREE_INODES_MIN)
                reason = "the file system has no free inodes";
        if (reason)
                text_format(why, size,
                            "NFS clients can lose their locks in a failover, because their recovery records "
                            "cannot be stored in %s: %s",
                            s->state_directory, reason);
        return !reason;
}
