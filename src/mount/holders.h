/* holders.h - who keeps a file system from being unmounted: processes that use it or a mount below it.
 * They are told by the numbers of its mounts, not by paths, and no file of another file system is touched,
 * which might hang. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define HOLDERS_MAX 1024
#define HOLDER_NAME 32

struct holder {
        pid_t pid;
        char name[HOLDER_NAME];
};

/* Never process 1 and never the caller. Returns how many there are, HOLDERS_MAX at most. */
size_t holders_find(dev_t device, struct holder ret_list[static HOLDERS_MAX]);
/* The same of one that is mounted nowhere any more, and lives on for those who have files open. */
size_t holders_left(dev_t device, struct holder ret_list[static HOLDERS_MAX]);
/* Processes that have the block device itself open. */
size_t holders_of_node(dev_t device, struct holder ret_list[static HOLDERS_MAX]);
/* One process of each other mount namespace that has it mounted: of containers, and of services that see the
 * machine's file systems in a way of their own. */
size_t holders_apart(dev_t device, struct holder ret_list[static HOLDERS_MAX]);
/* Unmounts it in that namespace. 0 or a negative errno; -EBUSY: a process in there holds a file of it. */
int holder_unmount(const struct holder *h, dev_t device);
/* Sends the signal if that process holds a file of it still. */
void holder_signal(const struct holder *h, dev_t device, int number);

/* What the kernel itself holds below `point`, for people: a loop device, swap, an export of NFS. False:
 * nothing that can be found. */
bool holders_in_kernel(const char *point, char *text, size_t size);
