/* Moves the local instance of a promotable resource toward its desired role, and reports the results to the
 * group. All instances are notified before and after each change (resource/types/ocf/ocf_notify.h). */
#include "resource/types/ocf/promotable_internal.h"

#include "base/text.h"
#include "resource/types/ocf/crm_tools.h"
#include "resource/types/ocf/final_stop.h"

#include <assert.h>
#include <stdarg.h>
#include <string.h>

#define TICK_INTERVAL       span_ms(200)
#define SCORE_POLL_INTERVAL span_s(2) /* The health check interval while waiting for a promotion score. */
/* The delay after a failed start or stop. While another node is the primary, it is multiplied by the number
 * of failed starts. */
#define RETRY_DELAY          span_s(10)
#define RETRY_MULTIPLIER_MAX 30
/* How long the target of a switchover waits for a reason against its promotion to end. */
#define TARGET_PROMOTION_WAIT span_s(5)

static const char *const action_names[] = {[CHANGE_START] = "start",
                                           [CHANGE_PROMOTE] = "promote",
                                           [CHANGE_DEMOTE] = "demote",
                                           [CHANGE_STOP] = "stop"};

void promotable_schedule_step(struct promotable_resource *p)
{
        loop_timer_set(p->tick, SPAN_ZERO);
}

void promotable_notice(struct promotable_resource *p, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(p->notice, sizeof(p->notice), format, args);
        va_end(args);
        promotable_schedule_step(p);
}

static bool is_running(const struct promotable_resource *p)
{
        return p->role == ROLE_UNPROMOTED || p->role == ROLE_PROMOTED;
}

static char role_letter(enum instance_role role)
{
        return role == ROLE_PROMOTED ? 'p' : role == ROLE_UNPROMOTED ? 'u' : '-';
}

void promotable_set_role(struct promotable_resource *p, enum instance_role role)
{
        p->role = role;
        p->exited_as = ROLE_UNKNOWN;
        p->demoted &= role != ROLE_PROMOTED;
        crm_tools_set_role(p->r.context, p->r.config.name, role_letter(role));
        promotable_schedule_step(p);
}

bool promotable_is_replica_in_maintenance(const struct promotable_resource *p)
{
        return p->r.maintenance && (p->r.state == RESOURCE_STOPPED || p->r.state == RESOURCE_UNKNOWN);
}

/* --- Results of actions --- */

/* Records a failure, which the group receives as `event` if the resource is in `state`. Returns whether it
 * is. `action` may be NULL. */
static bool record_failure(struct promotable_resource *p, enum resource_state state,
                           enum resource_event event, const char *action, const char *text)
{
        text_format(p->failure_reason, sizeof(p->failure_reason), "%s%s%s", action ? action : "",
                    action ? ": " : "", text);
        if (p->r.state != state)
                return false;
        p->failure = event;
        p->failure_due = true;
        return true;
}

static void on_unexpected_state(struct promotable_resource *p, const char *text)
{
        /* Some agents demote a server by stopping it. */
        bool expected = p->demoted && p->role == ROLE_FAILED && p->change == CHANGE_DEMOTE;

        if (!record_failure(p, RESOURCE_STARTED, RESOURCE_EV_FAILED, nullptr, text) && !expected)
                promotable_notice(p, "the local instance %s; %s", text,
                                  promotable_is_replica_in_maintenance(p)
                                          ? "not recovering it during maintenance"
                                          : "recovering it");
}

static void on_start_failed(struct promotable_resource *p, enum resource_event event, const char *text)
{
        if (p->orphaned_at.us != INSTANT_LONG_AGO.us &&
            !(ocf_replication_has_asked_orphan(p) && p->replication.lacks_copy)) {
                promotable_set_role(p, ROLE_UNKNOWN); /* See abort_wait_for_lost_primary(). */
                return;
        }
        p->start_failures += p->start_failures < RETRY_MULTIPLIER_MAX;
        p->failed_at = instant_now();
        promotable_set_role(p, ROLE_FAILED);
        if (ocf_has_crashed_as_primary(p->instance))
                text = "the server has crashed as a primary, and another node might have newer data; rebuild it as a "
                       "replica, or start the offline nodes";
        if (!record_failure(p, RESOURCE_STARTING, event, "start", text) && p->start_failures == 1)
                promotable_notice(p, "the local instance failed to start and will be retried: %s",
                                  p->failure_reason);
}

