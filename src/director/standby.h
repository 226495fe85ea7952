/* Computes the part of a director's table that a standby node keeps in its kernel. This module performs no
 * I/O.
 *
 * A standby normally has the whole table, for two reasons. A failover then has nothing left to set up. Also,
 * the kernel can bind each synchronized connection to its real server, which it does only when it first
 * receives the connection (ip_vs_proc_conn()). The packets of an unbound connection are not sent into a
 * tunnel (__ip_vs_get_out_rt()).
 *
 * The exception is a node that is itself a real server with direct routing or tunneling. It receives packets
 * for the virtual IP from the active director, and would balance them a second time, so they would loop
 * between the nodes. For such a service, the node's table therefore lists only the node itself. The packets
 * then stay on the node with any scheduler, and the connections that the node served while it was active keep
 * their server. */
#pragma once

#include "director/farm.h"

enum standing {
        STANDING_WHOLE,
        STANDING_SELF, /* only this node, which is a real server of the service */
        STANDING_OUT,  /* omitted, because the virtual IP is on this node for an unknown reason */
};

/* Returns whether the address belongs to this machine, or soon will. Must return false for loopback
 * addresses, which every machine has. */
typedef bool standby_own_fn(const void *user, const struct ip *ip);

const char *standing_name(enum standing standing); /* "whole", "self" or "out" */
enum standing standby_standing(const struct plan_service *p, standby_own_fn *own, const void *user);
/* Like farm_service(), but for a standby node. Returns 0, -ENOENT if the service must be omitted, or
 * -ENOMEM. */
int standby_service(const struct farm *f, size_t i, instant now, standby_own_fn *own, const void *user,
                    struct virtual_service *ret_service);
/* Computes the whole standby table, sorted. The caller frees it with table_free(). Returns 0 or -ENOMEM. */
int standby_table(const struct farm *f, instant now, standby_own_fn *own, const void *user,
                  struct table *ret_table);
