/* Spawns a process without blocking the event loop. Spawning can be slow, because the disk that holds the
 * executable can hang, and a busy machine can delay scheduling the new process.
 *
 * Each spawn has its own thread, which waits until the child has called execve(). The child can therefore
 * share the parent's memory, as with vfork(2), instead of copying it. This lets haven-core, whose memory is
 * locked, start a program without a pause. */
#pragma once

#include <stddef.h>

struct async_spawn;

/* Begins to spawn a program. All arguments are copied and the descriptors are duplicated, so the caller keeps
 * its own. fd[i] becomes descriptor i of the child. Returns 0 or a negative errno. */
[[nodiscard]] int child_spawn_begin(char *const *argv, char *const *environment, const int *fd, size_t count,
                                    struct async_spawn **ret_spawn);
/* Returns a descriptor that becomes readable once the process exists or its creation has failed. */
int child_spawn_event_fd(const struct async_spawn *spawn);
/* Returns the PID, or a negative errno if no process was created. The process might not have completed
 * execve() yet. Call this function once, after child_spawn_event_fd() has become readable. */
[[nodiscard]] int child_spawn_pid(struct async_spawn *spawn);
/* Returns the errno with which the child failed to execute the program, or 0 if it succeeded. The result is
 * valid only after the process has exited. */
int child_spawn_error(const struct async_spawn *spawn);
/* Releases the caller's reference to `spawn`. The process is not affected. */
void child_spawn_unref(struct async_spawn *spawn);
