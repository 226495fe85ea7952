/* loops.h - loop devices whose backing file keeps a file system busy. */
#pragma once

#include "mount/subtree.h"

#define LOOP_DEVICES 65

struct loop {
        char node[32]; /* "/dev/loop0" */
        int fd;        /* while it is open, the device cannot be detached and given to another file */
        char file[PATH_MAX];
        size_t count;
        dev_t device[LOOP_DEVICES]; /* its partitions, and last the whole device */
};

/* Calls `found` for each loop device that is backed by a file on the subtree's own device. */
void loops_each(const struct subtree *s, void (*found)(const struct loop *loop, void *user), void *user);
/* The kernel detaches a device that is still open when its last user closes it. Returns 0 or a negative errno. */
int loop_detach(const struct loop *loop);
