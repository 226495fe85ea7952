/* Reads the on-disk state of an ext2, ext3 or ext4 file system that is not mounted on this node. Used by
 * haven-mount.
 *
 * With multiple mount protection (MMP), the host that has the file system mounted rewrites a special block
 * every few seconds. The kernel's fs/ext4/mmp.c and ext4.h define the layout. */
#pragma once

#include <stdint.h>

#define EXTFS_HOST_NAME_SIZE 65

struct extfs_state {
        bool mmp; /* Multiple mount protection is enabled. */
        /* Fields of the multiple mount protection block. One of `sequence` and `time` keeps changing while
         * any host has the file system mounted or runs fsck on it. */
        uint32_t sequence;
        uint64_t time;
        unsigned interval; /* Seconds between updates of the MMP block. */
        /* The host that has the file system mounted, or that crashed without unmounting it. Empty if there is
         * none. */
        char owner[EXTFS_HOST_NAME_SIZE];
        bool needs_fsck; /* The file system has errors, or its periodic check is due. */
};

/* Reads the state from `fd`, which should be opened with O_DIRECT. Returns false if the device has another
 * file system or cannot be read. */
bool extfs_read_state(int fd, struct extfs_state *ret_ext);
