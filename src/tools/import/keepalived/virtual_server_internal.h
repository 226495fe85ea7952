/* Declarations shared by virtual_server.c and health_checks.c. */
#pragma once

#include "tools/import/keepalived/keepalived_internal.h"

/* The state of the virtual_server that is being imported. */
struct lvs_context {
        struct keepalived_importer *importer;
        int node; /* the node whose file defines the virtual_server */
        struct directive *server;
        struct import_item *director;
        /* the lvs_method or lb_kind line, which selects NAT, direct routing or tunneling; NULL if absent */
        const struct directive *method;
        const char *forward; /* the forwarding method as haven names it */
        /* the virtual service's port; "" for all ports; NULL if a firewall mark identifies the service */
        const char *port;
        /* the generated `pool` sections, keyed by their health check settings, so that real servers with the
         * same checks share a pool */
        struct arena_map pools;
        struct import_item *pool[64];
        size_t pool_count;
};

/* Imports a forwarding method: NAT|DR|TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]. */
void ka_convert_forward_method(struct import *im, struct import_item *in, const struct directive *d);
/* Returns the real server's port for the kernel's IPVS table. Except with NAT, this is the virtual service's
 * port. */
const char *ka_get_real_server_port(const struct lvs_context *l, const struct directive *real);
/* Looks up the health check setting `word` as keepalived inherits it: first in the check's own block
 * (`checker`), then in the real_server, then in the virtual_server. */
struct directive *ka_find_inherited_setting(struct lvs_context *l, struct directive *real,
                                            struct directive *checker, const char *word);
/* Imports the health checks of the real server `real`. Returns the `pool` section for servers with those
 * checks, and creates it if necessary. If there are too many pools, warns in the import report and returns
 * the first pool. */
struct import_item *ka_find_or_add_pool(struct lvs_context *l, struct directive *real);
