/* The transport backend (medium.h) for heartbeats over the shared disk that serves as the quorum tiebreaker.
 * It only relays packets, which src/quorum/disk writes and reads.
 *
 * haven-core connects this medium to the disk with disk_relay_set_send_callback(). Until then, and while the
 * disk does not work, sending fails with -EIO, as on any link that is down. */
#pragma once

#include "net/heartbeat/medium.h"

/* Queues a packet for `node`, to be written to the shared quorum disk. Returns 0 or a negative errno. */
typedef int disk_relay_send_fn(void *user, int node, const uint8_t *bytes, size_t n);

void disk_relay_set_send_callback(struct medium *m, disk_relay_send_fn *send, void *user);
/* Passes a packet that was read from the disk to the transport. */
void disk_relay_receive(struct medium *m, int node, const uint8_t *bytes, size_t n, instant received);
/* Tells the transport whether the shared quorum disk works. `error` is 0 if it does, and otherwise a negative
 * errno. */
void disk_relay_set_error(struct medium *m, int error);
