/* Live migration, as the source and the target carry it out (rule 37). It is a switchover in which the target holds the group
 * before the source has released it. Each node reports its phase in its heartbeats:
 *
 *     target   PREPARING -> EXPECTING ------------> RECEIVING -> RECEIVED ----------> completes the start
 *     source                    \-> SENDING -> SENT -/               \-> stops, releases -/
 *
 * A source that keeps the resource reports FAILED or CANCELED instead of SENT, and the target then stops and releases the group. */
#include "cluster/groups/migration.h"

#include "base/text.h"

static bool is_migration_recorded(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        return a && !epoch_is_none(a->migration.epoch) &&
               epoch_equal(a->migration.epoch, c->ownership[g].migration.record.epoch);
}

/* Returns whether the newest replicated state is committed and on this node's disk. Both nodes must find the
 * record of the migration in their state file after a restart. */
static bool is_state_committed_and_saved(const struct cluster *c)
{
        return version_equal(c->committed.version, c->state.document.version) &&
               version_equal(c->saved_version, c->state.document.version);
}

static void set_phase(struct cluster *c, uint8_t g, enum migration_phase phase)
{
        c->ownership[g].migration.phase = phase;
        c->changed = true;
}

static void add_migration_action(struct cluster *c, enum cluster_action_type kind, uint8_t g, uint8_t peer)
{
        cluster_add_action(c, kind, g, c->ownership[g].epoch, false)->node = peer;
}

enum migration_phase migration_reported_phase(const struct cluster *c, uint8_t g)
{
        enum migration_phase phase = c->ownership[g].migration.phase;

        return phase == MIGRATION_NONE || phase == MIGRATION_SENDING || migration_is_incoming(phase) ||
                               is_migration_recorded(c, g)
                       ? phase
                       : MIGRATION_NONE;
}

/* Returns the phase that the node reports for the migration `m`. */
static enum migration_phase migration_phase_on(const struct cluster *c, uint8_t node, uint8_t g,
                                               const struct migration *m)
{
        struct group_report h = cluster_group_report(c, node, g);

        return epoch_equal(h.migration_epoch, m->epoch) ? h.migration : MIGRATION_NONE;
}

/* Returns whether the source node has finished sending the migrating resource, or will never send it. */
static bool migration_source_is_done(const struct cluster *c, uint8_t g, const struct migration *m)
{
        enum migration_phase phase = migration_phase_on(c, m->source, g, m);

        return phase == MIGRATION_SENT || phase == MIGRATION_FAILED || phase == MIGRATION_CANCELED ||
               peer_has_released(c, m->source, g, BOOT_COUNT_UNKNOWN, m->source_epoch);
}

/* --- The source --- */

static bool is_source(const struct cluster *c, uint8_t g)
{
        const struct group_ownership *ownership = &c->ownership[g];

        return !epoch_is_none(ownership->migration.record.epoch) &&
               is_self(c, ownership->migration.record.source) &&
               epoch_equal(ownership->epoch, ownership->migration.record.source_epoch);
}

static bool target_has_given_up(const struct cluster *c, uint8_t g, const struct migration *m)
{
        const struct assignment *a = group_assignment(c, g);

        return !is_migration_recorded(c, g) || !migration_target_is_still_owner(a, m) ||
               cluster_node_boot_count(c, m->target) > a->owner_boot ||
               epoch_compare(peer_group_report(c, m->target, g)->sealed, m->epoch) >= 0;
}

/* Returns the target's phase, or MIGRATION_NONE if the target is unreachable or has given up. */
static enum migration_phase target_phase(const struct cluster *c, uint8_t g, const struct migration *m)
{
        return peer_is_online(c, m->target) && !target_has_given_up(c, g, m)
                       ? migration_phase_on(c, m->target, g, m)
                       : MIGRATION_NONE;
}

static void begin_sending(struct cluster *c, uint8_t g, const struct migration *m)
{
        enum migration_phase target = target_phase(c, g, m);

        if (target_has_given_up(c, g, m)) {
                set_phase(c, g, MIGRATION_CANCELED);
        } else if (target == MIGRATION_REFUSED) {
                set_phase(c, g, MIGRATION_FAILED);
        } else if (target == MIGRATION_EXPECTING && c->ownership[g].state == OWNERSHIP_STARTED &&
                   is_state_committed_and_saved(c) && !ownership_awaits_dependents(c, g)) {
                cluster_log(c, EVENT_GROUP_MOVED, CODE_MIGRATING, c->settings->group[g].name,
                            "live migration from %s to %s has begun", cluster_node_name(c, m->source),
                            cluster_node_name(c, m->target));
                set_phase(c, g, MIGRATION_SENDING);
                add_migration_action(c, ACTION_MIGRATE_TO, g, m->target);
        }
}

