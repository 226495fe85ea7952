/* NFSv3 lock recovery in haven-nfs. The NFS server (ganesha) grants the locks, and rpc.statd keeps a record
 * of each client that holds one, in the state directory on the group's file system. When the server starts,
 * for example after a failover, haven-nfs moves those records to a second directory. A notifier process then
 * asks the recorded clients to reclaim their locks. */
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"
#include "base/file.h"
#include "base/text.h"
#include "base/child/environment.h"
#include "resource/nfs/nfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define STATD      "/usr/sbin/rpc.statd"
#define STATD_HOME "/run/statd" /* Inside the private /run of rpc.statd. */
#define MONITORED  "v3clients"
#define TO_NOTIFY  "v3notify"
#define COUNTER    "v3state"
#define NOBODY     65534
#define PROBE_MS   1000
#define CHECK_MS   10000

static const struct service {
        const char *name;
        uint32_t program, version;
        int port;
} services[] = {
        {"status monitor (rpc.statd)", RPC_STATD, 1, PORT_STATD},
        {"lock manager", RPC_NLM, 4, PORT_NLM},
        {"mount service", RPC_MOUNT, 3, PORT_MOUNT},
};

static const char *in_state(const struct server *s, const char *name, char path[static PATH_MAX])
{
        text_format(path, PATH_MAX, "%s/%s", s->state, name);
        return path;
}

static const char *record_of(const struct server *s, const char *suffix, char path[static PATH_MAX])
{
        text_format(path, PATH_MAX, "%s.%s", s->record, suffix);
        return path;
}

/* Forks a daemon and records its PID. Returns 0 in the detached child, and the PID in the parent. */
static pid_t spawn(const struct server *s, const char *name)
{
        char record[PATH_MAX], log[PATH_MAX], text[16];
        pid_t child = fork();

        if (child == 0) {
                text_format(log, sizeof(log), "%s.%s.log", s->record, name);
                process_detach(log);
                return 0;
        }
        size_t n = text_format(text, sizeof(text), "%d\n", child);
        int error = child == -1 ? -errno : file_replace(record_of(s, name, record), text, n, 0600);
        if (error)
                fail(AGENT_FAILED, "cannot start the %s process for NFSv3 locks: %s", name, strerror(-error));
        return child;
}

bool locks_are_running(const struct server *s)
{
        char path[PATH_MAX];

        return process_find(record_of(s, "statd", path)) != 0;
}

/* Must be called before ganesha is stopped. During its shutdown, ganesha tells rpc.statd to delete the client
 * records, which the next server needs for lock recovery. */
void locks_stop(const struct server *s)
{
        char path[PATH_MAX];

        process_stop(record_of(s, "statd", path));
        process_stop(record_of(s, "notifier", path));
}

bool locks_can_start(const struct server *s, bool is_shared, char *why, size_t size)
{
        if (access(STATD, X_OK) == -1) {
                text_copy(why, size, "NFSv3 requires " STATD ", which is not installed");
                return false;
        }
        for (const struct service *v = services; v < services + COUNT(services); v++) {
                int port = ask_port(v->program, v->version, PROBE_MS);
                if (port == -1) {
                        text_copy(why, size, "NFSv3 requires rpcbind, which does not answer on port 111");
                        return false;
                }
                /* A registered port does not prove that another NFSv3 service is running, because the
                 * registration remains when a daemon is killed. Call the service to be sure. */
                if (port > 0 && !is_shared && !locks_are_running(s) && !process_find(s->record) &&
                    ask_program(v->program, v->version, port, PROBE_MS)) {
                        text_format(why, size,
                                    "another NFSv3 %s is running on port %d, and a node can have only one",
                                    v->name, port);
                        return false;
                }
        }
        return true;
}

static int open_directory(const struct server *s, const char *name)
{
        char path[PATH_MAX];

        in_state(s, name, path);
        int fd = mkdir(path, 0700) == -1 && errno != EEXIST
                         ? -1
                         : open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd == -1)
                fail(AGENT_FAILED, "cannot create %s: %s", path, strerror(errno));
        return fd;
}

/* Gives the directory to the statd user, because rpc.statd runs as the owner of its directory. The user's ID
 * may differ between the nodes. */
static void give_to_statd(const struct server *s, int directory)
{
        const struct passwd *user = getpwnam("statd");

        user = user ? user : getpwnam("rpcuser");
        if (fchown(directory, user ? user->pw_uid : NOBODY, user ? user->pw_gid : NOBODY) == -1)
                fail(AGENT_FAILED, "cannot change the owner of %s/" MONITORED ": %s", s->state,
                     strerror(errno));
}

/* Moves the client records to the notifier's directory. This must happen before ganesha starts, because
 * ganesha then tells rpc.statd to forget all clients. */
static void retire_records(const struct server *s)
{
        int from = open_directory(s, MONITORED), to = open_directory(s, TO_NOTIFY);
        DIR *d = fdopendir(from);
        struct dirent *e;

        if (!d)
                fail(AGENT_FAILED, "cannot read %s/" MONITORED ": %s", s->state, strerror(errno));
        while ((e = readdir(d)))
                if (e->d_name[0] != '.' && renameat(from, e->d_name, to, e->d_name) == -1 && errno != ENOENT)
                        tell("NFSv3 client %s will lose its locks, because its record cannot be moved to %s/" TO_NOTIFY
                             ": %s",
                             e->d_name, s->state, strerror(errno));
        give_to_statd(s, from);
        closedir(d);
        close(to);
}

