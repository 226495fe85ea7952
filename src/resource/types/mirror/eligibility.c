/* Collects the facts from which cluster/replication/mirror_placement.c decides whether this node may become
 * the primary of a mirror, and reports and explains the decision.
 *
 * The nodes exchange their reports through notes, which are short strings that are replicated to all nodes
 * (struct engine_note_store). */
#include "resource/types/mirror/mirror_internal.h"

#include "base/duration.h"
#include "base/parse.h"
#include "base/text.h"
#include "resource/types/mirror/last_use.h"

#include <inttypes.h>
#include <string.h>

#define ACCEPT_LOSS_HINT "or run 'haven files --accept-loss %s' to continue with this node's files"

static const char *node_name(const struct mirror_resource *m, int node)
{
        return m->r.context->setup.config->node[node].name;
}

bool mirror_has_remote_primary(const struct mirror_resource *m)
{
        return m->owner >= 0 && m->owner != m->r.context->setup.self &&
               !resource_is_peer_absent(&m->r, m->owner);
}

/* --- The facts --- */

void mirror_update_note(const struct engine_setup *setup, const char *name, const char *text)
{
        const char *old = setup->notes ? setup->notes->get(setup->user, name) : nullptr;

        if (setup->notes && (old && text ? strcmp(old, text) != 0 : old != text))
                (void)setup->notes->put(setup->user, name, text);
}

static void format_report_name(const struct mirror_resource *m, int node,
                               char name[static MIRROR_NOTE_NAME_SIZE])
{
        text_format(name, 192, "mirror %s %s %s", m->r.group, m->r.config.name, node_name(m, node));
}

static struct mirror_report read_report(const struct mirror_resource *m, int node)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE];

        format_report_name(m, node, name);
        return mirror_report_parse(setup->notes ? setup->notes->get(setup->user, name) : nullptr);
}

static void publish_report(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        struct mirror_report report = m->decision.report;
        char name[MIRROR_NOTE_NAME_SIZE], text[MIRROR_REPORT_SIZE];

        /* A copy that cannot be examined still exists. Its position stands until haven-mirror has tried. */
        if (report.content == MIRROR_CONTENT_UNKNOWN) {
                report = read_report(m, setup->self);
                report.has_position &= !m->has_status;
                report.flags = 0;
                report.stopped = m->decision.report.stopped;
        }
        if (!setup->notes || report.content == MIRROR_CONTENT_UNKNOWN)
                return;
        format_report_name(m, setup->self, name);
        mirror_report_format(&report, text);
        mirror_update_note(setup, name, text);
}

/* A note has the node's lineage under which its copy last counted; without a note, that is 0 (rule 55). */
static void format_lineage_name(const struct mirror_resource *m, char name[static MIRROR_NOTE_NAME_SIZE])
{
        text_format(name, MIRROR_NOTE_NAME_SIZE, "mirror-lineage %s %s %s", m->r.group, m->r.config.name,
                    node_name(m, m->r.context->setup.self));
}

static bool has_lineage_changed(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE];
        uint32_t recorded = 0;

        if (!setup->notes || !setup->get_lineage)
                return false;
        format_lineage_name(m, name);
        const char *text = setup->notes->get(setup->user, name);
        return (text && !number_parse_u32(text, &recorded)) || recorded != setup->get_lineage(setup->user);
}

static void record_lineage(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        char name[MIRROR_NOTE_NAME_SIZE], text[16];

        format_lineage_name(m, name);
        text_format(text, sizeof(text), "%" PRIu32, setup->get_lineage(setup->user));
        mirror_update_note(setup, name, text);
}

static struct mirror_copy describe_copy(const struct mirror_status *s)
{
        instant sent = {.us = s->sent_ms * 1000}; /* Use the send time, because delivery can be delayed. */
        bool primary = s->role == MIRROR_ROLE_PRIMARY;

        return (struct mirror_copy){
                .content = s->mark == MIRROR_TREE_EMPTY               ? MIRROR_CONTENT_EMPTY
                           : s->mark == MIRROR_TREE_PREEXISTING_FILES ? MIRROR_CONTENT_FOUND
                           : s->mark == MIRROR_TREE_REPLICATED        ? MIRROR_CONTENT_COPY
                                                                      : MIRROR_CONTENT_UNKNOWN,
                .position = {.timeline = s->line, .version = s->version},
                .opened = s->opened,
                .unpublished = s->reboot.unpublished,
                .damaged = s->reboot.damaged,
                .chosen = s->chosen,
                .is_primary = primary,
                .connected = s->connected,
                .up_to_date_at = primary ? sent
                                 : s->role == MIRROR_ROLE_REPLICA && s->behind_ms >= 0
                                         ? instant_sub(sent, span_ms(s->behind_ms))
                                         : INSTANT_LONG_AGO,
                .changed_timeline = s->fork.changed_line,
                .fork_timeline = s->fork.timeline,
                .fork_base = {.timeline = s->fork.base_line, .version = s->fork.base_version}};
}

