/* Verifies that the replica settings of a database name its own nodes and leave enough nodes for a primary
 * and its replicas. Called by judge_copies(). */
#include "config/validate/resource/replica_settings.h"

#include "config/validate/constraints.h"
#include "config/resource/replicas.h"

#include <string.h>

static void judge_members(struct tree *t, const struct config *c, const struct config_group *g,
                          const struct config_resource *database)
{
        for (size_t i = 0; i < config_as_database(database)->replica_count; i++) {
                const struct config_replica *e = &config_as_database(database)->replica[i];

                if (!memchr(g->node, config_find_node(c, e->node), g->node_count))
                        tree_mistake(
                                t, database->place,
                                "%s %s: '%s' names %s, which has no replica because it is not a node of group %s; "
                                "add %s to the group's 'nodes' setting",
                                resource_kind_name(database->kind), database->name,
                                e->delay.us       ? "delay"
                                : e->asynchronous ? "asynchronous"
                                                  : "never-promote",
                                e->node, g->name, e->node);
        }
}

/* Rejects a node of the group `reader` whose replica has a `delay` of at least the group's `lag`. That
 * replica would always lag too much, so the group could never run on the node. */
static void judge_reader(struct tree *t, const struct config *c, const struct config_group *reader,
                         const struct config_resource *database)
{
        for (size_t i = 0; i < reader->node_count; i++) {
                const char *node = c->node[reader->node[i]].name;
                span delay = config_replica_on(database, node).delay;

                if (delay.us != 0 && delay.us >= reader->lag.us)
                        tree_mistake(
                                t, judge_place(t, reader, "reads"),
                                "group %s: the replica of %s on %s is delayed too much for this group to use; set "
                                "the group's 'lag' higher than the replica's 'delay', or remove %s from the "
                                "group's 'nodes' setting",
                                reader->name, reader->reads, node, node);
        }
}

void judge_replicas(struct tree *t, const struct config *c, const struct config_group *g,
                    const struct config_resource *database)
{
        const char *kind = resource_kind_name(database->kind);
        size_t promotable = 0, synchronous = 0;

        judge_members(t, c, g, database);
        for (size_t i = 0; i < g->node_count; i++) {
                struct config_replica e = config_replica_on(database, c->node[g->node[i]].name);

                promotable += !e.never_promote;
                synchronous += !e.asynchronous;
        }
        if (promotable == 0 && g->node_count > 0)
                tree_mistake(
                        t, database->place,
                        "%s %s: no node of group %s could be the primary; remove at least one node from the "
                        "settings 'asynchronous', 'delay' and 'never-promote'",
                        kind, database->name, g->name);
        else if (config_as_database(database)->synchronous_strict && synchronous < 2)
                tree_mistake(
                        t, database->place,
                        "%s %s: with synchronous-strict = yes, no commit could ever complete, because group %s has "
                        "no node for a synchronous replica; add a node that is not asynchronous, or remove 'synchronous-strict'",
                        kind, database->name, g->name);
        for (size_t i = 0; i < c->group_count; i++)
                if (strcmp(c->group[i].reads, g->name) == 0)
                        judge_reader(t, c, &c->group[i], database);
}
