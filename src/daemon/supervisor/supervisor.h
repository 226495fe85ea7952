/* The supervisor, which is the first process of havend. It starts and restarts haven-core, and owns the
 * shared memory state (state/shared_state.h). If the lease expires and haven-core has not released the
 * resources that are listed there, the supervisor releases them by force.
 *
 * The supervisor runs as root and is deliberately minimal: it has one thread and one poll() loop, uses few
 * libraries, and parses neither the configuration nor network input. If haven-core dies, the shared memory,
 * the lease and the services are unaffected. If the supervisor dies, the kernel closes the pipe through which
 * the other processes detect its exit (`liveness_write`). haven-core then leaves the cluster, and each
 * haven-guard terminates its process. */
#pragma once

#include "state/options.h"
#include "state/shared_state.h"
#include "state/supervisor_ipc.h"

#include <sys/types.h>

struct supervisor {
        struct daemon_options options;
        char program[PATH_SIZE]; /* path of havend, where an upgrade installs the new executable */
        char core_program[PATH_SIZE];
        char oom_adjust[16]; /* original oom_score_adj, restored for haven-core; "" if unknown */

        int lock;
        int state_lock;  /* lock on the state directory, or -1 */
        int signals;     /* signalfd */
        int timer;       /* timerfd of CLOCK_BOOTTIME for all deadlines except the lease */
        int lease_timer; /* timerfd for `lease_due`; haven-core postpones it whenever the lease is renewed */
        int wake_fd;     /* eventfd with which haven-core wakes the supervisor */
        int liveness_read, liveness_write;
        int shared_fd;
        struct shared_state *shared;

        int parent; /* pipe to the parent that waits for the startup, or -1 */

        pid_t core;  /* PID of haven-core; 0 if it is not running */
        int control; /* socket for the status lines of haven-core, or -1 */
        char line[32];
        size_t line_length;
        instant core_started;
        unsigned early_exits; /* consecutive haven-core processes that exited within CORE_STABLE_UPTIME */
        instant restart_at;   /* when to start haven-core; INSTANT_NEVER if no start is planned */
        bool core_ready;      /* the current haven-core has sent CORE_MSG_READY */
        /* Some haven-core has sent CORE_MSG_READY, so havend has completed its startup. */
        bool startup_complete;
        bool core_sent_stopped;
        bool core_sent_detached;
        bool detached; /* the groups keep running when this process exits */

        bool replacing_core;            /* haven-core was told to exit for `haven restart` */
        instant old_core_exit_deadline; /* when to kill the old haven-core if it has not exited */
        int fallback_core_fd;           /* previous haven-core executable, as a fallback, or -1 */
        bool use_fallback;
        int fallback_exe_fd; /* previous havend executable during `haven restart`, or -1 */

        instant lease_due;      /* next check for lease expiry; INSTANT_NEVER if no resource is held */
        instant wakeup_seen;    /* haven-core's planned wakeup time, as last read */
        instant wakeup_seen_at; /* when the value in `wakeup_seen` was first read */
        /* the last deadline for stopping the groups that was extended after a machine pause */
        instant extended_from;
        instant extended_until; /* the time to which `extended_from` was extended */
        /* True while the supervisor is stopping the groups by force and killing its descendants. haven-core
         * is not restarted until they are gone or `kill_deadline` has passed. */
        bool killing;
        instant kill_deadline;

        int watchdog;            /* the watchdog device, or -1 if it is not open */
        bool keepalives_stopped; /* watchdog keepalives have stopped, and this has been logged */
        instant last_keepalive, watchdog_due;
        bool reset_begun;
        instant reset_at; /* when to reset the machine; INSTANT_NEVER: no reset is planned */

        bool stopping;
        instant stop_until;
        bool done;
        int exit_status;
};

/* core_process.c: running haven-core */
/* Starts haven-core. Returns false if the process could not be created; the start is then retried later. */
bool supervisor_start_core(struct supervisor *s, instant now);
/* Handles the exit of haven-core. `status` is from wait(2). */
void supervisor_on_core_exit(struct supervisor *s, int status, instant now);
/* Reads and handles status lines from haven-core. Returns false if there was no data, or if the socket is
 * closed, in which case `control` becomes -1. */
bool supervisor_read_core_status(struct supervisor *s);
/* Begins a clean shutdown. If `again` is true (after a second signal or the stop timeout), instead kills
 * haven-core and stops all groups by force. */
void supervisor_stop_core(struct supervisor *s, bool again, instant now);

/* reexec.c: replacing the supervisor's executable */
/* Executes the installed havend in this process, without affecting any resource. Returns only on failure,
 * with the state unchanged. */
