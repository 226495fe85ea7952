/* Spawns a process without blocking the event loop. Spawning can be slow, because the disk that holds the
 * executable can hang, and a busy machine can delay scheduling the new process.
 *
 * Each spawn has its own thread, which waits until the child has called execve(). The child can therefore
 * share the parent's memory, as with vfork(2), instead of copying it. This lets haven-core, whose memory is
 * locked, start a program without a pause. */
#pragma once

#include <stddef.h>

struct birth;

/* Begins to spawn a program. All arguments are copied and the descriptors are duplicated, so the caller keeps
 * its own. fd[i] becomes descriptor i of the child. Returns 0 or a negative errno. */
int birth_begin(char *const *argv, char *const *environment, const int *fd, size_t count,
                struct birth **ret_birth);
/* Returns a descriptor that becomes readable once the process exists or its creation has failed. */
int birth_event(const struct birth *b);
/* Returns the PID, or a negative errno if no process was created. The process might not have completed
 * execve() yet. Call this function once, after birth_event() has become readable. */
int birth_pid(struct birth *b);
/* Returns the errno with which the child failed to execute the program, or 0 if it succeeded. The result is
 * valid only after the process has exited. */
int birth_error(const struct birth *b);
/* Releases the caller's reference to `b`. The process is not affected. */
void birth_forget(struct birth *b);