void promotable_on_instance_event(void *user, struct resource *r, enum resource_event event, const char *text,
                                  const char *message)
{
        struct promotable_resource *p = user;
        enum instance_role was = p->role;
        bool announced = p->changing;

        if (event == RESOURCE_EV_KILLED) {
                p->r.on_event(p->r.user, &p->r, event, text, message);
                return;
        }
        if (event == RESOURCE_EV_INFO) {
                promotable_notice(p, "%s", text);
                return;
        }
        p->changing = false;
        switch (event) {
        case RESOURCE_EV_STARTED:
        case RESOURCE_EV_FOUND_RUNNING:
                p->start_failures = 0;
                p->failed_at = INSTANT_LONG_AGO;
                promotable_set_role(p, ocf_is_promoted(r) ? ROLE_PROMOTED : ROLE_UNPROMOTED);
                break;
        case RESOURCE_EV_START_FAILED:
        case RESOURCE_EV_START_REFUSED: on_start_failed(p, event, text); break;
        case RESOURCE_EV_STOPPED:
                if (text[0] && announced)
                        promotable_notice(p, "the local instance has stopped: %s", text);
                [[fallthrough]];
        case RESOURCE_EV_FOUND_STOPPED: promotable_set_role(p, ROLE_STOPPED); break;
        case RESOURCE_EV_STOP_FAILED:
                p->failed_at = instant_now();
                promotable_set_role(p, ROLE_FAILED);
                (void)record_failure(p, RESOURCE_STOPPING, event, "stop", text);
                break;
        case RESOURCE_EV_PROBE_FAILED:
                promotable_set_role(p, ROLE_FAILED);
                /* After a power cut, pgsqlms can stop a replica only as part of an announced recovery. */
                if (p->server == AGENT_SERVER_POSTGRESQL && ocf_has_no_processes(r))
                        p->exited_as = ROLE_UNPROMOTED;
                (void)record_failure(p, RESOURCE_PROBING, event, "monitor", text);
                break;
        default:
                assert(event == RESOURCE_EV_FAILED);
                if (promotion_election_phase(p) == ELECTION_AWAITS_STOP && !ocf_has_no_processes(r))
                        break; /* begin_next_action() repeats the health check afterward. */
                if (!p->operation.has_run)
                        promotable_abort_change(p);
                promotable_set_role(p, ROLE_FAILED);
                p->exited_as = ocf_has_no_processes(r) && was != ROLE_FAILED ? was : ROLE_UNKNOWN;
                on_unexpected_state(p, text);
        }
}

static void on_promote_done(void *user, const char *error)
{
        struct promotable_resource *p = user;

        p->changing = false;
        promotable_set_role(p, error ? ROLE_FAILED : ROLE_PROMOTED);
        if (!error)
                return;
        last_primary_undo_promotion(p);
        (void)record_failure(p, RESOURCE_STARTING, RESOURCE_EV_START_FAILED, "promote", error);
}

/* If the demotion fails, the instance is stopped, which also demotes it. */
static void on_demote_done(void *user, const char *error)
{
        struct promotable_resource *p = user;
        bool healthy = p->role == ROLE_PROMOTED;

        p->changing = false;
        if (p->instance->state == RESOURCE_STOPPED) { /* The demotion was to recover a crashed server. */
                p->failed_at = instant_now();
                promotable_set_role(p, ROLE_UNKNOWN);
                return;
        }
        p->demoted = healthy && !error;
        promotable_set_role(p, p->demoted ? ROLE_UNPROMOTED : ROLE_FAILED);
        if (p->demoted)
                ocf_replication_begin_handover(p);
        else if (healthy)
                promotable_notice(p, "the demotion failed, so the instance is stopped: %s", error);
}

