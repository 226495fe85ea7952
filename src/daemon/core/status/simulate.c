/* Simulates what would happen if a node failed, a node went into standby, or a group were moved. Operators
 * use the result to preview a command and to verify the cluster's redundancy. */
#include "daemon/core/status/simulate.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/placement/what_if.h"
#include "cluster/preview.h"
#include "config/parser/syntax_tree.h"
#include "daemon/core/control/outage.h"
#include "daemon/core/problems/problems.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *node_name_or_empty(const struct core *core, uint8_t node)
{
        return node == NODE_NONE ? "" : core->config->node[node].name;
}

bool core_has_quorum_without(const struct core *core, uint8_t node, instant now)
{
        struct quorum_status s = cluster_quorum_status(core->cluster, now);
        bool counts = !core_is_offline(core, node, now) && cluster_is_voter(core->cluster, node);

        return s.votes - counts >= s.needed;
}

/* Only a group with `exclusive = data` can stay blocked. It is not handed to another node while the
 * unreachable node might still write the data (safety rule 15). Fencing always lifts the block. If the
 * arbiter rules out split brain, an armed watchdog lifts it too. With a weak arbiter (`ping` or `none`), it
 * is instead lifted by a setting that accepts the risk of split brain. */
bool core_failover_would_be_blocked(const struct core *core, const struct cluster_group *g, uint8_t node,
                                    bool can_fence)
{
        bool weak = cluster_get_arbiter_type(core->cluster) == CLUSTER_ARBITER_WEAK;

        return g->exclusive_data && !(can_fence && core->settings->fenceable & 1ULL << node) &&
               !(weak ? g->policy.accept_split : cluster_watchdog_timeout(core->cluster, node).us != 0);
}

static uint8_t group_owner(const struct core *core, int group)
{
        const struct assignment *a = core_assignment(core, group);

        return a ? a->owner : NODE_NONE;
}

/* Returns the node on which the group would run, or NODE_NONE, with the reason in *ret_why. `lost` has a bit
 * for each node that fails. */
static uint8_t predict_target_node(const struct core *core, const struct placement *to, int group,
                                   uint64_t lost, const char **ret_why)
{
        uint8_t from = group_owner(core, group);

        *ret_why = placement_reason_text(to[group].reason);
        if (to[group].to == NODE_NONE || from == NODE_NONE || !(lost & 1ULL << from) ||
            !core_failover_would_be_blocked(core, &core->settings->group[group], from, true))
                return to[group].to;
        *ret_why = "the cluster could not confirm that the failed node has stopped using the data";
        return NODE_NONE;
}

/* Returns the paths of the group's data that nothing replicates, or NULL if there are none. */
static json_t *list_unreplicated_paths(const struct core *core, const char *group)
{
        const struct problem_list *list = core_problems_get_list(core);
        json_auto_t *paths = json_array();

        for (size_t i = 0; i < list->count; i++)
                if (problem_is(&list->item[i], &problem_state_not_replicated) &&
                    strcmp(list->item[i].group, group) == 0)
                        json_array_append_new(paths, view_json_string(strchrnul(list->item[i].object, '/')));
        return json_array_size(paths) > 0 ? json_incref(paths) : nullptr;
}

static json_t *moves_to_json(const struct core *core, const struct placement *to, uint64_t lost, bool quorum)
{
        json_t *moves = json_array();

        /* Iterate over the groups only. Cluster locks follow them in the same array, and are not shown. */
        for (int g = 0; g < (int)core->config->group_count; g++) {
                const struct cluster_group *group = &core->settings->group[g];
                const char *why = "the quorum would be lost";
                uint8_t from = group_owner(core, g),
                        node = quorum ? predict_target_node(core, to, g, lost, &why) : NODE_NONE;
                if (!group->everywhere && from != node)
                        json_array_append_new(
                                moves,
                                json_pack("{s:s, s:s, s:s, s:s, s:o*}", "group", group->name, "from",
                                          node_name_or_empty(core, from), "to",
                                          node_name_or_empty(core, node), "why", why, "leaves_behind",
                                          node == NODE_NONE ? nullptr
                                                            : list_unreplicated_paths(core, group->name)));
        }
        return moves;
}

static json_t *scenario_to_json(const char *what, const char *group, const char *node, bool quorum,
                                json_t *moves)
{
        return json_pack("{s:s, s:s, s:s, s:b, s:o}", "what", what, "group", group, "node", node, "quorum",
                         quorum, "moves", moves);
}

/* Adds the reason for which the command would be refused without --force, and the groups that it would stop. */
static json_t *add_predicted_outage(const struct core *core, const struct cluster_command *command,
                                    json_t *scenario)
{
        struct planned_obstacle obstacle = planned_predict_command(core->cluster, command);
        char text[OUTAGE_TEXT_SIZE];

        if (!core_describe_outage(core, obstacle, command->node, text, sizeof(text)))
                return scenario;
        json_t *stops = json_array();
        for (uint64_t left = obstacle.groups; left; left &= left - 1)
                json_array_append_new(stops, json_string(core->config->group[__builtin_ctzll(left)].name));
        json_object_set_new(scenario, "stops", stops);
        json_object_set_new(scenario, "refused", view_json_string(text));
        return scenario;
}

