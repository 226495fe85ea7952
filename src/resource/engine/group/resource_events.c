/* Handles the events that a group's resources report, and failed health checks. Decides whether a failure
 * leads to a restart on this node; group.c then runs the steps. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"

#include <string.h>

#define HOLD_DELAY_MIN span_s(1)
#define HOLD_DELAY_MAX span_s(10)

static const struct resource *find_ineligible_resource(const struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->ineligible && !config_resource_is_independent(&g->resource[i]->config))
                        return g->resource[i];
        return nullptr;
}

bool group_is_ineligible(const struct resource_group *g)
{
        return find_ineligible_resource(g);
}

bool group_explain_ineligibility(const struct resource_group *g, char *text, size_t size)
{
        const struct resource *r = find_ineligible_resource(g);

        if (r && r->ineligible_message[0])
                text_copy(text, size, r->ineligible_message);
        else if (r)
                text_format(text, size, "%s %s has not been examined yet", r->ops->name, r->config.name);
        return r;
}

/* The node stays ineligible while another resource objects, and that objection becomes the explanation. */
static void on_resource_eligible(struct resource_group *g, const struct resource *r, const char *message)
{
        char objection[sizeof(r->ineligible_message)];

        if (!group_explain_ineligibility(g, objection, sizeof(objection))) {
                group_send_report(g, ENGINE_ELIGIBLE, message);
                return;
        }
        group_report_info(g, r->config.kind, message);
        group_send_report(g, ENGINE_INELIGIBLE, objection);
}

bool group_is_less_preferred(const struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->less_preferred &&
                    !config_resource_is_independent(&g->resource[i]->config))
                        return true;
        return false;
}

/* Returns whether the group's `restart` setting allows another restart within its time window. */
static bool has_restart_left(struct resource_group *g)
{
        instant now = instant_now();
        size_t old = 0;

        while (old < g->restart_count &&
               instant_reached(now, instant_add(g->restarts[old], g->restart_window)))
                old++;
        g->restart_count -= old;
        if (old > 0)
                memmove(g->restarts, g->restarts + old, g->restart_count * sizeof(*g->restarts));
        return !g->restarts_forbidden && g->restart_count < (size_t)g->restart_max;
}

void group_abandon_start_or_recovery(struct resource_group *g)
{
        if (!g->was_fully_started && !g->held) {
                group_set_state(g, GROUP_ROLLING_BACK);
                return;
        }
        group_set_state(g, GROUP_RECOVERY_FAILED);
        group_send_report(g, ENGINE_FAILED, g->reason);
}

/* A trial is undone at once, and a host that has the group's address might have its data too. */
static bool should_hold(const struct resource_group *g, size_t from)
{
        const struct engine_setup *s = &g->context->setup;

        return from < g->count && g->start_scope == ENGINE_START_ALL && !g->restarts_forbidden &&
               !g->address_conflict && group_runs_storage_before(g, from) && s->should_hold &&
               s->should_hold(s->user, g->name);
}

/* Reports the group as failed, and retries the resources from index `from` on (rule 52). The attempts count as
 * one start, which ends with ENGINE_STARTED. */
static void hold_group(struct resource_group *g, size_t from)
{
        g->hold_delay = g->held ? span_min(span_multiply(g->hold_delay, 2), HOLD_DELAY_MAX) : HOLD_DELAY_MIN;
        g->held = true;
        g->was_fully_started = false;
        g->pending_report = ENGINE_STARTED;
        g->restart_count = 0;
        g->recover_from = from;
        group_set_state(g, GROUP_RECOVERING);
        group_end_reloading(g);
        group_send_report(g, ENGINE_FAILED, g->reason);
}

/* Restarts the resources from index `from` on. If the failure is `permanent` or no restart is left, holds the
 * group or gives up. The reason must be in g->reason. */
