/* Sends this node's problem report to the other nodes, and keeps their reports. Used by haven-core. */
#pragma once

#include "base/problem/list.h"
#include "base/problem/transfer.h"

#define PROBLEM_PEERS_MAX TRANSFER_PEERS_MAX

struct problem_exchange;

/* Creates the state for exchanging problem reports with the other nodes. `instance` is a random number that
 * distinguishes this process from earlier ones. Returns NULL if out of memory. */
struct problem_exchange *problem_exchange_new(uint32_t instance);
void problem_exchange_free(struct problem_exchange *exchange);

/* Makes `report` the report that this node sends to its peers. Should be called about once a second, because
 * a change is not always accepted at once. It is deferred to a later call while the previous report is still
 * being delivered, and for a few seconds if only the texts of problems have changed. Returns 0 or -ENOMEM. */
int problem_exchange_publish(struct problem_exchange *exchange, const struct problem_list *report,
                             instant now);
/* Writes the problem report data for the next heartbeat to `peer`: an acknowledgment, and possibly a fragment
 * of this node's report. Returns false if there is nothing to send. */
bool problem_exchange_write(struct problem_exchange *exchange, int peer, instant now, struct writer *w);
/* Processes the problem report data in a heartbeat from `peer`, and ignores invalid data. Returns true if the
 * data has completed a new report from that peer. */
bool problem_exchange_read(struct problem_exchange *exchange, int peer, instant now, struct reader *r);
/* Returns the latest complete problem report of `peer`. Peers confirm regularly that their report is still
 * current. The result is NULL if there is no report, or if the last confirmation is older than `max_age`. */
const struct problem_list *problem_exchange_peer_report(const struct problem_exchange *exchange, int peer,
                                                        instant now, span max_age);
/* Discards the problem report and the transfer state of a peer that is offline or has restarted. */
void problem_exchange_reset_peer(struct problem_exchange *exchange, int peer);
