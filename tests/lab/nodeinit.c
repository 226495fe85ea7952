/* nodeinit.c - the first process of a lab machine.
 *
 *     nodeinit NETNS NAME CGROUP [keep:DIR]...
 *              [tmpfs:DIR | bind:FROM:DIR | view:FROM:DIR | disk:IMAGE:DIR | root:DIR]... [confined] [systemd:UNIT]
 *
 * Joins the network namespace NETNS (a path), makes mount, pid, host name, IPC and cgroup namespaces of its
 * own below the cgroup directory CGROUP ("" for none), prints the host's pid of the machine's process 1 when
 * all is mounted, and then only buries orphans, or becomes systemd, which boots UNIT. SIGKILL to that process
 * is a power failure: the kernel takes every process of the machine with it. The machine also dies when
 * whoever started it does, however that ends.
 *
 * With root:DIR the machine has that file system and sees nothing of the host's but /dev and what was mounted
 * below DIR by the words before.
 *
 * A confined machine has its own /dev and boot ID, and cannot change the host's kernel settings. It can
 * therefore boot all units of a distribution. The exit status is EXIT_REBOOT if the machine has asked for a
 * reboot, and otherwise 0.
 *
 * keep:DIR is a directory of the host, such as the source tree, that the other mounts must not hide. If they do,
 * it is mounted again at its path, read-only, so that a test that empties its own disk cannot delete it. */
#define PROGRAM    "nodeinit"
#define DIE_STATUS 1
#include "machine.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEPT_MAX    4
#define EXIT_REBOOT 3

static void mount_fs(const char *type, const char *where)
{
        if (mount(type, where, type, MS_NOSUID | MS_NODEV, nullptr) == -1)
                die("cannot mount %s on %s", type, where);
}

static void bind_path(const char *from, const char *to, unsigned long flags)
{
        if (mount(from, to, nullptr, MS_BIND | MS_REC, nullptr) == -1 ||
            mount(nullptr, to, nullptr, MS_REMOUNT | MS_BIND | flags, nullptr) == -1)
                die("cannot bind %s to %s", from, to);
}

/* mount(8) finds a loop device for the image, which the kernel takes back when the machine is gone. */
static void mount_disk(const char *image, const char *where)
{
        int status;
        pid_t pid = fork();

        if (pid == 0) {
                execl("/bin/mount", "mount", "-o", "loop,errors=remount-ro", image, where, nullptr);
                _exit(1);
        }
        if (pid == -1 || waitpid(pid, &status, 0) == -1 || status != 0) {
                errno = ENODEV;
                die("cannot mount the disk %s on %s", image, where);
        }
}

/* "tmpfs:DIR", "bind:FROM:DIR", its read-only form "view:FROM:DIR", or "disk:IMAGE:DIR"; a tmpfs's directory
 * that the host does not have is left out. */
