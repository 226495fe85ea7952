/* The delivery history of an alert, which is used to enforce its rate limit (setting `most`). These functions
 * have no side effects.
 *
 * The history is stored in the replicated alert state, so that the next leader continues the count. It uses
 * wall-clock time, because that is the only clock that two machines share. Entries that lie in the future
 * because the clock was set back are ignored. */
#pragma once

#include "base/instant.h"

#include <stddef.h>
#include <stdint.h>

#define DELIVERY_HISTORY_ENTRIES 90

struct delivery_history {
        size_t count;
        /* Oldest first. When the array is full, two adjacent entries are merged into the later one. */
        struct {
                int64_t wall_us;
                uint16_t messages;
        } entry[DELIVERY_HISTORY_ENTRIES];
        int64_t paused_until_us; /* The end of the wait that the receiver has requested, or 0. */
};

#define DELIVERY_HISTORY_RECORD_MAX (2 + DELIVERY_HISTORY_ENTRIES * 10 + 8)
size_t delivery_history_encode(const struct delivery_history *history,
                               uint8_t bytes[static DELIVERY_HISTORY_RECORD_MAX]);
/* Decodes the output of delivery_history_encode(). Returns 0, or -EBADMSG if the record is invalid. */
int delivery_history_decode(const uint8_t *bytes, size_t n, struct delivery_history *ret_history);

/* Records a message that was sent at `wall_us`, and discards the entries that are older than `window`. */
void delivery_history_add(struct delivery_history *history, int64_t wall_us, span window);
/* Returns the time until the next message may be sent, under a limit of `most` messages per `window`. Zero
 * means immediately. */
span delivery_history_wait_time(const struct delivery_history *history, int most, span window,
                                int64_t wall_us);
