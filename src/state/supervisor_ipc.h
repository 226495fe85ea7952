/* What haven-core inherits from the supervisor (havend), and how the two processes communicate.
 *
 * These environment variables hold the numbers of inherited file descriptors:
 *
 *   HAVEN_LEDGER_FD   The shared memory state (shared_state.h).
 *   HAVEN_LIFE_FD     The read end of a pipe whose only writer is the supervisor. End of file means that
 *                     the supervisor has died. haven-core then stops its groups and exits.
 *   HAVEN_CONTROL_FD  A socket on which haven-core writes the CORE_MSG_* lines. The supervisor writes nothing.
 *   HAVEN_LEASE_FD    A timerfd that wakes the supervisor to check whether the lease has expired.
 *                     haven-core postpones it with each renewal, so it does not fire in normal operation.
 *
 * The supervisor sends only signals:
 *
 *   SIGTERM   Leave the cluster cleanly and exit with status 0. The kernel also sends this signal when
 *             the supervisor dies.
 *   SIGHUP    Reload the configuration.
 *   SIGUSR2   Exit with status 0 without stopping anything, because a new haven-core starts immediately. */
#pragma once

#include "state/paths.h"
#include "state/shared_state.h"

#define ENV_SHARED_STATE_FD "HAVEN_LEDGER_FD"
#define ENV_LIVENESS_FD     "HAVEN_LIFE_FD"
#define ENV_CONTROL_FD      "HAVEN_CONTROL_FD"
#define ENV_LEASE_FD        "HAVEN_LEASE_FD"
#define ENV_HAVEND_PATH     "HAVEN_PROGRAM" /* not a descriptor, but the path of havend */
/* The next three variables are set only when `haven restart` tests whether the installed havend could replace
 * the running one.
 *
 * The groups that run on this node, separated by spaces. The new configuration must contain them. A group
 * that runs everywhere has the suffix '*'. */
#define ENV_RUNNING_GROUPS "HAVEN_HELD"
/* The databases on this node, in the format of core_list_database_names(). */
#define ENV_DATABASE_NAMES "HAVEN_COPIES"
/* Set if so few nodes are online that the new haven-core would need the arbiter's vote to be elected. */
#define ENV_NEEDS_ARBITER "HAVEN_ALONE"

/* Sent to the supervisor when haven-core has finished starting, which also completes the start of havend.
 * Before this message, haven-core may write errors to standard error. Afterward, nobody reads standard error
 * unless havend runs in the foreground. */
#define CORE_MSG_READY "READY"
/* haven-core holds no resources and is about to exit with status 0, or with HAVEND_EXIT_CONFIG if it has refused
 * an old peer. The supervisor then exits with that status too. */
#define CORE_MSG_STOPPED "STOPPED"
/* haven-core is about to exit with status 0 and leave the groups running (rule 39). The supervisor then does
 * the same. */
#define CORE_MSG_DETACHED "DETACHED"
/* Sent repeatedly during a shutdown while a resource is still stopping within its own timeout. The supervisor
 * then keeps waiting. */
#define CORE_MSG_STOPPING "STOPPING"
/* Asks the supervisor to replace itself with the installed havend. Sent after `haven restart` has verified in
 * a test run that this program can take over. */
#define CORE_MSG_RESTART "RESTART"

/* haven-core must begin to release the resources when the lease expires. If it has not done so after this
 * delay, the supervisor releases them by force. This delay is part of the time M that the other nodes allow
 * for the release (docs/internals/safety.md, "Durations"). The supervisor must kill the processes and remove
 * the addresses within the rest of M. */
#define FORCED_RELEASE_DELAY span_ms(20)

/* Exit statuses of havend and haven-core. */
enum havend_exit {
        HAVEND_EXIT_OK = 0,
        HAVEND_EXIT_FAILURE = 1,
        /* An error in the configuration or the command line, or releases that do not work together. A restart
         * does not help until an operator fixes it. */
        HAVEND_EXIT_CONFIG = 2,
        HAVEND_EXIT_DETACHED = 3,  /* after `haven detach`; havend must not be restarted */
        HAVEND_EXIT_NO_CORE = 127, /* haven-core could not be executed */
};

/* SCHED_RR priorities, used if permitted. The supervisor's is higher. Otherwise, a haven-core in a busy loop
 * on the only CPU would keep the supervisor from releasing the resources. */
#define PRIORITY_SUPERVISOR 3
#define PRIORITY_CORE       2

struct supervisor_ipc {
        struct shared_state *shared;
        /* descriptor of the shared memory; passed to haven-pill, which must be able to request a reset even
         * if haven-core hangs */
        int shared_fd;
        int liveness_fd;
        int control_fd;
        int lease_fd;            /* the supervisor's timerfd for lease expiry */
        char program[PATH_SIZE]; /* path of havend, or "" if it is unknown */
};

/* Maps the shared memory, makes the descriptors close-on-exec and removes their variables from the
 * environment, so that services inherit neither. haven-core calls this once at startup. Returns 0, -ENOENT if
 * havend did not start this process, or another negative errno. */
[[nodiscard]] int supervisor_ipc_open(struct supervisor_ipc *ret_inheritance);

/* Records the new end of the lease in shared memory, and postpones the supervisor's timer to
 * FORCED_RELEASE_DELAY after that time. */
void supervisor_ipc_renew_lease(const struct supervisor_ipc *in, instant lease_end);

/* Sends one of the CORE_MSG_* lines to the supervisor. Returns 0 or a negative errno. */
int supervisor_ipc_send(const struct supervisor_ipc *in, const char *line);

/* Sets a timerfd of CLOCK_BOOTTIME to expire at `due`. INSTANT_NEVER disarms it. */
void supervisor_set_timerfd(int fd, instant due);

/* Redirects standard input, output and error to /dev/null, so that a daemon that has started does not keep
 * its terminal open. */
void supervisor_detach_stdio(void);
