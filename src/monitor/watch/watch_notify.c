/* Decides which alert is notified of which monitored service, and when. Handles dependencies, flapping and
 * reminders. Runs in haven-core. */
#include "config/alert.h"
#include "monitor/watch/watch_internal.h"

#include <stdio.h>
#include <string.h>

/* How often due notifications are looked for while a service is failing or has recently changed state. */
#define NOTIFY_RECHECK_INTERVAL span_s(1)

/* Whether a service is blocked by a dependency, as cached during one call of
 * watches_send_due_notifications(). */
enum { DEPENDENCY_UNEVALUATED, DEPENDENCY_EVALUATING, DEPENDENCY_OK, DEPENDENCY_FAILING };

struct notify_context {
        struct watches *w;
        const struct watch_time *time;
        watch_notification_fn *on_notification;
        void *user;
};

/* --- Dependencies --- */

static bool service_has_failing_dependency(struct watches *w, int watch, int service);

/* Returns true if the dependency is down on all its hosts (or on the named host), or is itself blocked by a
 * failing dependency. */
static bool is_dependency_failing(struct watches *w, const char *name)
{
        int watch, service, host;

        if (config_find_watch_target(w->config, name, &watch, &service, &host) < 0)
                return false;
        size_t hosts = w->config->watch[watch].host_count;
        bool all = true;
        for (size_t h = 0; h < hosts; h++)
                if (host < 0 || (size_t)host == h)
                        all &= w->targets[watch_target_index(w, watch, service, (int)h)].state ==
                               WATCH_TARGET_DOWN;
        return all || service_has_failing_dependency(w, watch, service);
}

static bool is_any_dependency_failing(struct watches *w, char *const *depends)
{
        for (; depends != nullptr && *depends != nullptr; depends++)
                if (is_dependency_failing(w, *depends))
                        return true;
        return false;
}

static bool service_has_failing_dependency(struct watches *w, int watch, int service)
{
        const struct config_watch *c = &w->config->watch[watch];
        uint8_t *state = &w->blocked[watch][service];

        if (*state == DEPENDENCY_UNEVALUATED) {
                /* A cycle of dependencies cannot occur, because `haven check` rejects such a
                 * configuration. */
                *state = DEPENDENCY_EVALUATING;
                bool fails = is_any_dependency_failing(w, c->depends) ||
                             is_any_dependency_failing(w, c->service[service].depends);
                *state = fails ? DEPENDENCY_FAILING : DEPENDENCY_OK;
        }
        return *state == DEPENDENCY_FAILING;
}

/* Records whether a dependency of the service is failing, and when the dependencies last recovered. Every
 * node does this, because a node that takes over the monitoring needs that time. */
static void update_dependency_state(struct watches *w, struct watch_target *t, instant now)
{
        bool blocked = service_has_failing_dependency(w, t->watch, t->service);

        if (t->dependency_failing && !blocked)
                t->dependencies_recovered_at = now;
        t->dependency_failing = blocked;
}

/* Returns the longest time that the service's checks need to detect a failure or, if `rise` is set, a
 * recovery. */
static span max_detection_time(const struct config_service *s, bool rise)
{
        span maximum = SPAN_ZERO;

        for (size_t i = 0; i < s->check_count; i++) {
                const struct config_check *check = s->check[i].check[0];

                maximum = span_max(maximum, span_add(span_multiply(check->interval,
                                                                   (rise ? check->rise : check->fall) + 1),
                                                     check->timeout));
        }
        return maximum;
}

static span dependency_detection_time(const struct watches *w, int watch, int service);

static span dependency_list_detection_time(const struct watches *w, char *const *depends)
{
        int watch, service, host;
        span maximum = SPAN_ZERO;

        for (; depends != nullptr && *depends != nullptr; depends++)
                if (config_find_watch_target(w->config, *depends, &watch, &service, &host) == 0) {
                        const struct config_service *s = &w->config->watch[watch].service[service];

                        maximum = span_max(maximum, max_detection_time(s, false));
                        maximum = span_max(maximum, dependency_detection_time(w, watch, service));
                }
        return maximum;
}

