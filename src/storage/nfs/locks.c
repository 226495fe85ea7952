/* NFSv3 lock recovery in haven-nfs. The NFS server (ganesha) grants the locks, and rpc.statd keeps a record
 * of each client that holds one, in the state directory on the group's file system. When the server starts,
 * for example after a failover, haven-nfs moves those records to a second directory. A notifier process then
 * asks the recorded clients to reclaim their locks. */
#include "base/child/environment.h"
#include "base/child/process.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"
#include "storage/nfs/nfs.h"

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

#define STATD_PATH            "/usr/sbin/rpc.statd"
#define STATD_STATE_DIR       "/run/statd" /* Inside the private /run of rpc.statd. */
#define MONITORED_CLIENTS_DIR "v3clients"
#define NOTIFY_CLIENTS_DIR    "v3notify"
#define STATE_NUMBER_FILE     "v3state"
#define NOBODY_ID             65534
#define PROBE_TIMEOUT_MS      1000
#define CHECK_TIMEOUT_MS      10000

static const struct rpc_service {
        const char *name;
        uint32_t program, version;
        int port;
} services[] = {
        {"status monitor (rpc.statd)", RPC_STATD, 1, PORT_STATD},
        {"lock manager", RPC_NLM, 4, PORT_NLM},
        {"mount service", RPC_MOUNT, 3, PORT_MOUNT},
};

/* Starts a daemon and records its PID, which is returned. */
static pid_t start_daemon(const struct nfs_server *s, const char *name, int (*run)(const void *user),
                          const void *user)
{
        char text[16];
        pid_t child = child_fork(run, user);
        size_t n = text_format(text, sizeof(text), "%d\n", child);
        int error = child < 0 ? child : file_replace(PATH_FORMAT("%s.%s", s->pid_file, name), text, n, 0600);
        if (error)
                agent_fail(AGENT_FAILED, "cannot start the %s process for NFSv3 locks: %s", name,
                           strerror(-error));
        return child;
}

bool nfs_locking_is_running(const struct nfs_server *s)
{
        return nfs_running_daemon_pid(PATH_FORMAT("%s.statd", s->pid_file)) != 0;
}

/* Must be called before ganesha is stopped. During its shutdown, ganesha tells rpc.statd to delete the client
 * records, which the next server needs for lock recovery. */
void nfs_locking_stop(const struct nfs_server *s)
{
        nfs_stop_daemon(PATH_FORMAT("%s.statd", s->pid_file));
        nfs_stop_daemon(PATH_FORMAT("%s.notifier", s->pid_file));
}

bool nfs_locking_can_start(const struct nfs_server *s, bool is_shared, char *why, size_t size)
{
        if (access(STATD_PATH, X_OK) == -1) {
                text_copy(why, size, "NFSv3 requires " STATD_PATH ", which is not installed");
                return false;
        }
        for (const struct rpc_service *service = services; service < services + ARRAY_SIZE(services);
             service++) {
                int port = nfs_rpc_get_port(service->program, service->version, PROBE_TIMEOUT_MS);
                if (port == -1) {
                        text_copy(why, size, "NFSv3 requires rpcbind, which does not answer on port 111");
                        return false;
                }
                /* A registered port does not prove that another NFSv3 service is running, because the
                 * registration remains when a daemon is killed. Call the service to be sure. */
                if (port > 0 && !is_shared && !nfs_locking_is_running(s) &&
                    !nfs_running_daemon_pid(s->pid_file) &&
                    nfs_rpc_ping_program(service->program, service->version, port, PROBE_TIMEOUT_MS)) {
                        text_format(why, size,
                                    "another NFSv3 %s is running on port %d, and a node can have only one",
                                    service->name, port);
                        return false;
                }
        }
        return true;
}

static int open_directory(const struct nfs_server *s, const char *name)
{
        const char *path = PATH_FORMAT("%s/%s", s->state_directory, name);
        int fd = mkdir(path, 0700) == -1 && errno != EEXIST
                         ? -1
                         : open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd == -1)
                agent_fail(AGENT_FAILED, "cannot create %s: %s", path, strerror(errno));
        return fd;
}

/* Gives the directory to the statd user, because rpc.statd runs as the owner of its directory. The user's ID
 * may differ between the nodes. */
