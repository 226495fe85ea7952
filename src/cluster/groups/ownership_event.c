/* Applies what haven-core reports about a group on this node: the results of starts and stops, failures, and
 * changes of eligibility. ownership.c describes the states. */
#include "cluster/groups/ownership.h"

#include "base/text.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"
#include "cluster/placement/planned.h"

static void end_ownership(struct cluster *c, uint8_t g)
{
        struct group_ownership *t = &c->ownership[g];

        ownership_seal_epoch(t, t->epoch);
        t->released = t->warm_ready = false;
        t->kept = 0;
        ownership_set_state(c, g, OWNERSHIP_NONE);
}

static void on_stop_failed(struct cluster *c, uint8_t g, const char *text)
{
        struct group_ownership *t = &c->ownership[g];

        ownership_seal_epoch(t, t->epoch);
        t->stop_retry_due = instant_add(c->now, span_s(STOP_RETRY_S));
        if (t->state != OWNERSHIP_STOP_FAILED)
                cluster_log(
                        c, EVENT_GROUP_BLOCKED, CODE_STOP_FAILED, group_name_at(c, g),
                        "stop failed, because %s. The group cannot start elsewhere until it has stopped here. haven retries every %u s; if the stop keeps failing, stop the resource manually",
                        text, STOP_RETRY_S);
        ownership_set_state(c, g, OWNERSHIP_STOP_FAILED);
}

static void on_start_failed_or_refused(struct cluster *c, uint8_t g, const struct cluster_event *event,
                                       const char *text)
{
        struct group_ownership *ownership = &c->ownership[g];
        bool refused = event->type == CLUSTER_EV_ADDRESS_CONFLICT;

        if (refused)
                cluster_log(c, EVENT_SPLIT_BRAIN, CODE_ADDRESS_CONFLICT, group_name_at(c, g),
                            "not started: %s", text);
        else
                cluster_log(c, EVENT_GROUP_FAILED, CODE_START_FAILED, group_name_at(c, g),
                            "start failed, because %s", text);
        end_ownership(c, g);
        ownership->refused = refused;
        ownership->address_conflict = refused;
        /* An `everywhere` group that stopped while no haven-core was running is started again, and does not
         * count as failed. */
        ownership->start_failed = !refused && !(ownership->adopted && c->settings->group[g].everywhere);
}

static void on_failed(struct cluster *c, uint8_t g, const struct cluster_event *event, const char *text)
{
        struct group_ownership *ownership = &c->ownership[g];
        bool in_start = event->yes && ownership->state == OWNERSHIP_STARTING && !ownership->adopted;

        if (ownership->held && event->yes)
                return; /* Another attempt has failed. */
        cluster_log(c, EVENT_GROUP_FAILED, in_start ? CODE_START_FAILED : CODE_RUN_FAILED,
                    group_name_at(c, g), "failed on %s: %s%s", cluster_node_name(c, c->settings->self), text,
                    event->yes ? "; the resources before the failed one keep running" : "");
        ownership->repair = event->repair;
        ownership->held = event->yes;
        ownership->adopted &= !event->yes;
        if (ownership->freezing.phase != FREEZE_NONE)
                ownership_stop_group(c, g, "the group has failed");
        else
                ownership_set_state(c, g, OWNERSHIP_FAILED);
}

