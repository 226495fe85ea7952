/* The persistent state that a node must keep across a reboot: its boot count, its vote, and the replicated
 * state.
 *
 * The state directory has two files. `boot` counts the starts of the supervisor, which writes it before it
 * starts haven-core. `cluster` holds everything else, and is written by haven-core. A node that lacks either
 * file has no vote (docs/internals/rules.md, rule 6). Only `haven init` can create a voter without the
 * approval of a leader. */
#pragma once

#include "base/instant.h"
#include "cluster/arbiter/arbiter.h"
#include "cluster/document.h"
#include "config/config.h"

#include <stddef.h>
#include <stdint.h>

#define STATE_ERROR_SIZE 512 /* buffer size for an error message about a file */

/* Durably increments the count in `dir`/boot, and stores the new value in *ret_boot. If the file does not
 * exist, the node has no valid state; the function then writes nothing and returns 0 with *ret_boot set to 0.
 * Returns -EBADMSG if the file is corrupt, or another negative errno. *ret_boot is 0 after any error. */
[[nodiscard]] int state_increment_boot_count(const char *dir, uint64_t *ret_boot);
/* These functions read and write the boot count, and return 0 or a negative errno. state_read_boot_count()
 * returns -ENOENT for a missing file and -EBADMSG for a corrupt one, and then sets *ret_boot to 0. */
[[nodiscard]] int state_read_boot_count(const char *dir, uint64_t *ret_boot);
int state_write_boot_count(const char *dir, uint64_t boot);

/* Locks `dir` for this process and for those that inherit the descriptor, so that only one havend uses the
 * node's state. Returns the descriptor, -EWOULDBLOCK if another havend has the lock, -ENOENT if the directory
 * does not exist, or another negative errno. */
[[nodiscard]] int state_lock(const char *dir);

struct persistent_state {
        /* The node that owns the state. The name keeps a cloned disk from creating a second voter with the
         * same state. */
        char node[NAME_SIZE];
        bool valid; /* false while a node that has lost its state waits to be readmitted */
        uint32_t term;
        uint8_t voted_for; /* node index, or NODE_NONE */
        struct version committed;
        /* The last term and version that a strong arbiter (one that stores cluster state) has confirmed as
         * stored. If the arbiter later reports older values, it has lost data. Zero in a file from an earlier
         * release. */
        struct arbiter_watermark arbiter_watermark;
        struct history history; /* Zero in a file from an earlier release. */
        struct document document;
};

/* Reads `dir`/cluster. Returns 0, -ENOENT if the file does not exist, -EBADMSG if it is corrupt or has an
 * unsupported format, or another negative errno. After an error, `text` names the file and the problem, and
 * *ret_state is unchanged. The caller should then continue as a node without state. */
[[nodiscard]] int state_load(const char *dir, struct persistent_state *ret_state,
                             char text[static STATE_ERROR_SIZE]);

/* Durably replaces `dir`/cluster. Uses no global state, so a worker thread may call it, but two calls for the
 * same `dir` must not overlap. Returns 0 or a negative errno. After an error, the file still has the old
 * state, unless only the final sync of the directory failed; either state may then be on disk. */
[[nodiscard]] int state_save(const char *dir, const struct persistent_state *state);

/* Implements `haven init`: creates `dir` with mode 0700 and the state of a new voter named `node`, with an
 * empty replicated state and no vote cast. Also deletes the node's records of its database copies.
 *
 * The new boot count is higher than the old one, and at least the wall clock time in seconds. Peers therefore
 * see a newer incarnation even if the old count has been lost.
 *
 * Returns 0, -EEXIST if a state exists and `force` is false, -EBUSY if a running havend uses the state, or
 * another negative errno. After an error, `text` describes the problem and its remedy. */
[[nodiscard]] int state_init(const char *dir, const char *node, bool force,
                             char text[static STATE_ERROR_SIZE]);
