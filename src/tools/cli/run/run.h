/* Declarations shared by `haven run` and `haven lock`. Both run a user's command, and terminate it if the
 * group stops running on this node or the lock is lost. In these files, "the client" is the `haven` process
 * that supervises the command. */
#pragma once

#include "base/instant.h"
#include "haven.h"
#include "tools/cli/cli.h"

#include <pwd.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

/* The user's command that `haven run` or `haven lock` supervises, including all processes that it starts. */
struct run_child {
        char **argv;
        const struct passwd *user; /* the user to run as; NULL for the caller */
        /* the signal mask for the command, from before the supervising `haven` process blocked any signals */
        sigset_t mask;
        pid_t pid; /* also the process group ID, unless `shares_terminal` is set */
        /* true if the command shares the terminal of the supervising `haven` process, and therefore stays in
         * that process's group */
        bool shares_terminal;
        bool killed;
        char cgroup[1024]; /* path of the cgroup that this process has created for the command; "" if none */
        /* children that the supervising `haven` process already had before it started the command; they are
         * not part of the command */
        pid_t preexisting_children[64];
        size_t preexisting_count;
};

struct run_context {
        const char *name; /* the group name, or "@" followed by the lock name */
        struct haven *haven;
        struct haven_role role;
        int signal_fd;
        span grace;
        struct run_child child;
        /* when to send SIGKILL to the command; INSTANT_NEVER until this node begins to lose the group or
         * lock */
        instant kill_at;
        bool ownership_lost; /* the command is being terminated because the group or lock is being lost */
        /* The end of the grace period after SIGTERM. Until then, processes that the command has started may
         * keep running even if its main process has exited. */
        instant grace_end;
        int conflict_status;
};

/* Starts the command, with HAVEN_GROUP or HAVEN_LOCK, HAVEN_EPOCH and HAVEN_TOKEN in its environment. If the
 * command cannot be executed, the child exits at once with status 126 or 127. */
void run_child_start(struct run_context *r, const char *directory);
/* Sends a signal to the command. SIGTERM reaches every process of the command. Other signals reach its
 * process group, or only its main process if it shares the terminal. */
void run_child_signal(const struct run_child *c, int number);
/* Sends SIGKILL to every process of the command. */
void run_child_kill(struct run_child *c);
/* Returns true if the command's main process has exited. Its descendants may still run. */
bool run_child_has_exited(const struct run_child *c);
/* Kills the remaining processes. Returns the command's exit status, or 128 + the signal that ended it. */
int run_child_finish(struct run_child *c);

/* Reaps those of the command's orphaned descendants that have exited. Returns true if any is still
 * running. */
bool run_reap_orphans(const struct run_child *c);

/* Returns true if this node has a valid cluster lease, and thus a quorum. */
bool run_node_has_lease(const char *directory);
