/* Applies what haven-core reports about a group on this node: the results of starts and stops, failures, and
 * changes of eligibility. ownership.c describes the states. */
#include "cluster/groups/ownership.h"

#include "base/text.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"

static void end(struct cluster *c, uint8_t g)
{
        struct tenure *t = &c->tenure[g];

        tenure_seal(t, t->epoch);
        t->released = t->warm_ready = false;
        tenure_set_hold(c, g, HOLD_NONE);
}

static void on_stop_failed(struct cluster *c, uint8_t g, const char *text)
{
        struct tenure *t = &c->tenure[g];

        tenure_seal(t, t->epoch);
        t->retry = instant_add(c->now, span_s(STUCK_RETRY_S));
        if (t->hold != HOLD_STUCK)
                note(c, NOTE_GROUP_BLOCKED, CODE_STOP_FAILED, name_of(c, g),
                     "stop failed, because %s. The group cannot start elsewhere until it has stopped here. haven retries every %u s; if the stop keeps failing, stop the resource manually",
                     text, STUCK_RETRY_S);
        tenure_set_hold(c, g, HOLD_STUCK);
}

static void on_not_started(struct cluster *c, uint8_t g, const struct cluster_event *event, const char *text)
{
        struct tenure *t = &c->tenure[g];
        bool refused = event->kind == CLUSTER_EV_REFUSED;

        if (refused)
                note(c, NOTE_SPLIT, CODE_ADDRESS_CONFLICT, name_of(c, g), "not started: %s", text);
        else
                note(c, NOTE_GROUP_FAILED, CODE_START_FAILED, name_of(c, g), "start failed, because %s",
                     text);
        end(c, g);
        t->refused = refused;
        t->conflict = refused;
        /* An `everywhere` group that stopped while no haven-core was running is started again, and does not
         * count as failed. */
        t->start_failed = !refused && !(t->adopted && c->settings->group[g].everywhere);
}

static void on_fit(struct cluster *c, uint8_t g, const struct cluster_event *event, const char *text)
{
        struct tenure *t = &c->tenure[g];
        bool unfit = !event->yes, unable = unfit && event->unable;

        text_copy(t->lacks, sizeof(t->lacks), unfit ? text : "");
        t->files = unfit && event->files;
        if (t->unfit == unfit && t->unable == unable)
                return;
        if (t->unable && !unable && t->freezing.phase != FREEZE_NONE)
                arbiter_listen(c);
        t->unfit = unfit;
        t->unable = unable;
        c->changed = true;
        note(c, NOTE_LINK, unfit ? CODE_GROUP_INELIGIBLE : CODE_GROUP_ELIGIBLE, name_of(c, g),
             "%s; this node %s the group %s%s", text,
             unable  ? "cannot run"
             : unfit ? "runs"
                     : "can run",
             name_of(c, g),
             unable  ? " until this changes"
             : unfit ? " only if no other node can"
                     : " now");
}

/* Stops the group because its primary has exited, or because its lock was released. The epoch ends, but no
 * failure is recorded for this node (K5). */
static void on_ended(struct cluster *c, uint8_t g, const char *text)
{
        if (is_lock(c, g)) {
                tenure_stop(c, g, "the lock was released");
                return;
        }
        const char *why = c->tenure[g].hold == HOLD_STARTING ? "the primary database server did not start"
                                                             : "the primary database server has failed";
        note(c, NOTE_GROUP_FAILED, CODE_PRIMARY_EXITED, name_of(c, g),
             "%s (%s); a node with an up-to-date copy takes over", why, text);
        tenure_stop(c, g, why);
        c->tenure[g].ended = true;
}

static void note_stopped(struct cluster *c, uint8_t g)
{
        const struct assignment *a = document_group_const(&c->state.document, c->settings->group[g].id);
        const char *self = node_name(c, c->settings->self), *why = c->tenure[g].stop_why;

        if (why == tenure_moving_away && a && a->owner != NODE_NONE && !is_self(c, a->owner))
                note(c, NOTE_GROUP_STOPPED, CODE_GROUP_STOPPED, name_of(c, g),
                     "stopped on %s: the group is moving to %s", self, node_name(c, a->owner));
        else
                note(c, NOTE_GROUP_STOPPED, CODE_GROUP_STOPPED, name_of(c, g), "stopped on %s%s%s", self,
                     why ? ": " : "", why ? why : "");
}