static json_t *simulate_node_outage(const struct core *core, uint8_t node, bool lost)
{
        const struct what_if_scenario what = {.lost = lost ? 1ULL << node : 0,
                                              .standby = lost ? 0 : 1ULL << node,
                                              .group = CLUSTER_GROUPS_MAX};
        bool quorum = !lost || core_has_quorum_without(core, node, instant_now());
        struct placement to[CLUSTER_GROUPS_MAX];

        what_if_simulate(core->cluster, &what, to, nullptr);
        json_t *json = scenario_to_json(lost ? "loss" : "standby", "", node_name_or_empty(core, node), quorum,
                                        moves_to_json(core, to, what.lost, quorum));
        return lost ? json
                    : add_predicted_outage(
                              core, &(struct cluster_command){.type = COMMAND_STANDBY, .node = node}, json);
}

static json_t *simulate_move(const struct core *core, uint8_t group, uint8_t node)
{
        const struct what_if_scenario what = {.group = group, .to = node};
        struct placement to[CLUSTER_GROUPS_MAX];
        enum eligibility place = ELIGIBILITY_OK;

        what_if_simulate(core->cluster, &what, to, &place);
        json_t *json =
                scenario_to_json("move", core->settings->group[group].name, node_name_or_empty(core, node),
                                 true, moves_to_json(core, to, 0, true));
        if (to[group].to == node)
                return add_predicted_outage(
                        core,
                        &(struct cluster_command){
                                .type = COMMAND_MOVE, .group = core->settings->group[group].id, .node = node},
                        json);
        json_object_set_new(json, "refused",
                            json_string(place == ELIGIBILITY_OK ? placement_reason_text(PLACEMENT_NO_CAPACITY)
                                                                : eligibility_text(place)));
        json_object_set_new(json, "code",
                            json_string(reason_code_name(place == ELIGIBILITY_OK ? CODE_NO_CAPACITY
                                                                                 : eligibility_code(place))));
        return json;
}

int core_simulate(void *user, const struct request *r, char *text, size_t size, json_t **ret_cases)
{
        const struct core *core = user;
        int node = r->node[0] ? core_find_node(core, r->node, text, size) : -1;
        int group = r->group[0] ? core_find_group(core, r->group, text, size) : -1;

        if ((r->node[0] && node < 0) || (r->group[0] && group < 0))
                return -ENOENT;
        if (r->group[0] && !r->node[0]) {
                snprintf(
                        text, size,
                        "the simulation request 'foresee' names group %s but no target node; add the JSON member 'node'",
                        r->group);
                return -EINVAL;
        }
        *ret_cases = json_array();
        if (r->group[0]) {
                json_array_append_new(*ret_cases, simulate_move(core, (uint8_t)group, (uint8_t)node));
                return 0;
        }
        for (int i = 0; i < (int)core->config->node_count; i++) {
                if (!core->config->node[i].name[0] || (node >= 0 && i != node))
                        continue;
                json_array_append_new(*ret_cases, simulate_node_outage(core, (uint8_t)i, true));
                json_array_append_new(*ret_cases, simulate_node_outage(core, (uint8_t)i, false));
        }
        return 0;
}

/* --- A change of the configuration --- */

static json_t *list_excluded_nodes(const struct core *core, const struct cluster *c,
                                   const struct cluster_settings *s, uint8_t group,
                                   const struct placement *to)
{
        struct planned_obstacle o = {0};
        char buffer[CLUSTER_TEXT_SIZE];
        json_t *excluded = json_object();

        if (!s->group[group].everywhere)
                planned_predict_placement(c, group, to, &o);
        /* A target whose checks are still pending is left to the verification of the change. */
        bool stops = o.groups && (!o.temporary || o.target == NODE_NONE);
        for (uint8_t i = 0; i < s->group[group].node_count; i++) {
                uint8_t node = s->group[group].node[i];
                enum reason_code code = cluster_eligibility(c, group, node, buffer, sizeof(buffer));
                if (stops || code == CODE_NODE_OFFLINE || code == CODE_NODE_LEAVING ||
                    code == CODE_NODE_STANDBY)
                        json_object_set_new(excluded, s->node_name[node],
                                            view_json_string(core_describe_node_obstacle(
                                                    core, c, s, group, node, node == to->to, buffer)));
        }
        return excluded;
}

static const char *find_last_node(const struct core *core, const char *group)
{
        int old = config_find_group(core->config, group);
        int node = old < 0 ? -1 : engine_find_last_node(core->engine, old);

        return node < 0 ? "" : core->config->node[node].name;
}

/* Returns why the group's move to `node` would lose data, or NULL. `fresh` may accept the loss. */
static json_t *describe_loss(const struct core *core, const struct config *fresh, const char *group,
                             const char *node)
{
        int old = config_find_group(core->config, group);
        uint8_t owner = old < 0 ? NODE_NONE : group_owner(core, old);

        if (owner == NODE_NONE || !node[0] || strcmp(node, core->config->node[owner].name) == 0)
                return nullptr;
        const struct problem *p = core_problems_find_loss(core, 1ULL << old, fresh->accept);
        return p ? view_json_string(p->cause) : nullptr;
}