static void on_eligibility_changed(struct cluster *c, uint8_t g, const struct cluster_event *event,
                                   const char *text)
{
        struct group_ownership *ownership = &c->ownership[g];
        bool degraded = !event->yes, unable = degraded && event->not_ready;

        text_copy(ownership->degraded_reason, sizeof(ownership->degraded_reason), degraded ? text : "");
        ownership->files_missing = degraded && event->files_missing;
        uint8_t partial = unable && !ownership->files_missing ? event->partial : 0;
        bool regained = ownership->not_ready &&
                        (!unable ||
                         (partial && (!ownership->partial || ownership->links_down) && !event->links_down));
        bool same = ownership->degraded == degraded && ownership->not_ready == unable &&
                    !ownership->partial == !partial;
        bool out_of_service = degraded && !unable && event->out_of_service;
        c->changed |= ownership->partial != partial || ownership->out_of_service != out_of_service ||
                      ownership->serves_until_moved != event->still_serves;
        ownership->out_of_service = out_of_service;
        ownership->serves_until_moved = event->still_serves;
        ownership->partial = partial;
        ownership->links_down = event->links_down;
        if (regained && ownership->freezing.phase != FREEZE_NONE)
                arbiter_wait_for_peer_heartbeats(c);
        if (same)
                return;
        bool blocked = unable && !cluster_may_run_group_partially(c, g);
        ownership->degraded = degraded;
        ownership->not_ready = unable;
        c->changed = true;
        cluster_log(c, EVENT_LINK, degraded ? CODE_GROUP_INELIGIBLE : CODE_GROUP_ELIGIBLE,
                    group_name_at(c, g), "%s; this node %s the group %s%s", text,
                    blocked    ? "cannot run"
                    : degraded ? "runs"
                               : "can run",
                    group_name_at(c, g),
                    blocked    ? " until this changes"
                    : degraded ? " only if no other node can"
                               : " now");
}

/* Stops the group because its primary database server has exited, or because its lock was released. The epoch
 * ends, and the server needs a new assignment to become the primary again (replication rule K5). Only a failed
 * promotion in a switchover is recorded as a failure, so that no failback repeats it (rule V13). */
static void on_epoch_ended(struct cluster *c, uint8_t g, bool on_request, const char *text)
{
        struct group_ownership *t = &c->ownership[g];

        if (is_lock(c, g)) {
                ownership_stop_group(c, g, "the lock was released");
                return;
        }
        const char *why = on_request ? "systemd was asked to stop or restart the primary database server"
                          : t->state != OWNERSHIP_STARTING ? "the primary database server has failed"
                          : c->settings->group[g].mirrors  ? "this node did not become the primary"
                                                           : "the primary database server did not start";
        if (!on_request)
                cluster_log(c, EVENT_GROUP_FAILED, CODE_PRIMARY_EXITED, group_name_at(c, g),
                            "%s (%s); a node with an up-to-date copy takes over", why, text);
        bool was_trial = t->state == OWNERSHIP_STARTING && is_replicated(c, g) &&
                         epoch_equal(t->handed_over, t->epoch) && planned_start_is_trial(c, g, t->source);
        ownership_stop_group(c, g, why);
        t->primary_exited = true;
        t->start_failed = was_trial;
}

static void log_group_stopped(struct cluster *c, uint8_t g)
{
        const struct assignment *a = document_find_group_const(&c->state.document, c->settings->group[g].id);
        const char *self = cluster_node_name(c, c->settings->self), *why = c->ownership[g].stop_reason;

        if (why == ownership_switchover_reason && a && a->owner != NODE_NONE && !is_self(c, a->owner))
                cluster_log(c, EVENT_GROUP_STOPPED, CODE_GROUP_STOPPED, group_name_at(c, g),
                            "stopped on %s: the group is moving to %s", self, cluster_node_name(c, a->owner));
        else
                cluster_log(c, EVENT_GROUP_STOPPED, CODE_GROUP_STOPPED, group_name_at(c, g),
                            "stopped on %s%s%s", self, why ? ": " : "", why ? why : "");
}

