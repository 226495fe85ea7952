/* Finds the ports of a configuration (ports.h). */
#include "config/ports.h"

#include "config/resource_type.h"

static const struct config_port kinds[] = {
#define PORT(name, protocol_, clients_, purpose_)                                                            \
        {.kind = PORT_OF_##name,                                                                             \
         .protocol = (protocol_),                                                                            \
         .purpose = (purpose_),                                                                              \
         .clients = PORT_CLIENTS_##clients_},
#include "config/ports.def"
#undef PORT
};

struct port_walk {
        void (*visit)(const struct config_port *port, void *user);
        void *user;
        const struct config_group *group;
        const struct config_resource *resource;
};

static struct config_port describe(const struct port_walk *walk, enum port_kind kind, int first, int last)
{
        struct config_port port = kinds[kind];

        port.first = first;
        port.last = last;
        port.group = walk->group;
        port.resource = walk->resource;
        return port;
}

static void visit_range(const struct port_walk *walk, enum port_kind kind, int first, int last)
{
        const struct config_port port = describe(walk, kind, first, last);

        walk->visit(&port, walk->user);
}

static void visit_port(const struct port_walk *walk, enum port_kind kind, int number)
{
        visit_range(walk, kind, number, number);
}

static void visit_database(const struct port_walk *walk, enum port_kind kind, int usual)
{
        int configured = walk->resource->database.port, number = configured ? configured : usual;
        struct config_port port = describe(walk, kind, number, number);

        port.is_assumed = !configured;
        walk->visit(&port, walk->user);
}

static void visit_mirror(const struct port_walk *walk)
{
        const struct config_resource *r = walk->resource;
        struct config_port port = describe(walk, PORT_OF_MIRROR, r->mirror.port, r->mirror.port);

        if ((r->mirror.receivers && r->mirror.receivers[0]) ||
            (r->mirror.options.check_from && r->mirror.options.check_from[0]))
                port.clients = PORT_CLIENTS_NODES_AND_OTHERS;
        walk->visit(&port, walk->user);
}

static void visit_resource(const struct port_walk *walk)
{
        const struct config_resource *r = walk->resource;

        switch (r->kind) {
        case RESOURCE_MIRROR: visit_mirror(walk); break;
        case RESOURCE_POSTGRESQL: visit_database(walk, PORT_OF_POSTGRESQL, 5432); break;
        case RESOURCE_MARIADB: visit_database(walk, PORT_OF_MARIADB, 3306); break;
        case RESOURCE_MYSQL: visit_database(walk, PORT_OF_MYSQL, 3306); break;
        case RESOURCE_DRBD: visit_port(walk, PORT_OF_DRBD, config_replication_port(r)); break;
        case RESOURCE_VOLUME: visit_port(walk, PORT_OF_VOLUME, config_replication_port(r)); break;
        case RESOURCE_GLUSTER:
                visit_port(walk, PORT_OF_GLUSTER, 24007);
                visit_range(walk, PORT_OF_GLUSTER_BRICKS, 49152, 60999);
                break;
        default:
                if (config_director_of(r) && config_director_of(r)->sync_interface[0])
                        visit_port(walk, PORT_OF_DIRECTOR_SYNC, 8848);
        }
}

static bool uses_ipsec(const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++)
                if (config_replicated_resource(&c->group[g]))
                        return c->encryption != ENCRYPTION_NO;
        return false;
}

void config_for_each_port(const struct config *c, void (*visit)(const struct config_port *port, void *user),
                          void *user)
{
        struct port_walk walk = {.visit = visit, .user = user};

        visit_port(&walk, PORT_OF_HEARTBEAT, c->port);
        visit_port(&walk, PORT_OF_INVITE, c->port);
        if (c->apply != APPLY_NO)
                visit_port(&walk, PORT_OF_ADMIN, config_admin_port(c));
        if (uses_ipsec(c)) {
                visit_port(&walk, PORT_OF_ESP, 0);
                visit_port(&walk, PORT_OF_IPSEC_PROBE, config_admin_port(c));
        }
        if (c->arbiter.type == ARBITER_WITNESS)
                visit_port(&walk, PORT_OF_WITNESS, c->arbiter.port);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        walk.group = &c->group[g];
                        walk.resource = &c->group[g].resource[i];
                        visit_resource(&walk);
                }
}
