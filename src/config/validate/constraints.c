/* Validates a group's placement constraints and its policies for failures, freezing, live migration and read
 * replicas. Called by config_validate(). */
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/cluster_settings.h"
#include "config/config.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/freeze.h"
#include "config/resource/mac.h"
#include "config/schema/schema.h"
#include "config/strict.h"
#include "config/validate/validate.h"

#include <string.h>

/* --- Capacity --- */

/* Compares the load of groups with the capacity of nodes, and limits the number of virtual IPs per node.
 * Called by config_validate_constraints(). */

static bool group_has_node(const struct cluster_group *g, uint8_t node)
{
        return memchr(g->node, node, g->node_count) != nullptr;
}

/* Validation of the groups' `load` against the nodes' `capacity`. */

/* Returns the node's capacity minus the load of its `everywhere` groups. */
static int64_t remaining_capacity(const struct cluster_settings *s, uint8_t node)
{
        int64_t left = s->capacity[node];

        for (uint8_t g = 0; g < s->group_count; g++)
                if (s->group[g].everywhere && group_has_node(&s->group[g], node))
                        left -= s->group[g].policy.load;
        return left;
}

static void validate_node_capacities(struct config_tree *t, const struct config *c,
                                     const struct cluster_settings *s)
{
        for (uint8_t i = 0; i < s->node_count; i++)
                if (s->capacity[i] && remaining_capacity(s, i) < 0)
                        config_error(
                                t, c->node[i].place,
                                "node %s: capacity %u is less than %lld, the total load of the groups that "
                                "always run on this node (everywhere = yes); increase the node's 'capacity' "
                                "or decrease the 'load' of those groups",
                                s->node_name[i], s->capacity[i],
                                (long long)s->capacity[i] - (long long)remaining_capacity(s, i));
}

/* Returns the bit set of `g` and all groups that must run on the same node as `g`. So that callers process
 * each such set once, returns 0 unless `g` is the group with the lowest index in its set. Also returns 0 for
 * an `everywhere` group. */
static uint64_t colocated_groups_if_first(const struct cluster_settings *s, uint8_t g)
{
        uint64_t unit = s->group[g].with | 1ULL << g;

        return s->group[g].everywhere || unit & ((1ULL << g) - 1) ? 0 : unit;
}

static bool can_node_run_groups(const struct cluster_settings *s, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1)
                if (!group_has_node(&s->group[__builtin_ctzll(unit)], node))
                        return false;
        return true;
}

static long long total_load(const struct cluster_settings *s, uint64_t unit)
{
        long long load = 0;

        for (; unit; unit &= unit - 1)
                load += s->group[__builtin_ctzll(unit)].policy.load;
        return load;
}

static void validate_group_load(struct config_tree *t, const struct config *c,
                                const struct cluster_settings *s, uint8_t g)
{
        uint64_t unit = colocated_groups_if_first(s, g);
        long long load = total_load(s, unit), maximum = -1;

        for (uint8_t i = 0; i < s->node_count && unit; i++) {
                if (!can_node_run_groups(s, unit, i))
                        continue;
                if (s->capacity[i] == 0)
                        return;
                if (remaining_capacity(s, i) > maximum)
                        maximum = remaining_capacity(s, i);
        }
        if (maximum >= 0 && load > maximum)
                config_error(
                        t, config_setting_location(t, &c->group[g], "load"),
                        "group %s%s: load %lld exceeds the available capacity of every eligible node (at most "
                        "%lld); decrease the group's 'load' or increase the 'capacity' of a node",
                        s->group[g].name, unit & (unit - 1) ? " and the groups that run with it" : "", load,
                        maximum);
}

/* Validation of the number of virtual IPs per node. */

static size_t count_vips(const struct config *c, uint64_t unit)
{
        size_t n = 0;

        for (; unit; unit &= unit - 1) {
                const struct config_group *g = &c->group[__builtin_ctzll(unit)];
                for (size_t i = 0; i < g->resource_count; i++)
                        n += g->resource[i].kind == RESOURCE_ADDRESS;
        }
        return n;
}