static void chown_to_statd(const struct nfs_server *s, int directory)
{
        const struct passwd *user = getpwnam("statd");

        user = user ? user : getpwnam("rpcuser");
        if (fchown(directory, user ? user->pw_uid : NOBODY_ID, user ? user->pw_gid : NOBODY_ID) == -1)
                agent_fail(AGENT_FAILED, "cannot change the owner of %s/" MONITORED_CLIENTS_DIR ": %s",
                           s->state_directory, strerror(errno));
}

/* Moves rpc.statd's records of the clients that hold locks to NOTIFY_CLIENTS_DIR, so that these clients can
 * be asked to reclaim their locks. This must happen before ganesha starts, because ganesha then tells
 * rpc.statd to forget all clients. */
static void move_records_to_notify_dir(const struct nfs_server *s)
{
        int from = open_directory(s, MONITORED_CLIENTS_DIR), to = open_directory(s, NOTIFY_CLIENTS_DIR);
        DIR *d = fdopendir(from);
        struct dirent *e;

        if (!d)
                agent_fail(AGENT_FAILED, "cannot read %s/" MONITORED_CLIENTS_DIR ": %s", s->state_directory,
                           strerror(errno));
        while ((e = readdir(d)))
                if (e->d_name[0] != '.' && renameat(from, e->d_name, to, e->d_name) == -1 && errno != ENOENT)
                        agent_log_event(
                                "NFSv3 client %s will lose its locks, because its record cannot be moved to %s/" NOTIFY_CLIENTS_DIR
                                ": %s",
                                e->d_name, s->state_directory, strerror(errno));
        chown_to_statd(s, from);
        closedir(d);
        close(to);
}

static int run_statd(const void *user)
{
        const struct nfs_server *s = user;
        const char *path = PATH_FORMAT("%s/" MONITORED_CLIENTS_DIR, s->state_directory);
        char port[8];
        char *argv[] = {STATD_PATH,      "--foreground", "--no-notify", "--state-directory-path",
                        STATD_STATE_DIR, "--port",       port,          nullptr};
        struct stat st;

        text_format(port, sizeof(port), "%d", PORT_STATD);
        nfs_daemonize(PATH_FORMAT("%s.statd.log", s->pid_file));
        nfs_enter_namespaces(s);
        int records = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        nfs_exit_on_error(records, path);
        nfs_exit_on_error(fstat(records, &st), path);
        nfs_exit_on_error(mkdir(STATD_STATE_DIR, 0700), "cannot create " STATD_STATE_DIR);
        nfs_exit_on_error(mkdir(STATD_STATE_DIR "/sm", 0700), "cannot create " STATD_STATE_DIR "/sm");
        nfs_exit_on_error(chown(STATD_STATE_DIR, st.st_uid, st.st_gid),
                          "cannot change the owner of " STATD_STATE_DIR);
        nfs_bind_mount(records, STATD_STATE_DIR "/sm");
        execve(argv[0], argv, CHILD_DEFAULT_ENVIRONMENT);
        nfs_exit_on_error(-1, STATD_PATH);
        return 127;
}

static bool is_rpc_service_available(const struct rpc_service *service, int ms)
{
        return nfs_rpc_get_port(service->program, service->version, ms) == service->port &&
               nfs_rpc_ping_program(service->program, service->version, service->port, ms);
}

void nfs_locking_start(const struct nfs_server *s)
{
        char why[256];

        nfs_locking_stop(s);
        if (!nfs_locking_can_start(s, false, why, sizeof(why)))
                agent_fail(AGENT_FAILED, "%s; see nfsv3 in haven-filesystem(5)", why);
        move_records_to_notify_dir(s);
        pid_t statd = start_daemon(s, "statd", run_statd, s);
        while (!is_rpc_service_available(&services[0], PROBE_TIMEOUT_MS)) {
                if (waitpid(statd, nullptr, WNOHANG) == statd)
                        agent_fail(
                                AGENT_FAILED,
                                "rpc.statd exited during startup; check whether port %d is in use, and see %s.statd.log",
                                PORT_STATD, s->pid_file);
                usleep(NFS_POLL_INTERVAL_US);
        }
}

