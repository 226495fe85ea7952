/* The haven-nfs helper program, which implements the `nfs` resource: an NFS server that moves with its
 * group.
 *
 * haven-core calls the program like an OCF agent, and it runs one nfs-ganesha server per group. Clients keep
 * their open files and locks across a failover, because three things move with the group: the server's
 * records of its clients, the IDs in the file handles, and the server's name. ganesha uses the host name as
 * its name, so each server gets a private host name. */
#include "base/child/environment.h"
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"
#include "resource/nfs/nfs.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define GANESHA_PATH        "/usr/bin/ganesha.nfsd"
#define GANESHA_CONFIG_PATH "/run/ganesha/haven.conf" /* Inside the server's private /run. */
#define LOG_READ_BYTES_MAX  65536
/* Written after the process ID in the PID file. Shows that this server's configuration allows haven's health
 * check to access the exports. */
#define PROBE_ALLOWED_MARKER "probe\n"

/* --- The server process --- */

/* Returns true if the running server allows the health check to look up its exports. That is always so if
 * `clients` is not set. Otherwise the server must have been configured to admit the check, which is not the
 * case if an earlier release of haven started it. */
static bool is_probe_allowed(const struct nfs_server *s)
{
        char text[32];

        (void)file_read_text(s->pid_file, text, sizeof(text));
        return !s->clients[0] || strstr(text, PROBE_ALLOWED_MARKER);
}

/* Copies the last critical or fatal message in ganesha's log to `text`, to explain a failed start. Earlier
 * messages are of no use, because ganesha logs them at every start. */
static void read_last_fatal_message(const struct nfs_server *s, char *text, size_t size)
{
        static char log[LOG_READ_BYTES_MAX + 1];
        const char *found = NULL;

        (void)file_read_head(s->log_path, log, sizeof(log));
        for (const char *at = log; (at = strpbrk(at, "\n")); at++) {
                const char *line = at + 1;
                size_t length = strcspn(line, "\n");
                if (memmem(line, length, ":CRIT :", 7) || memmem(line, length, ":FATAL :", 8))
                        found = line;
        }
        if (!found)
                text_format(text, size, "see %s", s->log_path);
        else
                text_format(text, size, "%.*s", (int)strcspn(found, "\n"), found);
}

/* --- Starting --- */

static int exec_ganesha(const void *user)
{
        const struct nfs_server *s = user;
        char *argv[] = {GANESHA_PATH,       "-F", "-f", GANESHA_CONFIG_PATH, "-L", "STDERR", "-p",
                        "/run/ganesha/pid", NULL};

        nfs_daemonize(s->log_path);
        nfs_enter_namespaces(s);
        FILE *f = fopen(GANESHA_CONFIG_PATH, "we");
        nfs_exit_on_error(f ? 0 : -1, "cannot write the ganesha configuration");
        int error = nfs_write_ganesha_config(s, f);
        errno = -error;
        nfs_exit_on_error(
                error ? -1 : 0,
                error == -EEXIST
                        ? "two exported directories get the same NFS export ID, which is computed from the path; rename one of the directories"
                        : "cannot generate the ganesha configuration");
        nfs_exit_on_error(fclose(f), "cannot write the ganesha configuration");
        execve(argv[0], argv, CHILD_DEFAULT_ENVIRONMENT);
        nfs_exit_on_error(-1, GANESHA_PATH);
        return 127;
}

/* Removes abandoned client recovery directories. At each start, ganesha creates a new directory, and points a
 * symbolic link to it when the grace period has ended. A ganesha that was killed before then leaves a
 * directory that is never read again. */