#define TOTAL_VIPS_MAX (GROUPS_MAX * RESOURCES_MAX)
#define LOAD_INFINITE  INT64_MAX

/* Returns the largest number of virtual IPs that the node could hold when other nodes fail. This is a
 * knapsack problem: choose the groups with the most addresses whose total load fits the node's capacity.
 * Groups that must run together are chosen as one item. `apart` constraints are ignored. */
static size_t max_vips_on_node(const struct config *c, const struct cluster_settings *s, uint8_t node)
{
        /* least[n] is the smallest total load of any choice of groups that has exactly n addresses. */
        int64_t minimum[TOTAL_VIPS_MAX + 1] = {0};
        int64_t remaining = s->capacity[node] ? remaining_capacity(s, node) : LOAD_INFINITE - 1;
        size_t all = 0;

        for (size_t n = 1; n <= TOTAL_VIPS_MAX; n++)
                minimum[n] = LOAD_INFINITE;
        for (uint8_t g = 0; g < s->group_count; g++) {
                uint64_t unit = colocated_groups_if_first(s, g);
                size_t more = count_vips(c, unit);
                if (more == 0 || !can_node_run_groups(s, unit, node))
                        continue;
                all += more;
                for (size_t n = all; n >= more; n--)
                        if (minimum[n - more] != LOAD_INFINITE &&
                            minimum[n - more] + total_load(s, unit) < minimum[n])
                                minimum[n] = minimum[n - more] + total_load(s, unit);
        }
        while (all > 0 && minimum[all] > remaining)
                all--;
        return all;
}

static void validate_vip_limit(struct config_tree *t, const struct config *c,
                               const struct cluster_settings *s)
{
        for (uint8_t i = 0; i < s->node_count; i++) {
                size_t maximum = max_vips_on_node(c, s, i);
                if (config_is_strict() && maximum > VIRTUAL_IPS_MAX)
                        config_error(
                                t, c->node[i].place,
                                "node %s could receive %zu virtual IPs when other nodes fail, but the maximum per "
                                "node is %d; remove the node from the 'nodes' setting of some groups, or set the "
                                "node's 'capacity' so that it runs fewer groups",
                                s->node_name[i], maximum, VIRTUAL_IPS_MAX);
        }
}

/* Validates that the nodes have enough capacity for the load and the virtual IPs that they may receive.
 * `s` must be the result of config_to_cluster_settings() for `c`. */
static void config_validate_capacity(struct config_tree *t, const struct config *c,
                                     const struct cluster_settings *s)
{
        validate_node_capacities(t, c, s);
        for (uint8_t g = 0; g < s->group_count; g++)
                validate_group_load(t, c, s, g);
        validate_vip_limit(t, c, s);
}

/* --- Constraints --- */

bool config_groups_share_node(const struct config_group *a, const struct config_group *b)
{
        for (size_t i = 0; i < a->node_count; i++)
                if (memchr(b->node, a->node[i], b->node_count))
                        return true;
        return false;
}

struct config_location config_setting_location(const struct config_tree *t, const struct config_group *g,
                                               const char *word)
{
        for (size_t i = 0; i < t->root->child_count; i++) {
                const struct config_entry *e = t->root->child[i];
                if (e->place.file != g->place.file || e->place.line != g->place.line)
                        continue;
                const struct config_entry *w = config_entry_find(e, word);
                return w ? w->place : g->place;
        }
        return g->place;
}

/* Validation of the group names that constraints refer to. */

