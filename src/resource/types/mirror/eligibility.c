/* Decides whether this node may become the primary of a mirror (mirror rules M19 to M22 in
 * docs/internals/mirror-rules.md).
 *
 * The nodes compare their replication positions through notes, which are short strings that are replicated to
 * all nodes (struct engine_note_store). A position consists of a timeline (`line`), which a new primary
 * begins, and a `version` within that timeline. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/duration.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

/* An up-to-date replica confirms at least this often that it has all of the primary's changes. */
#define SYNC_CONFIRM_INTERVAL span_s(2)
/* How long a former primary waits for the other nodes to report their replication positions. The wait is
 * limited because nodes that run an earlier release never report one. */
#define POSITION_REPORT_TIMEOUT span_s(5)
#define ACCEPT_LOSS_HINT        "or run 'haven files --accept-loss %s' to continue with this node's files"

static const char *node_name(const struct mirror_resource *m, int node)
{
        return m->r.context->setup.config->node[node].name;
}

static bool is_offline(const struct mirror_resource *m, int node)
{
        const struct engine_setup *setup = &m->r.context->setup;

        return setup->is_offline && setup->is_offline(setup->user, node);
}

bool mirror_has_remote_primary(const struct mirror_resource *m)
{
        return m->owner >= 0 && m->owner != m->r.context->setup.self && !is_offline(m, m->owner);
}

/* --- Reports between the nodes --- */

/* Builds the name of the note (a string that is replicated to all nodes) in which `node` describes its
 * mirrored directory: "mirror GROUP PATH NODE". The note's value begins with "empty" (no files), "found"
 * (files that were never replicated) or "copy" (a replicated copy). */
static void format_data_state_note_name(const struct mirror_resource *m, int node,
                                        char name[static MIRROR_NOTE_NAME_SIZE])
{
        text_format(name, 192, "mirror %s %s %s", m->r.group, m->r.config.name, node_name(m, node));
}

static const char *local_data_state_name(const struct mirror_resource *m)
{
        switch (m->status.mark) {
        case MIRROR_TREE_EMPTY: return "empty";
        case MIRROR_TREE_PREEXISTING_FILES: return "found";
        case MIRROR_TREE_REPLICATED: return "copy";
        case MIRROR_TREE_UNKNOWN:
        case MIRROR_TREE_DIRECTORY_REPLACED:
        case MIRROR_TREE_STATE_COUNT: break;
        }
        return NULL;
}

/* Decides whether this node may become the mirror's very first primary, whose files become the initial
 * content. All other nodes must first have reported that they have no replicated copy, because a node that
 * has not reported might have one. If this node's directory is empty and another node has files, that node
 * must become the first primary. */
bool mirror_can_be_first_primary(const struct mirror_resource *m, char *why, size_t size)
{
        const struct engine_setup *setup = &m->r.context->setup;
        int g = config_find_group(setup->config, m->r.group);
        char name[MIRROR_NOTE_NAME_SIZE];

        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                int node = setup->config->group[g].node[i];
                if (node == setup->self)
                        continue;
                format_data_state_note_name(m, node, name);
                const char *has = setup->notes ? setup->notes->get(setup->user, name) : NULL;
                if (has && (strcmp(has, "empty") == 0 ||
                            (strcmp(has, "found") == 0 && m->status.mark == MIRROR_TREE_PREEXISTING_FILES)))
                        continue;
                text_format(
                        why, size,
                        has ? "waiting for the initial synchronization from %s"
                            : "waiting for %s to report whether it has files; all nodes must be online for the first start of a mirror",
                        setup->config->node[node].name);
                return false;
        }
        return true;
}

/* Tells the other nodes, through a replicated note, whether this node has a copy of the files. A replica that
 * is disconnected, or whose primary is missing heartbeats, appends its replication position as "LINE VERSION
 * OPENED UNPUBLISHED" (see struct mirror_status). The position is omitted in normal operation, because it
 * changes constantly and every node writes each change of a note to disk. */
static void publish_local_data_state(const struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        const struct mirror_status *s = &m->status;
        char name[MIRROR_NOTE_NAME_SIZE], now[96];

        if (!m->has_status || !setup->notes)
                return;
        format_data_state_note_name(m, setup->self, name);
        const char *message = setup->notes->get(setup->user, name), *has = local_data_state_name(m);
        if (!has && (!message || strncmp(message, "copy ", 5) != 0))
                return;
        if (s->mark == MIRROR_TREE_REPLICATED && s->role != MIRROR_ROLE_PRIMARY &&
            (m->comparing_positions || !s->connected))
                text_format(now, sizeof(now), "copy %llu %llu %llu %d", (unsigned long long)s->line,
                            (unsigned long long)s->version, (unsigned long long)s->opened,
                            s->reboot.unpublished);
        else
                text_copy(now, sizeof(now), has ? has : "copy");
        if (!message || strcmp(message, now) != 0)
                (void)setup->notes->put(setup->user, name, now);
}

