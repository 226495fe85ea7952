/* The thread that does the slow work of attaching the lease filter, which the event loop must not wait for.
 *
 * The thread attaches the filter through TCX (tcx.h), and then removes the copy of the filter that was
 * attached to the clsact qdisc, so that the qdiscs of the interface are left to other software. It also keeps
 * the filter ahead of the TCX programs of other software, which could accept packets that the filter must
 * drop. The kernel sends no notification when a TCX program is attached or detached, so the thread polls. */
#pragma once

#include "net/address/lease_gate/hook.h"

struct gate_worker;

/* Starts the thread that attaches the lease filter. The descriptors in `program` are duplicated; they may be
 * -1 if the thread is only to detach the filter. Without `tcx_only`, the filter stays in clsact, and is added
 * to TCX only where other software uses TCX. Returns 0 or a negative errno. */
[[nodiscard]] int gate_worker_new(uint32_t instance, const int program[static GATE_DIRECTIONS], bool tcx_only,
                                  struct gate_worker **ret_worker);
/* Stops the thread, and waits until it has finished with its current interface. Attached programs stay in the
 * kernel. Accepts NULL. */
void gate_worker_free(struct gate_worker *g);

#define GATE_WORKER_PENDING   1
#define GATE_WORKER_TEXT_SIZE 128

struct gate_interface_list {
        /* An interface on which another eBPF program runs before the lease filter and could bypass it, or 0.
         * `text` describes the problem. */
        unsigned bypassed_ifindex;
        char text[GATE_WORKER_TEXT_SIZE];
        size_t count;
        struct gate_worker_link {
                unsigned ifindex;
                bool wanted; /* If false, the thread detaches the filter. */
                int result;  /* GATE_WORKER_PENDING, 0, or the negative errno of attaching the filter. */
                /* The thread need not look for a redundant copy of the filter to detach from this
                 * interface. */
                bool cleaned_up;
        } link[];
};

/* Returns an empty list with room for `count` interfaces, or NULL. */
struct gate_interface_list *gate_interface_list_new(size_t count);
/* Sets the interfaces to work on, which should be all of them, the most urgent first. Takes ownership of
 * `list`. */
void gate_worker_set_interfaces(struct gate_worker *g, struct gate_interface_list *list);
/* Returns a copy of the list with the thread's results, or NULL if they have not changed since the last call.
 * The caller frees the copy. */
struct gate_interface_list *gate_worker_take_results(struct gate_worker *g);
