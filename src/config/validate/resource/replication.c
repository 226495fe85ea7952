/* Validates each replicated resource within its group and against other resources. Called by
 * config_validate(). */

#include "base/parse.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/replicas.h"
#include "config/resource_type.h"
#include "config/validate/validate.h"

#include <stdio.h>
#include <string.h>

/* The number of nodes that are guaranteed to have an acknowledged write with MariaDB's semi-synchronous
 * replication: the primary and one replica. */
#define MARIADB_SYNC_NODES 2

/* Validation within one group. */

static void reject_multiple_replicated(struct config_tree *t, const struct config_group *g,
                                       const struct config_resource *copy)
{
        char place[LOCATION_TEXT_SIZE];

        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r == copy || !config_type_is_replicated(r->kind))
                        continue;
                if (r->kind == RESOURCE_VOLUME || copy->kind == RESOURCE_VOLUME)
                        config_error(
                                t, r->place,
                                "%s %s: group %s also has %s %s, but a volume must be its group's only replicated resource; list all directories in its 'paths', and define a database server in a 'service' section",
                                config_resource_type_name(r->kind), r->name, g->name,
                                config_resource_type_name(copy->kind), copy->name);
                else if (r->kind != copy->kind && (r->kind == RESOURCE_DRBD || copy->kind == RESOURCE_DRBD))
                        config_error(
                                t, r->place,
                                "%s %s: group %s also has %s %s, but a group can use only one kind of replication. To use the database's own replication, remove the drbd section. To use DRBD, define the database server in a 'service' section instead",
                                config_resource_type_name(r->kind), r->name, g->name,
                                config_resource_type_name(copy->kind), copy->name);
                else
                        config_error(
                                t, r->place,
                                "%s %s: group %s already has %s %s on %s; a group can contain only one replicated "
                                "database or DRBD resource, so move one of the two to a new group",
                                config_resource_type_name(r->kind), r->name, g->name,
                                config_resource_type_name(copy->kind), copy->name,
                                config_format_location(t, r->place.file, copy->place, place));
        }
}

/* Rejects a configuration in which both sides of a network partition could accept writes, unless the user has
 * accepted the risk. */
static void validate_split_brain_safety(struct config_tree *t, const struct config *c,
                                        const struct config_group *g, const struct config_resource *copy)
{
        bool weak = config_risks_split_brain(c);

        if (weak && !g->policy.accept_split && g->node_count > 1)
                config_error(
                        t, copy->place,
                        "%s %s: with an even number of nodes and arbiter %s, a network partition lets both "
                        "sides accept writes (split brain), and the writes of one side are lost. Do one of "
                        "the following: add a node; use arbiter witness, disk%s; or set accept-split = yes "
                        "to accept the risk",
                        config_resource_type_name(copy->kind), copy->name,
                        config_arbiter_type_name(c->arbiter.type),
                        c->node_count == 2 ? ", etcd or fence" : " or etcd");
}

static void validate_nodes(struct config_tree *t, const struct config *c, const struct config_group *g,
                           const struct config_resource *copy)
{
        const char *kind = config_resource_type_name(copy->kind);

        for (size_t i = 0; i < g->node_count; i++)
                if (config_node_lacks_ip(&c->node[g->node[i]]))
                        config_error(t, copy->place,
                                     "%s %s: replication requires an IP network, but node %s has only serial "
                                     "links; add an address to the node",
                                     kind, copy->name, c->node[g->node[i]].name);
        if (g->node_count == 1 && !resource_kind_uses_drbd(copy->kind))
                config_warning(
                        t, copy->place,
                        "%s %s has only one node, so its data is not replicated; add a second node to the group's 'nodes' setting",
                        kind, copy->name);
        if (resource_kind_is_semisync(copy->kind) &&
            g->node_count > MARIADB_SYNC_NODES + config_as_database(copy)->replica_count)
                config_warning(t, copy->place,
                               "%s %s: a write is acknowledged once two of the %zu nodes have it: the "
                               "primary and one synchronous replica. The other replicas are asynchronous. If "
                               "either of the two nodes fails, haven makes another replica synchronous. No "
                               "action is needed",
                               kind, copy->name, g->node_count);
}

