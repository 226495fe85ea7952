/* Tells which threads the kernel has woken, so that the driver need not ask every thread after every event. */
#pragma once

#include <sys/types.h>

/* Begins to record the threads that are woken to run on this processor. The kernel may lack the tracepoint, or
 * refuse it in a container; wakeups_read() then always returns false. */
void wakeups_open(int processor);
void wakeups_close(void);

/* Reports the threads that were woken since the last call. Returns false if there may have been others. */
bool wakeups_read(void (*on_woken)(pid_t id));
