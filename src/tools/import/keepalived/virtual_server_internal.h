/* Declarations shared by virtual_server.c and health_checks.c. */
#pragma once

#include "tools/import/keepalived/keepalived_internal.h"

/* The state of the virtual_server that is being imported. */
struct lvs_context {
        struct keepalived_importer *importer;
        int node; /* the node whose file defines the virtual_server */
        struct directive *server;
        struct import_item *director;
        const struct directive *method; /* the forwarding method's directive, or NULL */
        const char *forward;            /* the forwarding method as haven names it */
        const char *port;               /* the virtual service's port; "" for all, NULL for a mark */
        struct arena_map pools;         /* pools, indexed by the signature of their checks */
        struct import_item *pool[64];
        size_t pool_count;
};

/* Imports a forwarding method: NAT|DR|TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]. */
void ka_convert_forward_method(struct import *im, struct import_item *in, const struct directive *d);
/* Returns the real server's port in the kernel's table. Except with NAT, this is the virtual service's
 * port. */
const char *ka_get_real_server_port(const struct lvs_context *l, const struct directive *real);
/* Looks up a setting that is common to all checkers: first in the checker, then in the real server, then in
 * the virtual server. */
struct directive *ka_find_inherited_setting(struct lvs_context *l, struct directive *real,
                                            struct directive *checker, const char *word);
/* Imports the health checks of `real`, and returns the pool that has the same checks, creating it if
 * necessary. If there are too many pools, adds a remark and returns the first pool. */
struct import_item *ka_find_or_add_pool(struct lvs_context *l, struct directive *real);