json_t *core_simulate_config(const struct core *core, const struct config *fresh, const json_t *changed)
{
        auto_free struct cluster_settings *s = config_xcalloc(1, sizeof(*s));
        auto_free struct cluster *c = config_xcalloc(1, cluster_size());
        struct placement to[CLUSTER_GROUPS_MAX];
        uint64_t replaced = 0;

        core_build_cluster_settings(fresh, core->self, s);
        for (uint8_t g = 0; g < s->group_count; g++)
                replaced |= json_object_get(changed, s->group[g].name) ? 1ULL << g : 0;
        cluster_preview_settings(core->cluster, s, replaced, c);
        what_if_simulate(c, &(struct what_if_scenario){.group = CLUSTER_GROUPS_MAX, .is_planned = true}, to,
                         nullptr);
        json_t *groups = json_object();
        for (uint8_t g = 0; g < s->group_count; g++) {
                const char *name = s->group[g].name,
                           *node = to[g].to == NODE_NONE ? "" : s->node_name[to[g].to];
                json_object_set_new(groups, name,
                                    json_pack("{s:s, s:s, s:o, s:o*}", "last_node",
                                              find_last_node(core, name), "node", node, "excluded",
                                              list_excluded_nodes(core, c, s, g, &to[g]), "loss",
                                              describe_loss(core, fresh, name, node)));
        }
        return groups;
}

/* --- Groups that further failures would stop, although a quorum remains --- */

/* Simulates the failure of the nodes in the bit mask `lost`. Returns a bit mask of the groups that run on
 * these nodes and would stop, because no other node could run them. Stores in *ret_next a bit mask of the
 * nodes that would take over the other groups of the failed nodes. */
static uint64_t groups_stopped_by_failure(const struct core *core, uint64_t lost, uint64_t *ret_next)
{
        const struct what_if_scenario what = {.lost = lost, .group = CLUSTER_GROUPS_MAX};
        struct placement to[CLUSTER_GROUPS_MAX];
        uint64_t stopped = 0;
        const char *why;

        *ret_next = 0;
        what_if_simulate(core->cluster, &what, to, nullptr);
        for (int g = 0; g < (int)core->config->group_count; g++) {
                uint8_t from = group_owner(core, g), next = predict_target_node(core, to, g, lost, &why);
                bool wanted =
                        to[g].reason != PLACEMENT_DISABLED && to[g].reason != PLACEMENT_DEPENDENCY_STOPPED;
                if (from == NODE_NONE || !(lost & 1ULL << from) || !wanted)
                        continue;
                if (next == NODE_NONE)
                        stopped |= 1ULL << g;
                else
                        *ret_next |= 1ULL << next;
        }
        return stopped;
}

static void describe_stopped_groups(const struct core *core, uint64_t lost, uint64_t stopped, char *text,
                                    size_t size)
{
        int node = __builtin_ctzll(lost), other = 63 - __builtin_clzll(lost),
            group = __builtin_ctzll(stopped), count = __builtin_popcountll(stopped);
        size_t n = strlen(text);

        n += text_format(text + n, size - n, "%sif %s", n ? "; " : "", core->config->node[node].name);
        if (other != node)
                n += text_format(text + n, size - n, " and %s", core->config->node[other].name);
        n += text_format(text + n, size - n, " %s, %s", other == node ? "fails" : "fail",
                         core->config->group[group].name);
        if (count > 1)
                text_format(text + n, size - n, " and %d more group%s stop", count - 1,
                            count == 2 ? "" : "s");
        else
                text_format(text + n, size - n, " stops");
}

void core_describe_groups_at_risk(const struct core *core, int failures, char *text, size_t size)
{
        uint64_t owners = 0, next[NODES_MAX] = {0}, none, stopped;
        uint8_t nodes = (uint8_t)core->config->node_count;
        instant now = instant_now();

        text[0] = '\0';
        for (int g = 0; g < (int)core->config->group_count; g++) {
                uint8_t owner = group_owner(core, g);
                /* Simulate only the failure of owners that are online. An offline owner has already
                 * failed. */
                if (owner != NODE_NONE && !core_is_offline(core, owner, now))
                        owners |= 1ULL << owner;
        }
        for (uint8_t i = 0; failures > 0 && i < nodes; i++)
                if (owners & 1ULL << i && (stopped = groups_stopped_by_failure(core, 1ULL << i, &next[i])))
                        describe_stopped_groups(core, 1ULL << i, stopped, text, size);
        for (uint8_t i = 0; failures > 1 && i < nodes; i++)
                for (uint8_t k = 0; k < nodes && !text[0]; k++)
                        if (next[i] & 1ULL << k &&
                            (stopped = groups_stopped_by_failure(core, 1ULL << i | 1ULL << k, &none)))
                                describe_stopped_groups(core, 1ULL << i | 1ULL << k, stopped, text, size);
}
