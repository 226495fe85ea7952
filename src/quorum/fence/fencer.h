/* Fences a node and verifies the result. The fencer runs in haven-core's event loop. The decision to fence a
 * node is made elsewhere.
 *
 * Each fence device has a level. The devices of one level act together, for example on the two power supplies
 * of a node. The levels are tried in ascending order, with these steps:
 *
 * 1. Devices that report which nodes they control are asked for that list. If one omits the node,
 *    the level fails.
 * 2. All devices of the level are switched off.
 * 3. Devices with `confirm = yes` confirm "off" by a status query. Any SCSI reservations are verified.
 * 4. Success is reported immediately.
 * 5. With `action = reboot`, a device is switched on again if its agent's metadata shows that it switches
 *    power (metadata.h).
 *
 * If a device fails or stays on, the next level is tried. Failure is reported after the last level. */
#pragma once

#include "config/config.h"
#include "quorum/disk/format.h"

#include <uv.h>

#define FENCER_TEXT_SIZE 224

struct fencer;
struct fence_cache;

/* The parameters of haven-fence-disk, the agent of `agent = disk`, that do not come from the
 * configuration. */
struct fencer_pill_params {
        char program[272];
        char lock[256]; /* local file that is locked while a poison pill is being written */
        int self;
        struct disk_keys keys;
};

/* Reports the result of fencing. `off` is true if the node is certainly fenced. `text` describes how the node
 * was fenced, or why it was not.
 *
 * `asked` is the time at which the status query that confirmed the fencing was started. If the devices have
 * no status query, it is the time at which the action "off" was started. */
typedef void fencer_done_fn(void *user, int node, bool off, instant asked, const char *text);

int fencer_new(uv_loop_t *loop, fencer_done_fn *on_end, void *user, struct fencer **ret_fencer);
/* Kills running agents without calling any callback, and frees the fencer. The event loop must run once more
 * afterwards. */
void fencer_free(struct fencer *f);

/* Starts to read the devices' passwords and users in advance, if that is due (credential_cache.h). Must be
 * called periodically, and whenever the configuration may have changed. */
void fencer_refresh_cache(struct fencer *f, const struct config *c);
/* Starts to fence the node. The result is passed to `on_end` later, never during this call. Returns 0,
 * -EALREADY if the node is already being fenced, -ENODEV if it has no device, or -ENOMEM. */
int fencer_fence_node(struct fencer *f, const struct config *c, int node);

/* Reports the final state of a fence device that ran the action "off", for example that it has restored the
 * node's power. It is called once for each such device, after the fencing has succeeded and any power-on step
 * has ended. `text` is the message for the operator. */
typedef void fencer_outcome_fn(void *user, int node, const char *text);
void fencer_set_outcome_callback(struct fencer *f, fencer_outcome_fn *on_outcome);
/* Returns a short description of how the node was fenced, such as "powered off and on again", for the node's
 * status. Returns "" if this fencer has not fenced the node or has not finished. */
const char *fencer_get_outcome_text(const struct fencer *f, int node);
/* Forgets how the node was fenced (fencer_get_outcome_text()). Called when the node is online again. */
void fencer_clear_outcome(struct fencer *f, int node);

/* Returns the cache of the devices' passwords, users and programs (credential_cache.h), which is valid as
 * long as the fencer. */
const struct fence_cache *fencer_get_cache(const struct fencer *f);

/* Copies the parameters for poison pills. Without them, no pill can be written. */
void fencer_set_pill_params(struct fencer *f, const struct fencer_pill_params *pill);
