/* The part of haven-gluster that starts and stops glusterd, builds the trusted storage pool and creates the
 * volume. */
#include "resource/gluster/gluster.h"

#include "resource/agent/agent.h"
#include "base/file.h"
#include "base/text.h"
#include "base/child/run.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define DAEMON "/usr/sbin/glusterd"
#define PAUSE  500000 /* Microseconds between queries. */
#define TRIES  60     /* Retries of a failed gluster command. */
/* If glusterd fails to start, wait this many pauses for an instance that systemd may be starting. */
#define SECOND 40
#define ENDS   100 /* Tenths of a second to wait for processes to exit. */

/* --- glusterd --- */

bool daemon_answers(void)
{
        static char text[ANSWER_TEXT];

        return ASK(text, "pool", "list") == 0;
}

int daemon_lock(void)
{
        (void)mkdir(OWN, 0755);
        int fd = open(OWN "/haven-lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        if (fd == -1)
                fail(AGENT_FAILED, "cannot open " OWN "/haven-lock: %s", strerror(errno));
        while (flock(fd, LOCK_EX | LOCK_NB) == -1 && errno == EWOULDBLOCK) {
                progress("waiting for another gluster resource on this node to start glusterd");
                usleep(PAUSE);
        }
        return fd;
}

void daemon_start(void)
{
        if (daemon_answers())
                return;
        int lock = daemon_lock();
        daemon_start_locked();
        close(lock);
}

/* Does nothing if glusterd already responds, even if haven did not start that process. */
void daemon_start_locked(void)
{
        static const char *const own[] = {"/var/log/glusterfs", "/var/run", "/var/run/gluster"};
        static char text[ANSWER_TEXT];
        int tries = 0;

        if (daemon_answers())
                return;
        for (size_t i = 0; i < COUNT(own); i++)
                (void)mkdir(own[i], 0755);
        /* A failed start is not fatal at once. systemd may be starting glusterd at the same time, in which
         * case one instance fails and the other one soon responds. */
        bool began = child_run_tool((char *[]){DAEMON, NULL}, span_s(60), text, ANSWER_TEXT) == 0;
        while (!daemon_answers()) {
                if (!began && tries++ == SECOND)
                        fail(AGENT_FAILED, "glusterd failed to start: %.300s", text);
                progress("waiting for glusterd to start");
                usleep(PAUSE);
        }
}

/* Returns the cgroup of a process, such as "/system.slice/havend.service/haven.1/GROUP/VOLUME", or "". */
static const char *cgroup_of(const char *pid, char path[static PATH_MAX])
{
        static char text[PATH_MAX];
        char file[64];

        snprintf(file, sizeof(file), "/proc/%.20s/cgroup", pid);
        ssize_t n = file_read(file, text, sizeof(text) - 1);
        text[n > 0 ? n : 0] = '\0';
        const char *at = strstr(text, "0::");
        snprintf(path, PATH_MAX, "%.*s", at ? (int)strcspn(at + 3, "\n") : 0, at ? at + 3 : "");
        return path;
}

/* Returns true if `cgroup` belongs to another resource of the same havend: it differs from `own`, but the two
 * paths are equal except for their last two components (GROUP/VOLUME). */
static bool is_neighbour(const char *cgroup, const char *own)
{
        const char *end = own + strlen(own);

        for (int slashes = 0; end > own && slashes < 2;)
                slashes += *--end == '/';
        return end > own && strcmp(cgroup, own) != 0 && strncmp(cgroup, own, (size_t)(end - own) + 1) == 0;
}

/* A gluster process that haven has started, or a haven-gluster process that is starting a volume. */
struct process {
        char pid[24], name[32];
        char cgroup[PATH_MAX];
        bool neighbour;
};

static bool is_start(const struct process *p)
{
        char file[64], words[PATH_MAX];

        if (strcmp(p->name, "haven-gluster") != 0)
                return false;
        snprintf(file, sizeof(file), "/proc/%.20s/cmdline", p->pid);
        ssize_t n = file_read(file, words, sizeof(words) - 2);
        words[n > 0 ? n : 0] = words[n > 0 ? n + 1 : 1] = '\0';
        return strcmp(words + strlen(words) + 1, "start") == 0;
}

static bool next_process(DIR *proc, struct process *ret)
{
        char file[64], own[PATH_MAX];
        const struct dirent *e;

        cgroup_of("self", own);
        while (proc && (e = readdir(proc))) {
                if (!isdigit((unsigned char)e->d_name[0]))
                        continue;
                text_format(ret->pid, sizeof(ret->pid), "%s", e->d_name);
                snprintf(file, sizeof(file), "/proc/%.20s/comm", ret->pid);
                ssize_t n = file_read(file, ret->name, sizeof(ret->name) - 1);
                ret->name[n > 0 ? n : 0] = '\0';
                ret->name[strcspn(ret->name, "\n")] = '\0';
                if (strncmp(ret->name, "gluster", 7) != 0 && !is_start(ret))
                        continue;
                ret->neighbour = is_neighbour(cgroup_of(ret->pid, ret->cgroup), own);
                if (ret->neighbour || (own[0] && strcmp(ret->cgroup, own) == 0))
                        return true;
        }
        return false;
}

/* Sends signal `number` to gluster processes and returns how many there were. If `daemon` is set, the targets
 * are all glusterd processes that haven has started, for any volume. Otherwise the targets are all gluster
 * processes in this volume's cgroup. */
static int signal_all(int number, bool daemon)
{
        DIR *proc = opendir("/proc");
        struct process p;
        int count = 0;

        while (next_process(proc, &p)) {
                if (daemon ? strcmp(p.name, "glusterd") != 0 : p.neighbour || is_start(&p))
                        continue;
                kill((pid_t)strtol(p.pid, NULL, 10), number);
                count++;
        }
        if (proc)
                closedir(proc);
        return count;
}

static bool end_all(bool daemon)
{
        int left;

        for (int i = 0; (left = signal_all(i == 0 ? SIGTERM : 0, daemon)) > 0 && i < ENDS; i++)
                usleep(100000);
        return left == 0;
}

bool daemon_end(void)
{
        return end_all(true);
}

/* Finds the cgroup of another volume that is mounted (it has a client process) or is being started. */
static bool find_neighbour(char cgroup[static PATH_MAX])
{
        DIR *proc = opendir("/proc");
        struct process p;
        bool found = false;

        while (!found && next_process(proc, &p))
                found = p.neighbour && (strcmp(p.name, "glusterfs") == 0 || is_start(&p));
        if (proc)
                closedir(proc);
        snprintf(cgroup, PATH_MAX, "%s", found ? p.cgroup : "");
        return found;
}

static void move_all(const char *cgroup)
{
        char path[PATH_MAX + 64];
        DIR *proc = opendir("/proc");
        struct process p;

        snprintf(path, sizeof(path), "/sys/fs/cgroup%s/cgroup.procs", cgroup);
        while (next_process(proc, &p)) {
                int fd = p.neighbour ? -1 : open(path, O_WRONLY | O_CLOEXEC);
                if (fd == -1)
                        continue;
                if (write(fd, p.pid, strlen(p.pid)) == -1)
                        fprintf(stderr, "cannot move the process %s to cgroup %s: %s\n", p.name, cgroup,
                                strerror(errno));
                close(fd);
        }
        if (proc)
                closedir(proc);
}

void daemon_leave(void)
{
        char neighbour[PATH_MAX];

        if (find_neighbour(neighbour))
                move_all(neighbour);
        else
                (void)end_all(false);
}

/* --- The pool --- */

static bool is_in_pool(const char *list, const char *address)
{
        size_t n = strlen(address);

        for (const char *at = list; (at = strstr(at, address)); at += n)
                if (at > list && strchr("\t ", at[-1]) && strchr("\t ", at[n]))
                        return true;
        return false;
}

/* Allows only the nodes of the group to mount the volume. */
static int allow_nodes(const struct work *w)
{
        static char text[ANSWER_TEXT];
        char allowed[NODES_MOST * 48] = "";
        size_t n = 0;

        for (size_t i = 0; i < w->count; i++)
                n += text_format(allowed + n, sizeof(allowed) - n, "%s%s", i ? "," : "", w->address[i]);
        return ASK(text, "volume", "set", (char *)w->volume, "auth.allow", allowed);
}

void pool_complete(const struct work *w)
{
        static char list[ANSWER_TEXT], text[ANSWER_TEXT];
        bool more = false;

        if (w->self != 0 || ASK(list, "pool", "list") != 0)
                return;
        for (size_t i = 1; i < w->count; i++)
                if (!is_in_pool(list, w->address[i]))
                        more |= ASK(text, "peer", "probe", (char *)w->address[i]) == 0;
        if (more)
                (void)allow_nodes(w);
}

size_t pool_connected(void)
{
        static char list[ANSWER_TEXT];
        size_t count = 0;

        if (ASK(list, "pool", "list") != 0)
                return 0;
        for (const char *at = list; (at = strstr(at, "Connected")); at++)
                count++;
        return count;
}

static void gather_pool(const struct work *w)
{
        static char text[ANSWER_TEXT];

        for (size_t i = 1; i < w->count; i++)
                while (ASK(text, "peer", "probe", (char *)w->address[i]) != 0) {
                        if (strstr(text, "another cluster"))
                                fail(AGENT_FAILED,
                                     "%s already belongs to another gluster pool; see 'gluster pool list' on "
                                     "that node",
                                     w->name[i]);
                        progress("waiting for glusterd on %s", w->name[i]);
                        usleep(PAUSE);
                }
        while (pool_connected() < w->count) {
                progress("waiting for all peers to connect to the gluster pool");
                usleep(PAUSE);
        }
}

/* --- The volume --- */

/* Runs a gluster command and retries it on failure. Commands from two nodes can conflict, and a node that has
 * just joined rejects commands for a while. */
static void order(char *const *words)
{
        static char text[ANSWER_TEXT];

        for (int i = 0; ask(text, words) != 0; i++) {
                if (i == TRIES)
                        fail(AGENT_FAILED, "the command 'gluster %s %s' failed: %.300s", words[0], words[1],
                             text);
                usleep(PAUSE);
        }
}

#define ORDER(...) order((char *[]){__VA_ARGS__, NULL})

static void make(const struct work *w)
{
        char *volume = (char *)w->volume, brick[COPIES][600];

        gather_pool(w);
        for (size_t i = 0; i < COPIES; i++)
                text_format(brick[i], sizeof(brick[i]), "%s:%s", w->address[i], w->brick);
        if (w->names_only)
                /* "force" permits bricks on the root file system. */
                ORDER("volume", "create", volume, "replica", "3", "arbiter", "1", brick[0], brick[1],
                      brick[2], "force");
        else
                ORDER("volume", "create", volume, "replica", "3", brick[0], brick[1], brick[2], "force");
}

static bool is_made(const struct work *w, char info[static ANSWER_TEXT])
{
        return ASK(info, "volume", "info", (char *)w->volume) == 0 && strstr(info, "Volume Name:");
}

/* Sets the options of the volume and starts it. The access restriction and the quorum are set whenever the
 * volume has never been started, so an interrupted earlier attempt cannot leave them out. */
static void settle(const struct work *w, const char *info)
{
        char line[64], *volume = (char *)w->volume;

        if (strstr(info, "Status: Created")) {
                while (allow_nodes(w) != 0)
                        usleep(PAUSE);
                ORDER("volume", "set", volume, "cluster.quorum-type", "auto");
        }
        text_format(line, sizeof(line), "network.ping-timeout: %s\n", w->ping);
        if (!strstr(info, line))
                ORDER("volume", "set", volume, "network.ping-timeout", (char *)w->ping);
        if (!strstr(info, "Status: Started"))
                ORDER("volume", "start", volume);
}

void volume_look(struct work *w)
{
        static char info[ANSWER_TEXT];

        if (is_made(w, info))
                copies_read(w, info);
}

void volume_prepare(struct work *w)
{
        static char info[ANSWER_TEXT];

        while (!is_made(w, info)) {
                /* Start glusterd again if necessary, because stopping another volume may have terminated
                 * it. */
                daemon_start();
                if (strstr(info, "does not exist") && !place_take(w)) {
                        if (w->self == 0)
                                make(w);
                        else
                                progress(
                                        "waiting for %s to create the volume; check that it is online, because no other node creates the volume",
                                        w->name[0]);
                }
                usleep(PAUSE);
        }
        copies_read(w, info);
        place_fill(w);
        if (w->self == 0 && is_made(w, info))
                settle(w, info);
        while (!is_made(w, info) || !strstr(info, "Status: Started")) {
                progress(
                        "waiting for %s to create the volume; check that it is online, because no other node creates the volume",
                        w->name[0]);
                usleep(PAUSE);
        }
}
