/* Live migration, as the source and the target carry it out (rule 37). It is a switchover in which the target holds the group
 * before the source has released it. Each node reports its phase in its heartbeats:
 *
 *     target   PREPARING -> EXPECTING ------------> RECEIVING -> RECEIVED ----------> completes the start
 *     source                    \-> SENDING -> SENT -/               \-> stops, releases -/
 *
 * A source that keeps the resource reports FAILED or CANCELED instead of SENT, and the target then stops and releases the group. */
#include "cluster/groups/migration.h"

static bool is_recorded(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);

        return a && !epoch_none(a->migration.epoch) &&
               epoch_equal(a->migration.epoch, c->tenure[g].migration.is.epoch);
}

/* Returns whether the newest replicated state is committed and on this node's disk. Both nodes must find the
 * record of the migration in their state file after a restart. */
static bool is_durable(const struct cluster *c)
{
        return version_equal(c->committed.version, c->state.document.version) &&
               version_equal(c->saved_version, c->state.document.version);
}

static void set_phase(struct cluster *c, uint8_t g, enum migration_phase phase)
{
        c->tenure[g].migration.phase = phase;
        c->changed = true;
}

static void act_with(struct cluster *c, enum cluster_action_kind kind, uint8_t g, uint8_t peer)
{
        act(c, kind, g, c->tenure[g].epoch, false);
        c->todo->action[c->todo->action_count - 1].node = peer;
}

enum migration_phase migration_reported(const struct cluster *c, uint8_t g)
{
        enum migration_phase phase = c->tenure[g].migration.phase;

        return phase == MIGRATION_NONE || phase == MIGRATION_SENDING || migration_is_incoming(phase) ||
                               is_recorded(c, g)
                       ? phase
                       : MIGRATION_NONE;
}

enum migration_phase migration_phase_on(const struct cluster *c, uint8_t node, uint8_t g,
                                        const struct migration *m)
{
        struct hold h = hold_on(c, node, g);

        return epoch_equal(h.migration_epoch, m->epoch) ? h.migration : MIGRATION_NONE;
}

bool migration_source_is_done(const struct cluster *c, uint8_t g, const struct migration *m)
{
        enum migration_phase phase = migration_phase_on(c, m->source, g, m);

        return phase == MIGRATION_SENT || phase == MIGRATION_FAILED || phase == MIGRATION_CANCELED ||
               peer_released(c, m->source, g, BOOT_ANY, m->source_epoch);
}

/* --- The source --- */

static bool is_source(const struct cluster *c, uint8_t g)
{
        const struct tenure *t = &c->tenure[g];

        return !epoch_none(t->migration.is.epoch) && is_self(c, t->migration.is.source) &&
               epoch_equal(t->epoch, t->migration.is.source_epoch);
}

static bool target_has_given_up(const struct cluster *c, uint8_t g, const struct migration *m)
{
        const struct assignment *a = assigned(c, g);

        return !is_recorded(c, g) || !migration_is_current(a, m) || boot_of(c, m->target) > a->owner_boot ||
               epoch_compare(hold_of(c, m->target, g)->sealed, m->epoch) >= 0;
}

/* Returns the target's phase, or MIGRATION_NONE if the target is unreachable or has given up. */
static enum migration_phase target_phase(const struct cluster *c, uint8_t g, const struct migration *m)
{
        return peer_present(c, m->target) && !target_has_given_up(c, g, m)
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
        } else if (target == MIGRATION_EXPECTING && c->tenure[g].hold == HOLD_STARTED && is_durable(c) &&
                   !tenure_dependents_go_too(c, g)) {
                note(c, NOTE_GROUP_MOVED, CODE_MIGRATING, c->settings->group[g].name,
                     "live migration from %s to %s has begun", node_name(c, m->source),
                     node_name(c, m->target));
                set_phase(c, g, MIGRATION_SENDING);
                act_with(c, ACTION_MIGRATE_TO, g, m->target);
        }
}

