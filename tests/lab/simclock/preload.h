/* Shared by the files of the library that puts a program on the simulated clock. */
#pragma once

#include "shared.h"

#include <dlfcn.h>
#include <stddef.h>

#define EXPORT __attribute__((visibility("default")))

/* The C library's version of a function that this library replaces. */
#define REAL(name)                                                                                           \
        ({                                                                                                   \
                static typeof(name) *function;                                                               \
                if (!function)                                                                               \
                        function = (typeof(name) *)dlsym(RTLD_NEXT, #name);                                  \
                function;                                                                                    \
        })

/* Returns the shared memory, which the first call maps. */
struct simclock *simclock_get(void);
/* Returns a digest of the names of the host and the program. */
uint64_t simclock_program_digest(void);
/* Sleeps until `fd` has one of the events or the time has passed. Returns as poll() does. */
int simclock_poll(int fd, short events, int64_t timeout_ns);
