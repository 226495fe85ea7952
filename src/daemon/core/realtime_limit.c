/* Limits the CPU time that the event loop gets at real-time priority.
 *
 * On a slow processor, the periodic work alone can take all of the time. The kernel's own limit leaves 5% for
 * ordinary processes, such as haven's helpers, and nothing for real-time threads of a lower priority, such as the
 * one that receives DRBD's acknowledgments. A separate thread enforces the limit, so that it also holds for a loop
 * that never ends its iteration. */
#include "daemon/core/core.h"

#include "base/clock.h"
#include "state/supervisor_ipc.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

/* The CPU time at real-time priority in each period. With half of the period, slow nodes lose their leases. */
#define BUDGET_NS 160000000L
#define PERIOD_NS 200000000L

static clockid_t loop_cpu_clock;

static void set_loop_policy(int policy, int priority)
{
        (void)sched_setscheduler(getpid(), policy | SCHED_RESET_ON_FORK,
                                 &(struct sched_param){.sched_priority = priority});
}

static void *enforce_limit(void *unused)
{
        for (;;) {
                int64_t period_end = clock_now_ns(CLOCK_MONOTONIC) + PERIOD_NS;
                if (clock_nanosleep(loop_cpu_clock, 0, &(struct timespec){.tv_nsec = BUDGET_NS}, nullptr) !=
                    0)
                        return nullptr;
                int64_t left = period_end - clock_now_ns(CLOCK_MONOTONIC);
                if (left <= 0)
                        continue;
                set_loop_policy(SCHED_OTHER, 0);
                nanosleep(&(struct timespec){.tv_nsec = left}, nullptr);
                set_loop_policy(SCHED_RR, PRIORITY_CORE);
        }
}

void core_realtime_limit_start(void)
{
        pthread_attr_t attributes;
        sigset_t all, before;
        pthread_t thread;

        if (pthread_getcpuclockid(pthread_self(), &loop_cpu_clock) != 0 ||
            pthread_attr_init(&attributes) != 0)
                return;
        pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
        pthread_attr_setinheritsched(&attributes, PTHREAD_EXPLICIT_SCHED);
        pthread_attr_setschedpolicy(&attributes, SCHED_RR);
        pthread_attr_setschedparam(&attributes, &(struct sched_param){.sched_priority = PRIORITY_SUPERVISOR});
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before); /* No signal may interrupt the thread's sleep. */
        (void)pthread_create(&thread, &attributes, enforce_limit, nullptr);
        pthread_sigmask(SIG_SETMASK, &before, nullptr);
        pthread_attr_destroy(&attributes);
}
