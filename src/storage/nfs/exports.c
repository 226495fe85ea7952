/* The part of haven-nfs that resolves the exported directories, and checks them by looking them up as a
 * client does. */
#include "base/path.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"
#include "storage/nfs/nfs.h"

#include <errno.h>
#include <glob.h>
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
                if (realpath(point, real_point) && path_is_within(real, real_point))
                        return true;
        return false;
}

/* Returns the real directory for the export that clients mount as `path`. ganesha does not follow symbolic
 * links, so they are resolved here. If they lead out of the group's file systems, `path` is returned
 * unchanged. */
static const char *nfs_resolve_export_path(const struct nfs_server *s, const char *path,
                                           char real[static PATH_MAX])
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
        const char *reason = nullptr;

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

/* --- The configuration of ganesha --- */

#define EXPORTS_MAX 512
/* Seconds by which the grace period for reclaiming locks exceeds the NFS lease time. The extra time is needed
 * because the grace period begins when the server starts, but clients can connect only after the virtual IP
 * and all resources before it have started. A client that misses the grace period loses its locks and keeps
 * getting errors. A generous value costs little, because the period ends as soon as all clients have
 * reclaimed their locks. */
#define GRACE_EXTRA_S 30
/* The minimum NFS lease time, in seconds. Linux clients renew their lease after two thirds of its time, but
 * never sooner than after five seconds. With a shorter lease time, a client that is idle for a while would
 * lose its locks and get errors. */
#define LEASE_MIN_S 10
#define LEASE_MAX_S 120 /* The longest NFS lease time that ganesha accepts. */

/* Returns the export ID. The ID is part of the clients' file handles, so it must not change when exports are
 * added or reordered. It is therefore a hash of the path. */
static unsigned export_id(const char *path)
{
        return text_hash(path) % 65535 + 1;
}

/* Returns `client` in the form that ganesha's configuration requires. ganesha rejects a network with a prefix
 * length of 0, so such a network is written as its two halves. */
static const char *format_client(const char *client)
{
        const char *bits = strchr(client, '/');

        if (!bits || atoi(bits + 1) != 0)
                return client;
        return strchr(client, ':') ? "::/1, 8000::/1" : "0.0.0.0/1, 128.0.0.0/1";
}

static void write_clients(const struct nfs_server *s, FILE *to)
{
        const char *separator = "";
        char client[PATH_MAX];

        if (!s->clients[0])
                return;
        fputs("  CLIENT { Clients = ", to);
        for (const char *at = s->clients; nfs_next_line(&at, client);) {
                fprintf(to, "%s%s", separator, format_client(client));
                separator = ", ";
        }
        fprintf(to, "; Access_Type = %s;%s }\n", s->read_only ? "RO" : "RW",
                s->nfsv3 ? " Protocols = 3, 4;" : "");
        /* Add a CLIENT block that lets the health check look up the export. It comes last because ganesha
         * uses the first block that matches, so it cannot reduce the rights of a configured client with the
         * same address. */
        fprintf(to, "  CLIENT { Clients = %s; Access_Type = MDONLY_RO; Squash = All_Squash; }\n",
                nfs_health_check_address(s));
}

static void write_export(const struct nfs_server *s, const char *path, FILE *to)
{
        const char *access = s->clients[0] ? "None" : s->read_only ? "RO" : "RW";
        char real[PATH_MAX];

        fprintf(to,
                "EXPORT {\n  Export_Id = %u; Path = \"%s\"; Pseudo = \"%s\"; Access_Type = %s;\n"
                "  Squash = %s; SecType = sys; Filesystem_Id = %u.%u; FSAL { Name = VFS; }\n",
                export_id(path), nfs_resolve_export_path(s, path, real), path, access, s->squash,
                text_hash(s->name), export_id(path));
        if (s->nfsv3)
                fputs("  Protocols = 3, 4;\n", to);
        write_clients(s, to);
        fputs("}\n", to);
}

int nfs_grace_period(const struct nfs_server *s)
{
        return (s->lease < LEASE_MIN_S   ? LEASE_MIN_S
                : s->lease < LEASE_MAX_S ? s->lease
                                         : LEASE_MAX_S) +
               GRACE_EXTRA_S;
}

/* Returns false if the state directory certainly has no record of an NFSv4 client or an NFSv3 lock. */
static bool may_have_clients(const struct nfs_server *s)
{
        glob_t found;

        if (strpbrk(s->state_directory, "*?[{\\"))
                return true;
        int error = glob(PATH_FORMAT("%s/{v4*/*,v3clients,v3notify}/*", s->state_directory),
                         GLOB_BRACE | GLOB_NOSORT | GLOB_ERR, nullptr, &found);
        globfree(&found);
        return error != GLOB_NOMATCH;
}

void nfs_write_server_settings(const struct nfs_server *s, FILE *to)
{
        int grace = nfs_grace_period(s);

        fprintf(to, "NFS_CORE_PARAM { NFS_Port = %d; Enable_RQUOTA = false;", s->port);
        if (s->nfsv3)
                fprintf(to,
                        " Protocols = 3, 4; Enable_NLM = true; NLM_Port = %d; MNT_Port = %d; Mount_Path_Pseudo = true;",
                        PORT_NLM, PORT_MOUNT);
        else
                fputs(" Protocols = 4; Enable_NLM = false;", to);
        if (s->address[0])
                fprintf(to, " Bind_addr = %s;", s->address);
        /* Without CAP_SYS_RESOURCE, or in a user namespace, NFS-Ganesha 6 cannot mark itself as an I/O
         * flusher, and exits unless this setting allows the failure. Older versions do not know the setting,
         * and only log it. */
        if (!privilege_has_capability(CAP_SYS_RESOURCE) || privilege_in_user_namespace())
                fputs(" Allow_Set_Io_Flusher_Fail = true;", to);
        /* Use the recovery backend "fs_ng". If the server is restarted twice in quick succession, the backend
         * "fs" would forget the clients that have not reconnected between the two starts. With NFSv3, ganesha
         * waits for the whole grace period even if no client has anything to reclaim. */
        fprintf(to,
                " }\nNFSv4 { Lease_Lifetime = %d; Grace_Period = %d; RecoveryBackend = fs_ng; RecoveryRoot = \"%s\"; "
                "Only_Numeric_Owners = true; }\nLOG { Default_Log_Level = EVENT; }\n",
                grace - GRACE_EXTRA_S, s->nfsv3 && !may_have_clients(s) ? 0 : grace, s->state_directory);
}

int nfs_write_exports(const struct nfs_server *s, FILE *to)
{
        char path[PATH_MAX];
        unsigned number[EXPORTS_MAX];
        size_t count = 0;

        for (const char *at = s->exports; nfs_next_line(&at, path);) {
                if (count == EXPORTS_MAX)
                        return -E2BIG;
                number[count] = export_id(path);
                for (size_t i = 0; i < count; i++)
                        if (number[i] == number[count])
                                return -EEXIST;
                write_export(s, path, to);
                count++;
        }
        return ferror(to) ? -EIO : 0;
}