static void remove_stale_recovery_dirs(const struct nfs_server *s)
{
        char kept[PATH_MAX];
        size_t n = strlen(s->name);

        auto_closedir DIR *d = opendir(PATH_FORMAT("%s/v4recov", s->state_directory));
        ssize_t length = d ? readlinkat(dirfd(d), s->name, kept, sizeof(kept) - 1) : -1;
        kept[length > 0 ? length : 0] = '\0';
        for (const struct dirent *e; length > 0 && (e = directory_next(d));) {
                if (strncmp(e->d_name, s->name, n) != 0 || e->d_name[n] != '.' ||
                    strcmp(e->d_name, kept) == 0)
                        continue;
                directory_remove_tree(PATH_FORMAT("%s/v4recov/%s", s->state_directory, e->d_name));
        }
}

static void prepare_start(const struct nfs_server *s)
{
        char path[PATH_MAX];

        if (access(GANESHA_PATH, X_OK) == -1)
                agent_fail(AGENT_NOT_INSTALLED, "%s is missing; install nfs-ganesha and nfs-ganesha-vfs",
                           GANESHA_PATH);
        for (const char *at = s->exports; nfs_next_line(&at, path);)
                if (agent_make_directories(path))
                        agent_log_event("created the missing directory %s, owned by root", path);
        if (directory_create(s->state_directory, 0700) < 0)
                agent_fail(AGENT_INVALID_ARGUMENTS, "cannot create %s: %s", s->state_directory,
                           strerror(errno));
        remove_stale_recovery_dirs(s);
}

static void start_server(const struct nfs_server *s)
{
        char pid[32], why[512];
        int status;

        if (nfs_running_daemon_pid(s->pid_file))
                return;
        prepare_start(s);
        if (nfs_rpc_ping_server(s, 1000))
                agent_fail(
                        AGENT_FAILED,
                        "another NFS server is using port %d; run: systemctl disable --now nfs-server nfs-ganesha",
                        s->port);
        if (s->nfsv3)
                nfs_locking_start(s);
        pid_t child = child_fork(exec_ganesha, s);
        int n = snprintf(pid, sizeof(pid), "%d\n" PROBE_ALLOWED_MARKER, child);
        int error = child < 0 ? child : file_replace(s->pid_file, pid, (size_t)n, 0600);
        if (error)
                agent_fail(AGENT_FAILED, "cannot start ganesha: %s", strerror(-error));
        while (!nfs_rpc_ping_server(s, 1000)) {
                if (waitpid(child, &status, WNOHANG) == child) {
                        read_last_fatal_message(s, why, sizeof(why));
                        agent_fail(AGENT_FAILED, "the NFS server ganesha exited during startup: %s", why);
                }
                usleep(NFS_POLL_INTERVAL_US);
        }
        if (s->nfsv3)
                nfs_locking_recover(s, child);
        /* nfs_check_exports() exits if no export works. If only some fail, the start succeeds, and the
         * monitor action reports them. */
        (void)nfs_check_exports(s, why, sizeof(why));
}

/* --- Other actions --- */

/* Stops the server, by SIGKILL if necessary. That is safe, because clients resend any write that was not
 * confirmed to be on disk. */
static void stop_server(const struct nfs_server *s)
{
        nfs_locking_stop(s);
        nfs_stop_daemon(s->pid_file);
}

static void monitor_server(const struct nfs_server *s)
{
        char exports[512] = "", state[512] = "";

        if (!nfs_running_daemon_pid(s->pid_file) && nfs_locking_is_running(s))
                agent_fail(AGENT_FAILED,
                           "the NFS server ganesha has exited, but its rpc.statd is still running");
        if (!nfs_running_daemon_pid(s->pid_file))
                exit(AGENT_NOT_RUNNING);
        if (!nfs_rpc_ping_server(s, 10000))
                agent_fail(
                        AGENT_FAILED,
                        "the NFS server ganesha is running but does not respond on port %d; check whether the exported file system is hung, and look for I/O errors in dmesg",
                        s->port);
        if (s->nfsv3)
                nfs_locking_check(s);
        if (is_probe_allowed(s) && !nfs_check_exports(s, exports, sizeof(exports)))
                agent_report_problem("nfs-export-unavailable", "", "%s", exports);
        if (!nfs_check_state_directory(s, state, sizeof(state)))
                agent_report_problem("nfs-state-unwritable", "", "%s", state);
        if (exports[0] || state[0])
                agent_fail(AGENT_DEGRADED, "%s", exports[0] ? exports : state);
}

