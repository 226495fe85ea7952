/* The part of haven-nfs that detaches, isolates, finds and stops the daemons of an NFS server. */
#include "base/file.h"
#include "base/path.h"
#include "base/system/privilege.h"
#include "base/system/proc.h"
#include "storage/nfs/nfs.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#define RPCBIND_SOCKET "/run/rpcbind.sock"
/* Number of NFS_POLL_INTERVAL_US intervals to wait after SIGTERM before sending SIGKILL. */
#define SIGTERM_POLLS_MAX 40

/* Returns true if `pid` is a running ganesha, rpc.statd or haven-nfs process. The test reads the process's
 * executable, which a process that has exited does not have, even before it is reaped. */
static bool is_nfs_daemon(pid_t pid)
{
        char program[PATH_MAX];

        return pid > 1 && proc_read_program(pid, program) &&
               (strstr(program, "/ganesha.nfsd") || strstr(program, "/haven-nfs") ||
                strstr(program, "/rpc.statd"));
}

pid_t nfs_running_daemon_pid(const char *record)
{
        char text[16];

        (void)file_read_text(record, text, sizeof(text));
        pid_t pid = atoi(text);
        return is_nfs_daemon(pid) ? pid : 0;
}

void nfs_stop_daemon(const char *record)
{
        pid_t pid;

        for (int i = 0; (pid = nfs_running_daemon_pid(record)); i++) {
                if (i == 0 || i > SIGTERM_POLLS_MAX)
                        kill(pid, i == 0 ? SIGTERM : SIGKILL);
                usleep(NFS_POLL_INTERVAL_US);
        }
        unlink(record);
}

void nfs_daemonize(const char *log_path)
{
        int null = open("/dev/null", O_RDWR),
            log = open(log_path, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0600);

        setsid();
        nfs_exit_on_error(log, "cannot open the log file of the NFS server");
        dup2(null, 0);
        dup2(log, 1);
        dup2(log, 2);
        close_range(3, ~0U, 0);
        nfs_exit_on_error(chdir("/"), "cannot change the working directory to /");
}

void nfs_exit_on_error(int result, const char *what)
{
        char cause[PRIVILEGE_TEXT_SIZE];
        int error = -errno;

        if (result != -1)
                return;
        fprintf(stderr, "\n0 : haven-nfs :FATAL :%s: %s\n", what,
                error == -EPERM && !privilege_has_capability(CAP_SYS_ADMIN)
                        ? privilege_explain_error(CAP_SYS_ADMIN, error, cause)
                        : strerror(-error));
        _exit(127);
}

void nfs_bind_mount(int source, const char *target)
{
        nfs_exit_on_error(mount(PATH_FORMAT("/proc/self/fd/%d", source), target, nullptr, MS_BIND, nullptr),
                          target);
        close(source);
}

/* Gives the process a private host name and /run, so that two servers share neither a D-Bus name nor a file
 * there. Also hides /etc/resolv.conf, because a hanging DNS lookup would keep clients waiting. */
void nfs_enter_namespaces(const struct nfs_server *s)
{
        nfs_exit_on_error(
                unshare(CLONE_NEWUTS | CLONE_NEWNS),
                "cannot create the private host name (UTS) and mount namespaces in which the NFS server runs");
        nfs_exit_on_error(sethostname(s->name, strlen(s->name)),
                          "cannot set the host name of the NFS server");
        nfs_exit_on_error(
                mount("none", "/", nullptr, MS_REC | MS_SLAVE, nullptr),
                "cannot stop mounts in the NFS server's mount namespace from propagating to the host");
        int rpcbind = s->nfsv3 ? open(RPCBIND_SOCKET, O_PATH | O_CLOEXEC) : -1;
        nfs_exit_on_error(mount("tmpfs", "/run", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755,size=16m"),
                          "cannot mount a tmpfs on /run in the NFS server's mount namespace");
        nfs_exit_on_error(mkdir("/run/ganesha", 0755), "cannot create /run/ganesha");
        if (s->nfsv3) {
                nfs_exit_on_error(rpcbind, "cannot open " RPCBIND_SOCKET);
                nfs_exit_on_error(mknod(RPCBIND_SOCKET, S_IFREG | 0600, 0), "cannot create " RPCBIND_SOCKET);
                nfs_bind_mount(rpcbind, RPCBIND_SOCKET);
        }
        int fd = open("/run/no-resolver", O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        close(fd);
        /* Ignore a failure, because /etc/resolv.conf may not exist. */
        (void)mount("/run/no-resolver", "/etc/resolv.conf", nullptr, MS_BIND, nullptr);
}