/* Returns the "state number" for the SM_NOTIFY messages that tell NFSv3 clients about this server start, and
 * saves it. A client ignores a notification whose number it has already seen, so the number must grow with
 * each start. The protocol requires an odd number for a running server. The number is also derived from the
 * clock, so that it grows even if a full disk prevents saving it. */
static uint32_t next_sm_notify_state_number(const struct nfs_server *s)
{
        const char *path = PATH_FORMAT("%s/" STATE_NUMBER_FILE, s->state_directory);
        char text[16];
        uint32_t by_clock = (uint32_t)time(nullptr) * 2 & INT32_MAX;

        (void)file_read_text(path, text, sizeof(text));
        uint32_t state = ((uint32_t)strtoul(text, nullptr, 10) + 2) & INT32_MAX;
        state = (state > by_clock ? state : by_clock) | 1;
        (void)file_replace(path, text, text_format(text, sizeof(text), "%u\n", state), 0600);
        return state;
}

struct lock_recovery {
        const struct nfs_server *server;
        pid_t ganesha;
        uint32_t state;
};

/* Asks the NFSv3 clients to reclaim their locks, and stops rpc.statd when ganesha exits. haven-core notices a
 * failure at once only if all processes of the resource have exited, so rpc.statd must not outlive
 * ganesha. */
static int run_lock_reclaim_notifier(const void *user)
{
        const struct lock_recovery *recovery = user;
        const struct nfs_server *s = recovery->server;

        nfs_daemonize(PATH_FORMAT("%s.notifier.log", s->pid_file));
        struct pollfd exited = {.fd = (int)syscall(SYS_pidfd_open, recovery->ganesha, 0), .events = POLLIN};
        nfs_exit_on_error(exited.fd, "cannot watch the process of ganesha");
        nfs_notify_clients(s, PATH_FORMAT("%s/" NOTIFY_CLIENTS_DIR, s->state_directory), recovery->state,
                           exited.fd);
        while (poll(&exited, 1, -1) == -1 && errno == EINTR)
                ;
        nfs_stop_daemon(PATH_FORMAT("%s.statd", s->pid_file));
        return 0;
}

void nfs_locking_recover(const struct nfs_server *s, pid_t ganesha)
{
        uint32_t state = next_sm_notify_state_number(s);

        /* Wait until all NFSv3 services are registered with rpcbind before notifying the clients. A client
         * that cannot find a service does not try again to reclaim its locks. */
        for (const struct rpc_service *service = services; service < services + ARRAY_SIZE(services);
             service++)
                for (int i = 0; !is_rpc_service_available(service, PROBE_TIMEOUT_MS); i++) {
                        if (i == CHECK_TIMEOUT_MS * 1000 / NFS_POLL_INTERVAL_US)
                                agent_fail(AGENT_FAILED, "the NFSv3 %s did not start on port %d; see %s",
                                           service->name, service->port, s->log_path);
                        usleep(NFS_POLL_INTERVAL_US);
                }
        start_daemon(s, "notifier", run_lock_reclaim_notifier, &(struct lock_recovery){s, ganesha, state});
}

void nfs_locking_check(const struct nfs_server *s)
{
        for (const struct rpc_service *service = services; service < services + ARRAY_SIZE(services);
             service++) {
                int port = nfs_rpc_get_port(service->program, service->version, CHECK_TIMEOUT_MS);
                if (port == -1)
                        agent_fail(
                                AGENT_FAILED,
                                "NFSv3 clients cannot mount or lock, because rpcbind does not answer; run: systemctl enable --now rpcbind");
                if (port != service->port)
                        agent_fail(
                                AGENT_FAILED,
                                "the NFSv3 %s is no longer registered with rpcbind; it has exited, rpcbind was restarted, or another NFSv3 service was started on this node",
                                service->name);
                if (!nfs_rpc_ping_program(service->program, service->version, port, CHECK_TIMEOUT_MS))
                        agent_fail(AGENT_FAILED, "the NFSv3 %s does not respond on port %d", service->name,
                                   port);
        }
        if (!nfs_running_daemon_pid(PATH_FORMAT("%s.notifier", s->pid_file)))
                agent_fail(
                        AGENT_FAILED,
                        "the process that asks NFSv3 clients to reclaim their locks has exited; see %s.notifier.log",
                        s->pid_file);
}
