/* The shared memory through which haven-core passes one operation at a time to haven-disk.
 *
 * haven-core fills in the request fields and sends the operation's number over a socket. haven-disk performs
 * the operation, fills in the result fields and sends the number back. The process that last received the
 * number has exclusive access to the shared memory. The buffers are aligned for O_DIRECT. */
#pragma once

#include "quorum/disk/device.h"

#include <stdint.h>

#define DISK_IPC_SOCKET_FD 3 /* File descriptor numbers in haven-disk. */
#define DISK_IPC_MEMORY_FD 0

enum disk_ipc_state {
        DISK_IPC_WAITING,     /* Waiting for the previous haven-disk, which may still be writing. */
        DISK_IPC_OPEN_FAILED, /* The device cannot be used; `error_text` has the reason. */
        DISK_IPC_OPEN,
        DISK_IPC_DONE, /* Operation `number` has finished. */
};

/* A message from haven-disk to haven-core. In the other direction, only the operation's sequence number is
 * sent. */
struct disk_ipc_message {
        uint32_t state;
        uint32_t number;
};

struct disk_shared_memory {
        /* Set by haven-core. */
        uint32_t write_n; /* Length of this node's record to write, or 0 for none. */
        uint32_t write_index;
        uint32_t outbox_n[DISK_NODES_MAX]; /* Length of the message to each node, or 0 for none. */
        /* Set by haven-disk. */
        struct disk_header header;
        uint8_t block_device, direct;
        char error_text[DISK_ERROR_SIZE];
        int32_t write_error, outbox_error, read_error; /* 0 or a negative errno. */
        int64_t read_began_us, read_ended_us;          /* CLOCK_BOOTTIME */
        size_t read_n[DISK_NODES_MAX][2];
        size_t inbox_n[DISK_NODES_MAX];
        /* The following two fields serve the periodic test of whether the disk is writable. */
        uint8_t test_write; /* Set by haven-core: write the scratch block after a successful read. */
        int32_t test_error; /* Set by haven-disk: 0 or a negative errno. */

        alignas(DISK_BLOCK_SIZE) uint8_t write[DISK_RECORD_SIZE];
        alignas(DISK_BLOCK_SIZE) uint8_t outbox[DISK_NODES_MAX][DISK_MESSAGE_SIZE];
        alignas(DISK_BLOCK_SIZE) uint8_t read[DISK_NODES_MAX][2 * DISK_RECORD_SIZE];
        alignas(DISK_BLOCK_SIZE) uint8_t inbox[DISK_NODES_MAX][DISK_MESSAGE_SIZE];
};
