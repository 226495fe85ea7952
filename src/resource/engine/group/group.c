/* The steps of a group's state machine: starting and stopping its resources in order, and recovering from
 * failures. This code runs in haven-core's event loop. */
#include "resource/engine/group/group_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/engine/nonlocal_bind.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RESTART_BACKOFF     span_s(1) /* The delay before each restart in place except the first. */
#define POLL_INTERVAL       span_ms(50)
#define LEASE_EXPIRY_MARGIN span_ms(50)

static const char *const state_names[] = {"idle",        "probing",  "looking", "starting", "up",
                                          "mending",     "paused",   "undoing", "stopping", "broken",
                                          "stop failed", "freezing", "frozen"};

void group_set_state(struct resource_group *g, enum group_state state)
{
        if (g->state != state)
                log_debug("group %s: %s -> %s", g->name, state_names[g->state], state_names[state]);
        g->state = state;
        if (state == GROUP_STOPPING || state == GROUP_ROLLING_BACK || state == GROUP_RECOVERING)
                group_thaw(g);
        if (state == GROUP_IDLE || state == GROUP_STARTING)
                g->stop_has_failed = g->release_early = false;
        if (state != GROUP_RESTART_BACKOFF)
                loop_timer_cancel(g->retry_timer);
        if (state != GROUP_STARTING)
                g->intact = false;
        if (group_is_coming_up(g))
                return;
        if (state != GROUP_UP)
                resource_group_invalidate_probes(g);
        g->start_abandoned = g->routine_probe = g->reload_postponed = g->recovering = false;
        g->waiting_since = INSTANT_LONG_AGO;
        group_end_reloading(g);
}

void group_send_report(struct resource_group *g, enum engine_report_type kind, const char *text)
{
        g->on_report(g->user, g, kind, RESOURCE_NONE, text);
}

void group_report_info(struct resource_group *g, enum resource_type_id resource, const char *text)
{
        g->on_report(g->user, g, ENGINE_INFO, resource, text);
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
        case RESOURCE_STOPPED: return false;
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

static size_t find_resource_index(const struct resource_group *g, const struct resource *r)
{
        size_t i = 0;

        while (i < g->count && g->resource[i] != r)
                i++;
        return i;
}

static bool is_ineligible(const struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->ineligible)
                        return true;
        return false;
}

static bool is_less_preferred(const struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->less_preferred)
                        return true;
        return false;
}

/* ---- Steps ---- */

/* Each step function returns true if it has made progress, so that another step should follow immediately. */

/* Returns true if the start or stop of `r` must wait for a later loop iteration, and schedules that step.
 * This happens if `r` is an address and src/net/address has used up its time slice for this iteration. Without
 * the limit, moving many groups at once could block the event loop for longer than the node's lease. */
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

void group_on_step_timer(void *user)
{
        group_report_invalid_freeze(user);
        group_apply_queued_reload(user);
        group_step(user);
}

bool group_stop_resource(struct resource_group *g, struct resource *r)
{
        if (r->state == RESOURCE_STOPPING || defer_if_time_slice_used(g, r))
                return false;
        bool more;
        if (group_prepare_hosted_stop(g, r, &more))
                return more;
        resource_stop(r);
        return true;
}

/* Returns true if `r` is an address that must be stopped after the other resources, because the group has a
 * database. While the database shuts down, its clients then get an immediate error instead of waiting for a
 * reply. If the node's lease is about to expire, the address is not held back. */
static bool must_stop_last(const struct resource_group *g, const struct resource *r)
{
        return r->ops == &resource_ops_address && g->resource[0]->ops->set_replication &&
               !instant_reached(instant_add(instant_now(), LEASE_EXPIRY_MARGIN), g->context->lease_end);
}

/* Returns the next resource to stop among those from index `from` on, or NULL if none is left. With
 * `exclusive`, warm resources are skipped. With `unknown`, resources that have not been probed yet are
 * included. */
static struct resource *next_resource_to_stop(const struct resource_group *g, size_t from, bool unknown,
                                              bool exclusive)
{
        struct resource *late = NULL;

        for (size_t i = g->count; i > from; i--) {
                struct resource *r = g->resource[i - 1];
                if (!group_resource_needs_stop(r, unknown) || (exclusive && group_stops_after_release(g, r)))
                        continue;
                if (!must_stop_last(g, r))
                        return r;
                late = late ? late : r;
        }
        return late;
}

