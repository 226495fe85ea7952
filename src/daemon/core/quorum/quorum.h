/* haven-core's interfaces to the arbiters, to fencing and to the lease filter. The conventions of core.h
 * apply. */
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

/* Why this node cannot obtain the arbiter's vote. problems/arbiter.c turns this into a problem. */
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

enum witness_key_state {
        WITNESS_KEYS_UNKNOWN,         /* There is no witness, or it has not replied recently. */
        WITNESS_KEYS_EARLIER_RELEASE, /* The witness cannot receive keys. */
        WITNESS_KEYS_BEHIND,
        WITNESS_KEYS_CURRENT, /* The witness has saved exactly the voting keys of this node. */
};
enum witness_key_state core_arbiter_witness_key_state(const struct core *core);
/* Returns whether the latest reply, however old, has shown that the witness can act as a node. */
bool core_arbiter_witness_has_cluster_key(const struct core *core);

/* arbiter_fence.c */
int core_arbiter_fence_open(struct core *core);
void core_arbiter_fence_request(struct core *core, const struct arbiter_request *request);
/* Reports the result of fencing a node to the fence arbiter. `off` is true if a fence agent has confirmed
 * that the node is fenced. `asked` is the time at which that agent was started. */
void core_arbiter_on_fence_result(struct core *core, int node, bool off, instant asked);
/* Tells the fence arbiter that an operator has declared the node to be off. */
void core_arbiter_on_confirm_off(struct core *core, int node);

/* fence.c */
int core_fence_open(struct core *core);
/* Starts to fence the node. The state machine receives the result as CLUSTER_EV_FENCED. */
void core_fence_node(struct core *core, int node);
/* Asks the supervisor to arm the watchdog as soon as that is safe, and reports changes of the watchdog's
 * state to the state machine. */
void core_watchdog_update(struct core *core);
/* Describes the watchdog for the status, and returns `text`. The string is empty if no watchdog is
 * configured. */
const char *core_watchdog_text(struct core *core, char text[static VIEW_WATCHDOG_TEXT_SIZE]);
/* Handles a group that has failed to stop: requests a reset of this machine if the group has `on-stop-failure
 * = reset`. */
void core_handle_stop_failure(struct core *core, int group);

/* arbiter.c */
/* Sends output.arbiter_request to the configured arbiter. The reply arrives as CLUSTER_EV_ARBITER. */
void core_arbiter_send_request(struct core *core);
/* Returns the part of a status line that says whether a witness or etcd votes for this node, such as " and
 * votes for this node". The caller puts the arbiter's name before the returned string. `lost` means that the
 * arbiter has lost its state, and `older` that its state is out of date. */
const char *core_arbiter_vote_text(enum arbiter_request_type ask, bool yes, bool lost, bool older);
/* Returns how long `arbiter ping` waits for a reply from a ping target. */
span core_arbiter_ping_timeout(const struct core *core);
/* Stores a description of the arbiter's latest response for the status. */
void core_arbiter_set_status(struct core *core, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* arbiter_witness.c */
int core_arbiter_witness_open(struct core *core, const struct keyring *keys);
void core_arbiter_witness_request(struct core *core, const struct arbiter_request *request);
void core_arbiter_witness_set_keys(struct core *core, const struct keyring *keys);
void core_arbiter_witness_close(struct core *core);

/* arbiter_etcd.c */
int core_arbiter_etcd_open(struct core *core);
void core_arbiter_etcd_request(struct core *core, const struct arbiter_request *request);
void core_arbiter_etcd_close(struct core *core);
/* Size of the message buffer of core_arbiter_etcd_can_vote(). */
#define ETCD_TEXT_SIZE 160
/* Tests whether etcd could give a vote, and blocks until the answer arrives. Only for the trial run of `haven
 * restart`. If the result is false, `why` has the reason. */
bool core_arbiter_etcd_can_vote(struct core *core, char why[static ETCD_TEXT_SIZE]);

/* lease_gate.c */
/* Returns the ID that distinguishes this havend's eBPF lease filter from those of other instances on the
 * machine. */
uint32_t core_lease_gate_id(const struct core *core);
/* Installs or removes the eBPF lease filter, according to the setting `gate`. Addresses that an earlier run
 * left in the kernel must have been removed first. */
void core_lease_gate_configure(struct core *core, const struct config *old); /* `old` is NULL at startup. */
void core_lease_gate_view(const struct core *core, struct view *ret_view);

/* arbiter_disk.c */
int core_arbiter_disk_open(struct core *core, const struct keyring *keys);
void core_arbiter_disk_request(struct core *core, const struct arbiter_request *request);
void core_arbiter_disk_set_keys(struct core *core, const struct keyring *keys);
/* Derives the keys that protect the records on a shared disk. The caller must wipe them. */
void core_derive_disk_keys(const struct core *core, const struct keyring *keys, struct disk_keys *ret_keys);
/* Describes the disk arbiter's latest reply and the state of the disk. */
void core_arbiter_disk_view(const struct core *core, char *text, size_t size);
/* Returns whether this node's index is final. Only then can the node write to its slot on a shared disk
 * without overwriting the slot of another node. */
bool core_is_node_index_final(const struct core *core);

/* pill.c: sending and receiving poison pills */
int core_pill_open(struct core *core, const struct keyring *keys);
/* Gives the fencer, if it exists yet, the program and the keys that it needs to write poison pills. */
void core_pill_configure_fencer(struct core *core);
void core_pill_close(struct core *core);
void core_pill_set_keys(struct core *core, const struct keyring *keys);
/* Starts, stops or restarts haven-pill as the configuration requires. haven-pill watches the shared disk for
 * poison pills (fencing requests). Also logs an event if it has received one. */
void core_pill_update(struct core *core);