/* The exit status of the notify action is ignored. */
static void on_notify_done(void *user, const char *error)
{
        struct promotable_resource *p = user;

        p->joining_primary = false;
        if (p->notification.serial[0])
                ocf_notify_acknowledge(&p->r, &p->notification);
        promotable_schedule_step(p);
}

/* Notices a promotion or demotion that a health check has found. */
static void track_role(struct promotable_resource *p)
{
        bool promoted = ocf_is_promoted(p->instance);

        if (!is_running(p) || p->instance->state != RESOURCE_STARTED ||
            promoted == (p->role == ROLE_PROMOTED))
                return;
        promotable_set_role(p, promoted ? ROLE_PROMOTED : ROLE_UNPROMOTED);
        on_unexpected_state(p, promoted ? "was promoted outside of haven" : "was demoted outside of haven");
}

/* --- Reaching the desired role --- */

enum instance_role promotable_desired_role(const struct promotable_resource *p)
{
        switch (p->r.state) {
        case RESOURCE_STARTING:
        case RESOURCE_STARTED: return ROLE_PROMOTED;
        case RESOURCE_STOPPING:
        case RESOURCE_STOPPED:
        case RESOURCE_UNKNOWN: return p->should_run ? ROLE_UNPROMOTED : ROLE_STOPPED;
        case RESOURCE_PROBING:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: return ROLE_UNKNOWN;
        }
        return ROLE_UNKNOWN;
}

static bool is_backing_off(const struct promotable_resource *p)
{
        int factor = promotion_find_primary(p) >= 0 && p->start_failures > 1 ? p->start_failures : 1;

        return p->failed_at.us != INSTANT_LONG_AGO.us &&
               !promotable_has_elapsed(p->failed_at, span_multiply(RETRY_DELAY, factor));
}

static enum role_change choose_change(struct promotable_resource *p)
{
        enum instance_role to = promotable_desired_role(p);
        const struct engine_setup *s = &p->r.context->setup;

        if (to == ROLE_UNKNOWN || to == p->role || promotable_is_replica_in_maintenance(p))
                return CHANGE_NONE;
        switch (p->role) {
        case ROLE_STOPPED:
                if (promotion_is_crashed_last_primary(p))
                        return to == ROLE_PROMOTED && !is_backing_off(p) && promotable_has_lease(p) &&
                                               !promotion_start_blocked_reason(p)
                                       ? CHANGE_DEMOTE
                                       : CHANGE_NONE;
                /* A node that is not in contact with the others cannot know of a better instance. */
                return is_backing_off(p) || !promotable_has_lease(p) || !s->notes->is_synced(s->user) ||
                                       promotion_start_blocked_reason(p)
                               ? CHANGE_NONE
                               : CHANGE_START;
        case ROLE_UNPROMOTED:
                if (to == ROLE_STOPPED)
                        return CHANGE_STOP;
                return ocf_replication_is_current(p) && !promotion_blocked_reason(p) ? CHANGE_PROMOTE
                                                                                     : CHANGE_NONE;
        case ROLE_PROMOTED: return CHANGE_DEMOTE;
        case ROLE_FAILED:
                /* As in Pacemaker, a crashed primary is demoted first. Agents then disconnect the replicas
                 * from it, and pgsqlms lets it recover and send its remaining WAL. */
                if (p->exited_as == ROLE_PROMOTED && p->held && promotable_has_lease(p))
                        return CHANGE_DEMOTE;
                return p->instance->state == RESOURCE_STOP_FAILED && is_backing_off(p) ? CHANGE_NONE
                                                                                       : CHANGE_STOP;
        case ROLE_UNKNOWN: break;
        }
        return CHANGE_NONE;
}

static void end_change(struct promotable_resource *p)
{
        if (p->operation.action)
                ocf_notify_end(&p->r, &p->operation);
        p->change = CHANGE_NONE;
}

void promotable_abort_change(struct promotable_resource *p)
{
        if (p->instance->state == RESOURCE_STARTING)
                resource_stop(p->instance);
        else
                ocf_abort_action(p->instance);
        if (!p->changing)
                end_change(p);
}

