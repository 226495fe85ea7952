/* A group's state machine: its creation, the commands of the cluster state machine, and the steps that
 * start, stop and restart its resources in order. resource_events.c decides how to respond to a failure.
 * This code runs in haven-core's event loop. */
#include "resource/engine/group/group_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "config/resource/freeze.h"
#include "config/resource/ocf.h"
#include "config/validate/validate.h"
#include "resource/engine/prerequisites.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define RESTART_BACKOFF span_s(1) /* The delay before each restart in place except the first. */
/* How long a held group must run to count as started. Many services start before they read their files. */
#define SURVIVAL_TIME       span_s(2)
#define POLL_INTERVAL       span_ms(50)
#define LEASE_EXPIRY_MARGIN span_ms(50)

static const char *const state_names[] = {"idle",        "probing",  "looking", "starting", "up",
                                          "mending",     "paused",   "undoing", "stopping", "broken",
                                          "stop failed", "freezing", "frozen"};

/* Stops OCF resources that run inside an earlier resource of their group, their host. For example, a
 * container runs in the Docker daemon. The agent of such a resource fails whenever the host is not running,
 * and that error proves nothing. Instead, the resource counts as stopped if its host is confirmed stopped,
 * because the setting `runs-in` declares that the resource cannot outlive the host. */

/* Returns the resource in which `r` runs (its host), or NULL if there is none. During a reload, the resources
 * that are being removed are searched first. If the reload replaces the host, `r` is running in the old host,
 * not in the new resource of the same name. */
static struct resource *find_host_resource(const struct resource_group *g, const struct resource *r)
{
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (config_resource_runs_in(&r->config, &g->stop_queue[i].resource->config))
                        return g->stop_queue[i].resource;
        for (size_t i = 0; i < g->count && g->resource[i] != r; i++)
                if (config_resource_runs_in(&r->config, &g->resource[i]->config))
                        return g->resource[i];
        return nullptr;
}

/* Prepares the stop of `r` if `r` runs inside another resource, its host. Returns false if `r`
 * can be stopped now. Returns true if the host has to be probed or stopped first; `*ret_more` then says
 * whether another step should follow immediately. */
static bool group_prepare_nested_resource_stop(struct resource_group *g, struct resource *r, bool *ret_more)
{
        struct resource *host = find_host_resource(g, r);

        *ret_more = false;
        if (!host)
                return false;
        if (host->state == RESOURCE_PROBING || host->state == RESOURCE_STOPPING)
                return true;
        if (host->state == RESOURCE_UNKNOWN && !host->probe_failed) {
                resource_probe(host, true);
                *ret_more = true;
                return true;
        }
        /* `host` is the resource in which `r` runs. Even a failed host might still respond, so the normal
         * stop of `r` is tried first. If that stop has failed too, stop the host. */
        if (host->state == RESOURCE_FAILED && r->state == RESOURCE_STOP_FAILED) {
                *ret_more = group_stop_resource(g, host);
                return true;
        }
        r->host_is_stopped = host->state == RESOURCE_STOPPED && !host->stray;
        return false;
}

bool group_has_host_resource_failed(const struct resource_group *g, const struct resource *r)
{
        const struct resource *host = find_host_resource(g, r);

        return host && host->state == RESOURCE_FAILED;
}

void group_set_state(struct resource_group *g, enum group_state state)
{
        if (g->state != state)
                log_debug("group %s: %s -> %s", g->name, state_names[g->state], state_names[state]);
        g->state = state;
        if (state == GROUP_STOPPING || state == GROUP_ROLLING_BACK || state == GROUP_RECOVERING)
                group_thaw(g);
        if (state == GROUP_IDLE || state == GROUP_STARTING)
                g->stop_has_failed = g->release_early = false;
        for (size_t i = 0; state == GROUP_IDLE && i < g->count; i++)
                resource_reset_retries(g->resource[i]);
        if (state != GROUP_RESTART_BACKOFF)
                loop_timer_cancel(g->retry_timer);
        if (state != GROUP_STARTING)
                g->untouched_by_reload = false;
        if (group_is_coming_up(g))
                return;
        if (state != GROUP_UP)
                resource_group_clear_ran_here_flags(g);
        g->held &= state == GROUP_UP;
        g->start_abandoned = g->routine_probe = g->reload_postponed = g->recovering = false;
        g->reported_serving = false;
        g->waiting_since = INSTANT_LONG_AGO;
        group_end_reloading(g);
}

