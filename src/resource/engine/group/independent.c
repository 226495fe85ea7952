/* Runs the independent resources of a group, on which no other resource depends (config/resource.h).
 *
 * They start and stop with their group, in the usual order. While the group is up, this file cleans up after
 * their failures, starts them again, and keeps those with `stopped = yes` stopped, without involving the group's state. */
#include "resource/engine/group/group_internal.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"

/* The delays match those of a group that is retried (cluster/placement/retry.c). */
#define FIRST_DELAY     span_ms(250)
#define DELAY_MAX       span_s(10)
#define DOUBLINGS       6
#define RECOVERED_AFTER span_s(60)
/* How long the later resources wait for the start of an optional one. Quick starts thus keep their order, and
 * a start that hangs does not cause an outage. */
#define START_WAIT span_s(1)
/* How long the problem stays listed after a start, so that a crash loop is one problem. */
#define PROBLEM_HOLD_TIME span_s(10)

/* Returns whether `at` has been reached. Otherwise makes sure that the group takes a step at that time. */
static bool delay_until(struct resource_group *g, instant at)
{
        instant now = instant_now();

        if (instant_reached(now, at))
                return true;
        if (instant_reached(now, g->independent_step_at) || instant_before(at, g->independent_step_at)) {
                g->independent_step_at = at;
                loop_timer_set(g->independent_timer, span_between(now, at));
        }
        return false;
}

void group_on_independent_timer(void *user)
{
        struct resource_group *g = user;

        g->independent_step_at = INSTANT_LONG_AGO;
        group_run_state_machine(g);
}

void resource_reset_retries(struct resource *r)
{
        r->retry = (struct resource_retry){.due = INSTANT_LONG_AGO, .since = r->retry.since};
}

static void record_failure(struct resource_group *g, struct resource *r, const char *message)
{
        struct resource_retry *retry = &r->retry;
        char text[sizeof(g->reason) + 64];

        retry->due = instant_add(instant_now(),
                                 span_min(span_multiply(FIRST_DELAY, 1 << retry->failures), DELAY_MAX));
        text_copy(retry->cause, sizeof(retry->cause), message);
        text_trim_partial_utf8(retry->cause);
        bool first = retry->failures == 0;
        retry->failures += retry->failures < DOUBLINGS;
        if (!first)
                return;
        text_format(text, sizeof(text), "%s; the rest of the group keeps running", message);
        engine_send_report(g, ENGINE_INDEPENDENT_FAILED, r->config.kind, text);
}

bool group_on_independent_event(struct resource_group *g, struct resource *r, enum resource_event event,
                                const char *text, const char *message)
{
        char cause[sizeof(g->reason)];
        bool running = g->state == GROUP_UP || group_is_coming_up(g);

        if (event == RESOURCE_EV_STOP_FAILED && (r->retry.stopping || g->state == GROUP_UP)) {
                /* The group's own stop will try again, and only its failure blocks the group. */
                r->retry.stopping = false;
                r->retry.stop_failed = true;
                text_format(cause, sizeof(cause), "%s %s cannot be stopped: %s", r->ops->name, r->config.name,
                            text);
                record_failure(g, r, cause);
                return true;
        }
        if (event == RESOURCE_EV_STARTED || event == RESOURCE_EV_FOUND_RUNNING)
                r->retry.since = instant_now();
        if (event == RESOURCE_EV_STOPPED && (!r->retry.stopping || r->config.stopped))
                r->retry.failures = 0;
        if (r->state == RESOURCE_STARTED || r->state == RESOURCE_STOPPED)
                r->retry.stopping = r->retry.stop_failed = false;
        if (!config_resource_is_independent(&r->config))
                return false;
        switch (event) {
        case RESOURCE_EV_START_FAILED:
        case RESOURCE_EV_ADDRESS_CONFLICT:
        case RESOURCE_EV_START_REFUSED:
                text_format(cause, sizeof(cause), "%s %s did not start: %s", r->ops->name, r->config.name,
                            text);
                if (running && !r->config.stopped)
                        record_failure(g, r, cause);
                return running;
        case RESOURCE_EV_FAILED:
                if (instant_reached(instant_now(), instant_add(r->retry.since, RECOVERED_AFTER)))
                        resource_reset_retries(r);
                if (running && !r->config.stopped)
                        record_failure(g, r, message);
                return running;
        case RESOURCE_EV_STRAY:
                if (running && r->config.stopped) {
                        text_format(cause, sizeof(cause),
                                    "%s %s was started outside haven, although it has stopped = yes",
                                    r->ops->name, r->config.name);
                        group_report_info(g, r->config.kind, cause);
                }
                return running;
        case RESOURCE_EV_INELIGIBLE:
        case RESOURCE_EV_ELIGIBLE:
        case RESOURCE_EV_PREFERENCE_LOWERED:
        case RESOURCE_EV_PREFERENCE_RESTORED: group_report_info(g, r->config.kind, message); return true;
        default: return false;
        }
}