struct peer_position {
        int node;
        unsigned long long timeline, version, opened_timeline;
        int unpublished;
};

struct peer_positions {
        size_t count;
        struct peer_position peer[MIRROR_NODES_MAX];
        int offline_node,
                /* `offline_node` is the index of one offline node, and `unreported_node` that of one online
                 * node that has not reported its replication position. Each is -1 if there is no such
                 * node. */
                unreported_node;
};

static void read_peer_positions(const struct mirror_resource *m, struct peer_positions *ret_reports)
{
        const struct engine_setup *setup = &m->r.context->setup;
        int g = config_find_group(setup->config, m->r.group);
        struct peer_positions *all = ret_reports;
        char name[MIRROR_NOTE_NAME_SIZE];

        *all = (struct peer_positions){.offline_node = -1, .unreported_node = -1};
        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                struct peer_position r = {.node = setup->config->group[g].node[i]};
                if (r.node == setup->self)
                        continue;
                format_data_state_note_name(m, r.node, name);
                const char *has = setup->notes ? setup->notes->get(setup->user, name) : NULL;
                bool reported = has && (strncmp(has, "copy", 4) != 0 ||
                                        sscanf(has, "copy %llu %llu %llu %d", &r.timeline, &r.version,
                                               &r.opened_timeline, &r.unpublished) == 4);
                if (is_offline(m, r.node))
                        all->offline_node = r.node;
                else if (reported && all->count < ARRAY_SIZE(all->peer))
                        all->peer[all->count++] = r;
                else
                        all->unreported_node = r.node;
        }
}

/* Compares another node's replication position `r` with this node's. Returns a positive number if the other
 * node has newer files, a negative number if it has older files, and 0 if both are equal. */
static int compare_replication_position(const struct peer_position *r, const struct mirror_status *s)
{
        if (r->timeline != s->line)
                return r->timeline > s->line ? 1 : -1;
        return (r->version > s->version) - (r->version < s->version);
}

/* --- The most advanced replica (M19) --- */

static bool is_peer_ahead(const struct mirror_resource *m, int node)
{
        const struct engine_setup *setup = &m->r.context->setup;
        unsigned long long line, version;
        char name[MIRROR_NOTE_NAME_SIZE];

        if (node == setup->self || node == m->owner || setup->is_heartbeat_overdue(setup->user, node))
                return false;
        format_data_state_note_name(m, node, name);
        const char *has = setup->notes->get(setup->user, name);
        return has && sscanf(has, "copy %llu %llu", &line, &version) == 2 &&
               (line != m->status.line ? line > m->status.line : version > m->status.version);
}

/* Compares the replicas' replication positions as soon as the primary misses heartbeats, before the cluster
 * begins a failover. A replica that is behind another one lowers its own preference, so that the other one
 * takes over if it can. */
static void update_failover_preference(struct mirror_resource *m)
{
        const struct engine_setup *setup = &m->r.context->setup;
        int g = config_find_group(setup->config, m->r.group), further = -1;
        const struct config_group *group = g < 0 ? NULL : &setup->config->group[g];
        bool late = group && group->node_count > 2 && setup->notes && setup->is_heartbeat_overdue &&
                    m->has_status && m->status.mark == MIRROR_TREE_REPLICATED &&
                    !resource_should_be_primary(&m->r) && m->owner >= 0 && m->owner != setup->self &&
                    setup->is_heartbeat_overdue(setup->user, m->owner);

        if (late && !m->comparing_positions)
                /* Get a fresh position from haven-mirror, because its last report can be a second old. */
                mirror_request_status(m);
        m->comparing_positions = late;
        publish_local_data_state(m);
        for (size_t i = 0; late && i < group->node_count && further < 0; i++)
                if (is_peer_ahead(m, group->node[i]))
                        further = group->node[i];
        if (m->r.less_preferred == (further >= 0))
                return;
        /* Once this replica has been found to lag behind another, keep it less preferred until it has caught
         * up with a primary. Otherwise the group could fail back to this node right after the other node has
         * taken over. */
        if (further < 0 && m->less_preferred_since.us && !resource_should_be_primary(&m->r) &&
            !instant_before(m->less_preferred_since, m->up_to_date_at))
                return;
        m->less_preferred_since = further >= 0 ? instant_now() : INSTANT_LONG_AGO;
        if (further >= 0)
                resource_report(&m->r, RESOURCE_EV_PREFERENCE_LOWERED,
                                "has older files than %s, so that node is preferred in a failover",
                                setup->config->node[further].name);
        else
                resource_report(&m->r, RESOURCE_EV_PREFERENCE_RESTORED, "%s",
                                "is no longer known to have older files than another node");
}