void supervisor_reexec(struct supervisor *s);
/* Implements `havend --can-take-over`: tests whether this program and its haven-core could continue with the
 * given shared memory layout, the configuration and the state. Executes haven-core for the rest of the test,
 * or returns an exit status. The reason for a failure is printed to standard error. */
int supervisor_reexec_dry_run(struct supervisor *s);
/* Returns whether this program was executed by supervisor_reexec(). */
bool supervisor_was_reexecuted(void);
/* Initializes the supervisor from the state that the previous havend executable passed on during
 * `haven restart`. Called instead of supervisor_setup(). If that state is unusable, executes the previous
 * havend again, or exits. */
void supervisor_resume_after_reexec(struct supervisor *s);

/* detach.c */
/* Prepares an exit that leaves the groups running. haven-core must not be running. On failure, logs the
 * reason and returns false. */
bool supervisor_detach(struct supervisor *s);
/* Called at startup. If `haven detach` has left groups running, takes over the previous supervisor's shared
 * memory, its pipe to the haven-guard processes and its cgroup. Otherwise leaves s->shared NULL. Returns 0,
 * or logs the reason and returns an exit status. */
int supervisor_reattach(struct supervisor *s);

/* forced_release.c: enforcing the lease (level 2 in docs/internals/safety.md, "Fencing") */
/* Stops this node's groups by force if the lease has expired and haven-core has not stopped them. Sets
 * `lease_due` to the time of the next check. */
void supervisor_enforce_lease(struct supervisor *s, instant now);
/* Returns whether any group or virtual IP is still active on this node or is only partly stopped. If so,
 * havend must not exit yet. */
bool supervisor_has_active_resources(const struct supervisor *s);
/* Stops all groups by force: kills haven-core and all other descendants except database servers, and removes
 * the addresses. `why` is logged. */
void supervisor_force_release(struct supervisor *s, const char *why);
/* Continues the work of supervisor_force_release(), and is called while `killing` is set. Kills the
 * supervisor's children, including orphans that it has inherited. Clears `killing` when no process is left or
 * `kill_deadline` has passed. */
void supervisor_kill_leftover_processes(struct supervisor *s, instant now);

/* Removes the eBPF lease filter at shutdown, unless a virtual IP may still be on an interface. */
void supervisor_remove_lease_gate(struct supervisor *s);

/* watchdog.c: the watchdog (level 4 in docs/internals/safety.md, "Fencing") */
/* Arms the watchdog when haven-core asks for it, sends keepalives while that is safe, and resets the machine
 * on request. */
void watchdog_update(struct supervisor *s, instant now);
/* Returns when watchdog_update() must be called next. */
instant watchdog_next_deadline(const struct supervisor *s);
/* Takes over an armed watchdog after `haven restart`, and makes a keepalive due immediately. */
void watchdog_resume(struct supervisor *s, instant now);
/* Disarms the watchdog at shutdown. The watchdog stays armed if a reset has been requested. It also stays
 * armed if the node still has a virtual IP or a group with `exclusive = data`, unless `haven detach` leaves
 * them running on purpose. */
void watchdog_shutdown(struct supervisor *s);
/* Disarms the watchdog for `haven detach`, until the next haven-core requests it again. This is safe because
 * no other node relies on the watchdog of a detached node. */
void watchdog_suspend(struct supervisor *s);

/* daemon.c: reporting the startup */
/* Forks into the background, and returns only in the child. The parent waits until the startup has ended, and
 * exits with its status. */
void supervisor_daemonize(struct supervisor *s);
/* Reports a successful startup to the waiting parent and to systemd (sd_notify(3)). Later calls do
 * nothing. */
void supervisor_report_ready(struct supervisor *s);
/* Sends a notification to the service manager, if there is one. */
void supervisor_notify_systemd(const char *state);

/* setup.c */
/* Acquires real-time priority, locked memory and OOM protection, and logs what is unavailable. */
void supervisor_acquire_protections(struct supervisor *s);
/* Blocks the signals that the supervisor handles, and creates the signalfd and the timers. Returns 0 or a
 * negative errno. */
[[nodiscard]] int supervisor_setup_signals(struct supervisor *s);
/* Takes the locks, increments the boot count, and creates the shared memory, the descriptors and the cgroup.
 * A detached node instead keeps its boot count, its shared memory and the processes of its cgroup
 * (supervisor_reattach()). Returns 0, or an exit status after logging the reason. */
int supervisor_setup(struct supervisor *s);
/* Records the PID of haven-core in the lock file, so that a later supervisor can kill a haven-core that has
 * outlived this one. */
void lock_file_record_core_pid(struct supervisor *s);
void lock_file_release(struct supervisor *s);
