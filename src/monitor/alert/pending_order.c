/* Compares and sorts the pending notifications of the alert queue. */
#include "monitor/alert/pending_order.h"

#include "base/text.h"

#include <stdlib.h>

bool notification_has_lower_priority(const struct notification *n, const struct notification *than)
{
        bool alone = n->recipient[0] != '\0', other_alone = than->recipient[0] != '\0';

        if (alone != other_alone)
                return alone;
        if (notification_is_informational(n) != notification_is_informational(than))
                return notification_is_informational(n);
        return n->wall_us < than->wall_us;
}

struct alert_pending alert_pending_from_notification(uint64_t key, const struct notification *n)
{
        return (struct alert_pending){.key = key,
                                      .wall_us = n->wall_us,
                                      .informational = notification_is_informational(n),
                                      .subject_id = text_hash(n->subject)};
}

int alert_pending_compare(const void *a, const void *b)
{
        const struct alert_pending *x = a, *y = b;

        if (x->informational != y->informational)
                return x->informational ? 1 : -1;
        if (x->wall_us != y->wall_us)
                return x->wall_us < y->wall_us ? -1 : 1;
        return x->key < y->key ? -1 : x->key > y->key;
}

void alert_pending_sort(struct alert_pending *list, size_t count)
{
        for (size_t i = 0; i < count; i++)
                for (size_t k = 0; k < count && list[i].informational; k++)
                        if (!list[k].informational && list[k].subject_id == list[i].subject_id &&
                            list[k].wall_us > list[i].wall_us)
                                list[i].informational = false;
        qsort(list, count, sizeof(*list), alert_pending_compare);
}

int64_t alert_pending_oldest_time(const struct alert_pending *list, size_t count)
{
        int64_t oldest = list[0].wall_us;

        for (size_t i = 1; i < count; i++)
                if (list[i].wall_us < oldest)
                        oldest = list[i].wall_us;
        return oldest;
}
