/* haven-core's interface to the disk arbiter, a shared disk that serves as the quorum tiebreaker. It passes
 * requests (struct arbiter_request) to the disk, returns the answers, and carries heartbeat packets between
 * nodes.
 *
 * This module runs the voting algorithm (voter.h), and the helper process haven-disk does the I/O. No
 * function here waits for the disk. If the disk hangs, requests stay unanswered, and the status reports that
 * the disk does not respond. */
#pragma once

#include "base/instant.h"
#include "cluster/arbiter/arbiter.h"
#include "quorum/disk/format.h"
#include "quorum/disk/voter.h"

#include <uv.h>

struct disk;

struct disk_setup {
        uv_loop_t *loop;
        const char *program; /* Path of haven-disk. */
        const char *device;
        const char *lock; /* A local lock file. Only the haven-disk process that holds it may write. */
        const char *cluster;
        uint8_t self;
        uint8_t node_count;
        struct incarnation writer;
        span interval; /* Time between reads of the disk in normal operation. */
        struct disk_keys keys;
        /* The callbacks may call disk_arbiter_submit_request() and disk_arbiter_send_packet(), but not
         * disk_arbiter_free().
         *
         * `on_reply` delivers the answer to the latest request, which was issued at time `asked`. The answer
         * `a`, including the replicated state that it points to, is valid only during the call. */
        void (*on_reply)(void *user, const struct arbiter_reply *a, instant asked, const char *text);
        /* Delivers a packet from node `from`, once per packet. If NULL, packets are ignored. */
        void (*on_packet)(void *user, uint8_t from, const uint8_t *bytes, size_t n, instant received);
        /* Reports that the disk has started or stopped working. `text` gives the reason. */
        void (*on_state)(void *user, bool works, const char *text);
        void *user;
};

/* Creates the arbiter without accessing the disk. Copies the strings in `setup`. Returns 0 or a negative
 * errno. */
[[nodiscard]] int disk_arbiter_new(const struct disk_setup *setup, struct disk **ret_disk);
/* Starts haven-disk. The node's number (`self`) selects the part of the disk that this node writes. Call this
 * function only when that number is certain, because a wrong number would overwrite the data of another node.
 * Further calls have no effect. A failure to start the process is reported through `on_state`. */
void disk_arbiter_start(struct disk *d);
/* Returns the number of nodes that the disk has room for, or 0 if the disk has not been opened yet. */
uint8_t disk_arbiter_slot_count(const struct disk *d);
/* Frees the arbiter, after which no callback is called. haven-disk exits once its current write has
 * finished. */
void disk_arbiter_free(struct disk *d);
/* Changes how often the arbiter disk is read. */
void disk_arbiter_set_read_interval(struct disk *d, span interval);

/* Replaces the keys. The first key authenticates new records, and all keys are accepted when reading. This
 * node's records on the disk are rewritten with the first key. */
void disk_arbiter_set_keys(struct disk *d, const struct disk_keys *keys);

/* Submits a request to the arbiter disk, such as for its vote or a lease renewal. It replaces an earlier
 * request that has not been started yet. */
void disk_arbiter_submit_request(struct disk *d, const struct arbiter_request *question);
/* Queues a packet for node `to`, replacing any packet that has not been written yet. Returns 0, -EMSGSIZE, or
 * -EIO while the disk does not work. */
int disk_arbiter_send_packet(struct disk *d, uint8_t to, const uint8_t *bytes, size_t n);

/* Describes the disk for the status output, for example "DEVICE responds in 3ms" or "DEVICE has not responded
 * for 12s". Returns `text`. */
const char *disk_arbiter_describe(const struct disk *d, char *text, size_t size);
bool disk_arbiter_is_healthy(const struct disk *d);
