/* Predicts the effects of `haven apply` on the groups by simulating their placement under the old and the new
 * configuration. */
#include "tools/admin/change/effects.h"

#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/cluster_settings.h"
#include "config/output/diff.h"
#include "config/parser/syntax_tree.h"
#include "tools/cli/failure_simulation.h"

#include <stdlib.h>

static void save_no_failure_case(void *user, const struct prove_scenario *scenario)
{
        if (scenario->failed_count == 0)
                *(struct prove_scenario *)user = *scenario;
}

/* Computes where the groups run when all nodes are online. */
static void compute_healthy_placement(const struct config *c, struct prove_scenario *ret_case)
{
        struct cluster_settings *settings = config_xcalloc(1, sizeof(*settings));

        config_to_cluster_settings(c, settings);
        settings->arbiter = c->node_count % 2 ? CLUSTER_ARBITER_ABSENT : CLUSTER_ARBITER_WEAK;
        prove_simulate_failures(settings, save_no_failure_case, ret_case);
        free(settings);
}

static const char *preferred_node(const struct config *c, const struct prove_scenario *placed, int group)
{
        return placed->running_on[group] ? c->node[__builtin_ctzll(placed->running_on[group])].name : "";
}

static const char *find_group_owner(const json_t *status, const char *group)
{
        const json_t *groups = json_object_get(status, "groups");

        for (size_t i = 0; i < json_array_size(groups); i++)
                if (strcmp(json_get_string(json_array_get(groups, i), "name"), group) == 0)
                        return json_get_string(json_array_get(groups, i), "node");
        return "";
}

static void add_effect(json_t *effects, const char *group, const char *effect, json_t *text)
{
        json_array_append_new(effects,
                              json_pack("{s:s, s:s, s:o}", "group", group, "effect", effect, "text", text));
}

/* Returns whether the groups differ only in independent resources, or in which resources are independent. */
static bool changes_only_independent_resources(const struct config_group *a, const struct config_group *b)
{
        if (a->resource_count != b->resource_count)
                return false;
        for (size_t i = 0; i < a->resource_count; i++) {
                const struct config_resource *x = &a->resource[i], *y = &b->resource[i];
                struct config_resource switched = *x;
                switched.optional = y->optional;
                switched.stopped = y->stopped;
                if (!config_resource_equal(&switched, y) &&
                    !(config_resource_is_independent(x) && config_resource_is_independent(y)))
                        return false;
        }
        return true;
}

static json_t *describe_restart(const json_t *resources, bool alone)
{
        char text[1024] = "";
        size_t used = 0;

        if (json_array_size(resources) == 0)
                return json_string(
                        "can restart resources, because their order or their replication settings change");
        for (size_t i = 0; i < json_array_size(resources); i++)
                used += text_format(text + used, sizeof(text) - used, "%s%s", i ? ", " : "",
                                    json_string_value(json_array_get(resources, i)));
        return json_sprintf("starts, stops or restarts %s%s", text,
                            alone ? "; its other resources keep running"
                                  : ", and can restart the resources that are listed later");
}

static bool has_only_addresses(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind != RESOURCE_ADDRESS)
                        return false;
        return true;
}

/* Returns whether a restart of `first` includes `g`, which starts after it. */
static bool restarts_with(const struct admin_session *s, const struct config_group *g,
                          const struct config_group *first)
{
        return text_is_listed(first->name, g->restart_with) || g->everywhere || first->everywhere ||
               strcmp(find_group_owner(s->status, g->name), find_group_owner(s->status, first->name)) == 0;
}

/* Returns a changed group whose restart includes `g`, or NULL. `seen` has the groups that have been examined. */
static const char *find_restart_cause(const struct admin_session *s, const struct config *fresh,
                                      const json_t *changed, const struct config_group *g, uint64_t *seen)
{
        for (char *const *name = g->after; name && *name; name++) {
                int i = config_find_group(fresh, *name), old = config_find_group(s->config, *name);
                if (i < 0 || old < 0 || *seen >> i & 1 || !restarts_with(s, g, &fresh->group[i]))
                        continue;
                *seen |= 1ULL << i;
                if (json_object_get(changed, *name) &&
                    !changes_only_independent_resources(&s->config->group[old], &fresh->group[i]) &&
                    !(has_only_addresses(&s->config->group[old]) && has_only_addresses(&fresh->group[i])))
                        return *name;
                const char *cause = find_restart_cause(s, fresh, changed, &fresh->group[i], seen);
                if (cause)
                        return cause;
        }
        return NULL;
}

json_t *admin_predict_effects(const struct admin_session *s, const struct config *fresh,
                              const json_t *changed)
{
        struct prove_scenario *placed = config_xcalloc(2, sizeof(*placed));
        json_t *effects = json_array();

        compute_healthy_placement(s->config, &placed[0]);
        compute_healthy_placement(fresh, &placed[1]);
        for (int i = 0; i < (int)fresh->group_count; i++) {
                const struct config_group *g = &fresh->group[i];
                int old = config_find_group(s->config, g->name);
                const char *owner = g->everywhere ? "" : find_group_owner(s->status, g->name),
                           *best = preferred_node(fresh, &placed[1], i);
                int node = owner[0] ? config_find_node(fresh, owner) : -1;
                const json_t *resources = json_object_get(changed, g->name);
                const char *cause = has_only_addresses(g)
                                            ? NULL
                                            : find_restart_cause(s, fresh, changed, g, &(uint64_t){0});

                if (old < 0)
                        add_effect(effects, g->name, "added", json_string("is added"));
                else if (owner[0] && (node < 0 || !memchr(g->node, node, g->node_count)))
                        add_effect(effects, g->name, "moves", json_sprintf("moves away from %s", owner));
                else if (owner[0] && best[0] && g->policy.failback != FAILBACK_MANUAL &&
                         strcmp(best, owner) != 0 &&
                         strcmp(best, preferred_node(s->config, &placed[0], old)) != 0)
                        add_effect(effects, g->name, "moves",
                                   json_sprintf("moves from %s to %s if that node is eligible", owner, best));
                else if (resources)
                        add_effect(effects, g->name, "restarts",
                                   describe_restart(resources, changes_only_independent_resources(
                                                                       &s->config->group[old], g)));
                else if (cause)
                        add_effect(effects, g->name, "restarts",
                                   json_sprintf("can restart, because it starts after group %s", cause));
                else
                        add_effect(effects, g->name, "stays", json_string("is not interrupted"));
        }
        for (size_t i = 0; i < s->config->group_count; i++)
                if (config_find_group(fresh, s->config->group[i].name) < 0)
                        add_effect(effects, s->config->group[i].name, "removed", json_string("is removed"));
        free(placed);
        return effects;
}
