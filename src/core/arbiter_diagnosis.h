/* arbiter_diagnosis.h - why this node could not obtain the vote of the witness, etcd or the arbiter disk. */
#pragma once

#include "core/core.h"
#include "problem/problem.h"

enum arbiter_fault {
        ARBITER_FAULT_NONE,
        ARBITER_FAULT_UNREACHABLE,
        ARBITER_FAULT_KEY,
        ARBITER_FAULT_INVALID,
        ARBITER_FAULT_UNWRITABLE,
};

struct arbiter_diagnosis {
        enum arbiter_fault fault;
        char cause[PROBLEM_TEXT_SIZE];
        const char *remedy; /* NULL: the general remedy for the fault */
};

/* `responds`: the cluster state machine has recently accepted a response. The functions leave a zeroed *ret unchanged
 * if they know of no fault. */
void core_arbiter_witness_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret);
void core_arbiter_etcd_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret);
void core_arbiter_disk_diagnose(const struct core *core, struct arbiter_diagnosis *ret);

/* How long an arbitration waits for a ping target. */
span core_arbiter_ping_timeout(const struct core *core);
/* Starts the probes of the ping targets that are due, and raises a problem for each target that fails. If all targets
 * fail, it fills in *ret instead. */
void core_arbiter_ping_diagnose(struct core *core, const struct problem_sink *to,
                                struct arbiter_diagnosis *ret);
