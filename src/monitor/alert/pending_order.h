/* The order in which the alert queue delivers and drops notifications. */
#pragma once

#include "monitor/alert/notification.h"

/* The sort key of a pending notification. */
struct alert_pending {
        uint64_t key;
        int64_t wall_us;
        bool informational;
        uint32_t subject_id; /* text_hash() of the subject. */
};

/* Returns true if `n` should be dropped before `than` when the queue is full. */
bool notification_has_lower_priority(const struct notification *n, const struct notification *than);
struct alert_pending alert_pending_from_notification(uint64_t key, const struct notification *n);
int alert_pending_compare(const void *a, const void *b);
/* Sorts `list` into delivery order: failures come before informational notifications, and within each class
 * the oldest comes first. There is one exception. An informational notification is treated as a failure if
 * the list has a later failure of the same subject. Otherwise an old "up" would be delivered after the newer
 * "down", and the last message would show the wrong state. */
void alert_pending_sort(struct alert_pending *list, size_t count);
/* Returns the timestamp of the oldest entry. `count` must be at least 1. */
int64_t alert_pending_oldest_time(const struct alert_pending *list, size_t count);