static void run_change(struct promotable_resource *p)
{
        struct resource *i = p->instance;

        p->changing = p->operation.has_run = true;
        switch (p->change) {
        case CHANGE_START:
                p->demoted = false;
                resource_start(i, p->r.epoch, false);
                break;
        case CHANGE_PROMOTE:
                p->demoted = false;
                ocf_run_action(i, "promote", ocf_action_timeout(i, PROGRAM_START), nullptr, on_promote_done);
                break;
        case CHANGE_DEMOTE:
                ocf_run_action(i, "demote", ocf_action_timeout(i, PROGRAM_STOP), nullptr, on_demote_done);
                break;
        case CHANGE_STOP:
                if (p->role == ROLE_FAILED)
                        ocf_kill_if_unresponsive(i);
                resource_stop(i);
                break;
        case CHANGE_NONE: assert(false);
        }
}

/* A Redis replica that starts during a promotion can miss its notification, and then keeps the agent's placeholder
 * as its primary. Returns true if the notification is to be repeated. */
static bool find_missed_promotion(struct promotable_resource *p)
{
        int primary = promotion_find_primary(p);

        if (primary < 0 || !(p->replication.broken || ocf_replication_is_joining(p)) ||
            !strstr(p->replication.error, "no-such-master") ||
            !promotable_has_elapsed(p->repeated_at, RETRY_DELAY))
                return false;
        p->repeated_at = instant_now();
        p->notification = (struct ocf_notification){.node = primary, .type = "post", .action = "promote"};
        return true;
}

/* Passes a pending notification to the agent, and returns whether there was one. An instance that has crashed
 * is notified only of its own recovery. */
static bool deliver_notification(struct promotable_resource *p)
{
        bool recovers = p->exited_as != ROLE_UNKNOWN && p->change != CHANGE_NONE && !p->operation.has_run;

        if ((!is_running(p) && !recovers) ||
            (!ocf_notify_find_pending(&p->r, &p->notification) && !find_missed_promotion(p)))
                return false;
        p->joining_primary = promotion_find_primary(p) >= 0 && strcmp(p->notification.type, "post") == 0 &&
                             strcmp(p->notification.action, "promote") == 0;
        p->notified_at = instant_now();
        p->notification.recovers = recovers && p->notification.node == p->r.context->setup.self;
        ocf_run_action(p->instance, "notify", ocf_action_timeout(p->instance, PROGRAM_START),
                       &p->notification, on_notify_done);
        return true;
}

static void begin_next_action(struct promotable_resource *p)
{
        enum election_phase election = promotion_election_phase(p);
        bool was_excused = p->role == ROLE_UNPROMOTED && p->instance->state == RESOURCE_FAILED;

        if (p->role == ROLE_UNKNOWN || p->probe_due || (was_excused && election != ELECTION_AWAITS_STOP)) {
                p->probe_due = false;
                resource_probe(p->instance, true);
                return;
        }
        if (deliver_notification(p))
                return;
        if (p->change != CHANGE_NONE) {
                if (!ocf_notify_is_acknowledged(&p->r, &p->operation))
                        return;
                if (!p->operation.has_run) {
                        run_change(p);
                        return;
                }
                if (!p->operation.is_post)
                        return;
                end_change(p);
        }
        p->change = choose_change(p);
        if (p->change == CHANGE_PROMOTE)
                p->previous_primary = last_primary_get(p);
        if (p->change == CHANGE_DEMOTE && p->role == ROLE_STOPPED) {
                promotable_set_role(p, ROLE_FAILED);
                p->exited_as = ROLE_PROMOTED;
        }
        if (p->change == CHANGE_STOP && !resource_was_seen_running(p->instance) &&
            p->exited_as == ROLE_UNKNOWN) {
                p->change = CHANGE_NONE; /* The other instances have never heard of this one. */
                resource_stop(p->instance);
        } else if (p->change != CHANGE_NONE) {
                ocf_notify_send_pre(&p->r, &p->operation, action_names[p->change],
                                    role_letter(p->role == ROLE_FAILED ? p->exited_as : p->role));
                promotable_schedule_step(p);
        } else if ((p->r.state == RESOURCE_STARTING || election == ELECTION_OPEN) &&
                   p->role == ROLE_UNPROMOTED && ocf_replication_is_current(p) &&
                   promotable_has_elapsed(p->polled_at, SCORE_POLL_INTERVAL)) {
                p->polled_at = instant_now();
                program_run_health_check_now(p->instance);
        }
}