static bool expected(const struct tenure *t, const struct cluster_event *event)
{
        switch (event->kind) {
        case CLUSTER_EV_WARMED: return t->hold == HOLD_WARM && epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_STARTED:
                return t->hold == HOLD_STARTING && t->freezing.phase == FREEZE_NONE &&
                       epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_START_FAILED:
        case CLUSTER_EV_REFUSED:
                return (t->hold == HOLD_STARTING || t->hold == HOLD_WARM) &&
                       epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_ENDED:
        case CLUSTER_EV_MIGRATED:
        case CLUSTER_EV_MIGRATION_LOST:
        case CLUSTER_EV_FAILED:
                return (t->hold == HOLD_STARTED || t->hold == HOLD_STARTING) &&
                       epoch_equal(t->epoch, event->epoch);
        case CLUSTER_EV_RELEASED: return t->hold == HOLD_STOPPING;
        case CLUSTER_EV_STOPPED: return t->hold == HOLD_STOPPING || t->hold == HOLD_STUCK;
        case CLUSTER_EV_STOP_FAILED: return t->hold != HOLD_NONE;
        default: return true;
        }
}

void tenure_event(struct cluster *c, const struct cluster_event *event)
{
        uint8_t g = event->lock ? (uint8_t)group_index(c, event->lock) : event->group;
        const char *text = event->text ? event->text : "";

        if (g >= c->settings->group_count)
                return;
        struct tenure *t = &c->tenure[g];
        if (!expected(t, event))
                /* The event is outdated, such as STARTED after a stop was requested. The result of the stop
                 * follows. */
                return;
        if (event->kind == CLUSTER_EV_START_FAILED || event->kind == CLUSTER_EV_FAILED)
                text_copy(t->failure, sizeof(t->failure), text);
        switch (event->kind) {
        case CLUSTER_EV_WARMED:
                t->warm_ready = true;
                tenure_set_hold(c, g, HOLD_WARM);
                break;
        case CLUSTER_EV_STARTED:
                /* An adopted group was never stopped, so do not report a start. */
                if (t->adopted)
                        note(c, NOTE_TRACE, CODE_NONE, name_of(c, g),
                             "kept running on %s while haven-core restarted",
                             node_name(c, c->settings->self));
                else
                        note_started(c, g, t->epoch);
                tenure_set_hold(c, g, HOLD_STARTED);
                break;
        case CLUSTER_EV_START_FAILED:
        case CLUSTER_EV_REFUSED: on_not_started(c, g, event, text); break;
        case CLUSTER_EV_FAILED:
                note(c, NOTE_GROUP_FAILED, CODE_RUN_FAILED, name_of(c, g), "failed on %s: %s",
                     node_name(c, c->settings->self), text);
                if (t->freezing.phase != FREEZE_NONE)
                        tenure_stop(c, g, "the group has failed");
                else
                        tenure_set_hold(c, g, HOLD_FAILED);
                break;
        case CLUSTER_EV_FROZEN: freeze_event(c, g, event); break;
        case CLUSTER_EV_ENDED: on_ended(c, g, text); break;
        case CLUSTER_EV_RELEASED:
                t->released = true;
                c->changed = true;
                break;
        case CLUSTER_EV_STOPPED:
                if (!epoch_none(t->epoch))
                        note_stopped(c, g);
                end(c, g);
                break;
        case CLUSTER_EV_STOP_FAILED: on_stop_failed(c, g, text); break;
        case CLUSTER_EV_RESTARTING:
                t->restarting = event->yes;
                restart_with_announce(c, g);
                break;
        case CLUSTER_EV_MIGRATED:
        case CLUSTER_EV_MIGRATION_LOST: migration_event(c, g, event); break;
        case CLUSTER_EV_FIT: on_fit(c, g, event, text); break;
        default: break;
        }
}