static bool may_start(struct resource_group *g, struct resource *r)
{
        if (r->config.stopped || group_resource_needs_stop(r, false) ||
            (r->maintenance && g->was_fully_started) || !delay_until(g, r->retry.due))
                return false;
        if (group_waits_for_remote_stray(g, r).reason[0]) {
                group_schedule_poll(g);
                return false;
        }
        r->retry.since = instant_now();
        return true;
}

void engine_allow_partial_start(struct engine *e, int group, bool allowed)
{
        struct resource_group *g = engine_group(e, group);

        if (allowed && !g->allows_partial_start && g->state == GROUP_STARTING)
                loop_timer_set_soon(g->step_timer);
        g->allows_partial_start = allowed;
}

bool group_runs_without(const struct resource_group *g, const struct resource *r)
{
        return config_resource_is_independent(&r->config) ||
               (g->allows_partial_start && resource_lacks_interface(r));
}

bool group_start_skips(struct resource_group *g, struct resource *r)
{
        if (r->config.stopped ||
            (r->state == RESOURCE_STARTING && resource_lacks_interface(r) && group_runs_without(g, r)))
                return true;
        if (!r->config.optional || r->state == RESOURCE_STARTED)
                return false;
        if (r->state != RESOURCE_STARTING)
                return !may_start(g, r);
        /* `haven restart` waits for the result. */
        return (!g->manual_restart && delay_until(g, instant_add(r->retry.since, START_WAIT)));
}

static bool must_stop(struct resource_group *g, const struct resource *r)
{
        if (r->state == RESOURCE_STOP_FAILED || (r->config.stopped && r->stray))
                return delay_until(g, r->retry.due);
        if (r->config.stopped)
                return r->state != RESOURCE_STOPPED && r->state != RESOURCE_STOPPING;
        return r->state == RESOURCE_FAILED || r->probe_failed;
}

static bool is_managed_here(const struct resource_group *g, const struct resource *r)
{
        return config_resource_is_independent(&r->config) && !r->maintenance &&
               (g->start_scope == ENGINE_START_ALL || r->config.warm);
}

bool group_step_independent(struct resource_group *g)
{
        bool later_is_stopping = false;

        if (g->lease_expired)
                return false;
        for (size_t i = g->count; i-- > 0;) {
                struct resource *r = g->resource[i];
                /* The resources that are kept stopped stop in reverse order. */
                later_is_stopping |= r->config.stopped && r->state == RESOURCE_STOPPING;
                if (!is_managed_here(g, r) || (r->config.stopped && later_is_stopping) || !must_stop(g, r))
                        continue;
                if (r->stray) /* Limit the rate of a fight with whatever starts the resource. */
                        r->retry.due = instant_add(instant_now(), DELAY_MAX);
                r->retry.stopping = true;
                bool more = group_stop_resource(g, r);
                r->retry.stopping = r->state == RESOURCE_STOPPING;
                if (more)
                        return true;
        }
        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (is_managed_here(g, r) && may_start(g, r)) {
                        if (group_waits_for_mirror_recovery(g, r).reason[0]) {
                                group_schedule_poll(g);
                                return false;
                        }
                        resource_start(r, g->epoch, false);
                        return true;
                }
        }
        return false;
}

bool group_lacks_needed_resource(const struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->config.stopped && !g->resource[i]->config.optional)
                        return true;
        return false;
}

const char *resource_independent_failure(const struct resource *r)
{
        bool runs = r->state == RESOURCE_STARTED || (r->state == RESOURCE_STOPPING && !r->retry.stopping);

        return r->retry.failures > 0 && !runs ? r->retry.cause : nullptr;
}

bool resource_raise_independent_problem(const struct resource *r, const struct problem_sink *to)
{
        bool recent = r->retry.failures > 0 && r->state == RESOURCE_STARTED &&
                      instant_before(to->now, instant_add(r->retry.since, PROBLEM_HOLD_TIME));

        if (!recent && !resource_independent_failure(r))
                return false;
        problem_raise(
                to, r->retry.stop_failed ? &problem_resource_stop_failed : &problem_optional_resource_failed,
                "%s%s", recent ? "restarted after this failure: " : "", r->retry.cause);
        return true;
}