/* Reports each entry of `names` that is not a group. `word` is the setting of `g` that lists the names. */
static void config_validate_group_names(struct config_tree *t, const struct config *c,
                                        const struct config_group *g, const char *word, char *const *names)
{
        const char *known[GROUPS_MAX];

        for (size_t i = 0; i < c->group_count; i++)
                known[i] = c->group[i].name;
        for (; names && *names; names++) {
                if (config_find_group(c, *names) >= 0)
                        continue;
                const char *suggestion = config_suggest_spelling(*names, known, c->group_count);
                config_error(t, config_setting_location(t, g, word),
                             "group %s: the '%s' setting refers to the unknown group '%s'%s%s%s", g->name,
                             word, *names, suggestion ? "; did you mean " : "", suggestion ? suggestion : "",
                             suggestion ? "?" : "");
        }
}

/* Reports unknown groups in `after`. That list also contains the groups from `restart-with`, so each error
 * names the setting in which the user wrote the group. */
static void validate_start_order_names(struct config_tree *t, const struct config *c,
                                       const struct config_group *g)
{
        for (char *const *name = g->after; name && *name; name++)
                config_validate_group_names(t, c, g,
                                            text_is_listed(*name, g->restart_with) ? "restart-with" : "after",
                                            (char *const[]){*name, nullptr});
}

/* The settings `with` and `apart`. */

static void validate_colocation(struct config_tree *t, const struct config *c,
                                const struct cluster_settings *s, uint8_t g)
{
        const struct config_group *group = &c->group[g];
        struct config_location place = config_setting_location(t, group, "with");
        const struct cluster_group *own = &s->group[g];
        for (char *const *name = group->apart; name && *name; name++) {
                int o = config_find_group(c, *name);
                if (o >= 0 && own->with & 1ULL << o)
                        config_error(
                                t, config_setting_location(t, group, "apart"),
                                "group %s has contradictory constraints: it must run on the same node as "
                                "group %s ('with', directly or through other groups) and also on a different "
                                "node ('apart'); remove one of the constraints",
                                group->name, *name);
        }
        for (uint8_t o = 0; own->inherits_placement && o < s->group_count; o++) {
                if (own->with & 1ULL << o && !config_groups_share_node(group, &c->group[o]))
                        config_error(
                                t, place,
                                "group %s must run with group %s, but they have no node in common; add the same "
                                "node to the 'nodes' setting of both groups",
                                group->name, c->group[o].name);
        }
        for (uint64_t colocated = own->with_everywhere; colocated; colocated &= colocated - 1) {
                const struct cluster_group *o = &s->group[__builtin_ctzll(colocated)];
                for (uint8_t i = 0; i < own->node_count; i++)
                        if (!group_has_node(o, own->node[i]))
                                config_error(
                                        t, place,
                                        "group %s must run with group %s, which is not allowed to run on node %s; add "
                                        "that node to the second group's 'nodes' setting, or remove it from the first "
                                        "group's",
                                        group->name, o->name, s->node_name[own->node[i]]);
        }
}

static void validate_anti_colocation(struct config_tree *t, const struct config *c,
                                     const struct cluster_settings *s, uint8_t g)
{
        const struct cluster_group *own = &s->group[g];

        for (uint64_t apart = own->apart >> g << g; apart; apart &= apart - 1) {
                uint8_t o = (uint8_t)__builtin_ctzll(apart);
                if (own->node_count == 1 && s->group[o].node_count == 1 &&
                    own->node[0] == s->group[o].node[0])
                        config_error(
                                t, config_setting_location(t, &c->group[g], "apart"),
                                "groups %s and %s must run on different nodes ('apart'), but both are "
                                "limited to the same node; add another node to the 'nodes' setting of one of "
                                "the groups",
                                own->name, s->group[o].name);
        }
}

/* The setting `after`. */

struct cycle_search {
        const struct cluster_settings *s;
        uint8_t path[GROUPS_MAX];
        size_t length;
        uint64_t seen;
};

/* Searches depth-first along the start order constraints (`after`) for a path from group `g` back to group
 * `root`. Returns true if there is a cycle, which `path` then holds. */
