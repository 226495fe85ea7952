/* Sends this node's problem report to the other nodes, and keeps their reports. Used by haven-core.
 *
 * A report is sent in pieces that are attached to heartbeats. Pieces may be lost, duplicated or reordered.
 * Nothing here affects safety, and nothing is stored on disk. docs/protocol.md describes the format. */
#pragma once

#include "base/bytes.h"
#include "problem/list.h"

#define PROBLEM_PEERS_MAX 16

struct problem_exchange;

/* `instance` is a random number that distinguishes this process from earlier ones. Returns NULL if out of
 * memory. */
struct problem_exchange *problem_exchange_new(uint32_t instance);
void problem_exchange_free(struct problem_exchange *x);

/* Offers the current report of this node. Should be called about once a second. If the previous report is
 * still being delivered, or only a text has changed, the report is not taken until a later call. Returns 0 or
 * -ENOMEM. */
int problem_exchange_publish(struct problem_exchange *x, const struct problem_list *report, instant now);
/* Writes the data for the next heartbeat to `peer`. Returns false if there is nothing to send. */
bool problem_exchange_write(struct problem_exchange *x, int peer, instant now, struct writer *w);
/* Processes the data of a heartbeat from `peer`, and ignores invalid data. Returns true if the data has
 * completed a new report from that peer. */
bool problem_exchange_read(struct problem_exchange *x, int peer, instant now, struct reader *r);
/* Returns the report of `peer`, or NULL if the peer has not confirmed one within `max_age`. */
const struct problem_list *problem_exchange_report(const struct problem_exchange *x, int peer, instant now,
                                                   span max_age);
/* Discards everything about a peer that is offline or has restarted. */
void problem_exchange_forget(struct problem_exchange *x, int peer);
