/* The leader's decisions about members: the feature level, each node's boot counter and watchdog, and the
 * expiry of timed standby and maintenance. */
#include "cluster/cluster_internal.h"

/* Returns the highest feature level that all voters support, or 0 if a voter is missing. The level is raised
 * only when all voters are online, so that no node is left behind (rule 27). */
static uint8_t common_feature_level(const struct cluster *c)
{
        uint8_t level = cluster_supported_feature_level(c);

        if (forced_quorum_absent_nodes(c))
                return 0;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (!is_voter(c, i))
                        continue;
                if (!peer_is_online(c, i) || (!is_self(c, i) && !peer_is_valid_voter(c, i)))
                        return 0;
                if (!is_self(c, i) && c->peer[i].status.feature_level < level)
                        level = c->peer[i].status.feature_level;
        }
        return level;
}

static void raise_feature_level(struct cluster *c)
{
        uint8_t level = common_feature_level(c);

        if (level <= c->state.document.feature_level)
                return;
        document_edit(c)->feature_level = level;
        cluster_log(
                c, EVENT_MEMBER, CODE_FEATURE_LEVEL_RAISED, "",
                "all nodes support feature level %u, which is now in effect (the feature level is the version of the cluster protocol)",
                level);
}

/* Returns whether the remaining time `left` of a timed standby or maintenance must be updated in the
 * replicated state. The time is kept there so that the next leader can continue the countdown. It is updated
 * whenever an eighth of it, and at least a second, has passed. *ret_passed receives the time since
 * `since`. */
static bool is_countdown_update_due(const struct cluster *c, span left, instant since, span *ret_passed)
{
        *ret_passed = span_between(since, c->now);
        return left.us > 0 && ret_passed->us >= span_max(span_us(left.us / 8), span_s(1)).us &&
               ret_passed->us < left.us;
}

static void update_countdowns(struct cluster *c)
{
        const struct document *d = &c->state.document;
        span passed;

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct member *m = &d->member[i];
                if (!m->standby || !is_countdown_update_due(c, m->standby_left, c->standby_since[i], &passed))
                        continue;
                document_edit(c)->member[i].standby_left = span_sub(m->standby_left, passed);
                c->standby_since[i] = c->now;
        }
        if (d->maintenance &&
            is_countdown_update_due(c, d->maintenance_left, c->maintenance_since, &passed)) {
                document_edit(c)->maintenance_left = span_sub(d->maintenance_left, passed);
                c->maintenance_since = c->now;
        }
}

/* Counts down the maintenance of the group or node `name`, and ends it when its time has expired. */
static void expire_maintenance(struct cluster *c, struct maintenance *m, instant *since, const char *name)
{
        span passed;

        if (!m->on || m->remaining.us == 0)
                return;
        if (since->us == INSTANT_LONG_AGO.us)
                *since = c->now;
        if (is_countdown_update_due(c, m->remaining, *since, &passed)) {
                document_edit(c);
                m->remaining = span_sub(m->remaining, passed);
                *since = c->now;
        } else if (passed.us >= m->remaining.us) {
                document_edit(c);
                *m = (struct maintenance){0};
                cluster_log(c, EVENT_COMMAND, CODE_MAINTENANCE_ENDED, name,
                            "the maintenance period has expired");
        }
}

static void expire_all_maintenance(struct cluster *c)
{
        struct document *d = &c->state.document;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                expire_maintenance(c, &d->member[i].maintenance, &c->node_maintenance_since[i],
                                   cluster_node_name(c, i));
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = document_find_group(d, c->settings->group[g].id);
                if (a)
                        expire_maintenance(c, &a->maintenance, &c->tracking[g].maintenance_since,
                                           c->settings->group[g].name);
        }
}

static bool may_have_left_group_running(const struct assignment *a, uint8_t node, uint64_t boot)
{
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                if (a->unconfirmed[i].node == node && a->unconfirmed[i].boot == boot)
                        return true;
        return a->from == node || (a->owner == node && a->owner_boot != boot);
}

/* Returns whether the node may have left a group with exclusive data running, but no longer has the group in
 * its configuration. The node's watchdog then cannot be relied on to stop the group (rule 15), because havend
 * keeps sending keepalives although the data is still in use. */
static bool may_run_unconfigured_data_group(const struct cluster *c, uint8_t node)
{
        if (is_self(c, node) || c->peer[node].heard.us == 0)
                return false;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (c->facts[g][node].configured || !c->settings->group[g].exclusive_data || is_lock(c, g))
                        continue;
                const struct assignment *a = group_assignment(c, g);
                if (a && may_have_left_group_running(a, node, cluster_node_boot_count(c, node)))
                        return true;
        }
        return false;
}

static void record_watchdog_timeout(struct cluster *c, uint8_t node)
{
        const struct member *m = &c->state.document.member[node];
        span watchdog = is_self(c, node) ? c->watchdog : c->peer[node].status.watchdog;

        if (cluster_node_boot_count(c, node) != m->boot || (watchdog.us == 0 && m->watchdog.us == 0))
                return;
        if (may_run_unconfigured_data_group(c, node))
                watchdog = SPAN_ZERO;
        else if (!peer_is_online(c, node))
                return;
        if (watchdog.us != m->watchdog.us)
                document_edit(c)->member[node].watchdog = watchdog;
}

void leader_update_members(struct cluster *c)
{
        raise_feature_level(c);
        membership_update_as_leader(c);
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct member *m = &c->state.document.member[i];
                if (peer_is_online(c, i) && cluster_node_boot_count(c, i) > m->boot) {
                        document_edit(c)->member[i].boot = cluster_node_boot_count(c, i);
                        document_edit(c)->member[i].fenced = 0; /* The node has restarted. */
                }
                record_watchdog_timeout(c, i);
                if (!m->standby || m->standby_left.us == 0 ||
                    !instant_reached(c->now, instant_add(c->standby_since[i], m->standby_left)))
                        continue;
                document_edit(c)->member[i].standby = false;
                cluster_log(c, EVENT_COMMAND, CODE_STANDBY_ENDED, cluster_node_name(c, i),
                            "the standby period has expired; the node is online again and can run groups");
        }
        update_countdowns(c);
        expire_all_maintenance(c);
        const struct document *d = &c->state.document;
        if (d->maintenance && d->maintenance_left.us != 0 &&
            instant_reached(c->now, instant_add(c->maintenance_since, d->maintenance_left))) {
                document_edit(c)->maintenance = false;
                cluster_log(c, EVENT_COMMAND, CODE_MAINTENANCE_ENDED, "",
                            "maintenance mode has expired; haven manages groups again");
        }
}
