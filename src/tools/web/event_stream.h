/* The endpoint /live of haven-web, which streams changes to browsers as server-sent events. Each message is
 * one line from havend: either the cluster status or an event of this node. All streams share one
 * subscription to havend, which exists only while a browser is connected. havend never waits for a browser: a
 * slow browser gets the newest status and misses those in between. */
#pragma once

#include "tools/web/auth/authentication.h"

#include <microhttpd.h>

struct live;

/* Creates the state for all streams. `run_dir` must stay valid, and `wires` is the result of wires_new().
 * Returns NULL if out of memory. */
struct live *live_new(const char *run_dir, int wires);
/* Returns a streaming response, which the caller must queue exactly once. Returns NULL if there are too many
 * streams or no memory. If `id` is not NULL, the stream ends when that login does. */
struct MHD_Response *live_listen(struct live *l, struct MHD_Connection *c, const struct identity *id);
/* Connects to havend if a stream needs it. Returns the time in ms until the next attempt, or -1 if none is
 * needed. */
int live_turn(struct live *l);
/* Ends all streams; browsers then connect again. */
void live_end(struct live *live);