/* Returns how far this replica lagged when the primary was last seen online. A failover to this node would
 * lose the changes of that period. */
static span data_loss_window(const struct mirror_resource *m)
{
        return m->up_to_date_at.us == INSTANT_LONG_AGO.us
                       ? SPAN_FOREVER
                       : span_max(span_between(m->up_to_date_at, m->owner_seen_at), SPAN_ZERO);
}

/* --- Whether the files are recent enough --- */

static bool has_reported_position(const struct peer_positions *all, int node)
{
        for (size_t i = 0; i < all->count; i++)
                if (all->peer[i].node == node)
                        return true;
        return false;
}

/* Returns true if this node, which was the last primary as far as it knows, may become the primary again.
 * Otherwise writes the reason to `why`. Having been the primary is not sufficient (mirror rule M22): a crash
 * can have lost changes from this node's disk that a replica has already received, or another node can have
 * been the primary since. */
static bool former_primary_has_newest_files(struct mirror_resource *m, const struct peer_positions *all,
                                            char *why, size_t size)
{
        const struct mirror_status *s = &m->status;
        int self = m->r.context->setup.self;

        for (size_t i = 0; i < all->count; i++) {
                const struct peer_position *r = &all->peer[i];
                bool later = r->opened_timeline > s->opened || r->timeline > s->opened;
                bool further = r->timeline == s->opened && compare_replication_position(r, s) > 0 &&
                               !s->reboot.unpublished &&
                               mirror_find_newer_stopped_node(m, r->timeline, r->version) != self;
                if (later || further) {
                        text_format(why, size, "%s has newer files, so the group must start there first",
                                    node_name(m, r->node));
                        return false;
                }
        }
        int missing = all->offline_node >= 0 ? all->offline_node : all->unreported_node;
        if (s->reboot.damaged && missing >= 0) {
                text_format(
                        why, size,
                        "files were lost in a crash, and %s might still have them; start that node, " ACCEPT_LOSS_HINT,
                        node_name(m, missing), m->r.config.name);
                return false;
        }
        if (m->was_primary || all->unreported_node < 0)
                m->awaiting_reports_since = INSTANT_LONG_AGO;
        else if (m->awaiting_reports_since.us == INSTANT_LONG_AGO.us)
                m->awaiting_reports_since = instant_now();
        if (m->awaiting_reports_since.us == INSTANT_LONG_AGO.us ||
            span_between(m->awaiting_reports_since, instant_now()).us > POSITION_REPORT_TIMEOUT.us)
                return true;
        text_format(why, size, "waiting for %s to report the state of its files",
                    node_name(m, all->unreported_node));
        return false;
}

/* Returns true if this replica has the newest files although it was not the last primary. That is the case if
 * the last primary is online again but has an older position than this node, for example after losing changes
 * in a crash, and no other online node has a newer position (mirror rule M22). */
static bool is_ahead_of_last_primary(const struct mirror_resource *m, const struct peer_positions *all)
{
        const struct peer_position *last = NULL;

        for (size_t i = 0; i < all->count; i++) {
                if (compare_replication_position(&all->peer[i], &m->status) > 0)
                        return false;
                if (!last || all->peer[i].opened_timeline > last->opened_timeline)
                        last = &all->peer[i];
        }
        return last && last->opened_timeline == m->status.line && !last->unpublished &&
               compare_replication_position(last, &m->status) < 0 &&
               (m->successor < 0 || has_reported_position(all, m->successor));
}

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
                                duration_format(data_loss_window(m), loss),
                                span_format(m->r.config.mirror.loss, maximum));
        if (!mirror_has_remote_primary(m))
                n += text_format(why + n, size - n, "; start the other nodes, " ACCEPT_LOSS_HINT,
                                 m->r.config.name);
        if (mirror_has_remote_primary(m) && !m->status.connected && m->status.text[0])
                text_format(why + n, size - n, "; %s", m->status.text);
        else if (m->status.lacks[0])
                text_format(why + n, size - n, "; %s", m->status.lacks);
}