void group_send_report(struct resource_group *g, enum engine_report_type kind, const char *text)
{
        engine_send_report(g, kind, RESOURCE_NONE, text);
}

void group_report_info(struct resource_group *g, enum resource_type_id resource, const char *text)
{
        engine_send_report(g, ENGINE_INFO, resource, text);
}

/* ---- Queries about the resource list ---- */

bool group_is_coming_up(const struct resource_group *g)
{
        return g->state == GROUP_ADOPTING || g->state == GROUP_STARTING || g->state == GROUP_RECOVERING ||
               g->state == GROUP_RESTART_BACKOFF;
}

static bool is_in_start_scope(const struct resource_group *g, const struct resource *r)
{
        return g->start_scope == ENGINE_START_ALL || r->config.warm;
}

bool group_resource_needs_stop(const struct resource *r, bool unknown)
{
        switch (r->state) {
        case RESOURCE_STOPPED:
                return (unknown && r->stray && config_resource_is_independent(&r->config)) ||
                       (r->has_spared_processes && !resource_restarts_in_place(r));
        case RESOURCE_UNKNOWN: return unknown || r->probe_failed;
        case RESOURCE_PROBING:
        case RESOURCE_STARTING:
        case RESOURCE_STARTED:
        case RESOURCE_STOPPING:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: return true;
        }
        return true;
}

size_t group_first_missing_resource(const struct resource_group *g)
{
        size_t i = 0;

        while (i < g->count && (g->resource[i]->state == RESOURCE_STARTED ||
                                config_resource_is_independent(&g->resource[i]->config)))
                i++;
        return i;
}

/* ---- Steps ---- */

/* Each step function returns true if it has made progress, so that another step should follow immediately. */

/* Returns true if the start or stop of `r` must wait for a later loop iteration, and schedules that step.
 * This happens if `r` is a virtual IP and address changes have already used up the time allowed for one
 * iteration. Without the limit, moving many groups at once could block the event loop for longer than the
 * node's lease. */
static bool defer_if_time_slice_used(struct resource_group *g, const struct resource *r)
{
        if (r->ops != &resource_ops_address || !vip_should_yield(g->context->setup.vip_manager))
                return false;
        loop_timer_set_soon(g->step_timer);
        return true;
}

void group_schedule_poll(struct resource_group *g)
{
        loop_timer_set(g->step_timer, POLL_INTERVAL);
}

static void group_on_step_timer(void *user)
{
        struct resource_group *g = user;

        group_report_if_unresumable(g);
        group_apply_queued_reload(g);
        g->may_free_resources = true;
        group_run_state_machine(g);
        g->may_free_resources = false;
}

bool group_stop_resource(struct resource_group *g, struct resource *r)
{
        /* An OCF agent does not remove its address when the lease expires, so must_stop_last() is asked again. */
        if (r->state == RESOURCE_STOPPING && r->ops == &resource_ops_promotable)
                group_schedule_poll(g);
        if (r->state == RESOURCE_STOPPING || defer_if_time_slice_used(g, r))
                return false;
        bool more;
        if (group_prepare_nested_resource_stop(g, r, &more))
                return more;
        resource_stop(r);
        return true;
}

/* Returns true if a promotable resource from index `from` on has yet to be demoted. */
static bool is_demotion_due(const struct resource_group *g, size_t from, bool unknown)
{
        for (size_t i = from; i < g->count; i++)
                if (g->resource[i]->ops == &resource_ops_promotable &&
                    group_resource_needs_stop(g->resource[i], unknown))
                        return true;
        return false;
}

/* Returns true if `r` is an address that must stay until the group's database has stopped. While the database
 * shuts down, its clients then get an immediate error instead of waiting for a reply. The replicas of a
 * promotable resource can also need the address to receive the last writes. If the node's lease is about to
 * expire, the address is stopped in the normal order instead. */
