/* Live migration, as the leader records it in the replicated state (rule 37). */
#include "cluster/groups/migration.h"

#include "base/text.h"

/* Returns whether the group supports live migration. A group does not if it depends on another group that
 * must run on the same node. That other group would have to start on the target first, but it stops on the
 * source only after this group has stopped. */
static bool can_migrate(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        return group->migrates && group->exclusive_data && !(group->after & group->with) &&
               c->state.document.feature_level >= FEATURE_MIGRATION;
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
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                if (a->unconfirmed[i].node == node)
                        return true;
        if (a->from == node && epoch_equal(a->from_epoch, epoch))
                return true;
        return a->owner == node && epoch_equal(a->epoch, epoch) &&
               !peer_has_released(c, node, g, a->owner_boot, epoch);
}

/* After a failed migration, makes the group prefer the source node, as `haven move` would. A failback then
 * does not repeat the migration. The target stays eligible for a failover. */
static void set_preferred_node_to_source(struct cluster *c, uint8_t g, uint8_t source)
{
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1) {
                struct assignment *a =
                        document_find_group(document_edit(c), c->settings->group[__builtin_ctzll(unit)].id);
                if (a)
                        a->move_target = source;
        }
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
                        if (eligibility_of_node(c, g, m.source) == ELIGIBILITY_OK)
                                set_preferred_node_to_source(c, g, m.source);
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
