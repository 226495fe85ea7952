/* The control socket command `database`, which passes an operation to haven-data on this node or on another
 * node. */
#pragma once

#include "base/bytes.h"
#include "daemon/core/core.h"

/* Starts the command. `reply` is answered when the result arrives, or after a timeout. */
void core_database_command(struct core *core, const struct request *request, struct api_reply *reply);
/* Fails the commands that are waiting for an answer. */
void core_database_close(void);

/* These functions exchange `haven database` requests and their replies with `node`. The messages are attached
 * to heartbeats. A write function returns false if there is nothing to send. */
bool core_database_write_request(int node, struct writer *w);
bool core_database_write_reply(struct core *core, int node, struct writer *w);
void core_database_read_request(int node, struct reader *r);
void core_database_read_reply(int node, struct reader *r);
