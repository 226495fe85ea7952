/* Replay detection: classifies the packets of one sender as new, duplicate or replayed. These functions have
 * no side effects, and a zeroed struct replay_window is the initial state.
 *
 * A sender numbers its messages in increasing order within each incarnation, which is one run of its
 * haven-core process. It sends each message on every link. The first copy is delivered, and a further copy on
 * another link shows that this link works. A packet is rejected if it is not newer than the last one on its
 * link, or if it belongs to an incarnation that a later one has replaced.
 *
 * A receiver that has just started has nothing to compare with, so this code cannot detect a replay to it.
 * The state machine handles that case: each message echoes the latest message that the sender has received,
 * which shows whether the message is recent (cluster/message.h). */
#pragma once

#include "cluster/message.h"

#include <stdint.h>

#define WINDOW_LINKS_MAX 8

/* How many messages a link may lag behind the fastest link; this is over a second at an interval of 20 ms. A
 * packet that is further behind is rejected as a replay, so that old packets cannot make a dead link look
 * alive. */
#define WINDOW_LINK_LAG_MESSAGES_MAX 64

enum replay_window_result {
        WINDOW_NEW,             /* newer than every earlier packet from this sender */
        WINDOW_DUPLICATE,       /* new on this link, but another link has delivered it or a newer one */
        WINDOW_OLD_INCARNATION, /* From an earlier run of the sender, which has restarted since. */
        WINDOW_REPLAYED,        /* not newer than the last packet on this link, or too far behind */
};

struct replay_window {
        bool heard;
        struct incarnation incarnation; /* The latest known run of the sender's haven-core. */
        uint32_t seq;                   /* sequence number of the sender's newest message */
        struct {
                bool heard; /* A packet from the sender's latest run has arrived on this link. */
                uint32_t seq;
        } link[WINDOW_LINKS_MAX];
};

/* Returns whether the packet belongs to the sender's current incarnation, and is at most
 * WINDOW_LINK_LAG_MESSAGES_MAX behind its newest message. */
bool replay_window_is_recent(const struct replay_window *w, struct incarnation of, uint32_t seq);

/* Classifies an authenticated packet as new, duplicate or replayed. Records its sequence number unless it is
 * rejected. */
enum replay_window_result replay_window_update(struct replay_window *w, unsigned link, struct incarnation of,
                                               uint32_t seq);
