/* The haven-nfs helper program, which implements the `nfs` resource: an NFS server that moves with its
 * group.
 *
 * haven-core calls the program like an OCF agent, and it runs one nfs-ganesha server per group. Clients keep
 * their open files and locks across a failover, because three things move with the group: the server's
 * records of its clients, the IDs in the file handles, and the server's name. ganesha uses the host name as
 * its name, so each server gets a private host name. */
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"
#include "base/file.h"
#include "base/text.h"
#include "base/child/environment.h"
#include "resource/nfs/nfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM  "/usr/bin/ganesha.nfsd"
#define SETTINGS "/run/ganesha/haven.conf" /* Inside the server's private /run. */
#define LOG_MAX  65536
/* Written after the process ID in the PID file, to show that the server's exports admit the health check. */
#define ADMITS_PROBE "probe\n"

/* --- The server process --- */

/* Returns true if the running server allows the health check to look up its exports. That is always so if
 * `clients` is not set. Otherwise the server must have been configured to admit the check, which is not the
 * case if an earlier release of haven started it. */
static bool admits_probe(const struct server *s)
{
        char text[32];
        ssize_t n = file_read(s->record, text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        return !s->clients[0] || strstr(text, ADMITS_PROBE);
}

/* Copies the last critical or fatal message in ganesha's log to `text`, to explain a failed start. Earlier
 * messages are of no use, because ganesha logs them at every start. */
static void last_words(const struct server *s, char *text, size_t size)
{
        static char log[LOG_MAX + 1];
        const char *found = NULL;
        int fd = open(s->log, O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -1 : read(fd, log, LOG_MAX);

        log[n > 0 ? n : 0] = '\0';
        if (fd != -1)
                close(fd);
        for (const char *at = log; (at = strpbrk(at, "\n")); at++) {
                const char *line = at + 1;
                size_t length = strcspn(line, "\n");
                if (memmem(line, length, ":CRIT :", 7) || memmem(line, length, ":FATAL :", 8))
                        found = line;
        }
        if (!found)
                text_format(text, size, "see %s", s->log);
        else
                text_format(text, size, "%.*s", (int)strcspn(found, "\n"), found);
}

/* --- Starting --- */

static void __attribute__((noreturn)) serve(const struct server *s)
{
        char *argv[] = {PROGRAM, "-F", "-f", SETTINGS, "-L", "STDERR", "-p", "/run/ganesha/pid", NULL};

        process_detach(s->log);
        set_apart(s);
        FILE *f = fopen(SETTINGS, "we");
        must(f ? 0 : -1, "cannot write the ganesha configuration");
        int error = settings_write(s, f);
        errno = -error;
        must(error ? -1 : 0,
             error == -EEXIST
                     ? "two exported directories get the same NFS export ID, which is computed from the path; rename one of the directories"
                     : "cannot generate the ganesha configuration");
        must(fclose(f), "cannot write the ganesha configuration");
        execve(argv[0], argv, CHILD_DEFAULT_ENVIRONMENT);
        must(-1, PROGRAM);
        _exit(127);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
        (void)remove(path);
        return 0;
}

/* Removes abandoned client recovery directories. At each start, ganesha creates a new directory, and points a
 * symbolic link to it when the grace period has ended. A ganesha that was killed before then leaves a
 * directory that is never read again. */
static void forget_unfinished(const struct server *s)
{
        char path[PATH_MAX], kept[PATH_MAX];
        size_t n = strlen(s->name);
        struct dirent *e;

        text_format(path, sizeof(path), "%s/v4recov", s->state);
        DIR *d = opendir(path);
        ssize_t length = d ? readlinkat(dirfd(d), s->name, kept, sizeof(kept) - 1) : -1;
        kept[length > 0 ? length : 0] = '\0';
        while (length > 0 && (e = readdir(d))) {
                if (strncmp(e->d_name, s->name, n) != 0 || e->d_name[n] != '.' ||
                    strcmp(e->d_name, kept) == 0)
                        continue;
                text_format(path, sizeof(path), "%s/v4recov/%s", s->state, e->d_name);
                nftw(path, remove_one, 8, FTW_PHYS | FTW_MOUNT | FTW_DEPTH);
        }
        if (d)
                closedir(d);
}

static void prepare(const struct server *s)
{
        char path[PATH_MAX];

        if (access(PROGRAM, X_OK) == -1)
                fail(AGENT_NOT_INSTALLED, "%s is missing; install nfs-ganesha and nfs-ganesha-vfs", PROGRAM);
        for (const char *at = s->exports; next_line(&at, path);)
                if (directory_make(path))
                        tell("created the missing directory %s, owned by root", path);
        if (mkdir(s->state, 0700) == -1 && errno != EEXIST)
                fail(AGENT_ARGUMENTS, "cannot create %s: %s", s->state, strerror(errno));
        forget_unfinished(s);
}

static void start(const struct server *s)
{
        char pid[32], why[512];
        int status;

        if (process_find(s->record))
                return;
        prepare(s);
        if (ask_null(s, 1000))
                fail(AGENT_FAILED,
                     "another NFS server is using port %d; run: systemctl disable --now nfs-server nfs-ganesha",
                     s->port);
        if (s->nfsv3)
                locks_start(s);
        pid_t child = fork();
        if (child == 0)
                serve(s);
        int n = snprintf(pid, sizeof(pid), "%d\n" ADMITS_PROBE, child);
        if (child == -1 || file_replace(s->record, pid, (size_t)n, 0600) < 0)
                fail(AGENT_FAILED, "cannot start ganesha: %s", strerror(errno));
        while (!ask_null(s, 1000)) {
                if (waitpid(child, &status, WNOHANG) == child) {
                        last_words(s, why, sizeof(why));
                        fail(AGENT_FAILED, "the NFS server ganesha exited during startup: %s", why);
                }
                usleep(PAUSE);
        }
        if (s->nfsv3)
                locks_recover(s, child);
        /* exports_check() exits if no export works. If only some fail, the start succeeds, and the monitor
         * action reports them. */
        (void)exports_check(s, why, sizeof(why));
}

/* --- Other actions --- */

/* Stops the server, by SIGKILL if necessary. That is safe, because clients resend any write that was not
 * confirmed to be on disk. */
static void stop(const struct server *s)
{
        locks_stop(s);
        process_stop(s->record);
}

static void monitor(const struct server *s)
{
        char exports[512] = "", state[512] = "";

        if (!process_find(s->record) && locks_are_running(s))
                fail(AGENT_FAILED, "the NFS server ganesha has exited, but its rpc.statd is still running");
        if (!process_find(s->record))
                exit(AGENT_NOT_RUNNING);
        if (!ask_null(s, 10000))
                fail(AGENT_FAILED,
                     "the NFS server ganesha is running but does not respond on port %d; check whether the exported file system is hung, and look for I/O errors in dmesg",
                     s->port);
        if (s->nfsv3)
                locks_check(s);
        if (admits_probe(s) && !exports_check(s, exports, sizeof(exports)))
                report_problem("nfs-export-unavailable", "", "%s", exports);
        if (!state_check(s, state, sizeof(state)))
                report_problem("nfs-state-unwritable", "", "%s", state);
        if (exports[0] || state[0])
                fail(AGENT_DEGRADED, "%s", exports[0] ? exports : state);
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
static void check_ready(const struct server *s, bool port_is_shared)
{
        const struct server other = {.address = "", .port = s->port};
        char why[256];

        if (access(PROGRAM, X_OK) == 0 && !has_vfs_module())
                report_problem("nfs-module-missing", "",
                               "ganesha's VFS module, libfsalvfs.so, is not installed");
        else if (!port_is_shared && !process_find(s->record) && ask_null(&other, 1000))
                report_problem("nfs-port-in-use", "", "another NFS server is using port %d", s->port);
        else if (s->nfsv3 && !locks_can_start(s, port_is_shared, why, sizeof(why)))
                report_problem("nfs-locking-unavailable", "", "%s", why);
        else
                return;
        exit(AGENT_FAILED);
}

int main(int argc, char **argv)
{
        char log[PATH_MAX];
        struct server s = {.name = parameter("OCF_RESKEY_name"),
                           .exports = parameter("OCF_RESKEY_exports"),
                           .clients = parameter("OCF_RESKEY_clients"),
                           .filesystems = parameter("OCF_RESKEY_filesystems"),
                           .squash = parameter("OCF_RESKEY_squash"),
                           .address = parameter("OCF_RESKEY_address"),
                           .virtual_ips = parameter("OCF_RESKEY_virtual_ips"),
                           .nfsv3 = parameter("OCF_RESKEY_nfsv3")[0] == '1',
                           .state = parameter("OCF_RESKEY_state"),
                           .record = parameter("OCF_RESKEY_record"),
                           .log = log,
                           .port = atoi(parameter("OCF_RESKEY_port")),
                           .lease = atoi(parameter("OCF_RESKEY_lease")),
                           .read_only = parameter("OCF_RESKEY_read_only")[0] == '1'};
        const char *action = argc == 2 ? argv[1] : "";

        if (!s.exports[0] || !s.record[0] || !s.name[0]) {
                fprintf(stderr,
                        "haven-nfs is an internal helper of havend; do not run it directly (see nfs in "
                        "haven-filesystem(5))\n");
                return 2;
        }
        text_format(log, sizeof(log), "%s.log", s.record);
        umask(022);
        if (strcmp(action, "start") == 0)
                start(&s);
        else if (strcmp(action, "stop") == 0)
                stop(&s);
        else if (strcmp(action, "monitor") == 0)
                monitor(&s);
        else if (strcmp(action, "ready") == 0)
                check_ready(&s, parameter("HAVEN_PORT_SHARED")[0]);
        else
                fail(AGENT_NOT_IMPLEMENTED, "unsupported action; use start, stop or monitor");
        return 0;
}
