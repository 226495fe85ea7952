/* Replay detection for the packets of one sender (replay_window.h). */
#include "net/heartbeat/replay_window.h"

#include <assert.h>

bool replay_window_is_recent(const struct replay_window *w, struct incarnation of, uint32_t seq)
{
        return w->heard && incarnation_compare(of, w->incarnation) == 0 &&
               (seq >= w->seq || w->seq - seq <= WINDOW_LINK_LAG_MESSAGES_MAX);
}

enum replay_window_result replay_window_update(struct replay_window *w, unsigned link, struct incarnation of,
                                               uint32_t seq)
{
        assert(link < WINDOW_LINKS_MAX);
        int age = w->heard ? incarnation_compare(of, w->incarnation) : 1;
        if (age < 0)
                return WINDOW_OLD_INCARNATION;
        if (age > 0)
                *w = (struct replay_window){
                        .incarnation = of}; /* The sender has restarted, so its numbering starts over. */
        bool is_new = !w->heard || seq > w->seq;
        if (!is_new && w->seq - seq > WINDOW_LINK_LAG_MESSAGES_MAX)
                return WINDOW_REPLAYED;
        if (w->link[link].heard && seq <= w->link[link].seq)
                return WINDOW_REPLAYED;
        w->link[link].heard = true;
        w->link[link].seq = seq;
        if (!is_new)
                return WINDOW_DUPLICATE;
        w->heard = true;
        w->seq = seq;
        return WINDOW_NEW;
}
