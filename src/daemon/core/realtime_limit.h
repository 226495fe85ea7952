/* Keeps haven-core from starving the other processes on its CPU. */
#pragma once

/* Lets the calling thread, which must be the main thread, use its real-time priority for at most 80% of the
 * time. For the rest, it competes with ordinary processes. Does nothing without the permission for
 * PRIORITY_SUPERVISOR. */
void core_realtime_limit_start(void);