static bool must_stop_last(const struct resource_group *g, const struct resource *r, bool demotion_due)
{
        bool stays = r->ops == &resource_ops_address ? demotion_due || g->resource[0]->ops->set_replication
                                                     : demotion_due && config_ocf_is_address(&r->config);

        return stays &&
               !instant_reached(instant_add(instant_now(), LEASE_EXPIRY_MARGIN), g->context->lease_end);
}

/* Returns the next resource to stop among those from index `from` on, or NULL if none is left. With
 * `exclusive`, the resources that stop only after ENGINE_RELEASED (such as those with `warm = yes`) are
 * skipped. With `unknown`, resources that have not been probed yet are included. */
static struct resource *next_resource_to_stop(const struct resource_group *g, size_t from, bool unknown,
                                              bool exclusive)
{
        struct resource *late = nullptr;
        bool demotion_due = is_demotion_due(g, from, unknown);

        for (size_t i = g->count; i > from; i--) {
                struct resource *r = g->resource[i - 1];
                if (!group_resource_needs_stop(r, unknown) || (exclusive && group_stops_after_release(g, r)))
                        continue;
                if (!must_stop_last(g, r, demotion_due))
                        return r;
                late = late ? late : r;
        }
        return late;
}

static void enter_up_state(struct resource_group *g)
{
        enum engine_report_type pending = g->pending_report;

        group_set_state(g, GROUP_UP);
        g->address_conflict = false;
        if (g->held) {
                loop_timer_set(g->retry_timer, SURVIVAL_TIME);
                return;
        }
        g->was_fully_started = g->start_scope == ENGINE_START_ALL;
        g->pending_report = ENGINE_RESTARTED;
        /* This node holds the addresses now, so a later restart needs no duplicate address probe. */
        g->probe_addresses = false;
        group_send_report(g, pending, pending == ENGINE_RESTARTED ? g->reason : "");
}

/* Returns true if a probe has found `r` not running, and the resources after `r` must therefore be restarted
 * with it, as after any other failure. Returns false for addresses, real servers and directors, which are
 * restarted alone. Also returns false for a script without health checks, because its status is not reliable
 * enough to justify stopping other resources. */
static bool must_restart_later_resources(const struct resource *r)
{
        enum resource_type_id kind = r->config.kind;

        return (r->state == RESOURCE_STOPPED || r->state == RESOURCE_FAILED) &&
               !resource_type_of(&r->config)->restarts_alone &&
               (kind != RESOURCE_SCRIPT || r->config.status_interval.us > 0);
}

static bool step_adopting(struct resource_group *g)
{
        bool all = true, reloads = g->stop_queue_count > 0 || g->reloading;

        g->recover_from = g->count;
        for (size_t i = g->count; i-- > 0;) {
                const struct resource *r = g->resource[i];
                if (r->state == RESOURCE_PROBING)
                        return false;
                if (group_runs_without(g, r))
                        continue;
                all = all && (r->state == RESOURCE_STARTED || !is_in_start_scope(g, r));
                if (is_in_start_scope(g, r) && must_restart_later_resources(r))
                        g->recover_from = i;
        }
        if (all && g->routine_probe && !reloads && g->pending_report == ENGINE_RESTARTED) {
                group_set_state(g, GROUP_UP);
                return true;
        }
        if (!all && group_maintenance_defers_recovery(g, g->recover_from) && !reloads) {
                enter_up_state(g);
                group_send_report(
                        g, ENGINE_RESOURCE_FAILED,
                        "some resources are not running; haven does not start them during maintenance");
                return true;
        }
        if (!reloads)
                text_copy(g->reason, sizeof(g->reason),
                          all ? "recovered manually during maintenance" : "some resources were not running");
        g->recovering = !all && !reloads;
        if (g->recovering)
                group_send_report(g, ENGINE_RESOURCE_FAILED, "some resources are not running; starting them");
        if (g->state == GROUP_ADOPTING)
                group_set_state(g, g->recover_from < g->count ? GROUP_RECOVERING : GROUP_STARTING);
        return true;
}