static void validate_tls(struct config_tree *t, const struct config_resource *copy)
{
        const char *kind = config_resource_type_name(copy->kind);
        bool verifies = config_as_database(copy)->replication_tls == REPLICATION_TLS_VERIFY;

        if (verifies && !config_as_database(copy)->replication_ca[0])
                config_error(
                        t, copy->place,
                        "%s %s: replication-tls = verify requires trusted CA certificates; set 'replication-ca' to the file that contains them",
                        kind, copy->name);
        if (!verifies && config_as_database(copy)->replication_ca[0])
                config_error(
                        t, copy->place,
                        "%s %s: replication-ca has no effect without replication-tls = verify; add that setting, or remove replication-ca",
                        kind, copy->name);
}

/* Verifies that the replica settings of a database name its own nodes and leave enough nodes for a primary
 * and its replicas. */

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

static void config_validate_replicas(struct config_tree *t, const struct config *c,
                                     const struct config_group *g, const struct config_resource *database)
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

static void validate_replicated_group(struct config_tree *t, const struct config *c,
                                      const struct config_group *g, const struct config_resource *copy)
{
        const char *kind = config_resource_type_name(copy->kind);

        reject_multiple_replicated(t, g, copy);
        validate_split_brain_safety(t, c, g, copy);
        validate_nodes(t, c, g, copy);
        validate_tls(t, copy);
        config_validate_replicas(t, c, g, copy);
        if (g->everywhere)
                config_error(t, copy->place,
                             "%s %s: only one node can be the primary, but group %s runs on all of its nodes "
                             "(everywhere = yes); remove 'everywhere'. The replicas run on the other nodes "
                             "even without that setting",
                             kind, copy->name, g->name);
        if (g->exclusive == EXCLUSIVE_DATA)
                config_error(
                        t, config_setting_location(t, g, "exclusive"),
                        "group %s: exclusive = data is for shared storage, but %s %s is replicated to each "
                        "node; remove the 'exclusive' setting",
                        g->name, kind, copy->name);
}

/* Conflicts with other resources. */

/* Compares two paths, ignoring repeated and trailing slashes. "/srv/data" equals "/srv//data/". */
static bool is_same_directory(const char *a, const char *b)
{
        while (*a && *a == *b) {
                bool slash = *a == '/';
                a++;
                b++;
                while (slash && *a == '/')
                        a++;
                while (slash && *b == '/')
                        b++;
        }
        return a[strspn(a, "/")] == '\0' && b[strspn(b, "/")] == '\0';
}

/* Returns true if two MariaDB or MySQL servers have no `port` setting and would read their port from the same
 * configuration file. */
static bool has_same_implicit_port(const struct config_resource *a, const struct config_resource *b)
{
        return resource_kind_is_semisync(a->kind) && resource_kind_is_semisync(b->kind) &&
               !a->database.port && !b->database.port &&
               strcmp(a->database.config_file, b->database.config_file) == 0;
}

static void report_resource_conflict(struct config_tree *t, const struct config_group *g,
                                     const struct config_resource *copy, const struct config_group *og,
                                     const struct config_resource *other)
{
        const char *kind = config_resource_type_name(copy->kind);
        char place[LOCATION_TEXT_SIZE];

        config_format_location(t, copy->place.file, other->place, place);
        if (!config_groups_share_node(g, og))
                return;
        if (config_replicated_path(copy)[0] && config_replicated_path(other)[0] &&
            is_same_directory(config_replicated_path(copy), config_replicated_path(other)))
                config_error(t, copy->place,
                             "%s %s: %s is already used by %s %s on %s; choose a different path", kind,
                             copy->name, config_replicated_path(copy), config_resource_type_name(other->kind),
                             other->name, place);
        else if (config_replication_port(copy) &&
                 config_replication_port(copy) == config_replication_port(other))
                config_error(t, copy->place,
                             "%s %s: port %d is already used by %s %s on %s; choose a different port", kind,
                             copy->name, config_replication_port(copy),
                             config_resource_type_name(other->kind), other->name, place);
        else if (has_same_implicit_port(copy, other))
                config_error(t, copy->place,
                             "%s %s would use the same port as %s %s on %s; set port = 3307 or "
                             "another free port",
                             kind, copy->name, config_resource_type_name(other->kind), other->name, place);
}

/* Returns true if the systemd unit would also start the database server. The test is based on the unit names
 * that distributions use. */
