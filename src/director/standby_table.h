/* Computes the part of a director's table that a standby node keeps in its kernel. This module performs no
 * I/O.
 *
 * A standby node normally has the whole table, for two reasons. First, a failover then has nothing left to
 * set up. Second, the kernel must associate each connection that it receives from the sync daemon with a real
 * server in the table. It does so only when it first receives the connection (ip_vs_proc_conn()). If the
 * server is missing at that moment, the connection's packets are never sent into a tunnel
 * (__ip_vs_get_out_rt()).
 *
 * The exception is a node that is itself a real server with direct routing or tunneling. The active director
 * sends it packets that are still addressed to the virtual IP. With the whole table, the node would balance
 * these packets a second time, and they would loop between the nodes. For such a service, the other servers
 * therefore have weight 0, or are left out if the scheduler cannot skip them. */
#pragma once

#include "director/server_farm.h"

enum standby_scope {
        STANDBY_ALL_SERVERS,
        /* The standby node gives only itself a weight, so that packets from the active director are
         * not balanced a second time. */
        STANDBY_SELF_ONLY,
        /* The standby node does not preload the service, because this node has its virtual IP without being
         * one of its real servers. */
        STANDBY_SERVICE_OMITTED,
};

/* Returns whether the address belongs to this machine, or soon will. Must return false for loopback
 * addresses, which every machine has. */
typedef bool standby_is_local_fn(const void *user, const struct ip *ip);

const char *standby_scope_name(enum standby_scope standing); /* "whole", "self" or "out" */
enum standby_scope standby_service_scope(const struct plan_service *p, standby_is_local_fn *own,
                                         const void *user);
/* Computes the table entry that a standby node should have for service `i`. The caller frees it with
 * lb_service_free_servers(). Returns 0, -ENOENT if the service must be omitted from the table, or -ENOMEM. */
int standby_build_service(const struct farm *f, size_t i, instant now, standby_is_local_fn *own,
                          const void *user, struct virtual_service *ret_service);
/* Computes the whole standby table, sorted. The caller frees it with lb_table_free(). Returns 0 or
 * -ENOMEM. */
int standby_build_table(const struct farm *f, instant now, standby_is_local_fn *own, const void *user,
                        struct lb_table *ret_table);