static bool find_cycle(struct cycle_search *c, uint8_t root, uint8_t g)
{
        c->path[c->length++] = g;
        for (uint64_t after = c->s->group[g].after; after; after &= after - 1) {
                uint8_t next = (uint8_t)__builtin_ctzll(after);
                if (next == root)
                        return true;
                if (c->seen & 1ULL << next)
                        continue;
                c->seen |= 1ULL << next;
                if (find_cycle(c, root, next))
                        return true;
        }
        c->length--;
        return false;
}

/* Reports a cycle in the start order. Each cycle is reported once, for its alphabetically first group. */
static void validate_start_order(struct config_tree *t, const struct config *c,
                                 const struct cluster_settings *s, uint8_t g)
{
        struct cycle_search circle = {.s = s, .seen = 1ULL << g};
        char text[256];
        size_t n = 0;

        if (!find_cycle(&circle, g, g))
                return;
        for (size_t i = 0; i < circle.length; i++)
                if (circle.path[i] < g)
                        return;
        for (size_t i = 1; i < circle.length && n < sizeof(text); i++)
                n += (size_t)snprintf(text + n, sizeof(text) - n, "%s, which starts after ",
                                      c->group[circle.path[i]].name);
        text[n < sizeof(text) ? n : sizeof(text) - 1] = '\0';
        config_error(t, config_setting_location(t, &c->group[g], "after"),
                     "circular start order: group %s starts after %s%s; remove one of the 'after' settings",
                     c->group[g].name, n ? text : "", c->group[g].name);
}

/* The setting `everywhere`. */

static void validate_everywhere_group(struct config_tree *t, const struct config *c,
                                      const struct cluster_settings *s, uint8_t g)
{
        const struct config_group *group = &c->group[g];

        if (!group->everywhere)
                return;
        for (size_t i = 0; i < group->resource_count; i++)
                if (group->resource[i].kind == RESOURCE_ADDRESS)
                        config_error(
                                t, group->resource[i].place,
                                "address %s: a virtual IP can be active on only one node, but group %s runs on "
                                "all of its nodes (everywhere = yes); move the address to a separate group, and "
                                "set with = {%s} in that group; in a routed network, use an 'anycast' resource "
                                "to serve one address from all nodes",
                                group->resource[i].name, group->name, group->name);
        if (group->exclusive == EXCLUSIVE_DATA)
                config_error(t, config_setting_location(t, group, "exclusive"),
                             "group %s: exclusive = data lets the group run on only one node at a time, "
                             "whereas everywhere = yes runs it on all of its nodes; remove one of the two "
                             "settings",
                             group->name);
        if (s->group[g].inherits_placement)
                config_error(
                        t, config_setting_location(t, group, "with"),
                        "group %s runs on all of its nodes (everywhere = yes), so its 'with' setting "
                        "cannot tie it to the node of group %s; remove that setting, and set with = {%s} "
                        "in group %s instead",
                        group->name, group->with[0], group->name, group->with[0]);
        if (s->group[g].apart)
                config_error(
                        t, config_setting_location(t, group, "apart"),
                        "group %s runs on all of its nodes (everywhere = yes), so 'apart' cannot keep it away from group %s; remove the 'apart' setting. To separate the two groups, give them 'nodes' lists that have no node in common",
                        group->name, c->group[__builtin_ctzll(s->group[g].apart)].name);
}

/* Returns why the connections of a group with this resource cannot be kept, or NULL. */
static const char *find_obstacle_to_keeping(const struct config_resource *r)
{
        if (r->kind != RESOURCE_ADDRESS)
                return r->warm ? nullptr
                               : "it must stop before the other node starts; set 'warm = yes', or run it in a group with 'everywhere = yes'";
        if (r->address.provider.type != PROVIDER_NONE || r->address.bgp.daemon)
                return "the network routes it to one node, so the nodes cannot pass its packets to each other";
        if (config_has_virtual_mac(r))
                return "it has a virtual MAC address";
        return r->address.route_count || r->address.table ? "its routes cannot stay on the former node"
                                                          : nullptr;
}