static void enter_up_state(struct resource_group *g)
{
        enum engine_report_type owed = g->pending_report;

        group_set_state(g, GROUP_UP);
        g->was_fully_started = g->start_scope == ENGINE_START_ALL;
        g->pending_report = ENGINE_RESTARTED;
        /* This node holds the addresses now, so a later restart needs no duplicate address probe. */
        g->probe_addresses = false;
        group_send_report(g, owed, owed == ENGINE_RESTARTED ? g->reason : "");
}

/* Returns true if a probe has found `r` not running, and the resources after `r` must therefore be restarted
 * with it, as after any other failure. Addresses, real servers and directors are simply started again. So is
 * a script without health checks, because its status is not reliable enough to justify stopping other
 * resources. */
static bool needs_recovery(const struct resource *r)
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
                all = all && (r->state == RESOURCE_STARTED || !is_in_start_scope(g, r));
                if (is_in_start_scope(g, r) && needs_recovery(r))
                        g->recover_from = i;
        }
        if (all && g->routine_probe && !reloads && g->pending_report == ENGINE_RESTARTED) {
                group_set_state(g, GROUP_UP);
                return true;
        }
        if (!all && group_defers_recovery(g, g->recover_from) && !reloads) {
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

static void abandon_start_or_recovery(struct resource_group *g);

/* Does the next step of a pending reload, which takes precedence over starting resources. Returns false if
 * there is nothing to do, so that the caller continues with its own step. Otherwise returns true, and sets
 * `*ret_more` to whether another step should follow immediately. */
static bool step_pending_reload(struct resource_group *g, bool *ret_more)
{
        if (!group_waits_for_dependents(g)) {
                g->intact = false;
                return group_step_stop_queue(g, ret_more);
        }
        *ret_more = g->reload_postponed && g->start_abandoned;
        if (*ret_more)
                abandon_start_or_recovery(g);
        else
                group_schedule_poll(g);
        return true;
}

/* Abandons a recovery that would now have to restart a resource that is in maintenance. This can happen when
 * a second failure extends the recovery to more resources. A start or stop in progress is allowed to finish
 * first. Returns false if the recovery can continue. Otherwise returns true and sets `*ret_more` to false,
 * and the caller must end its step. */
static bool suspend_recovery(struct resource_group *g, size_t from, bool *ret_more)
{
        if (!g->recovering || g->reloading || group_in_maintenance(g) || !group_defers_recovery(g, from))
                return false;
        *ret_more = false;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_STARTING || g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        char said[sizeof(g->reason) + 64];
        text_format(said, sizeof(said), "%s; not recovering it during maintenance", g->reason);
        g->recover_from = g->count;
        g->recovering = false;
        group_set_state(g, GROUP_UP);
        group_send_report(g, ENGINE_RESOURCE_FAILED, said);
        return true;
}

static bool step_starting(struct resource_group *g)
{
        bool more;

        if (step_pending_reload(g, &more) || (g->was_fully_started && suspend_recovery(g, g->count, &more)))
                return more;
        if (g->start_abandoned) {
                abandon_start_or_recovery(g);
                return true;
        }
        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (!is_in_start_scope(g, r) ||
                    (r->state == RESOURCE_STARTED && r->freeze_state == RESOURCE_THAWED))
                        continue;
                if (r->state == RESOURCE_STARTING || defer_if_time_slice_used(g, r))
                        return false;
                if (group_waits_for_prerequisite(g) || group_waits_for_other_node(g, r)) {
                        group_schedule_poll(g);
                        return false;
                }
                if (g->start_forbidden) {
                        group_set_state(g, GROUP_RECOVERY_FAILED);
                        group_send_report(g, ENGINE_MIGRATION_LOST,
                                          "the resource is no longer running on this node");
                        return true;
                }
                resource_start(r, g->epoch, g->probe_addresses);
                return true;
        }
        if (g->start_scope == ENGINE_START_WARM && group_waits_for_other_node(g, NULL)) {
                group_schedule_poll(
                        g); /* The old owner keeps serving until this node reports that it is ready. */
                return false;
        }
        if (g->start_scope == ENGINE_START_WARM && group_delays_switchover(g))
                return false;
        enter_up_state(g);
        return true;
}

void group_on_retry_timer(void *user)
{
        struct resource_group *g = user;

        if (g->state == GROUP_IDLE) {
                group_probe_for_strays(g);
                return;
        }
        group_set_state(g, GROUP_STARTING);
        group_step(g);
}

