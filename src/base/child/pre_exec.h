/* Resets a new process between fork and exec, so that the program does not inherit the special settings of
 * its parent. The process gets the normal scheduling class, nice 0, default signal handling, its own session,
 * and only the given descriptors.
 *
 * These functions allocate no memory and keep no state, because another thread of the parent might hold a
 * lock, and the child might share the parent's memory. */
#pragma once

#include <sched.h>
#include <stddef.h>
#include <sys/prctl.h>

#define DEFAULT_TIMER_SLACK_NS 50000UL

/* Selects the normal scheduling class. The child of a real-time process also inherits a timer slack of zero as
 * its default, which keeps the kernel from combining its wakeups. */
static inline void pre_exec_reset_scheduling(void)
{
        sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
        prctl(PR_SET_TIMERSLACK, DEFAULT_TIMER_SLACK_NS);
}

/* Starts a new session, and resets the scheduling class, the nice value and the signal handlers. Also
 * unblocks all signals, unless `signals_blocked` is true. */
void pre_exec_reset_process(bool signals_blocked);
/* Makes fd[i] descriptor i, and closes all other descriptors. Returns false if a descriptor is invalid or the
 * descriptor limit is reached. */
bool pre_exec_remap_fds(const int *fd, size_t count);

#define PRE_EXEC_FDS_MAX 8   /* The maximum `count` for pre_exec_remap_fds(). */
#define EXIT_EXEC_FAILED 127 /* The exit status if the program cannot be executed, as in shells. */