static void validate_kept_connections(struct config_tree *t, const struct config *c,
                                      const struct config_group *g)
{
        bool has_address = false;

        if (g->policy.keep_connections.us == 0)
                return;
        struct config_location place = config_setting_location(t, g, "keep-connections");
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                has_address |= r->kind == RESOURCE_ADDRESS;
                if (find_obstacle_to_keeping(r))
                        config_error(t, place,
                                     "group %s: keep-connections cannot be used with %s %s, because %s",
                                     g->name, config_resource_type_name(r->kind), r->name,
                                     find_obstacle_to_keeping(r));
        }
        const char *why = g->everywhere                      ? "the group runs on all of its nodes"
                          : !has_address                     ? "the group has no virtual IP"
                          : c->gate == LEASE_GATE_POLICY_OFF ? "the cluster has 'gate = off'"
                                                             : nullptr;
        if (why)
                config_error(t, place,
                             "group %s: keep-connections cannot be used, because %s; remove the setting",
                             g->name, why);
}

/* Rejects failure actions and instance limits that a group cannot support. */

static void require_fence_devices(struct config_tree *t, const struct config *c, const struct config_group *g,
                                  const char *word)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (!config_can_fence(c, g->node[i])) {
                        config_error(
                                t, config_setting_location(t, g, word),
                                "group %s has %s = fence, but no fence device can power off node %s; add a fence section for that node",
                                g->name, word, c->node[g->node[i]].name);
                        return;
                }
}

static void config_validate_failure_actions(struct config_tree *t, const struct config *c,
                                            const struct config_group *g)
{
        struct config_location place = config_setting_location(t, g, "on-failure");
        const char *action = schema_failure_actions[g->policy.on_failure];

        if (g->policy.on_failure == ON_FAILURE_FENCE)
                require_fence_devices(t, c, g, "on-failure");
        if (g->policy.on_stop_failure == STOP_FAILURE_FENCE)
                require_fence_devices(t, c, g, "on-stop-failure");
        if (g->policy.on_failure > ON_FAILURE_MOVE && config_replicated_resource(g))
                config_error(
                        t, place,
                        "group %s cannot have on-failure = %s, because a group with replicated data always fails over when its primary fails; use restart or move",
                        g->name, action);
        if (g->everywhere &&
            (g->policy.on_failure == ON_FAILURE_BLOCK || g->policy.on_failure == ON_FAILURE_FENCE))
                config_error(
                        t, place,
                        "group %s cannot have on-failure = %s, because it runs on all of its nodes (everywhere = yes); use restart, stop, ignore or standby",
                        g->name, action);
}

/* Validates the case in which the `restart-with` setting of `g` names an `everywhere` group. `g` then
 * restarts together with the instance of that group on its own node. Every node of `g` must therefore run
 * such an instance. */
static void validate_restart_dependencies(struct config_tree *t, const struct config *c,
                                          const struct config_group *g)
{
        for (char *const *name = g->restart_with; name && *name; name++) {
                int index = config_find_group(c, *name);
                if (index < 0 || !c->group[index].everywhere)
                        continue;
                const struct config_group *provider = &c->group[index];
                bool local = provider->policy.instances == 0;
                for (size_t i = 0; i < g->node_count; i++)
                        local = local && memchr(provider->node, g->node[i], provider->node_count);
                if (!local)
                        config_error(
                                t, config_setting_location(t, g, "restart-with"),
                                "group %s cannot restart with group %s, which has everywhere = yes but might not "
                                "run on every node of group %s; use 'after' instead of 'restart-with'",
                                g->name, *name, g->name);
        }
}

