/* Keeps the cluster's API calls within a provider's rate limit. The functions have no side effects.
 *
 * A provider's limit is a token bucket that all nodes share. Half of it is reserved for urgent calls, which
 * restore the traffic of an address. The other half is divided among the nodes for periodic calls. */
#pragma once

#include "config/resource/cloud_provider.h"

/* One token bucket. */
struct cloud_token_bucket {
        /* The time that the bucket takes to gain a token for one more API call; zero for no limit. */
        span refill;
        span fill_time;  /* The time in which the empty bucket fills. */
        instant full_at; /* When the bucket is full again. */
};

/* Some providers limit reads and writes separately. */
enum cloud_call_class { CLOUD_READS, CLOUD_WRITES };

struct cloud_budget {
        struct cloud_token_bucket urgent, periodic;
        span pause_max;
        struct {
                instant until;
                unsigned throttles; /* The number of consecutive throttled requests. */
        } pause[2];                 /* For each enum cloud_call_class. */
};

/* Sets this node's share of the provider's rate limit, in a cluster of `nodes` nodes. Calls that were already
 * made stay counted. */
void cloud_budget_set_limits(struct cloud_budget *b, enum provider_type kind, size_t nodes);
/* Returns the earliest time for the next request. */
instant cloud_budget_next_allowed(const struct cloud_budget *b, enum cloud_call_class calls, bool urgent);
void cloud_budget_spend(struct cloud_budget *b, instant now, bool urgent, unsigned calls);
/* Pauses the requests of one class after a throttled one: for `retry_after`, or longer if the throttling persists. */
void cloud_budget_pause_after_throttle(struct cloud_budget *b, enum cloud_call_class calls, instant now,
                                       span retry_after);
/* Returns the shortest polling interval that keeps the periodic API calls for `addresses` virtual IPs within
 * the rate limit. */
span cloud_budget_min_poll_interval(const struct cloud_budget *b, size_t addresses);
/* Returns the pause after `failures` consecutive failures, which doubles from `first` up to `maximum`. */
span cloud_backoff(unsigned failures, span first, span maximum);
