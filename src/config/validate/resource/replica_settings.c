/* Verifies that the replica settings of a database name its own nodes and leave enough nodes for a primary
 * and its replicas. Called by config_validate_replication(). */
#include "config/validate/resource/replica_settings.h"

#include "config/resource/replicas.h"
#include "config/validate/constraints.h"

#include <string.h>

static void validate_replica_nodes(struct config_tree *t, const struct config *c,
                                   const struct config_group *g, const struct config_resource *database)
{
        for (size_t i = 0; i < config_as_database(database)->replica_count; i++) {
                const struct config_replica *e = &config_as_database(database)->replica[i];

                if (!memchr(g->node, config_find_node(c, e->node), g->node_count))
                        config_error(
                                t, database->place,
                                "%s %s: '%s' names %s, which has no replica because it is not a node of group %s; "
                                "add %s to the group's 'nodes' setting",
                                config_resource_type_name(database->kind), database->name,
                                e->delay.us       ? "delay"
                                : e->asynchronous ? "asynchronous"
                                                  : "never-promote",
                                e->node, g->name, e->node);
        }
}

/* Rejects a node of the group `reader` whose replica has a `delay` of at least the group's `lag`. That
 * replica would always lag too much, so the group could never run on the node. */
static void validate_reader_lag(struct config_tree *t, const struct config *c,
                                const struct config_group *reader, const struct config_resource *database)
{
        for (size_t i = 0; i < reader->node_count; i++) {
                const char *node = c->node[reader->node[i]].name;
                span delay = config_replica_for_node(database, node).delay;

                if (delay.us != 0 && delay.us >= reader->lag.us)
                        config_error(
                                t, config_setting_location(t, reader, "reads"),
                                "group %s: the replica of %s on %s is delayed too much for this group to use; set "
                                "the group's 'lag' higher than the replica's 'delay', or remove %s from the "
                                "group's 'nodes' setting",
                                reader->name, reader->reads, node, node);
        }
}

void config_validate_replicas(struct config_tree *t, const struct config *c, const struct config_group *g,
                              const struct config_resource *database)
{
        const char *kind = config_resource_type_name(database->kind);
        size_t promotable = 0, synchronous = 0;

        validate_replica_nodes(t, c, g, database);
        for (size_t i = 0; i < g->node_count; i++) {
                struct config_replica e = config_replica_for_node(database, c->node[g->node[i]].name);

                promotable += !e.never_promote;
                synchronous += !e.asynchronous;
        }
        if (promotable == 0 && g->node_count > 0)
                config_error(
                        t, database->place,
                        "%s %s: no node of group %s could be the primary; remove at least one node from the "
                        "settings 'asynchronous', 'delay' and 'never-promote'",
                        kind, database->name, g->name);
        else if (config_as_database(database)->synchronous_strict && synchronous < 2)
                config_error(
                        t, database->place,
                        "%s %s: with synchronous-strict = yes, no commit could ever complete, because group %s has "
                        "no node for a synchronous replica; add a node that is not asynchronous, or remove 'synchronous-strict'",
                        kind, database->name, g->name);
        for (size_t i = 0; i < c->group_count; i++)
                if (strcmp(c->group[i].reads, g->name) == 0)
                        validate_reader_lag(t, c, &c->group[i], database);
}
