/* birth.h - a new process becomes a program, beside the loop: the disk that has the program may hang, and a busy
 * machine gives a new process its first moment late.
 *
 * Each has a thread of its own, which waits until the program runs: so memory need not be copied (vfork), and a core
 * with locked memory starts a program without a pause. */
#pragma once

#include <stddef.h>

struct birth;

/* All that is given is copied, descriptors too: fd[i] becomes i. 0 or a negative errno. */
int birth_begin(char *const *argv, char *const *environment, const int *fd, size_t count,
                struct birth **ret_birth);
/* A descriptor that becomes readable when there is a process, or there will be none. */
int birth_event(const struct birth *b);
/* After that, once. A pid, whose program may still be waited for, or a negative errno. */
int birth_pid(struct birth *b);
/* When the process has ended: why it never became its program, an errno; 0: it did. */
int birth_error(const struct birth *b);
void birth_forget(struct birth *b);