static bool is_event_expected(const struct group_ownership *t, const struct cluster_event *event)
{
        switch (event->type) {
        case CLUSTER_EV_WARMED: return t->state == OWNERSHIP_WARM && epoch_equal(t->epoch, event->epoch);
        /* The report counts even if a stop was requested meanwhile, because the group has served. */
        case CLUSTER_EV_SERVING: return epoch_equal(t->freezing.unserved, event->epoch);
        case CLUSTER_EV_STARTED:
                return (t->state == OWNERSHIP_STARTING || t->held) && t->freezing.phase == FREEZE_NONE &&
                       epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_START_FAILED:
        case CLUSTER_EV_ADDRESS_CONFLICT:
                return (t->state == OWNERSHIP_STARTING || t->state == OWNERSHIP_WARM) &&
                       epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_EPOCH_ENDED:
        case CLUSTER_EV_MIGRATED:
        case CLUSTER_EV_MIGRATION_LOST:
        case CLUSTER_EV_FAILED:
                return (t->state == OWNERSHIP_STARTED || t->state == OWNERSHIP_STARTING || t->held) &&
                       epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_KEPT: return t->state == OWNERSHIP_STOPPING || t->state == OWNERSHIP_WARM;
        case CLUSTER_EV_STOP_DELAYED:
        case CLUSTER_EV_RELEASED: return t->state == OWNERSHIP_STOPPING;
        case CLUSTER_EV_STOPPED: return t->state == OWNERSHIP_STOPPING || t->state == OWNERSHIP_STOP_FAILED;
        case CLUSTER_EV_STOP_FAILED: return t->state != OWNERSHIP_NONE;
        default: return true;
        }
}

void ownership_handle_event(struct cluster *c, const struct cluster_event *event)
{
        uint8_t g = event->lock ? (uint8_t)cluster_group_index(c, event->lock) : event->group;
        const char *text = event->text ? event->text : "";

        if (g >= c->settings->group_count)
                return;
        struct group_ownership *ownership = &c->ownership[g];
        if (!is_event_expected(ownership, event))
                /* The event is outdated, such as STARTED after a stop was requested. The result of the stop
                 * follows. */
                return;
        if (event->type == CLUSTER_EV_START_FAILED || event->type == CLUSTER_EV_FAILED)
                text_copy(ownership->failure, sizeof(ownership->failure), text);
        switch (event->type) {
        case CLUSTER_EV_WARMED:
                ownership->warm_ready = true;
                ownership_set_state(c, g, OWNERSHIP_WARM);
                break;
        case CLUSTER_EV_SERVING:
                ownership->freezing.served = event->epoch;
                ownership->freezing.unserved = (struct epoch){0};
                break;
        case CLUSTER_EV_STARTED:
                ownership->freezing.resuming &= !event->yes;
                /* An adopted group was never stopped, so do not report a start. */
                if (ownership->adopted)
                        cluster_log(c, EVENT_TRACE, CODE_NONE, group_name_at(c, g),
                                    "kept running on %s while haven-core restarted",
                                    cluster_node_name(c, c->settings->self));
                else
                        cluster_log_group_started(c, g, ownership->epoch);
                ownership_set_state(c, g, OWNERSHIP_STARTED);
                break;
        case CLUSTER_EV_START_FAILED:
        case CLUSTER_EV_ADDRESS_CONFLICT: on_start_failed_or_refused(c, g, event, text); break;
        case CLUSTER_EV_FAILED: on_failed(c, g, event, text); break;
        case CLUSTER_EV_FROZEN: freeze_handle_event(c, g, event); break;
        case CLUSTER_EV_EPOCH_ENDED: on_epoch_ended(c, g, event->yes, text); break;
        case CLUSTER_EV_KEPT:
                c->changed |= ownership->kept != event->kept;
                ownership->kept = event->kept;
                break;
        case CLUSTER_EV_STOP_DELAYED:
                ownership->awaits_programs = event->yes;
                ownership->still_serves = event->yes && !event->out_of_service;
                c->changed = true;
                break;
        case CLUSTER_EV_RELEASED:
                ownership->released = true;
                c->changed = true;
                break;
        case CLUSTER_EV_STOPPED:
                if (!epoch_is_none(ownership->epoch))
                        log_group_stopped(c, g);
                end_ownership(c, g);
                break;
        case CLUSTER_EV_STOP_FAILED: on_stop_failed(c, g, text); break;
        case CLUSTER_EV_RESTARTING:
                ownership->restarting = event->yes;
                restart_with_update_restart_flag(c, g);
                break;
        case CLUSTER_EV_MIGRATED:
        case CLUSTER_EV_MIGRATION_LOST: migration_handle_event(c, g, event); break;
        case CLUSTER_EV_ELIGIBILITY: on_eligibility_changed(c, g, event, text); break;
        default: break;
        }
}
