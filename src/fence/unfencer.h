/* unfencer.h - gives this node access to the storage of the fence devices with unfence = yes, and watches that access.
 *
 * The action "on" undoes a fencing, so it runs only while no exclusive data is in use on this node, and it succeeds at most
 * once for each start of havend. A node that is fenced afterwards stays fenced. A file in the run directory records the
 * success for the next haven-core. */
#pragma once

#include "fence/known.h"
#include "problem/problem.h"

struct unfencer;

/* What this node does with groups that have exclusive data. */
enum unfencer_use { UNFENCER_UNUSED, UNFENCER_STOPPING, UNFENCER_IN_USE };

struct unfencer_view {
        const struct config *config;
        int self;
        uint64_t boot; /* changes with each start of havend */
        enum unfencer_use use;
        const char *obstacle; /* why the node must not be unfenced now, as a static string; or NULL */
};

/* Reports the unfencing of this node, or the loss of its access. */
typedef void unfencer_event_fn(void *user, bool has_access, const char *text);

/* `known` and `run_dir` must outlive the unfencer. NULL: out of memory. */
struct unfencer *unfencer_new(uv_loop_t *loop, const struct known *known, const char *run_dir,
                              unfencer_event_fn *on_event, void *user);
void unfencer_free(struct unfencer *u);
/* Starts the calls that are due. To be called several times a second. */
void unfencer_run(struct unfencer *u, const struct unfencer_view *view);
/* Repeats the status queries. */
void unfencer_verify(struct unfencer *u);
bool unfencer_is_verifying(const struct unfencer *u);
/* Whether every device is known to give this node access. True if there is no device. */
bool unfencer_has_access(const struct unfencer *u);
/* Whether access is missing because of a fault, rather than for a moment. */
bool unfencer_has_failed(const struct unfencer *u);
void unfencer_problems(struct unfencer *u, const struct problem_sink *to);
