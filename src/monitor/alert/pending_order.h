/* The order in which the alert queue delivers and drops notifications. */
#pragma once

#include "monitor/alert/notification.h"

enum alert_urgency { URGENCY_INFORMATION, URGENCY_WARNING, URGENCY_REDUNDANCY, URGENCY_OUTAGE };

/* What the order needs to know of a pending notification. */
struct alert_pending {
        uint64_t key;
        uint64_t incident; /* Derived from the subject and the kind if the notification names none. */
        uint32_t
                subject_id; /* text_hash() of the subject, or 0 for a problem, of which a subject can have many. */
        uint32_t sequence; /* The `seq` of the record. */
        int64_t wall_us, since_us;
        unsigned event;
        enum alert_urgency urgency;
};

/* The end of an outage is as urgent as its beginning, because a pager escalates until then. */
enum alert_urgency notification_get_urgency(const struct notification *n);
/* Returns true if `n` should be dropped before `than` when the queue is full. */
bool notification_has_lower_priority(const struct notification *n, const struct notification *than);
struct alert_pending alert_pending_from_notification(uint64_t key, uint32_t sequence,
                                                     const struct notification *n);
/* Sorts `list` into delivery order: by urgency, and then by age. A notification inherits the urgency of later ones
 * about the same object, so that the last message shows the present state. */
void alert_pending_sort(struct alert_pending *list, size_t count);
/* Returns whether `earlier` would give a wrong state if it were delivered after `later`. */
bool alert_pending_supersedes(const struct alert_pending *later, const struct alert_pending *earlier);
/* Returns whether the entry `index` of the sorted list may be delivered although those before it have not been. */
bool alert_pending_may_overtake(const struct alert_pending *list, size_t index, int64_t now_wall_us);
/* Returns the timestamp of the oldest entry. `count` must be at least 1. */
int64_t alert_pending_oldest_time(const struct alert_pending *list, size_t count);
