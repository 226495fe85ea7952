/* The disk format of poison pills. A poison pill tells a node to reset itself, and works even if the node has
 * lost its network but can still read the shared disk.
 *
 * Each node writes two blocks in its own area (quorum/disk/format.h), in the unused slot for messages to
 * itself:
 *
 *     life    The status block, which the node's haven-pill writes once per second: the boot ID,
 *             the watchdog timeout and the pill that the node has accepted.
 *     pills   The pill that this node has written for each other node: a number, and the boot ID
 *             to reset. A pill is void after a reboot, so it never has to be cleared.
 *
 * The target reads all pills before it writes its status block. Once it has accepted a pill, its watchdog
 * gets no more keepalives and the machine resets itself. The sender sees the acceptance in the status block,
 * and considers the node reset when the watchdog timeout has passed or a new boot ID appears. A lack of
 * updates proves nothing, because the node may only have lost the disk.
 *
 * docs/internals/protocol-arbiters.md specifies every byte. Except for pill_read_boot_id(), these functions
 * make no system calls. */
#pragma once

#include "base/instant.h"
#include "quorum/disk/format.h"

#define PILL_BOOT_ID_SIZE 16 /* Size of /proc/sys/kernel/random/boot_id in binary. */

struct pill_node_status {
        uint8_t node;
        uint8_t boot[PILL_BOOT_ID_SIZE];
        /* Incremented each time the node has checked the disk for poison pills. A changing value shows that
         * the node is running. */
        uint64_t count;
        span watchdog;  /* The watchdog timeout, stored in milliseconds. 0 if none is armed. */
        uint64_t taken; /* The ID (poison_pill.number) of the poison pill that the node has accepted, or 0. */
        uint64_t written; /* When the block was written, in seconds since 1970, for information only. */
};

struct poison_pill {
        uint64_t number; /* A random ID of the poison pill, or 0 if there is no pill. */
        uint8_t boot[PILL_BOOT_ID_SIZE];
        uint64_t written; /* When the pill was written, in seconds since 1970, for information only. */
};

struct pill_table {
        uint8_t node; /* The node that wrote these poison pills. */
        struct poison_pill to[DISK_NODES_MAX];
};

/* pill_status_offset() returns the byte offset on the disk of a node's status block. pill_table_offset()
 * returns the offset of the block with the pills that the node has written. */
uint64_t pill_status_offset(uint8_t node);
uint64_t pill_table_offset(uint8_t node);

/* The following functions encode and decode the status block and the block of pills. The first key
 * authenticates a new block, and any key is accepted when reading. With zero keys, authentication tags are
 * neither written nor verified. */
void pill_status_encode(const struct pill_node_status *status, const uint8_t uuid[static DISK_UUID_SIZE],
                        const struct disk_keys *keys, uint8_t block[static DISK_BLOCK_SIZE]);
enum disk_decode_result pill_status_decode(const uint8_t block[static DISK_BLOCK_SIZE],
                                           const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                           const struct disk_keys *keys, struct pill_node_status *ret_status);
void pill_table_encode(const struct pill_table *p, const uint8_t uuid[static DISK_UUID_SIZE],
                       const struct disk_keys *keys, uint8_t block[static DISK_BLOCK_SIZE]);
enum disk_decode_result pill_table_decode(const uint8_t block[static DISK_BLOCK_SIZE],
                                          const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                          const struct disk_keys *keys, struct pill_table *ret_pills);

/* Reads the boot ID of this machine. Returns 0 or a negative errno. */
[[nodiscard]] int pill_read_boot_id(uint8_t ret_boot[static PILL_BOOT_ID_SIZE]);