/* Returns the longest time until a failure of any direct or indirect dependency is detected. */
static span dependency_detection_time(const struct watches *w, int watch, int service)
{
        const struct config_watch *c = &w->config->watch[watch];

        return span_max(dependency_list_detection_time(w, c->depends),
                        dependency_list_detection_time(w, c->service[service].depends));
}

/* Returns the time from which the service's failure may be notified, because by then it is certain that no
 * dependency has caused the failure. There are two reasons to wait. The checks of a dependency may detect its
 * failure later than those of the service. And after a dependency has recovered, the service's own checks
 * need time to succeed again.
 *
 * If this node took over the watch during that wait, its checks started without results, so the wait begins
 * again at the takeover. A later takeover does not restart the wait. Otherwise a watch that moves often might
 * never notify the failure. */
static instant earliest_notification_time(const struct watches *w, const struct watch_target *t)
{
        const struct config_service *s = &w->config->watch[t->watch].service[t->service];
        span to_fail = dependency_detection_time(w, t->watch, t->service),
             to_rise = max_detection_time(s, true);
        instant at = instant_add(t->since, to_fail);

        if (to_fail.us == 0) /* The service has no dependencies. */
                return at;
        if (t->dependencies_recovered_at.us != 0)
                at = instant_max(at, instant_add(t->dependencies_recovered_at, to_rise));
        if (instant_before(t->since, t->checked_since) && instant_before(t->checked_since, at))
                at = instant_max(at, instant_add(t->checked_since, span_max(to_fail, to_rise)));
        return at;
}

/* --- Notifications --- */

bool watch_alert_applies_to(const struct watches *w, const struct config_alert *a,
                            const struct watch_target *t)
{
        const struct config_watch *c = &w->config->watch[t->watch];
        char service[2 * NAME_SIZE];

        snprintf(service, sizeof(service), "%s:%s", c->name, c->service[t->service].name);
        for (char **about = a->subjects; about != nullptr && *about != nullptr; about++)
                if (strcmp(*about, c->name) == 0 || strcmp(*about, service) == 0)
                        return true;
        return a->subjects == nullptr;
}

static void send_notification(const struct notify_context *ctx, struct watch_target *t, int alert,
                              unsigned on, int64_t about_us)
{
        const struct config_alert *a = &ctx->w->config->alert[alert];
        struct watch_notification notice = {.alert = alert, .event = on, .target = t};
        char name[WATCH_TARGET_NAME_SIZE];

        if ((config_alert_get_types(a) & on) == 0)
                return;
        snprintf(notice.id, sizeof(notice.id), "%s %s %s %lld.%u", a->name, config_alert_event_name(on),
                 watch_target_name(ctx->w, t, name), (long long)about_us,
                 t->incident.notify_state[alert].reminder_count);
        ctx->on_notification(ctx->user, &notice);
        /* Flapping opens a pager's incident, even if no failure has. */
        if (on == ALERT_FLAPPING && config_alert_is_pager(a) && !t->incident.notify_state[alert].notified)
                t->incident.notify_state[alert] =
                        (struct incident_notify_state){.notified = true, .notified_at = ctx->time->now};
}

/* Returns true if the failure has lasted as long, and has occurred as often, as the alert requires. */
static bool is_alert_due(const struct config_alert *a, const struct watch_target *t, instant now)
{
        if (a->after_window.us && t->state != WATCH_TARGET_UNCHECKABLE &&
            !watch_target_failed_within(t, a->after_count, a->after_window))
                return false;
        return instant_reached(now, instant_add(t->since, a->after)) &&
               (t->state == WATCH_TARGET_UNCHECKABLE || a->after_window.us ||
                watch_target_failure_streak(t) >= a->after_count);
}