/* Does the next step of a pending reload, which takes precedence over starting resources. Returns false if
 * there is nothing to do, so that the caller continues with its own step. Otherwise returns true, and sets
 * `*ret_more` to whether another step should follow immediately. */
static bool step_pending_reload(struct resource_group *g, bool *ret_more)
{
        if (!group_waits_for_dependents(g)) {
                g->untouched_by_reload = false;
                return group_step_stop_queue(g, ret_more);
        }
        *ret_more = g->reload_postponed && g->start_abandoned;
        if (*ret_more)
                group_abandon_start_or_recovery(g);
        else
                group_schedule_poll(g);
        return true;
}

/* Abandons a recovery that would now have to restart a resource that is in maintenance. This can happen when
 * a second failure extends the recovery to more resources. A start or stop in progress is allowed to finish
 * first. Returns false if the recovery can continue. Otherwise returns true and sets `*ret_more` to false,
 * and the caller must end its step. */
static bool abandon_recovery_if_in_maintenance(struct resource_group *g, size_t from, bool *ret_more)
{
        if (!g->recovering || g->reloading || group_in_maintenance(g) ||
            !group_maintenance_defers_recovery(g, from))
                return false;
        *ret_more = false;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_STARTING || g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        char message[sizeof(g->reason) + 64];
        text_format(message, sizeof(message), "%s; not recovering it during maintenance", g->reason);
        g->recover_from = g->count;
        g->recovering = false;
        group_set_state(g, GROUP_UP);
        group_send_report(g, ENGINE_RESOURCE_FAILED, message);
        return true;
}

/* Reports ENGINE_SERVING once in each start, and returns whether it has done so now. */
static bool report_if_serving(struct resource_group *g)
{
        bool has_address = false, has_program = false;

        if (g->reported_serving || g->was_fully_started || g->start_scope != ENGINE_START_ALL)
                return false;
        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                has_address |= r->ops == &resource_ops_address &&
                               (r->state == RESOURCE_STARTING || r->state == RESOURCE_STARTED);
                has_program |= r->state == RESOURCE_STARTED && config_resource_is_unresumable(&r->config);
        }
        if (!has_address || !has_program)
                return false;
        g->reported_serving = true;
        group_send_report(g, ENGINE_SERVING, "");
        return true;
}

/* Records the wait for the status, and returns whether there is one. */
static bool must_wait(struct resource_group *g, struct wait wait)
{
        g->wait = wait;
        return wait.reason[0];
}

static bool step_starting(struct resource_group *g)
{
        bool more, awaits_provider = false;

        g->wait = NO_WAIT;

        if (step_pending_reload(g, &more) ||
            (g->was_fully_started && abandon_recovery_if_in_maintenance(g, g->count, &more)))
                return more;
        if (g->start_abandoned) {
                group_abandon_start_or_recovery(g);
                return true;
        }
        if (group_stays_paused(g))
                return false;
        if (report_if_serving(g))
                return true;
        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (!is_in_start_scope(g, r) ||
                    (r->state == RESOURCE_STARTED && r->freeze_state == RESOURCE_THAWED) ||
                    group_start_skips(g, r))
                        continue;
                /* Consecutive addresses start together, because a provider needs seconds for each. */
                if (r->state == RESOURCE_STARTING &&
                    config_as_address(&r->config)->provider.type != PROVIDER_NONE) {
                        awaits_provider = true;
                        continue;
                }
                if (r->state == RESOURCE_STARTING || r->state == RESOURCE_STOPPING ||
                    (awaits_provider && r->ops != &resource_ops_address) || defer_if_time_slice_used(g, r))
                        return false;
                if (must_wait(g, group_waits_for_dependency_reload(g)) ||
                    must_wait(g, group_waits_for_remote_stray(g, r)) ||
                    must_wait(g, group_waits_for_mirror_recovery(g, r))) {
                        group_schedule_poll(g);
                        return false;
                }
                if (g->start_forbidden) {
                        group_set_state(g, GROUP_RECOVERY_FAILED);
                        group_send_report(g, ENGINE_LOST_IN_MIGRATION,
                                          "the resource is no longer running on this node");
                        return true;
                }
                resource_start(r, g->epoch, g->probe_addresses);
                return true;
        }
        if (awaits_provider)
                return false;
        if (g->start_scope == ENGINE_START_WARM && must_wait(g, group_waits_for_remote_stray(g, nullptr))) {
                /* Waiting causes no outage, because the old owner keeps serving until this node reports that
                 * its warm resources have started. */
                group_schedule_poll(g);
                return false;
        }
        if (g->start_scope == ENGINE_START_WARM && must_wait(g, group_delays_switchover(g)))
                return false;
        enter_up_state(g);
        return true;
}