static void settle_source(struct cluster *c, uint8_t g)
{
        struct tenure *t = &c->tenure[g];
        struct migrating *own = &t->migration;
        enum migration_phase target = target_phase(c, g, &own->is);
        bool awaited = target == MIGRATION_PREPARING || target == MIGRATION_EXPECTING;

        if (t->hold != HOLD_STARTING && t->hold != HOLD_STARTED && t->hold != HOLD_FAILED)
                return;
        if (own->phase == MIGRATION_NONE) {
                begin_sending(c, g, &own->is);
        } else if (own->phase == MIGRATION_SENDING && (own->inherited || !awaited) && !own->aborting &&
                   t->hold == HOLD_STARTED) {
                own->aborting = true;
                act_with(c, ACTION_MIGRATE_ABORT, g, own->is.target);
        } else if (own->phase == MIGRATION_SENT && !awaited && target != MIGRATION_RECEIVING) {
                tenure_stop(c, g, "the resource was migrated to another node");
        }
}

bool migration_keeps_source(const struct cluster *c, uint8_t g)
{
        const struct migrating *own = &c->tenure[g].migration;

        if (!is_source(c, g) || !migration_is_current(assigned(c, g), &own->is))
                return false;
        return own->phase != MIGRATION_NONE ||
               (!c->memory.error && migration_is_incoming(target_phase(c, g, &own->is)));
}

bool cluster_may_run_elsewhere(const struct cluster *c, uint8_t group)
{
        enum migration_phase phase = c->tenure[group].migration.phase;

        return phase == MIGRATION_SENDING || phase == MIGRATION_SENT ||
               (phase == MIGRATION_FAILED && is_source(c, group) && is_recorded(c, group));
}

/* --- The target --- */

enum readiness { READY_FOR_RESTART, READY_LATER, READY_TO_RECEIVE };

static bool is_held_by_a_third_node(const struct cluster *c, uint8_t g, const struct migration *m)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (i != m->source && !is_self(c, i) && peer_present(c, i) &&
                    hold_of(c, i, g)->state >= HOLD_STARTING)
                        return true;
        return false;
}

static enum readiness readiness(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);

        if (!a || !c->settings->group[g].migrates || !is_self(c, a->migration.target) ||
            !epoch_equal(a->migration.epoch, c->tenure[g].epoch) || a->from != a->migration.source ||
            a->debt_count != 0 || c->memory.error ||
            peer_released(c, a->from, g, BOOT_ANY, a->migration.source_epoch))
                return READY_FOR_RESTART;
        /* Use an ordinary restart if this group waits for a dependency with a single owner. That dependency
         * may itself be waiting for the source to stop this group. */
        const struct cluster_group *provider = waits_for(c, g);
        if (provider && !provider->everywhere)
                return READY_FOR_RESTART;
        return provider || !is_durable(c) || fencing_in_doubt(c, g) ||
                               is_held_by_a_third_node(c, g, &a->migration)
                       ? READY_LATER
                       : READY_TO_RECEIVE;
}

bool migration_delays_target(const struct cluster *c, uint8_t g)
{
        return readiness(c, g) != READY_FOR_RESTART;
}

static void prepare(struct cluster *c, uint8_t g, const struct migration *m)
{
        c->tenure[g].migration = (struct migrating){.is = *m, .expects = true};
        set_phase(c, g, MIGRATION_PREPARING);
        act_with(c, ACTION_MIGRATE_PREPARE, g, m->source);
}

bool migration_begin_receiving(struct cluster *c, uint8_t g)
{
        if (readiness(c, g) != READY_TO_RECEIVE)
                return false;
        prepare(c, g, &assigned(c, g)->migration);
        return true;
}

bool migration_awaits_start(const struct cluster *c, uint8_t g)
{
        const struct migrating *own = &c->tenure[g].migration;

        return !own->expects && (own->phase == MIGRATION_EXPECTING || own->phase == MIGRATION_REFUSED ||
                                 own->phase == MIGRATION_RECEIVED);
}