bool mirror_files_are_recent_enough(struct mirror_resource *m, char *why, size_t size)
{
        int self = m->r.context->setup.self;
        struct peer_positions all;

        if (m->status.chosen || m->status.mark != MIRROR_TREE_REPLICATED)
                return true;
        int ahead = mirror_find_newer_stopped_node(m, m->status.line, m->status.version);
        if (ahead >= 0 && ahead != self && !(ahead == m->owner && mirror_has_remote_primary(m))) {
                text_format(
                        why, size,
                        "%s stopped before its last changes arrived on this node; run the group on that node, " ACCEPT_LOSS_HINT,
                        node_name(m, ahead), m->r.config.name);
                return false;
        }
        read_peer_positions(m, &all);
        if (m->status.opened >= m->status.line && (m->owner < 0 || m->owner == self) &&
            (m->successor < 0 || has_reported_position(&all, m->successor)))
                return former_primary_has_newest_files(m, &all, why, size);
        /* The lag is unknown if this node has never been in contact with the latest primary. */
        bool known = m->up_to_date_at.us != INSTANT_LONG_AGO.us && (m->successor < 0 || m->successor_seen);
        /* An up-to-date replica confirms only every SYNC_CONFIRM_INTERVAL that it has all changes, so it can
         * appear to lag by that much. Subtract that time while the primary is online. */
        span confirm_delay =
                m->owner == self || mirror_has_remote_primary(m) ? SYNC_CONFIRM_INTERVAL : SPAN_ZERO;
        if ((known && span_sub(data_loss_window(m), confirm_delay).us <= m->r.config.mirror.loss.us) ||
            is_ahead_of_last_primary(m, &all))
                return true;
        explain_lag(m, known, why, size);
        return false;
}

/* Returns true if this replica may be the target of a switchover although it lags too much for a failover.
 * That is the case if it lacks only changes that the primary has not offered to the replicas yet, because the
 * primary sends those when it stops (mirror rule M21). Returns false if an earlier switchover failed to
 * deliver those changes, so that the service is not interrupted again in vain. */
static bool is_eligible_for_switchover(const struct mirror_resource *m)
{
        int ahead = mirror_find_newer_stopped_node(m, m->status.line, m->status.version);
        bool failed =
                instant_before(m->up_to_date_at, m->switchover_accepted_at) &&
                (m->attempted_epoch.term != m->owner_epoch.term || m->attempted_epoch.n != m->owner_epoch.n);

        return m->planned && mirror_has_remote_primary(m) && !failed && (ahead < 0 || ahead == m->owner) &&
               m->all_received_at.us != INSTANT_LONG_AGO.us &&
               span_sub(span_between(m->all_received_at, m->owner_seen_at), SYNC_CONFIRM_INTERVAL).us <=
                       m->r.config.mirror.loss.us &&
               instant_before(m->up_to_date_at, instant_sub(m->all_received_at, span_ms(1)));
}

/* Works like mirror_can_be_first_primary(), but adds haven-mirror's explanation of why the initial
 * synchronization cannot finish. */
static bool can_be_first_primary_with_detail(const struct mirror_resource *m, char *why, size_t size)
{
        if (mirror_can_be_first_primary(m, why, size))
                return true;
        size_t n = strlen(why);
        if (m->status.lacks[0])
                text_format(why + n, size - n, "; %s", m->status.lacks);
        return false;
}

/* Returns true if this node may become the mirror's primary, and otherwise writes the reason to `why`. If it
 * returns true and `why` is not empty, the node is eligible only for a switchover. */
static bool may_become_primary(struct mirror_resource *m, char *why, size_t size)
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
        if (m->status.mark == MIRROR_TREE_EMPTY || m->status.mark == MIRROR_TREE_PREEXISTING_FILES)
                return can_be_first_primary_with_detail(m, why, size);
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
        return mirror_files_are_recent_enough(m, why, size) || is_eligible_for_switchover(m);
}

void mirror_update_eligibility(struct mirror_resource *m)
{
        char why[RESOURCE_TEXT_SIZE / 2] = "";

        if (mirror_has_remote_primary(m)) {
                m->owner_seen_at = instant_now();
                m->successor_seen = true;
        }
        mirror_check_catch_up_progress(m);
        update_failover_preference(m);
        bool fit = may_become_primary(m, why, sizeof(why)), was_limited = m->switchover_only;
        m->switchover_only = fit && why[0];
        if (m->switchover_only)
                text_format(m->text, sizeof(m->text), "is not ready for a failover: %s", why);
        if (m->switchover_only && !was_limited)
                resource_report(&m->r, RESOURCE_EV_INFO, "%s", m->text);
        if (fit) {
                m->ineligible_reason[0] = '\0';
                resource_report(&m->r, RESOURCE_EV_ELIGIBLE, "%s", "is eligible to become the primary");
                return;
        }
        text_copy(m->text, sizeof(m->text), why);
        if (strcmp(m->ineligible_reason, why) != 0) {
                text_copy(m->ineligible_reason, sizeof(m->ineligible_reason), why);
                /* The reason for being ineligible has changed. Clear the flag, because resource_report()
                 * would otherwise drop the event as a repetition. */
                m->r.ineligible = false;
                resource_report(&m->r, RESOURCE_EV_INELIGIBLE, "is not ready: %s", why);
        }
}
