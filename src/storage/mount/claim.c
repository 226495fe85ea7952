/* Builds and compares the keys that haven-mount uses for SCSI reservations and disk heartbeats. */
#include "storage/mount/claim.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/disk_heartbeat.h"
#include "storage/mount/reservation.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define NODE_SHIFT        44
#define CLUSTER_SHIFT     48
#define EPOCH_MASK        ((1ULL << NODE_SHIFT) - 1)
#define EPOCH_NUMBER_BITS 24
/* An epoch consists of a term and a number. This many low bits of the number hold the index of the leader
 * that issued the epoch (leader_next_epoch()). The reservation key omits these bits, because all epochs of a
 * term normally come from one leader. */
#define LEADER_INDEX_BITS 6

uint64_t claim_parse_key(const char *text)
{
        unsigned cluster, node, term, n;

        if (sscanf(text, "%u.%u.%u.%u", &cluster, &node, &term, &n) != 4)
                return 0;
        uint64_t head = (cluster ^ cluster >> 16) & 0xffff;
        return (head ? head : 1) << CLUSTER_SHIFT | (uint64_t)(node & 0xf) << NODE_SHIFT |
               (uint64_t)(term & 0xfffff) << EPOCH_NUMBER_BITS | (n >> LEADER_INDEX_BITS & 0xffffff);
}

enum claim_type claim_classify(uint64_t ours, uint64_t other)
{
        if (other == ours)
                return CLAIM_OURS;
        if (other >> CLUSTER_SHIFT != ours >> CLUSTER_SHIFT)
                return CLAIM_FOREIGN;
        return (other & EPOCH_MASK) < (ours & EPOCH_MASK) ? CLAIM_OLDER : CLAIM_NEWER;
}

void claim_node_name(uint64_t key, const char *nodes, char *name, size_t size)
{
        const char *at = nodes;

        for (unsigned i = key >> NODE_SHIFT & 0xf; i > 0 && *at; i--) {
                at += strcspn(at, " ");
                at += *at == ' ';
        }
        text_format(name, size, "%.*s", (int)strcspn(at, " "), at);
        if (!name[0])
                text_copy(name, size, "another node");
}

/* --- Renewal --- */

/* The claim renewer is a background process of haven-mount that maintains the SCSI reservation or the disk
 * heartbeat while the file system is mounted. This file also selects between those two mechanisms. */

#define RESERVATION_CHECK_US  500000 /* Microseconds between checks of a reservation. */
#define HEARTBEAT_INTERVAL_US 250000 /* Microseconds between two writes of the disk heartbeat. */
#define LOCK_TRIES            5
/* Tenths of a second to wait for the process that renews the disk claim to exit. If it takes longer, it is
 * blocked on a hung disk. */
#define EXIT_POLLS_MAX 20

void claim_acquire(const struct mount_params *params)
{
        if (params->lease[0])
                disk_heartbeat_acquire(params);
        else
                reservation_acquire(params);
}

enum reservation_state claim_renew(const struct mount_params *params, struct claim_renewal_state *held,
                                   char who[static RESERVATION_OWNER_NAME_SIZE])
{
        return params->lease[0] ? disk_heartbeat_renew(params, &held->heartbeat_fd, who)
                                : reservation_maintain(params, &held->path_count, who);
}

void claim_release(const struct mount_params *params)
{
        if (params->lease[0])
                disk_heartbeat_release(params);
        else
                reservation_release(params);
}

/* Opens the PID file of the background process that renews the SCSI reservation or disk heartbeat. That
 * process holds a lock on the file while it runs. */
static int open_pid_file(const struct mount_params *params)
{
        return open(PATH_FORMAT("%s.keeper", params->state_path), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
}

static int run_renewal_loop(const void *user)
{
        const struct mount_params *params = user;
        char pid[16], who[RESERVATION_OWNER_NAME_SIZE];
        struct claim_renewal_state held = {0};

        setsid();
        (void)!chdir("/");
        /* Close all inherited descriptors. One of them holds the parent's lock on the resource's state file,
         * which this long-running process must not keep. */
        close_range(3, ~0U, 0);
        int null = open("/dev/null", O_RDWR);
        for (int fd = 0; fd < 3; fd++)
                dup2(null, fd);
        int lock = open_pid_file(params), n = snprintf(pid, sizeof(pid), "%d\n", getpid());
        for (int i = 0; lock != -1 && flock(lock, LOCK_EX | LOCK_NB) == -1; i++) {
                if (i == LOCK_TRIES)
                        /* Another renewal process is running. A single failure would not prove that, because
                         * is_pid_file_unlocked() also takes the lock for a moment. */
                        return 1;
                usleep(RESERVATION_CHECK_US / LOCK_TRIES);
        }
        if (lock == -1 || ftruncate(lock, 0) == -1 || pwrite(lock, pid, (size_t)n, 0) != n)
                return 1;
        while (claim_renew(params, &held, who) != RESERVATION_LOST)
                usleep(params->lease[0] ? HEARTBEAT_INTERVAL_US : RESERVATION_CHECK_US);
        return 0;
}

void claim_renewer_start(const struct mount_params *params)
{
        fflush(nullptr);
        pid_t pid = child_fork(run_renewal_loop, params);
        if (pid < 0)
                agent_fail(
                        AGENT_FAILED,
                        "cannot start the process that maintains the SCSI reservation or disk heartbeat of %s: %s",
                        params->device, strerror(-pid));
}

static bool is_pid_file_unlocked(int lock)
{
        if (lock == -1 || flock(lock, LOCK_EX | LOCK_NB) == -1)
                return false;
        flock(lock, LOCK_UN);
        return true;
}

bool claim_renewer_is_running(const struct mount_params *params)
{
        auto_close int lock = open_pid_file(params);

        if (lock == -1)
                agent_fail(AGENT_FAILED, "cannot open %s.keeper: %s", params->state_path, strerror(errno));
        return !is_pid_file_unlocked(lock);
}

void claim_renewer_stop(const struct mount_params *params)
{
        char text[16];
        auto_close int lock = open_pid_file(params);

        for (int i = 0; i < EXIT_POLLS_MAX && !is_pid_file_unlocked(lock); i++) {
                ssize_t n = pread(lock, text, sizeof(text) - 1, 0);
                text[n > 0 ? n : 0] = '\0';
                if (atoi(text) > 1)
                        kill(atoi(text), SIGTERM);
                usleep(100000);
        }
}