/* --- Reports to the group --- */

/* Each of these functions returns true if it has sent a report. The caller must not use `p` afterward. */

static bool report(struct promotable_resource *p, enum resource_event event, const char *prefix,
                   const char *text)
{
        promotable_schedule_step(p);
        if (event == RESOURCE_EV_INFO)
                resource_report(&p->r, event, "%s%s", prefix, text);
        else
                resource_report_phrase(&p->r, event, "%s%s", prefix, text);
        return true;
}

static bool report_queued_event(struct promotable_resource *p)
{
        char text[sizeof(p->notice)];

        if (p->failure_due) {
                p->failure_due = false;
                return report(p, p->failure, "", p->failure_reason);
        }
        text_copy(text, sizeof(text), p->notice);
        p->notice[0] = '\0';
        return text[0] && report(p, RESOURCE_EV_INFO, "", text);
}

static const char *ineligible_reason(struct promotable_resource *p)
{
        if (!p->should_run || p->role == ROLE_PROMOTED || p->role == ROLE_UNKNOWN)
                return nullptr;
        if (p->role == ROLE_UNPROMOTED)
                return promotion_election_phase(p) == ELECTION_NONE ? promotion_blocked_reason(p) : nullptr;
        return p->start_failures > 0 && !promotion_is_crashed_last_primary(p)
                       ? p->failure_reason
                       : promotion_start_blocked_reason(p);
}

static bool report_eligibility(struct promotable_resource *p)
{
        bool in_transition = (p->change == CHANGE_PROMOTE || p->change == CHANGE_DEMOTE) &&
                             !p->operation.is_post && p->role != ROLE_FAILED;

        if (p->replication.broken != p->r.less_preferred)
                return p->replication.broken ? report(p, RESOURCE_EV_PREFERENCE_LOWERED,
                                                      "is not replicating: ", p->replication.error)
                                             : report(p, RESOURCE_EV_PREFERENCE_RESTORED, "",
                                                      "no longer fails to replicate");
        /* The setting `on-failure` and maintenance decide whether a failed resource moves. */
        if (in_transition || p->r.state == RESOURCE_FAILED)
                return false;
        const char *why = ineligible_reason(p);
        if (why && !p->r.ineligible && !ocf_replication_is_accepted_target(p))
                return report(p, RESOURCE_EV_INELIGIBLE, "cannot be promoted: ", why);
        return !why && p->r.ineligible && (is_running(p) || !p->should_run) &&
               report(p, RESOURCE_EV_ELIGIBLE, "", "can be promoted");
}

static bool report_start_result(struct promotable_resource *p)
{
        /* The time must cover the start, the wait for a promotion score, and the promotion. */
        bool late = promotable_has_elapsed(p->started_at,
                                           span_multiply(ocf_action_timeout(p->instance, PROGRAM_START), 3));

        if (p->role == ROLE_PROMOTED)
                return report(p, RESOURCE_EV_STARTED, "", "");
        if (p->changing)
                return false;
        /* Unlike ineligibility, a refused start ends the operator's move, which would otherwise be
         * repeated. */
        bool refuses = ocf_replication_is_accepted_target(p) && ocf_replication_is_current(p) &&
                       p->change == CHANGE_NONE &&
                       promotable_has_elapsed(p->started_at, TARGET_PROMOTION_WAIT);
        const char *why = late || refuses ? ineligible_reason(p) : nullptr;
        if (why)
                return report(p, RESOURCE_EV_START_REFUSED, "cannot be promoted: ", why);
        return late && report(p, RESOURCE_EV_START_FAILED, "", "the start timed out");
}

