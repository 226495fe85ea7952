/* Functions shared by `haven invite` and `haven join`. Both run as root, and leave all network communication
 * to the unprivileged helper haven-join. */
#pragma once

#include "config/config.h"
#include "tools/cli/cli.h"
#include "tools/cli/join/ipc.h"

#include <sys/types.h>

/* An invitation by `haven setup`. */
struct join_offer {
        const char *node;             /* A node of the installed configuration, or NULL for the witness. */
        const struct config *planned; /* The configuration from which the needs (needs.h) are derived. */
        bool starts_havend;
};

/* Prints the command for the other machine, and returns when that machine has joined. After a failed or interrupted
 * attempt, the token stays valid for the same address until it expires. Creates the cluster key if it is missing. */
enum cli_status join_invite(const struct arguments *a, const struct join_offer *offer);

/* Starts haven-join, which exits when the calling process does. `listening` is a listening socket that the
 * helper inherits as descriptor 4, or -1 if there is none. Returns the caller's end of a socket pair that is
 * connected to the helper, or a negative errno. */
[[nodiscard]] int join_start_helper(char *const *argv, int listening, pid_t *ret_pid);
/* Closes the socket to haven-join, and waits until the helper has exited. */
void join_stop_helper(int fd, pid_t pid);

/* Prints the commands that start havend on this machine. With `init`, they include `haven init`, which
 * creates the persistent state. */
void join_print_next_steps(bool init);
/* Returns true if the state directory holds valid persistent state, which a node needs in order to vote in
 * leader elections. */
bool join_has_persistent_state(void);
