/* live.h - the cluster as it changes, for browsers (server-sent events): each message is a line of havend's, a view or an
 * event of this node. havend is followed once, while somebody listens, and never waits for a browser: who is slow gets
 * the newest view and misses those between. */
#pragma once

#include "web/identity.h"

#include <microhttpd.h>

struct live;

/* `run_dir` must stay valid; `wires` as of wires_new(). NULL: no memory. */
struct live *live_new(const char *run_dir, int wires);
/* What goes on as long as the browser listens; to be queued once. NULL: too many listen, or no memory. With `id`, the
 * stream ends when that login does. */
struct MHD_Response *live_listen(struct live *l, struct MHD_Connection *c, const struct identity *id);
/* Finds havend again. The time until it has something to do, in ms; -1: nothing. */
int live_turn(struct live *l);
/* Ends all streams; browsers then connect again. */
void live_end(struct live *live);
