/* Warns of freeze settings that cannot work (freeze.h). Called by config_validate_constraints(). */
#include "config/validate/freeze.h"

#include "base/duration.h"
#include "base/text.h"
#include "config/resource/freeze.h"
#include "config/validate/constraints.h"

#define REASON_SIZE 256

/* Returns whether the group itself cannot be frozen in this cluster, and describes the cause in `text`. */
static bool find_own_freeze_blocker(const struct config *c, const struct config_group *g, char *text,
                                    size_t size)
{
        bool weak = c->arbiter.type != ARBITER_MAJORITY && !config_arbiter_is_strong(c->arbiter.type) &&
                    c->node_count % 2 == 0;

        if (config_find_freeze_blocker(g, text, size))
                return true;
        text_copy(text, size, FREEZE_WEAK_ARBITER_TEXT);
        return weak && config_replicated_resource(g);
}

/* Returns whether the group, or a group that must run on the same node, cannot be frozen. Describes the cause
 * in `text`. */
static bool find_freeze_blocker(const struct config *c, const struct cluster_settings *s, uint8_t group,
                                char *text, size_t size)
{
        if (find_own_freeze_blocker(c, &c->group[group], text, size))
                return true;
        for (uint64_t left = s->group[group].with; left; left &= left - 1) {
                const struct config_group *other = &c->group[__builtin_ctzll(left)];
                if (find_own_freeze_blocker(c, other, text, size)) {
                        text_format(text, size, "it runs with group %s, which cannot be frozen", other->name);
                        return true;
                }
        }
        return false;
}

void config_validate_freeze(struct config_tree *t, const struct config *c, const struct cluster_settings *s,
                            uint8_t group)
{
        const struct config_group *g = &c->group[group];
        char why[REASON_SIZE], delay[SPAN_TEXT_SIZE], timeout[SPAN_TEXT_SIZE];

        if (!find_freeze_blocker(c, s, group, why, sizeof(why))) {
                if (g->policy.failover_delay.us > g->freeze_timeout.us)
                        config_warning(
                                t, config_setting_location(t, g, "failover-delay"),
                                "group %s: failover-delay (%s) is longer than freeze-timeout (%s), so a disconnected node stops the group while the cluster is still waiting for that node; raise freeze-timeout or lower failover-delay",
                                g->name, span_format(g->policy.failover_delay, delay),
                                span_format(g->freeze_timeout, timeout));
        } else if (config_has_custom_freeze_timeout(g)) {
                config_warning(
                        t, config_setting_location(t, g, "freeze-timeout"),
                        "group %s: freeze-timeout has no effect, because the group cannot be frozen: %s; remove the setting",
                        g->name, why);
        }
}
