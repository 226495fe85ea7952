/* Writes the IPVS sysctls for the director's IPVS backend. See sysctl.h. */
#include "resource/director/ipvs/sysctl.h"

#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "resource/director/director_internal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

void ipvs_set_sysctl(const char *name, const char *value, const char *consequence)
{
        const char *path = PATH_FORMAT("/proc/sys/net/ipv4/vs/%s", name);
        int error = file_write_value(path, value);

        if (error)
                log_warning(
                        "director: cannot set %s to %s: %s; load balancing continues, but %s until you set this sysctl manually",
                        path, value, strerror(-error), consequence);
}

/* Enables the sysctls `sloppy_tcp` and `sloppy_sctp` if any service uses a hashing scheduler (sh or mh).
 * These sysctls let the kernel choose a server for a packet from the middle of a connection. After a
 * failover, the hash selects the same server as before, so even a connection that was never synchronized
 * survives. */
static void enable_sloppy_mode_if_hashing(const struct director *d)
{
        bool hashed = false;

        for (size_t i = 0; i < d->plan->service_count; i++) {
                const struct virtual_service *s = &d->plan->service[i].service;
                hashed = hashed || strcmp(s->scheduler, "sh") == 0 || strcmp(s->scheduler, "mh") == 0;
        }
        if (!hashed)
                return;
        ipvs_set_sysctl("sloppy_tcp", "1", "a failover can break established TCP connections");
        ipvs_set_sysctl("sloppy_sctp", "1", "a failover can break established SCTP connections");
}

/* Writes to `text` a string that identifies the loaded IPVS module and the network namespace by their inode
 * numbers. If the string changes, the sysctls must be set again, because a reloaded module or a new namespace
 * begins with the kernel's defaults. */
static void format_ipvs_instance_id(char text[static 64])
{
        struct stat module = {0}, space = {0};

        if (stat("/sys/module/ip_vs", &module) == -1 || stat("/proc/self/ns/net", &space) == -1)
                log_warning(
                        "director: cannot check whether the IPVS sysctl settings are already applied, because "
                        "/sys/module/ip_vs or /proc/self/ns/net is not accessible (%s). Load balancing continues. "
                        "Check with sysctl that net.ipv4.vs.expire_nodest_conn and net.ipv4.vs.expire_quiescent_template are 1",
                        strerror(errno));
        snprintf(text, 64, "%llu %llu\n", (unsigned long long)module.st_ino,
                 (unsigned long long)space.st_ino);
}

/* Makes IPVS reassign clients whose server was removed or has weight 0. By default, IPVS keeps sending them
 * to that server. The sysctls are set only once, so that an administrator can change them afterwards. */
static void enable_connection_expiry(const struct director *d)
{
        char path[DIRECTOR_PATH_SIZE], now[64], before[64] = "";
        const char *slash = strrchr(d->state_prefix, '/');

        snprintf(path, sizeof(path), "%.*s/ipvs-settings", slash ? (int)(slash - d->state_prefix) : 1,
                 slash ? d->state_prefix : ".");
        format_ipvs_instance_id(now);
        file_read(path, before, sizeof(before) - 1);
        if (strcmp(now, before) == 0)
                return;
        ipvs_set_sysctl("expire_nodest_conn", "1", "connections to a removed real server can hang");
        ipvs_set_sysctl("expire_quiescent_template", "1",
                        "persistent clients can stay on a real server whose weight is 0");
        int error = file_write_text(path, now, 0666);
        if (error)
                log_warning(
                        "director: cannot write %s: %s; load balancing is not affected, because the file only "
                        "records that the IPVS sysctl settings were applied",
                        path, strerror(-error));
}

void director_apply_ipvs_sysctls(const struct director *d)
{
        enable_sloppy_mode_if_hashing(d);
        enable_connection_expiry(d);
}