static void update_migration_source(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];
        struct migration_progress *own = &ownership->migration;
        enum migration_phase target = target_phase(c, g, &own->record);
        bool awaited = target == MIGRATION_PREPARING || target == MIGRATION_EXPECTING;

        if (ownership->state != OWNERSHIP_STARTING && ownership->state != OWNERSHIP_STARTED &&
            ownership->state != OWNERSHIP_FAILED)
                return;
        if (own->phase == MIGRATION_NONE) {
                begin_sending(c, g, &own->record);
        } else if (own->phase == MIGRATION_SENDING && (own->inherited || !awaited) && !own->aborting &&
                   ownership->state == OWNERSHIP_STARTED) {
                own->aborting = true;
                add_migration_action(c, ACTION_MIGRATE_ABORT, g, own->record.target);
        } else if (own->phase == MIGRATION_SENT && !awaited && target != MIGRATION_RECEIVING) {
                ownership_stop_group(c, g, "the resource was migrated to another node");
        }
}

bool migration_keeps_source_running(const struct cluster *c, uint8_t g)
{
        const struct migration_progress *own = &c->ownership[g].migration;

        if (!is_source(c, g) || !migration_target_is_still_owner(group_assignment(c, g), &own->record))
                return false;
        return own->phase != MIGRATION_NONE ||
               (!c->persistence.error && migration_is_incoming(target_phase(c, g, &own->record)));
}

bool cluster_may_have_migrated_away(const struct cluster *c, uint8_t group)
{
        enum migration_phase phase = c->ownership[group].migration.phase;

        return phase == MIGRATION_SENDING || phase == MIGRATION_SENT ||
               (phase == MIGRATION_FAILED && is_source(c, group) && is_migration_recorded(c, group));
}

/* --- The target --- */

enum target_readiness { TARGET_USES_NORMAL_START, TARGET_MUST_WAIT, TARGET_READY_TO_RECEIVE };

static bool is_held_by_a_third_node(const struct cluster *c, uint8_t g, const struct migration *m)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (i != m->source && !is_self(c, i) && peer_is_online(c, i) &&
                    peer_group_report(c, i, g)->state >= OWNERSHIP_STARTING)
                        return true;
        return false;
}

static enum target_readiness get_target_readiness(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (!a || !c->settings->group[g].migrates || !is_self(c, a->migration.target) ||
            !epoch_equal(a->migration.epoch, c->ownership[g].epoch) || a->from != a->migration.source ||
            a->unconfirmed_count != 0 || c->persistence.error ||
            peer_has_released(c, a->from, g, BOOT_COUNT_UNKNOWN, a->migration.source_epoch))
                return TARGET_USES_NORMAL_START;
        /* Use an ordinary restart if this group waits for a dependency with a single owner. That dependency
         * may itself be waiting for the source to stop this group. */
        const struct cluster_group *provider = start_order_pending_dependency(c, g);
        if (provider && !provider->everywhere)
                return TARGET_USES_NORMAL_START;
        return provider || !is_state_committed_and_saved(c) || fencing_has_split_brain_risk(c, g) ||
                               is_held_by_a_third_node(c, g, &a->migration)
                       ? TARGET_MUST_WAIT
                       : TARGET_READY_TO_RECEIVE;
}

bool migration_delays_ready_report(const struct cluster *c, uint8_t g)
{
        return get_target_readiness(c, g) != TARGET_USES_NORMAL_START;
}

static void prepare_target(struct cluster *c, uint8_t g, const struct migration *m)
{
        c->ownership[g].migration = (struct migration_progress){.record = *m, .may_arrive = true};
        set_phase(c, g, MIGRATION_PREPARING);
        add_migration_action(c, ACTION_MIGRATE_PREPARE, g, m->source);
}

bool migration_begin_receiving(struct cluster *c, uint8_t g)
{
        if (get_target_readiness(c, g) != TARGET_READY_TO_RECEIVE)
                return false;
        prepare_target(c, g, &group_assignment(c, g)->migration);
        return true;
}

