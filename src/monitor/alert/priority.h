/* The order in which the alert queue delivers and drops notifications. These functions have no side
 * effects. */
#pragma once

#include "monitor/alert/notification.h"

/* The sort key of a pending notification. */
struct waiting {
        uint64_t key;
        int64_t wall_us;
        bool news;
        uint32_t about; /* text_id() of the subject. */
};

struct waiting waiting_of(uint64_t key, const struct notice *n);
/* Sorts `list` into delivery order: failures come before informational notifications, and within each class
 * the oldest comes first. There is one exception. An informational notification is treated as a failure if
 * the list has a later failure of the same subject. Otherwise an old "up" would be delivered after the newer
 * "down", and the last message would show the wrong state. */
void waiting_sort(struct waiting *list, size_t count);
int waiting_compare(const void *a, const void *b);
/* Returns the timestamp of the oldest entry. `count` must be at least 1. */
int64_t waiting_oldest(const struct waiting *list, size_t count);

/* Returns true if the notification is only informational ("news") and needs no action: something has
 * recovered, moved, or been acknowledged or resolved. */
bool notice_is_news(const struct notice *n);
/* Returns true if `n` should be dropped before `than` when the queue is full. */
bool notice_matters_less(const struct notice *n, const struct notice *than);