static enum mirror_duty current_duty(const struct mirror_resource *m)
{
        switch (m->r.state) {
        case RESOURCE_STARTED:
        case RESOURCE_PROBING: return MIRROR_DUTY_SERVING;
        case RESOURCE_STARTING: return m->promotion_approved ? MIRROR_DUTY_PROMOTED : MIRROR_DUTY_ASSIGNED;
        case RESOURCE_STOPPING: return m->stop.was_primary ? MIRROR_DUTY_PROMOTED : MIRROR_DUTY_UNMANAGED;
        case RESOURCE_STOPPED: return m->r.maintenance ? MIRROR_DUTY_UNMANAGED : MIRROR_DUTY_NONE;
        default: return MIRROR_DUTY_UNMANAGED;
        }
}

static void collect_peers(const struct mirror_resource *m, struct mirror_facts *f)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const struct config_group *g = resource_find_group(&m->r);

        f->peer_count = 0;
        for (size_t i = 0; g && i < g->node_count; i++) {
                int node = g->node[i];
                if (node == setup->self)
                        continue;
                f->peer[f->peer_count++] = (struct mirror_peer){
                        .node = node,
                        .offline = resource_is_peer_absent(&m->r, node),
                        .overdue =
                                setup->is_heartbeat_overdue && setup->is_heartbeat_overdue(setup->user, node),
                        .heard = setup->last_heard ? setup->last_heard(setup->user, node) : instant_now(),
                        .report = read_report(m, node)};
        }
}

static struct mirror_last_use find_last_use(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        struct mirror_last_use last =
                mirror_last_use_find(setup, resource_find_group(&m->r), m->r.config.name);
        struct engine_epoch now = m->r.state == RESOURCE_STARTING ? m->r.epoch : m->owner_epoch;

        last.continues = (m->r.state == RESOURCE_STARTING || m->owner == setup->self) &&
                         epoch_equal(last.epoch, (struct epoch){.term = now.term, .n = now.n});
        return last;
}

void mirror_decide(struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        struct mirror_facts f = {.now = instant_now(),
                                 .self = setup->self,
                                 .loss = m->r.config.mirror.loss,
                                 .start_wait = m->r.config.mirror.start_wait,
                                 .weak_arbiter = config_risks_split_brain(setup->config),
                                 .in_doubt = setup->are_files_in_doubt &&
                                             setup->are_files_in_doubt(setup->user, m->r.group),
                                 .reverted = has_lineage_changed(m),
                                 .duty = current_duty(m),
                                 .last_use = find_last_use(m),
                                 .notes_pending = setup->notes && !setup->notes->is_synced(setup->user)};
        struct mirror_decision before = m->decision;

        if (f.duty == MIRROR_DUTY_SERVING)
                m->served = (struct epoch){.term = m->r.epoch.term, .n = m->r.epoch.n};
        f.served = m->served;
        if (m->has_status)
                f.copy = describe_copy(&m->status);
        f.stopped_node = mirror_read_stop_position(m, &f.stopped_position);
        f.database_node = mirror_find_database(m, nullptr);
        f.skips_database = f.database_node >= 0;
        collect_peers(m, &f);
        m->decision = mirror_placement_decide(&m->placement, &f);
        if (f.reverted && m->decision.ends_revert)
                record_lineage(m);
        m->lacks_final_changes = mirror_placement_lacks_final_changes(&f) && f.stopped_node != m->owner;
        if (m->decision.source == f.self && before.source != f.self) {
                m->timeline_floor = m->decision.timeline_floor;
                m->alone = false;
        }
        if (m->decision.comparing && !before.comparing)
                /* Get a fresh position from haven-mirror, because its last report can be a second old. */
                mirror_request_status(m);
}

/* --- Explanations --- */