static void group_on_retry_timer(void *user)
{
        struct resource_group *g = user;

        if (g->state == GROUP_IDLE) {
                group_probe_for_strays(g);
                return;
        }
        if (g->state == GROUP_UP) {
                g->held = false;
                enter_up_state(g);
        } else if (g->held && group_maintenance_defers_recovery(g, group_first_missing_resource(g))) {
                loop_timer_set(g->retry_timer, RESTART_BACKOFF);
        } else {
                group_set_state(g, GROUP_STARTING);
        }
        group_run_state_machine(g);
}

/* Returns the next resource to stop for a recovery, or NULL. */
static struct resource *next_to_stop_for_recovery(const struct resource_group *g)
{
        for (size_t i = g->count; i > g->recover_from; i--) {
                struct resource *r = g->resource[i - 1];
                bool stays = r->state == RESOURCE_STARTED && resource_outlasts_restarts(r);
                /* An address that waits for its interface keeps its pending duplicate address probe. */
                stays |= r->state == RESOURCE_STARTING && resource_lacks_interface(r);
                if (group_resource_needs_stop(r, false) && !stays)
                        return r;
        }
        return nullptr;
}

static bool step_recovering(struct resource_group *g)
{
        struct resource *r;
        bool more;

        if (step_pending_reload(g, &more) ||
            (g->was_fully_started && abandon_recovery_if_in_maintenance(g, g->recover_from, &more)))
                return more;
        r = next_to_stop_for_recovery(g);
        if (r)
                return group_stop_resource(g, r);
        g->recover_from = g->count;
        if (g->restart_count <= 1 && !g->held) {
                group_set_state(g, GROUP_STARTING);
                return true;
        }
        group_set_state(g, GROUP_RESTART_BACKOFF);
        loop_timer_set(g->retry_timer, g->held ? g->hold_delay : RESTART_BACKOFF);
        return false;
}

void group_start_again(struct resource_group *g)
{
        g->start_after_stop = false;
        group_set_state(g, GROUP_STARTING);
}

static bool step_rolling_back(struct resource_group *g)
{
        struct resource *r;
        bool more;

        if (group_step_stop_queue(g, &more))
                return more;
        r = next_resource_to_stop(g, 0, false, false);
        if (r)
                return group_stop_resource(g, r);
        group_set_state(g, GROUP_IDLE);
        group_send_report(g, g->address_conflict ? ENGINE_ADDRESS_CONFLICT : ENGINE_START_FAILED, g->reason);
        if (g->state == GROUP_IDLE && g->start_after_stop)
                group_start_again(g);
        return true;
}

/* The warm resources serve the kept connections. They also keep running if the group returns meanwhile. */
static bool step_keeping(struct resource_group *g)
{
        if (!g->start_after_stop) {
                group_schedule_poll(g);
                return false;
        }
        group_start_again(g);
        return true;
}