static bool systemd_unit_starts_database(const char *unit, const struct config_resource *copy)
{
        char version[16], name[64], own[128];

        if (resource_kind_is_semisync(copy->kind))
                return TEXT_IS_ONE_OF(unit, "mariadb.service", "mysql.service", "mysqld.service");
        if (copy->kind != RESOURCE_POSTGRESQL)
                return false;
        if (sscanf(config_replicated_path(copy), "/var/lib/postgresql/%15[^/]/%63[^/]", version, name) == 2) {
                snprintf(own, sizeof(own), "postgresql@%s-%s.service", version, name);
                if (strcmp(unit, own) == 0)
                        return true;
        }
        return strcmp(unit, "postgresql.service") == 0;
}

/* Returns a replicated database whose server would also be started by the systemd unit of `service`, or NULL.
 * `g` is the group of `service`. Only databases that can run on a node of `g` are considered. */
static const struct config_resource *find_database_started_by(const struct config *c,
                                                              const struct config_group *g,
                                                              const struct config_resource *service)
{
        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_resource *copy = config_replicated_resource(&c->group[i]);
                if (copy && systemd_unit_starts_database(service->service.unit, copy) &&
                    config_groups_share_node(g, &c->group[i]))
                        return copy;
        }
        return nullptr;
}

static void reject_services_starting_database(struct config_tree *t, const struct config *c,
                                              const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                const struct config_resource *copy =
                        r->kind == RESOURCE_SERVICE ? find_database_started_by(c, g, r) : nullptr;
                if (copy)
                        config_error(t, r->place,
                                     "service %s would start the server that %s %s already manages; remove "
                                     "the service section",
                                     r->name, config_resource_type_name(copy->kind), copy->name);
        }
}

void config_validate_replication(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++) {
                const struct config_resource *copy = config_replicated_resource(&c->group[g]);
                reject_services_starting_database(t, c, &c->group[g]);
                if (!copy)
                        continue;
                validate_replicated_group(t, c, &c->group[g], copy);
                for (size_t o = 0; o < g; o++)
                        if (config_replicated_resource(&c->group[o]))
                                report_resource_conflict(t, &c->group[g], copy, &c->group[o],
                                                         config_replicated_resource(&c->group[o]));
        }
}

/* --- DRBD --- */

/* Validates the devices, nodes and replication link of each DRBD resource, and its conflicts with other
 * resources. Called by config_validate(). */

#define DRBD_NODE_COUNT 2 /* DRBD 8.4 supports two nodes, and haven uses DRBD 9 in the same way. */

static const struct config_resource *find_drbd_resource(const struct config_group *g)
{
        const struct config_resource *copy = config_replicated_resource(g);

        return copy && copy->kind == RESOURCE_DRBD ? copy : nullptr;
}

static void validate_drbd_settings(struct config_tree *t, const struct config_resource *r)
{
        unsigned minor;
        char end;

        if (sscanf(r->drbd.device, "/dev/drbd%7u%c", &minor, &end) != 1 || minor >= 1U << 20)
                config_error(
                        t, r->place,
                        "drbd %s: device '%s' is not a DRBD device; use /dev/drbdN, for example /dev/drbd0",
                        r->name, r->drbd.device);
        if (text_starts_with(r->drbd.disk, "/dev/drbd"))
                config_error(
                        t, r->place,
                        "drbd %s: 'disk' must be the backing partition or volume of %s, such as /dev/sdb1, and not a DRBD device",
                        r->name, r->drbd.device);
        if (strcmp(r->name, "all") == 0)
                config_error(t, r->place,
                             "drbd all: the DRBD tools reserve the name 'all'; choose a different name");
}