static void settle_target(struct cluster *c, uint8_t g)
{
        struct migrating *own = &c->tenure[g].migration;
        enum migration_phase source = migration_phase_on(c, own->is.source, g, &own->is);

        if (migration_source_is_done(c, g, &own->is) ||
            (!is_recorded(c, g) && !(source == MIGRATION_SENDING && peer_present(c, own->is.source))))
                own->expects = false;
        if (!migration_is_incoming(own->phase))
                return;
        if (source == MIGRATION_FAILED || source == MIGRATION_CANCELED ||
            !migration_is_current(assigned(c, g), &own->is)) {
                tenure_stop(c, g, "the live migration to this node was not completed");
        } else if (source == MIGRATION_SENT && own->phase == MIGRATION_EXPECTING) {
                set_phase(c, g, MIGRATION_RECEIVING);
                act_with(c, ACTION_MIGRATE_FROM, g, own->is.source);
        }
}

/* --- Both nodes --- */

void migration_resume(struct cluster *c, uint8_t g, enum hold_state was)
{
        const struct assignment *a = assigned(c, g);
        struct tenure *t = &c->tenure[g];

        if (!a || epoch_none(a->migration.epoch) || was < HOLD_STARTING)
                return;
        const struct migration *m = &a->migration;
        if (is_self(c, m->source) && epoch_equal(t->epoch, m->source_epoch)) {
                t->migration = (struct migrating){.is = *m, .phase = MIGRATION_SENDING, .inherited = true};
        } else if (is_self(c, m->target) && was == HOLD_STARTING && epoch_equal(t->epoch, m->epoch)) {
                prepare(c, g, m);
        } else if (is_self(c, m->target) && was == HOLD_STOPPING) {
                t->migration = (struct migrating){.is = *m, .expects = true};
                if (epoch_compare(m->epoch, t->sealed) > 0)
                        /* The sealed epoch tells the source not to wait for this node. */
                        t->sealed = m->epoch;
        }
}

void migration_settle(struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);
        struct tenure *t = &c->tenure[g];
        struct migrating *own = &t->migration;

        if (own->expects || migration_is_incoming(own->phase)) {
                settle_target(c, g);
                return;
        }
        if (t->hold == HOLD_NONE && (own->phase == MIGRATION_SENDING || own->phase == MIGRATION_SENT))
                /* The source has released the group, so the other nodes no longer need its phase. */
                set_phase(c, g, MIGRATION_NONE);
        if (a && !epoch_none(a->migration.epoch) && is_self(c, a->migration.source) && !is_recorded(c, g) &&
            own->phase != MIGRATION_SENDING && own->phase != MIGRATION_SENT)
                *own = (struct migrating){.is = a->migration};
        if (is_source(c, g))
                settle_source(c, g);
}

void migration_stopping(struct cluster *c, uint8_t g)
{
        if (migration_is_incoming(c->tenure[g].migration.phase))
                set_phase(c, g, MIGRATION_NONE);
}

void migration_event(struct cluster *c, uint8_t g, const struct cluster_event *event)
{
        const char *name = c->settings->group[g].name, *text = event->text ? event->text : "";
        const struct migrating *own = &c->tenure[g].migration;
        const char *source = node_name(c, own->is.source), *target = node_name(c, own->is.target);

        if (event->kind == CLUSTER_EV_MIGRATION_LOST) {
                note(c, NOTE_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                     "live migration to %s failed, and the resource cannot continue on %s, so it will be restarted: %s",
                     target, source, text);
                tenure_stop(c, g, "the live migration failed");
        } else if (own->phase == MIGRATION_SENDING) {
                if (!event->yes)
                        note(c, NOTE_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                             "live migration to %s failed, and the resource is still running on %s: %s",
                             target, source, text);
                set_phase(c, g, event->yes ? MIGRATION_SENT : MIGRATION_FAILED);
        } else if (own->phase == MIGRATION_PREPARING) {
                if (!event->yes)
                        note(c, NOTE_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                             "%s cannot accept the live migration from %s: %s", target, source, text);
                set_phase(c, g, event->yes ? MIGRATION_EXPECTING : MIGRATION_REFUSED);
        } else if (own->phase == MIGRATION_RECEIVING) {
                if (event->yes)
                        note(c, NOTE_GROUP_MOVED, CODE_MIGRATED, name,
                             "migrated from %s to %s without a restart", source, target);
                else
                        note(c, NOTE_GROUP_MOVED, CODE_MIGRATION_FAILED, name,
                             "live migration from %s failed on %s, so the resource will be restarted: %s",
                             source, target, text);
                set_phase(c, g, MIGRATION_RECEIVED);
        }
}
