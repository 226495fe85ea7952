/* Unfences this node: gives it access to the storage of the fence devices with `unfence = yes`, and then
 * monitors that access. Runs in haven-core's event loop.
 *
 * Unfencing uses the agent's action "on", which would also undo a deliberate fencing. It is therefore
 * restricted in two ways. It runs only while no group with `exclusive = data` is on this node. Once it has
 * succeeded, it is not repeated until havend is started again, so a node that is fenced later stays fenced. A
 * file in the run directory records the success for a restarted haven-core. */
#pragma once

#include "base/problem/problem.h"
#include "quorum/fence/credential_cache.h"

struct unfencer;

/* Whether this node runs groups with `exclusive = data`, which need access to the fenced storage. */
enum unfencer_storage_use {
        UNFENCER_STORAGE_UNUSED,
        UNFENCER_STORAGE_USERS_STOPPING,
        UNFENCER_STORAGE_IN_USE
};

struct unfencer_input {
        const struct config *config;
        int self;
        uint64_t boot; /* changes with each start of havend */
        enum unfencer_storage_use use;
        const char *obstacle; /* why the node must not be unfenced at present (a static string), or NULL */
};

/* Reports the unfencing of this node, or the loss of its access to the storage. */
typedef void unfencer_event_fn(void *user, bool has_access, const char *text);

/* Creates an unfencer. `known` and `run_dir` must outlive it. Returns NULL if out of memory. */
struct unfencer *unfencer_new(uv_loop_t *loop, const struct fence_cache *known, const char *run_dir,
                              unfencer_event_fn *on_event, void *user);
void unfencer_free(struct unfencer *u);
/* Starts the fence agent calls that are due: "on" to unfence this node, or "status" to monitor its access.
 * Must be called several times a second. */
void unfencer_run(struct unfencer *u, const struct unfencer_input *view);
/* Asks each device at once whether this node still has access to the storage. unfencer_is_verifying() is true
 * until those queries have ended. */
void unfencer_verify_access(struct unfencer *u);
bool unfencer_is_verifying(const struct unfencer *u);
/* Returns whether every fence device with `unfence = yes` is known to give this node access to its storage.
 * Returns true if there is no device. */
bool unfencer_has_access(const struct unfencer *u);
/* Returns whether this node's storage access is missing because the unfencing has failed or the access was
 * revoked, and not merely because the unfencing is pending. */
bool unfencer_has_failed(const struct unfencer *u);
void unfencer_report_problems(struct unfencer *u, const struct problem_sink *to);
