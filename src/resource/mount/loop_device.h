/* Finds and detaches the loop devices whose backing file keeps a file system busy. Used by haven-mount. */
#pragma once

#include "resource/mount/subtree.h"

#define LOOP_DEVICES_MAX 65

struct loop_device {
        char node[32]; /* For example "/dev/loop0". */
        /* Descriptor of the loop device. While it is open, the device cannot be attached to another file. */
        int fd;
        char backing_file[PATH_MAX];
        size_t count;
        dev_t device[LOOP_DEVICES_MAX]; /* The partitions, followed by the whole device. */
};

/* Calls `found` for each loop device whose backing file is on the file system `s->device`. Files on other
 * file systems that are mounted below it do not count. */
void loop_device_for_each(const struct mount_subtree *s,
                          void (*found)(const struct loop_device *loop, void *user), void *user);
/* Detaches a loop device. If it is still open, the kernel detaches it when its last user closes it. Returns 0
 * or a negative errno. */
int loop_device_detach(const struct loop_device *loop);
