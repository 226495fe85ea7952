/* The kernel has two hooks for the ingress and egress programs of the eBPF lease filter: the clsact qdisc and
 * the newer TCX. This module attaches the programs to clsact, and finds, replaces and detaches them in both
 * hooks. worker.h moves them from clsact to TCX.
 *
 * Attached programs and their maps stay loaded even when no process is running. The filter handle is derived
 * from `instance`, which distinguishes these filters from those of other software and of other havend
 * instances in the network namespace. A clsact qdisc that other software has created is used but never
 * removed. The handle records who created the qdisc. */
#pragma once

#include "net/address/netlink/netlink.h"

enum gate_direction { GATE_INGRESS, GATE_EGRESS, GATE_DIRECTIONS };

/* Attaches the ingress and egress programs to the interface's clsact qdisc, atomically replacing any that
 * this havend instance attached there before. Returns 0 or a negative errno. -EMEDIUMTYPE means that the
 * interface has the older "ingress" qdisc instead of clsact, which has no egress hook. */
[[nodiscard]] int gate_hook_attach_clsact(struct netlink *n, unsigned ifindex, uint32_t instance,
                                          const int program[static GATE_DIRECTIONS]);
/* Atomically replaces the lease filter programs that this havend instance attached to the interface earlier,
 * whether through clsact or TCX. Returns 1 if both ingress and egress have such a program, 0 if not, or a
 * negative errno. */
[[nodiscard]] int gate_hook_replace(struct netlink *n, unsigned ifindex, uint32_t instance,
                                    const int program[static GATE_DIRECTIONS]);
/* Detaches the lease filter's ingress and egress programs from the clsact qdisc. Also removes the qdisc if
 * haven created it and it has no other filters. Returns 0, even if nothing was attached, or a negative
 * errno. */
int gate_hook_detach_clsact(struct netlink *n, unsigned ifindex, uint32_t instance);
/* Like gate_hook_detach_clsact(), but also detaches the programs from TCX, which is slow. */
int gate_hook_detach(struct netlink *n, unsigned ifindex, uint32_t instance);
/* Finds the kernel's ID of a lease filter program (ingress or egress) that is attached to the interface's
 * clsact qdisc. With `tcx_too`, the TCX hook is searched as well. Returns 0, or -ENOENT if none is
 * attached. */
int gate_hook_find_program(struct netlink *n, unsigned ifindex, uint32_t instance, bool tcx_too,
                           uint32_t *ret_id);