static void begin_recovery(struct resource_group *g, size_t from, bool permanent)
{
        char text[sizeof(g->reason) + 144], window[SPAN_TEXT_SIZE];

        if (g->ignores_failures && g->state == GROUP_UP && !g->held) {
                text_format(text, sizeof(text), "%s; not recovering it (setting 'on-failure = ignore')",
                            g->reason);
                group_send_report(g, ENGINE_RESOURCE_FAILED, text);
                return;
        }
        from = g->state == GROUP_UP || from < g->recover_from ? from : g->recover_from;
        if (permanent || g->held || !has_restart_left(g)) {
                if (should_hold(g, from))
                        hold_group(g, from);
                else
                        group_abandon_start_or_recovery(g);
                return;
        }
        g->restarts[g->restart_count++] = instant_now();
        g->recover_from = from;
        group_set_state(g, GROUP_RECOVERING);
        g->recovering = true;
        /* The agent's scores decide about a replica, and some agents set them only after the stop. */
        bool has_replicas = from < g->count && g->resource[from]->ops == &resource_ops_promotable &&
                            g->resource[from]->state == RESOURCE_FAILED;
        text_format(text, sizeof(text), "%s; %s (restart %zu of %d allowed in %s)", g->reason,
                    has_replicas ? "failing over to a replica, or restarting here if none can be promoted"
                                 : "restarting on this node",
                    g->restart_count, g->restart_max, span_format(g->restart_window, window));
        group_send_report(g, ENGINE_RESOURCE_FAILED, text);
}

