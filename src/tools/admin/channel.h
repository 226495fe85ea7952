/* JSON messages between the haven-admin processes of two nodes, sent over the encrypted stream of
 * resource/mirror/net/channel.h.
 *
 * The stream's secret is derived from the cluster key for this purpose only. A request is {"op": NAME, ...}.
 * Its response is an object, which has the member "error" if the request failed. */
#pragma once

#include "tools/admin/admin.h"
#include "resource/mirror/net/channel.h"

/* Connects to `node` on the first heartbeat link that works. The administration port of that node must be
 * open (daemon/core/config/admin.h). */
struct wire *channel_connect(const struct config *c, int self, int node, char why[static WHY_SIZE]);
/* Authenticates an accepted connection, and consumes the descriptor. */
struct wire *channel_accept(const struct config *c, int fd, char why[static WHY_SIZE]);

/* Sends a message. A failure is reported by the next channel_receive(). */
void channel_send(struct wire *w, const json_t *message);
/* Waits for the next message. Returns NULL if the connection has failed, or if nothing arrives for five
 * minutes. */
json_t *channel_receive(struct wire *w);