/* Returns the next resource to stop for a recovery, or NULL. A started address stays up, because removing it
 * would not help, and other hosts would have to learn it again. */
static struct resource *next_to_stop_for_recovery(const struct resource_group *g)
{
        for (size_t i = g->count; i > g->recover_from; i--) {
                struct resource *r = g->resource[i - 1];
                bool stays = r->ops == &resource_ops_address && r->state == RESOURCE_STARTED;
                if (group_resource_needs_stop(r, false) && !stays)
                        return r;
        }
        return NULL;
}

static bool step_recovering(struct resource_group *g)
{
        struct resource *r;
        bool more;

        if (step_pending_reload(g, &more) ||
            (g->was_fully_started && suspend_recovery(g, g->recover_from, &more)))
                return more;
        r = next_to_stop_for_recovery(g);
        if (r)
                return group_stop_resource(g, r);
        g->recover_from = g->count;
        if (g->restart_count <= 1) {
                group_set_state(g, GROUP_STARTING);
                return true;
        }
        group_set_state(g, GROUP_RESTART_BACKOFF);
        loop_timer_set(g->retry_timer, RESTART_BACKOFF);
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

static bool step_stopping(struct resource_group *g)
{
        struct resource *r;
        bool more;

        if (group_migration_delays_stop(g))
                return false;
        if (group_step_stop_queue(g, &more))
                return more;
        r = next_resource_to_stop(g, 0, true, true);
        if (r)
                return group_stop_resource(g, r);
        if (!g->released) {
                g->released = true;
                group_send_report(g, ENGINE_RELEASED, "");
                return true;
        }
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
        case GROUP_FROZEN:
        case GROUP_IDLE:
        case GROUP_UP:
        case GROUP_RESTART_BACKOFF:
        case GROUP_RECOVERY_FAILED:
        case GROUP_STOP_FAILED: return false; /* These states wait for an external event. */
        }
        return false;
}

/* Runs steps until the group has to wait. Resource events and report callbacks can call this function
 * recursively. A nested call only sets `step_again`, and the outermost call does the work. */
void group_step(struct resource_group *g)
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

/* ---- Failures ---- */

/* Uses up one restart of the `restart` limit. Returns false if none is left. */
static bool consume_restart_attempt(struct resource_group *g)
{
        instant now = instant_now();
        size_t old = 0;

        while (old < g->restart_count &&
               instant_reached(now, instant_add(g->restarts[old], g->restart_window)))
                old++;
        g->restart_count -= old;
        if (old > 0)
                memmove(g->restarts, g->restarts + old, g->restart_count * sizeof(*g->restarts));
        if (g->restart_count >= (size_t)g->restart_max)
                return false;
        g->restarts[g->restart_count++] = now;
        return true;
}

static void abandon_start_or_recovery(struct resource_group *g)
{
        if (!g->was_fully_started) {
                group_set_state(g, GROUP_ROLLING_BACK);
                return;
        }
        group_set_state(g, GROUP_RECOVERY_FAILED);
        group_send_report(g, ENGINE_FAILED, g->reason);
}

/* Restarts the resources from index `from` on, or gives up if the failure is `hopeless` or no restart is
 * left. The reason must be in g->why. */
static void begin_recovery(struct resource_group *g, size_t from, bool hopeless)
{
        char text[sizeof(g->reason) + 96], window[SPAN_TEXT_SIZE];

        if (g->ignores_failures && g->state == GROUP_UP) {
                text_format(text, sizeof(text), "%s; not recovering it (setting 'on-failure = ignore')",
                            g->reason);
                group_send_report(g, ENGINE_RESOURCE_FAILED, text);
                return;
        }
        if (hopeless || !consume_restart_attempt(g)) {
                abandon_start_or_recovery(g);
                return;
        }
        g->recover_from = g->state == GROUP_UP || from < g->recover_from ? from : g->recover_from;
        group_set_state(g, GROUP_RECOVERING);
        g->recovering = true;
        text_format(text, sizeof(text), "%s; restarting on this node (restart %zu of %d allowed in %s)",
                    g->reason, g->restart_count, g->restart_max, span_format(g->restart_window, window));
        group_send_report(g, ENGINE_RESOURCE_FAILED, text);
}