static bool step_stopping(struct resource_group *g)
{
        struct resource *r;
        bool more;

        if (group_migration_delays_stop(g))
                return false;
        if (group_step_stop_queue(g, &more))
                return more;
        r = next_resource_to_stop(g, 0, true, true);
        if (r && g->keep_until.us && resource_get_address(r)) {
                if (defer_if_time_slice_used(g, r))
                        return false;
                (void)address_keep_connections(resource_get_address(r), g->keep_until);
                resource_stop(r);
                return true;
        }
        if (r)
                return group_stop_resource(g, r);
        g->keep_until = INSTANT_LONG_AGO;
        if (!g->released) {
                g->released = true;
                group_send_report(g, ENGINE_RELEASED, "");
                return true;
        }
        if (resource_group_kept_connections(g))
                return step_keeping(g);
        r = next_resource_to_stop(g, 0, true, false);
        if (r)
                return group_stop_resource(g, r);
        group_set_state(g, GROUP_IDLE);
        group_send_report(g, ENGINE_STOPPED, "");
        if (g->state == GROUP_IDLE && g->start_after_stop)
                group_start_again(g);
        return true;
}

static bool step_once(struct resource_group *g)
{
        switch (g->state) {
        case GROUP_PROBING: return group_step_probing(g);
        case GROUP_ADOPTING: return step_adopting(g);
        case GROUP_STARTING: return step_starting(g);
        case GROUP_RECOVERING: return step_recovering(g);
        case GROUP_ROLLING_BACK: return step_rolling_back(g);
        case GROUP_STOPPING: return step_stopping(g);
        case GROUP_FREEZING: return group_step_freezing(g);
        case GROUP_UP: return !group_stays_paused(g) && group_step_independent(g);
        case GROUP_FROZEN:
        case GROUP_IDLE:
        case GROUP_RESTART_BACKOFF:
        case GROUP_RECOVERY_FAILED:
        case GROUP_STOP_FAILED: return false; /* These states wait for an external event. */
        }
        return false;
}

/* Runs steps until the group has to wait. Resource events and report callbacks can call this function
 * recursively. A nested call only sets `step_again`, and the outermost call does the work. */
void group_run_state_machine(struct resource_group *g)
{
        g->step_again = true;
        if (g->stepping)
                return;
        g->stepping = true;
        while (g->step_again) {
                g->step_again = false;
                nonlocal_bind_update(g, false);
                if (step_once(g))
                        g->step_again = true;
        }
        g->stepping = false;
        nonlocal_bind_update(g, false);
        group_publish_stray_note(g);
}

int group_apply_restart_policy(struct resource_group *g, const struct config_group *config)
{
        int max = config->restart_max < 0 || config->policy.on_failure != ON_FAILURE_RESTART
                          ? 0
                          : config->restart_max;
        instant *restarts = calloc((size_t)max + 1, sizeof(*restarts));

        if (!restarts)
                return -ENOMEM;
        size_t kept = g->restart_count < (size_t)max ? g->restart_count : (size_t)max;
        if (kept > 0)
                memcpy(restarts, g->restarts + g->restart_count - kept, kept * sizeof(*restarts));
        free(g->restarts);
        g->restarts = restarts;
        g->restart_count = kept;
        g->restart_max = max;
        g->ignores_failures = config->policy.on_failure == ON_FAILURE_IGNORE;
        g->restart_window = config->restart_window;
        g->exclusive_data = config->exclusive == EXCLUSIVE_DATA;
        return 0;
}

int resource_group_new(struct resource_context *world, const struct config_group *config,
                       struct engine *engine, struct resource_group **ret_group)
{
        struct resource_group *g = calloc(1, sizeof(*g));
        int error;

        if (!g)
                return -ENOMEM;
        g->context = world;
        g->next = world->groups;
        world->groups = g;
        g->engine = engine;
        text_copy(g->name, sizeof(g->name), config->name);
        g->retry_timer = loop_timer_new(world->setup.loop, group_on_retry_timer, g);
        g->step_timer = loop_timer_new(world->setup.loop, group_on_step_timer, g);
        g->independent_timer = loop_timer_new(world->setup.loop, group_on_independent_timer, g);
        error = g->retry_timer && g->step_timer && g->independent_timer
                        ? group_apply_restart_policy(g, config)
                        : -ENOMEM;
        if (!error)
                error = group_migration_new(g);
        for (size_t i = 0; i < config->resource_count && !error; i++) {
                error = resource_new(world, g->name, &config->resource[i], group_on_resource_event, g,
                                     &g->resource[i]);
                if (!error)
                        g->count++;
        }
        if (error) {
                resource_group_free(g);
                return error;
        }
        g->recover_from = g->count;
        *ret_group = g;
        return 0;
}

