/* Explains why this node cannot obtain the vote of the arbiter. Each arbiter implements its own function, and
 * problems/arbiter.c turns the result into a problem. */
#pragma once

#include "base/problem/problem.h"
#include "daemon/core/core.h"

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
        /* advice for the operator; if NULL, the default advice for this type of fault is shown */
        const char *remedy;
};

/* Each of these functions describes the fault of one arbiter in *ret, which the caller must have zeroed. *ret
 * stays unchanged if no fault is known. `responds` means that the cluster state machine has recently accepted
 * a response from the arbiter. */
void core_arbiter_witness_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret);
void core_arbiter_etcd_diagnose(const struct core *core, bool responds, struct arbiter_diagnosis *ret);
void core_arbiter_disk_diagnose(const struct core *core, struct arbiter_diagnosis *ret);

/* Returns how long `arbiter ping` waits for a reply from a ping target. */
span core_arbiter_ping_timeout(const struct core *core);
