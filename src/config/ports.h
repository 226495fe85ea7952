/* Lists the ports through which the machines of a cluster reach each other. ports.def describes them. */
#pragma once

#include "config/config.h"

enum port_kind {
#define PORT(name, ...) PORT_OF_##name,
#include "config/ports.def"
#undef PORT
};

enum port_clients {
        PORT_CLIENTS_NODES_ONLY,
        PORT_CLIENTS_NODES_AND_OTHERS, /* The other clients' addresses are unknown. */
        PORT_CLIENTS_MULTICAST,        /* any sender on the director's `sync_interface` */
        PORT_CLIENTS_ELSEWHERE,        /* The nodes connect to this port of another machine. */
};

struct config_port {
        enum port_kind kind;
        const char *protocol, *purpose;
        enum port_clients clients;
        int first, last; /* 0 for a protocol without ports */
        bool is_assumed; /* The server's own configuration can have another number. */
        /* Both are NULL for a port of the cluster itself. */
        const struct config_group *group;
        const struct config_resource *resource;
};

/* Calls `visit` for each use of a port, so a port that two resources share is visited twice. */
void config_for_each_port(const struct config *c, void (*visit)(const struct config_port *port, void *user),
                          void *user);
