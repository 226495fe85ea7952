/* haven-nfs - an NFS server that moves with its group: the resource `nfs`.
 *
 * It is called as an agent of the Open Cluster Framework is, by havend, and runs nfs-ganesha, one for each group.
 * Clients keep their files open and locked over a takeover, because three things move with the group: what the
 * server remembers of them, the numbers in their file handles, and the name that it has for them. That is the
 * host's name, so the server gets one of its own. */
#include "agent/agent.h"
#include "agent/called.h"
#include "base/file.h"
#include "base/privilege.h"
#include "base/text.h"
#include "nfs/nfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM      "/usr/bin/ganesha.nfsd"
#define SETTINGS     "/run/ganesha/haven.conf" /* in the server's own /run */
#define PAUSE        50000
#define ASKED        40 /* pauses for it to end by itself */
#define LOG_MAX      65536
#define ADMITS_PROBE "probe\n" /* follows the process ID in the record */

/* --- the process --- */

/* One that has ended and was not collected yet has no program any more. */
static bool is_server(pid_t pid)
{
        char path[64], program[PATH_MAX];

        snprintf(path, sizeof(path), "/proc/%d/exe", pid);
        ssize_t n = pid > 1 ? readlink(path, program, sizeof(program) - 1) : -1;
        program[n > 0 ? n : 0] = '\0';
        return strstr(program, "/ganesha.nfsd") || strstr(program, "/haven-nfs");
}

static pid_t find(const struct server *s)
{
        char text[16];
        ssize_t n = file_read(s->record, text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        pid_t pid = atoi(text);
        return is_server(pid) ? pid : 0;
}

/* A server that an earlier release started hides its exports from the health check if `clients` is set. */
static bool admits_probe(const struct server *s)
{
        char text[32];
        ssize_t n = file_read(s->record, text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        return !s->clients[0] || strstr(text, ADMITS_PROBE);
}

/* Its last complaint; what it says before is the same each time. */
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

/* --- starting --- */

static void must(int result, const char *what)
{
        char cause[PRIVILEGE_TEXT];
        int error = -errno;

        if (result != -1)
                return;
        fprintf(stderr, "\n0 : haven-nfs :FATAL :%s: %s\n", what,
                error == -EPERM && !privilege_has(CAP_SYS_ADMIN)
                        ? privilege_explain(CAP_SYS_ADMIN, error, cause)
                        : strerror(-error));
        _exit(127);
}

/* A host name and a /run of its own: two servers share neither a name on the bus nor a file there. Names are not
 * looked up; they would keep clients waiting where that hangs. */
static void set_apart(const struct server *s)
{
        must(unshare(CLONE_NEWUTS | CLONE_NEWNS),
             "cannot create the private host name (UTS) and mount namespaces in which the NFS server runs");
        must(sethostname(s->name, strlen(s->name)), "cannot set the host name of the NFS server");
        must(mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL),
             "cannot stop mounts in the NFS server's mount namespace from propagating to the host");
        must(mount("tmpfs", "/run", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755,size=16m"),
             "cannot mount a tmpfs on /run in the NFS server's mount namespace");
        must(mkdir("/run/ganesha", 0755), "cannot create /run/ganesha");
        int fd = open("/run/no-resolver", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        close(fd);
        (void)mount("/run/no-resolver", "/etc/resolv.conf", NULL, MS_BIND, NULL); /* it may be missing */
}

static void __attribute__((noreturn)) serve(const struct server *s)
{
        char *argv[] = {PROGRAM, "-F", "-f", SETTINGS, "-L", "STDERR", "-p", "/run/ganesha/pid", NULL};
        char *env[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", NULL};
        int null = open("/dev/null", O_RDWR),
            log = open(s->log, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0600);

        setsid();
        must(log, "cannot open the log file of the NFS server");
        dup2(null, 0);
        dup2(log, 1);
        dup2(log, 2);
        close_range(3, ~0U, 0);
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
        must(chdir("/"), "cannot change the working directory to /");
        execve(argv[0], argv, env);
        must(-1, PROGRAM);
        _exit(127);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
        (void)remove(path);
        return 0;
}

/* At each start ganesha begins a new directory of its clients, and points to it once all have had time to come back. One that was
 * killed before leaves its own, which nobody reads any more. */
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

        if (find(s))
                return;
        prepare(s);
        if (ask_null(s, 1000))
                fail(AGENT_FAILED,
                     "another NFS server is using port %d; run: systemctl disable --now nfs-server nfs-ganesha",
                     s->port);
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
        (void)exports_check(s, why, sizeof(why)); /* the monitor reports a partial failure */
}

/* --- the rest --- */

/* What clients have not been told to be on the disk they send again: it may be killed. */
static void stop(const struct server *s)
{
        pid_t pid;

        for (int i = 0; (pid = find(s)); i++) {
                if (i == 0 || i > ASKED)
                        kill(pid, i == 0 ? SIGTERM : SIGKILL);
                usleep(PAUSE);
        }
        unlink(s->record);
}

static void monitor(const struct server *s)
{
        char exports[512] = "", state[512] = "";

        if (!find(s))
                exit(AGENT_NOT_RUNNING);
        if (!ask_null(s, 10000))
                fail(AGENT_FAILED,
                     "the NFS server ganesha is running but does not respond on port %d; check whether the exported file system is hung, and look for I/O errors in dmesg",
                     s->port);
        if (admits_probe(s) && !exports_check(s, exports, sizeof(exports)))
                report_problem("nfs-export-unavailable", "", "%s", exports);
        if (!state_check(s, state, sizeof(state)))
                report_problem("nfs-state-unwritable", "", "%s", state);
        if (exports[0] || state[0])
                fail(AGENT_DEGRADED, "%s", exports[0] ? exports : state);
}

/* Distributions keep ganesha's modules in different directories. */
static bool has_vfs_module(void)
{
        glob_t found;
        int error = glob("/usr/{,local/}lib{,64,/*}/ganesha/libfsalvfs.so*", GLOB_BRACE | GLOB_NOSORT, NULL,
                         &found);

        globfree(&found);
        return error != GLOB_NOMATCH;
}

/* The readiness check on a node that does not run the server. The virtual IP is not on this node, so only a server that
 * listens on all addresses can be in the way. havend itself checks that the program is installed. */
static void check_ready(const struct server *s, bool port_is_shared)
{
        const struct server other = {.address = "", .port = s->port};

        if (access(PROGRAM, X_OK) == 0 && !has_vfs_module())
                report_problem("nfs-module-missing", "",
                               "ganesha's VFS module, libfsalvfs.so, is not installed");
        else if (!port_is_shared && !find(s) && ask_null(&other, 1000))
                report_problem("nfs-port-in-use", "", "another NFS server is using port %d", s->port);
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
