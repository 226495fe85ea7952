/* Compares and sorts the pending notifications of the alert queue. */
#include "monitor/alert/pending_order.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

/* For this time, an undelivered failure holds back the later notifications of its incident. */
#define FAILURE_PRECEDENCE span_s(900)

enum alert_urgency notification_get_urgency(const struct notification *n)
{
        bool is_news = !(n->event & (ALERT_FAILING | ALERT_MOVED));

        if (is_news && n->severity == SEVERITY_SERVICE_DOWN)
                return URGENCY_OUTAGE;
        if (notification_is_informational(n))
                return URGENCY_INFORMATION;
        return is_news && n->severity == SEVERITY_REDUNDANCY_LOST ? URGENCY_REDUNDANCY : URGENCY_WARNING;
}

bool notification_has_lower_priority(const struct notification *n, const struct notification *than)
{
        bool alone = n->recipient[0] != '\0', other_alone = than->recipient[0] != '\0';

        if (alone != other_alone)
                return alone;
        if (notification_get_urgency(n) != notification_get_urgency(than))
                return notification_get_urgency(n) < notification_get_urgency(than);
        return n->wall_us < than->wall_us;
}

struct alert_pending alert_pending_from_notification(uint64_t key, uint32_t sequence,
                                                     const struct notification *n)
{
        return (struct alert_pending){
                .key = key,
                .incident = n->incident ? n->incident
                                        : (uint64_t)text_hash(n->kind) << 32 | text_hash(n->subject),
                .subject_id = strcmp(n->kind, "problem") == 0 ? 0 : text_hash(n->subject),
                .sequence = sequence,
                .wall_us = n->wall_us,
                .since_us = n->since_us,
                .event = n->event,
                .urgency = notification_get_urgency(n)};
}

static int compare_age(const void *a, const void *b)
{
        const struct alert_pending *x = a, *y = b;

        if (x->wall_us != y->wall_us)
                return x->wall_us < y->wall_us ? -1 : 1;
        return x->key < y->key ? -1 : x->key > y->key;
}

static int compare_urgency(const void *a, const void *b)
{
        const struct alert_pending *x = a, *y = b;

        return x->urgency != y->urgency ? (int)y->urgency - (int)x->urgency : compare_age(a, b);
}

static bool has_same_object(const struct alert_pending *a, const struct alert_pending *b)
{
        return a->incident == b->incident || (a->subject_id && a->subject_id == b->subject_id);
}

void alert_pending_sort(struct alert_pending *list, size_t count)
{
        qsort(list, count, sizeof(*list), compare_age);
        for (size_t i = count; i-- > 0;)
                for (size_t k = i + 1; k < count; k++)
                        if (list[k].urgency > list[i].urgency && has_same_object(&list[i], &list[k]))
                                list[i].urgency = list[k].urgency;
        qsort(list, count, sizeof(*list), compare_urgency);
}

bool alert_pending_supersedes(const struct alert_pending *later, const struct alert_pending *earlier)
{
        return later->incident == earlier->incident && later->wall_us > earlier->wall_us &&
               (later->event == earlier->event ||
                !((later->event | earlier->event) & (ALERT_MOVED | ALERT_ACKNOWLEDGED)));
}

bool alert_pending_may_overtake(const struct alert_pending *list, size_t index, int64_t now_wall_us)
{
        for (size_t i = 0; i < index; i++)
                if (!(list[i].event & INFORMATIONAL_TYPES) &&
                    alert_pending_supersedes(&list[index], &list[i]) &&
                    now_wall_us - list[i].wall_us < FAILURE_PRECEDENCE.us)
                        return false;
        return true;
}

int64_t alert_pending_oldest_time(const struct alert_pending *list, size_t count)
{
        int64_t oldest = list[0].wall_us;

        for (size_t i = 1; i < count; i++)
                if (list[i].wall_us < oldest)
                        oldest = list[i].wall_us;
        return oldest;
}