static void config_validate_instances(struct config_tree *t, const struct config *c,
                                      const struct config_group *g)
{
        struct config_location place = config_setting_location(t, g, "instances");

        validate_restart_dependencies(t, c, g);
        if (g->policy.instances && !g->everywhere)
                config_error(t, place,
                             "group %s: the 'instances' setting applies only to a group that runs on several "
                             "nodes at once; add everywhere = yes, or remove 'instances'",
                             g->name);
        for (size_t i = 0; g->policy.instances && i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_GLUSTER)
                        config_error(
                                t, place,
                                "group %s: the GlusterFS volume %s keeps a replica on every node of the group, so the group must run on all of them; remove the 'instances' setting",
                                g->name, g->resource[i].name);
        for (char *const *name = g->with; name && *name; name++) {
                int other = config_find_group(c, *name);
                if (other >= 0 && c->group[other].policy.instances)
                        config_error(
                                t, config_setting_location(t, g, "with"),
                                "group %s cannot run with group %s, which the 'instances' setting limits to some "
                                "of its nodes; use 'after' instead of 'with', or remove 'instances'",
                                g->name, *name);
        }
}

/* Warns of freeze settings that cannot work. */

#define REASON_SIZE 256

/* Returns whether the group itself cannot be frozen in this cluster, and describes the cause in `text`. */
static bool find_own_freeze_blocker(const struct config *c, const struct config_group *g, char *text,
                                    size_t size)
{
        bool weak = !config_arbiter_is_strong(c->arbiter.type) && c->node_count % 2 == 0;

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

/* `s` holds the groups of `c`, and `group` is an index into both. */
static void config_validate_freeze(struct config_tree *t, const struct config *c,
                                   const struct cluster_settings *s, uint8_t group)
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

/* Rejects `live-migration` in groups that cannot be migrated while they run. */

/* Returns the name of a group that prevents the live migration of `g`, or NULL. Such a group must start
 * before `g` (`after`), must run on the same node (`with`), and runs on only one node at a time. */
static const char *find_blocking_dependency(const struct config *c, const struct config_group *g)
{
        for (char *const *name = g->after; name && *name; name++) {
                int i = config_find_group(c, *name);
                if (i >= 0 && !c->group[i].everywhere &&
                    (text_is_listed(*name, g->with) || text_is_listed(g->name, c->group[i].with)))
                        return *name;
        }
        return nullptr;
}

static void validate_migratable_resource(struct config_tree *t, const struct config *c,
                                         const struct config_group *g, const struct config_resource *r)
{
        const char *provider = find_blocking_dependency(c, g);

        if (config_as_ocf(r)->promotable || g->everywhere)
                config_error(
                        t, r->place,
                        "ocf %s: a resource that runs on all nodes cannot be migrated; remove 'live-migration' or '%s'",
                        r->name, config_as_ocf(r)->promotable ? "promotable" : "everywhere");
        else if (g->resource_count > 1)
                config_error(
                        t, r->place,
                        "ocf %s: live-migration = yes requires that group %s has no other resource; put the others in a separate group, and see haven-agents(5)",
                        r->name, g->name);
        else if (g->exclusive != EXCLUSIVE_DATA)
                config_error(
                        t, r->place,
                        "ocf %s: live-migration = yes requires exclusive = data; remove 'exclusive' from group %s",
                        r->name, g->name);
        else if (provider)
                config_error(
                        t, r->place,
                        "ocf %s cannot be migrated live, because it needs group %s, which runs on only one node at a time; give that group everywhere = yes, or remove 'live-migration'",
                        r->name, provider);
}

static void config_validate_migration(struct config_tree *t, const struct config *c,
                                      const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (config_as_ocf(&g->resource[i])->live_migration)
                        validate_migratable_resource(t, c, g, &g->resource[i]);
}

/* Verifies that `reads` names a replicated database with a replica on each of the group's nodes. */

/* Returns the database group that `reads` names. Reports an error and returns NULL if there is no suitable
 * group. */
static const struct config_group *find_database_group(struct config_tree *t, const struct config *c,
                                                      const struct config_group *group)
{
        char *names[] = {(char *)group->reads, nullptr};
        int o = config_find_group(c, group->reads);

        config_validate_group_names(t, c, group, "reads", names);
        if (o < 0)
                return nullptr;
        if (!config_replicated_resource(&c->group[o])) {
                config_error(
                        t, config_setting_location(t, group, "reads"),
                        "group %s: reads = %s names a group that has no replicated database; 'reads' must "
                        "name a group that has a postgresql, mariadb or mysql resource",
                        group->name, group->reads);
                return nullptr;
        }
        if (resource_kind_uses_drbd(config_replicated_resource(&c->group[o])->kind)) {
                config_error(t, config_setting_location(t, group, "reads"),
                             "group %s: reads = %s requires a readable database replica, but the replica of "
                             "%s %s is not readable; remove the 'reads' setting",
                             group->name, group->reads,
                             config_resource_type_name(config_replicated_resource(&c->group[o])->kind),
                             config_replicated_resource(&c->group[o])->name);
                return nullptr;
        }
        return &c->group[o];
}

static void config_validate_read_replicas(struct config_tree *t, const struct config *c,
                                          const struct cluster_settings *s, uint8_t g)
{
        const struct config_group *group = &c->group[g], *read;
        struct config_location place = config_setting_location(t, group, "reads");

        if (!group->reads[0]) {
                if (config_setting_location(t, group, "lag").line != group->place.line)
                        config_error(
                                t, config_setting_location(t, group, "lag"),
                                "group %s: 'lag' (the maximum replication lag) applies only to a group that "
                                "reads from a database replica; add the 'reads' setting or remove 'lag'",
                                group->name);
                return;
        }
        read = find_database_group(t, c, group);
        if (!read)
                return;
        for (size_t i = 0; i < group->node_count; i++)
                if (!memchr(read->node, group->node[i], read->node_count))
                        config_error(
                                t, place,
                                "group %s: reads = %s names a group that has no replica on %s; remove that node "
                                "from the 'nodes' setting of this group",
                                group->name, read->name, c->node[group->node[i]].name);
        if (group->everywhere)
                config_error(
                        t, place,
                        "group %s: the 'reads' setting cannot be combined with everywhere = yes, which runs "
                        "the group even where no replica is readable; remove one of the two settings",
                        group->name);
        if (read == group || s->group[g].with >> (read - c->group) & 1)
                config_error(
                        t, place,
                        "group %s: reads = %s places the group on a node with a replica, but a 'with' constraint places it on the node of the primary; remove either the 'reads' or the 'with' setting",
                        group->name, read->name);
}

void config_validate_constraints(struct config_tree *t, const struct config *c)
{
        auto_free struct cluster_settings *s = config_xcalloc(1, sizeof(*s));

        config_to_cluster_settings(c, s);
        if (!t->incomplete) {
                config_validate_capacity(t, c, s);
                for (uint8_t g = 0; g < s->group_count; g++) {
                        const struct config_group *group = &c->group[g];
                        config_validate_group_names(t, c, group, "with", group->with);
                        config_validate_group_names(t, c, group, "apart", group->apart);
                        config_validate_group_names(t, c, group, "stop-with", group->stop_with);
                        validate_start_order_names(t, c, group);
                        validate_colocation(t, c, s, g);
                        validate_anti_colocation(t, c, s, g);
                        validate_start_order(t, c, s, g);
                        validate_everywhere_group(t, c, s, g);
                        config_validate_read_replicas(t, c, s, g);
                        config_validate_failure_actions(t, c, group);
                        config_validate_freeze(t, c, s, g);
                        validate_kept_connections(t, c, group);
                        config_validate_migration(t, c, group);
                        config_validate_instances(t, c, group);
                }
        }
}
