/* The memory that the driver of the simulated clock (driver.c) shares with all programs on that clock
 * (preload.c). It is the file SIMCLOCK_FILE in the directory of the preloaded library. */
#pragma once

#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>

#define SIMCLOCK_FILE    "time"
#define SIMCLOCK_SLOTS   1024
#define SIMCLOCK_STREAMS 4093
#define SIMCLOCK_WAKE    (SIGRTMIN + 9)
#define SIMCLOCK_NEVER   INT64_MAX
#define NS_PER_S         1000000000LL
#define NS_PER_MS        1000000LL

/* A thread that sleeps with a timeout. */
struct simclock_slot {
        _Atomic uint64_t thread; /* From simclock_thread_key(), or 0 if the slot is free. */
        _Atomic int64_t due;     /* 0 if the thread is not to be woken. */
        uint64_t rank;           /* The order of threads that are due together; the same in every run. */
};

struct simclock {
        _Atomic int64_t now; /* The boot clock and the monotonic clock, in nanoseconds. */
        int64_t wall_offset;
        uint64_t seed;
        uint32_t bpf_map_id;       /* A map that holds a copy of `now`, or 0. */
        _Atomic uint32_t doorbell; /* A futex. It is 1 while the driver waits for a thread to fall asleep. */
        _Atomic uint32_t cgroup_watches_begun, cgroup_watches_ended;
        _Atomic uint32_t slots_used;
        struct simclock_slot slot[SIMCLOCK_SLOTS];
        _Atomic uint64_t stream_position[SIMCLOCK_STREAMS]; /* Of the random numbers of each program. */
};

/* Identifies a thread by the inode of its PID namespace and its ID there. It cannot know its ID on the host. */
static inline uint64_t simclock_thread_key(uint64_t namespace, int id)
{
        return namespace << 32 | (uint32_t)id;
}