static void on_resource_failed(struct resource_group *g, struct resource *r, bool hopeless)
{
        size_t i = find_resource_index(g, r);

        g->intact = false;
        for (size_t k = 0; k < g->stop_queue_count; k++)
                if (g->stop_queue[k].resource == r)
                        return; /* A reload is about to stop this resource anyway. */
        if (g->state == GROUP_UP && group_defers_recovery(g, i)) {
                char said[sizeof(g->reason) + 64];
                text_format(said, sizeof(said), "%s; not recovering it during maintenance", g->reason);
                group_send_report(g, ENGINE_RESOURCE_FAILED, said);
                return;
        }
        switch (g->state) {
        case GROUP_STARTING:
        case GROUP_UP: begin_recovery(g, i, hopeless); break;
        case GROUP_FREEZING:
        case GROUP_FROZEN: group_report_freeze_failure(g, g->reason); break;
        case GROUP_RECOVERING:
        case GROUP_RESTART_BACKOFF: /* A further failure becomes part of the same recovery. */
                if (i < g->recover_from)
                        g->recover_from = i;
                group_set_state(g, GROUP_RECOVERING);
                break;
        /* No recovery is needed here: when the probes have finished, the resource is started together with
         * any others that are not running. */
        case GROUP_ADOPTING:
        case GROUP_ROLLING_BACK:
        case GROUP_STOPPING:
        case GROUP_RECOVERY_FAILED:
        case GROUP_STOP_FAILED: /* The group is stopping, or waiting to be stopped. */
        case GROUP_PROBING:
        case GROUP_IDLE: break; /* Stopped or unknown resources cannot fail. */
        }
}

/* Handles a database that has stopped being the primary, or has failed to become it. A restart in place is
 * impossible, because its epoch has ended (K5). */
static void on_primary_lost(struct resource_group *g)
{
        char said[sizeof(g->reason) + 64];

        switch (g->state) {
        case GROUP_UP:
                if (group_in_maintenance(g)) {
                        text_format(said, sizeof(said), "%s; not recovering it during maintenance",
                                    g->reason);
                        group_send_report(g, ENGINE_RESOURCE_FAILED, said);
                        return;
                }
                __attribute__((fallthrough));
        case GROUP_ADOPTING:
        case GROUP_STARTING:
        case GROUP_RECOVERING:
        case GROUP_FREEZING:
        case GROUP_FROZEN:
        case GROUP_RESTART_BACKOFF:
                g->lost_primary = true;
                group_set_state(g, GROUP_RECOVERY_FAILED);
                group_send_report(g, ENGINE_PRIMARY_LOST, g->reason);
                break;
        case GROUP_ROLLING_BACK:
        case GROUP_STOPPING:
        case GROUP_RECOVERY_FAILED:
        case GROUP_STOP_FAILED: /* The group is stopping, or waiting to be stopped. */
        case GROUP_PROBING:
        case GROUP_IDLE: break;
        }
}

static void on_stop_failed(struct resource_group *g, const struct resource *r, const char *text)
{
        char said[sizeof(g->reason) * 2 + 128];
        bool undoing = g->state == GROUP_ROLLING_BACK || g->state == GROUP_RECOVERING;

        if (group_has_host_failed(g, r))
                return;
        text_format(said, sizeof(said), "%s %s cannot be stopped: %s%s%s%s", r->ops->name, r->config.name,
                    text, undoing ? " (reason for the stop: " : "", undoing ? g->reason : "",
                    undoing ? ")" : "");
        if (g->state == GROUP_IDLE ||
            /* The group is not assigned to this node, so the resource is a stray one that was started outside
             * haven. */
            g->state == GROUP_PROBING) {
                group_on_stray_stop_failed(g);
                group_report_info(g, r->config.kind, said);
                return;
        }
        g->stop_queue_blocked = g->stop_queue_count > 0;
        g->stop_has_failed = true;
        group_set_state(g, GROUP_STOP_FAILED);
        group_send_report(g, ENGINE_STOP_FAILED, said);
}

/* Returns true if the text continues a sentence whose subject is the resource. */
static bool starts_with_verb(const char *text)
{
        static const char *const verbs[] = {"applied ",       "becomes ",      "can ", "cannot be ",
                                            "cannot become ", "cannot start ", "did ", "exited",
                                            "failed ",        "has ",          "is ",  "no longer ",
                                            "stopped ",       "verified ",     "was ", "would "};

        for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
                if (strncmp(text, verbs[i], strlen(verbs[i])) == 0)
                        return true;
        return false;
}

