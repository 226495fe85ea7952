/* The keeper is a background process of haven-mount that maintains the SCSI reservation or the disk heartbeat
 * while the file system is mounted. This file also selects between those two mechanisms. */
#include "resource/mount/reservation.h"

#include "resource/agent/agent.h"
#include "base/text.h"
#include "resource/mount/disk_heartbeat.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define LOOK       500000 /* Microseconds between checks of a reservation. */
#define LEASE_LOOK 250000 /* Microseconds between two writes of the disk heartbeat. */
#define LOCK_TRIES 5
/* Tenths of a second to wait for the keeper to exit. A keeper that takes longer is blocked on a hung disk. */
#define END_MAX 20

void claim_take(const struct work *w)
{
        if (w->lease[0])
                lease_take(w);
        else
                reservation_take(w);
}

enum reservation_state claim_hold(const struct work *w, struct held *held, char who[static RESERVATION_WHO])
{
        return w->lease[0] ? lease_hold(w, &held->lease, who) : reservation_hold(w, &held->paths, who);
}

void claim_give(const struct work *w)
{
        if (w->lease[0])
                lease_give(w);
        else
                reservation_give(w);
}

/* Opens the file that contains the keeper's PID. The keeper holds a lock on it while it runs. */
static int open_lock(const struct work *w)
{
        char path[PATH_MAX];

        text_format(path, sizeof(path), "%s.keeper", w->record);
        return open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
}

static void __attribute__((noreturn)) keep(const struct work *w)
{
        char pid[16], who[RESERVATION_WHO];
        struct held held = {0};

        setsid();
        (void)!chdir("/");
        /* Close all inherited descriptors. One of them holds the parent's lock on the resource's state file,
         * which the keeper must not keep. */
        close_range(3, ~0U, 0);
        int null = open("/dev/null", O_RDWR);
        for (int fd = 0; fd < 3; fd++)
                dup2(null, fd);
        int lock = open_lock(w), n = snprintf(pid, sizeof(pid), "%d\n", getpid());
        for (int i = 0; lock != -1 && flock(lock, LOCK_EX | LOCK_NB) == -1; i++) {
                if (i == LOCK_TRIES)
                        /* Another keeper holds the lock. The retries above rule out is_free(), which holds
                         * the lock only for a moment. */
                        _exit(1);
                usleep(LOOK / LOCK_TRIES);
        }
        if (lock == -1 || ftruncate(lock, 0) == -1 || pwrite(lock, pid, (size_t)n, 0) != n)
                _exit(1);
        while (claim_hold(w, &held, who) != RESERVATION_LOST)
                usleep(w->lease[0] ? LEASE_LOOK : LOOK);
        _exit(0);
}

void keeper_start(const struct work *w)
{
        fflush(NULL);
        pid_t pid = fork();

        if (pid == 0)
                keep(w);
        if (pid == -1)
                fail(AGENT_FAILED,
                     "cannot start the process that maintains the SCSI reservation or disk heartbeat of %s: %s",
                     w->device, strerror(errno));
}

static bool is_free(int lock)
{
        if (lock == -1 || flock(lock, LOCK_EX | LOCK_NB) == -1)
                return false;
        flock(lock, LOCK_UN);
        return true;
}

bool keeper_runs(const struct work *w)
{
        int lock = open_lock(w);

        if (lock == -1)
                fail(AGENT_FAILED, "cannot open %s.keeper: %s", w->record, strerror(errno));
        bool runs = !is_free(lock);
        close(lock);
        return runs;
}

void keeper_end(const struct work *w)
{
        char text[16];
        int lock = open_lock(w);

        for (int i = 0; i < END_MAX && !is_free(lock); i++) {
                ssize_t n = pread(lock, text, sizeof(text) - 1, 0);
                text[n > 0 ? n : 0] = '\0';
                if (atoi(text) > 1)
                        kill(atoi(text), SIGTERM);
                usleep(100000);
        }
        close(lock);
}
