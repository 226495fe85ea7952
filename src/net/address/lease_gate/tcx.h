/* Lists, attaches and detaches TCX programs (Linux 6.6 and later), which run before an interface's clsact
 * filters. If a TCX program accepts a packet, no clsact filter sees it.
 *
 * This module calls bpf(2) directly, because neither libbpf 1.1 nor the headers of Linux 6.1 support TCX.
 * Each direction has its own list of programs, which run in order. Attached programs stay after their process
 * has exited. Attaching or detaching takes about 16 ms, because the kernel waits for all CPUs, whereas
 * replacing a program is almost immediate. */
#pragma once

#include "net/address/lease_gate/hook.h"

#define LOOPBACK_IFINDEX 1  /* The index of lo in every network namespace. */
#define TCX_PROGRAMS_MAX 64 /* The kernel's limit for each direction. */

struct tcx_list {
        uint32_t id[TCX_PROGRAMS_MAX]; /* The kernel's IDs of the programs. */
        size_t count;
};

/* Lists the attached programs. Returns 0, even if there are none, or a negative errno. -EINVAL means that the
 * kernel has no TCX. */
[[nodiscard]] int tcx_list_programs(unsigned ifindex, enum gate_direction direction,
                                    struct tcx_list *ret_list);
int tcx_attach_first(unsigned ifindex, enum gate_direction direction, int program);
int tcx_detach(unsigned ifindex, enum gate_direction direction, int program);
int tcx_replace(unsigned ifindex, enum gate_direction direction, int old, int program);

/* Returns true if the kernel has TCX, and a later process with these privileges could replace or detach the
 * program. Opening an attached program requires CAP_SYS_ADMIN. */
bool tcx_is_usable(int program);
/* Removes all entries from the maps of a lease filter, so that the filter passes every packet, wherever it is
 * still attached. Returns 0 or a negative errno. */
int tcx_clear_gate_maps(uint32_t program_id);

/* Returns a descriptor of the program in `list` that is this instance's lease filter, or -ENOENT. The caller
 * closes the descriptor. */
int tcx_open_lease_filter(const struct tcx_list *list, uint32_t instance);
/* Returns the kernel's ID of a program, or 0 on error. */
uint32_t tcx_program_id(int program);
#define TCX_NAME_SIZE 16
void tcx_program_name(uint32_t id, char name[static TCX_NAME_SIZE]);
