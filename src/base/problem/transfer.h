/* Sends the newest version of a report, a string of bytes, to the other nodes, and keeps their reports.
 *
 * A report is sent in pieces that are attached to heartbeats. Pieces may be lost, duplicated or reordered.
 * Nothing here affects safety, and nothing is stored on disk. docs/internals/protocol.md describes the
 * format. */
#pragma once

#include "base/bytes.h"
#include "base/instant.h"

#define TRANSFER_PEERS_MAX 16
#define TRANSFER_BYTES_MAX ((size_t)128 * 1024)

struct transfer;

/* `instance` is a random number that distinguishes this process from earlier ones. Returns NULL if out of
 * memory. */
struct transfer *transfer_new(uint32_t instance);
void transfer_free(struct transfer *transfer);

/* Returns whether the next report should wait, because the previous one is still being delivered. */
bool transfer_is_pending(const struct transfer *transfer, instant now);
/* Replaces this node's report. Takes ownership of `bytes`. */
void transfer_publish(struct transfer *transfer, uint8_t *bytes, size_t size, instant now);
/* Writes the data for the next heartbeat to `peer`: an acknowledgment, and possibly a piece of this node's
 * report. Returns false if there is nothing to send. */
bool transfer_write(struct transfer *transfer, int peer, instant now, struct writer *w);
/* Processes the data in a heartbeat from `peer`, and ignores invalid data. Returns true if the data has
 * completed a new report. */
bool transfer_read(struct transfer *transfer, int peer, instant now, struct reader *r);
/* Returns the latest complete report of `peer`, followed by a NUL. Peers confirm regularly that their report
 * is still current. The result is NULL if there is no report, or if the last confirmation is older than
 * `max_age`. */
const uint8_t *transfer_peer_report(const struct transfer *transfer, int peer, instant now, span max_age,
                                    size_t *ret_size);
/* Discards the report and the transfer state of a peer that is offline or has restarted. */
void transfer_reset_peer(struct transfer *transfer, int peer);