void resource_group_free(struct resource_group *g)
{
        if (!g)
                return;
        assert(!g->stepping);
        group_forget_stalls(g);
        nonlocal_bind_update(g, true);
        LL_DELETE(g->context->groups, g);
        for (size_t i = 0; i < g->count; i++)
                resource_free(g->resource[i]);
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (!g->stop_queue[i].will_restart)
                        resource_free(g->stop_queue[i].resource);
        loop_timer_free(g->retry_timer);
        loop_timer_free(g->step_timer);
        loop_timer_free(g->independent_timer);
        prerequisites_free(g->prerequisites);
        group_migration_free(g->migration);
        free(g->restarts);
        free(g);
}

void engine_start_group(struct engine *e, int group, struct engine_epoch epoch, enum engine_start_scope part,
                        bool probe)
{
        struct resource_group *g = engine_group(e, group);

        g->epoch = epoch;
        if (part == ENGINE_START_WARM && g->start_scope == ENGINE_START_ALL &&
            (group_is_coming_up(g) || g->state == GROUP_UP)) {
                if (g->state == GROUP_UP)
                        group_send_report(g, ENGINE_WARM_STARTED, "the whole group is already running");
                return; /* The whole group is already up or starting. */
        }
        g->start_scope = part;
        g->lease_expired = false;
        g->probe_addresses = probe;
        g->pending_report = part == ENGINE_START_ALL ? ENGINE_STARTED : ENGINE_WARM_STARTED;
        if (part == ENGINE_START_ALL && group_migration_complete(g))
                return;
        if (probe && part == ENGINE_START_ALL)
                resource_group_prepare_start(g);
        switch (g->state) {
        case GROUP_IDLE:
                if (!g->lost_primary)
                        g->restart_count = 0;
                g->lost_primary = false;
                [[fallthrough]];
        case GROUP_FREEZING:
        case GROUP_FROZEN:
        case GROUP_UP:
                g->was_fully_started = false;
                group_set_state(g, GROUP_STARTING);
                break;
        case GROUP_RECOVERY_FAILED: /* Try again, with the restart count reset. */
                g->was_fully_started = false;
                g->restart_count = 0;
                g->recover_from = group_first_missing_resource(g);
                group_set_state(g, GROUP_RECOVERING);
                break;
        case GROUP_ADOPTING:
        case GROUP_STARTING:
        case GROUP_RECOVERING:
        /* The start in progress continues, with the `start_scope` that was just set. */
        case GROUP_RESTART_BACKOFF: break;
        case GROUP_STOP_FAILED: /* The failed stop must succeed before the group may start. */
                g->released = false;
                group_set_state(g, GROUP_STOPPING);
                g->start_after_stop = true;
                break;
        case GROUP_PROBING:
        case GROUP_ROLLING_BACK:
        case GROUP_STOPPING: g->start_after_stop = true; break;
        }
        group_run_state_machine(g);
}

void engine_stop_group(struct engine *e, int group)
{
        struct resource_group *g = engine_group(e, group);

        g->start_after_stop = false;
        group_migration_cancel(g);
        if (g->state != GROUP_STOPPING) {
                g->released = false;
                g->was_fully_started = false;
                g->restart_count = g->lost_primary ? g->restart_count : 0;
                g->recover_from = g->count;
                group_set_state(g, GROUP_STOPPING);
        }
        group_run_state_machine(g);
}

void resource_group_adopt(struct resource_group *g, struct engine_epoch epoch)
{
        g->epoch = epoch;
        g->start_scope = ENGINE_START_ALL;
        g->probe_addresses = g->lease_expired = false;
        g->pending_report = ENGINE_STARTED;
        g->was_fully_started = true;
        group_set_state(g, GROUP_ADOPTING);
        g->stepping = true; /* Start all probes before acting on the first result. */
        for (size_t i = 0; i < g->count; i++) {
                g->resource[i]->epoch = epoch;
                resource_probe(g->resource[i], false);
        }
        g->stepping = false;
        group_run_state_machine(g);
}