static void explain_lag(const struct mirror_resource *m, bool known, char *why, size_t size)
{
        char loss[SPAN_TEXT_SIZE], maximum[SPAN_TEXT_SIZE];
        size_t n;

        /* Put the most important part first, because the status of a waiting group might show only the start
         * of the message. */
        if (!known)
                n = text_format(why, size, "the files on this node might be outdated");
        else
                n = text_format(why, size, "replication lag of %s exceeds the limit (setting loss = %s)",
                                duration_format(m->decision.lag, loss),
                                span_format(m->r.config.mirror.loss, maximum));
        if (m->decision.source >= 0)
                n += text_format(why + n, size - n, "; fetching the files of %s",
                                 node_name(m, m->decision.source));
        else if (!mirror_has_remote_primary(m))
                n += text_format(why + n, size - n, "; start the other nodes, " ACCEPT_LOSS_HINT,
                                 m->r.config.name);
        if (mirror_has_remote_primary(m) && !m->status.connected && m->status.text[0])
                text_format(why + n, size - n, "; %s", m->status.text);
        else if (m->status.lacks[0])
                text_format(why + n, size - n, "; %s", m->status.lacks);
}

static void explain_database(const struct mirror_resource *m, const char *node, char *why, size_t size)
{
        const char *text;

        (void)mirror_find_database(m, &text);
        if (mirror_has_remote_primary(m))
                text_format(why, size, "only %s has the database: %s", node, text);
        else
                text_format(
                        why, size,
                        "only %s has the database, which a mirror does not replicate; run the group on that node, or run 'haven files --accept-loss %s' to continue without the database",
                        node, m->r.config.name);
}

void mirror_explain_obstacle(const struct mirror_resource *m, char *why, size_t size)
{
        const struct mirror_verdict *v = &m->decision.verdict;
        const char *node = v->node >= 0 ? node_name(m, v->node) : "", *path = m->r.config.name;
        const char *lacks = m->status.lacks;
        char wait[SPAN_TEXT_SIZE];

        switch (v->obstacle) {
        case MIRROR_READY: why[0] = '\0'; break;
        case MIRROR_FIRST_REPORT_MISSING:
                text_format(
                        why, size,
                        "waiting for %s to report whether it has files; all nodes must be online for the first start of a mirror",
                        node);
                break;
        case MIRROR_FIRST_COPY_MISSING:
                text_format(why, size, "waiting for the initial synchronization from %s%s%s", node,
                            lacks[0] ? "; " : "", lacks);
                break;
        case MIRROR_FILES_IN_USE_ELSEWHERE:
                if (mirror_has_remote_primary(m))
                        text_format(why, size, "waiting for the initial synchronization from %s%s%s", node,
                                    lacks[0] ? "; " : "", lacks);
                else
                        text_format(
                                why, size,
                                "the group last ran on %s, whose files have not been replicated yet; run the group on that node, " ACCEPT_LOSS_HINT,
                                node, path);
                break;
        case MIRROR_LACKS_DATABASE: explain_database(m, node, why, size); break;
        case MIRROR_STOPPED_NODE_IS_AHEAD:
                text_format(
                        why, size,
                        "%s stopped before its last changes arrived on this node; run the group on that node, " ACCEPT_LOSS_HINT,
                        node, path);
                break;
        case MIRROR_PEER_IS_NEWER:
                text_format(why, size, "%s has newer files, so the group must start there first", node);
                break;
        case MIRROR_FILES_LOST:
                text_format(
                        why, size,
                        "files were lost in a crash, and %s might still have them; start that node, " ACCEPT_LOSS_HINT,
                        node, path);
                break;
        case MIRROR_AWAITS_REPORT:
                text_format(why, size, "waiting for %s to report the state of its files", node);
                break;
        case MIRROR_AWAITS_PEER:
                text_format(
                        why, size,
                        "%s might have newer files; waiting up to %s for that node (setting start-wait), then starting without it",
                        node, span_format(m->r.config.mirror.start_wait, wait));
                break;
        case MIRROR_DIVERGED:
                text_format(
                        why, size,
                        "the files on this node and on the %sprimary have diverged; run 'haven files --accept-loss %s' on the node whose files you want to keep",
                        mirror_has_remote_primary(m) ? "" : "last ", path);
                break;
        case MIRROR_MAY_BE_OUTDATED:
        case MIRROR_LAGS: explain_lag(m, v->obstacle == MIRROR_LAGS, why, size); break;
        }
}

/* --- Reports to the group --- */

static void report_preference(struct mirror_resource *m)
{
        const struct mirror_decision *d = &m->decision;

        if (!d->less_preferred)
                resource_report_phrase(&m->r, RESOURCE_EV_PREFERENCE_RESTORED, "%s",
                                       "is no longer known to have older files than another node");
        else if (d->newer_node >= 0)
                resource_report_phrase(&m->r, RESOURCE_EV_PREFERENCE_LOWERED,
                                       "has older files than %s, so that node is preferred%s",
                                       node_name(m, d->newer_node), d->yields ? "" : " in a failover");
}

/* Returns true if this replica may be the target of a switchover although it lags too much for a failover.
 * That is the case if it lacks only changes that the primary has not offered to the replicas yet, because the
 * primary sends those when it stops (mirror rule M21). Returns false if an earlier switchover failed to
 * deliver those changes, so that the service is not interrupted again in vain. */
