/* Validates the group settings `with`, `apart`, `after` and `everywhere`, and calls the other validations of
 * placement. Called by config_validate(). */
#include "config/validate/constraints.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/cluster_settings.h"
#include "config/resource/mac.h"
#include "config/schema/schema.h"
#include "config/validate/capacity.h"
#include "config/validate/failure_actions.h"
#include "config/validate/freeze.h"
#include "config/validate/live_migration.h"
#include "config/validate/read_replicas.h"

#include <stdlib.h>
#include <string.h>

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

static bool group_has_node(const struct cluster_group *g, uint8_t node)
{
        return memchr(g->node, node, g->node_count) != NULL;
}

/* Validation of the group names that constraints refer to. */

void config_validate_group_names(struct config_tree *t, const struct config *c, const struct config_group *g,
                                 const char *word, char *const *names)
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
                                            (char *const[]){*name, NULL});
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
                bool shared = false;
                if (!(own->with & 1ULL << o))
                        continue;
                for (uint8_t i = 0; i < own->node_count; i++)
                        shared |= group_has_node(&s->group[o], own->node[i]);
                if (!shared)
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
                return r->warm ? NULL
                               : "it must stop before the other node starts; set 'warm = yes', or run it in a group with 'everywhere = yes'";
        if (r->address.provider.type != PROVIDER_NONE || r->address.bgp.daemon)
                return "the network routes it to one node, so the nodes cannot pass its packets to each other";
        if (config_has_virtual_mac(r))
                return "it has a virtual MAC address";
        return r->address.route_count || r->address.table ? "its routes cannot stay on the former node"
                                                          : NULL;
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
                                                             : NULL;
        if (why)
                config_error(t, place,
                             "group %s: keep-connections cannot be used, because %s; remove the setting",
                             g->name, why);
}

void config_validate_constraints(struct config_tree *t, const struct config *c)
{
        struct cluster_settings *s = config_xcalloc(1, sizeof(*s));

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
        free(s);
}
