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
#include "storage/nfs/nfs.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define GANESHA_PATH           "/usr/bin/ganesha.nfsd"
#define GANESHA_CONFIG_PATH    "/run/ganesha/haven.conf" /* Inside the server's private /run. */
#define CREATED_DIRECTORY_TEXT "created the missing directory %s, owned by root"
#define LOG_READ_BYTES_MAX     65536
#define SAME_ID_TEXT                                                                                         \
        "two exported directories get the same NFS export ID, which is computed from the path; rename one of the directories"
#define CONFIG_BYTES_MAX (4 << 20)
#define RELOAD_POLLS_MAX 100
/* ganesha tests whether it can end the grace period only at this interval. */
#define GRACE_TEST_INTERVAL_S 10

/* --- The server process --- */

/* Returns whether the part of ganesha's log that begins at `offset` contains `message`. Without D-Bus, the log
 * is the only source for the server's state. */
static bool has_logged(const struct nfs_server *s, off_t offset, const char *message)
{
        static char log[LOG_READ_BYTES_MAX];
        auto_close int fd = open(s->log_path, O_RDONLY | O_CLOEXEC);
        ssize_t n = pread(fd, log, sizeof(log), offset);

        return n > 0 && memmem(log, (size_t)n, message, strlen(message));
}

/* Prints the resource's status text while the grace period lasts. */
static void report_grace_period(const struct nfs_server *s)
{
        struct stat started;

        if (stat(s->pid_file, &started) == -1 || has_logged(s, 0, "NOT IN GRACE"))
                return;
        long long left = started.st_mtime + nfs_grace_period(s) + GRACE_TEST_INTERVAL_S - time(nullptr);
        if (left > 0)
                printf("haven-state:in its grace period for at most %lld s more; clients cannot open files yet\n",
                       left);
}

/* Makes the running server use the configured exports, if it does not already. Each health check calls this,
 * so that a change is also applied if haven-core was restarted meanwhile. Returns 0 or a negative errno. */
static int reload_exports(const struct nfs_server *s, pid_t ganesha)
{
        char config[PATH_MAX], path[PATH_MAX];
        auto_free char *old = nullptr, *wanted = nullptr;
        struct stat log = {0};
        size_t size;

        text_format(config, sizeof(config), "/proc/%d/root" GANESHA_CONFIG_PATH, ganesha);
        ssize_t length = file_read_all(config, CONFIG_BYTES_MAX, &old);
        FILE *f = length < 0 ? nullptr : open_memstream(&wanted, &size);
        if (!f)
                return length < 0 ? (int)length : -errno;
        /* The server's other settings take effect only at its start. */
        fwrite(old, 1, (size_t)((strstr(old, "EXPORT {") ?: old + length) - old), f);
        int error = nfs_write_exports(s, f);
        if (fclose(f) != 0 || error || strcmp(old, wanted) == 0)
                return error;
        /* nfs_check_exports() reports a directory that cannot be created. The other exports keep working. */
        for (const char *at = s->exports; nfs_next_line(&at, path);) {
                directory_create_parents(path);
                if (mkdir(path, 0755) == 0)
                        agent_log_event(CREATED_DIRECTORY_TEXT, path);
        }
        (void)directory_create(s->state_directory, 0700); /* Its default can depend on the first export. */
        (void)stat(s->log_path, &log);
        error = file_replace(config, wanted, size, 0644);
        if (error || kill(ganesha, SIGHUP) == -1)
                return error ?: -errno;
        for (int i = 0; i < RELOAD_POLLS_MAX && !has_logged(s, log.st_size, "Reread exports complete"); i++)
                usleep(NFS_POLL_INTERVAL_US);
        agent_log_event("reloaded the exports without a restart");
        return 0;
}

/* Copies the last critical or fatal message in ganesha's log to `text`, to explain a failed start. Earlier
 * messages are of no use, because ganesha logs them at every start. */
static void read_last_fatal_message(const struct nfs_server *s, char *text, size_t size)
{
        static char log[LOG_READ_BYTES_MAX + 1];
        const char *found = nullptr;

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
        char *argv[] = {GANESHA_PATH,       "-F",   "-f", GANESHA_CONFIG_PATH, "-L", "STDERR", "-p",
                        "/run/ganesha/pid", nullptr};

        nfs_daemonize(s->log_path);
        nfs_enter_namespaces(s);
        FILE *f = fopen(GANESHA_CONFIG_PATH, "we");
        nfs_exit_on_error(f ? 0 : -1, "cannot write the ganesha configuration");
        assert(f);
        nfs_write_server_settings(s, f);
        int error = nfs_write_exports(s, f);
        errno = -error;
        nfs_exit_on_error(error ? -1 : 0,
                          error == -EEXIST ? SAME_ID_TEXT : "cannot generate the ganesha configuration");
        nfs_exit_on_error(fclose(f), "cannot write the ganesha configuration");
        execve(argv[0], argv, CHILD_DEFAULT_ENVIRONMENT);
        nfs_exit_on_error(-1, GANESHA_PATH);
        return 127;
}

/* Removes abandoned client recovery directories. At each start, ganesha creates a new directory, and points a
 * symbolic link to it when the grace period has ended. A ganesha that was killed before then leaves a
 * directory that is never read again. */
static void remove_stale_recovery_dirs(const struct nfs_server *s, const char *link)
{
        char kept[PATH_MAX];
        size_t n = strlen(link);

        auto_closedir DIR *d = opendir(PATH_FORMAT("%s/v4recov", s->state_directory));
        ssize_t length = d ? readlinkat(dirfd(d), link, kept, sizeof(kept) - 1) : -1;
        kept[length > 0 ? length : 0] = '\0';
        for (const struct dirent *e; length > 0 && (e = directory_next(d));) {
                if (strncmp(e->d_name, link, n) != 0 || e->d_name[n] != '.' || strcmp(e->d_name, kept) == 0)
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
                        agent_log_event(CREATED_DIRECTORY_TEXT, path);
        if (directory_create(s->state_directory, 0700) < 0)
                agent_fail(AGENT_INVALID_ARGUMENTS, "cannot create %s: %s", s->state_directory,
                           strerror(errno));
        /* The link is named after the host or the node number, depending on the version of ganesha. */
        remove_stale_recovery_dirs(s, s->name);
        remove_stale_recovery_dirs(s, "node0");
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
        int n = snprintf(pid, sizeof(pid), "%d\n", child);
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
        report_grace_period(s);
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
        pid_t ganesha = nfs_running_daemon_pid(s->pid_file);

        if (!ganesha && nfs_locking_is_running(s))
                agent_fail(AGENT_FAILED,
                           "the NFS server ganesha has exited, but its rpc.statd is still running");
        if (!ganesha)
                exit(AGENT_NOT_RUNNING);
        if (!nfs_rpc_ping_server(s, 10000))
                agent_fail(
                        AGENT_FAILED,
                        "the NFS server ganesha is running but does not respond on port %d; check whether the exported file system is hung, and look for I/O errors in dmesg",
                        s->port);
        if (s->nfsv3)
                nfs_locking_check(s);
        report_grace_period(s);
        int error = reload_exports(s, ganesha);
        if (error)
                text_format(exports, sizeof(exports), "cannot reload the exports: %s",
                            error == -EEXIST ? SAME_ID_TEXT : strerror(-error));
        if (error || !nfs_check_exports(s, exports, sizeof(exports)))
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
        int error = glob("/usr/{,local/}lib{,64,/*}/ganesha/libfsalvfs.so*", GLOB_BRACE | GLOB_NOSORT,
                         nullptr, &found);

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
