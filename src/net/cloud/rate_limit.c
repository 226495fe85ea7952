/* The rate limits of the providers, and the token buckets that enforce them. */
#include "net/cloud/rate_limit.h"

#define THROTTLE_BACKOFF_MIN span_s(1)
#define THROTTLE_BACKOFF_MAX span_s(16)
/* A script cannot pass on Retry-After, and its API might allow only 50 calls per hour. */
#define SCRIPT_THROTTLE_BACKOFF_MAX span_s(120)
#define RETRY_AFTER_MAX             span_s(300)
/* The average number of API calls per address and polling interval. The assignment is read in every interval,
 * and a CLOUD_CHECK_ASSIGNABLE runs in every second one. */
#define API_CALLS_PER_POLL_INTERVAL 2

static const struct {
        int64_t burst, refill_ms;
} rate_limits[PROVIDER_TYPE_COUNT] = {
        [PROVIDER_HETZNER_FLOATING] = {3600, 1000},
        [PROVIDER_HETZNER_ALIAS] = {3600, 1000},
        /* EC2's limit for calls that change something. Reads have a higher one. */
        [PROVIDER_AWS_PRIVATE] = {50, 200},
        [PROVIDER_AWS_ELASTIC] = {50, 200},
        [PROVIDER_AWS_ROUTE] = {50, 200},
        /* OpenStack has no general limit, so this one is an assumption. */
        [PROVIDER_OPENSTACK_FLOATING] = {50, 200},
};

void cloud_budget_set_limits(struct cloud_budget *b, enum provider_type kind, size_t nodes)
{
        span refill = span_ms(rate_limits[kind].refill_ms);

        b->pause_max = kind == PROVIDER_SCRIPT ? SCRIPT_THROTTLE_BACKOFF_MAX : THROTTLE_BACKOFF_MAX;
        b->urgent.refill = span_multiply(refill, 2);
        b->periodic.refill = span_multiply(refill, 2 * (int64_t)nodes);
        b->urgent.fill_time = b->periodic.fill_time = span_multiply(refill, rate_limits[kind].burst);
}

instant cloud_budget_next_allowed(const struct cloud_budget *b, enum cloud_call_class calls, bool urgent)
{
        const struct cloud_token_bucket *bucket = urgent ? &b->urgent : &b->periodic;

        return instant_max(b->pause[calls].until,
                           instant_sub(instant_add(bucket->full_at, bucket->refill), bucket->fill_time));
}

void cloud_budget_spend(struct cloud_budget *b, instant now, bool urgent, unsigned calls)
{
        struct cloud_token_bucket *bucket = urgent ? &b->urgent : &b->periodic;

        bucket->full_at =
                instant_add(instant_max(bucket->full_at, now), span_multiply(bucket->refill, calls));
}

void cloud_budget_pause_after_throttle(struct cloud_budget *b, enum cloud_call_class calls, instant now,
                                       span retry_after)
{
        span pause = cloud_backoff(++b->pause[calls].throttles, THROTTLE_BACKOFF_MIN, b->pause_max);

        b->pause[calls].until = instant_add(now, span_max(pause, span_min(retry_after, RETRY_AFTER_MAX)));
}

span cloud_budget_min_poll_interval(const struct cloud_budget *b, size_t addresses)
{
        return span_multiply(b->periodic.refill, API_CALLS_PER_POLL_INTERVAL * (int64_t)addresses);
}

span cloud_backoff(unsigned failures, span first, span maximum)
{
        unsigned doublings = failures > 16 ? 16 : failures > 0 ? failures - 1 : 0;

        return span_min(span_multiply(first, INT64_C(1) << doublings), maximum);
}
