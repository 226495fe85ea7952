/* Reads a given POSIX clock as an integer, rounded down. Use these functions for file timestamps, CPU time
 * and other values that need a particular clock or unit. Otherwise prefer the types of instant.h. */
#pragma once

#include <stdint.h>
#include <time.h>

/* Returns nanoseconds. `clock` must be a clock that the kernel always has, such as CLOCK_MONOTONIC. */
static inline int64_t clock_now_ns(clockid_t clock)
{
        struct timespec t;

        clock_gettime(clock, &t);
        return t.tv_sec * 1000000000LL + t.tv_nsec;
}

static inline int64_t clock_now_us(clockid_t clock)
{
        return clock_now_ns(clock) / 1000;
}

static inline int64_t clock_now_ms(clockid_t clock)
{
        return clock_now_ns(clock) / 1000000;
}
