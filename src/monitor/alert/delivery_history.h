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

#define SENT_MOMENTS 90

struct sent {
        size_t count;
        struct {
                int64_t wall_us;
                uint16_t messages;
                /* Oldest first. When the array is full, two adjacent entries are merged into the later one. */
        } moment[SENT_MOMENTS];
};

#define SENT_RECORD_MAX (2 + SENT_MOMENTS * 10)
size_t sent_encode(const struct sent *s, uint8_t bytes[static SENT_RECORD_MAX]);
/* Returns 0, or -EBADMSG if the record is invalid. */
int sent_decode(const uint8_t *bytes, size_t n, struct sent *ret_sent);

/* Records a message that was sent at `wall_us`, and discards the entries that are older than `window`. */
void sent_add(struct sent *s, int64_t wall_us, span window);
/* Returns the time until the next message may be sent, under a limit of `most` messages per `window`. Zero
 * means immediately. */
span sent_wait(const struct sent *s, int most, span window, int64_t wall_us);