static void mount_extra(char *word)
{
        bool disk = strncmp(word, "disk:", 5) == 0;
        bool view = strncmp(word, "view:", 5) == 0;
        char *colon = strchr(word, ':');
        char *from;

        if (colon != nullptr && strncmp(word, "tmpfs:", 6) == 0) {
                if (mount("tmpfs", colon + 1, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") == -1 &&
                    errno != ENOENT)
                        die("cannot mount tmpfs on %s", colon + 1);
                return;
        }
        if (colon != nullptr && (disk || view || strncmp(word, "bind:", 5) == 0)) {
                from = colon + 1;
                colon = strchr(from, ':');
                if (colon != nullptr) {
                        *colon = '\0';
                        if (disk)
                                mount_disk(from, colon + 1);
                        else if (view)
                                bind_path(from, colon + 1, MS_RDONLY);
                        else if (mount(from, colon + 1, nullptr, MS_BIND, nullptr) == -1)
                                die("cannot bind %s to %s", from, colon + 1);
                        return;
                }
        }
        errno = EINVAL;
        die("%s", word);
}

/* What stands before "root:DIR" is mounted into it first. pivot_root(2), not chroot(2): whoever joins the
 * mount namespace later comes to its root, too. Returns the words that are left. */
static char **enter_root(char **extra)
{
        char **word = extra;

        while (*word != nullptr && strncmp(*word, "root:", 5) != 0)
                word++;
        if (*word == nullptr)
                return extra;
        const char *root = *word + 5;
        if (mount(root, root, nullptr, MS_BIND | MS_REC, nullptr) == -1)
                die("cannot bind %s", root);
        for (; extra < word; extra++)
                mount_extra(*extra);
        if (chdir(root) == -1 || mount("/dev", "dev", nullptr, MS_BIND | MS_REC, nullptr) == -1 ||
            syscall(SYS_pivot_root, ".", ".") == -1 || umount2(".", MNT_DETACH) == -1)
                die("cannot make %s the root", root);
        return word + 1;
}

struct kept {
        const char *path;
        int tree; /* a detached copy of its mount */
};

/* Takes the "keep:DIR" words; `kept` ends with a NULL path. Returns the words that are left. */
static char **open_kept(char **extra, struct kept kept[static KEPT_MAX + 1])
{
        for (int i = 0; i < KEPT_MAX && *extra != nullptr && strncmp(*extra, "keep:", 5) == 0; i++, extra++) {
                kept[i].path = *extra + 5;
                kept[i].tree =
                        open_tree(AT_FDCWD, kept[i].path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
                if (kept[i].tree == -1)
                        die("cannot keep %s", kept[i].path);
        }
        return extra;
}

static void make_directories(const char *path)
{
        char part[PATH_MAX];

        for (size_t n = 1; n <= strlen(path) && n < sizeof part; n++) {
                if (path[n] != '/' && path[n] != '\0')
                        continue;
                snprintf(part, sizeof part, "%.*s", (int)n, path);
                if (mkdir(part, 0755) == -1 && errno != EEXIST)
                        die("cannot make %s", part);
        }
}

static void restore_kept(const struct kept *k)
{
        struct stat wanted, found;

        if (fstat(k->tree, &wanted) == -1)
                die("%s", k->path);
        if (stat(k->path, &found) == -1 || found.st_dev != wanted.st_dev || found.st_ino != wanted.st_ino) {
                make_directories(k->path);
                if (move_mount(k->tree, "", AT_FDCWD, k->path, MOVE_MOUNT_F_EMPTY_PATH) == -1 ||
                    mount(nullptr, k->path, nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr) == -1)
                        die("cannot mount %s again", k->path);
        }
        close(k->tree);
}

static void bury_orphans(void)
{
        signal(SIGCHLD, SIG_IGN); /* the kernel buries what this process has not forked itself, too */
        for (;;)
                pause();
}

/* Replaces the host's /dev by one without hardware. */
static void make_own_devices(void)
{
        static const struct {
                const char *path;
                unsigned major, minor;
        } devices[] = {{"/dev/null", 1, 3},   {"/dev/zero", 1, 5},    {"/dev/full", 1, 7},
                       {"/dev/random", 1, 8}, {"/dev/urandom", 1, 9}, {"/dev/tty", 5, 0},
                       {"/dev/ptmx", 5, 2}};
        mode_t mask = umask(0);

        if (umount2("/dev", MNT_DETACH) == -1 || mount("tmpfs", "/dev", "tmpfs", MS_NOSUID, "mode=755") == -1)
                die("cannot replace /dev");
        for (size_t i = 0; i < sizeof devices / sizeof devices[0]; i++)
                if (mknod(devices[i].path, S_IFCHR | 0666, makedev(devices[i].major, devices[i].minor)) == -1)
                        die("%s", devices[i].path);
        if (mkdir("/dev/shm", 0755) == -1 || mkdir("/dev/pts", 0755) == -1 ||
            mount("devpts", "/dev/pts", "devpts", MS_NOSUID, "newinstance,gid=5,mode=620") == -1)
                die("/dev/pts");
        mount_fs("tmpfs", "/dev/shm");
        umask(mask);
}

static void make_own_boot_id(void)
{
        char id[37];
        int from = open("/proc/sys/kernel/random/uuid", O_RDONLY | O_CLOEXEC);
        int to = open("/dev/.boot_id", O_WRONLY | O_CREAT | O_CLOEXEC, 0444);

        if (read(from, id, sizeof id) != sizeof id || write(to, id, sizeof id) != sizeof id)
                die("cannot make a boot ID");
        close(from);
        close(to);
        bind_path("/dev/.boot_id", "/proc/sys/kernel/random/boot_id", MS_RDONLY);
}

/* systemd skips the units for hardware and for the kernel if it finds these restrictions. */
static void confine(void)
{
        static const int host_only[] = {CAP_AUDIT_CONTROL, CAP_AUDIT_READ, CAP_MAC_ADMIN, CAP_SYSLOG,
                                        CAP_SYS_MODULE,    CAP_SYS_RAWIO,  CAP_SYS_TIME,  CAP_WAKE_ALARM};

        make_own_devices();
        bind_path("/proc/sys/net", "/proc/sys/net", 0);
        bind_path("/proc/sys", "/proc/sys", MS_RDONLY);
        make_own_boot_id();
        if (mount(nullptr, "/sys", nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr) == -1 ||
            chmod("/run", 0755) == -1)
                die("cannot protect /sys and /run");
        /* As on a real machine, services with their own mount namespace see later mounts. */
        if (mount(nullptr, "/", nullptr, MS_REC | MS_SHARED, nullptr) == -1)
                die("cannot make / shared");
        for (size_t i = 0; i < sizeof host_only / sizeof host_only[0]; i++)
                if (prctl(PR_CAPBSET_DROP, host_only[i]) == -1)
                        die("cannot drop capability %d", host_only[i]);
}

/* A real systemd, of whatever units the caller has mounted. Without a journal its own messages go nowhere,
 * because the kernel's log is the host's. */
static void become_systemd(const char *unit, bool has_journal)
{
        char word[128];
        char *argv[] = {"systemd", word, has_journal ? "--log-target=journal" : "--log-target=null",
                        "--show-status=0", nullptr};
        char *environment[] = {"container=haven-lab", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin",
                               nullptr};

        snprintf(word, sizeof word, "--unit=%s", unit);
        execve("/lib/systemd/systemd", argv, environment);
        die("systemd");
}

/* Process 1 of the machine. `tell` is closed when the machine is ready. */
static void machine(const char *name, bool own_cgroups, char **extra, int tell)
{
        struct kept kept[KEPT_MAX + 1] = {0};
        bool confined = false;

        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (setsid() == -1 || sethostname(name, strlen(name)) == -1)
                die("%s", name);
        if (mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == -1)
                die("cannot make / private");
        extra = enter_root(open_kept(extra, kept));
        mount_fs("proc", "/proc");
        mount_fs("sysfs", "/sys"); /* shows the interfaces of this network namespace */
        if (own_cgroups)
                mount_fs("cgroup2", "/sys/fs/cgroup");
        mount_fs("tmpfs", "/run");
        mount_fs("tmpfs", "/dev/shm"); /* what a killed PostgreSQL leaves there would stay on the host */
        for (; *extra != nullptr && strncmp(*extra, "systemd:", 8) != 0; extra++) {
                if (strcmp(*extra, "confined") == 0)
                        confined = true;
                else
                        mount_extra(*extra);
        }
        if (confined)
                confine();
        for (const struct kept *k = kept; k->path != nullptr; k++)
                restore_kept(k);
        if (chdir("/") == -1)
                die("/");
        if (write(tell, "r", 1) == -1)
                die("pipe");
        close(tell);
        if (*extra != nullptr)
                become_systemd(*extra + 8, confined);
        bury_orphans();
}

int main(int argc, char **argv)
{
        int ready[2], net, status;
        pid_t pid;
        char byte;

        if (argc < 4) {
                fputs("usage: nodeinit NETNS NAME CGROUP [keep:DIR]... "
                      "[tmpfs:DIR | bind:FROM:DIR | view:FROM:DIR | disk:IMAGE:DIR | root:DIR]... "
                      "[confined] [systemd:UNIT]\n",
                      stderr);
                return 2;
        }
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        net = open(argv[1], O_RDONLY | O_CLOEXEC);
        if (net == -1 || setns(net, CLONE_NEWNET) == -1)
                die("%s", argv[1]);
        close(net);
        join_cgroup(argv[3]);
        if (unshare(CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWCGROUP) == -1)
                die("cannot make namespaces");
        if (pipe2(ready, O_CLOEXEC) == -1)
                die("pipe");
        pid = fork();
        if (pid == -1)
                die("fork");
        if (pid == 0) {
                close(ready[0]);
                machine(argv[2], argv[3][0] != '\0', argv + 4, ready[1]);
        }
        close(ready[1]);
        if (read(ready[0], &byte, 1) != 1)
                return 1; /* the machine has said why */
        printf("%ld\n", (long)pid);
        fclose(stdout);
        if (waitpid(pid, &status, 0) == -1)
                die("wait");
        return WIFSIGNALED(status) && WTERMSIG(status) == SIGHUP ? EXIT_REBOOT : 0; /* see reboot(2) */
}
