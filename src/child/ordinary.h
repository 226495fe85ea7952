/* ordinary.h - what a new process does of itself before it becomes a program, whatever its parent has become: an
 * ordinary scheduling class, nice 0, default signals, a session of its own, and no descriptor but those given.
 *
 * Another thread of the parent may hold any lock, and the parent's memory may be the child's too: nothing here
 * allocates, and nothing is kept. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

void ordinary_become(bool signals_blocked);
/* They become 0, 1, 2, ...; all others are closed. False: a descriptor is none, or there is no room for more. */
bool ordinary_descriptors(const int *fd, size_t count);

#define ORDINARY_DESCRIPTORS 8   /* at most */
#define ORDINARY_NOT_RUN     127 /* the exit status of one that could not become its program; the shells' own */