static void validate_drbd_nodes(struct config_tree *t, const struct config *c, const struct config_group *g,
                                const struct config_resource *r)
{
        if (g->node_count == 1)
                config_error(t, r->place,
                             "drbd %s: DRBD requires two nodes, but group %s has only one; add a second "
                             "node, or mount %s directly",
                             r->name, g->name, r->drbd.disk);
        if (g->node_count > DRBD_NODE_COUNT)
                config_error(
                        t, r->place,
                        "drbd %s: group %s has %zu nodes, but haven supports DRBD only between two nodes; "
                        "remove %s from the group's 'nodes' setting",
                        r->name, g->name, g->node_count, c->node[g->node[DRBD_NODE_COUNT]].name);
        for (size_t i = 0; i < g->node_count; i++) {
                const struct config_node *n = &c->node[g->node[i]];
                if (r->drbd.link > 1 && (size_t)r->drbd.link > n->address_count)
                        config_error(
                                t, r->place,
                                "drbd %s: link = %d, but the address list of node %s has only %zu address%s; "
                                "choose a lower link number or add an address to the node",
                                r->name, r->drbd.link, n->name, n->address_count,
                                n->address_count == 1 ? "" : "es");
                else if (r->drbd.link > 1 && n->address[r->drbd.link - 1].family == AF_INET6 &&
                         ip_is_link_local(&n->address[r->drbd.link - 1]))
                        config_error(
                                t, r->place,
                                "drbd %s: link = %d selects a link-local address of node %s, which DRBD cannot "
                                "use; set 'link' to the position of another address in the node's 'address' list",
                                r->name, r->drbd.link, n->name);
        }
}

/* Verifies that file system `o` uses DRBD resource `r` correctly. Only the DRBD device may be mounted, and
 * only in its own group. */
static void validate_filesystem(struct config_tree *t, const struct config_group *g,
                                const struct config_resource *r, const struct config_group *og,
                                const struct config_resource *o)
{
        if (!o->filesystem.device[0])
                return;
        if (strcmp(o->filesystem.device, r->drbd.disk) == 0 && config_groups_share_node(g, og))
                config_error(t, o->place,
                             "filesystem %s: %s is the backing disk of drbd %s, so writes to it would not be "
                             "replicated; use device = %s",
                             o->name, o->filesystem.device, r->name, r->drbd.device);
        else if (g != og && strcmp(o->filesystem.device, r->drbd.device) == 0 &&
                 config_groups_share_node(g, og))
                config_error(t, o->place,
                             "filesystem %s: %s is writable only on the primary of drbd %s; move the "
                             "filesystem to group %s",
                             o->name, o->filesystem.device, r->name, g->name);
        else if (g == og && strcmp(o->filesystem.device, r->drbd.device) != 0)
                config_error(t, o->place,
                             "filesystem %s: %s is not the device of drbd %s in the same group; use device = "
                             "%s, or move the filesystem to a separate group",
                             o->name, o->filesystem.device, r->name, r->drbd.device);
        else if (g == og && o->filesystem.guard != DISK_GUARD_CLUSTER)
                config_error(t, o->place,
                             "filesystem %s: the 'guard' setting applies only to shared disks, but drbd %s "
                             "uses a separate disk on each node; remove 'guard'",
                             o->name, r->name);
}

static void report_drbd_conflict(struct config_tree *t, const struct config_group *g,
                                 const struct config_resource *r, const struct config_group *og,
                                 const struct config_resource *o)
{
        char place[LOCATION_TEXT_SIZE];

        if (!config_groups_share_node(g, og))
                return;
        config_format_location(t, r->place.file, o->place, place);
        if (strcmp(r->name, o->name) == 0)
                config_error(t, r->place,
                             "drbd %s is already defined in group %s on %s; DRBD resource names must be "
                             "unique, so rename one of them",
                             r->name, og->name, place);
        if (r->drbd.disk[0] && strcmp(r->drbd.disk, o->drbd.disk) == 0)
                config_error(t, r->place,
                             "drbd %s: disk %s is already used by drbd %s on %s; choose a different disk",
                             r->name, r->drbd.disk, o->name, place);
}

static void validate_drbd_resource(struct config_tree *t, const struct config *c, size_t group,
                                   const struct config_resource *r)
{
        const struct config_group *g = &c->group[group];

        validate_drbd_settings(t, r);
        validate_drbd_nodes(t, c, g, r);
        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *og = &c->group[i];
                for (size_t o = 0; o < og->resource_count; o++)
                        if (og->resource[o].kind == RESOURCE_FILESYSTEM)
                                validate_filesystem(t, g, r, og, &og->resource[o]);
                if (i < group && find_drbd_resource(og))
                        report_drbd_conflict(t, g, r, og, find_drbd_resource(og));
        }
}

void config_validate_drbd(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++) {
                const struct config_resource *r = find_drbd_resource(&c->group[g]);
                if (r)
                        validate_drbd_resource(t, c, g, r);
        }
}
