/* stranded.h - finds programs on the primary that still see the write protection of the time when this node was a replica.
 *
 * A bind mount or a mount namespace copies the read-only mount (shield.h), and the copy stays. haven does not change such mounts,
 * because it cannot know which of them are meant to be read-only. It names the program in `haven health`. */
#pragma once

#include <stdbool.h>

/* To be called regularly by one thread. The search runs in another thread, and is repeated only while it finds something. */
void stranded_watch(const char *path, bool is_primary);
