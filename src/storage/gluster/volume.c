/* The part of haven-gluster that starts and stops glusterd, builds the trusted storage pool and creates the
 * volume. */
#include "storage/gluster/gluster.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "resource/agent/agent.h"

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

#define GLUSTERD_PATH    "/usr/sbin/glusterd"
#define POLL_INTERVAL_US 500000 /* Microseconds between queries. */
#define COMMAND_RETRIES  60     /* Retries of a failed gluster command. */
/* If haven's start of glusterd fails, systemd may be starting another instance. Poll this many times for that
 * instance to respond. */
#define START_POLLS_MAX 40
#define EXIT_POLLS_MAX  100 /* Tenths of a second to wait for processes to exit. */

/* --- glusterd --- */

bool gluster_daemon_is_responding(void)
{
        static char text[GLUSTER_OUTPUT_SIZE];

        return GLUSTER_CLI(text, "pool", "list") == 0;
}

int gluster_daemon_lock(void)
{
        (void)mkdir(GLUSTERD_STATE_DIR, 0755);
        int fd = open(GLUSTERD_STATE_DIR "/haven-lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        if (fd == -1)
                agent_fail(AGENT_FAILED, "cannot open " GLUSTERD_STATE_DIR "/haven-lock: %s",
                           strerror(errno));
        while (flock(fd, LOCK_EX | LOCK_NB) == -1 && errno == EWOULDBLOCK) {
                gluster_report_progress(
                        "waiting for another gluster resource on this node to start glusterd");
                usleep(POLL_INTERVAL_US);
        }
        return fd;
}

void gluster_daemon_start(void)
{
        if (gluster_daemon_is_responding())
                return;
        int lock = gluster_daemon_lock();
        gluster_daemon_start_locked();
        close(lock);
}

/* Does nothing if glusterd already responds, even if haven did not start that process. */
void gluster_daemon_start_locked(void)
{
        static const char *const own[] = {"/var/log/glusterfs", "/var/run", "/var/run/gluster"};
        static char text[GLUSTER_OUTPUT_SIZE];
        int tries = 0;

        if (gluster_daemon_is_responding())
                return;
        for (size_t i = 0; i < ARRAY_SIZE(own); i++)
                (void)mkdir(own[i], 0755);
        /* A failed start is not fatal at once. systemd may be starting glusterd at the same time, in which
         * case one instance fails and the other one soon responds. */
        bool began = child_run_tool((char *[]){GLUSTERD_PATH, nullptr}, span_s(60), text,
                                    GLUSTER_OUTPUT_SIZE) == 0;
        while (!gluster_daemon_is_responding()) {
                if (!began && tries++ == START_POLLS_MAX)
                        agent_fail(AGENT_FAILED, "glusterd failed to start: %.300s", text);
                gluster_report_progress("waiting for glusterd to start");
                usleep(POLL_INTERVAL_US);
        }
}

/* Returns true if `cgroup` belongs to another resource of the same havend: it differs from `own`, but the two
 * paths are equal except for their last two components (GROUP/VOLUME). */
static bool is_sibling_cgroup(const char *cgroup, const char *own)
{
        const char *end = own + strlen(own);

        for (int slashes = 0; end > own && slashes < 2;)
                slashes += *--end == '/';
        return end > own && strcmp(cgroup, own) != 0 && strncmp(cgroup, own, (size_t)(end - own) + 1) == 0;
}

/* A gluster process that haven has started, or a haven-gluster process that is starting a volume. */
struct gluster_process {
        pid_t pid;
        char name[32];
        struct proc_cgroups cgroups;
        bool in_sibling_cgroup;
};

static bool is_helper_starting_volume(const struct gluster_process *p)
{
        auto_free char **arguments =
                strcmp(p->name, "haven-gluster") == 0 ? proc_read_arguments(p->pid) : nullptr;

        return arguments && arguments[0] && arguments[1] && strcmp(arguments[1], "start") == 0;
}

static bool next_gluster_process(DIR *proc, struct gluster_process *ret)
{
        struct proc_cgroups own;

        (void)proc_read_cgroups(PROC_SELF, &own);
        while ((ret->pid = proc_next_pid(proc))) {
                proc_read_name(ret->pid, ret->name, sizeof(ret->name));
                if (!text_starts_with(ret->name, "gluster") && !is_helper_starting_volume(ret))
                        continue;
                (void)proc_read_cgroups(ret->pid, &ret->cgroups);
                ret->in_sibling_cgroup = is_sibling_cgroup(ret->cgroups.unified, own.unified);
                if (ret->in_sibling_cgroup ||
                    (own.unified[0] && strcmp(ret->cgroups.unified, own.unified) == 0))
                        return true;
        }
        return false;
}

/* Sends signal `number` to gluster processes and returns how many there were. If `daemon` is set, the targets
 * are all glusterd processes that haven has started, for any volume. Otherwise the targets are all gluster
 * processes in this volume's cgroup. */
static int signal_processes(int number, bool daemon)
{
        auto_closedir DIR *proc = proc_open_all();
        struct gluster_process p;
        int count = 0;

        while (next_gluster_process(proc, &p)) {
                if (daemon ? strcmp(p.name, "glusterd") != 0
                           : p.in_sibling_cgroup || is_helper_starting_volume(&p))
                        continue;
                kill(p.pid, number);
                count++;
        }
        return count;
}

static bool terminate_processes(bool daemon)
{
        int left;

        for (int i = 0; (left = signal_processes(i == 0 ? SIGTERM : 0, daemon)) > 0 && i < EXIT_POLLS_MAX;
             i++)
                usleep(100000);
        return left == 0;
}

bool gluster_daemon_stop(void)
{
        return terminate_processes(true);
}

/* Finds the cgroup of another volume that is mounted (it has a client process) or is being started. */
static bool find_sibling_cgroup(char cgroup[static PATH_MAX])
{
        auto_closedir DIR *proc = proc_open_all();
        struct gluster_process p;
        bool found = false;

        while (!found && next_gluster_process(proc, &p))
                found = p.in_sibling_cgroup &&
                        (strcmp(p.name, "glusterfs") == 0 || is_helper_starting_volume(&p));
        snprintf(cgroup, PATH_MAX, "%s", found ? p.cgroups.unified : "");
        return found;
}

static void move_processes_to_cgroup(const char *cgroup)
{
        char path[PATH_MAX + 64];
        auto_closedir DIR *proc = proc_open_all();
        struct gluster_process p;

        snprintf(path, sizeof(path), "/sys/fs/cgroup%s/cgroup.procs", cgroup);
        while (next_gluster_process(proc, &p)) {
                auto_close int fd = p.in_sibling_cgroup ? -1 : open(path, O_WRONLY | O_CLOEXEC);
                if (fd == -1)
                        continue;
                if (dprintf(fd, "%d", p.pid) < 0)
                        fprintf(stderr, "cannot move the process %s to cgroup %s: %s\n", p.name, cgroup,
                                strerror(errno));
        }
}

void gluster_stop_or_move_processes(void)
{
        char neighbour[PATH_MAX];

        if (find_sibling_cgroup(neighbour))
                move_processes_to_cgroup(neighbour);
        else
                (void)terminate_processes(false);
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
static int restrict_access_to_nodes(const struct gluster_params *params)
{
        static char text[GLUSTER_OUTPUT_SIZE];
        char allowed[GLUSTER_NODES_MAX * 48] = "";
        size_t n = 0;

        for (size_t i = 0; i < params->count; i++)
                n += text_format(allowed + n, sizeof(allowed) - n, "%s%s", i ? "," : "", params->address[i]);
        return GLUSTER_CLI(text, "volume", "set", (char *)params->volume, "auth.allow", allowed);
}

void gluster_add_missing_peers(const struct gluster_params *params)
{
        static char list[GLUSTER_OUTPUT_SIZE], text[GLUSTER_OUTPUT_SIZE];
        bool more = false;

        if (params->self != 0 || GLUSTER_CLI(list, "pool", "list") != 0)
                return;
        for (size_t i = 1; i < params->count; i++)
                if (!is_in_pool(list, params->address[i]))
                        more |= GLUSTER_CLI(text, "peer", "probe", (char *)params->address[i]) == 0;
        if (more)
                (void)restrict_access_to_nodes(params);
}

size_t gluster_count_connected_nodes(void)
{
        static char list[GLUSTER_OUTPUT_SIZE];
        size_t count = 0;

        if (GLUSTER_CLI(list, "pool", "list") != 0)
                return 0;
        for (const char *at = list; (at = strstr(at, "Connected")); at++)
                count++;
        return count;
}

static void add_all_nodes_to_pool(const struct gluster_params *params)
{
        static char text[GLUSTER_OUTPUT_SIZE];

        for (size_t i = 1; i < params->count; i++)
                while (GLUSTER_CLI(text, "peer", "probe", (char *)params->address[i]) != 0) {
                        if (strstr(text, "another cluster"))
                                agent_fail(
                                        AGENT_FAILED,
                                        "%s already belongs to another gluster pool; see 'gluster pool list' on "
                                        "that node",
                                        params->name[i]);
                        gluster_report_progress("waiting for glusterd on %s", params->name[i]);
                        usleep(POLL_INTERVAL_US);
                }
        while (gluster_count_connected_nodes() < params->count) {
                gluster_report_progress("waiting for all peers to connect to the gluster pool");
                usleep(POLL_INTERVAL_US);
        }
}

/* --- The volume --- */

/* Runs a gluster command and retries it on failure. Commands from two nodes can conflict, and a node that has
 * just joined rejects commands for a while. */
static void run_cli_with_retries(char *const *words)
{
        static char text[GLUSTER_OUTPUT_SIZE];

        for (int i = 0; gluster_run_cli(text, words) != 0; i++) {
                if (i == COMMAND_RETRIES)
                        agent_fail(AGENT_FAILED, "the command 'gluster %s %s' failed: %.300s", words[0],
                                   words[1], text);
                usleep(POLL_INTERVAL_US);
        }
}

#define GLUSTER_CLI_RETRY(...) run_cli_with_retries((char *[]){__VA_ARGS__, nullptr})

static void create_volume(const struct gluster_params *params)
{
        char *volume = (char *)params->volume, brick[BRICK_COUNT][600];

        add_all_nodes_to_pool(params);
        for (size_t i = 0; i < BRICK_COUNT; i++)
                text_format(brick[i], sizeof(brick[i]), "%s:%s", params->address[i], params->brick);
        if (params->has_arbiter_brick)
                /* "force" permits bricks on the root file system. */
                GLUSTER_CLI_RETRY("volume", "create", volume, "replica", "3", "arbiter", "1", brick[0],
                                  brick[1], brick[2], "force");
        else
                GLUSTER_CLI_RETRY("volume", "create", volume, "replica", "3", brick[0], brick[1], brick[2],
                                  "force");
}

static bool volume_exists(const struct gluster_params *params, char info[static GLUSTER_OUTPUT_SIZE])
{
        return GLUSTER_CLI(info, "volume", "info", (char *)params->volume) == 0 &&
               strstr(info, "Volume Name:");
}

/* Sets the options of the volume and starts it. The access restriction and the quorum are set whenever the
 * volume has never been started, so an interrupted earlier attempt cannot leave them out. */
static void configure_and_start_volume(const struct gluster_params *params, const char *info)
{
        char line[64], *volume = (char *)params->volume;

        if (strstr(info, "Status: Created")) {
                while (restrict_access_to_nodes(params) != 0)
                        usleep(POLL_INTERVAL_US);
                GLUSTER_CLI_RETRY("volume", "set", volume, "cluster.quorum-type", "auto");
        }
        text_format(line, sizeof(line), "network.ping-timeout: %s\n", params->ping_timeout);
        if (!strstr(info, line))
                GLUSTER_CLI_RETRY("volume", "set", volume, "network.ping-timeout",
                                  (char *)params->ping_timeout);
        if (!strstr(info, "Status: Started"))
                GLUSTER_CLI_RETRY("volume", "start", volume);
}

void gluster_query_brick_nodes(struct gluster_params *params)
{
        static char info[GLUSTER_OUTPUT_SIZE];

        if (volume_exists(params, info))
                gluster_parse_brick_nodes(params, info);
}

void gluster_prepare_volume(struct gluster_params *params)
{
        static char info[GLUSTER_OUTPUT_SIZE];

        while (!volume_exists(params, info)) {
                /* Start glusterd again if necessary, because stopping another volume may have terminated
                 * it. */
                gluster_daemon_start();
                if (strstr(info, "does not exist") && !gluster_rejoin_pool(params)) {
                        if (params->self == 0)
                                create_volume(params);
                        else
                                gluster_report_progress(
                                        "waiting for %s to create the volume; check that it is online, because no other node creates the volume",
                                        params->name[0]);
                }
                usleep(POLL_INTERVAL_US);
        }
        gluster_parse_brick_nodes(params, info);
        gluster_refill_brick(params);
        if (params->self == 0 && volume_exists(params, info))
                configure_and_start_volume(params, info);
        while (!volume_exists(params, info) || !strstr(info, "Status: Started")) {
                gluster_report_progress(
                        "waiting for %s to create the volume; check that it is online, because no other node creates the volume",
                        params->name[0]);
                usleep(POLL_INTERVAL_US);
        }
}
