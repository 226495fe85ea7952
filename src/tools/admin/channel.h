/* JSON messages between the haven-admin processes of two nodes, sent over the encrypted stream of
 * mirror/net/channel.h.
 *
 * The stream's secret is derived from the cluster key for this purpose only. A request is {"op": NAME, ...}.
 * Its response is an object, which has the member "error" if the request failed. */
#pragma once

#include "mirror/net/channel.h"
#include "tools/admin/admin.h"

/* Connects to `node` on the first heartbeat link that works. The administration port of that node must be
 * open (daemon/core/config/admin.h). */
struct channel *admin_channel_connect(const struct config *c, int self, int node,
                                      char why[static ADMIN_ERROR_SIZE]);
/* Authenticates an accepted connection with the cluster key. Takes ownership of `fd`, even on failure. */
struct channel *admin_channel_accept(const struct config *c, int fd, char why[static ADMIN_ERROR_SIZE]);

/* Sends a message. A failure is reported by the next admin_channel_receive(). */
void admin_channel_send(struct channel *channel, const json_t *message);
/* Waits for the next message. Returns NULL if the connection has failed, or if nothing arrives for five
 * minutes. */
json_t *admin_channel_receive(struct channel *channel);