static void notify_matching_alerts(const struct notify_context *ctx, struct watch_target *t,
                                   bool acknowledged)
{
        struct incident_status s = {.now = ctx->time->now, .since = t->since, .acknowledged = acknowledged};

        if (watch_target_is_failing(t))
                s.failure = t->state == WATCH_TARGET_DOWN ? ALERT_DOWN : ALERT_UNKNOWN;
        for (int i = 0; i < (int)ctx->w->config->alert_count && t->state != WATCH_TARGET_UNKNOWN; i++) {
                const struct config_alert *a = &ctx->w->config->alert[i];

                if (!watch_alert_applies_to(ctx->w, a, t) ||
                    (s.failure == ALERT_UNKNOWN && !(config_alert_get_types(a) & ALERT_UNKNOWN)))
                        continue;
                if (s.failure && !acknowledged &&
                    !period_list_contains(a->period, a->period_count, ctx->time->weekday, ctx->time->minute))
                        continue;
                s.premature = !is_alert_due(a, t, s.now);
                send_notification(ctx, t, i, incident_next_notification(&t->incident, ctx->w->config, i, &s),
                                  t->since_wall_us);
        }
}

/* Detects a service that changes state too often. Flapping is notified once, when it begins. */
static void detect_flapping(const struct notify_context *ctx, struct watch_target *t, bool quiet)
{
        const struct config_service *c = &ctx->w->config->watch[t->watch].service[t->service];
        int flips = incident_count_transitions(&t->incident, ctx->time->now, c->flap_window);

        if (!t->incident.flapping && flips >= c->flap_max) {
                t->incident.flapping = t->incident.changed = true;
                for (int i = 0; i < (int)ctx->w->config->alert_count && !quiet; i++)
                        if (watch_alert_applies_to(ctx->w, &ctx->w->config->alert[i], t))
                                send_notification(ctx, t, i, ALERT_FLAPPING, ctx->time->wall_us);
        } else if (t->incident.flapping && flips == 0) {
                t->incident.flapping = false;
                t->incident.changed = true;
        }
}

bool watch_target_has_notified(const struct watches *w, const struct watch_target *t, const char *alert)
{
        for (size_t i = 0; i < w->config->alert_count; i++)
                if (t->incident.notify_state[i].notified && strcmp(w->config->alert[i].name, alert) == 0)
                        return true;
        return false;
}

bool watch_target_is_settled(const struct watch_target *t)
{
        for (int i = 0; i < ALERTS_MAX; i++)
                if (t->incident.notify_state[i].notified)
                        return false;
        return !watch_target_is_failing(t) && !t->incident.flapping && t->incident.transition_count == 0;
}

/* Sends the notifications that are due for one service. Returns true if the service must be evaluated again
 * soon. */
static bool send_due_target_notifications(const struct notify_context *ctx, struct watch_target *t)
{
        struct watches *w = ctx->w;
        const struct config_service *c = &w->config->watch[t->watch].service[t->service];
        instant now = ctx->time->now;

        if (watch_target_is_settled(t))
                return false;
        bool quiet = watches_find_suppression(w, t, SUPPRESSION_DISABLED, now) != nullptr ||
                     watches_find_suppression(w, t, SUPPRESSION_SILENCED, now) != nullptr;
        detect_flapping(ctx, t, quiet || t->dependency_failing);
        if (t->incident.flapping)
                return true;
        if (watch_target_is_failing(t) &&
            (quiet || t->dependency_failing || !instant_reached(now, earliest_notification_time(w, t)) ||
             !period_list_contains(c->period, c->period_count, ctx->time->weekday, ctx->time->minute)))
                return true;
        notify_matching_alerts(ctx, t,
                               watches_find_suppression(w, t, SUPPRESSION_ACKNOWLEDGED, now) != nullptr);
        return true;
}

instant watches_send_due_notifications(struct watches *w, const struct watch_time *time,
                                       watch_notification_fn *on_notice, void *user)
{
        const struct notify_context s = {.w = w, .time = time, .on_notification = on_notice, .user = user};
        bool pending = false;

        memset(w->blocked, DEPENDENCY_UNEVALUATED, sizeof(w->blocked));
        for (size_t i = 0; i < w->count; i++) {
                update_dependency_state(w, &w->targets[i], time->now);
                if (w->runs_locally[w->targets[i].watch])
                        pending |= send_due_target_notifications(&s, &w->targets[i]);
        }
        return pending ? instant_add(time->now, NOTIFY_RECHECK_INTERVAL) : INSTANT_NEVER;
}
