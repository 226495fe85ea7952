/* Ranks the pending notifications for haven-core's alert queue. */
#include "monitor/alert/priority.h"

#include "base/text.h"

#include <stdlib.h>

bool notice_is_news(const struct notice *n)
{
        return n->on == ALERT_UP || n->on == ALERT_MOVED || n->on == ALERT_ACKNOWLEDGED ||
               n->on == ALERT_RESOLVED;
}

bool notice_matters_less(const struct notice *n, const struct notice *than)
{
        bool alone = n->only[0] != '\0', other_alone = than->only[0] != '\0';

        if (alone != other_alone)
                return alone;
        if (notice_is_news(n) != notice_is_news(than))
                return notice_is_news(n);
        return n->wall_us < than->wall_us;
}

struct waiting waiting_of(uint64_t key, const struct notice *n)
{
        return (struct waiting){
                .key = key, .wall_us = n->wall_us, .news = notice_is_news(n), .about = text_id(n->subject)};
}

int waiting_compare(const void *a, const void *b)
{
        const struct waiting *x = a, *y = b;

        if (x->news != y->news)
                return x->news ? 1 : -1;
        if (x->wall_us != y->wall_us)
                return x->wall_us < y->wall_us ? -1 : 1;
        return x->key < y->key ? -1 : x->key > y->key;
}

void waiting_sort(struct waiting *list, size_t count)
{
        for (size_t i = 0; i < count; i++)
                for (size_t k = 0; k < count && list[i].news; k++)
                        if (!list[k].news && list[k].about == list[i].about &&
                            list[k].wall_us > list[i].wall_us)
                                list[i].news = false;
        qsort(list, count, sizeof(*list), waiting_compare);
}

int64_t waiting_oldest(const struct waiting *list, size_t count)
{
        int64_t oldest = list[0].wall_us;

        for (size_t i = 1; i < count; i++)
                if (list[i].wall_us < oldest)
                        oldest = list[i].wall_us;
        return oldest;
}