/* Returns the separator between the name of the resource and `text` in a message. The separator is a space if
 * `text` continues the sentence, and a colon if `text` is a message of its own. For most resource types,
 * an informational event is always a message of its own. */
static const char *message_separator(const struct resource *r, enum resource_event event, const char *text)
{
        bool alone = (event == RESOURCE_EV_INFO || event == RESOURCE_EV_STRAY_GONE) &&
                     !resource_type_of(&r->config)->notes_follow_name;

        return !text[0] ? "" : alone || !starts_with_verb(text) ? ": " : " ";
}

void group_on_resource_event(void *user, struct resource *r, enum resource_event event, const char *text)
{
        struct resource_group *g = user;
        char said[sizeof(g->reason)];

        text_format(said, sizeof(said), "%s %s%s%s", r->ops->name, r->config.name,
                    message_separator(r, event, text), text);
        switch (event) {
        case RESOURCE_EV_STARTED:
        case RESOURCE_EV_STOPPED:
        case RESOURCE_EV_ABSENT:
        case RESOURCE_EV_PROBE_FAILED:
        case RESOURCE_EV_REMOVED: break;
        case RESOURCE_EV_PRESENT:
                if (g->state == GROUP_PROBING)
                        group_on_stray_resource(g, r);
                break;
        case RESOURCE_EV_START_FAILED:
        case RESOURCE_EV_ADDRESS_CONFLICT:
        case RESOURCE_EV_START_REFUSED:
                g->address_conflict = event == RESOURCE_EV_ADDRESS_CONFLICT;
                text_format(g->reason, sizeof(g->reason), "%s %s %s: %s", r->ops->name, r->config.name,
                            g->was_fully_started && g->restart_count > 0 ? "could not be restarted"
                                                                         : "did not start",
                            text);
                on_resource_failed(g, r, event != RESOURCE_EV_START_FAILED);
                break;
        case RESOURCE_EV_FAILED:
                text_copy(g->reason, sizeof(g->reason), said);
                on_resource_failed(g, r, false);
                break;
        case RESOURCE_EV_PRIMARY_LOST:
                text_copy(g->reason, sizeof(g->reason), said);
                on_primary_lost(g);
                break;
        case RESOURCE_EV_STOP_FAILED: on_stop_failed(g, r, text); break;
        case RESOURCE_EV_INELIGIBLE: group_send_report(g, ENGINE_INELIGIBLE, said); break;
        case RESOURCE_EV_ELIGIBLE:
                if (is_ineligible(g))
                        group_report_info(g, r->config.kind, said);
                else
                        group_send_report(g, ENGINE_ELIGIBLE, said);
                break;
        case RESOURCE_EV_PREFERENCE_LOWERED: group_send_report(g, ENGINE_PREFERENCE_LOWERED, said); break;
        case RESOURCE_EV_PREFERENCE_RESTORED:
                if (!is_less_preferred(g))
                        group_send_report(g, ENGINE_PREFERENCE_RESTORED, said);
                break;
        case RESOURCE_EV_STRAY: group_on_stray_resource(g, r); break;
        case RESOURCE_EV_STRAY_GONE:
        case RESOURCE_EV_INFO: group_report_info(g, r->config.kind, said); break;
        case RESOURCE_EV_REPLICA_STATUS:
                group_send_report(g, ENGINE_REPLICA_STATUS, "");
                if (g->start_scope != ENGINE_START_WARM ||
                    /* A group that is starting its warm part might be waiting for the replica to catch up, so
                     * only such a group needs another step. */
                    g->state != GROUP_STARTING)
                        return;
                break;
        }
        group_step(g);
}

/* Restarts the group's resources after a failed health check. Restarting addresses cannot repair a service,
 * so the restart begins with the first resource that is not an address. */
void resource_group_on_check_failed(struct resource_group *g, const char *text)
{
        size_t i = 0;

        if (group_defers_recovery(g, 0))
                return;
        g->intact = false;
        if (g->state != GROUP_UP || !g->was_fully_started || group_is_migrating(g))
                return; /* The group is already being recovered, moved or stopped. */
        while (i < g->count && g->resource[i]->config.kind == RESOURCE_ADDRESS)
                i++;
        text_copy(g->reason, sizeof(g->reason), text);
        begin_recovery(g, i, i == g->count);
        group_step(g);
}