static void __attribute__((noreturn)) run_statd(const struct server *s)
{
        char port[8], path[PATH_MAX];
        char *argv[] = {STATD,      "--foreground", "--no-notify", "--state-directory-path",
                        STATD_HOME, "--port",       port,          NULL};
        struct stat st;

        text_format(port, sizeof(port), "%d", PORT_STATD);
        set_apart(s);
        int records = open(in_state(s, MONITORED, path), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        must(records, path);
        must(fstat(records, &st), path);
        must(mkdir(STATD_HOME, 0700), "cannot create " STATD_HOME);
        must(mkdir(STATD_HOME "/sm", 0700), "cannot create " STATD_HOME "/sm");
        must(chown(STATD_HOME, st.st_uid, st.st_gid), "cannot change the owner of " STATD_HOME);
        bind_mount(records, STATD_HOME "/sm");
        execve(argv[0], argv, CHILD_DEFAULT_ENVIRONMENT);
        must(-1, STATD);
        _exit(127);
}

static bool is_available(const struct service *v, int ms)
{
        return ask_port(v->program, v->version, ms) == v->port &&
               ask_program(v->program, v->version, v->port, ms);
}

void locks_start(const struct server *s)
{
        char why[256];

        locks_stop(s);
        if (!locks_can_start(s, false, why, sizeof(why)))
                fail(AGENT_FAILED, "%s; see nfsv3 in haven-filesystem(5)", why);
        retire_records(s);
        pid_t statd = spawn(s, "statd");
        if (statd == 0)
                run_statd(s);
        while (!is_available(&services[0], PROBE_MS)) {
                if (waitpid(statd, NULL, WNOHANG) == statd)
                        fail(AGENT_FAILED,
                             "rpc.statd exited during startup; check whether port %d is in use, and see %s.statd.log",
                             PORT_STATD, s->record);
                usleep(PAUSE);
        }
}

/* Returns the "state number" that the notifications of this start carry, and saves it. A client ignores a
 * notification whose number it has already seen, so the number must grow with each start. The protocol
 * requires an odd number for a running server. The number is also derived from the clock, so that it grows
 * even if a full disk prevents saving it. */
static uint32_t next_state(const struct server *s)
{
        char path[PATH_MAX], text[16];
        ssize_t n = file_read(in_state(s, COUNTER, path), text, sizeof(text) - 1);
        uint32_t by_clock = (uint32_t)time(NULL) * 2 & INT32_MAX;

        text[n > 0 ? n : 0] = '\0';
        uint32_t state = ((uint32_t)strtoul(text, NULL, 10) + 2) & INT32_MAX;
        state = (state > by_clock ? state : by_clock) | 1;
        (void)file_replace(path, text, text_format(text, sizeof(text), "%u\n", state), 0600);
        return state;
}

/* Notifies the clients, and stops rpc.statd when ganesha exits. haven-core notices a failure at once only if
 * all processes of the resource have exited, so rpc.statd must not outlive ganesha. */
static void __attribute__((noreturn)) run_notifier(const struct server *s, pid_t ganesha, uint32_t state)
{
        char path[PATH_MAX];
        struct pollfd exited = {.fd = (int)syscall(SYS_pidfd_open, ganesha, 0), .events = POLLIN};

        must(exited.fd, "cannot watch the process of ganesha");
        notify_clients(s, in_state(s, TO_NOTIFY, path), state, exited.fd);
        while (poll(&exited, 1, -1) == -1 && errno == EINTR)
                ;
        process_stop(record_of(s, "statd", path));
        _exit(0);
}

void locks_recover(const struct server *s, pid_t ganesha)
{
        uint32_t state = next_state(s);

        /* Wait until all services are registered, because a client does not repeat a reclaim that rpcbind has
         * refused. */
        for (const struct service *v = services; v < services + COUNT(services); v++)
                for (int i = 0; !is_available(v, PROBE_MS); i++) {
                        if (i == CHECK_MS * 1000 / PAUSE)
                                fail(AGENT_FAILED, "the NFSv3 %s did not start on port %d; see %s", v->name,
                                     v->port, s->log);
                        usleep(PAUSE);
                }
        if (spawn(s, "notifier") == 0)
                run_notifier(s, ganesha, state);
}

void locks_check(const struct server *s)
{
        char path[PATH_MAX];

        for (const struct service *v = services; v < services + COUNT(services); v++) {
                int port = ask_port(v->program, v->version, CHECK_MS);
                if (port == -1)
                        fail(AGENT_FAILED,
                             "NFSv3 clients cannot mount or lock, because rpcbind does not answer; run: systemctl enable --now rpcbind");
                if (port != v->port)
                        fail(AGENT_FAILED,
                             "the NFSv3 %s is no longer registered with rpcbind; it has exited, rpcbind was restarted, or another NFSv3 service was started on this node",
                             v->name);
                if (!ask_program(v->program, v->version, port, CHECK_MS))
                        fail(AGENT_FAILED, "the NFSv3 %s does not respond on port %d", v->name, port);
        }
        if (!process_find(record_of(s, "notifier", path)))
                fail(AGENT_FAILED,
                     "the process that asks NFSv3 clients to reclaim their locks has exited; see %s.log",
                     path);
}