/* Returns true if ganesha's VFS module is installed. Distributions keep the modules in different
 * directories. */
static bool has_vfs_module(void)
{
        glob_t found;
        int error = glob("/usr/{,local/}lib{,64,/*}/ganesha/libfsalvfs.so*", GLOB_BRACE | GLOB_NOSORT, NULL,
                         &found);

        globfree(&found);
        return error != GLOB_NOMATCH;
}

/* Checks whether this node could start the server while the group runs elsewhere, and reports a problem if
 * not. The group's virtual IP is not on this node, so the test for a conflicting NFS server uses the loopback
 * address. It finds any server that listens on all addresses. A missing ganesha program is not reported here,
 * because haven-core checks that itself. */
static void check_readiness(const struct nfs_server *s, bool port_is_shared)
{
        const struct nfs_server other = {.address = "", .port = s->port};
        char why[256];

        if (access(GANESHA_PATH, X_OK) == 0 && !has_vfs_module())
                agent_report_problem("nfs-module-missing", "",
                                     "ganesha's VFS module, libfsalvfs.so, is not installed");
        else if (!port_is_shared && !nfs_running_daemon_pid(s->pid_file) && nfs_rpc_ping_server(&other, 1000))
                agent_report_problem("nfs-port-in-use", "", "another NFS server is using port %d", s->port);
        else if (s->nfsv3 && !nfs_locking_can_start(s, port_is_shared, why, sizeof(why)))
                agent_report_problem("nfs-locking-unavailable", "", "%s", why);
        else
                return;
        exit(AGENT_FAILED);
}

int main(int argc, char **argv)
{
        char log[PATH_MAX];
        struct nfs_server s = {.name = agent_get_parameter("OCF_RESKEY_name"),
                               .exports = agent_get_parameter("OCF_RESKEY_exports"),
                               .clients = agent_get_parameter("OCF_RESKEY_clients"),
                               .filesystems = agent_get_parameter("OCF_RESKEY_filesystems"),
                               .squash = agent_get_parameter("OCF_RESKEY_squash"),
                               .address = agent_get_parameter("OCF_RESKEY_address"),
                               .virtual_ips = agent_get_parameter("OCF_RESKEY_virtual_ips"),
                               .nfsv3 = agent_get_parameter("OCF_RESKEY_nfsv3")[0] == '1',
                               .state_directory = agent_get_parameter("OCF_RESKEY_state"),
                               .pid_file = agent_get_parameter("OCF_RESKEY_record"),
                               .log_path = log,
                               .port = atoi(agent_get_parameter("OCF_RESKEY_port")),
                               .lease = atoi(agent_get_parameter("OCF_RESKEY_lease")),
                               .read_only = agent_get_parameter("OCF_RESKEY_read_only")[0] == '1'};
        const char *action = argc == 2 ? argv[1] : "";

        if (!s.exports[0] || !s.pid_file[0] || !s.name[0]) {
                fprintf(stderr,
                        "haven-nfs is an internal helper of havend; do not run it directly (see nfs in "
                        "haven-filesystem(5))\n");
                return 2;
        }
        text_format(log, sizeof(log), "%s.log", s.pid_file);
        umask(022);
        if (strcmp(action, "start") == 0)
                start_server(&s);
        else if (strcmp(action, "stop") == 0)
                stop_server(&s);
        else if (strcmp(action, "monitor") == 0)
                monitor_server(&s);
        else if (strcmp(action, "ready") == 0)
                check_readiness(&s, agent_get_parameter("HAVEN_PORT_SHARED")[0]);
        else
                agent_fail(AGENT_NOT_IMPLEMENTED, "unsupported action; use start, stop or monitor");
        return 0;
}
