/* Attaches the two programs of the lease filter to an interface as filters of its clsact qdisc, and finds,
 * replaces and detaches the programs both there and in TCX. worker.h moves them from clsact to TCX.
 *
 * Attached programs and their maps stay loaded even when no process is running. The filter handle is derived
 * from `instance`, which distinguishes these filters from those of other software and of other havend
 * instances in the network namespace. A clsact qdisc that other software has created is used but never
 * removed. The handle records who created the qdisc. */
#pragma once

#include "net/address/netlink/netlink.h"

enum gate_direction { GATE_INGRESS, GATE_EGRESS, GATE_DIRECTIONS };

/* Attaches both programs in clsact, atomically replacing any earlier ones of this instance there. Returns 0
 * or a negative errno. -EMEDIUMTYPE means that the interface has the older "ingress" qdisc instead of clsact,
 * which has no egress hook. */
int gate_hook_attach_clsact(struct netlink *n, unsigned ifindex, uint32_t instance,
                            const int program[static GATE_DIRECTIONS]);
/* Atomically replaces the earlier programs of this instance, wherever they are attached to the interface.
 * Returns 1 if both directions have a program, 0 if not, or a negative errno. */
int gate_hook_replace(struct netlink *n, unsigned ifindex, uint32_t instance,
                      const int program[static GATE_DIRECTIONS]);
/* Detaches both programs from clsact. Also removes the qdisc if haven created it and it has no other filters.
 * Returns 0, even if nothing was attached, or a negative errno. */
int gate_hook_detach_clsact(struct netlink *n, unsigned ifindex, uint32_t instance);
/* Like gate_hook_detach_clsact(), but also detaches the programs from TCX, which is slow. */
int gate_hook_detach(struct netlink *n, unsigned ifindex, uint32_t instance);
/* Finds the kernel's ID of one of the programs in clsact, or with `tcx_too` also in TCX. Returns 0, or
 * -ENOENT if none is attached. */
int gate_hook_find_program(struct netlink *n, unsigned ifindex, uint32_t instance, bool tcx_too,
                           uint32_t *ret_id);