static bool report_operation_result(struct promotable_resource *p)
{
        bool known = !p->probe_due && p->role != ROLE_UNKNOWN && p->instance->state != RESOURCE_PROBING;

        if (p->r.state == RESOURCE_STARTING)
                return report_start_result(p);
        if (p->r.state == RESOURCE_PROBING && known) {
                if (p->role == ROLE_FAILED)
                        return report(p, RESOURCE_EV_PROBE_FAILED, "", p->failure_reason);
                return p->role == ROLE_PROMOTED
                               ? report(p, RESOURCE_EV_FOUND_RUNNING, "", "")
                               : report(p, RESOURCE_EV_FOUND_STOPPED, "", "is not promoted on this node");
        }
        return p->r.state == RESOURCE_STOPPING && known && !p->changing &&
               p->replication.handover == HANDOVER_NONE &&
               (p->role == ROLE_STOPPED || p->role == ROLE_UNPROMOTED ||
                (p->demoted && p->change == CHANGE_DEMOTE)) &&
               report(p, RESOURCE_EV_STOPPED, "", "");
}

static void update_status_detail(struct promotable_resource *p)
{
        const char *why = p->r.ineligible ? ineligible_reason(p) : nullptr;
        const char *state = !is_running(p)                   ? ""
                            : p->server == AGENT_SERVER_NONE ? "replication is not verified"
                            : p->role == ROLE_PROMOTED       ? ""
                            : p->replication.replicating     ? "replicating"
                                                             : "not replicating";

        text_format(p->detail, sizeof(p->detail), "%s%s%s%s", state, state[0] && why ? "; " : "",
                    why ? "cannot be promoted: " : "", why ? why : "");
        if (p->instance->state == RESOURCE_STARTED && p->instance->text[0] && !why)
                text_format(p->detail, sizeof(p->detail), "%s%s%s", p->instance->text, state[0] ? "; " : "",
                            state);
}

/* The Redis agent keeps waiting for a new primary even if its own server has exited. */
static bool has_exited_since_notification(const struct promotable_resource *p)
{
        return p->server == AGENT_SERVER_REDIS && instant_before(p->notified_at, p->replication.answered) &&
               p->replication.is_stopped;
}

/* A Redis replica waits for its primary in its start and after the primary's promotion. If that primary has gone,
 * the wait would delay the failover until the action's timeout. A starting replica may already hold the only
 * copy of the data in its memory. Unless it is known to lack one, the server keeps running, and a probe finds it. */
static void abort_wait_for_lost_primary(struct promotable_resource *p)
{
        bool has_primary = promotion_find_primary(p) >= 0;

        if (has_primary || p->standing != STANDING_STALE || p->instance->state != RESOURCE_STARTING)
                p->orphaned_at = INSTANT_LONG_AGO;
        else if (p->orphaned_at.us == INSTANT_LONG_AGO.us)
                p->orphaned_at = instant_now();
        if (ocf_replication_has_asked_orphan(p)) {
                if (p->replication.has_copy)
                        ocf_abort_action(p->instance);
                else
                        promotable_abort_change(p);
        }
        if (p->joining_primary && (!has_primary || has_exited_since_notification(p))) {
                p->joining_primary = false;
                ocf_abort_action(p->instance);
        }
}

void promotable_step(void *user)
{
        struct promotable_resource *p = user;

        if (!p->managed)
                return;
        loop_timer_set(p->tick, TICK_INTERVAL);
        if (final_stop_is_running(p->r.context, p->r.config.name))
                return; /* A reload has replaced this resource, and the old instance is still stopping. */
        track_role(p);
        promotion_update_standing(p);
        abort_wait_for_lost_primary(p);
        ocf_replication_step(p);
        update_status_detail(p);
        /* Agents disconnect the replicas when they hear of a demotion, so that waits for the handover. */
        if (p->operation.has_run && !p->changing && !p->operation.is_post &&
            p->replication.handover == HANDOVER_NONE)
                ocf_notify_send_post(&p->r, &p->operation);
        if (report_queued_event(p) || report_eligibility(p) || report_operation_result(p))
                return;
        if (!ocf_is_busy(p->instance))
                begin_next_action(p);
}