static bool is_eligible_for_switchover(const struct mirror_resource *m)
{
        instant up_to_date_at = m->placement.up_to_date_at;
        bool failed =
                instant_before(up_to_date_at, m->switchover_accepted_at) &&
                (m->attempted_epoch.term != m->owner_epoch.term || m->attempted_epoch.n != m->owner_epoch.n);

        return m->planned && mirror_has_remote_primary(m) && !failed && !m->lacks_final_changes &&
               !m->status.fork.timeline && m->all_received_at.us != INSTANT_LONG_AGO.us &&
               span_sub(span_between(m->all_received_at, m->placement.owner_seen_at), MIRROR_CONFIRM_INTERVAL)
                               .us <= m->r.config.mirror.loss.us &&
               instant_before(up_to_date_at, instant_sub(m->all_received_at, span_ms(1)));
}

/* Returns true if this node may become the mirror's primary, and otherwise writes the reason to `why`. If it
 * returns true and `why` is not empty, the node is eligible only for a switchover. */
static bool may_become_primary(const struct mirror_resource *m, char *why, size_t size)
{
        if ((resource_should_be_primary(&m->r) && m->promotion_approved) ||
            (m->r.state == RESOURCE_STOPPING && m->stop.was_primary))
                return true;
        if (!m->has_status && m->owner == m->r.context->setup.self)
                /* This node owns the group, but haven-mirror has not sent its first status yet. Stay eligible
                 * in order to keep the group: either haven-core has just restarted and is about to take over
                 * the running mirror, or the start is waiting for that status. */
                return true;
        if (!m->has_status) {
                text_copy(why, size,
                          "haven has not scanned the mirrored directory yet; the scan starts automatically");
                return false;
        }
        if (m->status.chosen && m->status.mark != MIRROR_TREE_DIRECTORY_REPLACED &&
            m->status.mark != MIRROR_TREE_UNKNOWN)
                return true;
        if (m->status.mark == MIRROR_TREE_EMPTY || m->status.mark == MIRROR_TREE_PREEXISTING_FILES ||
            m->decision.verdict.obstacle == MIRROR_LACKS_DATABASE) {
                mirror_explain_obstacle(m, why, size);
                return !why[0];
        }
        if (m->status.mark != MIRROR_TREE_REPLICATED || m->status.role == MIRROR_ROLE_FAILED) {
                text_copy(why, size, m->status.text);
                return false;
        }
        if (m->catch_up.since.us != INSTANT_LONG_AGO.us)
                /* A switchover to this node is pending. Lag does no harm, because the primary keeps serving
                 * until this node has caught up. */
                return true;
        if (m->catch_up.timed_out_at.us != INSTANT_LONG_AGO.us) {
                text_format(why, size, "switchover postponed: this node did not catch up with %s in time%s%s",
                            node_name(m, m->owner), m->status.lacks[0] ? "; " : "", m->status.lacks);
                return false;
        }
        mirror_explain_obstacle(m, why, size);
        return !why[0] || is_eligible_for_switchover(m);
}

void mirror_update_eligibility(struct mirror_resource *m)
{
        char why[RESOURCE_TEXT_SIZE / 2] = "";

        mirror_publish_database(m);
        mirror_decide(m);
        publish_report(m);
        mirror_check_catch_up_progress(m);
        report_preference(m);
        bool fit = may_become_primary(m, why, sizeof(why)), was_limited = m->switchover_only;
        m->switchover_only = fit && why[0];
        if (m->switchover_only)
                text_format(m->text, sizeof(m->text), "is not ready for a failover: %s", why);
        if (m->switchover_only && !was_limited)
                resource_report_phrase(&m->r, RESOURCE_EV_INFO, "%s", m->text);
        if (fit) {
                m->ineligible_reason[0] = '\0';
                resource_report_phrase(&m->r, RESOURCE_EV_ELIGIBLE, "%s",
                                       "is eligible to become the primary");
                return;
        }
        text_format(m->text, sizeof(m->text), "%s%s%s", why, m->status.progress[0] ? "; " : "",
                    m->status.progress);
        if (strcmp(m->ineligible_reason, why) != 0) {
                text_copy(m->ineligible_reason, sizeof(m->ineligible_reason), why);
                /* The reason for being ineligible has changed. Clear the flag, because resource_report()
                 * would otherwise drop the event as a repetition. */
                m->r.ineligible = false;
                resource_report_phrase(&m->r, RESOURCE_EV_INELIGIBLE, "is not ready: %s", why);
        }
}
