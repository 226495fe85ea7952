/* The times of the announcements of a virtual IP, for announce.c. */
#include "net/address/announce_schedule.h"

static const int64_t offset_ms[ANNOUNCE_INITIAL_COUNT] = {0, 20, 100, 300, 1000, 2000, 4000, 8000};

span announce_schedule_offset(unsigned step)
{
        if (step < ANNOUNCE_INITIAL_COUNT)
                return span_ms(offset_ms[step]);
        return span_add(span_ms(offset_ms[ANNOUNCE_INITIAL_COUNT - 1]),
                        span_s((int64_t)(step - ANNOUNCE_INITIAL_COUNT + 1) * ANNOUNCE_REPEAT_INTERVAL_S));
}