bool migration_target_may_finish_start(const struct cluster *c, uint8_t g)
{
        const struct migration_progress *own = &c->ownership[g].migration;

        return !own->may_arrive && (own->phase == MIGRATION_EXPECTING || own->phase == MIGRATION_REFUSED ||
                                    own->phase == MIGRATION_RECEIVED);
}

static void update_migration_target(struct cluster *c, uint8_t g)
{
        struct migration_progress *own = &c->ownership[g].migration;
        enum migration_phase source = migration_phase_on(c, own->record.source, g, &own->record);

        if (migration_source_is_done(c, g, &own->record) ||
            (!is_migration_recorded(c, g) &&
             !(source == MIGRATION_SENDING && peer_is_online(c, own->record.source))))
                own->may_arrive = false;
        if (!migration_is_incoming(own->phase))
                return;
        if (source == MIGRATION_FAILED || source == MIGRATION_CANCELED ||
            !migration_target_is_still_owner(group_assignment(c, g), &own->record)) {
                ownership_stop_group(c, g, "the live migration to this node was not completed");
        } else if (source == MIGRATION_SENT && own->phase == MIGRATION_EXPECTING) {
                set_phase(c, g, MIGRATION_RECEIVING);
                add_migration_action(c, ACTION_MIGRATE_FROM, g, own->record.source);
        }
}

/* --- Both nodes --- */

void migration_resume(struct cluster *c, uint8_t g, enum ownership_state was)
{
        const struct assignment *a = group_assignment(c, g);
        struct group_ownership *t = &c->ownership[g];

        if (!a || epoch_is_none(a->migration.epoch) || was < OWNERSHIP_STARTING)
                return;
        const struct migration *m = &a->migration;
        if (is_self(c, m->source) && epoch_equal(t->epoch, m->source_epoch)) {
                t->migration = (struct migration_progress){
                        .record = *m, .phase = MIGRATION_SENDING, .inherited = true};
        } else if (is_self(c, m->target) && was == OWNERSHIP_STARTING && epoch_equal(t->epoch, m->epoch)) {
                prepare_target(c, g, m);
        } else if (is_self(c, m->target) && was == OWNERSHIP_STOPPING) {
                t->migration = (struct migration_progress){.record = *m, .may_arrive = true};
                if (epoch_compare(m->epoch, t->sealed) > 0)
                        /* Declare the migration's epoch ended on this node (`sealed`). The source sees this
                         * in the next report, and stops waiting for this node. */
                        t->sealed = m->epoch;
        }
}

void migration_update(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        struct group_ownership *ownership = &c->ownership[g];
        struct migration_progress *own = &ownership->migration;

        if (own->may_arrive || migration_is_incoming(own->phase)) {
                update_migration_target(c, g);
                return;
        }
        if (ownership->state == OWNERSHIP_NONE &&
            (own->phase == MIGRATION_SENDING || own->phase == MIGRATION_SENT))
                /* The source has released the group, so the other nodes no longer need its phase. */
                set_phase(c, g, MIGRATION_NONE);
        if (a && !epoch_is_none(a->migration.epoch) && is_self(c, a->migration.source) &&
            !is_migration_recorded(c, g) && own->phase != MIGRATION_SENDING && own->phase != MIGRATION_SENT)
                *own = (struct migration_progress){.record = a->migration};
        if (is_source(c, g))
                update_migration_source(c, g);
}

void migration_on_group_stopping(struct cluster *c, uint8_t g)
{
        if (migration_is_incoming(c->ownership[g].migration.phase))
                set_phase(c, g, MIGRATION_NONE);
}

