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

/* --- supervise.c --- */

/* Opens libhaven on the run directory, and redirects signals to a signalfd. On failure, prints the reason and
 * returns false. */
bool run_context_open(struct run_context *r, const char *directory);
void run_context_close(struct run_context *r);
/* Parses the options that `haven run` and `haven lock` have in common. Returns CLI_OK, or prints an error and
 * returns the exit status. */
enum cli_status run_parse_options(struct run_context *r, const struct command *command,
                                  const struct arguments *a);
/* Updates `r->role`, which says whether this node holds the group or lock. Also consumes pending libhaven
 * events so that the handle's descriptor is no longer readable. Returns the result of haven_role() or, for a
 * lock, of haven_lock(). */
int run_refresh_ownership(struct run_context *r);
/* Waits for a signal, a libhaven event or the time `due`. */
void run_wait_for_event(const struct run_context *r, instant due);
/* Returns true if a signal has ended the wait for the group or lock, and prints a message in that case. */
bool run_was_interrupted(const struct run_context *r);
/* Records in the --json result that the command was not run, because the group runs on another node or
 * another program holds the lock. Returns the exit status for that case (see --conflict-exit-code). */
int run_report_conflict(const struct run_context *r);
/* Runs the command, and terminates it if this node loses the group or lock. Returns the exit status for
 * `haven`. */
int run_supervise_command(struct run_context *r, const char *directory);

/* --- child.c --- */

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
/* Kills and reaps all orphaned descendants of the command. Call after the command has been reaped. */
void run_kill_orphans(const struct run_child *c);

/* --- cgroup.c --- */

enum run_cgroup_result { RUN_CGROUP_ENTERED, RUN_CGROUP_FAILED, RUN_CGROUP_NO_RESPONSE };

/* Creates a cgroup for the command if the current user has permission to do so. Call before the fork. */
void run_cgroup_create(struct run_child *c, const char *directory, const char *name);
/* Moves the calling process into a cgroup that havend can kill. Call in the child process. Returns
 * RUN_CGROUP_ENTERED on success, RUN_CGROUP_NO_RESPONSE if havend does not respond, or RUN_CGROUP_FAILED with
 * the reason in `why`. */
enum run_cgroup_result run_cgroup_enter(const struct run_child *c, const char *directory, const char *name,
                                        char *why, size_t size);
/* Returns true if this node has a valid cluster lease, and thus a quorum. */
bool run_node_has_lease(const char *directory);
void run_cgroup_kill(const struct run_child *c);
/* Ends the processes that the command left behind, and removes the cgroup. Call after the command has been
 * reaped. */
void run_cgroup_cleanup(struct run_child *c);
