/* The sliding-window rate limit of haven-core's alert queue, and its record in the replicated alert state. */
#include "monitor/alert/delivery_history.h"

#include "base/bytes.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/* Record format: version u8, count u8, then for each entry: wall_us u64, messages u16. Then follows
 * paused_until_us u64, unless it is 0. Older releases ignore that field. */
#define RECORD_VERSION 1

size_t delivery_history_encode(const struct delivery_history *history,
                               uint8_t bytes[static DELIVERY_HISTORY_RECORD_MAX])
{
        struct writer w;

        writer_init(&w, bytes, DELIVERY_HISTORY_RECORD_MAX);
        writer_put_u8(&w, RECORD_VERSION);
        writer_put_u8(&w, (uint8_t)history->count);
        for (size_t i = 0; i < history->count; i++) {
                writer_put_u64(&w, (uint64_t)history->entry[i].wall_us);
                writer_put_u16(&w, history->entry[i].messages);
        }
        if (history->paused_until_us)
                writer_put_u64(&w, (uint64_t)history->paused_until_us);
        assert(!w.failed);
        return (size_t)(w.at - bytes);
}

int delivery_history_decode(const uint8_t *bytes, size_t n, struct delivery_history *ret_history)
{
        struct delivery_history s = {0};
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = reader_get_u8(&r);
        s.count = reader_get_u8(&r);
        if (r.failed || version != RECORD_VERSION || s.count > DELIVERY_HISTORY_ENTRIES)
                return -EBADMSG;
        for (size_t i = 0; i < s.count; i++) {
                s.entry[i].wall_us = (int64_t)reader_get_u64(&r);
                s.entry[i].messages = reader_get_u16(&r);
                if (s.entry[i].wall_us < (i > 0 ? s.entry[i - 1].wall_us : 0))
                        r.failed = true;
        }
        if (reader_remaining(&r) > 0)
                s.paused_until_us = (int64_t)(reader_get_u64(&r) & INT64_MAX);
        if (r.failed)
                return -EBADMSG;
        *ret_history = s;
        return 0;
}

static void remove_entry(struct delivery_history *history, size_t i)
{
        memmove(&history->entry[i], &history->entry[i + 1],
                (history->count - i - 1) * sizeof(history->entry[0]));
        history->count--;
}

/* Frees one entry of the full history by merging two adjacent entries. The messages of the earlier entry are
 * counted as if they had been sent at the time of the later one, so merging can only make the rate limit
 * stricter. The function chooses the pair that distorts the history least, measured as the number of messages
 * moved times the time between the two entries. */
static void merge_adjacent_entries(struct delivery_history *history)
{
        int64_t least = INT64_MAX;
        size_t best = 0;

        for (size_t i = 0; i + 1 < history->count; i++) {
                int64_t merge_cost = (history->entry[i + 1].wall_us - history->entry[i].wall_us) / 1000 *
                                     history->entry[i].messages;

                if (merge_cost < least) {
                        least = merge_cost;
                        best = i;
                }
        }
        unsigned messages = (unsigned)history->entry[best].messages + history->entry[best + 1].messages;
        history->entry[best + 1].messages = messages > UINT16_MAX ? UINT16_MAX : (uint16_t)messages;
        remove_entry(history, best);
}

void delivery_history_add(struct delivery_history *history, int64_t wall_us, span window)
{
        while (history->count > 0 && history->entry[history->count - 1].wall_us > wall_us)
                history->count--;
        while (history->count > 0 && history->entry[0].wall_us + window.us <= wall_us)
                remove_entry(history, 0);
        if (history->count == DELIVERY_HISTORY_ENTRIES)
                merge_adjacent_entries(history);
        history->entry[history->count].wall_us = wall_us;
        history->entry[history->count++].messages = 1;
}

span delivery_history_wait_time(const struct delivery_history *history, int most, span window,
                                int64_t wall_us)
{
        int left = most;

        for (size_t i = history->count; i-- > 0;) {
                if (history->entry[i].wall_us > wall_us)
                        continue;
                int64_t over = history->entry[i].wall_us + window.us;
                if (over <= wall_us)
                        break;
                left -= history->entry[i].messages;
                if (left <= 0)
                        return span_us(over - wall_us);
        }
        return SPAN_ZERO;
}