void migration_handle_event(struct cluster *c, uint8_t g, const struct cluster_event *event)
{
        const char *name = c->settings->group[g].name, *text = event->text ? event->text : "";
        const struct migration_progress *own = &c->ownership[g].migration;
        const char *source = cluster_node_name(c, own->record.source),
                   *target = cluster_node_name(c, own->record.target);

        if (event->type == CLUSTER_EV_MIGRATION_LOST) {
                cluster_log(
                        c, EVENT_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                        "live migration to %s failed, and the resource cannot continue on %s, so it will be restarted: %s",
                        target, source, text);
                ownership_stop_group(c, g, "the live migration failed");
        } else if (own->phase == MIGRATION_SENDING) {
                if (!event->yes)
                        cluster_log(
                                c, EVENT_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                                "live migration to %s failed, and the resource is still running on %s: %s",
                                target, source, text);
                set_phase(c, g, event->yes ? MIGRATION_SENT : MIGRATION_FAILED);
        } else if (own->phase == MIGRATION_PREPARING) {
                if (!event->yes)
                        cluster_log(c, EVENT_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                                    "%s cannot accept the live migration from %s: %s", target, source, text);
                set_phase(c, g, event->yes ? MIGRATION_EXPECTING : MIGRATION_REFUSED);
        } else if (own->phase == MIGRATION_RECEIVING) {
                if (event->yes)
                        cluster_log(c, EVENT_GROUP_MOVED, CODE_MIGRATED, name,
                                    "migrated from %s to %s without a restart", source, target);
                else
                        cluster_log(
                                c, EVENT_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                                "live migration from %s failed on %s, so the resource will be restarted: %s",
                                source, target, text);
                set_phase(c, g, MIGRATION_RECEIVED);
        }
}

/* Live migration, as the leader records it in the replicated state (rule 37). */

/* Returns whether the group supports live migration. A group does not if it depends on another group that
 * must run on the same node. That other group would have to start on the target first, but it stops on the
 * source only after this group has stopped. */
static bool can_migrate(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        return group->migrates && group->exclusive_data && !(group->after & group->with);
}

void migration_begin_if_possible(struct cluster *c, uint8_t g, struct assignment *a, struct epoch previous)
{
        if (!can_migrate(c, g) || a->owner == NODE_NONE || a->from == NODE_NONE || a->from == a->owner ||
            a->unconfirmed_count != 0 || !epoch_is_none(a->migration.epoch) ||
            epoch_equal(previous, c->tracking[g].failed_migration) ||
            !peer_holds_epoch(c, a->from, g, a->from_epoch))
                return;
        enum ownership_state source = cluster_group_report(c, a->from, g).state;
        if (source == OWNERSHIP_STARTING || source == OWNERSHIP_STARTED)
                a->migration = (struct migration){.source = a->from,
                                                  .target = a->owner,
                                                  .source_epoch = a->from_epoch,
                                                  .epoch = a->epoch};
}

/* Returns whether the node might still hold the group under that epoch. */
static bool may_still_hold_epoch(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node,
                                 struct epoch epoch)
{
        if (has_unconfirmed_stop(a, node) || (a->from == node && epoch_equal(a->from_epoch, epoch)))
                return true;
        return a->owner == node && epoch_equal(a->epoch, epoch) &&
               !peer_has_released(c, node, g, a->owner_boot, epoch);
}

bool migration_update_as_leader(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct migration m = a->migration;

        if (!epoch_is_none(m.epoch)) {
                enum migration_phase source = migration_phase_on(c, m.source, g, &m);
                bool kept = source == MIGRATION_FAILED || source == MIGRATION_CANCELED;
                bool target_holds = may_still_hold_epoch(c, g, a, m.target, m.epoch);
                if (may_still_hold_epoch(c, g, a, m.source, m.source_epoch) && (!kept || target_holds))
                        return !target_holds && migration_target_is_still_owner(a, &m);
                document_find_group(document_edit(c), a->group)->migration = (struct migration){0};
                if (source == MIGRATION_FAILED && migration_target_is_still_owner(a, &m) &&
                    a->from == m.source) {
                        c->tracking[g].failed_migration = m.epoch;
                        /* A failback then does not repeat the migration. The target stays eligible for a failover. */
                        if (eligibility_of_node(c, g, m.source) == ELIGIBILITY_OK)
                                leader_set_move_target(c, g, m.source);
                }
        }
        /* The next move waits until the target has completed this one. */
        return a->owner != NODE_NONE && c->settings->group[g].migrates && peer_is_online(c, a->owner) &&
               migration_is_incoming(cluster_group_report(c, a->owner, g).migration);
}

void migration_status(const struct cluster *c, uint8_t g, const struct assignment *a, struct state_reason *r)
{
        const struct migration *m = &a->migration;

        if (epoch_is_none(m->epoch) || !migration_target_is_still_owner(a, m) || r->text[0] ||
            !migration_is_incoming(migration_phase_on(c, m->target, g, m)))
                return;
        r->code = CODE_MIGRATING;
        text_format(r->text, sizeof(r->text), "live migration from %s", cluster_node_name(c, m->source));
}
