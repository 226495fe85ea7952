/* The part of haven-nfs that generates the configuration file of nfs-ganesha. */
#include "base/system/privilege.h"
#include "base/text.h"
#include "resource/nfs/nfs.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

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

int nfs_write_ganesha_config(const struct nfs_server *s, FILE *to)
{
        char path[PATH_MAX];
        unsigned number[EXPORTS_MAX];
        int grace = nfs_grace_period(s);
        size_t count = 0;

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
         * "fs" would forget the clients that have not reconnected between the two starts. */
        fprintf(to,
                " }\nNFSv4 { Lease_Lifetime = %d; Grace_Period = %d; RecoveryBackend = fs_ng; RecoveryRoot = \"%s\"; "
                "Only_Numeric_Owners = true; }\nLOG { Default_Log_Level = EVENT; }\n",
                grace - GRACE_EXTRA_S, grace, s->state_directory);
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