static void on_resource_failed(struct resource_group *g, struct resource *r, bool permanent)
{
        size_t i = resource_list_find(g->resource, g->count, r);

        g->untouched_by_reload = false;
        if (group_is_queued_for_stop(g, r))
                return; /* A reload is about to stop this resource anyway. */
        if (g->state == GROUP_UP && !g->held && group_maintenance_defers_recovery(g, i)) {
                char message[sizeof(g->reason) + 64];
                text_format(message, sizeof(message), "%s; not recovering it during maintenance", g->reason);
                group_send_report(g, ENGINE_RESOURCE_FAILED, message);
                return;
        }
        switch (g->state) {
        case GROUP_STARTING:
        case GROUP_UP: begin_recovery(g, i, permanent); break;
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

/* Handles a database that has stopped being the primary, or has failed to become it. The database cannot
 * simply be restarted on this node, because it may become the primary again only in a new epoch (replication
 * rule K5). */
static void on_primary_lost(struct resource_group *g)
{
        char message[sizeof(g->reason) + 64];

        switch (g->state) {
        case GROUP_UP:
                if (group_in_maintenance(g)) {
                        text_format(message, sizeof(message), "%s; not recovering it during maintenance",
                                    g->reason);
                        group_send_report(g, ENGINE_RESOURCE_FAILED, message);
                        return;
                }
                [[fallthrough]];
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

/* Gives up the start without undoing it, because the repair needs the devices below the resource (rule 51). */
static void on_repair_needed(struct resource_group *g, const struct resource *r, const char *text)
{
        group_set_state(g, GROUP_RECOVERY_FAILED);
        g->repair = text_hash(r->config.name);
        group_send_report(g, ENGINE_FAILED, text);
        g->repair = 0;
}

static void on_stop_failed(struct resource_group *g, const struct resource *r, const char *text)
{
        char message[sizeof(g->reason) * 2 + 128];
        bool undoing = g->state == GROUP_ROLLING_BACK || g->state == GROUP_RECOVERING;

        if (group_has_host_resource_failed(g, r))
                return;
        text_format(message, sizeof(message), "%s %s cannot be stopped: %s%s%s%s", r->ops->name,
                    r->config.name, text, undoing ? " (reason for the stop: " : "", undoing ? g->reason : "",
                    undoing ? ")" : "");
        if (g->state == GROUP_IDLE ||
            /* The group is not assigned to this node, so the resource is a stray one that was started outside
             * haven. */
            g->state == GROUP_PROBING) {
                group_on_stray_stop_failed(g);
                group_report_info(g, r->config.kind, message);
                return;
        }
        g->stop_queue_blocked = g->stop_queue_count > 0;
        g->stop_has_failed = true;
        group_set_state(g, GROUP_STOP_FAILED);
        group_send_report(g, ENGINE_STOP_FAILED, message);
}

void group_on_resource_event(void *user, struct resource *r, enum resource_event event, const char *text,
                             const char *message)
{
        struct resource_group *g = user;

        r->is_addition &= event != RESOURCE_EV_STARTED;
        if (event == RESOURCE_EV_INELIGIBLE)
                text_copy(r->ineligible_message, sizeof(r->ineligible_message), message);
        /* Nothing would withdraw these conditions once a resource that a reload has removed is freed. */
        if ((event == RESOURCE_EV_INELIGIBLE || event == RESOURCE_EV_PREFERENCE_LOWERED) &&
            group_is_queued_for_stop(g, r) && resource_list_find(g->resource, g->count, r) == g->count)
                return;
        if (group_on_independent_event(g, r, event, text, message)) {
                group_run_state_machine(g);
                return;
        }
        switch (event) {
        case RESOURCE_EV_STARTED:
        case RESOURCE_EV_STOPPED:
        case RESOURCE_EV_FOUND_STOPPED:
        case RESOURCE_EV_PROBE_FAILED:
        case RESOURCE_EV_REMOVED: break;
        case RESOURCE_EV_FOUND_RUNNING:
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
                if (r->needs_repair && g->state == GROUP_STARTING)
                        on_repair_needed(g, r, text);
                else
                        on_resource_failed(g, r, event != RESOURCE_EV_START_FAILED);
                break;
        case RESOURCE_EV_FAILED:
                text_copy(g->reason, sizeof(g->reason), message);
                on_resource_failed(g, r, r->keeps_crashing);
                break;
        case RESOURCE_EV_PRIMARY_LOST:
                text_copy(g->reason, sizeof(g->reason), message);
                on_primary_lost(g);
                break;
        case RESOURCE_EV_STOP_FAILED: on_stop_failed(g, r, text); break;
        case RESOURCE_EV_INELIGIBLE: group_send_report(g, ENGINE_INELIGIBLE, message); break;
        case RESOURCE_EV_ELIGIBLE: on_resource_eligible(g, r, message); break;
        case RESOURCE_EV_PREFERENCE_LOWERED: group_send_report(g, ENGINE_PREFERENCE_LOWERED, message); break;
        case RESOURCE_EV_PREFERENCE_RESTORED:
                if (!group_is_less_preferred(g))
                        group_send_report(g, ENGINE_PREFERENCE_RESTORED, message);
                break;
        case RESOURCE_EV_KILLED: group_send_report(g, ENGINE_KILLED, message); return;
        case RESOURCE_EV_STRAY: group_on_stray_resource(g, r); break;
        case RESOURCE_EV_STRAY_GONE:
        case RESOURCE_EV_INFO: group_report_info(g, r->config.kind, message); break;
        case RESOURCE_EV_REPLICA_STATUS:
                group_send_report(g, ENGINE_REPLICA_STATUS, "");
                if (g->start_scope != ENGINE_START_WARM ||
                    /* A new replica status matters only while the group starts its `warm = yes` resources for
                     * a switchover, because the group might then be waiting for the replica to catch up. */
                    g->state != GROUP_STARTING)
                        return;
                break;
        }
        group_run_state_machine(g);
}

bool engine_on_check_failed(struct engine *e, int group, const char *text, bool restart, bool keep)
{
        struct resource_group *g = engine_group(e, group);

        /* The check might test the resource that the operator keeps stopped. */
        if (group_maintenance_defers_recovery(g, 0) || group_lacks_needed_resource(g))
                return false;
        g->untouched_by_reload = false;
        if (g->state != GROUP_UP || !g->was_fully_started || group_is_migrating(g))
                return false; /* The group is already being recovered, moved or stopped. */
        size_t from = restart ? group_find_first_service(g) : g->count;
        if (keep && !g->ignores_failures && (from == g->count || !has_restart_left(g)))
                return true;
        text_format(g->reason, sizeof(g->reason), "%s%s", text, restart ? "" : " (a restart has not helped)");
        begin_recovery(g, from, from == g->count);
        group_run_state_machine(g);
        return false;
}
