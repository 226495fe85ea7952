/* The message for a planned operation that would cause an outage (outage.h). */
#include "daemon/core/control/outage.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/append.h"
#include "daemon/core/problems/missing_files.h"
#include "daemon/core/problems/problems.h"

#include <string.h>

/* Returns the cause of a problem that keeps one of the groups in the mask from starting on the node, or NULL. */
static const char *find_start_problem(const struct core *core, const struct cluster_settings *s,
                                      uint64_t groups, uint8_t node)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (const struct problem *p = list->item; p < list->item + list->count; p++)
                for (uint8_t g = 0; p->disqualifies && g < s->group_count; g++)
                        if (groups & 1ULL << g && strcmp(p->node, s->node_name[node]) == 0 &&
                            (!p->group[0] || strcmp(p->group, s->group[g].name) == 0))
                                return p->cause;
        return nullptr;
}

const char *core_describe_node_obstacle(const struct core *core, const struct cluster *c,
                                        const struct cluster_settings *s, uint8_t group, uint8_t node,
                                        bool is_target, char buffer[static CLUSTER_TEXT_SIZE])
{
        const char *cause = find_start_problem(core, s, s->group[group].with | 1ULL << group, node);
        enum reason_code code = cluster_eligibility(c, group, node, buffer, CLUSTER_TEXT_SIZE);

        if (code != CODE_ELIGIBLE && (code != CODE_NODE_DEGRADED || !cause))
                return buffer;
        if (cause)
                return cause;
        int present = config_find_group(core->config, s->group[group].name),
            index = config_find_node(core->config, s->node_name[node]);
        if (present >= 0 && index >= 0 && is_target &&
            core_missing_files_describe(core, core->settings->group[present].with | 1ULL << present, index,
                                        true, buffer, CLUSTER_TEXT_SIZE))
                return buffer;
        return (is_target || s->group[group].everywhere) &&
                               planned_verification_on_node(c, group, node) != VERIFICATION_PASSED
                       ? "its checks have not passed yet"
                       : "its capacity or a constraint leaves no room for the group";
}

static const char *describe_pin(const struct core *core, const struct cluster_group *g, uint8_t owner)
{
        const struct problem *p = core_problems_find(core, &problem_data_outside_source, nullptr,
                                                     core->config->node[owner].name);

        if (p)
                return p->cause;
        return g->replicated
                       ? "a switchover would abort a long write on the primary, or the work behind a maintenance page"
                       : "a switchover would abort the work behind its maintenance page";
}

/* --force overrides all obstacles at once, so the operator must learn of a loss that another obstacle hides. */
static void append_forced_loss(const struct core *core, struct planned_obstacle obstacle, char *text,
                               size_t size)
{
        const struct problem *loss = core_problems_find_loss(core, obstacle.pinned, nullptr);

        if (loss)
                append_formatted(text, size, "; group %s would then lose data: %s", loss->group, loss->cause);
}

bool core_describe_outage(const struct core *core, struct planned_obstacle obstacle, uint8_t node, char *text,
                          size_t size)
{
        char reasons[OUTAGE_TEXT_SIZE - 200] = "", more[32] = "", buffer[CLUSTER_TEXT_SIZE];

        if (!obstacle.groups)
                return false;
        uint8_t group = (uint8_t)__builtin_ctzll(obstacle.groups);
        const struct cluster_group *g = &core->settings->group[group];
        const struct problem *loss = core_problems_find_loss(core, obstacle.pinned, nullptr);
        bool is_pinned =
                obstacle.target == core_assignment(core, group)->owner && obstacle.target != NODE_NONE;
        if (is_pinned && loss) {
                text_format(
                        text, size,
                        "group %s would lose data: %s; nothing was changed; to accept the loss, add --force",
                        loss->group, loss->cause);
                return true;
        }
        if (is_pinned) {
                text_format(
                        text, size,
                        "group %s cannot move now: %s; nothing was changed; to move it anyway, add --force",
                        g->name, describe_pin(core, g, obstacle.target));
                return true;
        }
        for (uint8_t i = 0; i < g->node_count; i++) {
                if (obstacle.target == NODE_NONE ? g->node[i] == node : g->node[i] != obstacle.target)
                        continue;
                append_formatted(reasons, sizeof(reasons), "%s%s: %s", reasons[0] ? "; " : "",
                                 core->config->node[g->node[i]].name,
                                 core_describe_node_obstacle(core, core->cluster, core->settings, group,
                                                             g->node[i], g->node[i] == obstacle.target,
                                                             buffer));
        }
        if (obstacle.groups & (obstacle.groups - 1))
                text_format(more, sizeof(more), " and %d more", __builtin_popcountll(obstacle.groups) - 1);
        text_format(text, size,
                    "group %s%s would stop (%s); nothing was changed; to accept the outage, add --force",
                    g->name, more, reasons[0] ? reasons : "it has no other node");
        append_forced_loss(core, obstacle, text, size);
        return true;
}

bool core_describe_refusal(const struct core *core, struct planned_obstacle obstacle, uint8_t node,
                           char *text, size_t size)
{
        uint8_t group = obstacle.groups ? (uint8_t)__builtin_ctzll(obstacle.groups) : 0;
        uint64_t unit = core->settings->group[group].with | 1ULL << group;
        char reason[OUTAGE_TEXT_SIZE - 150];

        /* --force would also override a problem, which the operator must therefore see first. */
        if (!obstacle.groups || obstacle.target == NODE_NONE ||
            find_start_problem(core, core->settings, unit, obstacle.target) ||
            !core_missing_files_describe(core, unit, obstacle.target, false, reason, sizeof(reason)))
                return core_describe_outage(core, obstacle, node, text, size);
        text_format(text, size,
                    "group %s cannot move: %s; nothing was changed; to move it anyway, add --force",
                    core->settings->group[group].name, reason);
        append_forced_loss(core, obstacle, text, size);
        return true;
}
